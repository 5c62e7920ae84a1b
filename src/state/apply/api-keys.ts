// The commands for an entity's additional keys: aliases, which may do everything that its own key may do, and keys with a grant. They all
// share the entity's data, limits and usage.
import { assert } from '../../base/assert.ts'
import { expiryOf, isExpired } from '../../base/expiry.ts'
import { KEYS_PER_ENTITY_MAX, KEY_USE_RESOLUTION_MS } from '../../contract/limits.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, EntityId } from '../commands/commands.ts'
import { revocationOf } from '../tables/entity-table.ts'
import type { EntityRecord, KeyRecord } from '../tables/entity-table.ts'
import type { EntryContext } from './entry-context.ts'

export const ALIASES_PER_ENTITY_MAX = 16

/** Idempotent. */
export function applyKeyCreate(tx: EntryContext, command: CommandOf<'key.create'>): CommandResult {
  const { entityId, grant, keyUuid, name, tokenDigest, ttlMs } = command
  const { entities } = tx.tables
  const entity = entities.activeEntity(entityId)
  if (entity === undefined) return rejected('ENTITY_NOT_FOUND')
  if (entities.key(keyUuid) !== undefined) {
    return entity.otherKeyUuids.includes(keyUuid) ? accepted(tx.index) : rejected('KEY_EXISTS')
  }
  const kind = grant === null ? 'alias' : 'key'
  const aliasCount = entity.otherKeyUuids.filter((other) => entities.key(other)?.kind === 'alias').length
  if (kind === 'alias' && aliasCount >= ALIASES_PER_ENTITY_MAX) return rejected('ALIAS_LIMIT_REACHED')
  if (entity.otherKeyUuids.length >= KEYS_PER_ENTITY_MAX) return rejected('KEY_LIMIT_REACHED')
  const times = { createdAtMs: tx.timeMs, lastUsedAtMs: 0, expiresAtMs: expiryOf(ttlMs, tx.timeMs), ttlMs }
  entities.putKey(tx, { keyUuid, entityId, kind, name, grant, ...times, tokenDigest: Buffer.from(tokenDigest) })
  entities.putEntity(tx, withOthers(entity, [...entity.otherKeyUuids, keyUuid]))
  const revoked = entities.entitiesNamed(name).find((one) => revocationOf(one) === keyUuid)
  if (revoked !== undefined) {
    // This ends its streams.
    for (const one of [revoked.keyUuid, ...revoked.otherKeyUuids])
      tx.changes.add({ type: 'key-deleted', entityId: revoked.entityId, keyUuid: one, isWholeEntity: false })
  }
  return accepted(tx.index)
}

/** Idempotent. */
export function applyKeyRotate(tx: EntryContext, command: CommandOf<'key.rotate'>): CommandResult {
  const { entityId, keyUuid, newKeyUuid, overlapMs, tokenDigest } = command
  const { entities } = tx.tables
  const entity = entities.activeEntity(entityId)
  if (entity === undefined) return rejected('ENTITY_NOT_FOUND')
  const known = entities.key(newKeyUuid)
  if (known !== undefined) return known.entityId === entityId ? accepted(tx.index) : rejected('KEY_EXISTS')
  const old = liveKey(tx, entityId, keyUuid)
  if (old === undefined) return rejected('API_KEY_NOT_FOUND')
  if (overlapMs > 0 && entity.otherKeyUuids.length >= KEYS_PER_ENTITY_MAX) return rejected('KEY_LIMIT_REACHED')
  const times = { createdAtMs: tx.timeMs, lastUsedAtMs: 0, expiresAtMs: expiryOf(old.ttlMs, tx.timeMs) }
  entities.putKey(tx, { ...old, ...times, keyUuid: newKeyUuid, tokenDigest: Buffer.from(tokenDigest) })
  const isOwn = entity.keyUuid === keyUuid
  const others = entity.otherKeyUuids.filter((other) => other !== keyUuid)
  if (!isOwn) others.push(newKeyUuid)
  if (overlapMs > 0) {
    const endsAtMs = tx.timeMs + overlapMs
    entities.putKey(tx, { ...old, expiresAtMs: old.expiresAtMs === 0 ? endsAtMs : Math.min(endsAtMs, old.expiresAtMs) })
    others.push(keyUuid)
  } else removeKey(tx, old)
  entities.putEntity(tx, withOthers({ ...entity, keyUuid: isOwn ? newKeyUuid : entity.keyUuid }, others))
  return accepted(tx.index)
}

/** Never deletes the entity's own key. */
export function applyKeyDelete(tx: EntryContext, { entityId, keyUuid }: CommandOf<'key.delete'>): CommandResult {
  const { entities } = tx.tables
  const entity = entities.activeEntity(entityId)
  const key = entities.key(keyUuid)
  if (key === undefined || entity?.otherKeyUuids.includes(keyUuid) !== true) return rejected('API_KEY_NOT_FOUND')
  removeKey(tx, key)
  entities.putEntity(
    tx,
    withOthers(
      entity,
      entity.otherKeyUuids.filter((other) => other !== keyUuid),
    ),
  )
  return accepted(tx.index)
}

/** Ignores keys that no longer exist. */
export function applyKeysUsed(tx: EntryContext, { keyUuids }: CommandOf<'keys.used'>): CommandResult {
  const { entities } = tx.tables
  const lastUsedAtMs = useTimeOf(tx.timeMs)
  for (const keyUuid of keyUuids) {
    const key = entities.key(keyUuid)
    if (key !== undefined && key.lastUsedAtMs < lastUsedAtMs) entities.putKey(tx, { ...key, lastUsedAtMs })
  }
  return accepted(tx.index)
}

/** Stores the token secret unless it has changed in the meantime. */
export function applyKeySecretSet(tx: EntryContext, { replaces, sealed }: CommandOf<'key-secret.set'>): CommandResult {
  const { keySecret } = tx.tables
  if (!keySecret.sealed.equals(replaces)) return rejected('KEY_EXISTS')
  keySecret.set(tx, Buffer.from(sealed))
  return accepted(tx.index)
}

/** Idempotent. */
export function applySessionEnd(tx: EntryContext, { entityId, sessionId }: CommandOf<'session.end'>): CommandResult {
  const { endedSessions, entities } = tx.tables
  if (entities.activeEntity(entityId) === undefined) return rejected('ENTITY_NOT_FOUND')
  endedSessions.end(tx, entityId, sessionId)
  return accepted(tx.index)
}

/** The time to record for a key that is used at `timeMs`. Rounded down, so that each key is recorded only once per period. */
export function useTimeOf(timeMs: number): number {
  return timeMs - (timeMs % KEY_USE_RESOLUTION_MS)
}

/** Whether a key has been deleted or has expired, according to its own record only. Commands check the state of its entity themselves. */
export function isKeyGone(tx: EntryContext, keyUuid: string): boolean {
  const key = tx.tables.entities.key(keyUuid)
  return key === undefined || isExpired(key.expiresAtMs, tx.timeMs)
}

function liveKey(tx: EntryContext, entityId: EntityId, keyUuid: string): KeyRecord | undefined {
  const key = tx.tables.entities.key(keyUuid)
  return key?.entityId === entityId && !isExpired(key.expiresAtMs, tx.timeMs) ? key : undefined
}

function removeKey(tx: EntryContext, { entityId, keyUuid }: KeyRecord): void {
  tx.tables.entities.deleteKey(tx, keyUuid)
  tx.changes.add({ type: 'key-deleted', entityId, keyUuid, isWholeEntity: false })
}

function withOthers(entity: EntityRecord, otherKeyUuids: readonly string[]): EntityRecord {
  assert(new Set(otherKeyUuids).size === otherKeyUuids.length, 'each key is listed once')
  return { ...entity, otherKeyUuids: otherKeyUuids.toSorted() }
}
