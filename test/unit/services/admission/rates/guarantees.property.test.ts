// What a rate limit promises, although the followers have credit: the cluster behaves like a single bucket.
import * as fc from 'fast-check'
import { TokenBuckets } from '../../../../../src/services/admission/rates/buckets.ts'
import { LATENCY_MS_MAX, RateCluster } from '../../../../support/nodes/rate-cluster.ts'
import { runCount } from '../../../../support/run-count.ts'

const SECOND_MS = 1_000
const SEED = 95
const PAYMENT_DELAY_MS = 25

/** How much later than others a request can reach the bucket: with a payment, or after a recall. */
function jitterMsOf(delayMs: number): number {
  return PAYMENT_DELAY_MS + 6 * (delayMs + LATENCY_MS_MAX)
}

function burstOn(cluster: RateCluster, nodeId: string, requestCount: number): void {
  for (let sent = 0; sent < requestCount; sent++) cluster.request(nodeId)
}

/** The client sends to `nodes` in turn. A request counts as `size` times the limit, and at least as one. */
const phase = fc.record({
  nodes: fc.array(fc.nat(4), { minLength: 1, maxLength: 3 }),
  size: fc.constantFrom(0, 0, 0, 0.05, 0.12, 0.3, 0.8, 1),
  durationMs: fc.constantFrom(1, 1, 30, 300, 1_100),
  pauseMs: fc.constantFrom(0, 0, 0, 100, 1_000),
})

const scenario = fc.record({
  nodeCount: fc.constantFrom(3, 5),
  limit: fc.constantFrom(5, 20, 40, 100, 333),
  delayMs: fc.constantFrom(0, 15, 35),
  rateClass: fc.constantFrom('data' as const, 'events' as const),
  phases: fc.array(phase, { minLength: 2, maxLength: 6 }),
  seed: fc.nat(),
})

type Scenario = typeof scenario extends fc.Arbitrary<infer Value> ? Value : never

/** Runs a client that sends whenever its own token bucket allows it. That bucket is `load` times that of the limit. */
async function run(
  { delayMs, limit, nodeCount, phases, rateClass, seed }: Scenario,
  load: number,
): Promise<RateCluster> {
  const cluster = new RateCluster(nodeCount, limit, seed)
  cluster.network.delayMs = delayMs
  // As with any bucket across a network, a client within its limit must allow for requests that arrive closer together.
  const burst = load > 1 ? load * limit : limit * (1 - jitterMsOf(delayMs) / SECOND_MS)
  let [tokens, sent] = [burst, 0]
  const fill = (): void => void (tokens = Math.min(burst, tokens + (load * limit) / SECOND_MS))
  for (const { durationMs, nodes, pauseMs, size } of phases) {
    const count = Math.max(1, Math.floor(size * Math.min(limit, burst)))
    await cluster.pass(durationMs, () => {
      for (; tokens >= count; tokens -= count)
        cluster.request(`node${(nodes[sent++ % nodes.length] ?? 0) % nodeCount}`, count, rateClass)
      fill()
    })
    await cluster.pass(pauseMs, fill)
  }
  await cluster.pass(SECOND_MS)
  return cluster
}

/** A request counts when it is allowed. Its tokens can take one network delay to arrive. */
function expectWithinBound(cluster: RateCluster, { delayMs, limit }: Pick<Scenario, 'delayMs' | 'limit'>): void {
  expect(cluster.excess(limit, limit)).toBeLessThanOrEqual((limit * (delayMs + LATENCY_MS_MAX)) / SECOND_MS + 1)
}

test('a client within limit · t + limit is never rejected, through any nodes', async () => {
  const property = fc.asyncProperty(scenario, async (given) => {
    const cluster = await run(given, 1)
    expect(cluster.refused).toBe(0)
    expectWithinBound(cluster, given)
    for (const { waitedMs } of cluster.decided) expect(waitedMs).toBeLessThan(2 * jitterMsOf(given.delayMs))
  })
  await fc.assert(property, { numRuns: runCount(600), seed: SEED })
})

test('a full bucket allows exactly the limit at once, through any nodes', async () => {
  const property = fc.asyncProperty(scenario, async ({ delayMs, limit, nodeCount, phases, rateClass, seed }) => {
    const cluster = new RateCluster(nodeCount, limit, seed)
    cluster.network.delayMs = delayMs
    for (const { nodes, size } of phases) {
      const count = Math.max(1, Math.floor(size * limit))
      for (let [left, sent] = [limit, 0]; left > 0; left -= count)
        cluster.request(`node${(nodes[sent++ % nodes.length] ?? 0) % nodeCount}`, Math.min(left, count), rateClass)
      await cluster.pass(SECOND_MS + 2 * jitterMsOf(delayMs))
    }
    expect(cluster.allowedMs).toHaveLength(phases.length * limit)
  })
  await fc.assert(property, { numRuns: runCount(100), seed: SEED })
})

test('a client that sends more gets at most limit · t + limit', async () => {
  const property = fc.asyncProperty(scenario, fc.constantFrom(1.25, 2, 4), async (given, load) =>
    expectWithinBound(await run(given, load), given),
  )
  await fc.assert(property, { numRuns: runCount(600), seed: SEED })
})

test('a request for the whole limit leaves no room for the credit of the followers', async () => {
  const cluster = new RateCluster(3, 100, SEED)
  cluster.request('node0', 100)
  cluster.request('node1', 12)
  cluster.request('node2', 12)
  await cluster.pass(SECOND_MS)
  expect(cluster.excess(100, 100)).toBeLessThanOrEqual(0)
})

describe.each(['node0', 'node1'])('on %s', (nodeId) => {
  test.each([1, 2, 4, 8])(
    'a client that waits on %i connections is rejected as by a single bucket',
    async (connections) => {
      for (const limit of [20, 40 * connections]) {
        const cluster = new RateCluster(3, limit, SEED)
        let sent = 0
        await cluster.pass(3 * SECOND_MS, () => {
          if (cluster.refused > 0) return
          for (const end = cluster.decided.length + connections; sent < end; sent++) cluster.request(nodeId)
        })
        const requests = cluster.decided.toSorted((a, b) => a.sentMs - b.sentMs)
        const first = requests.findIndex(({ isAllowed }) => !isAllowed)
        expect(first).toBeGreaterThanOrEqual(limit - connections)
        // A single bucket has about no tokens left at that request.
        const single = new TokenBuckets<0>({ entriesMax: 1, idleMsMax: Infinity, unknown: 'full' })
        const counts = requests
          .slice(0, first + 1)
          .map(({ sentMs }) => single.grant(0, limit, limit, sentMs, 1).granted)
        const left = single.grant(0, limit, limit, requests[first]?.sentMs ?? 0, limit).granted
        const difference = left + counts.filter((count) => count === 0).length
        expect(difference).toBeLessThanOrEqual(connections + (limit * 2 * LATENCY_MS_MAX) / SECOND_MS)
      }
    },
  )

  test('a flood is rejected quickly, and costs nothing soon after it has ended', async () => {
    const cluster = new RateCluster(3, 100, SEED)
    burstOn(cluster, nodeId, 300)
    await cluster.pass(jitterMsOf(0))
    expect(cluster.refused).toBeGreaterThanOrEqual(190)
    expect(cluster.refused).toBeLessThanOrEqual(200)
    await cluster.pass(3 * SECOND_MS, () => cluster.request(nodeId))
    for (const { waitedMs } of cluster.decided.slice(-2_000)) expect(waitedMs).toBeLessThanOrEqual(5 * LATENCY_MS_MAX)
    await cluster.pass(1.1 * SECOND_MS)
    const { messageCount, refused, waited } = cluster
    for (let round = 0; round < 10; round++) {
      for (const other of cluster.limiters.keys()) cluster.request(other)
      await cluster.pass(200)
    }
    // The only messages are the payments of the two followers.
    expect(cluster).toMatchObject({ messageCount: messageCount + 2 * 10, refused, waited })
  })

  test('the credit of a silent member stays held back, and requests wait for it only once', async () => {
    const cluster = new RateCluster(3, 100, SEED)
    cluster.network.cutOff = new Set(['node2'])
    await cluster.pass(SECOND_MS, () => cluster.request(nodeId))
    await cluster.pass(2 * SECOND_MS)
    const [allowedCount, decidedCount] = [cluster.allowedMs.length, cluster.decided.length]
    burstOn(cluster, nodeId, 100)
    await cluster.pass(2 * SECOND_MS)
    expect(cluster.allowedMs.length - allowedCount).toBeGreaterThanOrEqual(100 - 12)
    expect(cluster.allowedMs.length - allowedCount).toBeLessThan(100 - 6)
    cluster.request(nodeId, 100)
    await cluster.pass(SECOND_MS)
    expect(cluster.decided.at(-1)?.isAllowed).toBe(true)
    for (const { waitedMs } of cluster.decided.slice(decidedCount)) expect(waitedMs).toBeLessThan(jitterMsOf(0))
  })
})

test('a follower that restarts does not get recalled credit back', async () => {
  const cluster = new RateCluster(3, 100, SEED)
  burstOn(cluster, 'node0', 110)
  await cluster.pass(50)
  cluster.start('node1', 2)
  burstOn(cluster, 'node1', 12)
  await cluster.pass(SECOND_MS)
  expectWithinBound(cluster, { delayMs: 0, limit: 100 })
})

test.each(['node0', 'node1'])('on %s, a flood is only held while the leader is new', async (nodeId) => {
  const cluster = new RateCluster(3, 300, SEED)
  const flood = (): void => cluster.request(nodeId)
  for (const leader of ['node1', 'node2', 'node0']) {
    cluster.setLeader(null)
    await cluster.pass(300, flood)
    cluster.setLeader(leader)
    await cluster.pass(1_700, flood)
  }
  expect(Math.max(...cluster.decided.map(({ waitedMs }) => waitedMs))).toBeLessThan(2 * SECOND_MS)
})
