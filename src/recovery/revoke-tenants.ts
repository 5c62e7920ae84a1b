// Compares a restored state with the tenants that the chart lists. Revokes some before the node starts, so that they are never served.
import { systemClock } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import type { TenantTestimony } from '../contract/cluster-view.ts'
import { encodeAuditNote } from '../services/core/audit-note.ts'
import { noteOf } from '../services/core/entity-notes.ts'
import { revokingCommands } from '../services/entities/revoking-commands.ts'
import { encodeCommand } from '../state/commands/command-codec.ts'
import { ROOT_ENTITY_ID } from '../state/commands/commands.ts'
import type { Command } from '../state/commands/commands.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { EntityRecord, StateReader } from '../state/state-reader.ts'
import { DECLARED_KEY_NAME } from '../state/tables/entity-table.ts'
import { openState } from './node-files.ts'

/** Resolves with the last index of the state, and the filled tenants that it lacks. Rejects with an InsiError if one cannot be revoked. */
export async function revokeTenants(
  { directory, nodeId }: { readonly directory: string; readonly nodeId: string },
  testimony: TenantTestimony,
): Promise<{ readonly index: number; readonly unknownTenants: readonly string[] }> {
  const state = await openState(directory)
  try {
    const { revoked, unknownTenants } = compare(state.reader, testimony)
    for (const entity of revoked) await revoke(state, entity, nodeId)
    return { index: state.appliedIndex, unknownTenants }
  } finally {
    await state.close()
  }
}

/** Finds each tenant as the reconciler would. */
function compare(reader: StateReader, testimony: TenantTestimony) {
  const { deletedTenants = [], filledTenants, revokedTenants, tenantIds = [] } = testimony
  const byId = new Map<string, EntityRecord>()
  for (const [name = '', id = ''] of tenantIds.map((pair) => pair.split('='))) {
    const key = reader.key(id.toLowerCase())
    const entity = key && reader.entity(key.entityId)
    if (entity?.status === 'active' && entity.keyUuid === key?.keyUuid) byId.set(name, entity)
  }
  const renamed = new Set([...byId.values()].map(({ entityId }) => entityId))
  const entityOf = (name: string): EntityRecord | undefined => {
    const declared = reader.entitiesNamed(name).find(({ keyUuid }) => reader.key(keyUuid)?.name === DECLARED_KEY_NAME)
    if (!deletedTenants.includes(name)) return declared ?? byId.get(name)
    if (declared === undefined || renamed.has(declared.entityId)) return undefined
    const isFromChart = noteOf({ clock: systemClock, reader }, declared).owner !== ''
    return isFromChart ? declared : undefined
  }
  return {
    revoked: revokedTenants.flatMap((name) => entityOf(name) ?? []),
    unknownTenants: filledTenants.filter((name) => reader.entitiesNamed(name).length === 0 && !byId.has(name)),
  }
}

/** Every release knows these commands, so they do not affect which formats are kept. */
async function revoke(state: StateMachine, entity: EntityRecord, nodeId: string): Promise<void> {
  if (state.reader.isRevoked(entity.entityId)) return
  const timeMs = systemClock.nowMs()
  const change = { action: 'entity.revoke', entity: entity.name, target: null, details: {} }
  const note = encodeAuditNote({ ...change, by: null, address: null, requestId: null, nodeId })
  const { creation, deletions } = revokingCommands(state.reader, entity, timeMs)
  const commands: Command[] = [...deletions, creation, { type: 'audit.note', timeMs, entityId: ROOT_ENTITY_ID, note }]
  for (const command of commands) {
    const data = encodeCommand(command)
    const [result] = await state.apply([
      { index: state.appliedIndex + 1, term: state.appliedTerm, kind: 'command', data },
    ])
    if (result?.ok === false)
      throw new InsiError('RESTORE_REFUSED', `the tenant ${entity.name} cannot be revoked (${result.code})`)
  }
}
