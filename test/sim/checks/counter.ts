// Checks a number that only grows, through what clients are told. No increment may be lost or applied twice, and no read may be outdated.
import type { SimTrace } from '../world/sim-trace.ts'

export class Counter {
  readonly #trace: SimTrace
  readonly #name: string
  readonly #lossCount: () => number
  /** The numbers that clients have got. Each loss of the cache starts a new era. */
  readonly #eras = new Map<number, { readonly numbers: Set<number>; newest: number }>()
  /** Increments that may have taken a number which is not known. */
  #openCount = 0

  /** `lossCount`: how often the counter may have started again, because it is in the cache. */
  constructor(trace: SimTrace, name: string, lossCount: () => number) {
    this.#trace = trace
    this.#name = name
    this.#lossCount = lossCount
  }

  /** `request` resolves with the next number, or with null if it has changed nothing. It rejects if that is unknown. */
  async add(request: () => Promise<number | null>): Promise<number | null> {
    const era = this.#era
    const { newest } = era
    this.#openCount += 1
    const number = await request()
    if (number !== null && era !== this.#era) return number
    this.#openCount -= 1
    if (number === null) return null
    if (number <= newest || era.numbers.has(number)) this.#violate(`a lost write: ${number} after ${era.newest}`)
    era.numbers.add(number)
    era.newest = Math.max(era.newest, number)
    return number
  }

  /** `request` resolves with the current number, or with null if it has not found out. */
  async read(request: () => Promise<number | null>): Promise<number | null> {
    const era = this.#era
    const { newest } = era
    const number = await request()
    if (number === null || era !== this.#era) return number
    if (number < newest) this.#violate(`an old value: ${number} after ${newest}`)
    era.newest = Math.max(era.newest, number)
    return number
  }

  /** Returns what checks that a number is not older than the call. Not for the cache. */
  since(where: string): (number: number) => void {
    const { newest } = this.#era
    return (number) => {
      if (number < newest) this.#trace.violate(`${this.#name} ${where} has an old value: ${number} after ${newest}`)
    }
  }

  /** Notes a number that a watcher has heard of. It may be old, but no later read may return an older one. */
  hear(number: number): void {
    this.#era.newest = Math.max(this.#era.newest, number)
  }

  /** Call this at the end. A number can only be skipped by a request whose outcome is not known, and that is not still blocked. */
  checkGaps(blockedCount = 0): void {
    let skippedCount = 0
    for (const [lossCount, { newest, numbers }] of this.#eras) {
      // A node that gives up the cache can be replaced before that takes effect.
      const first = lossCount === 0 ? 1 : Math.min(newest + 1, ...numbers)
      skippedCount += newest - first + 1 - numbers.size
    }
    if (skippedCount > this.#openCount - blockedCount) this.#violate(`${skippedCount} numbers that no client has got`)
  }

  get #era() {
    const era = this.#eras.get(this.#lossCount()) ?? { numbers: new Set<number>(), newest: 0 }
    this.#eras.set(this.#lossCount(), era)
    return era
  }

  #violate(what: string): void {
    this.#trace.violate(`${this.#name} has ${what}`)
  }
}
