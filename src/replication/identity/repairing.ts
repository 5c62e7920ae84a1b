// Completes a repair. On startup, open-data.ts has set damaged data aside, and the node asks for the state that it lacks. The replacement is
// complete when the node is a voter and has passed a read barrier. Until then, no read may use the node's own state without a barrier.
import { messageOf } from '../../base/errors.ts'
import type { ReplicaStatus } from '../../contract/replica-status.ts'
import type { ReplicaDeps } from '../replica-options.ts'
import type { Raft } from '../../raft/raft.ts'
import type { MemberId, SnapshotMeta } from '../../raft/types.ts'
import type { PeerMessage } from '../peer-messages.ts'

const CHECK_INTERVAL_MS = 500
/** Time between two requests for a snapshot. A request has no effect while one is already being sent. */
const REQUEST_INTERVAL_MS = 1_000

export interface RepairingDeps extends Pick<ReplicaDeps, 'identity' | 'logger' | 'onRepaired'> {
  readonly role: () => ReplicaStatus['role']
  readonly readBarrier: () => Promise<void>
}

export class Repairing {
  readonly #deps: RepairingDeps
  #nextCheckMs = 0
  #isChecking = false

  constructor(deps: RepairingDeps) {
    this.#deps = deps
  }

  /** Why the node's own state is incomplete, or null. */
  get reason(): string | null {
    const { repair } = this.#deps.identity
    if (repair === null) return null
    return `the node's data is being restored from the other members, because it was damaged: ${repair.reason}`
  }

  tick(nowMs: number): void {
    const { identity, role } = this.#deps
    if (identity.repair === null || this.#isChecking || nowMs < this.#nextCheckMs) return
    this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS
    if (role() !== 'follower' && role() !== 'leader') return
    this.#isChecking = true
    void this.#check().finally(() => {
      this.#isChecking = false
    })
  }

  /** Never rejects. */
  async #check(): Promise<void> {
    const { identity, logger, onRepaired, readBarrier } = this.#deps
    try {
      await readBarrier()
    } catch {
      // The node is not up to date or there is no leader. The next tick tries again.
      return
    }
    const { clusterId, repair } = identity
    if (repair === null) return
    try {
      // Data from a different or unknown cluster may also be the only copy.
      const kept = await onRepaired?.(repair.mayBeOnlyCopy || repair.clusterId !== clusterId)
      if (typeof kept === 'string') {
        logger.warn({ kept }, 'the old data may be the only copy of some writes. Delete it only if nothing is missing')
      }
      await identity.finishRepair()
      logger.info({ scope: repair.scope }, 'the node has a complete copy of the data again')
    } catch (error) {
      logger.warn({ reason: messageOf(error) }, 'the repair is complete, but its files could not be updated. Retrying')
    }
  }
}

interface MissingStateParts extends Pick<ReplicaDeps, 'identity' | 'state'> {
  readonly fitness: { set(reason: 'state_damaged', holds: boolean): void }
  readonly log: { readonly base: SnapshotMeta }
  readonly raft: Raft
  readonly send: (to: MemberId, message: PeerMessage) => boolean
}

/**
 * Restores the damaged state of a member that still has its log and its vote. If the log reaches back far enough, replaying it is
 * sufficient. Otherwise the node asks the leader for a snapshot. The leader would not send one by itself, because the node's log is
 * complete.
 */
export class MissingState {
  readonly #parts: MissingStateParts
  #nextRequestMs = 0

  constructor(parts: MissingStateParts) {
    this.#parts = parts
  }

  /** The state ends before the start of the log, so no entries can be applied. */
  get isMissing(): boolean {
    return this.#parts.state.appliedIndex < this.#parts.log.base.index
  }

  /** Whether the log can continue from the snapshot, which must only contain entries that are known to be committed. */
  isCuredBy({ index }: SnapshotMeta): boolean {
    const { log, raft } = this.#parts
    return this.isMissing && index >= log.base.index && index <= raft.commitIndex
  }

  tick(nowMs: number): void {
    const { fitness, identity, raft, send } = this.#parts
    // A leader responds based on its state. Until the state is complete, this node only leads if another voter cannot catch up otherwise.
    fitness.set('state_damaged', identity.repair !== null)
    const { leader } = raft
    if (!this.isMissing || leader === null || leader === identity.memberId || nowMs < this.#nextRequestMs) return
    this.#nextRequestMs = nowMs + REQUEST_INTERVAL_MS
    send(leader, { type: 'SnapshotRequest' })
  }
}
