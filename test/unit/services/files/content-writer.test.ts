// How much of an upload is in memory.
import type { NewContent } from '../../../../src/services/files/blob-storage.ts'
import { ContentWriter } from '../../../../src/services/files/content-writer.ts'

test('a client that sends a few bytes at a time does not fill up the memory', async () => {
  let heldCount = 0
  const write = async (chunks: readonly Buffer[]): Promise<void> => void (heldCount -= chunks.length)
  const writer = new ContentWriter({ write } as unknown as NewContent)
  for (let count = 0; count < 10_000; count += 1) {
    heldCount += 1
    await writer.add(Buffer.from('x'))
  }
  expect(heldCount).toBeLessThan(2_000)
})
