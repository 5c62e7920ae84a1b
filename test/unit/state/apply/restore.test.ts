// The commands that restore a tenant next to a live one or in its place.
import type { Command } from '../../../../src/state/commands/commands.ts'
import type { RestoreEnding } from '../../../../src/state/commands/command-kinds.ts'
import { authKey } from '../../../../src/storage/keyspace.ts'
import {
  StateDriver,
  UNLIMITED,
  asAlias,
  createAlias,
  createTenant,
  deleteTenant,
  once,
  publish,
  purge,
  set,
  setLimits,
} from '../state-fixtures.ts'

const LIVE = 1
const RESTORED = 2

const begin = (keyUuid = 'restored'): Command => ({
  type: 'restore.begin',
  timeMs: 1000,
  keyUuid,
  scopeUuid: `scope-of-${keyUuid}`,
  name: 'restored',
  tokenDigest: Buffer.from('digest'),
})
const write = (key: string, value: string): Command => ({
  type: 'restore.write',
  timeMs: 1000,
  tenantId: RESTORED,
  records: [{ space: 'value', key: Buffer.from(key), value: Buffer.from(value), expiresAtMs: 0, evict: false }],
})
const end = (ending: RestoreEnding): Command => ({ type: 'restore.end', timeMs: 1000, tenantId: RESTORED, ending })
const REPLACE = end({ type: 'replace', replacedId: LIVE })

let state: StateDriver
beforeEach(async () => {
  state = await StateDriver.open()
  await state.applyAll(createTenant('live'), createAlias(LIVE, 'alias'), set('k', 'new', { tenantId: LIVE }))
})

test('nobody can use the tenant or write to it until the restore has ended', async () => {
  await state.applyAll(begin(), write('k', 'old'))
  expect(state.reader.key('restored')).toBeUndefined()
  expect(await state.apply(set('k', 'x', { tenantId: RESTORED }))).toEqual({ ok: false, code: 'ENTITY_NOT_FOUND' })
  await state.apply(end({ type: 'create', limits: { ...UNLIMITED, diskBytes: 5 } }))
  expect(state.reader.key('restored')).toMatchObject({ tenantId: RESTORED })
  expect(state.reader.tenant(RESTORED)).toMatchObject({ status: 'active', limits: { diskBytes: 5 } })
  expect([state.value('k', RESTORED), state.value('k', LIVE)]).toEqual(['old', 'new'])
  expect(await state.apply(write('k', 'late'))).toEqual({ ok: false, code: 'ENTITY_NOT_FOUND' })
})

test('only one tenant is restored at a time', async () => {
  expect(await state.applyAll(begin(), begin('other'))).toMatchObject([{ ok: true }, { code: 'RESTORE_UNDER_WAY' }])
  await state.apply(end({ type: 'discard' }))
  expect(await state.apply(begin('other'))).toMatchObject({ ok: true })
})

test('all keys of a replaced tenant lead to the restored data, and the old data is purged', async () => {
  await state.applyAll(begin(), write('k', 'old'), REPLACE)
  for (const key of ['live', 'alias']) expect(state.reader.key(key)).toMatchObject({ tenantId: RESTORED })
  expect(state.reader.tenant(RESTORED)).toMatchObject({
    name: 'name-of-live',
    keyUuid: 'live',
    cacheBits: 2,
    isProtected: false,
    notifyBits: 0,
    hasStrictTokens: false,
  })
  expect(state.value('k', RESTORED)).toBe('old')
  expect(await state.apply(purge(LIVE, 100))).toMatchObject({ done: true })
  expect(state.reader.tenant(LIVE)).toBeUndefined()
  expect(state.reader.key('live')).toMatchObject({ tenantId: RESTORED })
})

test.each(['one batch', 'separate batches'])('in the new format, no other key is rewritten, in %s', async (mode) => {
  const stored = () => state.stores.current().get(authKey('alias'))
  const before = stored()
  const last = RESTORED + 1
  const commands: Command[] = [
    setLimits(LIVE, { apiKeys: 4 }),
    begin(),
    REPLACE,
    createAlias(RESTORED, 'between'),
    createAlias(RESTORED, 'deleted'),
    begin('again'),
    { type: 'restore.end', timeMs: 1000, tenantId: last, ending: { type: 'replace', replacedId: RESTORED } },
    purge(LIVE, 100),
    purge(RESTORED, 100),
    createAlias(last, 'later'),
    createAlias(last, 'too many'),
    { type: 'key.delete', timeMs: 1000, tenantId: last, keyUuid: 'deleted' },
    asAlias('alias', set('k', 'x', { tenantId: last })),
  ]
  const results = []
  for (const batch of mode === 'one batch' ? [commands] : commands.map((one) => [one]))
    results.push(...(await state.applyAll(...batch)))
  expect(results.filter(({ ok }) => !ok)).toEqual([{ ok: false, code: 'KEY_LIMIT_REACHED' }])
  expect(stored()).toEqual(before)
  for (const { reader } of [state, await StateDriver.open(state.stores)]) {
    const keys = ['alias', 'between', 'later'].map((keyUuid) => ({ keyUuid, tenantId: last }))
    expect([...reader.keysOf(last)]).toMatchObject(keys)
    expect(keys.map(({ keyUuid }) => reader.key(keyUuid))).toMatchObject(keys)
    expect(reader.keyCounts(last)).toEqual({ current: 3, replaced: 0 })
  }
  await state.applyAll(deleteTenant('live'), purge(last, 100))
  expect(stored()).toBeUndefined()
})

test('a request that was authenticated before the replacement changes nothing and can be sent again', async () => {
  const late = asAlias('alias', set('k', 'late', { tenantId: LIVE }))
  const results = await state.applyAll(begin(), REPLACE, late)
  expect(results.at(-1)).toEqual({ ok: false, code: 'ENTITY_RESTORED' })
})

test('a request that was applied before the replacement is never applied again, but new ones are', async () => {
  const repeated = (tenantId: number, createdAtMs: number) => once(set('n', '1', { tenantId }), { createdAtMs })
  await state.applyAll(repeated(LIVE, 1_500), begin(), REPLACE)
  expect(await state.apply(repeated(RESTORED, 1_500))).toEqual({ ok: false, code: 'IDEMPOTENCY_KEY_EXPIRED' })
  expect(await state.apply(repeated(RESTORED, 1_501))).toMatchObject({ ok: true })
})

test('events continue with new IDs after a gap, and count toward the same quota', async () => {
  await state.applyAll(publish('t', '1', { tenantId: LIVE }), begin(), REPLACE)
  const { lastEventId, trimmedThrough } = state.reader.eventWindow(RESTORED)
  expect([lastEventId, trimmedThrough, state.reader.usage(RESTORED).events]).toEqual([2, 2, 1])
  expect(await state.apply(publish('t', '2', { tenantId: RESTORED }))).toMatchObject({ eventId: 3 })
})

test('nothing happens if the tenant to replace is gone', async () => {
  await state.applyAll(begin(), { type: 'entity.delete', timeMs: 1000, keyUuid: 'live' })
  expect(await state.apply(REPLACE)).toEqual({ ok: false, code: 'ENTITY_NOT_FOUND' })
  expect(state.reader.tenant(RESTORED)).toMatchObject({ status: 'restoring' })
})
