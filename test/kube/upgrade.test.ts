// Upgrades a cluster from the previous release to this one and rolls it back, under load and on a real Kubernetes cluster. Checks that no
// write is lost, and limits the number of leader changes and the time without writes.
import { eventually } from '../support/eventually.ts'
import { IMAGE, IS_WHOLE_SUITE, previousImage, requireCluster } from './support/cluster-tools.ts'
import { Release, imageValues, pods } from './support/release.ts'

requireCluster()

const TEST_TIMEOUT_MS = 300_000
const PREVIOUS_IMAGE = previousImage()
const TARGET = { leaderMoves: 2, longestGapMs: 1_000 }
const release = new Release()

beforeAll(() => release.create(...imageValues(PREVIOUS_IMAGE)), TEST_TIMEOUT_MS)
afterAll(() => release.remove(), TEST_TIMEOUT_MS)

const imageOf = (pod: string): Promise<string> => release.field(`pod/${pod}`, '.spec.containers[0].image')
const isReady = async (pod: string): Promise<boolean> =>
  (await release.field(`pod/${pod}`, '.status.containerStatuses[0].ready')) === 'true'

async function expectImage(image: string): Promise<void> {
  expect(await Promise.all(pods(3).map(imageOf))).toEqual([image, image, image])
}

async function upgrade(scenario: string): Promise<void> {
  await release.underLoad(scenario, { through: pods(3), target: TARGET }, async () => {
    await release.upgrade(...imageValues(IMAGE))
    await release.rolledOut()
  })
  await expectImage(IMAGE)
}

if (IS_WHOLE_SUITE) {
  test(
    'an upgrade that is rolled back halfway loses nothing, because different versions work together',
    async () => {
      await release.underLoad('upgrade, rolled back halfway', { through: pods(3), target: TARGET }, async () => {
        await release.beginUpgrade(...imageValues(IMAGE))
        await eventually(
          'the last pod runs the new image',
          async () => ((await imageOf('insi-2')) === IMAGE && (await isReady('insi-2'))) || undefined,
          { timeoutMs: 60_000 },
        )
        expect(await imageOf('insi-0')).toBe(PREVIOUS_IMAGE)
        await release.rollBack()
        await release.rolledOut()
      })
      await expectImage(PREVIOUS_IMAGE)
    },
    TEST_TIMEOUT_MS,
  )
}

test(
  'an upgrade from the previous release changes the leader at most twice and stalls writes for less than a second',
  () => upgrade('rolling upgrade'),
  TEST_TIMEOUT_MS,
)

if (IS_WHOLE_SUITE) {
  test(
    'a completed upgrade can be rolled back within the same limits',
    async () => {
      await release.underLoad('rollback of a completed upgrade', { through: pods(3), target: TARGET }, async () => {
        await release.rollBack()
        await release.rolledOut()
      })
      await expectImage(PREVIOUS_IMAGE)
    },
    TEST_TIMEOUT_MS,
  )

  test(
    'after that, the cluster can be upgraded again within the same limits',
    () => upgrade('second upgrade'),
    TEST_TIMEOUT_MS,
  )
}
