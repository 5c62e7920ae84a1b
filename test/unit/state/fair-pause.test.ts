// Applying gets a share of the time, however long the rest of the node takes for its turns.
import { fairPause } from '../../../src/state/fair-pause.ts'
import { UNPAUSED_BYTES_MAX } from '../../../src/state/pending-writes.ts'

async function afterPauseOf(pausedMs: number) {
  const time = { nowMs: 0 }
  const pause = fairPause({ monotonicMs: () => time.nowMs })
  const paused = pause(UNPAUSED_BYTES_MAX)
  time.nowMs += pausedMs
  await paused
  return { pause, time }
}

test.each([
  [0, 0],
  [19, 0],
  [20, 10],
  [40, 20],
  [5_000, 25],
])('after a pause of %d ms, long work continues for %d ms', async (pausedMs, unpausedMs) => {
  const { pause, time } = await afterPauseOf(pausedMs)
  while (time.nowMs < 10_000 && pause(UNPAUSED_BYTES_MAX) === undefined) time.nowMs += 1
  expect(time.nowMs - pausedMs).toBe(unpausedMs)
})

test('unused time is not saved for later work, and short work never pauses', async () => {
  const { pause, time } = await afterPauseOf(100)
  time.nowMs += 1_000
  expect(pause(UNPAUSED_BYTES_MAX - 1)).toBeUndefined()
  expect(pause(UNPAUSED_BYTES_MAX)).toBeInstanceOf(Promise)
})
