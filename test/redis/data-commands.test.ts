import { RedisNode } from '../support/nodes/redis-node.ts'
import type { RedisClient, Reply } from '../support/connections/redis-client.ts'
import { useSteadyTime } from '../support/steady-time.ts'

useSteadyTime()

let node: RedisNode
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  client = await node.connect()
})

const SYNTAX = new Error('ERR syntax error')
const NO_INTEGER = new Error('ERR value is not an integer or out of range')
const INVALID_TIME = (name: string): Error => new Error(`ERR invalid expire time in '${name}' command`)

/** Each line is a command, and the reply that Valkey gives as well. */
const CASES: Readonly<Record<string, readonly (readonly [string, Reply])[]>> = {
  'GET, MGET, STRLEN, EXISTS, TOUCH and TYPE': [
    ['GET a', null],
    ['SET a hello', 'OK'],
    ['get a', 'hello'],
    ['MGET a b a', ['hello', null, 'hello']],
    ['STRLEN a', 5],
    ['STRLEN b', 0],
    ['EXISTS a b a', 2],
    ['TOUCH a b', 1],
    ['TYPE a', 'string'],
    ['TYPE b', 'none'],
    ['GET', new Error("ERR wrong number of arguments for 'get' command")],
  ],
  'GETRANGE and SUBSTR': [
    ['SET a hello', 'OK'],
    ['GETRANGE a 1 3', 'ell'],
    ['SUBSTR a -3 -1', 'llo'],
    ['GETRANGE a 0 100', 'hello'],
    ['GETRANGE a -100 -100', 'h'],
    ['GETRANGE a 3 1', ''],
    ['GETRANGE a -1 -2', ''],
    ['GETRANGE b 0 1', ''],
    ['GETRANGE a x 1', NO_INTEGER],
  ],
  'SET with conditions': [
    ['SET a 1 XX', null],
    ['SET a 1 NX', 'OK'],
    ['SET a 2 nx', null],
    ['SET a 2 XX GET', '1'],
    ['SET a 3 NX GET', '2'],
    ['SET a 3 IFEQ 1', null],
    ['SET a 3 IFEQ 2', 'OK'],
    ['SET b 3 IFEQ 2', null],
    ['GET a', '3'],
    ['SET a 1 NX XX', SYNTAX],
    ['SET a 1 EX', SYNTAX],
    ['SET a 1 foo', SYNTAX],
    ['SET a 1 IFEQ', SYNTAX],
  ],
  'SET with an expiration': [
    ['SET a 1 EX 100', 'OK'],
    ['TTL a', 100],
    ['SET a 2 KEEPTTL', 'OK'],
    ['TTL a', 100],
    ['SET a 2 px 100000 NX', null],
    ['SET a 2', 'OK'],
    ['TTL a', -1],
    ['SET a 2 PXAT 10000000000000', 'OK'],
    ['PEXPIRETIME a', 10_000_000_000_000],
    ['EXPIRETIME a', 10_000_000_000],
    ['SET a 2 EXAT 1', 'OK'],
    ['EXISTS a', 0],
    ['SET a 1 EX 0', INVALID_TIME('set')],
    ['SET a 1 PX x', NO_INTEGER],
    ['SET a 1 EX 9223372036854775807', INVALID_TIME('set')],
    ['SET a 1 EX 1 PX 1', SYNTAX],
    ['SET a 1 EX 0 foo', SYNTAX],
    ['SET a 1 NX NX EX 0 EX 100', 'OK'],
    ['TTL a', 100],
  ],
  'SETNX, SETEX, PSETEX, GETSET and GETDEL': [
    ['SETNX a 1', 1],
    ['SETNX a 2', 0],
    ['SETEX a 100 3', 'OK'],
    ['TTL a', 100],
    ['PSETEX a 0 3', INVALID_TIME('psetex')],
    ['GETSET a 4', '3'],
    ['TTL a', -1],
    ['GETSET b 4', null],
    ['GETDEL a', '4'],
    ['GETDEL a', null],
  ],
  'MSET and MSETNX': [
    ['MSET a 1 b 2 a 3', 'OK'],
    ['MGET a b', ['3', '2']],
    ['MSETNX c 1 a 1', 0],
    ['EXISTS c', 0],
    ['MSETNX c 1 d 1', 1],
    ['MSET a 1 b', new Error("ERR wrong number of arguments for 'mset' command")],
    ['MSETNX a 1 b', new Error("ERR wrong number of arguments for 'msetnx' command")],
  ],
  GETEX: [
    ['SET a 1', 'OK'],
    ['GETEX a EX 100', '1'],
    ['TTL a', 100],
    ['GETEX a', '1'],
    ['TTL a', 100],
    ['GETEX a PERSIST', '1'],
    ['TTL a', -1],
    ['GETEX a PXAT 1', '1'],
    ['GETEX a', null],
    ['GETEX a PERSIST EX', SYNTAX],
    ['GETEX a EX', SYNTAX],
    ['GETEX a KEEPTTL', SYNTAX],
  ],
  'APPEND and SETRANGE': [
    ['APPEND a hello', 5],
    ['APPEND a -world', 11],
    ['SETRANGE a 5 _', 11],
    ['GET a', 'hello_world'],
    ['SETRANGE b 2 x', 3],
    ['GET b', '\0\0x'],
    ['SETRANGE b -1 x', new Error('ERR offset is out of range')],
  ],
  'INCR, DECR, INCRBY and DECRBY': [
    ['INCR a', 1],
    ['INCRBY a 9223372036854775805', 9_223_372_036_854_775_806n],
    ['INCRBY a 2', new Error('ERR increment or decrement would overflow')],
    ['DECRBY a 9223372036854775806', 0],
    ['DECR a', -1],
    ['INCRBY a 1.5', NO_INTEGER],
    ['INCRBY a -0', NO_INTEGER],
    ['SET a x', 'OK'],
    ['INCR a', NO_INTEGER],
    ['DECRBY a -9223372036854775808', new Error('ERR decrement would overflow')],
  ],
  INCRBYFLOAT: [
    ['INCRBYFLOAT a 0.1', '0.1'],
    ['INCRBYFLOAT a 0.2', '0.3'],
    ['INCRBYFLOAT a 5e3', '5000.3'],
    ['INCRBYFLOAT a -5000.3', '0'],
    ['INCRBYFLOAT a x', new Error('ERR value is not a valid float')],
    ['SET a x', 'OK'],
    ['INCRBYFLOAT a 1', new Error('ERR value is not a valid float')],
  ],
  'DEL, UNLINK and DELIFEQ': [
    ['MSET a 1 b 2 c 3', 'OK'],
    ['DEL a a x', 1],
    ['UNLINK b', 1],
    ['DELIFEQ c 4', 0],
    ['DELIFEQ c 3', 1],
    ['DELIFEQ c 3', 0],
  ],
  'RENAME, RENAMENX and COPY': [
    ['SET a 1 EX 100', 'OK'],
    ['RENAME a b', 'OK'],
    ['MGET a b', [null, '1']],
    ['TTL b', 100],
    ['RENAME a b', new Error('ERR no such key')],
    ['SET a 2', 'OK'],
    ['RENAMENX a b', 0],
    ['RENAMENX a c', 1],
    ['RENAMENX a c', new Error('ERR no such key')],
    ['COPY b c', 0],
    ['COPY b c REPLACE', 1],
    ['COPY b d DB 0', 1],
    ['COPY x y', 0],
    ['MGET b c d', ['1', '1', '1']],
    ['COPY b b', new Error('ERR source and destination objects are the same')],
    ['COPY b c foo', SYNTAX],
    ['COPY b c REPLACE DB 0', 1],
  ],
  'EXPIRE, PEXPIRE, EXPIREAT, PEXPIREAT and PERSIST': [
    ['EXPIRE a 100', 0],
    ['SET a 1', 'OK'],
    ['TTL a', -1],
    ['TTL b', -2],
    ['PTTL b', -2],
    ['PERSIST a', 0],
    ['EXPIRE a 100 XX', 0],
    ['EXPIRE a 100 GT', 0],
    ['EXPIRE a 100 LT', 1],
    ['PEXPIRE a 200000 GT', 1],
    ['EXPIRE a 300 NX', 0],
    ['TTL a', 200],
    ['PERSIST a', 1],
    ['EXPIREAT a 10000000000', 1],
    ['EXPIRETIME a', 10_000_000_000],
    ['EXPIRE a 1 NX XX', new Error('ERR NX and XX, GT or LT options at the same time are not compatible')],
    ['EXPIRE a 1 GT LT', new Error('ERR GT and LT options at the same time are not compatible')],
    ['EXPIRE a x foo', new Error('ERR Unsupported option foo')],
    ['EXPIRE a x', NO_INTEGER],
    ['PEXPIREAT a 1', 1],
    ['EXISTS a', 0],
    ['SET a 1', 'OK'],
    ['EXPIRE a -1', 1],
    ['EXISTS a', 0],
  ],
  'unknown commands': [
    [
      'FCALL a b c',
      new Error("ERR unknown command 'FCALL', with args beginning with: 'a' 'b' 'c' (see docs/REDIS.md)"),
    ],
    ['toString', new Error("ERR unknown command 'toString', with args beginning with:  (see docs/REDIS.md)")],
  ],
}

test.each(Object.entries(CASES))('%s', async (_name, lines) => {
  const replies: Reply[] = []
  for (const [line] of lines) replies.push(await client.line(line))
  expect(replies.map((reply, at) => [lines[at]?.[0], reply])).toEqual(lines)
})

test('the same commands give the same replies when they are sent at once, and in a transaction', async () => {
  for (const [name, lines] of Object.entries(CASES)) {
    // MSETNX is not possible in a transaction, and these errors end it.
    const possible = lines.filter(([line]) => !/^(MSETNX|FCALL|toString|GET$)/.test(line))
    const words = possible.map(([line]) => line.split(' '))
    const replies = [name, ...possible.map(([, reply]) => reply)]
    expect([name, ...(await client.sendAll(words))]).toEqual(replies)
    await client.send('FLUSHDB')
    expect([name, await client.sendAll([['MULTI'], ...words, ['EXEC']]).then((all) => all.at(-1))].flat()).toEqual(
      replies,
    )
    await client.send('FLUSHDB')
  }
})

test.each(['SET a 2 PX 9007199254740991', 'SETEX a 9007199254740991 2', 'PEXPIREAT a 9223372036854775807'])(
  '%s expires at the end of the year 9999',
  async (line) => {
    await client.line('SET a 1')
    expect(await client.line(line)).not.toBeInstanceOf(Error)
    expect(await client.line('PEXPIRETIME a')).toBe(Date.UTC(10_000, 0) - 1)
  },
)

test('keys and values are the same as over HTTP, including bytes that are not text', async () => {
  const token = await node.http.createKey()
  client = await node.connect(token)
  const bytes = Buffer.from(Array.from({ length: 256 }, (_, at) => at))
  await client.send('SET', 'ü', bytes)
  expect(await client.send('GET', 'ü')).toEqual(bytes)
  const call = (path: string, body: unknown) => node.http.call('public', `/db/api/v1/${path}`, { token, body })
  expect((await call('get', { key: 'ü' })).json()).toMatchObject({ data: bytes.toString('base64') })
  await call('cache/set', { key: 'a', value: 'cached' })
  expect(
    await client.sendAll([
      ['SELECT', 1],
      ['GET', 'a'],
      ['SELECT', 0],
      ['GET', 'a'],
    ]),
  ).toEqual(['OK', 'cached', 'OK', null])
})

test('counters reject numbers that Redis would not write', async () => {
  const refused = new Error('ERR value is not an integer or out of range')
  for (const text of ['007', '+7', '-0'])
    expect(
      await client.sendAll([
        ['SET', 'odd', text],
        ['INCR', 'odd'],
      ]),
    ).toEqual(['OK', refused])
})

test('HINCRBYFLOAT returns to exactly 0', async () => {
  await client.line('HINCRBYFLOAT h a 0.024390243902439025')
  expect(await client.line('HINCRBYFLOAT h a -0.024390243902439025')).toBe('0')
})

test('LCS has a limit for the product of the lengths', async () => {
  await client.send('MSET', 'a', 'x'.repeat(4_097), 'b', 'x'.repeat(4_096), 'c', 'xy'.repeat(100))

  expect(await client.line('LCS a c LEN')).toBe(100)
  expect(await client.line('LCS a b LEN')).toHaveProperty('message', expect.stringContaining('lengths is 16777216'))
})
