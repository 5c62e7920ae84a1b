// A lock that one client of the cluster holds at a time: a value that exists for as long as the lock is held, and expires if its holder is gone.
// Web pages rarely include this library, which has the type of `await using`.
/// <reference lib="esnext.disposable" preserve="true" />
import { delay } from '../base/clock.ts'
import type { Clock, Timer } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import { ClientError, requireArgument, requireKnown } from './errors.ts'
import { withoutAbsent } from './options.ts'
import type { CallOptions } from './options.ts'
import type { Transactions } from './transactions.ts'
import { LOCK_RENEWAL } from './transport/endpoints.ts'
import type { HttpClient } from './transport/http.ts'
import { newIdempotencyKey } from './transport/idempotency-key.ts'
import { quickRandom } from './transport/retry.ts'
import type { Values } from './values.ts'

export interface LockOptions {
  /** The lock expires this long after its holder has disappeared. Default 30,000, at least 1,000. */
  readonly ttlMs?: number | undefined
  /** How long to wait while another client holds the lock. By default, as long as it takes. */
  readonly waitMs?: number | undefined
  /** Ends the wait. */
  readonly signal?: AbortSignal | undefined
}

interface LockDeps {
  readonly values: Values
  readonly transactions: Transactions
  readonly http: Pick<HttpClient, 'ask'>
  readonly clock: Clock
}

interface Held {
  readonly name: string
  readonly ttlMs: number
  /** The value of the lock. */
  readonly holder: string
}

const TTL_MS_DEFAULT = 30_000
const TTL_MS_MIN = 1_000
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [20, 500]
/** A request that is in progress at the end of the wait can still get its response for this long. */
const RESPONSE_MS = 2_000
/** After this long without a response, a request moves on to the next node. */
const NODE_TIMEOUT_MS = 1_000
/** When the holder renews the lock, and when it gives up, as parts of the TTL. The rest is for the holder to stop. */
const [RENEWED_AFTER, LOST_AFTER] = [0.3, 0.9]
/** How long a renewal waits for one node, as a part of the TTL. This leaves time for a healthy node after two that hang. */
const NODE_HANGS_AFTER = 0.12
/** The value is not that of the holder. */
const OTHER_HOLDER_CODES: readonly string[] = ['CAS_MISMATCH', 'CAS_KEY_MISSING']

const codeOf = (error: unknown): string => (error instanceof InsiError ? error.code : '')

export class Lock {
  /**
   * Higher than that of every earlier holder. Send it along with what you write to other systems, and let them reject lower ones than the
   * highest so far. Then a holder that was paused for a long time can do no harm.
   */
  readonly token: number
  readonly #deps: LockDeps
  readonly #held: Held
  readonly #lost = new AbortController()
  #isOver = false
  readonly #timers: Timer[] = []
  /** Cancels the requests of the current renewal. */
  #renewal: AbortController | undefined
  #lostAtMs = 0
  #onDeadline: ((atMs: number) => void) | undefined

  /** Reports the monotonic time at which the lock will be lost, now and after each renewal. Only for insic: applications get just the type. */
  static watchDeadline(lock: Lock, listener: (atMs: number) => void): void {
    lock.#onDeadline = listener
    listener(lock.#lostAtMs)
  }

  /** `sinceMs` is the monotonic time before the request that acquired the lock. Its TTL on the server starts later. */
  constructor(deps: LockDeps, held: Held, { sinceMs, token }: { readonly sinceMs: number; readonly token: number }) {
    this.#deps = deps
    this.#held = held
    this.token = token
    this.#wait(sinceMs)
  }

  /** Aborts if the lock is lost, usually a tenth of the TTL before another client can have it. */
  get signal(): AbortSignal {
    return this.#lost.signal
  }

  /** Lets the next client have the lock. Succeeds even if it was lost. If this fails, the lock expires. */
  async release(): Promise<void> {
    this.#finish()
    const key = { space: 'value', key: this.#held.name } as const
    await this.#deps.transactions.txn(
      {
        compare: [{ op: 'value', ...key, value: this.#held.holder }],
        then: [{ op: 'delete', ...key }],
      },
      { timeoutMs: NODE_TIMEOUT_MS },
    )
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  #wait(sinceMs: number): void {
    this.#cancelRenewal()
    const { signal } = (this.#renewal = new AbortController())
    const { ttlMs } = this.#held
    const after = (part: number, act: () => void): void =>
      this.#after(sinceMs + part * ttlMs - this.#deps.clock.monotonicMs(), act)
    this.#lostAtMs = sinceMs + LOST_AFTER * ttlMs
    this.#onDeadline?.(this.#lostAtMs)
    after(LOST_AFTER, () => this.#lose())
    after(RENEWED_AFTER, () => void this.#renew({ signal }))
    // The node may only be slow, so keep the first request open while a second one tries each node in turn.
    const timeoutMs = Math.min(NODE_HANGS_AFTER * ttlMs, NODE_TIMEOUT_MS)
    after(RENEWED_AFTER + NODE_HANGS_AFTER, () => void this.#renew({ signal, timeoutMs }))
  }

  #after(delayMs: number, act: () => void): void {
    this.#timers.push(this.#deps.clock.after(Math.max(0, delayMs), act, { unref: true }))
  }

  async #renew(options: CallOptions & { readonly signal: AbortSignal }): Promise<void> {
    const { holder, name, ttlMs } = this.#held
    const sinceMs = this.#deps.clock.monotonicMs()
    try {
      await this.#deps.http.ask(LOCK_RENEWAL, { key: name, oldValue: holder, newValue: holder, ttlMs }, options)
      if (!options.signal.aborted) this.#wait(sinceMs)
    } catch (error) {
      if (OTHER_HOLDER_CODES.includes(codeOf(error))) this.#lose(error)
      else if (!options.signal.aborted) this.#after(PAUSE_MS_MAX, () => void this.#renew(options))
    }
  }

  #lose(cause?: unknown): void {
    if (this.#isOver) return
    this.#finish()
    this.#lost.abort(new ClientError('LOCK_LOST', `The lock '${this.#held.name}' was lost`, {}, cause))
  }

  #finish(): void {
    this.#isOver = true
    this.#cancelRenewal()
  }

  #cancelRenewal(): void {
    this.#renewal?.abort()
    for (const timer of this.#timers.splice(0)) timer.cancel()
  }
}

/** Resolves when the caller holds the lock. After `waitMs`, rejects with KEY_EXISTS, or OUTCOME_UNKNOWN if the cluster does not respond. */
export async function acquireLock(deps: LockDeps, name: string, options: LockOptions = {}): Promise<Lock> {
  requireKnown(options, ['ttlMs', 'waitMs', 'signal'])
  const { signal, ttlMs = TTL_MS_DEFAULT, waitMs = Number.POSITIVE_INFINITY } = withoutAbsent(options)
  requireArgument(ttlMs >= TTL_MS_MIN, `ttlMs must be at least ${TTL_MS_MIN}`)
  requireArgument(typeof waitMs === 'number' && waitMs >= 0, 'waitMs must be 0 or a positive number')
  const { clock, values } = deps
  const holder = newIdempotencyKey(clock.nowMs())
  const endMs = clock.monotonicMs() + waitMs
  const noResponse = new ClientError('OUTCOME_UNKNOWN', `no response about the lock '${name}'`)
  let pauseMs = PAUSE_MS_MIN
  /** An earlier attempt may have acquired the lock. */
  let mayHold = false
  for (;;) {
    signal?.throwIfAborted()
    const sinceMs = clock.monotonicMs()
    const silence = new AbortController()
    const timer = clock.after(endMs - sinceMs + RESPONSE_MS, () => silence.abort(noResponse))
    const limits = { ttlMs, signal: silence.signal, timeoutMs: NODE_TIMEOUT_MS }
    let cause: Error | undefined
    try {
      const token = mayHold
        ? await values.cas(name, { oldValue: holder, newValue: holder }, limits)
        : await values.setnx(name, holder, limits)
      // After a slow response, the lock may have expired already.
      mayHold = clock.monotonicMs() >= sinceMs + LOST_AFTER * ttlMs
      if (!mayHold) return new Lock(deps, { name, ttlMs, holder }, { sinceMs, token })
    } catch (error) {
      const code = codeOf(error)
      const isTaken: boolean = code === 'KEY_EXISTS' || (mayHold && OTHER_HOLDER_CODES.includes(code))
      if (!isTaken && code !== 'OUTCOME_UNKNOWN') throw error
      mayHold = !isTaken
      cause = error as Error
    } finally {
      timer.cancel()
    }
    if (clock.monotonicMs() + pauseMs > endMs) {
      if (mayHold) throw cause ?? noResponse
      throw new ClientError('KEY_EXISTS', `Another client holds the lock '${name}'`, {}, cause)
    }
    await delay(clock, pauseMs / 2 + quickRandom.int(pauseMs / 2), signal)
    pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)
  }
}
