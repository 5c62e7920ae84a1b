// The heap of a node stays flat while clients repeat the same operation. REPEATS=1000000 is the long version.
import { randomUUID } from 'node:crypto'
import { HeapCluster, exchange } from './heap-cluster.ts'
import type { Tenant, Words } from './heap-cluster.ts'
import { signedToken, times } from './heap-workloads.ts'

const LONG_COUNT = Number(process.env['REPEATS'] ?? 0)
/** Buffers of a fixed size must be full after this many short rounds. */
const ROUNDS_MAX = 30
/** Compiled code and tables that double their size make the heap a little uneven. */
const NOISE_BYTES = { short: 128 * 1024, long: 1024 * 1024 }
const CONNECTIONS = 32
const TEST_TIMEOUT_MS = 600_000 + 10 * LONG_COUNT

interface Repeated {
  /** In a short round. */
  readonly count: number
  readonly prepare?: (tenant: Tenant) => Promise<unknown>
  /** Repeats the operation with the numbers from `start` on. */
  readonly run: (tenant: Tenant, start: number, count: number) => Promise<void>
}

function overRedis(database: number, commandsAt: (at: number) => readonly Words[], count = 20_000): Repeated {
  const run: Repeated['run'] = async (tenant, start, total) => {
    const client = await tenant.redis()
    await client.send('SELECT', database)
    for (let done = 0; done < total; done += 500) {
      const replies = await client.sendAll(times(500, (at) => commandsAt(start + done + at)).flat())
      expect(replies.find((reply) => reply instanceof Error)).toBeUndefined()
      client.others.length = 0
    }
    client.close()
  }
  return { count, run }
}

function inParallel(start: number, count: number, worker: (next: () => number | undefined) => Promise<void>) {
  let done = 0
  return Promise.all(times(CONNECTIONS, () => worker(() => (done < count ? start + done++ : undefined))))
}

function overHttp(requestAt: (tenant: Tenant, at: number) => string, status = 200): Repeated {
  const run: Repeated['run'] = async (tenant, start, count) => {
    await inParallel(start, count, async (next) => {
      for (const socket of await tenant.connect('http', 1)) {
        for (let at = next(); at !== undefined; at = next()) {
          const answer = await exchange(socket, requestAt(tenant, at), '\r\n\r\n')
          if (!answer.startsWith(`HTTP/1.1 ${status} `)) throw new Error(answer)
        }
        socket.destroy()
      }
    })
  }
  return { count: 2_000, run }
}

/** Each repeat has a new connection. */
function connecting(door: 'http' | 'redis', dataOf: (tenant: Tenant) => string | Buffer, end: string): Repeated {
  const run: Repeated['run'] = async (tenant, start, count) => {
    await inParallel(start, count, async (next) => {
      while (next() !== undefined) {
        for (const socket of await tenant.connect(door, 1)) {
          expect(await exchange(socket, dataOf(tenant), end)).toContain(end)
          // Leaves no port in use.
          socket.resetAndDestroy()
        }
      }
    })
  }
  return { count: 500, run }
}

/** Fills the buffer of recent changes sooner. */
const VALUE = 'x'.repeat(4_000)
const keyAt = (at: number): string => `key${at % 1_000}`

function idempotencyKey(): string {
  const time = Date.now().toString(16).padStart(12, '0')
  return `Idempotency-Key: ${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}\r\n`
}

/** Keeps a stream open, and reads it. */
const following = (target: string) => async (tenant: Tenant) => {
  for (const socket of await tenant.connect('http', 1)) {
    await exchange(socket, tenant.request(target, undefined, 'Accept: text/event-stream\r\n'), 'retry:')
    socket.resume()
  }
}

const OPERATIONS: Readonly<Record<string, Repeated>> = {
  'reads of the cache after an eviction': {
    ...overRedis(1, (at) => [['GET', `filler${1_500 + (at % 500)}`]]),
    prepare: (tenant) => overRedis(1, (at) => [['SET', `filler${at}`, 'x'.repeat(1_000)]]).run(tenant, 0, 2_000),
  },
  'writes to the cache that evict': overRedis(1, (at) => [['SET', `new${at}`, 'x'.repeat(1_000), 'EX', 600]], 5_000),
  'Redis writes and deletions of values': overRedis(
    0,
    (at) => [
      ['SET', at, VALUE, 'EX', 600],
      ['DEL', at],
    ],
    2_000,
  ),
  'Redis reads of values': overRedis(0, (at) => [['GET', at]]),
  'Redis transactions': overRedis(
    1,
    (at) => [['WATCH', keyAt(at)], ['MULTI'], ['SET', keyAt(at), VALUE], ['EXEC']],
    1_000,
  ),
  'Redis scripts': overRedis(
    1,
    (at) => [['EVAL', `redis.call('SET', KEYS[1], ARGV[1]) return ${at}`, 1, keyAt(at), VALUE]],
    1_000,
  ),
  'Redis subscriptions': overRedis(
    0,
    (at) => [
      ['SUBSCRIBE', 'kept'],
      ['SUBSCRIBE', at],
      ['UNSUBSCRIBE', at],
    ],
    2_000,
  ),
  'Redis connections': connecting('redis', (tenant) => tenant.commands([['PING']]), 'PONG'),
  'HTTP reads': overHttp((tenant, at) => tenant.request(`/get?key=${at}`), 404),
  'HTTP reads with new tokens': overHttp(
    (tenant, at) => tenant.request('/get?key=k').replace(tenant.token, signedToken(tenant, at)),
    404,
  ),
  'HTTP requests with a wrong key': overHttp(
    (tenant, at) => tenant.request('/count').replace(tenant.token, `${at}`),
    401,
  ),
  'HTTP writes that are watched': {
    ...overHttp((tenant, at) => tenant.request('/set', { key: keyAt(at), value: VALUE }, idempotencyKey())),
    prepare: following('/watch'),
  },
  'HTTP transactions on values and the cache': overHttp((tenant, at) => {
    const then = ['value', 'cache'].map((space) => ({ op: 'set', space, key: keyAt(at), value: VALUE }))
    return tenant.request('/txn', { then }, idempotencyKey())
  }),
  'HTTP events with a subscriber': {
    ...overHttp((tenant, at) => tenant.request('/events', { topic: `news.${at}`, data: at })),
    prepare: following('/events/subscribe?topic=news.*'),
  },
  'HTTP streams': connecting(
    'http',
    (tenant) => tenant.request('/watch?prefix=none', undefined, 'Accept: text/event-stream\r\n'),
    'retry:',
  ),
}

let cluster: HeapCluster
beforeAll(async () => {
  // Small buffers are full sooner.
  const yaml = 'raft: { segmentSize: 256KiB, logEntriesMax: 200, logRetainedEntries: 10 }\n'
  cluster = await HeapCluster.create(1, 64, yaml)
  await cluster.start()
})
afterEach(() => cluster.disconnect())
afterAll(() => cluster.destroy())

test.each(Object.entries(OPERATIONS))(
  '%s',
  async (_name, { count, prepare, run }) => {
    const tenant = await cluster.tenant()
    const body = { api_key: tenant.token, limits: { bytes_in_memory: 1_000_000 } }
    const limited = await cluster.nodes.call('node0', '/db/api/v1/admin/limits/set', { private: true, body })
    expect(limited.status).toBe(200)
    await prepare?.(tenant)
    let [start, heapBytes] = [0, await cluster.heapBytes()]
    const growthOf = async (repeats: number): Promise<number> => {
      await run(tenant, start, repeats)
      const beforeBytes = heapBytes
      ;[start, heapBytes] = [start + repeats, await cluster.heapBytes()]
      return heapBytes - beforeBytes
    }
    const growths = [await growthOf(count)]
    while (growths.length < ROUNDS_MAX && Math.min(...growths) > NOISE_BYTES.short) growths.push(await growthOf(count))
    expect(Math.min(...growths)).toBeLessThanOrEqual(NOISE_BYTES.short)
    if (LONG_COUNT === 0) return
    await growthOf(LONG_COUNT / 10)
    expect(await growthOf(LONG_COUNT)).toBeLessThan(NOISE_BYTES.long)
  },
  TEST_TIMEOUT_MS,
)
