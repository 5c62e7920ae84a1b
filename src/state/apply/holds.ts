// Stores and removes the holds of mixed writes in the cache in memory.
import { holdKey } from '../../storage/keyspace.ts'
import { encodeRecord } from '../../storage/record.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult } from '../commands/commands.ts'
import type { EntryContext, MutableEntryContext } from './entry-context.ts'

export function applyHoldBegin(tx: EntryContext, { hold, id }: CommandOf<'hold.begin'>): CommandResult {
  const key = holdKey(id)
  tx.writes.put(key, encodeRecord(key, tx.index, 0, hold), tx.writes.get(key))
  return accepted(tx.index)
}

/** The ending runs at its own, earlier time, so that no entry has expired since. Rejected with KEY_NOT_FOUND if the hold has ended. */
export async function applyHoldEnd(
  tx: MutableEntryContext,
  { ending, id }: CommandOf<'hold.end'>,
  apply: (data: Uint8Array) => CommandResult | Promise<CommandResult>,
): Promise<CommandResult> {
  const key = holdKey(id)
  const record = tx.writes.get(key)
  if (record === undefined) return rejected('KEY_NOT_FOUND')
  const { timeMs } = tx
  tx.timeMs = 0
  const result = ending.length === 0 ? accepted(tx.index) : await apply(ending)
  tx.timeMs = timeMs
  if (result.ok) tx.writes.delete(key, record)
  return result
}
