// A database that does not exist is never database 0.
import { COMMANDS } from '../../src/redis/commands/table.ts'
import { Redis } from 'ioredis'
import { NO_DATABASE } from '../../src/redis/protocol/errors.ts'
import type { RedisClient } from '../support/connections/redis-client.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'

const REFUSED = new Error(NO_DATABASE)

let node: RedisNode
let token: string
let client: RedisClient
let witness: RedisClient
beforeAll(async () => {
  node = await RedisNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.http.createKey()
  ;[client, witness] = [await node.connect(token), await node.connect(token)]
  await witness.line('SET kept yes')
})
afterEach(async () => expect(await witness.sendAll([['GET', 'kept'], ['DBSIZE']])).toEqual(['yes', 1]))

test('ioredis with the URL of another database deletes nothing', async () => {
  const redis = new Redis(`redis://:${token}@127.0.0.1:${node.port}/99`).on('error', () => {})
  try {
    await expect(redis.flushdb()).rejects.toThrow(NO_DATABASE)
  } finally {
    redis.disconnect()
  }
})

test('no command on keys runs until a SELECT succeeds', async () => {
  const onKeys = [
    ...[...COMMANDS.values()]
      .flatMap((one) => [one, ...(one.children?.values() ?? [])])
      .filter(({ group, keys, moreKeys }) => group !== 'pubsub' && (keys[0] > 0 || moreKeys))
      .map(({ arity, fullName }) =>
        [...fullName.split('|'), ...'1'.repeat(9).split('')].slice(0, Math.abs(arity)).join(' '),
      ),
    'FLUSHDB',
    'FLUSHALL',
    'DBSIZE',
    'RANDOMKEY',
    'SCAN 0',
    'KEYS *',
    'WATCH kept',
    ...['EVAL', 'EVAL_RO', 'EVALSHA', 'EVALSHA_RO'].map((name) => `${name} redis.call('DEL','kept') 0`),
  ]
  const lines = ['SELECT 99', ...onKeys, 'PING', 'PUBLISH news 1', 'SELECT 0', 'GET kept']
  expect(await client.sendAll(lines.map((line) => line.split(' ')))).toEqual([
    expect.any(Error),
    ...onKeys.map(() => REFUSED),
    'PONG',
    0,
    'OK',
    'yes',
  ])
})

test('a transaction is discarded', async () => {
  const replies = await client.sendAll([['SELECT', 99], ['MULTI'], ['DEL', 'kept'], ['EXEC']])
  expect(replies.slice(2)).toEqual([REFUSED, new Error('EXECABORT Transaction discarded because of previous errors.')])
})

test.each([
  'SELECT -1',
  'SELECT cache',
  'SELECT',
  'SELECT 1 1',
  'MULTI, SELECT 99, EXEC',
  'MULTI, SELECT, DISCARD',
  'SUBSCRIBE news, SELECT 1, UNSUBSCRIBE',
  'SELECT 99, RESET, AUTH KEY',
])('it does not matter why SELECT has failed: %s', async (lines) => {
  for (const line of lines.split(', ')) await client.line(line.replace('KEY', token))
  expect(await client.line('FLUSHDB')).toEqual(REFUSED)
})

test('a client that selects another database before it logs in is told so, until it selects again', async () => {
  const early = await node.connect(null)
  const replies = await early.sendAll([['SELECT', 2], ['AUTH', token], ['FLUSHDB'], ['SELECT', 2], ['DBSIZE']])
  const refused = new Error('ERR no database is selected, because SELECT came before the login. Send it after AUTH')
  expect(replies).toEqual([expect.any(Error), 'OK', refused, 'OK', 0])
})

test('a client that selects its current database before it logs in can use it', async () => {
  const early = await node.connect(null)
  const replies = await early.sendAll([
    ['SELECT', 0],
    ['AUTH', token],
    ['GET', 'kept'],
  ])
  expect(replies).toEqual([expect.any(Error), 'OK', 'yes'])
})

test.each(['99', '{}'])('a script that ignores the error of SELECT %s changes nothing', async (index) => {
  const script = `redis.pcall('SELECT', ${index}) return redis.pcall('DEL', 'kept')`
  expect(await client.send('EVAL', script, 0)).toEqual(REFUSED)
})
