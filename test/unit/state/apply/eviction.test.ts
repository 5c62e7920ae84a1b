import type { ReplaceableMemoryStore } from '../../../support/memory/replaceable-memory-store.ts'
import {
  StateDriver,
  batch,
  bump,
  cas,
  createTenant,
  deleteTenant,
  dumpOf,
  expire,
  get,
  purge,
  recountUsage,
  set,
  setLimits,
  setnx,
  txn,
} from '../state-fixtures.ts'

const cached = { space: 'cache', evict: true } as const
let state: StateDriver
beforeEach(async () => {
  state = await StateDriver.open()
  await state.apply(setLimits(0, { memoryBytes: 6 }))
})

const keys = async (): Promise<string[]> =>
  (await state.reader.listKeys({ space: 'cache', tenantId: 0, prefix: Buffer.alloc(0), offset: 0, limit: 99 }, 0)).map(
    String,
  )

describe('at the memory limit', () => {
  test('the entries written least recently are evicted', async () => {
    await state.applyAll(set('a', '1', cached), set('b', '2', cached), set('c', '3', cached))
    await state.apply(set('a', '9', cached))
    expect(await state.apply(set('d', '4', cached))).toMatchObject({ ok: true })
    expect(await keys()).toEqual(['a', 'c', 'd'])
    expect(await state.apply(set('e', '123', cached))).toMatchObject({ ok: true })
    expect(await keys()).toEqual(['d', 'e'])
    expect(state.reader.usage(0)).toMatchObject({ memoryBytes: 6, evictions: 3 })
  })

  test('without evict, the write is rejected and all entries are kept', async () => {
    await state.applyAll(set('a', '1', { space: 'cache' }), set('b', '2', cached), set('c', '3', cached))
    expect(await state.apply(set('d', '4', { space: 'cache' }))).toMatchObject({ code: 'MEMORY_LIMIT_EXCEEDED' })
    await state.applyAll(set('d', '4', cached), set('e', '5', cached))
    expect(await keys()).toEqual(['a', 'd', 'e'])
    expect(await state.apply(set('f', '12345', cached))).toMatchObject({ code: 'MEMORY_LIMIT_EXCEEDED' })
    expect(await keys()).toEqual(['a'])
  })

  test('nothing is evicted for a value that can never fit', async () => {
    await state.applyAll(set('a', '1', cached))
    expect(await state.apply(set('b', '123456', cached))).toEqual({
      ok: false,
      code: 'MEMORY_LIMIT_EXCEEDED',
      details: { current: 2, limit: 6 },
    })
    expect(await keys()).toEqual(['a'])
  })

  test('the entry being written is never evicted', async () => {
    await state.applyAll(set('a', '1', cached), set('b', '2', cached), set('c', '3', cached))
    expect(await state.apply(cas('a', '1', '123', cached))).toMatchObject({ ok: true })
    expect(await keys()).toEqual(['a', 'c'])
    expect(await state.apply(setnx('a', '1', cached))).toMatchObject({ code: 'KEY_EXISTS' })
    await state.apply(set('n', '9', cached))
    expect(await keys()).toEqual(['a', 'n'])
    expect(await state.apply(bump('n', 1n, 0n, cached))).toMatchObject({ value: Buffer.from('10') })
    expect(await keys()).toEqual(['n'])
  })

  test('entries of the same log entry are evicted in key order, and expire keeps an entry evictable', async () => {
    await state.apply(txn([], { then: [set('b', '1', cached), set('a', '1', cached), set('c', '1', cached)] }))
    await state.apply(set('d', '1', cached))
    expect(await keys()).toEqual(['b', 'c', 'd'])
    await state.apply(expire('b', 90_000, { space: 'cache' }))
    await state.apply(set('e', '1', cached))
    expect(await keys()).toEqual(['b', 'd', 'e'])
    await state.applyAll(set('f', '1', cached), set('g', '1', cached), set('h', '1', cached))
    expect(await keys()).toEqual(['f', 'g', 'h'])
  })

  test('rolling back a txn also rolls back its evictions', async () => {
    await state.applyAll(set('a', '1', cached), set('b', '2', cached), set('c', '3', cached))
    await state.apply(txn([], { then: [set('d', '4', cached), setnx('c', 'x', cached)] }))
    expect(await keys()).toEqual(['a', 'b', 'c'])
    expect(state.reader.usage(0).evictions).toBe(0)
    await state.apply(set('d', '4', cached))
    expect(await keys()).toEqual(['b', 'c', 'd'])
  })

  test('a txn never evicts the entries that it uses', async () => {
    await state.applyAll(bump('n', 5n, 0n, cached), set('a', '1', cached), set('b', '2', cached))
    const exists = { type: 'exists', space: 'cache', key: Buffer.from('n') } as const
    const then = [set('c', '333', cached), bump('n', 1n, 0n, cached)]
    expect(await state.apply(txn([exists], { then }))).toMatchObject({ results: [{}, { value: Buffer.from('6') }] })
    expect(await keys()).toEqual(['c', 'n'])
    // Nor the entries that it has written, and afterwards, all of them can be evicted again.
    const large = txn([], { then: [set('d', '4', cached), set('e', '55555', cached)] })
    expect(await state.apply(large)).toMatchObject({ code: 'MEMORY_LIMIT_EXCEEDED' })
    expect(await keys()).toEqual(['c', 'n'])
    expect(await state.apply(set('f', '66666', cached))).toMatchObject({ ok: true })
    expect(await keys()).toEqual(['f'])
  })

  test('an entry that a batch writes twice is evicted only once', async () => {
    await state.apply(batch([set('a', '1', cached), set('b', '22', cached), set('a', '123', cached)]))
    expect(await keys()).toEqual(['a'])
    expect(await state.apply(set('c', '12345', cached))).toMatchObject({ ok: true })
    expect(await state.apply(set('d', '12345', cached))).toMatchObject({ ok: true })
    expect(await keys()).toEqual(['d'])
  })

  test('many small entries are evicted for a large one, even after a restart', async () => {
    await state.apply(setLimits(0, { memoryBytes: 3000 }))
    await state.applyAll(
      ...Array.from({ length: 500 }, (_, at) => set(`k${String(at).padStart(3, '0')}`, 'vv', cached)),
    )
    state = await StateDriver.open((state.stores as ReplaceableMemoryStore).crash(Number.POSITIVE_INFINITY))
    expect(await state.apply(set('k', 'x'.repeat(2399), cached))).toMatchObject({ ok: true })
    expect(state.reader.usage(0)).toMatchObject({ evictions: 400, memoryBytes: 3000 })
    expect((await recountUsage(state.stores.current())).get(0)).toEqual([0, 3000])
  })

  test('the index is removed with the tenant', async () => {
    await state.applyAll(createTenant('u1'), set('a', '1', { ...cached, tenantId: 1 }), deleteTenant('u1'), purge(1, 9))
    expect((await dumpOf(state.stores.current())).filter((line) => line.startsWith('13'))).toEqual([])
  })
})

test('one log entry evicts at most 4096 entries, regardless of the number of its operations', async () => {
  const COUNT = 6_000
  await state.apply(setLimits(0, { memoryBytes: null }))
  for (let from = 0; from < COUNT; from += 1_000) {
    await state.applyAll(
      ...Array.from({ length: 1_000 }, (_, at) => set(`k${String(from + at).padStart(4, '0')}`, '', cached)),
    )
  }
  const count = (): Promise<number> => state.reader.count('cache', 0, Buffer.alloc(0), 0)
  await state.apply(setLimits(0, { memoryBytes: 5 * COUNT }))
  expect(await state.apply(set('large', 'x'.repeat(5 * COUNT - 5), cached))).toMatchObject({
    code: 'EXPIRED_DATA_LEFT',
    details: { current: 5 * (COUNT - 4096), limit: 5 * COUNT },
  })
  expect(await count()).toBe(COUNT - 4096)
  // The remaining entries are evicted by the next log entry, and a batch shares one limit.
  const small = Array.from({ length: 3 }, (_, at) => set(`s${String(at)}`, '', cached))
  expect(await state.apply(batch([set('large', 'x'.repeat(5 * COUNT - 5), cached), ...small]))).toMatchObject({
    ok: true,
  })
  expect(await count()).toBeLessThanOrEqual(3)
  expect(state.reader.usage(0).evictions).toBeGreaterThanOrEqual(COUNT)
  expect((await recountUsage(state.stores.current())).get(0)?.[1]).toBe(state.reader.usage(0).memoryBytes)
})

test('a txn that has to be sent again because of its evictions still finds the entries that it uses', async () => {
  const COUNT = 5_000
  await state.apply(setLimits(0, { memoryBytes: null }))
  await state.applyAll(bump('n', 5n, 0n, cached), set('lock', '', cached))
  for (let from = 0; from < COUNT; from += 1_000) {
    await state.applyAll(
      ...Array.from({ length: 1_000 }, (_, at) => set(`k${String(from + at).padStart(4, '0')}`, '', cached)),
    )
  }
  await state.apply(setLimits(0, { memoryBytes: 5 * COUNT }))
  const command = txn([{ type: 'exists', space: 'cache', key: Buffer.from('lock') }], {
    then: [bump('n', 1n, 0n, cached), set('large', 'x'.repeat(5 * COUNT - 100), cached)],
  })
  expect(await state.apply(command)).toMatchObject({ code: 'EXPIRED_DATA_LEFT' })
  expect(await state.apply(command)).toMatchObject({ succeeded: true, results: [{ value: Buffer.from('6') }, {}] })
  expect((await recountUsage(state.stores.current())).get(0)?.[1]).toBe(state.reader.usage(0).memoryBytes)
})

test('a txn that could only make room by evicting its own entries is rejected at once', async () => {
  const half = 'x'.repeat(512 * 1024)
  await state.apply(setLimits(0, { memoryBytes: 2.5 * half.length }))
  // Processes almost as much data as a log entry may, so that there is only time for one more eviction.
  const work = Array.from({ length: 62 }, () => expire('a', 90_000, { space: 'cache' }))
  const then = [set('a', half, cached), set('b', half, cached), get('a', { space: 'cache' }), ...work]
  const command = txn([], { then: [...then, set('c', half + half, cached)] })
  expect(await state.apply(command)).toMatchObject({ code: 'MEMORY_LIMIT_EXCEEDED' })
  expect(await keys()).toEqual([])
})
