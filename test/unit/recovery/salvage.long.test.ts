import { cp, mkdir, mkdtemp, readFile, readdir, rename, rm, truncate, unlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { must } from '../../../src/base/assert.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { SegmentedLog } from '../../../src/replication/log/segmented-log.ts'
import { salvage } from '../../../src/recovery/salvage.ts'
import type { Salvage } from '../../../src/recovery/salvage.ts'
import { NodeDisk } from '../../../src/storage/node-disk.ts'
import { ReplaceableLevelStore } from '../../../src/storage/leveldb/replaceable-level-store.ts'
import { StateDriver, set } from '../state/state-fixtures.ts'

const COUNT = 3_000
const keyOf = (at: number): string => `key-${String(at).padStart(5, '0')}`
const valueOf = (at: number): string => `value ${at} `.repeat(10)

let original: string
let home: string
beforeAll(async () => {
  home = await mkdtemp(path.join(tmpdir(), 'insi-salvage-'))
  original = home
  const log = { disk: new NodeDisk(home), directory: 'log', random: systemRandom, create: true }
  await (await SegmentedLog.open(log)).close()
  const state = await opened()
  for (let at = 0; at < COUNT; at += 500) {
    await state.applyAll(...Array.from({ length: 500 }, (_, more) => set(keyOf(at + more), valueOf(at + more))))
  }
  await state.machine.sync()
  await state.applyAll(set('after', 'the sync'), set('newest', 'of all'))
  await state.machine.close()
})
afterAll(() => rm(original, { recursive: true }))
beforeEach(async () => {
  home = await mkdtemp(path.join(tmpdir(), 'insi-salvage-'))
  await cp(original, home, { recursive: true })
})
afterEach(() => rm(home, { recursive: true, force: true }))

const opened = async (): Promise<StateDriver> =>
  StateDriver.open(await ReplaceableLevelStore.open(path.join(home, 'state')))
const refused = () => expect(opened()).rejects.toMatchObject({ code: 'STATE_CORRUPT' })
const salvaged = (isAccepted: (found: Omit<Salvage, 'isDone'>) => boolean = () => true): Promise<Salvage> =>
  salvage(home, isAccepted)

async function fileOf(pattern: RegExp): Promise<string> {
  const generation = path.join(home, 'state', 'generation-000001')
  return path.join(
    generation,
    must(
      (await readdir(generation)).sort().find((name) => pattern.test(name)),
      'it is there',
    ),
  )
}

async function change(file: string, offset: number, bytes: (old: number) => number, count = 1): Promise<void> {
  const content = await readFile(file)
  for (let at = offset; at < offset + count; at += 1) content[at] = bytes(content[at] ?? 0)
  await writeFile(file, content)
}

async function expectWhole(): Promise<void> {
  const state = await opened()
  const places = Array.from({ length: COUNT }, (_, at) => at)
  expect(places.map((at) => state.value(keyOf(at)))).toEqual(places.map(valueOf))
  await state.machine.close()
}

test.each([
  ['in a data block', (length: number) => Math.floor(length / 3)],
  ['in a checksum of the index', (length: number) => length - 48 - 2],
  ['in the footer', (length: number) => length - 47],
])('a single changed bit in %s of a table is corrected without any loss', async (_place, offsetIn) => {
  const table = await fileOf(/\.ldb$/)
  await change(table, offsetIn((await readFile(table)).length), (old) => old ^ 4)
  await refused()
  const { faults, isExact } = await salvaged()
  expect(isExact).toBe(true)
  expect(faults).toEqual([expect.stringMatching(/^\d+\.ldb: .*A single bit had changed and has been corrected$/)])
  await expectWhole()
})

test.each([
  ['CURRENT', 12],
  ['the length of a record in the manifest', 4],
  ['the manifest', 30],
])('a single changed bit in %s is corrected without any loss', async (place, offset) => {
  await change(await fileOf(place === 'CURRENT' ? /^CURRENT/ : /^MANIFEST/), offset, (old) => old ^ 4)
  await refused()
  const { faults, isExact } = await salvaged()
  expect([faults, isExact]).toEqual([[expect.stringMatching(/^the manifest: .* has been corrected$/)], true])
  await expectWhole()
})

test('a damaged write-ahead log costs what comes after the damage, but the log of the replica still has it', async () => {
  const log = await fileOf(/\.log$/)
  const { length } = await readFile(log)
  expect(length).toBeGreaterThan(0)
  await change(log, 20, (old) => old ^ 255)
  await salvaged()
  await expectWhole()
  const state = await opened()
  expect(state.machine.appliedIndex).toBe(COUNT)
  await state.machine.close()
})

test('an unreadable block is only given up after a confirmation, and the damaged files are kept', async () => {
  const table = await fileOf(/\.ldb$/)
  await change(table, 5_000, () => 0xa5, 600)
  await refused()
  const before = await readFile(table)
  const refusal = await salvaged(({ isIncomplete }) => !isIncomplete)
  expect(refusal).toMatchObject({ isDone: false, isIncomplete: true })
  await refused()
  expect(await readdir(path.join(home, 'state'))).toEqual(['CURRENT', 'generation-000001'])
  expect(await salvaged()).toMatchObject({ isDone: true, isIncomplete: true })
  const state = await opened()
  const found = Array.from({ length: COUNT }, (_, at) => at).filter((at) => {
    try {
      return state.value(keyOf(at)) === valueOf(at)
    } catch {
      return false
    }
  })
  expect(found.length).toBeGreaterThan(COUNT * 0.9)
  expect(state.value('newest')).toBe('of all')
  await state.machine.close()
  expect(await readFile(table)).toEqual(before)
})

test('without the manifest, the applied index is the newest, even if a compaction gave an older one a higher number', async () => {
  const state = await opened()
  const { appliedIndex } = state.machine
  await state.machine.close()
  const oldest = await fileOf(/\.ldb$/)
  await rename(oldest, path.join(path.dirname(oldest), '900000.ldb'))
  await unlink(await fileOf(/^MANIFEST/))
  await salvaged()
  const repaired = await opened()
  expect(repaired.machine.appliedIndex).toBe(appliedIndex)
  await repaired.machine.close()
})

test('if the manifest is missing or cannot be found, everything is read from the tables and logs', async () => {
  await unlink(await fileOf(/^MANIFEST/))
  await writeFile(path.join(home, 'state', 'CURRENT'), 'garbage')
  await refused()
  expect(await salvaged()).toMatchObject({ lossCount: 0, isIncomplete: true })
  await expectWhole()
  const state = await opened()
  expect(state.value('newest')).toBe('of all')
  await state.machine.close()
})

test('the remains of an interrupted salvage do not cause problems', async () => {
  await truncate(await fileOf(/\.ldb$/), 10_000)
  for (const name of ['generation-000002', 'salvage']) {
    await mkdir(path.join(home, 'state', name))
    await writeFile(path.join(home, 'state', name, '000005.ldb'), 'half a table')
  }
  expect(await salvaged()).toMatchObject({ isDone: true })
  await (await opened()).machine.close()
})
