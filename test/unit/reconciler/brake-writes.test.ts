// How the reconciler writes the brake of a rollout into the StatefulSet, and reports it. The servers respond over HTTP.
import type { V1StatefulSet } from '../../../src/reconciler/kubernetes.ts'
import { ReconciledRelease } from './reconciled-release.ts'
import type { Instance } from './reconciled-release.ts'

const PATCH = 'patch statefulsets/insi'
const NO_IMAGE = {
  phase: 'Pending',
  containerStatuses: [{ name: 'insi', state: { waiting: { reason: 'ErrImagePull', message: 'not found' } } }],
}

let release: ReconciledRelease
let instance: Instance

const stored = () => release.kube.objects.get('statefulsets/insi') as unknown as Required<V1StatefulSet>
const rolling = () => stored().spec.updateStrategy?.rollingUpdate ?? {}
const written = () => ({
  partition: rolling().partition,
  annotations: Object.keys(stored().metadata.annotations ?? {}),
  managers: stored().metadata.managedFields?.map(({ manager }) => manager),
})
const BRAKED = { partition: 2, annotations: ['insi.io/brake'], managers: ['helm'] }
const RELEASED = { partition: 0, annotations: [], managers: ['helm'] }

beforeEach(async () => {
  release = await ReconciledRelease.start()
  instance = release.begin()
  release.world.crash(2)
  const pods = release.kube.pods().map((pod, at) => ({
    ...pod,
    metadata: { ...pod.metadata, labels: { 'controller-revision-hash': at === 2 ? 'new' : 'old' } },
    ...(at === 2 && { status: NO_IMAGE }),
  }))
  release.kube.pods = () => pods
  stored().metadata.managedFields = [{ manager: 'helm' }]
  stored().spec.updateStrategy = { rollingUpdate: { partition: 0 } }
  stored().status = { replicas: 3, currentRevision: 'old', updateRevision: 'new' }
})
afterEach(async () => {
  instance.close()
  await release.stop()
})

test('the brake is written once, is reported, and ends with a rollback', async () => {
  await instance.reconciler.pass()
  expect(written()).toEqual(BRAKED)
  expect(release.kube.data('insi-status')).toMatchObject({
    RolloutStopped: 'True',
    Degraded: 'True',
    reason: expect.stringMatching(/The rollout has stopped, because insi-2 could not pull its image.*image\.tag/),
  })
  release.kube.writes.length = 0
  await instance.reconciler.pass()
  expect(release.kube.writes).not.toContain(PATCH)
  stored().status.updateRevision = 'old'
  await instance.reconciler.pass()
  expect([written(), release.kube.data('insi-status')['RolloutStopped']]).toEqual([RELEASED, 'False'])
  expect(release.kube.events.map(({ reason }) => reason)).toEqual(['RolloutStopped', 'RolloutContinued'])
})

test.each([1, 2])('if the StatefulSet changes before patch %i, the next pass finishes', async (conflictAt) => {
  let patchCount = 0
  release.kube.gate = (request, isDone) => {
    if (request === PATCH && !isDone && ++patchCount === conflictAt) stored().metadata.resourceVersion = 'other'
    return true
  }
  await instance.reconciler.pass()
  expect(written()).not.toEqual(BRAKED)
  expect(release.kube.data('insi-status')['RolloutStopped']).toBe(conflictAt === 1 ? 'False' : 'True')
  await instance.reconciler.pass()
  expect(written()).toEqual(BRAKED)
})

test('without the permission, the status claims no brake, and names what is missing', async () => {
  release.kube.denied.add(PATCH)
  await instance.reconciler.pass()
  expect(release.kube.data('insi-status')).toMatchObject({
    RolloutStopped: 'False',
    RBACDenied: 'True',
    'conditions.json': expect.stringContaining(PATCH),
  })
})

test('a partition that someone resets is raised again', async () => {
  await instance.reconciler.pass()
  rolling().partition = 0
  await instance.reconciler.pass()
  await instance.reconciler.pass()
  expect(written()).toEqual(BRAKED)
})

test("a user's own partition replaces the brake, and is kept", async () => {
  await instance.reconciler.pass()
  rolling().partition = 1
  await instance.reconciler.pass()
  expect(written()).toEqual({ ...RELEASED, partition: 1 })
})

test('the status names a partition whose annotation was removed', async () => {
  await instance.reconciler.pass()
  stored().metadata.annotations = {}
  await instance.reconciler.pass()
  expect(release.kube.data('insi-status')['reason']).toMatch(/The partition 2 .*patch statefulset insi.*"partition":0/)
})

test('the revisions do not count until Kubernetes has seen the last change', async () => {
  stored().metadata.generation = 2
  stored().status.observedGeneration = 1
  await instance.reconciler.pass()
  expect(written()).toEqual(RELEASED)
})
