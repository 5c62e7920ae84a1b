// Time for tests that have both real sockets and short deadlines. It passes by itself, but by at most a few milliseconds in each turn of
// the event loop. A deadline therefore allows a minimum number of turns, however slow the machine is, and even if it pauses the process.
import { systemClock } from '../../src/base/clock.ts'
import type { Clock } from '../../src/base/clock.ts'
import { replaceMethod } from '../sim/replace-method.ts'

const TURN_MS_MAX = 5

/** Call this at the top of a test file. It changes `systemClock` for that file, but not `Date`, `performance` or the clocks of threads. */
export function useSteadyTime() {
  const real = { ...systemClock }
  let ticks: NodeJS.Timeout | undefined
  let [tickMs, lostMs] = [Infinity, 0]
  const originMs = real.nowMs() - real.monotonicMs()
  const tick = (): void => {
    const atMs = real.monotonicMs()
    lostMs += Math.max(0, atMs - tickMs - TURN_MS_MAX)
    tickMs = atMs
  }
  const steady: Clock = {
    nowMs: () => Math.floor(originMs + steady.monotonicMs()),
    monotonicMs: () => Math.min(real.monotonicMs(), tickMs + TURN_MS_MAX) - lostMs,
    after(delayMs, callback, options) {
      const dueMs = steady.monotonicMs() + delayMs
      const check = (): void => {
        const leftMs = dueMs - steady.monotonicMs()
        if (leftMs > 0) timer = real.after(leftMs, check, options)
        else callback()
      }
      let timer = real.after(delayMs, check, options)
      return { cancel: () => timer.cancel() }
    },
    every(intervalMs, callback, options) {
      const fire = (): void => {
        timer = steady.after(intervalMs, fire, options)
        callback()
      }
      let timer = steady.after(intervalMs, fire, options)
      return { cancel: () => timer.cancel() }
    },
  }
  beforeAll(() => {
    tick()
    ticks = setInterval(tick, TURN_MS_MAX - 1)
    Object.assign(systemClock, steady)
  })
  afterAll(() => {
    clearInterval(ticks)
    // Timers that are still pending continue in real time.
    tickMs = Infinity
    Object.assign(systemClock, real)
  })
  return {
    /** Blocks the event loop. Unlike other pauses, this one counts. */
    block(durationMs: number): void {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, durationMs)
      lostMs -= durationMs
    },
  }
}

/** Time passes `factor` times as fast for the system clock while `run` runs. Code tries as often, and the same timeout ends first. */
export async function hurried<T>(factor: number, run: () => Promise<T>): Promise<T> {
  const restores = [
    replaceMethod(systemClock, 'monotonicMs', (original) => () => original() * factor),
    replaceMethod(
      systemClock,
      'after',
      (original) => (delayMs, callback, options) => original(delayMs / factor, callback, options),
    ),
  ]
  try {
    return await run()
  } finally {
    for (const restore of restores) restore()
  }
}
