// Keeps new values that have failed on one pod from reaching the others. Kubernetes deletes outdated pods that are not ready, and only the
// partition of the StatefulSet prevents that, or brings a deleted pod back with its old values. Tools call a rollout complete once the pods
// from the partition up are ready, so it is 0 at all other times. Has no side effects.
import type { Evidence } from './evidence.ts'
import { READY_MS, kubectl, podFactsOf } from './machines/pod-cases.ts'
import type { CacheProblem, PodFacts } from './machines/pod-cases.ts'
import { START_STEP_MS, wantedNames } from './snapshot.ts'
import type { Brake, PodView, RolloutFailure, SetView, Snapshot } from './snapshot.ts'

/** Outlasts what the nodes have said about the cache of an earlier pod. */
const CACHE_MS = 10_000

/** How far a pod has to get with the new values to make up for a failure. */
const PROOFS = { none: 0, started: 1, ready: 2 }

const FAILURES: Readonly<Record<RolloutFailure, { readonly text: string; readonly proof: number }>> = {
  // This need not be caused by the values, and the cure can be a new pod with the old ones.
  machine: { text: 'has found no machine, or cannot use its machine or its volumes', proof: PROOFS.none },
  // Releasing the brake before the pod is ready keeps the tools waiting for the other pods.
  missing: { text: 'was not created', proof: PROOFS.started },
  image: { text: 'could not pull its image', proof: PROOFS.started },
  start: { text: 'has not started in time', proof: PROOFS.started },
  crash: { text: 'has crashed', proof: PROOFS.ready },
  memory: { text: 'ran out of memory', proof: PROOFS.ready },
  cache: { text: 'has too little memory for the cache', proof: PROOFS.ready },
  unready: { text: 'has not become ready in time', proof: PROOFS.ready },
}

/** The brake that the StatefulSet should have. */
export function planBrake(
  snapshot: Snapshot & { readonly set: SetView },
  evidence: Evidence,
  cacheProblems: readonly CacheProblem[],
): Brake | undefined {
  const { pods, raft, set } = snapshot
  const { brake, partition, revision } = set
  if (set.isStatusBehind || revision === undefined) return brake
  // A rollback has removed the partition, or a user has chosen another one.
  const isOurs = partition === (brake?.partition ?? 0)
  if (!isOurs || (brake !== undefined && brake.revision !== revision)) return undefined
  // Without a leader, no pod is ready, and the new values may be the cure.
  if (raft === null) return brake
  const names = set.isRolling ? wantedNames(set) : []
  const podOf = (name: string): PodView | undefined => pods.find((pod) => pod.name === name)
  const failed = names.flatMap((name) => {
    const cache = cacheProblems.find(({ nodeId }) => nodeId === name)
    const failure = failureOf(podFactsOf(snapshot, set, name, cache), evidence)
    return failure === undefined ? [] : { pod: name, failure }
  })
  const [worst] = failed.toSorted((a, b) => proofOf(b) - proofOf(a))
  if (brake === undefined) {
    const isSpared = (name: string): boolean =>
      podOf(name)?.revision !== revision && !failed.some(({ pod }) => pod === name)
    const above = names.findLastIndex(isSpared) + 1
    return worst !== undefined && above > 0 ? { revision, partition: above, ...worst } : undefined
  }
  if (worst !== undefined) return proofOf(worst) > proofOf(brake) ? { ...brake, ...worst } : brake
  // A pod that was just deleted does not fail yet, and neither does one whose timer has started over. So the release needs progress.
  const progressOf = (name: string): number => {
    const pod = podOf(name)
    if (pod?.revision !== revision || pod.isTerminating || !pod.hasStarted) return PROOFS.none
    return pod.isReady ? PROOFS.ready : PROOFS.started
  }
  const updated = names.filter((name, at) => at >= brake.partition || podOf(name)?.revision === revision)
  const haveStarted = updated.every((name) => progressOf(name) >= PROOFS.started)
  return haveStarted && progressOf(brake.pod) >= proofOf(brake) ? undefined : brake
}

const proofOf = ({ failure }: Pick<Brake, 'failure'>): number => FAILURES[failure].proof

/** Undefined unless the pod fails with the new values. */
function failureOf(pod: PodFacts, evidence: Evidence): RolloutFailure | undefined {
  const lasts = (state: string, durationMs: number): boolean =>
    evidence.see('failing', `${pod.uid ?? pod.name} ${state}`, durationMs)
  if (!pod.exists) return lasts('missing', START_STEP_MS) ? 'missing' : undefined
  if (pod.revision !== pod.set.revision || pod.isTerminating) return undefined
  // A node that keeps crashing can be ready in between.
  if (pod.recentCrash !== undefined) return pod.recentCrash === 'memory' ? 'memory' : 'crash'
  if (pod.isReady) return undefined
  if (pod.trouble === 'no_image') return 'image'
  if (pod.cacheState === 'blocked') return lasts('cache', CACHE_MS) ? 'cache' : undefined
  if (pod.hasStarted && pod.trouble === undefined) {
    const isProgressing = pod.cacheState === 'copying' || pod.isJoining
    return !isProgressing && lasts('started', READY_MS) ? 'unready' : undefined
  }
  // Every start waits for its volumes. A slow pull and a long check of the data look like a hang, but their brake ends with the start.
  const isObstructed = pod.hasObstacle && pod.trouble !== 'no_volume' && lasts('obstacle', START_STEP_MS)
  if (!lasts('starting', READY_MS) && !isObstructed) return undefined
  return pod.machine !== undefined && (pod.trouble ?? 'pulling') === 'pulling' ? 'start' : 'machine'
}

/** Why the rollout has stopped, and what continues it. */
export function brakeTextOf({ pods }: Snapshot, set: SetView, { failure, partition, pod, revision }: Brake): string {
  // A new pod below the partition gets the old values.
  const mayRecover =
    wantedNames(set).slice(partition).includes(pod) || pods.some((one) => one.name === pod && one.revision === revision)
  const recovery = failure === 'crash' || failure === 'memory' ? 'has run for ten minutes' : 'works'
  const otherwise = mayRecover
    ? `It also continues by itself when ${pod} ${recovery}`
    : `To try the same values again, run ${kubectl(set, `rollout restart statefulset/${set.name}`)}`
  return `The rollout has stopped, because ${pod} ${FAILURES[failure].text}. Outdated pods keep their old values until you correct the new ones, or roll back. ${otherwise}`
}

/** Null unless a partition without a brake holds pods back. A user may have set it, or removed the annotation. */
export function otherPartitionOf(set: SetView): string | null {
  const { brake, isRolling, name, partition = 0 } = set
  if (!isRolling || partition === 0 || partition === brake?.partition) return null
  const patch = '{"spec":{"updateStrategy":{"rollingUpdate":{"partition":0}}}}'
  return `The partition ${partition} of the StatefulSet keeps pods from getting the new values. If it is not yours, run ${kubectl(set, `patch statefulset ${name} --patch '${patch}'`)}`
}
