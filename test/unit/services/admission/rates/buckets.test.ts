import { TokenBuckets } from '../../../../../src/services/admission/rates/buckets.ts'
import { RateCluster } from '../../../../support/nodes/rate-cluster.ts'

const OPTIONS = { entriesMax: 4, unknown: 'full', idleMsMax: 60_000 } as const

/** Takes tokens at `nowMs` until rejected. Returns their number and the waiting time. */
function drain(buckets: TokenBuckets<string>, rate: number, burst: number, nowMs: number): [number, number] {
  for (let taken = 0; ; taken++) {
    const waitMs = buckets.take('a', rate, burst, nowMs)
    if (waitMs > 0) return [taken, waitMs]
  }
}

test('a bucket provides its burst, then its rate, and the exact time until the next token', () => {
  const buckets = new TokenBuckets<string>(OPTIONS)
  expect(drain(buckets, 4, 10, 0)).toEqual([10, 250])
  expect(buckets.take('a', 4, 10, 100)).toBeCloseTo(150)
  expect(buckets.take('a', 4, 10, 249)).toBeCloseTo(1)
  expect(buckets.take('a', 4, 10, 250)).toBe(0)
  expect(drain(buckets, 4, 10, 1_250)).toEqual([4, 250])
})

test('rejected requests take no tokens', () => {
  const buckets = new TokenBuckets<string>(OPTIONS)
  drain(buckets, 10, 10, 0)
  for (let nowMs = 0; nowMs < 100; nowMs++) buckets.take('a', 10, 10, nowMs)
  expect(buckets.take('a', 10, 10, 100)).toBe(0)
})

test('a changed rate takes effect immediately', () => {
  const buckets = new TokenBuckets<string>(OPTIONS)
  drain(buckets, 100, 100, 0)
  expect(drain(buckets, 2, 2, 10_000)).toEqual([2, 500])
  expect(buckets.take('a', 100, 100, 10_000)).toBeCloseTo(10)
})

test('an idle address is treated as new', () => {
  const buckets = new TokenBuckets<string>(OPTIONS)
  drain(buckets, 0.1, 100, 0)
  expect(buckets.take('a', 0.1, 100, 59_999)).toBe(0)
  drain(buckets, 0.1, 100, 59_999)
  expect(drain(buckets, 0.1, 100, 119_999)[0]).toBe(100)
})

test('the number of buckets is limited, and forgotten ones start empty where this matters', () => {
  const buckets = new TokenBuckets<number>({ ...OPTIONS, unknown: 'empty' })
  for (let key = 0; key < 1_000; key++) buckets.take(key, 1, 1, key / 1_000)
  expect(buckets.size).toBeLessThanOrEqual(OPTIONS.entriesMax)
  expect(buckets.take(5_000, 1, 1, 1)).toBeGreaterThan(0)
  expect(buckets.take(5_000, 1, 1, 2_000)).toBe(0)
})

test('a grant has as many tokens as there are, and the time until the next one', () => {
  const buckets = new TokenBuckets<string>(OPTIONS)
  expect(buckets.grant('a', 100, 100, 0, 60)).toEqual({ granted: 60, waitMs: 0 })
  expect(buckets.grant('a', 100, 100, 0, 60)).toEqual({ granted: 40, waitMs: 10 })
})

test('tokens that are owed do not delay requests for long after the limit has been lowered', () => {
  const buckets = new TokenBuckets<string>(OPTIONS)
  expect(buckets.take('a', 4_000, 4_000, 0, 5_000, 4_000)).toBe(0)
  expect(buckets.take('a', 2, 2, 10)).toBeLessThanOrEqual(1_500)
  expect(drain(buckets, 2, 2, 5_000)[0]).toBe(2)
})

test.each([0, -5])('a limit of %i allows nothing, and each change takes effect immediately', async (nothing) => {
  const cluster = new RateCluster(3, nothing, 1)
  const ask = async (): Promise<number> => {
    const before = cluster.allowedMs.length
    for (const nodeId of cluster.limiters.keys()) for (let time = 0; time < 10; time++) cluster.request(nodeId)
    await cluster.pass(100)
    return cluster.allowedMs.length - before
  }
  expect(await ask()).toBe(0)
  expect(cluster.refused).toBe(30)
  cluster.limit = null
  expect(await ask()).toBe(30)
  cluster.limit = 5
  expect(await ask()).toBe(5)
  cluster.limit = nothing
  expect(await ask()).toBe(0)
})

test('a node that learns about a higher limit before the leader asks again soon', async () => {
  const cluster = new RateCluster(2, 5, 1)
  cluster.formerLimits.set('node0', 0)
  cluster.request('node1')
  await cluster.pass(50)
  expect(cluster.refused).toBe(1)
  cluster.formerLimits.clear()
  await cluster.pass(200)
  cluster.request('node1')
  await cluster.pass(50)
  expect(cluster.allowedMs).toHaveLength(1)
})

test('a node that cannot reach the leader allows its own share', async () => {
  const cluster = new RateCluster(3, 90, 1)
  cluster.network.cutOff = new Set(['node1'])
  await cluster.pass(10_000, () => cluster.request('node1'))
  expect(cluster.allowedMs.length).toBeGreaterThan(0.9 * 30 * 10)
  expect(cluster.allowedMs.length).toBeLessThanOrEqual(30 * 11)
  cluster.network.cutOff = new Set()
  await cluster.pass(1_000, () => cluster.request('node1'))
  const before = cluster.allowedMs.length
  await cluster.pass(10_000, () => cluster.request('node1'))
  expect(cluster.allowedMs.length - before).toBeGreaterThan(0.95 * 90 * 10)
})

test('credit that is not used cannot be added to a later burst', async () => {
  const cluster = new RateCluster(2, 1_000, 1)
  let ms = 0
  await cluster.pass(500, () => {
    if (ms++ % 2 === 0) cluster.request('node1')
  })
  await cluster.pass(1_500)
  const before = cluster.allowedMs.length
  for (const nodeId of ['node0', 'node1']) for (let time = 0; time < 1_000; time++) cluster.request(nodeId)
  expect(cluster.allowedMs.length - before).toBe(1_000)
})
