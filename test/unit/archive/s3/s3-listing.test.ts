// Listing with several requests at once finds every object exactly as reading page by page would.
import * as fc from 'fast-check'
import { listAll } from '../../../../src/archive/s3/s3-listing.ts'
import type { PageRequest } from '../../../../src/archive/s3/s3-listing.ts'

/** Answers all waiting requests together, and counts how often it has done that. */
function storage(keys: readonly string[], keysAPage: number, { knowsAfter = true } = {}) {
  const counts = { requests: 0, rounds: 0 }
  let round: Promise<void> | undefined
  const read = async ({ after = '', prefix, token = '0' }: PageRequest) => {
    counts.requests += 1
    await (round ??= new Promise((resolve) => setImmediate(() => resolve(void ((round = undefined), counts.rounds++)))))
    const all = keys.filter((key) => key.startsWith(prefix) && (!knowsAfter || key > after))
    const end = Number(token) + keysAPage
    const objects = all.slice(Number(token), end).map((key) => [key, 1] as const)
    return { objects, token: end < all.length ? String(end) : undefined }
  }
  return { counts, read }
}

test('any names, also if the storage ignores where to start', async () => {
  const name = fc.string({ unit: fc.constantFrom('0', '1', '5', '9', '-', '.', 'a'), minLength: 1, maxLength: 5 })
  const names = fc.uniqueArray(name, { maxLength: 60, size: 'max' })
  await fc.assert(
    fc.asyncProperty(names, fc.integer({ min: 1, max: 8 }), fc.boolean(), async (found, keysAPage, knowsAfter) => {
      const keys = found.map((one) => `log/${one}`).sort()
      const { read } = storage(['a', ...keys, 'z'], keysAPage, { knowsAfter })
      expect([...(await listAll('log/', read)).keys()].sort()).toEqual(keys)
    }),
    { seed: 1, numRuns: 150 },
  )
})

test.each([
  ['a new cluster', 0, 7],
  ['a restored one', 115_100_000_000_000, 260],
])('121 pages of %s take a fraction of the time', async (_, first, step) => {
  const keys = Array.from({ length: 12_100 }, (_, at) => `log/0ea36cf1-${first + at * step}-1-1.log`).sort()
  const { counts, read } = storage(keys, 100)
  expect((await listAll('log/', read)).size).toBe(keys.length)
  expect(counts.rounds).toBeLessThan(25)
  expect(counts.requests).toBeLessThan(3 * 121)
})
