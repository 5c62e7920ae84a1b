// Estimates how long a commit typically takes without load, from the syncs of all voters and the fastest recent pings. Anything
// beyond that is a backlog.
import type { Clock } from '../../base/clock.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import { UNITS } from './work.ts'

const PERIOD_MS = 30_000
/** A write may wait for the sync in progress, on the leader and on a follower. */
const SYNCS_PER_COMMIT = 3
const ROUND_TRIPS_PER_HOP = 1.5
const ASK_INTERVAL_MS = 500
/** A larger sync is slower because of the load. If it counted, a backlog would justify a larger one. */
const SMALL_SYNC_UNITS_MAX = 64
/** On a busy machine, a sync also waits this long for a core. */
const SCHEDULING_MS = 1.5
const AVERAGED_COUNT = 32
/** A sync counts as at most this many average ones, so that a stall is soon forgotten. */
const OUTLIER_FACTOR = 6

class Average {
  #count = 0
  valueMs = 0

  add(durationMs: number): void {
    this.#count = Math.min(AVERAGED_COUNT, this.#count + 1)
    this.valueMs += (Math.min(durationMs, OUTLIER_FACTOR * (this.valueMs + 1)) - this.valueMs) / this.#count
  }
}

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
  readonly idleMs: () => number
  #notedIdleMs = -Infinity
  readonly #smallSyncs = new Average()
  readonly #fastestSyncMs = new RecentMinimum()
  readonly #allSyncs = new Average()
  readonly #roundTripMs = new RecentMinimum()
  /** The sync time of the slowest disk that a commit has to wait for. */
  #quorumSyncMs = 0
  #askedMs = -Infinity

  /** `idleMs` returns how long the event loop has been idle in total. */
  constructor(clock: Clock, idleMs = () => clock.monotonicMs()) {
    this.#clock = clock
    this.idleMs = idleMs
  }

  /** What this node's disk typically needs. */
  get syncMs(): number {
    return Math.max(
      this.#fastestSyncMs.value,
      Math.min(this.#smallSyncs.valueMs, this.#allSyncs.valueMs) - SCHEDULING_MS,
    )
  }

  noteSync({
    durationMs,
    entryCount,
    sizeBytes,
  }: Readonly<Record<'durationMs' | 'entryCount' | 'sizeBytes', number>>): void {
    // A busy event loop notices late that a sync has ended, which is not the disk's time.
    const idleMs = this.idleMs()
    const waitedMs = Math.min(durationMs, idleMs - this.#notedIdleMs)
    this.#notedIdleMs = idleMs
    if (sizeBytes === 0) return
    this.#fastestSyncMs.add(durationMs, this.#clock.monotonicMs())
    this.#allSyncs.add(durationMs)
    if (entryCount + sizeBytes * UNITS.receivedByte <= SMALL_SYNC_UNITS_MAX) this.#smallSyncs.add(waitedMs)
  }

  /** Call this regularly while work waits. */
  async askVoters(channel: Pick<PeerChannel, 'ask' | 'leadership' | 'voters'>): Promise<void> {
    if (this.#clock.monotonicMs() - this.#askedMs < ASK_INTERVAL_MS) return
    this.#askedMs = this.#clock.monotonicMs()
    const { addresses, count, isSelfVoter } = channel.voters
    const answers = await Promise.all(addresses.map((one) => channel.ask(one, { type: 'sync-time' }, ASK_INTERVAL_MS)))
    const leaderMs = answers[addresses.indexOf(channel.leadership.address ?? '')]?.syncMs ?? 0
    const knownMs = [...answers, isSelfVoter ? this : null].flatMap((one) => one?.syncMs ?? [])
    this.#quorumSyncMs = Math.max(leaderMs, ...knownMs.sort((a, b) => a - b).slice(0, Math.floor(count / 2) + 1))
  }

  /** The cache waits for all copies, so the farthest peer counts. */
  noteRoundTrips(durationsMs: readonly number[]): void {
    if (durationsMs.length > 0) this.#roundTripMs.add(Math.max(...durationsMs), this.#clock.monotonicMs())
  }

  expectedMs(isLeader: boolean): number {
    return (
      SYNCS_PER_COMMIT * Math.max(this.syncMs, this.#quorumSyncMs) +
      (isLeader ? 1 : 2) * ROUND_TRIPS_PER_HOP * this.#roundTripMs.value
    )
  }
}
