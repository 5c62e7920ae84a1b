// Both sides of a rate limit: a client within limit · t + limit is never rejected, and no client gets more than that.
import * as fc from 'fast-check'
import { heldBackOf } from '../../../src/services/rates/credit.ts'
import { LATENCY_MS_MAX, RateCluster } from '../../support/nodes/rate-cluster.ts'
import { runCount } from '../../support/run-count.ts'

const SECOND_MS = 1_000
const SEED = 95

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
  // Without credit, no request waits for the bucket. So the client must allow for requests that reach the leader closer together.
  const jitterMs = heldBackOf(limit, nodeCount) === 0 ? 3 * (delayMs + LATENCY_MS_MAX) : 0
  const burst = load * limit * (1 - jitterMs / SECOND_MS)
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

/** The worst excess in any time span, counting the requests that were both sent and allowed in it. */
function excessOf({ allowed }: RateCluster, limit: number): number {
  let worst = Number.NEGATIVE_INFINITY
  for (const fromMs of new Set(allowed.map(({ sentMs }) => sentMs))) {
    let total = 0
    for (const { allowedMs, count, sentMs } of allowed) {
      if (sentMs < fromMs) continue
      total += count
      worst = Math.max(worst, total - limit - (limit * (allowedMs - fromMs)) / SECOND_MS)
    }
  }
  return worst
}

function expectWithinBound(cluster: RateCluster, { delayMs, limit, phases }: Scenario): void {
  expect(excessOf(cluster, limit)).toBeLessThan(0.001)
  // Requests that have waited must not all start at once either. Their tokens can take one network delay to arrive.
  if (phases.some(({ size }) => size > 0.75)) return
  expect(cluster.excess(limit, limit)).toBeLessThanOrEqual((limit * (delayMs + LATENCY_MS_MAX)) / SECOND_MS + 1)
}

test('a client within limit · t + limit is never rejected, through any nodes', async () => {
  const property = fc.asyncProperty(scenario, async (given) => {
    const cluster = await run(given, 1)
    expect(cluster.refused).toBe(0)
    expectWithinBound(cluster, given)
    for (const { allowedMs, sentMs } of cluster.allowed) expect(allowedMs - sentMs).toBeLessThan(700)
  })
  await fc.assert(property, { numRuns: runCount(600), seed: SEED })
})

test('a client that sends more gets at most limit · t + limit', async () => {
  const property = fc.asyncProperty(scenario, fc.constantFrom(1.25, 2, 4), async (given, load) =>
    expectWithinBound(await run(given, load), given),
  )
  await fc.assert(property, { numRuns: runCount(600), seed: SEED })
})

test('a request for the whole limit leaves room for the credit of the followers', async () => {
  const cluster = new RateCluster(3, 100, SEED)
  cluster.request('node0', 100)
  cluster.request('node1', 12)
  cluster.request('node2', 12)
  await cluster.pass(SECOND_MS)
  expect(excessOf(cluster, 100)).toBeLessThanOrEqual(0)
})

test.each(['node0', 'node1'])('a flood on %s is rejected quickly, and forgotten after it has ended', async (nodeId) => {
  const cluster = new RateCluster(3, 100, SEED)
  const burst = (count: number): void => Array.from({ length: count }).forEach(() => cluster.request(nodeId))
  burst(300)
  await cluster.pass(5 * LATENCY_MS_MAX)
  expect(cluster.refused).toBeGreaterThanOrEqual(170)
  expect(cluster.refused).toBeLessThanOrEqual(200)
  await cluster.pass(3 * SECOND_MS, () => burst(1))
  for (const { allowedMs, sentMs } of cluster.allowed.slice(-100))
    expect(allowedMs - sentMs).toBeLessThanOrEqual(5 * LATENCY_MS_MAX)
  await cluster.pass(SECOND_MS)
  const { refused } = cluster
  burst(100)
  await cluster.pass(SECOND_MS)
  expect(cluster.refused).toBe(refused)
})
