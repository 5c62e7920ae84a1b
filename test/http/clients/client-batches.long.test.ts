// Calls that are made at the same time on one client, which share requests to a real node.
import { inspect } from 'node:util'
import { sampled } from '../../support/run-count.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { AdminClient } from '../../../src/client/admin-client.ts'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import type { ErrorFacts } from '../../../src/client/errors.ts'
import type { ApiKey, ClientOptions } from '../../../src/client/options.ts'
import type { RedisCommand, RedisOptions } from '../../../src/client/redis.ts'
import { NodeTransport } from '../../../src/client/transport/node-transport.ts'
import { TransportFailure } from '../../../src/client/transport/transport.ts'
import type { Answer, Exchange, Transport } from '../../../src/client/transport/transport.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

/** Records the paths of all requests. `fail` can replace the response to a request that the server has already processed. */
class RecordingTransport implements Transport {
  readonly paths: string[] = []
  readonly #inner = new NodeTransport({ clock: systemClock })
  fail: () => boolean = () => false

  async exchange(exchange: Exchange): Promise<Answer> {
    this.paths.push(exchange.url.pathname.replace('/db/api/v1/', ''))
    const answer = await this.#inner.exchange(exchange)
    if (this.fail()) throw new TransportFailure('lost', 'the response was lost')
    return answer
  }

  close(): void {
    this.#inner.close()
  }
}

let node: HttpNode
let root: AdminClient
let key: string
let transport: RecordingTransport
let client: InsiClient
const clients: InsiClient[] = []

function connectWith(apiKey: ApiKey, options: Partial<ClientOptions> = {}): InsiClient {
  const one = connect(`http://127.0.0.1:${node.port('public')}`, apiKey, options)
  clients.push(one)
  return one
}

beforeAll(async () => {
  node = await HttpNode.start()
  const [publicUrl, privateUrl] = [node.port('public'), node.port('private')].map((port) => `http://127.0.0.1:${port}`)
  root = new AdminClient({
    endpoints: [{ publicUrl: publicUrl as string, privateUrl: privateUrl as string }],
    apiKey: ROOT_KEY,
  })
})
beforeEach(async () => {
  ;({ key } = await root.entities.create('tenant'))
  transport = new RecordingTransport()
  client = connectWith(key, { transport, retry: { backoffMinMs: 1, backoffMaxMs: 2 } })
})
afterEach(() => {
  for (const one of clients.splice(0)) one.close()
})
afterAll(async () => {
  root.close()
  await node.stop()
})

test('reads and writes of values and of the cache, and events, are five requests, and each call gets its own result', async () => {
  await client.values.set('number', '41')
  const binary = new Uint8Array([255, 0])
  transport.paths.length = 0
  const results = await Promise.all([
    client.values.get('number'),
    client.values.get('missing'),
    client.cache.get('number'),
    client.values.set('text', 'a'),
    client.cache.set('binary', binary, { ttlMs: 60_000 }),
    client.values.bump('counter', 5),
    client.values.delete('gone'),
    client.events.publish('topic', { a: 1 }),
    client.events.publish('topic', null),
  ])
  const [revision, eventId] = [results[3], results[7]]
  expect(results.slice(0, 3)).toEqual(['41', undefined, undefined])
  expect(results.slice(3)).toEqual([revision, expect.any(Number), 5, revision, eventId, eventId + 1])
  expect(transport.paths).toEqual(['batch', 'cache/get', 'batch', 'cache/set', 'batch'])
  expect(await client.cache.getBytes('binary')).toEqual(binary)
  expect((await client.values.getEntry('text'))?.revision).toBe(revision)
})

test('alternating writes and reads of one key are a few requests', async () => {
  const calls = Array.from({ length: 300 }, () => [client.values.bump('n', 1), client.values.get('n')]).flat()
  const expected = Array.from({ length: 300 }, (_, at) => [at + 1, String(at + 1)]).flat()
  expect(await Promise.all(calls)).toEqual(expected)
  expect(transport.paths.length).toBeLessThan(10)
})

test('a read that follows a write is not affected if the write is rejected because the quota is used up', async () => {
  await root.limits.set(key, { memoryBytes: 1 })
  const names = Array.from({ length: 10 }, (_, at) => `k${at}`)
  const results = await Promise.allSettled(
    names.flatMap((name) => [client.cache.set(name, 'v'), client.cache.get(name)]),
  )
  const full = { reason: { code: 'MEMORY_LIMIT_EXCEEDED' } }
  expect(results).toMatchObject(names.flatMap(() => [full, { value: undefined }]))
})

test('a call that is made alone uses its own route', async () => {
  await client.values.set('k', 'v')
  await client.values.get('k')
  expect(transport.paths).toEqual(['set', 'get'])
})

test('getMany returns the values in the order of the keys', async () => {
  await client.values.set('b', '1')
  transport.paths.length = 0
  expect(await client.values.getMany(['a', 'b', 'c', 'b'])).toEqual([undefined, '1', undefined, '1'])
  expect(transport.paths).toEqual(['batch'])
  expect(await client.values.getMany([])).toEqual([])
})

test('without batching, each call is sent separately', async () => {
  const other = connectWith(key, { transport, batching: false })
  await Promise.all(['a', 'b'].map((name) => other.values.set(name, '')))
  expect(transport.paths).toEqual(['set', 'set'])
})

test('calls with options that a batch does not have, and large ones, are sent alone', async () => {
  await Promise.all([
    client.values.set('a', ''),
    client.values.set('b', ''),
    client.values.set('large', 'x'.repeat(20_000)),
    client.values.get('c', { consistency: 'local' }),
    client.values.getEntry('d'),
    client.values.getdel('e'),
  ])
  expect(transport.paths.toSorted()).toEqual(['batch', 'get', 'get', 'getdel', 'set'])
})

describe('a call that fails', () => {
  const failures: readonly [string, (one: InsiClient) => Promise<unknown>][] = [
    ['an existing key', (one) => one.values.setnx('text', 'x')],
    ['another value', (one) => one.values.cas('text', { oldValue: 'x', newValue: 'y' })],
    ['another revision', (one) => one.values.cas('text', { revision: 1, newValue: 'y' })],
    ['a missing key', (one) => one.values.cas('missing', { oldValue: 'x', newValue: 'y' })],
    ['a TTL for a missing key', (one) => one.values.expire('missing', 1000)],
    ['text instead of a number', (one) => one.values.bump('text', 1)],
    ['a key that is not valid', (one) => one.values.set('a\0b', 'x')],
    ['a key that is not valid, in a read', (one) => one.values.get('a\0b')],
    ['a lone surrogate', (one) => one.values.get('\uD800')],
    ['a TTL that is not valid', (one) => one.values.set('k', 'x', { ttlMs: -1 })],
    ['a topic that is not valid', (one) => one.events.publish('a\0b', 1)],
    ['a value over the quota', (one) => one.values.set('k', 'x'.repeat(10_000))],
  ]

  // Only a few rejected calls of a batch are sent again on their own.
  test.each(failures.flatMap(([name, call]) => [1, 6].map((count) => [name, count, call] as const)))(
    '%s (%i times): does not affect its neighbors, and has the same error as without batching',
    async (_name, count, call) => {
      await client.values.set('text', 'old')
      await root.limits.set(key, { diskBytes: 9_000 })
      const errorOf = async (promise: Promise<unknown>) => {
        const { code, facts, message } = await promise.then(
          () => ({ code: 'none', facts: {}, message: '' }),
          (error: unknown) => error as { code: string; facts: object; message: string },
        )
        // The neighbors use a part of the quota.
        const { quota } = facts as ErrorFacts
        return { code, message, facts: { ...facts, requestId: '', quota: quota?.limit } }
      }
      const expected = await errorOf(call(connectWith(key, { batching: false })))
      const names = Array.from({ length: 20 }, (_, at) => `neighbor${at}`)
      const neighbors = names.flatMap((name) => [client.values.set(name, name), client.events.publish(name, 1)])
      const errors = Promise.all(Array.from({ length: count }, () => errorOf(call(client))))
      const [actual, ...others] = await Promise.all([errors, ...neighbors, client.values.get('text')])
      expect(actual).toEqual(actual.map(() => expected))
      expect(expected.code).not.toBe('none')
      expect(others.at(-1)).toBe('old')
      expect(await client.values.getMany(names)).toEqual(names)
    },
  )

  test('calls that the API key does not allow do not affect others', async () => {
    const { key: restricted } = await client.keys.create('page', {
      permissions: ['read', 'write'],
      keyPrefixes: ['a:'],
    })
    const page = connectWith(restricted, { transport })
    const names = Array.from({ length: 100 }, (_, at) => `${at % 10 === 0 ? 'b' : 'a'}:${at}`)
    const results = await Promise.allSettled(names.map((name) => page.values.set(name, name)))
    const codes = results.map((result) =>
      result.status === 'rejected' ? (result.reason as { code: string }).code : 'ok',
    )
    expect(codes).toEqual(names.map((name) => (name.startsWith('b') ? 'PERMISSION_DENIED' : 'ok')))
    expect(transport.paths.length).toBeLessThan(names.length)
  })

  test('many calls that are rejected do not need a request each', async () => {
    const names = Array.from({ length: 100 }, (_, at) => `job${at}`)
    await Promise.all(names.slice(50).map((name) => client.values.set(name, 'old')))
    transport.paths.length = 0
    const results = await Promise.allSettled(names.map((name) => client.values.setnx(name, 'new')))
    const exists = (name: string): object => ({
      reason: { code: 'KEY_EXISTS', message: `key '${name}' already exists`, facts: { status: 409 } },
    })
    expect(results).toMatchObject(names.map((name, at) => (at < 50 ? { status: 'fulfilled' } : exists(name))))
    expect(transport.paths).toEqual(['batch'])

    await root.limits.set(key, { diskBytes: 1 })
    const refused = await Promise.allSettled(names.map((name) => client.values.set(name, 'longer')))
    const full = { reason: { code: 'DISK_LIMIT_EXCEEDED', facts: { status: 400 } } }
    expect(refused).toMatchObject(names.map(() => full))
    expect(transport.paths).toEqual(['batch', 'batch'])
  })

  test('an earlier write to the same key that is rejected does not take effect later', async () => {
    await client.values.set('k', 'old')
    const results = await Promise.allSettled([
      client.values.setnx('k', 'rejected'),
      client.values.set('k', 'new'),
      client.values.setnx('k', 'rejected, too'),
    ])
    const error = { code: 'KEY_EXISTS', facts: { status: 409 } }
    expect(results).toMatchObject([{ reason: error }, { status: 'fulfilled' }, { reason: error }])
    expect(await client.values.get('k')).toBe('new')
  })
})

test('if events exceed the limit of the tenant, they are published later', async () => {
  await root.limits.set(key, { eventRequestsPerSecond: 8 })
  const ids = await Promise.all(Array.from({ length: 20 }, (_, at) => client.events.publish('topic', at)))
  expect(ids).toEqual(ids.toSorted((one, other) => one - other))
  expect(new Set(ids).size).toBe(20)
})

test('values that are too large for one response are read with several requests', async () => {
  const value = 'x'.repeat(900_000)
  const names = Array.from({ length: 12 }, (_, at) => `large${at}`)
  for (const name of names) await client.values.set(name, name + value)
  const found = await client.values.getMany(names)
  expect(found.map((one) => one?.slice(0, -value.length))).toEqual(names)
})

test('a write that was overwritten by the next one has a revision that the key no longer has', async () => {
  const [first, second] = await Promise.all([client.values.set('k', 'first'), client.values.set('k', 'second')])
  await expect(client.values.cas('k', { revision: first, newValue: 'x' })).rejects.toMatchObject({
    code: 'REVISION_MISMATCH',
  })
  await client.values.cas('k', { revision: second, newValue: 'third' })
})

test('aborting a call leaves the others alone', async () => {
  const controller = new AbortController()
  const names = ['a', 'b', 'c']
  const calls = names.map((name, at) => client.values.set(name, name, at === 1 ? { signal: controller.signal } : {}))
  controller.abort(new Error('enough'))
  expect(await Promise.allSettled(calls)).toMatchObject([
    { status: 'fulfilled' },
    { reason: new Error('enough') },
    { status: 'fulfilled' },
  ])
  await expect(client.values.get('a', { signal: controller.signal })).rejects.toThrow('enough')
  expect(await client.values.getMany(names)).toEqual(['a', undefined, 'c'])
})

test.each(sampled([1, 2, 3, 4, 5]))(
  'calls on the same key take effect once and in order, even if responses are lost (seed %i)',
  async (seed) => {
    const random = new SeededRandom(seed)
    // By chance, one call can lose many responses in a row.
    client = connectWith(key, { transport, retry: { backoffMinMs: 1, backoffMaxMs: 2, roundsMax: 50 } })
    transport.fail = () => random.int(3) === 0
    const model = new Map<string, string>()
    const calls: Promise<unknown>[] = []
    const expected: unknown[] = []
    for (let step = 0; step < 400; step++) {
      const name = `key${random.int(6)}`
      const old = model.get(name)
      const next = String(step)
      switch (random.int(7)) {
        case 0:
          calls.push(client.values.set(name, next).then(() => 'set'))
          expected.push('set')
          model.set(name, next)
          break
        case 1:
          calls.push(client.values.bump(name, 1))
          expected.push(Number(old ?? 0) + 1)
          model.set(name, String(Number(old ?? 0) + 1))
          break
        case 2:
          calls.push(client.values.getdel(name))
          expected.push(old)
          model.delete(name)
          break
        case 3:
          calls.push(
            client.values.setnx(name, next).then(
              () => 'created',
              (error: { code: string }) => error.code,
            ),
          )
          expected.push(old === undefined ? 'created' : 'KEY_EXISTS')
          model.set(name, old ?? next)
          break
        case 4:
          calls.push(client.values.getEntry(name).then((entry) => entry?.value))
          expected.push(old)
          break
        default:
          calls.push(client.values.get(name))
          expected.push(old)
      }
      // Sometimes, some of the calls are already on their way.
      if (random.int(20) === 0) await Promise.race(calls.slice(-random.int(20) - 1))
    }
    expect(await Promise.all(calls)).toEqual(expected)
  },
)

describe('Redis commands', () => {
  const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at)
  const outcomeOf = (call: Promise<unknown>): Promise<unknown> =>
    call.catch(({ code, message }: { code: string; message: string }) => ({ code, message }))

  test('writes and reads are a request each for each database, and each call gets its own replies', async () => {
    const all = numbers(200)
    const written = all.map((at) => client.redis(['HINCRBY', `h${at >> 1}`, 'n', at], { db: 2 + (at % 2) }))
    expect(await Promise.all(written)).toEqual(all)
    expect(transport.paths).toHaveLength(2)
    const read = await Promise.all([
      client.redis(['HGET', 'h3', 'n'], { db: 2 }),
      client.redis(
        [
          ['HLEN', 'h3'],
          ['GET', 'h3'],
          ['HGETALL', 'h4'],
        ],
        { db: 2 },
      ),
      client.redis(['HGET', 'h3', 'n'], { db: 2, as: 'bytes' }),
    ])
    expect(read).toMatchObject(['6', [1, { code: 'COMMAND_FAILED' }, ['n', '8']], { 0: 0x36 }])
    expect(transport.paths).toHaveLength(3)
  })

  test('hashes that are read as JSON share their requests', async () => {
    await client.redis(numbers(100).map((at) => ['HSET', `h${at}`, 'n', at]))
    transport.paths.length = 0
    const hashes = await Promise.all(numbers(100).map((at) => client.values.json.get(`h${at}`)))
    expect(hashes).toEqual(numbers(100).map((at) => ({ n: String(at) })))
    expect(transport.paths).toEqual(['batch', 'pipeline'])
  })

  test('writes of one key keep their order across requests', async () => {
    const lengths = await Promise.all(numbers(1_000).map((at) => client.redis(['RPUSH', 'list', at])))
    expect(lengths).toEqual(numbers(1_000).map((at) => at + 1))
    expect(transport.paths).toHaveLength(4)
  })

  test.each<[string, RedisCommand[], RedisOptions?]>([
    ['a pop', [['RPOP', 'list']]],
    ['SET with GET', [['SET', 'k', 'v', 'get']]],
    ['a script', [['EVAL', 'return 1', 0]]],
    ['a large argument', [['SET', 'k', 'v'.repeat(20_000)]]],
    ['a transaction', [['INCR', 'n']], { atomic: true }],
    ['an idempotency key', [['INCR', 'n']], { idempotent: true }],
    ['its own timeout', [['INCR', 'n']], { timeoutMs: 60_000 }],
  ])('a call with %s has its own request', async (_name, commands, options = {}) => {
    await Promise.all(numbers(3).map(() => client.redis(commands, options)))
    expect(transport.paths).toHaveLength(3)
  })

  test.each(['MGET', 'del', 'SUNION'])('each key of %s counts toward a request, as for rate limits', async (name) => {
    await Promise.all(numbers(64).map(() => client.redis([name, ...numbers(16)])))
    expect(transport.paths).toHaveLength(4)
  })

  test('without batching, each call has its own request', async () => {
    const single = connectWith(key, { transport, batching: false })
    await Promise.all(numbers(3).map(() => single.redis(['INCR', 'n'])))
    expect(transport.paths).toHaveLength(3)
  })

  test.each<[string, RedisCommand[], RedisOptions?]>([
    [
      'SELECT',
      [
        ['SELECT', 3],
        ['SET', 'k', 'v'],
      ],
    ],
    ['a database that does not exist', [['SET', 'k', 'v']], { db: 99 }],
    ['MULTI', [['MULTI']]],
    ['WATCH', [['WATCH', 'k']]],
    ['a blocking pop', [['BLPOP', 'k', 0]]],
    ['a blocking read', [['XREAD', 'BLOCK', 0, 'STREAMS', 'k', '$']]],
    ['too few arguments', [['HSET', 'k']]],
    ['the wrong type', [['INCR', 'text']]],
    ['half of an emoji', [['SET', 'k', '\ud83d']]],
    ['a forbidden key', [['SET', 'secret', 'v']]],
    ['a value over the quota', [['SET', 'k', 'v'.repeat(15_000)]]],
    ['a field over the quota', [['HSET', 'kh', 'f', 'v'.repeat(15_000)]]],
  ])('%s has the same outcome as alone, and its neighbors run once', async (_name, commands, options = {}) => {
    await client.values.set('text', 'old')
    await root.limits.set(key, { diskBytes: 12_000 })
    const token = await client.keys.createToken({ permissions: ['read', 'write'], keyPrefixes: ['k', 'n', 'text'] })
    const page = client.withKey(token)
    const alone = await outcomeOf(page.redis(commands, options))
    const neighbors = (first: number) =>
      numbers(5).flatMap((at) => [page.redis(['INCR', `n${first + at}`]), page.redis(['GET', 'text'])])
    const [before, call, after] = [neighbors(0), outcomeOf(page.redis(commands, options)), neighbors(5)]
    expect(await Promise.all([...before, ...after])).toEqual(numbers(10).flatMap(() => [1, 'old']))
    // The neighbors use a part of the quota.
    const withoutNumbers = (outcome: unknown): string => inspect(outcome).replaceAll(/\d+|^ +at .*\n/gm, '')
    expect(withoutNumbers(await call)).toBe(withoutNumbers(alone))
    expect(await client.values.getMany(numbers(10).map((at) => `n${at}`))).toEqual(numbers(10).map(() => '1'))
  })

  test('if the response is lost, reads are repeated, and writes have an unknown outcome', async () => {
    let lostCount = 0
    transport.fail = () => ++lostCount <= 2
    const writes = await Promise.all(numbers(5).map(() => outcomeOf(client.redis(['INCR', 'n']))))
    expect(writes).toMatchObject(numbers(5).map(() => ({ code: 'OUTCOME_UNKNOWN' })))
    expect(await Promise.all(numbers(5).map(() => client.redis(['GET', 'n'])))).toEqual(numbers(5).map(() => '5'))
    expect(transport.paths).toHaveLength(3)
  })

  test('an aborted call is not sent, or stops waiting, and the others go on', async () => {
    const [early, late] = [new AbortController(), new AbortController()]
    const calls = [early, late, undefined].map((one) => client.redis(['INCR', 'n'], { signal: one?.signal }))
    early.abort('early')
    transport.fail = () => (late.abort('late'), false)
    expect(await Promise.allSettled(calls)).toMatchObject([{ reason: 'early' }, { reason: 'late' }, { value: 2 }])
  })

  test('calls that were denied together run once with a new token', async () => {
    const prefixes = ['old', 'n']
    const page = connectWith(() =>
      client.keys.createToken({ permissions: ['read', 'write'], keyPrefixes: prefixes.splice(0, 1) }),
    )
    expect(await Promise.all(['n1', 'old', 'n2'].map((name) => page.redis(['INCR', name])))).toEqual([1, 1, 1])
  })

  test('reads whose replies are too large for one response are sent again in parts', async () => {
    const value = 'v'.repeat(900_000)
    await client.redis(['SET', 'large', value])
    const values = await Promise.all(numbers(40).map(() => client.redis(['GET', 'large'])))
    expect(values.filter((one) => one === value)).toHaveLength(40)
  })
})
