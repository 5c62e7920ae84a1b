// Decides how a node without a cluster starts. The default leader bootstraps a new cluster only if all configured nodes confirm that they
// do not belong to one and have no identity marker. All others join.
// A missing response never counts as a confirmation: a default leader that has lost its disk and cannot reach any other node
// waits until it finds its cluster.
import { InsiError } from '../../base/errors.ts'
import { encodeMembership } from '../../raft/membership.ts'
import { unrelatedIdentity } from '../identity/identity.ts'
import type { NodeIdentity } from '../identity/identity.ts'
import type { ReplicaOptions } from '../replica-options.ts'
import type { DurableLog, ReplicatedState } from '../ports.ts'
import type { IdentityResponse } from '../peer-messages.ts'
import type { ConfiguredPeer, IdentityMarker } from '../replica-options.ts'

export interface PeerAnswer {
  readonly raftAddress: string
  readonly response: IdentityResponse
}

export interface StartSituation {
  /** True for the default leader. */
  readonly mayBootstrap: boolean
  /** All other nodes in the configuration. */
  readonly peers: readonly ConfiguredPeer[]
  /** The cluster ID in the identity marker. This cluster exists, whichever nodes respond. Null if there is no marker. */
  readonly markedClusterId: string | null
  readonly marker: Pick<IdentityMarker, 'path' | 'write'>
}

export type StartDecision =
  | { readonly type: 'bootstrap' }
  | { readonly type: 'join'; readonly clusterId: string; readonly raftAddresses: readonly string[] }
  /** `reason` also says how to resolve the situation. */
  | { readonly type: 'wait'; readonly reason: string }

/** Decides what to do after receiving `answers`. Has no side effects. */
export function decideStart(answers: readonly PeerAnswer[], situation: StartSituation): StartDecision {
  const { marker, markedClusterId } = situation
  const clusterIds = [...new Set(answers.map((answer) => answer.response.clusterId).filter((id) => id !== null))]
  const [clusterId] = clusterIds
  if (clusterIds.length > 1) {
    return wait(
      `the nodes that respond belong to different clusters: ${clusterIds.toSorted().join(' and ')}. Stop the ones that do not belong here, or give them an empty data directory`,
    )
  }
  if (clusterId === undefined) return decideWithoutCluster(answers, situation)
  // The node's own marker only shows that there was a cluster. It may have been replaced by the one that the peers belong to now.
  if (marker.write === null && markedClusterId !== null && markedClusterId !== clusterId) {
    return wait(
      `the nodes that respond belong to the cluster ${clusterId}, but the identity marker contains ${markedClusterId}. Correct the addresses in the configuration, or ${marker.path}`,
    )
  }
  const members = answers.filter((answer) => answer.response.clusterId === clusterId)
  const leaders = members
    .map((member) => member.response.leader?.raftAddress)
    .filter((address) => address !== undefined)
  const raftAddresses = [...new Set([...leaders, ...members.map((member) => member.raftAddress)])]
  return { type: 'join', clusterId, raftAddresses }
}

/** Handles the case where none of the responding nodes belongs to a cluster. */
function decideWithoutCluster(answers: readonly PeerAnswer[], situation: StartSituation): StartDecision {
  const { marker, markedClusterId, mayBootstrap, peers } = situation
  const wayOut = (files: string): string =>
    `Start the nodes that have its data. Only if all of its data is permanently lost, remove ${files} to create a new cluster, which is empty unless backup.restore is set`
  if (markedClusterId !== null) {
    return wait(
      `this node has no data, but the cluster ${markedClusterId} exists, and none of the nodes that respond belongs to it. ${wayOut(marker.path)}`,
    )
  }
  if (!mayBootstrap) {
    return wait(
      'none of the nodes that respond belongs to a cluster yet. The default leader creates one once all nodes are running',
    )
  }
  const evidence = answers.flatMap(markerEvidence).toSorted()
  if (evidence.length > 0) {
    return wait(
      `this node has no data, but a cluster may exist: the identity marker ${evidence.join(', and ')}. ${wayOut(evidence.length > 1 ? 'these markers' : 'this marker')}`,
    )
  }
  // If another node responds at a peer's address because of a configuration error, this says nothing about the peer itself.
  const isHeard = (peer: ConfiguredPeer): boolean =>
    answers.some(({ raftAddress, response }) => raftAddress === peer.raftAddress && response.nodeId === peer.nodeId)
  const silent = peers.filter((peer) => !isHeard(peer)).map(({ nodeId }) => nodeId)
  if (silent.length === 0) return { type: 'bootstrap' }
  return wait(
    `this node has no data, but it does not create a new cluster, because one may already exist: ${silent.join(', ')} did not respond. Start all nodes, or remove the ones that do not exist from the configuration`,
  )
}

function markerEvidence({ response }: PeerAnswer): string[] {
  if (response.type !== 'marked') return []
  const { markedClusterId, nodeId, path } = response
  return [
    `${path} on ${nodeId} ${markedClusterId === null ? 'cannot be read' : `names the cluster ${markedClusterId}`}`,
  ]
}

function wait(reason: string): StartDecision {
  return { type: 'wait', reason }
}

export const FIRST_ENTRIES_MAX = 2

/**
 * Durably writes the first log entries of a new cluster, so that all members have the same history. They contain the membership, which is
 * only this node, and `firstCommand`. Can be repeated until the cluster ID has been stored in the identity.
 */
export async function writeFirstEntries(
  log: DurableLog,
  identity: NodeIdentity,
  { firstCommand, raftAddress }: Pick<ReplicaOptions, 'firstCommand' | 'raftAddress'>,
): Promise<void> {
  if (log.lastIndex > 0) log.truncateFrom(1)
  const data = encodeMembership({ members: [{ id: identity.memberId, role: 'voter', raftAddress }] })
  log.append([{ index: 1, term: 1, kind: 'membership', data }])
  if (firstCommand !== undefined) log.append([{ index: 2, term: 1, kind: 'command', data: firstCommand }])
  await log.flush({ term: 1, votedFor: null })
}

/** Removes the remains of an interrupted bootstrap, because a joining node must start with an empty log. */
export async function clearFirstEntries(log: DurableLog): Promise<void> {
  if (log.lastIndex === 0) return
  log.truncateFrom(1)
  await log.flush(null)
}

/** A node without a cluster can have at most the first entries of an interrupted bootstrap. Throws InsiError IDENTITY_CORRUPT. */
export function assertFresh(log: DurableLog, state: ReplicatedState): void {
  if (log.base.index === 0 && log.lastIndex <= FIRST_ENTRIES_MAX && state.appliedIndex === 0) return
  throw unrelatedIdentity()
}

/**
 * Makes the log consistent with the state if a crash interrupted the installation of a snapshot, which replaces first the state and then
 * the log. Throws InsiError LOG_CORRUPT or STATE_CORRUPT if one of them has lost durable data. `isRepairing`: the state was lost, so it may
 * end before the start of the log until a snapshot is installed.
 */
export async function alignLogWithState(log: DurableLog, state: ReplicatedState, isRepairing = false): Promise<void> {
  const snapshot = state.installedSnapshot
  if (snapshot !== null && snapshot.index > log.base.index && log.termAt(snapshot.index) !== snapshot.term) {
    log.resetTo(snapshot)
    await log.flush(null)
  }
  const { appliedIndex } = state
  const isBehind = appliedIndex < log.base.index
  if (appliedIndex <= log.lastIndex && (isRepairing || !isBehind)) return
  throw new InsiError(
    isBehind ? 'STATE_CORRUPT' : 'LOG_CORRUPT',
    `the log has entries ${log.base.index + 1} to ${log.lastIndex}, but the state is at ${appliedIndex}, so one of them has lost data`,
  )
}
