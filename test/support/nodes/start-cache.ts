// Moves the cache of a lone node into memory.
import type { CacheGroup } from '../../../src/cache/cache-group.ts'

export const CACHE_BYTES_MAX = 256 * 1024 * 1024

export async function startCache(cacheGroup: CacheGroup): Promise<void> {
  cacheGroup.start()
  while (!cacheGroup.isLeading) await new Promise((resolve) => setImmediate(resolve))
}
