// What a node remembers about the requests of the last hour.
import { LoadHistory } from '../../../../src/services/monitoring/request-history.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

const STEP_MS = 10_000

function history() {
  const clock = new VirtualClock()
  const load = new LoadHistory(clock)
  return { clock, load }
}

test('requests are counted in steps of ten seconds, with errors and latencies', () => {
  const { clock, load } = history()
  for (let at = 0; at < 98; at += 1) load.count('reads', 2, false)
  for (let at = 0; at < 2; at += 1) load.count('reads', 500, true)
  expect(load.steps()).toEqual([])
  clock.advance(STEP_MS)
  load.count('writes', 1, false)
  const time = new Date(clock.nowMs() - STEP_MS).toISOString()
  const [step, ...others] = load.steps()
  expect(others).toEqual([])
  expect(step).toMatchObject({ time, reads: { requests: 100, errors: 2 }, writes: null, other: null })
  expect(Math.abs((step?.reads?.p50Ms ?? 0) / 2 - 1)).toBeLessThan(0.15)
  expect(Math.abs((step?.reads?.p99Ms ?? 0) / 500 - 1)).toBeLessThan(0.15)
})

test('extreme latencies are counted as well', () => {
  const { clock, load } = history()
  for (const durationMs of [0, 0.001, 3_600_000]) load.count('other', durationMs, false)
  clock.advance(STEP_MS)
  expect(load.steps()[0]?.other).toMatchObject({ requests: 3 })
})

test('steps without requests are empty, and those from before the start are missing', () => {
  const { clock, load } = history()
  clock.advance(3 * STEP_MS)
  expect(load.steps().map(({ reads }) => reads)).toEqual([null, null, null])
})

test('after an hour, each step replaces the oldest one', () => {
  const { clock, load } = history()
  for (let step = 0; step < 1_000; step += 1) {
    load.count('reads', 1, false)
    if (step % 2 === 0) load.count('writes', 1, false)
    clock.advance(STEP_MS)
  }
  const steps = load.steps()
  expect(steps).toHaveLength(359)
  expect(steps.every(({ reads }) => reads?.requests === 1)).toBe(true)
  expect(steps.filter(({ writes }) => writes !== null)).toHaveLength(179)
  expect(steps.at(-1)?.time).toBe(new Date(clock.nowMs() - STEP_MS).toISOString())
})

test('nothing old appears again after an hour without requests', () => {
  const { clock, load } = history()
  load.count('reads', 1, false)
  clock.advance(360 * STEP_MS)
  expect(load.steps().every(({ reads }) => reads === null)).toBe(true)
})

test('it survives clock changes', () => {
  const { clock, load } = history()
  load.count('reads', 1, false)
  clock.stepWallClock(-1_800_000)
  load.count('reads', 1, false)
  clock.advance(STEP_MS)
  expect(load.steps().map(({ reads }) => reads?.requests)).toEqual([1])
})
