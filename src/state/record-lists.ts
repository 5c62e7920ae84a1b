// Lists and counts the values, cache entries and blobs of a tenant, and adds up their sizes.
import { must } from '../base/assert.ts'
import { isExpired } from '../base/expiry.ts'
import { isQueueType } from '../contract/collection-types.ts'
import type { QueueType } from '../contract/collection-types.ts'
import {
  DATA_KEY_OFFSET,
  PREFIXES,
  dataKey,
  dataRange,
  expiryKey,
  fieldExpiryKey,
  parseExpiryKey,
} from '../storage/keyspace.ts'
import type { KeyRange } from '../storage/keyspace.ts'
import { batchesFrom } from '../storage/ordered-store.ts'
import type { RangeOptions, StoreIterator, StoreSnapshot } from '../storage/ordered-store.ts'
import { decodeRecord, isHeadRecord } from '../storage/record.ts'
import { prefixOf, valueLost } from './apply/records.ts'
import {
  PAGE_MARK,
  decodeHead,
  fieldsDueMsOf,
  isInPieces,
  ownExpiryOf,
  summaryOf,
  valueBytesOf,
} from './collection-records.ts'
import type { CollectionSummary } from './collection-records.ts'
import { blobPayload } from './commands/blob-codec.ts'
import type { Space, TenantId } from './commands/commands.ts'
import { TEXT_END_BYTE, isMarked, nameOf } from './database-keys.ts'
import type { LoadedState } from './loaded-state.ts'
import { scanPieces } from './string-pieces.ts'

/** Number of records read at a time. Other requests are processed between steps. */
const STEP_COUNT_MAX = 1000
const STEP_SIZE_BYTES_MAX = 1024 * 1024
/** For records whose size is not known before. */
export const LOOKUPS_PER_STEP = 32
/** More records than this are read in another thread. For fewer, switching threads would take longer than reading them. */
const BRIEF_COUNT_MAX = 200

/** A group is the part of a key up to the first of these after the prefix. */
const SEPARATORS = new Set(Buffer.from(':/'))
/** The memory that a group needs besides its name. */
const GROUP_BYTES = 128

/** A stored record. `revision` is the log index of its last write. `expiresAtMs` is 0 if the key has no TTL. */
export interface StoredRecord {
  /** For a collection: its head, but empty in lists. */
  readonly value: Buffer
  readonly revision: number
  readonly expiresAtMs: number
  readonly collection?: CollectionSummary
}

/** Reads that can take a long time reject with the reason of `signal` soon after it aborts. */
export interface Abortable {
  readonly signal?: AbortSignal | undefined
}

/** The keys of a tenant with a prefix. */
export interface KeySet extends Abortable {
  readonly space: Space | 'blob'
  readonly tenantId: TenantId
  /** Empty means all keys that are stored as text. See database-keys.ts. */
  readonly prefix: Uint8Array
  /** Only keys after this one, or before it if the order is reversed. It must have the prefix. */
  readonly after?: Uint8Array | null
}

export interface ListOptions extends KeySet {
  readonly reverse: boolean
  readonly limit: number
  /** For keys and values together. If the first entry is larger, it is returned by itself. */
  readonly sizeBytesMax: number
}

interface ListedRecord extends StoredRecord {
  readonly key: Buffer
}

export interface ListPage {
  readonly records: readonly ListedRecord[]
  /** Whether the list ended early because of a limit, so that there may be more. */
  readonly hasMore: boolean
}

export interface IterateOptions extends KeySet {
  readonly offset: number
  readonly limit: number
  readonly reverse?: boolean
  /** The list ends with the key that brings the total to this size. */
  readonly sizeBytesMax?: number
}

/**
 * What the keys of a group use together. `group` includes the prefix, and is empty for keys that belong to no group. For marked keys, it has
 * one character for each byte of their names.
 */
interface KeyGroup {
  readonly group: string
  readonly keys: number
  readonly bytes: number
}

export interface GroupsPage {
  readonly groups: readonly KeyGroup[]
  /** The last key, if there may be more. */
  readonly next: Buffer | null
}

export interface GroupOptions extends KeySet {
  /** The page ends after reading this much. */
  readonly keysMax: number
  readonly sizeBytesMax: number
  /** It also ends when its groups need this much memory. */
  readonly groupsBytesMax: number
}

/** Keys that have not expired, without the tenant's prefix. */
export async function listLiveKeys(state: LoadedState, options: IterateOptions, nowMs: number): Promise<Buffer[]> {
  const keys: Buffer[] = []
  const { sizeBytesMax = Number.POSITIVE_INFINITY } = options
  let sizeBytes = 0
  if (options.limit === 0) return keys
  await eachLiveKey(state, options, nowMs, (key) => {
    keys.push(key)
    sizeBytes += key.length
    return keys.length < options.limit && sizeBytes < sizeBytesMax
  })
  return keys
}

/** Skips every key, and returns how many were skipped. */
export function countLiveKeys(state: LoadedState, keySet: KeySet, nowMs: number): Promise<number> {
  return eachLiveKey(state, { ...keySet, offset: Number.POSITIVE_INFINITY, limit: 0 }, nowMs, () => false)
}

/** A hash that has expired fields. `marker` is its key in the index. */
export interface DueHash {
  readonly space: Space
  readonly key: Buffer
  readonly marker: Buffer
}

/** The first hashes with fields that have expired at `nowMs`, or those that follow the marker `after`. */
export async function listDueHashes(
  { store, tables }: LoadedState,
  { after, tenantId, limit }: Pick<IterateOptions, 'after' | 'tenantId' | 'limit'>,
  nowMs: number,
): Promise<DueHash[]> {
  const firstAt = (ms: number): Buffer => fieldExpiryKey(ms, dataKey(PREFIXES.value, tenantId, Buffer.alloc(0)))
  const start = after ? Buffer.concat([after, Buffer.of(0)]) : firstAt(tables.fieldExpiry.readableLeastMs(tenantId))
  const iterator = store.iterate({ start, end: firstAt(Math.floor(nowMs) + 1), keysOnly: true })
  try {
    return (await iterator.next(limit, STEP_SIZE_BYTES_MAX)).map(({ key: marker }) => {
      const { storeKey } = parseExpiryKey(marker)
      return {
        space: storeKey[0] === PREFIXES.cache ? 'cache' : 'value',
        key: storeKey.subarray(DATA_KEY_OFFSET),
        marker,
      }
    })
  } finally {
    await iterator.close()
  }
}

export async function listRecords(state: LoadedState, options: ListOptions, nowMs: number): Promise<ListPage> {
  const page = await readRecords(state, options, nowMs, null)
  if (page !== null) return page
  const snapshot = state.store.snapshot()
  try {
    return must(await readRecords(state, options, nowMs, snapshot), 'it has a snapshot')
  } finally {
    await snapshot.close()
  }
}

/** Null if it needs a snapshot, because the pieces of a string have to match its head. */
async function readRecords(
  { applied, isFrozen, store }: LoadedState,
  options: ListOptions,
  nowMs: number,
  snapshot: StoreSnapshot | null,
): Promise<ListPage | null> {
  const atMs = Math.max(nowMs, applied.timeMs)
  const records: ListedRecord[] = []
  let sizeBytes = 0
  const range = { ...rangeAfterCursor(options), reverse: options.reverse }
  const iterator =
    snapshot?.iterate(range) ?? (options.limit > BRIEF_COUNT_MAX ? store.scan(range) : store.iterate(range))
  try {
    for (;;) {
      options.signal?.throwIfAborted()
      const wanted = Math.min(STEP_COUNT_MAX, options.limit + 1 - records.length)
      const entries = await iterator.next(wanted, STEP_SIZE_BYTES_MAX)
      if (entries.length === 0) return { records, hasMore: false }
      for (const { key: storeKey, value: bytes } of entries) {
        const record = decodeRecord(storeKey, bytes)
        const { payload, revision, expiresAtMs, isCollection, isLost } = record
        if (isExpired(expiresAtMs, atMs)) continue
        const key = storeKey.subarray(DATA_KEY_OFFSET)
        sizeBytes += key.length + valueBytesOf(record)
        const isFull = records.length >= options.limit || (records.length > 0 && sizeBytes > options.sizeBytesMax)
        if (isFull) return { records, hasMore: true }
        if (isLost) throw valueLost(key)
        if (isInPieces(record)) {
          if (snapshot === null && isFrozen !== true) return null
          const value = await scanPieces(snapshot ?? store, storeKey, payload)
          if (value === null) throw valueLost(key)
          records.push({ key, value, revision, expiresAtMs })
          continue
        }
        const due = isExpired(fieldsDueMsOf(record), atMs) && ({ hasExpiredFields: true } as const)
        const content = isCollection
          ? { value: Buffer.alloc(0), collection: { ...summaryOf(payload), ...due } }
          : { value: payload }
        records.push({ key, ...content, revision, expiresAtMs: ownExpiryOf(record) })
      }
    }
  } finally {
    await iterator.close()
  }
}

/** The keys that have not expired at `nowMs`, a few at a time. Each has the size of its value or head, and that of its pages. */
export async function* readSizes({ store }: LoadedState, keySet: KeySet, nowMs: number) {
  for await (const entries of batchesFrom(store.scan(rangeAfterCursor(keySet)))) {
    yield entries.flatMap(({ key, value }) => {
      const record = decodeRecord(key, value)
      const { expiresAtMs, isCollection, payload } = record
      const pagesBytes = isCollection && !isInPieces(record) ? decodeHead(payload).pagesBytes : 0
      return isExpired(expiresAtMs, nowMs)
        ? []
        : { key: Buffer.from(key.subarray(DATA_KEY_OFFSET)), sizeBytes: valueBytesOf(record), pagesBytes }
    })
  }
}

export interface QueueHead {
  readonly key: Buffer
  readonly type: QueueType
  readonly members: number
  readonly expiresAtMs: number
}

/** The lists, sorted sets and streams among the next records of all databases, even if they have expired. `next` is null at the end. */
export async function readQueueHeads(
  { store }: LoadedState,
  options: { space: Space; tenantId: TenantId; after: Buffer | null; countMax: number },
): Promise<{ heads: QueueHead[]; recordCount: number; next: Buffer | null }> {
  const { after, countMax, tenantId, space } = options
  const keyOf = (...parts: Buffer[]): Buffer => dataKey(prefixOf(space), tenantId, Buffer.concat(parts))
  const iterator = store.scan({ start: after === null ? keyOf() : keyOf(after, Buffer.of(0)), end: keyOf(PAGE_MARK) })
  let entries
  try {
    entries = await iterator.next(countMax, STEP_SIZE_BYTES_MAX)
  } finally {
    await iterator.close()
  }
  const heads: QueueHead[] = []
  for (const { key, value } of entries) {
    if (!isHeadRecord(value)) continue
    const { expiresAtMs, payload } = decodeRecord(key, value)
    const { memberCount: members, type } = decodeHead(payload)
    if (isQueueType(type)) heads.push({ key: key.subarray(DATA_KEY_OFFSET), type, members, expiresAtMs })
  }
  const last = entries.at(-1)?.key.subarray(DATA_KEY_OFFSET)
  return { heads, recordCount: entries.length, next: last === undefined ? null : Buffer.from(last) }
}

/** Adds up the sizes of keys and values, or of the content of blobs, by group. */
export async function readGroups(state: LoadedState, options: GroupOptions, nowMs: number): Promise<GroupsPage> {
  const atMs = Math.max(nowMs, state.applied.timeMs)
  const groups = new Map<string, KeyGroup>()
  let [readCount, readBytes, groupsBytes] = [0, 0, 0]
  options.signal?.throwIfAborted()
  for await (const entries of batchesFrom(state.store.scan(rangeAfterCursor(options)))) {
    for (const { key: storeKey, value } of entries) {
      const { expiresAtMs, isCollection, payload } = decodeRecord(storeKey, value)
      const key = storeKey.subarray(DATA_KEY_OFFSET)
      readBytes += key.length + payload.length
      if (isExpired(expiresAtMs, atMs)) continue
      const group = groupOf(key, options.prefix.length)
      const { bytes, keys } = groups.get(group) ?? { keys: 0, bytes: 0 }
      if (keys === 0) groupsBytes += GROUP_BYTES + group.length
      const sizeBytes =
        options.space === 'blob'
          ? blobPayload.decode(payload).sizeBytes
          : key.length + (isCollection ? summaryOf(payload).sizeBytes : payload.length)
      groups.set(group, { group, keys: keys + 1, bytes: bytes + sizeBytes })
    }
    readCount += entries.length
    if (readCount >= options.keysMax || readBytes >= options.sizeBytesMax || groupsBytes >= options.groupsBytesMax) {
      return { groups: [...groups.values()], next: entries.at(-1)?.key.subarray(DATA_KEY_OFFSET) ?? null }
    }
    options.signal?.throwIfAborted()
  }
  return { groups: [...groups.values()], next: null }
}

function groupOf(key: Buffer, prefixLength: number): string {
  const end = key.findIndex((byte, at) => at >= prefixLength && SEPARATORS.has(byte))
  const group = key.subarray(0, end + 1)
  return isMarked(key) ? nameOf(group).toString('latin1') : group.toString('utf8')
}

/**
 * Skips the first `offset` keys that have not expired, and calls `visit` for the others in order until it returns false. Resolves with the
 * number of skipped keys.
 */
async function eachLiveKey(
  state: LoadedState,
  { limit, offset, ...keySet }: IterateOptions,
  nowMs: number,
  visit: (key: Buffer) => boolean,
): Promise<number> {
  const atMs = Math.max(nowMs, state.applied.timeMs)
  const { iterator, keysOnly } = await openKeys(state, keySet, atMs, offset + limit, offset === Infinity)
  let skippedCount = 0
  try {
    const unreadCount = keysOnly ? offset : 0
    while (skippedCount < unreadCount) {
      keySet.signal?.throwIfAborted()
      const stepCount = Math.min(STEP_COUNT_MAX, unreadCount - skippedCount)
      const found = await iterator.skip(stepCount)
      skippedCount += found
      if (found < stepCount) return skippedCount
    }
    for (;;) {
      keySet.signal?.throwIfAborted()
      const entries = await iterator.next(Math.min(STEP_COUNT_MAX, offset - skippedCount + limit), STEP_SIZE_BYTES_MAX)
      if (entries.length === 0) return skippedCount
      for (const { key, value } of entries) {
        if (!keysOnly && isExpired(decodeRecord(key, value).expiresAtMs, atMs)) continue
        if (skippedCount < offset) skippedCount += 1
        else if (!visit(key.subarray(DATA_KEY_OFFSET))) return skippedCount
      }
    }
  } finally {
    await iterator.close()
  }
}

/** The part of the expiry index with the records that expire from `sinceMs` through `untilMs`. */
export function expiringBetween(tenantId: TenantId, sinceMs: number, untilMs: number): RangeOptions {
  const firstAt = (ms: number): Buffer => expiryKey(ms, dataKey(PREFIXES.value, tenantId, Buffer.alloc(0)))
  return { start: firstAt(sinceMs), end: firstAt(Math.floor(untilMs) + 1), keysOnly: true }
}

/** The values only have to be read if there may be expired records that have not been removed yet. */
async function openKeys(
  { isFrozen, store, tables }: LoadedState,
  keySet: Omit<IterateOptions, 'limit' | 'offset'>,
  atMs: number,
  countMax: number,
  isOnlyCounted: boolean,
): Promise<{ readonly iterator: StoreIterator; readonly keysOnly: boolean }> {
  const range = { ...rangeAfterCursor(keySet), reverse: keySet.reverse === true }
  if (isFrozen === true || tables.knowsExpiry) {
    const keysOnly = isFrozen !== true && tables.expiry.soonestMs(keySet.tenantId) > atMs
    const options = { ...range, keysOnly, isOnlyCounted: keysOnly && isOnlyCounted }
    return { iterator: countMax > BRIEF_COUNT_MAX ? store.scan(options) : store.iterate(options), keysOnly }
  }
  const snapshot = store.snapshot()
  const markers = snapshot.iterate(expiringBetween(keySet.tenantId, 0, atMs))
  try {
    const keysOnly = (await markers.skip(1)) === 0
    return { iterator: snapshot.iterate({ ...range, keysOnly }), keysOnly }
  } finally {
    await Promise.all([markers.close(), snapshot.close()])
  }
}

export function rangeAfterCursor({
  space,
  tenantId,
  prefix,
  after = null,
  reverse = false,
}: KeySet & { reverse?: boolean }): RangeOptions {
  const range = dataRange(prefixOf(space), tenantId, prefix)
  const whole =
    prefix.length > 0 ? range : limitEnd(range, dataKey(prefixOf(space), tenantId, Buffer.of(TEXT_END_BYTE)))
  if (after === null) return whole
  const cursor = dataKey(prefixOf(space), tenantId, after)
  return reverse ? limitEnd(whole, cursor) : limitStart(whole, Buffer.concat([cursor, Buffer.of(0)]))
}

function limitStart(range: KeyRange, start: Buffer): KeyRange {
  return start.compare(range.start) > 0 ? { ...range, start } : range
}

function limitEnd(range: KeyRange, end: Buffer): KeyRange {
  return end.compare(range.end) < 0 ? { ...range, end } : range
}
