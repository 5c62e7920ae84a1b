// What the leader knows about another member's log, and how fast it can send entries.
//
//                 refusal, lost messages
//        +-----------------------------------+
//        v                                   |
//     probe -- success --> replicate --------+
//        |                     ^
//        | entries removed     | the member's log reaches the leader's again
//        +----> snapshot ------+
//        ^          |
//        +--failed--+
import { InflightWindow } from './inflight-window.ts'
import type { LogIndex, MemberId, PeerStatus, RaftOptions } from './types.ts'

/** A log with entries to store is considered stuck after this many election timeouts without progress. */
const STUCK_ELECTION_TIMEOUTS = 10

/**
 * Detects members that do not store entries. Heartbeats cannot show this, because a member with a hung disk still responds to them. Checked
 * once per heartbeat.
 */
export class DurableProgress {
  #index: LogIndex = 0
  /** When the durable part of the log last grew or was complete. A new leader initially trusts all members. */
  #provedAtTick: number

  constructor(nowTick: number) {
    this.#provedAtTick = nowTick
  }

  /** Call this with the member's durable index and the end of the leader's log. */
  note(index: LogIndex, lastIndex: LogIndex, nowTick: number): void {
    if (index > this.#index || index >= lastIndex) this.#provedAtTick = nowTick
    this.#index = index
  }

  isStuck(nowTick: number, electionTicks: number): boolean {
    return nowTick - this.#provedAtTick > STUCK_ELECTION_TIMEOUTS * electionTicks
  }
}

export class Progress {
  readonly id: MemberId
  isVoter: boolean
  /** The member was removed by a configuration that is not committed yet. See Leadership.dropLeaving(). */
  isLeaving = false
  /** Highest index known to be durable on the member and equal to the leader's log (Figure 2, matchIndex). */
  matchIndex: LogIndex = 0
  /** Next index to send (Figure 2, nextIndex). It is ahead of matchIndex while messages are in flight. */
  nextIndex: LogIndex
  /** `probe`: one message per round until a match is found. `replicate`: pipelined messages. `snapshot`: only heartbeats. */
  state: PeerStatus['state'] = 'probe'
  /** A probe is in flight. The next response of any kind ends the pause. */
  probePaused = false
  readonly inflight: InflightWindow
  /** The member's commit index once everything sent so far has arrived. */
  commitSent: LogIndex = 0
  /** Latest ReadIndex round that the member has responded to (thesis §6.4). */
  readRound = 0
  /** Tick of the latest response, or minus infinity. */
  heardAtTick = Number.NEGATIVE_INFINITY
  readonly durableProgress: DurableProgress
  /** Number of consecutive heartbeat rounds in which a learner was close enough to be promoted. */
  caughtUpRounds = 0
  /** Tick at which the whole snapshot was delivered. Null while it is being sent and in other states. */
  snapshotDeliveredAtTick: number | null = null
  readonly #knownSinceTick: number

  constructor(id: MemberId, isVoter: boolean, nextIndex: LogIndex, options: RaftOptions, nowTick: number) {
    this.id = id
    this.#knownSinceTick = nowTick
    this.isVoter = isVoter
    this.nextIndex = nextIndex
    this.durableProgress = new DurableProgress(nowTick)
    this.inflight = new InflightWindow(options)
  }

  /** Returns to one message at a time, starting at `nextIndex`. Never goes back before the known match. */
  becomeProbe(nextIndex: LogIndex): void {
    this.#enter('probe')
    this.nextIndex = Math.max(nextIndex, this.matchIndex + 1)
    this.commitSent = 0
  }

  /** The logs match up to matchIndex, so messages can be pipelined from there. */
  becomeReplicate(): void {
    this.#enter('replicate')
    this.nextIndex = this.matchIndex + 1
  }

  /** The entries that the member needs have been removed from the log, so it needs a snapshot. */
  becomeSnapshot(): void {
    this.#enter('snapshot')
  }

  #enter(state: PeerStatus['state']): void {
    this.state = state
    this.probePaused = false
    this.snapshotDeliveredAtTick = null
    this.inflight.clear()
  }

  /** False while a probe, a full window or a snapshot prevents sending more entries. */
  get canSend(): boolean {
    if (this.state === 'replicate') return !this.inflight.isFull
    return this.state === 'probe' && !this.probePaused
  }

  /** Call this after sending a message with entries up to `lastIndex`. */
  sent(lastIndex: LogIndex, sizeBytes: number, nowTick: number): void {
    if (this.state === 'replicate') {
      // Be optimistic, and send the next message without waiting for a response.
      this.nextIndex = lastIndex + 1
      this.inflight.add(lastIndex, sizeBytes, nowTick)
    } else {
      this.probePaused = true
    }
  }

  /**
   * The member has confirmed its log up to `index`. Returns whether this is new information. Responses can be delayed, repeated and
   * reordered.
   */
  acknowledge(index: LogIndex, nowTick: number): boolean {
    const advanced = index > this.matchIndex
    if (advanced) {
      this.matchIndex = index
      if (this.nextIndex <= index) this.nextIndex = index + 1
    }
    this.inflight.freeThrough(index, nowTick)
    return advanced
  }

  /**
   * The member has rejected entries after `refusedIndex`. `probeIndex` is where the logs may match. Returns false if the response is
   * outdated, because newer information is available.
   */
  refuse(refusedIndex: LogIndex, probeIndex: LogIndex): boolean {
    if (this.state === 'snapshot' || refusedIndex <= this.matchIndex) return false
    if (this.state === 'probe' && refusedIndex !== this.nextIndex - 1) return false
    this.becomeProbe(Math.min(refusedIndex, probeIndex + 1))
    return true
  }

  /** Whether the member has responded within the last `electionTicks`. */
  isActive(nowTick: number, electionTicks: number): boolean {
    return nowTick - this.heardAtTick <= electionTicks
  }

  /** Whether the member responds and stores entries. A member with a hung disk still responds. */
  isStoring(nowTick: number, electionTicks: number): boolean {
    return this.isActive(nowTick, electionTicks) && !this.durableProgress.isStuck(nowTick, electionTicks)
  }

  status(nowTick: number, electionTicks: number): PeerStatus {
    return {
      matchIndex: this.matchIndex,
      nextIndex: this.nextIndex,
      state: this.state,
      inflightMessages: this.inflight.count,
      active: this.isActive(nowTick, electionTicks),
      awaited: this.heardAtTick < this.#knownSinceTick && nowTick - this.#knownSinceTick <= electionTicks,
      storing: this.isStoring(nowTick, electionTicks),
    }
  }
}
