// Creates the status ConfigMap. It has a flat key for each condition, for `kubectl wait --for=jsonpath`, and a list with all conditions.
// Has no side effects.
import { slowText } from '../contract/cluster-view.ts'
import { brakeTextOf, otherPartitionOf } from './brake.ts'
import { causesOf, sharedMachineOf } from './machines/diagnosis.ts'
import type { CacheProblem } from './machines/pod-cases.ts'
import { START_STEP_MS, isWanted, marginOf, ordinalOf, votersOf, wantedNames } from './snapshot.ts'
import type { RaftMember, RaftView, SetView, Snapshot } from './snapshot.ts'
import type { MembershipPlan } from './plan.ts'

const CONDITION_TYPES = [
  'Available',
  'Progressing',
  'Degraded',
  'QuorumAtRisk',
  'RBACDenied',
  'Protected',
  'SharedMachine',
  'RolloutStopped',
] as const
type ConditionType = (typeof CONDITION_TYPES)[number]
type Truth = 'True' | 'False' | 'Unknown'

/** The ID that the identity marker had last. It stays when a person removes it there. */
export const LAST_CLUSTER_KEY = 'lastClusterId'

const UNREPORTED: Finding = {
  status: 'Unknown',
  reason: 'Unreported',
  message: 'no node has reported whether the data can be restored',
}

export interface Finding {
  readonly status: Truth
  readonly reason: string
  readonly message: string
}

interface Condition extends Finding {
  readonly type: ConditionType
  readonly lastTransitionTime: string
}

/** What the loops beside the main one have found. */
export interface Reports {
  /** Undefined if it is not known. */
  readonly protection?: Finding | undefined
  /** What backup.replaceCluster is doing. */
  readonly replacement?: string
  readonly isReplacing?: boolean
  readonly cacheProblems?: readonly CacheProblem[]
  readonly dnsProblem?: string | undefined
}

/** Additional input for the status. */
export interface StatusContext extends Reports {
  /** Requests that Kubernetes does not allow. */
  readonly denied: readonly string[]
  /** The current data of the ConfigMap. Conditions that have not changed keep their transition time. */
  readonly previous: Readonly<Record<string, string>>
  /** ISO 8601. */
  readonly now: string
}

/** The data of the ConfigMap. */
export function statusData(snapshot: Snapshot, plan: MembershipPlan, context: StatusContext): Record<string, string> {
  const { raft, set } = snapshot
  const replacing: Finding = { status: 'True', reason: 'Replacing', message: context.replacement ?? '' }
  const causes = causesOf(snapshot, plan.evidence.olderThan('uncreated', START_STEP_MS), context.cacheProblems)
  const stop = set && plan.brake && brakeTextOf(snapshot, set, plan.brake)
  if (stop) causes.unshift({ text: stop, isFault: true })
  const otherPartition = set && otherPartitionOf(set)
  if (otherPartition) causes.push({ text: otherPartition, isFault: false })
  if (context.dnsProblem !== undefined) causes.unshift({ text: context.dnsProblem, isFault: true })
  const isCalm = plan.state === 'idle' && causes.length === 0 && set?.isRolling !== true
  const shared = sharedMachineOf(snapshot, isCalm)
  const findings = {
    ...findingsOf(
      snapshot,
      plan,
      causes.flatMap(({ isFault, text }) => (isFault ? text : [])),
    ),
    ...(context.isReplacing === true && { Progressing: replacing }),
    RBACDenied: denialOf(context.denied),
    Protected: context.protection ?? UNREPORTED,
    SharedMachine: sharingOf(raft, shared),
    RolloutStopped: stopOf(stop),
  }
  const earlier = conditionsIn(context.previous['conditions.json'] ?? '')
  const conditions = CONDITION_TYPES.map((type) => conditionOf(type, findings[type], earlier, context.now))
  const named = (role: string): string =>
    (raft?.members ?? [])
      .filter((member) => member.role === role)
      .map((member) => member.nodeId)
      .toSorted((a, b) => rank(a, set?.name) - rank(b, set?.name) || (a < b ? -1 : 1))
      .join(',')
  return {
    ...Object.fromEntries(conditions.map(({ type, status }) => [type, status])),
    clusterId: raft?.clusterId ?? snapshot.markedClusterId ?? '',
    [LAST_CLUSTER_KEY]: snapshot.markedClusterId ?? context.previous[LAST_CLUSTER_KEY] ?? '',
    leader: raft?.leader ?? '',
    voters: named('voter'),
    learners: named('learner'),
    replicas: String(set?.replicas ?? 0),
    settledReplicas: isSettled(snapshot) ? String(set?.replicas) : '',
    state: plan.state,
    reason: [
      plan.reason,
      ...causes.map(({ text }) => text),
      ...slownessOf(raft),
      ...(shared === null || !isCalm ? [] : [shared]),
    ].join('. '),
    replacement: context.replacement ?? '',
    'conditions.json': JSON.stringify(conditions, null, 2),
  }
}

/**
 * Whether scaling has finished. Also checks the pods, because a new one could still be starting, and one that was removed from the cluster
 * could still be stopping.
 */
function isSettled({ pods, raft, set }: Snapshot): boolean {
  if (set === null || pods.length !== set.replicas) return false
  const arePods = pods.every((pod) => isWanted(set, pod.ordinal) && pod.isReady && !pod.isTerminating)
  return arePods && (set.replicas === 0 || (raft !== null && areMembersWanted(raft, set)))
}

function areMembersWanted({ members }: RaftView, set: SetView): boolean {
  const isRight = ({ nodeId, role }: RaftMember): boolean =>
    role === 'voter' && isWanted(set, ordinalOf(set.name, nodeId) ?? -1)
  return members.length === set.replicas && members.every(isRight)
}

/** The data while no reconciler checks the cluster. It keeps only the cluster IDs, because everything else can change unnoticed. */
export function uncheckedStatusData(why: string, { denied, now, previous }: StatusContext): Record<string, string> {
  const earlier = conditionsIn(previous['conditions.json'] ?? '')
  const unknown: Finding = { status: 'Unknown', reason: 'Unchecked', message: why }
  const conditions = CONDITION_TYPES.map((type) =>
    conditionOf(type, type === 'RBACDenied' ? denialOf(denied) : unknown, earlier, now),
  )
  return {
    ...Object.fromEntries(conditions.map(({ type, status }) => [type, status])),
    clusterId: previous['clusterId'] ?? '',
    [LAST_CLUSTER_KEY]: previous[LAST_CLUSTER_KEY] ?? '',
    leader: '',
    voters: '',
    learners: '',
    replicas: '',
    settledReplicas: '',
    state: 'unchecked',
    reason: why,
    replacement: '',
    'conditions.json': JSON.stringify(conditions, null, 2),
  }
}

function conditionOf(type: ConditionType, finding: Finding, earlier: readonly Condition[], now: string): Condition {
  const before = earlier.find((condition) => condition.type === type)
  const lastTransitionTime = before?.status === finding.status ? before.lastTransitionTime : now
  return { type, ...finding, lastTransitionTime }
}

function denialOf(denied: readonly string[]): Finding {
  return denied.length === 0
    ? { status: 'False', reason: 'Allowed', message: 'Kubernetes allows all requests' }
    : { status: 'True', reason: 'Forbidden', message: `the Role does not allow: ${denied.join(', ')}` }
}

function slownessOf(raft: RaftView | null): string[] {
  return (raft?.members ?? []).flatMap(({ nodeId, slow }) =>
    slow ? `${slowText(nodeId, slow)}. See docs/runbooks/InsiPeerSlow.md` : [],
  )
}

function sharingOf(raft: RaftView | null, shared: string | null): Finding {
  if (raft === null) return { status: 'Unknown', reason: 'NoLeader', message: 'it is not known which nodes vote' }
  return shared === null
    ? { status: 'False', reason: 'Spread', message: 'moving a node to another machine would not help the quorum' }
    : { status: 'True', reason: 'MajorityOnOneMachine', message: shared }
}

function stopOf(stop: string | null | undefined): Finding {
  return stop
    ? { status: 'True', reason: 'NewValuesFail', message: stop }
    : { status: 'False', reason: 'NoBrake', message: 'the reconciler holds back no pod' }
}

type MembershipFindings = Record<'Available' | 'Progressing' | 'Degraded' | 'QuorumAtRisk', Finding>

function findingsOf(snapshot: Snapshot, plan: MembershipPlan, causes: readonly string[]): MembershipFindings {
  const { raft, set } = snapshot
  if (raft === null) return withoutLeader(snapshot, plan, causes)
  const voters = votersOf(raft)
  const away = voters.filter((voter) => !voter.active).map((voter) => voter.nodeId)
  const margin = marginOf(voters)
  const isAsWanted = set !== null && areMembersWanted(raft, set)
  const refusal = plan.refusals.find(({ guard }) => guard !== 'first_sight')
  const stuck = plan.stuckLearners.length > 0 ? `not promoted to voters yet: ${plan.stuckLearners.join(', ')}` : ''
  const missing = (set === null ? [] : wantedNames(set)).filter((name) => !voters.some(({ nodeId }) => nodeId === name))
  const faults = Object.entries({
    GuardRefused: refusal?.reason ?? '',
    LearnerStuck: stuck,
    VoterAway: away.length > 0 ? `unavailable: ${away.join(', ')}` : '',
    VoterMissing: missing.length > 0 ? `not voting: ${missing.join(', ')}` : '',
    NodeAtRisk: causes.join('. '),
  }).filter(([, text]) => text !== '')
  const [worst] = faults
  return {
    Available:
      margin < 0
        ? { status: 'False', reason: 'NoQuorum', message: `nothing can be written without ${away.join(', ')}` }
        : { status: 'True', reason: 'LeaderElected', message: `${raft.leader} is the leader` },
    Progressing: isAsWanted
      ? { status: 'False', reason: 'AsWanted', message: plan.reason }
      : { status: 'True', reason: 'MembershipDiffers', message: plan.reason },
    Degraded: worst
      ? {
          status: 'True',
          reason: worst[0],
          message: faults.map(([, text]) => text).join('. '),
        }
      : { status: 'False', reason: 'AllVotersAnswer', message: `all ${voters.length} voters respond` },
    QuorumAtRisk:
      margin <= 0 && voters.length > 1
        ? {
            status: 'True',
            reason: 'NoSpareVoter',
            message: 'if another voter fails, writes will no longer be possible',
          }
        : {
            status: 'False',
            reason: 'SpareVoters',
            message: `${Math.max(0, margin)} more ${margin === 1 ? 'voter' : 'voters'} can fail`,
          },
  }
}

function withoutLeader(
  { delay, pods, set, unseen }: Snapshot,
  plan: MembershipPlan,
  causes: readonly string[],
): MembershipFindings {
  const findings = (reason: string, message: string, available: Truth, atRisk: Truth): MembershipFindings => ({
    Available: { status: available, reason, message },
    Progressing: { status: 'Unknown', reason, message },
    Degraded: { status: causes.length > 0 ? 'True' : atRisk, reason, message: [message, ...causes].join('. ') },
    QuorumAtRisk: { status: atRisk, reason, message },
  })
  if (set === null || set.replicas === 0) return findings('Asleep', plan.reason, 'False', 'False')
  if (unseen) return findings('NodesUnreachable', unseen, 'Unknown', 'Unknown')
  if (!pods.some(({ isRunning }) => isRunning)) return findings('NoLeader', 'no pod is running', 'False', 'True')
  // The missing votes may belong to pods that were removed by scaling down.
  const hint = causes.length > 0 ? '' : '. If you have scaled down, scale up again to get the missing votes back'
  return findings('NoLeader', delay ?? `none of the nodes has a leader${hint}`, 'False', 'True')
}

function conditionsIn(text: string): Condition[] {
  try {
    const parsed: unknown = JSON.parse(text)
    return Array.isArray(parsed) ? (parsed as Condition[]) : []
  } catch {
    return []
  }
}

function rank(nodeId: string, setName: string | undefined): number {
  return ordinalOf(setName ?? '', nodeId) ?? Number.MAX_SAFE_INTEGER
}
