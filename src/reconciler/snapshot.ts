// Everything that a pass sees: the StatefulSet (the desired state), its pods (what is running) and the Raft membership (the actual state).
// The planner and the renderer only use these values.
import type { ClusterMember } from '../contract/cluster-view.ts'

export const ROLLOUT_FAILURES = ['missing', 'machine', 'image', 'start', 'crash', 'memory', 'cache', 'unready'] as const
export type RolloutFailure = (typeof ROLLOUT_FAILURES)[number]

/** The reconciler's record of a partition that it has set, because `pod` has failed with `revision`. */
export interface Brake {
  readonly revision: string
  readonly partition: number
  readonly pod: string
  readonly failure: RolloutFailure
}

/** The StatefulSet. */
export interface SetView {
  readonly name: string
  readonly namespace: string
  /** The Helm release. */
  readonly release: string
  readonly uid: string
  /** Label selector for the pods, as `key=value,...`. */
  readonly selector: string
  /** Number of pods that are needed. 0 means that the cluster hibernates, not that its members are removed. */
  readonly replicas: number
  /** Number of the first pod. */
  readonly firstOrdinal: number
  readonly isDeleting: boolean
  /** An operator has paused the reconciler. */
  readonly isPaused: boolean
  /** Its pods are being replaced, by an upgrade or a rollback. */
  readonly isRolling: boolean
  /** The revision that all pods should have. */
  readonly revision?: string | undefined
  /** How many of the first pods do not get that revision, even if they are deleted. Undefined without rolling updates. */
  readonly partition?: number | undefined
  readonly brake?: Brake | undefined
  /** Kubernetes has not yet worked out the revisions for the last change. */
  readonly isStatusBehind?: boolean
  /** Changes with every write. */
  readonly resourceVersion?: string | undefined
  /** Kubernetes lists the reconciler as a manager of its fields. */
  readonly isManaged?: boolean
  readonly memoryLimit?: string | undefined
  /** Undefined for the default class, and empty for none. */
  readonly storageClass?: string | undefined
}

export interface PodView {
  /** Also the node ID. */
  readonly name: string
  readonly ordinal: number
  readonly isRunning: boolean
  readonly isReady: boolean
  /** The pod is being deleted, but its containers may still be running. */
  readonly isTerminating: boolean
  readonly revision?: string | undefined
  /** Why its node has not started, if Kubernetes says so. */
  readonly obstacle?: string | undefined
  readonly uid?: string | undefined
  /** Its IP address. */
  readonly address?: string | undefined
  readonly image?: string | undefined
  readonly memoryLimit?: string | undefined
  /** The last exit of its node, if that was a failure. `atMs` is wall time. */
  readonly crash?: { readonly cause: 'memory' | 'other'; readonly exitCode: number; readonly atMs: number } | undefined
  /** Undefined until the pod is scheduled. */
  readonly machine?: string | undefined
  /**
   * `disk_elsewhere`: no machine that has room can use its volume. `no_volume`: its machine has not set up its volumes or its network, or
   * may still be pulling. `no_image`: a pull has failed. `foreign_disk`: its data is from another cluster.
   */
  readonly trouble?:
    | 'unreachable'
    | 'disk_elsewhere'
    | 'no_room'
    | 'no_claim'
    | 'unbound_claim'
    | 'no_volume'
    | 'pulling'
    | 'no_image'
    | 'foreign_disk'
    | undefined
  /** Its node is checking its data, which a restart would repeat. */
  readonly isStarting?: boolean
  /** Its node has passed the startup probe. */
  readonly hasStarted?: boolean
  /** Its data is on a volume claim, and survives the pod. */
  readonly hasClaim?: boolean
  /** It has to leave its machine, as in a drain. */
  readonly isEvicted?: boolean
  /** How many cordoned machines the scheduler reports, if it has found no machine for the pod. */
  readonly cordonCount?: number
  /** It was deleted with a short grace period. */
  readonly isHurried?: boolean
  /** When it was deleted, in wall time, and how long it may take to stop from then. */
  readonly deletion?: { readonly startedAtMs: number; readonly graceSeconds: number } | undefined
  /** When it was created or one of its conditions last changed, in wall time. */
  readonly changedAtMs?: number
  /** Only known with --replace-lost-disks. */
  readonly lostDisk?: LostDisk | undefined
}

/** A volume that can only be on one machine, whose Node is deleted. */
export interface LostDisk {
  readonly machine: string
  readonly claimUid: string
}

export interface RaftMember extends Pick<
  ClusterMember,
  'memberId' | 'nodeId' | 'incarnation' | 'role' | 'demoted' | 'isLeader' | 'snapshotBytes' | 'copyingFiles' | 'slow'
> {
  /** The member responds and stores entries, so it counts toward the quorum. */
  readonly active: boolean
  /** Infinity if it is unknown. */
  readonly lagEntries: number
}

/** The leader's view. Not available without a leader. */
export interface RaftView {
  readonly clusterId: string
  readonly leader: string
  /** False while a membership change is in progress. */
  readonly isSettled: boolean
  readonly members: readonly RaftMember[]
}

export interface Snapshot {
  /** Monotonic time. */
  readonly takenAtMs: number
  /** Only for comparisons with the times of pods. */
  readonly wallTimeMs?: number
  /** Null if the StatefulSet does not exist. */
  readonly set: SetView | null
  readonly pods: readonly PodView[]
  readonly raft: RaftView | null
  /** Every voter that responds has a copy of every file. Only asked while a disk is lost. */
  readonly hasAllFiles?: boolean
  /** Without a leader, why the first pod has not created a cluster yet, or why no node answers. `unseen` takes precedence. */
  readonly delay?: string | null
  /** Set if the nodes may have a leader, but cannot be asked. Says why. */
  readonly unseen?: string | null
  /** The cluster that this release belongs to, if it is known. */
  readonly markedClusterId: string | null
}

/** The number at the end of a node's name. Null if the node does not belong to this set. */
export function ordinalOf(setName: string, nodeId: string): number | null {
  const digits = nodeId.startsWith(`${setName}-`) ? nodeId.slice(setName.length + 1) : ''
  return /^(0|[1-9]\d{0,8})$/.test(digits) ? Number(digits) : null
}

/** Whether the set needs a pod with this number. */
export function isWanted(set: SetView, ordinal: number): boolean {
  return ordinal >= set.firstOrdinal && ordinal < set.firstOrdinal + set.replicas
}

/** How long each step of a healthy start may take before the status calls it a problem. */
export const START_STEP_MS = 30_000

export const hasJustChanged = ({ changedAtMs = -Infinity }: Pick<PodView, 'changedAtMs'>, wallTimeMs = 0): boolean =>
  Math.abs(wallTimeMs - changedAtMs) < START_STEP_MS

/** Why changes are not allowed at the moment, or null. */
export function freezeOf(set: SetView | null): string | null {
  if (set === null) return 'the StatefulSet does not exist'
  if (set.isDeleting) return 'the StatefulSet is being deleted'
  if (set.replicas === 0) return 'replicas is 0, so the cluster is hibernating'
  return set.isPaused ? 'paused by an annotation' : null
}

export function wantedNames({ firstOrdinal, name, replicas }: SetView): string[] {
  return Array.from({ length: replicas }, (_, at) => `${name}-${firstOrdinal + at}`)
}

export const votersOf = (raft: RaftView): RaftMember[] => raft.members.filter(({ role }) => role === 'voter')

/** The smallest number of voters that is more than half of `voterCount`. */
export function majorityOf(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1
}

/** How many more voters can fail. */
export const marginOf = (voters: readonly RaftMember[]): number =>
  voters.filter(({ active }) => active).length - majorityOf(voters.length)

/** With fewer voters, no failure is tolerated in any case. */
export const TOLERANT_VOTERS_MIN = 3
