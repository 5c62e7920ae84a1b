// The interfaces that the replica needs: the replicated state, a durable log and a transport. In production they are implemented with
// LevelDB, files and TLS. The simulation uses memory, seeded message loss and virtual time.
import type { EndedSegments } from '../peers/replicator.ts'
import type { Entry, HardState, LogIndex, MemberId, RaftLog, SnapshotMeta, Term } from '../raft/types.ts'
import type { PeerMessage } from './peer-messages.ts'

/** The result of applying a command: plain data and bytes that can be sent to other nodes. See result-text.ts. */
export type ApplyResult = unknown

/** A consistent snapshot of the state, to be sent to a peer or to a backup. Must be closed. */
export interface OutgoingSnapshot {
  readonly index: LogIndex
  readonly term: Term
  /** The content in chunks of about `chunkSizeBytes`. */
  chunks(chunkSizeBytes: number): AsyncIterable<Uint8Array>
  close(): Promise<void>
}

/** A snapshot that is being received alongside the current state. Ends with commit() or abort(). */
export interface IncomingSnapshot {
  write(chunk: Uint8Array): Promise<void>
  /** Throws InsiError SNAPSHOT_CORRUPT unless the content is complete and valid. */
  verify(): Promise<void>
  /** Durably and atomically replaces the current state. `meta` is stored with it. Calls `onProgress` after each step. */
  commit(meta: SnapshotMeta, onProgress?: () => void): Promise<void>
  abort(): Promise<void>
}

/**
 * The result of applying the log, which is the same on all replicas. Only one call to apply() or commit() runs at a time, but sync() can
 * run and snapshots can be open.
 */
export interface ReplicatedState {
  /** The last applied entry. Stored in the same batch as its effects. */
  readonly appliedIndex: LogIndex
  readonly appliedTerm: Term
  /** The snapshot that the state was last installed from. Needed if the log does not reach it after a crash. */
  readonly installedSnapshot: SnapshotMeta | null
  /**
   * Applies the first of `entries` in order: at least one, and as many as fit into a batch. Their indexes must follow appliedIndex without
   * gaps. The effects and the new applied index are written in one atomic batch. Resolves with one result per applied entry (undefined for
   * noop and membership) once the effects are visible to reads. Invalid commands do not cause an error, but have a rejection as their
   * result. Rejects with STORAGE_FAILED if the disk fails. The node then stops.
   */
  apply(entries: readonly Entry[]): Promise<readonly ApplyResult[]>
  /** Grows whenever apply() gets records from the disk. */
  readonly slowReadCount: number
  /** The result for a command that must not be added to the log at the moment, or undefined. */
  refuse(command: Uint8Array): ApplyResult
  /**
   * The result for a command that is rejected because disks are full, or undefined if it can be added to the log. With `growth`, only
   * commands that add data are rejected.
   */
  refuseForRoom(command: Uint8Array, refused: 'growth' | 'all'): ApplyResult
  /** Time of the newest applied command in milliseconds since the epoch, or 0. */
  readonly timeMs: number
  /** Overwrites the time in an encoded command. */
  stamp(command: Uint8Array, timeMs: number): void
  /** A rolling hash of all effects up to `index`. Only available for the latest checkpoints (multiples of STATE_HASH_INTERVAL). */
  hashAt(index: LogIndex): number | undefined
  /** Resolves when everything applied has left the memory. Undefined if it already has. Called regularly. If it rejects, the node stops. */
  written(): Promise<void> | undefined
  /** Makes everything applied durable and resolves with its index. Called before the log is truncated. */
  sync(): Promise<LogIndex>
  openSnapshot(): Promise<OutgoingSnapshot>
  beginInstall(): Promise<IncomingSnapshot>
  close(): Promise<void>
}

/**
 * The durable Raft log, including the hard state. Changes are visible immediately and become durable with flush(). Open it with
 * SegmentedLog.open(), which truncates an incomplete last write and rejects other damage with InsiError LOG_CORRUPT.
 */
export interface DurableLog extends RaftLog {
  readonly hardState: HardState
  /** The last entry before the start of the log, with the membership at that point. */
  readonly base: SnapshotMeta
  /** Index and term of the last durable entry. */
  readonly durable: { readonly index: LogIndex; readonly term: Term }
  readonly sizeBytes: number
  /**
   * Makes all changes so far and, if given, `hardState` durable. Resolves with the index and term of the last durable entry. Only one call
   * at a time is allowed. Changes made during a call belong to the next one. Errors are final, and the node stops.
   */
  flush(hardState: HardState | null): Promise<{ index: LogIndex; term: Term }>
  /** Removes whole segments before `base.index` and durably stores `base`. `base.index` must be durable. */
  cutTo(base: SnapshotMeta): Promise<void>
  /** Begins a new segment after the next write, so that a truncation can remove all entries so far from the disk. */
  endSegment(): EndedSegments
  close(): Promise<void>
}

/** A member's starts, as recorded on its own disk. */
export interface MemberRuns {
  /** How many times the member has started. */
  readonly number: number
  /** IDs of the latest starts, with the current one last. */
  readonly ids: readonly string[]
  /** What was durable when the member last started: the term, and the last entry with its term. */
  readonly logEnd: { readonly term: Term; readonly index: LogIndex; readonly lastTerm: Term }
}

/** A peer's identity according to the handshake. */
export interface PeerIdentity {
  readonly nodeId: string
  readonly memberId: MemberId
  /** The address at which other nodes can reach the peer. */
  readonly raftAddress: string
  /** Null until the peer is a member. Absent if the transport does not say. */
  readonly clusterId?: string | null
  /** Newest command version that the peer supports. If absent, it is the oldest that a peer can have. */
  readonly commandVersion?: number
  /** Absent until the peer is a member. */
  readonly runs?: MemberRuns
}

export interface PeerProcess extends PeerIdentity {
  /** Random for each process. Distinguishes a restarted peer from a second connection of the same process. */
  readonly instanceId: string
}

/**
 * Sends messages between nodes. Messages are delivered at most once, and in order within a connection. Any message can be lost. Senders
 * that need a response must use a timeout or onDisconnect to notice this.
 */
export interface PeerTransport {
  /** Starts listening. `onMessage` is called in order of arrival. */
  start(handlers: PeerHandlers): Promise<void>
  /** Queues a message for the node at `raftAddress` and connects if necessary. Returns false if it was dropped (queue full, closed). */
  send(raftAddress: string, message: PeerMessage): boolean
  /** The admitted peer that is connected at this address. If there is none, starts to connect without the usual delay. */
  reach(raftAddress: string): PeerProcess | null
  /** Recently rejected nodes that belong to another cluster, and the ID of that cluster. If absent, no nodes are rejected. */
  foreignNodes?(): ReadonlyMap<string, string>
  /** Whether the node at this address rejected the last attempt to connect because it has a different instance secret. */
  hasOtherSecret?(raftAddress: string): boolean
  /** Why the last attempt to connect to this address failed. Empty if there has been a connection since. */
  dialErrorOf?(raftAddress: string): string
  /** Drops the connection to an address that is no longer needed. */
  disconnect(raftAddress: string): void
  /** No handler is called after this. */
  close(): Promise<void>
}

export interface PeerHandlers {
  /**
   * Whether a new connection may be used. False means that the peer is a copy of a running member. Until this is decided, its messages wait,
   * and nothing is sent to it. `dialedAddress` is null if the peer opened the connection.
   */
  admit?(peer: PeerProcess, dialedAddress: string | null): boolean | Promise<boolean>
  /** This node has called `raftAddress`, and was not admitted. */
  onRefusedAsCopy?(raftAddress: string): void
  onMessage(from: PeerIdentity, message: PeerMessage): void
  /** Called repeatedly while a message takes long to arrive. All later messages from this peer have to wait for it. */
  onProgress?(from: PeerIdentity): void
  /** The connection to `raftAddress` was lost. Queued and unanswered messages may be lost too. */
  onDisconnect(raftAddress: string): void
}

/** The cluster as the classes in reports/ see it. */
export interface ClusterMembers<Report extends PeerMessage> {
  readonly self: MemberId
  /** The current leader, or null. */
  readonly leader: () => MemberId | null
  /** All voters. `active` is only known to the leader, and says whether the voter has responded recently. */
  readonly voters: () => readonly { readonly id: MemberId; readonly active: boolean }[]
  readonly send: (to: MemberId, report: Report) => void
  /** Sends a report to all other members. */
  readonly broadcast: (report: Report) => void
}
