// What a node knows about itself and its cluster. Replication reports it, and services show it and act on it.
import type { SlowCause } from './cluster-view.ts'

export interface ReplicaStatus {
  readonly nodeId: string
  readonly memberId: string
  readonly clusterId: string | null
  readonly role: 'joining' | 'follower' | 'preCandidate' | 'candidate' | 'leader' | 'learner'
  readonly term: number
  readonly leader: { readonly nodeId: string; readonly raftAddress: string } | null
  readonly commitIndex: number
  /** Highest index known to be committed by the cluster. This node may not have it yet. */
  readonly clusterCommitIndex: number
  readonly appliedIndex: number
  readonly lastIndex: number
  /** Why the node does not serve requests: its state differs from the cluster's, or its disk is damaged. Otherwise null. */
  readonly quarantined: string | null
  /** Why the node's own state is incomplete while damaged data is being replaced. Otherwise null. */
  readonly repairing: string | null
  /** Monotonic start time of the oldest disk operation in progress, or null if there is none. */
  readonly diskBusySinceMs: number | null
  /** How far this node's clock is off, in milliseconds. Null if the difference is not worth a warning. */
  readonly clockSkewMs: number | null
  /** `short`: the disk is almost full. `full`: the node does not store any more entries. */
  readonly diskRoom: 'ample' | 'short' | 'full'
  /** The cluster rejects writes that add data, because too many disks are almost full. */
  readonly areDisksFull: boolean
  /** Why the node is not a member yet, and how to fix it. Null if it is a member. */
  readonly obstacle: string | null
  /** The node runs with a copy of a running member's disk, and stays out of the cluster. */
  readonly isCopy?: boolean
  /** The node knows that it is no longer a member. */
  readonly isRemoved?: boolean
  /** The nodes that have a different instance secret than this one. Only known while there is no leader. */
  readonly otherSecretNodes?: readonly string[] | undefined
  /** Until when this node keeps the previous formats by itself. Null until all nodes are upgraded. */
  readonly formatsKeptUntilMs?: number | null | undefined
  /** The node was never upgraded, so there is nothing to roll back. */
  readonly isOriginal?: boolean | undefined
  /** Undefined if the node is not a member. */
  readonly transfers?: TransferStatus | undefined
  /** The node that the cluster finds much slower than the others. It can be this one. */
  readonly slowNode?: { readonly nodeId: string; readonly cause: SlowCause } | undefined
}

/** The copies of the whole state that a node sends and receives. */
export interface TransferStatus {
  /** The snapshots in progress. `node` is the other side. */
  readonly progress: readonly { readonly direction: 'to' | 'from'; readonly node: string; readonly sizeBytes: number }[]
  /** Why a copy cannot finish with the free space on this node's disk, or null. */
  readonly lackOfRoom: string | null
}

/** The members of the cluster that can vote. */
export interface Voters {
  readonly count: number
  readonly isSelfVoter: boolean
  /** The known addresses of the other voters. */
  readonly addresses: readonly string[]
}

/** The members of the cluster according to the state that this node has applied. The log may already have newer changes. */
export interface AppliedMembers {
  readonly isSelfMember: boolean
  /** All members except this node. `address` is undefined if it is not known yet. */
  readonly others: readonly { readonly memberId: string; readonly address: string | undefined }[]
  /** No member has been removed since this monotonic time, as far as this node knows. -Infinity if none has ever been removed. */
  readonly noneRemovedSinceMs: number
}
