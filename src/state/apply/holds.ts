// Stores and removes the holds of mixed writes in the cache in memory.
import { holdKey } from '../../storage/keyspace.ts'
import { encodeRecord } from '../../storage/record.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult } from '../commands/commands.ts'
import type { EntryContext } from './entry-context.ts'

export function applyHoldBegin(tx: EntryContext, { hold, id }: CommandOf<'hold.begin'>): CommandResult {
  const key = holdKey(id)
  tx.writes.put(key, encodeRecord(key, tx.index, 0, hold), tx.writes.get(key))
  return accepted(tx.index)
}

/** Rejected with KEY_NOT_FOUND if the hold has already ended. */
export async function applyHoldEnd(
  tx: EntryContext,
  { ending, id }: CommandOf<'hold.end'>,
  apply: (data: Uint8Array) => CommandResult | Promise<CommandResult>,
): Promise<CommandResult> {
  const key = holdKey(id)
  const record = tx.writes.get(key)
  if (record === undefined) return rejected('KEY_NOT_FOUND')
  const result = ending.length === 0 ? accepted(tx.index) : await apply(ending)
  if (result.ok) tx.writes.delete(key, record)
  return result
}
