// The command that declares an entity: creates it if it is missing, and otherwise changes what differs. The names of its API keys say that
// an entity is declared, and which key was chosen. So the records have the same format as all others.
import { must } from '../../base/assert.ts'
import { KEYS_PER_ENTITY_MAX } from '../../contract/limits.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, EntityId, EntityLimits } from '../commands/commands.ts'
import { DECLARED_KEY_NAME, CHOSEN_KEY_NAME, GUESSABLE_KEY_NAME, isChosen } from '../tables/entity-table.ts'
import type { EntityRecord, KeyRecord } from '../tables/entity-table.ts'
import { applyKeyDelete } from './api-keys.ts'
import { applyEntityCreate, entityKeyOf } from './entities.ts'
import type { EntryContext } from './entry-context.ts'

export interface Declaration {
  readonly name: string
  /** The key UUID of an existing entity that is meant. Null to find it by its name. */
  readonly id: string | null
  readonly limits: Partial<EntityLimits>
  /** The digest of the chosen key. Null if there must be none, and undefined to leave it as it is. */
  readonly chosenDigest: Uint8Array | null | undefined
  // Settings without a value stay as they are.
  readonly cacheBits?: number | null | undefined
  readonly isProtected?: boolean | null | undefined
  /** How long a replaced chosen key stays valid. The default, 0, also revokes those that were replaced earlier. */
  readonly overlapMs?: number | undefined
}

/** The entities as a transaction or a reader sees them. Entities that are not active are left out of the searches. */
interface Entities {
  entity(entityId: EntityId): EntityRecord | undefined
  key(keyUuid: string): KeyRecord | undefined
  entitiesNamed(name: string): EntityRecord[]
  chosenKey(digest: Uint8Array): KeyRecord | undefined
}

/** What a declaration does. For `refused`, `others` are the entities that are in its way. */
export type DeclarationPlan =
  | { readonly type: 'create' }
  | { readonly type: 'update' | 'keep'; readonly entity: EntityRecord }
  | {
      readonly type: 'refused'
      readonly code: 'ENTITY_NOT_FOUND' | 'ENTITY_NOT_DECLARED' | 'ENTITY_AMBIGUOUS' | 'CHOSEN_KEY_IN_USE'
      readonly others: readonly EntityRecord[]
    }

export function planOf(entities: Entities, declaration: Declaration): DeclarationPlan {
  const { cacheBits, chosenDigest, id, isProtected, limits, name, overlapMs = 0 } = declaration
  const named = entities.entitiesNamed(name)
  const declared = named.find(({ keyUuid }) => entities.key(keyUuid)?.name === DECLARED_KEY_NAME)
  const owner = ownerOf(entities, id === null ? undefined : entities.key(id))
  // The ID changes when the entity's own key is rotated. By then, the name is enough.
  const meant = owner?.keyUuid === id ? owner : undefined
  if (declared !== undefined && meant !== undefined && declared.entityId !== meant.entityId) {
    return { type: 'refused', code: 'ENTITY_AMBIGUOUS', others: [declared] }
  }
  const entity = declared ?? meant
  if (entity === undefined && id !== null) return { type: 'refused', code: 'ENTITY_NOT_FOUND', others: [] }
  if (entity === undefined && named.length > 0) return { type: 'refused', code: 'ENTITY_NOT_DECLARED', others: named }
  const wantedKey = chosenDigest ? entities.chosenKey(chosenDigest) : undefined
  const holder = ownerOf(entities, wantedKey)
  if (holder !== undefined && holder.entityId !== entity?.entityId) {
    return { type: 'refused', code: 'CHOSEN_KEY_IN_USE', others: [holder] }
  }
  if (entity === undefined) return { type: 'create' }
  const { length: keyCount } = chosenKeysOf(entities, entity)
  const hasKey =
    chosenDigest === undefined ||
    (chosenDigest === null ? keyCount === 0 : wantedKey?.expiresAtMs === 0 && (overlapMs !== 0 || keyCount === 1))
  const hasLimits = Object.entries(limits).every(([one, limit]) => entity.limits[one as keyof EntityLimits] === limit)
  const hasSettings =
    (cacheBits ?? entity.cacheBits) === entity.cacheBits && (isProtected ?? entity.isProtected) === entity.isProtected
  return { type: declared !== undefined && hasKey && hasLimits && hasSettings ? 'keep' : 'update', entity }
}

/** Idempotent. */
export function applyEntityDeclare(
  tx: EntryContext,
  command: CommandOf<'entity.declare' | 'entity.declare-settings' | 'entity.declare-all'>,
): CommandResult {
  const { chosen, defaultLimits, limits, name, timeMs } = command
  const { entities } = tx.tables
  const chosenDigest = chosen.type === 'set' ? chosen.digest : chosen.type === 'none' ? null : undefined
  const declaration: Declaration = { ...command, chosenDigest }
  const plan = planOf(entities, declaration)
  if (plan.type === 'refused') return rejected(plan.code)
  if (plan.type === 'keep') return accepted(tx.index, { entityId: plan.entity.entityId })
  const kept = chosenDigest ? entities.chosenKey(chosenDigest) : undefined
  const newKey = chosen.type === 'set' && kept === undefined ? chosen : undefined
  const overlapMs = chosen.type === 'none' ? 0 : (declaration.overlapMs ?? 0)
  if (newKey && overlapMs && 'entity' in plan && plan.entity.otherKeyUuids.length >= KEYS_PER_ENTITY_MAX)
    return rejected('KEY_LIMIT_REACHED')
  const newKeyUuids = [plan.type === 'create' ? command.keyUuid : [], newKey?.keyUuid ?? []]
  if (newKeyUuids.flat().some((keyUuid) => entities.key(keyUuid) !== undefined)) return rejected('KEY_EXISTS')
  if (plan.type === 'create') applyEntityCreate(tx, { ...command, type: 'entity.create', limits: defaultLimits })
  const ownKey = must(entities.key('entity' in plan ? plan.entity.keyUuid : command.keyUuid), 'it has its own key')
  const { entityId } = ownKey
  const current = (): EntityRecord => must(entities.entity(entityId), 'a key has an entity')
  entities.putKey(tx, { ...ownKey, name: DECLARED_KEY_NAME })
  const cacheBits = declaration.cacheBits ?? current().cacheBits
  const isProtected = declaration.isProtected ?? current().isProtected
  entities.putEntity(tx, { ...current(), name, cacheBits, isProtected, limits: { ...current().limits, ...limits } })
  for (const old of chosen.type === 'keep' ? [] : chosenKeysOf(entities, current())) {
    const { expiresAtMs, keyUuid } = old
    if (keyUuid === kept?.keyUuid) {
      if (expiresAtMs !== 0) entities.putKey(tx, { ...old, expiresAtMs: 0 })
    } else if (expiresAtMs === 0 && overlapMs) entities.putKey(tx, { ...old, expiresAtMs: tx.timeMs + overlapMs })
    else if (overlapMs === 0) applyKeyDelete(tx, { type: 'key.delete', timeMs, entityId, keyUuid })
  }
  if (newKey !== undefined) {
    const { digest, isGuessable, keyUuid } = newKey
    const key = entityKeyOf({ ...current(), keyUuid, createdAtMs: tx.timeMs }, digest)
    entities.putKey(tx, { ...key, name: isGuessable ? GUESSABLE_KEY_NAME : CHOSEN_KEY_NAME })
    entities.putEntity(tx, { ...current(), otherKeyUuids: [...current().otherKeyUuids, keyUuid].toSorted() })
  }
  return accepted(tx.index, { entityId })
}

function ownerOf(entities: Entities, key: KeyRecord | undefined): EntityRecord | undefined {
  const entity = key === undefined ? undefined : entities.entity(key.entityId)
  return entity?.status === 'active' ? entity : undefined
}

function chosenKeysOf(entities: Entities, { otherKeyUuids }: EntityRecord): KeyRecord[] {
  return otherKeyUuids.flatMap((keyUuid) => entities.key(keyUuid) ?? []).filter(isChosen)
}
