// The command that declares a tenant: creates it if it is missing, and otherwise changes what differs. The names of its API keys say that
// a tenant is declared, and which key was chosen. So the records have the same format as all others.
import { must } from '../../base/assert.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, TenantId, TenantLimits } from '../commands/commands.ts'
import { compareTexts } from '../tables/staged-map.ts'
import { CHOSEN_KEY_NAME, DECLARED_KEY_NAME, GUESSABLE_KEY_NAME, isChosen } from '../tables/tenant-table.ts'
import type { KeyRecord, TenantRecord } from '../tables/tenant-table.ts'
import { applyKeyDelete, isKeyLimitReached } from './api-keys.ts'
import type { EntryContext } from './entry-context.ts'
import { applyTenantCreate, tenantKeyOf } from './tenants.ts'

export interface Declaration {
  readonly name: string
  /** The key UUID of an existing tenant that is meant. Null to find it by its name. */
  readonly id: string | null
  readonly limits: Partial<TenantLimits>
  /** The digest of the chosen key. Null if there must be none, and undefined to leave it as it is. */
  readonly chosenDigest: Uint8Array | null | undefined
  // Settings without a value stay as they are.
  readonly cacheBits?: number | null | undefined
  readonly isProtected?: boolean | null | undefined
  /** How long a replaced chosen key stays valid. The default, 0, also revokes those that were replaced earlier. */
  readonly overlapMs?: number | undefined
}

/** The tenants as a transaction or a reader sees them. Tenants that are not active are left out of the searches. */
interface Tenants {
  tenant(tenantId: TenantId): TenantRecord | undefined
  key(keyUuid: string): KeyRecord | undefined
  tenantsNamed(name: string): TenantRecord[]
  chosenKey(digest: Uint8Array): KeyRecord | undefined
  keysOfKind(tenantId: TenantId, kind: 'entity'): IteratorObject<KeyRecord>
}

/** What a declaration does. For `refused`, `others` are the tenants that are in its way. */
export type DeclarationPlan =
  | { readonly type: 'create' }
  | { readonly type: 'update' | 'keep'; readonly tenant: TenantRecord }
  | {
      readonly type: 'refused'
      readonly code: 'ENTITY_NOT_FOUND' | 'ENTITY_NOT_DECLARED' | 'ENTITY_AMBIGUOUS' | 'CHOSEN_KEY_IN_USE'
      readonly others: readonly TenantRecord[]
    }

export function planOf(tenants: Tenants, declaration: Declaration): DeclarationPlan {
  const { cacheBits, chosenDigest, id, isProtected, limits, name, overlapMs = 0 } = declaration
  const named = tenants.tenantsNamed(name)
  const declared = named.find(({ keyUuid }) => tenants.key(keyUuid)?.name === DECLARED_KEY_NAME)
  const owner = ownerOf(tenants, id === null ? undefined : tenants.key(id))
  // The ID changes when the tenant's own key is rotated. By then, the name is enough.
  const meant = owner?.keyUuid === id ? owner : undefined
  if (declared !== undefined && meant !== undefined && declared.tenantId !== meant.tenantId) {
    return { type: 'refused', code: 'ENTITY_AMBIGUOUS', others: [declared] }
  }
  const tenant = declared ?? meant
  if (tenant === undefined && id !== null) return { type: 'refused', code: 'ENTITY_NOT_FOUND', others: [] }
  if (tenant === undefined && named.length > 0) return { type: 'refused', code: 'ENTITY_NOT_DECLARED', others: named }
  const wantedKey = chosenDigest ? tenants.chosenKey(chosenDigest) : undefined
  const holder = ownerOf(tenants, wantedKey)
  if (holder !== undefined && holder.tenantId !== tenant?.tenantId) {
    return { type: 'refused', code: 'CHOSEN_KEY_IN_USE', others: [holder] }
  }
  if (tenant === undefined) return { type: 'create' }
  const { length: keyCount } = chosenKeysOf(tenants, tenant)
  const hasKey =
    chosenDigest === undefined ||
    (chosenDigest === null ? keyCount === 0 : wantedKey?.expiresAtMs === 0 && (overlapMs !== 0 || keyCount === 1))
  const hasLimits = Object.entries(limits).every(([one, limit]) => tenant.limits[one as keyof TenantLimits] === limit)
  const hasSettings =
    (cacheBits ?? tenant.cacheBits) === tenant.cacheBits && (isProtected ?? tenant.isProtected) === tenant.isProtected
  return { type: declared !== undefined && hasKey && hasLimits && hasSettings ? 'keep' : 'update', tenant }
}

/** Idempotent. */
export function applyTenantDeclare(
  tx: EntryContext,
  command: CommandOf<'entity.declare' | 'entity.declare-settings' | 'entity.declare-all'>,
): CommandResult {
  const { chosen, defaultLimits, limits, name, timeMs } = command
  const { tenants } = tx.tables
  const chosenDigest = chosen.type === 'set' ? chosen.digest : chosen.type === 'none' ? null : undefined
  const declaration: Declaration = { ...command, chosenDigest }
  const plan = planOf(tenants, declaration)
  if (plan.type === 'refused') return rejected(plan.code)
  if (plan.type === 'keep') return accepted(tx.index, { entityId: plan.tenant.tenantId })
  const kept = chosenDigest ? tenants.chosenKey(chosenDigest) : undefined
  const newKey = chosen.type === 'set' && kept === undefined ? chosen : undefined
  const overlapMs = chosen.type === 'none' ? 0 : (declaration.overlapMs ?? 0)
  if (newKey && overlapMs && 'tenant' in plan && isKeyLimitReached(tx, plan.tenant, 'overlap'))
    return rejected('KEY_LIMIT_REACHED')
  const newKeyUuids = [plan.type === 'create' ? command.keyUuid : [], newKey?.keyUuid ?? []]
  if (newKeyUuids.flat().some((keyUuid) => tenants.key(keyUuid) !== undefined)) return rejected('KEY_EXISTS')
  if (plan.type === 'create') applyTenantCreate(tx, { ...command, type: 'entity.create', limits: defaultLimits })
  const ownKey = must(tenants.key('tenant' in plan ? plan.tenant.keyUuid : command.keyUuid), 'it has its own key')
  const { tenantId } = ownKey
  const current = (): TenantRecord => must(tenants.tenant(tenantId), 'a key has an entity')
  tenants.putKey(tx, { ...ownKey, name: DECLARED_KEY_NAME })
  const cacheBits = declaration.cacheBits ?? current().cacheBits
  const isProtected = declaration.isProtected ?? current().isProtected
  tenants.putTenant(tx, { ...current(), name, cacheBits, isProtected, limits: { ...current().limits, ...limits } })
  for (const old of chosen.type === 'keep' ? [] : chosenKeysOf(tenants, current())) {
    const { expiresAtMs, keyUuid } = old
    if (keyUuid === kept?.keyUuid) {
      if (expiresAtMs !== 0) tenants.putKey(tx, { ...old, expiresAtMs: 0 })
    } else if (expiresAtMs === 0 && overlapMs) tenants.putKey(tx, { ...old, expiresAtMs: tx.timeMs + overlapMs })
    else if (overlapMs === 0) applyKeyDelete(tx, { type: 'key.delete', timeMs, tenantId, keyUuid })
  }
  if (newKey !== undefined) {
    const { digest, isGuessable, keyUuid } = newKey
    const key = tenantKeyOf({ ...current(), keyUuid, createdAtMs: tx.timeMs }, digest)
    tenants.putKey(tx, { ...key, name: isGuessable ? GUESSABLE_KEY_NAME : CHOSEN_KEY_NAME })
    tenants.updateKeyList(tx, current())
  }
  return accepted(tx.index, { entityId: tenantId })
}

function ownerOf(tenants: Tenants, key: KeyRecord | undefined): TenantRecord | undefined {
  const tenant = key === undefined ? undefined : tenants.tenant(key.tenantId)
  return tenant?.status === 'active' ? tenant : undefined
}

/** The state's hash depends on their order. */
function chosenKeysOf(tenants: Tenants, { tenantId }: TenantRecord): KeyRecord[] {
  const keys = tenants.keysOfKind(tenantId, 'entity').filter(isChosen).toArray()
  return keys.sort((one, other) => compareTexts(one.keyUuid, other.keyUuid))
}
