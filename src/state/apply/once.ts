// Applies each request with an idempotency key at most once. An unknown key is either new, or so old that its result may have been
// forgotten. The creation time in the key shows which. Requests with old keys are rejected, because they may already have been applied.
//
//        may have been forgotten             new, unless remembered            rejected
//   ──────────────────────────────────┬──────────────────────────────────┬──────────────────► creation time of the key
//        now - IDEMPOTENCY_WINDOW_MS, or the newest              now + IDEMPOTENCY_AHEAD_MS_MAX
//        key that was forgotten to free up space
//
// Results are sorted by the creation time of their key. The oldest are forgotten first, when their window is over or when a tenant has too
// many.
import { must } from '../../base/assert.ts'
import { IDEMPOTENCY_COPIED_BYTES_MAX } from '../../contract/limits.ts'
import { createdAtMsOfResult, resultKey, tenantIdOfKey } from '../../storage/keyspace.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import { FINGERPRINT_BYTES } from '../commands/command-codec.ts'
import { copiesValues } from '../commands/command-needs.ts'
import { SEND_AGAIN, accepted, directOf, rejected } from '../commands/commands.ts'
import type { CommandResult, OnceCommand, ReceiptCommand, TenantId } from '../commands/commands.ts'
import { RESULT_EXPIRY, refusalOfNewKey, rememberedPayload, sizeOfResult } from '../tables/result-table.ts'
import type { RememberedResult } from '../tables/result-table.ts'
import type { EntryContext } from './entry-context.ts'

/** The answer to a retry if the result was too large. It is stored without the detail. */
const ONLY_APPLIED = rejected('IDEMPOTENCY_KEY_EXPIRED', { applied: 1 })

/** More than one, so that a backlog shrinks with every request. */
const FORGOTTEN_PER_REQUEST = 4

/**
 * Calls `apply` and remembers its result, including a rejection, unless the result is already known. If a result copies a lot of data, only
 * remembers that the request was applied. Returns a promise only if the store has to be searched. Rejected with IDEMPOTENCY_KEY_REUSED if
 * the key belongs to a different request, and with IDEMPOTENCY_KEY_EXPIRED or IDEMPOTENCY_KEY_TOO_NEW if it is too old or too new.
 */
export function applyOnce(
  tx: EntryContext,
  command: OnceCommand,
  apply: () => CommandResult | Promise<CommandResult>,
): CommandResult | Promise<CommandResult> {
  const { tenantId, fingerprint, idempotencyKey } = command
  if (tx.tables.tenants.activeTenant(tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const key = resultKey(tenantId, idempotencyKey)
  const known = recall(tx, key)
  if (known !== undefined) {
    if (Buffer.compare(known.fingerprint, fingerprint) !== 0) return rejected('IDEMPOTENCY_KEY_REUSED')
    return !known.result.ok && known.result.code === 'IDEMPOTENCY_KEY_EXPIRED' ? ONLY_APPLIED : known.result
  }
  const { resultMemory } = tx.tables
  const refusal = refusalOfNewKey(key, tx.timeMs, resultMemory.get(tenantId), resultMemory.tenantBytesMax)
  if (refusal !== undefined) return rejected(refusal)
  const finish = (result: CommandResult): CommandResult | Promise<CommandResult> => {
    // It can succeed later.
    if (!result.ok && (result.code === SEND_AGAIN || result.code === 'CACHE_FULL')) return result
    const isTooLarge =
      result.ok && tx.readBytes > IDEMPOTENCY_COPIED_BYTES_MAX && copiesValues(directOf(command), result.succeeded)
    remember(tx, key, { fingerprint, result: isTooLarge ? rejected('IDEMPOTENCY_KEY_EXPIRED') : result })
    return afterForgetting(tx, tenantId, 1, result)
  }
  const result = apply()
  return result instanceof Promise ? result.then(finish) : finish(result)
}

/** Removes old results to make up for `addedCount` new ones. */
export function afterForgetting(
  tx: EntryContext,
  tenantId: TenantId,
  addedCount: number,
  result: CommandResult,
): CommandResult | Promise<CommandResult> {
  if (addedCount === 0 || !mayForget(tx, tenantId)) return result
  return forgetResults(tx, tenantId, addedCount * FORGOTTEN_PER_REQUEST).then(() => result)
}

/** A receipt is a remembered result whose `epoch` is the sequence. With a fingerprint, it is the result of an idempotency key. */
export function applyReceipt(tx: EntryContext, command: ReceiptCommand): CommandResult {
  const { tenantId, fingerprint, key: id, sequence, value } = command
  const key = resultKey(tenantId, id)
  const known = recall(tx, key)?.result
  if (fingerprint !== undefined) {
    const { resultMemory } = tx.tables
    const refusal = known
      ? 'KEY_EXISTS'
      : refusalOfNewKey(key, tx.timeMs, resultMemory.get(tenantId), resultMemory.tenantBytesMax)
    if (refusal !== undefined) return rejected(refusal)
    const result =
      value.length === 0 ? rejected('IDEMPOTENCY_KEY_EXPIRED') : accepted(tx.index, { value: Buffer.from(value) })
    remember(tx, key, { fingerprint, result })
    return accepted(tx.index)
  }
  if (known !== undefined && (!known.ok || (known.epoch ?? 0) >= sequence)) return rejected('KEY_EXISTS')
  const result = accepted(tx.index, { value: Buffer.from(value), epoch: sequence })
  remember(tx, key, { fingerprint: Buffer.alloc(FINGERPRINT_BYTES), result }, tx.writes.get(key))
  return accepted(tx.index)
}

/** The result stored under `key` (see resultKey()), or undefined if there is none. */
function recall(tx: EntryContext, key: Buffer): RememberedResult | undefined {
  const raw = tx.writes.get(key)
  return raw === undefined ? undefined : rememberedPayload.decode(decodeRecord(key, raw).payload)
}

function remember(tx: EntryContext, key: Buffer, remembered: RememberedResult, replaced?: Buffer): void {
  const tenantId = tenantIdOfKey(key)
  const payload = rememberedPayload.encode(remembered)
  tx.writes.put(key, encodeRecord(key, tx.index, 0, payload), replaced)
  if (replaced === undefined) {
    tx.tables.resultExpiry.add(key)
    if (tx.writes.isTentative) tx.writes.onRollback(() => tx.tables.resultExpiry.remove(key))
  }
  const replacedBytes = replaced === undefined ? 0 : sizeOfResult(decodeRecord(key, replaced).payload)
  const row = tx.tables.resultMemory.get(tenantId)
  tx.tables.resultMemory.set(tx, tenantId, { ...row, sizeBytes: row.sizeBytes + sizeOfResult(payload) - replacedBytes })
}

/** Whether forgetResults() may have something to do. */
function mayForget({ tables, timeMs }: EntryContext, tenantId: TenantId): boolean {
  const isFull = tables.resultMemory.get(tenantId).sizeBytes > tables.resultMemory.tenantBytesMax
  return isFull || tables.resultExpiry.isDue(tenantId, timeMs)
}

/**
 * Removes up to `countMax` results, oldest first, if their window is over or the tenant has too many. Returns their number. The outcome
 * must not depend on how much of the index a replica has cached.
 */
export async function forgetResults(tx: EntryContext, tenantId: TenantId, countMax: number): Promise<number> {
  const { resultExpiry, resultMemory } = tx.tables
  for (let removedCount = 0; ; removedCount += 1) {
    if (resultExpiry.least(tenantId) === undefined) await resultExpiry.refill(tenantId, tx.writes)
    const key = resultExpiry.least(tenantId)
    if (key === undefined) return removedCount
    const isOver = RESULT_EXPIRY.expiresAtMsOf(key) <= tx.timeMs
    const isNeeded = !isOver && resultMemory.get(tenantId).sizeBytes <= resultMemory.tenantBytesMax
    if (isNeeded || removedCount >= countMax || tx.writes.isEntryFull) return removedCount
    removeResult(tx, key)
  }
}

export function removeResult(tx: EntryContext, key: Buffer): void {
  const { resultExpiry, resultMemory } = tx.tables
  const tenantId = tenantIdOfKey(key)
  const raw = must(tx.writes.get(key), 'the result is stored')
  tx.writes.delete(key, raw)
  resultExpiry.remove(key)
  const { forgottenThroughMs, sizeBytes } = resultMemory.get(tenantId)
  resultMemory.set(tx, tenantId, {
    sizeBytes: sizeBytes - sizeOfResult(decodeRecord(key, raw).payload),
    forgottenThroughMs: Math.max(forgottenThroughMs, createdAtMsOfResult(key)),
  })
}
