// Removes expired records. Each command removes a limited number of them from one tenant, so that tenants do not delay each other.
import { SUM_CHARS_MAX } from '../../base/decimals.ts'
import { InsiError } from '../../base/errors.ts'
import { parseExpiryKey } from '../../storage/keyspace.ts'
import { isRemovedPages, pagesKeyOf } from '../collection-records.ts'
import { accepted, directOf, isBlobPut, operationsIn } from '../commands/commands.ts'
import type { Command, CommandOf, CommandResult, TenantId } from '../commands/commands.ts'
import type { EntryContext } from './entry-context.ts'
import { forgetResults } from './once.ts'
import { removeRecord, cellAt } from './records.ts'
import { fetchPieces } from './string-parts.ts'
import { removeRange } from './tenants.ts'

/** Maximum number of expired records that one log entry removes to make space. */
export const ROOM_SWEEP_COUNT_MAX = 4_096

const STORING: ReadonlySet<Command['type']> = new Set([
  'kv.set',
  'kv.setnx',
  'kv.cas',
  'kv.cas-revision',
  'kv.bump',
  'kv.decrement',
  'kv.update',
  'kv.copy',
  'kv.put',
  'kv.patch',
  'blob.put',
  'blob.put-headers',
])

/** Also forgets old request results. The command's own result has `done` if the tenant has no more expired records. */
export async function applyExpirySweep(
  tx: EntryContext,
  { tenantId, countMax }: CommandOf<'expiry.sweep'>,
): Promise<CommandResult> {
  const { expiry, resultExpiry } = tx.tables
  // Nothing is removed under a lock, but `done` still needs the exact time of the next expiration.
  const sweptCount = await sweepExpired(tx, tenantId, tx.tables.locks.isLocked(tenantId) ? 0 : countMax)
  const removedCount = sweptCount + (await forgetResults(tx, tenantId, countMax - sweptCount))
  const isDue = expiry.isDue(tenantId, tx.timeMs) || resultExpiry.isDue(tenantId, tx.timeMs)
  return accepted(tx.index, { removedCount, done: !isDue || (removedCount === 0 && isRestoring(tx, tenantId)) })
}

const isRestoring = ({ tables }: EntryContext, tenantId: TenantId): boolean =>
  tables.tenants.tenant(tenantId)?.status === 'restoring'

/**
 * The tenant whose expired records must be removed first, because `command` may need their space. Undefined if there is none. This ensures
 * that expired data never causes a rejection or an eviction. `sizeBytes` is the size of the encoded command.
 */
export function tenantShortOfRoom(tx: EntryContext, command: Command, sizeBytes: number): TenantId | undefined {
  const direct = directOf(command)
  if (!('tenantId' in direct) || !tx.tables.expiry.isDue(direct.tenantId, tx.timeMs)) return undefined
  if (tx.tables.locks.isLocked(direct.tenantId)) return undefined
  // Waiting for the mixed write would hold up all other writes of the tenant.
  if (!mayStore(direct) || isHeld(tx, tx.tables.expiry.least(direct.tenantId))) return undefined
  const { tenantId } = direct
  const limits = tx.tables.tenants.activeTenant(tenantId)?.limits
  const usage = tx.tables.usage.get(tenantId)
  const addedBytes = isBlobPut(direct) ? direct.sizeBytes : sizeBytes + expandedBytes(direct)
  const mayExceed = (usedBytes: number, limit: number | null = null): boolean =>
    limit !== null && usedBytes + addedBytes > limit
  const isShort = mayExceed(usage.diskBytes, limits?.diskBytes) || mayExceed(usage.memoryBytes, limits?.memoryBytes)
  return isShort ? tenantId : undefined
}

/** Whether a key of the expiry index names an entry that a mixed write has seen before it expired. */
function isHeld({ tables: { useOrder } }: EntryContext, key: Buffer | undefined): boolean {
  if (key === undefined || useOrder === null || useOrder.heldAtMs.size === 0) return false
  const { expiresAtMs, storeKey } = parseExpiryKey(key)
  return (useOrder.heldAtMs.get(storeKey.toString('latin1')) ?? expiresAtMs) < expiresAtMs
}

function mayStore(command: Command): boolean {
  return operationsIn(command)?.some(mayStore) ?? STORING.has(command.type)
}

/** How much more than its own size a command can store. The size of a copy is unknown. */
function expandedBytes(command: Command): number {
  const parts = operationsIn(command)
  if (parts !== undefined) return parts.reduce((sum, part) => sum + expandedBytes(part), 0)
  if (command.type === 'kv.copy') return command.isMove ? 0 : Number.POSITIVE_INFINITY
  if (command.type === 'kv.patch') return command.sizeBytes
  if (command.type !== 'kv.update') return 0
  return command.change.type === 'splice' ? command.change.offset : command.change.type === 'add' ? SUM_CHARS_MAX : 0
}

/** Removes expired records of a tenant, starting with those that expired first. Stops at one that a mixed write still needs. Returns their number. */
export async function sweepExpired(tx: EntryContext, tenantId: TenantId, countMax: number): Promise<number> {
  const { expiry } = tx.tables
  let removed = 0
  const nextKeys = (): Buffer[] =>
    expiry
      .first(tenantId, countMax - removed)
      .map(parseExpiryKey)
      .flatMap(({ expiresAtMs, storeKey }) => (expiresAtMs <= tx.timeMs ? storeKey : []))
  await tx.writes.expect(nextKeys)
  while (expiry.isDue(tenantId, tx.timeMs)) {
    const key = expiry.least(tenantId)
    // Refill before checking the limits. Otherwise, the outcome would depend on how much of the index a replica has cached.
    if (key === undefined) {
      await expiry.refill(tenantId, tx.writes, 2 * removed)
      await tx.writes.expect(nextKeys)
      continue
    }
    if (removed >= countMax || tx.writes.isEntryFull || isHeld(tx, key)) break
    const { expiresAtMs, storeKey } = parseExpiryKey(key)
    const cell = cellAt(tx, storeKey)
    if (cell.stored?.expiresAtMs !== expiresAtMs) {
      throw new InsiError('STATE_CORRUPT', 'The expiry index refers to a record that does not exist.')
    }
    // Its pages may still be arriving.
    if (isRestoring(tx, tenantId) && pagesKeyOf(storeKey, cell.stored) !== null) break
    if (isRemovedPages(storeKey)) {
      removed += await removePages(tx, storeKey, countMax - removed)
      if (removed >= countMax || tx.writes.isEntryFull) break
    }
    const fetched = fetchPieces(tx, cell)
    if (fetched !== undefined) await fetched
    removeRecord(tx, cell)
    removed += 1
    const pause = tx.writes.pause()
    if (pause !== undefined) await pause
  }
  return removed
}

/** Removes the first pages of a collection that is gone, and returns their number. */
export function removePages(tx: EntryContext, pagesKey: Buffer, countMax: number): Promise<number> {
  const range = { start: Buffer.concat([pagesKey, Buffer.of(0)]), end: Buffer.concat([pagesKey, Buffer.of(0xff)]) }
  return removeRange(tx, range, countMax, (key) => removeRecord(tx, cellAt(tx, key)))
}
