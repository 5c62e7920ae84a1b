// Changes of the cache that were made together, as the leader sends them to the other members.
import type { CacheBatch, CachePoint } from '../../peers/service-messages.ts'

/** What a small record takes up besides its bytes. */
const RECORD_BYTES = 400

const sizeOf = ({ key, value }: CacheBatch['records'][number]): number =>
  RECORD_BYTES + key.length + (value?.length ?? 0)

/** The memory that a batch takes up. */
export function sizeOfBatch({ records }: CacheBatch): number {
  return records.reduce((sum, record) => sum + sizeOf(record), 0)
}

/** Divides records into parts of about `sizeBytesMax`. */
export function partsOf(records: CacheBatch['records'], sizeBytesMax: number): CacheBatch['records'][] {
  const parts: CacheBatch['records'][number][][] = []
  let sizeBytes = Number.POSITIVE_INFINITY
  for (const record of records) {
    if (sizeBytes > sizeBytesMax) {
      parts.push([])
      sizeBytes = 0
    }
    parts.at(-1)?.push(record)
    sizeBytes += sizeOf(record)
  }
  return parts
}

export function isSame(one: CachePoint, other: CachePoint): boolean {
  return one.index === other.index && one.term === other.term
}
