// Requests with an idempotency key: applied once, remembered for a limited time, and never applied again after that.
import {
  IDEMPOTENCY_AHEAD_MS_MAX,
  IDEMPOTENCY_COPIED_BYTES_MAX,
  IDEMPOTENCY_WINDOW_MS,
} from '../../../../src/contract/limits.ts'
import { IDEMPOTENCY_RESULTS_BYTES_MAX } from '../../../../src/state/tables/result-table.ts'
import { addsData } from '../../../../src/state/commands/command-needs.ts'
import type { DirectCommand } from '../../../../src/state/commands/commands.ts'
import { salvageState } from '../../../../src/state/salvage/salvage.ts'
import { PREFIXES } from '../../../../src/storage/keyspace.ts'
import type { ReplaceableMemoryStore } from '../../../support/memory/replaceable-memory-store.ts'
import {
  StateDriver,
  asAlias,
  batch,
  bump,
  contentOf,
  createAlias,
  createTenant,
  del,
  deleteAlias,
  deleteRange,
  deleteTenant,
  get,
  once,
  publish,
  purge,
  set,
  setnx,
  sweep,
  txn,
} from '../state-fixtures.ts'

const EXPIRED = { ok: false, code: 'IDEMPOTENCY_KEY_EXPIRED' }

let state: StateDriver
beforeEach(async () => {
  state = await StateDriver.open()
})

async function resultCount(): Promise<number> {
  return (await contentOf(state.stores.current())).filter(({ key }) => key[0] === PREFIXES.result).length
}

const WRITES: readonly (readonly [string, DirectCommand])[] = [
  ['set', set('k', 'v')],
  ['bump', bump('n', 5n)],
  ['publish', publish('t', '1')],
  ['txn', txn([], { then: [bump('n', 5n), get('n'), set('k', 'v'), publish('t', '1')] })],
  ['batch', batch([setnx('old', 'x'), bump('n', 5n), get('old')])],
  ['getdel', txn([], { then: [get('old'), del('old')] })],
  ['delete range', deleteRange('o', 10)],
]

test.each(WRITES)('a repeated %s returns the first result and changes nothing', async (_, command) => {
  await state.apply(set('old', 'öld'))
  const first = await state.apply(once(command))
  await state.apply(set('old', 'newer'))
  const [value, events] = [state.value('n'), state.reader.events(0, 0, 10).length]
  expect(first.ok).toBe(true)
  expect(await state.applyAll(once(command), once(command))).toEqual([first, first])
  expect([state.value('old'), state.value('n'), state.reader.events(0, 0, 10).length]).toEqual(['newer', value, events])
})

test('duplicates in one batch of log entries are applied once', async () => {
  const results = await state.applyAll(once(bump('n', 1n)), once(bump('n', 1n)), once(bump('n', 1n)))
  expect(results).toEqual(Array.from({ length: 3 }, () => ({ ok: true, revision: 1, value: Buffer.from('1') })))
})

test('a rejection is remembered, too', async () => {
  await state.apply(set('k', 'v'))
  const rejection = { ok: false, code: 'KEY_EXISTS' }
  expect(await state.apply(once(setnx('k', 'w')))).toEqual(rejection)
  await state.apply(del('k'))
  expect(await state.apply(once(setnx('k', 'w')))).toEqual(rejection)
  expect(state.value('k')).toBeUndefined()
})

test('a key that was used for a different request is rejected', async () => {
  await state.apply(once(set('k', 'v')))
  expect(await state.apply(once(set('k', 'w'), { fingerprint: 'other' }))).toEqual({
    ok: false,
    code: 'IDEMPOTENCY_KEY_REUSED',
  })
  expect(state.value('k')).toBe('v')
})

test('the same key from two tenants belongs to two requests, but all API keys of a tenant share it', async () => {
  await state.applyAll(createTenant('a'), createTenant('b'), createAlias(1, 'alias'), createAlias(1, 'other'))
  const inFirst = once(bump('n', 1n, 0n, { tenantId: 1 }))
  expect(await state.apply(inFirst)).toMatchObject({ value: Buffer.from('1') })
  expect(await state.apply(once(bump('n', 1n, 0n, { tenantId: 2 })))).toMatchObject({
    value: Buffer.from('1'),
    revision: 6,
  })
  expect(await state.apply(asAlias('alias', inFirst))).toMatchObject({ value: Buffer.from('1'), revision: 5 })
  await state.apply(deleteAlias(1, 'alias'))
  expect(await state.apply(asAlias('alias', inFirst))).toMatchObject({ code: 'ENTITY_NOT_FOUND' })
  expect(await state.apply(asAlias('other', inFirst))).toMatchObject({ revision: 5 })
})

test('a key is rejected once its window is over, whether it was used or not', async () => {
  const endMs = 1000 + IDEMPOTENCY_WINDOW_MS
  await state.apply(once(bump('n', 1n)))
  expect(await state.apply(once(bump('n', 1n, 0n, { timeMs: endMs - 1 })))).toMatchObject({ value: Buffer.from('1') })
  expect(await state.apply(once(set('k', 'v', { timeMs: endMs - 1 }), { name: 'b' }))).toMatchObject({ ok: true })
  expect(await state.apply(once(set('x', 'v', { timeMs: endMs }), { name: 'c' }))).toEqual(EXPIRED)
  await state.apply(sweep(10, { timeMs: endMs }))
  expect(await state.applyAll(once(bump('n', 1n)), once(set('k', 'w'), { name: 'b' }))).toEqual([EXPIRED, EXPIRED])
  expect([state.value('n'), state.value('k'), state.value('x')]).toEqual(['1', 'v', undefined])
})

test('a key from the future is only accepted within the tolerance for clocks', async () => {
  const createdAtMs = 1000 + IDEMPOTENCY_AHEAD_MS_MAX
  expect(await state.apply(once(bump('n', 1n), { createdAtMs }))).toMatchObject({ value: Buffer.from('1') })
  expect(await state.apply(once(bump('n', 1n), { createdAtMs: createdAtMs + 1 }))).toMatchObject({
    code: 'IDEMPOTENCY_KEY_TOO_NEW',
  })
})

test('a result that copies large values is not remembered, but its request is still applied only once', async () => {
  await state.applyAll(set('large', 'x'.repeat(IDEMPOTENCY_COPIED_BYTES_MAX)), set('small', 'y'))
  const read = (...keys: string[]) => once(txn([], { then: [bump('n', 1n), ...keys.map((key) => get(key))] }))
  const within = read('large')
  expect(await state.apply(within)).toMatchObject({ ok: true, succeeded: true })
  expect(await state.apply(within)).toMatchObject({ ok: true, succeeded: true })
  const beyond = { ...read('large', 'small'), idempotencyKey: once(del('k'), { name: 'beyond' }).idempotencyKey }
  expect(await state.apply(beyond)).toMatchObject({ ok: true, succeeded: true })
  expect(await state.apply(beyond)).toEqual({ ...EXPIRED, details: { applied: 1 } })
  expect(state.value('n')).toBe('2')
  const stored = (await contentOf(state.stores.current())).filter(({ key }) => key[0] === PREFIXES.result)
  expect(stored.filter(({ value }) => value.length > IDEMPOTENCY_COPIED_BYTES_MAX)).toHaveLength(1)
})

test('only the branch of a txn that runs decides whether its result copies values', async () => {
  await state.apply(set('large', 'x'.repeat(IDEMPOTENCY_COPIED_BYTES_MAX + 1)))
  const [read, remove] = [
    [get('large'), set('k', 'v')],
    [get('large'), del('large')],
  ]
  const reading = once(txn([], { then: read, else: remove }), { name: 'reading' })
  await state.apply(reading)
  expect((await state.apply(reading)).ok).toBe(false)
  const removing = once(txn([], { then: remove, else: [get('other')] }), { name: 'removing' })
  expect((await state.apply(removing)).ok).toBe(true)
  expect((await state.apply(removing)).ok).toBe(true)
})

test('with too much to remember, the oldest keys are rejected instead of applied again, and other tenants are not affected', async () => {
  await state.applyAll(createTenant('a'), createTenant('b'))
  const sizeBytes = 4 * 1024 * 1024
  const large = set('large', 'x'.repeat(sizeBytes), { tenantId: 1 })
  const other = once(bump('n', 1n, 0n, { tenantId: 2 }))
  await state.apply(other)
  const tenantId = 1
  const read = (createdAtMs: number) =>
    once(
      txn([], { then: [bump('n', 1n, 0n, { tenantId }), get('large', { tenantId }), del('large', { tenantId })] }, 1),
      {
        createdAtMs,
      },
    )
  const count = Math.floor(IDEMPOTENCY_RESULTS_BYTES_MAX / sizeBytes)
  for (let at = 0; at < count; at += 1) await state.applyAll(large, read(1000 + at))
  expect(state.value('n', 1)).toBe(String(count))
  expect(await state.apply(read(1000))).toEqual(EXPIRED)
  // Nothing distinguishes a key that was never used from one that was forgotten.
  expect(await state.apply(once(set('k', 'v', { tenantId: 1 }), { createdAtMs: 1000, name: 'new' }))).toEqual(EXPIRED)
  expect(await state.apply(read(1001))).toMatchObject({ ok: true, succeeded: true })
  expect(state.value('n', 1)).toBe(String(count))
  expect(await state.apply(other)).toMatchObject({ value: Buffer.from('1') })
  expect(state.value('n', 2)).toBe('1')
})

test('keys from the future cannot take up all the room, which would make current keys expire', async () => {
  const sizeBytes = 4 * 1024 * 1024
  const large = set('large', 'x'.repeat(sizeBytes))
  const read = (createdAtMs: number) => once(txn([], { then: [get('large'), del('large')] }), { createdAtMs })
  const count = Math.floor(IDEMPOTENCY_RESULTS_BYTES_MAX / sizeBytes)
  const results = []
  for (let at = 0; at <= count; at += 1) results.push(...(await state.applyAll(large, read(60_000 + at))).slice(1))
  const codes = results.map((result) => (result.ok ? null : result.code))
  expect([codes[0], codes.at(-1)]).toEqual([null, 'IDEMPOTENCY_KEY_TOO_NEW'])
  expect(await state.apply(once(set('k', 'v'), { createdAtMs: 1001 }))).toMatchObject({ ok: true })
})

test('old results are removed by later requests, and those of an idle tenant by a sweep', async () => {
  const later = 1000 + IDEMPOTENCY_WINDOW_MS
  for (let at = 0; at < 10; at += 1) await state.apply(once(set('k', 'v'), { createdAtMs: 1000 + at }))
  await state.apply(once(set('k', 'v', { timeMs: later + 5 }), { createdAtMs: later }))
  expect(await resultCount()).toBe(7)
  expect(state.reader.expiredTenants(later + 5)).toEqual([])
  expect(state.reader.expiredTenants(later + 60_004)).toEqual([0])
  expect(await state.apply(sweep(1, { timeMs: later + 60_000 }))).toMatchObject({ removedCount: 1, done: false })
  expect(await state.apply(sweep(10, { timeMs: later + 60_000 }))).toMatchObject({ removedCount: 5, done: true })
  expect(await resultCount()).toBe(1)
})

test('deleting a tenant removes its remembered results', async () => {
  await state.applyAll(createTenant('a'), once(set('k', 'v', { tenantId: 1 })), deleteTenant('a'))
  expect(await state.apply(once(set('k', 'v', { tenantId: 1 })))).toEqual({ ok: false, code: 'ENTITY_NOT_FOUND' })
  expect(await state.apply(purge(1, 10))).toMatchObject({ removedCount: 2, done: true })
  expect(await resultCount()).toBe(0)
  expect((await contentOf(state.stores.current())).filter(({ key }) => key.readUInt32BE(1) === 1)).toEqual([])
})

test('a restart and a snapshot keep the results and what was forgotten', async () => {
  const later = 1000 + IDEMPOTENCY_WINDOW_MS
  await state.applyAll(once(bump('n', 1n)), once(bump('n', 1n, 0n, { timeMs: later }), { createdAtMs: later }))
  const snapshot = await state.machine.openSnapshot()
  const copy = await StateDriver.open()
  const incoming = await copy.machine.beginInstall()
  for await (const chunk of snapshot.chunks(100)) await incoming.write(chunk)
  await incoming.verify()
  await incoming.commit({ index: snapshot.index, term: snapshot.term, membership: { members: [] } })
  await snapshot.close()
  const restarted = await StateDriver.open((state.stores as ReplaceableMemoryStore).crash(Number.POSITIVE_INFINITY))
  for (const one of [copy, restarted]) {
    expect(await one.apply(once(bump('n', 1n, 0n, { timeMs: later }), { createdAtMs: later }))).toMatchObject({
      revision: 2,
      value: Buffer.from('2'),
    })
    expect(await one.apply(once(bump('n', 1n, 0n, { timeMs: later })))).toEqual(EXPIRED)
  }
})

test('if a result was lost because of damage, its request is rejected instead of applied again', async () => {
  await state.applyAll(once(bump('n', 1n)), once(bump('m', 1n), { createdAtMs: 1001 }), set('k', 'v', { timeMs: 2000 }))
  const stores = state.stores as ReplaceableMemoryStore
  const damaged = stores.current()
  const [result] = (await contentOf(damaged)).filter(({ key }) => key[0] === PREFIXES.result)
  const value = Buffer.from(result!.value)
  value[value.length - 1]! ^= 1
  await damaged.batch([{ type: 'put', key: result!.key, value }], { sync: true })
  await salvageState(damaged, await stores.beginReplacement(), { appliedIndexMin: 0, nowMs: 5000 })
  await stores.commitReplacement()
  const salvaged = await StateDriver.open(stores)
  expect(await salvaged.apply(once(bump('n', 1n)))).toEqual(EXPIRED)
})

test('while disks are full, a request is rejected if its result would copy values that it does not delete', () => {
  const mayNeedRoom = (command: DirectCommand): boolean => addsData(once(command), state.reader)
  expect(mayNeedRoom(del('k'))).toBe(false)
  expect(mayNeedRoom(txn([], { then: [get('k'), del('k')] }))).toBe(false)
  expect(mayNeedRoom(txn([], { then: [get('k')], else: [del('k')] }))).toBe(true)
  expect(mayNeedRoom(batch([get('k'), del('l')]))).toBe(true)
  expect(mayNeedRoom(set('k', 'v'))).toBe(true)
})

test('keys created at the same time are told apart', async () => {
  expect(await state.applyAll(once(bump('n', 1n)), once(bump('n', 1n), { name: 'b' }))).toMatchObject([
    { value: Buffer.from('1') },
    { value: Buffer.from('2') },
  ])
})
