// Defines and encodes all keys in the store of the state. No other module creates or parses keys. Integers are big-endian, so that byte
// order equals numeric order. For the format of records, see record.ts.
import { assert } from '../base/assert.ts'

/** First byte of the keys that are not part of the state: those of the store itself (see level-batch-links.ts), and key counts. */
export const STORE_PREFIX = 0x00
const KEY_COUNT_KIND = 0x03

/** Whether a key may be written to a store. */
export const isWritableKey = (key: Uint8Array): boolean =>
  key.length > 0 && (key[0] !== STORE_PREFIX || key[1] === KEY_COUNT_KIND)

/** See state/tables/noted-key-counts.ts. Null is for its mark. */
export function keyCountKey(section: number | null): Buffer {
  const bytes = Buffer.allocUnsafe(section === null ? 2 : 8)
  bytes[0] = STORE_PREFIX
  bytes[1] = KEY_COUNT_KIND
  if (section !== null) bytes.writeUIntBE(section, 2, 6)
  return bytes
}

/** The first byte of the keys of each kind of record. The comments show the rest of the key, and what the record contains. */
export const PREFIXES = {
  /** name (ASCII): the applied point, the installed snapshot and lost events. */
  meta: 0x01,
  /** tenantId u32 */
  entity: 0x02,
  /** keyUuid (UTF-8) */
  apiKey: 0x03,
  /** tenantId u32 */
  usage: 0x04,
  /** tenantId u32: which events are stored, and the event quota. */
  eventWindow: 0x05,
  /** tenantId u32 */
  subscribers: 0x06,
  /** tenantId u32: their number. */
  lostValues: 0x07,
  /** Nothing: the secret from which tokens are derived. */
  keySecret: 0x08,
  /** tenantId u32: a summary of the remembered results. */
  resultMemory: 0x09,
  /** tenantId u32: ended console sessions. */
  endedSessions: 0x0a,
  /** tenantId u32: how far the latest large commit is. */
  lock: 0x0b,
  /** tenantId u32 | key bytes */
  value: 0x10,
  /** tenantId u32 | key bytes */
  cache: 0x11,
  /** tenantId u32 | expiresAtMs u48 | space u8 | key bytes: empty, for each value or cache entry with a TTL. */
  expiry: 0x12,
  /** tenantId u32 | revision u48 | key bytes: empty, for each cache entry that can be evicted. */
  eviction: 0x13,
  /** tenantId u32 | key bytes: a blob without its content. */
  blob: 0x14,
  /** id 16: what a mixed write will do to cache entries. Only in the cache in memory. */
  hold: 0x15,
  /** tenantId u32 | number u32: a part of a large commit, or of its reply. */
  staged: 0x17,
  /** The same as for `expiry`: empty, for each hash with a field that expires before its record does. */
  fieldExpiry: 0x19,
  /** tenantId u32 | number u48 */
  event: 0x20,
  /** tenantId u32 | idempotency key 16: a remembered result, in the order in which the keys were created. */
  result: 0x21,
  /** revision u48 | tenantId u32 | isBulk u8: a record of the audit log, with the tenant that caused it. */
  audit: 0x22,
} as const

/** Reserved for keys that are never stored. See cache/replication/replies.ts. */
export const REPLIES_PREFIX = 0x16
/** The same. See state/apply/notices.ts. */
export const NOTICE_PREFIX = 0x18

export type RecordKind = keyof typeof PREFIXES

/** Salvage, restore, purge, backups and usage each have such a table. A new kind of record does not compile until it is in all of them. */
export type ForEachKind<Rule> = Readonly<Record<RecordKind, Rule>>

/** The rules of a table by the prefixes of their kinds, in the order of the table. */
export function byPrefix<Rule>(rules: ForEachKind<Rule>): ReadonlyMap<number | undefined, Rule> {
  return new Map(Object.entries(rules).map(([kind, rule]) => [PREFIXES[kind as RecordKind], rule]))
}

/** There is only one record with this prefix. */
export const KEY_SECRET_KEY = Buffer.of(PREFIXES.keySecret)

/** The prefixes that are followed by a tenant ID and a key. */
export type DataPrefix = typeof PREFIXES.value | typeof PREFIXES.cache | typeof PREFIXES.blob

/** Offset of the caller's own key in the key of a value, cache entry or blob. */
export const DATA_KEY_OFFSET = 5

/** Offset of the space in an expiry key. It is the prefix of the record that expires. */
const SPACE_OFFSET = 11
const EXPIRY_KEY_OFFSET = 12
const EVICTION_KEY_OFFSET = 11
const IDEMPOTENCY_KEY_OFFSET = 5
const AUDIT_SOURCE_OFFSET = 7
const AUDIT_SOURCE_BYTES = 5

export interface KeyRange {
  readonly start: Buffer
  readonly end: Buffer
}

// The keys of the records that exist once for each tenant.
export const tenantKey = keyWithId(PREFIXES.entity)
export const usageKey = keyWithId(PREFIXES.usage)
export const eventWindowKey = keyWithId(PREFIXES.eventWindow)
export const subscribersKey = keyWithId(PREFIXES.subscribers)
export const lostValuesKey = keyWithId(PREFIXES.lostValues)
export const resultMemoryKey = keyWithId(PREFIXES.resultMemory)
export const endedSessionsKey = keyWithId(PREFIXES.endedSessions)
export const lockKey = keyWithId(PREFIXES.lock)

// All remembered results of a tenant, and its ranges in the indexes.
export const resultRange = rangeWithId(PREFIXES.result)
export const expiryRange = rangeWithId(PREFIXES.expiry)
export const fieldExpiryRange = rangeWithId(PREFIXES.fieldExpiry)
export const evictionRange = rangeWithId(PREFIXES.eviction)

export function metaKey(name: string): Buffer {
  return Buffer.concat([Buffer.of(PREFIXES.meta), Buffer.from(name, 'latin1')])
}

export function authKey(keyUuid: string): Buffer {
  return Buffer.concat([Buffer.of(PREFIXES.apiKey), Buffer.from(keyUuid, 'utf8')])
}

export function holdKey(id: Uint8Array): Buffer {
  return Buffer.concat([Buffer.of(PREFIXES.hold), id])
}

export function stagedKey(tenantId: number, number: number): Buffer {
  const bytes = Buffer.concat([idKey(PREFIXES.staged, tenantId)], DATA_KEY_OFFSET + 4)
  bytes.writeUInt32BE(number, DATA_KEY_OFFSET)
  return bytes
}

/** The events of a tenant are numbered consecutively. */
export function eventKey(tenantId: number, number: number): Buffer {
  const bytes = Buffer.allocUnsafe(11)
  bytes[0] = PREFIXES.event
  bytes.writeUInt32BE(tenantId, 1)
  bytes.writeUIntBE(number, 5, 6)
  return bytes
}

/** The remembered result of a request. `idempotencyKey` is a UUID version 7. */
export function resultKey(tenantId: number, idempotencyKey: Uint8Array): Buffer {
  return Buffer.concat([idKey(PREFIXES.result, tenantId), idempotencyKey])
}

/** The creation time of a remembered result's idempotency key. */
export function createdAtMsOfResult(key: Buffer): number {
  return key.readUIntBE(IDEMPOTENCY_KEY_OFFSET, 6)
}

/** The key of the audit record added by the log entry `revision`. See auditSource() for `source`. */
export function auditKey(revision: number, source: number): Buffer {
  const bytes = Buffer.allocUnsafe(AUDIT_SOURCE_OFFSET + AUDIT_SOURCE_BYTES)
  bytes[0] = PREFIXES.audit
  bytes.writeUIntBE(revision, 1, 6)
  bytes.writeUIntBE(source, AUDIT_SOURCE_OFFSET, AUDIT_SOURCE_BYTES)
  return bytes
}

/** A number that identifies a tenant and whether its action is a bulk deletion. */
export function auditSource(tenantId: number, isBulk: boolean): number {
  return tenantId * 256 + (isBulk ? 1 : 0)
}

export function tenantIdOfAuditSource(source: number): number {
  return Math.floor(source / 256)
}

export function parseAuditKey(key: Buffer): { readonly revision: number; readonly source: number } {
  assert(key.length === AUDIT_SOURCE_OFFSET + AUDIT_SOURCE_BYTES, 'not the key of an audit record')
  return { revision: key.readUIntBE(1, 6), source: key.readUIntBE(AUDIT_SOURCE_OFFSET, AUDIT_SOURCE_BYTES) }
}

/** The audit records of log entries before `revision`. */
export function auditRange(revision: number): KeyRange {
  return { start: Buffer.of(PREFIXES.audit), end: auditKey(revision, 0) }
}

export function dataKey(prefix: DataPrefix, tenantId: number, key: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(DATA_KEY_OFFSET + key.length)
  bytes[0] = prefix
  bytes.writeUInt32BE(tenantId, 1)
  bytes.set(key, DATA_KEY_OFFSET)
  return bytes
}

/** The tenant ID of any key that starts with a prefix and a tenant ID. */
export function tenantIdOfKey(key: Buffer): number {
  return key.readUInt32BE(1)
}

/** The key in the expiry index for the value or cache entry at `storeKey`. */
export function expiryKey(expiresAtMs: number, storeKey: Uint8Array): Buffer {
  assert(storeKey.length >= DATA_KEY_OFFSET, 'only values and cache entries expire')
  const bytes = Buffer.allocUnsafe(7 + storeKey.length)
  bytes.set(storeKey.subarray(0, DATA_KEY_OFFSET))
  bytes[0] = PREFIXES.expiry
  bytes.writeUIntBE(expiresAtMs, DATA_KEY_OFFSET, 6)
  bytes[SPACE_OFFSET] = storeKey[0] ?? 0
  bytes.set(storeKey.subarray(DATA_KEY_OFFSET), EXPIRY_KEY_OFFSET)
  return bytes
}

/** The key in the index of expiring fields for the hash at `storeKey`. */
export const fieldExpiryKey = (dueMs: number, storeKey: Uint8Array): Buffer =>
  expiryKey(dueMs, storeKey).fill(PREFIXES.fieldExpiry, 0, 1)

/** Whether a key is in one of these two indexes. */
export const isExpiryKey = (key: Uint8Array): boolean => key[0] === PREFIXES.expiry || key[0] === PREFIXES.fieldExpiry

/** Whether a key is in an index, so that it has no record. */
export const isMarker = (key: Uint8Array): boolean => isExpiryKey(key) || key[0] === PREFIXES.eviction

/** The expiration time and the store key in an expiry key. */
export function parseExpiryKey(key: Buffer): { readonly expiresAtMs: number; readonly storeKey: Buffer } {
  assert(key.length >= EXPIRY_KEY_OFFSET && isExpiryKey(key), 'not an expiry key')
  const storeKey = Buffer.concat([key.subarray(0, DATA_KEY_OFFSET), key.subarray(EXPIRY_KEY_OFFSET)])
  storeKey[0] = key[SPACE_OFFSET] ?? 0
  return { expiresAtMs: key.readUIntBE(DATA_KEY_OFFSET, 6), storeKey }
}

/** The key in the eviction index for the cache entry at `storeKey`, written by the log entry `revision`. */
export function evictionKey(revision: number, storeKey: Uint8Array): Buffer {
  assert(storeKey[0] === PREFIXES.cache && storeKey.length >= DATA_KEY_OFFSET, 'only cache entries are evicted')
  const bytes = Buffer.allocUnsafe(6 + storeKey.length)
  bytes.set(storeKey.subarray(0, DATA_KEY_OFFSET))
  bytes[0] = PREFIXES.eviction
  bytes.writeUIntBE(revision, DATA_KEY_OFFSET, 6)
  bytes.set(storeKey.subarray(DATA_KEY_OFFSET), EVICTION_KEY_OFFSET)
  return bytes
}

/** The store key of the cache entry in an eviction key. */
export function storeKeyOfEviction(key: Buffer): Buffer {
  assert(key.length >= EVICTION_KEY_OFFSET && key[0] === PREFIXES.eviction, 'not an eviction key')
  return dataKey(PREFIXES.cache, tenantIdOfKey(key), key.subarray(EVICTION_KEY_OFFSET))
}

/** All keys that start with the byte `prefix`. */
export function prefixRange(prefix: number): KeyRange {
  return rangeOfPrefix(Buffer.of(prefix))
}

/** All keys except those reserved for the store itself. */
export function wholeRange(): KeyRange {
  return { start: Buffer.of(STORE_PREFIX + 1), end: Buffer.of(0xff) }
}

/** The keys of a tenant that start with `keyPrefix`. */
export function dataRange(prefix: DataPrefix, tenantId: number, keyPrefix: Uint8Array): KeyRange {
  return rangeOfPrefix(dataKey(prefix, tenantId, keyPrefix))
}

/** All keys that start with `start`. The end is the smallest key that is greater than all of them. */
function rangeOfPrefix(start: Buffer): KeyRange {
  let length = start.length
  while (length > 0 && start[length - 1] === 0xff) length -= 1
  assert(length > 0, 'prefix must leave room for an end')
  const end = Buffer.from(start.subarray(0, length))
  end[length - 1] = (end[length - 1] ?? 0) + 1
  return { start, end }
}

/** The keys of a tenant, if they have its ID after the prefix. */
export function tenantRange(prefix: number, tenantId: number): KeyRange {
  return rangeOfPrefix(idKey(prefix, tenantId))
}

function rangeWithId(prefix: number): (tenantId: number) => KeyRange {
  return (tenantId) => tenantRange(prefix, tenantId)
}

function keyWithId(prefix: number): (tenantId: number) => Buffer {
  return (tenantId) => idKey(prefix, tenantId)
}

function idKey(prefix: number, id: number): Buffer {
  const bytes = Buffer.allocUnsafe(5)
  bytes[0] = prefix
  bytes.writeUInt32BE(id, 1)
  return bytes
}
