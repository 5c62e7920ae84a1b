import { systemClock } from '../../../../src/base/clock.ts'
import { CopySearch } from '../../../../src/cache/replication/copy-search.ts'

type Parts = ConstructorParameters<typeof CopySearch>

test.each([
  ['ends when all members have said that they have no copy', 2, false],
  ['waits for a member whose address is not known yet', 3, true],
])('the search for the cache %s', async (_, memberCount, continues) => {
  const empty = { points: [], runId: 1, isLoading: false }
  const channel = { memberCount, otherAddresses: () => ['b:1'], ask: async () => empty }
  const search = new CopySearch(systemClock, channel as unknown as Parts[1], empty as unknown as Parts[2])
  expect(await search.attempt(1, [7])).toBe(continues)
})

test('the search names a node with the kept cache file once that node is silent', async () => {
  const empty = { points: [], runId: 1, isLoading: false }
  const answers = [{ ...empty, points: [{ term: 0, index: 7 }] }]
  const channel = { memberCount: 2, otherAddresses: () => ['b:1'], ask: async () => answers.pop() ?? null }
  const search = new CopySearch(systemClock, channel as unknown as Parts[1], empty as unknown as Parts[2])
  await search.attempt(1, [7])
  expect(search.status.silentNodes).toBeUndefined()
  expect(await search.attempt(1, [7])).toBe(true)
  expect(search.status).toEqual({ silentNodes: ['b:1'], reason: expect.stringContaining('restart the leader') })
})
