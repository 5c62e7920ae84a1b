// Serves the page, and gives its visitors tokens that can only be used to chat. To run it: INSI_API_KEY=insi_... node examples/chat/server.mts
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect } from 'insi-client'

const { INSI_API_KEY = '', INSI_URL = 'http://localhost:8080', PORT = '3001' } = process.env
const nodes = INSI_URL.split(',')
const insi = connect(nodes, INSI_API_KEY)
const page = readFileSync(new URL('index.html', import.meta.url), 'utf8').replace('NODES', JSON.stringify(nodes))
const client = readFileSync(new URL(import.meta.resolve('insi-client')))

const createToken = (): Promise<string> =>
  insi.keys.createToken({
    permissions: ['publish', 'subscribe', 'read', 'write'],
    topics: ['chat.*'], // one topic per room
    spaces: ['cache'],
    keyPrefixes: ['online:'], // one cache entry per open page
  })

const server = createServer(({ url }, response) => {
  if (url === '/') response.setHeader('Content-Type', 'text/html; charset=utf-8').end(page)
  else if (url === '/insi-client.js') response.setHeader('Content-Type', 'text/javascript').end(client)
  else if (url === '/token')
    createToken().then(
      (token) => response.end(token),
      (error) => response.writeHead(503).end(String(error)),
    )
  else response.writeHead(404).end()
})
server.listen(Number(PORT), () => console.log(`Open http://localhost:${PORT} in two tabs`))
