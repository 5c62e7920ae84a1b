// LevelDB's LOG and MANIFEST are shortened while the store is in use.
import { existsSync, readFileSync, statSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { Level } from 'level'
import { LevelStore } from '../../../../src/storage/leveldb/level-store.ts'
import { ReplaceableLevelStore } from '../../../../src/storage/leveldb/replaceable-level-store.ts'
import { iterateForLong } from '../../../../src/storage/ordered-store.ts'
import type { StoreIterator } from '../../../../src/storage/ordered-store.ts'
import { eventually } from '../../../support/eventually.ts'
import { RecordingLog } from '../../../support/memory/recording-log.ts'

const KEYS = ['a', 'b', 'c'].map((name) => Buffer.from(name))
const RANGE = { start: Buffer.from('a'), end: Buffer.from('z') }
/** Smaller values are read from memory. */
const VALUE_BYTES = 10_000

let [home, directory] = ['', '']
let log: RecordingLog
let store: LevelStore
let written = 0
beforeEach(async () => {
  home = await mkdtemp(path.join(tmpdir(), 'insi-reopen-'))
  directory = path.join(home, 'store')
  log = new RecordingLog()
  store = await LevelStore.open(directory, { log, growthBytesMax: 4_000 })
  written = 0
  await write()
})
afterEach(async () => {
  Reflect.deleteProperty(Level.prototype, 'open')
  await store.close()
  await rm(home, { recursive: true })
})

async function write(): Promise<void> {
  const value = Buffer.from(`${written + 1}`.padEnd(VALUE_BYTES))
  await store.batch(
    KEYS.map((key) => ({ type: 'put', key, value })),
    { sync: true },
  )
  written += 1
}

const manifestName = (): string => readFileSync(path.join(directory, 'CURRENT'), 'latin1').trim()
const reopenCount = (): number => log.lines.filter(({ level }) => level === 'info').length
const numberIn = (value: Buffer | undefined): number => Number(String(value))

async function numbersIn(iterator: StoreIterator): Promise<number[]> {
  const entries = await iterator.next(10)
  await iterator.close()
  return entries.map(({ value }) => numberIn(value))
}

/** Calls `instead` when the database itself is opened again. It is closed until `open` is called. */
function onReopen(instead: (open: () => Promise<void>) => Promise<void>): void {
  // It is inherited.
  const { open } = Object.getPrototypeOf(Level.prototype) as { open: (this: Level, options?: object) => Promise<void> }
  Level.prototype.open = function (this: Level, options?: object) {
    const original = () => open.call(this, options)
    return this.location === directory && this.status === 'closed' ? instead(original) : original()
  }
}

test('the files start over, while every kind of read sees all earlier writes', async () => {
  const reads = [
    async () => KEYS.map((key) => numberIn(store.get(key))),
    () => numbersIn(store.iterate(RANGE)),
    () => numbersIn(store.scan(RANGE)),
    () => numbersIn(iterateForLong(store, RANGE)),
  ]
  const readAll = async (): Promise<void> => {
    for (const read of reads) {
      const least = written
      expect((await read()).map((number) => number >= least)).toEqual([true, true, true])
    }
  }
  onReopen((open) => readAll().then(open))
  const repeat = async (work: () => Promise<unknown>): Promise<void> => {
    while (reopenCount() < 3) await work()
  }
  const first = manifestName()
  await Promise.all([repeat(write), repeat(readAll), repeat(() => store.checkFiles(async () => {}))])
  expect(manifestName()).not.toBe(first)
  expect(readFileSync(path.join(directory, 'LOG'), 'utf8').match(/Recovering log/g)).toHaveLength(1)
  await store.close()
  expect(await readdir(home)).toEqual(['store'])
  expect(existsSync(path.join(directory, first))).toBe(false)
  store = await LevelStore.open(directory)
  expect(await numbersIn(store.iterate(RANGE))).toEqual([written, written, written])
})

test('an open read postpones it, and one that began meanwhile continues afterward', async () => {
  const earlier = store.snapshot()
  while (statSync(path.join(directory, 'LOG')).size < 12_000) await write()
  const iterator = earlier.iterate(RANGE)
  await earlier.close()
  await write()
  expect([reopenCount(), await numbersIn(iterator)]).toEqual([0, [1, 1, 1]])
  const later = Promise.withResolvers<StoreIterator>()
  onReopen((open) => (later.resolve(iterateForLong(store, RANGE)), open()))
  while (reopenCount() === 0) await write()
  await write()
  expect(await numbersIn(await later.promise)).toHaveLength(3)
  await eventually('the stand-in is removed', () => (existsSync(`${directory}.stand-in`) ? undefined : true))
})

test('other threads wait while the database is closed', async () => {
  const seen: string[] = []
  store.shared?.users.add(async () => seen.push('ended'))
  onReopen(async (open) => {
    void store.shared?.whileOpen(async () => seen.push('used'))
    await open()
    seen.push('opened')
  })
  while (reopenCount() === 0) await write()
  expect(seen.slice(0, 3)).toEqual(['ended', 'opened', 'used'])
})

test('if the database cannot be opened again, writes fail, and nothing is lost', async () => {
  onReopen(() => Promise.reject(new Error('too many open files')))
  const writeOn = async (): Promise<void> => {
    for (;;) await write()
  }
  await expect(writeOn()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
  expect(await numbersIn(store.iterate(RANGE))).toEqual([written, written, written])
  await store.close()
  store = await LevelStore.open(directory)
  expect(await numbersIn(store.iterate(RANGE))).toEqual([written, written, written])
})

test('a stand-in that a crash has left behind is deleted', async () => {
  const state = path.join(home, 'state')
  await mkdir(path.join(state, 'generation-000001.stand-in'), { recursive: true })
  await (await ReplaceableLevelStore.open(state)).close()
  expect(await readdir(state)).toEqual(['CURRENT', 'generation-000001'])
})
