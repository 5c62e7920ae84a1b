// What INFO and its relatives say about a tenant, and what they do not.
import { codeText } from '../../src/redis/protocol/errors.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

let node: RedisNode
let token: string
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start()
  await (
    await node.connect()
  ).sendAll([
    ['CLIENT', 'SETNAME', 'stranger'],
    ['MSET', 'x', 1, 'y', 2, 'z', 3],
    ['GET', 'x'],
  ])
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.http.createKey()
  client = await node.connect(token)
})

async function info(asking: RedisClient, ...sections: readonly string[]): Promise<Record<string, string>> {
  const text = (await asking.send('INFO', ...sections)) as string
  return Object.fromEntries([...text.matchAll(/^(\w+):(.*)$/gm)].map(([, name, value]) => [name!, value!]))
}

async function connectRestricted(grant: object): Promise<RedisClient> {
  const body = { name: 'app', ...grant }
  const created = await node.http.call('public', '/db/api/v1/keys/create', { token, body })
  return node.connect((created.json() as { readonly key: string }).key)
}

test('INFO describes only the tenant', async () => {
  await (
    await node.connect(token)
  ).sendAll([
    ['SET', 'a', 1],
    ['GET', 'a'],
    ['MGET', 'b', 'c'],
  ])
  expect(await info(client)).toMatchObject({
    redis_version: '7.4.0',
    connected_clients: '2',
    total_connections_received: '2',
    total_commands_processed: '4',
    keyspace_hits: '1',
    keyspace_misses: '2',
    cluster_enabled: '0',
  })
  await eventually(
    'the keys are counted',
    async () => (await info(client, 'keyspace'))['db0']?.match(/^keys=1,/) ?? undefined,
  )
  expect(await info(client, 'CLUSTER', 'unknown')).toEqual({ cluster_enabled: '0' })
})

test('INFO does not wait for a slow count, and does not start another one', async () => {
  const { values } = node.http.services
  const { count } = values
  const slow = Promise.withResolvers<number>()
  let startedCount = 0
  values.count = () => {
    startedCount += 1
    return slow.promise
  }
  expect([await info(client, 'keyspace'), await info(client, 'keyspace'), startedCount]).toEqual([{}, {}, 1])
  values.count = count
  slow.resolve(7)
  expect(await eventually('it has ended', async () => (await info(client, 'keyspace'))['db0'])).toBe(
    'keys=7,expires=0,avg_ttl=0',
  )
})

test('INFO counts the keys with a TTL in each database', async () => {
  for (const line of ['SET a 1', 'SET b 1 EX 2000000', 'SELECT 2', 'SET c 1 EX 9000000']) await client.line(line)
  expect(await eventually('they are counted', async () => (await info(client, 'keyspace'))['db0'])).toMatch(
    /^keys=2,expires=1,avg_ttl=(1999|2000)\d{6}$/,
  )
})

test('memory is the usage and the quota of the selected database', async () => {
  const body = { api_key: token, limits: { bytes_on_disk: 5_000, bytes_in_memory: 6_000 } }
  await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
  await client.line('SET key value')
  expect(await client.line('MEMORY USAGE key SAMPLES 5')).toBe(8)
  expect(await info(client, 'memory')).toMatchObject({
    used_memory: '8',
    used_memory_peak_human: '8B',
    maxmemory_human: '4.88K',
    maxmemory: '5000',
    maxmemory_policy: 'noeviction',
  })
  await client.line('SELECT 1')
  expect(await client.line('MEMORY USAGE key')).toBeNull()
  expect(await client.line('CONFIG GET databases MAXMEMORY*')).toEqual(
    'databases 16 maxmemory 6000 maxmemory-policy allkeys-lru'.split(' '),
  )
})

test('INFO and CONFIG GET have what Datadog, Netdata and the dashboards for redis_exporter read', async () => {
  const numbers = `uptime_in_seconds connected_clients blocked_clients tracking_clients pubsub_clients watching_clients
    clients_in_timeout_table maxclients used_memory used_memory_rss used_memory_peak used_memory_dataset used_memory_scripts
    number_of_cached_scripts total_system_memory maxmemory mem_clients_normal mem_fragmentation_ratio mem_fragmentation_bytes
    loading aof_enabled aof_rewrite_in_progress aof_last_rewrite_time_sec rdb_bgsave_in_progress rdb_current_bgsave_time_sec
    rdb_last_bgsave_time_sec total_connections_received rejected_connections total_commands_processed total_error_replies
    instantaneous_ops_per_sec total_net_input_bytes total_net_output_bytes instantaneous_input_kbps instantaneous_output_kbps
    keyspace_hits keyspace_misses expired_keys evicted_keys pubsub_channels pubsub_patterns pubsubshard_channels
    latest_fork_usec total_forks client_output_buffer_limit_disconnections connected_slaves cluster_enabled`.split(
    /\s+/,
  )
  const facts = await info(client)
  expect(numbers.filter((name) => !/^-?\d+(\.\d\d)?$/.test(facts[name] ?? ''))).toEqual([])
  expect(await client.line('CONFIG GET slowlog-*')).toEqual(
    'slowlog-max-len 128 slowlog-log-slower-than 100000'.split(' '),
  )
})

test('INFO counts the traffic, expired keys, channels, scripts and waiting clients of only this tenant', async () => {
  const stranger = await node.connect(await node.http.createKey())
  const [writer, waiter] = [await node.connect(token), await node.connect(token)]
  for (const line of ['SUBSCRIBE a', 'SUBSCRIBE a', 'SUBSCRIBE b', 'PSUBSCRIBE c*', 'SSUBSCRIBE d'])
    await (await node.connect(token)).line(line)
  await writer.send('SET', 'large', 'x'.repeat(300_000))
  for (const line of [
    'GET large',
    'GET large',
    'SET a 1 PX 1',
    'RPUSH b 1',
    'PEXPIRE b 50',
    'SELECT 1',
    'SET c 1 PX 1',
  ])
    await writer.line(line)
  await writer.send('SCRIPT', 'LOAD', 'return 1')
  writer.close()
  await client.line('WATCH large')
  expect(await client.line('CLIENT INFO')).toContain(' watch=1 ')
  const popped = waiter.line('BLPOP jobs 1000')
  const expected = {
    expired_keys: '3',
    pubsub_channels: '2',
    pubsub_patterns: '1',
    pubsubshard_channels: '1',
    number_of_cached_scripts: '1',
    watching_clients: '1',
    total_watched_keys: '1',
    clients_in_timeout_table: '1',
  }
  node.http.services.purgeDriver.start()
  const facts = await eventually('everything is counted', async () => {
    const all = await info(client)
    const isCounted = Object.entries(expected).every(([name, count]) => all[name] === count)
    return isCounted && Number(all['total_net_output_bytes']) > 600_000 ? all : undefined
  })
  await node.http.services.purgeDriver.stop()
  expect(Number(facts['total_net_input_bytes']) / 300_000).toBeCloseTo(1, 0)
  const others = await info(stranger)
  expect(Object.keys(expected).filter((name) => others[name] !== '0')).toEqual([])
  expect(Number(others['total_net_input_bytes'])).toBeLessThan(1_000)
  await client.line('RPUSH jobs 1')
  await popped
})

test('CLIENT LIST has the connections that are logged in to the tenant', async () => {
  const [named, closed, reset, moved] = [
    await node.connect(token),
    await node.connect(token),
    await node.connect(token),
    await node.connect(token),
  ]
  await named.line('CLIENT SETNAME worker')
  await reset.line('RESET')
  await moved.send('AUTH', await node.http.createKey())
  closed.close()
  await eventually(
    'the connection is gone',
    async () => (await info(client, 'clients'))['connected_clients'] === '2' || undefined,
  )
  expect(((await client.line('CLIENT LIST')) as string).match(/(?<= )name=\w*/g)).toEqual(['name=', 'name=worker'])
})

test.each([{ permissions: ['read'], key_prefixes: ['own:'] }, { permissions: ['write'] }])(
  'a key with %j learns no more than over HTTP',
  async (grant) => {
    await client.line('SET a 1')
    await eventually('the keys are counted', async () => (await info(client))['db0'])
    const app = await connectRestricted(grant)
    expect(await info(app, 'clients', 'memory', 'stats', 'keyspace')).toEqual({
      blocked_clients: '0',
      ...Object.fromEntries(
        ['', '_rss', '_dataset', '_peak'].flatMap((part) => [
          [`used_memory${part}`, '2'],
          [`used_memory${part}_human`, '2B'],
        ]),
      ),
      maxmemory: '1073741824',
      maxmemory_human: '1.00G',
      maxmemory_policy: 'noeviction',
    })
    expect(await app.line('CONFIG GET maxmemory')).toEqual(['maxmemory', '1073741824'])
    expect(await app.line('CLIENT LIST')).toMatch(/^id=.*\n$/)
    expect(await app.line('MEMORY USAGE a')).toMatchObject({ message: expect.stringMatching(/^NOPERM /) as string })
  },
)

test('the node is a primary without replicas', async () => {
  expect(await client.sendAll([['READONLY'], ['ROLE'], ['WAIT', 1, 0]])).toEqual(['OK', ['master', 0, []], 0])
})

test('COMMAND INFO says where the keys are', async () => {
  expect(await client.line('COMMAND INFO get MSET ping constructor')).toEqual([
    ['get', 2, ['readonly'], 1, 1, 1, ['@read', '@string'], [], [], []],
    ['mset', -3, ['write'], 1, -1, 2, ['@write', '@string'], [], [], []],
    ['ping', -1, [], 0, 0, 0, ['@connection'], [], [], []],
    null,
  ])
  expect(await client.line('COMMAND INFO')).toHaveLength((await client.line('COMMAND COUNT')) as number)
})

test.each(['DISK_FULL', 'DISK_LIMIT_EXCEEDED'] as const)('the error %s does not speak of memory', (code) => {
  expect(codeText(code)).toMatch(/^OOM command not allowed(?!.*memory)/)
})
