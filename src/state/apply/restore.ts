// The commands that restore an entity. See command-kinds.ts.
import { must } from '../../base/assert.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import { createdAtMsOfResult, resultKey } from '../../storage/keyspace.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, EntityId } from '../commands/commands.ts'
import type { EntityRecord } from '../tables/entity-table.ts'
import { applyEntityCreate } from './entities.ts'
import type { EntryContext } from './entry-context.ts'
import { cellOf, writeRecord } from './records.ts'

/** Changing it requires a new command type. The more entities a cluster has, the more it costs to update one. */
const PROGRESS_RESOLUTION_MS = 5_000

/** Most clients' clocks are ahead by no more than this. Changing it also requires a new command type. */
const FAST_CLOCK_MS = 1_000

export function applyRestore(
  tx: EntryContext,
  command: CommandOf<'restore.begin' | 'restore.write' | 'restore.end'>,
): CommandResult | Promise<CommandResult> {
  const { entities } = tx.tables
  if (command.type === 'restore.begin') {
    if (entities.isRestoring) return rejected('RESTORE_UNDER_WAY')
    const created = applyEntityCreate(tx, { ...command, type: 'entity.create', limits: UNLIMITED })
    if (!created.ok) return created
    const entity = must(entities.entity(must(created.entityId, 'it has an ID')), 'it was created just now')
    entities.putEntity(tx, { ...entity, status: 'restoring' })
    return created
  }
  const entity = entities.entity(command.entityId)
  if (entity?.status !== 'restoring') return rejected('ENTITY_NOT_FOUND')
  if (command.type === 'restore.write') return write(tx, entity, command)
  const { ending } = command
  switch (ending.type) {
    case 'discard':
      entities.putEntity(tx, { ...entity, status: 'deleting' })
      return accepted(tx.index)
    case 'create':
      entities.putEntity(tx, { ...entity, status: 'active', limits: ending.limits, createdAtMs: tx.timeMs })
      tx.changes.add({ type: 'entity-restored', entityId: entity.entityId, replacedId: null })
      return accepted(tx.index)
    case 'replace': {
      const replaced = entities.activeEntity(ending.replacedId)
      return replaced === undefined ? rejected('ENTITY_NOT_FOUND') : replace(tx, replaced, entity)
    }
  }
}

function write(
  tx: EntryContext,
  entity: EntityRecord,
  { entityId, records }: CommandOf<'restore.write'>,
): CommandResult {
  if (tx.isCacheFull) return rejected('CACHE_FULL')
  const changeCount = tx.changes.count
  for (const { key, space, ...record } of records) {
    // A record is only replaced if the command is repeated.
    writeRecord(tx, cellOf(tx, space, entityId, key), { ...record, limits: UNLIMITED, keepsPages: true })
  }
  // These keys cannot be watched yet.
  tx.changes.truncate(changeCount)
  if (tx.timeMs >= entity.createdAtMs + PROGRESS_RESOLUTION_MS) {
    tx.tables.entities.putEntity(tx, { ...entity, createdAtMs: tx.timeMs })
  }
  return accepted(tx.index)
}

/** The two entities swap everything but their data. */
async function replace(tx: EntryContext, live: EntityRecord, restored: EntityRecord): Promise<CommandResult> {
  const { endedSessions, entities, eventWindows, resultMemory } = tx.tables
  const { entityId, scopeUuid } = restored
  const forgottenThroughMs = await newestResultMs(tx, live.entityId)
  const moveKey = (keyUuid: string, to: EntityId): void =>
    entities.putKey(tx, { ...must(entities.key(keyUuid), 'an entity has its keys'), entityId: to })
  for (const keyUuid of [live.keyUuid, ...live.otherKeyUuids]) moveKey(keyUuid, entityId)
  moveKey(restored.keyUuid, live.entityId)
  entities.putEntity(tx, { ...live, entityId, scopeUuid })
  entities.putEntity(tx, {
    ...restored,
    entityId: live.entityId,
    scopeUuid: live.scopeUuid,
    status: 'deleting',
  })
  // Requests sent before the restore must not be applied again, but their results are gone.
  resultMemory.set(tx, entityId, { ...resultMemory.get(entityId), forgottenThroughMs })
  endedSessions.set(tx, entityId, endedSessions.get(live.entityId))
  // Subscribers that resume are notified that they may have missed events.
  const lastEventId = tx.nextEventId
  tx.nextEventId += 1
  const { quotaCount, quotaStartMs } = eventWindows.get(live.entityId)
  const window = { quotaCount, quotaStartMs, lastEventId, trimmedThrough: lastEventId }
  eventWindows.set(tx, entityId, { ...eventWindows.get(entityId), ...window })
  tx.changes.add({ type: 'entity-restored', entityId, replacedId: live.entityId })
  return accepted(tx.index)
}

/**
 * The creation time of the newest idempotency key whose result has ever been remembered. Ignores keys created more than FAST_CLOCK_MS in
 * the future, because all other clients' writes would be rejected until then.
 */
async function newestResultMs(tx: EntryContext, entityId: EntityId): Promise<number> {
  const firstKeyAt = (createdAtMs: number): Buffer => {
    const id = Buffer.alloc(16)
    id.writeUIntBE(createdAtMs, 0, 6)
    return resultKey(entityId, id)
  }
  let knownMs = tx.tables.resultMemory.get(entityId).forgottenThroughMs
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
