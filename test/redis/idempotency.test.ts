// Redis commands over HTTP with an Idempotency-Key.
import { mock } from 'node:test'
import { systemClock } from '../../src/base/clock.ts'
import { connect } from '../../src/client/client.ts'
import type { InsiClient } from '../../src/client/client.ts'
import type { KeyOptions } from '../../src/client/keys.ts'
import { FetchTransport } from '../../src/client/transport/fetch-transport.ts'
import { newIdempotencyKey } from '../../src/client/transport/idempotency-key.ts'
import { PREVIOUS_RELEASE } from '../../src/config/previous-release.ts'
import { IDEMPOTENCY_WINDOW_MS } from '../../src/contract/limits.ts'
import { Receipts } from '../../src/executor/receipts.ts'
import { JobSender } from '../../src/executor/sending/job-sender.ts'
import { COMMAND_VERSION } from '../../src/state/commands/command-codec.ts'
import { eventually } from '../support/eventually.ts'
import { HttpNode } from '../support/nodes/http-node.ts'

const CACHE = 1
const XADD = ['XADD', 'readings', '*', 'kwh', 1]

let node: HttpNode
let token: string
let insi: InsiClient
let key: string
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
  insi = connect(`http://127.0.0.1:${node.port('public')}`, token)
  key = newKey()
})
afterEach(() => {
  insi.close()
  mock.restoreAll()
})

const newKey = (): string => newIdempotencyKey(Date.now())

async function post(path: string, body?: unknown, { as = token, id = key, more = {} } = {}) {
  const headers = { 'Idempotency-Key': id, ...more }
  const answer = await node.call('public', path, { token: as, body, method: 'POST', headers })
  return [answer.status, answer.text && answer.json()] as const
}

const refusal = (status: number, code: string) => [status, expect.objectContaining({ error_type: code })]
const REUSED = refusal(422, 'IDEMPOTENCY_KEY_REUSED')
const UNSUPPORTED = refusal(400, 'IDEMPOTENCY_KEY_UNSUPPORTED')

test.each<[string, unknown]>([
  ['/', ['INCR', 'n']],
  ['/', ['EVAL', 'return redis.call("INCR", "n")', 0]],
  ['/incr/n', undefined],
  ['/multi-exec', [['INCR', 'n'], ['PING'], ['GET', 'n']]],
  ['/multi-exec', [XADD, ['INCR', 'n'], ['PUBLISH', 'news', 1]]],
])('%s %j takes effect once, at the same time and later', async (path, body) => {
  const [first, ...others] = await Promise.all(Array.from({ length: 10 }, () => post(path, body)))
  expect(first?.[0]).toBe(200)
  expect(await insi.redis(['INCR', 'n'])).toBe(2)
  for (const other of [...others, await post(path, body)]) expect(other).toEqual(first)
  expect(await insi.redis(['GET', 'n'])).toBe('2')
})

test('a retry publishes nothing and flushes nothing', async () => {
  const publish = () => post('/', ['PUBLISH', 'news', 1], { id: key })
  const id = newKey()
  await post('/', ['FLUSHDB'], { id })
  await insi.redis(XADD)
  expect(await post('/', ['FLUSHDB'], { id })).toEqual([200, { result: 'OK' }])
  expect(await insi.redis(['XLEN', 'readings'])).toBe(1)
  await publish()
  const commit = mock.method(node.services.transactions, 'commit')
  expect(await publish()).toEqual([200, { result: 0 }])
  expect(commit.mock.callCount()).toBe(0)
})

test('jobs share a commit, and a retry among them runs once', async () => {
  const { transactions } = node.services
  const store = transactions.commit.bind(transactions)
  const submitted = mock.method(JobSender.prototype, 'run')
  const commit = mock.method(transactions, 'commit', async (...args: Parameters<typeof store>) => {
    await eventually('all jobs are waiting', () => submitted.mock.calls.length === 42 || undefined)
    return store(...args)
  })
  const others = Array.from({ length: 40 }, () => post('/', XADD, { id: newKey() }))
  await eventually('the first commit has begun', () => commit.mock.calls[0])
  const [first, second] = await Promise.all([post('/', XADD), post('/', XADD), ...others])
  expect(second).toEqual(first)
  expect(await insi.redis(['XLEN', 'readings'])).toBe(41)
  expect(commit.mock.calls.length).toBeLessThanOrEqual(3)
})

test('an attempt that has changed nothing, or got an error, is remembered too', async () => {
  await insi.redis(['SET', 'text', 'a'])
  const hash = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db'
  const requests = [
    ['LPOP', 'list'],
    ['INCR', 'text'],
    ['EVAL', 'return redis.call("LLEN", "list")', 0],
    ['EVALSHA', hash, 0],
  ]
  const ids = requests.map(newKey)
  const send = () => Promise.all(requests.map((body, at) => post('/', body, { id: ids[at] })))
  const failure = (text: string) => [400, expect.objectContaining({ error: expect.stringContaining(text) })]
  const answers = [[200, { result: null }], failure('not an integer'), [200, { result: 0 }], failure('NOSCRIPT')]
  expect(await send()).toEqual(answers)
  await insi.redis([
    ['RPUSH', 'list', 1],
    ['SET', 'text', 1],
    ['SCRIPT', 'LOAD', 'return 1'],
  ])
  expect(await send()).toEqual(answers)
  expect(
    await insi.redis([
      ['LLEN', 'list'],
      ['GET', 'text'],
      ['EVALSHA', hash, 0],
    ]),
  ).toEqual([1, '1', 1])
})

test('a retry needs no script', async () => {
  const hash = await insi.redis(['SCRIPT', 'LOAD', 'return redis.call("INCR", "n")'])
  const send = () =>
    post('/multi-exec', [
      ['EVALSHA', hash, 0],
      ['INCRBY', 'n', 10],
    ])
  expect(await send()).toEqual([200, [{ result: 1 }, { result: 11 }]])
  await insi.redis(['SCRIPT', 'FLUSH'])
  expect(await send()).toEqual([200, [{ result: 1 }, { result: 11 }]])
})

test('a read ignores the key', async () => {
  await post('/', ['GET', 'n'])
  await post('/', ['INCR', 'n'])
  expect(await post('/', ['GET', 'n'])).toEqual([200, { result: '1' }])
})

test('a retry must have the same command, but can ask for another encoding', async () => {
  await post('/getset/a/1', undefined, { id: newKey() })
  expect(await post('/getset/a/23')).toEqual([200, { result: '1' }])
  expect(await post('/getset/a/23', undefined, { more: { 'Upstash-Encoding': 'base64' } })).toEqual([
    200,
    { result: 'MQ==' },
  ])
  for (const path of ['/getset/a/4', '/getset/a2/3']) expect(await post(path)).toEqual(REUSED)
  expect(await post('/db/api/v1/set', { key: 'a', value: '5' })).toEqual(REUSED)
  const id = newKey()
  await post('/db/api/v1/set', { key: 'a', value: '6' }, { id })
  expect(await post('/', ['DEL', 'a'], { id })).toEqual(REUSED)
})

test('only a caller with the same permissions gets the reply', async () => {
  await insi.redis(['SET', 'm1:secret', 'a'])
  const tokenFor = (prefix: string) => insi.keys.createToken({ permissions: ['read', 'write'], keyPrefixes: [prefix] })
  const script = ['EVAL', 'redis.call("INCR", "m1:n") return redis.call("GET", "m1:secret")', 0]
  expect(await post('/', script, { as: await tokenFor('m1:') })).toEqual([200, { result: 'a' }])
  expect(await post('/', script, { as: await tokenFor('m2:') })).toEqual(REUSED)
  expect(await post('/', script, { as: await tokenFor('m1:') })).toEqual([200, { result: 'a' }])
  expect(await post('/', ['INCR', 'm1:n'], { as: await tokenFor('m2:') })).toEqual(refusal(403, 'PERMISSION_DENIED'))
  expect(await insi.redis(['GET', 'm1:n'])).toBe('1')
})

test('a token that can only publish does so once', async () => {
  const as = await insi.keys.createToken({ permissions: ['publish'], topics: ['news'] })
  const commit = mock.method(node.services.transactions, 'commit')
  for (const _ of [1, 2]) expect(await post('/', ['PUBLISH', 'news', 1], { as })).toEqual([200, { result: 0 }])
  expect(commit.mock.callCount()).toBe(1)
})

test('a reply that is too large to be remembered is not produced again', async () => {
  const script = ['EVAL', 'redis.call("INCR", "n") return string.rep("a", 70000)', 0]
  expect(await post('/', script)).toEqual([200, { result: 'a'.repeat(70_000) }])
  expect(await post('/', script)).toEqual(refusal(410, 'REPLY_NOT_REMEMBERED'))
  expect(await insi.redis(['GET', 'n'])).toBe('1')
})

test('the client does not take a new key when a proxy has repeated a command with a large reply', async () => {
  const direct = new FetchTransport(systemClock)
  const exchange: typeof direct.exchange = (request) => direct.exchange(request).then(() => direct.exchange(request))
  const transport = { exchange, close: () => direct.close() }
  const proxied = connect(`http://127.0.0.1:${node.port('public')}`, token, { transport })
  const script = ['EVAL', 'redis.call("INCR", "n") return string.rep("a", 70000)', 0]
  await expect(proxied.redis(script, { idempotent: true })).rejects.toMatchObject({ code: 'REPLY_NOT_REMEMBERED' })
  proxied.close()
  expect(await insi.redis(['GET', 'n'])).toBe('1')
})

test.each<[string, KeyOptions]>([
  ['only subscribes', { permissions: ['subscribe'] }],
  ['only appends', { permissions: ['append'] }],
  ['has a size limit', { permissions: ['write'], maxValueBytes: 100 }],
])('an API key that %s cannot fill the room for results', async (_name, rights) => {
  const as = (await insi.keys.create('device', rights)).key
  const script = (sizeBytes: number) => ['EVAL', `return string.rep("a", ${sizeBytes})`, 0]
  const receipts = mock.method(Receipts.prototype, 'ofBatch')
  expect(await post('/', script(2_000), { as })).toEqual([200, { result: 'a'.repeat(2_000) }])
  expect(receipts.mock.calls[0]?.arguments[0]).toMatchObject([{ outcomes: [Buffer.alloc(0)] }])
  expect(await post('/', script(2_000), { as })).toEqual(refusal(410, 'REPLY_NOT_REMEMBERED'))
  const id = newKey()
  const many = Array.from({ length: 10 }, () => script(900))
  const first = await post('/multi-exec', many, { as, id })
  expect([first[0], await post('/multi-exec', many, { as, id })]).toEqual([200, first])
})

describe('a refusal changes nothing', () => {
  afterEach(async () => {
    for (const db of [0, CACHE]) expect(await insi.redis(['DBSIZE'], { db })).toBe(0)
  })

  test.each<[string, string, unknown]>([
    ['a pipeline', '/pipeline', [XADD]],
    ['a cache', '/multi-exec', [XADD, ['SELECT', CACHE], ['SET', 'a', 1]]],
    [
      'a script on a cache',
      '/',
      ['EVAL', 'redis.call("SET", "a", 1) redis.call("SELECT", 1) pcall(redis.pcall, "SET", "a", 1)', 0],
    ],
    ['a flush of a cache', '/', ['FLUSHALL']],
    ['a large commit', '/', ['EVAL', 'for i = 1, 20 do redis.call("SET", i, string.rep("a", 200000)) end', 0]],
    ['a large reply', '/', ['EVAL', 'redis.call("SET", "a", 1) return string.rep("a", 3000000)', 0]],
    ['a command of the session', '/multi-exec', [XADD, ['SCRIPT', 'FLUSH']]],
  ])('%s', async (_name, path, body) => {
    expect(await post(path, body)).toEqual(UNSUPPORTED)
  })

  test('a key from another time', async () => {
    const at = (aheadMs: number) => post('/', XADD, { id: newIdempotencyKey(Date.now() + aheadMs) })
    expect(await at(-2 * IDEMPOTENCY_WINDOW_MS)).toEqual(refusal(410, 'IDEMPOTENCY_KEY_EXPIRED'))
    expect(await at(2 * IDEMPOTENCY_WINDOW_MS)).toEqual(refusal(400, 'IDEMPOTENCY_KEY_TOO_NEW'))
  })

  test('while a rollback is possible', async () => {
    node.replicator.announce(PREVIOUS_RELEASE.commandVersion)
    const answers = [await post('/', XADD), await post('/multi-exec', [XADD]), await post('/', ['FLUSHDB'])]
    node.replicator.announce(COMMAND_VERSION)
    for (const answer of answers) expect(answer).toEqual(refusal(503, 'UPGRADE_PENDING'))
  })

  test('several commands in the client', async () => {
    await expect(insi.redis([XADD, XADD], { idempotent: true })).rejects.toThrow('atomic')
  })
})

test('the client sends a key only on request', async () => {
  expect(await insi.redis([['INCR', 'n']], { db: CACHE, atomic: true })).toEqual([1])
  await expect(insi.redis(['INCR', 'n'], { db: CACHE, idempotent: true })).rejects.toMatchObject({
    code: 'IDEMPOTENCY_KEY_UNSUPPORTED',
  })
  await insi.settings.set({ cacheDatabases: [0, CACHE] })
  expect(await insi.redis(['INCR', 'n'], { db: 2, idempotent: true })).toBe(1)
})
