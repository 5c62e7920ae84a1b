// The state of a member (Figure 2, "State") and the basic operations that all rules use. The rules themselves are in election.ts,
// follower.ts, leader.ts and related files. They are functions on this class.
//
// These invariants hold between any two calls. The assertions in the operations check them:
//
//   1. term never decreases, and in one term votedFor changes at most once, from null to a member (§5.2).
//   2. base <= commitIndex <= log end, and none of them decreases (§5.3, State Machine Safety).
//   3. Nothing up to commitIndex is ever truncated (§5.4.3, Leader Completeness).
//   4. Everything up to durableIndex survives a crash unchanged. It can be less than what is actually durable, but never more.
//   5. The latest configuration in the log is in effect, even if it is not committed (thesis §4.1).
//   6. leadership is not null if and only if the role is 'leader'.
import { assert } from '../base/assert.ts'
import type { Leadership } from './leadership.ts'
import { findMember, votersOf } from './membership.ts'
import { MembershipHistory } from './membership-history.ts'
import { ForwardedReads } from './read-queue.ts'
import type { WaitingRead } from './read-queue.ts'
import type {
  Entry,
  LogIndex,
  MemberId,
  RaftInitialState,
  RaftLog,
  RaftOptions,
  Role,
  SnapshotMeta,
  Term,
  Effects,
  HardState,
  Message,
  ReadState,
} from './types.ts'

/** After this many terms without a leader, split votes are an unlikely reason. */
const LEADERLESS_TERMS_USUAL = 3
/** Twice as long as a leader ever waits before it appends another entry. */
const COMMITLESS_ELECTION_TIMEOUTS = 20
/** An election timeout is at most this many times longer than configured. */
const TIMEOUT_FACTOR_MAX = 8

export class Core {
  readonly options: RaftOptions
  readonly id: MemberId
  readonly log: RaftLog
  readonly outbox = new Outbox()
  readonly memberships: MembershipHistory
  readonly forwardedReads: ForwardedReads
  /** Responses in the current election, by voter. */
  readonly votes = new Map<MemberId, boolean>()
  /** The leader requested this election, so voters do not have to protect it (thesis §4.2.3). */
  isTransferCampaign = false

  /** Whether the owner wants this member to lead. See Raft.setFit(). */
  isFit = true
  /** See Raft.setAvoided(). */
  avoided: readonly MemberId[] = []
  /** The learners that the leader can promote, or null for all. See Raft.setPromotable(). */
  promotable: ReadonlySet<MemberId> | null = null
  /** Number of election timeouts that this member has let pass since its last contact with a leader, because it is not fit to lead. */
  yieldedTimeouts = 0

  /** Persistent state on all servers (Figure 2), together with the log. Changes are added to the outbox immediately. */
  term: Term
  votedFor: MemberId | null
  role: Role = 'learner'
  /** The leader of `term`, as far as this node knows. On the leader itself, its own ID. */
  leader: MemberId | null = null
  /** Not null if and only if `role` is 'leader'. */
  leadership: Leadership | null = null
  /** Volatile state on all servers (Figure 2). The owner applies the entries and tracks how far it has got. */
  commitIndex: LogIndex
  /** Highest commit index received from a leader. The log may not reach it yet. Only used for reports. */
  seenCommitIndex: LogIndex = 0
  /** When the highest known commit index last grew. See hasCommits. */
  #committedAtTick = 0
  #committedIndex: LogIndex = 0
  /** This node's log is durable at least up to this index. See noteDurable(). */
  durableIndex: LogIndex
  /** An entry of the current term is durable, and therefore so is the term itself. */
  isTermDurable = false
  /** IDs of the current voters, and whether this node is one of them. */
  voters: readonly MemberId[] = []
  isVoter = false

  /** Logical time since the start. Only differences are meaningful. */
  nowTick = 0
  /** Ticks since this node last heard from a leader, granted a vote or started an election (§5.2). */
  electionElapsedTicks = 0
  electionTimeoutTicks = 0
  /** Added to the time that a leader and its followers wait for each other, while load may make them pause. */
  patienceTicks = 0
  /** Number of terms that this node has entered since it last knew a leader. */
  leaderlessTerms = 0

  constructor(options: RaftOptions, initial: RaftInitialState, log: RaftLog) {
    assertOptions(options)
    const { base, commitIndex, hardState } = initial
    assert(log.firstIndex === base.index + 1, `the log begins at ${log.firstIndex}, its base is ${base.index}`)
    assert(commitIndex >= base.index, `commit index ${commitIndex} is before the base ${base.index}`)
    assert(commitIndex <= log.lastIndex, `commit index ${commitIndex} is beyond the log's end ${log.lastIndex}`)
    this.options = options
    this.id = options.id
    this.log = log
    this.term = hardState.term
    this.votedFor = hardState.votedFor
    this.commitIndex = commitIndex
    // At startup, the log has been read from the disk, and the owner has synced it.
    this.durableIndex = log.lastIndex
    // This must come first, because a node that does not know its peers would consider itself the whole cluster.
    this.memberships = MembershipHistory.restore(base, log)
    this.forwardedReads = new ForwardedReads(options.randomInt)
    this.refreshMembership()
    this.resetElectionTimer()
  }

  /** The highest index known to be committed by the cluster. */
  get clusterCommitIndex(): LogIndex {
    return Math.max(this.commitIndex, this.seenCommitIndex)
  }

  /** Call this once per tick. */
  noteCommits(): void {
    if (this.clusterCommitIndex === this.#committedIndex) return
    this.#committedIndex = this.clusterCommitIndex
    this.#committedAtTick = this.nowTick
  }

  /**
   * False if the cluster has stopped committing entries, although it may still have a leader. The disks of a majority are then full or
   * hanging. Every member can tell, because a leader that can commit does so regularly, even if it is idle.
   */
  get hasCommits(): boolean {
    return this.nowTick - this.#committedAtTick <= COMMITLESS_ELECTION_TIMEOUTS * this.options.electionTicks
  }

  /** Enters `term`. This node has not voted in it yet (§5.1). */
  enterTerm(term: Term): void {
    assert(term > this.term, `term ${term} does not follow ${this.term}`)
    this.term = term
    this.votedFor = null
    this.isTermDurable = false
    this.leaderlessTerms++
    this.outbox.hardState = { term, votedFor: null }
  }

  /**
   * Steps down from any role to follower or learner in `term` (§5.1, Figure 4). `leader` is its leader, if known. The election timer keeps
   * running unless this node was the leader. Merely learning about a new term must not delay a better candidate (Figure 2, rules for
   * followers).
   */
  becomeFollower(term: Term, leader: MemberId | null): void {
    assert(term >= this.term, `cannot return to term ${term} from ${this.term}`)
    const lead = this.leadership
    if (lead !== null) {
      this.leadership = null
      // These reads can no longer be confirmed, because another leader may have been elected (thesis §6.4).
      for (const read of lead.reads.takeAll()) this.answerRead(read, null)
      this.resetElectionTimer()
    }
    if (term > this.term) this.enterTerm(term)
    this.role = this.isVoter ? 'follower' : 'learner'
    this.votes.clear()
    this.setLeader(leader)
  }

  /** Casts this node's vote in the current term. It can never be changed (§5.2, "at most one candidate in a given term"). */
  voteFor(candidate: MemberId): void {
    assert(this.votedFor === null || this.votedFor === candidate, `already voted for ${String(this.votedFor)}`)
    if (this.votedFor === candidate) return
    this.votedFor = candidate
    this.outbox.hardState = { term: this.term, votedFor: candidate }
  }

  /** Sets the known leader. If it changes, forwarded reads fail, because the old leader's response would no longer prove anything. */
  setLeader(leader: MemberId | null): void {
    if (leader !== null) {
      this.yieldedTimeouts = 0
      this.leaderlessTerms = 0
    }
    if (this.leader === leader) return
    this.leader = leader
    for (const requestId of this.forwardedReads.takeAll()) this.outbox.answerRead(requestId, null)
  }

  /** Sends the result of a read to the node that asked. */
  answerRead({ from: to, requestId }: WaitingRead, readIndex: LogIndex | null): void {
    const { id: from, outbox, term } = this
    if (to === null) outbox.answerRead(requestId, readIndex)
    else outbox.send({ type: 'ReadIndexResponse', from, to, term, requestId, readIndex })
  }

  /**
   * Chooses a new random timeout on every reset, so that split votes are rare and do not repeat (§5.2). If many terms in a row had no
   * leader, storing and sending votes probably takes longer than the timeout (§5.6), for example because the disks are slow. The timeout
   * then doubles with each further term, because otherwise every election would be interrupted by the next one.
   */
  resetElectionTimer(): void {
    const { electionTicks, randomInt } = this.options
    const factor = Math.min(2 ** Math.max(0, this.leaderlessTerms - LEADERLESS_TERMS_USUAL), TIMEOUT_FACTOR_MAX)
    this.electionElapsedTicks = 0
    this.electionTimeoutTicks = factor * electionTicks + randomInt(factor * electionTicks)
  }

  /**
   * True if this node is the leader, or has heard from one within the minimum election timeout. Other nodes' elections are then ignored
   * (thesis §4.2.3). A leader without a quorum steps down (CheckQuorum), so this cannot block elections forever.
   */
  get hasLiveLeader(): boolean {
    if (this.leadership !== null) return true
    return this.leader !== null && this.electionElapsedTicks < this.options.electionTicks
  }

  /**
   * True if this node can start an election. Its state does not have to contain all committed entries. It may be damaged, and this node may
   * still be the only one whose log is long enough to win. The configurations in the log are in effect anyway (thesis §4.1).
   */
  get isPromotable(): boolean {
    // The state that belongs to the log has not been installed yet.
    if (this.outbox.installSnapshot !== null) return false
    return this.isVoter || this.#isVoteBeingTaken
  }

  /**
   * The latest configuration removes this node's vote, but is not known to be committed. Such a node can still start an election, but does
   * not count itself. It may be the only one whose log is long enough to win (thesis §4.2.2, Figure 4.6).
   */
  get #isVoteBeingTaken(): boolean {
    if (this.memberships.currentIndex <= this.commitIndex) return false
    return findMember(this.memberships.at(this.commitIndex), this.id)?.role === 'voter'
  }

  /** Appends entries to the log. Configurations among them take effect immediately (thesis §4.1). */
  append(entries: readonly Entry[]): void {
    this.log.append(entries)
    if (this.memberships.append(entries, this.log.firstIndex - 1)) this.refreshMembership()
  }

  /** Removes entries that conflict with the leader's log. Configurations among them are no longer in effect (§5.3, thesis §4.1). */
  truncateFrom(from: LogIndex): void {
    assert(from > this.commitIndex, `refusing to cut the log at ${from}: ${this.commitIndex} is committed`)
    this.log.truncateFrom(from)
    // The new entries are not durable, even if the old ones were.
    if (this.durableIndex >= from) this.durableIndex = from - 1
    if (this.memberships.truncateFrom(from)) this.refreshMembership()
  }

  /** Replaces the log and the configuration with those of a snapshot (§7). The owner installs its state. */
  resetTo(meta: SnapshotMeta): void {
    assert(meta.index > this.commitIndex, `snapshot ${meta.index} is not newer than commit ${this.commitIndex}`)
    this.log.resetTo(meta)
    this.memberships.resetTo(meta)
    // A snapshot only contains committed and applied entries.
    this.commitIndex = meta.index
    // The new log will reuse indexes at which entries of the old log may have been durable.
    this.durableIndex = 0
    this.outbox.installSnapshot = meta
    this.refreshMembership()
  }

  /**
   * Handles a report that the log is durable up to `index`. It is only trusted if the entry there is from the current term. An older entry
   * could have been removed and written again while the disk was busy, and the report might refer to the earlier write. Entries of the
   * current term are never removed during that term, because they all come from the same leader. Waiting does no harm, because a leader
   * only counts replicas for entries of its own term (§5.4.2).
   */
  noteDurable(index: LogIndex, term: Term): boolean {
    if (term !== this.term || this.log.termAt(index) !== term) return false
    this.isTermDurable = true
    if (index <= this.durableIndex) return false
    this.durableIndex = index
    return true
  }

  /**
   * Updates everything derived from the current configuration. A candidate keeps its role. Its election continues with the new voters, and
   * a configuration from a leader ends the election anyway.
   */
  refreshMembership(): void {
    const membership = this.memberships.current
    this.voters = votersOf(membership)
    this.isVoter = findMember(membership, this.id)?.role === 'voter'
    if (this.leadership !== null) {
      this.leadership.setMembership(membership, this.memberships.currentIndex, this.nowTick)
    } else if (this.role === 'follower' || this.role === 'learner') this.role = this.isVoter ? 'follower' : 'learner'
  }
}

/**
 * Collects the effects until the owner takes them. Callers choose between send() and sendWhenDurable(), depending on whether a message has
 * to wait for the disk. Their comments explain why.
 */
class Outbox {
  /** The latest hard state that has not been taken yet. Null if it has not changed. */
  hardState: HardState | null = null
  /** The latest accepted snapshot. It includes all earlier ones. */
  installSnapshot: SnapshotMeta | null = null
  #messages: Message[] = []
  #durableMessages: Message[] = []
  #snapshotsToSend: MemberId[] = []
  #readStates: ReadState[] = []

  /** Queues a message that does not depend on this node's disk. */
  send(message: Message): void {
    this.#messages.push(message)
  }

  /** Queues a message that is only valid once all changes so far are durable. */
  sendWhenDurable(message: Message): void {
    this.#durableMessages.push(message)
  }

  /** Requests that a snapshot be sent to `member`. */
  streamSnapshot(member: MemberId): void {
    this.#snapshotsToSend.push(member)
  }

  /** Answers this node's read. `readIndex` is null if the read could not be confirmed. */
  answerRead(requestId: number, readIndex: LogIndex | null): void {
    this.#readStates.push({ requestId, readIndex })
  }

  get isEmpty(): boolean {
    return (
      this.#messages.length === 0 &&
      this.#durableMessages.length === 0 &&
      this.#readStates.length === 0 &&
      this.#snapshotsToSend.length === 0 &&
      this.hardState === null &&
      this.installSnapshot === null
    )
  }

  /** Returns all effects and starts over. The arrays belong to the caller. */
  take(): Effects {
    const effects: Effects = {
      hardState: this.hardState,
      messages: this.#messages,
      durableMessages: this.#durableMessages,
      installSnapshot: this.installSnapshot,
      snapshotsToSend: this.#snapshotsToSend,
      readStates: this.#readStates,
    }
    this.hardState = null
    this.installSnapshot = null
    this.#messages = []
    this.#durableMessages = []
    this.#snapshotsToSend = []
    this.#readStates = []
    return effects
  }
}

/** Options are validated when they are read. These assertions only cover values that would break the protocol. */
function assertOptions(options: RaftOptions): void {
  assert(options.heartbeatTicks >= 1, 'a heartbeat takes at least one tick')
  // A follower must be able to miss a heartbeat without starting an election (§5.6, broadcastTime << electionTimeout).
  assert(options.electionTicks > options.heartbeatTicks, 'an election timeout is longer than a heartbeat')
  assert(options.inflightMessagesMax >= 1, 'at least one message may be in flight')
  assert(options.messageSizeBytesMax >= 1, 'a message has a size')
}
