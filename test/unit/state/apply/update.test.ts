// The commands for protocols whose writes depend on what is stored: kv.update, kv.copy and guarded.
import type { Change } from '../../../../src/state/changes.ts'
import type { Command, CommandResult, Compare } from '../../../../src/state/commands/commands.ts'
import { salvageState } from '../../../../src/state/salvage/salvage.ts'
import type { UpdateChange, UpdateCondition } from '../../../../src/state/commands/update-codec.ts'
import { PREFIXES, dataKey } from '../../../../src/storage/keyspace.ts'
import { ReplaceableMemoryStore } from '../../../support/memory/replaceable-memory-store.ts'
import {
  StateDriver,
  bump,
  copy,
  createTenant,
  deleteTenant,
  dumpOf,
  get,
  guarded,
  once,
  publish,
  recountUsage,
  set,
  setLimits,
  setnx,
  update,
} from '../state-fixtures.ts'

const cached = { space: 'cache', evict: true } as const
const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
const write = (type: 'set' | 'append' | 'add', value: string): UpdateChange => ({ type, value: bytes(value) })
const splice = (offset: number, value: string): UpdateChange => ({ type: 'splice', offset, value: bytes(value) })
const on = (key: string) => ({ space: 'value' as const, key: Buffer.from(key) })
const after = (ms: number) => ({ expiry: { type: 'after', ms } }) as const
const at = (ms: number) => ({ expiry: { type: 'at', ms } }) as const

let state: StateDriver
beforeEach(async () => {
  state = await StateDriver.open()
})

/** The value and its expiration. */
const stored = (key: string, space: 'value' | 'cache' = 'value', nowMs = 0) => {
  const found = state.reader.get(space, 0, Buffer.from(key), nowMs)
  return found === undefined ? undefined : [found.value.toString('latin1'), found.expiresAtMs]
}

const cacheKeys = async (): Promise<string[]> =>
  (await state.reader.listKeys({ space: 'cache', tenantId: 0, prefix: Buffer.alloc(0), offset: 0, limit: 99 }, 0)).map(
    String,
  )

async function expectExactUsage(): Promise<void> {
  const { diskBytes, memoryBytes } = state.reader.usage(0)
  expect((await recountUsage(state.stores.current())).get(0) ?? [0, 0]).toEqual([diskBytes, memoryBytes])
}

describe('update', () => {
  test.each<[UpdateChange, string | undefined, string | undefined]>([
    [{ type: 'none' }, 'abc', undefined],
    [write('set', 'new'), 'new', 'new'],
    [{ type: 'delete' }, undefined, undefined],
    [write('append', 'de'), 'abcde', 'de'],
    [splice(1, 'X'), 'aXc', '\0X'],
    [splice(2, 'XY'), 'abXY', '\0\0XY'],
    [splice(5, 'X'), 'abc\0\0X', '\0\0\0\0\0X'],
  ])('%j changes an existing value to %j, and a missing one to %j', async (change, existing, missing) => {
    await state.apply(set('k', 'abc', { expiresAtMs: 9000 }))
    expect(await state.apply(update('k', change))).toEqual({
      ok: true,
      revision: 2,
      succeeded: true,
      record: { sizeBytes: 3, expiresAtMs: 9000 },
    })
    expect(stored('k')).toEqual(existing === undefined ? undefined : [existing, 9000])
    expect(await state.apply(update('x', change))).toEqual({ ok: true, revision: 3, succeeded: true })
    expect(stored('x')).toEqual(missing === undefined ? undefined : [missing, 0])
    await expectExactUsage()
  })

  test('adds decimal numbers, and rejects anything else', async () => {
    await state.applyAll(set('text', 'abc'), set('empty', ''))
    await state.applyAll(update('n', write('add', '0.1')), update('n', write('add', '0.2')))
    expect(stored('n')).toEqual(['0.3', 0])
    for (const [key, delta] of [
      ['text', '1'],
      ['empty', '1'],
      ['n', 'x'],
    ] as const) {
      expect(await state.apply(update(key, write('add', delta)))).toEqual({ ok: false, code: 'NOT_AN_INTEGER' })
    }
    expect([stored('text'), stored('n')]).toEqual([
      ['abc', 0],
      ['0.3', 0],
    ])
  })

  test('returns the previous value on request', async () => {
    await state.apply(set('k', 'old'))
    expect(await state.apply(update('k', write('set', 'new'), ['missing'], { withValue: true }))).toMatchObject({
      succeeded: false,
      record: { value: bytes('old') },
    })
    expect(await state.apply(update('k', { type: 'delete' }, [], { withValue: true }))).toMatchObject({
      succeeded: true,
      record: { value: bytes('old') },
    })
    expect(stored('k')).toBeUndefined()
  })

  test.each<[UpdateCondition, readonly boolean[]]>([
    [{ type: 'exists' }, [true, true, false, false]],
    [{ type: 'missing' }, [false, false, true, true]],
    [{ type: 'permanent' }, [true, false, false, false]],
    [{ type: 'temporary' }, [false, true, false, false]],
    [{ type: 'equal', value: bytes('v') }, [true, false, false, false]],
  ])(
    'the condition %j holds for a lasting, a temporary, a missing and an expired key: %j',
    async (condition, holds) => {
      await state.applyAll(
        set('lasting', 'v'),
        set('temporary', 'w', { expiresAtMs: 9000 }),
        set('expired', 'v', { expiresAtMs: 1500 }),
      )
      const keys = ['lasting', 'temporary', 'missing', 'expired']
      const results = await state.applyAll(
        ...(keys.map((key) => ({
          ...update(key, write('set', 'new'), [], { timeMs: 2000 }),
          conditions: [condition],
        })) as Command[]),
      )
      expect(results.map((result) => result.ok && result.succeeded)).toEqual(holds)
      expect(keys.map((key) => stored(key, 'value', 2000)?.[0] === 'new')).toEqual(holds)
    },
  )

  test.each([
    ['later', 0, 5000, false],
    ['later', 5000, 0, true],
    ['later', 5000, 5000, false],
    ['later', 5000, 5001, true],
    ['earlier', 0, 5000, true],
    ['earlier', 5000, 0, false],
    ['earlier', 5000, 5000, false],
    ['earlier', 5000, 4999, true],
  ] as const)('%s: from %d to %d is %j, where 0 means never', async (condition, from, to, succeeded) => {
    await state.apply(set('k', 'v', { expiresAtMs: from }))
    expect(await state.apply(update('k', { type: 'none' }, [condition], at(to)))).toMatchObject({ succeeded })
    expect(stored('k')).toEqual(['v', succeeded ? to : from])
  })

  test('all conditions must hold', async () => {
    await state.apply(set('k', 'v'))
    const change = write('set', 'w')
    expect(await state.apply(update('k', change, ['exists', 'temporary']))).toMatchObject({ succeeded: false })
    expect(await state.apply(update('k', change, ['exists', 'permanent']))).toMatchObject({ succeeded: true })
  })

  test('sets the expiration relative to the time of the command, or removes it', async () => {
    await state.apply(update('k', write('set', 'v'), [], after(500)))
    expect(stored('k')).toEqual(['v', 1500])
    await state.apply(update('k', { type: 'none' }, [], after(0)))
    expect(stored('k')).toEqual(['v', 0])
    expect(await state.apply(update('x', { type: 'none' }, [], after(500)))).toEqual({
      ok: true,
      revision: 3,
      succeeded: true,
    })
    expect(stored('x')).toBeUndefined()
  })

  test('a record whose new expiration is in the past is deleted', async () => {
    const changes: Change[] = []
    await state.applyAll(set('a', 'v'), set('b', 'v'))
    state.machine.setChangeListener({ onApplied: (some) => changes.push(...some) })
    for (const command of [
      update('a', { type: 'none' }, [], at(1000)),
      update('b', write('set', 'w'), [], at(1)),
      update('c', write('set', 'w'), [], at(1)),
    ]) {
      expect(await state.apply(command)).toMatchObject({ succeeded: true })
    }
    expect(await dumpOf(state.stores.current())).toHaveLength((await dumpOf((await empty()).stores.current())).length)
    expect(changes).toMatchObject([
      { key: bytes('a'), value: null },
      { key: bytes('b'), value: null },
    ])
  })

  test('an expired record that has not been removed yet counts as missing', async () => {
    await state.applyAll(
      set('k', 'old', { ...cached, expiresAtMs: 1500 }),
      update('k', write('append', 'new'), [], { space: 'cache', timeMs: 2000 }),
    )
    expect(stored('k', 'cache', 2000)).toEqual(['new', 0])
    await expectExactUsage()
  })

  test('appended and inserted values have a maximum size, and others keep theirs', async () => {
    await state.apply(set('k', 'abcd'))
    const max = { valueBytesMax: 5 }
    const tooLarge = { ok: false, code: 'VALUE_TOO_LARGE' }
    for (const change of [write('append', 'ef'), splice(4, 'ef'), splice(2 ** 32 - 1, 'e')]) {
      expect(await state.apply(update('k', change, [], max))).toEqual(tooLarge)
    }
    expect(await state.apply(update('k', write('append', 'e'), [], max))).toMatchObject({ ok: true })
    expect(await state.apply(update('k', { type: 'none' }, [], { valueBytesMax: 1, ...after(9) }))).toMatchObject({
      ok: true,
    })
    expect(stored('k')).toEqual(['abcde', 1009])
  })

  test('is subject to the quota', async () => {
    await state.applyAll(setLimits(0, { diskBytes: 5 }), set('k', 'abc'))
    const full = { ok: false, code: 'DISK_LIMIT_EXCEEDED', details: { current: 4, limit: 5 } }
    expect(await state.apply(update('k', write('append', 'de')))).toEqual(full)
    expect(await state.apply(update('k', write('append', 'd')))).toMatchObject({ ok: true })
  })

  test('removes expired records before the quota would reject it', async () => {
    for (const [change, sizeBytes] of [
      [splice(90, 'x'), 91],
      [write('add', '1e90'), 91],
    ] as const) {
      state = await StateDriver.open()
      await state.applyAll(setLimits(0, { diskBytes: 150 }), set('old', 'x'.repeat(97), { expiresAtMs: 1500 }))
      expect(await state.apply(update('k', change, [], { timeMs: 2000 }))).toMatchObject({ ok: true })
      expect(state.reader.usage(0).diskBytes).toBe(1 + sizeBytes)
    }
  })

  test('a repeated request gets the result without the record, and changes nothing', async () => {
    await state.apply(set('k', 'a'))
    const request = once(update('k', write('append', 'b'), [], { withValue: true }))
    expect(await state.apply(request)).toMatchObject({ record: { value: bytes('a') } })
    expect(await state.apply(request)).toEqual({ ok: true, revision: 2, succeeded: true })
    expect(stored('k')).toEqual(['ab', 0])
  })
})

describe('copy', () => {
  test('copies the value and its expiration, and replaces the target', async () => {
    await state.applyAll(set('a', 'one', { expiresAtMs: 9000 }), set('b', 'other'))
    expect(await state.apply(copy('a', 'b', { isNew: true }))).toEqual({ ok: true, revision: 3, succeeded: false })
    expect(await state.apply(copy('x', 'b'))).toEqual({ ok: true, revision: 4, succeeded: false })
    expect(stored('b')).toEqual(['other', 0])
    expect(await state.apply(copy('a', 'b'))).toEqual({ ok: true, revision: 5, succeeded: true })
    expect([stored('a'), stored('b')]).toEqual([
      ['one', 9000],
      ['one', 9000],
    ])
    await expectExactUsage()
  })

  test('a move deletes the original, unless it is the target', async () => {
    const changes: Change[] = []
    await state.apply(set('a', 'one'))
    state.machine.setChangeListener({ onApplied: (some) => changes.push(...some) })
    expect(await state.apply(copy('a', 'a', { isMove: true }))).toMatchObject({ succeeded: true })
    expect(await state.apply(copy('a', 'a', { isMove: true, isNew: true }))).toMatchObject({ succeeded: false })
    expect(await state.apply(copy('a', 'b', { isMove: true }))).toMatchObject({ succeeded: true })
    expect([stored('a'), stored('b')]).toEqual([undefined, ['one', 0]])
    expect(changes).toMatchObject([
      { key: bytes('b'), value: bytes('one') },
      { key: bytes('a'), value: null },
    ])
    await expectExactUsage()
  })

  test('expired records are neither copied nor in the way', async () => {
    await state.applyAll(set('a', 'one', { expiresAtMs: 1500 }), set('b', 'two'), set('c', 'x', { expiresAtMs: 1500 }))
    expect(await state.apply(copy('a', 'd', { timeMs: 2000 }))).toMatchObject({ succeeded: false })
    expect(await state.apply(copy('b', 'c', { timeMs: 2000, isNew: true }))).toMatchObject({ succeeded: true })
    expect(stored('c', 'value', 2000)).toEqual(['two', 0])
  })

  test('only the additional space counts toward the quota', async () => {
    await state.applyAll(setLimits(0, { diskBytes: 8 }), set('a', '12345'))
    const full = { ok: false, code: 'DISK_LIMIT_EXCEEDED', details: { current: 6, limit: 8 } }
    expect(await state.apply(copy('a', 'b'))).toEqual(full)
    expect(await state.apply(copy('a', 'long', { isMove: true }))).toEqual(full)
    expect(stored('a')).toEqual(['12345', 0])
    expect(await state.apply(copy('a', 'abc', { isMove: true }))).toMatchObject({ succeeded: true })
    await expectExactUsage()
  })

  test('removes expired records before the quota would reject it', async () => {
    await state.applyAll(
      setLimits(0, { diskBytes: 1_000 }),
      set('a', 'x'.repeat(400)),
      set('old', 'x'.repeat(400), { expiresAtMs: 1500 }),
    )
    expect(await state.apply(copy('a', 'b', { timeMs: 2000 }))).toMatchObject({ succeeded: true })
    expect(state.reader.usage(0).diskBytes).toBe(802)
  })
})

describe('at the memory limit', () => {
  beforeEach(async () => {
    await state.apply(setLimits(0, { memoryBytes: 6 }))
    await state.applyAll(set('a', '1', cached), set('b', '2', cached), set('c', '3', cached))
  })

  test('an update or a copy evicts other entries, but not those that it uses', async () => {
    expect(await state.apply(update('a', write('append', '2'), [], cached))).toMatchObject({ ok: true })
    expect(await cacheKeys()).toEqual(['a', 'c'])
    expect(await state.apply(copy('c', 'd', cached))).toMatchObject({ succeeded: true })
    expect(await cacheKeys()).toEqual(['c', 'd'])
  })

  test('nothing is evicted for a value that can never fit', async () => {
    for (const command of [
      update('a', write('append', '23456'), [], cached),
      update('a', splice(5, '6'), [], cached),
      update('a', write('set', '123456'), [], cached),
      copy('a', 'long', cached),
      copy('a', 'longer', { ...cached, isMove: true }),
    ]) {
      expect(await state.apply(command)).toMatchObject({ code: 'MEMORY_LIMIT_EXCEEDED' })
    }
    expect(await cacheKeys()).toEqual(['a', 'b', 'c'])
  })

  test('only a change of the value decides again whether an entry can be evicted', async () => {
    const lasting = { space: 'cache' } as const
    await state.applyAll(
      update('a', { type: 'none' }, [], { ...lasting, ...after(9_000) }),
      update('b', write('set', '2'), [], lasting),
      copy('c', 'd', { ...lasting, isMove: true }),
    )
    expect(await state.apply(set('e', '1234', cached))).toMatchObject({ code: 'MEMORY_LIMIT_EXCEEDED' })
    expect(await cacheKeys()).toEqual(['b'])
  })

  test('a returned value counts only once, however many entries are evicted', async () => {
    const half = 'x'.repeat(1024 * 1024)
    await state.apply(setLimits(0, { memoryBytes: 2 * half.length + 20 }))
    await state.applyAll(
      set('large', half, cached),
      ...Array.from({ length: 8 }, (_, index) => set(`k${String(index)}`, 'x'.repeat(half.length / 10), cached)),
    )
    const grow = update('large', write('append', half.slice(2)), [], {
      ...cached,
      withValue: true,
      valueBytesMax: 2 * half.length,
    })
    const read = get('large', { space: 'cache' })
    const { results } = (await state.apply(guarded([], [grow, read]))) as CommandResult & { ok: true }
    expect(results).toMatchObject([{ ok: true }, { ok: true }])
  })

  test.each([true, false])(
    'guarded commands never evict an entry that one of them uses, atomic: %j',
    async (isAtomic) => {
      const exists: Compare = { type: 'exists', space: 'cache', key: Buffer.from('a') }
      const commands = [set('d', '4', cached), bump('b', 1n, 0n, cached)]
      expect(await state.apply(guarded([exists], commands, isAtomic))).toMatchObject({
        results: [{}, { value: bytes('3') }],
      })
      expect(await cacheKeys()).toEqual(['a', 'b', 'd'])
    },
  )
})

describe('guarded', () => {
  test('returned values have a maximum total size', async () => {
    await state.apply(set('k', 'x'.repeat(1024 * 1024)))
    const read = update('k', { type: 'none' }, [], { withValue: true })
    const { results } = (await state.apply(guarded([], Array(5).fill(read)))) as CommandResult & { ok: true }
    expect(results?.map(({ ok }) => ok)).toEqual([true, true, true, true, false])
    expect(results?.at(-1)).toEqual({ ok: false, code: 'TOO_MUCH_STORED_DATA' })
  })

  test('runs nothing if a comparison is false', async () => {
    await state.apply(set('k', 'v'))
    const commands = [set('new', '1'), publish('t', '1')]
    for (const isAtomic of [true, false]) {
      const stale: Compare = { type: 'revision', ...on('k'), revision: 9 }
      expect(await state.apply(guarded([{ type: 'exists', ...on('k') }, stale], commands, isAtomic))).toEqual({
        ok: true,
        revision: state.machine.appliedIndex,
        succeeded: false,
        results: [],
      })
    }
    expect([stored('new'), state.reader.events(0, 0, 9)]).toEqual([undefined, []])
    expect(await state.apply(guarded([{ type: 'revision', ...on('k'), revision: 1 }], commands))).toMatchObject({
      succeeded: true,
      results: [{ ok: true }, { eventId: 1 }],
    })
  })

  test('a rejected command undoes the others only if they are atomic', async () => {
    await state.applyAll(set('k', 'v', { expiresAtMs: 9000 }), set('text', 'x'))
    const commands = [copy('k', 'l', { isMove: true }), update('text', write('append', 'y')), setnx('l', 'taken')]
    const before = (await dumpOf(state.stores.current())).filter((line) => !line.startsWith('01'))
    expect(await state.apply(guarded([], commands, true))).toEqual({
      ok: false,
      code: 'KEY_EXISTS',
      details: { operation: 2 },
    })
    expect((await dumpOf(state.stores.current())).filter((line) => !line.startsWith('01'))).toEqual(before)
    expect(await state.apply(guarded([], commands))).toMatchObject({
      succeeded: true,
      results: [{ succeeded: true }, { succeeded: true }, { code: 'KEY_EXISTS' }],
    })
    expect([stored('k'), stored('l'), stored('text')]).toEqual([undefined, ['v', 9000], ['xy', 0]])
    await expectExactUsage()
  })

  test('is rejected if the tenant has been deleted', async () => {
    await state.applyAll(createTenant('u1'), deleteTenant('u1'))
    for (const isAtomic of [true, false]) {
      expect(await state.apply({ ...guarded([], [], isAtomic), tenantId: 1 } as never)).toEqual({
        ok: false,
        code: 'ENTITY_NOT_FOUND',
      })
    }
  })

  test('a repeated request that returned a lot of data only learns that it was applied', async () => {
    await state.apply(set('k', 'x'.repeat(100_000)))
    const request = once(guarded([], [get('k')]))
    expect(await state.apply(request)).toMatchObject({ succeeded: true })
    expect(await state.apply(request)).toEqual({ ok: false, code: 'IDEMPOTENCY_KEY_EXPIRED', details: { applied: 1 } })
  })
})

test('a damaged value only affects commands that need it', async () => {
  const stores = new ReplaceableMemoryStore()
  state = await StateDriver.open(stores)
  await state.applyAll(set('k', 'value'), set('other', 'v'))
  const storeKey = dataKey(PREFIXES.value, 0, Buffer.from('k'))
  const record = Buffer.from(stores.current().get(storeKey)!)
  record[record.length - 1]! ^= 1
  await stores.current().batch([{ type: 'put', key: storeKey, value: record }], { sync: true })
  await salvageState(stores.current(), await stores.beginReplacement(), { appliedIndexMin: 0, nowMs: 1_000 })
  await stores.commitReplacement()
  state = await StateDriver.open(stores)
  const equal = { ...update('k', write('set', 'w')), conditions: [{ type: 'equal', value: bytes('value') }] } as never
  for (const command of [
    equal,
    update('k', { type: 'none' }, [], { withValue: true }),
    update('k', { type: 'none' }, [], after(9)),
    update('k', write('append', 'x')),
    update('k', splice(0, 'x')),
    update('k', write('add', '1')),
    copy('k', 'l'),
  ]) {
    expect(await state.apply(command)).toEqual({ ok: false, code: 'VALUE_LOST' })
  }
  expect(await state.apply(update('k', { type: 'none' }, ['exists']))).toMatchObject({ succeeded: true })
  expect(await state.apply(copy('other', 'k', { isNew: true }))).toMatchObject({ succeeded: false })
  expect(await state.apply(copy('other', 'k'))).toMatchObject({ succeeded: true })
  expect([stored('k'), state.reader.lostValueCount]).toEqual([['v', 0], 0])
})

async function empty(): Promise<StateDriver> {
  const other = await StateDriver.open()
  await other.apply(set('k', 'v'))
  await other.apply({ ...update('k', { type: 'delete' }) })
  return other
}
