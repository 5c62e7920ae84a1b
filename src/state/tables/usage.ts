// Tracks the number of bytes that each tenant uses, and checks writes against the quota.
import { assert } from '../../base/assert.ts'
import { struct } from '../../base/binary-fields.ts'
import type { ValueOf } from '../../base/binary-fields.ts'
import { usageKey } from '../../storage/keyspace.ts'
import type { ForEachKind } from '../../storage/keyspace.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import { rejected } from '../commands/commands.ts'
import type { CommandResult, Space, TenantId, TenantLimits } from '../commands/commands.ts'
import { payloadOf, uint48 } from '../commands/fixed-size-fields.ts'
import type { EntryWrites } from '../pending-writes.ts'
import { RowTable } from './row-table.ts'

/** Approximate size of a blob's record, excluding its key. */
const BLOB_DETAILS_BYTES = 256

/** The quota that each kind of record counts toward. Events, results and the audit log have limits of their own. */
export const QUOTAS = {
  value: 'value',
  blob: 'value',
  cache: 'cache',
  meta: null,
  entity: null,
  apiKey: null,
  usage: null,
  eventWindow: null,
  subscribers: null,
  lostValues: null,
  keySecret: null,
  resultMemory: null,
  endedSessions: null,
  expiry: null,
  fieldExpiry: null,
  eviction: null,
  event: null,
  result: null,
  audit: null,
  hold: null,
  lock: null,
  staged: null,
} as const satisfies ForEachKind<Space | null>

const usageRow = struct({
  diskBytes: uint48,
  memoryBytes: uint48,
  /** Size of the blob records. Does not count toward the quota, but has a similar limit. */
  blobRecordBytes: uint48,
  /** Number of cache entries in the eviction index. */
  evictableCount: uint48,
  /** Total number of cache entries ever evicted. */
  evictions: uint48,
})

const usagePayload = payloadOf('the usage of an entity', usageRow)

/** The usage of a tenant whose values and cache entries are in different stores. Either record can be missing. */
export function combinedUsage(
  key: Buffer,
  values: Buffer | undefined,
  cache: Buffer | undefined,
  omittedBytes: number,
): Buffer {
  const rowOf = (record: Buffer | undefined): ValueOf<typeof usageRow> | undefined =>
    record && usagePayload.decode(decodeRecord(key, record).payload)
  const { diskBytes = 0, blobRecordBytes = 0 } = rowOf(values) ?? {}
  const { memoryBytes = 0, evictableCount = 0, evictions = 0 } = rowOf(cache) ?? {}
  const row = { diskBytes, memoryBytes: memoryBytes - omittedBytes, blobRecordBytes, evictableCount, evictions }
  return encodeRecord(key, 0, 0, usagePayload.encode(row))
}

export class UsageTable extends RowTable<ValueOf<typeof usageRow>> {
  constructor() {
    super(usageKey, usageRow)
  }

  /** Number of bytes that a tenant uses in a space, including pending writes. */
  bytesIn(tenantId: TenantId, space: Space): number {
    const row = this.get(tenantId)
    return space === 'value' ? row.diskBytes : row.memoryBytes
  }

  /** Adds `deltaBytes` to the usage of a tenant in a space. */
  charge(tx: EntryWrites, tenantId: TenantId, space: Space, deltaBytes: number): void {
    const row = this.get(tenantId)
    const changed =
      space === 'value'
        ? { ...row, diskBytes: row.diskBytes + deltaBytes }
        : { ...row, memoryBytes: row.memoryBytes + deltaBytes }
    assert(changed.diskBytes >= 0 && changed.memoryBytes >= 0, 'usage is never below zero')
    tx.writes.fold((space === 'value' ? changed.diskBytes : changed.memoryBytes) >>> 0)
    this.set(tx, tenantId, changed)
  }

  /** Counts a change in the size of blob records. */
  countBlob(tx: EntryWrites, tenantId: TenantId, deltaBytes: number): void {
    const row = this.get(tenantId)
    const blobRecordBytes = row.blobRecordBytes + deltaBytes
    assert(blobRecordBytes >= 0, 'usage is never below zero')
    this.set(tx, tenantId, { ...row, blobRecordBytes })
  }

  /** Removes the row of a deleted tenant. Its usage must be zero. */
  override remove(tx: EntryWrites, tenantId: TenantId): void {
    const { blobRecordBytes, diskBytes, evictableCount, memoryBytes } = this.get(tenantId)
    const isUnused = diskBytes + memoryBytes + blobRecordBytes + evictableCount === 0
    assert(isUnused, 'a deleted entity uses nothing')
    super.remove(tx, tenantId)
  }
}

export function blobRecordBytesOf(key: Uint8Array, headers: string): number {
  return key.length + Buffer.byteLength(headers) + BLOB_DETAILS_BYTES
}

/**
 * Returns the rejection if a write would exceed the quota, otherwise undefined. Writes that do not increase the usage are always allowed,
 * so that a tenant over its limit can reduce its usage.
 */
export function quotaRejection(
  limits: TenantLimits,
  space: Space,
  currentBytes: number,
  deltaBytes: number,
): CommandResult | undefined {
  const limit = space === 'value' ? limits.diskBytes : limits.memoryBytes
  if (limit === null || deltaBytes <= 0 || currentBytes + deltaBytes <= limit) return undefined
  return rejected(space === 'value' ? 'DISK_LIMIT_EXCEEDED' : 'MEMORY_LIMIT_EXCEEDED', { current: currentBytes, limit })
}
