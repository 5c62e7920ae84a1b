// How many requests an old archive costs after a recovery, with an old mark, in a restore, and in a directory.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import type { Archive } from '../../../../src/archive/archive.ts'
import { tailOfLog } from '../../../../src/archive/catalog/long-log.ts'
import { survey } from '../../../../src/archive/catalog/survey.ts'
import { headsOf } from '../../../../src/archive/catalog/timelines.ts'
import { DirectoryArchive } from '../../../../src/archive/directory-archive.ts'
import { Bootstrap } from '../../../../src/archive/restoring/bootstrap.ts'
import type { Plan } from '../../../../src/archive/restoring/restore-plan.ts'
import { NO_EVIDENCE } from '../../../../src/archive/restoring/start-decision.ts'
import { storeLastWrites } from '../../../../src/archive/writing/last-writes.ts'
import { LocationWriter } from '../../../../src/archive/writing/location-writer.ts'
import { findLogEnd } from '../../../../src/archive/writing/log-archiver.ts'
import { systemClock as clock } from '../../../../src/base/clock.ts'
import { Storage } from '../../../sim/restores/storage.ts'

const [cluster, other] = ['aaaaaaaa', 'bbbbbbbb']
const settings = { restore: null, restoreCluster: null }
const origin = { fromClusterId: cluster, timeMs: 0, askedMs: null, began: null, chosen: null, seen: {} }
const refuse = () => Promise.reject(new Error('not expected'))

/** Listing it takes 200 requests, and asking for all names at once fails. The time of an object is its last entry. */
async function oldArchive({ first = 0, size = 40, unmarkedCount = 12 } = {}) {
  const storage = new Storage()
  storage.batchSize = 100
  const plain = storage.archive('', async () => {})
  const log = plain.folder('log')
  const requests = { count: 0 }
  async function* scan(start: string) {
    for await (const batch of log.scan(start)) {
      requests.count += 1
      yield batch
    }
  }
  const archive: Archive = {
    ...plain,
    folder: (name) => (name === 'log' ? { ...log, scan, names: refuse } : plain.folder(name)),
  }
  const deps = { archive, clock, cluster, owner: 'insi/insi', origins: async () => [] }
  await new LocationWriter(deps).admit(settings)
  const put = (after: number, through: number, kind = 'log') =>
    storage.put(`log/${cluster}-${after}-${through}-${through}.${kind}`, '')
  const end = first + 20_000 * size
  for (let after = first; after < end; after += size) put(after, after + size)
  put(end - 3 * size, end - 3 * size, 'base')
  await new LocationWriter(deps).noteStored({ through: end - unmarkedCount * size, timeMs: 1 })
  const recover = (timeMs: number, more = {}) =>
    new LocationWriter({ ...deps, cluster: other, origins: async () => [{ ...origin, timeMs }], ...more }).admit(
      settings,
    )
  return { archive, deps, end, put, recover, requests, storage }
}

test('a recovered cluster replaces all of the old one after a few requests', async () => {
  const { archive, end, put, recover, requests } = await oldArchive()
  put(end + 70, end + 70, 'base')
  await recover(end)
  expect(requests.count).toBeLessThan(40)
  expect(headsOf((await survey(archive, { depth: 'outline' })).clusters)).toMatchObject([{ cluster: other }])
})

test('a recovered cluster is refused if the old one is alive or has stored more', async () => {
  const { end, recover } = await oldArchive()
  await expect(recover(end, { clock: { ...clock, nowMs: () => end + 44_999 } })).rejects.toThrow('still using')
  await expect(recover(end - 60_001)).rejects.toThrow('has stored more')
})

test('a claim does not trust an old mark, because a gap may follow', async () => {
  const { end, put, recover } = await oldArchive({ unmarkedCount: 10_000 })
  put(7 * end, 7 * end + 1)
  await expect(recover(end)).rejects.toThrow('has stored more')
})

test.each([
  [0, 1],
  [0, 40],
  [0, 50_000],
  [115_100_000_000_000, 97],
])('a very old mark leads to the end of a log from %d with segments of %d', async (first, size) => {
  const { archive, end, requests } = await oldArchive({ first, size, unmarkedCount: 19_980 })
  expect(await findLogEnd(archive, cluster)).toMatchObject({ end: { through: end } })
  expect(requests.count).toBeLessThan(80)
})

test('a stopping node does not hold all names', async () => {
  const { deps, end, put } = await oldArchive()
  await storeLastWrites({
    ...deps,
    settings,
    expectsArchiver: true,
    archivedThrough: null,
    isHandedOver: false,
    voter: undefined,
    log: {
      through: end + 1,
      timeMs: end,
      page: async (after) => ({ after, through: end + 1, files: [] }),
      copyFiles: async () => true,
      storeSegment: async ({ after, through }) => put(after, through),
      storeBase: refuse,
    },
  })
  expect(await findLogEnd(deps.archive, cluster)).toMatchObject({ end: { through: end + 1 } })
})

/** `afterSurvey` runs between the decision and the restore. */
async function restore(
  { archive, deps, end, storage }: Awaited<ReturnType<typeof oldArchive>>,
  afterSurvey = () => {},
) {
  storage.put(`history/${cluster}-${end}.end`, '')
  const plans: Plan[] = []
  const bootstrap = new Bootstrap({
    settings: { ...settings, restore: 'latest', location: 'here', restoreFrom: null, owner: deps.owner },
    clock,
    open: async () => archive,
    indexOf: refuse,
    verify: refuse,
    reports: () => (afterSurvey(), { evidence: NO_EVIDENCE, objection: null }),
    stage: async (_, { plan }) => (plans.push(plan), { cluster: other, origin, loss: null }),
  })
  await bootstrap.step()
  return { ...(await bootstrap.step()), plans }
}

test('a restoring node only holds the segments after its base', async () => {
  const old = await oldArchive()
  const segments = [120, 80, 40].map((back) => ({ after: old.end - back }))
  expect(await restore(old)).toMatchObject({ type: 'adopt', plans: [{ segments }] })
})

test.each([0, 40])('a restore fails if the segment %d entries before the end disappears', async (back) => {
  const old = await oldArchive()
  const through = old.end - back
  const remove = () => void old.storage.objects.delete(`log/${cluster}-${through - 40}-${through}-${through}.log`)
  await expect(restore(old, remove)).rejects.toThrow('has disappeared')
})

test('each search for the end of a log reads a directory once', async () => {
  const directory = await mkdtemp(`${tmpdir()}/insi-old-archive-`)
  let readCount = 0
  const folder = new (class extends DirectoryArchive {
    override scan(start: string) {
      readCount += 1
      return super.scan(start)
    }
  })(directory)
  try {
    for (const end of [1_300, 1_600]) {
      for (let at = end - 300; at < end; at++) await writeFile(`${directory}/${cluster}-${at}-${at + 1}-1.log`, '')
      expect((await tailOfLog(folder, cluster, 1_050)).at(-1)?.through).toBe(end)
    }
    expect(readCount).toBe(2)
  } finally {
    await rm(directory, { recursive: true })
  }
})

test('a recovered cluster also replaces the early segments far beyond the end of the log', async () => {
  const { archive, end, put, recover } = await oldArchive()
  for (let after = end; after < end + 20_000; after += 40) put(after, after + 40, 'early')
  await recover(end + 20_000)
  expect(headsOf((await survey(archive, { depth: 'outline' })).clusters)).toMatchObject([{ cluster: other }])
})
