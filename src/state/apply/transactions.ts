// Runs several operations in one log entry. A txn is atomic. The operations in a batch are independent, and `guarded` can be both.
import { must, unreachable } from '../../base/assert.ts'
import { latin1Of } from '../../base/latin1.ts'
import { READ_BYTES_PER_REQUEST_MAX } from '../../contract/limits.ts'
import type { RecordContent } from '../../storage/record.ts'
import { isLongString, valueBytesOf } from '../collection-records.ts'
import { entriesUsedBy, isLarger } from '../commands/command-needs.ts'
import type { UsedEntries } from '../commands/command-needs.ts'
import { SEND_AGAIN, accepted, rejected } from '../commands/commands.ts'
import type {
  BatchCommand,
  CommandResult,
  Compare,
  GuardedCommand,
  OperationCommand,
  TenantId,
  TxnCommand,
} from '../commands/commands.ts'
import type { EntryContext } from './entry-context.ts'
import { applyEventPublish } from './events.ts'
import { evictAgain } from './eviction.ts'
import { applyKv } from './key-values.ts'
import { afterForgetting } from './once.ts'
import { cellOf, liveRecord } from './records.ts'
import { fetchPieces, wholeRecord } from './string-parts.ts'
import { counterIn } from './updated.ts'

export async function applyTxn(tx: EntryContext, command: TxnCommand): Promise<CommandResult> {
  const { compare, tenantId } = command
  const succeeded = await compareAll(tx, tenantId, compare)
  if (typeof succeeded !== 'boolean') return succeeded
  const operations = succeeded ? command.then : command.else
  return runTogether(tx, tenantId, entriesUsedBy(tenantId, [...compare, ...operations]), operations, succeeded)
}

/** What a txn would do. `results` has one result for each branch. */
export interface TriedTxn {
  readonly succeeded: boolean | CommandResult
  readonly then: CommandResult
  readonly else: CommandResult
}

/** Runs both branches of a txn, but changes nothing. */
export async function tryTxn(tx: EntryContext, command: TxnCommand): Promise<TriedTxn> {
  const { compare, tenantId } = command
  const used = entriesUsedBy(tenantId, [...compare, ...command.then, ...command.else])
  const branch = (operations: readonly OperationCommand[]): Promise<CommandResult> =>
    runTogether(tx, tenantId, used, operations, true, true)
  return {
    succeeded: await compareAll(tx, tenantId, compare),
    then: await branch(command.then),
    else: await branch(command.else),
  }
}

export async function applyGuarded(tx: EntryContext, command: GuardedCommand): Promise<CommandResult> {
  const { commands, compare, tenantId, isAtomic } = command
  const succeeded = await compareAll(tx, tenantId, compare)
  if (typeof succeeded !== 'boolean') return succeeded
  if (!succeeded) return accepted(tx.index, { succeeded, results: [] })
  const used = entriesUsedBy(tenantId, [...compare, ...commands])
  if (!isAtomic) return accepted(tx.index, { succeeded, results: await runEach(tx, commands, used) })
  const result = await runTogether(tx, tenantId, used, commands, succeeded)
  return afterForgetting(tx, tenantId, commands.filter(({ type }) => type === 'kv.receipt').length, result)
}

export async function applyBatch(tx: EntryContext, command: BatchCommand): Promise<CommandResult> {
  if (tx.tables.tenants.activeTenant(command.tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  return accepted(tx.index, { results: await runEach(tx, command.commands) })
}

/** Whether all comparisons are true, or the reason why the command is rejected. */
async function compareAll(
  tx: EntryContext,
  tenantId: TenantId,
  comparisons: readonly Compare[],
): Promise<boolean | CommandResult> {
  if (tx.tables.tenants.activeTenant(tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  let succeeded = true
  // Read each record only once, and keep only one in memory at a time.
  for (const compares of Map.groupBy(comparisons, placeOf).values()) {
    if (tx.writes.isEntryFull) return rejected('TOO_MUCH_STORED_DATA')
    const { key, space } = must(compares[0], 'a group is not empty')
    const cell = cellOf(tx, space, tenantId, key)
    const needsNumber = compares.some((compare) => 'bound' in compare)
    const needsValue = needsNumber || compares.some(({ type }) => type === 'value')
    const fetched = needsValue ? fetchPieces(tx, cell) : undefined
    if (fetched !== undefined) await fetched
    const record = (needsValue ? wholeRecord : liveRecord)(tx, cell)
    if (record?.isLost === true && (needsValue || compares.some(({ type }) => type === 'revision')))
      return rejected('VALUE_LOST')
    if (needsValue && record?.isCollection === true && !isLongString(record)) return rejected('WRONG_TYPE')
    // Either branch would act on an answer that does not exist.
    if (needsNumber && (isLongString(record) || counterIn(record?.payload) === undefined))
      return rejected('NOT_AN_INTEGER')
    succeeded &&= compares.every((compare) => holds(record, compare))
    const pause = tx.writes.pause()
    if (pause !== undefined) await pause
  }
  return succeeded
}

/** If an operation is rejected, nothing is changed. */
async function runTogether(
  tx: EntryContext,
  tenantId: TenantId,
  used: UsedEntries,
  operations: readonly OperationCommand[],
  succeeded: boolean,
  isTrial = false,
): Promise<CommandResult> {
  const results: CommandResult[] = []
  const changeCount = tx.changes.count
  tx.writes.begin()
  for (const [operation, one] of operations.entries()) {
    const answer = applyOperation(tx, one, used)
    const result = answer instanceof Promise ? await answer : answer
    if (!result.ok) {
      tx.writes.rollback()
      tx.changes.truncate(changeCount)
      const details = { ...result.details, operation }
      if (result.code !== SEND_AGAIN) return rejected(result.code, details)
      // The txn can make room when it is applied. A trial must not change anything.
      if (isTrial) return accepted(tx.index)
      // If there was nothing else to evict, sending the txn again would not help.
      const hasMoreRoom = await evictAgain(tx, tenantId, used)
      return rejected(hasMoreRoom ? SEND_AGAIN : 'MEMORY_LIMIT_EXCEEDED', details)
    }
    results.push(result)
    const pause = tx.writes.pause()
    if (pause !== undefined) await pause
  }
  if (isTrial) {
    tx.writes.rollback()
    tx.changes.truncate(changeCount)
  } else tx.writes.keep()
  return accepted(tx.index, { succeeded, results })
}

/** An operation can evict the entries of the others, except those in `used`. */
async function runEach(
  tx: EntryContext,
  commands: readonly OperationCommand[],
  used?: UsedEntries,
): Promise<CommandResult[]> {
  const results: CommandResult[] = []
  for (const one of commands) {
    const answer = applyOperation(tx, one, used)
    const result = answer instanceof Promise ? await answer : answer
    // The batch cannot be sent again, because its other operations have taken effect.
    const isShortOfRoom = !result.ok && result.code === SEND_AGAIN
    results.push(isShortOfRoom ? rejected('MEMORY_LIMIT_EXCEEDED', result.details) : result)
    const pause = tx.writes.pause()
    if (pause !== undefined) await pause
  }
  return results
}

/** Rejects the operation if earlier ones in the entry have already processed too much data. A single operation is always allowed. */
export function applyOperation(
  tx: EntryContext,
  command: OperationCommand,
  used?: UsedEntries,
): CommandResult | Promise<CommandResult> {
  const isFull = tx.writes.isEntryFull || (isRead(command) && tx.readBytes >= READ_BYTES_PER_REQUEST_MAX)
  if (isFull) return rejected('TOO_MUCH_STORED_DATA')
  if (command.type === 'event.publish') return applyEventPublish(tx, command)
  const { tenantId, key, space } = command
  const storedSizeBytes = (): number | undefined => {
    const record = liveRecord(tx, cellOf(tx, space, tenantId, key))
    return record && valueBytesOf(record)
  }
  if (tx.isCacheFull && isLarger(command, storedSizeBytes)) return rejected('CACHE_FULL')
  return applyKv(tx, command, used)
}

function isRead(command: OperationCommand): boolean {
  return command.type === 'kv.get' || (command.type === 'kv.update' && command.withValue)
}

function placeOf({ key, space }: Compare): string {
  return space + latin1Of(key)
}

function holds(record: RecordContent | undefined, compare: Compare): boolean {
  switch (compare.type) {
    case 'value':
      return record?.isCollection === false && record.payload.equals(compare.value)
    case 'exists':
      return record !== undefined
    case 'missing':
      return record === undefined
    case 'revision':
      return record?.revision === compare.revision
    case 'less':
    case 'greater': {
      const number = must(counterIn(record?.payload), 'the value is an integer')
      return compare.type === 'less' ? number < compare.bound : number > compare.bound
    }
    default:
      return unreachable(compare)
  }
}
