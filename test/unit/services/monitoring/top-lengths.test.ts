// The ranking of collections by length, compared with a map that forgets nothing.
import * as fc from 'fast-check'
import { LengthRanking, NONE, growthOf, keepsGrowing } from '../../../../src/services/monitoring/top-lengths.ts'

const START_MS = 1_000_000_000
const list = (members: number) => ({ type: 'list', members, expiresAtMs: 0 }) as const
const growthsAt = (ranking: LengthRanking, seconds: number) => {
  const nowMs = START_MS + seconds * 1_000
  return Object.fromEntries(ranking.at(nowMs).map((one) => [one.name, growthOf(one, nowMs)]))
}

test('every length is right, and nothing that is missing is longer than it says, also in the middle of a scan', () => {
  // Long names make it forget after a few dozen.
  const names = Array.from({ length: 80 }, (_, at) => String(at).padEnd(20_000))
  const step = fc.tuple(fc.nat(names.length - 1), fc.option(fc.nat(50)), fc.nat(8))
  fc.assert(
    fc.property(fc.array(step, { minLength: 200, maxLength: 300 }), (steps) => {
      const [ranking, model] = [new LengthRanking(START_MS), new Map<string, number>()]
      let unscanned: string[] = []
      for (const [at, members, scanCount] of steps) {
        const name = names[at] ?? ''
        ranking.onWrite(name, members === null ? null : list(members), !model.has(name), START_MS)
        if (members === null) model.delete(name)
        else model.set(name, members)
        if (unscanned.length === 0) {
          ranking.beginScan()
          unscanned = [...names]
        }
        for (const one of unscanned.splice(0, scanCount))
          if (model.has(one)) ranking.onScanned(one, list(model.get(one) ?? 0), START_MS)
        if (unscanned.length === 0) ranking.endScan()
        const known = new Map(ranking.at(START_MS).map((one) => [one.name, one.members]))
        const isRight = (one: string): boolean =>
          known.has(one) ? known.get(one) === model.get(one) : (model.get(one) ?? NONE) <= ranking.missingMax
        if (![...known.keys()].every((one) => ranking.mayHave(Buffer.from(one, 'latin1')))) return false
        if (!names.every(isRight) || ranking.sizeBytes > 512 * 1024) return false
      }
      return ranking.missingMax < Infinity
    }),
    { numRuns: 10 },
  )
})

test('growth is the change in the last minute', () => {
  const ranking = new LengthRanking(START_MS)
  ranking.onScanned('still', list(500), START_MS)
  ranking.onScanned('draining', list(1_000), START_MS)
  for (let second = 0; second < 180; second += 1) {
    const timeMs = START_MS + second * 1_000
    ranking.onWrite('filling', list(2 * (second + 1)), second === 0, timeMs)
    ranking.onWrite('draining', list(999 - second), false, timeMs)
  }
  expect(growthsAt(ranking, 180)).toEqual({ still: 0, filling: 120, draining: -60 })
  expect(growthsAt(ranking, 210)).toEqual({ still: 0, filling: 60, draining: -30 })
  expect(growthsAt(ranking, 240)).toEqual({ still: 0, filling: 0, draining: 0 })
})

test('after a start, the growth of a new key is known at once, and that of others after five seconds', () => {
  const ranking = new LengthRanking(START_MS)
  ranking.onScanned('still', list(500), START_MS)
  ranking.onWrite('new', list(7), true, START_MS)
  ranking.onWrite('old', list(100), false, START_MS)
  expect(growthsAt(ranking, 1)).toEqual({ still: null, new: 7, old: null })
  ranking.onWrite('old', list(110), false, START_MS + 9_000)
  expect(growthsAt(ranking, 10)).toEqual({ still: 0, new: 7, old: 60 })
})

test('a queue that runs empty and comes back has shrunk', () => {
  const ranking = new LengthRanking(START_MS - 60_000)
  ranking.onScanned('jobs', list(500), START_MS)
  ranking.onWrite('jobs', null, false, START_MS)
  expect(growthsAt(ranking, 1)).toEqual({})
  ranking.onWrite('jobs', list(3), true, START_MS + 2_000)
  expect(growthsAt(ranking, 3)).toEqual({ jobs: -497 })
})

test('a collection is consumed if it keeps shrinking, but not if it only grows or is cleaned up now and then', () => {
  const ranking = new LengthRanking(START_MS)
  for (let second = 0; second < 600; second += 1) {
    const write = (name: string, members: number) =>
      ranking.onWrite(name, list(members), second === 0, START_MS + second * 1_000)
    write('finished', second + 1)
    write('cleaned', (second % 120) + 1)
    write('workers stopped', second < 10 ? 20 - second : second + 20)
  }
  expect(ranking.at(START_MS).flatMap(({ isConsumed, name }) => (isConsumed ? name : []))).toEqual(['workers stopped'])
})

test('a collection that was filled once does not keep growing, even if that took a while', () => {
  const ranking = new LengthRanking(START_MS)
  const growing: Record<number, string[]> = {}
  for (let second = 0; second < 120; second += 1) {
    const nowMs = START_MS + second * 1_000
    const write = (name: string, members: number) => ranking.onWrite(name, list(members), second === 0, nowMs)
    write('steadily', second + 1)
    write('trimmed', 100)
    if (second % 20 === 0) write('in bursts', 100 * (second + 1))
    if (second === 24 || second === 25) write('at once', 4_000 * (second - 23))
    if (second < 15) write('slowly', 500 * (second + 1))
    growing[second] = ranking.at(nowMs).flatMap((one) => (keepsGrowing(one, nowMs) ? one.name : []))
  }
  for (const second of [26, 39, 119]) expect(growing[second]).toEqual(['steadily', 'in bursts'])
})
