import { parseThrottle } from '../../../../src/http/middleware/throttle-parsing.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

/** The pacer also waits for the event loop. */
const settle = (): Promise<void> => new Promise((resolve) => setImmediate(() => setImmediate(resolve)))

test('after each task, the next one is delayed by as long as that task took', async () => {
  const clock = new VirtualClock()
  const paced = parseThrottle(clock)
  const began: number[] = []
  const works = [10, 30, 5].map((durationMs) =>
    paced(async () => {
      began.push(clock.monotonicMs())
      clock.advance(durationMs)
    }),
  )
  await settle()
  while (clock.step()) await settle()
  await Promise.all(works)
  expect(began.map((one) => one - (began[0] ?? 0))).toEqual([0, 20, 80])
})

test('work that begins later does not wait', async () => {
  const clock = new VirtualClock()
  const paced = parseThrottle(clock)
  await paced(async () => clock.advance(10))
  clock.advance(10)
  let isDone = false
  await paced(async () => {
    isDone = true
  })
  expect(isDone).toBe(true)
})

test('a tenant does not wait for all bodies of another one', async () => {
  const paced = parseThrottle(new VirtualClock())
  const order: number[] = []
  await Promise.all([1, 1, 1, 2].map((tenantId) => paced(async () => void order.push(tenantId), tenantId)))
  expect(order).toEqual([1, 2, 1, 1])
})
