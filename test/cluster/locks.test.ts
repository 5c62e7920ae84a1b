// Locks and rate limits while leaders are killed: no two clients have a lock at the same time, each holder has a higher token than those before
// it, and no visit is forgotten.
import { Redis } from 'ioredis'
import { connect } from '../../src/client/client.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const TTL_MS = 2_000
const WORKERS = 4
const HOLDS_PER_LEADER = 30
/** The scripts of redlock. */
const ACQUIRE = `
  -- Return 0 if an entry already exists.
  for i, key in ipairs(KEYS) do
    if redis.call("exists", key) == 1 then
      return 0
    end
  end

  -- Create an entry for each provided key.
  for i, key in ipairs(KEYS) do
    redis.call("set", key, ARGV[1], "PX", ARGV[2])
  end

  -- Return the number of entries added.
  return #KEYS
`
const RELEASE = `
  local count = 0
  for i, key in ipairs(KEYS) do
    -- Only remove entries for *this* lock value.
    if redis.call("get", key) == ARGV[1] then
      redis.pcall("del", key)
      count = count + 1
    end
  end

  -- Return the number of entries removed.
  return count
`
/** The script of rate-limiter-flexible. */
const VISIT = `
  redis.call('set', KEYS[1], 0, 'EX', ARGV[2], 'NX')
  local consumed = redis.call('incrby', KEYS[1], ARGV[1])
  local ttl = redis.call('pttl', KEYS[1])
  if ttl == -1 then
    redis.call('expire', KEYS[1], ARGV[2])
    ttl = 1000 * ARGV[2]
  end
  return {consumed, ttl}
`

/** When a client could rely on a lock. */
interface Holding {
  readonly fromMs: number
  readonly untilMs: number
  readonly token: number
}

let cluster: ProcessCluster
let key: string
beforeAll(async () => {
  cluster = await ProcessCluster.running(3, { hasRedis: true })
  key = await cluster.createKey()
})
afterAll(() => cluster.destroy())

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

/** Takes the lock of the client library again and again. Now and then, the holder is gone without releasing it. */
async function lockOften(holdings: Holding[], isRunning: () => boolean): Promise<void> {
  const urls = cluster.layout.nodes.map(({ publicPort }) => `http://127.0.0.1:${publicPort}`)
  let client = connect(urls, key)
  for (let count = 1; isRunning(); count += 1) {
    const lock = await client.lock('job', { ttlMs: TTL_MS }).catch(() => null)
    if (lock === null) continue
    const fromMs = performance.now()
    let untilMs = Number.POSITIVE_INFINITY
    lock.signal.addEventListener('abort', () => (untilMs = performance.now()))
    await pause(5)
    holdings.push({ fromMs, untilMs: Math.min(untilMs, performance.now()), token: lock.token })
    if (count % 20 === 0) {
      client.close()
      client = connect(urls, key)
    } else await lock.release().catch(() => {})
  }
  client.close()
}

/** Does the same with the scripts of libraries for Redis, and counts a visit each time. */
async function lockOftenWithScripts(
  { holdings, visits }: { readonly holdings: Holding[]; readonly visits: number[] },
  isRunning: () => boolean,
  worker: number,
): Promise<void> {
  let at = worker
  const port = (): number => cluster.layout.nodes[at % 3]?.redisPort ?? 0
  const client: Redis = new Redis({
    port: port(),
    password: key,
    maxRetriesPerRequest: 0,
    autoResendUnfulfilledCommands: false,
    retryStrategy: () => {
      at += 1
      client.options.port = port()
      return 50
    },
  })
  client.on('error', () => {})
  for (let count = 1; isRunning(); count += 1) {
    const visit = await client.eval(VISIT, 1, 'visits', 1, 3_600).catch(() => null)
    if (visit !== null) visits.push((visit as [number, number])[0])
    const [value, sentMs] = [`${worker} ${count}`, performance.now()]
    if ((await client.eval(ACQUIRE, 2, 'redis-job', 'redis-other-job', value, TTL_MS).catch(() => null)) !== 2) {
      await pause(10)
      continue
    }
    const fromMs = performance.now()
    await pause(5)
    const untilMs = Math.min(sentMs + TTL_MS, performance.now())
    if (fromMs < untilMs) holdings.push({ fromMs, untilMs, token: holdings.length })
    await client.eval(RELEASE, 2, 'redis-job', 'redis-other-job', value).catch(() => {})
  }
  client.disconnect()
}

test('a lock has one holder at a time, and each visit has another number', async () => {
  let isRunning = true
  const all: [Holding[], Holding[]] = [[], []]
  const visits: number[] = []
  const workers = Array.from({ length: WORKERS }, (_, worker) => [
    lockOften(all[0], () => isRunning),
    lockOftenWithScripts({ holdings: all[1], visits }, () => isRunning, worker),
  ])
  for (let killed = 0; killed < 3; killed += 1) {
    const goals = all.map(({ length }) => length + HOLDS_PER_LEADER)
    await eventually('the locks are used', () => all.every(({ length }, at) => length > (goals[at] ?? 0)) || undefined)
    const leader = await cluster.leader()
    await cluster.kill(leader)
    cluster.start(leader)
    await cluster.ready()
  }
  isRunning = false
  await Promise.all(workers.flat())
  expect(new Set(visits).size).toBe(visits.length)
  for (const holdings of all) {
    const sorted = holdings.toSorted((one, other) => one.fromMs - other.fromMs)
    for (const [at, { fromMs, token }] of sorted.entries()) {
      const before = sorted[at - 1]
      if (before === undefined) continue
      expect(fromMs).toBeGreaterThanOrEqual(before.untilMs)
      if (holdings === all[0]) expect(token).toBeGreaterThan(before.token)
    }
  }
})
