// Finds out what a command needs before it is applied: which data it uses, and whether it may take up more disk space.
import { PREFIXES, dataKey } from '../../storage/keyspace.ts'
import { valueBytesOf } from '../collection-records.ts'
import type { StateReader } from '../state-reader.ts'
import { COMMAND_KINDS } from './command-kinds.ts'
import { comparesIn, directOf, operationsIn } from './commands.ts'
import type { Command, Compare, DirectCommand, KvCommand, OperationCommand, Space, TenantId } from './commands.ts'
import { isOperation } from './operation-codec.ts'

/** Store keys of cache entries that must not be evicted, with one character per byte. */
export type UsedEntries = ReadonlySet<string>

/** Which data a command uses. */
interface UsedMachines {
  readonly cache: boolean
  /** Values, events, and everything else in the replicated state. */
  readonly state: boolean
}

const STATE_ONLY: UsedMachines = { cache: false, state: true }
const CACHE_ONLY: UsedMachines = { cache: true, state: false }

export function machinesUsedBy(command: Command): UsedMachines {
  if ('command' in command) return machinesUsedBy(command.command)
  if ('space' in command) return command.space === 'cache' ? CACHE_ONLY : STATE_ONLY
  if (command.type === 'restore.write') return union(command.records)
  const operations = operationsIn(command)
  return operations === undefined ? STATE_ONLY : union([...comparesIn(command), ...operations])
}

function union(parts: readonly (OperationCommand | { readonly space: 'value' | 'cache' })[]): UsedMachines {
  const isCache = (part: (typeof parts)[number]): boolean => 'space' in part && part.space === 'cache'
  const cache = parts.some(isCache)
  return { cache, state: !cache || !parts.every(isCache) }
}

/** Whether a command reads or changes keys in a space. */
export function usesKeys(command: DirectCommand, space: Space): boolean {
  if (command.type === 'event.publish' || command.type === 'kv.receipt') return false
  if (isOperation(command) || command.type === 'kv.delete-range') return command.space === space
  return (
    comparesIn(command).some((one) => one.space === space) ||
    operationsIn(command)?.some((one) => usesKeys(one, space)) === true
  )
}

/** Whether a command uses any of the entries in `held`. */
export function usesAny(command: Command | undefined, held: ReadonlySet<string>): boolean {
  if (command === undefined) return false
  const direct = directOf(command)
  if (direct.type === 'kv.delete-range') {
    const prefix = dataKey(PREFIXES.cache, direct.tenantId, direct.prefix).toString('latin1')
    return [...held].some((key) => key.startsWith(prefix))
  }
  return [...cacheEntriesUsedBy(direct)].some((key) => held.has(key))
}

/** The cache entries that a command uses. */
export function cacheEntriesUsedBy(direct: DirectCommand): ReadonlySet<string> {
  if (!('tenantId' in direct)) return new Set()
  const parts = isOperation(direct) ? [direct] : [...comparesIn(direct), ...(operationsIn(direct) ?? [])]
  return entriesUsedBy(direct.tenantId, parts)
}

/** The cache entries that `parts` read or write. */
export function entriesUsedBy(tenantId: TenantId, parts: readonly (Compare | OperationCommand)[]): UsedEntries {
  const keys = parts.flatMap((part) => {
    if (!('key' in part) || part.space !== 'cache') return []
    return part.type === 'kv.copy' ? [part.key, part.target] : [part.key]
  })
  return new Set(keys.map((key) => dataKey(PREFIXES.cache, tenantId, key).toString('latin1')))
}

/**
 * Whether a command may need more disk space than the data it replaces. Such commands are rejected while the disks are full. Based on the
 * current state, so commands that have not been applied yet may change the answer.
 */
export function addsData(command: Command, reader: StateReader): boolean {
  if (command.type === 'once') {
    // A retry only gets its result. If it were rejected, an applied write would look as if it had changed nothing.
    if (reader.hasResult(command.tenantId, command.idempotencyKey)) return false
    return addsData(command.command, reader) || copiesValues(directOf(command))
  }
  // The audit log is limited in size. Ignoring it keeps deletions and membership changes working.
  if ('command' in command) return addsData(command.command, reader)
  if (command.type === 'txn') return [...command.then, ...command.else].some((one) => addsData(one, reader))
  if ('commands' in command) return command.commands.some((one) => addsData(one, reader))
  if (isOperation(command))
    return command.type === 'event.publish' || isLarger(command, () => storedSizeBytes(command, reader))
  return COMMAND_KINDS[command.type].grows && !('isFree' in command && command.isFree)
}

/**
 * Whether the result contains values that remain in the store. Remembering it stores them twice. All other results are small. `succeeded`
 * says which branch of a txn runs, if that is known.
 */
export function copiesValues(command: DirectCommand, succeeded?: boolean): boolean {
  if ('commands' in command) return returnsKept(command.commands)
  if (command.type !== 'txn') return false
  return (succeeded !== false && returnsKept(command.then)) || (succeeded !== true && returnsKept(command.else))
}

function returnsKept(operations: readonly OperationCommand[]): boolean {
  const namesOf = (type: 'kv.get' | 'kv.delete'): string[] =>
    operations.flatMap((one) => (one.type === type ? `${one.space} ${Buffer.from(one.key).toString('latin1')}` : []))
  const deleted = new Set(namesOf('kv.delete'))
  return namesOf('kv.get').some((name) => !deleted.has(name))
}

/** Whether a command adds to what is stored. `storedSizeBytes`: of the current value. Undefined if the key does not exist. */
export function isLarger(command: KvCommand, storedSizeBytes: () => number | undefined): boolean {
  if (command.type === 'kv.get' || command.type === 'kv.delete' || command.type === 'kv.expire') return false
  // Like remembered results, receipts have their own limit.
  if (command.type === 'kv.receipt') return false
  if (command.type === 'kv.notice') return false
  if (command.type === 'kv.setnx') return true
  if (command.type === 'kv.put' || command.type === 'kv.patch') return !command.isFree
  if (command.type === 'kv.copy') return !command.isMove || command.target.length > command.key.length
  if (command.type === 'kv.update') {
    const { change } = command
    if (change.type === 'none' || change.type === 'delete') return false
    return change.type !== 'set' || change.value.length > (storedSizeBytes() ?? -1)
  }
  const sizeBytes = storedSizeBytes()
  if (sizeBytes === undefined) return true
  // A counter grows by at most one digit.
  if (command.type === 'kv.bump' || command.type === 'kv.decrement') return false
  return ('value' in command ? command.value : command.newValue).length > sizeBytes
}

/** Undefined if the key does not exist. */
function storedSizeBytes({ tenantId, key, space, timeMs }: KvCommand, reader: StateReader): number | undefined {
  try {
    const record = reader.get(space, tenantId, key, timeMs, true)
    return record && valueBytesOf({ payload: record.value, isCollection: record.collection !== undefined })
  } catch {
    // A damaged value is useless, so it can be replaced by a value of any size.
    return Number.POSITIVE_INFINITY
  }
}

/** Whether an operation changes nothing. */
export function isRead(operation: OperationCommand): boolean {
  if (operation.type !== 'kv.update') return operation.type === 'kv.get'
  return operation.change.type === 'none' && operation.expiry.type === 'keep'
}
