// The nodes of one history never contradict each other, whichever entries they have missed.
import { contradicts } from '../../../src/archive/formats/spans.ts'
import { SpanTable } from '../../../src/state/span-table.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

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
