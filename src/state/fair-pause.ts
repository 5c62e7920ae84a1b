// Decides when applying gives the rest of the node a turn. All tenants wait for committed entries, so a busy node must leave time for them.
import { setImmediate } from 'node:timers/promises'
import type { Clock } from '../base/clock.ts'
import { UNPAUSED_BYTES_MAX } from './pending-writes.ts'
import type { Pause } from './pending-writes.ts'

/** Shorter pauses are usual under load, and change nothing. */
const LONG_PAUSE_MS_MIN = 20
/** Heartbeats and other requests wait for this. */
const UNPAUSED_MS_MAX = 25

/** After a long pause, applying may continue for half as long as that pause took. */
export function fairPause(clock: Pick<Clock, 'monotonicMs'>): Pause {
  let unpausedUntilMs = -Infinity
  return (workBytes) => {
    if (workBytes < UNPAUSED_BYTES_MAX) return undefined
    const startMs = clock.monotonicMs()
    if (startMs < unpausedUntilMs) return undefined
    return setImmediate().then(() => {
      const endMs = clock.monotonicMs()
      const pausedMs = endMs - startMs
      if (pausedMs >= LONG_PAUSE_MS_MIN) unpausedUntilMs = endMs + Math.min(pausedMs / 2, UNPAUSED_MS_MAX)
    })
  }
}
