// The newest results of mixed writes with the records that kv.update has found, because remembered results leave those out. They are not
// part of the state. Each node only has those of the commands that it has applied since it started.
import { RecentMap } from '../../base/recent-map.ts'
import { resultKey } from '../../storage/keyspace.ts'
import { directOf, operationsIn } from '../commands/commands.ts'
import type { Command, CommandResult, EntityId, OnceCommand } from '../commands/commands.ts'

const SIZE_BYTES_MAX = 16 * 1024 * 1024
const OVERHEAD_BYTES = 512

/** Whether the remembered result of a command may lack something. */
export function findsRecords(command: Command): boolean {
  return operationsIn(directOf(command))?.some(({ type }) => type === 'kv.update') === true
}

export class WholeResults {
  readonly #results = new RecentMap<string, CommandResult>(SIZE_BYTES_MAX, (_key, result) => sizeOf(result))

  /** Only keeps the results of mixed writes, whose fingerprint is all zeros. */
  note(once: OnceCommand, result: CommandResult | Promise<CommandResult>): CommandResult | Promise<CommandResult> {
    if (once.fingerprint.some((byte) => byte !== 0) || !findsRecords(once)) return result
    const keep = (whole: CommandResult): CommandResult => {
      this.#results.set(nameOf(once.entityId, once.idempotencyKey), whole)
      return whole
    }
    return result instanceof Promise ? result.then(keep) : keep(result)
  }

  get(entityId: EntityId, idempotencyKey: Uint8Array): CommandResult | undefined {
    return this.#results.get(nameOf(entityId, idempotencyKey))
  }
}

const nameOf = (entityId: EntityId, key: Uint8Array): string => resultKey(entityId, key).toString('latin1')

function sizeOf(result: CommandResult): number {
  if (!result.ok) return OVERHEAD_BYTES
  const ownBytes = OVERHEAD_BYTES + (result.value?.length ?? 0) + (result.record?.value?.length ?? 0)
  return (result.results ?? []).reduce((sum, one) => sum + sizeOf(one), ownBytes)
}
