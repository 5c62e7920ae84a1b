// Tenants share the threads of a pool, in virtual time.
import { delay } from '../../../src/base/clock.ts'
import { THREADS_MAX, ThreadTurns } from '../../../src/executor/thread-turns.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

interface Tenant {
  readonly batchMs: (count: number) => number
  readonly pauseMs?: number
}

const QUIET: Tenant = { batchMs: () => 1, pauseMs: 97 }
const busy = (count: number, batchMs: Tenant['batchMs']): Tenant[] => Array.from({ length: count }, () => ({ batchMs }))

/** Resolves with each tenant's longest wait in the second half of the run. */
async function longestWaitsMs(tenants: readonly Tenant[], durationMs = 60_000): Promise<number[]> {
  const clock = new VirtualClock()
  const turns = new ThreadTurns(clock)
  const endMs = clock.monotonicMs() + durationMs
  let [runningCount, peakCount] = [0, 0]
  const waits = tenants.map(async ({ batchMs, pauseMs }, tenantId) => {
    const waitsMs: number[] = []
    for (let count = 0; clock.monotonicMs() < endMs; count += 1) {
      const sentMs = clock.monotonicMs()
      await turns.run(tenantId, async (charge) => {
        if (clock.monotonicMs() > endMs - durationMs / 2) waitsMs.push(clock.monotonicMs() - sentMs)
        peakCount = Math.max(peakCount, ++runningCount)
        await delay(clock, batchMs(count))
        runningCount -= 1
        charge(batchMs(count))
      })
      if (pauseMs !== undefined) await delay(clock, pauseMs)
    }
    return Math.max(...waitsMs)
  })
  do await new Promise((resolve) => setImmediate(resolve))
  while (clock.step())
  expect(peakCount).toBe(THREADS_MAX)
  return Promise.all(waits)
}

test.each([3, 6, 40])('a quiet tenant does not wait for %d slow ones, which take turns', async (count) => {
  const [quietMs, ...slowMs] = await longestWaitsMs([QUIET, ...busy(count, () => 700)])
  expect(quietMs).toBe(0)
  expect(Math.max(...slowMs)).toBeLessThanOrEqual(count * 700)
})

test('quick batches between slow ones do not give a tenant the last thread', async () => {
  const [quietMs] = await longestWaitsMs([QUIET, ...busy(6, (count) => (count % 10 === 0 ? 700 : 1))])
  expect(quietMs).toBe(0)
})

test('a tenant that was slow gets the last thread again', async () => {
  const recovered = { ...QUIET, batchMs: (count: number) => (count === 0 ? 1_000 : 1) }
  const [recoveredMs] = await longestWaitsMs([recovered, ...busy(6, () => 700)])
  expect(recoveredMs).toBe(0)
})

test('among many tenants with quick batches, a quiet one goes first and a slow one does not starve', async () => {
  const [quietMs, ...othersMs] = await longestWaitsMs([QUIET, ...busy(1, () => 2_000), ...busy(30, () => 40)], 20_000)
  expect(quietMs).toBeLessThanOrEqual(40)
  expect(Math.max(...othersMs)).toBeLessThanOrEqual(32 * 40)
})

test('a batch that fails gives up its thread', async () => {
  const turns = new ThreadTurns(new VirtualClock())
  for (let count = 0; count <= THREADS_MAX; count += 1)
    await expect(turns.run(1, (charge) => (charge(5_000), Promise.reject(new Error('late'))))).rejects.toThrow('late')
})
