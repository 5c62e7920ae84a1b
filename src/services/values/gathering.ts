// Lets the clients that have just had their replies join the next commit. A commit costs as much as a dozen small writes.
import type { Clock } from '../../base/clock.ts'

const TURNS_MAX = 6
/** Long turns gather enough work, and more of them would only make clients give up. */
const DURATION_MS_MAX = 10

/** Calls `then` after the first turn of the event loop in which `waiting` has not grown, or once it has waited long enough. */
export function whenGathered(
  clock: Pick<Clock, 'monotonicMs'>,
  channel: { schedule(work: () => void): void },
  waiting: readonly unknown[],
  then: () => void,
): void {
  const endMs = clock.monotonicMs() + DURATION_MS_MAX
  let [count, turnCount] = [-1, 0]
  const check = (): void => {
    turnCount += 1
    if (waiting.length === count || turnCount === TURNS_MAX || clock.monotonicMs() >= endMs) return then()
    count = waiting.length
    channel.schedule(check)
  }
  channel.schedule(check)
}
