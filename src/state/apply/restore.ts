// The commands that restore a tenant. See command-kinds.ts.
import { must } from '../../base/assert.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import { createdAtMsOfResult, resultKey } from '../../storage/keyspace.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, TenantId } from '../commands/commands.ts'
import { hasFeature } from '../formats.ts'
import { ownerIdOf } from '../tables/key-record.ts'
import type { TenantRecord } from '../tables/tenant-table.ts'
import type { EntryContext } from './entry-context.ts'
import { cellOf, writeRecord } from './records.ts'
import { applyTenantCreate } from './tenants.ts'

/** Changing it requires a new command type. The more tenants a cluster has, the more it costs to update one. */
const PROGRESS_RESOLUTION_MS = 5_000

/** Most clients' clocks are ahead by no more than this. Changing it also requires a new command type. */
const FAST_CLOCK_MS = 1_000

export function applyRestore(
  tx: EntryContext,
  command: CommandOf<'restore.begin' | 'restore.write' | 'restore.end'>,
): CommandResult | Promise<CommandResult> {
  const { tenants } = tx.tables
  if (command.type === 'restore.begin') {
    if (tenants.isRestoring) return rejected('RESTORE_UNDER_WAY')
    const created = applyTenantCreate(tx, { ...command, type: 'entity.create', limits: UNLIMITED })
    if (!created.ok) return created
    const tenant = must(tenants.tenant(must(created.entityId, 'it has an ID')), 'it was created just now')
    tenants.putTenant(tx, { ...tenant, status: 'restoring' })
    return created
  }
  const tenant = tenants.tenant(command.tenantId)
  if (tenant?.status !== 'restoring') return rejected('ENTITY_NOT_FOUND')
  if (command.type === 'restore.write') return write(tx, tenant, command)
  const { ending } = command
  switch (ending.type) {
    case 'discard':
      tenants.putTenant(tx, { ...tenant, status: 'deleting' })
      return accepted(tx.index)
    case 'create':
      tenants.putTenant(tx, { ...tenant, status: 'active', limits: ending.limits, createdAtMs: tx.timeMs })
      tx.changes.add({ type: 'entity-restored', tenantId: tenant.tenantId, replacedId: null })
      return accepted(tx.index)
    case 'replace': {
      const replaced = tenants.activeTenant(ending.replacedId)
      return replaced === undefined ? rejected('ENTITY_NOT_FOUND') : replace(tx, replaced, tenant)
    }
  }
}

function write(
  tx: EntryContext,
  tenant: TenantRecord,
  { tenantId, records }: CommandOf<'restore.write'>,
): CommandResult {
  if (tx.isCacheFull) return rejected('CACHE_FULL')
  const changeCount = tx.changes.count
  for (const { key, space, ...record } of records) {
    // A record is only replaced if the command is repeated.
    writeRecord(tx, cellOf(tx, space, tenantId, key), { ...record, limits: UNLIMITED, keepsPages: true })
  }
  // These keys cannot be watched yet.
  tx.changes.truncate(changeCount)
  if (tx.timeMs >= tenant.createdAtMs + PROGRESS_RESOLUTION_MS) {
    tx.tables.tenants.putTenant(tx, { ...tenant, createdAtMs: tx.timeMs })
  }
  return accepted(tx.index)
}

/** The two tenants swap everything but their data. */
function swap(tx: EntryContext, live: TenantRecord, restored: TenantRecord): void {
  const { tenants } = tx.tables
  const kept = { ...live, tenantId: restored.tenantId, scopeUuid: restored.scopeUuid }
  const dropped = { ...restored, tenantId: live.tenantId, scopeUuid: live.scopeUuid, status: 'deleting' as const }
  const moveKey = (keyUuid: string, { tenantId }: TenantRecord): void =>
    tenants.putKey(tx, { ...must(tenants.key(keyUuid), 'an entity has its keys'), tenantId })
  if (hasFeature(tx, 'commandsOf09')) {
    tenants.putTenant(tx, { ...kept, ownerId: ownerIdOf(live) })
    tenants.putTenant(tx, { ...dropped, ownerId: ownerIdOf(restored) })
    // If a tenant's record is damaged, a salvage finds its data through its own key.
    for (const tenant of [kept, dropped]) moveKey(tenant.keyUuid, tenant)
    return
  }
  for (const keyUuid of [live.keyUuid, ...tenants.otherKeyUuids(live)]) moveKey(keyUuid, kept)
  moveKey(restored.keyUuid, dropped)
  for (const tenant of [kept, dropped]) tenants.putTenant(tx, tenant)
}

async function replace(tx: EntryContext, live: TenantRecord, restored: TenantRecord): Promise<CommandResult> {
  const { endedSessions, eventWindows, resultMemory } = tx.tables
  const { tenantId } = restored
  const forgottenThroughMs = await newestResultMs(tx, live.tenantId)
  swap(tx, live, restored)
  // Requests sent before the restore must not be applied again, but their results are gone.
  resultMemory.set(tx, tenantId, { ...resultMemory.get(tenantId), forgottenThroughMs })
  endedSessions.set(tx, tenantId, endedSessions.get(live.tenantId))
  // Subscribers that resume are notified that they may have missed events.
  const lastEventId = tx.nextEventId
  tx.nextEventId += 1
  const { quotaCount, quotaStartMs } = eventWindows.get(live.tenantId)
  const window = { quotaCount, quotaStartMs, lastEventId, trimmedThrough: lastEventId }
  eventWindows.set(tx, tenantId, { ...eventWindows.get(tenantId), ...window })
  tx.changes.add({ type: 'entity-restored', tenantId, replacedId: live.tenantId })
  return accepted(tx.index)
}

/**
 * The creation time of the newest idempotency key whose result has ever been remembered. Ignores keys created more than FAST_CLOCK_MS in
 * the future, because all other clients' writes would be rejected until then.
 */
async function newestResultMs(tx: EntryContext, tenantId: TenantId): Promise<number> {
  const firstKeyAt = (createdAtMs: number): Buffer => {
    const id = Buffer.alloc(16)
    id.writeUIntBE(createdAtMs, 0, 6)
    return resultKey(tenantId, id)
  }
  let knownMs = tx.tables.resultMemory.get(tenantId).forgottenThroughMs
  let latestMs = Math.max(knownMs, tx.timeMs + FAST_CLOCK_MS)
  const end = firstKeyAt(latestMs + 1)
  while (knownMs < latestMs) {
    const middleMs = Math.ceil((knownMs + latestMs) / 2)
    const [found] = await tx.writes.keysIn({ start: firstKeyAt(middleMs), end }, 1)
    if (found === undefined) latestMs = middleMs - 1
    else knownMs = createdAtMsOfResult(found)
  }
  return knownMs
}
