// What an operator sees if the node cannot confirm that their key is still valid: the names of the members, and what /metrics shows to
// anyone. Each field is named, so that new ones stay hidden.
import type { ClusterMember, ClusterStatus } from '../../contract/cluster-view.ts'
import type { Overview } from '../../contract/node-routes.ts'

export function publicStatusOf(status: ClusterStatus): ClusterStatus {
  const { commitIndex, data, leader, members, membershipIndex, quorum, settled, state, term } = status
  const { checkedAt, isChecking, lostValues, nodeId } = data
  return {
    state,
    clusterId: null,
    leader,
    term,
    commitIndex,
    membershipIndex,
    settled,
    quorum,
    members: members.map(publicMemberOf),
    data: { nodeId, isChecking, checkedAt, lostValues },
    limited: true,
  }
}

function publicMemberOf(member: ClusterMember): ClusterMember {
  const { active, awaited, demoted, diskRoom, isLeader, lagEntries, nodeId, role, slow, storing } = member
  const hidden = { memberId: nodeId, incarnation: '', raftAddress: '', problem: null }
  const notes = { ...(awaited && { awaited }), ...(slow && { slow }) }
  return { ...hidden, active, demoted, diskRoom, isLeader, lagEntries, nodeId, role, storing, ...notes }
}

/** Their texts contain no tenant, key, path or address. */
const PUBLIC_CHECKS = new Set([
  'serving',
  'disk',
  'clock',
  'certificate',
  'leader',
  'caught-up',
  'connection',
  'speed',
  'removed',
])

export function publicOverviewOf({ cluster, entities, nodeId, operations, problems, version }: Overview): Overview {
  const { active, deleting, diskBytes, events, memoryBytes, subscribers } = entities
  return {
    nodeId,
    version,
    cluster: cluster && publicStatusOf(cluster),
    problems: problems.filter(({ check }) => PUBLIC_CHECKS.has(check)),
    operations,
    entities: { active, deleting, diskBytes, events, memoryBytes, subscribers, top: [] },
    history: [],
  }
}
