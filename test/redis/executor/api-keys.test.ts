// The API keys of a tenant share batches, and each keeps its own rights.
import { mock } from 'node:test'
import { newIdempotencyKey } from '../../../src/client/transport/idempotency-key.ts'
import { Executor } from '../../../src/executor/executor.ts'
import { BASE_COMMAND_VERSION, COMMAND_VERSION } from '../../../src/state/commands/command-codec.ts'
import { eventually } from '../../support/eventually.ts'
import type { RedisNode } from '../../support/nodes/redis-node.ts'
import { startSteeredNode } from '../../support/nodes/steered-node.ts'
import type { Steering } from '../../support/nodes/steered-node.ts'

type Request = readonly [key: string, command: readonly unknown[], idempotencyKey?: string]

const DELETED = 'NOAUTH The API key was deleted or has expired'

let node: RedisNode
let steering: Steering
let own: string
let keyCount = 0
beforeAll(async () => {
  ;({ node, steering } = await startSteeredNode())
})
afterAll(() => node.stop())
beforeEach(async () => {
  own = await node.http.createKey()
})
afterEach(() => {
  mock.restoreAll()
  steering.afterBatch = () => {}
  node.http.replicator.announce(COMMAND_VERSION)
})

const call = (path: string, body: unknown) => node.http.call('public', `/db/api/v1/${path}`, { token: own, body })

async function createKey(more: object = {}): Promise<string> {
  const created = await call('keys/create', { name: `key${(keyCount += 1)}`, permissions: ['read', 'write'], ...more })
  return (created.json() as { readonly key: string }).key
}

const createKeys = (count: number, more?: object) => Promise.all(Array.from({ length: count }, () => createKey(more)))

/** Resolves with the result, or with the text of an error. */
async function send([token, body, id]: Request): Promise<unknown> {
  const answer = await node.http.call('public', '/', { token, body, headers: id ? { 'Idempotency-Key': id } : {} })
  const { error, result } = answer.json() as { readonly error?: string; readonly result: unknown }
  return error ?? result
}

const script = (text: string) => ['EVAL', text, 0]

/** Sends the requests while the executor is busy with a batch. `meanwhile` runs between the next batch with a script and its commit. */
async function together(requests: readonly Request[], meanwhile = async (): Promise<unknown> => null) {
  const [begun, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  steering.afterBatch = () => (begun.resolve(), released.promise)
  const first = send([own, script('return 1')])
  await begun.promise
  const arrived = mock.method(Executor.prototype, 'run')
  const commit = mock.method(node.http.services.transactions, 'commit')
  const replies = requests.map(send)
  await eventually('all requests are waiting', () => arrived.mock.callCount() === requests.length || undefined)
  steering.afterBatch = () => ((steering.afterBatch = () => {}), meanwhile())
  released.resolve()
  await first
  const all = { replies: await Promise.all(replies), commitCount: commit.mock.callCount() }
  mock.restoreAll()
  return all
}

describe.each([
  ['is deleted', (key: string) => call('keys/delete', { key })],
  ['expires', async () => steering.clock.skip(61_000)],
])('an API key that %s during a batch', (_, end) => {
  test.each([
    ['values', ''],
    ['values and the cache', 'redis.call("SELECT", 1) redis.call("INCR", "n") redis.call("SELECT", 0)'],
  ])('writes nothing to %s, and the others share the next commit', async (_name, before) => {
    const others = await createKeys(6)
    const ending = await createKey({ ttl_ms: 60_000 })
    const add = (key: string): Request => [
      key,
      script(`${before} return redis.call("SADD", "set", "${key === ending ? 'ended' : others.indexOf(key)}")`),
    ]
    const { commitCount, replies } = await together([...others, ending].map(add), () => end(ending))
    expect(replies).toEqual([1, 1, 1, 1, 1, 1, DELETED])
    expect(await send([own, ['SMEMBERS', 'set']])).toEqual(['0', '1', '2', '3', '4', '5'])
    expect(await send([own, script('redis.call("SELECT", 1) return redis.call("GET", "n")')])).toBe(before ? '6' : null)
    expect(commitCount).toBeLessThanOrEqual(2)
  })
})

test('the log refuses a deleted API key that the leader has not noticed', async () => {
  const [first, deleted, last] = (await createKeys(3)) as [string, string, string]
  const { reader } = node.http.state
  const { replies } = await together(
    [first, deleted, last].map((key) => [key, script(`return redis.call("HSET", "hash", "${key}", 1)`)]),
    async () => {
      const usableKey = reader.usableKey.bind(reader)
      const ownUuid = (await node.http.services.authenticator.authenticate(own)).keyUuid
      await call('keys/delete', { key: deleted })
      mock.method(reader, 'usableKey', () => usableKey(ownUuid))
    },
  )
  expect([replies, await send([own, ['HLEN', 'hash']])]).toEqual([[1, DELETED, 1], 2])
})

test('a deleted API key learns nothing from a batch that only reads', async () => {
  const keys = await createKeys(3)
  await send([own, ['SET', 'secret', 'a']])
  const requests = keys.map((key): Request => [key, script('return redis.call("GET", "secret")')])
  const { replies } = await together(requests, () => call('keys/delete', { key: keys[2] }))
  expect(replies).toEqual(['a', 'a', DELETED])
})

test('a fleet shares a commit, and each device keeps its rights, its size limit and its idempotency key', async () => {
  const rule = { permissions: ['append'], key_prefixes: ['readings'], max_value_bytes: 20 }
  const [devices, stranger, small] = await Promise.all([
    createKeys(40, rule),
    createKey({ ...rule, key_prefixes: ['other'] }),
    createKey({ ...rule, max_value_bytes: 5 }),
  ])
  const reading = (key: string): Request => [
    key,
    ['XADD', 'readings', '*', 'kwh', '123456'],
    newIdempotencyKey(steering.clock.nowMs()),
  ]
  const requests = devices.map(reading)
  const intruder: Request = [
    await createKey({ key_prefixes: ['other'] }),
    script('return redis.call("DEL", "readings")'),
  ]
  const { commitCount, replies } = await together([...requests, reading(small), intruder])
  expect([new Set(replies.slice(0, 40)).size, commitCount]).toEqual([40, 1])
  expect([...replies.slice(40), await send(reading(stranger))]).toEqual(
    [/max_value_bytes/, /NOPERM/, /only use keys/].map((text) => expect.stringMatching(text) as string),
  )
  expect(await Promise.all(requests.map(send))).toEqual(replies.slice(0, 40))
  expect(await send([own, ['XLEN', 'readings']])).toBe(40)
})

test('until the upgrade is confirmed, a batch has one API key', async () => {
  const keys = await createKeys(3)
  node.http.replicator.announce(BASE_COMMAND_VERSION)
  expect(await together(keys.map((key) => [key, ['HSET', 'hash', key, 1]]))).toEqual({
    replies: [1, 1, 1],
    commitCount: 3,
  })
})

test('if the log refuses a commit of several API keys, each gets its own', async () => {
  const requests = (await createKeys(3)).map((key): Request => [key, script('return redis.call("INCR", "n")')])
  const { replies } = await together(requests, async () => node.http.replicator.announce(BASE_COMMAND_VERSION))
  expect(new Set(replies)).toEqual(new Set([1, 2, 3]))
})
