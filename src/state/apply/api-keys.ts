// The commands for a tenant's additional keys: aliases, which may do everything that its own key may do, and keys with a grant. They all
// share the tenant's data, limits and usage.
import { expiryOf, isExpired } from '../../base/expiry.ts'
import {
  KEYS_BEFORE_QUOTA_MAX,
  KEYS_PER_TENANT_DEFAULT,
  KEYS_PER_TENANT_MAX,
  SPARE_KEYS,
} from '../../contract/key-quota.ts'
import { KEY_USE_RESOLUTION_MS } from '../../contract/limits.ts'
import { ROOT_TENANT_ID, accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, TenantId, TenantLimits } from '../commands/commands.ts'
import { hasFeature } from '../formats.ts'
import type { KeyCounts } from '../tables/key-index.ts'
import { isReplaced, revocationOf } from '../tables/tenant-table.ts'
import type { KeyRecord, TenantRecord } from '../tables/tenant-table.ts'
import type { EntryContext } from './entry-context.ts'

export const ALIASES_PER_TENANT_MAX = 16

/** How many current keys a tenant may have in addition to its own. */
export const keyQuotaOf = ({ apiKeys = KEYS_PER_TENANT_DEFAULT }: Pick<TenantLimits, 'apiKeys'>): number =>
  Math.min(apiKeys ?? Infinity, KEYS_PER_TENANT_MAX)

/** How many more keys can be replaced with an overlap. The quota does not count those, so this limits their memory. */
export const overlapsLeft = ({ current, replaced }: KeyCounts): number => SPARE_KEYS + 2 * current - replaced

/** What a command adds to a tenant: a new key, a second successor of a key, or a replaced key that stays for its overlap. */
type Addition = 'key' | 'successor' | 'overlap'

export function isKeyLimitReached(tx: EntryContext, tenant: TenantRecord, addition: Addition): boolean {
  const counts = tx.tables.tenants.keyCounts(tenant)
  if (!hasFeature(tx, 'commandsOf09')) return counts.current + counts.replaced >= KEYS_BEFORE_QUOTA_MAX
  if (addition === 'overlap') return overlapsLeft(counts) <= 0
  return counts.current >= keyQuotaOf(tenant.limits) + (addition === 'successor' ? SPARE_KEYS : 0)
}

/** Idempotent. */
export function applyKeyCreate(tx: EntryContext, command: CommandOf<'key.create'>): CommandResult {
  const { tenantId, check, grant, keyUuid, name, tokenDigest, ttlMs } = command
  const { tenants } = tx.tables
  const tenant = tenants.activeTenant(tenantId)
  if (tenant === undefined) return rejected('ENTITY_NOT_FOUND')
  const known = tenants.key(keyUuid)
  if (known !== undefined) return isOtherKeyOf(tenant, known) ? accepted(tx.index) : rejected('KEY_EXISTS')
  const kind = grant === null ? 'alias' : 'key'
  const isLive = (key: KeyRecord): boolean => !isExpired(key.expiresAtMs, tx.timeMs)
  if (check === 'quota-and-name' && tenants.keysNamed(tenantId, name).some(isLive)) return rejected('KEY_NAME_TAKEN')
  if (kind === 'alias' && tenants.keysOfKind(tenantId, 'alias').toArray().length >= ALIASES_PER_TENANT_MAX)
    return rejected('ALIAS_LIMIT_REACHED')
  // Operator keys, revocations and notes are keys of root, and its quota must not be in their way.
  const isRecordOfRoot = check === undefined && tenantId === ROOT_TENANT_ID && hasFeature(tx, 'commandsOf09')
  if (check !== 'none' && !isRecordOfRoot && isKeyLimitReached(tx, tenant, 'key'))
    return rejected('KEY_LIMIT_REACHED', check && { limit: keyQuotaOf(tenant.limits) })
  const times = { createdAtMs: tx.timeMs, lastUsedAtMs: 0, expiresAtMs: expiryOf(ttlMs, tx.timeMs), ttlMs }
  tenants.putKey(tx, { keyUuid, tenantId, kind, name, grant, ...times, tokenDigest: Buffer.from(tokenDigest) })
  tenants.updateKeyList(tx, tenant)
  const revoked = tenants.tenantsNamed(name).find((one) => revocationOf(one) === keyUuid)
  // This ends its streams.
  if (revoked !== undefined)
    tx.changes.add({ type: 'key-deleted', tenantId: revoked.tenantId, keyUuid: null, isWholeTenant: false })
  return accepted(tx.index)
}

/** Idempotent. */
export function applyKeyRotate(tx: EntryContext, command: CommandOf<'key.rotate'>): CommandResult {
  const { tenantId, check, keyUuid, newKeyUuid, overlapMs, tokenDigest } = command
  const { tenants } = tx.tables
  const tenant = tenants.activeTenant(tenantId)
  if (tenant === undefined) return rejected('ENTITY_NOT_FOUND')
  const known = tenants.key(newKeyUuid)
  if (known !== undefined) return known.tenantId === tenantId ? accepted(tx.index) : rejected('KEY_EXISTS')
  const old = liveKey(tx, tenantId, keyUuid)
  if (old === undefined) return rejected('API_KEY_NOT_FOUND')
  const ending = { ...old, expiresAtMs: Math.min(tx.timeMs + overlapMs, old.expiresAtMs || Infinity) }
  const addsCurrent = hasFeature(tx, 'commandsOf09') && (isReplaced(old) || !isReplaced(ending))
  if (
    check !== 'none' &&
    (addsCurrent || overlapMs > 0) &&
    isKeyLimitReached(tx, tenant, addsCurrent ? 'successor' : 'overlap')
  )
    return rejected('KEY_LIMIT_REACHED')
  const times = { createdAtMs: tx.timeMs, lastUsedAtMs: 0, expiresAtMs: expiryOf(old.ttlMs, tx.timeMs) }
  tenants.putKey(tx, { ...old, ...times, keyUuid: newKeyUuid, tokenDigest: Buffer.from(tokenDigest) })
  if (overlapMs > 0) tenants.putKey(tx, ending)
  else removeKey(tx, old)
  if (tenant.keyUuid === keyUuid) tenants.putTenant(tx, { ...tenant, keyUuid: newKeyUuid })
  else tenants.updateKeyList(tx, tenant)
  return accepted(tx.index)
}

/** Never deletes the tenant's own key. */
export function applyKeyDelete(tx: EntryContext, { tenantId, keyUuid }: CommandOf<'key.delete'>): CommandResult {
  const { tenants } = tx.tables
  const tenant = tenants.activeTenant(tenantId)
  const key = tenants.key(keyUuid)
  if (key === undefined || tenant === undefined || !isOtherKeyOf(tenant, key)) return rejected('API_KEY_NOT_FOUND')
  removeKey(tx, key)
  tenants.updateKeyList(tx, tenant)
  return accepted(tx.index)
}

/** Ignores keys that no longer exist. */
export function applyKeysUsed(tx: EntryContext, { keyUuids }: CommandOf<'keys.used'>): CommandResult {
  const { tenants } = tx.tables
  const lastUsedAtMs = useTimeOf(tx.timeMs)
  for (const keyUuid of keyUuids) {
    const key = tenants.key(keyUuid)
    if (key !== undefined && key.lastUsedAtMs < lastUsedAtMs) tenants.putKey(tx, { ...key, lastUsedAtMs })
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
export function applySessionEnd(tx: EntryContext, { tenantId, sessionId }: CommandOf<'session.end'>): CommandResult {
  const { endedSessions, tenants } = tx.tables
  if (tenants.activeTenant(tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  endedSessions.end(tx, tenantId, sessionId)
  return accepted(tx.index)
}

/** The time to record for a key that is used at `timeMs`. Rounded down, so that each key is recorded only once per period. */
export function useTimeOf(timeMs: number): number {
  return timeMs - (timeMs % KEY_USE_RESOLUTION_MS)
}

/** Whether a key has been deleted or has expired, according to its own record only. Commands check the state of its tenant themselves. */
export function isKeyGone(tx: EntryContext, keyUuid: string): boolean {
  const key = tx.tables.tenants.key(keyUuid)
  return key === undefined || isExpired(key.expiresAtMs, tx.timeMs)
}

function liveKey(tx: EntryContext, tenantId: TenantId, keyUuid: string): KeyRecord | undefined {
  const key = tx.tables.tenants.key(keyUuid)
  return key?.tenantId === tenantId && !isExpired(key.expiresAtMs, tx.timeMs) ? key : undefined
}

function removeKey(tx: EntryContext, { tenantId, keyUuid }: KeyRecord): void {
  tx.tables.tenants.deleteKey(tx, keyUuid)
  tx.changes.add({ type: 'key-deleted', tenantId, keyUuid, isWholeTenant: false })
}

function isOtherKeyOf(tenant: TenantRecord, { keyUuid, tenantId }: KeyRecord): boolean {
  return tenantId === tenant.tenantId && keyUuid !== tenant.keyUuid
}
