// What collections have to do with the rest of a node. test/valkey compares the replies of their commands with those of Valkey.
import { connect } from '../../src/client/client.ts'
import { eventually } from '../support/eventually.ts'
import type { RedisClient, Reply } from '../support/connections/redis-client.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

let node: RedisNode
let key: string
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start()
  node.http.services.purgeDriver.start()
})
afterAll(async () => {
  await node.http.services.purgeDriver.stop()
  await node.stop()
})
beforeEach(async () => {
  key = await node.http.createKey()
  client = await node.connect(key)
})

const WRONG_TYPE = new Error('WRONGTYPE Operation against a key holding the wrong kind of value')
const members = (count: number, start = 0): string[] => Array.from({ length: count }, (_, at) => `member-${start + at}`)
const lines = (...all: readonly string[]): Promise<Reply[]> => client.sendAll(all.map((one) => one.split(' ')))
const usedBytes = async (): Promise<number> =>
  Number(/used_memory:(\d+)/.exec((await client.line('INFO memory')) as string)?.[1])
const becomes = (what: string, read: () => Promise<unknown>, wanted: unknown): Promise<true> =>
  eventually(what, async () => ((await read()) === wanted ? true : undefined))
const blocked = (count: number): Promise<true> =>
  eventually(`${count} clients block`, async () =>
    ((await client.line('INFO clients')) as string).includes(`blocked_clients:${count}\r`) ? true : undefined,
  )

async function setLimits(limits: object): Promise<void> {
  const answer = await node.http.call('private', '/db/api/v1/admin/limits/set', {
    token: ROOT_KEY,
    body: { api_key: key, limits },
  })
  expect(answer.status).toBe(200)
}

async function restricted(body: object): Promise<RedisClient> {
  const created = await node.http.call('public', '/db/api/v1/keys/create', {
    token: key,
    body: { name: 'app', ...body },
  })
  return node.connect((created.json() as { key: string }).key)
}

describe.each([0, 1])('in database %d', (number) => {
  beforeEach(() => client.send('SELECT', number))

  test.each([
    'DEL big',
    'SET big x',
    'PEXPIRE big 1',
    'FLUSHDB',
    'LTRIM big 0 0',
    'SUNIONSTORE big nothing',
    'RENAME small big',
    'COPY small big REPLACE',
    'EVAL redis.call("RENAME","big","other")redis.call("DEL","other") 0',
    'EVAL redis.call("SET","big","x") 0',
  ])('%s frees the pages of a large collection', async (line) => {
    await client.send('RPUSH', 'big', ...members(5_000))
    await client.line('SADD small x')
    expect(await usedBytes()).toBeGreaterThan(50_000)
    expect(await client.line(line)).not.toBeInstanceOf(Error)
    await becomes('the pages are gone', async () => (await usedBytes()) < 100, true)
    await client.line('FLUSHDB')
    await becomes('nothing is left', usedBytes, 0)
  })

  test.each([
    ['RENAME big moved', 'EXPIRE moved 1000'],
    ['MULTI', 'RPUSH big x', 'RENAME big moved', 'RPOP moved', 'PERSIST moved', 'EXEC'],
    ['MULTI', 'RENAME big moved', 'RPUSH big x', 'EXEC'],
    ['COPY big moved', 'DEL big'],
    ['MULTI', 'RPUSH big x', 'COPY big moved', 'RPOP moved', 'DEL big', 'EXEC'],
  ])('%s … keeps the pages', async (...steps) => {
    await client.send('RPUSH', 'big', ...members(5_000))
    await lines(...steps)
    // Pages are removed in the order in which their collections were.
    await client.send('RPUSH', 'later', ...members(50_000))
    await client.line('DEL later')
    await becomes('the pages are gone', async () => (await usedBytes()) < 100_000, true)
    expect(await client.line('LRANGE moved 0 -1')).toEqual(members(5_000))
    expect([await client.line('TYPE moved'), await client.line('SCAN 0 TYPE list MATCH m*')]).toEqual([
      'list',
      ['0', ['moved']],
    ])
  })

  test('a scan returns each member that stays, while others are deleted', async () => {
    await client.send('SADD', 'set', ...members(2_000))
    const found: string[] = []
    let cursor = '0'
    do {
      const [next, page] = (await client.send('SSCAN', 'set', cursor)) as [string, string[]]
      found.push(...page)
      await client.send('SREM', 'set', ...page)
      cursor = next
    } while (cursor !== '0')
    expect(found).toEqual(members(2_000).sort())
  })

  test('clients get elements in the order in which they began to wait', async () => {
    const replies: Promise<Reply>[] = []
    for (const at of [1, 2, 3]) {
      const other = await node.connect(key)
      await other.send('SELECT', number)
      replies.push(other.line('BLPOP other queue 0'))
      await blocked(at)
    }
    await client.line('RPUSH queue a')
    expect(await replies[0]).toEqual(['queue', 'a'])
    await client.line('RPUSH queue b c d')
    expect((await Promise.all(replies.slice(1))).flat().map(String).sort()).toEqual(['b', 'c', 'queue', 'queue'])
    expect(await client.line('LRANGE queue 0 -1')).toEqual(['d'])
  })
})

test('a script that is ended leaves its collections as they were', async () => {
  await client.send('RPUSH', 'list', ...members(1_000))
  const text = 'redis.call("LTRIM", "list", 400, 500) redis.call("SADD", "set", "x") string.rep("x", 1e9)'
  const replies = await client.sendAll([['MULTI'], ['RPOP', 'list'], ['EVAL', text, 0], ['EXEC']])
  expect(replies.at(-1)).toEqual(expect.any(Error))
  expect(await lines('LRANGE list 0 -1', 'EXISTS set')).toEqual([members(1_000), 0])
})

test('a full queue can be emptied, and a command over the quota does not fail those around it', async () => {
  await client.send('RPUSH', 'queue', ...members(2_000))
  await client.send('ZADD', 'zset', ...members(2_000).flatMap((one, at) => [at, one]))
  await setLimits({ bytes_on_disk: 1_000 })
  const replies = await client.sendAll([
    ['LPOP', 'queue'],
    ['RPUSH', 'queue', 'x'.repeat(1_000)],
    ['LPOP', 'queue'],
  ])
  expect(replies).toEqual(['member-0', expect.objectContaining({ message: expect.stringMatching(/^OOM/) }), 'member-1'])
  for (let left = 1_998; left > 0; left -= 37)
    expect(await client.line('RPOP queue 37')).toHaveLength(Math.min(left, 37))
  for (const member of members(2_000).sort().slice(0, 300)) expect(await client.send('ZREM', 'zset', member)).toBe(1)
})

test('a trim that keeps several pages works over the quota', async () => {
  await client.send('RPUSH', 'queue', ...members(10_000))
  await setLimits({ bytes_on_disk: 1_000 })
  expect(await lines('LTRIM queue 0 499', 'LRANGE queue 0 -1')).toEqual(['OK', members(500)])
})

test('a client that blocks is disconnected when its database becomes a cache', async () => {
  const other = await node.connect(key)
  const reply = other.line('BLPOP queue 0')
  await blocked(1)
  await node.http.call('public', '/db/api/v1/settings/set', { token: key, body: { cache_databases: [0] } })
  expect(await reply).toEqual(new Error('closed'))
})

test('the cache evicts whole keys, and no more than it has to', async () => {
  await setLimits({ bytes_in_memory: 250_000 })
  await client.line('SELECT 1')
  for (const name of ['a', 'b', 'c', 'd']) expect(await client.send('RPUSH', name, ...members(5_000))).toBe(5_000)
  expect(await lines('KEYS *', 'LRANGE b 0 -1')).toEqual([['b', 'c', 'd'], members(5_000)])
})

test('many pipelines of one API key can run at once', async () => {
  const clients = await Promise.all([1, 2, 3].map(() => node.connect(key)))
  const replies = await Promise.all(
    clients.map((one) => one.sendAll(members(1_000).map((member) => ['RPUSH', 'list', member]))),
  )
  expect(new Set(replies.flat()).size).toBe(3_000)
})

test('a read that does much with few pages leaves the main thread', async () => {
  await client.send('SADD', 'set', ...members(1_000))
  const { jobs } = node.service
  let count = 0
  const runHere = jobs.runHere.bind(jobs)
  jobs.runHere = (submitted) => ((count += 1), runHere(submitted))
  await lines('SMEMBERS set', 'SRANDMEMBER set -100')
  expect(count).toBe(0)
  expect(await client.send('ZUNION', 100, ...Array.from({ length: 100 }, () => 'set'))).toHaveLength(1_000)
  expect(await client.line('SRANDMEMBER set -10000')).toHaveLength(10_000)
  expect(count).toBe(2)
})

test('commands for strings refuse a collection, and WATCH sees its changes', async () => {
  await client.line('HSET hash a 1')
  const refused = [
    'GET hash',
    'INCR hash',
    'APPEND hash x',
    'STRLEN hash',
    'GETDEL hash',
    'SET hash x GET',
    'LLEN hash',
  ]
  expect(await lines(...refused)).toEqual(refused.map(() => WRONG_TYPE))
  expect(await lines('MGET hash', 'WATCH hash', 'HSET hash a 2', 'MULTI', 'HDEL hash a', 'EXEC')).toEqual([
    [null],
    'OK',
    0,
    'OK',
    'QUEUED',
    null,
  ])
})

test('permissions hold for every key that a command names', async () => {
  await client.line('RPUSH secret x')
  const own = await restricted({ permissions: ['read', 'write'], key_prefixes: ['app:'] })
  const writer = await restricted({ permissions: ['write'] })
  const denied = [
    ...[
      'LRANGE secret 0 -1',
      'RPOPLPUSH secret app:a',
      'BLPOP app:a secret 0',
      'RPOPLPUSH app:empty secret',
      'COPY secret app:a',
      'SUNION app:a secret',
      'XREAD BLOCK 0 STREAMS secret $',
    ].map((line) => own.line(line)),
    ...['LPOP secret', 'LLEN secret', 'ZADD z INCR 1 a'].map((line) => writer.line(line)),
  ]
  for (const reply of await Promise.all(denied)) expect((reply as Error).message).toMatch(/^NOPERM/)
  expect([await own.line('RPUSH app:a x'), await writer.line('RPUSH secret y')]).toEqual([1, 2])
})

test('a client that blocks gets earlier replies first, and later ones afterward', async () => {
  const other = await node.connect(key)
  const replies = ['PING', 'BZPOPMIN zset 0', 'PING'].map((line) => other.line(line))
  expect(await replies[0]).toBe('PONG')
  await client.line('ZADD zset 1.5 a')
  expect(await Promise.all(replies)).toEqual(['PONG', ['zset', 'a', '1.5'], 'PONG'])
  expect(await client.line('BRPOPLPUSH nothing other 0.01')).toBeNull()
})

test('nothing is popped for a client that has gone', async () => {
  const [gone, next] = [await node.connect(key), await node.connect(key)]
  void gone.line('BLPOP queue 0')
  await blocked(1)
  const reply = next.line('BLPOP queue 0')
  await blocked(2)
  gone.socket.end()
  await blocked(1)
  await client.line('RPUSH queue a')
  expect(await reply).toEqual(['queue', 'a'])
})

test('a client that fails to take its element leaves it to the next', async () => {
  const [first, next] = [await node.connect(key), await node.connect(key)]
  await client.line('SET string x')
  const failed = first.line('BRPOPLPUSH queue string 0')
  await blocked(1)
  const reply = next.line('BLPOP queue 0')
  await blocked(2)
  await client.line('RPUSH queue a')
  expect([await failed, await reply]).toEqual([WRONG_TYPE, ['queue', 'a']])
})

test('all readers of a stream get a new entry, but only one of a group', async () => {
  await lines('XADD stream 1-0 old 1', 'XGROUP CREATE stream group $')
  const send = async (line: string): Promise<Reply> => (await node.connect(key)).line(line)
  const readers = [1, 2].map(() => send('XREAD BLOCK 0 STREAMS stream $'))
  const workers = [1, 2].map((at) => send(`XREADGROUP GROUP group worker${at} BLOCK 0 STREAMS stream >`))
  await blocked(4)
  await client.line('XADD stream 2-0 new 2')
  const entries = [['stream', [['2-0', ['new', '2']]]]]
  expect([...(await Promise.all(readers)), await Promise.race(workers)]).toEqual([entries, entries, entries])
  await client.line('DEL stream')
  expect(
    (await Promise.all(workers)).filter((reply) => reply instanceof Error && reply.message.startsWith('NOGROUP')),
  ).toHaveLength(1)
})

test.each([
  ['', 0],
  ['/cache', 1],
])('HTTP at %j names the type of a collection, and only deletes it or changes its TTL', async (base, number) => {
  const call = (path: string, body?: object) =>
    node.http.call('public', `/db/api/v1${base}/${path}`, { token: key, body })
  await client.send('SELECT', number)
  await client.send('RPUSH', 'queue', ...members(1_000))
  const refused = [
    await call('get?key=queue'),
    await call('set', { key: 'queue', value: '' }),
    await call('cas', { key: 'queue', old_value: '', new_value: '' }),
    await call('getdel', { key: 'queue' }),
  ]
  for (const answer of refused)
    expect([answer.status, answer.json()]).toMatchObject([409, { error_type: 'WRONG_TYPE' }])
  expect(refused[0]?.text).toContain('holds a list')
  expect((await call('iterate/entries')).json()).toMatchObject({ entries: [{ key: 'queue', value: '', type: 'list' }] })
  expect((await call('count')).json()).toEqual({ count: 1 })
  expect((await call('iterate/groups')).json()).toMatchObject({ groups: [{ keys: 1, bytes: await usedBytes() }] })
  await call('expire', { key: 'queue', ttl_ms: 1_000_000 })
  expect(await client.line('LRANGE queue 0 -1')).toEqual(members(1_000))
  await call('delete', { key: 'queue' })
  await becomes('nothing is left', usedBytes, 0)
})

test('a watch shows the type of a collection, and none of its pages', async () => {
  const insi = connect(`http://127.0.0.1:${node.http.port('public')}`, key)
  const watch = await insi.values.watch('')
  await client.send('SADD', 'set', ...members(1_000))
  await lines('DEL set', 'SET last x')
  const changes: unknown[] = []
  for await (const frame of watch) if (changes.push(...frame.changes) >= 3) break
  expect(changes).toMatchObject([{ key: 'set', value: '', type: 'set' }, { key: 'set', value: null }, { key: 'last' }])
  insi.close()
})
