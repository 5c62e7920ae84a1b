// Cluster operations: status, membership changes, adding a node, and stopping a node without losing the quorum.
import { delay } from '../../base/clock.ts'
import { InsiError } from '../../base/errors.ts'
import type { CLUSTER, MembershipStep } from '../../contract/cluster-routes.ts'
import type { ClusterStatus, ClusterView, StepOutcome } from '../../contract/cluster-view.ts'
import { insiError } from '../../contract/errors.ts'
import { JOIN_TIMEOUT_MS } from '../../contract/limits.ts'
import { PREVIOUS_RELEASE } from '../../config/previous-release.ts'
import type { OutputOf } from '../../contract/route.ts'
import type { Parts } from '../parts.ts'
import type { AuditChange, AuditTrail } from '../requests/audit-note.ts'
import { LEAVE_HOLD_MS, LEAVE_POLL_INTERVAL_MS } from './stop-phases.ts'
import type { StopPhases } from './stop-phases.ts'
import type { Scrubber } from './scrubber.ts'

const JOIN_POLL_INTERVAL_MS = 100
/** How long the leave gate waits. */
const LEAVE_TIMEOUT_MS_DEFAULT = 10_000

/** Views and changes the membership. Implemented by replication/membership/cluster-admin.ts. */
export interface ClusterAdmin {
  /** The leader's view of the cluster. Without a leader, this node's view. */
  view(): Promise<ClusterView>
  /**
   * Makes a membership change and resolves once it is committed. With `planOnly`, only returns what it would do. Rejects with
   * QUORUM_AT_RISK, CHANGE_PENDING, MEMBER_UNKNOWN, MEMBER_EXISTS, MEMBER_LEADS, MEMBER_NOT_READY, TRANSFER_FAILED, NO_LEADER or
   * OUTCOME_UNKNOWN.
   */
  step(step: MembershipStep, planOnly: boolean): Promise<StepOutcome>
  /** Asks whether the cluster can keep its quorum without this node. If so, it hands over its leadership, and is released for `holdMs`. */
  leave(holdMs: number): Promise<LeaveAnswer>
  /** From now on, other nodes that want to stop cannot count on this one. */
  beginStop(): void
  /** Whether the other voters that respond and are not released form a quorum. */
  isSpare(): Promise<boolean>
}

export interface LeaveAnswer {
  readonly granted: boolean
  /** False if the cluster can never keep its quorum without the node. */
  readonly possible: boolean
  readonly othersStay?: boolean | undefined
  readonly allLeave?: boolean | undefined
  readonly reason: string
}

interface ClusterServiceDeps extends Parts<'clock' | 'reader' | 'replicator'> {
  readonly admin: ClusterAdmin
  readonly leaving: StopPhases
  readonly cacheGuard: { reasonToStay(): Promise<string | null> }
  readonly scrubber: Pick<Scrubber, 'status'>
  readonly blobs: { readonly hasAllFiles: boolean }
}

/** Temporary errors that can occur while a node joins. */
const PASSING = new Set(['CHANGE_PENDING', 'NO_LEADER', 'MEMBER_EXISTS', 'OUTCOME_UNKNOWN'])

export class ClusterService {
  readonly #deps: ClusterServiceDeps
  #makesWayUntilMs = Number.NEGATIVE_INFINITY

  constructor(deps: ClusterServiceDeps) {
    this.#deps = deps
  }

  /** Whether a rollout may continue although this node is not ready. Never true for a node with a cluster. */
  get isMakingWay(): boolean {
    const { clock, replicator } = this.#deps
    return clock.monotonicMs() < this.#makesWayUntilMs && replicator.status().clusterId === null
  }

  makeWay(durationMs: number): void {
    this.#makesWayUntilMs = this.#deps.clock.monotonicMs() + durationMs
  }

  beginStop(): void {
    this.#deps.leaving.beginStop()
    this.#deps.admin.beginStop()
  }

  /** Begins the stop, and resolves when the ports may close. */
  linger(): Promise<void> {
    this.beginStop()
    return this.#deps.leaving.linger(() => this.#deps.admin.isSpare())
  }

  /** Rejects with NO_LEADER if this node is not a member and cannot find a leader. */
  async status(): Promise<ClusterStatus> {
    const view = await this.#deps.admin.view()
    const { areDisksFull, formatsKeptUntilMs: untilMs, isOriginal, nodeId } = this.#deps.replicator.status()
    const { completedAtMs, lostValueCount, part } = this.#deps.scrubber.status
    const { reader, replicator } = this.#deps
    const { commandVersion } = replicator.channel
    const { commandVersion: releasedVersion, name } = PREVIOUS_RELEASE
    const isKept = commandVersion <= releasedVersion
    // After its time, a hold only waits for members that are down.
    const hasEnd = untilMs === null || (untilMs !== undefined && untilMs > this.#deps.clock.nowMs())
    return {
      ...view,
      rollback: {
        release: name,
        state: reader.hasFormatsOf(releasedVersion) ? (isKept ? 'kept' : 'possible') : 'impossible',
        ...(hasEnd
          ? { until: untilMs === null ? null : new Date(untilMs - this.#deps.replicator.clockAheadMs).toISOString() }
          : {}),
        ...(isOriginal && { neverUpgraded: true }),
      },
      state: stateOf(view, areDisksFull),
      data: {
        nodeId,
        isChecking: part !== 'waiting',
        checkedAt: completedAtMs === null ? null : new Date(completedAtMs).toISOString(),
        lostValues: lostValueCount,
        hasAllFiles: this.#deps.blobs.hasAllFiles,
      },
    }
  }

  /** Makes a membership change and records it. With `planOnly`, only returns what it would do. See ClusterAdmin.step() for the errors. */
  async step(step: MembershipStep, planOnly: boolean, audit?: AuditTrail): Promise<StepOutcome> {
    const record = (target: string | null, details: AuditChange['details']): Promise<void> | undefined =>
      audit?.note({ action: `cluster.${step.type}`, entity: null, target, details })
    try {
      const outcome = await this.#deps.admin.step(step, planOnly)
      if (outcome.changed) await record(outcome.plan.memberId, 'force' in step && step.force ? { force: true } : {})
      return outcome
    } catch (error) {
      const isUnknown = error instanceof InsiError && error.code === 'OUTCOME_UNKNOWN' && !planOnly
      // Do not wait for the record, because there may be no leader.
      if (isUnknown) void record('nodeId' in step ? step.nodeId : step.target, { outcome: 'unknown' })
      throw error
    }
  }

  /** Resolves once the node is a voter. Rejects with NO_LEADER or JOIN_FAILED. */
  async join(nodeId: string, raftAddress: string, audit?: AuditTrail): Promise<void> {
    const deadlineMs = this.#deps.clock.monotonicMs() + JOIN_TIMEOUT_MS
    let obstacle = 'it is a learner and not up to date yet'
    for (;;) {
      const { leader, members } = await this.#deps.admin.view()
      if (leader === null) throw insiError('NO_LEADER')
      const own = members.filter((member) => member.nodeId === nodeId)
      if (own.some((member) => member.role === 'voter')) return
      if (own.some((member) => member.demoted)) throw joinFailed('it was demoted. Promote it first')
      if (own.length === 0) {
        obstacle = await this.#admit({ type: 'add', nodeId, memberId: null, raftAddress }, audit)
      }
      if (this.#deps.clock.monotonicMs() >= deadlineMs) throw joinFailed(obstacle)
      await delay(this.#deps.clock, JOIN_POLL_INTERVAL_MS)
    }
  }

  /**
   * Prepares this node for shutdown. Waits up to `waitMs` until the cluster can keep its quorum and its cache without it, and hands over the leadership.
   * Nodes that ask at the same time leave one by one. Never rejects because of the cluster's state, since the node will stop anyway.
   */
  async leaveGate(waitMs: number | null): Promise<OutputOf<typeof CLUSTER.leave>> {
    const deadlineMs = this.#deps.clock.monotonicMs() + (waitMs ?? LEAVE_TIMEOUT_MS_DEFAULT)
    for (let allLeave = false; ;) {
      this.#deps.leaving.noteGate()
      const answer = await this.#tryToLeave()
      // The leader may be the first to stop.
      allLeave = answer.allLeave ?? allLeave
      if (answer.granted || !answer.possible || this.#deps.clock.monotonicMs() >= deadlineMs) {
        const leader = this.#deps.replicator.status().leader?.nodeId ?? null
        const { granted, othersStay, reason } = answer
        return {
          safe: granted,
          leader,
          reason,
          ...(othersStay && { othersStay }),
          ...(allLeave && !granted && { allLeave }),
        }
      }
      await delay(this.#deps.clock, LEAVE_POLL_INTERVAL_MS)
    }
  }

  async #tryToLeave(): Promise<LeaveAnswer> {
    if (this.#deps.replicator.status().clusterId === null)
      return { granted: true, possible: true, reason: 'the node has no cluster' }
    try {
      // This comes first, because a permit would keep the other nodes from restarting.
      const reason = await this.#deps.cacheGuard.reasonToStay()
      if (reason !== null) return { granted: false, possible: true, othersStay: true, reason }
      const answer = await this.#deps.admin.leave(LEAVE_HOLD_MS)
      this.#deps.leaving.noteGate(answer.granted)
      return answer
    } catch (error) {
      if (!(error instanceof InsiError)) throw error
      return { granted: false, possible: true, reason: error.message }
    }
  }

  /** Adds or promotes the node. Returns why it is not a voter yet. */
  async #admit(step: MembershipStep, audit: AuditTrail | undefined): Promise<string> {
    try {
      await this.step(step, false, audit)
      return 'it is a learner and not up to date yet'
    } catch (error) {
      if (!(error instanceof InsiError)) throw error
      if (!PASSING.has(error.code)) throw joinFailed(error.message)
      return error.message
    }
  }
}

function stateOf({ leader, quorum, members }: ClusterView, areDisksFull: boolean): ClusterStatus['state'] {
  if (leader === null || (quorum.margin ?? -1) < 0) return 'no_quorum'
  // A single voter cannot have a spare one. With more, none may be missing, even if all that are left work.
  const hasNoSpare = quorum.voters > 1 && quorum.margin === 0
  if (areDisksFull || hasNoSpare) return 'degraded'
  return members.every((member) => member.role === 'learner' || member.storing === true) ? 'ok' : 'degraded'
}

function joinFailed(reason: string): InsiError {
  return insiError('JOIN_FAILED', `Failed to join follower: ${reason}`)
}
