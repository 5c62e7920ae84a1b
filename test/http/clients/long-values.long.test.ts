// Strings and members that only Redis commands can write: over HTTP, in the client, in insic, and in a salvage.
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { isPage } from '../../../src/state/collection-records.ts'
import { salvageState } from '../../../src/state/salvage/salvage.ts'
import { PREFIXES } from '../../../src/storage/keyspace.ts'
import { eventually } from '../../support/eventually.ts'
import { parseExport } from '../../support/exports.ts'
import { LONG_TEXT, expectLongValues, storeLongValues } from '../../support/large-collections.ts'
import { ReplaceableMemoryStore } from '../../support/memory/replaceable-memory-store.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'
import { run } from '../../unit/cli/run.ts'
import { contentOf } from '../../unit/state/state-fixtures.ts'

const sizeBytes = Buffer.byteLength(LONG_TEXT)
const BYTES = Buffer.from(LONG_TEXT, 'latin1')

let node: RedisNode
let address: string
let token: string
let insi: InsiClient
beforeEach(async () => {
  node = await RedisNode.start({ config: 'limits: { valueSizeMax: 20MiB }' })
  address = `127.0.0.1:${node.http.port('public')}`
  token = await node.http.createKey()
  insi = connect(`http://${address}`, token)
})
afterEach(async () => {
  insi.close()
  await node.stop()
})

const storeBoth = async (): Promise<void> => storeLongValues(await node.connect(token))
const insic = (key: string, line: string, stdin = '') =>
  run(line.split(' '), { INSI_API_KEY: key, INSI_PUBLIC_ADDRESS: address }, { stdin })

test('get returns text and bytes, also for calls that the client would combine', async () => {
  await storeBoth()
  for (const [db, store] of [insi.values, insi.cache].entries()) {
    const { value, revision, ttlMs } = (await store.getEntry('long'))!
    expect([value === LONG_TEXT, ttlMs! > 4_000_000]).toEqual([true, true])
    expect((await store.entries('long')).entries).toMatchObject([{ type: 'string', value: '', sizeBytes, revision }])
    expect((await store.entries('long', { previewBytes: 5 })).entries).toMatchObject([{ value: '"é', sizeBytes }])
    await insi.redis(['SET', 'bytes', BYTES], { db })
    expect(BYTES.equals((await store.getBytes('bytes'))!)).toBe(true)
  }
  expect((await insi.values.getMany(Array(10).fill('long'))).every((one) => one === LONG_TEXT)).toBe(true)
})

test('a response counts until its client has left', async () => {
  const { requests, unread } = node.http.services.memory
  await insi.redis(['SETRANGE', 'zeros', sizeBytes, 'x'])
  const before = requests.totalBytes
  const { body } = await fetch(`http://${address}/db/api/v1/get?key=zeros`, { headers: { authorization: token } })
  expect(unread.totalBytes).toBeGreaterThan(sizeBytes)
  await body?.cancel()
  await eventually('it is released', () => (unread.totalBytes === 0 && requests.totalBytes <= before) || undefined)
})

test('operations that cannot return it say what to do, and change nothing', async () => {
  await storeBoth()
  const [get, advice] = [{ op: 'get', key: 'long' }, 'separate get request'] as const
  await expect(insi.values.getdel('long')).rejects.toThrow(advice)
  await expect(insi.transactions.txn({ then: [get, { op: 'delete', key: 'long' }] })).rejects.toThrow(advice)
  expect((await insi.transactions.batch([get]))[0]?.message).toContain(advice)
  await expect(insi.values.set('long', LONG_TEXT)).rejects.toThrow('too large')
  await expectLongValues(await node.connect(token))
})

test('loops and live views fetch it, and watches and insic show its size', async () => {
  await storeBoth()
  expect((await insi.values.json.entries('long').next()).value?.value === LONG_TEXT).toBe(true)
  expect((await insic(token, 'iterate entries long')).stdout).toBe(`long\t(string of ${sizeBytes} bytes)\n`)
  const watch = await insi.values.watch('long')
  let expected = LONG_TEXT
  for await (const { entries } of insi.values.live('long')) {
    expect(entries.get('long')?.value === expected).toBe(true)
    if (expected !== LONG_TEXT) break
    await insi.redis(['APPEND', 'long', '!'])
    expected += '!'
  }
  for await (const { changes } of watch) {
    expect(changes).toMatchObject([{ type: 'string', value: '', sizeBytes: sizeBytes + 1 }])
    break
  }
})

test('a body with commands has more room for base64, but not for text', async () => {
  const members = [BYTES, LONG_TEXT, 'short', Buffer.alloc(sizeBytes), BYTES]
  await insi.redis(['RPUSH', 'list', ...members])
  const found = (await insi.redis(['LRANGE', 'list', 0, -1], { as: 'bytes' })) as Uint8Array[]
  expect(members.map((one, at) => Buffer.from(one).equals(found[at]!))).not.toContain(false)
  const text = '?'.repeat(20_000_000)
  for (const [value, status] of [
    [text, 413],
    [{ base64: text }, 400],
  ])
    expect((await node.http.call('public', '/', { token, body: ['SET', 'key', value] })).status).toBe(status)
})

test('an export can be imported', async () => {
  await storeBoth()
  await insi.redis(['SET', Buffer.of(0xff), BYTES], { db: 2 })
  await insi.redis(['XADD', 'stream', '1-1', 'field', BYTES], { db: 2 })
  const other = await node.http.createKey()
  for (const store of ['', 'cache ']) {
    const { code, stdout } = await insic(token, `${store}export`)
    expect([code, await insic(other, `${store}import`, stdout)]).toMatchObject([0, { code: 0, stderr: '' }])
  }
  await expectLongValues(await node.connect(other))
  const { stdout } = await insic(other, 'export --db 2')
  const parts = parseExport(stdout).lines.filter(({ type }) => type === 'string')
  const string = parts.map(({ encoding = 'utf8', value }) => Buffer.from(value as string, encoding as BufferEncoding))
  expect([BYTES.equals(Buffer.concat(string)), stdout.split(BYTES.toString('base64')).length]).toEqual([true, 2])
})

test('a salvage keeps them, unless a piece is damaged', async () => {
  await storeBoth()
  const { store } = node.http.state.loaded
  /** Replaces the values of the running node with what a salvage makes of them. */
  const salvage = async (): Promise<void> => {
    const stores = new ReplaceableMemoryStore()
    await salvageState(store, await stores.beginReplacement(), { appliedIndexMin: 0, nowMs: Date.now() })
    await stores.commitReplacement()
    for (const { key } of (await contentOf(store)).filter((one) => one.key[0] === PREFIXES.value))
      await store.batch([{ type: 'put', key, value: stores.current().get(key)! }], { sync: true })
  }
  await salvage()
  await expectLongValues(await node.connect(token))
  for (const { key, value } of (await contentOf(store)).filter(
    (one) => isPage(one.key) && one.value.includes('\n2000.'),
  ))
    await store.batch([{ type: 'put', key, value: Buffer.from(value).fill(0, 100, 200) }], { sync: true })
  await salvage()
  await expect(insi.values.get('long')).rejects.toMatchObject({
    code: 'VALUE_LOST',
    message: expect.stringContaining('long'),
  })
  for (const read of ['GET long', 'HGET member field'])
    await expect(insi.redis(read.split(' '))).rejects.toThrow(/lost|damaged/i)
  expect(await insi.redis(['DEL', 'long', 'member'])).toBe(2)
})
