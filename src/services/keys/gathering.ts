// Lets the clients that have just had their replies join the next commit. A commit costs as much as a dozen small writes.
const TURNS_MAX = 6

/** Calls `then` after the first turn of the event loop in which `waiting` has not grown, or after TURNS_MAX turns. */
export function whenGathered(
  channel: { schedule(work: () => void): void },
  waiting: readonly unknown[],
  then: () => void,
): void {
  let [count, turnCount] = [-1, 0]
  const check = (): void => {
    turnCount += 1
    if (waiting.length === count || turnCount === TURNS_MAX) return then()
    count = waiting.length
    channel.schedule(check)
  }
  channel.schedule(check)
}
