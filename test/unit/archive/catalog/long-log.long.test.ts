// What writers read of an old archive before they store something.
import { listLog, periodsOf } from '../../../../src/archive/catalog/log-catalog.ts'
import type { LogObject } from '../../../../src/archive/catalog/log-catalog.ts'
import { outlineLog, tailOfLog } from '../../../../src/archive/catalog/long-log.ts'
import { storeLastWrites } from '../../../../src/archive/writing/last-writes.ts'
import { LocationWatch } from '../../../../src/archive/writing/location-watch.ts'
import { LocationWriter } from '../../../../src/archive/writing/location-writer.ts'
import { findLogEnd } from '../../../../src/archive/writing/log-archiver.ts'
import { WriterLease } from '../../../../src/archive/writing/writer-lease.ts'
import { systemClock as clock } from '../../../../src/base/clock.ts'
import { Storage } from '../../../sim/restores/storage.ts'
import { SeededRandom } from '../../../support/seeded-random.ts'

const cluster = 'aaaaaaaa'
const settings = { restore: null, restoreCluster: null }

test.each([1, 40, 50_000])('with %d entries in a segment, no writer lists the log before it writes', async (size) => {
  const storage = new Storage()
  storage.batchSize = 50
  const archive = storage.archive('', async () => {})
  const deps = { archive, clock, cluster, owner: 'insi/insi', origins: async () => [] }
  await new LocationWriter(deps).admit(settings)
  // The indexes get another digit just before the end.
  const end = 2_505 * size + (size === 1 ? 7_500 : 0)
  for (let at = 0; at < 2_500; at++)
    storage.put(`log/${cluster}-${end - (at + 1) * size}-${end - at * size}-${9_999 - at}.log`, '')
  await new LocationWriter(deps).noteStored({ through: end - Math.floor(11.5 * size), timeMs: 1 })
  storage.listedCount = 0

  await new LocationWatch(deps, settings).look()
  expect(await new WriterLease(deps, () => {}).renew(settings)).toBe(true)
  expect(await findLogEnd(archive, cluster)).toMatchObject({ end: { through: end } })
  const stored: unknown[] = []
  await storeLastWrites({
    ...deps,
    settings,
    expectsArchiver: true,
    archivedThrough: null,
    isHandedOver: false,
    voter: undefined,
    log: {
      through: end + 1,
      timeMs: 10_000,
      page: async (after) => ({ after, through: end + 1, files: [] }),
      copyFiles: async () => true,
      storeSegment: async ({ after }) => void stored.push(after, storage.listedCount < 600),
      storeBase: async () => void stored.push('base'),
    },
  })
  // It then finds that no base backup leads to the segments.
  expect(stored).toEqual([end, true, 'base'])
})

const periodsIn = (objects: readonly LogObject[]) =>
  periodsOf(objects, cluster).map(({ bases, end }) => [bases, end.through, end.timeMs])

test('an outline has the periods of the log, with any gaps and overlaps', async () => {
  for (let seed = 1; seed <= 300; seed++) {
    const random = new SeededRandom(seed)
    const storage = new Storage()
    storage.batchSize = 3
    for (let count = 0; count < 100; count++) {
      const [after, size] = [random.int(120), random.int(5)]
      storage.put(
        `${cluster}-${after}-${after + size}-${10 * (after + size) + random.int(9)}.${size === 0 && count % 2 ? 'base' : 'log'}`,
        '',
      )
    }
    const folder = storage.archive('', async () => {})
    expect(periodsIn((await outlineLog(folder)).objects)).toEqual(periodsIn(await listLog(folder)))
  }
})

test.each([
  ['two hours before', -1_440],
  ['a day after', 17_280],
])('the end of a log is found from a checkpoint %s it', async (_, segmentCount) => {
  for (const size of [3, 97, 100, 260]) {
    const storage = new Storage()
    storage.batchSize = 250
    const end = 115_100_000_000_000 + 20_000 * size
    for (let at = 0; at < 20_000; at++) storage.put(`${cluster}-${end - (at + 1) * size}-${end - at * size}-1.log`, '')
    const tail = await tailOfLog(
      storage.archive('', async () => {}),
      cluster,
      end + segmentCount * size,
    )
    expect([size, tail.at(-1)?.through]).toEqual([size, end])
  }
})
