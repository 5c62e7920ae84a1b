// Thousands of clients of one tenant, for clients.ts. Each waits for its own message, and reconnects if it loses its connection.
import { connect } from 'node:net'
import type { Socket } from 'node:net'

export interface NodeAddress {
  readonly url: string
  readonly redisPort: number
}

export interface Kind {
  readonly title: string
  readonly isRedis: boolean
  /** What client number `at` sends, after the login in the case of Redis. */
  readonly request: (at: number, key: string) => string
  /** In the answer that confirms it. */
  readonly confirmation: string
  /** The Redis command that sends it NEWS. Without one, the client writes by itself. */
  readonly wake?: (at: number) => string
  readonly isBlocked?: boolean
}

export const NEWS = 'the-news'
const RETRY_MS_MAX = 500

const SOCKET =
  'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=='
const STREAM = 'Accept: text/event-stream'
const get = (path: string, key: string, headers: string): string =>
  `GET /db/api/v1/${path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${key}\r\n${headers}\r\n`
const publish = (at: number): string => `PUBLISH user:${at}:inbox ${NEWS}`

export const KINDS: readonly Kind[] = [
  { title: 'Redis connections', isRedis: true, request: () => 'PING', confirmation: '+PONG' },
  {
    title: 'Redis subscribers',
    isRedis: true,
    request: (at) => `SUBSCRIBE user:${at}:inbox`,
    confirmation: '\nsubscribe\r',
    wake: publish,
  },
  {
    title: 'Redis subscribers with a pattern',
    isRedis: true,
    request: (at) => `PSUBSCRIBE user:${at}:*`,
    confirmation: '\npsubscribe\r',
    wake: publish,
  },
  {
    title: 'blocked in BLPOP',
    isRedis: true,
    request: (at) => `PING\r\nBLPOP jobs:${at} 0`,
    confirmation: '+PONG',
    wake: (at) => `RPUSH jobs:${at} ${NEWS}`,
    isBlocked: true,
  },
  {
    title: 'blocked in XREAD',
    isRedis: true,
    request: (at) => `PING\r\nXREAD COUNT 10 BLOCK 0 STREAMS room:${at} all 0 0`,
    confirmation: '+PONG',
    wake: (at) => `XADD room:${at} * text ${NEWS}`,
    isBlocked: true,
  },
  {
    title: 'WebSocket subscribers',
    isRedis: false,
    request: (at, key) => get(`events/subscribe?topic=user:${at}:inbox`, key, SOCKET),
    confirmation: 'HTTP/1.1 101',
    wake: publish,
  },
  {
    title: 'event stream subscribers',
    isRedis: false,
    request: (at, key) => get(`events/subscribe?topic=user:${at}:inbox`, key, STREAM),
    confirmation: 'HTTP/1.1 200',
    wake: publish,
  },
  {
    title: 'watches',
    isRedis: false,
    request: (at, key) => get(`watch?prefix=user:${at}:`, key, STREAM),
    confirmation: '"changes":[]',
    wake: (at) => `SET user:${at}:name ${NEWS}`,
  },
]

/** An empty, masked pong. A WebSocket that is silent for a minute is closed. */
const PONG = Buffer.of(0x8a, 0x80, 0, 0, 0, 0)
const PING_BYTE = '\x89'

export class Crowd {
  readonly kinds: readonly Kind[]
  /** Connected and confirmed. */
  readyCount = 0
  wokenCount = 0
  /** How often each error has made a client try again. */
  readonly refusals = new Map<string, number>()
  /** Where new connections go. */
  nodes: readonly NodeAddress[]
  readonly #key: string
  readonly #sockets: Socket[] = []
  #isOver = false

  /** All connect at once. */
  constructor(nodes: readonly NodeAddress[], key: string, kinds: readonly Kind[]) {
    this.nodes = nodes
    this.#key = key
    this.kinds = kinds
    for (const [at, kind] of kinds.entries()) this.#open(at, kind)
  }

  /** Makes those write that wait for nothing. Returns the commands that wake the others. */
  wake(): string[] {
    return this.kinds.flatMap(({ wake }, at) => {
      if (wake === undefined) this.#sockets[at]?.write(`SET own:${at} ${NEWS}\r\nGET own:${at}\r\n`)
      return wake?.(at) ?? []
    })
  }

  close(): void {
    this.#isOver = true
    for (const socket of this.#sockets) socket.destroy()
  }

  #open(at: number, kind: Kind): void {
    const node = this.nodes[Math.floor(Math.random() * this.nodes.length)]
    if (this.#isOver || node === undefined) return
    const socket = connect(kind.isRedis ? node.redisPort : Number(new URL(node.url).port), '127.0.0.1')
    this.#sockets[at] = socket
    // As ioredis does.
    const login = kind.isRedis ? `AUTH ${this.#key}\r\nINFO\r\n` : ''
    socket.write(`${login}${kind.request(at, this.#key)}\r\n`)
    let isReady = false
    socket.setEncoding('latin1').on('data', (text: string) => {
      const refusal = /^(-[A-Z]+ .{1,60}|HTTP\/1.1 [45]\d\d|event: close)/m.exec(text)?.[0]
      if (refusal !== undefined) {
        this.refusals.set(refusal, (this.refusals.get(refusal) ?? 0) + 1)
        return void socket.destroy()
      }
      if (!isReady && text.includes(kind.confirmation)) {
        isReady = true
        this.readyCount += 1
      }
      if (text.includes(NEWS)) this.wokenCount += 1
      if (text.startsWith(PING_BYTE)) socket.write(PONG)
    })
    socket.on('error', () => socket.destroy())
    socket.on('close', () => {
      if (isReady) this.readyCount -= 1
      if (!this.#isOver) setTimeout(() => this.#open(at, kind), Math.random() * RETRY_MS_MAX)
    })
  }
}
