// Queues for linearizable reads (thesis §6.4). On the leader, reads wait until a round of heartbeats has confirmed the leadership. On a
// follower, they wait for the leader's response.
import type { LogIndex, MemberId } from './types.ts'

/** Maximum number of reads waiting on a leader, including forwarded ones. Any others are answered with null immediately. */
export const LEADER_READS_MAX = 65_536
/** Maximum number of unanswered read requests on a follower. Any others are answered with null immediately. */
export const FORWARDED_READS_MAX = 16_384

/** Upper limit for the first request ID. Leaves enough room to count up without losing precision. */
const FIRST_WIRE_ID_MAX = 2 ** 31

export interface WaitingRead {
  /** The member that asked, or null for this node. */
  readonly from: MemberId | null
  readonly requestId: number
}

/**
 * Reads on a leader. Only one round is in progress at a time. It includes all reads that arrived before it started, so a busier leader
 * confirms more reads per round.
 */
export class LeaderReads {
  #waiting: WaitingRead[] = []
  #inRound: WaitingRead[] = []
  /** The latest round. All AppendEntries messages contain it, so if one is lost, the next heartbeat repeats it. */
  round = 0
  /** The commit index at the start of the round. All reads in the round must see at least this index. */
  roundReadIndex: LogIndex = 0

  /** True if reads are waiting and no round is in progress. */
  get isRoundDue(): boolean {
    return this.#waiting.length > 0 && this.#inRound.length === 0
  }

  get isRoundInFlight(): boolean {
    return this.#inRound.length > 0
  }

  /** Returns false if there are already too many waiting reads. */
  add(read: WaitingRead): boolean {
    if (this.#waiting.length + this.#inRound.length >= LEADER_READS_MAX) return false
    this.#waiting.push(read)
    return true
  }

  startRound(commitIndex: LogIndex): void {
    this.#inRound = this.#waiting
    this.#waiting = []
    this.round++
    this.roundReadIndex = commitIndex
  }

  /** Removes and returns the reads of the current round, which has been confirmed by a quorum. */
  takeConfirmed(): readonly WaitingRead[] {
    const reads = this.#inRound
    this.#inRound = []
    return reads
  }

  /** Removes and returns all reads, because the leadership was lost. */
  takeAll(): readonly WaitingRead[] {
    const reads = [...this.#inRound, ...this.#waiting]
    this.#inRound = []
    this.#waiting = []
    return reads
  }
}

/**
 * Reads that a follower has sent to the leader. Request IDs start at a random number. Otherwise, a late response from before a restart
 * could be mistaken for the response to a newer request, resulting in a stale read.
 */
export class ForwardedReads {
  /** Maps request IDs to the owner's IDs. `#older` has the requests made before the last call to takeExpired(). */
  #newer = new Map<number, number>()
  #older = new Map<number, number>()
  #nextWireId: number

  constructor(randomInt: (exclusiveMax: number) => number) {
    this.#nextWireId = randomInt(FIRST_WIRE_ID_MAX)
  }

  /** Returns the request ID to send, or null if there are already too many waiting reads. */
  add(requestId: number): number | null {
    if (this.#newer.size + this.#older.size >= FORWARDED_READS_MAX) return null
    const wireId = this.#nextWireId++
    this.#newer.set(wireId, requestId)
    return wireId
  }

  /** The owner's ID for the request `wireId`. Undefined if it is no longer waiting. */
  take(wireId: number): number | undefined {
    const requests = this.#newer.has(wireId) ? this.#newer : this.#older
    const requestId = requests.get(wireId)
    requests.delete(wireId)
    return requestId
  }

  /** Removes requests that already existed at the previous call, so that lost messages do not occupy slots forever. */
  takeExpired(): Iterable<number> {
    const expired = this.#older
    this.#older = this.#newer
    this.#newer = new Map()
    return expired.values()
  }

  /** Removes all requests, because the node that was asked is no longer the leader. */
  takeAll(): number[] {
    const requestIds = [...this.#older.values(), ...this.#newer.values()]
    if (requestIds.length > 0) {
      this.#older = new Map()
      this.#newer = new Map()
    }
    return requestIds
  }
}
