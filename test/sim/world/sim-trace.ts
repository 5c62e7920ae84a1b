// The log of a simulation run. The checksum of its lines shows whether two runs with the same seed were identical.
import { crc32 } from 'node:zlib'
import type { SimClock } from './sim-clock.ts'

/** A safety or liveness property was violated. */
export class Violation extends Error {
  override readonly name = 'Violation'
}

/** How many lines to keep for the report of a failure. */
const NEWEST_LINES_MAX = 60

export class SimTrace {
  readonly #clock: SimClock
  readonly #print: ((line: string) => void) | null
  #checksum = 0
  #newest: string[] = []
  /** The first violation, which ends the run. */
  violation: Violation | null = null

  /** Rare situation → how often the run has reached it. */
  readonly reached = new Map<string, number>()

  constructor(clock: SimClock, print: ((line: string) => void) | null) {
    this.#clock = clock
    this.#print = print
  }

  line(text: string): void {
    const line = `${this.#clock.monotonicMs().toFixed(3)} ${text}`
    this.#checksum = crc32(line, this.#checksum)
    this.#newest.push(line)
    if (this.#newest.length > 2 * NEWEST_LINES_MAX) this.#newest = this.#newest.slice(-NEWEST_LINES_MAX)
    this.#print?.(line)
  }

  reach(situation: string): void {
    this.reached.set(situation, (this.reached.get(situation) ?? 0) + 1)
  }

  /** Records a violation of `property`. */
  violate(property: string): void {
    this.line(`VIOLATION ${property}`)
    this.violation ??= new Violation(property)
  }

  /** Checksum of all lines so far. */
  get checksum(): number {
    return this.#checksum
  }

  get newestLines(): readonly string[] {
    return this.#newest.slice(-NEWEST_LINES_MAX)
  }
}
