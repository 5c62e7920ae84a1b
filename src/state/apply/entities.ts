// The commands that create, limit and delete entities. To delete an entity, it is first marked as deleted, and its data is then removed in
// steps of limited size.
import { assert, must } from '../../base/assert.ts'
import { BLOB_PREFIX, CACHE_PREFIX, dataRange, eventRange, resultRange, VALUE_PREFIX } from '../../storage/keyspace.ts'
import type { KeyRange } from '../../storage/keyspace.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, EntityId } from '../commands/commands.ts'
import type { EntityRecord, KeyRecord } from '../tables/entity-table.ts'
import { applyKeyDelete } from './api-keys.ts'
import { removeBlob } from './blobs.ts'
import type { EntryContext } from './entry-context.ts'
import { removeResult } from './once.ts'
import { removeRecord, cellAt } from './records.ts'

const ENTITY_ID_MAX = 0xffff_ffff
/** Number of keys that a purge holds in memory at a time. */
const PURGE_CHUNK_COUNT = 256

/** Idempotent. Returns the existing entity if it was already created. */
export function applyEntityCreate(tx: EntryContext, command: CommandOf<'entity.create'>): CommandResult {
  const { keyUuid, scopeUuid, name, tokenDigest, limits } = command
  const { entities } = tx.tables
  const known = entities.key(keyUuid)
  if (known !== undefined) {
    const isSame = known.kind === 'entity' && entities.entity(known.entityId)?.scopeUuid === scopeUuid
    return isSame ? accepted(tx.index, { entityId: known.entityId }) : rejected('KEY_EXISTS')
  }
  const entityId = tx.nextEntityId
  assert(entityId < ENTITY_ID_MAX, 'there are entity ids left')
  tx.nextEntityId += 1
  const entity: EntityRecord = {
    entityId,
    name,
    keyUuid,
    scopeUuid,
    status: 'active',
    limits,
    createdAtMs: command.timeMs,
    otherKeyUuids: [],
  }
  entities.putEntity(tx, entity)
  entities.putKey(tx, entityKeyOf(entity, tokenDigest))
  return accepted(tx.index, { entityId })
}

/** Idempotent until the entity is gone. If the entity's own key has been rotated, only the old one is deleted. */
export function applyEntityDelete(tx: EntryContext, command: CommandOf<'entity.delete'>): CommandResult {
  const { entities } = tx.tables
  const key = entities.key(command.keyUuid)
  const entity = key?.kind !== 'entity' ? undefined : entities.entity(key.entityId)
  if (entity === undefined) return rejected('API_KEY_NOT_FOUND')
  if (entity.keyUuid !== command.keyUuid)
    return applyKeyDelete(tx, { ...command, type: 'key.delete', entityId: entity.entityId })
  if (entity.status !== 'deleting') {
    entities.putEntity(tx, { ...entity, status: 'deleting' })
    tx.changes.add({ type: 'key-deleted', entityId: entity.entityId, keyUuid: entity.keyUuid, isWholeEntity: true })
  }
  return accepted(tx.index, { entityId: entity.entityId })
}

/** Succeeds with `done` if the entity is already gone. */
export async function applyEntityPurge(tx: EntryContext, command: CommandOf<'entity.purge'>): Promise<CommandResult> {
  const { entities } = tx.tables
  const entity = entities.entity(command.entityId)
  if (entity === undefined) return accepted(tx.index, { removedCount: 0, done: true })
  if (entity.status !== 'deleting') return rejected('ENTITY_NOT_FOUND')
  const blobs = dataRange(BLOB_PREFIX, command.entityId, Buffer.alloc(0))
  // Report these changes, so that each node removes the blobs' content.
  const blobCount = await removeRange(tx, blobs, command.countMax, (key) => removeBlob(tx, key))
  const changeCount = tx.changes.count
  const removedCount = blobCount + (await removeData(tx, command.entityId, command.countMax - blobCount))
  // Do not report these changes. All watchers were closed when the entity's key was deleted.
  tx.changes.truncate(changeCount)
  if (removedCount === command.countMax || tx.writes.isEntryFull)
    return accepted(tx.index, { removedCount, done: false })
  tx.tables.removeRows(tx, entity.entityId)
  for (const keyUuid of entity.otherKeyUuids) entities.deleteKey(tx, keyUuid)
  entities.deleteKey(tx, entity.keyUuid)
  entities.deleteEntity(tx, entity.entityId)
  return accepted(tx.index, { removedCount, done: true })
}

/** The record of an entity's own key. */
export function entityKeyOf({ createdAtMs, entityId, keyUuid }: EntityRecord, tokenDigest: Uint8Array): KeyRecord {
  const times = { createdAtMs, lastUsedAtMs: 0, expiresAtMs: 0, ttlMs: 0 }
  return { keyUuid, entityId, kind: 'entity', name: '', grant: null, ...times, tokenDigest: Buffer.from(tokenDigest) }
}

async function removeData(tx: EntryContext, entityId: EntityId, countMax: number): Promise<number> {
  const everyKey = Buffer.alloc(0)
  const removeDatum = (key: Buffer): void => removeRecord(tx, cellAt(tx, key))
  const parts: readonly [KeyRange, (key: Buffer) => void][] = [
    [dataRange(VALUE_PREFIX, entityId, everyKey), removeDatum],
    [dataRange(CACHE_PREFIX, entityId, everyKey), removeDatum],
    [eventRange(entityId), (key) => tx.writes.delete(key, must(tx.writes.get(key), 'the event is stored'))],
    [resultRange(entityId), (key) => removeResult(tx, key)],
  ]
  let removedCount = 0
  for (const [range, remove] of parts) removedCount += await removeRange(tx, range, countMax - removedCount, remove)
  return removedCount
}

/** Removes the first `countMax` records of a range, or fewer if the log entry is full. Returns the number of removed records. */
export async function removeRange(
  tx: EntryContext,
  range: KeyRange,
  countMax: number,
  remove: (key: Buffer) => void,
): Promise<number> {
  let removedCount = 0
  let { start } = range
  while (removedCount < countMax) {
    const chunkCount = Math.min(PURGE_CHUNK_COUNT, countMax - removedCount)
    const keys = await tx.writes.keysIn({ start, end: range.end }, chunkCount)
    for (const key of keys) {
      if (tx.writes.isEntryFull) return removedCount
      remove(key)
      removedCount += 1
    }
    const last = keys.at(-1)
    if (last === undefined || keys.length < chunkCount) break
    start = Buffer.concat([last, Buffer.of(0)])
  }
  return removedCount
}

/** The new limits apply from the next log entry on. */
export function applyLimitsSet(tx: EntryContext, command: CommandOf<'limits.set'>): CommandResult {
  const { entities } = tx.tables
  const entity = entities.activeEntity(command.entityId)
  if (entity === undefined) return rejected('ENTITY_NOT_FOUND')
  entities.putEntity(tx, { ...entity, limits: { ...entity.limits, ...command.limits } })
  return accepted(tx.index)
}
