// The planner's rules for pods that cannot come back by themselves. Has no side effects.
import type { Evidence } from '../evidence.ts'
import { isWanted, marginOf, votersOf, wantedNames } from '../snapshot.ts'
import type { PodView, RaftMember, RaftView, SetView, Snapshot } from '../snapshot.ts'

type SnapshotWithLeader = Snapshot & { readonly set: SetView; readonly raft: RaftView }

/** Evicts a pod, so that the StatefulSet creates it again. With `claimUid`, deletes its claim first. */
export interface PodRepair {
  readonly pod: PodView
  readonly claimUid?: string
  readonly reason: string
}

interface LostDiskPlan {
  /** To be removed. Committing that proves that a quorum has every write without this member. */
  readonly member?: RaftMember
  readonly repair?: PodRepair
  readonly refusal?: { readonly guard: 'quorum' | 'files'; readonly reason: string }
}

/** The next step toward replacing one disk that was deleted with its machine. `settleMs` is the time between two observations. */
export function planLostDisk(
  { hasAllFiles, pods, raft, set }: SnapshotWithLeader,
  evidence: Evidence,
  settleMs: number,
): LostDiskPlan {
  const memberOf = (name: string): RaftMember | undefined => raft.members.find(({ nodeId }) => nodeId === name)
  const isVoter = (name: string): boolean => memberOf(name)?.role === 'voter'
  const lost = pods.filter(
    ({ lostDisk, name, ordinal }) =>
      lostDisk !== undefined &&
      isWanted(set, ordinal) &&
      memberOf(name)?.active !== true &&
      evidence.see('lost', lostDisk.claimUid, settleMs),
  )
  // A learner has no vote, and keeps the next node from joining.
  const learner = lost.find(({ name }) => memberOf(name)?.role === 'learner')
  // Otherwise, finish a replacement that has begun.
  const pod = learner ?? lost.find(({ name }) => !isVoter(name)) ?? lost[0]
  if (pod?.lostDisk === undefined || !raft.isSettled) return {}
  const refuse = (guard: 'quorum' | 'files', why: string): LostDiskPlan => ({
    refusal: { guard, reason: `the disk of ${pod.name} is not replaced until ${why}` },
  })
  if (marginOf(votersOf(raft)) < 0) return refuse('quorum', 'the other nodes have a quorum')
  const joining = wantedNames(set).find((name) => !isVoter(name) && !lost.some((one) => one.name === name))
  const member = memberOf(pod.name)
  if (joining !== undefined && learner === undefined) return refuse('quorum', `${joining} votes`)
  if (hasAllFiles !== true) return refuse('files', 'the other nodes confirm that they have all files')
  if (member !== undefined) return { member }
  const { claimUid, machine } = pod.lostDisk
  return {
    repair: { pod, claimUid, reason: `${pod.name} gets a new disk, because the machine ${machine} was deleted` },
  }
}

/**
 * A rollout waits for a node that is down, although the change may be its cure. So that node gets the change first. The StatefulSet also
 * overlooks a pod whose claim was deleted while it waited for a machine.
 */
export function podToRecreate(
  { pods, raft, set }: SnapshotWithLeader,
  evidence: Evidence,
  settleMs: number,
): PodRepair | undefined {
  const isWorking = ({ name }: PodView): boolean =>
    raft.members.some(({ active, nodeId, snapshotBytes }) => nodeId === name && (active || snapshotBytes !== undefined))
  const down = pods.filter(
    (pod) =>
      isWanted(set, pod.ordinal) &&
      !pod.isReady &&
      !pod.isTerminating &&
      pod.trouble !== 'unreachable' &&
      !isWorking(pod),
  )
  // A change that has stopped one node must not reach another.
  const mayUpdate =
    set.updatesAnyPod === true &&
    !down.some(({ machine, revision }) => machine !== undefined && revision === set.revision)
  const stuck = down.filter(
    ({ name, revision, trouble, uid }) =>
      (trouble === 'no_claim' || (mayUpdate && revision !== set.revision)) &&
      evidence.see('stuck', uid ?? name, settleMs),
  )
  const pod = stuck.find(({ isStarting }) => !isStarting)
  const why = pod?.trouble === 'no_claim' ? 'needs a new claim' : 'is down, so it gets the new values first'
  return pod && { pod, reason: `${pod.name} ${why}` }
}
