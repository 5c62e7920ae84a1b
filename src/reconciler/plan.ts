// The planner. Determines at most one membership change, one repair of a pod, and the brake of the rollout, based on a snapshot. Has no
// side effects. The rules are ordered by urgency: a pod that is shutting down waits for its removal, but a new pod can wait.
import { planBrake } from './brake.ts'
import type { Evidence } from './evidence.ts'
import type { CacheProblem } from './machines/pod-cases.ts'
import { planLostDisk, podToRecreate, podToShorten } from './machines/repairs.ts'
import type { PodRepair } from './machines/repairs.ts'
import { freezeOf, isWanted, majorityOf, marginOf, ordinalOf, votersOf, wantedNames } from './snapshot.ts'
import type { Brake, PodView, RaftMember, RaftView, SetView, Snapshot } from './snapshot.ts'

/** How many entries a learner or a transfer target can be behind. */
const LAG_ENTRIES_MAX = 1_000
/** How long a pod must be gone if one that is shutting down may be waiting for its removal. */
const URGENT_MS = 5_000
/** A learner that has made no progress for this time is reported. */
const LEARNER_STUCK_MS = 600_000
/** Further snapshots are not progress. While the data grows, each of them gets a little further than the last. */
const SNAPSHOT_ATTEMPTS_MAX = 2
/** How long copying files counts as progress. The leader does not know how many are left. */
const COPYING_FILES_MS_MAX = 3_600_000

export type Action =
  | { readonly type: 'add'; readonly nodeId: string }
  | { readonly type: 'promote'; readonly member: RaftMember }
  | { readonly type: 'transfer'; readonly nodeId: string }
  /** `isLeaving`: the pod will stop anyway, so its removal may use up the last spare voter. */
  | { readonly type: 'remove'; readonly member: RaftMember; readonly isLeaving: boolean }

/** Safety checks that prevented a change. `files`: the nodes refused it, because the member may have the only copy of a file. */
type Guard = 'quorum' | 'no_target' | 'first_sight' | 'files'

interface Refusal {
  readonly guard: Guard
  readonly reason: string
}

/** `frozen`: changes are not allowed. `blind`: there is no leader to provide reliable information. `waiting`: something is in progress. */
type PlanState = 'frozen' | 'blind' | 'foreign' | 'waiting' | 'acting' | 'refused' | 'idle'

export interface MembershipPlan {
  readonly state: PlanState
  /** A human-readable explanation. */
  readonly reason: string
  /** Null unless `state` is `acting`. */
  readonly action: Action | null
  readonly repair?: PodRepair | undefined
  /** The one that the StatefulSet should have. */
  readonly brake?: Brake | undefined
  readonly refusals: readonly Refusal[]
  /** Observations that the next pass needs. */
  readonly evidence: Evidence
  readonly stuckLearners: readonly string[]
}

export interface PlanOptions {
  /** How far apart two observations of a missing pod must be to remove its member. */
  readonly settleMs: number
  /** The same for adding a node that does not join by itself. Can be short, because a learner is harmless. */
  readonly inviteMs: number
}

/** A member of this set and its pod. */
interface Placed {
  readonly member: RaftMember
  readonly ordinal: number
  readonly pod: PodView | undefined
  readonly isCondemned: boolean
}

interface Context {
  readonly set: SetView
  readonly raft: RaftView
  readonly options: PlanOptions
  readonly pods: readonly PodView[]
  readonly placed: readonly Placed[]
  readonly voters: readonly RaftMember[]
  readonly evidence: Evidence
  readonly refusals: Refusal[]
}

/** The result of a rule: an action, a reason to wait, or nothing. */
type Ruling = { readonly action: Action; readonly reason: string } | { readonly wait: string } | null

/** Decides what to do about `snapshot`, based on what earlier passes have seen. */
export function plan(
  snapshot: Snapshot,
  earlier: Evidence,
  options: PlanOptions,
  cacheProblems: readonly CacheProblem[] = [],
): MembershipPlan {
  const { raft, set } = snapshot
  const evidence = earlier.next(snapshot.takenAtMs)
  const dead = podToShorten(snapshot, evidence)
  const frozen = freezeOf(set)
  const brake = set === null || frozen !== null ? set?.brake : planBrake({ ...snapshot, set }, evidence, cacheProblems)
  // Without reliable information, no other rule runs, so their earlier observations no longer count.
  const still = (state: PlanState, reason: string): MembershipPlan => ({
    state,
    reason,
    action: null,
    repair: dead,
    brake,
    refusals: [],
    evidence,
    stuckLearners: [],
  })
  if (set === null || frozen !== null) return still('frozen', frozen ?? '')
  // Only the status uses this.
  for (const name of wantedNames(set))
    if (!snapshot.pods.some((pod) => pod.name === name)) evidence.see('uncreated', name, 0)
  if (raft === null) return still('blind', snapshot.unseen ?? snapshot.delay ?? 'no leader responds')
  const { markedClusterId } = snapshot
  if (markedClusterId !== null && markedClusterId !== raft.clusterId) {
    const reason = `the nodes belong to the cluster ${raft.clusterId}, but this release belongs to ${markedClusterId}`
    return still('foreign', reason)
  }
  const context = contextOf(snapshot, set, raft, options, evidence)
  const { refusals } = context
  const lost = planLostDisk({ ...snapshot, set, raft }, evidence, options.settleMs)
  if (lost.refusal !== undefined) refusals.push(lost.refusal)
  const lostToGo = (): Ruling =>
    lost.member === undefined
      ? null
      : {
          action: { type: 'remove', member: lost.member, isLeaving: false },
          reason: `the disk of ${lost.member.nodeId} was deleted with its machine`,
        }
  // Evaluate all rules in every pass, so that conditions which need two observations are recorded.
  const rules = [learnersToGo, leadershipToGo, votersToGo, lostToGo, learnersToStay, podsToAdd, podsToCome]
  const rulings = rules.map((rule) => rule(context))
  const stuck = podToRecreate({ ...snapshot, set, raft }, brake, evidence, options.settleMs)
  const stuckLearners = evidence.olderThan('stalled', LEARNER_STUCK_MS)
  const common = { refusals, evidence, repair: lost.repair ?? dead ?? stuck, brake, stuckLearners }
  if (!raft.isSettled) {
    return { ...common, state: 'waiting', reason: 'a membership change is in progress', action: null }
  }
  const first = rulings.find((ruling) => ruling !== null)
  if (first === undefined) {
    const [refusal] = refusals
    const down = refusal === undefined ? downReason(context) : null
    if (down !== null) return { ...common, state: 'waiting', reason: down, action: null }
    const reason = refusal?.reason ?? idleReason(context)
    return { ...common, state: refusal === undefined ? 'idle' : 'refused', reason, action: null }
  }
  if ('wait' in first) return { ...common, state: 'waiting', reason: first.wait, action: null }
  return { ...common, state: 'acting', reason: first.reason, action: first.action }
}

function downReason({ pods, voters }: Context): string | null {
  const away = voters.filter(({ active }) => !active).map(({ nodeId }) => nodeId)
  if (away.length > 0) return `unavailable: ${away.join(', ')}`
  const unready = pods.filter(({ isReady, name }) => !isReady && voters.some(({ nodeId }) => nodeId === name))
  return unready.length > 0 ? `not ready: ${unready.map(({ name }) => name).join(', ')}` : null
}

/** There can be nothing to do although the membership differs. */
function idleReason({ placed, raft }: Context): string {
  const differences = raft.members.flatMap((member) => {
    const isCondemned = placed.find((one) => one.member === member)?.isCondemned
    if (isCondemned === undefined) return [`${member.nodeId} is not a pod of the StatefulSet`]
    if (isCondemned) return [`${member.nodeId} is no longer needed, but its pod is not stopping yet`]
    return member.demoted ? [`${member.nodeId} was demoted`] : []
  })
  return differences.join('; ') || 'the membership matches the StatefulSet'
}

function contextOf(
  snapshot: Snapshot,
  set: SetView,
  raft: RaftView,
  options: PlanOptions,
  evidence: Evidence,
): Context {
  const pods = new Map(snapshot.pods.map((pod) => [pod.name, pod]))
  const placed = raft.members.flatMap((member): Placed[] => {
    const ordinal = ordinalOf(set.name, member.nodeId)
    // A member with a different name was added by an operator and can only be removed by an operator.
    if (ordinal === null) return []
    return [{ member, ordinal, pod: pods.get(member.nodeId), isCondemned: !isWanted(set, ordinal) }]
  })
  placed.sort((a, b) => b.ordinal - a.ordinal)
  const voters = votersOf(raft)
  return { set, raft, options, pods: snapshot.pods, placed, voters, evidence, refusals: [] }
}

/** An unwanted learner is removed immediately, because it has no vote. */
function learnersToGo({ placed }: Context): Ruling {
  const found = placed.find(
    ({ member, isCondemned, pod }) =>
      isCondemned && member.role === 'learner' && (pod === undefined || pod.isTerminating),
  )
  if (found === undefined) return null
  const { member } = found
  return {
    action: { type: 'remove', member, isLeaving: true },
    reason: `${member.nodeId} is a learner and no longer needed`,
  }
}

function leadershipToGo({ placed, refusals }: Context): Ruling {
  const leading = placed.find(({ member, isCondemned }) => isCondemned && member.isLeader)
  if (leading === undefined) return null
  const fit = placed.filter(
    ({ member, isCondemned, pod }) =>
      !isCondemned &&
      member.role === 'voter' &&
      member.active &&
      member.lagEntries <= LAG_ENTRIES_MAX &&
      pod?.isRunning === true &&
      !pod.isTerminating,
  )
  const target = fit.findLast(({ member }) => member.slow === undefined) ?? fit.at(-1)
  const { nodeId } = leading.member
  if (target !== undefined) {
    const reason = `${nodeId} is the leader, but is no longer needed`
    return { action: { type: 'transfer', nodeId: target.member.nodeId }, reason }
  }
  refusals.push({
    guard: 'no_target',
    reason: `${nodeId} is the leader, but is no longer needed. None of the remaining voters could take over`,
  })
  return null
}

/** Removes the highest number first, and only if the remaining voters keep their quorum. */
function votersToGo({ placed, voters, evidence, options, refusals }: Context): Ruling {
  let ruling: Ruling = null
  const condemned = placed.filter(({ member, isCondemned }) => isCondemned && member.role === 'voter')
  // A pod that is shutting down may have to wait for other votes to be removed.
  const isUrgent = condemned.some(({ pod }) => pod?.isTerminating === true)
  for (const { member, pod } of condemned) {
    const isLeaving = pod?.isTerminating === true
    const isGone = pod === undefined
    if (!isLeaving && !isGone) continue
    const isProven =
      isGone &&
      evidence.see('gone', member.memberId, isUrgent ? Math.min(URGENT_MS, options.settleMs) : options.settleMs)
    if (member.isLeader || ruling !== null) continue
    if (!isLeaving && !isProven) {
      refusals.push({
        guard: 'first_sight',
        reason: `the pod ${member.nodeId} is gone and no longer needed, but this was only seen once`,
      })
      continue
    }
    const missing = quorumLack(voters, member)
    if (missing === null) {
      const reason = `${member.nodeId} is a voter and no longer needed`
      ruling = { action: { type: 'remove', member, isLeaving }, reason }
    } else refusals.push({ guard: 'quorum', reason: missing })
  }
  return ruling
}

/** Promotes learners if the leader, which normally does this itself, takes too long. */
function learnersToStay({ placed, evidence, options, voters }: Context): Ruling {
  let ruling: Ruling = null
  for (const { member, isCondemned } of placed) {
    if (isCondemned || member.role !== 'learner' || member.demoted) continue
    const isLong = evidence.see('learner', member.memberId, options.settleMs)
    if (!isProgressing(member, evidence)) evidence.see('stalled', member.memberId, 0)
    const isFit = member.active && member.lagEntries <= LAG_ENTRIES_MAX
    const allHealthy = voters.every((voter) => voter.active)
    if (isLong && isFit && allHealthy) {
      ruling = { action: { type: 'promote', member }, reason: `${member.nodeId} is up to date` }
    } else ruling ??= { wait: `${member.nodeId} is catching up` }
  }
  return ruling
}

/** A snapshot that starts over only counts once it has gotten further than before. */
function isProgressing(member: RaftMember, evidence: Evidence): boolean {
  const { active, copyingFiles = false, lagEntries, memberId, snapshotBytes = 0 } = member
  const hasMoreData = evidence.isHighest('snapshot', memberId, snapshotBytes)
  const hasMoreLog = evidence.isHighest('log', memberId, -lagEntries)
  const isRepeating = evidence.countStarts('attempts', memberId, snapshotBytes) > SNAPSHOT_ATTEMPTS_MAX
  const mayGetFiles = copyingFiles && snapshotBytes === 0 && !evidence.see('files', memberId, COPYING_FILES_MS_MAX)
  return !isRepeating && (hasMoreData || hasMoreLog || (active && mayGetFiles))
}

/** New nodes join by themselves. A node that was removed and comes back with its old disk does not, and has to be added here. */
function podsToAdd({ set, raft, options, pods, evidence, voters }: Context): Ruling {
  const known = new Set(raft.members.map((member) => member.nodeId))
  let ruling: Ruling = null
  for (const pod of pods.toSorted((a, b) => b.ordinal - a.ordinal)) {
    if (known.has(pod.name) || !isWanted(set, pod.ordinal) || !pod.isRunning || pod.isTerminating) continue
    if (pod.trouble !== undefined) continue
    const isLong = evidence.see('absent', pod.name, options.inviteMs)
    // The node joins as a learner, so the others have to commit the change without it.
    if (isLong && marginOf(voters) >= 0) {
      ruling = { action: { type: 'add', nodeId: pod.name }, reason: `${pod.name} is running but is not a member` }
    } else ruling ??= { wait: `${pod.name} is about to join` }
  }
  return ruling
}

/** Pods that do not exist or are not running yet, for example because no machine has room for them. */
function podsToCome({ set, raft }: Context): Ruling {
  const members = new Set(raft.members.map((member) => member.nodeId))
  const missing = wantedNames(set).filter((name) => !members.has(name))
  return missing.length === 0 ? null : { wait: `not running yet: ${missing.join(', ')}` }
}

/** Why the voters would not have a quorum without `target`, or null if they would. */
function quorumLack(voters: readonly RaftMember[], target: RaftMember): string | null {
  const healthy = voters.filter((voter) => voter.active && voter !== target).length
  const needed = majorityOf(voters.length - 1)
  if (healthy >= needed) return null
  return `without ${target.nodeId}, only ${healthy} of ${voters.length - 1} voters could store entries, but ${needed} are needed`
}
