// The dependencies and options of a replica. Option values come from the configuration. Limits that never need to be changed are constants
// next to the code that uses them.
import { assert } from '../base/assert.ts'
import type { Clock } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import type { Random } from '../base/random.ts'
import { PROPOSAL_TIMEOUT_MS } from '../peers/replicator.ts'
import type { MemberId, RaftOptions } from '../raft/types.ts'
import type { FormatHold } from './membership/format-hold.ts'
import type { DurableLog, PeerTransport, ReplicatedState } from './ports.ts'
import type { DiskReserve } from '../storage/disk-reserve.ts'
import type { DiskRoomWatch } from '../storage/disk-space.ts'
import type { NodeIdentity } from './identity/identity.ts'
import type { ReplicaObserver } from './replica-observer.ts'

/** A node in the configuration and the address of its Raft listener. */
export interface ConfiguredPeer {
  readonly nodeId: string
  readonly raftAddress: string
}

/** Options that the Raft core defines and the replica passes on. The core counts time in ticks, so the replica converts that. */
type CoreOptions = Omit<RaftOptions, 'id' | 'heartbeatTicks' | 'electionTicks' | 'randomInt'>

export interface ReplicaOptions extends CoreOptions {
  /** The address at which peers can reach this node. */
  readonly raftAddress: string
  /** All other nodes in the configuration. */
  readonly peers: readonly ConfiguredPeer[]
  /**
   * True for the default leader. It bootstraps a new cluster once all configured nodes have confirmed that they do not belong to one.
   */
  readonly mayBootstrap: boolean
  /** A new cluster applies this command before all others. */
  readonly firstCommand?: Uint8Array
  readonly heartbeatMs: number
  /** Lower bound. The actual timeout is chosen at random from [electionTimeoutMs, 2 · electionTimeoutMs) each time. */
  readonly electionTimeoutMs: number
  /** Size limit for the entries in an AppendEntries message, and for batches of proposals, forwarded commands and applied entries. */
  readonly messageSizeBytesMax: number
  /** How long to wait for the outcome of a proposal before it fails with OUTCOME_UNKNOWN. */
  readonly proposalTimeoutMs: number
  /** Newest command version that this node supports. Its transport announces it, unless `formats` keeps an older one. */
  readonly commandVersion: number
  /** How long a proposal waits for a leader before it fails with NO_LEADER. At most proposalTimeoutMs. */
  readonly leaderWaitMs: number
  readonly readTimeoutMs: number
  readonly pendingProposalsMax: number
  readonly pendingProposalsSizeBytesMax: number
  /** The log is truncated when it exceeds either of these limits. */
  readonly logEntriesMax: number
  readonly logSizeBytesMax: number
  /** Number of applied entries that are kept when the log is truncated, so that a briefly disconnected follower needs no snapshot. */
  readonly logRetainedEntries: number
  readonly snapshotChunkSizeBytes: number
  /** Delay between attempts to join. It doubles from the minimum to the maximum. */
  readonly retryMinMs: number
  readonly retryMaxMs: number
  /** Number of entries between checkpoints of the state machine. Members compare its hash at each checkpoint. */
  readonly stateHashIntervalEntries: number
  /** How often members report their pace. All durations in pace/judgment.ts are multiples of it. */
  readonly paceRoundMs: number
}

/** Options that are not part of the configuration. */
export const FIXED_OPTIONS = {
  leaderWaitMs: 5_000,
  proposalTimeoutMs: PROPOSAL_TIMEOUT_MS,
  retryMinMs: 200,
  retryMaxMs: 5_000,
  uncommittedSizeBytesMax: 64 * 1024 * 1024,
  paceRoundMs: 500,
  pendingProposalsSizeBytesMax: 64 * 1024 * 1024,
} as const satisfies Partial<ReplicaOptions>

export interface ReplicaDeps {
  readonly options: ReplicaOptions
  readonly identity: NodeIdentity
  readonly formats?: FormatHold
  readonly log: DurableLog
  readonly state: ReplicatedState
  readonly transport: PeerTransport
  readonly diskRoom: DiskRoomWatch & Pick<DiskReserve, 'hasFree'>
  readonly clock: Clock
  readonly random: Random
  readonly logger: Log
  readonly observer: ReplicaObserver
  /** Totals of the process: the idle time of its event loop, its processor time, and its traffic with peers. If absent, it is never busy. */
  readonly usage?: Readonly<Record<'idleMs' | 'processorMs' | 'trafficBytes', () => number>>
  /**
   * Runs a callback after everything that is ready to run now (setImmediate). Everything that arrives before then is handled in the same
   * turn.
   */
  readonly schedule: (callback: () => void) => void
  /** Called at most once if the node cannot continue, because of a disk failure or a broken invariant. The process then exits. */
  readonly onFatal: (error: Error) => void
  /**
   * Called when the node has a complete copy of the data again. Deletes the data that was set aside. If it may be the only copy of some
   * writes, keeps it under a new name instead and resolves with that name. Otherwise resolves with null.
   */
  readonly onRepaired?: (mayBeOnlyCopy: boolean) => Promise<string | null>
  readonly marker: IdentityMarker
  readonly firstStart?: FirstStart
}

/** Has the last word before a node creates an empty cluster. */
export interface FirstStart {
  /** Why the node must wait, or null. Asked again and again for as long as nothing else speaks against a new cluster. */
  obstacle(signal: AbortSignal): Promise<string | null>
  /** The wait is for a restore that makes progress. */
  readonly isRestoring?: boolean
  /** Set while the node has left its cluster, which is being replaced. It must not join any. */
  readonly retired?: { readonly reason: string; readonly mayBootstrap: boolean } | null
  /** The node has a cluster now. `joinedId` is null if it creates one. */
  discard(joinedId: string | null): Promise<void>
}

/**
 * A file outside the data directory that contains the cluster ID. It shows that a node with an empty disk is not starting for the first
 * time.
 */
export interface IdentityMarker {
  readonly path: string
  /** Returns the cluster ID, or null if the marker has none. Rejects if it cannot be read. Do not mistake this for a missing marker. */
  readonly read: () => Promise<string | null>
  /** Null if the marker is managed externally. The node then belongs to the cluster in the marker, or to none. */
  readonly write: ((clusterId: string) => Promise<void>) | null
}

/** Number of ticks per heartbeat. Enough to randomize election timeouts, but few enough that an idle node rarely wakes up. */
const TICKS_PER_HEARTBEAT = 2

/** Converts the options to ticks, the time unit of the Raft core. */
export function tickTiming(options: Pick<ReplicaOptions, 'electionTimeoutMs' | 'heartbeatMs'>): {
  tickMs: number
  heartbeatTicks: number
  electionTicks: number
} {
  const { heartbeatMs, electionTimeoutMs } = options
  assert(heartbeatMs >= 1 && electionTimeoutMs >= 2 * heartbeatMs, 'an election timeout spans at least two heartbeats')
  const heartbeatTicks = Math.min(TICKS_PER_HEARTBEAT, Math.floor(heartbeatMs))
  const tickMs = heartbeatMs / heartbeatTicks
  return { tickMs, heartbeatTicks, electionTicks: Math.round(electionTimeoutMs / tickMs) }
}

/** The Raft core's options for the member `id`. */
export function raftOptions(options: ReplicaOptions, id: MemberId, random: Random): RaftOptions {
  return { ...options, ...tickTiming(options), id, randomInt: (exclusiveMax) => random.int(exclusiveMax) }
}
