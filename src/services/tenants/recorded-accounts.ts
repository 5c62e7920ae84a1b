// Keeps the list of a tenant's ServiceAccounts, and records its changes in the audit log. The list itself gives no access.
import { accountNameOf } from '../../contract/service-accounts.ts'
import type { RecordedAccount } from '../../contract/tenant-routes.ts'
import type { TenantRecord } from '../../state/state-reader.ts'
import { updateNote } from '../access/tenant-notes.ts'
import type { NoteUpdate, TenantNote } from '../access/tenant-notes.ts'
import type { CommonParts } from '../parts.ts'
import { encodeAuditNote } from '../requests/audit-note.ts'
import type { AuditTrail } from '../requests/audit-note.ts'

/** Of the names in one audit record, which can have 64 KiB in all. */
const NAMES_BYTES_MAX = 32_768

type Accounts = ReadonlyMap<string, RecordedAccount>

const byName = (accounts: readonly RecordedAccount[] = []): Map<string, RecordedAccount> =>
  new Map(accounts.map((one) => [accountNameOf(one), one]))

/**
 * Stores `accounts`, and `more` with the first write. Accounts that change in the same way share a write, which is committed together with
 * its audit record. So a repeated request records only what is still missing. Resolves with whether an account has changed.
 */
export async function recordAccounts(
  deps: CommonParts,
  tenant: TenantRecord,
  { accounts, ...more }: Partial<TenantNote> & Required<Pick<TenantNote, 'accounts'>>,
  audit: AuditTrail | undefined,
): Promise<boolean> {
  const wanted = byName(accounts)
  // Otherwise, two requests with different accounts could undo each other's changes forever.
  const done = new Set<string>()
  for (;;) {
    await deps.replicator.readBarrier()
    const step = await updateNote(deps, tenant, (note): NoteUpdate & { names: string[] } => {
      const all = byName(note.accounts)
      const names = nextNames(all, wanted, done)
      const [first = ''] = names
      const [before, after] = [all.get(first), wanted.get(first)]
      for (const name of names) {
        const account = wanted.get(name)
        if (account === undefined) all.delete(name)
        else all.set(name, account)
      }
      const change = { ...(done.size === 0 && more), accounts: [...all.values()] }
      if (audit === undefined || names.length === 0) return { change, names }
      const record = {
        action: after === undefined ? 'account.remove' : before === undefined ? 'account.grant' : 'account.change',
        entity: tenant.name,
        target: names.length === 1 ? first : `${names.length} accounts`,
        details: {
          ...(after && { permissions: after.permissions }),
          ...(before && { previous_permissions: before.permissions }),
          ...(names.length > 1 && { accounts: names }),
        },
      }
      const encoded = encodeAuditNote({ ...record, ...audit.origin }, deps.replicator.clockAheadMs)
      return { change, names, audited: (command) => ({ ...audit.audited(command), note: encoded }) }
    })
    if (step.names.length === 0) return done.size > 0
    for (const name of step.names) done.add(name)
  }
}

/** Accounts that change in the same way, and fit into one audit record. */
function nextNames(stored: Accounts, wanted: Accounts, done: ReadonlySet<string>): string[] {
  const names: string[] = []
  let kind: string | undefined
  let sizeBytes = 0
  for (const name of new Set([...stored.keys(), ...wanted.keys()]).difference(done)) {
    const [before, after] = [stored, wanted].map((all) => all.get(name)?.permissions.join())
    if (before === after || (kind ??= `${before} ${after}`) !== `${before} ${after}`) continue
    sizeBytes += Buffer.byteLength(JSON.stringify(name))
    if (sizeBytes > NAMES_BYTES_MAX && names.length > 0) break
    names.push(name)
  }
  return names
}
