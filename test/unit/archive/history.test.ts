// Which cluster may write to a location, which one is restored from it, and what is removed. Only the names of its objects matter.
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { admit } from '../../../src/archive/admission.ts'
import { backupName } from '../../../src/archive/archive.ts'
import { DirectoryArchive } from '../../../src/archive/directory-archive.ts'
import { readHistory, successorsOf, writeEnd } from '../../../src/archive/history.ts'
import { followLog, listLog } from '../../../src/archive/log-catalog.ts'
import { removeSurplus } from '../../../src/archive/retention.ts'
import { must } from '../../../src/base/assert.ts'
import { planFromLine, planReplay } from '../../../src/recovery/replay-plan.ts'

const [A, B, C] = ['aaaaaaaa', 'bbbbbbbb', 'cccccccc']
const HOUR_MS = 3_600_000
let location: string
let archive: DirectoryArchive

const touch = (name: string) => writeFile(path.join(location, name), '')
const backUp = (clusterId: string, hour: number) =>
  touch(backupName({ clusterId, createdAt: new Date(hour * HOUR_MS).toISOString() }))
async function archiveLog(cluster: string, from: number, to: number): Promise<void> {
  await touch(`log/${cluster}-${from}-${from}-${from * HOUR_MS}.base`)
  await touch(`log/${cluster}-${from}-${to}-${to * HOUR_MS}.log`)
}
/** A cluster asks at `hour`. It was restored from `parent` at `bornAt`. */
function apply(cluster: string, hour: number, { owner = 'insi/insi', parent = '', bornAt = hour, askedMs = 0 } = {}) {
  const origins = parent === '' ? [] : [{ fromClusterId: parent, timeMs: bornAt * HOUR_MS, askedMs: askedMs || null }]
  return admit(archive, { cluster, owner, origins: async () => origins }, hour * HOUR_MS)
}
const everything = async () => (await readdir(location, { recursive: true })).sort()
const latest = () => planReplay(location, null, 'latest')

beforeEach(async () => {
  location = await mkdtemp(path.join(tmpdir(), 'insi-history-'))
  archive = new DirectoryArchive(location)
  await mkdir(path.join(location, 'log'))
  await apply(A, 1)
  await archiveLog(A, 1, 10)
})
afterEach(() => rm(location, { recursive: true }))

test('latest follows any number of restores, and a time finds the cluster that ran then', async () => {
  await apply(B, 11, { parent: A })
  await archiveLog(B, 11, 20)
  await apply(C, 21, { parent: A, askedMs: 5 * HOUR_MS })
  expect(await latest()).toMatchObject({ base: { cluster: A }, timeMs: 5 * HOUR_MS })
  await archiveLog(C, 21, 30)
  expect(await latest()).toMatchObject({ base: { cluster: C }, reachedMs: 30 * HOUR_MS })
  expect(await planReplay(location, null, { timeMs: 15 * HOUR_MS })).toMatchObject({ base: { cluster: B } })
  await expect(planReplay(location, null, { timeMs: 10.5 * HOUR_MS })).rejects.toThrow('in a gap')
})

test('latest does not guess if the replaced cluster has gone on', async () => {
  await apply(B, 11, { parent: A })
  await archiveLog(B, 11, 20)
  await archiveLog(A, 10, 12)
  await expect(latest()).rejects.toThrow(/2 clusters.*bbbbbbbb.*aaaaaaaa/)
  expect(await planReplay(location, A, 'latest')).toMatchObject({ reachedMs: 12 * HOUR_MS })
})

test('a chosen cluster is followed to its successors, but not to its copies', async () => {
  await apply(B, 11, { parent: A })
  const successors = async () => successorsOf(await readHistory(archive), A).map(({ cluster }) => cluster)
  expect(await successors()).toEqual([B])
  await archiveLog(A, 10, 12)
  expect(await successors()).toEqual([])
  await apply(C, 13, { parent: A })
  expect(await successors()).toEqual([C])
})

test('latest does not stop at a missing segment as if that were the end', async () => {
  await touch(`log/${A}-11-12-${12 * HOUR_MS}.log`)
  await expect(latest()).rejects.toThrow(
    'a part before them is missing. Bring that back, or give those writes up: --at 1970-01-01T10:00',
  )
})

test('the time that a cluster was restored to outlives its data', async () => {
  await apply(B, 11, { parent: C, askedMs: 5 })
  expect((await readHistory(archive)).map(({ askedMs }) => askedMs)).toContain(5)
  expect(await latest()).toMatchObject({ base: { cluster: A } })
})

test('a cluster that began empty replaces nothing', async () => {
  await apply(B, 11)
  await archiveLog(B, 11, 20)
  await expect(latest()).rejects.toThrow('2 clusters')
})

test.each([
  ['another owner', { owner: 'test/insi', parent: A }, 99, 'belongs to'],
  ['another owner without a restore', { owner: 'test/insi' }, 99, 'belongs to'],
  ['the same owner while the original is writing', { parent: A }, 10.001, 'still using'],
  ['the same owner after the original has stopped', { parent: A, bornAt: 9 }, 99, 'has gone on since'],
])('a copy with %s stores nothing', async (_, copy, hour, problem) => {
  const before = await everything()
  await expect(apply(B, hour, copy)).rejects.toThrow(problem)
  expect(await everything()).toEqual(before)
})

test('a successor does not wait if the archiver has seen all nodes stop', async () => {
  await writeEnd(archive, A, 10 * HOUR_MS)
  await expect(apply(B, 10.001, { parent: A })).resolves.toBeUndefined()
})

test('clusters that shared the location under an earlier release keep doing that', async () => {
  await archiveLog(B, 1, 10)
  await expect(apply(B, 10, { owner: 'other/insi' })).resolves.toBeUndefined()
})

test('without a log, a node takes the last backup before a time, and a command refuses', async () => {
  await rm(path.join(location, 'log'), { recursive: true })
  for (const hour of [2, 4, 6]) await backUp(A, hour)
  const [history, point] = [await readHistory(archive), { timeMs: 5 * HOUR_MS }]
  expect(await planFromLine(archive, history, must(history[0], 'there is one'), point)).toMatchObject({
    reachedMs: 4 * HOUR_MS,
  })
  await expect(planReplay(location, null, point)).rejects.toThrow('no archived log')
  expect(await latest()).toMatchObject({ reachedMs: 6 * HOUR_MS })
})

test.each([
  ['is removed after eight days', false],
  ['is kept if it has gone on', true],
])('a replaced cluster %s', async (_, goesOn) => {
  await backUp(A, 5)
  await apply(B, 11, { parent: A })
  if (goesOn) await backUp(A, 12)
  const isKept = async (hour: number) => {
    await backUp(B, hour)
    await removeSurplus(archive, await archive.list(), { cluster: B, keep: 1 })
    return (await everything()).filter((name) => name.includes(A) && !name.startsWith('history')).length >= 3
  }
  expect([await isKept(13), await isKept(14), await isKept(9 * 24)]).toEqual([true, true, goesOn])
})

test('a long log is followed without listing it again', async () => {
  const folder = archive.folder('log')
  const old = Array.from({ length: 1_000 }, () => ({ cluster: A, after: 0, through: 1, timeMs: 1, kind: 'log' }))
  const known = [...old, ...(await listLog(folder))]
  for (const name of ['10-12-99.log', '12-15-100.log', '3-4-5.log']) await touch(`log/${A}-${name}`)
  expect((await followLog(folder, A, known)).map(({ through }) => through)).toEqual([1, 1, 10, 12, 15])
})
