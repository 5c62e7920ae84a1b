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
    redis_version: '7.2.4',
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
      maxmemory_policy: 'noeviction',
    })
    expect(await app.line('CONFIG GET maxmemory')).toEqual([])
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
