import { must } from '../../../../src/base/assert.ts'
import { encodeHead, isPage, isPiece, pageKeyOf } from '../../../../src/state/collection-records.ts'
import { ROOT_TENANT_ID } from '../../../../src/state/commands/commands.ts'
import { hasFeature } from '../../../../src/state/formats.ts'
import { APPLIED_KEY, decodeAppliedPoint } from '../../../../src/state/meta-records.ts'
import { salvageState } from '../../../../src/state/salvage/salvage.ts'
import type { SalvageReport } from '../../../../src/state/salvage/salvage.ts'
import { ContentAudit } from '../../../../src/state/state-hash.ts'
import {
  PREFIXES,
  auditKey,
  auditSource,
  authKey,
  dataKey,
  eventKey,
  tenantKey,
  usageKey,
} from '../../../../src/storage/keyspace.ts'
import type { OrderedStore } from '../../../../src/storage/ordered-store.ts'
import { ReplaceableMemoryStore } from '../../../support/memory/replaceable-memory-store.ts'
import {
  StateDriver,
  bump,
  cas,
  casRevision,
  contentOf,
  createAlias,
  createTenant,
  del,
  deleteTenant,
  dumpOf,
  expire,
  publish,
  purge,
  recountUsage,
  set,
  setLimits,
  setnx,
  sweep,
  txn,
} from '../state-fixtures.ts'

const TENANT = 1
const valueKey = (key: string, tenantId = TENANT): Buffer => dataKey(PREFIXES.value, tenantId, Buffer.from(key))
const options = { appliedIndexMin: 0, nowMs: 5_000 }

let stores: ReplaceableMemoryStore
let damaged: OrderedStore
beforeEach(async () => {
  stores = new ReplaceableMemoryStore()
  const driver = await StateDriver.open(stores)
  damaged = stores.current()
  await driver.applyAll(
    createTenant('tenant'),
    createAlias(TENANT, 'alias'),
    set('a', 'one', { tenantId: TENANT }),
    set('b', 'two', { tenantId: TENANT, expiresAtMs: 90_000 }),
    set('c', '7', { tenantId: TENANT }),
    set('session', 'x', { tenantId: TENANT, space: 'cache', evict: true, expiresAtMs: 80_000 }),
    set('kept', 'y', { tenantId: TENANT, space: 'cache' }),
    ...['1', '2', '3', '4'].map((data) => publish('news', data, { tenantId: TENANT })),
  )
})

async function damage(key: Buffer, at = -1, bits = 0x10): Promise<void> {
  const value = Buffer.from(must(damaged.get(key), 'the record is there'))
  const offset = at < 0 ? value.length + at : at
  value[offset] = must(value[offset], 'the offset is inside the record') ^ bits
  await damaged.batch([{ type: 'put', key, value }], { sync: true })
}

async function salvaged(): Promise<{ state: StateDriver; report: SalvageReport }> {
  const report = await salvageState(damaged, await stores.beginReplacement(), options)
  await stores.commitReplacement()
  const state = await StateDriver.open(stores)
  const audit = new ContentAudit()
  for (const record of await contentOf(stores.current())) audit.add(record)
  const applied = decodeAppliedPoint(must(stores.current().get(APPLIED_KEY), 'the state says how far it is'))
  expect(applied.contentSum).toBe(audit.sum)
  for (const [tenantId, [diskBytes, memoryBytes]] of await recountUsage(stores.current())) {
    expect(state.reader.usage(tenantId)).toMatchObject({ diskBytes, memoryBytes })
  }
  return { state, report }
}

test('an intact state is copied unchanged, record by record', async () => {
  const before = await dumpOf(damaged)
  const { report } = await salvaged()
  expect(report).toMatchObject({ lossCount: 0, isIncomplete: false, isExact: true })
  expect(await dumpOf(stores.current())).toEqual(before)
})

test('the keys of a salvaged state are counted in the background', async () => {
  const { reader } = (await salvaged()).state
  const isMissing: boolean[] = []
  await reader.countMissing(
    async () => void isMissing.push(reader.isBeingCounted({ space: 'value', number: 0 }, TENANT)),
  )
  expect([isMissing[0], isMissing.at(-1)]).toEqual([true, false])
  expect(await reader.count('value', TENANT, Buffer.alloc(0), 5_000)).toBe(3)
})

test.each([
  ['a derivable record', () => damage(usageKey(TENANT))],
  ['a value', () => damage(valueKey('a'))],
  ['its applied index', () => damage(APPLIED_KEY)],
  ['a record that is simply missing', () => damaged.batch([{ type: 'del', key: valueKey('a') }], { sync: true })],
])('a state that has lost %s differs from that of other members', async (_what, harm) => {
  await harm()
  expect((await salvaged()).report.isExact).toBe(false)
})

describe('a damaged value', () => {
  const lost = expect.objectContaining({ code: 'VALUE_LOST' })

  test('has its own error, and everything else is available', async () => {
    await damage(valueKey('a'))
    const { state, report } = await salvaged()
    expect(report.losses).toEqual(["name-of-tenant's value for the key 'a'"])
    expect(report.isIncomplete).toBe(false)
    expect(() => state.value('a', TENANT)).toThrow(lost)
    expect(state.value('b', TENANT)).toBe('two')
    expect(state.reader.lostValueCount).toBe(1)
  })

  test('is named with its database if its key is not text', async () => {
    const key = Buffer.of(0xfe, 3, 0xff)
    await (
      await StateDriver.open(stores)
    ).apply({ type: 'kv.set', timeMs: 1, space: 'value', tenantId: TENANT, key, value: key, ttlMs: 0 })
    await damage(dataKey(PREFIXES.value, TENANT, key))
    const { report } = await salvaged()
    expect(report.losses).toEqual([String.raw`name-of-tenant's value for the key '\xff' in database 3`])
    expect(report.isIncomplete).toBe(false)
  })

  test('does not affect any decisions, and can be written or deleted', async () => {
    await damage(valueKey('a'))
    await damage(valueKey('c'))
    const { state } = await salvaged()
    const at = { tenantId: TENANT }
    const refused = { ok: false, code: 'VALUE_LOST' }
    for (const command of [
      cas('c', '7', '8', at),
      casRevision('c', 5, '8', at),
      bump('c', 1n, 0n, at),
      expire('c', 9_000, at),
    ]) {
      expect(await state.apply(command)).toMatchObject(refused)
    }
    expect(await state.apply(setnx('c', '8', at))).toMatchObject({ ok: false, code: 'KEY_EXISTS' })
    const compare = { space: 'value', key: Buffer.from('c') } as const
    expect(await state.apply(txn([{ ...compare, type: 'value', value: Buffer.from('7') }], {}, TENANT))).toMatchObject(
      refused,
    )
    expect(await state.apply(txn([{ ...compare, type: 'exists' }], {}, TENANT))).toMatchObject({ succeeded: true })
    expect(await state.apply(set('c', 'new', at))).toMatchObject({ ok: true })
    expect(await state.apply(del('a', at))).toMatchObject({ ok: true })
    expect(state.value('c', TENANT)).toBe('new')
    expect(state.value('a', TENANT)).toBeUndefined()
    expect(state.reader.lostValueCount).toBe(0)
  })

  test('still expires if the expiry index has its time', async () => {
    await damage(valueKey('b'))
    const { state } = await salvaged()
    expect(() => state.value('b', TENANT, 89_999)).toThrow(lost)
    expect(state.value('b', TENANT, 90_000)).toBeUndefined()
    await state.apply(sweep(9, { tenantId: TENANT, timeMs: 100_000 }))
    expect(state.reader.lostValueCount).toBe(0)
  })
})

test('a string that has lost a piece cannot be read, and deleting it frees all of it', async () => {
  const at = { tenantId: TENANT, space: 'value', timeMs: 1_000 } as const
  const key = Buffer.from('text')
  const pieces = async () => (await contentOf(stores.current())).filter((one) => isPiece(one.key))
  const patch = { type: 'kv.patch', ...at, key, sizeBytes: 10_000, ranges: [], expiresAtMs: 0, isFree: false } as const
  const driver = await StateDriver.open(stores)
  await driver.applyAll({ type: 'kv.set', ...at, key, value: key, ttlMs: 0 }, patch)
  await damage((await pieces())[2]!.key)

  const { state, report } = await salvaged()

  expect(report.losses).toEqual(["a part of name-of-tenant's value for the key 'text'"])
  expect(state.reader.usage(TENANT).diskBytes).toBe(10 + 10_004)
  expect(() => state.reader.get('value', TENANT, key, 0)).toThrow(expect.objectContaining({ code: 'VALUE_LOST' }))
  const lost = { code: 'VALUE_LOST' }
  expect(await state.applyAll({ type: 'kv.get', ...at, key }, { ...patch, sizeBytes: 10_001 })).toMatchObject([
    lost,
    lost,
  ])
  await state.apply(del('text', at))
  expect([await pieces(), state.reader.lostValueCount, state.reader.usage(TENANT).diskBytes]).toEqual([[], 0, 10])
})

describe.each(['value', 'cache'] as const)('a collection with pages in the space %s', (space) => {
  const at = { tenantId: TENANT, space, timeMs: 1_000 }
  const id = Buffer.alloc(12, 7)
  const [head, page] = [Buffer.from('list'), pageKeyOf(id, 2)]
  const storeKey = (key: Buffer): Buffer => dataKey(PREFIXES[space], TENANT, key)
  const pageCount = async (): Promise<number> =>
    (await contentOf(stores.current())).filter(({ key }) => key[0] === PREFIXES[space] && isPage(key)).length
  const name = `name-of-tenant's ${space === 'value' ? 'value' : 'cache entry'} for the key 'list'`
  let driver: StateDriver
  beforeEach(async () => {
    const put = {
      type: 'kv.put',
      ...at,
      expiresAtMs: 0,
      isCollection: false,
      keepsPages: false,
      isFree: false,
    } as const
    const value = encodeHead({
      type: 'list',
      memberCount: 3,
      id,
      pagesBytes: 72,
      content: Buffer.from('root'),
      fieldTimes: null,
    })
    driver = await StateDriver.open(stores)
    await driver.applyAll(
      { ...put, key: head, value, isCollection: true },
      ...[1, 2, 3].map((number) => ({ ...put, key: pageKeyOf(id, number), value: Buffer.from('page') })),
    )
  })

  test('loses only a damaged page, and deleting it frees all of them', async () => {
    await damage(storeKey(page))
    const { state, report } = await salvaged()
    expect(report).toMatchObject({ losses: [`a part of ${name}`], isIncomplete: false })
    expect(() => state.reader.get(space, TENANT, page, 0)).toThrow(expect.objectContaining({ code: 'VALUE_LOST' }))
    expect(await pageCount()).toBe(3)
    await state.applyAll(del('list', at), sweep(9, at))
    expect([await pageCount(), state.reader.lostValueCount]).toEqual([0, 0])
    expect(state.reader.usage(TENANT)).toMatchObject({ diskBytes: 10, memoryBytes: 13 })
  })

  test.each<[string, number, number]>([
    ['its content', -1, 1],
    ...[1, 2, 4, 5, 6, 8, 16, 32, 64, 128].map((bits): [string, number, number] => [
      `the bits ${bits} of its version`,
      0,
      bits,
    ]),
  ])('is lost with its pages if its head has damage in %s', async (_what, offset, bits) => {
    await damage(storeKey(head), offset, bits)
    expect((await salvaged()).report).toMatchObject({ losses: [name], isIncomplete: false })
    expect(await pageCount()).toBe(0)
  })

  test('does not take a page with the version of a head for one', async () => {
    await damage(storeKey(page), 0, 5)
    expect((await salvaged()).report.losses).toEqual([`a part of ${name}`])
  })

  test('that was deleted leaves nothing, and its damaged pages are not taken for unknown keys', async () => {
    await driver.apply(del('list', at))
    await damage(storeKey(page))
    const { state, report } = await salvaged()
    expect(report).toMatchObject({ lossCount: 1, isIncomplete: false })
    expect([await pageCount(), state.reader.expiredTenants(5_000)]).toEqual([0, []])
  })

  test('still keeps earlier releases out if the record with the format version is damaged', async () => {
    await damage(APPLIED_KEY)
    expect(hasFeature((await salvaged()).state.machine.loaded.applied, 'collections')).toBe(true)
  })

  test.each([0, 1])('is purged in steps with its tenant, after %d deletions', async (count) => {
    await driver.applyAll(...[del('list', at)].slice(0, count), deleteTenant('tenant'))
    while (driver.reader.tenant(TENANT) !== undefined) await driver.apply(purge(TENANT, 1))
    expect((await dumpOf(stores.current())).filter((line) => line.includes(id.toString('hex')))).toEqual([])
  })
})

describe('a damaged internal record', () => {
  test('with the usage is computed again', async () => {
    await damage(usageKey(TENANT))
    expect((await salvaged()).report.lossCount).toBe(0)
  })

  test('of a key is recreated from its tenant', async () => {
    const { tokenDigest: _digest, ...key } = must(
      (await StateDriver.open(stores)).reader.key('alias'),
      'there is an alias',
    )
    await damage(authKey('alias'))
    const { state, report } = await salvaged()
    expect(report.lossCount).toBe(0)
    expect(state.reader.key('alias')).toMatchObject(key)
  })

  test('of an alias of root is recreated, so that the alias can be deleted', async () => {
    const driver = await StateDriver.open(stores)
    await driver.apply(createAlias(ROOT_TENANT_ID, 'of-root'))
    damaged = stores.current()
    await damage(authKey('of-root'))
    const { state, report } = await salvaged()
    expect(report.lossCount).toBe(0)
    const deletion = { type: 'key.delete', timeMs: 0, tenantId: ROOT_TENANT_ID, keyUuid: 'of-root' } as const
    expect(await state.apply(deletion)).toMatchObject({ ok: true })
  })

  test('of a key is reported once tenants no longer list their keys, and no deleted key comes back', async () => {
    const driver = await StateDriver.open(stores)
    const quota = { type: 'limits.set', timeMs: 0, tenantId: TENANT, limits: { apiKeys: 5 } } as const
    const deletion = { type: 'key.delete', timeMs: 0, tenantId: TENANT, keyUuid: 'alias' } as const
    await driver.applyAll(createAlias(TENANT, 'lost'), createAlias(TENANT, 'kept'), quota, deletion)
    damaged = stores.current()
    await damage(authKey('lost'))
    const { state, report } = await salvaged()
    expect(report.losses).toEqual([expect.stringContaining('the API key lost')])
    expect([...state.reader.keysOf(TENANT)]).toMatchObject([{ keyUuid: 'kept' }])
  })

  test.each([
    ['a tenant', tenantKey(TENANT + 1)],
    ['its own key', authKey('tenant')],
  ])('of %s that was restored in place leaves its keys with the restored data', async (_, key) => {
    const driver = await StateDriver.open(stores)
    const tenantId = TENANT + 1
    await driver.applyAll(
      setLimits(TENANT, { apiKeys: 5 }),
      { type: 'restore.begin', timeMs: 0, keyUuid: 'r', scopeUuid: 'r', name: 'r', tokenDigest: Buffer.alloc(32) },
      { type: 'restore.end', timeMs: 0, tenantId, ending: { type: 'replace', replacedId: TENANT } },
    )
    damaged = stores.current()
    await damage(key)
    const { state } = await salvaged()
    await state.apply(purge(TENANT, 100))
    expect(['tenant', 'alias'].map((one) => state.reader.key(one)?.tenantId)).toEqual([tenantId, tenantId])
    expect([...state.reader.keysOf(tenantId)]).toMatchObject([{ keyUuid: 'alias' }])
  })

  test('of a tenant is recreated from its keys, without its name and limits', async () => {
    await damage(tenantKey(TENANT))
    const { state, report } = await salvaged()
    expect(report.losses).toEqual([expect.stringContaining('the name and limits of entity 1')])
    expect(state.reader.tenant(TENANT)).toMatchObject({
      keyUuid: 'tenant',
      cacheBits: 0,
      isProtected: false,
      notifyBits: 0,
      hasStrictTokens: false,
      name: 'salvaged-1',
    })
    expect([...state.reader.keysOf(TENANT)]).toMatchObject([{ keyUuid: 'alias' }])
    expect(state.value('a', TENANT)).toBe('one')
    expect(await state.apply(createTenant('next'))).toMatchObject({ entityId: TENANT + 1 })
  })

  test('of an event also removes all earlier events, and subscribers are notified', async () => {
    const [first, , third] = (await StateDriver.open(stores)).reader.events(TENANT, 0, 10)
    await damage(eventKey(TENANT, 1))
    const { state } = await salvaged()
    expect(state.reader.events(TENANT, 0, 10).map(({ data }) => data.toString())).toEqual(['3', '4'])
    expect(state.reader.eventWindow(TENANT).trimmedThrough).toBeGreaterThan(must(first, 'there were events').eventId)
    expect(state.reader.eventWindow(TENANT).trimmedThrough).toBeLessThan(must(third, 'there were events').eventId)
    expect(await state.apply(publish('news', '5', { tenantId: TENANT }))).toMatchObject({ ok: true })
  })

  test('of the audit log is lost, and the others remain', async () => {
    const driver = await StateDriver.open(stores)
    const note = Buffer.from('{}')
    await driver.applyAll(
      { type: 'audit.note', timeMs: 0, tenantId: ROOT_TENANT_ID, note },
      { type: 'audit.note', timeMs: 0, tenantId: ROOT_TENANT_ID, note },
    )
    const { appliedIndex } = driver.machine
    damaged = stores.current()
    await damage(auditKey(appliedIndex, auditSource(ROOT_TENANT_ID, false)))
    const { state, report } = await salvaged()
    expect(report.losses).toEqual(['an audit log record'])
    const revisions: number[] = []
    await state.reader.eachAuditRecord(appliedIndex + 1, ({ revision }) => revisions.push(revision) > 0)
    expect(revisions).toEqual([appliedIndex - 1])
  })

  test('with the applied index is recreated from the newest revision', async () => {
    const before = (await StateDriver.open(stores)).machine.appliedIndex
    await damage(APPLIED_KEY)
    const { state } = await salvaged()
    expect(state.machine.appliedIndex).toBe(before)
    expect(await state.apply(createTenant('next'))).toMatchObject({ entityId: TENANT + 1 })
  })
})

test('missing records and invalid keys are reported', async () => {
  await damaged.batch([{ type: 'del', key: valueKey('a') }], { sync: true })
  expect((await salvaged()).report).toMatchObject({ lossCount: 1, isIncomplete: true })
  damaged = stores.current()
  const bytes = must(damaged.get(valueKey('c')), 'the record is there')
  await damaged.batch([{ type: 'put', key: Buffer.concat([valueKey('c'), Buffer.of(0xff)]), value: bytes }], {
    sync: true,
  })
  expect((await salvaged()).report).toMatchObject({ lossCount: 1, isIncomplete: true })
})
