// When the timers that share a beat fire, and how often they wake the process.
import { withSharedBeat } from '../../../src/node/shared-beat.ts'
import { ProcessClock } from '../../sim/world/sim-clock.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const BEAT_MS = 25

function setUp() {
  const time = new VirtualClock()
  const own = new ProcessClock(time, 0, 1)
  const clock = withSharedBeat(own, BEAT_MS)
  const start = (intervalMs: number, options = { unref: true }) => {
    const timesMs: number[] = []
    return { timesMs, timer: clock.every(intervalMs, () => timesMs.push(time.monotonicMs()), options) }
  }
  return { clock, own, start, time }
}

test('timers fire at the nearest beat and keep their intervals, with one wake-up for each beat', () => {
  const { start, time } = setUp()
  const ticks = start(BEAT_MS)
  time.advance(12)
  const early = start(100)
  time.advance(1)
  const late = start(100)
  for (let count = 0; count < 12; count++) time.step()
  expect(ticks.timesMs).toEqual(Array.from({ length: 12 }, (_, at) => (at + 1) * BEAT_MS))
  expect(early.timesMs).toEqual([100, 200, 300])
  expect(late.timesMs).toEqual([125, 225])
})

test('a timer that keeps the process running, or does not fit the beat, has its own wake-ups', () => {
  const { start, time } = setUp()
  start(BEAT_MS)
  time.advance(3)
  const others = [start(100, { unref: false }), start(60)]
  time.advance(120)
  expect(others.map(({ timesMs }) => timesMs)).toEqual([[103], [63, 123]])
})

test('after a pause, each timer fires once', () => {
  const { own, start, time } = setUp()
  const timers = [start(BEAT_MS), start(100)]
  own.pause()
  time.advance(1_000)
  own.resume()
  time.advance(BEAT_MS - 1)
  expect(timers.map(({ timesMs }) => timesMs)).toEqual([[1_000], [1_000]])
})

test('a timer that is canceled during a beat does not fire, and the beat ends with the last timer', () => {
  const { clock, start, time } = setUp()
  const first = clock.every(50, () => [first, second.timer, first].forEach((one) => one.cancel()), { unref: true })
  const second = start(50)
  time.advance(50)
  expect([second.timesMs, time.step()]).toEqual([[], false])
  const next = start(50)
  time.advance(50)
  expect(next.timesMs).toEqual([100])
})
