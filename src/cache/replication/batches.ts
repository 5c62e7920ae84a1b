// Changes of the cache that were made together, as the primary sends them to the other members.
import { latin1Of } from '../../base/latin1.ts'
import type { CacheBatch, CachePoint } from '../../peers/service-messages.ts'
import { PREFIXES } from '../../storage/keyspace.ts'
import { holdIn } from '../mixed/hold.ts'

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

/** The store keys of each batch that a reader has asked about. */
const writtenKeys = new WeakMap<CacheBatch, ReadonlySet<string>>()

/** Whether a batch writes or holds any of these store keys, which have one character per byte. */
export function touches(batch: CacheBatch, storeKeys: readonly string[]): boolean {
  let keys = writtenKeys.get(batch)
  if (keys === undefined) {
    const isHold = ({ key }: CacheBatch['records'][number]): boolean => key[0] === PREFIXES.hold
    const all = batch.records.flatMap((one) => (isHold(one) && one.value ? holdIn(one.key, one.value).keys : [one.key]))
    writtenKeys.set(batch, (keys = new Set(all.map(latin1Of))))
  }
  return storeKeys.some((key) => keys.has(key))
}

/** Call this when a batch is no longer pending. It may be kept for members that are behind. */
export function forgetKeys(batch: CacheBatch): void {
  writtenKeys.delete(batch)
}
