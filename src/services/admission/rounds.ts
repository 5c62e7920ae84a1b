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
  readonly #queues = new Map<Key, Fifo<Task>>()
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
    const queue = this.#queues.get(key) ?? new Fifo()
    queue.push(task)
    this.#queues.set(key, queue)
    return this
  }

  has(key: Key): boolean {
    return this.#queues.has(key)
  }

  clear(): void {
    this.#queues.clear()
  }

  /** Returns whether the current step should end. */
  spend(effort: number): boolean {
    return (this.#stepEffort += effort) >= STEP_EFFORT
  }

  run(): void {
    if (!this.#isBusy && this.#queues.size > 0) this.#takeTurn()
  }

  runLater(): void {
    if (this.#isBusy || this.#queues.size === 0) return
    this.#isBusy = true
    this.#clock.after(0, () => this.#takeTurn(), { unref: true })
  }

  #takeTurn(): void {
    const endMs = this.#clock.monotonicMs() + TURN_MS
    let effort = 0
    this.#isBusy = true
    // A queue that is added again is visited again.
    for (const [key, queue] of this.#queues) {
      this.#stepEffort = 0
      if (queue.first?.() === true) queue.shift()
      this.#queues.delete(key)
      if (queue.length > 0) this.#queues.set(key, queue)
      effort += this.#stepEffort
      if (this.#effortMax === undefined ? this.#clock.monotonicMs() >= endMs : effort >= this.#effortMax()) break
    }
    this.#isBusy = false
    this.runLater()
  }
}
