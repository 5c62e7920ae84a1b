// Followers allow requests on credit. These tests count the requests that wait, and check that credit adds nothing to the limit.
import * as fc from 'fast-check'
import { LATENCY_MS_MAX, RateCluster } from '../../../../support/nodes/rate-cluster.ts'
import { runCount } from '../../../../support/run-count.ts'

const SECOND_MS = 1_000
const DEFAULT_LIMITS = { data: 250_000, events: 5_000 }

function clusterAt(roundTripMs: number, nodeCount: number, limit: number, seed = 1): RateCluster {
  const cluster = new RateCluster(nodeCount, limit, seed)
  cluster.network.delayMs = roundTripMs / 2
  return cluster
}

/** Calls `send` at once, and then `perSecond` times a second. */
function paced(perSecond: number, send: () => void): () => void {
  let [passedMs, sent] = [0, 0]
  return () => {
    for (; sent <= (passedMs * perSecond) / SECOND_MS; sent++) send()
    passedMs += 1
  }
}

function burst(cluster: RateCluster, nodeId: string, requestCount: number): void {
  for (let sent = 0; sent < requestCount; sent++) cluster.request(nodeId)
}

describe('far below the default limits, no request waits', () => {
  describe.each([
    [3, 31],
    [3, 150],
    [3, 300],
    [7, 150],
  ])('with %i nodes and a round trip of %i ms', (nodeCount, roundTripMs) => {
    test.each([
      ['data', 3, 1],
      ['data', 500, 1],
      ['data', 50, 100],
      ['events', 3, 1],
      ['events', 500, 1],
    ] as const)('%s: %i requests a second that count as %i', async (rateClass, perSecond, count) => {
      const cluster = clusterAt(roundTripMs, nodeCount, DEFAULT_LIMITS[rateClass])
      const load = paced(perSecond, () => cluster.request('node1', count, rateClass))
      await cluster.pass(3 * SECOND_MS, load)
      expect(cluster).toMatchObject({ waited: 0, refused: 0 })
      expect(cluster.messageCount).toBeLessThanOrEqual((3 * SECOND_MS) / roundTripMs)
    })
  })

  test('while the leader changes, on any node', async () => {
    const cluster = clusterAt(31, 3, DEFAULT_LIMITS.events)
    const load = paced(200, () => cluster.limiters.forEach((_, nodeId) => cluster.request(nodeId, 1, 'events')))
    for (const leader of [null, 'node1', null, 'node0']) {
      await cluster.pass(cluster.leader === null ? 500 : 2 * SECOND_MS, load)
      cluster.setLeader(leader)
    }
    await cluster.pass(2 * SECOND_MS, load)
    expect(cluster).toMatchObject({ waited: 0, refused: 0 })
  })

  test('on a follower that is cut off, or when it is back', async () => {
    const cluster = clusterAt(31, 3, DEFAULT_LIMITS.events)
    const load = paced(500, () => cluster.request('node1', 1, 'events'))
    for (const cutOff of [['node1'], []]) {
      cluster.network.cutOff = new Set(cutOff)
      await cluster.pass(4 * SECOND_MS, load)
    }
    expect(cluster).toMatchObject({ waited: 0, refused: 0 })
  })

  test('of 10,000 tenants, which pay with a few messages and then send none', async () => {
    const cluster = clusterAt(31, 3, DEFAULT_LIMITS.data)
    for (let tenant = 1; tenant <= 10_000; tenant++) cluster.request('node1', 1, 'data', tenant)
    await cluster.pass(2 * SECOND_MS)
    expect(cluster).toMatchObject({ waited: 0, refused: 0, messageCount: 20 })
    expect(cluster.demands).toHaveLength(10_000)
  })
})

test('the credit comes back after a flood, without further requests', async () => {
  const cluster = clusterAt(31, 3, 1_000)
  await cluster.pass(SECOND_MS, () => cluster.limiters.forEach((_, nodeId) => burst(cluster, nodeId, 3)))
  await cluster.pass(2 * SECOND_MS)
  const { refused, waited } = cluster
  cluster.request('node1', 125)
  expect(cluster).toMatchObject({ refused, waited })
})

test('bursts on any nodes stay within limit · t + limit', async () => {
  const bursts = fc.array(
    fc.record({
      node: fc.nat(8),
      load: fc.integer({ min: 1, max: 15 }),
      count: fc.constantFrom(1, 1, 2, 10),
      pauseMs: fc.constantFrom(0, 0, 0, 20, 200, 1_500),
    }),
    { minLength: 4, maxLength: 12 },
  )
  await fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 2, max: 9 }),
      fc.integer({ min: 20, max: 600 }),
      bursts,
      fc.integer(),
      async (nodeCount, limit, steps, seed) => {
        const cluster = clusterAt(0, nodeCount, limit, seed)
        for (const { count, load, node, pauseMs } of steps) {
          for (let sent = 0; sent < (limit * load) / 10; sent += count)
            cluster.request(`node${node % nodeCount}`, count)
          await cluster.pass(pauseMs)
        }
        await cluster.pass(SECOND_MS)
        // A request that has waited counts when its tokens arrive, which is up to one network delay after they were granted.
        expect(cluster.excess(limit, limit)).toBeLessThanOrEqual((limit * LATENCY_MS_MAX) / SECOND_MS + 1)
      },
    ),
    { numRuns: runCount(200) },
  )
})

test.each([31, 150])(
  'with a round trip of %i ms, a flood stays within the bound for that distance',
  async (roundTripMs) => {
    const cluster = clusterAt(roundTripMs, 5, 200)
    await cluster.pass(5 * SECOND_MS, () => cluster.limiters.forEach((_, nodeId) => cluster.request(nodeId)))
    const limit = roundTripMs < 100 ? 200 : 2 * 200
    expect(cluster.excess(limit, limit)).toBeLessThanOrEqual(0)
    expect(cluster.allowedMs.length).toBeGreaterThanOrEqual(5 * 200)
  },
)

describe.each(['node0', 'node1'])('on %s', (nodeId) => {
  test.each([5, 20, 100, 1_000])('a burst of a limit of %i is allowed again and again', async (limit) => {
    const cluster = clusterAt(31, 3, limit)
    for (let round = 0; round < 3; round++) {
      burst(cluster, nodeId, limit)
      await cluster.pass(1_200)
    }
    expect(cluster.allowedMs).toHaveLength(3 * limit)
  })

  test('a single request can publish as many events as the limit', async () => {
    const cluster = clusterAt(31, 3, 100)
    cluster.request(nodeId, 100, 'events')
    await cluster.pass(200)
    expect(cluster.allowedMs).toHaveLength(100)
  })

  test.each([
    [5, 1],
    [100, 1],
    [100, 10],
  ])('with a limit of %i, a request for %i succeeds after its Retry-After', async (limit, count) => {
    const cluster = clusterAt(0, 3, limit)
    // The flood ends between two tokens, so that no later request takes the one that the last rejection has announced.
    await cluster.pass(2 * SECOND_MS + 50, () => cluster.request(nodeId, count))
    await cluster.pass(2 * LATENCY_MS_MAX)
    const { refused } = cluster
    const allowedCount = cluster.allowedMs.length
    await cluster.pass(Math.ceil(cluster.retryAfterMs))
    cluster.request(nodeId, count)
    await cluster.pass(100)
    expect([cluster.refused, cluster.allowedMs.length]).toEqual([refused, allowedCount + count])
  })
})

test('followers that flood get similar shares, and a lasting flood is rejected without waiting', async () => {
  const cluster = clusterAt(31, 3, 200)
  await cluster.pass(10 * SECOND_MS, () => ['node1', 'node2'].forEach((nodeId) => cluster.request(nodeId)))
  for (const allowedCount of cluster.allowedOn.values()) expect(allowedCount).toBeGreaterThan(0.4 * 200 * 10)
  await cluster.pass(SECOND_MS, () => cluster.request('node0'))
  const { waited } = cluster
  await cluster.pass(SECOND_MS, () => cluster.request('node0'))
  expect(cluster.waited).toBe(waited)
})

test('a lower limit applies at once, and old debts do not count against it', async () => {
  const cluster = clusterAt(31, 3, DEFAULT_LIMITS.data)
  cluster.request('node1', 30_000)
  cluster.limit = 5
  await cluster.pass(100)
  burst(cluster, 'node1', 10)
  await cluster.pass(100)
  expect([cluster.allowedMs.length, cluster.refused]).toEqual([30_005, 5])
})

describe('the messages between nodes', () => {
  test('a debt is an ordinary demand', async () => {
    const cluster = clusterAt(31, 3, 1_000)
    cluster.request('node1', 100)
    cluster.request('node1')
    await cluster.pass(SECOND_MS)
    expect(cluster.demands).toMatchObject([{ waiting: 101, extra: 0, whole: false }])
  })

  test('a follower gets tokens for its waiting requests, but none in advance', async () => {
    const cluster = clusterAt(31, 3, 1_000)
    expect(await cluster.ask('node1', { waiting: 3, extra: 50, whole: false })).toEqual({ granted: 3, waitMs: 0 })
    // The first answer is a rejection for no time, while the leader recalls the credit.
    const whole = { waiting: 1_000, extra: 5, whole: true }
    expect(await cluster.ask('node1', whole)).toEqual({ granted: 0, waitMs: Number.MIN_VALUE })
    expect(await cluster.ask('node1', whole)).toEqual({ granted: 1_000, waitMs: 0 })
  })
})
