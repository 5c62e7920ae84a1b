// Sixteen databases, whose keys are any bytes.
import { chooseCache } from '../support/nodes/choose-cache.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'

const SPRING = Buffer.from('\xac\xed\x00\x05t\x00\x04user', 'latin1')
const NUMBERS = Array.from({ length: 16 }, (_, number) => number)

let node: RedisNode
let token: string
let client: RedisClient
beforeAll(async () => {
  node = await RedisNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.http.createKey()
  client = await node.connect(token)
})

const inEach = async (...command: readonly (string | number)[]) =>
  (await client.sendAll(NUMBERS.flatMap((number) => [['SELECT', number], command]))).filter((_, at) => at % 2 === 1)

test('each database has its own keys', async () => {
  for (const number of NUMBERS)
    await client.sendAll([
      ['SELECT', number],
      ['MSET', 'same', number, `own${number}`, 1],
    ])
  expect(await inEach('GET', 'same')).toEqual(NUMBERS.map(String))
  expect(await inEach('KEYS', '*')).toEqual(NUMBERS.map((number) => [`own${number}`, 'same']))
  for (const number of [0, 1, 9]) await client.sendAll([['SELECT', number], ['FLUSHDB']])
  expect(await inEach('DBSIZE')).toEqual(NUMBERS.map((number) => ([0, 1, 9].includes(number) ? 0 : 2)))
  await client.line('FLUSHALL')
  expect(await inEach('DBSIZE')).toEqual(NUMBERS.map(() => 0))
})

test.each([0, 1, 2])('keys in database %d are any bytes', async (number) => {
  const names = ['text', '', 'a\0b', SPRING, Buffer.of(0xfe, 2, 0x61), Buffer.of(0xff)]
  await client.send('SELECT', number)
  for (const [at, name] of names.entries()) await client.send('SET', name, at)
  expect(await client.send('MGET', ...names)).toEqual(names.map((_, at) => String(at)))
  expect(new Set((await client.line('KEYS *')) as unknown[])).toEqual(new Set(names))
  expect(await client.send('SCAN', 0, 'MATCH', Buffer.from('\xac?\x00*', 'latin1'))).toEqual(['0', [SPRING]])
  expect(await client.sendAll([['RENAME', SPRING, 'b'], ['DBSIZE'], ['FLUSHDB'], ['DBSIZE']])).toEqual([
    'OK',
    6,
    'OK',
    0,
  ])
})

test('SCAN goes from text to other keys, and its cursor belongs to one database', async () => {
  const names = Array.from({ length: 500 }, (_, at) => (at % 2 === 0 ? `a${at}` : `a\0${at}`))
  await client.send('MSET', ...names.flatMap((name) => [name, 1]))
  const found: string[] = []
  const cursors = ['0']
  do {
    const [cursor, keys] = (await client.line(`SCAN ${cursors.at(-1)}`)) as [string, string[]]
    cursors.push(cursor)
    found.push(...keys)
  } while (cursors.at(-1) !== '0')
  expect(found.toSorted()).toEqual(names.toSorted())
  await client.line('SELECT 2')
  expect(await client.line(`SCAN ${cursors[1]}`)).toBeInstanceOf(Error)
})

test('keys move and are copied between durable databases', async () => {
  const lines = ['SET a 1 EX 100', 'COPY a b DB 3', 'MOVE a 3', 'MOVE a 3', 'SELECT 3', 'MGET a b', 'TTL a', 'MOVE a 1']
  expect(await client.sendAll(lines.map((line) => line.split(' ')))).toEqual([
    'OK',
    1,
    1,
    0,
    'OK',
    ['1', '1'],
    expect.any(Number),
    expect.any(Error),
  ])
})

test('keys that an earlier release has hidden are neither flushed nor lost', async () => {
  const choose = (numbers: readonly number[]) => chooseCache(node.http.services, token, numbers)
  await inEach('SET', 'a', 'before')
  await choose([0])
  expect((await inEach('GET', 'a')).slice(0, 3)).toEqual([null, null, 'before'])
  const policies = (await inEach('CONFIG', 'GET', 'maxmemory-policy')).map((reply) => (reply as string[])[1])
  expect(policies.slice(0, 2)).toEqual(['allkeys-lru', 'noeviction'])
  await client.line('FLUSHALL')
  await choose([1])
  expect((await inEach('GET', 'a')).slice(0, 3)).toEqual(['before', 'before', null])
})
