// Applies each request with an idempotency key at most once. An unknown key is either new, or so old that its result may have been
// forgotten. The creation time in the key shows which. Requests with old keys are rejected, because they may already have been applied.
//
//        may have been forgotten             new, unless remembered            rejected
//   ──────────────────────────────────┬──────────────────────────────────┬──────────────────► creation time of the key
//        now - IDEMPOTENCY_WINDOW_MS, or the newest              now + IDEMPOTENCY_AHEAD_MS_MAX
//        key that was forgotten to free up space
//
// Results are sorted by the creation time of their key. The oldest are forgotten first, when their window is over or when an entity has too
// many.
import { must } from '../../base/assert.ts'
import { createdAtMsOfResult, entityIdOfKey, resultKey } from '../../storage/keyspace.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import { FINGERPRINT_BYTES } from '../commands/command-codec.ts'
import { copiesValues } from '../commands/command-needs.ts'
import { SEND_AGAIN, accepted, directOf, rejected } from '../commands/commands.ts'
import type { CommandResult, EntityId, OnceCommand, ReceiptCommand } from '../commands/commands.ts'
import { RESULT_EXPIRY, refusalOfNewKey, rememberedPayload, sizeOfResult } from '../tables/result-table.ts'
import type { RememberedResult } from '../tables/result-table.ts'
import type { EntryContext } from './entry-context.ts'

/** A result that copies more than this from stored values is not remembered, because that would make a small request expensive. */
export const IDEMPOTENCY_COPIED_BYTES_MAX = 64 * 1024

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
  const { entityId, fingerprint, idempotencyKey } = command
  if (tx.tables.entities.activeEntity(entityId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const key = resultKey(entityId, idempotencyKey)
  const known = recall(tx, key)
  if (known !== undefined) {
    const isSame = Buffer.compare(known.fingerprint, fingerprint) === 0
    return isSame ? known.result : rejected('IDEMPOTENCY_KEY_REUSED')
  }
  const { resultMemory } = tx.tables
  const refusal = refusalOfNewKey(key, tx.timeMs, resultMemory.get(entityId), resultMemory.entityBytesMax)
  if (refusal !== undefined) return rejected(refusal)
  const finish = (result: CommandResult): CommandResult | Promise<CommandResult> => {
    // It can succeed later.
    if (!result.ok && (result.code === SEND_AGAIN || result.code === 'CACHE_FULL')) return result
    const isTooLarge =
      result.ok && tx.readBytes > IDEMPOTENCY_COPIED_BYTES_MAX && copiesValues(directOf(command), result.succeeded)
    remember(tx, key, { fingerprint, result: isTooLarge ? rejected('IDEMPOTENCY_KEY_EXPIRED') : result })
    return afterForgetting(tx, entityId, 1, result)
  }
  const result = apply()
  return result instanceof Promise ? result.then(finish) : finish(result)
}

/** Removes old results to make up for `addedCount` new ones. */
export function afterForgetting(
  tx: EntryContext,
  entityId: EntityId,
  addedCount: number,
  result: CommandResult,
): CommandResult | Promise<CommandResult> {
  if (addedCount === 0 || !mayForget(tx, entityId)) return result
  return forgetResults(tx, entityId, addedCount * FORGOTTEN_PER_REQUEST).then(() => result)
}

/** A receipt is a remembered result whose `epoch` is the sequence. */
export function applyReceipt(tx: EntryContext, { entityId, key: id, sequence, value }: ReceiptCommand): CommandResult {
  const key = resultKey(entityId, id)
  const known = recall(tx, key)?.result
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
  const entityId = entityIdOfKey(key)
  const payload = rememberedPayload.encode(remembered)
  tx.writes.put(key, encodeRecord(key, tx.index, 0, payload), replaced)
  if (replaced === undefined) {
    tx.tables.resultExpiry.add(key)
    if (tx.writes.isTentative) tx.writes.onRollback(() => tx.tables.resultExpiry.remove(key))
  }
  const replacedBytes = replaced === undefined ? 0 : sizeOfResult(decodeRecord(key, replaced).payload)
  const row = tx.tables.resultMemory.get(entityId)
  tx.tables.resultMemory.set(tx, entityId, { ...row, sizeBytes: row.sizeBytes + sizeOfResult(payload) - replacedBytes })
}

/** Whether forgetResults() may have something to do. */
function mayForget({ tables, timeMs }: EntryContext, entityId: EntityId): boolean {
  const isFull = tables.resultMemory.get(entityId).sizeBytes > tables.resultMemory.entityBytesMax
  return isFull || tables.resultExpiry.isDue(entityId, timeMs)
}

/**
 * Removes up to `countMax` results, oldest first, if their window is over or the entity has too many. Returns their number. The outcome
 * must not depend on how much of the index a replica has cached.
 */
export async function forgetResults(tx: EntryContext, entityId: EntityId, countMax: number): Promise<number> {
  const { resultExpiry, resultMemory } = tx.tables
  for (let removedCount = 0; ; removedCount += 1) {
    if (resultExpiry.least(entityId) === undefined) await resultExpiry.refill(entityId, tx.writes)
    const key = resultExpiry.least(entityId)
    if (key === undefined) return removedCount
    const isOver = RESULT_EXPIRY.expiresAtMsOf(key) <= tx.timeMs
    const isNeeded = !isOver && resultMemory.get(entityId).sizeBytes <= resultMemory.entityBytesMax
    if (isNeeded || removedCount >= countMax || tx.writes.isEntryFull) return removedCount
    removeResult(tx, key)
  }
}

export function removeResult(tx: EntryContext, key: Buffer): void {
  const { resultExpiry, resultMemory } = tx.tables
  const entityId = entityIdOfKey(key)
  const raw = must(tx.writes.get(key), 'the result is stored')
  tx.writes.delete(key, raw)
  resultExpiry.remove(key)
  const { forgottenThroughMs, sizeBytes } = resultMemory.get(entityId)
  resultMemory.set(tx, entityId, {
    sizeBytes: sizeBytes - sizeOfResult(decodeRecord(key, raw).payload),
    forgottenThroughMs: Math.max(forgottenThroughMs, createdAtMsOfResult(key)),
  })
}
