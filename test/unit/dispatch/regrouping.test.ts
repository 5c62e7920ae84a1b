// Simulates kinds of clients on one connection, and counts how long their commands wait for others.
import { Regrouping } from '../../../src/dispatch/regrouping.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

const [COMMIT_MS, GROUP_COUNT] = [30, 1_000]
const spaced = (count: number, startMs: number, gapMs: number): number[] =>
  Array.from({ length: count }, (_, at) => startMs + 0.1 + at * gapMs)

/** `onReplies` returns when the client sends further commands. */
function simulate(arrivalsMs: number[], onReplies: (count: number, nowMs: number) => number[] = () => []) {
  const regrouping = new Regrouping()
  const countBy = (timeMs: number): number =>
    (arrivalsMs.findIndex((one) => one > timeMs) + 1 || arrivalsMs.length + 1) - 1
  let [endMs, waitedMs, commandCount] = [0, 0, 0]
  for (let at = 0; at < GROUP_COUNT; at += 1) {
    const readyMs = Math.max(endMs, arrivalsMs[0]!)
    const wanted = regrouping.next(countBy(readyMs))
    const startMs = Math.max(readyMs, wanted ? Math.min(wanted.untilMs, arrivalsMs[wanted.count - 1] ?? Infinity) : 0)
    const count = countBy(startMs)
    if (wanted) regrouping.onWaited(count >= wanted.count)
    endMs = startMs + COMMIT_MS
    regrouping.onAnswered({ count, startMs, endMs, activeMs: arrivalsMs[countBy(endMs) - 1]! })
    arrivalsMs.splice(0, count)
    arrivalsMs.push(...onReplies(count, endMs))
    waitedMs += startMs - readyMs
    commandCount += count
  }
  return { perCommit: commandCount / GROUP_COUNT, waitedShare: waitedMs / endMs }
}

test('commands that a client keeps in flight share a commit', () => {
  expect(simulate(spaced(50, 0, 0.1), (count, nowMs) => spaced(count, nowMs, 0.1)).perCommit).toBeGreaterThan(49)
})

test.each([1, 20])('a client that alternates between one command and a pipeline of %i never waits', (size) => {
  expect(simulate([0], (count, nowMs) => spaced(count === 1 ? size : 1, nowMs, 0)).waitedShare).toBe(0)
})

test.each([30, 150, 600, 3_000])('%i independent arrivals a second hardly wait', (perSecond) => {
  const random = new SeededRandom(perSecond)
  const arrivalsMs = Array.from({ length: 100 * perSecond }, () => random.int(10_000_000) / 100).sort((a, b) => a - b)
  expect(simulate(arrivalsMs).waitedShare).toBeLessThan(0.005)
})

test('a single command does not wait after a pipeline that has arrived in two parts', () => {
  const onReplies = (count: number, nowMs: number): number[] =>
    count === 1 ? [...spaced(300, nowMs, 0), ...spaced(200, nowMs + 1, 0)] : spaced(count === 200 ? 1 : 0, nowMs, 0)
  expect(simulate([0], onReplies).waitedShare).toBe(0)
})
