// How long a commit waits for more writes.
import { whenGathered } from '../../../src/services/keys/gathering.ts'

test.each([
  ['a single write waits for one more turn', 0, 1],
  ['writes of the next turns join it', 3, 4],
  ['a steady stream cannot hold it up', 1_000, 7],
])('%s', (_, busyTurnCount, gatheredCount) => {
  const [waiting, turns, commits]: [number[], (() => void)[], number[]] = [[0], [], []]
  whenGathered({ schedule: (work) => void turns.push(work) }, waiting, () => commits.push(waiting.length))
  for (const [at, turn] of turns.entries()) {
    if (at < busyTurnCount) waiting.push(at)
    turn()
  }
  expect(commits).toEqual([gatheredCount])
  expect(turns).toHaveLength(Math.min(6, Math.max(2, busyTurnCount + 1)))
})
