// Nodes in memory with a virtual clock, for tests of what a client does over time. Each stream carries the same growing list of numbers.
import { PassThrough, addAbortSignal } from 'node:stream'
import { delay } from '../../../src/base/clock.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import type { ApiKey } from '../../../src/client/options.ts'
import { claimsIn } from '../../../src/client/transport/api-key.ts'
import { TransportFailure } from '../../../src/client/transport/transport.ts'
import type { Answer, Exchange, Transport } from '../../../src/client/transport/transport.ts'
import { HEARTBEATS_WANTED } from '../../../src/contract/event-routes.ts'
import { STREAM_ENDS } from '../../../src/contract/stream-ends.ts'
import { FREQUENT_HEARTBEAT_MS, STREAM_HEARTBEAT_MS } from '../../../src/http/event-stream.ts'
import { closeMessage, heartbeatOf, heartbeatsPromise } from '../../../src/http/event-stream.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'
import { apiError, json } from './scripted-server.ts'

const STEP_MS = 250

export class FakeNodes implements Transport {
  readonly clock = new VirtualClock()
  /** Of all responses. */
  readonly statuses: number[] = []
  /** The node of each stream that was opened. */
  readonly opened: string[] = []
  readonly frozen = new Set<string>()
  /** As if a proxy had removed the request for frequent heartbeats. */
  isOld = false
  count = 0
  tokenCount = 0
  #lateTimers: (() => void)[] | undefined
  readonly #streams = new Set<{ readonly write: (text: string) => void; readonly catchUp: () => void }>()

  /** A client of the nodes `a` and `b`, whose clock is wrong by `aheadMs`. */
  connect(apiKey: ApiKey, aheadMs = 0): InsiClient {
    const { clock: real } = this
    const clock: Clock = {
      nowMs: () => real.nowMs() + aheadMs,
      monotonicMs: () => real.monotonicMs(),
      after: (delayMs, callback) =>
        real.after(delayMs, () => (this.#lateTimers ? this.#lateTimers.push(callback) : callback())),
      every: (intervalMs, callback) => real.every(intervalMs, callback),
    }
    return connect(['http://a', 'http://b'], apiKey, { clock, transport: this })
  }

  /** A token for 20 seconds. */
  readonly token = (): string => {
    this.tokenCount += 1
    const claims = JSON.stringify({ exp: this.clock.nowMs() / 1000 + 20 })
    return `${'h'.repeat(40)}.${Buffer.from(claims).toString('base64url')}.s`
  }

  async pass(durationMs: number): Promise<void> {
    for (let passedMs = 0; passedMs <= durationMs; passedMs += STEP_MS) {
      if (passedMs > 0) this.clock.advance(STEP_MS)
      await new Promise(setImmediate)
    }
  }

  /** The client reads nothing for this long, and then runs its timers first. */
  keepClientBusy(durationMs: number): void {
    const timers = (this.#lateTimers = [] as (() => void)[])
    this.clock.advance(durationMs)
    this.#lateTimers = undefined
    for (const fire of timers) fire()
  }

  add(): void {
    this.count += 1
    for (const { catchUp } of this.#streams) catchUp()
  }

  write(text: string): void {
    for (const { write } of this.#streams) write(text)
  }

  async exchange(exchange: Exchange): Promise<Answer> {
    const { headers, isStream, signal, timeoutMs, url } = exchange
    if (this.frozen.has(url.host)) {
      await delay(this.clock, timeoutMs, signal)
      throw new TransportFailure('timeout', 'no answer')
    }
    const { authorization = '' } = headers
    const leftMs = authorization.includes('.') ? claimsIn(authorization).exp * 1000 - this.clock.nowMs() : Infinity
    const answer = leftMs > 0 ? json({ data: 'v' }) : apiError('AUTHENTICATION_FAILED')
    this.statuses.push(answer.status)
    // Browsers do not show the headers of a WebSocket.
    if (isStream === true && leftMs > 0) return { ...answer, headers: {}, body: this.#open(exchange, leftMs) }
    return { ...answer, headers: { date: new Date(this.clock.nowMs()).toUTCString() } }
  }

  close(): void {}

  #open({ headers, signal, url }: Exchange, leftMs: number): PassThrough {
    this.opened.push(url.host)
    const body = addAbortSignal(signal as AbortSignal, new PassThrough()).on('error', () => {})
    const write = (text: string): void => void (this.frozen.has(url.host) || body.destroyed || body.write(text))
    let position = Number(url.searchParams.get('since')?.split(',')[0] ?? this.count)
    const catchUp = (): void => {
      while (position < this.count) {
        const at = ++position
        const frame = { view: 0, result: at, position: String(at), topic: 's:t', data: at, revision: at, changes: [] }
        write(`id: ${at}\ndata: ${JSON.stringify(frame)}\n\n`)
      }
    }
    const isFrequent = !this.isOld && headers['accept']?.includes(HEARTBEATS_WANTED) === true
    write((isFrequent ? heartbeatsPromise(this.clock) : '') + heartbeatOf(position))
    catchUp()
    this.#streams.add({ write, catchUp })
    this.clock.every(isFrequent ? FREQUENT_HEARTBEAT_MS : STREAM_HEARTBEAT_MS, () => write(heartbeatOf(null)))
    this.clock.after(leftMs, () => write(closeMessage(STREAM_ENDS.tokenExpired)))
    return body
  }
}
