// State that only exists while a node is the leader: the progress of other members, waiting reads, and the current transfer. becomeLeader()
// creates it, and stepping down discards it, so that nothing is carried over to another term.
import { assert } from '../base/assert.ts'
import { DurableProgress, Progress } from './progress.ts'
import { highestOnMajority } from './quorum.ts'
import { LeaderReads } from './read-queue.ts'
import type { Entry, LogIndex, MemberId, Membership, RaftLog, RaftOptions } from './types.ts'

/**
 * Maximum number of entries in one message. The size limit only counts data, and an idle leader's no-ops have none, so a member that was
 * away for long could otherwise get more entries at once than it accepts.
 */
const MESSAGE_ENTRIES_MAX = 4_096

/** Added for each entry in addition to its data. Covers the memory and network overhead of index, term and framing. */
export const ENTRY_OVERHEAD_BYTES = 32

/**
 * Limits the amount of uncommitted data, so that a leader without a quorum cannot fill up its memory and disk. Proposals are completed in
 * order.
 */
class UncommittedTail {
  readonly #sizeBytesMax: number
  /** In log order. */
  readonly #proposals: { readonly lastIndex: LogIndex; readonly sizeBytes: number }[] = []
  #sizeBytes = 0

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax
  }

  /** Whether `sizeBytes` can be added. An empty tail accepts any size, so that large proposals cannot get stuck. */
  accepts(sizeBytes: number): boolean {
    return this.#sizeBytes === 0 || this.#sizeBytes + sizeBytes <= this.#sizeBytesMax
  }

  /** Adds an accepted proposal. `lastIndex` must be larger than all previous ones. */
  add(lastIndex: LogIndex, sizeBytes: number): void {
    this.#proposals.push({ lastIndex, sizeBytes })
    this.#sizeBytes += sizeBytes
  }

  /** Removes proposals that have been fully committed. */
  committed(commitIndex: LogIndex): void {
    const openAt = this.#proposals.findIndex(({ lastIndex }) => lastIndex > commitIndex)
    const settled = this.#proposals.splice(0, openAt === -1 ? this.#proposals.length : openAt)
    for (const { sizeBytes } of settled) this.#sizeBytes -= sizeBytes
  }
}

/** Entries for an AppendEntries message. Shared by all members that need the same ones, so it must never be changed. */
export interface Batch {
  readonly entries: readonly Entry[]
  readonly sizeBytes: number
}

export interface Transfer {
  readonly target: MemberId
  readonly endsAtTick: number
}

export class Leadership {
  /** Index of the no-op that started the term. This and all later entries belong to the leader's term (§8). */
  readonly termStartIndex: LogIndex
  readonly startedAtTick: number
  readonly peers = new Map<MemberId, Progress>()
  /** The values of `peers` and the voters among them, for iterating without allocations. */
  peerList: Progress[] = []
  voterPeers: Progress[] = []
  /** False while the leader is completing its own removal. It still leads, but does not count itself (thesis §4.2.2). */
  selfIsVoter = true
  heartbeatElapsedTicks = 0
  /** Progress of this leader's own log. */
  readonly ownProgress: DurableProgress
  /** The end of the log at the last heartbeat, and when it last changed. */
  idleIndex: LogIndex = 0
  idleSinceTick: number
  /** There may be something new to send. Messages are created once, when the owner takes the effects. */
  appendDue = false
  /** Members that lack this commit index get a message for it. A later one waits for the next message. */
  announcedIndex: LogIndex = 0
  /**
   * The term may not be durable yet. This only happens if a single voter wins without asking anyone. Its messages then have to wait until
   * the term is durable. Otherwise it could lead the same term again after a crash, but with different entries.
   */
  holdsMessages: boolean
  transfer: Transfer | null = null
  /** Members that did not take over within an election timeout. Cleared once all suitable voters have been tried. */
  readonly failedTargets = new Set<MemberId>()
  /** Only counts this leader's proposals. Earlier leaders have limited their own. */
  readonly uncommitted: UncommittedTail
  readonly reads = new LeaderReads()
  readonly #options: RaftOptions
  #batch: (Batch & { readonly from: LogIndex; readonly logEnd: LogIndex }) | null = null

  /** `lastIndex` is the end of the log before the term's no-op. */
  constructor(options: RaftOptions, membership: Membership, lastIndex: LogIndex, nowTick: number) {
    this.#options = options
    this.termStartIndex = lastIndex + 1
    this.startedAtTick = nowTick
    this.idleSinceTick = nowTick
    this.ownProgress = new DurableProgress(nowTick)
    this.uncommitted = new UncommittedTail(options.uncommittedSizeBytesMax)
    this.setMembership(membership, this.termStartIndex, nowTick)
    // If there are other voters, their votes prove that the term is durable, because the requests had to wait for it.
    this.holdsMessages = this.voterPeers.length === 0
  }

  announce(commitIndex: LogIndex): void {
    this.announcedIndex = commitIndex
    this.appendDue = true
  }

  /** Activates `membership`. New members are probed from `nextIndex`, the latest entry, as after an election (§5.3). */
  setMembership(membership: Membership, nextIndex: LogIndex, nowTick: number): void {
    // Members that are not in the new configuration are leaving.
    this.selfIsVoter = false
    for (const peer of this.peerList) {
      peer.isVoter = false
      peer.isLeaving = true
    }
    for (const { id, role } of membership.members) {
      const isVoter = role === 'voter'
      if (id === this.#options.id) this.selfIsVoter = isVoter
      else this.#keep(id, isVoter, nextIndex, nowTick)
    }
    this.#refreshLists()
    // Cancel a transfer to a member that can no longer become the leader (thesis §3.10).
    if (this.transfer !== null && this.peers.get(this.transfer.target)?.isVoter !== true) this.transfer = null
  }

  /**
   * Forgets members whose removal has been committed. Until then, they still receive the log, so that they usually learn about their
   * removal and stop starting elections. This is neither guaranteed nor necessary (thesis §4.2.3).
   */
  dropLeaving(): void {
    for (const peer of this.peerList) if (peer.isLeaving) this.peers.delete(peer.id)
    this.#refreshLists()
  }

  #keep(id: MemberId, isVoter: boolean, nextIndex: LogIndex, nowTick: number): void {
    const peer = this.peers.get(id)
    if (peer === undefined) {
      this.peers.set(id, new Progress(id, isVoter, nextIndex, this.#options, nowTick))
      return
    }
    peer.isVoter = isVoter
    peer.isLeaving = false
  }

  #refreshLists(): void {
    this.peerList = [...this.peers.values()]
    this.voterPeers = this.peerList.filter((peer) => peer.isVoter)
  }

  /** Highest index on a majority of voters. The leader's own log only counts up to `durableIndex` (thesis §10.2.1). */
  quorumMatchIndex(durableIndex: LogIndex): LogIndex {
    return this.#onMajority((peer) => peer.matchIndex, durableIndex)
  }

  /** Latest ReadIndex round that a majority of voters has responded to. The leader itself responds immediately (thesis §6.4). */
  quorumReadRound(): number {
    return this.#onMajority((peer) => peer.readRound, this.reads.round)
  }

  /** Whether `member` and this leader are a majority of the voters. Each of the two only counts if it is a voter. */
  isMajorityWith(member: MemberId): boolean {
    return this.#onMajority((peer) => (peer.id === member ? 1 : 0), 1) === 1
  }

  /** Whether a majority of voters has responded within an election timeout (thesis §6.2, CheckQuorum). */
  isQuorumActive(nowTick: number): boolean {
    // Available voters count as 1, and all others as 0, so the result is 1 if a majority is available.
    return this.#onMajority((peer) => (peer.isActive(nowTick, this.#options.electionTicks) ? 1 : 0), 1) === 1
  }

  /** The highest value that a majority of voters has reached. `ownValue` is the leader's. */
  #onMajority(valueOf: (peer: Progress) => number, ownValue: number): number {
    const values = this.voterPeers.map(valueOf)
    if (this.selfIsVoter) values.push(ownValue)
    return highestOnMajority(values)
  }

  /** The entries for a message that starts at `from`. Undefined if they have been removed from the log. */
  batchFrom(log: RaftLog, from: LogIndex): Batch | undefined {
    const logEnd = log.lastIndex
    // Most followers need the same entries, so the last batch can often be reused.
    if (this.#batch !== null && this.#batch.from === from && this.#batch.logEnd === logEnd) return this.#batch
    const to = Math.min(logEnd + 1, from + MESSAGE_ENTRIES_MAX)
    const entries = log.entries(from, to, this.#options.messageSizeBytesMax)
    if (entries === undefined) return undefined
    assert(entries.length > 0, 'the log returns at least one entry')
    let sizeBytes = 0
    for (const entry of entries) sizeBytes += entry.data.length + ENTRY_OVERHEAD_BYTES
    this.#batch = { entries, sizeBytes, from, logEnd }
    return this.#batch
  }

  /** Releases the entries that are kept for sharing. */
  dropBatch(): void {
    this.#batch = null
  }
}
