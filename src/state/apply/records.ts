// Writes and removes values and cache entries. A record, its expiration, its position in the eviction index and its tenant's usage always
// change together.
import { must } from '../../base/assert.ts'
import { InsiError } from '../../base/errors.ts'
import { isExpired } from '../../base/expiry.ts'
import { encodeKey, isTextKey } from '../../contract/encoded-key.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import { PREFIXES, dataKey, evictionKey, expiryKey, fieldExpiryKey, tenantIdOfKey } from '../../storage/keyspace.ts'
import type { DataPrefix } from '../../storage/keyspace.ts'
import { decodeRecord, encodeHeadRecord, encodeRecord } from '../../storage/record.ts'
import type { RecordContent } from '../../storage/record.ts'
import { writeChangeOf } from '../changes.ts'
import {
  chargedBytesOf,
  fieldsDueMsOf,
  isInPieces,
  isPage,
  isPiece,
  mayBeQueue,
  ownExpiryOf,
  pagesKeyOf,
  storedContentOf,
} from '../collection-records.ts'
import { accepted } from '../commands/commands.ts'
import type { CommandResult, NoticeCommand, Space, TenantId, TenantLimits } from '../commands/commands.ts'
import { nameOf } from '../database-keys.ts'
import { addFeature } from '../formats.ts'
import { pieceStoreKeysOf } from '../string-pieces.ts'
import type { ExpiryIndex } from '../tables/expiry-index.ts'
import { quotaRejection } from '../tables/usage.ts'
import type { EntryContext } from './entry-context.ts'
import { notify } from './notices.ts'

/** Error messages show at most this many characters of a key. */
const KEY_CHARS_SHOWN_MAX = 200

/** A key's current record. If `stored` has expired, it still counts toward the usage, but must not be visible to anyone. */
export interface Cell {
  readonly storeKey: Buffer
  readonly space: Space
  readonly tenantId: TenantId
  readonly raw: Buffer | undefined
  readonly stored: RecordContent | undefined
  /** When a large command has read it. For that command, it has not expired since. */
  readonly seenAtMs?: number
}

export function prefixOf(space: Space | 'blob'): DataPrefix {
  if (space === 'blob') return PREFIXES.blob
  return space === 'value' ? PREFIXES.value : PREFIXES.cache
}

export function cellOf(tx: EntryContext, space: Space, tenantId: TenantId, key: Uint8Array): Cell {
  return readCell(tx, space, tenantId, dataKey(prefixOf(space), tenantId, key))
}

/** The cell of another key beside `cell`, only to find out what to fetch. Unlike cellOf(), it does not count as work of the entry. */
export function peekCell(tx: EntryContext, { tenantId, space }: Cell, key: Uint8Array): Cell {
  const storeKey = dataKey(prefixOf(space), tenantId, key)
  const raw = tx.writes.peek(storeKey)
  return { storeKey, space, tenantId, raw, stored: raw && decodeRecord(storeKey, raw) }
}

/** The cell of a key that was found in the store. */
export function cellAt(tx: EntryContext, storeKey: Buffer): Cell {
  return readCell(tx, storeKey[0] === PREFIXES.value ? 'value' : 'cache', tenantIdOfKey(storeKey), storeKey)
}

/** The record, or undefined if it does not exist or has expired. */
export function liveRecord(tx: EntryContext, { stored }: Cell): RecordContent | undefined {
  return stored !== undefined && !isExpired(stored.expiresAtMs, tx.timeMs) ? stored : undefined
}

/** Formats a stored key for error messages. */
export function shownKey(key: Uint8Array): string {
  const name = Buffer.from(nameOf(key))
  const text = encodeKey(name, name.length === 0 || isTextKey(name) ? null : 'escaped')
  return text.length > KEY_CHARS_SHOWN_MAX ? `${text.slice(0, KEY_CHARS_SHOWN_MAX)}…` : text
}

/** Includes the key, so that callers that list many keys know which one is affected. */
export function valueLost(key: Uint8Array): InsiError {
  return new InsiError('VALUE_LOST', `The value of the key '${shownKey(key)}' was damaged on disk and is lost`)
}

export interface RecordWrite {
  readonly limits: TenantLimits
  readonly value: Uint8Array
  /** Of the key's own TTL. */
  readonly expiresAtMs: number
  /** Whether the record can be evicted. */
  readonly evict: boolean
  /** The value is the head of a collection. */
  readonly isCollection?: boolean
  /** If the record has been the head of a collection, its pages are still in use. */
  readonly keepsPages?: boolean
}

/** Writes a record. If it exceeds `limits`, returns the rejection and changes nothing. */
export function writeRecord(tx: EntryContext, cell: Cell, write: RecordWrite): CommandResult | undefined {
  const { storeKey, space, tenantId, raw, stored } = cell
  const { limits, isCollection = false } = write
  const content = storedContentOf({ payload: write.value, expiresAtMs: write.expiresAtMs, isCollection })
  const { expiresAtMs, payload: value } = content
  const { usage } = tx.tables
  const deltaBytes = chargedBytesOf(storeKey, content) - (stored === undefined ? 0 : chargedBytesOf(storeKey, stored))
  const rejection = quotaRejection(limits, space, usage.bytesIn(tenantId, space), deltaBytes)
  if (rejection !== undefined) return rejection
  const previousExpiresAtMs = stored?.expiresAtMs ?? 0
  notifyIfExpired(tx, cell)
  if (previousExpiresAtMs !== expiresAtMs) {
    removeExpiry(tx, storeKey, previousExpiresAtMs)
    addExpiry(tx, storeKey, expiresAtMs)
  }
  moveFieldExpiry(tx, cell, fieldsDueMsOf(content))
  removeEvictable(tx, cell)
  const isKey = !isPage(storeKey)
  if (space === 'cache' && isKey && (write.evict || tx.tables.useOrder !== null))
    addEvictable(tx, cell, mayBeQueue(content))
  tx.writes.put(storeKey, (isCollection ? encodeHeadRecord : encodeRecord)(storeKey, tx.index, expiresAtMs, value), raw)
  if (isCollection) addFeature(tx, 'collections')
  if (stored?.isLost === true) tx.tables.lostValues.change(tx, tenantId, -1)
  if (space === 'cache' && isKey && stored === undefined) tx.tables.cacheCount.change(tx, 1)
  tx.tables.keyCounts.change(tx, storeKey, stored === undefined ? null : ownExpiryOf(stored), write.expiresAtMs)
  if (deltaBytes !== 0) usage.charge(tx, tenantId, space, deltaBytes)
  if (tx.changes.isHeard && isKey) tx.changes.add(writeChangeOf(storeKey, tx.index, content, stored?.revision))
  if (!isKey) noteReplaced(tx, cell)
  if (write.keepsPages !== true) releasePages(tx, cell)
  return undefined
}

/** Reports what the executor has done to a key. */
export function applyNotice(
  tx: EntryContext,
  { tenantId, event, key, space }: Omit<NoticeCommand, 'timeMs' | 'type'>,
): CommandResult {
  notify(tx, { tenantId, storeKey: dataKey(prefixOf(space), tenantId, key) }, event)
  return accepted(tx.index)
}

/** Removes a cell's record and subtracts its size from the usage. The cell must have a record. */
export function removeRecord(tx: EntryContext, cell: Cell, keepsPages = false): void {
  const { storeKey, space, tenantId } = cell
  const raw = must(cell.raw, 'the cell has a record')
  const stored = must(cell.stored, 'the cell has a record')
  const { expiresAtMs, isLost, revision } = stored
  notifyIfExpired(tx, cell)
  removeExpiry(tx, storeKey, expiresAtMs)
  moveFieldExpiry(tx, cell, 0)
  removeEvictable(tx, cell)
  tx.writes.delete(storeKey, raw)
  if (isLost) tx.tables.lostValues.change(tx, tenantId, -1)
  const isKey = !isPage(storeKey)
  if (space === 'cache' && isKey) tx.tables.cacheCount.change(tx, -1)
  tx.tables.keyCounts.change(tx, storeKey, ownExpiryOf(stored), null)
  const releasedBytes = chargedBytesOf(storeKey, stored)
  if (releasedBytes !== 0) tx.tables.usage.charge(tx, tenantId, space, -releasedBytes)
  if (tx.changes.isHeard && isKey) tx.changes.add(writeChangeOf(storeKey, tx.index, null, revision))
  if (!isKey) noteReplaced(tx, cell)
  if (!keepsPages) releasePages(tx, cell)
}

function noteReplaced(tx: EntryContext, { storeKey, stored }: Cell): void {
  if (stored?.isLost === false && isPiece(storeKey)) tx.changes.add({ type: 'piece', storeKey, before: stored.payload })
}

function notifyIfExpired(tx: EntryContext, cell: Cell): void {
  const { seenAtMs = tx.timeMs, stored } = cell
  if (stored === undefined || !isExpired(stored.expiresAtMs, seenAtMs)) return
  const hasOwnTtl = ownExpiryOf(stored) === stored.expiresAtMs
  if (hasOwnTtl && !isPage(cell.storeKey)) tx.tables.expiredCounts.add(tx, cell.tenantId)
  for (const event of hasOwnTtl ? ['expired'] : ['hexpired', 'del']) notify(tx, cell, event)
}

/** Leaves the pages of a cell's collection to the removal of expired records. The pieces of a string are removed at once. */
function releasePages(tx: EntryContext, { tenantId, storeKey, stored }: Cell): void {
  const pagesKey = pagesKeyOf(storeKey, stored)
  // A purge removes all pages anyway.
  if (pagesKey === null || tx.tables.tenants.tenant(tenantId)?.status === 'deleting') return
  if (stored !== undefined && isInPieces(stored)) {
    for (const key of pieceStoreKeysOf(storeKey, stored.payload)) {
      const piece = cellAt(tx, key)
      if (piece.stored !== undefined) removeRecord(tx, piece)
    }
    return
  }
  const write = { limits: UNLIMITED, value: Buffer.alloc(0), expiresAtMs: Math.max(1, tx.timeMs), evict: false }
  writeRecord(tx, cellAt(tx, pagesKey), write)
}

function readCell(tx: EntryContext, space: Space, tenantId: TenantId, storeKey: Buffer): Cell {
  const raw = tx.writes.get(storeKey)
  return { storeKey, space, tenantId, raw, stored: raw === undefined ? undefined : decodeRecord(storeKey, raw) }
}

function addExpiry(tx: EntryContext, storeKey: Buffer, expiresAtMs: number): void {
  if (expiresAtMs !== 0) addMarker(tx, tx.tables.expiry, expiryKey(expiresAtMs, storeKey))
}

function removeExpiry(tx: EntryContext, storeKey: Buffer, expiresAtMs: number): void {
  if (expiresAtMs !== 0) removeMarker(tx, tx.tables.expiry, expiryKey(expiresAtMs, storeKey))
}

function moveFieldExpiry(tx: EntryContext, { storeKey, stored }: Cell, dueMs: number): void {
  const beforeMs = fieldsDueMsOf(stored)
  if (beforeMs === dueMs) return
  if (beforeMs !== 0) removeMarker(tx, tx.tables.fieldExpiry, fieldExpiryKey(beforeMs, storeKey))
  if (dueMs !== 0) addMarker(tx, tx.tables.fieldExpiry, fieldExpiryKey(dueMs, storeKey))
}

function addMarker(tx: EntryContext, index: ExpiryIndex, key: Buffer): void {
  tx.writes.putMarker(key)
  index.add(key)
  if (tx.writes.isTentative) tx.writes.onRollback(() => index.remove(key))
}

function removeMarker(tx: EntryContext, index: ExpiryIndex, key: Buffer): void {
  tx.writes.deleteMarker(key)
  index.remove(key)
  if (tx.writes.isTentative) tx.writes.onRollback(() => index.add(key))
}

// The eviction index has the order in which a tenant's cache entries were written, so that the oldest can be evicted first. It only contains
// entries written with `evict`, so it costs nothing without them.

/** Adds a cache entry written by the current log entry to the end of the eviction index. */
function addEvictable(tx: EntryContext, { tenantId, storeKey }: Cell, isQueue: boolean): void {
  const { usage, useOrder, evictionWindows } = tx.tables
  if (useOrder !== null) {
    const text = storeKey.toString('latin1')
    useOrder.note(tenantId, text, isQueue)
    if (tx.writes.isTentative) tx.writes.onRollback(() => useOrder.remove(tenantId, text))
    return
  }
  const key = evictionKey(tx.index, storeKey)
  tx.writes.putMarker(key)
  evictionWindows.get(tenantId)?.add(key)
  if (tx.writes.isTentative) tx.writes.onRollback(() => evictionWindows.get(tenantId)?.remove(key))
  const row = usage.get(tenantId)
  usage.set(tx, tenantId, { ...row, evictableCount: row.evictableCount + 1 })
}

export function isEvictable(tx: EntryContext, cell: Cell): boolean {
  return markerOf(tx, cell) !== undefined
}

/** Removes a cell's record from the eviction index, if it is there. */
function removeEvictable(tx: EntryContext, cell: Cell): void {
  const { useOrder } = tx.tables
  if (isPage(cell.storeKey)) return
  if (useOrder !== null) {
    const text = cell.storeKey.toString('latin1')
    useOrder.remove(cell.tenantId, text)
    if (tx.writes.isTentative && cell.stored !== undefined) {
      const isQueue = mayBeQueue(cell.stored)
      tx.writes.onRollback(() => useOrder.putBack(cell.tenantId, text, isQueue))
    }
    return
  }
  const key = markerOf(tx, cell)
  if (key === undefined) return
  const { tenantId } = cell
  const { usage, evictionWindows } = tx.tables
  const row = usage.get(tenantId)
  tx.writes.deleteMarker(key)
  evictionWindows.get(tenantId)?.remove(key)
  if (tx.writes.isTentative) tx.writes.onRollback(() => evictionWindows.get(tenantId)?.add(key))
  usage.set(tx, tenantId, { ...row, evictableCount: row.evictableCount - 1 })
}

/** The key of a cell's record in the eviction index. */
function markerOf(tx: EntryContext, { space, tenantId, storeKey, stored }: Cell): Buffer | undefined {
  if (space !== 'cache' || stored === undefined || tx.tables.usage.get(tenantId).evictableCount === 0) return undefined
  const key = evictionKey(stored.revision, storeKey)
  return tx.writes.get(key) === undefined ? undefined : key
}
