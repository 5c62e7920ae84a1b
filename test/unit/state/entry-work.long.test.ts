// Limits for the amount of data that a log entry and a batch of entries can process, so that a small request cannot block the replicas.
import { READ_BYTES_PER_REQUEST_MAX, STORED_BYTES_PER_REQUEST_MAX } from '../../../src/contract/limits.ts'
import type { CommandResult } from '../../../src/state/commands/commands.ts'
import type { OrderedStore, WriteOp } from '../../../src/storage/ordered-store.ts'
import { ReplaceableMemoryStore } from '../../support/memory/replaceable-memory-store.ts'
import { replaceMethod } from '../../sim/replace-method.ts'
import { StateDriver, batch, deleteRange, entriesOf, expire, get, set, txn } from './state-fixtures.ts'

const MIB = 1024 * 1024
/** More than a request may process, with values of 1 MiB. */
const COUNT = 70
const KEYS = Array.from({ length: COUNT }, (_, at) => `k${String(at).padStart(3, '0')}`)
const VALUE = 'x'.repeat(MIB)
const REFUSED = { ok: false, code: 'TOO_MUCH_STORED_DATA' }

let stores: ReplaceableMemoryStore
let state: StateDriver
beforeEach(async () => {
  stores = new ReplaceableMemoryStore()
  state = await StateDriver.open(stores)
  await state.apply(set('k000', VALUE))
})

const resultsOf = (result: CommandResult): readonly CommandResult[] => (result.ok ? (result.results ?? []) : [])

// The tests use the same values one after the other, because storing them takes longer than the tests.
describe('with more stored data than a request may process', () => {
  let stores: ReplaceableMemoryStore
  let state: StateDriver
  beforeAll(async () => {
    stores = new ReplaceableMemoryStore()
    state = await StateDriver.open(stores)
    for (const key of KEYS) await state.apply(set(key, VALUE))
  })

  test('a transaction that would process too much changes nothing', async () => {
    const steps = KEYS.map((key) => expire(key, 9_000))
    expect(await state.apply(txn([], { then: steps }))).toMatchObject(REFUSED)
    expect(state.value(KEYS[0] ?? '', 0, 9_001)).toBeDefined()
    const compare = KEYS.map((key) => ({
      type: 'exists' as const,
      space: 'value' as const,
      key: Buffer.from(key),
    }))
    expect(await state.apply(txn(compare, {}))).toEqual(REFUSED)
  })

  test('a batch with many large values does as much as one entry may, and rejects the rest', async () => {
    const results = resultsOf(await state.apply(batch(KEYS.map((key) => expire(key, 9_000)))))
    const done = results.filter(({ ok }) => ok).length
    expect(done).toBeGreaterThan(10)
    expect(done).toBeLessThanOrEqual(STORED_BYTES_PER_REQUEST_MAX / MIB)
    expect(results.slice(done)).toEqual(KEYS.slice(done).map(() => REFUSED))
    // The next request can do the rest.
    const [next] = resultsOf(await state.apply(batch([expire(KEYS[done] ?? '', 9_000)])))
    expect(next?.ok).toBe(true)
  })

  test('entries that process a lot of data are written in several batches', async () => {
    const firstIndex = state.machine.appliedIndex
    const largest = spyOnBatches(stores.current())
    const results = await state.applyAll(...KEYS.map((key) => expire(key, 9_000)), ...KEYS.map((key) => expire(key, 0)))
    expect(results.every(({ ok }) => ok)).toBe(true)
    expect(largest.bytes).toBeGreaterThan(MIB)
    expect(largest.bytes).toBeLessThanOrEqual(2 * STORED_BYTES_PER_REQUEST_MAX)
    expect(state.machine.appliedIndex - firstIndex).toBe(2 * COUNT)
  })

  test('a range of large values is deleted in several steps', async () => {
    let steps = 0
    for (let isDone = false; !isDone; steps += 1) {
      const result = await state.apply(deleteRange('k', 1_000))
      isDone = result.ok && result.done === true
    }
    expect(steps).toBeGreaterThan(1)
    expect(state.value(KEYS.at(-1) ?? '')).toBeUndefined()
  })
})

test('all comparisons on the same value read it only once', async () => {
  const read: string[] = []
  const restore = replaceMethod(stores.current(), 'get', (original) => (key) => {
    read.push(Buffer.from(key).toString('latin1'))
    return original.call(stores.current(), key)
  })
  const on = (name: string) => ({ space: 'value' as const, key: Buffer.from(name) })
  const exists = { type: 'exists' as const, ...on('k000') }
  const compare = Array.from({ length: 64 }, () => [exists, { type: 'missing' as const, ...on('none') }]).flat()
  expect(await state.apply(txn(compare, {}))).toMatchObject({ succeeded: true })
  restore()
  expect(read.filter((key) => key.endsWith('k000'))).toHaveLength(1)
})

test('a request that reads the same large value many times gets it only until its results are large', async () => {
  const results = resultsOf(await state.apply(batch(Array.from({ length: 64 }, () => get('k000')))))
  const read = results.filter((result) => result.ok && result.value?.length === MIB)
  expect(read).toHaveLength(READ_BYTES_PER_REQUEST_MAX / MIB)
  expect(results.slice(read.length)).toEqual(results.slice(read.length).map(() => REFUSED))
  expect(await state.apply(txn([], { then: Array.from({ length: 64 }, () => get('k000')) }))).toMatchObject(REFUSED)
  expect(await state.apply(batch([get('k000')]))).toMatchObject({ results: [{ ok: true }] })
})

test('the results of many entries are returned batch by batch, so that they are never all in memory', async () => {
  const reads = Array.from({ length: 100 }, () => batch(Array.from({ length: 4 }, () => get('k000'))))
  const results = await state.machine.apply(entriesOf(reads, state.machine.appliedIndex + 1))
  expect(results.length).toBeGreaterThan(1)
  expect(results.length * 4 * MIB).toBeLessThanOrEqual(2 * STORED_BYTES_PER_REQUEST_MAX + 4 * MIB)
  expect(state.machine.appliedIndex).toBe(1 + results.length)
})

function spyOnBatches(store: OrderedStore): { bytes: number } {
  const largest = { bytes: 0 }
  const original = store.batch.bind(store)
  const sizeOf = (op: WriteOp): number => (op.type === 'put' ? op.value.length : 0)
  store.batch = (ops, options) => {
    largest.bytes = Math.max(
      largest.bytes,
      ops.reduce((sum, op) => sum + sizeOf(op), 0),
    )
    return original(ops, options)
  }
  return largest
}

test('while a large batch is applied, the node can do other things, and readers see nothing of it', async () => {
  const seen = new Set<string | undefined>()
  let turnCount = 0
  let isApplied = false
  const look = (): void => {
    if (isApplied) return
    turnCount += 1
    seen.add(state.value('new0'))
    setImmediate(look)
  }
  setImmediate(look)
  await state.apply(batch(Array.from({ length: 1_024 }, (_, at) => set(`new${at}`, 'x')))).finally(() => {
    isApplied = true
  })
  expect(turnCount).toBeGreaterThan(3)
  expect([...seen]).toEqual([undefined])
  expect(state.value('new0')).toBe('x')
})
