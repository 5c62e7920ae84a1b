// A job stream sends its next jobs when it gets its answer. They would just miss the next batch, and the nodes would take turns, so that each job
// waits for twice as many commits. If commits are slow, the next batch therefore waits briefly for the job streams that were just answered.
import type { Clock } from '../base/clock.ts'
import type { Batch, Pending } from './pending-request.ts'

/** The longest wait, as a share of the usual time of a commit. That time is wasted if a job stream has no more jobs. */
const WAIT_SHARE = 1 / 4
/** A wait below the minimum is skipped, because job streams rarely return that fast. */
const [WAIT_MS_MIN, WAIT_MS_MAX] = [2, 10]
/** The usual time is a moving average, in which the latest commit has this weight. */
const LATEST_WEIGHT = 1 / 4

type SharesBatch = (first: Pending, one: Pending) => boolean

/** Stays the same when a job stream gets a new ID. */
const senderOf = ({ address, request }: Pending): string => `${address} ${request.keyUuid}`

/** For one queue of the executor. */
export class ReturningJobStreams {
  readonly #clock: Clock
  readonly #queue: readonly { readonly one: Pending }[]
  readonly #sharesBatch: SharesBatch
  #usualMs: number | undefined
  #onQueued: ((one: Pending) => void) | undefined

  constructor(clock: Clock, queue: readonly { readonly one: Pending }[], sharesBatch: SharesBatch) {
    this.#clock = clock
    this.#queue = queue
    this.#sharesBatch = sharesBatch
  }

  onQueued(one: Pending): void {
    this.#onQueued?.(one)
  }

  /** Resolves when the batch after this one can start. Undefined if that is now. */
  after(batch: Batch, commitMs: number, isFull: boolean): Promise<void> | undefined {
    this.#usualMs = LATEST_WEIGHT * commitMs + (1 - LATEST_WEIGHT) * (this.#usualMs ?? commitMs)
    const waitMs = Math.min(WAIT_MS_MAX, Math.floor(WAIT_SHARE * this.#usualMs))
    const isAlone = batch.length + this.#queue.length === 1
    if (waitMs < WAIT_MS_MIN || isAlone || isFull || batch[0].isLocal) return undefined
    const ran = new Set(batch)
    const missing = new Set(batch.map(senderOf))
    // Only requests that gain from it wait: not those that cannot join the batch, and not those that had no room in the last one.
    const endsWait = (one: Pending): boolean => {
      missing.delete(senderOf(one))
      return missing.size === 0 || ran.has(one) || !this.#sharesBatch(batch[0], one)
    }
    if (this.#queue.some(({ one }) => endsWait(one))) return undefined
    return new Promise((resolve) => {
      const end = (): void => {
        this.#onQueued = undefined
        timer.cancel()
        resolve()
      }
      const timer = this.#clock.after(waitMs, end)
      this.#onQueued = (one) => (endsWait(one) ? end() : undefined)
    })
  }
}
