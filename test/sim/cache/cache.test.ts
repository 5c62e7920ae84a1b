// The cache in memory under faults: no read is outdated, no transaction is half done, and nothing is lost unless most nodes restart.
import { simulateChurn } from './cache-churn.ts'
import { CACHE_BUGS } from './cache-planted-bugs.ts'
import { simulateCache } from './cache-simulation.ts'

const SEED_COUNT = Number(process.env['CACHE_SEEDS'] ?? (process.env['ALL_CASES'] === undefined ? 20 : 40))
const PLANTED_SEEDS_MAX = 50

test(
  'an entry that was deleted or replaced never comes back',
  async () => {
    const all = { reads: 0, localReads: 0, forwardedReads: 0, writes: 0 }
    for (let seed = 1; seed <= SEED_COUNT; seed += 1) {
      const done = await simulateCache(seed).catch((error: unknown) => {
        throw new Error(`seed ${seed}`, { cause: error })
      })
      for (const name of ['reads', 'localReads', 'forwardedReads', 'writes'] as const) all[name] += done[name]
    }
    // Otherwise the simulation would prove nothing.
    expect(Math.min(all.reads, all.localReads, all.writes)).toBeGreaterThan(20 * SEED_COUNT)
    expect(all.forwardedReads).toBeGreaterThan(SEED_COUNT)
  },
  180_000 + 2_000 * SEED_COUNT,
)

test(
  'with many terms and long pauses, every node keeps every entry',
  async () => {
    let count = 0
    for (let seed = 1; seed <= SEED_COUNT / 4; seed += 1) {
      count += await simulateChurn(seed).catch((error: unknown) => {
        throw new Error(`seed ${seed}`, { cause: error })
      })
    }
    expect(count).toBeGreaterThan(20 * SEED_COUNT)
  },
  180_000 + 2_000 * SEED_COUNT,
)

test.each(Object.entries(CACHE_BUGS))(
  'the simulation finds %s',
  async (_name, plant) => {
    const remove = plant()
    const search = async (): Promise<void> => {
      for (let seed = 1; seed <= PLANTED_SEEDS_MAX; seed += 1) await simulateCache(seed)
    }
    await expect(search().finally(remove)).rejects.toThrow(/again, after|is lost|has a lease outside/)
  },
  180_000,
)
