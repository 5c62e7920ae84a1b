import { silentLog } from '../../../../src/base/log.ts'
import type { PeerMessageOf } from '../../../../src/replication/peer-messages.ts'
import { ClusterTime } from '../../../../src/replication/reports/cluster-time.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const HOUR_MS = 3_600_000

class SkewedClock extends VirtualClock {
  skewMs = 0

  override nowMs(): number {
    return super.nowMs() + this.skewMs
  }
}

const clocks: SkewedClock[] = []
/** All messages between the members arrive immediately. Member 0 is the leader. */
function members(skewsMs: readonly number[], stateTimeMs = 0): ClusterTime[] {
  clocks.splice(0)
  const all = skewsMs.map((skewMs, self) => {
    const clock = new SkewedClock()
    clock.skewMs = skewMs
    clocks.push(clock)
    const tell = (to: number, message: PeerMessageOf<'ClockReport'>): void => all[to]?.onReport(String(self), message)
    return new ClusterTime({
      clock,
      logger: silentLog,
      self: String(self),
      voters: () => skewsMs.map((_, at) => ({ id: String(at), active: true })),
      state: { timeMs: stateTimeMs },
      leader: () => '0',
      send: (to, message) => tell(Number(to), message),
      broadcast: (message) => skewsMs.forEach((_, to) => to !== self && tell(to, message)),
    })
  })
  return all
}

function pass(all: readonly ClusterTime[], ms: number): void {
  for (const clock of clocks) clock.advance(ms)
  all.forEach((member, at) => member.tick(clocks[at]?.monotonicMs() ?? 0))
}

const trueMs = (): number => (clocks[0]?.nowMs() ?? 0) - (clocks[0]?.skewMs ?? 0)

test.each([
  ["the leader's clock", [HOUR_MS, 0, 0]],
  ["a follower's clock", [0, 0, HOUR_MS]],
  ['five clocks that differ', [HOUR_MS, 2 * HOUR_MS, 0, -HOUR_MS, -HOUR_MS]],
])("the cluster's time is that of most clocks, regardless of %s", (_whose, skewsMs) => {
  const all = members(skewsMs)
  pass(all, 100)
  pass(all, 100)
  expect(all[0]?.stampMs()).toBe(trueMs())
  expect(all.map((member) => member.nowMs)).toEqual(skewsMs.map(() => trueMs()))
})

test('a leader does not know the time until a majority has reported its clocks', () => {
  const [leader] = members([0, 0, 0])
  expect(leader?.stampMs()).toBeNull()
  // It asks for the time and gets an immediate response.
  leader?.tick(clocks[0]?.monotonicMs() ?? 0)
  expect(leader?.stampMs()).toBe(trueMs())
})

test('the time never goes back, and continues with the monotonic clock if all clocks are set back', () => {
  const all = members([0, 0, 0])
  pass(all, 100)
  const before = all[0]?.stampMs() ?? 0
  for (const clock of clocks) clock.skewMs = -HOUR_MS
  pass(all, 10_000)
  expect(all[0]?.stampMs()).toBe(before + 10_000)
  // What the wall clocks show is known as well.
  pass(all, 10_000)
  expect(all.map((member) => member.wallMs)).toEqual(all.map(() => trueMs() - HOUR_MS))
})

test('a clock that is sped up until it is correct does not leave the time ahead', () => {
  const all = members([0, 0, -1_000])
  const timesMs: (number | null)[] = []
  for (let second = 0; second < 3_000; second++) {
    if (second < 1_000) clocks[2]?.advance(1)
    pass(all, 1_000)
    timesMs.push(all[0]?.nowMs ?? null)
  }
  expect(timesMs).toEqual(timesMs.toSorted((one, other) => Number(one) - Number(other)))
  expect(clocks.map((clock) => clock.nowMs())).toEqual([trueMs(), trueMs(), trueMs()])
  for (const { nowMs } of all) expect(Math.abs((nowMs ?? 0) - trueMs())).toBeLessThan(10)
})

test('if the state is ahead of all clocks, the time continues from there', () => {
  const aheadMs = new SkewedClock().nowMs() + HOUR_MS
  const all = members([0, 0, 0], aheadMs)
  pass(all, 100)
  pass(all, 100)
  pass(all, 1_000)
  // It runs slightly slower until the clocks have caught up.
  expect(all[0]?.stampMs()).toBe(aheadMs + 999)
})

test('a node knows how far its own clock is off', () => {
  const all = members([0, 0, HOUR_MS])
  pass(all, 100)
  pass(all, 5_000)
  expect(all.map((member) => member.skewMs)).toEqual([null, null, HOUR_MS])
  expect(all.map((member) => member.wallMs)).toEqual([trueMs(), trueMs(), trueMs()])
})

test('all nodes know at once how far the time is ahead of corrected clocks, even one whose clock is still wrong', () => {
  const all = members([HOUR_MS, HOUR_MS, HOUR_MS])
  for (let count = 0; count < 3; count++) pass(all, 100)
  for (const clock of clocks.slice(1)) clock.skewMs = 0
  pass(all, 100)
  expect(all.map((member) => member.clockAheadMs)).toEqual([HOUR_MS, HOUR_MS, HOUR_MS])
})

test.each([[[-HOUR_MS, 0, 0]], [[0, HOUR_MS, -HOUR_MS]], [[0, 0, 0]]])(
  'the skews %j and late reports are no excess',
  (skewsMs) => {
    const all = members(skewsMs)
    for (let count = 0; count < 3; count++) pass(all, 5_000)
    expect(all.map((member) => member.clockAheadMs)).toEqual([0, 0, 0])
    const timeMs = trueMs() - 60_000
    for (const from of ['1', '2'])
      all[0]?.onReport(from, { type: 'ClockReport', isQuestion: false, timeMs, wallMs: timeMs })
    expect(all[0]?.clockAheadMs).toBe(0)
  },
)

test('a process that is paused in the middle of a tick does not move the time ahead', () => {
  const all = members([0])
  pass(all, 100)
  const tickMs = clocks[0]?.monotonicMs() ?? 0
  clocks[0]?.advance(60_000)
  all[0]?.tick(tickMs)
  expect([all[0]?.nowMs, all[0]?.clockAheadMs]).toEqual([trueMs(), 0])
})

test('late questions from nodes that have restarted are no excess', () => {
  const all = members([0, 0, 0])
  pass(all, 100)
  pass(all, 100)
  for (const from of ['1', '2'])
    all[0]?.onReport(from, { type: 'ClockReport', isQuestion: true, timeMs: 0, wallMs: trueMs() - 60_000 })
  expect(all[0]?.clockAheadMs).toBe(0)
})

test('the excess ends at once when clocks that were behind are corrected', () => {
  const all = members([0, 0, 0])
  for (const skewMs of [0, 0, -HOUR_MS, 0]) {
    for (const clock of clocks) clock.skewMs = skewMs
    pass(all, 100)
    expect(all.map((member) => member.clockAheadMs + skewMs)).toEqual([0, 0, 0])
  }
})
