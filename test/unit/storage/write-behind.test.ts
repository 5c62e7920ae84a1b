import * as fc from 'fast-check'
import { batchesFrom } from '../../../src/storage/ordered-store.ts'
import type { RangeOptions, StoreIterator, WriteOp } from '../../../src/storage/ordered-store.ts'
import { WriteBehindStore } from '../../../src/storage/write-behind.ts'
import { MemoryStore } from '../../support/memory/memory-store.ts'

const UNSYNCED = { sync: false }
const ALL = { start: Buffer.of(1), end: Buffer.of(0xff) }
const put = (key: number, value: number, sizeBytes = 1): WriteOp => ({
  type: 'put',
  key: Buffer.of(key),
  value: Buffer.alloc(sizeBytes, value),
})

/** Its batches wait until the test lets them through. */
class SlowStore extends MemoryStore {
  readonly waiting: PromiseWithResolvers<void>[] = []

  override async batch(...args: Parameters<MemoryStore['batch']>): Promise<void> {
    const turn = Promise.withResolvers<void>()
    this.waiting.push(turn)
    await turn.promise
    return super.batch(...args)
  }
}

const nextTurn = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve))

async function linesOf(iterator: StoreIterator, skippedCount = 0, countMax = 100): Promise<string[]> {
  const lines = [`skipped ${await iterator.skip(skippedCount)}`]
  for await (const entries of batchesFrom(iterator, countMax))
    lines.push(entries.map(({ key, value }) => `${key[0]}=${value[0]}`).join())
  return lines
}

test('reads see the same as in a store that has everything, however much has been written', async () => {
  const key = fc.integer({ min: 1, max: 24 })
  const op = fc.oneof(
    fc.tuple(key, fc.nat(255)).map(([one, value]) => put(one, value)),
    key.map((one): WriteOp => ({ type: 'del', key: Buffer.of(one) })),
  )
  const step = fc.record({
    ops: fc.array(op, { maxLength: 12 }),
    then: fc.constantFrom('nothing', 'read', 'write'),
    bounds: fc.tuple(key, key),
    flags: fc.record({ reverse: fc.boolean(), keysOnly: fc.boolean() }),
    skippedCount: fc.nat(4),
    countMax: fc.integer({ min: 1, max: 5 }),
  })
  const property = fc.asyncProperty(fc.array(step, { maxLength: 12 }), async (steps) => {
    const [behind, model] = [new SlowStore(), new MemoryStore()]
    const store = new WriteBehindStore(behind)
    const checks: (() => Promise<void>)[] = []
    for (const { bounds, countMax, flags, ops, skippedCount, then } of steps) {
      void store.batch(ops, UNSYNCED)
      await model.batch(ops, UNSYNCED)
      if (then === 'write') behind.waiting.shift()?.resolve()
      await nextTurn()
      const probe = Buffer.of(bounds[0])
      expect(store.get(probe)).toEqual(model.get(probe))
      if (then !== 'read') continue
      const range: RangeOptions = {
        start: Buffer.of(Math.min(...bounds)),
        end: Buffer.of(Math.max(...bounds)),
        ...flags,
      }
      const [iterator, snapshot, value] = [store.iterate(range), store.snapshot(), model.get(probe)]
      const expected = await linesOf(model.iterate(range), skippedCount, countMax)
      checks.push(async () => {
        expect(await linesOf(iterator, skippedCount, countMax)).toEqual(expected)
        for (let count = 0; count < 3; count += 1)
          expect(await linesOf(snapshot.iterate(range), skippedCount, countMax)).toEqual(expected)
        expect(snapshot.get(probe)).toEqual(value)
      })
    }
    for (const check of checks) await check()
  })
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

test('a snapshot does not go back to older values while its store is being replaced or closed', async () => {
  const store = new WriteBehindStore(new MemoryStore())
  await store.batch([put(1, 1)], { sync: true })
  await store.batch([put(1, 2)], UNSYNCED)
  const snapshot = store.snapshot()
  await store.end()
  expect(() => snapshot.get(Buffer.of(1))).toThrow('closed')
})

test('many short reads of a snapshot do not each go through all that was unwritten', async () => {
  const store = new WriteBehindStore(new MemoryStore())
  let lookCount = 0
  const opOf = (key: Buffer): WriteOp => ({
    type: 'put',
    value: key,
    get key() {
      lookCount += 1
      return key
    },
  })
  const keys = Array.from({ length: 200 }, (_, at) => Buffer.of(1 + at))
  await store.batch(keys.map(opOf), UNSYNCED)
  const snapshot = store.snapshot()
  for (const key of keys) expect(await snapshot.iterate({ ...ALL, start: key }).next(1)).toEqual([{ key, value: key }])
  expect(lookCount).toBeLessThan(50 * keys.length)
})

test('many batches are passed on as one', async () => {
  const behind = new MemoryStore()
  const store = new WriteBehindStore(behind)
  for (let value = 0; value < 100; value += 1) await store.batch([put(1, value), put(2, value)], UNSYNCED)
  expect(behind.unsyncedBatchCount).toBe(0)
  await store.written()
  expect(behind.unsyncedBatchCount).toBe(1)
  expect(await linesOf(behind.iterate(ALL))).toEqual(['skipped 0', '1=99,2=99'])
  expect(store.written()).toBeUndefined()
})

test('a writer waits for a slow store, so that memory stays bounded', async () => {
  const behind = new SlowStore()
  const store = new WriteBehindStore(behind)
  let takenCount = 0
  void (async () => {
    for (; takenCount < 100; takenCount += 1) await store.batch([put(1, 0, 1024 * 1024)], UNSYNCED)
  })()
  await nextTurn()
  expect(takenCount).toBe(3)
  for (let count = 0; count < 2; count += 1) {
    behind.waiting.shift()?.resolve()
    await nextTurn()
  }
  expect(takenCount).toBe(7)
})

test('after a failed write, nothing later is written or taken, and reads stay right', async () => {
  const behind = new SlowStore()
  const store = new WriteBehindStore(behind)
  const failure = new Error('the disk has failed')
  await store.batch([put(1, 1)], UNSYNCED)
  void store.written()
  await store.batch([put(2, 2)], UNSYNCED)
  const written = store.written()
  await nextTurn()
  behind.waiting.shift()?.reject(failure)
  await expect(written).rejects.toBe(failure)
  await expect(store.batch([put(3, 3)], UNSYNCED)).rejects.toBe(failure)
  expect(await linesOf(store.scan(ALL))).toEqual(['skipped 0', '1=1,2=2'])
  expect(behind.waiting).toEqual([])
  expect(await linesOf(store.iterate(ALL))).toEqual(['skipped 0', '1=1,2=2'])
})
