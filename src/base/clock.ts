// The interface for time. No other module reads the clock or sets timers, so that the simulation can use its own clock.

/** A pending timer. */
export interface Timer {
  /** Cancels the timer. Does nothing if it has already fired. */
  cancel(): void
}

export interface Clock {
  /** Wall-clock time in milliseconds since the epoch. It can jump, so it must not be used to measure durations. */
  nowMs(): number
  /** Monotonic time in milliseconds, including fractions, from an arbitrary starting point. */
  monotonicMs(): number
  /** Calls `callback` once after `delayMs`. With `unref`, the timer does not keep the process running. */
  after(delayMs: number, callback: () => void, options?: { unref?: boolean }): Timer
  /** Calls `callback` every `intervalMs` until it is canceled. */
  every(intervalMs: number, callback: () => void, options?: { unref?: boolean }): Timer
}

// Saved at load time, because application tests may install fake timers. With those, a client would never retry a call or renew a lock,
// and the lock would expire on the server.
const { Date, clearInterval, clearTimeout, performance, setInterval, setTimeout } = globalThis

/** The system clock. In browsers, a timer is a number and has no `unref`. */
export const systemClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after(delayMs, callback, options = {}) {
    // With a longer delay, setTimeout() would fire immediately.
    const handle = setTimeout(callback, Math.min(delayMs, 2 ** 31 - 1))
    if (options.unref === true) handle.unref?.()
    return { cancel: () => clearTimeout(handle) }
  },
  every(intervalMs, callback, options = {}) {
    const handle = setInterval(callback, intervalMs)
    if (options.unref === true) handle.unref?.()
    return { cancel: () => clearInterval(handle) }
  },
}

/** Resolves after `delayMs`. Rejects with the signal's reason if it aborts first. */
export function delay(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) {
      reject(signal.reason as Error)
      return
    }
    const onAbort = (): void => {
      timer.cancel()
      reject(signal?.reason as Error)
    }
    const timer = clock.after(delayMs, () => {
      signal?.removeEventListener('abort', onAbort)
      resolve()
    })
    signal?.addEventListener('abort', onAbort, { once: true })
  })
}
