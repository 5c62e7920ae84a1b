// When missing content stops delaying a new member, and what happens to copies when a node stops.
import { ContentRepair } from '../../../../src/services/files/content-repair.ts'
import type { ContentRepairDeps } from '../../../../src/services/files/content-repair.ts'
import { eventually } from '../../../support/eventually.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

test.each([
  ['content that no node has anymore does not keep a new member from getting a vote', 'ample', 0],
  ['a new member whose disk is too small for all content does not get a vote', 'short', 1],
])('%s', async (_name, diskRoom, availableCount) => {
  const clock = new VirtualClock()
  const repair = new ContentRepair({
    clock,
    channel: { otherAddresses: () => ['n1:7000'] },
    reader: { blob: () => ({ contentId: Buffer.alloc(16), sha256: Buffer.alloc(32) }) },
    fetcher: { fetch: () => Promise.resolve(null) },
    replicator: { status: () => ({ diskRoom }) },
  } as unknown as ContentRepairDeps)
  const pass = async (delayMs: number): Promise<void> => {
    clock.advance(delayMs)
    for (let turn = 0; turn < 10; turn += 1) await Promise.resolve()
  }
  repair.want(1, Buffer.from('lost'))
  await pass(0)
  expect([repair.missingCount, repair.availableCount]).toEqual([1, 1])
  for (let second = 0; second < 60; second += 1) await pass(1_000)
  expect([repair.missingCount, repair.availableCount]).toEqual([1, availableCount])
  repair.stop()
})

test('a copy that ends after the node has stopped does not read the closed state', async () => {
  const fetched = Promise.withResolvers<null>()
  let readCount = 0
  const repair = new ContentRepair({
    channel: { otherAddresses: () => ['n1:7000'] },
    reader: { blob: () => ((readCount += 1) === 1 ? { contentId: Buffer.alloc(16) } : undefined) },
    fetcher: { fetch: () => fetched.promise },
  } as unknown as ContentRepairDeps)
  repair.want(1, Buffer.from('late'))
  repair.stop()
  fetched.resolve(null)
  await eventually('the copy has ended', () => repair.missingCount === 0 || undefined)
  expect(readCount).toBe(1)
})
