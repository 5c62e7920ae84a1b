// The virtual time of a simulation. All promise callbacks that result from an event run before the next event, so that a run depends only
// on its seed.
import { nextTick } from 'node:process'
import type { Clock, Timer } from '../../../src/base/clock.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'
import type { SimLoop } from './sim-loop.ts'

export class SimClock extends VirtualClock {
  eventCount = 0

  /** Runs events for `durationMs`, or until `isDone` returns true. Returns whether it did. */
  async run(durationMs: number, isDone: () => boolean = () => false): Promise<boolean> {
    if (isDone()) return true
    const endMs = this.monotonicMs() + durationMs
    // Add an event at the end, because the clock advances only to the time of the last event.
    const end = this.after(durationMs, () => undefined)
    while (this.monotonicMs() < endMs && this.step()) {
      this.eventCount++
      await settle()
      if (!isDone()) continue
      end.cancel()
      return true
    }
    return false
  }
}

/** Runs all promise callbacks that are ready, including those that become ready as a result. */
function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/**
 * The clock of one process. Callbacks wait while the process is paused, and never run after it has died. All timers, messages and disk
 * completions of the process go through run().
 */
export class ProcessClock implements Clock {
  readonly #clock: Clock
  readonly #skewMs: number
  readonly #rate: number
  readonly #loop: SimLoop | undefined
  #isAlive = true
  #isPaused = false
  #waiting: (() => void)[] = []

  /** `skewMs`: how far the wall clock of the process is ahead. `rate`: how fast its clocks run. Without a `loop`, its work takes no time. */
  constructor(clock: Clock, skewMs: number, rate: number, loop?: SimLoop) {
    this.#loop = loop
    this.#rate = rate
    this.#clock = clock
    this.#skewMs = skewMs
  }

  nowMs(): number {
    return Math.floor(this.#clock.nowMs() + this.#clock.monotonicMs() * (this.#rate - 1)) + this.#skewMs
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs() * this.#rate
  }

  after(delayMs: number, callback: () => void): Timer {
    let isCanceled = false
    const timer = this.#clock.after(this.#rate === 1 ? delayMs : Math.ceil(delayMs / this.#rate), () =>
      this.run(() => {
        if (!isCanceled) callback()
      }),
    )
    return {
      cancel: () => {
        isCanceled = true
        timer.cancel()
      },
    }
  }

  /** Like setInterval(), calls back only once for all intervals that pass while the process is paused. */
  every(intervalMs: number, callback: () => void): Timer {
    let isCanceled = false
    const fire = (): void => {
      callback()
      if (!isCanceled) timer = this.after(intervalMs, fire)
    }
    let timer = this.after(intervalMs, fire)
    return {
      cancel: () => {
        isCanceled = true
        timer.cancel()
      },
    }
  }

  get isAlive(): boolean {
    return this.#isAlive
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  spend(costMs: number): void {
    this.#loop?.spend(costMs)
  }

  run(callback: () => void): void {
    if (this.#loop === undefined) this.#runNow(callback)
    else this.#loop.addEvent(() => this.#runNow(callback))
  }

  /** Like setImmediate(), it waits for all promise callbacks that are ready. The cache relies on that to let readers go first. */
  schedule(callback: () => void): void {
    if (this.#loop === undefined) queueMicrotask(() => nextTick(() => this.#runNow(callback)))
    else this.#loop.addImmediate(() => this.#runNow(callback))
  }

  #runNow(callback: () => void): void {
    if (!this.#isAlive) return
    if (this.#isPaused) this.#waiting.push(callback)
    else callback()
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    const waiting = this.#waiting
    this.#waiting = []
    // Run each callback as a separate event, so that its effects are complete before the next one.
    for (const callback of waiting) this.#clock.after(0, () => this.run(callback))
  }

  kill(): void {
    this.#isAlive = false
    this.#waiting = []
  }
}
