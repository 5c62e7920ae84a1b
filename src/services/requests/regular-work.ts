// Work that a node repeats in the background. Rounds never overlap.
import type { Clock, Timer } from '../../base/clock.ts'

export type RegularWork = ReturnType<typeof regularWork>

/** `begin` starts a round, which must not reject, or returns undefined if there is nothing to do. */
export function regularWork(clock: Clock, intervalMs: number, begin: () => Promise<unknown> | undefined) {
  let timer: Timer | undefined
  let round: Promise<unknown> | undefined
  const look = (): void => {
    if (round !== undefined) return
    round = begin()?.finally(() => {
      round = undefined
    })
  }
  return {
    start(): void {
      timer = clock.every(intervalMs, look, { unref: true })
    },
    /** Resolves when no round is in progress. */
    async stop(): Promise<void> {
      timer?.cancel()
      await round
    },
  }
}
