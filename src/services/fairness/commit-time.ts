// Estimates how long a commit takes without load, from the fastest recent pings and syncs. Anything beyond that is a backlog.
import type { Clock } from '../../base/clock.ts'

const PERIOD_MS = 30_000
/** A write may wait for the sync in progress, on the leader and on a follower. */
const SYNCS_PER_COMMIT = 3
const ROUND_TRIPS_PER_HOP = 1.5

/** The lowest value of the current and the previous period. */
class RecentMinimum {
  #period = 0
  #current = Infinity
  #previous = Infinity

  get value(): number {
    const value = Math.min(this.#current, this.#previous)
    return value === Infinity ? 0 : value
  }

  add(value: number, nowMs: number): void {
    const period = Math.floor(nowMs / PERIOD_MS)
    if (period !== this.#period) [this.#period, this.#previous, this.#current] = [period, this.#current, value]
    else this.#current = Math.min(this.#current, value)
  }
}

export class CommitTime {
  readonly #clock: Clock
  readonly #syncMs = new RecentMinimum()
  readonly #roundTripMs = new RecentMinimum()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  noteSync(durationMs: number): void {
    this.#syncMs.add(durationMs, this.#clock.monotonicMs())
  }

  /** The cache waits for all copies, so the farthest peer counts. */
  noteRoundTrips(durationsMs: readonly number[]): void {
    if (durationsMs.length > 0) this.#roundTripMs.add(Math.max(...durationsMs), this.#clock.monotonicMs())
  }

  expectedMs(isLeader: boolean): number {
    return SYNCS_PER_COMMIT * this.#syncMs.value + (isLeader ? 1 : 2) * ROUND_TRIPS_PER_HOP * this.#roundTripMs.value
  }
}
