// Upgrades a cluster from the previous release to this one and rolls it back, under load and on a real Kubernetes cluster. Checks that no
// write is lost, and limits the number of leader changes and the time without writes.
import { eventually } from '../support/eventually.ts'
import { IMAGE, previousImage, requireCluster } from './support/cluster-tools.ts'
import { Release, imageValues, pods } from './support/release.ts'
import { story } from '../support/story.ts'

const step = story()

requireCluster()

const PREVIOUS_IMAGE = previousImage()
const TARGET = { leaderMoves: 2, longestGapMs: 1_000 }
const LARGE_KEYS = 5_000
const LONG_VALUE_BYTES = 2_000_000
const release = new Release()

beforeAll(() => release.createPrevious())
afterAll(() => release.remove())

const imageOf = (pod: string): Promise<string> => release.field(`pod/${pod}`, '.spec.containers[0].image')
const isReady = async (pod: string): Promise<boolean> =>
  (await release.field(`pod/${pod}`, '.status.containerStatuses[0].ready')) === 'true'

async function expectImage(image: string): Promise<void> {
  expect(await Promise.all(pods(3).map(imageOf))).toEqual([image, image, image])
}

async function upgrade(scenario: string): Promise<void> {
  await release.underLoad(scenario, { through: pods(3), target: TARGET }, async () => {
    expect(await release.upgrade(...imageValues(IMAGE))).toContain('can be rolled back')
    await release.rolledOut()
  })
  await expectImage(IMAGE)
}

/** Does not retry, which would hide a command that only works some time after the upgrade. */
async function redis(pod: string, ...words: (string | number)[]): Promise<unknown> {
  await release.reachable([pod])
  return (await release.callOnce(pod, '/', words)).json()
}

/** Counts up more keys than fit into one entry of the log, and returns the count. */
const countAll = (pod: string): Promise<unknown> =>
  redis(pod, 'EVAL', `for i = 2, ${LARGE_KEYS} do redis.call("INCR", "n" .. i) end return redis.call("INCR", "n1")`, 0)

step('an upgrade that is rolled back halfway loses nothing, because different versions work together', async () => {
  await release.underLoad('upgrade, rolled back halfway', { through: pods(3), target: TARGET }, async () => {
    await release.beginUpgrade(...imageValues(IMAGE))
    await eventually(
      'the last pod runs the new image',
      async () => ((await imageOf('insi-2')) === IMAGE && (await isReady('insi-2'))) || undefined,
    )
    expect(await imageOf('insi-0')).toBe(PREVIOUS_IMAGE)
    await release.rollBack()
    await release.rolledOut()
  })
  await expectImage(PREVIOUS_IMAGE)
})

step('an upgrade from the previous release changes the leader at most twice', () => upgrade('rolling upgrade'))

step(
  'without any option, large commands work at once, and the upgrade can still be rolled back within the same limits',
  async () => {
    expect(await countAll('insi-0')).toEqual({ result: 1 })
    expect(
      await redis('insi-1', 'EVAL', `return redis.call("SET", "long", string.rep("x", ${LONG_VALUE_BYTES}))`, 0),
    ).toEqual({ result: 'OK' })
    // The features of the previous release are not held back.
    expect(await redis('insi-2', 'HSETEX', 'hash', 'EX', 1000, 'FIELDS', 1, 'a', 1)).toEqual({ result: 1 })
    expect(await release.insic('insi-0', '--root', 'cluster', 'status')).toMatch(
      /Formats: a rollback to \S+ is possible until/,
    )
    await release.underLoad('rollback of a completed upgrade', { through: pods(3), target: TARGET }, async () => {
      await release.rollBack()
      await release.rolledOut()
    })
    await expectImage(PREVIOUS_IMAGE)
    for (const [at, pod] of pods(3).entries()) {
      expect(await countAll(pod)).toEqual({ result: at + 2 })
      expect(await redis(pod, 'HGET', 'hash', 'a')).toEqual({ result: '1' })
      expect(await redis(pod, 'STRLEN', 'long')).toEqual({ result: LONG_VALUE_BYTES })
      expect(await release.field(`pod/${pod}`, '.status.containerStatuses[0].restartCount')).toBe('0')
    }
  },
)

step('after that, the cluster can be upgraded again within the same limits', () => upgrade('second upgrade'))
