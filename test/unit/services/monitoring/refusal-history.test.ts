// What a node remembers of the refusals of its tenants, and what it admits to have forgotten.
import { REFUSALS_KEPT_MS, REFUSAL_CAUSES_MAX } from '../../../../src/contract/limits.ts'
import { RefusalHistory, periodStartMs } from '../../../../src/services/monitoring/refusal-history.ts'

const MINUTE_MS = 60_000
const NOW_MS = 10 * REFUSALS_KEPT_MS

test('it counts exactly the refusals of the period', () => {
  const history = new RefusalHistory<string>(NOW_MS)
  const times = Array.from({ length: 200 }, (_, at) => NOW_MS + at * MINUTE_MS)
  for (const nowMs of times) {
    history.add(1, 'disk', String(nowMs), nowMs)
    const count = times.filter((one) => one >= periodStartMs(nowMs) && one <= nowMs).length
    expect(history.of(1, nowMs)).toEqual({
      completeSinceMs: periodStartMs(nowMs) < NOW_MS ? NOW_MS : null,
      causes: [{ count, last: String(nowMs), lastMs: nowMs }],
    })
  }
  expect(history.of(1, 2 * NOW_MS).causes).toEqual([])
})

test('when it is full, it forgets the tenant that was refused longest ago, and says so', () => {
  const history = new RefusalHistory<null>(0)
  for (let tenantId = 0; tenantId < REFUSAL_CAUSES_MAX; tenantId++)
    history.add(tenantId, 'disk', null, NOW_MS + tenantId)
  const nowMs = NOW_MS + MINUTE_MS
  history.add(0, 'rate', null, nowMs)
  expect(history.of(0, nowMs)).toMatchObject({ completeSinceMs: null, causes: { length: 2 } })
  expect(history.of(1, nowMs)).toEqual({ completeSinceMs: NOW_MS + 1, causes: [] })
  expect(history.of(2, nowMs)).toMatchObject({ completeSinceMs: null, causes: { length: 1 } })
})

test('the refusals stay with a restored tenant, and end with a deleted one', () => {
  const history = new RefusalHistory<null>(0)
  for (const tenantId of [1, 2]) history.add(tenantId, 'disk', null, NOW_MS)
  history.move(1, 3)
  history.sweep(NOW_MS, (tenantId) => tenantId !== 2)
  expect([1, 2, 3].map((tenantId) => history.of(tenantId, NOW_MS).causes.length)).toEqual([0, 0, 1])
})
