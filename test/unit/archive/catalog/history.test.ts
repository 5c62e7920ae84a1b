// Which cluster may write to a location, which one is restored from it, and what is removed. Only the names of its objects matter.
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { backupName } from '../../../../src/archive/archive.ts'
import { readHistory, writeMark } from '../../../../src/archive/catalog/history.ts'
import { followLog, listLog } from '../../../../src/archive/catalog/log-catalog.ts'
import type { Origin } from '../../../../src/archive/catalog/origins.ts'
import { DirectoryArchive } from '../../../../src/archive/directory-archive.ts'
import { openSource } from '../../../../src/archive/location.ts'
import { surveyPlace } from '../../../../src/archive/restoring/bootstrap.ts'
import { NO_EVIDENCE, decideStart } from '../../../../src/archive/restoring/start-decision.ts'
import type { Situation } from '../../../../src/archive/restoring/start-decision.ts'
import { LocationWriter } from '../../../../src/archive/writing/location-writer.ts'
import { removeSurplus } from '../../../../src/archive/writing/retention.ts'
import { systemClock } from '../../../../src/base/clock.ts'
import { planReplay } from '../../../../src/recovery/replay-plan.ts'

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
function apply(cluster: string, hour: number, given: Applying = {}) {
  const { askedMs = null, began = null, bornAt = hour, owner = 'insi/insi', parent = '', restore = null } = given
  const origin = {
    fromClusterId: parent,
    timeMs: bornAt * HOUR_MS,
    askedMs,
    began,
    chosen: given.chosen ?? null,
    seen: {},
  }
  const clock = { ...systemClock, nowMs: () => hour * HOUR_MS }
  const writer = new LocationWriter({
    archive,
    clock,
    cluster,
    owner,
    origins: async () => (parent === '' ? [] : [origin]),
  })
  return writer.admit({ restore, restoreCluster: given.restoreCluster ?? null })
}
type Applying = Partial<
  Pick<Origin, 'askedMs' | 'began' | 'chosen'> &
    Pick<Situation, 'owner' | 'restore' | 'restoreCluster'> & { parent: string; bornAt: number }
>
/** What a node does that has seen no sign of life. */
const decide = async (more: Partial<Situation> = {}) =>
  decideStart({
    own: await surveyPlace(archive, 'here/'),
    owner: 'insi/insi',
    restore: 'latest',
    restoreCluster: null,
    source: null,
    hasSource: false,
    objection: null,
    evidence: NO_EVIDENCE,
    silentMs: () => Infinity,
    staged: null,
    ...more,
  })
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

test('a cluster that was chosen before is followed to its successors, but not past a copy', async () => {
  await apply(B, 11, { parent: A, chosen: A })
  await archiveLog(B, 11, 20)
  expect(await decide({ restoreCluster: A })).toMatchObject({
    plan: { cluster: B },
    remarks: [expect.stringContaining('so bbbbbbbb is restored')],
  })
  await archiveLog(A, 10, 12)
  expect(await decide({ restoreCluster: A })).toMatchObject({
    reason: expect.stringContaining('to bbbbbbbb or aaaaaaa'),
  })
  expect(await decide({ restoreCluster: 'aaaaaaa' })).toMatchObject({ plan: { cluster: A } })
})

test('an old choice does not pass over a cluster that has started empty since', async () => {
  await apply(B, 11, { parent: A, chosen: A })
  await archiveLog(B, 11, 20)
  await apply(C, 21, { restore: 'never', restoreCluster: A })
  await archiveLog(C, 21, 30)
  expect(await decide({ restoreCluster: A })).toMatchObject({
    reason: expect.stringContaining('to cccccccc or bbbbbbbb'),
  })
})

test('a time that was used here is no choice for backup.restoreFrom, once the data here is lost', async () => {
  const restore = 5 * HOUR_MS
  const source = await surveyPlace(archive, 'there/')
  await apply(B, 11, { parent: A, askedMs: restore })
  for (const name of await readdir(path.join(location, 'log'))) await rm(path.join(location, 'log', name))
  expect(await decide({ restore, source, hasSource: true })).toMatchObject({ type: 'wait' })
})

test('a replaced cluster can be chosen, to get back what a restore has given up', async () => {
  await apply(B, 11, { parent: A, askedMs: 5 * HOUR_MS })
  await archiveLog(B, 11, 20)
  expect(await decide({ restoreCluster: A })).toMatchObject({ plan: { cluster: A }, rivals: [{ cluster: B }] })
})

test('a cluster that was chosen for backup.restoreFrom does not stop the next restore', async () => {
  expect(await decide({ restoreCluster: C, hasSource: true })).toMatchObject({ plan: { cluster: A } })
  expect(await decide({ restoreCluster: C })).toMatchObject({ type: 'wait' })
})

test('a cluster that is lost before its first full copy does not bring back what its restore left out', async () => {
  await apply(B, 11, { parent: A, began: { through: 7, timeMs: 7 * HOUR_MS } })
  expect(await latest()).toMatchObject({ base: { cluster: A }, through: 7 })
})

test('after a restore, the newest backup is that of the line', async () => {
  for (const hour of [4, 8]) await backUp(A, hour)
  await apply(B, 11, { parent: A })
  await backUp(B, 12)
  await apply(C, 13, { parent: A, began: { through: 6, timeMs: 6 * HOUR_MS } })
  expect((await openSource(location, null)).name).toBe('insi-aaaaaaaa-19700101T040000Z.insi')
})

test('a node does not start before its witness has reported', async () => {
  expect(await decide({ evidence: { missing: 'the reconciler' } })).toMatchObject({ type: 'wait', isRoutine: true })
})

test('a result that lacks something is only adopted with a time', async () => {
  const after = async (restore: Situation['restore']) => {
    const first = await decide({ restore })
    return decide({ restore, staged: first.type === 'restore' ? { restore: first, loss: 'a file is missing' } : null })
  }
  expect(await after('latest')).toMatchObject({
    reason: 'a file is missing. Bring that back, or give those writes up: backup.restore=1970-01-01T10:00:00.001Z',
  })
  expect(await after(10 * HOUR_MS + 1)).toMatchObject({ type: 'adopt' })
})

test('a later file shows that the end is missing', async () => {
  await touch(`log/${A}-11-11-0.${'f'.repeat(32)}`)
  await expect(latest()).rejects.toThrow('a later file in the folder log shows that there were writes after that')
})

test('latest does not stop at a missing segment as if that were the end', async () => {
  await touch(`log/${A}-11-12-${12 * HOUR_MS}.log`)
  await expect(latest()).rejects.toThrow(
    'a part before them is missing. Bring that back, or give those writes up: --at 1970-01-01T10:00',
  )
})

test('the time that a cluster was restored to outlives its data', async () => {
  await apply(B, 11, { parent: C, askedMs: 5, owner: null })
  expect((await readHistory(archive)).records.map(({ askedMs }) => askedMs)).toContain(5)
  expect(await latest()).toMatchObject({ base: { cluster: A } })
})

test('a cluster that began empty needs backup.restore: never, and replaces nothing', async () => {
  await expect(apply(B, 11)).rejects.toThrow('this cluster was not restored from there')
  await apply(B, 11, { restore: 'never' })
  await archiveLog(B, 11, 20)
  await expect(latest()).rejects.toThrow('2 clusters')
})

test.each([
  ['another owner', { owner: 'test/insi', parent: A }, 99, 'belongs to'],
  ['another owner without a restore', { owner: 'test/insi' }, 99, 'belongs to'],
  ['the same owner while the original is writing', { parent: A }, 10.001, 'still using'],
  ['the same owner after the original has stopped', { parent: A, bornAt: 9 }, 99, 'has stored more since'],
])('a copy with %s stores nothing', async (_, copy, hour, problem) => {
  const before = await everything()
  await expect(apply(B, hour, copy)).rejects.toThrow(problem)
  expect(await everything()).toEqual(before)
})

test('a successor does not wait if the archiver has seen all nodes stop', async () => {
  await writeMark(archive, { cluster: A, kind: 'end', through: 0, timeMs: 10 * HOUR_MS })
  await expect(apply(B, 10.001, { parent: A })).resolves.toMatchObject({ self: { cluster: B } })
})

test('clusters that shared the location under an earlier release keep doing that', async () => {
  await archiveLog(B, 1, 10)
  await expect(apply(B, 10, { owner: 'other/insi' })).resolves.toMatchObject({ self: { cluster: B } })
})

test('without a log, a node takes the last backup before a time, and a command refuses', async () => {
  await rm(path.join(location, 'log'), { recursive: true })
  for (const hour of [2, 4, 6]) await backUp(A, hour)
  const point = { timeMs: 5 * HOUR_MS }
  expect(await decide({ restore: point.timeMs })).toMatchObject({ plan: { reachedMs: 4 * HOUR_MS } })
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
    await removeSurplus(archive, { cluster: B, keep: 1 })
    return (await everything()).filter((name) => name.includes(A) && !name.startsWith('history')).length >= 3
  }
  expect([await isKept(13), await isKept(14), await isKept(9 * 24)]).toEqual([true, true, goesOn])
})

test('a replaced cluster is kept if the running one does not descend from it', async () => {
  await apply(B, 11, { restore: 'never' })
  await backUp(B, 12)
  await apply(C, 13, { parent: A })
  for (const hour of [14, 9 * 24]) await backUp(C, hour)
  expect((await readHistory(archive)).records.find(({ cluster }) => cluster === C)?.replaced).toHaveProperty(B)
  expect(await removeSurplus(archive, { cluster: C, keep: 1 })).toEqual([expect.stringContaining(C)])
})

test.each([
  [
    'a restore would use it',
    [
      [11, 30],
      [12, 20],
    ],
    40,
  ],
  [
    'it has the last entry',
    [
      [11, 30],
      [12, null],
    ],
    30,
  ],
] as const)('an older backup is kept if %s', async (_, backups, lastIndex) => {
  await backUp(A, 5)
  for (const [hour, through] of backups) {
    await backUp(A, hour)
    if (through !== null) await writeMark(archive, { cluster: A, kind: 'stored', through, timeMs: hour * HOUR_MS })
  }
  await writeMark(archive, { cluster: A, kind: 'stored', through: lastIndex, timeMs: 13 * HOUR_MS })
  await removeSurplus(archive, { cluster: A, keep: 1 })
  expect((await archive.list()).map(({ createdAt }) => Date.parse(createdAt) / HOUR_MS)).toEqual([11, 12])
})

test('a backup from a clock that is ahead does not displace the one that was just made', async () => {
  for (const hour of [5, 6, 99]) await backUp(A, hour)
  const [oldest, upTo = ''] = (await archive.list()).map(({ name }) => name)
  expect(await removeSurplus(archive, { cluster: A, keep: 1, upTo })).toEqual([oldest])
})

test('a long log is followed without listing it again', async () => {
  const folder = archive.folder('log')
  const old = Array.from({ length: 1_000 }, () => ({ cluster: A, after: 0, through: 1, timeMs: 1, kind: 'log' }))
  const known = [...old, ...(await listLog(folder))]
  for (const name of ['10-12-99.log', '12-15-100.log', '3-4-5.log']) await touch(`log/${A}-${name}`)
  expect((await followLog(folder, A, known)).map(({ through }) => through)).toEqual([1, 1, 10, 12, 15])
})
