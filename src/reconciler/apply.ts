// Carries out a plan: writes the brake, cluster.yaml, the identity marker, the status and Events, makes one membership change, and repairs
// one pod. Writes only what has changed.
import { isDeepStrictEqual } from 'node:util'
import { InsiError, messageOf } from '../base/errors.ts'
import { brakeTextOf } from './brake.ts'
import type { ReconcilerDeps } from './deps.ts'
import { writeIdentity } from './identity-marker.ts'
import type { EventNote } from './kube.ts'
import { CLUSTER_FILE_KEY } from './observe.ts'
import type { Observation } from './observe.ts'
import type { Action, MembershipPlan } from './plan.ts'
import { RepeatedFailure } from './repeated-failure.ts'
import { nodesIn, nodesOf, render } from './render.ts'
import type { Addressing } from './render.ts'
import { isReplacing } from './replacement.ts'
import { START_STEP_MS, freezeOf } from './snapshot.ts'
import type { Brake, SetView } from './snapshot.ts'
import { statusData, uncheckedStatusData } from './status.ts'
import type { Reports } from './status.ts'

/** The same Event is not written again within this time. */
const EVENT_REPEAT_MS = 600_000
const EVENTS_MAX = 200
/** Shorter than the time between two idle passes. */
const HEARTBEAT_MS = 20_000

const EVENT_REASONS: Readonly<Record<Action['type'], string>> = {
  add: 'MemberAdded',
  promote: 'MemberPromoted',
  transfer: 'LeadershipMoved',
  remove: 'MemberRemoved',
}

/** The desired content of cluster.yaml. Null while nothing may be changed. */
export function renderedFor({ nodes, snapshot }: Observation, addressing: Addressing): string | null {
  const { raft, set } = snapshot
  if (set === null || nodes === null || freezeOf(set) !== null) return null
  return render(set, nodesOf(set, raft, nodesIn(nodes[CLUSTER_FILE_KEY] ?? '')), addressing)
}

export class Applier {
  readonly #deps: ReconcilerDeps
  /** When each Event was last written. */
  readonly #told = new Map<string, number>()
  #set: SetView | null = null
  readonly #untold: RepeatedFailure
  readonly #unrepaired: RepeatedFailure
  readonly #unbraked: RepeatedFailure

  constructor(deps: ReconcilerDeps) {
    this.#deps = deps
    this.#untold = new RepeatedFailure(deps, 'an Event could not be written')
    this.#unrepaired = new RepeatedFailure(deps, 'a pod could not be repaired')
    this.#unbraked = new RepeatedFailure(deps, 'the brake of the rollout could not be changed')
  }

  /**
   * Carries out everything required by `plan` and the rendered file. A failed write does not prevent the others, because a pod waiting to
   * be removed must not have to wait for a ConfigMap. Rejects at the end with the first error. Failed membership changes are only logged.
   * Resolves with the plan, or with what prevents it if the nodes refused the change because a member is not ready.
   */
  async apply(observed: Observation, planned: MembershipPlan, reports: Reports = {}): Promise<MembershipPlan> {
    this.#set = observed.snapshot.set
    let plan = planned
    const parts = [
      async () => void (plan = { ...plan, brake: await this.#applyBrake(observed, planned) }),
      () => this.#applyIdentity(observed),
      () => this.#applyNodes(observed),
      async () => void (plan = await this.#perform(observed, plan)),
      () => this.#repair(planned),
      () => this.#tellRefusals(observed, plan),
      () => this.#tellDenials(),
      () => this.#applyStatus(observed, plan, reports),
    ]
    const failures: unknown[] = []
    for (const part of parts) await part().catch((error: unknown) => failures.push(error))
    if (failures.length > 0) throw failures[0]
    return plan
  }

  /** Replaces the status with why it is no longer checked, and reports the permissions that the Role lacks. Rejects with KubeFailure. */
  async reportUnchecked(why: string): Promise<void> {
    const { clock, denials, kube, names } = this.#deps
    await this.#tellDenials()
    const status = await kube.readConfigMap(names.status)
    if (status === null) return
    const now = new Date(clock.nowMs()).toISOString()
    const data = uncheckedStatusData(why, { denied: denials.requests, previous: status, now })
    if (!isIn(status, data)) await kube.applyConfigMap(names.status, data)
  }

  /** Call this after a successful pass. The time shows that the status is outdated if the reconciler is killed or cut off. */
  async reportChecked({ status }: Observation): Promise<void> {
    const { clock, kube, names } = this.#deps
    const ageMs = Math.abs(clock.nowMs() - Date.parse(status?.['checkedAt'] ?? ''))
    if (status === null || ageMs < HEARTBEAT_MS) return
    await kube.applyHeartbeat(names.status, { checkedAt: new Date(clock.nowMs()).toISOString() })
  }

  /** Writes an Event, unless the same one was written recently. Never rejects. */
  tell(note: EventNote): Promise<void> {
    return this.#tell(this.#set, note)
  }

  async #tellDenials(): Promise<void> {
    const denied = this.#deps.denials.requests
    if (denied.length === 0) return
    const note = `the Role does not allow: ${denied.join(', ')}`
    await this.#tell(this.#set, { reason: 'RBACDenied', note, isWarning: true })
  }

  async #tellRefusals(observed: Observation, plan: MembershipPlan): Promise<void> {
    const { set } = observed.snapshot
    for (const { guard, reason } of plan.refusals) {
      this.#deps.metrics.count('insi_reconciler_refusals_total', { guard })
      if (guard !== 'first_sight') await this.#tell(set, { reason: 'GuardRefused', note: reason, isWarning: true })
    }
    // During a replacement, the new cluster starts a moment before the marker names it.
    if (plan.state === 'foreign' && !isReplacing(observed)) {
      await this.#tell(set, { reason: 'ForeignCluster', note: plan.reason, isWarning: true })
    }
  }

  /** Resolves with the brake that the StatefulSet has afterward. A failure is only logged, so that the next attempt comes soon. */
  async #applyBrake({ snapshot }: Observation, { brake }: MembershipPlan): Promise<Brake | undefined> {
    const { kube, log } = this.#deps
    const { set } = snapshot
    if (set === null) return undefined
    const failed = (error: unknown): void => this.#unbraked.failed(messageOf(error))
    const isChange = !isDeepStrictEqual(brake, set.brake)
    if (isChange && (await kube.setBrake(set, brake).catch(failed)) !== true) return set.brake
    if (isChange || set.isManaged) await kube.leaveSet(set.name).then(() => this.#unbraked.succeeded(), failed)
    if (!isChange) return brake
    log.info({ brake: brake ?? null }, 'changed the brake of the rollout')
    await this.tell(
      brake === undefined
        ? { reason: 'RolloutContinued', note: 'the outdated pods are no longer held back', isWarning: false }
        : { reason: 'RolloutStopped', note: brakeTextOf(snapshot, set, brake), isWarning: true },
    )
    return brake
  }

  /** Written only once, except by a replacement. */
  async #applyIdentity({ identity, snapshot }: Observation): Promise<void> {
    const { markedClusterId, raft } = snapshot
    if (raft === null || markedClusterId !== null || identity === null) return
    await writeIdentity(this.#deps, raft.clusterId)
    this.#deps.log.info({ clusterId: raft.clusterId }, 'wrote the identity marker')
  }

  async #applyNodes(observed: Observation): Promise<void> {
    const { addressing, kube, log, names } = this.#deps
    const text = renderedFor(observed, addressing)
    if (text === null || observed.nodes?.[CLUSTER_FILE_KEY] === text) return
    await kube.applyConfigMap(names.nodes, { [CLUSTER_FILE_KEY]: text })
    log.info({ nodes: nodesIn(text) }, 'wrote cluster.yaml')
  }

  /** Makes the planned membership change. Resolves as apply() does. */
  async #perform(observed: Observation, plan: MembershipPlan): Promise<MembershipPlan> {
    const { log, metrics, raft } = this.#deps
    const { action, reason: why } = plan
    if (action === null) return plan
    const nodeId = 'member' in action ? action.member.memberId : action.nodeId
    const { type } = action
    try {
      const outcome = await raft.perform(action, observed.snapshot.pods)
      const result = outcome?.changed === true ? 'done' : 'nothing'
      metrics.count('insi_reconciler_actions_total', { action: type, result })
      log.info({ action: type, nodeId, why, result }, 'changed the membership')
      const note = `${type} ${nodeId}: ${why}`
      if (outcome?.changed === true) {
        await this.#tell(observed.snapshot.set, { reason: EVENT_REASONS[type], note, isWarning: false })
      }
    } catch (error) {
      if (error instanceof InsiError && error.code === 'MEMBER_NOT_READY') {
        const reason = error.message
        if (type === 'add' && !plan.evidence.olderThan('absent', START_STEP_MS).includes(nodeId))
          return { ...plan, state: 'waiting', reason: `${nodeId} is about to join` }
        // Such as a new pod that keeps crashing.
        if (type !== 'remove') return { ...plan, state: 'waiting', reason }
        return { ...plan, state: 'refused', reason, refusals: [...plan.refusals, { guard: 'files', reason }] }
      }
      metrics.count('insi_reconciler_actions_total', { action: type, result: 'failed' })
      log.warn({ action: type, nodeId, why, reason: messageOf(error) }, 'failed to change the membership')
    }
    return plan
  }

  /** A failure is only logged, so that it does not slow down the passes. */
  async #repair({ repair }: MembershipPlan): Promise<void> {
    if (repair === undefined) return
    const { kube, log } = this.#deps
    const { claimUid, event, graceSeconds, pod, reason } = repair
    try {
      if (claimUid !== undefined) await kube.deleteClaim(pod.name, claimUid)
      await kube.evict(pod, graceSeconds)
    } catch (error) {
      return this.#unrepaired.failed(messageOf(error), { pod: pod.name })
    }
    this.#unrepaired.succeeded()
    log.info({ pod: pod.name, why: reason }, 'evicted a pod')
    await this.tell({ reason: event, note: reason, isWarning: false })
  }

  async #applyStatus(observed: Observation, plan: MembershipPlan, reports: Reports): Promise<void> {
    const { clock, denials, kube, names } = this.#deps
    const { snapshot, status } = observed
    if (status === null) return
    const data = statusData(snapshot, plan, {
      denied: denials.requests,
      previous: status,
      ...reports,
      now: new Date(clock.nowMs()).toISOString(),
    })
    if (!isIn(status, data)) await kube.applyConfigMap(names.status, data)
  }

  /** An Event that cannot be written must not prevent the change that it reports. */
  async #tell(set: SetView | null, note: EventNote): Promise<void> {
    const { clock, kube, random, self } = this.#deps
    if (set === null) return
    const nowMs = clock.monotonicMs()
    const key = `${note.reason} ${note.note}`
    if (nowMs - (this.#told.get(key) ?? Number.NEGATIVE_INFINITY) < EVENT_REPEAT_MS) return
    const at = new Date(clock.nowMs()).toISOString()
    try {
      await kube.createEvent(`${set.name}.${random.uuid()}`, set, self, at, note)
      if (this.#told.size >= EVENTS_MAX) this.#told.clear()
      this.#told.set(key, nowMs)
      this.#untold.succeeded()
    } catch (error) {
      this.#untold.failed(messageOf(error), { event: note.reason })
    }
  }
}

/** Whether `there` already contains all of `data`. */
function isIn(there: Readonly<Record<string, string>>, data: Readonly<Record<string, string>>): boolean {
  return Object.entries(data).every(([key, value]) => there[key] === value)
}
