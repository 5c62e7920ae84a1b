// WebSocket clients for tests: one that keeps the frames it receives, and one that returns the response to a rejected handshake.
import { request } from 'node:http'
import type { IncomingHttpHeaders } from 'node:http'
import { json } from 'node:stream/consumers'
import { WebSocket } from 'ws'
import { eventually } from '../eventually.ts'

export interface SocketEnd {
  readonly code: number
  readonly reason: string
}

const eventOf = (frame: string): Record<string, unknown> => JSON.parse(frame) as Record<string, unknown>

export class SocketReader {
  readonly socket: WebSocket
  /** Frames in order of arrival. */
  readonly frames: string[] = []
  readonly ended: Promise<SocketEnd>
  #readCount = 0

  constructor(socket: WebSocket) {
    this.socket = socket
    socket.on('message', (frame: Buffer) => this.frames.push(frame.toString('utf8')))
    socket.on('error', () => {})
    this.ended = new Promise((resolve) => {
      socket.once('close', (code, reason) => resolve({ code, reason: String(reason) }))
    })
  }

  events(): Record<string, unknown>[] {
    return this.frames.map(eventOf)
  }

  /** Waits for the next `count` frames that have not been taken yet. */
  async take(count: number): Promise<Record<string, unknown>[]> {
    const from = this.#readCount
    this.#readCount += count
    await eventually(`${count} frames arrive`, () => (this.frames.length >= from + count ? true : undefined))
    return this.frames.slice(from, from + count).map(eventOf)
  }

  async next(): Promise<Record<string, unknown> | undefined> {
    return (await this.take(1))[0]
  }

  async close(): Promise<void> {
    this.socket.close(1000)
    await this.ended
  }
}

export function openSocket(
  url: string,
  options: { readonly headers?: Record<string, string>; readonly protocols?: string[] } = {},
): Promise<SocketReader> {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(url, options.protocols ?? [], { headers: options.headers ?? {} })
    const reader = new SocketReader(socket)
    socket.once('open', () => resolve(reader))
    socket.once('error', reject)
  })
}

export interface Refusal {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Readonly<Record<string, string>>
}

/** Sends a handshake that must fail, and returns the response. To omit a default header, pass an empty value for it. */
export function refusalOf(url: string, headers: Readonly<Record<string, string>> = {}): Promise<Refusal> {
  const handshake = {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
    ...headers,
  }
  const sent = Object.fromEntries(Object.entries(handshake).filter(([, value]) => value !== ''))
  return new Promise((resolve, reject) => {
    const upgrade = request(url.replace('ws:', 'http:'), { headers: sent })
    upgrade.on('error', reject)
    upgrade.on('upgrade', (_response, socket) => {
      socket.destroy()
      reject(new Error('the handshake succeeded'))
    })
    upgrade.on('response', (response) => {
      const body = json(response) as Promise<Record<string, string>>
      body.then((one) => resolve({ status: response.statusCode ?? 0, headers: response.headers, body: one }), reject)
    })
    upgrade.end()
  })
}
