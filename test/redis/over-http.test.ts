// Redis commands over HTTP: with plain requests, with the libraries of Upstash, with the client and with insic.
import { Ratelimit } from '@upstash/ratelimit'
import { Redis } from '@upstash/redis'
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import { eventually } from '../support/eventually.ts'
import { HttpNode } from '../support/nodes/http-node.ts'
import { run } from '../unit/cli/run.ts'
import { useSteadyTime } from '../support/steady-time.ts'

useSteadyTime()

let node: HttpNode
let url: string
let token: string
let insi: InsiClient
beforeAll(async () => {
  node = await HttpNode.start()
  url = `http://127.0.0.1:${node.port('public')}`
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
  insi = connect(url, token)
})
afterEach(() => insi.close())

async function post(path: string, body: unknown, key = token): Promise<[status: number, json: unknown]> {
  const text = typeof body === 'string' ? body : JSON.stringify(body)
  const response = await fetch(url + path, { method: 'POST', body: text, headers: { authorization: `Bearer ${key}` } })
  return [response.status, await response.json()]
}

const failure = (text: string): unknown => expect.objectContaining({ error: expect.stringContaining(text) })

describe('plain requests', () => {
  test('a command has a result or an error', async () => {
    expect(await post('/', ['HSET', 'h', 'ü', 1.5, 'b', true])).toEqual([200, { result: 2 }])
    expect(await post('/', ['HMGET', 'h', 'ü', 'b', 'c'])).toEqual([200, { result: ['1.5', 'true', null] }])
    expect(await post('/', ['GET', 'h'])).toEqual([400, failure('WRONGTYPE')])
    expect(await post('/', ['GET', 'h'], 'wrong')).toEqual([401, failure('Unauthorized')])
  })

  test('a pipeline continues after an error, and SELECT does not affect the next request', async () => {
    const commands = [
      ['SELECT', 2],
      ['SET', 'a', 'x'],
      ['INCR', 'a'],
      ['LRANGE', 'none', 0, -1],
      ['GET', 'a'],
    ]
    const replies = [{ result: 'OK' }, { result: 'OK' }, failure('not an integer'), { result: [] }, { result: 'x' }]
    expect(await post('/pipeline', commands)).toEqual([200, replies])
    expect(await post('/', ['GET', 'a'])).toEqual([200, { result: null }])
  })

  test('a command that is too large for the memory is refused alone', async () => {
    const { services } = node.connectionDeps
    const { commandBytesMax } = services
    Object.assign(services, { commandBytesMax: 2_000 })
    const commands = [
      ['SET', 'a', 'x'],
      ['SET', 'a', 'x'.repeat(900)],
      ['GET', 'a'],
    ]
    const answer = await post('/pipeline', commands).finally(() => Object.assign(services, { commandBytesMax }))

    expect(answer).toEqual([200, [{ result: 'OK' }, failure('memory'), { result: 'x' }]])
  })

  test('a transaction with an invalid command does nothing', async () => {
    expect(await post('/multi-exec', [['INCR', 'n'], ['GET']])).toEqual([400, failure('wrong number of arguments')])
    expect(
      await post('/multi-exec', [
        ['INCR', 'n'],
        ['BLPOP', 'none', 0],
      ]),
    ).toEqual([200, [{ result: 1 }, { result: null }]])
  })

  test('bytes and large numbers are not changed', async () => {
    const bytes = { base64: '/wANCg==' }
    await post('/', ['RPUSH', bytes, bytes, 'a\r\nb', ''])
    expect(await post('/', ['LRANGE', bytes, 0, -1])).toEqual([200, { result: [bytes, 'a\r\nb', ''] }])
    expect(await post('/', '["INCRBY","n",9007199254740993]')).toEqual([200, { result: '9007199254740993' }])
  })

  test('each command needs its permission', async () => {
    const { key } = await insi.keys.create('reader', { permissions: ['read'], keyPrefixes: ['public:'] })
    const commands = [
      ['HGET', 'public:1', 'f'],
      ['HGET', 'secret', 'f'],
      ['HSET', 'public:1', 'f', 1],
    ]
    expect(await post('/pipeline', commands, key)).toEqual([
      200,
      [{ result: null }, failure('NOPERM'), failure('NOPERM')],
    ])
  })

  test.each([
    ['{"key":"a"}', 'must be an array of commands'],
    ['[["SET","a",1],[]]', 'Command 2 must be an array'],
    ['[["SET","a",1],["SET","b",null]]', 'Command 2: item 3'],
    ['[["SET","a",1],["SET","b","\\ud800"]]', 'Command 2: item 3'],
    ['[["SET","a",1],["SET","b",{"base64":"*"}]]', 'Command 2: item 3'],
    ['[["SET","a",1],["auth","other"]]', 'AUTH does not work over HTTP'],
    ['[["SET","a",1],["SUBSCRIBE","news"]]', 'SUBSCRIBE does not work over HTTP'],
    ['[["SET","a",1],["BLPOP","jobs",0]]', 'BLPOP cannot wait over HTTP'],
    ['[["SET","a",1]', 'JSON'],
  ])('%s is rejected as a whole', async (body, reason) => {
    expect(await post('/pipeline', body)).toEqual([400, failure(reason)])
    expect(await insi.redis(['DBSIZE'])).toBe(0)
  })

  test('a pipeline that waits for its rate limit does not delay other keys', async () => {
    const { key } = await insi.keys.create('slow', { permissions: ['write'], requestsPerSecond: 1 })
    const body = JSON.stringify(
      Array.from({ length: 600 }, (_, at) => ['HSET', 'slow', at, 'x'.repeat(2_000)]).flatMap((one) => [
        one,
        ['SET', 'begun', 1],
      ]),
    )
    const leaving = new AbortController()
    const waiting = fetch(`${url}/pipeline`, {
      method: 'POST',
      body,
      headers: { authorization: key },
      signal: leaving.signal,
    })
    await eventually('the pipeline has begun', () => insi.values.get('begun'))
    expect(await post('/', ['SET', 'large', 'x'.repeat(20_000)])).toEqual([200, { result: 'OK' }])
    leaving.abort()
    await expect(waiting).rejects.toThrow()
  })

  test('replies are limited, and the error does not claim that nothing has happened', async () => {
    await insi.redis(['SET', 'large', 'x'.repeat(1_000_000)])
    const [status, json] = await post(
      '/pipeline',
      Array.from({ length: 40 }, () => ['GET', 'large']),
    )
    expect([status, json]).toEqual([503, expect.objectContaining({ error_type: 'OUTCOME_UNKNOWN' })])
    // Only the connection of this request is left.
    expect(await insi.redis(['CLIENT', 'LIST'])).toMatch(/^id=.*\n$/)
  })
})

describe('the libraries of Upstash', () => {
  test('@upstash/redis works, also with pipelines and transactions', async () => {
    const redis = new Redis({ url, token })
    expect(await redis.set('user', { name: 'Zoë' }, { ex: 60 })).toBe('OK')
    await redis.hset('profile', { status: 'OK', age: 42 })
    await redis.zadd('scores', { score: 2, member: 'b' }, { score: 1, member: 'a' })
    expect(await Promise.all([redis.get('user'), redis.hgetall('profile'), redis.zrange('scores', 0, -1)])).toEqual([
      { name: 'Zoë' },
      { status: 'OK', age: 42 },
      ['a', 'b'],
    ])
    expect(await redis.scan(0, { match: 'u*' })).toEqual(['0', ['user']])
    expect(await redis.multi().incr('n').type('n').exec()).toEqual([1, 'string'])
    await expect(redis.lpush('user', 1)).rejects.toThrow('WRONGTYPE')
    await expect(new Redis({ url, token: 'wrong' }).get('user')).rejects.toThrow('Unauthorized')
  })

  test('calls that are merged into a pipeline do not fail each other', async () => {
    const redis = new Redis({ url, token })
    const fields = Object.fromEntries(Array.from({ length: 25 }, (_, at) => [`],"${at}`, at]))
    const calls = Array.from({ length: 1000 }, (_, at) =>
      redis.hset(at === 500 ? '\ud83d' : `h${at}`, fields).catch(({ message }: Error) => message.slice(0, 100)),
    )
    expect(await Promise.all(calls)).toEqual(
      calls.map((_, at) => (at === 500 ? expect.stringContaining('must be text') : 25)),
    )
  })

  test('a pipeline can be empty, but not endless or malformed', async () => {
    for (const path of ['/pipeline', '/multi-exec']) expect(await post(path, [])).toEqual([200, []])
    expect(await post('/pipeline', `[${'["PING"],'.repeat(125_000)}["PING"]]`)).toEqual([413, failure('250000')])
    expect((await post('/pipeline', `[${`["DEL"${',1'.repeat(30_000)}],`.repeat(2)}]`))[0]).toBe(400)
  })

  test('scan can return types', async () => {
    const redis = new Redis({ url, token })
    await redis.rpush('withtype', 1)
    expect(await redis.scan(0, { withType: true })).toEqual(['0', [{ key: 'withtype', type: 'list' }]])
    expect(await redis.scan(0, { match: 'withtype' })).toEqual(['0', ['withtype']])
  })

  // The windows are so long that none ends during the test.
  test.each([
    ['fixedWindow', Ratelimit.fixedWindow(3, '36500 d')],
    ['slidingWindow', Ratelimit.slidingWindow(3, '36500 d')],
    ['tokenBucket', Ratelimit.tokenBucket(1, '1 d', 3)],
  ])('@upstash/ratelimit admits three of five requests with %s', async (_name, limiter) => {
    const limit = new Ratelimit({ redis: new Redis({ url, token }), limiter, timeout: 0, ephemeralCache: false })
    const results = await Promise.all(Array.from({ length: 5 }, () => limit.limit('visitor')))
    expect(results.filter(({ success }) => success)).toHaveLength(3)
    await limit.resetUsedTokens('visitor')
    expect((await limit.limit('visitor')).success).toBe(true)
  })
})

test('the client runs commands, pipelines and transactions in any database', async () => {
  const bytes = Uint8Array.of(255, 0)
  expect(await insi.redis(['RPUSH', 'list', 'a', bytes], { db: 3 })).toBe(2)
  expect(await insi.redis(['LRANGE', 'list', 0, -1], { db: 3 })).toEqual(['a', bytes])
  expect(await insi.redis(['LINDEX', 'list', 0], { db: 3, as: 'bytes' })).toEqual(Uint8Array.of(97))
  const failed = { code: 'COMMAND_FAILED', message: expect.stringContaining('WRONGTYPE') }
  await expect(insi.redis(['GET', 'list'], { db: 3 })).rejects.toMatchObject(failed)
  for (const atomic of [false, true]) {
    expect(
      await insi.redis(
        [
          ['GET', 'list'],
          ['LLEN', 'list'],
        ],
        { db: 3, atomic },
      ),
    ).toMatchObject([failed, 2])
    await expect(insi.redis([['SET', 'a', 1]], { db: 16, atomic })).rejects.toThrow('DB index')
    expect(await insi.redis(['DBSIZE'])).toBe(0)
  }
})

test('insic prints a line for each item, and exits with 1 after an error', async () => {
  const insic = (line: string) => run(line.split(' '), { INSI_API_KEY: token, INSI_PUBLIC_ADDRESS: new URL(url).host })
  expect(await insic('redis --db 2 RPUSH jobs a --b')).toEqual({ code: 0, stdout: '2\n', stderr: '' })
  expect((await insic('redis DEL jobs --db 2')).stderr).toContain('write --db before')
  expect((await insic('redis --db 2 LRANGE jobs 0 -1')).stdout).toBe('a\n--b\n')
  expect((await insic('-o json redis --db 2 LRANGE jobs 0 -1')).stdout).toBe('{"result":["a","--b"]}\n')
  expect(await insic('redis --db 2 GET jobs')).toMatchObject({ code: 1, stderr: expect.stringContaining('WRONGTYPE') })
})
