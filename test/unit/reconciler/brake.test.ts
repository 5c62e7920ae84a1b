// The edges of the rules that set and release the brake of a rollout.
import { COPYING_CACHE } from '../../../src/contract/cluster-view.ts'
import { brakeTextOf } from '../../../src/reconciler/brake.ts'
import { Evidence } from '../../../src/reconciler/evidence.ts'
import { plan } from '../../../src/reconciler/plan.ts'
import type { Brake, PodView, RaftMember, RolloutFailure, SetView } from '../../../src/reconciler/snapshot.ts'
import { member, pod, set } from './samples.ts'

type Pod = Partial<PodView> | null

const OLD = { revision: 'old', hasStarted: true, machine: 'm' }
const NEW = { ...OLD, revision: 'new' }
const STARTED = { ...NEW, isReady: false }
const STARTING = { ...STARTED, hasStarted: false, isStarting: true }
const WAITING = { ...STARTED, hasStarted: false, isRunning: false }
const NO_IMAGE = { ...WAITING, trouble: 'no_image', obstacle: 'not found' } as const
const CRASH = { cause: 'other', exitCode: 1, atMs: 0 } as const

interface Scene {
  readonly set?: Partial<SetView>
  /** How long the pods have been like this. */
  readonly seconds?: number
  readonly hasLeader?: boolean
  /** Both are about the last pod. */
  readonly cache?: string
  readonly member?: Partial<RaftMember>
}

/** Null stands for a pod that is missing. */
function planFor(pods: readonly Pod[], scene: Scene = {}) {
  const { cache, hasLeader = true, seconds = 0 } = scene
  const first = scene.set?.firstOrdinal ?? 0
  const members = pods.map((one, at) =>
    member(first + at, { active: one?.isReady !== false, ...(at === pods.length - 1 && scene.member) }),
  )
  const problems = cache === undefined ? [] : [{ nodeId: `insi-${pods.length - 1}`, text: cache, cure: '' }]
  const planAt = (atMs: number, evidence: Evidence) => {
    const snapshot = {
      takenAtMs: atMs,
      wallTimeMs: atMs,
      set: set(pods.length, { revision: 'new', isRolling: true, partition: 0, ...scene.set }),
      pods: pods.flatMap((one, at) => (one === null ? [] : pod(first + at, one))),
      raft: hasLeader ? { clusterId: 'c', leader: 'insi-0', isSettled: true, members } : null,
      markedClusterId: 'c',
    }
    return plan(snapshot, evidence, { settleMs: 30_000, inviteMs: 5_000 }, problems)
  }
  return planAt(seconds * 1_000, planAt(0, Evidence.none).evidence)
}

test.each<[string, RolloutFailure, number, Pod, Scene?]>([
  ['a failed pull', 'image', 0, NO_IMAGE],
  ['a crash', 'crash', 0, { ...STARTING, crash: CRASH }],
  ['a crash of a pod that is ready again', 'crash', 0, { ...NEW, crash: CRASH }],
  ['too little memory', 'memory', 0, { ...WAITING, crash: { ...CRASH, cause: 'memory' } }],
  ['a cache that does not fit', 'cache', 10, STARTED, { cache: 'the cache does not fit' }],
  ['a pod that is not created', 'missing', 30, null],
  ['a missing Secret', 'start', 30, { ...WAITING, obstacle: 'secret not found' }],
  ['a pod that is too large', 'machine', 30, { ...WAITING, machine: undefined, trouble: 'no_room', obstacle: 'full' }],
  ['a silent scheduler', 'machine', 120, { ...WAITING, machine: undefined }],
  ['a missing volume', 'machine', 120, { ...WAITING, trouble: 'no_volume', obstacle: 'it waits' }],
  ['a dead machine', 'machine', 120, { ...STARTED, trouble: 'unreachable' }],
  ['a pull that hangs', 'start', 120, { ...WAITING, trouble: 'pulling' }],
  ['a hang before the start', 'start', 120, STARTING],
  ['a hang after the start', 'unready', 120, STARTED],
])('%s sets the brake for "%s" after %i s', (_, failure, seconds, last, scene = {}) => {
  const brakeAfter = (passed: number) => planFor([OLD, OLD, last], { ...scene, seconds: passed }).brake
  expect(brakeAfter(seconds)).toEqual({ revision: 'new', partition: 2, pod: 'insi-2', failure })
  expect(brakeAfter(Math.max(0, seconds - 1)) === undefined).toBe(seconds > 0)
})

test.each<[string, Pod[], Scene?]>([
  ['the node copies the cache', [OLD, OLD, STARTED], { cache: COPYING_CACHE }],
  ['the node gets a snapshot', [OLD, OLD, STARTED], { member: { snapshotBytes: 1 } }],
  ['the failing pod is outdated', [OLD, { ...NO_IMAGE, revision: 'old' }, NEW]],
  ['the failing pod is being replaced', [OLD, OLD, { ...NO_IMAGE, isTerminating: true }]],
  ['no pod is outdated', [NO_IMAGE, NEW, NEW]],
  ['there is no leader', [OLD, OLD, NO_IMAGE], { hasLeader: false }],
  ['a rollback has made the revisions equal', [OLD, OLD, NO_IMAGE], { set: { isRolling: false } }],
  ['the status is behind', [OLD, OLD, NO_IMAGE], { set: { isStatusBehind: true } }],
  ['the reconciler is paused', [OLD, OLD, NO_IMAGE], { set: { isPaused: true } }],
  ['the user has set a partition', [OLD, OLD, NO_IMAGE], { set: { partition: 1 } }],
  ['the user has set OnDelete', [OLD, OLD, NO_IMAGE], { set: { partition: undefined } }],
])('no brake is set if %s', (_, pods, scene = {}) => {
  expect(planFor(pods, { ...scene, seconds: 3_600 }).brake).toBeUndefined()
})

test.each<[number, Pod[], Scene?]>([
  [1, [OLD, NO_IMAGE, NEW]],
  [3, [NO_IMAGE, OLD, OLD]],
  [3, [OLD, NO_IMAGE, { ...OLD, isTerminating: true }]],
  [2, [NO_IMAGE, OLD, NEW]],
  [4, [OLD, OLD, OLD, null, NO_IMAGE]],
  [2, [OLD, OLD, NO_IMAGE], { set: { firstOrdinal: 5 } }],
])('the partition is just above the highest pod that is outdated or missing: %i', (partition, pods, scene = {}) => {
  expect(planFor(pods, scene).brake?.partition).toBe(partition)
})

test('a pod that is down does not get the new values while the brake is being set', () => {
  const noRoom = { ...WAITING, machine: undefined, trouble: 'no_room', obstacle: 'full' } as const
  const planned = planFor([OLD, OLD, OLD, { ...OLD, isReady: false }, noRoom], { seconds: 30 })
  expect([planned.brake?.partition, planned.repair]).toEqual([4, undefined])
})

function brakeAfter(failure: RolloutFailure, pods: readonly Pod[], scene: Scene = {}): Brake | undefined {
  const brake = { revision: 'new', partition: 1, pod: 'insi-1', failure }
  return planFor(pods, { ...scene, set: { brake, partition: 1, ...scene.set } }).brake
}

test.each<[string, RolloutFailure, Pod[], Scene?]>([
  [
    'the values have changed, even without a leader',
    'crash',
    [OLD, NO_IMAGE, NEW],
    { set: { revision: 'next' }, hasLeader: false },
  ],
  ['the user has set another partition', 'image', [OLD, NO_IMAGE, NEW], { set: { partition: 2 } }],
  ['the pod has pulled its image and started', 'image', [OLD, STARTED, NEW]],
  ['the pod was created and has started', 'missing', [OLD, STARTED, NEW]],
  ['the pod has finished a slow start', 'start', [OLD, STARTED, NEW]],
  ['the pod has found a machine and started', 'machine', [OLD, STARTED, NEW]],
  ['the pod works, and an outdated one is down', 'unready', [{ ...OLD, isReady: false, hasStarted: false }, NEW, NEW]],
  ['the crash was ten minutes ago', 'crash', [OLD, { ...NEW, crash: CRASH }, NEW], { seconds: 600 }],
])('the brake is released if %s', (_, failure, pods, scene = {}) => {
  expect(brakeAfter(failure, pods, scene)).toBeUndefined()
})

test.each<[string, RolloutFailure, Pod[], Scene?]>([
  ['the leader is lost', 'image', [OLD, NEW, NEW], { hasLeader: false }],
  ['the status is behind', 'image', [OLD, NEW, NEW], { set: { isStatusBehind: true } }],
  ['the reconciler is paused', 'image', [OLD, NEW, NEW], { set: { isPaused: true } }],
  ['the pod is missing', 'machine', [OLD, null, NEW]],
  ['the pod is terminating', 'machine', [OLD, { ...NEW, isTerminating: true }, NEW]],
  ['the pod is starting', 'machine', [OLD, STARTING, NEW]],
  ['a higher pod is missing', 'image', [OLD, NEW, null]],
  ['a lower pod with the new values is starting', 'image', [STARTING, NEW, NEW]],
  ['another pod fails', 'image', [OLD, NEW, NO_IMAGE]],
  ['the pod is ready between two crashes', 'crash', [OLD, { ...NEW, crash: CRASH }, NEW], { seconds: 599 }],
  ...(['crash', 'memory', 'cache', 'unready'] as const).map((failure): [string, RolloutFailure, Pod[]] => [
    `the pod has only started after "${failure}"`,
    failure,
    [OLD, STARTED, NEW],
  ]),
])('the brake stays as it is if %s', (_, failure, pods, scene = {}) => {
  expect(brakeAfter(failure, pods, scene)).toEqual({ revision: 'new', partition: 1, pod: 'insi-1', failure })
})

test.each<[RolloutFailure, number, Pod, string]>([
  ['missing', 1, null, 'by itself when insi-1 works'],
  ['missing', 2, null, 'rollout restart'],
  ['image', 2, NO_IMAGE, 'by itself when insi-1 works'],
  ['image', 2, OLD, 'rollout restart'],
  ['crash', 1, NEW, 'by itself when insi-1 has run for ten minutes'],
])('after "%s" with the partition %i, the status says what continues the rollout', (failure, partition, one, text) => {
  const snapshot = { takenAtMs: 0, set: set(3), pods: one ? [pod(1, one)] : [], raft: null, markedClusterId: 'c' }
  expect(brakeTextOf(snapshot, set(3), { revision: 'new', partition, pod: 'insi-1', failure })).toContain(text)
})

test('the brake records a failure that needs more proof, and keeps its partition', () => {
  const pods = [NEW, NO_IMAGE, { ...STARTING, crash: CRASH }]
  expect(brakeAfter('image', pods)).toEqual({ revision: 'new', partition: 1, pod: 'insi-2', failure: 'crash' })
})
