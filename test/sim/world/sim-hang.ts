// Simulates a hanging disk. Writes to the log or the state neither succeed nor fail, but reads still work.
import type { SimClock } from './sim-clock.ts'
import type { SimTrace } from './sim-trace.ts'

export type HangingPart = 'log' | 'state'

interface Held {
  readonly part: HangingPart
  readonly callback: () => void
}

export class SimHang {
  readonly #world: { readonly clock: SimClock; readonly trace: SimTrace }
  readonly #nodeId: string
  /** The writes that wait for the disk. Null while the disk works. */
  #held: Held[] | null = null
  #parts: readonly HangingPart[] = []

  constructor(world: { readonly clock: SimClock; readonly trace: SimTrace }, nodeId: string) {
    this.#world = world
    this.#nodeId = nodeId
  }

  get isHanging(): boolean {
    return this.#held !== null
  }

  begin(parts: readonly HangingPart[] = ['log', 'state']): void {
    if (this.#held !== null) return
    this.#world.trace.line(`the disk of ${this.#nodeId} hangs: ${parts.join(' and ')}`)
    this.#parts = parts
    this.#held = []
  }

  /** Makes the disk work again, and completes the waiting writes. */
  end(): void {
    const held = this.#held
    if (held === null) return
    this.#world.trace.line(`the disk of ${this.#nodeId} works again`)
    this.#held = null
    // Run each callback as a separate event, so that its effects are complete before the next one.
    for (const { callback } of held) this.#world.clock.after(0, callback)
  }

  /** Calls back immediately, or once the disk works again. */
  whenOver(part: HangingPart, callback: () => void): void {
    if (this.#held === null || !this.#parts.includes(part)) callback()
    else this.#held.push({ part, callback })
  }
}
