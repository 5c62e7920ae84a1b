// The operation rates of the whole cluster, as computed by one node.
import { Waits } from '../../../../src/peers/waits.ts'
import type { PeerChannel } from '../../../../src/peers/replicator.ts'
import { OPERATIONS_WAIT_MS, OperationsService } from '../../../../src/services/monitoring/operation-rates.ts'
import { ledBy } from '../../../support/nodes/leadership.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const REPORT = { type: 'operations', rates: [5, 0, 0, 0, 0, 1], entities: [{ tenantId: 7, perSecond: 20 }] }

/** A node that asks `a` and `b`. Those in `answering` respond immediately. */
function askingNode() {
  const clock = new VirtualClock()
  const answering = new Set(['a', 'b'])
  const asked: string[] = []
  const channel: PeerChannel = {
    leadership: ledBy('none'),
    waits: new Waits(clock, setImmediate),
    voters: { count: 0, isSelfVoter: false, addresses: [] },
    memberCount: 3,
    commandVersion: 1,
    startNumber: 1,
    otherAddresses: () => ['a', 'b'],
    appliedMembers: undefined,
    ask: (to, _request, timeoutMs) => {
      asked.push(to)
      const response = answering.has(to) ? REPORT : null
      return new Promise((resolve) => {
        clock.after(response === null ? timeoutMs : 1, () => resolve(response as never))
      })
    },
    respond: () => {},
    setCopying: () => {},
    schedule: (callback) => callback(),
  }
  const operations = new OperationsService({ clock, channel })
  /** The rate of value operations, and how long it took to compute it. */
  const values = async (): Promise<{ rate: number; tookMs: number }> => {
    const beganMs = clock.monotonicMs()
    let isDone = false
    const rates = operations.rates().finally(() => {
      isDone = true
    })
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve))
      if (isDone) return { rate: (await rates).values, tookMs: clock.monotonicMs() - beganMs }
      clock.advance(1)
    }
  }
  return { answering, asked, clock, operations, values }
}

test('the result is available as soon as all members have responded', async () => {
  const { values } = askingNode()
  expect(await values()).toEqual({ rate: 10, tookMs: 1 })
})

test('an unavailable member is only waited for once, and then again after it has come back', async () => {
  const { answering, asked, clock, values } = askingNode()
  answering.delete('b')
  expect(await values()).toEqual({ rate: 5, tookMs: OPERATIONS_WAIT_MS })
  expect(await values()).toEqual({ rate: 5, tookMs: 1 })
  answering.delete('a')
  expect((await values()).tookMs).toBe(OPERATIONS_WAIT_MS)
  expect(await values()).toEqual({ rate: 0, tookMs: 0 })
  answering.add('a').add('b')
  await values()
  clock.advance(1)
  await new Promise((resolve) => setImmediate(resolve))
  expect(await values()).toEqual({ rate: 10, tookMs: 1 })
  // Unavailable members are still asked, so that they are noticed when they come back.
  expect(asked.filter((to) => to === 'b')).toHaveLength(6)
})

test('the requests of a tenant are added up over all nodes', async () => {
  const { clock, operations } = askingNode()
  operations.traffic.count(7)
  const load = operations.load()
  clock.advance(1)
  expect((await load).entities.get(7)).toBeCloseTo(40.2, 2)
})
