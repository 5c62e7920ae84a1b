// The operators' view of the cluster: its members, how far behind they are, and how many more voters it can lose.
import type { AWAY, ClusterMember, ClusterView, Quorum, SlowCause } from '../../contract/cluster-view.ts'
import { majorityOf } from '../../raft/quorum.ts'
import type { LogIndex, MemberId, PeerStatus, RaftStatus } from '../../raft/types.ts'
import type { DiskRoom } from '../../storage/disk-space.ts'
import { nodeIdOf } from '../identity/address-book.ts'

/** What the leader knows about the members besides their logs. */
export interface MemberFacts {
  readonly slow: () => { readonly member: MemberId; readonly cause: SlowCause } | null
  readonly isAvoided: (member: MemberId) => boolean
  readonly diskRoomOf: (member: MemberId) => DiskRoom | null
  readonly hasOtherSecret: (member: MemberId) => boolean
  readonly isCopying: (member: MemberId) => boolean
  readonly snapshotBytesOf: (member: MemberId) => number | undefined
}

/** The cluster as seen by the member with this status. Only complete on a leader. */
export function clusterViewOf(
  status: RaftStatus,
  clusterId: string | null,
  facts: Partial<MemberFacts> = {},
): ClusterView {
  const isLeader = status.role === 'leader'
  const slow = facts.slow?.()
  const members = status.membership.members.map(({ id, role, raftAddress, demoted }): ClusterMember => {
    const peer = status.peers.get(id)
    const isSelf = id === status.id
    const lagEntries = isSelf ? 0 : lagOf(peer, status.lastIndex)
    const diskRoom = facts.diskRoomOf?.(id) ?? null
    const snapshotBytes = facts.snapshotBytesOf?.(id)
    return {
      memberId: id,
      nodeId: nodeIdOf(id),
      incarnation: id.slice(nodeIdOf(id).length + 1),
      role,
      demoted: demoted === true,
      raftAddress,
      isLeader: isLeader && isSelf,
      lagEntries: isLeader ? lagEntries : null,
      active: isLeader ? isSelf || peer?.active === true : null,
      diskRoom: isLeader ? diskRoom : null,
      storing: isLeader ? (isSelf ? status.storing : peer?.storing === true) : null,
      problem: isLeader
        ? problemOf(
            isSelf ? { ...status, active: true } : peer,
            diskRoom,
            facts.hasOtherSecret?.(id) === true,
            snapshotBytes,
          )
        : null,
      ...(peer?.awaited === true && { awaited: true }),
      ...(snapshotBytes !== undefined && { snapshotBytes }),
      ...(role === 'learner' && facts.isCopying?.(id) === true && { copyingFiles: true }),
      ...(slow?.member === id && { slow: slow.cause }),
      ...(peer?.storing === true && facts.isAvoided?.(id) === true && { avoided: true }),
    }
  })
  return {
    clusterId,
    leader: isLeader ? nodeIdOf(status.id) : null,
    term: status.term,
    commitIndex: status.commitIndex,
    membershipIndex: status.membershipIndex,
    settled: status.committedInTerm && status.membershipIndex <= status.commitIndex,
    members,
    quorum: quorumOf(members),
  }
}

/** Null if it is unknown. A leader starts each member at index 0, and learns the real index only from a response. */
export function lagOf(peer: PeerStatus | undefined, lastIndex: LogIndex): number | null {
  return peer === undefined || (peer.matchIndex === 0 && !peer.active) ? null : Math.max(0, lastIndex - peer.matchIndex)
}

/** Why a member does not count toward the quorum, or null if it does. */
function problemOf(
  member: (Pick<PeerStatus, 'active' | 'storing'> & { readonly state?: string }) | undefined,
  diskRoom: DiskRoom | null,
  hasOtherSecret: boolean,
  snapshotBytes = 0,
): string | null {
  if (member?.active !== true)
    return hasOtherSecret
      ? 'has a different instance secret than the leader'
      : ('does not respond' satisfies typeof AWAY)
  if (member.storing) return null
  if (diskRoom === 'full') return 'responds, but cannot store anything because its disk is full'
  return member.state === 'snapshot'
    ? `is receiving a snapshot (${Math.floor(snapshotBytes / 2 ** 20)} MiB so far) and does not store new entries yet`
    : 'responds, but does not store anything. Its disk may be hanging'
}

export function quorumOf(members: readonly ClusterMember[]): Quorum {
  const voters = members.filter((member) => member.role === 'voter')
  const size = majorityOf(voters.length)
  const isKnown = voters.length > 0 && voters.every((voter) => voter.storing !== null)
  const active = isKnown ? voters.filter((voter) => voter.storing === true).length : null
  return { voters: voters.length, size, active, margin: active === null ? null : active - size }
}
