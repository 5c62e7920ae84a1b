// What the reconciler does and says about pods that do not stop or do not start. The servers respond over HTTP.
import { ReconciledRelease } from './reconciled-release.ts'
import type { Instance } from './reconciled-release.ts'

const UNREADY = { type: 'Ready', status: 'False' }
const UNREACHABLE = [UNREADY, { type: 'ContainersReady', status: 'True' }]

let release: ReconciledRelease
let instance: Instance

beforeEach(async () => {
  release = await ReconciledRelease.start()
  instance = release.begin()
})
afterEach(async () => {
  instance.close()
  await release.stop()
})

const timeIn = (seconds: number): string => new Date(release.world.nowMs + seconds * 1_000).toISOString()

function show(name: string, status: object, metadata = {}): void {
  const pods = release.kube.pods()
  const changes = { spec: { nodeName: 'm' }, status: { phase: 'Running', ...status } }
  release.kube.pods = () =>
    pods.map((pod) =>
      pod.metadata.name === name ? { ...pod, ...changes, metadata: { ...pod.metadata, ...metadata } } : pod,
    )
}

async function reasonAfter(seconds: number): Promise<string | undefined> {
  release.world.nowMs += seconds * 1_000
  await instance.reconciler.pass()
  return release.kube.data('insi-status')['reason']
}

const DELETED = {
  down: [1],
  deleted: [1],
  conditions: UNREACHABLE,
  ageSeconds: 0,
  graceSeconds: 1_800,
  isPaused: false,
}

test.each<[string, number[], Partial<typeof DELETED>]>([
  ['its machine is dead', [120], {}],
  ['it has been stopping for ten minutes', [625], { ageSeconds: 600 }],
  ['it was not ready when its machine died', [120], { conditions: [UNREADY] }],
  ['the quorum is lost too', [120], { down: [1, 2] }],
  ['only its kubelet is cut off', [120], { down: [] }],
  ['only its kubelet is cut off, and the quorum needs it', [], { down: [2] }],
  ['the kubelets of two voters are cut off', [], { down: [], deleted: [1, 2] }],
  ['its machine and its node work', [], { down: [], conditions: [UNREADY] }],
  ['its machine works, and there is no leader', [], { down: [0, 2], conditions: [UNREADY] }],
  ['its period is short already', [], { graceSeconds: 120 }],
  ['the reconciler is paused', [], { isPaused: true }],
])('if a pod is deleted and %s, its new grace period is %j', async (_, periods, changes) => {
  const { ageSeconds, conditions, deleted, down, graceSeconds, isPaused } = { ...DELETED, ...changes }
  const deletion = { deletionTimestamp: timeIn(graceSeconds - ageSeconds), deletionGracePeriodSeconds: graceSeconds }
  for (const ordinal of down) release.world.crash(ordinal)
  for (const ordinal of deleted) show(`insi-${ordinal}`, { conditions }, deletion)
  const annotations = { 'insi.io/paused': String(isPaused) }
  Object.assign(release.kube.objects.get('statefulsets/insi')?.metadata ?? {}, { annotations })
  for (const seconds of [0, 14, 1]) await reasonAfter(seconds)
  expect(release.kube.evictions).toMatchObject(periods.map((gracePeriodSeconds) => ({ gracePeriodSeconds })))
})

test.each([
  ['a new pod', { waiting: {} }, [1], 'unavailable: insi-1', /without its volume.*replace-disk.sh/],
  [
    'a pod on a restarted machine',
    { terminated: {} },
    [1],
    'unavailable: insi-1',
    /without its volume.*replace-disk.sh/,
  ],
  ['a pod without a leader', { waiting: {} }, [1, 2], 'no leader responds', /waits for its volumes/],
])('the volumes of %s are reported after half a minute', async (_, state, down, early, late) => {
  for (const ordinal of down) release.world.crash(ordinal)
  const conditions = [{ type: 'PodReadyToStartContainers', status: 'False', lastTransitionTime: timeIn(0) }]
  show('insi-1', { conditions, containerStatuses: [{ name: 'insi', state }] })
  expect(await reasonAfter(29)).toBe(early)
  expect(await reasonAfter(1)).toMatch(late)
})
