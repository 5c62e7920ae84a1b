// Determines the effect of a membership change and whether it is safe. Used for both dry runs and real changes, so that they always agree.
// Raft checks the change again before accepting it.
import { assert } from '../../base/assert.ts'
import type { MembershipStep } from '../../contract/cluster-routes.ts'
import type { ClusterMember, ClusterView, Quorum, StepPlan } from '../../contract/cluster-view.ts'
import { majorityOf } from '../../raft/quorum.ts'
import { quorumOf } from './cluster-view.ts'
import type { MembershipChange } from '../../raft/types.ts'

/** A step for which it is known which member it adds. */
export type IdentifiedStep =
  Exclude<MembershipStep, { type: 'add' }> | (Extract<MembershipStep, { type: 'add' }> & { readonly memberId: string })

/** If a transfer has no target, only a voter that is at most this far behind is chosen. */
const TRANSFER_LAG_ENTRIES_MAX = 1_000

type Ruling = Pick<StepPlan, 'verdict' | 'reason'> &
  Partial<Pick<StepPlan, 'memberId' | 'code' | 'warnings'>> & { readonly after?: readonly ClusterMember[] }

/** The effect of `step` on the cluster, as seen by its leader. `isCopying` says whether a member is still copying files from others. */
export function planStep(
  view: ClusterView,
  step: IdentifiedStep,
  isCopying: (memberId: string) => boolean = () => false,
  released: readonly string[] = [],
): StepPlan {
  assert(view.leader !== null, 'only a leader plans')
  const { after = view.members, ...ruling } = keepFiles(
    view,
    step,
    keepQuorum(view, rule(view, step), released),
    isCopying,
  )
  const isPending = !view.settled && ruling.verdict === 'allowed' && step.type !== 'transfer'
  const pending = refused('CHANGE_PENDING', 'another membership change has not been committed yet')
  return {
    action: step.type,
    memberId: null,
    code: null,
    warnings: [],
    ...(isPending ? { ...pending, memberId: ruling.memberId ?? null } : ruling),
    votersBefore: voterNames(view.members),
    votersAfter: voterNames(after),
    quorumBefore: view.quorum,
    quorumAfter: quorumOf(after),
  }
}

/** The membership change for an allowed step. Null for a leadership transfer. */
export function changeOf(step: IdentifiedStep, memberId: string): MembershipChange | null {
  if (step.type === 'add') return { type: 'add_learner', member: { id: memberId, raftAddress: step.raftAddress } }
  return step.type === 'transfer' ? null : { type: step.type, id: memberId }
}

function rule(view: ClusterView, step: IdentifiedStep): Ruling {
  if (step.type === 'add') return ruleAdd(view, step)
  if (step.type === 'transfer') return ruleTransfer(view, step.target)
  const found = view.members.filter(
    (member) => member.nodeId === step.nodeId && (step.incarnation ?? member.incarnation) === member.incarnation,
  )
  const [member] = found
  if (member === undefined) {
    const which = step.incarnation === null ? '' : ` with the incarnation ${step.incarnation}`
    return refused('MEMBER_UNKNOWN', `the node ${step.nodeId}${which} is not a member`)
  }
  if (found.length > 1) {
    const incarnations = found.map((one) => one.incarnation).join(', ')
    return refused('MEMBER_UNKNOWN', `the node ${step.nodeId} has several incarnations. Choose one: ${incarnations}`)
  }
  const ruling =
    step.type === 'promote'
      ? rulePromote(view, member)
      : ruleLoss(view, member, step.type, step.type === 'remove' && step.force)
  return { memberId: member.memberId, ...ruling }
}

/** Refuses to take away a vote that the quorum needs once the `released` voters have stopped. */
function keepQuorum({ members }: ClusterView, ruling: Ruling, released: readonly string[]): Ruling {
  if (ruling.verdict !== 'allowed' || ruling.after === undefined) return ruling
  const marginOf = (all: readonly ClusterMember[]): number =>
    quorumOf(all.map((one) => (released.includes(one.memberId) ? { ...one, storing: false } : one))).margin ?? 0
  if (marginOf(ruling.after) >= Math.min(0, marginOf(members))) return ruling
  const reason = `after the change, the quorum would need a node that is about to stop: ${released.join(', ')}`
  return { ...ruling, ...refused('QUORUM_AT_RISK', reason) }
}

/**
 * Refuses to remove a running voter if so many others lack files that it may have the only copy of one. This is also the answer if the
 * change is refused for a reason that `force` overrides, because `force` skips this check as well.
 */
function keepFiles(
  view: ClusterView,
  step: IdentifiedStep,
  ruling: Ruling,
  isCopying: (memberId: string) => boolean,
): Ruling {
  const member = view.members.find(({ memberId }) => memberId === ruling.memberId)
  // Other members can still copy files from one that does not store new entries, for example because its disk is full.
  if (step.type !== 'remove' || step.force || member?.active !== true) return ruling
  if (rule(view, { ...step, force: true }).verdict !== 'allowed') return ruling
  const voters = (ruling.after ?? []).filter(({ role }) => role === 'voter').map(({ memberId }) => memberId)
  const copying = voters.filter(isCopying)
  if (member.role === 'learner' || voters.length - copying.length >= majorityOf(voters.length)) return ruling
  const reason = `${copying.join(', ')} still ${copying.length === 1 ? 'copies' : 'copy'} files from the other members. Wait until that has finished`
  return { ...ruling, ...refused('MEMBER_NOT_READY', reason) }
}

function ruleAdd(view: ClusterView, step: Extract<IdentifiedStep, { type: 'add' }>): Ruling {
  const { memberId, nodeId, raftAddress } = step
  if (view.members.some((member) => member.memberId === memberId)) {
    return { memberId, verdict: 'nothing', reason: `${memberId} is already a member` }
  }
  const former = view.members.find((member) => member.nodeId === nodeId)
  if (former !== undefined) {
    return refused(
      'MEMBER_EXISTS',
      `the node ${nodeId} is already a member as ${former.memberId}. Remove that member first`,
    )
  }
  const learner: ClusterMember = {
    memberId,
    nodeId,
    incarnation: memberId.slice(nodeId.length + 1),
    role: 'learner',
    demoted: false,
    raftAddress,
    isLeader: false,
    lagEntries: null,
    diskRoom: null,
    active: null,
    storing: null,
    problem: null,
  }
  const later = quorumOf([...view.members, { ...learner, role: 'voter', storing: true }])
  return {
    memberId,
    verdict: 'allowed',
    reason: 'it becomes a learner, and is promoted to a voter once it is up to date',
    warnings: [
      `once it is a voter, there are ${later.voters} voters with a quorum of ${later.size}`,
      ...evenWarning(later),
    ],
    after: [...view.members, learner],
  }
}

function rulePromote(view: ClusterView, member: ClusterMember): Ruling {
  if (member.role === 'voter') return { verdict: 'nothing', reason: `${member.memberId} is already a voter` }
  const after = view.members.map((one): ClusterMember =>
    one === member ? { ...one, role: 'voter', demoted: false } : one,
  )
  if (member.storing !== true) {
    return { ...notReady(member), after }
  }
  const quorum = quorumOf(after)
  if ((quorum.margin ?? 0) < 0) return { ...atRisk(quorum), after }
  return { verdict: 'allowed', reason: 'it becomes a voter', warnings: evenWarning(quorum), after }
}

function ruleLoss(view: ClusterView, member: ClusterMember, type: 'demote' | 'remove', isForced: boolean): Ruling {
  if (type === 'demote' && member.role === 'learner' && member.demoted) {
    return { verdict: 'nothing', reason: `${member.memberId} is already a learner` }
  }
  const others = view.members.filter((one) => one !== member)
  const after = type === 'remove' ? others : [...others, { ...member, role: 'learner' as const, demoted: true }]
  const done = type === 'remove' ? 'it is no longer a member' : 'it keeps its copy of the data, but can no longer vote'
  if (member.role === 'learner') return { verdict: 'allowed', reason: done, after }
  const quorum = quorumOf(after)
  if (quorum.voters === 0) {
    return { ...refused('QUORUM_AT_RISK', `${member.memberId} is the last voter`), after }
  }
  if (member.isLeader) {
    return { ...refused('MEMBER_LEADS', `${member.memberId} is the leader`), after }
  }
  const margin = quorum.margin ?? 0
  if (margin < 0) return { ...atRisk(quorum), after }
  const away = others.filter((one) => one.role === 'voter' && one.storing !== true).map((one) => one.memberId)
  const isLastSpare = member.storing === true && margin === 0 && away.length > 0 && (view.quorum.margin ?? 0) > 0
  if (isLastSpare && !isForced) {
    const reason = `${member.memberId} stores entries, but ${away.join(', ')} ${away.length === 1 ? 'does' : 'do'} not. Without it, the cluster could not tolerate another failure. Remove the unavailable one instead`
    return { ...refused('QUORUM_AT_RISK', reason), after }
  }
  const alive = member.active === true && type === 'remove' ? [`${member.memberId} is still responding`] : []
  return { verdict: 'allowed', reason: done, warnings: [...alive, ...evenWarning(quorum)], after }
}

function ruleTransfer(view: ClusterView, target: string | null): Ruling {
  if (target === null) {
    const fit = view.members
      .filter((member) => member.role === 'voter' && !member.isLeader && member.storing === true)
      .filter((member) => (member.lagEntries ?? Number.POSITIVE_INFINITY) <= TRANSFER_LAG_ENTRIES_MAX)
      .toSorted((a, b) => Number(a.avoided ?? false) - Number(b.avoided ?? false) || byNodeNumber(a, b))
    // A node with an almost full disk refuses to become the leader while other nodes have enough space.
    const best = fit.find(({ diskRoom }) => diskRoom === 'ample') ?? fit[0]
    if (best === undefined) return refused('MEMBER_NOT_READY', 'no other voter stores entries and is up to date')
    return { memberId: best.memberId, verdict: 'allowed', reason: `${best.nodeId} starts an election immediately` }
  }
  const member = view.members.find((one) => one.nodeId === target && one.role === 'voter')
  if (member === undefined) {
    const learner = view.members.find((one) => one.nodeId === target)
    if (learner === undefined) return refused('MEMBER_UNKNOWN', `the node ${target} is not a member`)
    return { memberId: learner.memberId, ...refused('MEMBER_NOT_READY', `${learner.memberId} is a learner`) }
  }
  const { memberId } = member
  if (member.isLeader) return { memberId, verdict: 'nothing', reason: `${target} is already the leader` }
  if (member.storing !== true) return { memberId, ...notReady(member) }
  const warnings =
    member.slow === undefined
      ? []
      : [`writes can take longer while ${target} leads, because its ${member.slow} is slow`]
  return { memberId, verdict: 'allowed', reason: `${target} starts an election immediately`, warnings }
}

function refused(code: string, reason: string): Ruling {
  return { verdict: 'refused', code, reason }
}

function notReady({ memberId, problem }: ClusterMember): Ruling {
  return refused('MEMBER_NOT_READY', `${memberId} ${problem ?? 'does not respond'}`)
}

function atRisk({ active, size, voters }: Quorum): Ruling {
  return refused(
    'QUORUM_AT_RISK',
    `after the change, only ${active ?? 0} of ${voters} voters could store entries, but ${size} are needed`,
  )
}

function evenWarning({ voters }: Quorum): string[] {
  return voters % 2 === 0
    ? [`A cluster with ${voters} voters tolerates no more failures than one with ${voters - 1}. Use an odd number`]
    : []
}

function voterNames(members: readonly ClusterMember[]): string[] {
  return members.filter((member) => member.role === 'voter').map((member) => member.memberId)
}

/** A StatefulSet replaces the highest number first, so the lowest keeps the leadership longest. */
function byNodeNumber(a: ClusterMember, b: ClusterMember): number {
  return numberOf(a.nodeId) - numberOf(b.nodeId) || (a.nodeId < b.nodeId ? -1 : 1)
}

function numberOf(nodeId: string): number {
  const digits = /(\d{1,9})$/.exec(nodeId)?.[1]
  return digits === undefined ? Number.MAX_SAFE_INTEGER : Number(digits)
}
