// Hashes of the files that a node has, for other nodes.
import { createHash } from 'node:crypto'
import { BLOB_READ_BYTES } from '../../../../src/contract/limits.ts'
import { ContentFetcher } from '../../../../src/services/files/content-fetcher.ts'
import type { ContentFetcherDeps } from '../../../../src/services/files/content-fetcher.ts'

test('a large file is opened and read only once, even if another node asks about it again in the meantime', async () => {
  const piece = Buffer.alloc(BLOB_READ_BYTES)
  let readCount = 0
  let openCount = 0
  const read = async (): Promise<Buffer> => {
    readCount += 1
    return piece
  }
  const open = async () => {
    openCount += 1
    return { sizeBytes: 2 * piece.length, read, close: async () => {} }
  }
  const fetcher = new ContentFetcher({ files: { open } } as unknown as ContentFetcherDeps)
  const sha256 = createHash('sha256').update(piece).update(piece).digest()
  const asked = [fetcher.storedSha256('a'), fetcher.storedSha256('a')]
  expect(await Promise.all(asked)).toEqual([sha256, sha256])
  expect([openCount, readCount]).toEqual([1, 2])
  expect(await fetcher.storedSha256('a')).toEqual(sha256)
  expect(readCount).toBe(2)
})
