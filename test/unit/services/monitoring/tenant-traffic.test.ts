// The requests of each tenant and their latency, as counted by one node.
import { LATENCY_PERIOD_MS } from '../../../../src/contract/limits.ts'
import { TenantTraffic, latencyOf } from '../../../../src/services/monitoring/tenant-traffic.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const STEADY = 1
const LATE = 2

let clock: VirtualClock
let traffic: TenantTraffic
beforeEach(() => {
  clock = new VirtualClock()
  traffic = new TenantTraffic(clock)
})

function answer(node: TenantTraffic, durationMs: number, clusterMs: number, count = 1, tenantId = STEADY): void {
  node.count(tenantId)
  node.countLatency(tenantId, durationMs, clusterMs, count)
}

test('the rate of a steady client is exact within a minute, and a new flood moves to the top within seconds', () => {
  for (let passedMs = 0; passedMs < 60_000; passedMs += 10) {
    traffic.count(STEADY)
    clock.advance(10)
  }
  expect(traffic.ranked('perSecond')).toEqual([{ tenantId: STEADY, amount: expect.closeTo(100, 0) }])
  expect(traffic.totalsOf(STEADY)).toMatchObject({ requests: 6_000, rejected: 0 })
  for (let passedMs = 0; passedMs < 3_000; passedMs += 1) {
    traffic.count(LATE)
    clock.advance(1)
  }
  expect(traffic.ranked('perSecond')[0]?.tenantId).toBe(LATE)
  clock.advance(60_000)
  expect(traffic.ranked('perSecond')[0]?.amount).toBe(0)
})

test('the quantiles are those of all nodes together, and each says who has caused it', () => {
  const other = new TenantTraffic(clock)
  answer(traffic, 2, 2, 980)
  answer(other, 300, 10, 20)
  answer(other, 9_000, 9_000, 500, LATE)
  expect(latencyOf([traffic, other].map((one) => one.recentLatencies(STEADY)))).toEqual({
    requests: 1_000,
    p50: { durationMs: 2, ownMs: 0, clusterMs: 2 },
    p99: { durationMs: 300, ownMs: 290, clusterMs: 10 },
  })
})

test('the latency covers one to two periods, and the totals for metrics keep growing', () => {
  const requests = (): number => latencyOf([traffic.recentLatencies(STEADY)]).requests
  answer(traffic, 5, 4)
  clock.advance(LATENCY_PERIOD_MS)
  answer(traffic, 5, 4)
  expect(requests()).toBe(2)
  clock.advance(LATENCY_PERIOD_MS)
  expect(requests()).toBe(1)
  answer(traffic, 5, 4)
  clock.advance(2 * LATENCY_PERIOD_MS)
  expect(latencyOf([traffic.recentLatencies(STEADY)])).toEqual({ requests: 0, p50: null, p99: null })
  expect(traffic.totalsOf(STEADY)).toMatchObject({ requests: 3, durationMs: 15, ownMs: 3 })
})
