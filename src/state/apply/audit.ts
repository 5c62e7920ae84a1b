// Records administrative changes in the same batch as the changes themselves. So every change has a record, and repeated or rejected
// requests add none.
import { must } from '../../base/assert.ts'
import { PREFIXES, auditKey, auditRange, auditSource, parseAuditKey, prefixRange } from '../../storage/keyspace.ts'
import { batchesOf } from '../../storage/ordered-store.ts'
import type { StoreEntry } from '../../storage/ordered-store.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import { ROOT_TENANT_ID, accepted } from '../commands/commands.ts'
import type { AuditedCommand, CommandOf, CommandResult } from '../commands/commands.ts'
import type { LoadedState } from '../loaded-state.ts'
import { auditPayload } from '../tables/audit-table.ts'
import type { AuditRecord } from '../tables/audit-table.ts'
import type { EntryContext } from './entry-context.ts'

const READ_COUNT_MAX = 500

/** Calls `apply` and records the change, if there is one. */
export function applyAudited(
  tx: EntryContext,
  command: AuditedCommand,
  apply: () => CommandResult | Promise<CommandResult>,
): CommandResult | Promise<CommandResult> {
  const { hash } = tx.writes
  const finish = (result: CommandResult): CommandResult => {
    // The hash covers every change.
    if (result.ok && result.removedCount !== 0 && tx.writes.hash !== hash) {
      const { done, removedCount = 0 } = result
      const isBulk = command.command.type === 'kv.delete-range'
      if (!extend(tx, command, removedCount)) append(tx, command, { isBulk, removedCount, isComplete: done !== false })
    }
    return result
  }
  const result = apply()
  return result instanceof Promise ? result.then(finish) : finish(result)
}

export function applyAuditNote(tx: EntryContext, command: CommandOf<'audit.note'>): CommandResult {
  append(tx, command)
  return accepted(tx.index)
}

export async function applyAuditSweep(tx: EntryContext, command: CommandOf<'audit.sweep'>): Promise<CommandResult> {
  const { beforeMs, countMax } = command
  let removedCount = 0
  for (const key of await tx.writes.keysIn(prefixRange(PREFIXES.audit), countMax)) {
    if (tx.writes.isEntryFull || recordAt(tx, key).timeMs >= beforeMs) break
    remove(tx, key)
    removedCount += 1
  }
  return accepted(tx.index, { removedCount, done: removedCount < countMax && !tx.writes.isEntryFull })
}

/** Calls `visit` for each record before the revision `before`, newest first, until it returns false. */
export async function eachAuditRecord(
  { store }: LoadedState,
  before: number,
  visit: (record: AuditRecord) => boolean,
): Promise<void> {
  for await (const entries of batchesOf(store, { ...auditRange(before), reverse: true }, READ_COUNT_MAX)) {
    if (!entries.every((entry) => visit(decoded(entry)))) return
  }
}

export function oldestAuditMs({ store, tables }: LoadedState): number | null {
  const key = tables.audit.oldest
  // The table may already contain a batch that readers cannot see yet.
  const value = key && store.get(key)
  return key === undefined || value === undefined ? null : decoded({ key, value }).timeMs
}

/** The record of a restore, which becomes part of the restored state at `revision`. */
export function restoredAuditEntry(revision: number, timeMs: number, note: Uint8Array): StoreEntry {
  const key = auditKey(revision, auditSource(ROOT_TENANT_ID, false))
  return { key, value: encodeRecord(key, revision, 0, auditPayload.encode({ timeMs, removedCount: 0, note })) }
}

/** Adds to the record of an earlier step of the same request. Returns false if there is none. */
function extend(tx: EntryContext, { continues, tenantId }: AuditedCommand, removedCount: number): boolean {
  const key = auditKey(continues, auditSource(tenantId, true))
  const raw = continues === 0 ? undefined : tx.writes.get(key)
  if (raw === undefined) return false
  const record = decoded({ key, value: raw })
  const payload = auditPayload.encode({ ...record, removedCount: record.removedCount + removedCount })
  tx.writes.put(key, encodeRecord(key, tx.index, 0, payload), raw)
  return true
}

function append(
  tx: EntryContext,
  { tenantId, note }: Pick<AuditedCommand, 'tenantId' | 'note'>,
  { isBulk, isComplete, removedCount } = { isBulk: false, isComplete: true, removedCount: 0 },
): void {
  const { audit } = tx.tables
  for (let { surplus } = audit; surplus !== undefined; { surplus } = audit) remove(tx, surplus)
  const key = auditKey(tx.index, auditSource(tenantId, isBulk))
  const record = { timeMs: tx.timeMs, removedCount, note }
  tx.writes.put(key, encodeRecord(key, tx.index, 0, auditPayload.encode(record)), undefined)
  audit.add(key)
  tx.changes.add({ type: 'audit', record: { ...record, revision: tx.index }, isComplete })
}

function remove(tx: EntryContext, key: Buffer): void {
  tx.writes.delete(key, must(tx.writes.get(key), 'the record is stored'))
  tx.tables.audit.remove(key)
}

function recordAt(tx: EntryContext, key: Buffer): AuditRecord {
  return decoded({ key, value: must(tx.writes.get(key), 'the record is stored') })
}

function decoded({ key, value }: StoreEntry): AuditRecord {
  return { revision: parseAuditKey(key).revision, ...auditPayload.decode(decodeRecord(key, value).payload) }
}
