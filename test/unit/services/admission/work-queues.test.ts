// The queues of tenants, in front of a model of a cluster with a fixed capacity and distance.
import { delay } from '../../../../src/base/clock.ts'
import { WAITING_MS_MAX } from '../../../../src/contract/limits.ts'
import type { PeerChannel } from '../../../../src/peers/replicator.ts'
import { CommitTime } from '../../../../src/services/admission/commit-time.ts'
import { Deadlines } from '../../../../src/services/admission/deadlines.ts'
import type { Client } from '../../../../src/services/admission/deadlines.ts'
import { STALL_MS, WorkQueues } from '../../../../src/services/admission/work-queues.ts'
import { WorkShares } from '../../../../src/services/admission/work-shares.ts'
import { SimClock } from '../../../sim/world/sim-clock.ts'
import { ledBy } from '../../../support/nodes/leadership.ts'

const UNITS_PER_MS = 8
const connected = (canBeRefused = true) => ({ canBeRefused, isGone: false })

function start(roundTripMs = 1) {
  const clock = new SimClock()
  const schedule = (callback: () => void): void => void clock.after(0.1, callback)
  const channel = {
    leadership: ledBy('self'),
    schedule,
    respond: () => {},
    otherAddresses: () => [],
    voters: { addresses: [] },
  } as unknown as PeerChannel
  const [commitTime, shares] = [new CommitTime(clock), new WorkShares(clock, channel)]
  commitTime.noteRoundTrips([roundTripMs])
  const deadlines = new Deadlines(
    clock,
    () => 0,
    () => 0,
  )
  const queues = new WorkQueues({ clock, channel, commitTime, shares, windowUnitsMax: 8_192, deadlines })
  let freeMs = 0
  async function write(tenantId: number, units: number, client?: Client): Promise<void> {
    const ticket = await queues.enter(tenantId, 'valueWrite', units, client)
    freeMs = Math.max(freeMs, clock.monotonicMs()) + units / UNITS_PER_MS
    await delay(clock, freeMs - clock.monotonicMs() + roundTripMs)
    ticket.end()
  }
  function keepWriting(tenantId: number, units: number, connectionCount: number) {
    const done = { units: 0, lastMs: 0 }
    const loop = async (): Promise<void> => {
      for (; ; done.units += units) {
        const startMs = clock.monotonicMs()
        await write(tenantId, units)
        done.lastMs = clock.monotonicMs() - startMs
      }
    }
    for (let count = 0; count < connectionCount; count += 1) void loop()
    return done
  }
  const stall = (durationMs: number): void => void (freeMs = clock.monotonicMs() + durationMs)
  return { clock, deadlines, keepWriting, queues, shares, stall, write }
}

test.each([1, 30, 150])(
  'at a distance of %d ms, a busy tenant gets the capacity, and a quiet one hardly waits',
  async (roundTripMs) => {
    const { clock, keepWriting } = start(roundTripMs)
    const [busy, quiet] = [keepWriting(1, 16, 1_000), keepWriting(2, 1, 1)]
    await clock.run(1_000)
    busy.units = 0
    await clock.run(1_000)
    expect(busy.units).toBeGreaterThan(0.95 * 1_000 * UNITS_PER_MS)
    expect(quiet.lastMs).toBeLessThan(2 * roundTripMs + 10)
  },
)

test('work that is much larger than its window leaves gaps, but only beside another tenant', async () => {
  const { clock, keepWriting } = start()
  const busy = keepWriting(1, 200, 4)
  await clock.run(1_000)
  expect(busy.units).toBeGreaterThan(0.95 * 1_000 * UNITS_PER_MS)
  const quiet = keepWriting(2, 1, 1)
  await clock.run(1_000)
  busy.units = quiet.units = 0
  await clock.run(1_000)
  expect(busy.units).toBeGreaterThan(0.6 * 1_000 * UNITS_PER_MS)
  expect(quiet.units).toBeGreaterThan(200)
})

test('one request a second from another tenant costs no throughput', async () => {
  const { clock, keepWriting, write } = start()
  const busy = keepWriting(1, 200, 4)
  clock.every(1_000, () => void write(2, 1))
  await clock.run(10_000)
  expect(busy.units).toBeGreaterThan(0.95 * 10_000 * UNITS_PER_MS)
})

test('only work whose client can be refused gives up, and the rest keeps its order', async () => {
  const { clock, shares, write } = start()
  const [order, codes] = [[] as number[], new Set<string>()]
  for (let at = 0; at < 100; at += 1) {
    void write(1, 800).then(() => order.push(at))
    write(1, 800, connected()).catch(({ code }: { code: string }) => codes.add(code))
  }
  await clock.run(WAITING_MS_MAX)
  expect([...codes]).toEqual([])
  await clock.run(3 * WAITING_MS_MAX)
  expect([[...codes], order]).toEqual([['OVERLOADED'], Array.from({ length: 100 }, (_, at) => at)])
  expect(shares.own()).toMatchObject([{ waitingCount: 0, busyQueueCount: 0 }])
})

test('work that never ends delays only its own queue, and only for a moment', async () => {
  const { clock, queues } = start()
  void queues.enter(1, 'cacheWrite', 10_000)
  let hasBegun = false
  void Promise.resolve(queues.enter(1, 'cacheWrite', 10)).then(() => (hasBegun = true))
  for (const other of [
    queues.enter(1, 'valueWrite', 10),
    queues.enter(1, 'cacheWrite', 1),
    queues.enter(2, 'cacheWrite', 10),
  ])
    expect(other).not.toBeInstanceOf(Promise)
  expect([await clock.run(STALL_MS, () => hasBegun), await clock.run(STALL_MS, () => hasBegun)]).toEqual([false, true])
})

describe.each([
  ['can be refused', true],
  ['cannot be refused', false],
])('with clients that %s', (_name, canBeRefused) => {
  /** Each request takes 2 ms. Its client gives up after `timeoutMs`, and tries twice more. */
  function impatient(timeoutMs: number) {
    const all = start()
    const { clock, write } = all
    const counts = { sent: 0, served: 0 }
    const send = (leftCount = 2): void => {
      const client = connected(canBeRefused)
      const timer = clock.after(timeoutMs, () => {
        client.isGone = true
        if (leftCount > 0) send(leftCount - 1)
      })
      const served = (): void => {
        timer.cancel()
        counts.served += Number(!client.isGone)
      }
      write(1, 2 * UNITS_PER_MS, client).then(served, () => {})
    }
    async function offer(shareOfCapacity: number, durationMs: number): Promise<number> {
      counts.sent = counts.served = 0
      const sending = clock.every(2 / shareOfCapacity, () => ((counts.sent += 1), send()))
      await clock.run(durationMs)
      sending.cancel()
      return counts.served / counts.sent
    }
    return { ...all, offer }
  }

  test('an overload leaves useful work, and ends with its cause', async () => {
    const { clock, deadlines, offer } = impatient(1_000)
    expect(2 * (await offer(2, 8_000))).toBeGreaterThan(0.65)
    expect(deadlines.nodeLoad.isCrowded(clock.monotonicMs())).toBe(true)
    await offer(1 / 2, 4_000)
    expect(await offer(1 / 2, 1_000)).toBeGreaterThan(0.99)
    expect(deadlines.nodeLoad.isCrowded(clock.monotonicMs())).toBe(false)
  })

  test('a patient client is served during an overload', async () => {
    const { clock, offer, write } = impatient(1_000)
    await offer(2, 3_000)
    const startMs = clock.monotonicMs()
    const waitsMs: number[] = []
    for (let count = 0; count < 50; count += 1)
      void write(1, 2 * UNITS_PER_MS, connected(canBeRefused)).then(() => waitsMs.push(clock.monotonicMs() - startMs))
    await offer(2, 3_000)
    expect(waitsMs).toHaveLength(50)
    expect(Math.max(...waitsMs)).toBeLessThan(2_000)
  })
})

test('work whose client is gone still runs if no connected client waits behind it', async () => {
  const { clock, write } = start()
  let doneCount = 0
  for (let at = 0; at < 100; at += 1)
    void write(1, 800, { canBeRefused: false, isGone: true }).then(() => (doneCount += 1))
  await clock.run(3 * WAITING_MS_MAX)
  expect(doneCount).toBe(100)
})

test.each([0, 400])(
  'a stall drops no client that has only closed its side, beside %d that keep writing',
  async (count) => {
    const { clock, keepWriting, stall, write } = start()
    let [doneCount, droppedCount] = [0, 0]
    keepWriting(2, 1, 1)
    const keepWaiting = (): void => void write(1, 4, connected()).then(keepWaiting)
    for (let at = 0; at < count; at += 1) keepWaiting()
    const sending = clock.every(10, () => {
      const client = { canBeRefused: true, isGone: true, patienceMs: 100 }
      write(1, 1, client).then(
        () => (doneCount += 1),
        () => (droppedCount += 1),
      )
    })
    clock.after(500, () => stall(3_000))
    clock.after(2_005, () => sending.cancel())
    await clock.run(5_000)
    expect([doneCount, droppedCount]).toEqual([200, 0])
  },
)

test('a few clients that time out in a stall do not get those dropped that have only closed their side', async () => {
  const { clock, stall, write } = start()
  stall(1_300)
  void write(1, 800, connected())
  await clock.run(1)
  const send = (count: number, client: Client) => Array.from({ length: count }, () => write(1, 800, client))
  const timedOut = Promise.allSettled(send(3, { canBeRefused: true, isGone: true, patienceMs: 1_000 }))
  const halfClosed = Promise.allSettled(send(12, { canBeRefused: true, isGone: true, patienceMs: 300 }))
  void write(1, 800, connected())
  await clock.run(WAITING_MS_MAX)
  const droppedCountOf = async (all: typeof timedOut) =>
    (await all).filter(({ status }) => status === 'rejected').length
  expect([await droppedCountOf(timedOut), await droppedCountOf(halfClosed)]).toEqual([3, 0])
})

test('clients that have only closed their side do not make a node thrash', async () => {
  const { clock, deadlines, write } = start()
  for (let at = 0; at < 100; at += 1) void write(1, 80, { canBeRefused: true, isGone: true, patienceMs: 0 })
  await clock.run(1_000)
  expect(deadlines.nodeLoad.thrashingAt(clock.monotonicMs())).toBe(0)
})

test('the large writes of many tenants share one window, and take turns', async () => {
  const { clock, keepWriting } = start()
  const busy = Array.from({ length: 100 }, (_, at) => keepWriting(at + 2, 256, 2))
  const [quiet, larger] = [keepWriting(1, 1, 1), keepWriting(200, 25, 1)]
  await clock.run(20_000)
  expect(quiet.lastMs).toBeLessThan((1.1 * 2 * 256) / UNITS_PER_MS)
  expect(larger.lastMs).toBeLessThan((4 * 256) / UNITS_PER_MS)
  for (const { units } of busy) expect(units).toBeGreaterThanOrEqual(5 * 256)
})

test('the stalled writes of one tenant do not fill that window', async () => {
  const { clock, queues } = start()
  for (let count = 0; count < 20; count += 1) void queues.enter(1, 'largeJob', 4_096)
  await clock.run(4 * STALL_MS)
  expect(queues.enter(2, 'largeJob', 100)).not.toBeInstanceOf(Promise)
})

test('the jobs of an API key do not wait for those of another', () => {
  const { queues } = start()
  const of = (presentedKeyUuid: string) => ({ ...connected(false), caller: { presentedKeyUuid } })
  const places = Array.from({ length: 1_000 }, () => queues.enter(1, 'valueJob', 1, of('workers')))
  expect(places.at(-1)).toBeInstanceOf(Promise)
  expect(queues.enter(1, 'valueJob', 1, of('web'))).not.toBeInstanceOf(Promise)
})

test('a wait that a large command has partly excused ends on time', async () => {
  const clock = new SimClock()
  const startMs = clock.monotonicMs()
  const isOver = new Deadlines(clock, () => startMs + 500).startFor(1)
  await clock.run(WAITING_MS_MAX + 499)
  expect(isOver()).toBe(false)
  await clock.run(2)
  expect(isOver()).toBe(true)
})
