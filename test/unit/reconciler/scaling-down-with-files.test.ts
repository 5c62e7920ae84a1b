// Scaling down while the remaining nodes still lack files that only the others have.
import { ReconciledRelease } from './reconciled-release.ts'
import type { Instance } from './reconciled-release.ts'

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

/** Ends early if there is nothing left to do. */
async function run(replicas: number, steps: number): Promise<void> {
  for (let step = 0; step < steps; step++) {
    release.step(replicas)
    await instance.reconciler.pass()
    if (release.isSettled()) return
  }
}

test('a node that may have the only copy of a file stays a member until the others have copied it, and the status says why', async () => {
  await run(3, 10)
  release.copying.add('insi-0')
  await run(1, 10)
  expect(release.world.voters()).toHaveLength(3)
  const reason = 'insi-0/i0 still copies files from the other members. Wait until that has finished'
  expect(release.kube.data('insi-status')).toMatchObject({ state: 'refused', reason, Degraded: 'True' })
  expect(release.kube.events).toContainEqual({ reason: 'GuardRefused', note: reason })
  expect((await instance.reconciler.pass()).plan).toMatchObject({ state: 'refused', reason })
  release.copying.clear()
  await run(1, 20)
  expect(release.isSettled() ? 'settled' : release.world.describe()).toBe('settled')
})

test.each([
  ['is removed even if it is the last spare one, because it will stop anyway', [], 3],
  ['is not removed if it may also have the only copy of a file', ['insi-1', 'insi-2'], 5],
])('a node that is stopping while another one is down %s', async (_, copying, votersLeft) => {
  await run(5, 20)
  for (const nodeId of copying) release.copying.add(nodeId)
  for (let step = 0; step < 10; step++) {
    release.step(3)
    release.world.crash(0)
    await instance.reconciler.pass()
  }
  expect(release.world.voters()).toHaveLength(votersLeft)
})
