import { ANY_UPLOAD } from '../../../../src/contract/grant.ts'
import { ALIASES_PER_TENANT_MAX } from '../../../../src/state/apply/api-keys.ts'
import {
  StateDriver,
  UNLIMITED,
  asAlias,
  contentOf,
  createAlias,
  createTenant,
  deleteAlias,
  deleteTenant,
  dumpOf,
  publish,
  purge,
  set,
  setLimits,
} from '../state-fixtures.ts'
import type { Command } from '../../../../src/state/commands/commands.ts'
import { APPLIED_KEY } from '../../../../src/state/meta-records.ts'

const ok = expect.objectContaining({ ok: true })
const rejection = (code: string) => ({ ok: false, code })

let state: StateDriver
beforeEach(async () => {
  state = await StateDriver.open()
})

describe('root', () => {
  test('it always exists, is unlimited, and is not listed', () => {
    expect(state.reader.tenant(0)).toEqual(expect.objectContaining({ status: 'active', limits: UNLIMITED }))
    expect(state.reader.listTenants(0, 10)).toEqual([])
    expect(state.reader.usage(0)).toEqual({ diskBytes: 0, memoryBytes: 0, events: 0, subscribers: 0, evictions: 0 })
  })

  test('its limits can be changed and survive a restart', async () => {
    await state.apply(setLimits(0, { diskBytes: 7 }))
    const reopened = await StateDriver.open(state.stores)
    expect(reopened.reader.tenant(0)?.limits).toEqual({ ...UNLIMITED, diskBytes: 7 })
  })

  test('it cannot be purged', async () => {
    expect(await state.apply(purge(0, 10))).toEqual(rejection('ENTITY_NOT_FOUND'))
  })
})

describe('tenants', () => {
  test('creating one adds a tenant and its key, with increasing IDs', async () => {
    expect(await state.apply(createTenant('u1', { diskBytes: 5 }))).toEqual({ ok: true, revision: 1, entityId: 1 })
    expect(await state.apply(createTenant('u2'))).toEqual({ ok: true, revision: 2, entityId: 2 })
    expect(state.reader.tenant(1)).toEqual({
      tenantId: 1,
      name: 'name-of-u1',
      keyUuid: 'u1',
      scopeUuid: 'scope-of-u1',
      status: 'active',
      limits: { ...UNLIMITED, diskBytes: 5 },
      createdAtMs: 1000,
      cacheBits: 2,
      isProtected: false,
      notifyBits: 0,
      hasStrictTokens: false,
    })
    expect(state.reader.key('u1')).toEqual({
      keyUuid: 'u1',
      tenantId: 1,
      kind: 'entity',
      name: '',
      grant: null,
      createdAtMs: 1000,
      lastUsedAtMs: 0,
      expiresAtMs: 0,
      ttlMs: 0,
      tokenDigest: Buffer.from('digest-of-u1'),
    })
    expect(state.reader.key('unknown')).toBeUndefined()
  })

  test('repeating the creation returns the same tenant, but using its key for a different scope fails', async () => {
    await state.apply(createTenant('u1'))
    expect(await state.apply(createTenant('u1'))).toEqual({ ok: true, revision: 2, entityId: 1 })
    expect(await state.apply({ ...createTenant('u1'), scopeUuid: 'other' } as never)).toEqual(rejection('KEY_EXISTS'))
    expect(await state.apply(createTenant('u2'))).toEqual(expect.objectContaining({ entityId: 2 }))
  })

  test('they are listed in pages, sorted by key UUID', async () => {
    await state.applyAll(createTenant('c'), createTenant('a'), createTenant('b'))
    expect(state.reader.listTenants(0, 10).map((tenant) => tenant.keyUuid)).toEqual(['a', 'b', 'c'])
    expect(state.reader.listTenants(1, 1).map((tenant) => tenant.keyUuid)).toEqual(['b'])
    await state.apply(createTenant('aa'))
    expect(state.reader.listTenants(0, 2).map((tenant) => tenant.keyUuid)).toEqual(['a', 'aa'])
  })

  test('limits.set only changes the given limits', async () => {
    await state.applyAll(
      createTenant('u1', { diskBytes: 5, subscribers: 6 }),
      setLimits(1, { diskBytes: null, memoryBytes: -1 }),
    )
    expect(state.reader.tenant(1)?.limits).toEqual({ ...UNLIMITED, subscribers: 6, memoryBytes: -1 })
    expect(await state.apply(setLimits(1, {}))).toEqual(ok)
    expect(await state.apply(setLimits(9, {}))).toEqual(rejection('ENTITY_NOT_FOUND'))
  })

  test('everything survives a restart', async () => {
    await state.applyAll(createTenant('u1'), createAlias(1, 'x1'), set('k', 'v', { tenantId: 1 }), deleteTenant('u1'))
    await state.applyAll(createTenant('u2', { diskBytes: 3 }), createAlias(2, 'x2'))
    const reopened = await StateDriver.open(state.stores)
    for (const tenantId of [0, 1, 2]) {
      expect(reopened.reader.tenant(tenantId)).toEqual(state.reader.tenant(tenantId))
      expect(reopened.reader.usage(tenantId)).toEqual(state.reader.usage(tenantId))
    }
    expect(reopened.reader.key('x2')).toEqual(state.reader.key('x2'))
    expect(await reopened.apply(createTenant('u3'))).toEqual(expect.objectContaining({ entityId: 3 }))
  })
})

describe('aliases', () => {
  beforeEach(async () => {
    await state.applyAll(createTenant('u1'), createTenant('u2'))
  })

  test('an alias is a key of its tenant', async () => {
    await state.applyAll(createAlias(1, 'b'), createAlias(1, 'a'))
    expect(Array.from(state.reader.keysOf(1), ({ keyUuid }) => keyUuid)).toEqual(['a', 'b'])
    expect(state.reader.key('a')).toEqual({
      keyUuid: 'a',
      tenantId: 1,
      kind: 'alias',
      name: '',
      grant: null,
      createdAtMs: 1000,
      lastUsedAtMs: 0,
      expiresAtMs: 0,
      ttlMs: 0,
      tokenDigest: Buffer.from('digest-of-a'),
    })
  })

  test('the number of aliases per tenant is limited', async () => {
    for (let at = 0; at < ALIASES_PER_TENANT_MAX; at += 1) {
      expect(await state.apply(createAlias(1, `a${String(at)}`))).toEqual(ok)
    }
    expect(await state.apply(createAlias(1, 'more'))).toEqual(rejection('ALIAS_LIMIT_REACHED'))
    expect(await state.apply(createAlias(1, 'a3'))).toEqual(ok)
    expect(await state.apply(createAlias(2, 'more'))).toEqual(ok)
    await state.apply(deleteAlias(1, 'a3'))
    expect(await state.apply(createAlias(1, 'again'))).toEqual(ok)
  })

  test('only an alias of the same tenant can be deleted, and only that alias stops working', async () => {
    await state.applyAll(createAlias(1, 'a'), createAlias(1, 'b'))
    expect(await state.apply(deleteAlias(2, 'a'))).toEqual(rejection('API_KEY_NOT_FOUND'))
    expect(await state.apply(deleteAlias(1, 'u1'))).toEqual(rejection('API_KEY_NOT_FOUND'))
    expect(await state.apply(deleteAlias(1, 'a'))).toEqual(ok)
    expect(await state.apply(deleteAlias(1, 'a'))).toEqual(rejection('API_KEY_NOT_FOUND'))
    expect(state.reader.key('a')).toBeUndefined()
    expect(state.reader.key('b')).toBeDefined()
    expect(state.reader.key('u1')).toBeDefined()
  })

  test('a key cannot be used for two aliases, or for a tenant and an alias', async () => {
    await state.apply(createAlias(1, 'a'))
    expect(await state.apply(createAlias(2, 'a'))).toEqual(rejection('KEY_EXISTS'))
    expect(await state.apply(createAlias(1, 'u2'))).toEqual(rejection('KEY_EXISTS'))
    expect(await state.apply(createTenant('a'))).toEqual(rejection('KEY_EXISTS'))
    expect(await state.apply(createAlias(9, 'x'))).toEqual(rejection('ENTITY_NOT_FOUND'))
  })
})

test('a replaced key that expires has the original lifetime, however often the old one is replaced', async () => {
  await state.apply(createTenant('u1'))
  const grant = {
    rules: [{ permissions: ['read'], spaces: [], keyPrefixes: null, topics: null, ...ANY_UPLOAD }],
    requestsPerSecond: 5,
  } as const
  await state.apply({ ...createAlias(1, 'k'), name: 'k', grant, ttlMs: 50_000 } as Command)
  for (const newKeyUuid of ['k2', 'k3']) {
    const tokenDigest = Buffer.from(newKeyUuid)
    const rotation = { timeMs: 1000, tenantId: 1, keyUuid: 'k', newKeyUuid, tokenDigest, overlapMs: 10 }
    expect(await state.apply({ type: 'key.rotate', ...rotation })).toEqual(ok)
    expect(state.reader.key(newKeyUuid)).toMatchObject({ expiresAtMs: 51_000, grant })
  }
  expect(state.reader.key('k')).toMatchObject({ expiresAtMs: 1010 })
})

describe('a command on behalf of a key', () => {
  const write = set('k', 'v', { tenantId: 1 })

  test('is applied while the alias exists, and rejected after its deletion, even in the same batch', async () => {
    await state.applyAll(createTenant('u1'), createAlias(1, 'a'))
    expect(await state.apply(asAlias('a', write))).toEqual({ ok: true, revision: 3 })
    const results = await state.applyAll(
      deleteAlias(1, 'a'),
      asAlias('a', set('late', 'v', { tenantId: 1 })),
      asAlias('a', publish('t', 'x', { tenantId: 1 })),
    )
    expect(results).toEqual([ok, rejection('ENTITY_NOT_FOUND'), rejection('ENTITY_NOT_FOUND')])
    expect([state.value('k', 1), state.value('late', 1)]).toEqual(['v', undefined])
  })

  test('is rejected if there has never been such a key, or if its tenant is being deleted', async () => {
    await state.applyAll(createTenant('u1'), createAlias(1, 'a'))
    expect(await state.apply(asAlias('x', write))).toEqual(rejection('ENTITY_NOT_FOUND'))
    expect(await state.apply(asAlias('u1', write))).toEqual(ok)
    await state.apply(deleteTenant('u1'))
    expect(await state.apply(asAlias('a', write))).toEqual(rejection('ENTITY_NOT_FOUND'))
  })
})

describe('deletion', () => {
  test('keys stop working immediately, the tenant is listed as deleting, and repeating the deletion succeeds', async () => {
    await state.applyAll(createTenant('u1'), createAlias(1, 'a'))
    expect(await state.apply(deleteTenant('u1'))).toEqual({ ok: true, revision: 3, entityId: 1 })
    expect(state.reader.key('u1')).toBeUndefined()
    expect(state.reader.key('a')).toBeUndefined()
    expect(state.reader.listTenants(0, 10)).toEqual([expect.objectContaining({ keyUuid: 'u1', status: 'deleting' })])
    expect(await state.apply(deleteTenant('u1'))).toEqual({ ok: true, revision: 4, entityId: 1 })
    expect(await state.apply(createAlias(1, 'b'))).toEqual(rejection('ENTITY_NOT_FOUND'))
    expect(await state.apply(setLimits(1, {}))).toEqual(rejection('ENTITY_NOT_FOUND'))
  })

  test('an unknown key or an alias results in API_KEY_NOT_FOUND', async () => {
    await state.applyAll(createTenant('u1'), createAlias(1, 'a'))
    expect(await state.apply(deleteTenant('nobody'))).toEqual(rejection('API_KEY_NOT_FOUND'))
    expect(await state.apply(deleteTenant('a'))).toEqual(rejection('API_KEY_NOT_FOUND'))
    expect(state.reader.key('a')).toBeDefined()
  })

  test('purge removes at most countMax records at a time, and finally all traces', async () => {
    await state.apply(createTenant('bystander'))
    await state.apply(set('kept', 'v', { tenantId: 1 }))
    const before = (await dumpOf(state.stores.current())).filter(
      (line) => !line.startsWith(APPLIED_KEY.toString('hex')),
    )
    await state.applyAll(createTenant('u1'), createAlias(2, 'a'))
    for (let at = 0; at < 7; at += 1) {
      await state.applyAll(
        set(`v${String(at)}`, 'x', { tenantId: 2, expiresAtMs: at % 2 === 0 ? 0 : 99_999 }),
        set(`c${String(at)}`, 'x', { tenantId: 2, space: 'cache', expiresAtMs: 88_888 }),
      )
    }
    expect(await state.apply(purge(2, 10))).toEqual(rejection('ENTITY_NOT_FOUND'))
    await state.apply(deleteTenant('u1'))
    expect(await state.apply(purge(2, 10))).toEqual(expect.objectContaining({ removedCount: 10, done: false }))
    expect(state.reader.usage(2)).toEqual(expect.objectContaining({ diskBytes: 0, memoryBytes: 12 }))
    expect(await state.apply(purge(2, 10))).toEqual(expect.objectContaining({ removedCount: 4, done: true }))
    expect(await state.apply(purge(2, 10))).toEqual(expect.objectContaining({ removedCount: 0, done: true }))
    expect(state.reader.tenant(2)).toBeUndefined()
    expect(await state.apply(deleteTenant('u1'))).toEqual(rejection('API_KEY_NOT_FOUND'))
    const after = (await dumpOf(state.stores.current())).filter((line) => !line.startsWith(APPLIED_KEY.toString('hex')))
    expect(after).toEqual(before)
  })

  test('purge can remove more records than one chunk from the same batch', async () => {
    await state.apply(createTenant('u1'))
    const sets = Array.from({ length: 700 }, (_, at) => set(`k${String(at)}`, 'v', { tenantId: 1 }))
    await state.applyAll(...sets.slice(0, 300))
    const results = await state.applyAll(...sets.slice(300), deleteTenant('u1'), purge(1, 650), purge(1, 650))
    expect(results.slice(-2)).toEqual([
      expect.objectContaining({ removedCount: 650, done: false }),
      expect.objectContaining({ removedCount: 50, done: true }),
    ])
    expect((await contentOf(state.stores.current())).map(({ key }) => key)).toEqual([APPLIED_KEY])
  })
})
