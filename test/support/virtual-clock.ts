// A clock that advances only when a test advances it. Timers that are due at the same time fire in the order in which they were set.
import type { Clock, Timer } from '../../src/base/clock.ts'

interface Pending {
  readonly atMs: number
  readonly sequence: number
  readonly callback: () => void
  canceled: boolean
}

const EPOCH_MS = 1_700_000_000_000

export class VirtualClock implements Clock {
  #nowMs = 0
  #wallSteppedMs = 0
  #sequence = 0
  /** Binary heap: the earliest timer first. */
  readonly #heap: Pending[] = []

  nowMs(): number {
    return EPOCH_MS + this.#nowMs + this.#wallSteppedMs
  }

  monotonicMs(): number {
    return this.#nowMs
  }

  after(delayMs: number, callback: () => void): Timer {
    const pending = {
      atMs: this.#nowMs + Math.max(0, delayMs),
      sequence: this.#sequence++,
      callback,
      canceled: false,
    }
    this.#push(pending)
    return {
      cancel: () => {
        pending.canceled = true
      },
    }
  }

  every(intervalMs: number, callback: () => void): Timer {
    let canceled = false
    const fire = (): void => {
      callback()
      if (!canceled) timer = this.after(intervalMs, fire)
    }
    let timer = this.after(intervalMs, fire)
    return {
      cancel: () => {
        canceled = true
        timer.cancel()
      },
    }
  }

  /** Changes the wall clock without advancing monotonic time, as when someone sets the clock or the machine was suspended. */
  stepWallClock(byMs: number): void {
    this.#wallSteppedMs += byMs
  }

  /** Advances to the next timer and fires it. Returns false if there is none. */
  step(): boolean {
    for (;;) {
      const next = this.#pop()
      if (next === undefined) return false
      if (next.canceled) continue
      this.#nowMs = next.atMs
      next.callback()
      return true
    }
  }

  /** Advances the time by `durationMs`, and fires all timers that are due. */
  advance(durationMs: number): void {
    const endMs = this.#nowMs + durationMs
    for (let next = this.#heap[0]; next !== undefined && next.atMs <= endMs; next = this.#heap[0]) {
      if (next.canceled) this.#pop()
      else this.step()
    }
    this.#nowMs = endMs
  }

  #push(pending: Pending): void {
    const heap = this.#heap
    let at = heap.push(pending) - 1
    while (at > 0) {
      const parentAt = (at - 1) >> 1
      const parent = heap[parentAt]
      if (parent === undefined || !earlier(pending, parent)) break
      heap[at] = parent
      at = parentAt
    }
    heap[at] = pending
  }

  #pop(): Pending | undefined {
    const heap = this.#heap
    const first = heap[0]
    const last = heap.pop()
    if (first === undefined || last === undefined || heap.length === 0) return first
    let at = 0
    for (;;) {
      let childAt = 2 * at + 1
      const left = heap[childAt]
      const right = heap[childAt + 1]
      if (left === undefined) break
      let child = left
      if (right !== undefined && earlier(right, left)) {
        child = right
        childAt += 1
      }
      if (!earlier(child, last)) break
      heap[at] = child
      at = childAt
    }
    heap[at] = last
    return first
  }
}

function earlier(one: Pending, other: Pending): boolean {
  return one.atMs === other.atMs ? one.sequence < other.sequence : one.atMs < other.atMs
}

/** Whatever is measured with this takes `durationMs`. */
export function stopwatchOf(durationMs: number): Pick<Clock, 'monotonicMs'> {
  let nowMs = 0
  return { monotonicMs: () => (nowMs += durationMs) }
}
