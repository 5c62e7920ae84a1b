// All proposals that are waiting for their outcome on this node, including those forwarded by other nodes.
//
//   submit --> queued --taken by a leader's turn--> logged --applied with the same term--> settled (result)
//                ^  \--taken by the forwarder-----> sent   --answered by the leader------> settled, or found in the log --> logged
//                |                                    |
//                +--- certainly not applied ----------+     any of them, too old --------> settled (error)
//
// A proposal only fails with a specific error if it has not been and will never be applied. Otherwise it fails with OUTCOME_UNKNOWN.
import { assert } from '../../base/assert.ts'
import { InsiError, LimitError } from '../../base/errors.ts'
import type { Entry, LogIndex, SnapshotMeta, Term } from '../../raft/types.ts'
import type { ApplyResult } from '../ports.ts'
import type { ProposalOutcome, ReplicaObserver, TracedWrite } from '../replica-observer.ts'
import type { ReplicaOptions } from '../replica-options.ts'

/** Receives the outcome of a proposal. Exactly one of its methods is called, and only once. `slot` is the value passed to submit(). */
export interface ProposalSink {
  applied(slot: number, result: ApplyResult): void
  failed(slot: number, error: InsiError): void
}

export type ProposalOrigin = 'local' | 'peer'

/** How many times a proposal can be overwritten and proposed again. */
const ATTEMPTS_MAX = 8

/** Maximum number of processed proposals at the front of the queue's array before it is compacted. */
const QUEUE_HEAD_MAX = 4_096

/** How long a result from this node's own log waits for the leader's response. */
const PHASES_WAIT_MS = 500

const NO_BYTES = new Uint8Array(0)

export interface Proposal {
  command: Uint8Array
  readonly sink: ProposalSink
  readonly slot: number
  readonly origin: ProposalOrigin
  readonly submittedMs: number
  /** Receives the duration of each phase. Null for almost all proposals. */
  readonly trace: TracedWrite | null
  /** Whether this node may still add the command to its log. */
  readonly isWanted: () => boolean
  state: 'queued' | 'logged' | 'sent' | 'settled'
  /** Log index while `logged`. */
  index: LogIndex
  term: Term
  attemptCount: number
  /** It was forwarded, and its client has asked for the phases in the leader's response. */
  awaitsPhases: boolean
  /** Another proposal that was logged at the same index in a different term. */
  next: Proposal | undefined
}

type ProposalLimits = Pick<
  ReplicaOptions,
  'pendingProposalsMax' | 'pendingProposalsSizeBytesMax' | 'leaderWaitMs' | 'proposalTimeoutMs'
>

/** The write was definitely not applied because there was no leader. */
export function noLeader(): InsiError {
  return new InsiError('NO_LEADER', 'no leader accepted the write in time. Nothing was changed')
}

/** The write was definitely not applied because the node is overloaded. */
export function overloaded(reason = 'too many writes are already waiting'): InsiError {
  return new LimitError('pendingWrites', 'OVERLOADED', `${reason}. Nothing was changed`)
}

/** The write may have been applied, may still be applied, or may never be applied. */
export function outcomeUnknown(reason: string): InsiError {
  return new InsiError('OUTCOME_UNKNOWN', `${reason}. The write may have been applied or may still be applied`)
}

export class PendingProposals {
  readonly #limits: ProposalLimits
  /** Unfinished proposals, oldest first. */
  readonly #pending = new Set<Proposal>()
  #pendingSizeBytes = 0
  readonly #logged = new Map<LogIndex, Proposal>()
  /** Those that have been applied here, and only wait for their phases. Oldest first. */
  readonly #applied = new Map<Proposal, { readonly result: ApplyResult; readonly atMs: number }>()
  /** Proposals to be submitted again. They come before those in #queue, which starts at #queueHead. */
  #returned: Proposal[] = []
  #queue: Proposal[] = []
  #queueHead = 0
  #appliedTerm: Term = 0

  constructor(limits: ProposalLimits) {
    this.#limits = limits
  }

  /** Whether submit() can accept `commandCount` commands with a total size of `sizeBytes`. */
  hasRoom(commandCount: number, sizeBytes: number): boolean {
    const { pendingProposalsMax, pendingProposalsSizeBytesMax } = this.#limits
    if (this.#pending.size + commandCount > pendingProposalsMax) return false
    return this.#pending.size === 0 || this.#pendingSizeBytes + sizeBytes <= pendingProposalsSizeBytesMax
  }

  /** Queues a command. Call hasRoom() first. */
  submit(
    command: Uint8Array,
    sink: ProposalSink,
    slot: number,
    origin: ProposalOrigin,
    nowMs: number,
    {
      isWanted = () => true,
      trace = null,
    }: { readonly isWanted?: Proposal['isWanted'] | undefined; readonly trace?: Proposal['trace'] } = {},
  ): void {
    const proposal: Proposal = {
      command,
      sink,
      slot,
      origin,
      submittedMs: nowMs,
      trace,
      isWanted,
      state: 'queued',
      index: 0,
      term: 0,
      attemptCount: 0,
      awaitsPhases: false,
      next: undefined,
    }
    this.#pending.add(proposal)
    this.#pendingSizeBytes += command.length
    this.#queue.push(proposal)
  }

  get pendingCount(): number {
    return this.#pending.size
  }

  get hasQueued(): boolean {
    return this.#queueHead < this.#queue.length || this.#returned.length > 0
  }

  /** The next queued proposals, oldest first. Limited by number and size, but at least one. They stay `queued`. */
  take(countMax: number, sizeBytesMax: number): Proposal[] {
    const batch: Proposal[] = []
    let sizeBytes = 0
    while (batch.length < countMax) {
      const proposal = this.#returned[0] ?? this.#queue[this.#queueHead]
      if (proposal === undefined) break
      if (proposal.state === 'queued') {
        sizeBytes += proposal.command.length
        if (batch.length > 0 && sizeBytes > sizeBytesMax) break
        batch.push(proposal)
      }
      this.#dropFirst()
    }
    return batch
  }

  /** Puts proposals back at the front of the queue. They must not have been applied. */
  putBack(batch: readonly Proposal[]): void {
    for (const proposal of batch) if (proposal.state !== 'settled') proposal.state = 'queued'
    this.#returned = [...batch, ...this.#returned]
  }

  /** Call this when `batch` has been appended to this node's log, starting at `firstIndex`, in `term`. */
  logged(batch: readonly Proposal[], firstIndex: LogIndex, term: Term): void {
    for (let offset = 0; offset < batch.length; offset++) {
      const proposal = batch[offset]
      assert(
        proposal !== undefined && (proposal.state === 'queued' || proposal.state === 'sent'),
        'a proposal is logged once',
      )
      const index = firstIndex + offset
      proposal.state = 'logged'
      proposal.index = index
      proposal.term = term
      proposal.attemptCount++
      proposal.next = this.#logged.get(index)
      this.#logged.set(index, proposal)
    }
  }

  /**
   * Call this when entries have been applied. Finishes the proposals logged there, and resubmits those that were overwritten by another
   * leader.
   */
  onApplied(entries: readonly Entry[], results: readonly ApplyResult[], nowMs: number): void {
    if (this.#logged.size === 0) return
    for (let offset = 0; offset < entries.length; offset++) {
      const entry = entries[offset]
      assert(entry !== undefined, 'entries have no gaps')
      let proposal = this.#logged.get(entry.index)
      if (proposal === undefined) continue
      this.#logged.delete(entry.index)
      for (; proposal !== undefined; proposal = proposal.next) {
        if (proposal.state !== 'logged') continue
        if (proposal.term !== entry.term) this.#retryOverwritten(proposal, nowMs)
        else if (proposal.awaitsPhases) this.#applied.set(proposal, { result: results[offset], atMs: nowMs })
        else this.resolve(proposal, results[offset])
      }
    }
    const term = entries.at(-1)?.term ?? 0
    if (term === this.#appliedTerm) return
    this.#appliedTerm = term
    // The log of the new leader may never reach their indexes.
    for (const [index, first] of this.#logged) {
      if (first.term >= term) continue
      this.#logged.delete(index)
      for (let proposal: Proposal | undefined = first; proposal !== undefined; proposal = proposal.next) {
        if (proposal.state === 'logged') this.#retryOverwritten(proposal, nowMs)
      }
    }
  }

  /** Call this when a snapshot has replaced the state. Proposals logged in a later term than the snapshot's cannot be part of it. */
  onInstalled(meta: SnapshotMeta, nowMs: number): void {
    for (const [index, first] of this.#logged) {
      if (index > meta.index) continue
      this.#logged.delete(index)
      for (let proposal: Proposal | undefined = first; proposal !== undefined; proposal = proposal.next) {
        if (proposal.state !== 'logged') continue
        if (proposal.term > meta.term) this.#retryOverwritten(proposal, nowMs)
        else this.reject(proposal, outcomeUnknown('a snapshot replaced the log'))
      }
    }
  }

  /** Fails proposals that have been waiting for too long. */
  expire(nowMs: number, hasLeader = false): void {
    const { leaderWaitMs, proposalTimeoutMs } = this.#limits
    for (const [proposal, { atMs, result }] of this.#applied)
      if (nowMs - atMs >= PHASES_WAIT_MS) this.resolve(proposal, result)
    // Without a leader, nothing else takes failed proposals out of the queue.
    while ((this.#returned[0] ?? this.#queue[this.#queueHead])?.state === 'settled') this.#dropFirst()
    for (const proposal of this.#pending) {
      const ageMs = nowMs - proposal.submittedMs
      if (ageMs < leaderWaitMs) return
      if (proposal.state === 'queued')
        this.reject(proposal, hasLeader ? overloaded('the leader did not accept the write in time') : noLeader())
      else if (ageMs >= proposalTimeoutMs) this.reject(proposal, outcomeUnknown('the write was not committed in time'))
    }
  }

  /** Fails all proposals. Those that were never submitted fail with `error`, and the others with OUTCOME_UNKNOWN. */
  rejectAll(error: InsiError): void {
    for (const proposal of this.#pending) {
      this.reject(proposal, proposal.state === 'queued' ? error : outcomeUnknown('the node stopped'))
    }
  }

  resolve(proposal: Proposal, result: ApplyResult): void {
    if (!this.#settle(proposal)) return
    proposal.sink.applied(proposal.slot, result)
  }

  reject(proposal: Proposal, error: InsiError): void {
    const applied = this.#applied.get(proposal)
    if (applied !== undefined) return this.resolve(proposal, applied.result)
    if (!this.#settle(proposal)) return
    proposal.sink.failed(proposal.slot, error)
  }

  #retryOverwritten(proposal: Proposal, nowMs: number): void {
    const isTooLate = nowMs - proposal.submittedMs >= this.#limits.leaderWaitMs
    // Return a forwarded command to the peer, which knows whether its caller is still waiting.
    if (proposal.origin === 'peer' || isTooLate || proposal.attemptCount >= ATTEMPTS_MAX) {
      this.reject(proposal, noLeader())
      return
    }
    proposal.state = 'queued'
    proposal.awaitsPhases = false
    this.#returned.push(proposal)
  }

  #settle(proposal: Proposal): boolean {
    if (proposal.state === 'settled') return false
    proposal.state = 'settled'
    this.#pending.delete(proposal)
    if (proposal.awaitsPhases) this.#applied.delete(proposal)
    this.#pendingSizeBytes -= proposal.command.length
    proposal.command = NO_BYTES
    return true
  }

  #dropFirst(): void {
    if (this.#returned.length > 0) {
      this.#returned.shift()
      return
    }
    this.#queueHead++
    if (this.#queueHead === this.#queue.length || this.#queueHead >= QUEUE_HEAD_MAX) {
      this.#queue = this.#queue.slice(this.#queueHead)
      this.#queueHead = 0
    }
  }
}

const OUTCOMES: Readonly<Record<string, ProposalOutcome>> = {
  NO_LEADER: 'no_leader',
  OVERLOADED: 'overloaded',
  OUTCOME_UNKNOWN: 'outcome_unknown',
  NODE_STOPPING: 'stopping',
  NODE_QUARANTINED: 'quarantined',
  UPGRADE_PENDING: 'upgrade_pending',
}

/** Reports the outcome of a proposal to its caller on this node and to the observer. */
export function callerSink(
  observer: ReplicaObserver,
  resolve: (result: ApplyResult) => void,
  reject: (error: InsiError) => void,
): ProposalSink {
  return {
    applied: (_slot, result) => {
      observer.onProposalOutcome('applied')
      resolve(result)
    },
    failed: (_slot, error) => {
      observer.onProposalOutcome(OUTCOMES[error.code] ?? 'outcome_unknown')
      reject(error)
    },
  }
}
