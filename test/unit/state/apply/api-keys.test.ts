import { ANY_UPLOAD } from '../../../../src/contract/grant.ts'
import { KEYS_BEFORE_QUOTA_MAX, KEYS_PER_TENANT_DEFAULT, SPARE_KEYS } from '../../../../src/contract/key-quota.ts'
import type { Change } from '../../../../src/state/changes.ts'
import { encodeCommand } from '../../../../src/state/commands/command-codec.ts'
import type { Command, CommandOf } from '../../../../src/state/commands/commands.ts'
import { revocationOf, tenantPayload } from '../../../../src/state/tables/tenant-table.ts'
import { tenantKey } from '../../../../src/storage/keyspace.ts'
import { decodeRecord } from '../../../../src/storage/record.ts'
import { StateDriver, createTenant, deleteTenant, purge, setLimits } from '../state-fixtures.ts'

const TENANT = 1
const common = { timeMs: 1000, tenantId: TENANT, tokenDigest: Buffer.alloc(32) }
const rule = { permissions: ['read'], spaces: ['value'], keyPrefixes: null, topics: null, ...ANY_UPLOAD } as const
const grant = { rules: [rule], requestsPerSecond: null }
const OLD = { check: undefined }

function create(keyUuid: string, more: Partial<CommandOf<'key.create'>> = {}): Command {
  return { type: 'key.create', ...common, keyUuid, name: keyUuid, grant, ttlMs: 0, check: 'quota', ...more }
}

function rotate(keyUuid: string, newKeyUuid: string, more: Partial<CommandOf<'key.rotate'>> = {}): Command {
  return { type: 'key.rotate', ...common, keyUuid, newKeyUuid, overlapMs: 500, check: 'quota', ...more }
}

const times = (count: number, commandOf: (at: number) => Command): Command[] =>
  Array.from({ length: count }, (_, at) => commandOf(at))
const uuidsOf = (keys: Iterable<{ keyUuid: string }>): string[] => Array.from(keys, ({ keyUuid }) => keyUuid)

let state: StateDriver
beforeEach(async () => {
  state = await StateDriver.open()
  await state.applyAll(createTenant('own'), createTenant('neighbor'))
})

/** The position and code of each rejection. */
async function refusals(...commands: Command[]): Promise<string[]> {
  return (await state.applyAll(...commands)).flatMap((result, at) => (result.ok ? [] : `${at} ${result.code}`))
}

function storedTenant() {
  const { payload, revision } = decodeRecord(tenantKey(TENANT), state.stores.current().get(tenantKey(TENANT))!)
  return { revision, listed: tenantPayload.decode(payload).otherKeyUuids }
}

test('only commands that need the quota have the new version', () => {
  const older = [create('a', OLD), rotate('a', 'b', OLD), setLimits(TENANT, { diskBytes: 1 }), createTenant('a')]
  const newer = [create('a'), rotate('a', 'b'), setLimits(TENANT, { apiKeys: null }), createTenant('a', { apiKeys: 1 })]
  expect([...older, ...newer].map((one) => encodeCommand(one)[0])).toEqual([12, 12, 12, 12, 13, 13, 13, 13])
})

test("the tenant's record lists its keys as in 0.8.0, and is written only once more in the new format", async () => {
  await state.applyAll(create('c', OLD), create('a', OLD), rotate('own', 'new', OLD), rotate('c', 'b', OLD))
  expect(storedTenant().listed).toEqual(['a', 'b', 'c', 'own'])
  await state.apply(create('d'))
  expect(storedTenant()).toEqual({ revision: state.machine.appliedIndex, listed: [] })
  const before = storedTenant()
  await state.applyAll(create('e', OLD), rotate('d', 'f'), { type: 'key.delete', ...common, keyUuid: 'a' })
  expect(storedTenant()).toEqual(before)
  const { reader } = await StateDriver.open(state.stores)
  expect(uuidsOf(reader.keysOf(TENANT))).toEqual(['b', 'c', 'd', 'e', 'f', 'own'])
  expect(reader.keyCounts(TENANT)).toEqual({ current: 3, replaced: 3 })
})

test('the old limit holds until the new format, and then the default quota', async () => {
  expect(await refusals(...times(KEYS_BEFORE_QUOTA_MAX, (at) => create(`k${at}`, OLD)))).toEqual([])
  const more = [create('more', OLD), rotate('k0', 'r0', OLD), rotate('k0', 'r0', { ...OLD, overlapMs: 0 })]
  expect(await refusals(...more)).toEqual(['0 KEY_LIMIT_REACHED', '1 KEY_LIMIT_REACHED'])
  const left = KEYS_PER_TENANT_DEFAULT - KEYS_BEFORE_QUOTA_MAX
  expect(await refusals(...times(left + 1, (at) => create(`n${at}`)))).toEqual([`${left} KEY_LIMIT_REACHED`])
})

test('a full quota blocks creations, but no rotation and no revocation', async () => {
  await state.applyAll(create('a'), create('b'), setLimits(TENANT, { apiKeys: 0 }), setLimits(0, { apiKeys: 0 }))
  expect(await state.apply(create('c'))).toEqual({ ok: false, code: 'KEY_LIMIT_REACHED', details: { limit: 0 } })
  expect(await refusals(create('c', OLD), create('c', { check: 'none' }))).toEqual(['0 KEY_LIMIT_REACHED'])
  expect(await refusals(rotate('a', 'a2'), rotate('a', 'a3'), rotate('own', 'own2'))).toEqual([])
  const changes: Change[] = []
  state.machine.setChangeListener({ onApplied: (some) => void changes.push(...some) })
  const tenant = state.reader.tenant(TENANT)!
  await state.apply(create(revocationOf(tenant), { ...OLD, tenantId: 0, name: tenant.name }))
  expect(state.reader.isRevoked(TENANT)).toBe(true)
  expect(changes).toEqual([{ type: 'key-deleted', tenantId: TENANT, keyUuid: null, isWholeTenant: false }])
})

test('repeated rotations cannot add keys without end', async () => {
  await state.applyAll(setLimits(TENANT, { apiKeys: 1 }), create('k0'))
  const countMax = SPARE_KEYS + 2
  const chain = times(countMax + 1, (at) => rotate(`k${at}`, `k${at + 1}`))
  expect(await refusals(...chain)).toEqual([`${countMax} KEY_LIMIT_REACHED`])
  expect(await refusals(rotate(`k${countMax}`, 'last', { overlapMs: 0 }))).toEqual([])
  const again = times(SPARE_KEYS + 1, (at) => rotate('k0', `again${at}`))
  expect(await refusals(...again)).toEqual([`${SPARE_KEYS} KEY_LIMIT_REACHED`])
})

test.each(['one batch', 'separate batches'])('a name is free unless a valid key has it, in %s', async (mode) => {
  const ifFree = { name: 'meter', check: 'quota-and-name' } as const
  const commands: Command[] = [
    create('foreign', { ...ifFree, tenantId: 2 }),
    create('a', { ...ifFree, ttlMs: 10 }),
    create('a', ifFree),
    create('b', ifFree),
    create('b', { ...ifFree, timeMs: 1010 }),
    { type: 'key.delete', ...common, keyUuid: 'b' },
    create('c', ifFree),
    create('d', { name: 'meter' }),
  ]
  const codes: string[] = []
  for (const some of mode === 'one batch' ? [commands] : commands.map((one) => [one]))
    for (const result of await state.applyAll(...some)) codes.push(result.ok ? '' : result.code)
  expect(codes).toEqual(['', '', '', 'KEY_NAME_TAKEN', '', '', '', ''])
  expect(uuidsOf(state.reader.keysNamed(TENANT, 'meter'))).toEqual(['a', 'c', 'd'])
})

test('a list continues after a key that has been deleted', async () => {
  await state.applyAll(...['z', 'y', 'x'].map((uuid, at) => create(uuid, { timeMs: 2000 + at })))
  await state.applyAll(create('alias', { grant: null }), create('foreign', { tenantId: 2 }))
  const cursor = state.reader.key('y')
  expect(await state.apply({ type: 'key.delete', ...common, keyUuid: 'y' })).toMatchObject({ ok: true })
  expect(uuidsOf(state.reader.keysOf(TENANT, cursor))).toEqual(['alias', 'x'])
  expect(uuidsOf(state.reader.keysOfKind(TENANT, 'alias'))).toEqual(['alias'])
})

test('a purge removes the keys in steps', async () => {
  await state.applyAll(...times(5, (at) => create(`k${at}`)), deleteTenant('own'))
  expect(await state.applyAll(...times(3, () => purge(TENANT, 2)))).toMatchObject([
    { removedCount: 2, done: false },
    { removedCount: 2, done: false },
    { removedCount: 1, done: true },
  ])
  expect(await refusals(create('k4', { tenantId: 2 }), create('own', { tenantId: 2 }))).toEqual([])
})
