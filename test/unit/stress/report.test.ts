// What people see of a run: the live screen fits on a terminal, and the summary explains a violation.
import { systemClock } from '../../../src/base/clock.ts'
import { violation } from '../../../src/stress/guarantees.ts'
import { MEASURED_KINDS } from '../../../src/stress/measurements.ts'
import { jsonOf, screenOf, summaryOf, Screen, shownLine } from '../../../src/stress/report.ts'
import { StressRun } from '../../../src/stress/run.ts'
import type { RunOptions } from '../../../src/stress/run.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

function newRun(target: RunOptions['target'] = null): StressRun {
  const options = {
    target,
    clusterSize: 3,
    entityCount: 1_000,
    keyCount: 20,
    durationMs: 3_600_000,
    ratePerSecond: 100_000,
    mix: new Map(),
    valueSizeBytes: 256,
    distribution: 'skewed',
    isChaotic: true,
  } as const
  return new StressRun(options, { clock: systemClock, random: new SeededRandom(1), insid: [''] })
}

test('the live screen fits into 80 columns and 24 rows', () => {
  const run = newRun()
  for (const kind of [...MEASURED_KINDS, 'deliver'] as const) run.measurements.record(kind, 123_456)
  run.measurements.failed('OUTCOME_UNKNOWN')
  for (let count = 0; count < 123_456; count++) run.scorecard.checked('writes')
  for (let second = 0; second < 100; second++) run.measurements.tick()
  const lines = screenOf(run).map((line) => shownLine(line, false))
  expect(lines.length).toBeLessThan(24)
  expect(Math.max(...lines.map((line) => line.length))).toBeLessThan(80)
  expect(lines).toContainEqual(expect.stringMatching(/^✔ No acknowledged write is lost {3}123k [·✔]/))
})

test('the summary shows the operations that prove a violation', () => {
  const run = newRun()
  const write = { id: 7, name: 'set tenant-1/key-2', startedMs: 0, endedMs: 5, node: 'node1', outcome: 'revision 9' }
  const read = { id: 8, name: 'get tenant-1/key-2', startedMs: 10, endedMs: null, node: null, outcome: 'no response' }
  run.scorecard.checked('reads', violation('reads', 'It is stale', read, write))
  const text = summaryOf(run)
    .map((line) => shownLine(line, false))
    .join('\n')
  expect(text).toContain(`✘ Reads are linearizable: It is stale
    00:00:00.000 +5 ms     node1  #7 set tenant-1/key-2: revision 9
    00:00:00.010           no node  #8 get tenant-1/key-2: no response`)
  expect(text).toContain('The cluster broke its promises.')
  expect(jsonOf(run)).toMatchObject({ kept: false, violations: [{ promise: 'reads', message: 'It is stale' }] })
})

test('the summary says if the Redis protocol was not tested', () => {
  const endpoint = { publicUrl: 'http://a', privateUrl: 'http://b' }
  const target = { endpoints: [endpoint], rootKey: '', skipVerify: false }
  const note = 'The Redis protocol was not tested. To include it, add --redis.'
  expect(summaryOf(newRun(target))).toContain(note)
  expect(summaryOf(newRun())).not.toContain(note)
  expect(summaryOf(newRun({ ...target, endpoints: [{ ...endpoint, redisUrl: 'redis://a' }] }))).not.toContain(note)
})

test('a drawing replaces the previous one, and cuts off what does not fit', () => {
  const written: string[] = []
  const screen = new Screen({ rows: 3, write: (text) => written.push(text) }, false)
  screen.draw(['one', '', 'three'])
  screen.draw(['four'])
  // The terminal does not wrap lines between ?7l and ?7h.
  expect(written).toEqual([
    '\u001B[?7lone\u001B[K\n\u001B[K\n\u001B[J\u001B[?7h',
    '\r\u001B[2A\u001B[?7lfour\u001B[K\n\u001B[J\u001B[?7h',
  ])
})
