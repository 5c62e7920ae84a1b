// A limit of Insi refuses a command, script or transaction whole. Only errors that Redis has too leave earlier commands in effect.
import type { RedisClient } from '../support/connections/redis-client.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

let node: RedisNode
let key: string
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start({ config: 'limits: { valueSizeMax: 1MiB, commandMemory: 64MiB }' })
})
afterAll(() => node.stop())

const exec = async (...lines: readonly (string | readonly string[])[]) =>
  (await client.sendAll(['MULTI', ...lines, 'EXEC'].map((one) => (typeof one === 'string' ? one.split(' ') : one)))).at(
    -1,
  )
const error = (text: RegExp) => ({ message: expect.stringMatching(text) as string })

describe.each([0, 1])('in database %d', (number) => {
  beforeEach(async () => {
    key = await node.http.createKey()
    client = await node.connect(key)
    await client.send('SELECT', number)
    await client.line('SET from job')
  })

  test.each(['SET to', 'MSET a 1 to', 'RPUSH to'])('the quota refuses a transaction with %s', async (start) => {
    const body = { api_key: key, limits: { bytes_on_disk: 1_024, bytes_in_memory: 1_024 } }
    await node.http.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
    expect(await exec('DEL from', `${start} ${'x'.repeat(2_000)}`)).toMatchObject(error(/^OOM/))
    expect(await client.line('KEYS *')).toEqual(['from'])
  })

  test('a transaction does not delete what it cannot return', async () => {
    for (const name of 'abcdef') await client.send('SET', name, 'x'.repeat(1_000_000))
    expect(await exec(`MGET${' a b c d e f'.repeat(6)}`, 'DEL a b c d e f')).toMatchObject(
      error(/too much memory: at least 69 MiB. The limit is 64 MiB.*limits.commandMemory/),
    )
    expect(await client.line('DBSIZE')).toBe(7)
  })

  const large = 'x'.repeat(2_000_000)
  test.each([
    ['a value', ['SET', 'to', large]],
    ['a member', ['HSET', 'to', 'result', large]],
    ['a value that grows', ['APPEND', 'from', 'x'.repeat(1024 * 1024)]],
    ['a bit', ['SETBIT', 'to', '100000000', '1']],
    ['a key', ['SET', 'k'.repeat(40_000), '1']],
    ['the key of a collection', ['SADD', 'k'.repeat(40_000), '1']],
    ['a message', ['PUBLISH', 'done', large]],
    ['a channel', ['PUBLISH', 'c'.repeat(2_000), '1']],
    ['repeated members', ['SRANDMEMBER', 'active', '-2000000']],
    ['copies', ['COPY', 'from', 'to', 'DB', String(1 - number)]],
  ])('the limit for %s changes nothing', async (_, command) => {
    await client.line('SADD active 7 8')
    const script = (call: string) =>
      `redis.call('SPOP', 'active') redis.${call}(unpack(ARGV)) return redis.call('INCR', 'n')`
    const refusal = await client.send(...command)
    expect(refusal).toBeInstanceOf(Error)
    expect([
      await client.send('EVAL', script('call'), 0, ...command),
      await client.send('EVAL', script('pcall'), 0, ...command),
      await exec('INCR n', command),
      await exec('SPOP active', command),
    ]).toEqual(Array(4).fill(refusal))
    expect([await client.line('SCARD active'), await client.line('KEYS *')]).toEqual([2, ['active', 'from']])
  })

  test('a script cannot catch the limit of its memory', async () => {
    expect(await client.send('EVAL', 'redis.call("DEL", "from") pcall(string.rep, "x", 1e9)', 0)).toMatchObject(
      error(/too much memory/),
    )
    expect(await client.line('GET from')).toBe('job')
  })

  test('the errors of Redis leave the other commands in effect', async () => {
    await client.line('SADD set 1')
    expect(await exec('INCR n', 'GET set', 'INCR from', 'SETNX from 1', 'SET a b c', 'INCR n')).toMatchObject([
      1,
      error(/^WRONGTYPE/),
      error(/not an integer/),
      0,
      error(/syntax/),
      2,
    ])
  })
})
