// The random number generator of the simulation.
import { SeededRandom } from '../../support/seeded-random.ts'

const RATE_STEPS = 1_000_000
const SEEDS = 2 ** 32

export class SimRandom extends SeededRandom {
  /** Returns true with probability `rate`. */
  chance(rate: number): boolean {
    return this.int(RATE_STEPS) < rate * RATE_STEPS
  }

  /** Returns an integer from `min` to `max`, inclusive. */
  between(min: number, max: number): number {
    return min + this.int(max - min + 1)
  }

  pick<T>(items: readonly T[]): T {
    return items[this.int(items.length)] as T
  }

  /** Returns a separate generator, so that one part of the simulation does not affect the random numbers of another. */
  fork(): SimRandom {
    return new SimRandom(this.int(SEEDS))
  }
}
