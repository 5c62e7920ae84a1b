import * as fc from 'fast-check'
import { LATENCY_MS_MAX, RateCluster } from '../../../../support/nodes/rate-cluster.ts'
import { runCount } from '../../../../support/run-count.ts'
import { SeededRandom } from '../../../../support/seeded-random.ts'

const NODES = 3
const CHANCES = 1_000_000
const SECOND_MS = 1_000

/** Requests at an average of `perSecond`, distributed randomly over the nodes in `weights`. */
function demand(cluster: RateCluster, perSecond: number, weights: readonly number[], seed: number): () => void {
  const random = new SeededRandom(seed)
  const chance = (): number => random.int(CHANCES) / CHANCES
  const total = weights.reduce((sum, weight) => sum + weight, 0)
  return () => {
    const expected = perSecond / SECOND_MS
    const count = Math.floor(expected) + (chance() < expected % 1 ? 1 : 0)
    for (let request = 0; request < count; request++) {
      let pick = chance() * total
      const at = weights.findIndex((weight) => (pick -= weight) < 0)
      cluster.request(`node${Math.max(0, at)}`)
    }
  }
}

const weights = fc
  .array(fc.integer({ min: 0, max: 5 }), { minLength: NODES, maxLength: NODES })
  .filter((all) => all.some((weight) => weight > 0))

test('all nodes together never allow more than limit · t + burst in any period, regardless of the demand', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 1, max: 400 }),
      fc.array(fc.tuple(fc.double({ min: 0, max: 6, noNaN: true }), weights), { minLength: 1, maxLength: 4 }),
      fc.double({ min: 0, max: 0.2, noNaN: true }),
      fc.integer(),
      async (limit, phases, lossRate, seed) => {
        const cluster = new RateCluster(NODES, limit, seed)
        cluster.network.lossRate = lossRate
        for (const [load, share] of phases) await cluster.pass(SECOND_MS, demand(cluster, limit * load, share, seed))
        // A request counts when its node allows it. The grant was issued up to one network delay earlier. Nodes that have
        // lost a message decide on their own for a while, within their allowance.
        const journeys = (limit * LATENCY_MS_MAX) / SECOND_MS
        const alone = lossRate > 0 ? (((phases.length + 1) * (NODES - 1)) / NODES) * Math.max(limit, NODES) : 0
        expect(cluster.excess(limit, limit)).toBeLessThanOrEqual(journeys + alone + 1)
      },
    ),
    { numRuns: runCount(40) },
  )
})

test('each change of leader allows at most one additional burst', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 1, max: 400 }),
      fc.array(fc.tuple(fc.integer({ min: 0, max: NODES - 1 }), fc.integer({ min: 0, max: 800 })), { maxLength: 4 }),
      weights,
      fc.integer(),
      async (limit, changes, share, seed) => {
        const cluster = new RateCluster(NODES, limit, seed)
        const load = demand(cluster, limit * 3, share, seed)
        await cluster.pass(SECOND_MS, load)
        for (const [next, electionMs] of changes) {
          cluster.setLeader(null)
          await cluster.pass(electionMs, load)
          cluster.setLeader(`node${next}`)
          await cluster.pass(SECOND_MS, load)
        }
        const journeys = (limit * LATENCY_MS_MAX) / SECOND_MS
        const allowances = changes.length * Math.max(limit, NODES)
        expect(cluster.excess(limit, limit)).toBeLessThanOrEqual(journeys + allowances + 1)
      },
    ),
    { numRuns: runCount(40) },
  )
})

test.each(['node0', 'node1'])(
  'a client within its limit is not rejected because of a change of leader, on %s',
  async (nodeId) => {
    const cluster = new RateCluster(NODES, 10, 3)
    await cluster.pass(SECOND_MS)
    cluster.setLeader('node0')
    cluster.request(nodeId)
    await cluster.pass(SECOND_MS)
    expect(cluster.allowedMs).toHaveLength(1)
    expect(cluster.refused).toBe(0)
  },
)

test.each([
  ['node0', 20],
  ['node1', 20],
  ['node0', 1_000],
  ['node1', 1_000],
])(
  'requests made at the same time after a change of leader are not rejected on %s, with a limit of %i',
  async (nodeId, limit) => {
    const cluster = new RateCluster(NODES, limit, 3)
    await cluster.pass(SECOND_MS)
    cluster.setLeader('node0')
    for (let request = 0; request < 4; request++) cluster.request(nodeId)
    await cluster.pass(2 * SECOND_MS)
    expect(cluster.allowedMs).toHaveLength(4)
    expect(cluster.refused).toBe(0)
  },
)

test.each([10, 1_000])('a client far below a limit of %i is not rejected while the leader is slow', async (limit) => {
  const cluster = new RateCluster(NODES, limit, 5)
  cluster.network.delayMs = 150
  const perSecond = limit / 10
  await cluster.pass(20 * SECOND_MS, evenDemand(cluster, perSecond, [0, 1, 1]))
  expect(cluster.refused).toBe(0)
  expect(cluster.allowedMs.length).toBeGreaterThanOrEqual(perSecond * 19)
})

test('while the leader is slow, all nodes together allow at most twice the limit', async () => {
  const cluster = new RateCluster(NODES, 100, 5)
  cluster.network.delayMs = 150
  await cluster.pass(20 * SECOND_MS, evenDemand(cluster, 1_000, [1, 1, 1]))
  expect(cluster.allowedMs.length).toBeLessThanOrEqual(2 * 100 * 21)
})

test('if the next token would take longer than the waiting time for a new leader, the request is rejected immediately', async () => {
  const cluster = new RateCluster(NODES, 1, 3)
  cluster.setLeader('node0')
  cluster.request('node0')
  expect(cluster.refused).toBe(1)
})

/** Evenly spaced. With a burst of one, a limiter cannot compensate for random gaps between requests. */
function evenDemand(cluster: RateCluster, perSecond: number, share: readonly number[]): () => void {
  const order = share.flatMap((weight, at) => Array.from({ length: weight }, () => `node${at}`))
  let due = 0
  let sent = 0
  return () => {
    for (due += perSecond / SECOND_MS; sent < Math.floor(due); sent++) cluster.request(order[sent % order.length] ?? '')
  }
}

// A bucket with a single token cannot compensate for the time until the next request, so a limit of 1 is tested with more requests.
test.each([
  [1, 100],
  [5, 10],
  [50, 100],
  [1_000, 2_000],
])(
  'with a limit of %i, a client that makes %i requests per second gets at least 95 %% of the limit on any node',
  async (limit, perSecond) => {
    for (const share of [
      [0, 1, 0],
      [1, 1, 1],
      [1, 5, 0],
      [0, 1, 1],
    ]) {
      const cluster = new RateCluster(NODES, limit, 42)
      await cluster.pass(20 * SECOND_MS, evenDemand(cluster, perSecond, share))
      expect(cluster.allowedMs.length).toBeGreaterThanOrEqual(0.95 * limit * 20)
      expect(cluster.allowedMs.length).toBeLessThanOrEqual(limit * 21)
      expect(cluster.refused).toBeGreaterThan(0)
    }
  },
)

test.each([5, 50, 1_000])('a client at 90 percent of a limit of %i is almost never rejected', async (limit) => {
  const cluster = new RateCluster(NODES, limit, 7)
  await cluster.pass(20 * SECOND_MS, evenDemand(cluster, limit * 0.9, [1, 2, 3]))
  expect(cluster.refused).toBeLessThanOrEqual(0.01 * cluster.allowedMs.length)
})

describe('a request that counts as several', () => {
  test.each([0, 1])('on node%i, gets as many tokens as the limit allows, or none', async (at) => {
    const cluster = new RateCluster(NODES, 40, 11)
    let sent = 0
    let passedMs = 0
    await cluster.pass(20 * SECOND_MS, () => {
      passedMs += 1
      for (; sent * 100 < passedMs; sent += 1) cluster.request(`node${at}`, 8)
    })
    const journeys = Math.ceil((40 * LATENCY_MS_MAX) / SECOND_MS)
    expect(cluster.excess(40, 40)).toBeLessThanOrEqual(journeys + 1)
    expect(cluster.allowedMs.length).toBeGreaterThanOrEqual(0.9 * 40 * 20)
    expect(cluster.allowedMs.length % 8).toBe(0)
    expect(cluster.refused).toBeGreaterThan(0)
  })

  test('shares the limit with ordinary requests on all nodes', async () => {
    const cluster = new RateCluster(NODES, 100, 12)
    const ones = demand(cluster, 150, [1, 1, 1], 12)
    let passedMs = 0
    await cluster.pass(10 * SECOND_MS, () => {
      ones()
      passedMs += 1
      if (passedMs % 50 === 0) cluster.request(`node${passedMs % 3}`, 10)
    })
    expect(cluster.excess(100, 100)).toBeLessThanOrEqual((100 * LATENCY_MS_MAX) / SECOND_MS + 1)
    expect(cluster.allowedMs.length).toBeGreaterThanOrEqual(0.9 * 100 * 10)
  })

  test.each(['node0', 'node1'])('with more data operations than the limit makes later ones wait, on %s', async (at) => {
    const cluster = new RateCluster(NODES, 30, 14)
    await cluster.pass(20 * SECOND_MS, () => cluster.request(at, 100))
    expect(cluster.allowedMs.length).toBeGreaterThanOrEqual(500)
    expect(cluster.allowedMs.length).toBeLessThanOrEqual(700)
  })

  test('asks the leader for no more tokens than the limit', async () => {
    const cluster = new RateCluster(NODES, 30, 15)
    cluster.request('node1', 100)
    await cluster.pass(SECOND_MS)
    expect(cluster.allowedMs).toHaveLength(100)
    for (const asked of cluster.demands) expect(asked).toMatchObject({ waiting: 30, extra: 70, whole: true })
  })

  test('never gets more events than the limit at once, and is also decided without a leader', async () => {
    const cluster = new RateCluster(NODES, 30, 13)
    await cluster.pass(2 * SECOND_MS, () => cluster.request('node1', 31, 'events'))
    expect(cluster.allowedMs).toEqual([])
    cluster.setLeader(null)
    await cluster.pass(SECOND_MS, () => cluster.request('node1', 5))
    expect(cluster.allowedMs.length).toBeGreaterThan(0)
    expect(cluster.excess(10, 10)).toBeLessThanOrEqual(1)
  })
})
