// Runs long work in steps, so that it does not block the event loop. Tenants take turns after each step.
import type { Clock } from '../../base/clock.ts'
import { Fifo } from '../../base/fifo.ts'

const TURN_MS = 2
const STEP_EFFORT = 50

/** Does one step. Returns whether it has finished. */
type Task = () => boolean

/** `Key` identifies a tenant. Its tasks run one after the other. */
export class Rounds<Key> {
  readonly #clock: Clock
  readonly #effortMax: (() => number) | undefined
  /** The first has waited the longest. */
  readonly #lines = new Map<Key, Fifo<Task>>()
  /** A turn is running or scheduled. */
  #isBusy = false
  #stepEffort = 0

  /** With `effortMax`, a turn ends when its tasks have spent that much, and not after TURN_MS. */
  constructor(clock: Clock, effortMax?: () => number) {
    this.#clock = clock
    this.#effortMax = effortMax
  }

  /** Call run() or runLater() afterward. */
  add(key: Key, task: Task): this {
    const line = this.#lines.get(key) ?? new Fifo()
    line.push(task)
    this.#lines.set(key, line)
    return this
  }

  has(key: Key): boolean {
    return this.#lines.has(key)
  }

  clear(): void {
    this.#lines.clear()
  }

  /** Returns whether the current step should end. */
  spend(effort: number): boolean {
    return (this.#stepEffort += effort) >= STEP_EFFORT
  }

  run(): void {
    if (!this.#isBusy && this.#lines.size > 0) this.#takeTurn()
  }

  runLater(): void {
    if (this.#isBusy || this.#lines.size === 0) return
    this.#isBusy = true
    this.#clock.after(0, () => this.#takeTurn(), { unref: true })
  }

  #takeTurn(): void {
    const endMs = this.#clock.monotonicMs() + TURN_MS
    let effort = 0
    this.#isBusy = true
    // A line that is added again is visited again.
    for (const [key, line] of this.#lines) {
      this.#stepEffort = 0
      if (line.first?.() === true) line.shift()
      this.#lines.delete(key)
      if (line.length > 0) this.#lines.set(key, line)
      effort += this.#stepEffort
      if (this.#effortMax === undefined ? this.#clock.monotonicMs() >= endMs : effort >= this.#effortMax()) break
    }
    this.#isBusy = false
    this.runLater()
  }
}
