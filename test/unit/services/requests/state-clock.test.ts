// TTLs when wall clocks differ or jump.
import { StateClock } from '../../../../src/services/requests/state-clock.ts'
import { ROOT_CALLER } from '../../../support/nodes/root-caller.ts'
import { serviceNode } from '../../../support/nodes/service-node.ts'
import type { ServiceNode } from '../../../support/nodes/service-node.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const HOUR_MS = 3_600_000
const KEY = Buffer.from('lock')
const VALUE = Buffer.from('v')

class SkewedClock extends VirtualClock {
  aheadMs = 0

  override nowMs(): number {
    return super.nowMs() + this.aheadMs
  }
}

/** Two nodes with the same state but different clocks. */
async function twoNodes(): Promise<{ ahead: ServiceNode; right: ServiceNode; pass: (ms: number) => void }> {
  const [fast, slow] = [new SkewedClock(), new SkewedClock()]
  fast.aheadMs = HOUR_MS
  const ahead = await serviceNode({ clock: fast })
  const right = await serviceNode({ clock: slow, state: ahead.state })
  const listeners = [ahead.services.changes, right.services.changes]
  ahead.state.setChangeListener({
    ...ahead.services.changes,
    onApplied: (changes) => listeners.forEach((listener) => listener.onApplied(changes)),
  })
  const pass = (ms: number): void => {
    fast.advance(ms)
    slow.advance(ms)
  }
  return { ahead, right, pass }
}

const isThere = ({ services }: ServiceNode): Promise<boolean> =>
  services.values.get(ROOT_CALLER, { key: KEY }, 'linearizable').then((record) => record !== undefined)

test('a TTL has the right length on all nodes, even if one clock is an hour ahead', async () => {
  const { ahead, right, pass } = await twoNodes()
  await ahead.services.values.set(ROOT_CALLER, { key: VALUE, value: VALUE })
  pass(5_000)
  await right.services.values.setnx(ROOT_CALLER, { key: KEY, value: VALUE, ttlMs: 1_000 })
  await expect(
    right.services.values.setnx(ROOT_CALLER, { key: KEY, value: VALUE, ttlMs: 1_000 }),
  ).rejects.toMatchObject({
    code: 'KEY_EXISTS',
  })
  pass(990)
  expect([await isThere(ahead), await isThere(right)]).toEqual([true, true])
  pass(20)
  expect([await isThere(ahead), await isThere(right)]).toEqual([false, false])
  await right.services.values.setnx(ROOT_CALLER, { key: KEY, value: VALUE, ttlMs: 1_000 })
})

test('setting a clock back by an hour neither extends nor shortens a TTL', async () => {
  const clock = new SkewedClock()
  clock.aheadMs = HOUR_MS
  const node = await serviceNode({ clock })
  await node.services.values.set(ROOT_CALLER, { key: KEY, value: VALUE, ttlMs: 10_000 })
  clock.advance(4_000)
  clock.aheadMs = 0
  clock.advance(5_900)
  expect(await isThere(node)).toBe(true)
  clock.advance(200)
  expect(await isThere(node)).toBe(false)
  await node.services.values.set(ROOT_CALLER, { key: KEY, value: VALUE, ttlMs: 10_000 })
  clock.advance(9_900)
  expect(await isThere(node)).toBe(true)
  clock.advance(200)
  expect(await isThere(node)).toBe(false)
})

test("the clock follows the state, and uses the wall clock only while the cluster's time is unknown", () => {
  const clock = new SkewedClock()
  const state = { timeMs: 0 }
  const cluster: { clusterTimeMs: number | null } = { clusterTimeMs: null }
  const stateClock = new StateClock(clock, state, cluster)
  const startMs = clock.nowMs()
  expect(stateClock.nowMs()).toBe(startMs)
  state.timeMs = startMs + 500
  expect(stateClock.nowMs()).toBe(startMs + 500)
  clock.advance(100)
  expect(stateClock.nowMs()).toBe(startMs + 600)
  clock.aheadMs = 10_000
  expect(stateClock.nowMs()).toBe(startMs + 10_100)
  cluster.clusterTimeMs = startMs + 700
  expect(stateClock.nowMs()).toBe(startMs + 700)
})

test("the clock does not outrun a cluster's time that has stood still or is slowed down", () => {
  const clock = new SkewedClock()
  const state = { timeMs: clock.nowMs() + 7_200_000 }
  const cluster: { clusterTimeMs: number | null } = { clusterTimeMs: null }
  const stateClock = new StateClock(clock, state, cluster)
  stateClock.follow()
  clock.advance(60_000)
  cluster.clusterTimeMs = state.timeMs
  expect(stateClock.nowMs()).toBe(cluster.clusterTimeMs)
  clock.advance(100_000_000)
  cluster.clusterTimeMs += 99_900_000
  expect(stateClock.nowMs()).toBe(cluster.clusterTimeMs)
})
