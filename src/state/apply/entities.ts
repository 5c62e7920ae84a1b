// The commands that create, limit and delete entities. To delete an entity, it is first marked as deleted, and its data is then removed in
// steps of limited size.
import { assert, must } from '../../base/assert.ts'
import { PREFIXES, entityRange } from '../../storage/keyspace.ts'
import type { ForEachKind, KeyRange, RecordKind } from '../../storage/keyspace.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, EntityId } from '../commands/commands.ts'
import { DEFAULT_SETTINGS } from '../tables/entity-table.ts'
import type { EntityRecord, KeyRecord } from '../tables/entity-table.ts'
import { applyKeyDelete } from './api-keys.ts'
import { removeBlob } from './blobs.ts'
import type { EntryContext } from './entry-context.ts'
import { removeResult } from './once.ts'
import { removeRecord, cellAt } from './records.ts'

const ENTITY_ID_MAX = 0xffff_ffff
/** Number of keys that a purge holds in memory at a time. */
const PURGE_CHUNK_COUNT = 256

const removeDatum = (tx: EntryContext, key: Buffer): void => removeRecord(tx, cellAt(tx, key))
const removePlain = (tx: EntryContext, key: Buffer): void =>
  tx.writes.delete(key, must(tx.writes.get(key), 'it is stored'))

/** How a purge removes each kind of record, in this order. `last`: together with the entity itself. */
const PURGED: ForEachKind<((tx: EntryContext, key: Buffer) => void) | 'with its data' | 'last' | 'kept'> = {
  blob: removeBlob,
  value: removeDatum,
  cache: removeDatum,
  event: removePlain,
  staged: removePlain,
  result: removeResult,
  expiry: 'with its data',
  fieldExpiry: 'with its data',
  eviction: 'with its data',
  usage: 'last',
  lock: 'last',
  eventWindow: 'last',
  subscribers: 'last',
  lostValues: 'last',
  resultMemory: 'last',
  endedSessions: 'last',
  apiKey: 'last',
  entity: 'last',
  meta: 'kept',
  keySecret: 'kept',
  audit: 'kept',
  hold: 'kept',
}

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
    ...DEFAULT_SETTINGS,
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
  const removedCount = await removeData(tx, command.entityId, command.countMax)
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
  let removedCount = 0
  for (const [kind, remove] of Object.entries(PURGED)) {
    if (typeof remove !== 'function') continue
    const range = entityRange(PREFIXES[kind as RecordKind], entityId)
    const changeCount = tx.changes.count
    removedCount += await removeRange(tx, range, countMax - removedCount, (key) => remove(tx, key))
    // Each node removes the content of the blobs that it hears of. All watchers were closed when the entity's key was deleted.
    if (kind !== 'blob') tx.changes.truncate(changeCount)
  }
  return removedCount
}

/** Removes the first `countMax` records of a range, or fewer if the log entry is full. Returns the number of removed records. */
export async function removeRange(
  tx: EntryContext,
  range: KeyRange,
  countMax: number,
  remove: (key: Buffer) => Promise<void> | void,
): Promise<number> {
  let removedCount = 0
  let { start } = range
  while (removedCount < countMax) {
    const chunkCount = Math.min(PURGE_CHUNK_COUNT, countMax - removedCount)
    const keys = await tx.writes.keysIn({ start, end: range.end }, chunkCount)
    for (const key of keys) {
      if (tx.writes.isEntryFull) return removedCount
      const removed = remove(key)
      if (removed instanceof Promise) await removed
      removedCount += 1
      const pause = tx.writes.pause()
      if (pause !== undefined) await pause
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

/** Also for an entity that is being restored. */
export function applySettingsSet(tx: EntryContext, { cacheBits, entityId }: CommandOf<'settings.set'>): CommandResult {
  const { entities } = tx.tables
  const entity = entities.entity(entityId)
  if (entity === undefined || entity.status === 'deleting') return rejected('ENTITY_NOT_FOUND')
  if (entity.cacheBits !== cacheBits) entities.putEntity(tx, { ...entity, cacheBits })
  return accepted(tx.index)
}

/** Also for an entity that is being restored. */
export function applySettingsChange(tx: EntryContext, command: CommandOf<'settings.change'>): CommandResult {
  const { entities } = tx.tables
  const entity = entities.entity(command.entityId)
  if (entity === undefined || entity.status === 'deleting') return rejected('ENTITY_NOT_FOUND')
  const isProtected = command.isProtected ?? entity.isProtected
  const notifyBits = command.notifyBits ?? entity.notifyBits
  if (isProtected !== entity.isProtected || notifyBits !== entity.notifyBits)
    entities.putEntity(tx, { ...entity, isProtected, notifyBits })
  return accepted(tx.index)
}

/** Also for an entity that is being restored. */
export function applyStrictTokens(
  tx: EntryContext,
  { entityId, hasStrictTokens }: CommandOf<'settings.tokens'>,
): CommandResult {
  const { entities } = tx.tables
  const entity = entities.entity(entityId)
  if (entity === undefined || entity.status === 'deleting') return rejected('ENTITY_NOT_FOUND')
  if (entity.hasStrictTokens !== hasStrictTokens) entities.putEntity(tx, { ...entity, hasStrictTokens })
  return accepted(tx.index)
}
