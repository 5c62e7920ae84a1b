// The reconciler tells a deleted namespace from pods that only restart together.
import { ReconciledRelease } from './reconciled-release.ts'

let release: ReconciledRelease
let instance: ReturnType<ReconciledRelease['begin']>
beforeEach(async () => {
  release = await ReconciledRelease.start()
  instance = release.begin()
  const pods = release.kube.pods()
  for (const { metadata } of pods) Object.assign(metadata, { deletionTimestamp: '2026-01-01T00:00:00Z' })
  release.kube.pods = () => pods
})
afterEach(async () => {
  instance.close()
  await release.stop()
})

async function expectToOutlastNodes(): Promise<void> {
  const lists = [release.kube.pods(), []]
  release.kube.pods = () => lists.shift() ?? []
  await instance.reconciler.outlastNodes()
  expect(lists).toEqual([])
}

test('the reconciler does not stay if only one node stops', async () => {
  for (const { metadata } of release.kube.pods().slice(1)) Object.assign(metadata, { deletionTimestamp: undefined })
  await expect(instance.reconciler.outlastNodes()).resolves.toBeUndefined()
})

test('in a deleted namespace, nodes stop at once, and the reconciler stays until they are gone', async () => {
  release.kube.isTerminating = true
  expect(await instance.reconciler.verdict('insi-0')).toMatchObject({ verdict: 'asleep', mayWait: false })
  await expectToOutlastNodes()
})

test.each([false, true])('pods that restart together keep their quorum (Events denied: %s)', async (isDenied) => {
  if (isDenied) release.kube.denied.add('create events')
  expect(await instance.reconciler.verdict('insi-0')).toMatchObject({ verdict: 'wanted' })
  await expectToOutlastNodes()
  expect(release.kube.writes).toEqual([])
})
