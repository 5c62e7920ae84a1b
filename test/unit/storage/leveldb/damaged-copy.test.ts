import { mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { createHash } from 'node:crypto'
import { Level } from 'level'
import { copyDamaged } from '../../../../src/storage/leveldb/damaged-copy.ts'

const SECTOR_BYTES = 4096
const KEY_COUNT = 60
const nameOf = (at: number): string => `key:${String(at).padStart(4, '0')}`
/** Cannot be compressed, so that LevelDB stores the blocks as they are. */
const noise = (seed: number, outputLength: number): Buffer =>
  createHash('shake256', { outputLength }).update(String(seed)).digest()

let home: string
let table: string
let content: Buffer
beforeAll(async () => {
  home = await mkdtemp(path.join(tmpdir(), 'insi-damaged-copy-'))
  const original = path.join(home, 'original')
  const level = new Level<string, Buffer>(original, { valueEncoding: 'buffer' })
  for (let at = 0; at < KEY_COUNT; at++) await level.put(nameOf(at), noise(at, 700 + at * 7))
  await level.close()
  // Opening moves the log into a table.
  await level.open()
  await level.close()
  table = path.join(original, (await readdir(original)).find((name) => name.endsWith('.ldb')) ?? '')
  content = await readFile(table)
})
afterAll(() => rm(home, { recursive: true, force: true }))

async function copyWith(damage: Buffer, offset: number): Promise<{ names: string[]; isIncomplete: boolean }> {
  const damaged = Buffer.from(content)
  damage.copy(damaged, offset)
  await writeFile(table, damaged)
  const copy = path.join(home, 'copy')
  const { isIncomplete } = await copyDamaged(path.dirname(table), copy)
  const level = new Level(copy)
  const names = await level.keys().all()
  await level.close()
  return { names, isIncomplete }
}

test.each([
  ['zeros', (): Buffer => Buffer.alloc(2 * SECTOR_BYTES)],
  ['other data', (offset: number): Buffer => noise(offset, 2 * SECTOR_BYTES)],
  ['the start of the table', (): Buffer => content.subarray(0, 2 * SECTOR_BYTES)],
])('sectors that contain %s cost only their blocks, and the loss is reported', async (_, damageAt) => {
  const all = Array.from({ length: KEY_COUNT }, (__, at) => nameOf(at))
  for (let offset = SECTOR_BYTES; offset < content.length - 3 * SECTOR_BYTES; offset += SECTOR_BYTES) {
    const { isIncomplete, names } = await copyWith(damageAt(offset), offset)
    expect(names).toEqual(all.filter((name) => names.includes(name)))
    expect(names.length).toBeGreaterThanOrEqual(KEY_COUNT - 18)
    expect(isIncomplete).toBe(true)
  }
})

test('a table whose index is lost is reported, and the copy opens', async () => {
  expect(await copyWith(Buffer.alloc(SECTOR_BYTES), content.length - SECTOR_BYTES - 60)).toEqual({
    names: [],
    isIncomplete: true,
  })
})

test('damage inside a value costs no key', async () => {
  const { isIncomplete, names } = await copyWith(Buffer.alloc(100), content.indexOf(noise(30, 50)))
  expect({ isIncomplete, count: names.length }).toEqual({ isIncomplete: false, count: KEY_COUNT })
})
