// Keeps the list of a tenant's ServiceAccounts, and records its changes in the audit log. The list itself gives no access.
import type { RecordedAccount } from '../../contract/entity-routes.ts'
import type { EntityRecord } from '../../state/state-reader.ts'
import { encodeAuditNote } from '../core/audit-note.ts'
import type { AuditTrail } from '../core/audit-note.ts'
import { noteOf, notingCommand } from '../core/entity-notes.ts'
import type { CommonParts } from '../core/parts.ts'

const byName = (accounts: readonly RecordedAccount[] = []): Map<string, RecordedAccount> =>
  new Map(accounts.map((one) => [`${one.namespace}/${one.name}`, one]))

/** Each change is committed together with its record, so a repeated request records only what is still missing. */
export async function recordAccounts(
  deps: CommonParts,
  entity: EntityRecord,
  accounts: readonly RecordedAccount[],
  audit: AuditTrail | undefined,
): Promise<void> {
  const { clock, proposer, replicator } = deps
  await replicator.readBarrier()
  const [earlier, wanted] = [byName(noteOf(deps, entity).accounts), byName(accounts)]
  for (const target of new Set([...earlier.keys(), ...wanted.keys()])) {
    const [before, after] = [earlier.get(target), wanted.get(target)]
    if (before?.permissions.join() === after?.permissions.join()) continue
    const note = noteOf(deps, entity)
    const all = byName(note.accounts)
    if (after === undefined) all.delete(target)
    else all.set(target, after)
    const command = notingCommand(entity, { ...note, accounts: [...all.values()] }, clock.nowMs())
    const action = after === undefined ? 'account.remove' : before === undefined ? 'account.grant' : 'account.change'
    const details = {
      ...(after && { permissions: after.permissions }),
      ...(before && { previous_permissions: before.permissions }),
    }
    const change = { action, entity: entity.name, target, details }
    await proposer.apply(
      audit === undefined
        ? command
        : { ...audit.audited(command), note: encodeAuditNote({ ...change, ...audit.origin }, replicator.timeExcessMs) },
    )
    // A note is written as a whole, so this node must have applied the previous change.
    await replicator.readBarrier()
  }
}
