// The types of the Raft core: log entries, membership, messages and effects. Messages are named as in the paper (Ongaro & Ousterhout 2014,
// extended version) and in Ongaro's thesis (PreVote, ReadIndex, TimeoutNow, learners).

/** Election term. Starts at 0 and increases with each election. */
export type Term = number
/** Position in the log. The first entry has index 1, and 0 means "before the log". */
export type LogIndex = number
/** An incarnation of a node: `<nodeId>/<incarnation>`. A node with an empty disk becomes a new member. Opaque to the core. */
export type MemberId = string

/** `learner`: receives the log, but cannot vote. */
export type MemberRole = 'voter' | 'learner'

export interface Member {
  readonly id: MemberId
  readonly role: MemberRole
  /** `host:port` of the Raft listener. Opaque to the core. */
  readonly raftAddress: string
  /** A learner that was demoted from a voter on purpose, so that the leader does not promote it automatically. */
  readonly demoted?: true
}

/** All members, sorted by ID. The log contains complete configurations (thesis §4.1, single-server changes). */
export interface Membership {
  readonly members: readonly Member[]
}

export type EntryKind = 'command' | 'noop' | 'membership'

export interface Entry {
  readonly index: LogIndex
  readonly term: Term
  readonly kind: EntryKind
  /** For a command: any bytes. For a noop: empty, or a note that Raft ignores. For a membership: the result of encodeMembership(). */
  readonly data: Uint8Array
}

/** Must be durable before the node sends any message of its term (§5.1, Figure 2, "persistent state"). */
export interface HardState {
  readonly term: Term
  readonly votedFor: MemberId | null
}

/** The last entry covered by a snapshot, with the membership in effect there. */
export interface SnapshotMeta {
  readonly index: LogIndex
  readonly term: Term
  readonly membership: Membership
}

interface MessageBase {
  readonly from: MemberId
  readonly to: MemberId
  readonly term: Term
}

export interface RequestVote extends MessageBase {
  readonly type: 'RequestVote'
  /** PreVote (thesis §9.6): `term` is the term that the sender would start. No one adopts it yet. */
  readonly preVote: boolean
  readonly lastLogIndex: LogIndex
  readonly lastLogTerm: Term
  /** Set after TimeoutNow. Receivers then do not check whether there is a leader (thesis §4.2.3). */
  readonly leadershipTransfer: boolean
}

export interface RequestVoteResponse extends MessageBase {
  readonly type: 'RequestVoteResponse'
  readonly preVote: boolean
  readonly voteGranted: boolean
}

/** Also used as a heartbeat, without entries. */
export interface AppendEntries extends MessageBase {
  readonly type: 'AppendEntries'
  readonly prevLogIndex: LogIndex
  readonly prevLogTerm: Term
  readonly entries: readonly Entry[]
  readonly leaderCommit: LogIndex
  /** The leader's latest ReadIndex round. The response contains it too (thesis §6.4). */
  readonly readRound: number
}

export interface AppendEntriesResponse extends MessageBase {
  readonly type: 'AppendEntriesResponse'
  readonly success: boolean
  /** On success: the sender's log is durable and equal to the leader's up to this index. On failure: the rejected prevLogIndex. */
  readonly matchIndex: LogIndex
  /** On failure: the largest index at which the logs may match, and the term there. This skips a whole term per round. */
  readonly hintIndex: LogIndex
  readonly hintTerm: Term
  readonly readRound: number
}

/** Passed to the core when the whole snapshot has been received and staged. The chunks are sent outside the core. */
export interface InstallSnapshot extends MessageBase {
  readonly type: 'InstallSnapshot'
  readonly snapshot: SnapshotMeta
}

/** The response to InstallSnapshot, even if the snapshot was rejected as outdated. The sender's log matches up to `matchIndex`. */
export interface InstallSnapshotResponse extends MessageBase {
  readonly type: 'InstallSnapshotResponse'
  readonly matchIndex: LogIndex
}

/** Leadership transfer (thesis §3.10): the receiver starts an election immediately. */
interface TimeoutNow extends MessageBase {
  readonly type: 'TimeoutNow'
}

/** A follower asks the leader for a read index. `requestId` is chosen by the follower. */
export interface ReadIndexRequest extends MessageBase {
  readonly type: 'ReadIndexRequest'
  readonly requestId: number
}

/** `readIndex` is null if the receiver is not the leader, or lost the leadership before it was confirmed. */
export interface ReadIndexResponse extends MessageBase {
  readonly type: 'ReadIndexResponse'
  readonly requestId: number
  readonly readIndex: LogIndex | null
}

export type Message =
  | RequestVote
  | RequestVoteResponse
  | AppendEntries
  | AppendEntriesResponse
  | InstallSnapshot
  | InstallSnapshotResponse
  | TimeoutNow
  | ReadIndexRequest
  | ReadIndexResponse

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader' | 'learner'

/**
 * The log as seen by the core. Changes are visible immediately. The owner makes them durable in the same order after the core returns, and
 * then calls Raft.persisted(). Implementations should keep the latest entries in memory. Between calls to the core, the owner can remove
 * old entries that are covered by a snapshot, but only if they have been applied.
 */
export interface RaftLog {
  /** Index of the first entry, or lastIndex + 1 if the log is empty. `firstIndex - 1` is the base, which is covered by a snapshot. */
  readonly firstIndex: LogIndex
  readonly lastIndex: LogIndex
  /** Term of the entry at `index`, or of the base at `firstIndex - 1`. Undefined for all other indexes. */
  termAt(index: LogIndex): Term | undefined
  /**
   * The entries [from, to), limited to about `sizeBytesMax` but at least one if there are any. Undefined if `from` has been removed. The
   * array belongs to the caller. It may be part of messages long after the log has changed.
   */
  entries(from: LogIndex, to: LogIndex, sizeBytesMax: number): Entry[] | undefined
  /** Appends entries. The index of the first one must be lastIndex + 1. */
  append(entries: readonly Entry[]): void
  /** Removes entry `from` and all later ones. Never called for a committed index. */
  truncateFrom(from: LogIndex): void
  /** Clears the log and sets its base to `meta`, because a snapshot was installed. */
  resetTo(meta: SnapshotMeta): void
}

/** The result of Raft.readIndex(). The read can start when `appliedIndex >= readIndex`. Null if the leadership could not be confirmed. */
export interface ReadState {
  readonly requestId: number
  readonly readIndex: LogIndex | null
}

/** What the owner has to do, in this order. See Raft.takeEffects(). */
export interface Effects {
  /** New hard state. It must be durable, together with the changes to the log, before `durableMessages` are sent. */
  readonly hardState: HardState | null
  /** Can be sent immediately. A leader sends AppendEntries while its own disk is still syncing (thesis §10.2.1). */
  readonly messages: readonly Message[]
  /** Votes and acknowledgments. They must not be sent until `hardState` and all log changes made before this call are durable. */
  readonly durableMessages: readonly Message[]
  /** A staged snapshot that was accepted. It must replace the state before anything later is applied. */
  readonly installSnapshot: SnapshotMeta | null
  /** Members that need entries that are no longer in the log. Send them a snapshot, then call snapshotFinished(). */
  readonly snapshotsToSend: readonly MemberId[]
  readonly readStates: readonly ReadState[]
}

/** Status for tests, metrics and operators. */
export interface RaftStatus {
  readonly id: MemberId
  readonly role: Role
  readonly term: Term
  readonly leader: MemberId | null
  readonly commitIndex: LogIndex
  /** Highest index known to be committed by the cluster. This member's log may not reach it yet. */
  readonly clusterCommitIndex: LogIndex
  /** The cluster still commits entries. False if there is a leader but the disks of a majority do not store anything. */
  readonly committing: boolean
  readonly lastIndex: LogIndex
  readonly membership: Membership
  /** Index of the entry that set `membership`. */
  readonly membershipIndex: LogIndex
  /** Leader only: an entry of its term has been committed, so it can answer reads and accept membership changes. */
  readonly committedInTerm: boolean
  /** Leader only: its own disk is storing entries. True on other members, where this is not known. */
  readonly storing: boolean
  /** Leader only: how far the log of each other member is known to match. */
  readonly peers: ReadonlyMap<MemberId, PeerStatus>
}

export interface PeerStatus {
  readonly matchIndex: LogIndex
  readonly nextIndex: LogIndex
  readonly state: 'probe' | 'replicate' | 'snapshot'
  readonly inflightMessages: number
  /** The member has responded within the last election timeout. */
  readonly active: boolean
  /** The leader has never heard from the member, but has known it for less than an election timeout. */
  readonly awaited?: boolean
  /** The member is active and stores entries. A member with a hung disk still responds, but does not count toward the quorum. */
  readonly storing: boolean
}

export interface RaftOptions {
  readonly id: MemberId
  /** Number of ticks between heartbeats. */
  readonly heartbeatTicks: number
  /** Lower bound of the election timeout. Each reset chooses a random timeout in [electionTicks, 2 · electionTicks). */
  readonly electionTicks: number
  /** Size of the entries in one AppendEntries message. */
  readonly messageSizeBytesMax: number
  /** Maximum number of AppendEntries messages with entries in flight per member, and their total size. */
  readonly inflightMessagesMax: number
  readonly inflightSizeBytesMax: number
  /** Maximum size of the uncommitted proposals on a leader. Any others are rejected as 'overloaded'. */
  readonly uncommittedSizeBytesMax: number
  /** The leader promotes a learner that is at most this many entries behind. */
  readonly promotionLagEntriesMax: number
  /** Returns an integer in [0, exclusiveMax). Used for election timeouts. */
  readonly randomInt: (exclusiveMax: number) => number
}

/** The state read from the disk on startup. */
export interface RaftInitialState {
  readonly hardState: HardState
  /** The base of the log with its membership. Later membership entries are read from the log itself. */
  readonly base: SnapshotMeta
  /** Highest index known to be committed, based on the state machine's applied index. At least base.index. */
  readonly commitIndex: LogIndex
}

export type ProposeResult =
  | { readonly ok: true; readonly index: LogIndex; readonly term: Term }
  | { readonly ok: false; readonly reason: 'not_leader' | 'overloaded' | 'transferring' }

export type MembershipChange =
  | { readonly type: 'add_learner'; readonly member: Pick<Member, 'id' | 'raftAddress'> }
  | { readonly type: 'promote'; readonly id: MemberId }
  | { readonly type: 'demote'; readonly id: MemberId }
  | { readonly type: 'remove'; readonly id: MemberId }
  | { readonly type: 'set_address'; readonly id: MemberId; readonly raftAddress: string }

export type MembershipResult =
  | { readonly ok: true; readonly index: LogIndex; readonly term: Term }
  | {
      readonly ok: false
      /** `pending`: another change or the first entry of this term is not committed yet (thesis §4.1 and its 2015 correction). */
      readonly reason:
        | 'not_leader'
        | 'pending'
        | 'transferring'
        | 'unknown_member'
        | 'already'
        | 'last_voter'
        | 'not_caught_up'
        | 'quorum_unproved'
    }
