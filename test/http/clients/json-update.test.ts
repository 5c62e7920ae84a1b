// json.update against a node.
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import type { RedisCommand } from '../../../src/client/redis.ts'
import { BASE_COMMAND_VERSION, COMMAND_VERSION } from '../../../src/state/commands/command-codec.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'
import { ScriptedServer, apiError, json } from '../../unit/client/scripted-server.ts'

const HOUR_MS = 3_600_000
const QUICKLY = { retry: { backoffMinMs: 2, backoffMaxMs: 50 }, totalTimeoutMs: HOUR_MS }

let node: HttpNode
let url: string
let key: string
let insi: InsiClient
beforeAll(async () => {
  node = await HttpNode.start()
  url = `http://127.0.0.1:${node.port('public')}`
})
afterAll(() => node.stop())
beforeEach(async () => {
  key = await node.createKey()
  insi = connect(url, key, QUICKLY)
})
afterEach(() => insi.close())

const plusOne = (count = 0): number => count + 1

describe.each(['values', 'cache'] as const)('in the %s', (space) => {
  test('concurrent updates of a missing key each take effect once', async () => {
    const clients = Array.from({ length: 30 }, () => connect(url, key, QUICKLY))
    const results = await Promise.all(clients.map((client) => client[space].json.update('n', plusOne)))
    for (const client of clients) client.close()
    expect([new Set(results).size, await insi[space].get('n')]).toEqual([30, '30'])
  })

  test('the updates of one client take turns, so that they do not conflict', async () => {
    let calls = 0
    const change = (count?: number): number => (calls++, plusOne(count))
    await Promise.all(Array.from({ length: 30 }, () => insi[space].json.update('n', change)))
    // A slow turn can overlap with the next. Without turns, the first round alone has 29 conflicts.
    expect(calls).toBeLessThan(59)
  })

  test('only a new key gets the TTL, and keeps it', async () => {
    await insi[space].json.update('n', plusOne, { ttlMs: HOUR_MS })
    const { expiresAt } = (await insi[space].getEntry('n')) ?? {}
    expect(expiresAt).toEqual(expect.any(String))
    await insi[space].json.update('n', plusOne)
    await insi[space].json.update('n', plusOne, { ttlMs: 2 * HOUR_MS })
    expect(await insi[space].getEntry('n')).toMatchObject({ value: '3', expiresAt })
  })

  test('a key that is deleted meanwhile is created again', async () => {
    await insi[space].set('n', '5')
    const change = async (count?: number) => (count === 5 && (await insi[space].delete('n')), plusOne(count))
    expect(await insi[space].json.update('n', change)).toBe(1)
  })
})

test.each([
  ['the client', () => insi.values.expire('n', HOUR_MS)],
  ['Redis', () => insi.redis(['PEXPIRE', 'n', HOUR_MS])],
  ['a script', () => insi.redis(['EVAL', "return redis.call('EXPIRE', KEYS[1], 3600)", 1, 'n'])],
])('a TTL that %s sets meanwhile stays', async (_name, expire) => {
  await insi.values.set('n', '1')
  let expired: Promise<unknown> | undefined
  await insi.values.json.update<number>('n', async (count) => (await (expired ??= expire()), plusOne(count)))
  expect(await insi.values.getEntry('n')).toMatchObject({ value: '2', expiresAt: expect.any(String) as unknown })
})

test('an update that waits does not hold up the next forever, and one that is aborted leaves the queue', async () => {
  const [stop, last] = [new AbortController(), Promise.withResolvers<number>()]
  const first = insi.values.json.update<number>('n', async (count) => (await last.promise, plusOne(count)))
  const aborted = insi.values.json.update('n', () => 100, { signal: stop.signal })
  last.resolve(insi.values.json.update('n', plusOne))
  stop.abort(new Error('enough'))
  await expect(aborted).rejects.toThrow('enough')
  expect(await Promise.all([last.promise, first])).toEqual([1, 2])
})

test('it uses the database and the encoding of its store', async () => {
  await insi.values.in({ db: 2, keyEncoding: 'escaped' }).json.update(String.raw`\xff`, plusOne)
  expect(await insi.redis(['GET', Uint8Array.of(255)], { db: 2 })).toBe('1')
})

test('other numbers stay as they were', async () => {
  const order = (status: string): string =>
    `{"id":1234567890123456789,"status":"${status}","__proto__":[19.90,-0,1e400,0.12345678901234567890]}`
  await insi.values.set('order', order('new'))
  await insi.values.json.update<object>('order', (old) => ({ ...old, status: 'paid' }))
  expect(await insi.values.get('order')).toBe(order('paid'))
})

test.each<[string, RedisCommand, () => unknown]>([
  ['NOT_JSON', ['SET', 'k', 'text'], () => 1],
  ['NOT_TEXT', ['SET', 'k', Uint8Array.of(255)], () => 1],
  ['WRONG_TYPE', ['HSET', 'k', 'a', 1], () => 1],
  ['INVALID_ARGUMENT', ['SET', 'k', 1], () => undefined],
  ['INVALID_ARGUMENT', ['SET', 'k', 1], () => Number.NaN],
  ['REVISION_MISMATCH', ['SET', 'k', 1], () => insi.values.json.cas('k', 0, 2)],
])('%s changes nothing, and is not retried', async (code, command, change) => {
  await insi.redis(command)
  const { entries } = await insi.values.entries('k')
  await expect(insi.values.json.update<unknown>('k', change)).rejects.toMatchObject({ code })
  expect((await insi.values.entries('k')).entries).toEqual(entries)
})

test('endless conflicts end with the total timeout, or with the signal', async () => {
  const impatient = connect(url, key, { totalTimeoutMs: 1 })
  const interfere = () => insi.values.set('n', '0')
  await expect(impatient.values.json.update('n', interfere)).rejects.toMatchObject({ code: 'REVISION_MISMATCH' })
  impatient.close()
  const stop = new AbortController()
  let count = 0
  const change = () => (++count === 3 && stop.abort(new Error('enough')), interfere())
  await expect(insi.values.json.update('n', change, { signal: stop.signal })).rejects.toThrow('enough')
  expect([count, await insi.values.get('n')]).toEqual([3, '0'])
})

test('after an unknown outcome, only the same write is sent again', async () => {
  const server = await ScriptedServer.start()
  server.script = ({ path }) => {
    if (path.endsWith('/get')) return json({ data: '1', revision: 5 })
    return apiError(server.requests.length < 4 ? 'OUTCOME_UNKNOWN' : 'IDEMPOTENCY_KEY_EXPIRED')
  }
  const client = connect(server.url, 'insi_key', QUICKLY)
  const error = await client.values.json.update('n', plusOne).catch((failure: unknown) => failure)
  client.close()
  await server.stop()
  expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  const keys = server.requests.slice(1).map(({ headers }) => headers['idempotency-key'])
  expect([keys.length > 1, ...new Set(keys)]).toEqual([true, expect.any(String)])
})

test('a pending upgrade is retried only once', async () => {
  const server = await ScriptedServer.start()
  server.script = ({ path }) => (path.endsWith('/get') ? json({ data: '1', revision: 5 }) : apiError('UPGRADE_PENDING'))
  const client = connect(server.url, 'insi_key', QUICKLY)
  const error = await client.cache.json.update('n', plusOne).catch((failure: unknown) => failure)
  client.close()
  await server.stop()
  expect(error).toMatchObject({ code: 'UPGRADE_PENDING' })
  expect(server.requests.filter(({ path }) => path.endsWith('/cas'))).toHaveLength(2)
})

test('during an upgrade, it works unless it would lose a TTL', async () => {
  const once = connect(url, key, { retry: { roundsMax: 1 } })
  await insi.values.set('session', '1', { ttlMs: HOUR_MS })
  node.replicator.announce(BASE_COMMAND_VERSION)
  try {
    for (const count of [1, 2]) expect(await once.values.json.update('n', plusOne)).toBe(count)
    await expect(once.values.json.update('session', plusOne)).rejects.toMatchObject({ code: 'UPGRADE_PENDING' })
    expect(await insi.values.get('session')).toBe('1')
  } finally {
    node.replicator.announce(COMMAND_VERSION)
    once.close()
  }
})
