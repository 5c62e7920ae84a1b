// Finds the result of a mixed write that an earlier attempt has applied. The replicated state remembers the result of its part, and the
// copies of the cache keep that of the hold's ending.
import { directOf } from '../../state/commands/commands.ts'
import type { BatchCommand, Command, CommandResult } from '../../state/commands/commands.ts'
import type { StateReader } from '../../state/state-reader.ts'
import { findsRecords } from '../../state/tables/whole-results.ts'
import type { CachePrimary } from '../replication/primary.ts'
import { findReply } from '../replication/replies.ts'
import { nameInHoldId } from './hold-ids.ts'
import { isAtomic, runMixedBatch, runMixedTxn } from './mixed-txn.ts'
import type { TxnSteps } from './mixed-txn.ts'

class Forgotten extends Error {}

interface Search {
  readonly primary: CachePrimary
  readonly reader: StateReader
  readonly look: TxnSteps['look']
  /** No attempt has changed the cache up to here. */
  readonly afterIndex: number
}

/** Undefined if no attempt has been applied. The entries must be held, and everything that earlier attempts have proposed must be applied. */
export async function earlierResultOf(
  command: Command,
  id: Buffer,
  { afterIndex, look, primary, reader }: Search,
): Promise<CommandResult | 'forgotten' | undefined> {
  const { tenantId } = directOf(command) as BatchCommand
  const known = reader.recall(tenantId, id)
  if (known === undefined || known === 'forgotten') return known
  const steps: TxnSteps = {
    isRepeated: true,
    tryCached: () => Promise.reject(new Forgotten()),
    look,
    decide: async (part) => {
      const result = findsRecords(part) ? reader.wholeResult(tenantId, id) : known.result
      if (result === undefined) throw new Forgotten()
      return result
    },
    changeCache: async () => {
      const name = nameInHoldId(id)
      const reply = name && findReply(primary.recent, name, afterIndex)
      if (reply === undefined || reply === 'forgotten' || !reply.ok) throw new Forgotten()
      await primary.settled(false)
      return reply
    },
  }
  return (isAtomic(command) ? runMixedTxn : runMixedBatch)(command, steps).catch((error: unknown) => {
    if (error instanceof Forgotten) return 'forgotten'
    throw error
  })
}
