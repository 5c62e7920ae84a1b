// Sends sets, gets or a mix over HTTP or the Redis protocol, and counts them. It needs no other program, and checks every reply.
import { connect, type Socket } from 'node:net'
import type { Target } from './targets.ts'

export const KEY_COUNT = 500
const PAGE = 'p'.repeat(20_000)

export interface Workload {
  readonly protocol: 'HTTP' | 'Redis'
  readonly space: 'values' | 'cache'
  readonly operation: 'set' | 'get' | 'web application'
  /** Default: 100. */
  readonly valueBytes?: number
}

interface Dialog {
  readonly port: number
  /** What a connection sends first. */
  readonly greeting: readonly string[]
  request(key: string): string
  isComplete(reply: string): boolean
  readonly success: RegExp
}

function httpDialog({ token, url }: Target, { operation, space, valueBytes = 100 }: Workload): Dialog {
  const { host, port } = new URL(url)
  const route = `/db/api/v1/${space === 'cache' ? 'cache/' : ''}${operation}`
  const head = `HTTP/1.1\r\nHost: ${host}\r\nAuthorization: ${token}\r\n`
  return {
    port: Number(port),
    greeting: [],
    request(key) {
      if (operation === 'get') return `GET ${route}?key=${key} ${head}\r\n`
      const body = JSON.stringify({ key, value: 'v'.repeat(valueBytes) })
      return `POST ${route} ${head}Content-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`
    },
    isComplete(reply) {
      const end = reply.indexOf('\r\n\r\n')
      return end >= 0 && reply.length >= end + 4 + Number(/content-length: (\d+)/i.exec(reply)?.[1] ?? 0)
    },
    success: /^HTTP\/1\.1 200 /,
  }
}

function redisDialog({ redisPort = 0, token }: Target, { operation, space, valueBytes = 100 }: Workload): Dialog {
  const command = (...words: string[]): string =>
    `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`
  const dialog: Dialog = {
    port: redisPort,
    greeting: [command('AUTH', token), command('SELECT', space === 'cache' ? '1' : '0')],
    request: (key) => (operation === 'get' ? command('GET', key) : command('SET', key, 'v'.repeat(valueBytes))),
    isComplete: (reply) => reply.endsWith('\r\n') && !/^\$\d+\r\n$/.test(reply),
    success: /^(\+OK|\$\d)/,
  }
  if (operation !== 'web application') return dialog
  const commands = (...lines: string[]): string => lines.map((line) => command(...line.split(' '))).join('')
  const withEnd = (text: string): string => text + command('PING')
  return {
    ...dialog,
    greeting: [...dialog.greeting, command('SET', 'page', PAGE)].map(withEnd),
    // One page view, as a pipeline.
    request: (key) =>
      withEnd(
        commands(
          `GET ${key}`,
          `INCR rate:${key}`,
          `EXPIRE rate:${key} 60`,
          'GET page',
          `HINCRBY views ${key} 1`,
          `ZINCRBY top 1 ${key}`,
          'ZREVRANGE top 0 9',
        ),
      ),
    isComplete: (reply) => reply.endsWith('+PONG\r\n'),
    success: /^(?!-|.*\n-)/s,
  }
}

/** Sends one request after another, until `next` has none left. */
function converse(socket: Socket, dialog: Dialog, next: () => string | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    let reply = ''
    const send = (): void => {
      reply = ''
      const request = next()
      if (request === undefined) resolve()
      else socket.write(request)
    }
    const onClose = (): void => reject(new Error('The node closed a connection'))
    if (socket.destroyed) return onClose()
    for (const event of ['data', 'error', 'close']) socket.removeAllListeners(event)
    socket.on('error', reject).on('close', onClose)
    socket.on('data', (chunk: string) => {
      reply += chunk
      if (!dialog.isComplete(reply)) return
      if (dialog.success.test(reply)) send()
      else reject(new Error(`A request failed:\n${reply}`))
    })
    send()
  })
}

export interface Traffic {
  /** Keeps all connections busy until both minimums are reached. Returns the number of requests. */
  send(least: { readonly requests: number; readonly ms: number }): Promise<number>
}

/** The connections stay open until the node stops, so that opening and closing them is not measured. */
export async function openTraffic(target: Target, workload: Workload, connections: number): Promise<Traffic> {
  const dialog = (workload.protocol === 'HTTP' ? httpDialog : redisDialog)(target, workload)
  const texts = Array.from({ length: KEY_COUNT }, (_, at) => dialog.request(`key${at}`))
  const sockets = await Promise.all(
    Array.from({ length: connections }, async () => {
      const socket = connect({ host: '127.0.0.1', port: dialog.port, noDelay: true }).setEncoding('latin1')
      const greeting = [...dialog.greeting]
      await converse(socket, dialog, () => greeting.shift())
      return socket
    }),
  )
  let count = 0
  return {
    async send({ ms, requests }) {
      const end = performance.now() + ms
      const before = count
      const next = (): string | undefined =>
        count - before < requests || performance.now() < end ? texts[count++ % KEY_COUNT] : undefined
      await Promise.all(sockets.map((socket) => converse(socket, dialog, next)))
      return count - before
    },
  }
}
