// How long a commit waits for more writes.
import { whenGathered } from '../../../../src/services/values/gathering.ts'

test.each([
  ['a single write waits for one more turn', 0, 0, 1, 2],
  ['writes of the next turns join it', 3, 1, 4, 4],
  ['a steady stream cannot hold it up', 1_000, 1, 7, 6],
  ['long turns cannot either', 1_000, 6, 3, 2],
])('%s', (_, busyTurnCount, turnMs, gatheredCount, turnCount) => {
  const [waiting, turns, commits]: [number[], (() => void)[], number[]] = [[0], [], []]
  let nowMs = 0
  const channel = { schedule: (work: () => void) => void turns.push(work) }
  whenGathered({ monotonicMs: () => nowMs }, channel, waiting, () => commits.push(waiting.length))
  for (const [at, turn] of turns.entries()) {
    if (at < busyTurnCount) waiting.push(at)
    nowMs += turnMs
    turn()
  }
  expect(commits).toEqual([gatheredCount])
  expect(turns).toHaveLength(turnCount)
})
