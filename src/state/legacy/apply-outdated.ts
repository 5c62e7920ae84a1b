// Applies outdated commands with the same result as the release that logged them, because some replicas may have applied them with that
// release.
import { must } from '../../base/assert.ts'
import type { EntryContext } from '../apply/entry-context.ts'
import { sweepExpired } from '../apply/expiry-sweep.ts'
import type { Command, CommandResult } from '../commands/commands.ts'

/** Each outdated command first removed up to this many expired records of any tenant. */
const OUTDATED_SWEEP_COUNT = 16

export async function applyOutdated(
  tx: EntryContext,
  command: Command,
  evaluate: (tx: EntryContext, command: Command) => CommandResult | Promise<CommandResult>,
): Promise<CommandResult> {
  let left = OUTDATED_SWEEP_COUNT
  for (const tenantId of tx.tables.expiry.tenantIds) {
    if (left > 0) left -= await sweepExpired(tx, tenantId, left)
  }
  const result = await evaluate(tx, command)
  // outdated-state.ts gives aliases the same creation time.
  if (command.type === 'key.create' && result.ok) {
    const { tenants } = tx.tables
    const alias = must(tenants.key(command.keyUuid), 'the alias was just created')
    const { createdAtMs } = must(tenants.tenant(alias.tenantId), 'the alias belongs to an entity')
    tenants.putKey(tx, { ...alias, createdAtMs })
  }
  return result
}
