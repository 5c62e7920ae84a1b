// What operators see of Redis clients.
import { SLOW_REQUEST_MS_MIN } from '../../src/services/observe/request-history.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { metricsSourcesOf } from '../support/nodes/metrics-sources.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

let node: RedisNode
let client: RedisClient
let token: string

async function start(config = ''): Promise<void> {
  node = await RedisNode.start({ config })
  node.http.metrics.readFrom(metricsSourcesOf(node.http))
  token = await node.http.createKey('shop')
  client = await node.connect(token)
}

afterEach(() => node.stop())

/** The sum of all series that match the pattern. */
async function sumOf(pattern: string): Promise<number> {
  const { metrics } = node.http
  const text = (await metrics.text()) + (await metrics.entitiesText())
  return [...text.matchAll(new RegExp(`^${pattern}\\S* (\\S+)$`, 'gm'))].reduce((sum, [, one]) => sum + Number(one), 0)
}

const sendLines = (...lines: string[]) => client.sendAll(lines.map((line) => line.split(' ')))

test('reads are counted once, whichever way they arrive', async () => {
  await start()
  const post = (path: string, body: object) => node.http.call('public', `/db/api/v1/${path}`, { token, body })
  const gets = ['a', 'missing'].map((key) => ({ op: 'get', key }))
  const set = { op: 'set', key: 'b', value: '1' }
  await sendLines('SET a 1', 'HSET hash f 1')
  // A read of this list begins on the node, and starts again in a thread.
  for (let count = 0; count < 3; count += 1) await client.send('RPUSH', 'long', 'x'.repeat(900_000))
  const ways = [
    () => Promise.all(gets.map(({ key }) => node.http.call('public', `/db/api/v1/get?key=${key}`, { token }))),
    () => post('batch', { operations: gets }),
    () => post('batch', { operations: [set, ...gets] }),
    () => post('txn', { compare: [{ op: 'missing', key: 'a' }], then: [set], else: gets }),
    () => sendLines('GET a', 'GET missing'),
    () => sendLines('MGET a missing'),
    () => sendLines('MULTI', 'GET a', 'GET missing', 'EXEC'),
    () => sendLines('MULTI', 'SET b 1', 'GET a', 'GET missing', 'EXEC'),
    () => sendLines('HGET hash f', 'HGET missing f'),
    () => sendLines('MULTI', 'HSET hash g 1', 'HGET hash f', 'GET missing', 'EXEC'),
    () => client.send('EVAL', 'redis.call("INCR", "n") redis.call("GET", "a") redis.call("LLEN", "missing")', 0),
    () => sendLines('LRANGE long 0 -1', 'GET missing'),
  ]
  for (const [at, read] of ways.entries()) {
    await read()
    for (const result of ['hit', 'miss'])
      expect(await sumOf(`insi_key_reads_total{space="value",result="${result}"`)).toBe(at + 1)
  }
})

test('the hits, misses and evictions of the cache are counted for each tenant', async () => {
  await start('entityDefaults: { memory: 1000 }')
  await node.http.call('public', '/db/api/v1/settings/set', { token, body: { cache_databases: [0] } })
  const large = 'x'.repeat(600)
  await sendLines(`SET a ${large}`)
  await sendLines(`SET b ${large}`, 'GET a', 'GET b', 'GET b')
  expect(await sumOf('insi_entity_cache_reads_total.*"hit"')).toBe(2)
  expect(await sumOf('insi_entity_cache_reads_total.*"miss"')).toBe(1)
  expect(await sumOf('insi_entity_cache_evictions_total')).toBe(1)
})

test('failures of the server are counted once, and mistakes of the client are not among them', async () => {
  await start()
  await sendLines('SET a text', 'INCR a', 'GET', 'NONSENSE')
  await client.send('EVAL', 'return redis.error_reply("TRYAGAIN pretended")', 0)
  expect(await sumOf('insi_redis_server_errors_total')).toBe(0)
  expect(await sumOf('insi_redis_commands_total.*"error"')).toBe(3)
  // A failure closes its connection.
  const others = await Promise.all(Array.from({ length: 6 }, () => node.connect(token)))
  node.http.replicator.refuseWith('OVERLOADED')
  const failing = [['SET a 1'], ['GET a'], ['DBSIZE'], ['WATCH a'], ['MULTI', 'SET a 1', 'EXEC'], ['PUBLISH a b']]
  for (const [at, lines] of failing.entries()) {
    await sendLines(...lines)
    expect([lines, await sumOf('insi_redis_server_errors_total')]).toEqual([lines, at + 1])
    client = others[at]!
  }
  await client.send('EVAL', 'return redis.call("INCR", KEYS[1])', 1, 'n')
  expect(await sumOf('insi_redis_server_errors_total')).toBe(failing.length + 1)
  expect(await sumOf('insi_redis_commands_total{command="eval",result="error"')).toBe(2)
  node.http.replicator.refuseWith(null)
})

test('a command that waits for its rate limit is timed separately', async () => {
  await start('entityDefaults: { dataRequestsPerSecond: 1000 }')
  await client.line('GET a')
  expect(await sumOf('insi_redis_command_duration_seconds_count.*waited')).toBe(0)
  const waitedCount = await eventually('a command follows another one faster than the limit allows', async () => {
    await client.send('MGET', ...Array.from({ length: 1_500 }, () => 'a'))
    return (await sumOf('insi_redis_command_duration_seconds_count.*waited')) || undefined
  })
  expect(waitedCount).toBe(1)
})

test('slow commands have a request ID and phases, and all phases from the second one on', async () => {
  await start()
  const { parts, replicator, services } = node.http
  const propose = replicator.propose.bind(replicator)
  replicator.propose = async (command) => {
    const endMs = parts.clock.monotonicMs() + SLOW_REQUEST_MS_MIN
    await eventually('the write is slow', async () => parts.clock.monotonicMs() > endMs || undefined)
    return propose(command)
  }
  await client.line('SET a 1')
  await client.line('SET a 2')
  const slowest = services.slowRequests.slowest.toSorted((one, other) => one.requestId.localeCompare(other.requestId))
  expect(slowest.map(({ phasesMs }) => Object.keys(phasesMs))).toEqual([
    ['limiter', 'write'],
    ['limiter', 'run', 'write', 'answer'],
  ])
  for (const { phasesMs, requestId } of slowest) {
    expect(requestId).toMatch(/^redis-1-\d+-SET$/)
    expect(phasesMs['write']).toBeGreaterThanOrEqual(SLOW_REQUEST_MS_MIN)
  }
})
