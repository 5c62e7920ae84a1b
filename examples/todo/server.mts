// Serves the page, and gives its visitors tokens that can only read and change the to-do list.
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { connect } from 'insi-client'

const { INSI_API_KEY = '', INSI_URL = 'http://localhost:8080', PORT = '3000' } = process.env
const nodes = INSI_URL.split(',')
const insi = connect(nodes, INSI_API_KEY)
const page = readFileSync(new URL('index.html', import.meta.url), 'utf8').replace('NODES', JSON.stringify(nodes))
const client = readFileSync(new URL(import.meta.resolve('insi-client')))

// Counts visitors. Each has a session in the cache, which ends half an hour after the last visit.
async function greet(request: IncomingMessage, response: ServerResponse): Promise<string> {
  const id = /session=([\w-]+)/.exec(request.headers.cookie ?? '')?.[1] ?? randomUUID()
  const visitor = (await insi.cache.get(`session:${id}`)) ?? String(await insi.values.bump('visitors', 1))
  await insi.cache.set(`session:${id}`, visitor, { ttlMs: 30 * 60 * 1000 })
  response.setHeader('Set-Cookie', `session=${id}; HttpOnly; SameSite=Lax`)
  return `You are visitor ${visitor}.`
}

async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
  if (request.url === '/') response.setHeader('Content-Type', 'text/html; charset=utf-8').end(page)
  else if (request.url === '/insi-client.js') response.setHeader('Content-Type', 'text/javascript').end(client)
  else if (request.url === '/visitor') response.end(await greet(request, response))
  else if (request.url === '/token')
    response.end(
      await insi.keys.createToken({ permissions: ['read', 'write'], spaces: ['value'], keyPrefixes: ['todo:'] }),
    )
  else response.writeHead(404).end()
}

const server = createServer((request, response) => {
  answer(request, response).catch((error: unknown) => response.writeHead(503).end(String(error)))
})
server.listen(Number(PORT), () => console.log(`Open http://localhost:${PORT} in two tabs`))
