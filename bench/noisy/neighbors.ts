// The kinds of load that a busy tenant causes.
import { once } from 'node:events'
import { connect } from 'node:net'
import { encoded } from '../../test/support/connections/redis-client.ts'
import { httpPool, httpRequest, isOk, openRedis } from './callers.ts'
import type { Door } from './callers.ts'

/** Prepares its data, and resolves with one function for each connection. These are called again and again. */
type Neighbor = (door: Door) => Promise<(() => Promise<boolean>)[]>
type Words = readonly (string | number | Buffer)[]

const MIB = 1024 * 1024
const CACHE = 1
const VALUE = 'v'.repeat(100)
const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at))

const http =
  (count: number, route: string, bodyOf: (at: number) => object): Neighbor =>
  async (door) =>
    times(count, (at) => httpPool(door).bind(null, httpRequest(door, route, bodyOf(at))))

const httpSets = (count: number, sizeBytes = 100, route = 'set'): Neighbor =>
  http(count, route, (at) => ({ key: `k${at}`, value: 'v'.repeat(sizeBytes) }))

const redis =
  (count: number, commandsOf: (at: number) => readonly Words[], database = 0): Neighbor =>
  (door) =>
    Promise.all(
      times(count, async (at) => {
        const [client, commands] = [await openRedis(door, database), commandsOf(at)]
        const only = commands.length === 1 ? encoded(commands[0] ?? []) : null
        return () => (only ? client.write(only) : client.sendAll(commands)).then(isOk)
      }),
    )

const redisSets = (count: number, sizeBytes: number, database = 0): Neighbor =>
  redis(count, (at) => [['SET', `k${at}`, Buffer.alloc(sizeBytes, 'v')]], database)

const pipelines = (database: number): Neighbor =>
  redis(50, (at) => times(100, (step) => ['SET', `k${at}:${step}`, VALUE]), database)

/** Commands that add `count` pairs of words. */
const filling = (start: Words, count: number): Words[] =>
  times(count / 500, (step) => [...start, ...times(500, (at) => [`m${step}:${at}`, 'v']).flat()])

const after =
  (start: Words, count: number, neighbor: Neighbor): Neighbor =>
  async (door) => {
    await (await openRedis(door)).sendAll(filling(start, count))
    return neighbor(door)
  }

async function queueOf({ redisPort: port, token: password }: Door) {
  const { Queue, Worker } = await import('bullmq')
  const options = { connection: { host: '127.0.0.1', port, password } }
  return {
    queue: new Queue('jobs', options),
    work: () => new Worker('jobs', async () => {}, { ...options, concurrency: 50 }),
  }
}

/** A name with "follower" is sent to one, and all others to the leader. */
export const NEIGHBORS: Readonly<Record<string, Neighbor>> = {
  none: async () => [],
  'slow Lua': redis(4, () => [['EVAL', 'local n = 0 for i = 1, 3e6 do n = n + i end return 1', 0]]),
  'BullMQ, adding and draining 2,000': async (door) => {
    const { queue } = await queueOf(door)
    return [
      () =>
        queue
          .addBulk(times(2_000, () => ({ name: 'job', data: VALUE })))
          .then(() => queue.drain())
          .then(isOk, isOk),
    ]
  },
  'BullMQ at full speed': async (door) => {
    const { queue, work } = await queueOf(door)
    work()
    return times(50, () => () => queue.add('job', VALUE, { removeOnComplete: true }).then(isOk, isOk))
  },
  'batches of 1,000, as in an import': http(4, 'batch', (at) => ({
    operations: times(1_000, (step) => ({ op: 'set', key: `k${at}:${step}`, value: VALUE })),
  })),
  'FLUSHALL of 10,000': redis(1, () => [...filling(['MSET'], 10_000), ['FLUSHALL']]),
  'pipelines of 100': pipelines(0),
  'pipelines of 100 in the cache': pipelines(CACHE),
  'SMEMBERS of 20,000': after(
    ['SADD', 'set'],
    20_000,
    redis(8, () => [['SMEMBERS', 'set']]),
  ),
  'HGETALL of 20,000': after(
    ['HSET', 'hash'],
    20_000,
    redis(8, () => [['HGETALL', 'hash']]),
  ),
  '128 HTTP writers': httpSets(128),
  '256 HTTP writers': httpSets(256),
  '256 HTTP writers in the cache': httpSets(256, 100, 'cache/set'),
  '2,048 HTTP writers': httpSets(2_048),
  '2,048 HTTP writers on a follower': httpSets(2_048),
  '256 HTTP writers that ignore a rate limit': async (door) => {
    const body = JSON.stringify({ name: 'limited', permissions: ['write'], requests_per_second: 500 })
    const answer = await fetch(`${door.url}/db/api/v1/keys/create`, {
      method: 'POST',
      headers: { authorization: door.token },
      body,
    })
    const calls = await httpSets(256)({ ...door, token: ((await answer.json()) as { key: string }).key })
    return calls.map((call) => async () => {
      while (!(await call()));
      return true
    })
  },
  '2,000 subscribers': async (door) => {
    const subscribe = async () => {
      const socket = connect(door.redisPort, '127.0.0.1')
      socket.write(Buffer.concat([encoded(['AUTH', door.token]), encoded(['SUBSCRIBE', 'news'])]))
      while (!String(await once(socket, 'data')).includes('subscribe'));
      return socket.resume()
    }
    await Promise.all(times(1_999, subscribe))
    const [last, publisher] = [await subscribe(), await openRedis(door)]
    return [() => Promise.all([publisher.send('PUBLISH', 'news', VALUE), once(last, 'data')]).then(isOk)]
  },
  'four uploads of 8 MiB': async (door) =>
    times(4, (at) =>
      httpPool(door).bind(null, httpRequest(door, `blob/set?key=f${at}&overwrite=true`, Buffer.alloc(8 * MIB), 'PUT')),
    ),
  '10 kB, 64 HTTP connections': httpSets(64, 10_000),
  '50 kB, 32 Redis connections': redisSets(32, 50_000),
  '50 kB, 32 Redis connections on a follower': redisSets(32, 50_000),
  '50 kB in the cache': redisSets(32, 50_000, CACHE),
  'LPUSH of 30 kB': redis(32, (at) => [
    ['LPUSH', `l${at}`, Buffer.alloc(30_000, 'v')],
    ['LTRIM', `l${at}`, 0, 1],
  ]),
  '256 Redis writers': redisSets(256, 100),
  '100 kB, 50 Redis connections': redisSets(50, 100_000),
  '1 MiB, 50 HTTP connections': httpSets(50, MIB),
  '1 MiB, 50 Redis connections': redisSets(50, MIB),
  '1 MiB, 100 Redis connections on a follower': redisSets(100, MIB),
  '1 MiB in the cache': redisSets(50, MIB, CACHE),
  'values of 16 MiB': redisSets(2, 16 * MIB),
  'KEYS among 200,000': after(
    ['MSET'],
    200_000,
    redis(4, () => [['KEYS', '*x']]),
  ),
}
