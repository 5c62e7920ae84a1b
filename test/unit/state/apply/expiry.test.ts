import { Tables } from '../../../../src/state/tables/tables.ts'
import { PREFIXES, dataKey, expiryKey, parseExpiryKey } from '../../../../src/storage/keyspace.ts'
import { MemoryStore } from '../../../support/memory/memory-store.ts'
import { ReplaceableMemoryStore } from '../../../support/memory/replaceable-memory-store.ts'
import { SlowStores } from '../../../sim/world/sim-store.ts'
import {
  StateDriver,
  bump,
  cas,
  contentOf,
  createTenant,
  del,
  recountUsage,
  set,
  setLimits,
  setnx,
  sweep,
} from '../state-fixtures.ts'

/** Enough records to make the state machine wait for the store. */
const TURNS_UNTIL_WRITING = 64

const ok = expect.objectContaining({ ok: true })

let state: StateDriver
beforeEach(async () => {
  state = await StateDriver.open()
})

async function countOf(prefix: number): Promise<number> {
  return (await contentOf(state.stores.current())).filter(({ key }) => key[0] === prefix).length
}

describe('expiry', () => {
  test('a record expires at the right time, for both readers and commands', async () => {
    await state.apply(set('k', 'v', { timeMs: 1000, expiresAtMs: 2000 }))
    expect(state.value('k', 0, 1999)).toBe('v')
    expect(state.value('k', 0, 2000)).toBeUndefined()
    expect(await state.apply(setnx('k', 'w', { timeMs: 1999 }))).toEqual({ ok: false, code: 'KEY_EXISTS' })
    expect(await state.apply(setnx('k', 'w', { timeMs: 2000 }))).toEqual(ok)
    expect(state.value('k', 0, 9999)).toBe('w')
  })

  test('a backlog is removed with few reads of the index', async () => {
    const keys = Array.from({ length: 2_048 }, (_, at) => `k${at}`)
    await state.applyAll(...keys.map((key) => set(key, 'v', { timeMs: 1000, expiresAtMs: 2000 })))
    const store = state.stores.current()
    const iterate = store.iterate.bind(store)
    let readCount = 0
    store.iterate = (range) => {
      readCount += 1
      return iterate(range)
    }
    for (let left = keys.length; left > 0; left -= 128)
      expect(await state.apply(sweep(128, { timeMs: 2000 }))).toMatchObject({ removedCount: 128 })
    expect(readCount).toBeLessThanOrEqual(keys.length / 128)
    expect(await countOf(PREFIXES.expiry)).toBe(0)
  })

  test('cas and bump treat an expired record as nonexistent', async () => {
    await state.applyAll(
      set('a', '5', { timeMs: 1000, expiresAtMs: 2000 }),
      set('b', '5', { timeMs: 1000, expiresAtMs: 2000 }),
    )
    expect(await state.apply(cas('a', '5', '6', { timeMs: 2000 }))).toEqual({ ok: false, code: 'CAS_KEY_MISSING' })
    expect(await state.apply(bump('b', 1n, 0n, { timeMs: 2000 }))).toEqual(
      expect.objectContaining({ value: Buffer.from('1') }),
    )
    expect(state.reader.get('value', 0, Buffer.from('b'), 0)?.expiresAtMs).toBe(0)
  })

  test('the time of the state never goes back, so expired records remain expired', async () => {
    await state.applyAll(set('k', 'v', { timeMs: 1000, expiresAtMs: 2000 }), set('x', 'x', { timeMs: 5000 }))
    expect(state.reader.timeMs).toBe(5000)
    expect(state.value('k', 0, 1500)).toBeUndefined()
    expect(await state.apply(setnx('k', 'w', { timeMs: 1500 }))).toEqual(ok)
    expect(state.reader.timeMs).toBe(5000)
  })

  test('an expired record does not count towards the quota of the next command', async () => {
    await state.applyAll(setLimits(0, { diskBytes: 10 }), set('key', '1234567', { timeMs: 1000, expiresAtMs: 2000 }))
    expect(await state.apply(set('new', '1234567', { timeMs: 1999 }))).toEqual(
      expect.objectContaining({ code: 'DISK_LIMIT_EXCEEDED' }),
    )
    expect(await state.apply(set('new', '1234567', { timeMs: 2000 }))).toEqual(ok)
    expect(state.reader.usage(0).diskBytes).toBe(10)
  })

  test('a command is not rejected because large expired records were removed for it', async () => {
    const MIB = 1024 * 1024
    await state.apply(setLimits(0, { diskBytes: 70 * MIB }))
    for (let at = 0; at < 69; at++) {
      await state.apply(set(`k${at}`, 'x'.repeat(MIB), { timeMs: 1000, expiresAtMs: 2000 }))
    }
    expect(await state.apply(set('new', 'x'.repeat(MIB), { timeMs: 2000 }))).toEqual(ok)
  })

  test('replicas return the same result, no matter how much of the index they have cached', async () => {
    const records = Array.from({ length: 40 }, (_, at) => set(`k${at}`, 'v', { expiresAtMs: at < 32 ? 2000 : 9000 }))
    await state.applyAll(...records)
    const restarted = await StateDriver.open(state.stores)
    const swept = await restarted.apply(sweep(32, { timeMs: 3000 }))
    expect(swept).toMatchObject({ removedCount: 32, done: true })
  })

  test('expired records are not listed while the batch that removes them is being written', async () => {
    let written = Promise.resolve()
    const pace = { work: () => written, isVisibleEarly: () => false }
    const slow = await StateDriver.open(new SlowStores(new ReplaceableMemoryStore(), pace))
    await slow.apply(set('k', 'v', { timeMs: 1000, expiresAtMs: 2000 }))
    const { promise, resolve } = Promise.withResolvers<void>()
    written = promise
    const applying = slow.applyAll(sweep(9, { timeMs: 3000 }), set('x', 'x', { timeMs: 3000 }))
    const all = { space: 'value', tenantId: 0, prefix: Buffer.alloc(0) } as const
    for (let turn = 0; turn < TURNS_UNTIL_WRITING; turn++) await Promise.resolve()
    expect(await slow.reader.listKeys({ ...all, offset: 0, limit: 9 }, 3000)).toEqual([])
    expect(await slow.reader.count('value', 0, all.prefix, 3000)).toBe(0)
    resolve()
    await applying
    expect((await slow.reader.listKeys({ ...all, offset: 0, limit: 9 }, 3000)).map(String)).toEqual(['x'])
  })

  test('changing or removing the TTL keeps exactly one index entry per record that expires', async () => {
    await state.applyAll(set('k', 'v', { expiresAtMs: 5000 }), set('k', 'v', { expiresAtMs: 6000 }))
    expect(await countOf(PREFIXES.expiry)).toBe(1)
    await state.apply(set('k', 'v'))
    expect(await countOf(PREFIXES.expiry)).toBe(0)
    await state.applyAll(set('k', 'v', { expiresAtMs: 7000 }), del('k'))
    expect(await countOf(PREFIXES.expiry)).toBe(0)
  })

  test('a sweep removes a limited number of records, oldest first, and reports whether there are more', async () => {
    for (let at = 0; at < 50; at += 1) {
      await state.apply(set(`k${String(at)}`, 'v', { space: 'cache', timeMs: 1000, expiresAtMs: 2000 + at }))
    }
    expect(await state.apply(sweep(20, { timeMs: 2044 }))).toMatchObject({ removedCount: 20, done: false })
    const left = (await contentOf(state.stores.current())).filter(({ key }) => key[0] === PREFIXES.expiry)
    expect(left.map(({ key }) => parseExpiryKey(key).expiresAtMs)[0]).toBe(2020)
    expect(await state.apply(sweep(99, { timeMs: 2044 }))).toMatchObject({ removedCount: 25, done: true })
    expect(await countOf(PREFIXES.cache)).toBe(5)
    expect(await state.apply(sweep(99, { timeMs: 9000 }))).toMatchObject({ removedCount: 5, done: true })
    expect(await countOf(PREFIXES.expiry)).toBe(0)
    expect(state.reader.usage(0).memoryBytes).toBe(0)
  })

  test('the expired records of one tenant do not affect others', async () => {
    const backlog = Array.from({ length: 500 }, (_, at) => set(`k${at}`, 'v', { timeMs: 1000, expiresAtMs: 2000 }))
    await state.applyAll(
      createTenant('u1'),
      ...backlog,
      set('lock', 'v', { tenantId: 1, timeMs: 1000, expiresAtMs: 3000 }),
    )
    expect(state.reader.expiredTenants(2999)).toEqual([0])
    expect(state.reader.expiredTenants(3000)).toEqual([0, 1])
    const options = { tenantId: 1, timeMs: 3000 }
    expect(await state.apply(sweep(1, options))).toMatchObject({ removedCount: 1, done: true })
    expect(state.reader.expiredTenants(3000)).toEqual([0])
    expect((await StateDriver.open(state.stores)).reader.expiredTenants(3000)).toEqual([0])
  })

  test('thousands of records expire over time, regardless of their order and of restarts', async () => {
    const count = 2000
    const commands = Array.from({ length: count }, (_, at) =>
      set(`k${String(at)}`, 'v', { timeMs: 1000, expiresAtMs: 2000 + ((at * 7919) % count) }),
    )
    for (let at = 0; at < count; at += 100) await state.applyAll(...commands.slice(at, at + 100))
    for (let timeMs = 2000; timeMs < 2000 + count; timeMs += 250) {
      state = await StateDriver.open(state.stores)
      await state.applyAll(...Array.from({ length: 20 }, () => sweep(16, { timeMs })))
      expect(await countOf(PREFIXES.value)).toBe(count - (timeMs - 2000) - 1)
      expect([0, state.reader.usage(0).diskBytes]).toEqual([
        0,
        (await recountUsage(state.stores.current())).get(0)?.[0],
      ])
    }
  })

  // With 50,000 tenants, reading more than that takes longer than everything else.
  test('a start reads only the first key of each index', async () => {
    const store = new MemoryStore()
    const keys = Array.from({ length: 400 }, (_, at) =>
      expiryKey(1000 + at, dataKey(PREFIXES.value, 1 + (at % 20), Buffer.from('key'))),
    )
    await store.batch(
      keys.map((key) => ({ type: 'put', key, value: Buffer.alloc(0) })),
      { sync: false },
    )
    const iterate = store.iterate.bind(store)
    let readCount = 0
    store.iterate = (range) => {
      if (range.start[0] === PREFIXES.expiry) readCount += 1
      return iterate(range)
    }
    const { expiry } = await Tables.load(store)
    // The last one finds nothing.
    expect(readCount).toBe(21)
    expect(expiry.dueTenants(1004)).toEqual([1, 2, 3, 4, 5])
  })

  test('thousands of records expire in order without a restart', async () => {
    const count = 2000
    for (let at = 0; at < count; at += 100) {
      const keys = Array.from({ length: 100 }, (_, within) => at + within)
      await state.applyAll(
        ...keys.map((one) => set(`k${String(one)}`, 'v', { timeMs: 1000, expiresAtMs: 2000 + ((one * 7919) % count) })),
      )
    }
    for (let timeMs = 2000; timeMs < 2000 + count; timeMs += 250) {
      await state.applyAll(...Array.from({ length: 20 }, () => sweep(16, { timeMs })))
      expect(await countOf(PREFIXES.value)).toBe(count - (timeMs - 2000) - 1)
    }
  })

  test('an expired record that has not been removed counts as nonexistent, and replacing it subtracts its size from the usage', async () => {
    const names = Array.from({ length: 64 }, (_, at) => `k${String(at).padStart(2, '0')}`)
    for (const [at, name] of names.entries()) {
      await state.apply(set(name, '12345', { timeMs: 1000, expiresAtMs: 2000 + at }))
    }
    const [third, second, last] = [names.at(-3)!, names.at(-2)!, names.at(-1)!]
    const options = { timeMs: 9000 }
    await state.apply(setLimits(0, { diskBytes: names.length * 100 }))
    expect(await state.apply(setnx(last, 'new', options))).toEqual(ok)
    expect(await state.apply(cas(second, '12345', 'new', options))).toEqual({ ok: false, code: 'CAS_KEY_MISSING' })
    expect(await state.apply(bump(third, 1n, 0n, options))).toEqual(
      expect.objectContaining({ value: Buffer.from('1') }),
    )
    expect(state.reader.usage(0).diskBytes).toBe((await recountUsage(state.stores.current())).get(0)?.[0])
    await state.apply(sweep(99, options))
    expect(await countOf(PREFIXES.value)).toBe(2)
    expect(state.reader.usage(0).diskBytes).toBe(last.length + 3 + third.length + 1)
  })

  test('expired data never causes a rejection or an eviction, however much there is', async () => {
    const count = 320
    const names = Array.from({ length: count }, (_, at) => `k${String(at).padStart(4, '0')}`)
    const cached = { space: 'cache', evict: true, timeMs: 1000 } as const
    await state.applyAll(
      setLimits(0, { diskBytes: count * 10, memoryBytes: count * 10 + 8 }),
      set('live', 'v123', cached),
      ...names.flatMap((name) => [
        set(name, '12345', { timeMs: 1000, expiresAtMs: 2000 }),
        set(name, '12345', { ...cached, expiresAtMs: 2000 }),
      ]),
    )
    const half = 'x'.repeat(count * 5)
    expect(await state.apply(set('new', half, { timeMs: 2000 }))).toEqual(ok)
    expect(await state.apply(set('new', half, { ...cached, timeMs: 2000 }))).toEqual(ok)
    expect(state.reader.get('cache', 0, Buffer.from('live'), 2000)?.value.toString()).toBe('v123')
  })

  test('a TTL starts at the time of the state, even if the time of the command is behind', async () => {
    await state.applyAll(del('other', { timeMs: 9000 }), set('k', 'v', { timeMs: 5000, expiresAtMs: 6000 }))
    expect(state.value('k', 0, 9999)).toBe('v')
    expect(state.value('k', 0, 10_000)).toBeUndefined()
  })
})
