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
  const queues = new Map<number, Set<Repeated>>()
  let beats: Timer | undefined

  function beat(): void {
    const nowMs = clock.monotonicMs()
    for (const [intervalMs, queue] of Array.from(queues)) {
      // Raft counts its ticks, so a timer for every beat must never skip one.
      const latestMs = intervalMs === beatMs ? Infinity : nowMs - intervalMs + beatMs / 2
      let leftCount = queue.size
      for (const one of queue) {
        if (leftCount-- === 0 || one.lastMs > latestMs) break
        one.lastMs = clock.monotonicMs()
        queue.delete(one)
        queue.add(one)
        one.callback()
      }
    }
  }

  function every(intervalMs: number, callback: () => void): Timer {
    const one = { callback, lastMs: clock.monotonicMs() }
    const queue = queues.get(intervalMs) ?? new Set()
    queues.set(intervalMs, queue.add(one))
    beats ??= clock.every(beatMs, beat, { unref: true })
    return {
      cancel() {
        if (queue.delete(one) && queue.size === 0) queues.delete(intervalMs)
        if (queues.size > 0) return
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
