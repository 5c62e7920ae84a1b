// Shows the replicated state as if the cache in memory were still part of it. Backups have this form, so a restored cluster finds the
// entries there and moves them into memory.
import { must } from '../base/assert.ts'
import { latin1Of } from '../base/latin1.ts'
import { chargedBytesOf, isInPieces } from '../state/collection-records.ts'
import { ROOT_TENANT_ID } from '../state/commands/commands.ts'
import { APPLIED_KEY, decodeAppliedPoint, encodeAppliedPoint } from '../state/meta-records.ts'
import { addToSum, markerChecksum, takeFromSum } from '../state/state-hash.ts'
import { pieceStoreKeysOf } from '../state/string-pieces.ts'
import { combinedUsage } from '../state/tables/usage.ts'
import {
  PREFIXES,
  byPrefix,
  dataKey,
  isExpiryKey,
  parseExpiryKey,
  prefixRange,
  tenantIdOfKey,
  usageKey,
  wholeRange,
} from '../storage/keyspace.ts'
import { entriesOf } from '../storage/ordered-store.ts'
import type { OrderedStore, RangeOptions, StoreEntry, StoreIterator, StoreSnapshot } from '../storage/ordered-store.ts'
import { decodeRecord, recordChecksum } from '../storage/record.ts'
import { CACHE_RECORD_KEY } from './stored-cache-reader.ts'

type Source = Pick<OrderedStore, 'snapshot'>

/**
 * Where a backup takes each kind of record from. The replicated state may still have cache entries that have been moved into memory. Their
 * newest versions are there.
 */
const SOURCES = byPrefix<'state' | 'memory' | 'both' | 'combined' | 'neither'>({
  cache: 'memory',
  expiry: 'both',
  fieldExpiry: 'both',
  usage: 'combined',
  eviction: 'neither',
  hold: 'neither',
  lock: 'neither',
  staged: 'neither',
  meta: 'state',
  entity: 'state',
  apiKey: 'state',
  eventWindow: 'state',
  subscribers: 'state',
  lostValues: 'state',
  keySecret: 'state',
  resultMemory: 'state',
  endedSessions: 'state',
  value: 'state',
  blob: 'state',
  event: 'state',
  result: 'state',
  audit: 'state',
})
const prefixesFrom = (...sources: readonly string[]): number[] =>
  [...SOURCES].flatMap(([prefix = 0, source]) => (sources.includes(source) ? prefix : []))

/** Whether the replicated state has cache entries, apart from the in-sync set, which does not expire. */
async function hasStoredEntries(values: StoreSnapshot): Promise<boolean> {
  const inSyncKey = dataKey(PREFIXES.cache, ROOT_TENANT_ID, CACHE_RECORD_KEY)
  for await (const { key } of entriesOf(values, { ...prefixRange(PREFIXES.cache), keysOnly: true })) {
    if (!key.equals(inSyncKey)) return true
  }
  return false
}

const isCacheExpiry = (key: Buffer): boolean => parseExpiryKey(key).storeKey[0] === PREFIXES.cache

const checksumOf = ({ key, value }: StoreEntry): number =>
  value.length === 0 ? markerChecksum(key) : recordChecksum(value)

/** `held`: the store keys of cache entries to leave out. */
export async function wholeState(
  values: StoreSnapshot,
  entries: StoreSnapshot,
  held: ReadonlySet<string>,
): Promise<Source> {
  const omitted = new Set([...held].flatMap((text) => [text, ...piecesOf(entries, Buffer.from(text, 'latin1'))]))
  const usage = await usageIn(values, entries, omitted)
  const applied = decodeAppliedPoint(must(values.get(APPLIED_KEY), 'a state has an applied point'))
  let { contentSum } = applied
  // The expiry indexes grow with the values, and the backup's first byte waits for this. So they are only read if they can name cache entries.
  const shared = (await hasStoredEntries(values)) ? prefixesFrom('both') : []
  const replacedPrefixes = new Set([...prefixesFrom('memory', 'combined', 'neither'), ...shared])
  const isReplaced = (key: Buffer): boolean =>
    replacedPrefixes.has(key[0] ?? 0) && (!isExpiryKey(key) || isCacheExpiry(key))
  for (const prefix of replacedPrefixes) {
    for await (const entry of entriesOf(values, prefixRange(prefix))) {
      if (isReplaced(entry.key)) contentSum = takeFromSum(contentSum, checksumOf(entry))
    }
  }
  for (const entry of usage) contentSum = addToSum(contentSum, checksumOf(entry))
  for await (const entry of cacheRecords(entries, omitted)) contentSum = addToSum(contentSum, checksumOf(entry))
  // The format of the restored state must also cover its cache entries.
  const cachePoint = entries.get(APPLIED_KEY)
  const cached = cachePoint === undefined ? applied : decodeAppliedPoint(cachePoint)
  const point = encodeAppliedPoint({ ...applied, contentSum, format: Math.max(applied.format, cached.format) })
  const records = async function* (): AsyncGenerator<StoreEntry> {
    yield { key: APPLIED_KEY, value: point }
    for await (const entry of entriesOf(values, wholeRange())) {
      if (!entry.key.equals(APPLIED_KEY) && !isReplaced(entry.key)) yield entry
    }
    yield* usage
    yield* cacheRecords(entries, omitted)
  }
  const close = async (): Promise<void> => void (await Promise.all([values.close(), entries.close()]))
  const snapshot = (): StoreSnapshot => ({
    get: (key) => (APPLIED_KEY.equals(key) ? point : values.get(key)),
    iterate: (range) => (isWhole(range) ? iteratorOf(records(), close) : values.iterate(range)),
    // The records are only read later.
    close: async () => {},
  })
  return { snapshot }
}

function piecesOf(entries: StoreSnapshot, key: Buffer): string[] {
  const bytes = entries.get(key)
  const record = bytes && decodeRecord(key, bytes)
  return record && isInPieces(record) ? pieceStoreKeysOf(key, record.payload).map(latin1Of) : []
}

async function* cacheRecords(entries: StoreSnapshot, omitted: ReadonlySet<string>): AsyncGenerator<StoreEntry> {
  const isOmitted = (key: Buffer): boolean =>
    omitted.has(latin1Of(isExpiryKey(key) ? parseExpiryKey(key).storeKey : key))
  for (const prefix of prefixesFrom('memory', 'both')) {
    for await (const entry of entriesOf(entries, prefixRange(prefix)))
      if (omitted.size === 0 || !isOmitted(entry.key)) yield entry
  }
}

async function usageIn(
  values: StoreSnapshot,
  entries: StoreSnapshot,
  omitted: ReadonlySet<string>,
): Promise<StoreEntry[]> {
  const omittedBytes = new Map<string, number>()
  for (const key of [...omitted].map((text) => Buffer.from(text, 'latin1'))) {
    const record = entries.get(key)
    const sizeBytes = record === undefined ? 0 : chargedBytesOf(key, decodeRecord(key, record))
    const name = latin1Of(usageKey(tenantIdOfKey(key)))
    omittedBytes.set(name, (omittedBytes.get(name) ?? 0) + sizeBytes)
  }
  const keys = new Map<string, Buffer>()
  for (const store of [values, entries]) {
    for await (const { key } of entriesOf(store, { ...prefixRange(PREFIXES.usage), keysOnly: true })) {
      keys.set(key.toString('latin1'), key)
    }
  }
  return [...keys].map(([name, key]) => ({
    key,
    value: combinedUsage(key, values.get(key), entries.get(key), omittedBytes.get(name) ?? 0),
  }))
}

function isWhole({ end, start }: RangeOptions): boolean {
  const whole = wholeRange()
  return whole.start.equals(start) && whole.end.equals(end)
}

function iteratorOf(records: AsyncGenerator<StoreEntry>, onClose: () => Promise<void>): StoreIterator {
  async function next(countMax: number, sizeBytesMax = Number.POSITIVE_INFINITY): Promise<StoreEntry[]> {
    const found: StoreEntry[] = []
    let sizeBytes = 0
    while (found.length < countMax && sizeBytes < sizeBytesMax) {
      const { done, value } = await records.next()
      if (done === true) break
      found.push(value)
      sizeBytes += value.key.length + value.value.length
    }
    return found
  }
  return {
    next,
    skip: async (countMax) => (await next(countMax)).length,
    close: async () => {
      await records.return(undefined)
      await onClose()
    },
  }
}
