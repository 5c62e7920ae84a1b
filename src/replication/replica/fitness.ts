// Collects the reasons why this node should not be the leader even though it is still responding. While there are any, the node keeps
// trying to hand over the leadership, refuses to become the leader, and only starts an election if no one else is elected for a while.
// Components report problems here instead of handing over the leadership themselves.
// A node that is only slow hands over too, but it still leads if it is asked to or if no better one can.
import type { Raft } from '../../raft/raft.ts'

/**
 * `disk_stalled`: a disk operation is taking too long. `disk_full`: the disk is almost full, but enough others are not. `state_damaged`:
 * the node's state is being rebuilt.
 */
export type UnfitReason = 'disk_stalled' | 'disk_full' | 'state_damaged'

/** A disk operation that takes longer than this is stalled. Cloud disks sometimes take a few hundred milliseconds, which is acceptable. */
const LEADER_DISK_STALL_MS = 1_500
/**
 * Maximum time that one tick can add to the duration of an operation. When a paused process resumes, all operations look old and the next
 * tick is late, but the disk is not to blame.
 */
const TICK_MS_MAX = 250
/**
 * Delay between attempts to hand over the leadership. Each attempt delays proposals, so the delay doubles until another node takes over.
 */
const HAND_OVER_PAUSE_MS_MIN = 500
const HAND_OVER_PAUSE_MS_MAX = 10_000
/** The messages of a slow leader can take longer than an election timeout, so its handover may last several. */
const SLOW_HAND_OVER_ELECTIONS = 5

export class Fitness {
  /** Why this node should not be the leader. Empty if it can be. */
  readonly #reasons = new Set<UnfitReason>()
  #tickedAtMs = 0
  /** Start time of the operation that was running at the last tick, and how long it has been running. */
  #busySinceMs: number | null = null
  #busyMs = 0
  #handOverPauseMs = 0
  #handOverNotBeforeMs = 0

  get isFit(): boolean {
    return this.#reasons.size === 0
  }

  set(reason: UnfitReason, holds: boolean): void {
    if (holds) this.#reasons.add(reason)
    else this.#reasons.delete(reason)
  }

  /**
   * Checks the disk, tells the Raft core whether this node can be the leader, and hands over the leadership if necessary. `diskBusySinceMs`
   * is the monotonic start time of the oldest disk operation in progress, or null.
   */
  tick(raft: Raft, diskBusySinceMs: number | null, nowMs: number, isSlow: boolean): void {
    this.#noteDisk(diskBusySinceMs, nowMs)
    const { isFit } = this
    const electionsMax = isSlow ? SLOW_HAND_OVER_ELECTIONS : 1
    raft.setFit(isFit)
    if ((isFit && !isSlow) || raft.role !== 'leader') {
      this.#handOverPauseMs = 0
      this.#handOverNotBeforeMs = 0
    } else if (raft.isTransferring) {
      this.#handOverNotBeforeMs = nowMs + this.#handOverPauseMs
    } else if (nowMs >= this.#handOverNotBeforeMs && raft.transferLeadership(undefined, electionsMax)) {
      this.#handOverPauseMs = Math.min(
        HAND_OVER_PAUSE_MS_MAX,
        Math.max(HAND_OVER_PAUSE_MS_MIN, 2 * this.#handOverPauseMs),
      )
    }
  }

  #noteDisk(busySinceMs: number | null, nowMs: number): void {
    const isSame = busySinceMs !== null && busySinceMs === this.#busySinceMs
    this.#busyMs = isSame ? this.#busyMs + Math.min(TICK_MS_MAX, nowMs - this.#tickedAtMs) : 0
    this.#busySinceMs = busySinceMs
    this.#tickedAtMs = nowMs
    this.set('disk_stalled', this.#busyMs >= LEADER_DISK_STALL_MS)
  }
}
