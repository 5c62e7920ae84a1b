// The event loop of a simulated process whose work takes time. As in Node.js, a turn runs the events that were ready when it began, and
// then the callbacks of setImmediate().
import type { Clock } from '../../../src/base/clock.ts'
import { Fifo } from '../../../src/base/fifo.ts'
import type { StateMachine } from '../../../src/state/state-machine.ts'

/** The time of each kind of work on a real node. A refusal takes half as long as a write, and an unread connection a fifth. */
export const COSTS_MS = {
  turn: 0.002,
  accept: 0.03,
  serve: 0.03,
  close: 0.03,
  read: 0.1,
  write: 0.05,
  readByte: 0.000_1,
  entry: 0.05,
  entryByte: 0.000_5,
  /** For what the disk syncs, and for the batches of the executor's thread. */
  backgroundByte: 0.002,
}

/** How many times longer work takes than COSTS_MS says. */
export interface Slowness {
  readonly loop: number
  readonly background: number
  /** The longest time that the database needs for a batch. All nodes have the same, so that a new leader has the same capacity. */
  readonly batchMsMax: number
}

/** How many real requests each simulated request represents. */
export const weightOf = (slowness?: Slowness): number => Math.max(slowness?.background ?? 1, slowness?.loop ?? 1)

/** Makes each entry that `machine` applies cost processor time. */
export function spendOnEntries(machine: StateMachine, loop: Pick<SimLoop, 'spend'>): void {
  const apply = machine.apply.bind(machine)
  machine.apply = async (entries, ...more) => {
    const results = await apply(entries, ...more)
    for (const { data } of entries.slice(0, results.length))
      loop.spend(COSTS_MS.entry + data.length * COSTS_MS.entryByte)
    return results
  }
}

type Callback = () => void

export class SimLoop {
  readonly #clock: Clock
  readonly #slowness: number
  readonly #events = new Fifo<Callback>()
  readonly #immediates = new Fifo<Callback>()
  /** The queue that the turn is working on, and how many of its callbacks belong to this turn. */
  #phase = { queue: this.#immediates, leftCount: 0 }
  #busyUntilMs = 0
  #busyMs = 0
  #isAwake = false

  constructor(clock: Clock, slowness: number) {
    this.#slowness = slowness
    this.#clock = clock
  }

  get idleMs(): number {
    return Math.max(this.#clock.monotonicMs(), this.#busyUntilMs) - this.#busyMs
  }

  /** Delays all later callbacks by work that takes `costMs` on a real node. */
  spend(costMs: number): void {
    const durationMs = this.#slowness * costMs
    this.#busyUntilMs = Math.max(this.#clock.monotonicMs(), this.#busyUntilMs) + durationMs
    this.#busyMs += durationMs
  }

  addEvent(callback: Callback): void {
    this.#events.push(callback)
    this.#wake()
  }

  addImmediate(callback: Callback): void {
    this.#immediates.push(callback)
    this.#wake()
  }

  #wake(): void {
    if (this.#isAwake) return
    this.#isAwake = true
    this.#stepLater()
  }

  #stepLater(): void {
    const dueMs = this.#busyUntilMs
    // Promise callbacks can spend more time in the meantime.
    const step = (): void => (dueMs === this.#busyUntilMs ? this.#step() : this.#stepLater())
    this.#clock.after(dueMs - this.#clock.monotonicMs(), step)
  }

  #step(): void {
    while (this.#phase.leftCount === 0) {
      const queue = this.#phase.queue === this.#events ? this.#immediates : this.#events
      if (queue === this.#events) {
        this.spend(COSTS_MS.turn)
      }
      this.#phase = { queue, leftCount: queue.length }
    }
    this.#phase.leftCount -= 1
    this.#phase.queue.shift()?.()
    this.#isAwake = false
    if (this.#events.length + this.#immediates.length > 0) this.#wake()
  }
}
