// What a replica reports while it works: events for metrics, and how long each phase of a traced write takes.
import type { Membership, Role, Term } from '../raft/types.ts'

export type ProposalOutcome =
  'applied' | 'overloaded' | 'no_leader' | 'outcome_unknown' | 'stopping' | 'quarantined' | 'upgrade_pending'

/**
 * Receives events for metrics. The methods must be synchronous and cheap, and must not throw. Current values such as role, term, indexes and
 * the lag of peers are available from Replica.status() and Replica.raftStatus() instead.
 */
export interface ReplicaObserver {
  /** The role, term or leader has changed. `leader` is a node ID. */
  onRole(change: { readonly role: Role; readonly term: Term; readonly leader: string | null }): void
  /** The current membership has changed. It may not be committed yet. The first call reports the initial membership. */
  onMembership(membership: Membership): void
  /** Leader only: a node has asked to join, and the leader has added it, or removed the member that it replaces. */
  onJoin(change: { readonly type: 'add' | 'remove'; readonly memberId: string; readonly raftAddress: string }): void
  /** This node has started an election (including PreVote). */
  onElection(): void
  onFlush(flush: { readonly durationMs: number; readonly entryCount: number; readonly sizeBytes: number }): void
  onApply(batch: { readonly entryCount: number; readonly durationMs: number }): void
  onProposalBatch(batch: { readonly entryCount: number; readonly sizeBytes: number }): void
  onProposalOutcome(outcome: ProposalOutcome): void
  /** Leader only: `count` writes spent this long in a phase. Called a few times per batch, or once per write for `queue`. */
  onWritePhase(phase: WritePhase, durationMs: number, count: number): void
  onForwarded(proposalCount: number): void
  /** A round of read barriers has been confirmed or has failed. */
  onReadRound(round: { readonly readCount: number; readonly confirmed: boolean; readonly durationMs: number }): void
  /** A snapshot has been sent to or installed from a peer, or this has failed. */
  onSnapshot(event: {
    readonly direction: 'sent' | 'installed'
    readonly ok: boolean
    readonly sizeBytes: number
    /** Measured from the first chunk. */
    readonly durationMs: number
  }): void
  onLogCut(cut: { readonly entryCount: number; readonly durationMs: number }): void
  /** A message from a peer was dropped because the node is overloaded. */
  onMessageDropped(): void
}

export const WRITE_PHASES = ['queue', 'append', 'fsync', 'replicate', 'apply'] as const
export type WritePhase = (typeof WRITE_PHASES)[number]

/** In milliseconds, in the order of WRITE_PHASES. */
type PhaseTimes = readonly number[]

/** Receives the duration of each phase of a write that is being traced. */
export interface TracedWrite {
  /** Its client has asked for the phases, so the result may wait for them. */
  readonly isRequested?: boolean
  onPhase(phase: WritePhase, durationMs: number): void
  /** The write was forwarded to the leader. It responded after `durationMs`, and spent `times` in the phases. */
  onHop(durationMs: number, times: PhaseTimes | undefined): void
}
