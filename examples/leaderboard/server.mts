// A game with plain ioredis and BullMQ. Its page follows the same keys live. To run it: INSI_API_KEY=... node examples/leaderboard/server.mts
import { randomInt, randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { setTimeout } from 'node:timers/promises'
import { Queue, Worker } from 'bullmq'
import type { Job } from 'bullmq'
import { connect } from 'insi-client'
import { Redis } from 'ioredis'

const { INSI_DEFAULT_API_KEY = '', INSI_API_KEY = INSI_DEFAULT_API_KEY } = process.env
const { INSI_URL = 'http://localhost:8080', REDIS_URL = 'redis://localhost:6379', PORT = '3002' } = process.env

// This part would be the same with Redis.
const connection = { url: REDIS_URL, password: INSI_API_KEY, keepAlive: 3_000, socketTimeout: 15_000 }
const redis = new Redis(REDIS_URL, connection)
const games = new Queue<string>('games', { connection })

async function play(job: Job<string>): Promise<void> {
  for (let percent = 10; percent <= 100; percent += 10) {
    await setTimeout(300)
    await job.updateProgress(percent)
  }
  await redis.zadd('board', 'GT', randomInt(1, 1000), job.data)
}
const worker = new Worker('games', play, { connection, concurrency: 20 })
for (const one of [redis, games, worker] as NodeJS.EventEmitter[])
  one.on('error', (error) => console.error(String(error)))

async function startGame(visitor: string, name: string): Promise<string> {
  const jobId = `${visitor}.${randomUUID()}`
  await games.add('play', name.slice(0, 30), { jobId, attempts: 3, removeOnComplete: 100, removeOnFail: 100 })
  return jobId
}

// A random ID in a cookie takes the place of a login.
function visitorOf({ headers }: IncomingMessage, response: ServerResponse): string {
  const visitor = /(?:^|; )visitor=([\da-f-]{36})(?:;|$)/.exec(headers.cookie ?? '')?.[1] ?? randomUUID()
  response.setHeader('Set-Cookie', `visitor=${visitor}; HttpOnly; SameSite=Lax`)
  return visitor
}

// The page gets a token that can only read the board and the visitor's own jobs.
const nodes = INSI_URL.split(',')
const insi = connect(nodes, INSI_API_KEY)
const createToken = (visitor: string) =>
  insi.keys.createToken({ permissions: ['read'], db: 0, keys: ['board'], keyPrefixes: [`bull:games:${visitor}.`] })

const page = readFileSync(new URL('index.html', import.meta.url), 'utf8').replace('NODES', JSON.stringify(nodes))
const client = readFileSync(new URL(import.meta.resolve('insi-client')))
const server = createServer((request, response) => {
  const { method, url = '' } = request
  const { pathname, searchParams } = URL.parse(url, 'http://localhost') ?? new URL('http://localhost/unknown')
  const answer = (text: Promise<string>) =>
    text.then(
      (body) => response.end(body),
      (error) => response.writeHead(503).end(String(error)),
    )
  if (pathname === '/') response.setHeader('Content-Type', 'text/html; charset=utf-8').end(page)
  else if (pathname === '/insi-client.js') response.setHeader('Content-Type', 'text/javascript').end(client)
  else if (pathname === '/token') void answer(createToken(visitorOf(request, response)))
  else if (pathname === '/play' && method === 'POST')
    void answer(startGame(visitorOf(request, response), searchParams.get('name') ?? 'Guest'))
  else response.writeHead(404).end()
})
server.listen(Number(PORT), () => console.log(`Open http://localhost:${PORT} in two tabs`))
