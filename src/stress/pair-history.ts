// Checks a value and a cache entry that transactions always set to the same number, which only grows. If they are atomic and isolated, the
// two behave like one key: once a response has shown a number in either, no later read finds a lower one in either.
import { RealTimeOrder } from '../check/real-time-order.ts'
import { violation } from './guarantees.ts'
import type { RecordedOperation, Violation } from './guarantees.ts'
import { STORE_NAMES } from './tenants.ts'
import type { StoreName } from './tenants.ts'

/** The numbers that a response has shown. 0 means that the key was missing. */
export type Halves = Partial<Record<StoreName, number>>

const NAMES = { values: 'value', cache: 'cache entry' } as const

export class PairHistory {
  readonly #orders = { values: new RealTimeOrder<RecordedOperation>(), cache: new RealTimeOrder<RecordedOperation>() }

  /** The highest number that was shown. */
  get number(): number {
    return this.#orders.values.floor.rank
  }

  /** Returns a function that checks the response. An operation without one needs no record, because it cannot lower the number. */
  begin(operation: RecordedOperation): (halves: Halves) => Violation | null {
    const floors = { values: this.#orders.values.floor, cache: this.#orders.cache.floor }
    const raise = (space: StoreName, number: number): boolean =>
      this.#orders[space].end(operation, number, { floor: floors[space], isWrite: false })
    return (halves) => {
      for (const space of STORE_NAMES) {
        const [number, { by, rank }] = [halves[space], floors[space]]
        if (number === undefined) continue
        // A cache entry may vanish, but only a later transaction can bring it back.
        if (space === 'cache' && number === 0) raise(space, floors.values.rank + 1)
        else if (number >= rank) for (const half of STORE_NAMES) raise(half, number)
        else {
          const message = `The ${NAMES[space]} was ${number}, but it must be at least ${rank}`
          return violation('transactions', message, by, operation)
        }
      }
      const { cache = 0, values = cache } = halves
      if (cache === 0 || cache === values) return null
      return violation('transactions', `A batch read the value ${values} with the cache entry ${cache}`, operation)
    }
  }
}
