// The store does not compact everything while LevelDB is behind with recent writes, and knows when tables are still being read.
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { CompactionThrottle } from '../../../../src/storage/leveldb/compaction-throttle.ts'
import { LevelStore } from '../../../../src/storage/leveldb/level-store.ts'

const BUFFER_BYTES = 16 * 1024 * 1024

const statsOf = (sizesMib: readonly number[], tableCount = 9): string =>
  ['Level  Files Size(MB) Time(sec) Read(MB) Write(MB)']
    .concat(
      sizesMib.map(
        (sizeMib, level) =>
          `  ${level}        ${tableCount} ${String(sizeMib).padStart(8)}         1        2         3`,
      ),
    )
    .join('\n')

test.each([
  { sizesMib: [], isSettled: true },
  { sizesMib: [64, 30, 900], isSettled: true },
  { sizesMib: [65, 0, 900], isSettled: false },
  { sizesMib: [0, 31, 900], isSettled: false },
])('with levels of $sizesMib MiB, the database has caught up: $isSettled', ({ isSettled, sizesMib }) => {
  const throttle = new CompactionThrottle(
    os.tmpdir(),
    BUFFER_BYTES,
    () => statsOf(sizesMib),
    async () => {},
  )
  expect(throttle.isSettled).toBe(isSettled)
})

test('nothing waits for a compaction that LevelDB does not start, because the first level has only a few large tables', () => {
  const throttle = new CompactionThrottle(
    os.tmpdir(),
    BUFFER_BYTES,
    () => statsOf([70], 3),
    async () => {},
  )
  expect(throttle.isSettled).toBe(true)
})

test('the store knows whether the tables of a snapshot are still being read', async () => {
  const directory = await mkdtemp(path.join(os.tmpdir(), 'insi-pace-'))
  const store = await LevelStore.open(path.join(directory, 'store'))
  try {
    await store.batch([{ type: 'put', key: Buffer.from('key'), value: randomBytes(100) }], { sync: true })
    const snapshot = store.snapshot()
    const iterator = snapshot.iterate({ start: Buffer.from('a'), end: Buffer.from('z') })
    await snapshot.close()
    expect(store.hasLongReads).toBe(true)
    expect(await iterator.next(10)).toHaveLength(1)
    await iterator.close()
    expect(store.hasLongReads).toBe(false)
  } finally {
    await store.close()
    await rm(directory, { recursive: true })
  }
})

test('writes slow down step by step before LevelDB would stop them, and go on once it has caught up', async () => {
  async function lookCountWith(tableCounts: number[]): Promise<number> {
    let lookCount = 0
    const stats = (): string => statsOf([1], tableCounts[lookCount++] ?? tableCounts.at(-1))
    const throttle = new CompactionThrottle(os.tmpdir(), BUFFER_BYTES, stats, async () => {})
    await throttle.beforeWrite([{ type: 'put', key: Buffer.of(1), value: Buffer.alloc(BUFFER_BYTES / 8) }])
    return lookCount
  }
  const [free, slow, slower] = [await lookCountWith([7]), await lookCountWith([8]), await lookCountWith([9])]
  expect([free < slow, slow < slower, await lookCountWith([11, 3])]).toEqual([true, true, free + 1])
})
