// The cluster's clock, which decides what has expired. A single wall clock that is ahead must not move it forward, because that would
// permanently delete data. On each node, it advances with the monotonic clock, and only jumps ahead to a time that the wall clocks of a
// majority of the voters have reached. As it never goes back, it runs slightly slower while it is ahead of them. Otherwise, the fastest
// monotonic clock would set the pace, and the difference would grow for years.
//
//   every member --its wall clock and its cluster time--> every other member
//   leader: writes the time into each command before it enters the log
//   others: use the newest time they know to answer reads
import { SLOWDOWN } from '../../base/clock-ahead.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { majorityOf } from '../../raft/quorum.ts'
import type { MemberId } from '../../raft/types.ts'
import type { PeerMessageOf } from '../peer-messages.ts'
import type { ReplicatedState, ClusterMembers } from '../ports.ts'

const REPORT_INTERVAL_MS = 5_000
/** Largest normal difference between clocks in a cluster. Clocks synchronized by a time service differ by milliseconds. */
const SKEW_MS_MAX = 2_000
/** `clockAheadMs` changes in steps, so that a client usually reads back exactly the time that it has just written. */
const CLOCK_AHEAD_STEP_MS = 10
/** How often a node that does not know the time yet asks a member for it. */
const QUESTION_INTERVAL_MS = 100

export interface ClusterTimeDeps extends ClusterMembers<PeerMessageOf<'ClockReport'>> {
  readonly clock: Clock
  readonly logger: Log
  readonly state: Pick<ReplicatedState, 'timeMs'>
}

export class ClusterTime {
  readonly #deps: ClusterTimeDeps
  /** How far the wall clock of each member is ahead of this node's monotonic clock. */
  readonly #wallAheadMs = new Map<MemberId, number>()
  /** The same for the cluster's clock. Null until it is known. */
  #monotonicOffsetMs: number | null = null
  /** The last result of nowMs. */
  #latestMs = 0
  #tickedMs = 0
  /** How far the wall clocks of a majority were ahead of this node's monotonic clock at the last report. */
  #wallsAheadMs: number | null = null
  #nextReportMs = 0
  #skewMs: number | null = null
  /** How far the cluster's time was ahead of each member's wall clock. Both are from one report, so its delay does not matter. */
  readonly #clocksAheadMs = new Map<MemberId, number>()
  #clockAheadMs = 0

  constructor(deps: ClusterTimeDeps) {
    this.#deps = deps
  }

  /** Milliseconds since the epoch. Null until this node knows the time. */
  get nowMs(): number | null {
    if (this.#monotonicOffsetMs === null) return null
    this.#latestMs = Math.max(this.#latestMs, Math.floor(this.#deps.clock.monotonicMs() + this.#monotonicOffsetMs))
    return this.#latestMs
  }

  /** The wall-clock time according to most voters. Unlike the cluster's time, it can go back. Null until this node knows it. */
  get wallMs(): number | null {
    return this.#wallsAheadMs === null ? null : Math.floor(this.#deps.clock.monotonicMs() + this.#wallsAheadMs)
  }

  /** How far this node's wall clock is ahead of those of most voters, in milliseconds. Null if the difference is small or unknown. */
  get skewMs(): number | null {
    return this.#skewMs
  }

  /** How far the cluster's time is ahead of the wall clocks of most voters. 0 if the difference is small or unknown. */
  get clockAheadMs(): number {
    return this.#clockAheadMs
  }

  /** Leader only: the time for the next command. Null until the clocks of a majority are known. */
  stampMs(): number | null {
    if (this.#monotonicOffsetMs === null) this.#lead()
    return this.nowMs
  }

  tick(nowMs: number): void {
    const { broadcast, clock, leader, self, state } = this.#deps
    // In this order, a pause of the process cannot move the time ahead.
    this.#wallAheadMs.set(self, clock.nowMs() - clock.monotonicMs())
    this.#slowDown(nowMs)
    if (leader() === self) this.#lead()
    else if (this.#monotonicOffsetMs !== null) this.#reach(state.timeMs)
    const hasJumped = this.#noteOwnClockAhead()
    if (nowMs < this.#nextReportMs && !hasJumped) return
    this.#forgetFormerVoters()
    this.#noteSkew()
    this.#nextReportMs = nowMs + (this.#monotonicOffsetMs === null ? QUESTION_INTERVAL_MS : REPORT_INTERVAL_MS)
    broadcast(this.#message(this.#monotonicOffsetMs === null))
  }

  onReport(from: MemberId, { isQuestion, timeMs, wallMs }: PeerMessageOf<'ClockReport'>): void {
    this.#wallAheadMs.set(from, wallMs - this.#deps.clock.monotonicMs())
    this.#reach(timeMs)
    // A report without a time may only be late, so this node's clock must confirm it.
    const clockAheadMs = timeMs === 0 ? this.#bestKnownMs - Math.max(wallMs, this.#deps.clock.nowMs()) : timeMs - wallMs
    this.#clocksAheadMs.set(from, clockAheadMs)
    this.#noteClockAhead()
    if (isQuestion) this.#deps.send(from, this.#message(false))
  }

  /** Moves the clock forward to the time that a majority has reached. It is never behind the time in the state. */
  #lead(): void {
    const majorityMs = this.#ofMajority(this.#wallAheadMs)
    if (majorityMs === null) return
    this.#monotonicOffsetMs = Math.max(this.#monotonicOffsetMs ?? majorityMs, majorityMs)
    this.#reach(this.#deps.state.timeMs)
  }

  #slowDown(nowMs: number): void {
    const elapsedMs = nowMs - this.#tickedMs
    this.#tickedMs = nowMs
    if (this.#monotonicOffsetMs === null || this.#wallsAheadMs === null) return
    const clockAheadMs = this.#monotonicOffsetMs - this.#wallsAheadMs
    if (clockAheadMs > 0) this.#monotonicOffsetMs -= Math.min(clockAheadMs, elapsedMs * SLOWDOWN)
  }

  #reach(timeMs: number): void {
    if (timeMs === 0) return
    const aheadMs = timeMs - this.#deps.clock.monotonicMs()
    this.#monotonicOffsetMs = Math.max(this.#monotonicOffsetMs ?? aheadMs, aheadMs)
  }

  #forgetFormerVoters(): void {
    const voters = new Set(this.#deps.voters().map(({ id }) => id))
    for (const known of [this.#wallAheadMs, this.#clocksAheadMs])
      for (const id of known.keys()) if (!voters.has(id)) known.delete(id)
  }

  get #bestKnownMs(): number {
    return this.#monotonicOffsetMs === null
      ? this.#deps.state.timeMs
      : this.#deps.clock.monotonicMs() + this.#monotonicOffsetMs
  }

  /** Returns true if it has jumped, which the others must learn at once. */
  #noteOwnClockAhead(): boolean {
    const { clock, self } = this.#deps
    const ownMs = Math.max(0, this.#bestKnownMs - clock.nowMs())
    const beforeMs = this.#clocksAheadMs.get(self) ?? ownMs
    this.#clocksAheadMs.set(self, ownMs)
    if (ownMs > SKEW_MS_MAX || this.#clockAheadMs > 0) this.#noteClockAhead()
    return Math.abs(ownMs - beforeMs) > SKEW_MS_MAX
  }

  #noteClockAhead(): void {
    const { logger } = this.#deps
    const measuredMs = Math.round(this.#ofMajority(this.#clocksAheadMs) ?? 0)
    // Measurements near the limit must not turn it on and off.
    const limitMs = this.#clockAheadMs === 0 ? SKEW_MS_MAX : SKEW_MS_MAX - CLOCK_AHEAD_STEP_MS
    const aheadMs = measuredMs > limitMs ? measuredMs : 0
    if (Math.abs(aheadMs - this.#clockAheadMs) < CLOCK_AHEAD_STEP_MS) return
    if (aheadMs === 0) logger.info({}, "the cluster's time agrees with the clocks again")
    else if (this.#clockAheadMs === 0)
      logger.warn({ aheadMs }, "the cluster's time is ahead of the clocks. See docs/runbooks/InsiClockSkew.md")
    this.#clockAheadMs = aheadMs
  }

  #noteSkew(): void {
    const { logger, self } = this.#deps
    const wasOff = this.#skewMs !== null
    const [ownMs, majorityMs] = [this.#wallAheadMs.get(self), this.#ofMajority(this.#wallAheadMs)]
    this.#wallsAheadMs = majorityMs
    const skewMs = ownMs === undefined || majorityMs === null ? 0 : Math.round(ownMs - majorityMs)
    this.#skewMs = Math.abs(skewMs) > SKEW_MS_MAX ? skewMs : null
    if (this.#skewMs !== null && !wasOff)
      logger.warn({ skewMs }, "this machine's clock differs from those of most other nodes. Correct it")
    else if (this.#skewMs === null && wasOff)
      logger.info({}, "this machine's clock is in sync with the other nodes again")
  }

  /** The value that a majority has reached. Voters that have not reported count as far behind. */
  #ofMajority(values: ReadonlyMap<MemberId, number>): number | null {
    const voters = this.#deps.voters()
    const known = voters.flatMap(({ id }) => values.get(id) ?? [])
    return known.toSorted((one, other) => other - one)[majorityOf(voters.length) - 1] ?? null
  }

  #message(isQuestion: boolean): PeerMessageOf<'ClockReport'> {
    return { type: 'ClockReport', timeMs: this.nowMs ?? 0, wallMs: this.#deps.clock.nowMs(), isQuestion }
  }
}
