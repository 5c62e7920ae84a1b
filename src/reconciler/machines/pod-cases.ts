// Says what is wrong with one pod, and what helps. Only a case with evidence about the disk offers a new one. Has no side effects.
import { COPYING_CACHE } from '../../contract/cluster-view.ts'
import { hasJustChanged } from '../snapshot.ts'
import type { PodView, SetView, Snapshot } from '../snapshot.ts'

/** Kubernetes also considers a crash loop over after this time. */
const CRASH_MS = 600_000
/** How long a running node may take to become ready before that is a problem. */
export const READY_MS = 120_000

export const kubectl = ({ namespace }: SetView, words: string): string => `\`kubectl -n ${namespace} ${words}\``
export const replaceDisk = ({ namespace, release }: SetView, name: string): string =>
  `\`k8s/replace-disk.sh --namespace ${namespace} --release ${release} ${name}\``

export interface CacheProblem {
  readonly nodeId: string
  readonly text: string
  readonly cure: string
}

export interface PodFacts extends Partial<PodView> {
  readonly name: string
  readonly set: SetView
  readonly exists: boolean
  readonly hasLeader: boolean
  readonly isFirstInstall: boolean
  /** It has changed so recently that a healthy start or stop would look the same. */
  readonly isNew: boolean
  /** It should be ready by now. */
  readonly isLate: boolean
  /** The membership explains why it is not ready. */
  readonly isJoining: boolean
  readonly hasLostDisk: boolean
  readonly hasObstacle: boolean
  readonly recentCrash: 'memory' | 'other' | undefined
  readonly cacheState: 'copying' | 'blocked' | undefined
  readonly cache: CacheProblem | undefined
}

/** A `fault` makes the status Degraded. A `note` has no advice. */
type Case =
  readonly ['fault' | 'note', Partial<PodFacts>, (facts: PodFacts) => string] | readonly ['silent', Partial<PodFacts>]

const describe = ({ name, set }: PodFacts): string => kubectl(set, `describe pod ${name}`)
const newDisk = ({ hasLeader, name, set }: PodFacts): string =>
  hasLeader ? `run ${replaceDisk(set, name)}` : 'first get the quorum back (see docs/FAILURES.md)'
const cacheAdvice = ({ cache, name }: PodFacts): string => `${name}: ${cache?.text}. ${cache?.cure.replace(/\.$/, '')}`
const applying = ({ hasLeader, isFirstInstall, isReady, name, set }: PodFacts): string =>
  hasLeader || isFirstInstall || isReady
    ? ''
    : `. A rollout needs a quorum, so after changing values, run ${kubectl(set, `delete pod ${name} --now`)}`

function storageAdvice({ isFirstInstall, set }: PodFacts): string {
  const wanted = set.storageClass === undefined ? 'a default storage class' : `the storage class "${set.storageClass}"`
  const check = `See ${kubectl(set, 'describe pvc')}`
  if (set.storageClass === '') return `${check}. Without a storage class, you have to create the volumes`
  const change =
    '. To use another class, uninstall, delete the Pending claims, and install with persistence.storageClass'
  return `${check}. The disks need ${wanted} with a working provisioner. If \`kubectl get storageclass\` does not show it, create it${isFirstInstall ? change : ''}`
}

/** The first case whose facts are all true applies. */
const CASES: readonly Case[] = [
  [
    'fault',
    { exists: false },
    ({ name, set }) =>
      `${name} was not created. Usually a LimitRange, a ResourceQuota or an admission policy rejects the pod, whose memory limit is ${set.memoryLimit ?? 'not set'}. ${kubectl(set, `events --for statefulset/${set.name}`)} has the exact reason. Change that rule, or values such as resources.limits.memory`,
  ],
  [
    'fault',
    { hasLostDisk: true },
    (pod) =>
      `The disk of ${pod.name} was on the deleted machine ${pod.lostDisk?.machine}. The reconciler gives that Node at least five minutes to come back. Only time with a quorum counts. To use a new disk now, ${newDisk(pod)}`,
  ],
  [
    'fault',
    { trouble: 'unreachable' },
    ({ machine, name }) =>
      `The machine ${machine} of ${name} is unreachable. If it is off for good, run \`kubectl delete node ${machine}\``,
  ],
  [
    'fault',
    { trouble: 'disk_elsewhere' },
    (pod) =>
      `The disk of ${pod.name} is on a machine or in a zone that is drained, deleted or full (${pod.obstacle}). Make room there, for example with \`kubectl uncordon\`. To use a new disk instead, ${newDisk(pod)}`,
  ],
  [
    'fault',
    { trouble: 'no_room' },
    (pod) => `No machine has room for ${pod.name} (${pod.obstacle}). Add one, or see ${describe(pod)}`,
  ],
  [
    'fault',
    { trouble: 'foreign_disk' },
    (pod) =>
      `The claim data-${pod.name} is left from an earlier cluster. If you do not need its data, ${pod.hasLeader ? newDisk(pod) : 'see docs/runbooks/InsiRestartLoop.md'}`,
  ],
  ['fault', { isTerminating: true, cacheState: 'blocked', isNew: false }, cacheAdvice],
  ['silent', { isTerminating: true }],
  // These two also apply while the node is ready again.
  [
    'fault',
    { recentCrash: 'memory' },
    (pod) =>
      `${pod.name} ran out of memory and was killed. Its limit is ${pod.memoryLimit ?? 'not set'}. Raise resources.limits.memory${applying(pod)}`,
  ],
  [
    'fault',
    { recentCrash: 'other' },
    (pod) =>
      `${pod.name} has crashed with exit code ${pod.crash?.exitCode}. See ${kubectl(pod.set, `logs ${pod.name} --previous`)} and docs/runbooks/InsiRestartLoop.md${applying(pod)}`,
  ],
  [
    'fault',
    { cacheState: 'blocked' },
    (pod) => `${cacheAdvice(pod)}. Its resources.limits.memory is ${pod.memoryLimit ?? 'not set'}`,
  ],
  ['silent', { isReady: true }],
  ['note', { cacheState: 'copying', isLate: false }, ({ name }) => `${name}: ${COPYING_CACHE}`],
  ['fault', { cacheState: 'copying' }, cacheAdvice],
  ['silent', { isNew: true }],
  [
    'fault',
    { trouble: 'unbound_claim' },
    (pod) => `${pod.name} has not started: a claim is not bound (${pod.obstacle}). ${storageAdvice(pod)}`,
  ],
  [
    'fault',
    { trouble: 'no_image' },
    (pod) =>
      `${pod.name} has not started: its image ${pod.image} cannot be pulled (${pod.obstacle}). Push the image, or correct image.registry, image.repository, image.tag or image.pullSecrets${applying(pod)}`,
  ],
  [
    'fault',
    { trouble: 'pulling' },
    (pod) =>
      `${pod.name} has not started: Kubernetes is still pulling its image ${pod.image}, or creating its container. See ${describe(pod)}`,
  ],
  // Many kubelets report a slow pull in the same way as a missing volume.
  [
    'fault',
    { trouble: 'no_volume' },
    (pod) =>
      `${pod.name} has not started: ${pod.obstacle}. The Events of ${pod.name} say what is missing: ${describe(pod)}. For a FailedMount of its disk, see docs/reference/KUBERNETES-MACHINES.md`,
  ],
  ['fault', { hasObstacle: true }, (pod) => `${pod.name} has not started: ${pod.obstacle}. See ${describe(pod)}`],
  // The scheduler says nothing while it waits for a new volume.
  [
    'fault',
    { machine: undefined, isRunning: false },
    (pod) =>
      `${pod.name} has no machine yet, and Kubernetes gives no reason. Its claim may not be bound. ${storageAdvice(pod)}`,
  ],
  ['note', { isStarting: true }, ({ name }) => `${name} is starting, and checks its data first`],
  [
    'fault',
    { hasLeader: true, isJoining: false, isLate: true },
    (pod) =>
      `${pod.name} is not ready, and Kubernetes does not know why. See ${describe(pod)} and ${kubectl(pod.set, `logs ${pod.name}`)}`,
  ],
]

export interface Cause {
  readonly text: string
  readonly isFault: boolean
}

export function podFactsOf(snapshot: Snapshot, set: SetView, name: string, cache: CacheProblem | undefined): PodFacts {
  const { markedClusterId, pods, raft, wallTimeMs = 0 } = snapshot
  const pod = pods.find((one) => one.name === name)
  const member = raft?.members.find(({ nodeId }) => nodeId === name)
  const { changedAtMs = -Infinity, crash, deletion } = pod ?? {}
  const cacheState = cache && (cache.text === COPYING_CACHE ? 'copying' : 'blocked')
  return {
    ...pod,
    name,
    set,
    cache,
    exists: pod !== undefined,
    hasLeader: raft !== null,
    isFirstInstall: raft === null && markedClusterId === null,
    isNew: hasJustChanged({ changedAtMs: deletion?.startedAtMs ?? changedAtMs }, wallTimeMs),
    isLate: wallTimeMs - changedAtMs >= READY_MS,
    isJoining: member?.snapshotBytes !== undefined || (member?.role === 'learner' && member.active),
    hasLostDisk: pod?.lostDisk !== undefined,
    hasObstacle: pod?.obstacle !== undefined,
    recentCrash: crash && pod?.trouble === undefined && wallTimeMs - crash.atMs < CRASH_MS ? crash.cause : undefined,
    // Until its node has started, the problem is that of an earlier pod.
    cacheState: pod?.isRunning && !pod.isStarting ? cacheState : undefined,
  }
}

/** Null if there is nothing to say. */
export function podCauseOf(facts: PodFacts): Cause | null {
  const applies = (when: Partial<PodFacts>): boolean =>
    Object.entries(when).every(([fact, value]) => facts[fact as keyof PodFacts] === value)
  const [kind, , explain] = CASES.find(([, when]) => applies(when)) ?? []
  return explain === undefined ? null : { text: explain(facts), isFault: kind === 'fault' }
}
