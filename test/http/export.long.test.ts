// Exports of much data: they show one moment, harm no other tenant, and end with an error unless they are whole.
import { randomBytes } from 'node:crypto'
import { readdir, rm } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import path from 'node:path'
import { systemClock } from '../../src/base/clock.ts'
import type { Clock } from '../../src/base/clock.ts'
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { EXPORT_PART_BYTES_MAX } from '../../src/contract/export-format.ts'
import { EXPORTS_MAX } from '../../src/contract/limits.ts'
import { API_PREFIX } from '../../src/contract/route.ts'
import { PREFIXES, dataKey } from '../../src/storage/keyspace.ts'
import { encodeLostRecord } from '../../src/storage/record.ts'
import { eventually } from '../support/eventually.ts'
import { failureOf, parseExport, stalledExport, textOf } from '../support/exports.ts'
import type { Line } from '../support/exports.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import type { HttpNodeOptions } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

const MIB = 1024 * 1024

let node: RedisNode
let token: string
let insi: InsiClient
const responses: IncomingMessage[] = []

async function start(options: HttpNodeOptions = {}): Promise<void> {
  node = await RedisNode.start(options)
  token = await node.http.createKey()
  insi = connect(`http://127.0.0.1:${node.http.port('public')}`, token)
}
afterEach(async () => {
  for (const response of responses.splice(0)) response.destroy()
  await untilEnded()
  insi.close()
  await node.stop()
})

const untilEnded = () => eventually('no export runs', () => node.http.services.exports.count === 0 || undefined)
const exported = async () => parseExport(await textOf(insi.export()))

async function stall(key = token, query = ''): Promise<IncomingMessage> {
  const response = await stalledExport(node.http.port('public'), key, query)
  responses.push(response)
  return response
}

/** More than the buffers of a connection can take, because JSON needs six bytes for each zero. It comes first in an export. */
async function addBallast(client = insi): Promise<void> {
  for (let at = 0; at < 4; at += 1) await client.cache.in({ db: 0 }).set(`ballast:${at}`, '\0'.repeat(MIB))
}

const bytesOf = (lines: readonly Line[], key: string): Buffer =>
  Buffer.concat(
    lines
      .filter((line) => line['key'] === key)
      .map(({ content, encoding, value }) =>
        Buffer.from(String(content ?? value), content || encoding ? 'base64' : 'utf8'),
      ),
  )

async function contentFiles(): Promise<string[]> {
  const all = await readdir(node.http.directory, { recursive: true, withFileTypes: true })
  return all.filter((one) => one.isFile()).map((one) => path.join(one.parentPath, one.name))
}

test('long strings, files and large collections come in parts', async () => {
  await start()
  const redis = await node.connect(token)
  const strings = { whole: randomBytes(MIB), pieces: randomBytes(20_000), long: Buffer.from('ü€'.repeat(MIB)) }
  const [file, large] = [randomBytes(2 * EXPORT_PART_BYTES_MAX), randomBytes(5 * MIB)]
  const members = Array.from({ length: 20_000 }, (_, at) => `member ${at}`.padEnd(50))
  for (const [key, value] of Object.entries(strings)) await redis.send('SET', key, value)
  await redis.send('SETRANGE', 'pieces', 5, strings.pieces.fill('x', 5, 6).subarray(5, 6))
  await redis.send('RPUSH', 'list', ...members)
  await redis.send('RPUSH', 'large', 'a', large, strings.long)
  await insi.blobs.set('file', file)

  const { end, lines } = await exported()
  for (const [key, value] of Object.entries({ ...strings, file })) expect(bytesOf(lines, key).equals(value)).toBe(true)
  const linesOf = (key: string) => lines.filter((line) => line['key'] === key)
  const partsOf = (key: string) => linesOf(key).map(({ more, part, size, type }) => [type, size, part, more])
  expect(partsOf('whole')).toEqual([
    ['string', MIB, undefined, true],
    ['string', MIB, 1, undefined],
  ])
  expect(partsOf('file')).toEqual([
    ['file', file.length, undefined, true],
    ['file', file.length, 1, undefined],
  ])
  const membersOf = (key: string) =>
    JSON.stringify(
      linesOf(key)
        .flatMap((line) => line['members'])
        .flat(),
    )
  expect(membersOf('list') === JSON.stringify(members)).toBe(true)
  expect(membersOf('large') === JSON.stringify(['a', { base64: large.toString('base64') }, String(strings.long)])).toBe(
    true,
  )
  expect(end).toMatchObject({ entries: 5, files: 1 })
})

test('a database that needs several iterators has each key once', async () => {
  await start()
  const keys = Array.from({ length: 300 }, (_, at) => String(1_000 + at))
  for (const key of keys) await insi.values.set(key, 'x'.repeat(MIB / 4))
  expect((await exported()).lines.map(({ key }) => key)).toEqual(keys)
})

test('it shows the moment at which it began, whatever is written or deleted later', async () => {
  await start()
  const redis = await node.connect(token)
  await addBallast()
  await insi.cache.set('session', 'old')
  await insi.values.set('stock', 'old')
  await insi.blobs.set('invoice', 'old')
  await redis.send('SADD', 'set', ...Array.from({ length: 1_000 }, (_, at) => `member ${at}`))
  const before = await exported()

  const response = await stall()
  await insi.cache.set('session', 'new')
  await insi.values.set('stock', 'new')
  await insi.values.set('order', 'new')
  await insi.blobs.delete('invoice')
  await redis.send('DEL', 'set')

  expect(node.http.services.exports.count).toBe(1)
  expect(JSON.stringify(parseExport(await textOf(response)).lines) === JSON.stringify(before.lines)).toBe(true)
})

test('keys and fields that have expired are left out, even before they are removed', async () => {
  let aheadMs = 0
  await start({ clock: { ...systemClock, nowMs: () => systemClock.nowMs() + aheadMs } })
  await (
    await node.connect(token)
  ).sendAll([
    ['SET', 'gone', '1', 'EX', 3_600],
    ['HSET', 'hash', 'a', '1', 'b', '2'],
    ['HEXPIRE', 'hash', 3_600, 'FIELDS', 1, 'a'],
  ])
  aheadMs = 7_200_000
  expect((await exported()).lines).toEqual([{ key: 'hash', db: 0, type: 'hash', members: [['b', '2']] }])
})

test('it waits for a large commit of its tenant that is half applied, but not for that of another', async () => {
  await start()
  const { proposer } = node.http.services
  const submit = proposer.submit.bind(proposer)
  const [reached, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  proposer.submit = async (command, isWanted) => {
    const result = await submit(command, isWanted)
    if (command.type !== 'commit.step') return result
    reached.resolve()
    return release.promise.then(() => result)
  }
  const writing = (await node.connect(token)).send('EVAL', "for i = 1, 5000 do redis.call('SET', 'k' .. i, i) end", 0)
  await reached.promise
  const exporting = exported()
  await eventually('the export waits', () => node.http.services.exports.count === 1 || undefined)

  expect(parseExport(await textOf(insi.withKey(await node.http.createKey()).export())).lines).toEqual([])
  release.resolve()
  await writing
  expect((await exporting).end['entries']).toBe(5_000)
})

describe('it fails, and says why,', () => {
  test('if a value is lost', async () => {
    await start()
    const { tenantId } = node.http.state.reader.tenantsNamed('test')[0]!
    const key = dataKey(PREFIXES.value, tenantId, Buffer.from('stock'))
    await node.http.state.loaded.store.batch([{ type: 'put', key, value: encodeLostRecord(key, 1, 0) }], {
      sync: false,
    })
    await expect(exported()).rejects.toMatchObject({ code: 'VALUE_LOST', message: expect.stringContaining("'stock'") })
    expect(await failureOf(await stall())).toMatchObject({ insi_export_error: 'VALUE_LOST' })
  })

  test('if damage hides a key', async () => {
    await start()
    for (const key of ['order', 'stock']) await insi.values.set(key, '1')
    const { tenantId } = node.http.state.reader.tenantsNamed('test')[0]!
    const key = dataKey(PREFIXES.value, tenantId, Buffer.from('stock'))
    await node.http.state.loaded.store.batch([{ type: 'del', key }], { sync: false })
    await expect(exported()).rejects.toMatchObject({ code: 'VALUE_LOST' })
  })

  test('if no node can read a file', async () => {
    await start()
    await insi.blobs.set('invoice', 'content')
    for (const file of await contentFiles()) await rm(file)
    await expect(exported()).rejects.toMatchObject({
      code: 'BLOB_UNAVAILABLE',
      message: expect.stringContaining("'invoice'"),
    })
  })

  /** Intervals pass a hundred times as fast. */
  const hurried: Clock = {
    ...systemClock,
    every: (ms, ...rest) => systemClock.every(ms === 10_000 ? 100 : ms, ...rest),
  }

  test.each<[string, string, (keyId: string) => unknown]>([
    ['its API key is revoked', 'AUTHENTICATION_FAILED', (keyId) => insi.keys.delete(keyId)],
    ['the node stops', 'NODE_STOPPING', () => node.http.services.exports.stop()],
    [
      'the disk is almost full',
      'DISK_FULL',
      () => {
        const status = node.http.replicator.status()
        node.http.replicator.status = () => ({ ...status, diskRoom: 'short' })
      },
    ],
    [
      'the memory runs out',
      'OVERLOADED',
      () => Object.assign(node.http.services.nodeMemory, { isExhausted: () => true }),
    ],
  ])('if %s, even while its reader is idle', async (_name, code, cause) => {
    await start({ clock: hurried })
    await addBallast()
    const { id, key } = await insi.keys.create('nightly', { permissions: ['read'] })
    const response = await stall(key)
    await cause(id)
    await untilEnded()
    expect(await failureOf(response)).toMatchObject({ insi_export_error: code })
  })

  test('if its token expires', async () => {
    let aheadMs = 0
    await start({
      clock: { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + aheadMs },
      config: 'limits:\n  answerTimeout: 10m',
    })
    await addBallast()
    const response = await stall(
      await insi.keys.createToken({ permissions: ['read'], keyPrefixes: ['ballast:'], ttlMs: 120_000 }),
    )
    aheadMs = 180_000
    await untilEnded()
    expect(await failureOf(response)).toMatchObject({ insi_export_error: 'AUTHENTICATION_FAILED' })
  })
})

test('a reader that is idle loses its slot, and does not get a complete response', async () => {
  await start({ config: 'limits:\n  answerTimeout: 1s' })
  await addBallast()
  const response = await stall()
  await untilEnded()
  await expect(textOf(response)).rejects.toThrow()
})

test('a reader that is slow but steady gets all of it', async () => {
  let aheadMs = 0
  const timers = new Map<() => void, number>()
  const after: Clock['after'] = (ms, callback, ...rest) => {
    if (ms !== 600_000) return systemClock.after(ms, callback, ...rest)
    timers.set(callback, aheadMs + ms)
    return { cancel: () => void timers.delete(callback) }
  }
  await start({ clock: { ...systemClock, after }, config: 'limits:\n  answerTimeout: 10m' })
  await addBallast()
  const chunks: Buffer[] = []
  for await (const chunk of await stall()) {
    chunks.push(chunk)
    aheadMs += 60_000
    for (const [callback, dueMs] of timers) if (dueMs <= aheadMs) callback()
  }
  expect(parseExport(String(Buffer.concat(chunks))).end['entries']).toBe(4)
})

test('the users and devices of an application leave a slot to their tenant, and half of the slots to all tenants', async () => {
  await start()
  const rights = { permissions: ['read'], keyPrefixes: ['ballast:'] } as const
  const statuses = []
  let owner = token
  for (let count = 0; count <= EXPORTS_MAX / 2; count += 1) {
    owner = await node.http.createKey()
    await addBallast(insi.withKey(owner))
    const { key } = await insi.withKey(owner).keys.create('device', rights)
    statuses.push((await stall(key)).statusCode, (await stall(key)).statusCode)
  }
  expect(statuses).toEqual([200, 503, 200, 503, 200, 503, 200, 503, 503, 503])
  const { key } = await insi.withKey(owner).keys.create('nightly', { permissions: ['read'] })
  for (const one of [owner, key]) expect((await stall(one)).statusCode).toBe(200)
})

test('stalled exports take neither the slots of other tenants, nor that of the backup, nor keep the files of others', async () => {
  await start()
  await addBallast()
  const user = await insi.keys.createToken({ permissions: ['read'], keyPrefixes: ['ballast:'], ttlMs: 3_600_000 })
  const statuses = []
  for (const key of [user, user, token, token]) statuses.push((await stall(key)).statusCode)
  expect(statuses).toEqual([200, 503, 200, 503])

  const other = insi.withKey(await node.http.createKey())
  await other.blobs.set('invoice', 'content')
  expect(parseExport(await textOf(other.export())).end['files']).toBe(1)
  await other.blobs.delete('invoice')
  await eventually('the file is removed', async () => (await contentFiles()).length === 0 || undefined)

  while (node.http.services.exports.count < EXPORTS_MAX) {
    const key = await node.http.createKey()
    await addBallast(insi.withKey(key))
    for (const _ of [1, 2]) expect((await stall(key)).statusCode).toBe(200)
  }
  expect((await stall(await node.http.createKey())).statusCode).toBe(503)
  expect((await node.http.call('private', `${API_PREFIX}/cluster/backup`, { token: ROOT_KEY })).status).toBe(200)
})

test('it counts toward the rate limit by its size, and waits instead of failing', async () => {
  await start()
  await addBallast()
  const { rateTokens } = node.http.services.admission
  const limitKey = rateTokens.limitKey.bind(rateTokens)
  let count = 0
  rateTokens.limitKey = (...args) => ((count += 1) === 2 ? { limit: 1, burst: 1, retryAfterMs: 1 } : limitKey(...args))
  expect((await exported()).end['entries']).toBe(4)
  // The request, the refusal, and six pages.
  expect(count).toBe(8)
})
