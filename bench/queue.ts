// Loads that use collections: BullMQ, and `npm run bench -- --collections`, which shows how the cost of commands grows with the size of a collection.
import { Queue, Worker } from 'bullmq'
import { Redis } from 'ioredis'
import { asTenant, startInsi } from './targets.ts'
import type { Target } from './targets.ts'

export const AT_ONCE = 50
const BULK_COUNT = 1_000
const BACKLOG_COUNT = 20_000
export const DATA = { to: 'alice@example.com', text: 'v'.repeat(100) }
const MEMBER_PADDING = 'm'.repeat(24)
/** Of a member in all four collections together. */
const MEMBER_BYTES_MAX = 1_000
const COMMAND_COUNT = 2_000

const connect = ({ redisPort, token }: Target): Redis =>
  new Redis({ port: redisPort ?? 0, password: token, maxRetriesPerRequest: null })

const middle = (numbers: readonly number[]): number =>
  numbers.toSorted((one, other) => one - other)[Math.floor(numbers.length / 2)] ?? 0

/** Calls `work` with a queue that has at least `count` waiting jobs. */
export async function withQueue<Result>(
  target: Target,
  count: number,
  work: (queue: Queue, connection: Redis) => Promise<Result>,
): Promise<Result> {
  const connection = connect(target)
  try {
    const queue = new Queue(count > 0 ? 'backlog' : 'new', { connection })
    const bulk = Array.from({ length: BULK_COUNT }, () => ({ name: 'mail', data: DATA }))
    while ((await queue.getWaitingCount()) < count) await queue.addBulk(bulk)
    return await work(queue, connection)
  } finally {
    connection.disconnect()
  }
}

export const addedPerSecond = (target: Target, seconds: number): Promise<number> =>
  withQueue(target, 0, async (queue) => {
    const startMs = performance.now()
    let count = 0
    const add = async (): Promise<void> => {
      for (; performance.now() - startMs < seconds * 1_000; count += 1) await queue.add('mail', DATA)
    }
    await Promise.all(Array.from({ length: AT_ONCE }, add))
    return (1_000 * count) / (performance.now() - startMs)
  })

/** Ends early if the backlog is used up. */
export const processedPerSecond = (target: Target, seconds: number, backlogCount = BACKLOG_COUNT): Promise<number> =>
  withQueue(target, backlogCount, async ({ name }, connection) => {
    const worker = new Worker(name, async () => 'sent', { connection, concurrency: AT_ONCE })
    const { promise, reject, resolve } = Promise.withResolvers<number>()
    let [count, startMs] = [0, 0]
    worker.on('error', reject).on('completed', () => {
      startMs ||= performance.now()
      count += 1
      const passedMs = performance.now() - startMs
      if (passedMs >= seconds * 1_000 || count === backlogCount) resolve((1_000 * count) / passedMs)
    })
    try {
      return await promise
    } finally {
      await worker.close()
    }
  })

const memberOf = (number: number): string => `${number}${MEMBER_PADDING}`

async function fill(redis: Redis, start: number, end: number): Promise<void> {
  for (let first = start; first < end; first += BULK_COUNT) {
    const numbers = Array.from({ length: BULK_COUNT }, (_, at) => first + at)
    const members = numbers.map(memberOf)
    await Promise.all([
      redis.rpush('list', ...members),
      redis.hset('hash', ...members.flatMap((one) => [one, 'value'])),
      redis.zadd('zset', ...numbers.flatMap((one) => [one, memberOf(one)])),
      redis.eval(
        'for _ = 1, ARGV[1] do redis.call("XADD", KEYS[1], "*", "f", ARGV[2]) end',
        1,
        'stream',
        BULK_COUNT,
        MEMBER_PADDING,
      ),
    ])
  }
}

/** The median time of each command, with one at a time. */
async function printCosts(redis: Redis, name: string, size: number): Promise<void> {
  const any = (): number => Math.floor(Math.random() * size)
  const commands = [
    () => redis.rpush('list', MEMBER_PADDING),
    () => redis.lpop('list'),
    () => redis.hset('hash', memberOf(any()), String(any())),
    () => redis.zadd('zset', any(), memberOf(any())),
    () => redis.zrank('zset', memberOf(any())),
    () => redis.xadd('stream', 'MAXLEN', size, '*', 'f', MEMBER_PADDING),
  ]
  const times = commands.map((): number[] => [])
  for (let count = 0; count < COMMAND_COUNT; count += 1) {
    for (const [at, send] of commands.entries()) {
      const startMs = performance.now()
      await send()
      times[at]?.push(performance.now() - startMs)
    }
  }
  console.log(`| ${name} | ${times.map((all) => middle(all).toFixed(2)).join(' | ')} |`)
}

export async function measureCollections(largeCount: number): Promise<void> {
  const smallCount = 10_000
  const target = await asTenant(await startInsi(1), largeCount * MEMBER_BYTES_MAX)
  const redis = connect(target)
  try {
    console.log(
      '| members | RPUSH ms | LPOP ms | HSET ms | ZADD ms | ZRANK ms | XADD MAXLEN ms |\n|---|---|---|---|---|---|---|',
    )
    await fill(redis, 0, smallCount)
    await printCosts(redis, String(smallCount), smallCount)
    await fill(redis, smallCount, largeCount)
    await printCosts(redis, String(largeCount), largeCount)
    const members = Array.from({ length: BULK_COUNT }, () => MEMBER_PADDING)
    for (let count = 0; count < largeCount; count += BULK_COUNT)
      await Promise.all([redis.rpush('list', ...members), redis.lpop('list', BULK_COUNT)])
    await printCosts(redis, 'the same after as many pops', largeCount)
  } finally {
    redis.disconnect()
    await target.stop()
  }
}
