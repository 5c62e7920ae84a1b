// Requests per second of each tenant, as counted by one node.
import { TenantTraffic } from '../../../../src/services/monitoring/operation-rates.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const STEADY = 1
const LATE = 2

test('the rate of a steady client is exact within a minute, and a new flood moves to the top within seconds', () => {
  const clock = new VirtualClock()
  const traffic = new TenantTraffic(clock)
  for (let passedMs = 0; passedMs < 60_000; passedMs += 10) {
    traffic.count(STEADY)
    clock.advance(10)
  }
  expect(traffic.busiest(10)).toEqual([
    { tenantId: STEADY, perSecond: expect.closeTo(100, 0), requests: 6_000, rejected: 0 },
  ])
  for (let passedMs = 0; passedMs < 3_000; passedMs += 1) {
    traffic.count(LATE)
    clock.advance(1)
  }
  expect(traffic.busiest(1).map(({ tenantId }) => tenantId)).toEqual([LATE])
  clock.advance(60_000)
  expect(traffic.busiest(1)[0]?.perSecond).toBeLessThan(0.1)
})
