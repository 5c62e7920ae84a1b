// The records of blobs: quotas, expectations, deadlines, and what the nodes are told about their content.
import type { BlobExpectation } from '../../../../src/state/commands/blob-codec.ts'
import type { Change } from '../../../../src/state/changes.ts'
import type { Command } from '../../../../src/state/commands/commands.ts'
import { salvageState } from '../../../../src/state/salvage/salvage.ts'
import { PREFIXES, dataKey } from '../../../../src/storage/keyspace.ts'
import { replaceMethod } from '../../../sim/replace-method.ts'
import { ReplaceableMemoryStore } from '../../../support/memory/replaceable-memory-store.ts'
import { StateDriver, createTenant, deleteTenant, dumpOf, purge, set } from '../state-fixtures.ts'

const TENANT = 1
const idOf = (name: string): Buffer => Buffer.alloc(16, name)
const hashOf = (name: string): Buffer => Buffer.alloc(32, name)

interface PutOptions {
  readonly sizeBytes?: number
  readonly expected?: BlobExpectation
  readonly timeMs?: number
}

/** The content has the given name. */
const put = (key: string, name: string, { expected = 'nothing', sizeBytes = 10, timeMs = 1_000 }: PutOptions = {}) => ({
  type: 'blob.put' as const,
  tenantId: TENANT,
  key: Buffer.from(key),
  expected,
  deadlineMs: 2_000,
  timeMs,
  contentId: idOf(name),
  sizeBytes,
  sha256: hashOf(name),
  contentType: 'text/plain',
})
const remove = (key: string, expected: BlobExpectation = 'anything'): Command => ({
  type: 'blob.delete',
  timeMs: 1_000,
  tenantId: TENANT,
  key: Buffer.from(key),
  expected,
})

let stores: ReplaceableMemoryStore
let driver: StateDriver
let changes: Change[]
beforeEach(async () => {
  stores = new ReplaceableMemoryStore()
  driver = await StateDriver.open(stores)
  changes = []
  driver.machine.setChangeListener({ onApplied: (some) => changes.push(...some) })
  await driver.applyAll(createTenant('tenant', { diskBytes: 100 }))
})

const usage = (): number => driver.machine.reader.usage(TENANT).diskBytes
const codesOf = async (...commands: Command[]): Promise<unknown[]> =>
  (await driver.applyAll(...commands)).map((result) => (result === undefined || result.ok ? null : result.code))

test('the keys of blobs cannot take up much more space than the quota', async () => {
  const keys = Array.from({ length: 40 }, (_, at) => `${at}`.padEnd(32_000, 'x'))
  const codes = await codesOf(...keys.map((key) => put(key, key.slice(0, 2), { sizeBytes: 0 })))
  const storedCount = codes.indexOf('DISK_LIMIT_EXCEEDED')
  expect(storedCount).toBe(32)
  expect(usage()).toBe(0)
  expect(await codesOf(remove(keys[0] ?? ''), put('short', 'a', { sizeBytes: 0 }))).toEqual([null, null])
  await driver.applyAll(deleteTenant('tenant'), purge(TENANT, 100))
})

test('content counts as disk usage, but keys do not', async () => {
  expect(await codesOf(put('a', 'one', { sizeBytes: 60 }), put('b', 'two', { sizeBytes: 41 }))).toEqual([
    null,
    'DISK_LIMIT_EXCEEDED',
  ])
  expect(usage()).toBe(60)
  expect(await codesOf(put('b', 'two', { sizeBytes: 40 }), remove('a'), remove('a'))).toEqual([
    null,
    null,
    'KEY_NOT_FOUND',
  ])
  expect(usage()).toBe(40)
})

test('a blob is only replaced or deleted if it is the expected one', async () => {
  expect(await codesOf(put('a', 'one'), put('a', 'two'), put('a', 'two', { expected: hashOf('none') }))).toEqual([
    null,
    'BLOB_EXISTS',
    'BLOB_CHANGED',
  ])
  expect(await codesOf(put('b', 'two', { expected: 'blob' }), remove('a', hashOf('none')))).toEqual([
    'BLOB_CHANGED',
    'BLOB_CHANGED',
  ])
  expect(await codesOf(put('a', 'two', { expected: hashOf('one'), sizeBytes: 30 }))).toEqual([null])
  expect(usage()).toBe(30)
  expect(driver.machine.reader.blob(TENANT, Buffer.from('a'))).toMatchObject({ sizeBytes: 30, sha256: hashOf('two') })
})

test('a command that is applied after its deadline is rejected, because the content may be gone', async () => {
  const late = set('clock', 'x', { timeMs: 2_001 })
  expect(await codesOf(put('a', 'one', { timeMs: 2_000 }), late, put('b', 'two'))).toEqual([
    null,
    null,
    'UPLOAD_EXPIRED',
  ])
})

test('nodes are told which content to add and to remove, including when a tenant is deleted', async () => {
  await driver.applyAll(put('a', 'one'), put('a', 'two', { expected: 'anything' }), put('b', 'three'))
  await driver.applyAll(deleteTenant('tenant'), purge(TENANT, 100))
  const told = changes.flatMap((change) =>
    change.type === 'blob' ? [[String(change.key), change.contentId, change.previousId]] : [],
  )
  expect(told).toEqual([
    ['a', idOf('one'), null],
    ['a', idOf('two'), idOf('one')],
    ['b', idOf('three'), null],
    ['a', null, idOf('two')],
    ['b', null, idOf('three')],
  ])
  expect(driver.machine.reader.tenant(TENANT)).toBeUndefined()
})

test('deleting a whole page of blobs while it is being read does not hide the ones after it', async () => {
  await driver.applyAll(put('a', 'one'), put('b', 'two'), put('c', 'three'))
  const store = stores.current()
  const restore = replaceMethod(store, 'iterate', (original) => (range) => {
    restore()
    const iterator = original.call(store, range)
    replaceMethod(iterator, 'next', (next) => async (...bounds) => {
      const entries = await next.call(iterator, ...bounds)
      await driver.applyAll(remove('a'), remove('b'))
      return entries
    })
    return iterator
  })
  const found = await driver.reader.blobs(TENANT, Buffer.alloc(0), 2)
  expect(found.map(({ key }) => String(key))).toEqual(['c'])
})

test('a salvaged state has the intact blobs and names the damaged ones', async () => {
  await driver.applyAll(put('a', 'one'), put('b', 'two', { sizeBytes: 20 }))
  const key = dataKey(PREFIXES.blob, TENANT, Buffer.from('a'))
  await stores.current().batch([{ type: 'put', key, value: Buffer.alloc(40) }], { sync: false })
  const target = new ReplaceableMemoryStore()
  const report = await salvageState(stores.current(), target.current(), { appliedIndexMin: 0, nowMs: 5_000 })
  expect(report.losses).toEqual(["the blob with the key 'a'"])
  const salvaged = await StateDriver.open(target)
  expect(salvaged.machine.reader.usage(TENANT).diskBytes).toBe(20)
  expect(await dumpOf(target.current())).not.toEqual([])
})
