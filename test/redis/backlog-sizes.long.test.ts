// Sizes that applications reach with a backlog.
import { isDeepStrictEqual } from 'node:util'
import { BRIEF_KEYS_MAX } from '../../src/contract/limits.ts'
import { STREAM_ENDS } from '../../src/contract/stream-ends.ts'
import type { RedisClient, Reply } from '../support/connections/redis-client.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { eventually } from '../support/eventually.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

let node: RedisNode
beforeAll(async () => {
  node = await RedisNode.start()
})
afterAll(() => node.stop())

const sizes = (reply: unknown): unknown =>
  Array.isArray(reply) ? reply.map(sizes) : typeof reply === 'string' ? reply.length : reply

const MIB = 1024 * 1024
const COUNT = 2 * BRIEF_KEYS_MAX
const NAMES = Array.from({ length: COUNT }, (_, at) => `k${at + 1}`)
const FILL = `for i = 1, ${COUNT} do redis.call('SET', 'k' .. i, ARGV[1]) end`
/** No two of its pieces are the same. */
const LONG = Array.from({ length: 800_000 }, (_, at) => at).join('')

describe.each([0, 1])('in database %d', (number) => {
  let key: string
  let client: RedisClient
  beforeEach(async () => {
    key = await node.http.createKey()
    client = await node.connect(key)
    await client.send('SELECT', number)
  })
  const lines = (...all: string[]) => client.sendAll(all.map((one) => one.split(' ')))
  const usedBytes = async (): Promise<number> => {
    const { tenantId } = await node.http.services.authenticator.authenticate(key)
    return node.http.parts.reader.usage(tenantId)[number === 0 ? 'diskBytes' : 'memoryBytes']
  }
  const limit = (limits: object) =>
    node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body: { api_key: key, limits } })

  test('commands can write and return more than a log entry holds, and keep their order', async () => {
    const all = Array<number>(6).fill(1e6)
    const pop = ['EVAL', 'redis.call("LPOP", "jobs") return redis.call("LRANGE", "jobs", 0, -1)', 0]
    const replies = await client.sendAll([
      ['RPUSH', 'jobs', ...all.map((size) => 'x'.repeat(size))],
      pop,
      ['LPOP', 'jobs', 9],
      ['EXISTS', 'jobs'],
    ])
    expect(sizes(replies)).toEqual([6, all.slice(1), all.slice(1), 0])
  })

  test('a long transaction has the replies and errors of all its commands', async () => {
    const last = [
      ['INCR', 'k1'],
      ['EVAL', 'return ARGV[1]', 0, 'a'],
      ['PUBLISH', 'news', 1],
      ['PING'],
      ['HGET', 'k1', 'f'],
    ]
    const replies = await client.sendAll([
      ['MULTI'],
      ...NAMES.map((name) => ['HSET', name, 'f', name]),
      ...last,
      ['EXEC'],
    ])
    expect(replies.at(-1)).toEqual([...NAMES.map(() => 1), expect.any(Error), 'a', 0, 'PONG', 'k1'])
    expect(await client.send('EXISTS', ...NAMES, 'none')).toBe(COUNT)
  })

  test('a quota refuses a large command whole, but not one that frees room', async () => {
    await client.send('EVAL', FILL, 0, 'old')
    await limit({ bytes_on_disk: 10_000, bytes_in_memory: 10_000 })
    expect(await client.send('EVAL', FILL, 0, 'longer')).toHaveProperty('message', expect.stringContaining('OOM'))
    expect(await client.send('MGET', ...NAMES)).toEqual(NAMES.map(() => 'old'))
    expect([await client.send('DEL', ...NAMES), await usedBytes()]).toEqual([COUNT, 0])
  })

  test('a long string is a string for every command', async () => {
    await client.send('SET', 'a', LONG.slice(0, 3 * MIB), 'EX', 1_000)
    expect(await client.send('APPEND', 'a', LONG.slice(3 * MIB))).toBe(LONG.length)
    expect(
      await lines(
        'TYPE a',
        'STRLEN a',
        'GETRANGE a 65530 65540',
        'GETRANGE a 9999999 -1',
        'SETNX a 1',
        'COPY a b',
        'PERSIST a',
      ),
    ).toEqual(['string', LONG.length, LONG.slice(65_530, 65_541), '', 0, 1, 1])
    expect((await lines('INCR a', 'LLEN a')).map(String)).toEqual([
      expect.stringContaining('not an integer'),
      expect.stringContaining('WRONGTYPE'),
    ])
    const [, , , , both] = await lines(
      'SETRANGE a 65535 xy',
      'SETBIT a 7 1',
      `SETRANGE a ${LONG.length + 1e5} z`,
      'RENAME a c',
      'MGET b c',
    )
    const changed = `1${LONG.slice(1, 65_535)}xy${LONG.slice(65_537)}${'\0'.repeat(1e5)}z`
    expect(isDeepStrictEqual(both, [LONG, changed])).toBe(true)
    expect(sizes(await lines('GETDEL b', 'SET c short GET', 'GETDEL c'))).toEqual([LONG.length, changed.length, 5])
  })

  test.each([
    ['HSET a m LONG', 'HSET a n 1', 'HGET a m', 'HDEL a m'],
    ['RPUSH a LONG', 'LPUSH a 1', 'LINDEX a 1', 'RPOP a'],
    ['ZADD a 2 LONG', 'ZADD a 1 n', 'ZRANGE a 1 1', 'ZPOPMAX a'],
  ])(
    '%s: a long member is not written again for its neighbor, and leaves nothing behind',
    async (add, beside, read, remove) => {
      const { reader } = node.http.parts
      const { tenantId } = await node.http.services.authenticator.authenticate(key)
      const lastCommit = (): number => reader.locksIn(number === 0 ? 'value' : 'cache').committed(tenantId).id
      await client.send(...add.split(' ').slice(0, -1), LONG)
      const before = lastCommit()
      await client.line(beside)
      expect([lastCommit(), isDeepStrictEqual([await client.line(read)].flat(), [LONG])]).toEqual([before, true])
      await client.line(remove)
      expect(await usedBytes()).toBeLessThan(200)
    },
  )

  test('a scan returns long members one by one', async () => {
    await client.send('SADD', 'set', `a${LONG}`, `b${LONG}`)
    const [cursor, first] = (await client.line('SSCAN set 0')) as [string, string[]]
    const [end, second] = (await client.send('SSCAN', 'set', cursor)) as [string, string[]]
    expect([end, ...[first, second].map((page) => page.map(([start]) => start))]).toEqual(['0', ['a'], ['b']])
  })

  test('a result can be stored and published with 3 MiB of control characters', async () => {
    const [subscriber, message] = [await node.connect(key), '\x01'.repeat(3 * MIB)]
    await subscriber.line('SUBSCRIBE done')
    const replies = await client.sendAll([
      ['MULTI'],
      ['SET', 'a', message],
      ['PUBLISH', 'done', message],
      ['EXEC'],
      ['PUBLISH', 'done', message],
    ])
    expect(replies.slice(-2)).toEqual([['OK', 1], 1])
    await eventually('both arrive', () => subscriber.others[1])
    expect(subscriber.others.map((one) => isDeepStrictEqual(one, ['message', 'done', message]))).toEqual([true, true])
  })

  test('a watcher is closed instead of getting half of a command', async () => {
    const { authenticator, watches } = node.http.services
    const request = { space: number === 0 ? 'value' : 'cache', prefixes: [Buffer.from('k')], since: null } as const
    const seen: unknown[] = []
    ;(await watches.admit(await authenticator.authenticate(key), request)).attach({
      send: ({ json }) => void seen.push((JSON.parse(String(json)) as { changes: unknown[] }).changes.length),
      close: (end) => void seen.push(end),
    })
    await client.send('MSET', 'k1', LONG, 'k2', 'short')
    await client.send('EVAL', FILL, 0, 'new')
    await eventually('it is closed', () => seen.length > 2 || undefined)
    expect(seen).toEqual([0, 2, STREAM_ENDS.changesLost])
  })

  if (number === 1)
    test('a long value evicts older ones', async () => {
      await limit({ bytes_in_memory: 10 * MIB })
      for (const name of 'abcc') expect(await client.send('SET', name, LONG)).toBe('OK')
      expect(await client.line('KEYS *')).toEqual(['b', 'c'])
    })
})

test('a script can take many steps', async () => {
  expect(await (await node.connect()).send('EVAL', 'local n = 0 for at = 1, 1e7 do n = n + 1 end return n', 0)).toBe(
    1e7,
  )
})

test('DEL and MSET change tens of thousands of keys', async () => {
  const client = await node.connect()
  const keys = Array.from({ length: 70_000 }, (_, at) => `many:${at}`)
  const mset = (count: number) => ['MSET', ...keys.slice(-count).flatMap((key) => [key, 1])]
  expect(await client.sendAll([mset(40_000), ['DEL', ...keys]])).toEqual(['OK', 40_000])
})

test('a reply can be larger than a message between nodes, but not endless', async () => {
  const client = await node.connect()
  const value = 'x'.repeat(1_000_000)
  for (let count = 0; count < 6; count += 1) await client.send('RPUSH', 'list', value)
  expect(await client.line('LRANGE list 0 -1')).toHaveLength(6)
  await client.send('SADD', 'set', value)
  expect(await client.line('SRANDMEMBER set -100000')).toEqual(
    expect.objectContaining({ message: expect.stringContaining('too much memory') }),
  )
})

test('a backlog of large entries stops neither consumers nor producers', async () => {
  const client = await node.connect()
  const value = 'x'.repeat(500_000)
  await client.line('XGROUP CREATE stream group 0 MKSTREAM')
  for (let count = 0; count < 80; count += 1) await client.send('XADD', 'stream', '*', 'field', value)
  const entries = [expect.anything(), expect.anything(), expect.anything()]
  for (const id of ['>', '>', '>', '0'])
    expect(await client.line(`XREADGROUP GROUP group ann STREAMS stream ${id}`)).toEqual([['stream', entries]])
  expect(((await client.line('XAUTOCLAIM stream group bob 0 0')) as Reply[])[1]).toEqual(entries)
  await client.sendAll(Array.from({ length: 5 }, () => 'XADD stream MAXLEN ~ 0 * field small'.split(' ')))
  expect(await client.line('XLEN stream')).toBeLessThan(50)
})
