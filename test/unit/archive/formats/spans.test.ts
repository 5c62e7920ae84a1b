// The nodes of one history never contradict each other, whichever entries they have missed.
import { contradicts } from '../../../../src/archive/formats/spans.ts'
import { SpanTable } from '../../../../src/state/span-table.ts'
import { SeededRandom } from '../../../support/seeded-random.ts'

test('elections, crashes, snapshots and a release without spans cause no contradiction', () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new SeededRandom(seed)
    let [term, timeMs] = [1, 0]
    const log = Array.from({ length: 60 }, (_, index) => {
      if (random.int(8) === 0) term += 1
      else if (random.int(3) === 0) timeMs += 1
      return { index, term, timeMs }
    })
    const spans = [0, 10, 30].flatMap((faultChance) => {
      const table = new SpanTable()
      let saved = table.all
      table.onChange = () => void (saved = random.int(4) === 0 ? saved : table.all)
      for (let at = 0; at < log.length; at++) {
        const isRestart = at === 0 || random.int(100) < faultChance
        if (isRestart) at = Math.max(0, at + random.int(12) - 4)
        const point = log[at]
        if (point && isRestart) table.resume(point, saved)
        else if (point) table.note(at, point.term, point.timeMs, at * 1_000)
      }
      return table.all
    })
    expect(spans.filter((span) => contradicts(spans, span))).toEqual([])
  }
})

test.each([
  ['keeps its tag after a repair has changed the hash', { index: 1, timeMs: 20, isSame: true }],
  ['gets a new tag if it has another time', { index: 1, timeMs: 21, isSame: false }],
  ['gets a new tag if the state was discarded', { index: 0, timeMs: 20, isSame: false }],
])('a write that is applied again %s', (_, { index, isSame, timeMs }) => {
  const table = new SpanTable()
  table.resume({ index: 1, term: 1, timeMs: 10 })
  table.note(2, 2, 10, 1_000)
  table.note(3, 2, 20, 2_000)
  const stored = table.all
  table.resume({ index, term: 1, timeMs: 10 })
  table.note(2, 2, 10, 3_000)
  table.note(3, 2, timeMs, 4_000)
  expect(stored.some((span) => contradicts(table.all, span))).toBe(!isSame)
})
