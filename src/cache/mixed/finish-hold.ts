// Ends a hold, and changes its entries as the log has decided. A hold ends in the same step as its entries change, so this never happens
// twice, and never overwrites a later write.
import { must } from '../../base/assert.ts'
import { BATCH_COMMANDS_MAX } from '../../contract/limits.ts'
import { decodeCommand, encodeCommand } from '../../state/commands/command-codec.ts'
import { isRead } from '../../state/commands/command-needs.ts'
import { SEND_AGAIN, directOf, operationsIn } from '../../state/commands/commands.ts'
import type { Command, CommandResult } from '../../state/commands/commands.ts'
import type { CacheParts } from '../parts.ts'
import type { CachePrimary } from '../replication/primary.ts'
import type { WriteName } from '../replication/replies.ts'
import { nameInHoldId } from './hold-ids.ts'
import type { Hold } from './hold.ts'
import { isAtomic } from './mixed-txn.ts'

/** Enough to remove 400,000 old entries. */
const ATTEMPTS_MAX = 100

/** Applies a command whose other part has been applied. Nothing but success is certain. */
export async function applyDecided(
  primary: CachePrimary,
  command: Command,
  isDecided: boolean,
  name?: WriteName,
): Promise<CommandResult> {
  for (let attempt = 1; ; attempt += 1) {
    const result = await primary.propose(encodeCommand(command), { isHolder: true, isDecided, ...(name && { name }) })
    if (result.ok || result.code !== SEND_AGAIN || attempt === ATTEMPTS_MAX) return result
  }
}

/** Ends a hold with the first of the commands that is accepted, and resolves with its result. Without one, resolves with null. */
async function tryEnd(
  primary: CachePrimary,
  id: Uint8Array,
  commands: readonly (Command | null)[],
): Promise<CommandResult | null> {
  for (const command of commands) {
    const ending = command === null ? Buffer.alloc(0) : encodeCommand(command)
    const isBatch = command !== null && !isAtomic(command)
    const name = command === null ? undefined : nameInHoldId(id)
    const result = await applyDecided(primary, { type: 'hold.end', timeMs: 0, id, ending }, !isBatch, name)
    if (result.ok) return result
  }
  return null
}

/** Ends a hold and changes nothing else. */
export async function dropHold(primary: CachePrimary, id: Uint8Array): Promise<void> {
  await tryEnd(primary, id, [null])
}

/**
 * Ends a hold with `command`, also if its idempotency key has expired since. If that is no longer possible, for example because the
 * quota is used up, deletes the entries that would be outdated, and resolves with null.
 */
export async function finishHold(
  primary: CachePrimary,
  id: Uint8Array,
  command: Command,
): Promise<CommandResult | null> {
  const result = await tryEnd(primary, id, [command, directOf(command)])
  if (result === null) await deleteEntries(primary, id, [command])
  return result
}

/** Finishes a hold by what the replicated state remembers. Everything that was proposed to the log before must have been applied. */
export async function resumeHold(
  primary: CachePrimary,
  { log, reader }: CacheParts<'log' | 'reader'>,
  id: Uint8Array,
  hold: Hold,
  isOverwritten: boolean,
): Promise<void> {
  const { tenantId, fingerprint, idempotencyKey } = hold.receipt
  const [ifTrue, ifFalse] = [hold.ifTrue, hold.ifFalse].map((one) =>
    must(decodeCommand(one), 'a hold has commands'),
  ) as [Command, Command]
  const known = reader.recall(tenantId, idempotencyKey)
  if (known === undefined || (known !== 'forgotten' && Buffer.compare(known.fingerprint, fingerprint) !== 0)) {
    return dropHold(primary, id)
  }
  if (known === 'forgotten' && hold.keys.length > 0)
    log.warn(
      { entityId: tenantId },
      'cache entries are deleted, because the result of a write to them is no longer remembered',
    )
  // The state does not remember large results.
  if (isOverwritten || known === 'forgotten' || (!known.result.ok && known.result.code === 'IDEMPOTENCY_KEY_EXPIRED')) {
    await deleteEntries(primary, id, [ifTrue, ifFalse])
  } else if (known.result.ok) await finishHold(primary, id, known.result.succeeded === false ? ifFalse : ifTrue)
  else await dropHold(primary, id)
}

/** Ends a hold, and deletes the entries that the commands would write. */
async function deleteEntries(primary: CachePrimary, id: Uint8Array, commands: readonly Command[]): Promise<void> {
  const directs = commands.map(directOf)
  const { tenantId } = directs[0] as Extract<Command, { type: 'batch' }>
  const keys = directs
    .flatMap((direct) => operationsIn(direct) ?? [])
    .flatMap((one) => {
      if (!('key' in one) || isRead(one)) return []
      return one.type === 'kv.copy' ? [one.key, one.target] : [one.key]
    })
  const deletions = keys.map((key) => ({ type: 'kv.delete', timeMs: 0, space: 'cache', tenantId, key }) as const)
  while (deletions.length > 0) {
    const some = deletions.splice(0, BATCH_COMMANDS_MAX)
    const result = await applyDecided(primary, { type: 'batch', timeMs: 0, tenantId, commands: some }, true)
    // One command can only remove a limited amount of data.
    const isLeft = (one: CommandResult | undefined): boolean => one?.ok === false && one.code === 'TOO_MUCH_STORED_DATA'
    if (result.ok) deletions.push(...some.filter((_, at) => at > 0 && isLeft(result.results?.[at])))
  }
  await dropHold(primary, id)
}
