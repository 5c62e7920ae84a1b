// The status names nodes that are killed for their memory, and a higher limit cures them.
import { requireCluster } from './support/cluster-tools.ts'
import { reported } from './support/git-release.ts'
import { BALLAST, Release } from './support/release.ts'

requireCluster()

const release = new Release()

beforeAll(() => release.createNamespace())
afterAll(() => release.remove())

test('all nodes of a first install run out of memory', async () => {
  await release.beginInstall(...BALLAST, 'resources.limits.memory=224Mi')
  const status = await reported(
    release,
    'reason',
    /insi-0 ran out of memory.*224Mi. Raise resources.limits.memory. The same goes for insi-1, insi-2/,
  )
  expect(status).toMatchObject({ Available: 'False', Degraded: 'True' })
  expect(JSON.stringify(status)).not.toMatch(/replace-disk|scale up/)
  await release.upgrade(...BALLAST, 'resources.limits.memory=1Gi')
  await release.settled(3)
  await reported(release, 'Degraded', /False/)
})
