// Which times an archived log can restore, and what is removed with old backups. Only the names of its objects matter.
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { DirectoryArchive } from '../../../../src/archive/directory-archive.ts'
import { removeSurplus } from '../../../../src/archive/writing/retention.ts'
import { planReplay } from '../../../../src/recovery/recovery.ts'

const CLUSTER = '0ea36cf1'
const FILE = 'f'.repeat(32)
const OLD = ['10-10-1000.base', '8-20-2000.log', '15-25-2500.log', `12-12-0.${FILE}`]
const KEPT = [
  '20-40-4000.log',
  '30-30-3000.base',
  `35-35-0.${FILE}`,
  '50-60-6000.log',
  '65-65-7000.base',
  '60-70-8000.log',
  '70-70-9000.log',
]
const OTHER = 'aaaaaaaa-1-1-1.base'
const named = (names: readonly string[]): string[] => [...names.map((name) => `${CLUSTER}-${name}`), OTHER].sort()
const at = (second: number): string => `--at 1970-01-01T00:00:0${second}.000Z`

let place: string
beforeEach(async () => {
  place = await mkdtemp(path.join(tmpdir(), 'insi-log-'))
  await mkdir(path.join(place, 'log'))
  for (const name of named([...OLD, ...KEPT])) await writeFile(path.join(place, 'log', name), '')
})
afterEach(() => rm(place, { recursive: true }))

test.each([
  [1000, 10],
  [2999, 10],
  [4000, 30],
  [7000, 65],
  [9000, 65],
])('the time %d begins with the base at %d', async (timeMs, through) => {
  expect(await planReplay(place, CLUSTER, { timeMs })).toMatchObject({ base: { through } })
})

test.each([
  [{ timeMs: 999 }, at(1)],
  [{ timeMs: 4001 }, `${at(4)} or ${at(7)}`],
  [{ timeMs: 6999 }, `${at(4)} or ${at(7)}`],
  [{ beforeId: 55 }, `${at(4)} or ${at(7)}`],
  [{ timeMs: 9001 }, at(9)],
])('%j is refused with the nearest times', async (point, nearest) => {
  await expect(planReplay(place, CLUSTER, point)).rejects.toThrow(`restore: ${nearest}`)
})

test('one of several clusters must be selected', async () => {
  await expect(planReplay(place, null, { timeMs: 2000 })).rejects.toThrow('--cluster')
})

test('every time since the oldest remaining backup can still be restored', async () => {
  for (const second of [1, 4]) await writeFile(path.join(place, `insi-${CLUSTER}-19700101T00000${second}Z.insi`), '')
  const archive = new DirectoryArchive(place)
  await removeSurplus(archive, { cluster: CLUSTER, keep: 1 })
  expect((await readdir(path.join(place, 'log'))).sort()).toEqual(named(KEPT))
})
