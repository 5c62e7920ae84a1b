// The planner's rules for pods that cannot come back or stop by themselves. Has no side effects.
import type { Evidence } from '../evidence.ts'
import { isWanted, majorityOf, marginOf, votersOf, wantedNames } from '../snapshot.ts'
import type { Brake, PodView, RaftMember, RaftView, SetView, Snapshot } from '../snapshot.ts'

/** How long a deleted Node may take to register again with its disk. */
const RETURN_MS = 300_000
/** Outlasts an election, during which no leader says that a node is needed. */
const DEAD_MS = 15_000
/** The shortest grace period that a pod is given. If its machine returns, it can still wait for another node's restart. */
const DEAD_GRACE_SECONDS = 120
/** Covers the request and a difference between clocks. */
const AHEAD_SECONDS = 10
const MS_PER_SECOND = 1_000

type SnapshotWithLeader = Snapshot & { readonly set: SetView; readonly raft: RaftView }

/** Evicts a pod, so that the StatefulSet creates it again. With `claimUid`, deletes its claim first. */
export interface PodRepair {
  readonly pod: PodView
  readonly claimUid?: string
  /** Replaces the grace period of a pod that is already deleted. */
  readonly graceSeconds?: number
  readonly event: 'DiskReplaced' | 'PodRecreated' | 'GracePeriodShortened'
  readonly reason: string
}

interface LostDiskPlan {
  /** To be removed. Committing that proves that a quorum has every write without this member. */
  readonly member?: RaftMember
  readonly repair?: PodRepair
  readonly refusal?: { readonly guard: 'quorum' | 'files'; readonly reason: string }
}

/** The next step toward replacing one disk that was deleted with its machine. `settleMs` can only make the wait longer. */
export function planLostDisk(
  { hasAllFiles, pods, raft, set }: SnapshotWithLeader,
  evidence: Evidence,
  settleMs: number,
): LostDiskPlan {
  // This records no evidence, so the time starts again when the quorum returns.
  if (marginOf(votersOf(raft)) < 0) return {}
  const memberOf = (name: string): RaftMember | undefined => raft.members.find(({ nodeId }) => nodeId === name)
  const isVoter = (name: string): boolean => memberOf(name)?.role === 'voter'
  const lost = pods.filter(
    ({ lostDisk, name, ordinal }) =>
      lostDisk !== undefined &&
      isWanted(set, ordinal) &&
      memberOf(name)?.active !== true &&
      evidence.see('lost', lostDisk.claimUid, Math.max(RETURN_MS, settleMs)),
  )
  // A learner has no vote, and keeps the next node from joining.
  const learner = lost.find(({ name }) => memberOf(name)?.role === 'learner')
  // Otherwise, finish a replacement that has begun.
  const pod = learner ?? lost.find(({ name }) => !isVoter(name)) ?? lost[0]
  if (pod?.lostDisk === undefined || !raft.isSettled) return {}
  const refuse = (guard: 'quorum' | 'files', why: string): LostDiskPlan => ({
    refusal: { guard, reason: `the disk of ${pod.name} is not replaced until ${why}` },
  })
  const joining = wantedNames(set).find((name) => !isVoter(name) && !lost.some((one) => one.name === name))
  const member = memberOf(pod.name)
  if (joining !== undefined && learner === undefined) return refuse('quorum', `${joining} votes`)
  if (hasAllFiles !== true) return refuse('files', 'the other nodes confirm that they have all files')
  if (member !== undefined) return { member }
  const { claimUid, machine } = pod.lostDisk
  return {
    repair: {
      pod,
      claimUid,
      event: 'DiskReplaced',
      reason: `${pod.name} gets a new disk, because the machine ${machine} was deleted`,
    },
  }
}

/**
 * A rollout waits for a node that is down, although the change may be its cure. So that node gets the change first. The StatefulSet also
 * overlooks a pod whose claim was deleted while it waited for a machine.
 */
export function podToRecreate(
  { pods, raft, set }: SnapshotWithLeader,
  brake: Brake | undefined,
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
    set.partition === 0 &&
    brake === undefined &&
    !down.some(({ machine, revision }) => machine !== undefined && revision === set.revision)
  const stuck = down.filter(
    ({ name, revision, trouble, uid }) =>
      (trouble === 'no_claim' || (mayUpdate && revision !== set.revision)) &&
      evidence.see('stuck', uid ?? name, settleMs),
  )
  const pod = stuck.find(({ isStarting }) => !isStarting)
  const why = pod?.trouble === 'no_claim' ? 'needs a new claim' : 'is down, so it gets the new values first'
  return pod && { pod, event: 'PodRecreated', reason: `${pod.name} ${why}` }
}

/**
 * Tools that drain a dead machine wait until the grace periods of its pods are over. A shorter period leaves the pod in place until its
 * machine confirms the stop or its Node is deleted, so no second pod gets its disk. This needs no leader, because the quorum may only
 * return after the drain.
 */
export function podToShorten(snapshot: Snapshot, evidence: Evidence): PodRepair | undefined {
  const { pods, set, wallTimeMs } = snapshot
  if (set === null || set.isPaused || wallTimeMs === undefined) return undefined
  const repairs = pods.flatMap((pod): PodRepair[] => {
    const { deletion, name, uid } = pod
    if (deletion === undefined || !waitsInVain(snapshot, pod)) return []
    // The period counts from the first deletion. Kubernetes turns one that is over into a second, and would kill a node that returns.
    const passedSeconds = Math.ceil((wallTimeMs - deletion.startedAtMs) / MS_PER_SECOND)
    const graceSeconds = Math.max(DEAD_GRACE_SECONDS, passedSeconds + AHEAD_SECONDS)
    if (graceSeconds >= deletion.graceSeconds || !evidence.see('dead', uid ?? name, DEAD_MS)) return []
    const reason = `${name} or its machine does not respond, so its grace period is now ${graceSeconds} s`
    return [{ pod, graceSeconds, event: 'GracePeriodShortened', reason }]
  })
  return repairs[0]
}

function waitsInVain({ pods, raft }: Snapshot, { isReady, name, trouble }: PodView): boolean {
  if (raft === null) return trouble === 'unreachable'
  // A pod that was not ready when its machine died does not appear as unreachable.
  if (!raft.members.some(({ active, nodeId }) => active && nodeId === name)) return !isReady
  // A machine that Kubernetes cannot reach may still run a node that the quorum needs.
  const voters = votersOf(raft)
  const staying = voters.filter(
    ({ active, nodeId }) => active && pods.some((pod) => pod.name === nodeId && !pod.isTerminating),
  )
  return trouble === 'unreachable' && staying.length >= majorityOf(voters.length)
}
