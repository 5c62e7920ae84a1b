import { appendFile, mkdtemp, readFile, readdir, rm, truncate, unlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import * as fc from 'fast-check'
import { must } from '../../../../src/base/assert.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { checkTable } from '../../../../src/storage/leveldb/table-file.ts'
import { LevelStore } from '../../../../src/storage/leveldb/level-store.ts'
import type { WriteOp } from '../../../../src/storage/ordered-store.ts'
import { runCount } from '../../../support/run-count.ts'
import { stopwatchOf } from '../../../support/virtual-clock.ts'

const put = (key: Uint8Array | string, value: Uint8Array | string): WriteOp => ({
  type: 'put',
  key: Buffer.from(key),
  value: Buffer.from(value),
})

let directory: string
beforeEach(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'insi-tables-'))
})
afterEach(() => rm(directory, { recursive: true, force: true }))

const fileOf = async (pattern: RegExp): Promise<string> =>
  path.join(
    directory,
    must(
      (await readdir(directory)).sort().find((name) => pattern.test(name)),
      'the file is there',
    ),
  )

async function write(ops: readonly WriteOp[]): Promise<void> {
  const store = await LevelStore.open(directory)
  await store.batch(ops, { sync: true })
  await store.close()
}

const values = (count: number): WriteOp[] =>
  Array.from({ length: count }, (_, at) => put(`key ${String(at).padStart(6, '0')}`, `value ${at}`.repeat(at % 40)))

async function flipBit(file: string, offset: number, bit = 0): Promise<void> {
  const bytes = await readFile(file)
  bytes[offset] = must(bytes[offset], 'the offset is inside the file') ^ (1 << bit)
  await writeFile(file, bytes)
}

describe('tables written by LevelDB', () => {
  const bytes = (maxLength: number) => fc.uint8Array({ minLength: 1, maxLength })
  const content = fc.array(fc.tuple(bytes(40), bytes(9_000)), { minLength: 1, maxLength: 60 })

  test('are intact when unchanged, and damaged if any bit is changed', async () => {
    await fc.assert(
      fc.asyncProperty(content, fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }), async (pairs, place) => {
        await rm(directory, { recursive: true, force: true })
        await write(pairs.map(([key, value]) => put(Buffer.concat([Buffer.of(1), key]), value)))
        const table = await readFile(await fileOf(/\.ldb$/))
        checkTable(table)
        const bit = Math.floor(place * table.length * 8)
        table[bit >> 3] = must(table[bit >> 3], 'the bit is inside the file') ^ (1 << (bit & 7))
        expect(() => checkTable(table)).toThrow()
      }),
      { numRuns: runCount(40) },
    )
  })

  test('are damaged if they are truncated or have extra data at the end', async () => {
    await write(values(2_000))
    const table = await readFile(await fileOf(/\.ldb$/))
    for (const length of [0, 47, 48, 4_096, table.length - 1]) {
      expect(() => checkTable(table.subarray(0, length))).toThrow()
    }
    expect(() => checkTable(Buffer.concat([table, Buffer.of(0)]))).toThrow()
  })
})

describe('a store is rejected with STATE_CORRUPT and the name of the file', () => {
  const refused = (name: RegExp) =>
    expect(LevelStore.open(directory)).rejects.toMatchObject({
      code: 'STATE_CORRUPT',
      message: expect.stringMatching(name),
    })

  beforeEach(() => write(values(5_000)))

  test.each([
    ['the first key', (length: number) => Math.min(5, length)],
    ['a value in the middle', (length: number) => length >> 1],
    ['the index', (length: number) => length - 48 - 20],
    ['the footer', (length: number) => length - 48],
    ['the magic number', (length: number) => length - 1],
  ])('if one bit of %s has changed', async (_place, offsetIn) => {
    const table = await fileOf(/\.ldb$/)
    await flipBit(table, offsetIn((await readFile(table)).length))
    await refused(/\d+\.ldb/)
  })

  test('if a table is missing', async () => {
    await unlink(await fileOf(/\.ldb$/))
    await refused(/\d+\.ldb: it is missing/)
  })

  test('if the last record of the manifest claims to be longer than the file', async () => {
    const manifest = await fileOf(/^MANIFEST/)
    const bytes = await readFile(manifest)
    let last = 0
    for (let at = 0; at < bytes.length; at += 7 + bytes.readUInt16LE(at + 4)) last = at
    await flipBit(manifest, last + 5, 6)
    await refused(/the manifest/)
  })

  test('if CURRENT is missing or does not refer to an existing manifest, and no files are deleted', async () => {
    const names = await readdir(directory)
    for (const content of ['MANIFEST-999999\n', 'garbage', '']) {
      await writeFile(path.join(directory, 'CURRENT'), content)
      await refused(/the manifest/)
    }
    await unlink(path.join(directory, 'CURRENT'))
    await refused(/the manifest: it is missing/)
    expect((await readdir(directory)).length).toBe(names.length - 1)
  })
})

test('the remains of a crash are not damage: an unfinished table and an incomplete end of the manifest', async () => {
  await write(values(5_000))
  await writeFile(path.join(directory, '999999.ldb'), 'half a table')
  const manifest = await fileOf(/^MANIFEST/)
  await appendFile(manifest, Buffer.from('0123456789', 'hex'))
  await (await LevelStore.open(directory)).close()
  const reopened = await fileOf(/^MANIFEST/)
  const { length } = await readFile(reopened)
  await appendFile(reopened, Buffer.alloc(100))
  await (await LevelStore.open(directory)).close()
  expect(length).toBeGreaterThan(0)
  await truncate(await fileOf(/\.log$/), 0)
  await (await LevelStore.open(directory)).close()
})

test('the missing files of a store that was replaced are not damage', async () => {
  const store = await LevelStore.open(directory)
  await store.checkFiles(async () => {})
  await store.close()
  await rm(directory, { recursive: true })
  await expect(store.checkFiles(async () => {})).rejects.toMatchObject({ code: 'STORAGE_CLOSED' })
})

test.each([
  [0, false],
  [5_000, true],
])('if a table takes %d ms, the check logs its progress: %s', async (tableMs, isExpected) => {
  await write(values(10))
  let isLogged = false
  const log = { ...silentLog, info: () => void (isLogged = true) }
  await (await LevelStore.open(directory, { clock: stopwatchOf(tableMs), log })).close()
  expect(isLogged).toBe(isExpected)
})
