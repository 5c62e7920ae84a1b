// The clock that reads use to decide whether a record has expired. It follows the cluster's time, regardless of this node's wall clock,
// and is never behind the newest time in the state. Between updates it advances with the monotonic clock. The wall clock is only used
// right after the process has started, until the node hears from the cluster.
import { SLOWDOWN } from '../../base/clock-ahead.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Replicator } from '../../peers/replicator.ts'
import type { StateReader } from '../../state/state-reader.ts'

export class StateClock implements Clock {
  readonly #clock: Clock
  readonly #state: Pick<StateReader, 'timeMs'>
  readonly #cluster: Pick<Replicator, 'clusterTimeMs'>
  /** The newest time seen in the state, and the monotonic time when it was seen. */
  #seenMs = 0
  #seenAtMs = 0
  #hasHeard = false

  constructor(clock: Clock, state: Pick<StateReader, 'timeMs'>, cluster: Pick<Replicator, 'clusterTimeMs'>) {
    this.#clock = clock
    this.#state = state
    this.#cluster = cluster
  }

  nowMs(): number {
    const { clusterTimeMs } = this.#cluster
    if (clusterTimeMs !== null && !this.#hasHeard) {
      // A time that is ahead of the wall clocks has stood still while this node was waiting for the others.
      this.#hasHeard = true
      this.#seenMs = 0
    }
    return Math.max(this.follow(), clusterTimeMs ?? this.#clock.nowMs())
  }

  /** Updates the clock from the state and returns the current time. Must be called after each batch of entries is applied. */
  follow(): number {
    const atMs = this.#clock.monotonicMs()
    // It must not outrun the cluster's time while that is slowed down, or keys would expire early.
    const rate = this.#hasHeard ? 1 - 2 * SLOWDOWN : 1
    const runningMs = this.#seenMs + Math.floor((atMs - this.#seenAtMs) * rate)
    const { timeMs } = this.#state
    if (timeMs <= runningMs) return runningMs
    this.#seenMs = timeMs
    this.#seenAtMs = atMs
    return timeMs
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs()
  }

  after(delayMs: number, callback: () => void, options?: { unref?: boolean }): Timer {
    return this.#clock.after(delayMs, callback, options)
  }

  every(intervalMs: number, callback: () => void, options?: { unref?: boolean }): Timer {
    return this.#clock.every(intervalMs, callback, options)
  }
}

/** For times that are only shown, or compared with those from outside. It goes back when most clocks are corrected. */
export const withoutClockAhead = (clock: Clock, cluster: Pick<Replicator, 'clockAheadMs'>): Clock => ({
  nowMs: () => clock.nowMs() - cluster.clockAheadMs,
  monotonicMs: () => clock.monotonicMs(),
  after: (...args) => clock.after(...args),
  every: (...args) => clock.every(...args),
})
