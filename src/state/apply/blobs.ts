// Blob records. The size of the content counts as disk usage. Keys do not.
import { must } from '../../base/assert.ts'
import { DATA_KEY_OFFSET, PREFIXES, dataKey, tenantIdOfKey } from '../../storage/keyspace.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import { blobPayload } from '../commands/blob-codec.ts'
import type { BlobExpectation, BlobRecord } from '../commands/blob-codec.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, TenantId } from '../commands/commands.ts'
import { QUOTAS, blobRecordBytesOf, quotaRejection } from '../tables/usage.ts'
import type { EntryContext } from './entry-context.ts'

/** Enough for a few thousand blobs, however low the quota is. */
const FREE_RECORD_BYTES = 1024 * 1024

export function applyBlobPut(tx: EntryContext, command: CommandOf<'blob.put' | 'blob.put-headers'>): CommandResult {
  const { deadlineMs, tenantId, expected, key, sizeBytes } = command
  const tenant = tx.tables.tenants.tenant(tenantId)
  // Only a restore can write to a tenant that is being restored.
  if (tenant === undefined || tenant.status === 'deleting') return rejected('ENTITY_NOT_FOUND')
  // Nodes may have removed the content already.
  if (tx.timeMs > deadlineMs) return rejected('UPLOAD_EXPIRED')
  const storeKey = dataKey(PREFIXES.blob, tenantId, key)
  const previous = blobAt(tx, storeKey)
  const refusal = refusalOf(expected, previous)
  if (refusal !== undefined) return rejected(refusal)
  const { usage } = tx.tables
  const deltaBytes = sizeBytes - (previous?.sizeBytes ?? 0)
  const rejection = quotaRejection(tenant.limits, QUOTAS.blob, usage.bytesIn(tenantId, QUOTAS.blob), deltaBytes)
  if (rejection !== undefined) return rejection
  const blob = { headers: '', ...command, uploadedAtMs: tx.timeMs }
  const excess = recordRejection(tx, tenantId, recordBytesOf(storeKey, blob) - recordBytesOf(storeKey, previous))
  if (excess !== undefined) return excess
  replace(tx, storeKey, blob, previous)
  addChange(tx, storeKey, blob, previous)
  return accepted(tx.index)
}

export function applyBlobMove(tx: EntryContext, command: CommandOf<'blob.move'>): CommandResult {
  const { contentId, tenantId, expected } = command
  if (tx.tables.tenants.activeTenant(tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const from = dataKey(PREFIXES.blob, tenantId, command.key)
  const to = dataKey(PREFIXES.blob, tenantId, command.target)
  const [source, previous] = [blobAt(tx, from), blobAt(tx, to)]
  if (source === undefined) return rejected('KEY_NOT_FOUND')
  if (contentId !== null && !Buffer.from(contentId).equals(source.contentId)) return rejected('BLOB_CHANGED')
  const refusal = refusalOf(expected, previous)
  if (refusal !== undefined) return rejected(refusal)
  if (from.equals(to)) return accepted(tx.index)
  const excess = recordRejection(tx, tenantId, to.length - from.length - recordBytesOf(to, previous))
  if (excess !== undefined) return excess
  // With its old time, caches would keep the file that it replaces.
  const blob = { ...source, uploadedAtMs: tx.timeMs }
  replace(tx, to, blob, previous)
  replace(tx, from, undefined, source)
  addChange(tx, to, blob, previous)
  // The content is still in use.
  addChange(tx, from, null, undefined)
  return accepted(tx.index)
}

export function applyBlobDelete(
  tx: EntryContext,
  { tenantId, expected, key }: CommandOf<'blob.delete'>,
): CommandResult {
  if (tx.tables.tenants.activeTenant(tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const storeKey = dataKey(PREFIXES.blob, tenantId, key)
  const blob = blobAt(tx, storeKey)
  if (blob === undefined) return rejected('KEY_NOT_FOUND')
  const refusal = refusalOf(expected, blob)
  if (refusal !== undefined) return rejected(refusal)
  removeBlob(tx, storeKey)
  return accepted(tx.index)
}

/** Removes an existing record and subtracts the size of its content from the usage. */
export function removeBlob(tx: EntryContext, storeKey: Buffer): void {
  const blob = must(blobAt(tx, storeKey), 'the blob has a record')
  replace(tx, storeKey, undefined, blob)
  addChange(tx, storeKey, null, blob)
}

function blobAt(tx: EntryContext, storeKey: Buffer): BlobRecord | undefined {
  const raw = tx.writes.get(storeKey)
  return raw && blobPayload.decode(decodeRecord(storeKey, raw).payload)
}

const recordBytesOf = (storeKey: Buffer, blob: BlobRecord | undefined): number =>
  blob === undefined ? 0 : blobRecordBytesOf(storeKey.subarray(DATA_KEY_OFFSET), blob.headers)

/** Without this, a tenant could store any amount of data in the keys of empty files. */
function recordRejection({ tables }: EntryContext, tenantId: TenantId, deltaBytes: number): CommandResult | undefined {
  const limit = tables.tenants.tenant(tenantId)?.limits.diskBytes ?? null
  const current = tables.usage.get(tenantId).blobRecordBytes
  if (limit === null || deltaBytes <= 0 || current + deltaBytes <= Math.max(limit, FREE_RECORD_BYTES)) return undefined
  return rejected('DISK_LIMIT_EXCEEDED', { current, limit })
}

/** Writes or removes a record, and counts the difference. */
function replace(
  tx: EntryContext,
  storeKey: Buffer,
  blob: BlobRecord | undefined,
  previous: BlobRecord | undefined,
): void {
  const [tenantId, raw] = [tenantIdOfKey(storeKey), tx.writes.get(storeKey)]
  const recordBytes = recordBytesOf(storeKey, blob) - recordBytesOf(storeKey, previous)
  const contentBytes = (blob?.sizeBytes ?? 0) - (previous?.sizeBytes ?? 0)
  // The state's hash depends on the order of these steps.
  if (blob === undefined) tx.writes.delete(storeKey, must(raw, 'the blob has a record'))
  if (recordBytes !== 0) tx.tables.usage.countBlob(tx, tenantId, recordBytes)
  if (blob !== undefined) tx.writes.put(storeKey, encodeRecord(storeKey, tx.index, 0, blobPayload.encode(blob)), raw)
  if (contentBytes !== 0) tx.tables.usage.charge(tx, tenantId, QUOTAS.blob, contentBytes)
}

/** Why a command that expects this must be rejected. Undefined if it is accepted. */
export function refusalOf(
  expected: BlobExpectation,
  current: Pick<BlobRecord, 'sha256'> | undefined,
): 'BLOB_CHANGED' | 'BLOB_EXISTS' | undefined {
  if (expected === 'anything') return undefined
  if (expected === 'nothing') return current === undefined ? undefined : 'BLOB_EXISTS'
  const isExpected = current !== undefined && (expected === 'blob' || Buffer.from(expected).equals(current.sha256))
  return isExpected ? undefined : 'BLOB_CHANGED'
}

function addChange(
  tx: EntryContext,
  storeKey: Buffer,
  blob: BlobRecord | null,
  previous: BlobRecord | undefined,
): void {
  const tenantId = tenantIdOfKey(storeKey)
  const { scopeUuid } = must(tx.tables.tenants.tenant(tenantId), 'a blob belongs to an entity')
  const key = storeKey.subarray(DATA_KEY_OFFSET)
  tx.changes.add({
    type: 'blob',
    tenantId,
    scopeUuid,
    key,
    revision: tx.index,
    blob,
    contentId: blob?.contentId ?? null,
    previousId: previous?.contentId ?? null,
  })
}
