// The commands that create, limit and delete tenants. To delete a tenant, it is first marked as deleted, and its data is then removed in
// steps of limited size.
import { assert, must } from '../../base/assert.ts'
import { PREFIXES, tenantRange } from '../../storage/keyspace.ts'
import type { ForEachKind, KeyRange, RecordKind } from '../../storage/keyspace.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, TenantId } from '../commands/commands.ts'
import { hasFeature } from '../formats.ts'
import { DEFAULT_SETTINGS } from '../tables/tenant-table.ts'
import type { KeyRecord, TenantRecord } from '../tables/tenant-table.ts'
import { applyKeyDelete } from './api-keys.ts'
import { removeBlob } from './blobs.ts'
import type { EntryContext } from './entry-context.ts'
import { removeResult } from './once.ts'
import { removeRecord, cellAt } from './records.ts'

const TENANT_ID_MAX = 0xffff_ffff
/** Number of keys that a purge holds in memory at a time. */
const PURGE_CHUNK_COUNT = 256

const removeDatum = (tx: EntryContext, key: Buffer): void => removeRecord(tx, cellAt(tx, key))
const removePlain = (tx: EntryContext, key: Buffer): void =>
  tx.writes.delete(key, must(tx.writes.get(key), 'it is stored'))

/** How a purge removes each kind of record, in this order. `last`: together with the tenant itself. */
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

/** Idempotent. Returns the existing tenant if it was already created. */
export function applyTenantCreate(tx: EntryContext, command: CommandOf<'entity.create'>): CommandResult {
  const { keyUuid, scopeUuid, name, tokenDigest, limits } = command
  const { tenants } = tx.tables
  const known = tenants.key(keyUuid)
  if (known !== undefined) {
    const isSame = known.kind === 'entity' && tenants.tenant(known.tenantId)?.scopeUuid === scopeUuid
    return isSame ? accepted(tx.index, { entityId: known.tenantId }) : rejected('KEY_EXISTS')
  }
  const tenantId = tx.nextTenantId
  assert(tenantId < TENANT_ID_MAX, 'there are entity ids left')
  tx.nextTenantId += 1
  const tenant: TenantRecord = {
    tenantId,
    name,
    keyUuid,
    scopeUuid,
    status: 'active',
    limits,
    createdAtMs: command.timeMs,
    ...DEFAULT_SETTINGS,
  }
  tenants.putTenant(tx, tenant)
  tenants.putKey(tx, tenantKeyOf(tenant, tokenDigest))
  return accepted(tx.index, { entityId: tenantId })
}

/** Idempotent until the tenant is gone. If the tenant's own key has been rotated, only the old one is deleted. */
export function applyTenantDelete(tx: EntryContext, command: CommandOf<'entity.delete'>): CommandResult {
  const { tenants } = tx.tables
  const key = tenants.key(command.keyUuid)
  const tenant = key?.kind !== 'entity' ? undefined : tenants.tenant(key.tenantId)
  if (tenant === undefined) return rejected('API_KEY_NOT_FOUND')
  if (tenant.keyUuid !== command.keyUuid)
    return applyKeyDelete(tx, { ...command, type: 'key.delete', tenantId: tenant.tenantId })
  if (tenant.status !== 'deleting') {
    tenants.putTenant(tx, { ...tenant, status: 'deleting' })
    tx.changes.add({ type: 'key-deleted', tenantId: tenant.tenantId, keyUuid: tenant.keyUuid, isWholeTenant: true })
  }
  return accepted(tx.index, { entityId: tenant.tenantId })
}

/** Succeeds with `done` if the tenant is already gone. */
export async function applyTenantPurge(tx: EntryContext, command: CommandOf<'entity.purge'>): Promise<CommandResult> {
  const { tenants } = tx.tables
  const tenant = tenants.tenant(command.tenantId)
  if (tenant === undefined) return accepted(tx.index, { removedCount: 0, done: true })
  if (tenant.status !== 'deleting') return rejected('ENTITY_NOT_FOUND')
  let removedCount = await removeData(tx, command.tenantId, command.countMax)
  if (hasFeature(tx, 'commandsOf09')) {
    const keys = tenants
      .otherKeys(tenant)
      .take(command.countMax - removedCount)
      .toArray()
    for (const { keyUuid } of keys) tenants.deleteKey(tx, keyUuid)
    removedCount += keys.length
  }
  if (removedCount === command.countMax || tx.writes.isEntryFull)
    return accepted(tx.index, { removedCount, done: false })
  tx.tables.removeRows(tx, tenant.tenantId)
  for (const keyUuid of tenants.otherKeyUuids(tenant)) tenants.deleteKey(tx, keyUuid)
  tenants.deleteKey(tx, tenant.keyUuid)
  tenants.deleteTenant(tx, tenant.tenantId)
  return accepted(tx.index, { removedCount, done: true })
}

/** The record of a tenant's own key. */
export function tenantKeyOf({ createdAtMs, tenantId, keyUuid }: TenantRecord, tokenDigest: Uint8Array): KeyRecord {
  const times = { createdAtMs, lastUsedAtMs: 0, expiresAtMs: 0, ttlMs: 0 }
  return { keyUuid, tenantId, kind: 'entity', name: '', grant: null, ...times, tokenDigest: Buffer.from(tokenDigest) }
}

async function removeData(tx: EntryContext, tenantId: TenantId, countMax: number): Promise<number> {
  let removedCount = 0
  for (const [kind, remove] of Object.entries(PURGED)) {
    if (typeof remove !== 'function') continue
    const range = tenantRange(PREFIXES[kind as RecordKind], tenantId)
    const changeCount = tx.changes.count
    removedCount += await removeRange(tx, range, countMax - removedCount, (key) => remove(tx, key))
    // Each node removes the content of the blobs that it hears of. All watchers were closed when the tenant's key was deleted.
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
  const { tenants } = tx.tables
  const tenant = tenants.activeTenant(command.tenantId)
  if (tenant === undefined) return rejected('ENTITY_NOT_FOUND')
  tenants.putTenant(tx, { ...tenant, limits: { ...tenant.limits, ...command.limits } })
  return accepted(tx.index)
}

/** Also for a tenant that is being restored. */
export function applySettingsSet(tx: EntryContext, { cacheBits, tenantId }: CommandOf<'settings.set'>): CommandResult {
  const { tenants } = tx.tables
  const tenant = tenants.tenant(tenantId)
  if (tenant === undefined || tenant.status === 'deleting') return rejected('ENTITY_NOT_FOUND')
  if (tenant.cacheBits !== cacheBits) tenants.putTenant(tx, { ...tenant, cacheBits })
  return accepted(tx.index)
}

/** Also for a tenant that is being restored. */
export function applySettingsChange(tx: EntryContext, command: CommandOf<'settings.change'>): CommandResult {
  const { tenants } = tx.tables
  const tenant = tenants.tenant(command.tenantId)
  if (tenant === undefined || tenant.status === 'deleting') return rejected('ENTITY_NOT_FOUND')
  const isProtected = command.isProtected ?? tenant.isProtected
  const notifyBits = command.notifyBits ?? tenant.notifyBits
  if (isProtected !== tenant.isProtected || notifyBits !== tenant.notifyBits)
    tenants.putTenant(tx, { ...tenant, isProtected, notifyBits })
  return accepted(tx.index)
}

/** Also for a tenant that is being restored. */
export function applyStrictTokens(
  tx: EntryContext,
  { tenantId, hasStrictTokens }: CommandOf<'settings.tokens'>,
): CommandResult {
  const { tenants } = tx.tables
  const tenant = tenants.tenant(tenantId)
  if (tenant === undefined || tenant.status === 'deleting') return rejected('ENTITY_NOT_FOUND')
  if (tenant.hasStrictTokens !== hasStrictTokens) tenants.putTenant(tx, { ...tenant, hasStrictTokens })
  return accepted(tx.index)
}
