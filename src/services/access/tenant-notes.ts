// What the cluster remembers about a declared tenant beyond its record. A note is a value of root, which earlier releases store and
// back up like any other.
import { InsiError } from '../../base/errors.ts'
import { insiError } from '../../contract/errors.ts'
import type { RecordedAccount } from '../../contract/tenant-routes.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { Command, CommandOf, DirectCommand } from '../../state/commands/commands.ts'
import type { TenantRecord } from '../../state/state-reader.ts'
import type { CommonParts } from '../parts.ts'

/** No database has keys that begin with this byte (see database-keys.ts), so clients can neither read nor flush notes. */
export const NOTE_MARK = 0xfd

/** A key that cannot be verified or recreated from its record and the token secret alone. Both texts are in base64. */
export interface NotedKey {
  readonly keyUuid: string
  readonly digest: string
  /** The token, encrypted with the token secret of that time. */
  readonly sealed: string
}

export interface TenantNote {
  readonly owner: string
  readonly keys: readonly NotedKey[]
  /** See tenants/recorded-accounts.ts. */
  readonly accounts?: readonly RecordedAccount[]
  /** Like `owner`, these only mean something to the reconciler. */
  readonly accountNamespaces?: readonly string[]
  readonly unlisted?: boolean
  readonly movedFrom?: string
}

const WRITE_ATTEMPTS_MAX = 100
const NO_NOTE: TenantNote = { owner: '', keys: [] }
const keyOf = ({ name }: TenantRecord): Buffer => Buffer.concat([Buffer.of(NOTE_MARK), Buffer.from(name)])

/** Null if it is damaged. */
function recordAt({ clock, reader }: Pick<CommonParts, 'clock' | 'reader'>, key: Buffer) {
  try {
    return reader.get('value', ROOT_TENANT_ID, key, clock.nowMs())
  } catch (error) {
    // No client could write a damaged note again.
    if (error instanceof InsiError && error.code === 'VALUE_LOST') return null
    throw error
  }
}

export function noteAt(deps: Pick<CommonParts, 'clock' | 'reader'>, key: Buffer): Buffer | undefined {
  const found = recordAt(deps, key)
  return found ? Buffer.from(found.value) : undefined
}

export function noteOf(deps: Pick<CommonParts, 'clock' | 'reader'>, tenant: TenantRecord): TenantNote {
  const found = noteAt(deps, keyOf(tenant))
  const note = found && (JSON.parse(found.toString()) as TenantNote & { createdAtMs: number })
  // Otherwise, it is about another tenant with the same name.
  return note?.createdAtMs === tenant.createdAtMs ? note : NO_NOTE
}

/** Writes nothing if the note already has these members. */
export async function changeNote(deps: CommonParts, tenant: TenantRecord, change: Partial<TenantNote>): Promise<void> {
  await updateNote(deps, tenant, () => ({ change }))
}

export interface NoteUpdate {
  readonly change: Partial<TenantNote>
  readonly audited?: ((command: DirectCommand) => Command) | undefined
}

/** A note is written as a whole, so `plan` is called again if another request has changed it. Resolves with the plan that was applied. */
export async function updateNote<Update extends NoteUpdate>(
  deps: CommonParts,
  tenant: TenantRecord,
  plan: (note: TenantNote) => Update,
): Promise<Update> {
  for (let attempt = 0; attempt < WRITE_ATTEMPTS_MAX; attempt += 1) {
    const found = recordAt(deps, keyOf(tenant))
    const before = { ...noteOf(deps, tenant), createdAtMs: tenant.createdAtMs }
    const update = plan(before)
    const note = { ...before, ...update.change }
    if (JSON.stringify(note) === JSON.stringify(before)) return update
    const setting = notingCommand(tenant, note, deps.clock.nowMs())
    const { value: newValue, ...common } = setting
    const command: DirectCommand =
      found === null ? setting : { ...common, type: 'kv.cas-revision', revision: found?.revision ?? 0, newValue }
    const result = await deps.proposer.submit(update.audited?.(command) ?? command)
    if (result.ok) return update
    if (result.code !== 'REVISION_MISMATCH') throw insiError(result.code, undefined, result.details)
    await deps.replicator.readBarrier()
  }
  throw insiError('OVERLOADED', 'The tenant keeps changing. Try again')
}

export function notingCommand(tenant: TenantRecord, note: TenantNote, timeMs: number): CommandOf<'kv.set'> {
  return noteCommand(keyOf(tenant), JSON.stringify({ ...note, createdAtMs: tenant.createdAtMs }), timeMs)
}

export function noteCommand(key: Buffer, text: string, timeMs: number): CommandOf<'kv.set'> {
  return { type: 'kv.set', timeMs, space: 'value', tenantId: ROOT_TENANT_ID, key, value: Buffer.from(text), ttlMs: 0 }
}
