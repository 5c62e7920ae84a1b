// Lets the background timers of a node share one wake-up. On an idle node, waking the process costs more than the timers' work.
import type { Clock, Timer } from '../base/clock.ts'

interface Repeated {
  readonly callback: () => void
  lastMs: number
}

/**
 * A clock whose repeating timers fire at the nearest beat, if they have `unref` and their interval is a multiple of `beatMs`. All other
 * timers are those of `clock`.
 */
export function withSharedBeat(clock: Clock, beatMs: number): Clock {
  /** By interval, in the order in which they are due, because each stream can have a timer. */
  const lines = new Map<number, Set<Repeated>>()
  let beats: Timer | undefined

  function beat(): void {
    const nowMs = clock.monotonicMs()
    for (const [intervalMs, line] of Array.from(lines)) {
      // Raft counts its ticks, so a timer for every beat must never skip one.
      const latestMs = intervalMs === beatMs ? Infinity : nowMs - intervalMs + beatMs / 2
      let leftCount = line.size
      for (const one of line) {
        if (leftCount-- === 0 || one.lastMs > latestMs) break
        one.lastMs = clock.monotonicMs()
        line.delete(one)
        line.add(one)
        one.callback()
      }
    }
  }

  function every(intervalMs: number, callback: () => void): Timer {
    const one = { callback, lastMs: clock.monotonicMs() }
    const line = lines.get(intervalMs) ?? new Set()
    lines.set(intervalMs, line.add(one))
    beats ??= clock.every(beatMs, beat, { unref: true })
    return {
      cancel() {
        if (line.delete(one) && line.size === 0) lines.delete(intervalMs)
        if (lines.size > 0) return
        beats?.cancel()
        beats = undefined
      },
    }
  }

  return {
    nowMs: () => clock.nowMs(),
    monotonicMs: () => clock.monotonicMs(),
    after: (...given) => clock.after(...given),
    every: (intervalMs, callback, options) =>
      options?.unref === true && intervalMs % beatMs === 0
        ? every(intervalMs, callback)
        : clock.every(intervalMs, callback, options),
  }
}
