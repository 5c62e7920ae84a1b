// Blob records. The size of the content counts as disk usage. Keys do not.
import { must } from '../../base/assert.ts'
import { DATA_KEY_OFFSET, PREFIXES, dataKey, entityIdOfKey } from '../../storage/keyspace.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import { blobPayload } from '../commands/blob-codec.ts'
import type { BlobExpectation, BlobRecord } from '../commands/blob-codec.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult } from '../commands/commands.ts'
import { QUOTAS, blobRecordBytesOf, quotaRejection } from '../tables/usage.ts'
import type { EntryContext } from './entry-context.ts'

/** Enough for a few thousand blobs, however low the quota is. */
const FREE_RECORD_BYTES = 1024 * 1024

export function applyBlobPut(tx: EntryContext, command: CommandOf<'blob.put'>): CommandResult {
  const { deadlineMs, entityId, expected, key, sizeBytes } = command
  const entity = tx.tables.entities.entity(entityId)
  // Only a restore can write to an entity that is being restored.
  if (entity === undefined || entity.status === 'deleting') return rejected('ENTITY_NOT_FOUND')
  // Nodes may have removed the content already.
  if (tx.timeMs > deadlineMs) return rejected('UPLOAD_EXPIRED')
  const storeKey = dataKey(PREFIXES.blob, entityId, key)
  const raw = tx.writes.get(storeKey)
  const previous = raw === undefined ? undefined : blobPayload.decode(decodeRecord(storeKey, raw).payload)
  const refusal = refusalOf(expected, previous)
  if (refusal !== undefined) return rejected(refusal)
  const { usage } = tx.tables
  const deltaBytes = sizeBytes - (previous?.sizeBytes ?? 0)
  const rejection = quotaRejection(entity.limits, QUOTAS.blob, usage.bytesIn(entityId, QUOTAS.blob), deltaBytes)
  if (rejection !== undefined) return rejection
  if (previous === undefined) {
    // Otherwise, an entity could store any amount of data in the keys of empty files.
    const { diskBytes: limit } = entity.limits
    const current = usage.get(entityId).blobRecordBytes
    if (limit !== null && current + blobRecordBytesOf(key) > Math.max(limit, FREE_RECORD_BYTES)) {
      return rejected('DISK_LIMIT_EXCEEDED', { current, limit })
    }
    usage.countBlob(tx, entityId, key, 'added')
  }
  const blob = { ...command, uploadedAtMs: tx.timeMs }
  tx.writes.put(storeKey, encodeRecord(storeKey, tx.index, 0, blobPayload.encode(blob)), raw)
  if (deltaBytes !== 0) usage.charge(tx, entityId, QUOTAS.blob, deltaBytes)
  addChange(tx, storeKey, blob, previous)
  return accepted(tx.index)
}

export function applyBlobDelete(
  tx: EntryContext,
  { entityId, expected, key }: CommandOf<'blob.delete'>,
): CommandResult {
  if (tx.tables.entities.activeEntity(entityId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const storeKey = dataKey(PREFIXES.blob, entityId, key)
  const raw = tx.writes.get(storeKey)
  if (raw === undefined) return rejected('KEY_NOT_FOUND')
  const refusal = refusalOf(expected, blobPayload.decode(decodeRecord(storeKey, raw).payload))
  if (refusal !== undefined) return rejected(refusal)
  removeBlob(tx, storeKey)
  return accepted(tx.index)
}

/** Removes an existing record and subtracts the size of its content from the usage. */
export function removeBlob(tx: EntryContext, storeKey: Buffer): void {
  const raw = must(tx.writes.get(storeKey), 'the blob has a record')
  const blob = blobPayload.decode(decodeRecord(storeKey, raw).payload)
  tx.writes.delete(storeKey, raw)
  tx.tables.usage.countBlob(tx, entityIdOfKey(storeKey), storeKey.subarray(DATA_KEY_OFFSET), 'removed')
  if (blob.sizeBytes !== 0) tx.tables.usage.charge(tx, entityIdOfKey(storeKey), QUOTAS.blob, -blob.sizeBytes)
  addChange(tx, storeKey, null, blob)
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
  const entityId = entityIdOfKey(storeKey)
  const { scopeUuid } = must(tx.tables.entities.entity(entityId), 'a blob belongs to an entity')
  const key = storeKey.subarray(DATA_KEY_OFFSET)
  tx.changes.add({
    type: 'blob',
    entityId,
    scopeUuid,
    key,
    revision: tx.index,
    blob,
    contentId: blob?.contentId ?? null,
    previousId: previous?.contentId ?? null,
  })
}
