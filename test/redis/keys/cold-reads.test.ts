// With records that are not in memory, requests get the same answers, and the main thread does not wait for the disk.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { STREAM_ENDS } from '../../../src/contract/stream-ends.ts'
import type { RedisClient } from '../../support/connections/redis-client.ts'
import { ColdDisk, ColdStore } from '../../support/memory/cold-disk.ts'
import { ReplaceableMemoryStore } from '../../support/memory/replaceable-memory-store.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

const LOOKUP_MS = 4
const BLOCKED_MS_MAX = 50
const SLOW_LOOKUPS_MAX = 12
const KEYS = Array.from({ length: 200 }, (_, at) => `key${at}`)
const PAIRS = KEYS.flatMap((key) => [key, key])
const FIELDS = KEYS.flatMap((key) => [key, key.repeat(200)])
const PIECES = 'x'.repeat(200_000)

let nowMs = 0
const loads = { count: 0, countMax: 0 }
async function load(): Promise<void> {
  loads.countMax = Math.max(loads.countMax, (loads.count += 1))
  await nextTurn()
  loads.count -= 1
}
const disk = new ColdDisk({ monotonicMs: () => nowMs, lookupMs: LOOKUP_MS, load })

let node: RedisNode
let token: string
let client: RedisClient
beforeAll(async () => void (node = await RedisNode.start({ stores: new ReplaceableMemoryStore(new ColdStore(disk)) })))
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.http.createKey()
  client = await node.connect(token)
  await client.sendAll([
    ['MSET', ...PAIRS],
    ['HSET', 'hash', ...FIELDS],
  ])
})

/** Empties the page cache. Resolves with the result, and the longest wait for the disk in one turn of the event loop. */
async function whileCold(work: () => Promise<unknown>): Promise<{ result: unknown; blockedMs: number }> {
  disk.cached.clear()
  // The store does not know yet.
  nowMs += 60_000
  loads.countMax = 0
  const run = { isOver: false }
  const result = work().finally(() => (run.isOver = true))
  let blockedMs = 0
  while (!run.isOver) {
    const beforeMs = disk.blockedMs
    await nextTurn()
    blockedMs = Math.max(blockedMs, disk.blockedMs - beforeMs)
  }
  return { result: await result, blockedMs }
}

async function batch(op: 'get' | 'set'): Promise<unknown> {
  const operations = KEYS.map((key) => ({ op, key, ...(op === 'set' && { value: 'new' }) }))
  const { text } = await node.http.call('public', '/db/api/v1/batch', { token, body: { operations } })
  return (JSON.parse(text) as { results: unknown[] }).results.length
}
const each = (...words: string[]): string[][] => KEYS.map((key) => [...words, key])
const last = async (commands: string[][]): Promise<unknown> => (await client.sendAll(commands)).at(-1)
const SCRIPT = `local all = {} for i = 0, 199 do all[i + 1] = redis.call('GET', 'key' .. i) end return all`

test.each<[string, () => Promise<unknown>, unknown]>([
  ['MGET', () => client.send('MGET', ...KEYS), KEYS],
  ['a pipeline', () => client.sendAll(each('GET')), KEYS],
  ['a pipeline of reads of pages', () => client.sendAll(each('HEXISTS', 'hash')), KEYS.map(() => 1)],
  ['all pages of a hash', async () => ((await client.send('HVALS', 'hash')) as string[]).length, KEYS.length],
  ['a transaction', () => last([['MULTI'], ...each('GET'), ['EXEC']]), KEYS],
  ['WATCH', () => last([['WATCH', 'missing', ...KEYS], ['MULTI'], ['SET', 'a', 'b'], ['EXEC']]), ['OK']],
  ['a script that only reads', () => client.send('EVAL_RO', SCRIPT, KEYS.length, ...KEYS), KEYS],
  ['MSET', () => client.send('MSET', ...PAIRS), 'OK'],
  ['DEL', () => client.send('DEL', ...KEYS), KEYS.length],
  ['changes of pages', () => client.sendAll(each('HDEL', 'hash')), KEYS.map(() => 1)],
  ['a flush', () => client.send('FLUSHDB'), 'OK'],
  ['reads over HTTP', () => batch('get'), KEYS.length],
  ['writes over HTTP', () => batch('set'), KEYS.length],
])('%s', async (_, work, expected) => {
  const { blockedMs, result } = await whileCold(work)
  expect(result).toEqual(expected)
  expect(blockedMs).toBeLessThan(BLOCKED_MS_MAX)
})

/** Empties the page cache, and expects that the main thread makes only a few slow lookups in total. */
async function expectFetched(work: () => Promise<unknown>): Promise<unknown> {
  const beforeMs = disk.blockedMs
  const { result } = await whileCold(work)
  expect((disk.blockedMs - beforeMs) / LOOKUP_MS).toBeLessThan(SLOW_LOOKUPS_MAX)
  return result
}

test('a script that names no keys', async () => {
  expect(await expectFetched(() => client.send('EVAL', SCRIPT, 0))).toEqual(KEYS)
})

const post = async (path: string, body?: object): Promise<unknown> =>
  JSON.parse((await node.http.call('public', `/db/api/v1${path}`, { token, ...(body && { body }) })).text)

async function expire(key: string): Promise<() => Promise<unknown>> {
  const timeMs = Date.now() + 600_000
  await client.send('PEXPIREAT', key, timeMs)
  const { authenticator, proposer } = node.http.services
  const { tenantId } = await authenticator.authenticate(token)
  return () => proposer.submit({ type: 'expiry.sweep', timeMs, tenantId, countMax: 1 })
}

describe('a string in pieces', () => {
  beforeEach(async () => {
    for (const _ of [1, 2, 3]) await client.send('APPEND', 'pieces', PIECES)
  })

  const compare = [{ op: 'value', key: 'pieces', value: 'other' }]
  test.each<[string, () => Promise<unknown>, unknown]>([
    ['GET', async () => (await client.send('GET', 'pieces')) === PIECES.repeat(3), true],
    ['DEL', () => client.line('DEL pieces'), 1],
    ['SET', () => client.line('SET pieces x'), 'OK'],
    ['SETRANGE', () => client.send('SETRANGE', 'pieces', 1, PIECES), 3 * PIECES.length],
    ['COPY of it', () => client.line('COPY pieces copy'), 1],
    ['COPY onto it', () => client.line('COPY key0 pieces REPLACE'), 1],
    ['RENAME onto it', () => client.line('RENAME key0 pieces'), 'OK'],
    ['a script that deletes it', () => client.send('EVAL', `return redis.call('DEL', 'pieces')`, 0), 1],
    ['a comparison', () => post('/txn', { compare }), expect.objectContaining({ succeeded: false })],
    ['a range deletion', () => post('/delete/range', { prefix: 'p' }), expect.objectContaining({ removed: 1 })],
    ['a list', async () => JSON.stringify(await post('/iterate/entries?prefix=p')).includes(PIECES.repeat(3)), true],
  ])('%s', async (_, work, expected) => {
    expect(await expectFetched(work)).toEqual(expected)
  })

  test.each(['RENAME pieces other', 'PERSIST pieces', 'APPEND pieces x'])('%s leaves them on disk', async (line) => {
    const { fetchedCount } = disk.coldReads
    await expectFetched(() => client.line(line))
    expect(disk.coldReads.fetchedCount - fetchedCount).toBeLessThan(SLOW_LOOKUPS_MAX)
  })

  test('a watcher of it', async () => {
    const { authenticator, watches } = node.http.services
    const request = { space: 'value', prefixes: [Buffer.from('pieces')], since: null } as const
    const admission = await watches.admit(await authenticator.authenticate(token), request)
    const { promise, reject, resolve } = Promise.withResolvers<boolean>()
    const watcher = admission.attach({
      send: ({ json }, onSent) => {
        if (json.includes('pieces')) resolve(json.includes(`"${PIECES.repeat(3)}y"`))
        setImmediate(onSent)
      },
      close: ({ reason }) => reject(new Error(reason)),
    })
    expect(await expectFetched(() => client.line('APPEND pieces y').then(() => promise))).toBe(true)
    watcher.close(STREAM_ENDS.left)
  })

  test('its expiration', async () => {
    expect(await expectFetched(await expire('pieces'))).toMatchObject({ removedCount: 1 })
  })
})

test('a list of files, and their deletion', async () => {
  const keys = KEYS.slice(0, 40)
  await Promise.all(keys.map((key) => node.http.call('public', `/db/api/v1/blob/set?key=${key}`, { token, body: 'x' })))
  expect(JSON.stringify(await expectFetched(() => post('/blob/iterate/entries?limit=100')))).toContain('key39')
  expect(await expectFetched(() => post('/blob/delete/range', { prefix: 'key' }))).toMatchObject({ removed: 40 })
})

test('a long write shows that its disk is answering', async () => {
  const { slowReadCount } = node.http.state
  await whileCold(() => client.send('MSET', ...PAIRS))
  expect(node.http.state.slowReadCount - slowReadCount).toBeGreaterThan(40)
})

test('many strings in pieces are fetched together', async () => {
  const names = KEYS.slice(0, 40).map((key) => `pieces-${key}`)
  for (const _ of [1, 2, 3]) await client.sendAll(names.map((name) => ['APPEND', name, 'x'.repeat(5_000)]))
  const { coldReads } = disk
  const fetch = coldReads.fetch.bind(coldReads)
  let roundCount = 0
  coldReads.fetch = (...args) => ((roundCount += 1), fetch(...args))
  const { result } = await whileCold(() => client.send('MGET', ...names)).finally(() => (coldReads.fetch = fetch))
  expect(result).toEqual(names.map(() => 'x'.repeat(15_000)))
  expect(roundCount).toBeLessThan(6)
})

test('clients read in parallel, but leave threads for the log', async () => {
  const keys = KEYS.slice(0, 32)
  const clients = await Promise.all(keys.map(() => node.connect(token)))
  const { blockedMs, result } = await whileCold(() => Promise.all(clients.map((one, at) => one.line(`GET key${at}`))))
  expect(result).toEqual(keys)
  expect(blockedMs).toBeLessThan(BLOCKED_MS_MAX)
  expect(loads.countMax).toBe(8)
})

test('many files at once', async () => {
  const { authenticator, blobs } = node.http.services
  const caller = await authenticator.authenticate(token)
  const find = (key: string) => blobs.find(caller, Buffer.from(key), 'linearizable').catch(() => 'missing')
  const { blockedMs, result } = await whileCold(async () => {
    await nextTurn()
    return Promise.all(KEYS.map(find))
  })
  expect(result).toEqual(KEYS.map(() => 'missing'))
  expect(blockedMs).toBeLessThan(BLOCKED_MS_MAX)
})

test('a long value over HTTP', async () => {
  const value = 'x'.repeat(4_000_000)
  await client.send('SET', 'long', value)
  const { blockedMs, result } = await whileCold(() => node.http.call('public', '/db/api/v1/get?key=long', { token }))
  expect((result as { text: string }).text.includes(value)).toBe(true)
  expect(blockedMs).toBeLessThan(BLOCKED_MS_MAX)
})

test('expired keys are fetched together', async () => {
  const expiresAtMs = Date.now() + 3_600_000
  await client.sendAll(KEYS.map((key) => ['PEXPIREAT', key, expiresAtMs]))
  const { authenticator, proposer } = node.http.services
  const { tenantId } = await authenticator.authenticate(token)
  const sweep = { type: 'expiry.sweep', timeMs: expiresAtMs, tenantId, countMax: KEYS.length } as const
  const beforeMs = disk.blockedMs
  const { result } = await whileCold(() => proposer.submit(sweep))
  expect(result).toMatchObject({ removedCount: KEYS.length })
  expect(disk.blockedMs - beforeMs).toBeLessThan(BLOCKED_MS_MAX)
})

test('a read that begins again is counted once', async () => {
  await whileCold(() => client.send('MGET', ...KEYS, 'missing'))
  expect(await client.line('INFO stats')).toMatch(/keyspace_hits:200\s+keyspace_misses:1\s/)
})
