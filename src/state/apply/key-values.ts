// Commands for single keys. Values and cache entries differ only in their space and quota.
import { unreachable } from '../../base/assert.ts'
import { expiryOf } from '../../base/expiry.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import { dataRange } from '../../storage/keyspace.ts'
import type { RecordContent } from '../../storage/record.ts'
import { writeChangeOf } from '../changes.ts'
import {
  foundHead,
  isInPieces,
  isLongString,
  isPage,
  ownExpiryOf,
  pagesKeyOf,
  refusalOfHead,
  summaryOf,
  valueBytesOf,
} from '../collection-records.ts'
import { entriesUsedBy } from '../commands/command-needs.ts'
import type { UsedEntries } from '../commands/command-needs.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type {
  BumpCommand,
  CasCommand,
  CasRevisionCommand,
  CommandOf,
  CommandResult,
  CopyCommand,
  ExpireCommand,
  FoundRecord,
  KvCommand,
  NoticeCommand,
  PatchCommand,
  PutCommand,
  ReceiptCommand,
  RejectionCode,
  ReplacingCommand,
  TenantLimits,
  UpdateCommand,
} from '../commands/commands.ts'
import type { Put } from '../commands/update-codec.ts'
import { MARK, nameOf } from '../database-keys.ts'
import { hasFeature } from '../formats.ts'
import { eventsOfMove, eventsOfUpdate } from '../key-events.ts'
import type { KeyEvent } from '../key-events.ts'
import { WHOLE_STRING_BYTES_MAX } from '../string-pieces.ts'
import { quotaRejection } from '../tables/usage.ts'
import type { EntryContext } from './entry-context.ts'
import { evictFor, isOverMemoryLimit } from './eviction.ts'
import { notify } from './notices.ts'
import { applyReceipt } from './once.ts'
import {
  applyNotice,
  cellAt,
  cellOf,
  isEvictable,
  liveRecord,
  peekCell,
  prefixOf,
  removeRecord,
  writeRecord,
} from './records.ts'
import type { Cell, RecordWrite } from './records.ts'
import { fetchParts, fetchPieces, wholeRecord, writeParts } from './string-parts.ts'
import { removeRange } from './tenants.ts'
import { bumped, changedSizeBytes, isNegative, needsString, updated } from './updated.ts'

/** Returns a promise only if it has to fetch or evict. Never evicts those in `used`, by default the one that is being written. */
export function applyKv(
  tx: EntryContext,
  command: KvCommand,
  used?: UsedEntries,
): CommandResult | Promise<CommandResult> {
  const tenant = tx.tables.tenants.activeTenant(command.tenantId)
  if (tenant === undefined) return rejected('ENTITY_NOT_FOUND')
  if (command.type === 'kv.receipt') return applyReceipt(tx, command)
  if (command.type === 'kv.notice') return applyNotice(tx, command)
  const cell = cellOf(tx, command.space, command.tenantId, command.key)
  const fetched = fetchPiecesFor(tx, cell, command)
  if (fetched === undefined) return applyOrEvict(tx, cell, tenant.limits, command, used)
  return fetched.then(() => applyOrEvict(tx, cell, tenant.limits, command, used))
}

type CellCommand = Exclude<KvCommand, NoticeCommand | ReceiptCommand>

/** Fetches the pieces that a command reads or removes. */
function fetchPiecesFor(tx: EntryContext, cell: Cell, command: CellCommand): Promise<unknown> | undefined {
  if (command.type !== 'kv.copy') return fetchOwnPieces(tx, cell, command)
  const replaced = fetchPieces(tx, peekCell(tx, cell, command.target))
  const copied = command.isMove ? undefined : fetchPieces(tx, cell)
  return replaced && copied ? Promise.all([replaced, copied]) : (replaced ?? copied)
}

function fetchOwnPieces(tx: EntryContext, cell: Cell, command: CellCommand): Promise<unknown> | undefined {
  if (!isInPieces(cell.stored)) return undefined
  const head = liveRecord(tx, cell)
  const ranges = head && rangesUsedBy(command, valueBytesOf(head))
  return head && ranges ? fetchParts(tx, cell, head.payload, ranges) : fetchPieces(tx, cell)
}

/** The parts of a string that a command needs. Undefined means all of it. */
function rangesUsedBy(command: CellCommand, sizeBytes: number): PatchCommand['ranges'] | undefined {
  if (command.type === 'kv.patch') return command.ranges
  if (command.type === 'kv.expire' || command.type === 'kv.setnx') return []
  if (command.type === 'kv.put') return command.keepsPages ? [] : undefined
  if (command.type !== 'kv.update') return undefined
  return command.change.type === 'none' && !needsString(command) ? [] : partialRangesOf(command, sizeBytes)
}

function applyOrEvict(
  tx: EntryContext,
  cell: Cell,
  limits: TenantLimits,
  command: CellCommand,
  used: UsedEntries | undefined,
): CommandResult | Promise<CommandResult> {
  const result = applyToCell(tx, cell, limits, command)
  const mayEvict = 'evict' in command && command.evict && isOverMemoryLimit(result)
  if (!mayEvict) return result
  const record = liveRecord(tx, cell)
  if (!canEverFit(limits, command, record === undefined ? 0 : valueBytesOf(record))) return result
  const kept = used ?? entriesUsedBy(command.tenantId, [command])
  return evictFor(tx, command.tenantId, kept, () => applyToCell(tx, cell, limits, command))
}

/** Commands that depend on the current value or keep it. */
const NEEDS_VALUE: ReadonlySet<KvCommand['type']> = new Set([
  'kv.cas',
  'kv.cas-revision',
  'kv.bump',
  'kv.decrement',
  'kv.get',
  'kv.expire',
  'kv.patch',
])

/** The commands that need all bytes of a string, and how they reject a long one. */
const FOR_LONG_STRINGS: Partial<Record<KvCommand['type'], RejectionCode>> = {
  'kv.cas': 'CAS_MISMATCH',
  'kv.bump': 'NOT_AN_INTEGER',
  'kv.decrement': 'NOT_AN_INTEGER',
  'kv.get': 'VALUE_TOO_LARGE',
}

function applyToCell(tx: EntryContext, cell: Cell, limits: TenantLimits, command: CellCommand): CommandResult {
  const needsBytes = command.type in FOR_LONG_STRINGS
  const record = needsBytes ? wholeRecord(tx, cell) : liveRecord(tx, cell)
  if (record?.isLost === true && NEEDS_VALUE.has(command.type)) return rejected('VALUE_LOST')
  const refusal = isLongString(record) ? FOR_LONG_STRINGS[command.type] : undefined
  if (refusal !== undefined) return rejected(refusal)
  const isCollection = record?.isCollection === true && !isLongString(record) && !isInPieces(record)
  if (isCollection && NEEDS_VALUE.has(command.type) && command.type !== 'kv.expire') return rejected('WRONG_TYPE')
  switch (command.type) {
    case 'kv.set':
      if (isCollection && command.isStrict === true) return rejected('WRONG_TYPE')
      return write(tx, cell, limits, command, command.value)
    case 'kv.setnx':
      if (liveRecord(tx, cell) !== undefined) return rejected('KEY_EXISTS')
      return write(tx, cell, limits, command, command.value)
    case 'kv.cas':
      return applyCas(tx, cell, limits, command, record)
    case 'kv.cas-revision':
      return applyCasRevision(tx, cell, limits, command)
    case 'kv.bump':
      return applyBump(tx, cell, limits, command, record)
    case 'kv.decrement':
      return applyBump(tx, cell, limits, { ...command, min: isNegative(record?.payload) ? null : 0n }, record)
    case 'kv.expire':
      return applyExpire(tx, cell, limits, command)
    case 'kv.update':
      return applyUpdate(tx, cell, limits, command)
    case 'kv.copy':
      return applyCopy(tx, cell, limits, command)
    case 'kv.put':
      return applyPut(tx, cell, command.isFree ? UNLIMITED : limits, command)
    case 'kv.patch':
      return applyPatch(tx, cell, command.isFree ? UNLIMITED : limits, command)
    case 'kv.get':
      return read(tx, record)
    case 'kv.delete':
      remove(tx, cell, ['del'])
      return accepted(tx.index)
    default:
      return unreachable(command)
  }
}

function remove(tx: EntryContext, cell: Cell, events: readonly KeyEvent[]): void {
  if (cell.stored !== undefined) removeRecord(tx, cell)
  if (liveRecord(tx, cell) !== undefined) for (const event of events) notify(tx, cell, event)
}

/** Like writeRecord(), and reports the events. */
function store(
  tx: EntryContext,
  cell: Cell,
  events: readonly KeyEvent[],
  record: RecordWrite,
): CommandResult | undefined {
  const rejection = writeRecord(tx, cell, record)
  if (rejection !== undefined) return rejection
  if (liveRecord(tx, cell) === undefined) notify(tx, cell, 'new')
  for (const event of events) notify(tx, cell, event)
  return undefined
}

function read(tx: EntryContext, record: RecordContent | undefined): CommandResult {
  if (record === undefined) return accepted(tx.index)
  tx.readBytes += record.payload.length
  return accepted(tx.index, { value: record.payload })
}

/** Also removes records that have already expired. */
export async function applyDeleteRange(
  tx: EntryContext,
  command: CommandOf<'kv.delete-range'>,
): Promise<CommandResult> {
  const { space, tenantId, prefix, countMax } = command
  if (tx.tables.tenants.activeTenant(tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const range = dataRange(prefixOf(space), tenantId, prefix)
  const marked = dataRange(prefixOf(space), tenantId, Buffer.of(MARK))
  // An empty prefix leaves out only the marked keys, so that it removes the same as in the releases that have none.
  const parts =
    prefix.length > 0
      ? [range]
      : [
          { ...range, end: marked.start },
          { ...range, start: marked.end },
        ]
  // As in Redis, a flush is not reported.
  const events: KeyEvent[] = nameOf(prefix).length === 0 ? [] : ['del']
  let removedCount = 0
  for (const part of parts) {
    removedCount += await removeRange(tx, part, countMax - removedCount, (key) => {
      const cell = cellAt(tx, key)
      const fetched = fetchPieces(tx, cell)
      return fetched === undefined ? remove(tx, cell, events) : fetched.then(() => remove(tx, cell, events))
    })
  }
  return accepted(tx.index, { removedCount, done: removedCount < countMax && !tx.writes.isEntryFull })
}

function applyCas(
  tx: EntryContext,
  cell: Cell,
  limits: TenantLimits,
  command: CasCommand,
  record: RecordContent | undefined,
): CommandResult {
  if (record === undefined) return rejected('CAS_KEY_MISSING')
  if (!record.payload.equals(command.oldValue)) return rejected('CAS_MISMATCH')
  return write(tx, cell, limits, command, command.newValue)
}

function applyCasRevision(
  tx: EntryContext,
  cell: Cell,
  limits: TenantLimits,
  command: CasRevisionCommand,
): CommandResult {
  const current = liveRecord(tx, cell)?.revision ?? 0
  if (current !== command.revision) return rejected('REVISION_MISMATCH', { current })
  return write(tx, cell, limits, command, command.newValue)
}

/** The record remains evictable if it was before. */
function applyExpire(tx: EntryContext, cell: Cell, limits: TenantLimits, command: ExpireCommand): CommandResult {
  const record = liveRecord(tx, cell)
  if (record === undefined) return rejected('KEY_NOT_FOUND')
  const expiresAtMs = expiryOf(command.ttlMs, tx.timeMs)
  return (
    store(tx, cell, [expiresAtMs === 0 ? 'persist' : 'expire'], {
      ...unchanged(tx, cell, record),
      limits,
      expiresAtMs,
    }) ?? accepted(tx.index)
  )
}

/** Writes the content of a cell's record again. */
function unchanged(tx: EntryContext, cell: Cell, record: RecordContent) {
  const { isCollection, payload } = record
  return {
    value: payload,
    expiresAtMs: ownExpiryOf(record),
    evict: isEvictable(tx, cell),
    isCollection,
    keepsPages: true,
  }
}

export function applyPut(
  tx: EntryContext,
  cell: Cell,
  limits: TenantLimits,
  command: Omit<Put, 'isFree'> & Pick<PutCommand, 'evict'>,
): CommandResult {
  const { evict = false, expiresAtMs, isCollection, keepsPages, value } = command
  if (value !== null) {
    const write = { limits, value, expiresAtMs, evict, isCollection, keepsPages }
    return writeRecord(tx, cell, write) ?? accepted(tx.index)
  }
  if (cell.stored !== undefined) removeRecord(tx, cell, keepsPages)
  else if (!isPage(cell.storeKey)) {
    // The executor has created the key and deleted it again.
    tx.writes.deleteMissing(cell.storeKey)
    tx.changes.add(writeChangeOf(cell.storeKey, tx.index, null))
  }
  return accepted(tx.index)
}

function applyPatch(tx: EntryContext, cell: Cell, limits: TenantLimits, command: PatchCommand): CommandResult {
  const { evict = false, expiresAtMs } = command
  return writeParts(tx, cell, command, { limits, expiresAtMs, evict }) ?? accepted(tx.index)
}

/** Keeps the expiration of an existing record. */
function applyBump(
  tx: EntryContext,
  cell: Cell,
  limits: TenantLimits,
  command: Omit<BumpCommand, 'type'>,
  record: RecordContent | undefined,
): CommandResult {
  const value = bumped(record?.payload, command)
  if (typeof value === 'string') return rejected(value)
  const { evict = false } = command
  const expiresAtMs = record?.expiresAtMs ?? expiryOf(command.ttlMs, tx.timeMs)
  const rejection = store(tx, cell, ['incrby'], { limits, value, expiresAtMs, evict })
  if (command.min === null || String(value) !== String(command.min)) return rejection ?? accepted(tx.index, { value })
  const isFloored = String(bumped(record?.payload, { ...command, min: null })) !== String(value)
  return rejection ?? accepted(tx.index, { value, isFloored })
}

function write(
  tx: EntryContext,
  cell: Cell,
  limits: TenantLimits,
  { ttlMs, evict = false, keepsTtl }: ReplacingCommand & { readonly ttlMs: number },
  value: Uint8Array,
): CommandResult {
  const kept = keepsTtl && liveRecord(tx, cell)
  const expiresAtMs = kept ? kept.expiresAtMs : expiryOf(ttlMs, tx.timeMs)
  const events: KeyEvent[] = kept || ttlMs === 0 ? ['set'] : ['set', 'expire']
  return store(tx, cell, events, { limits, value, expiresAtMs, evict }) ?? accepted(tx.index)
}

/** Whether the record would fit if the cache were empty. If not, nothing is evicted for it. `currentBytes` is the size of its value. */
function canEverFit(limits: TenantLimits, command: KvCommand, currentBytes: number): boolean {
  const { key } = command
  if (limits.memoryBytes === null) return true
  if (command.type !== 'kv.copy') return key.length + valueSizeBytes(command, currentBytes) <= limits.memoryBytes
  const targetBytes = command.target.length + currentBytes
  return (command.isMove ? 0 : key.length + currentBytes) + targetBytes <= limits.memoryBytes
}

function valueSizeBytes(command: KvCommand, currentBytes: number): number {
  if (command.type === 'kv.update') return changedSizeBytes(command.change, currentBytes)
  if (command.type === 'kv.patch') return command.sizeBytes
  if ('newValue' in command) return command.newValue.length
  return 'value' in command ? (command.value?.length ?? 0) : 0
}

function applyUpdate(tx: EntryContext, cell: Cell, limits: TenantLimits, command: UpdateCommand): CommandResult {
  const { withValue } = command
  const partial = applyPartial(tx, cell, limits, command)
  if (partial !== undefined) return partial
  const live = needsString(command) ? wholeRecord(tx, cell) : liveRecord(tx, cell)
  if (live?.isLost === true && needsValue(command)) return rejected('VALUE_LOST')
  const current = live?.isCollection === true ? { ...live, expiresAtMs: ownExpiryOf(live) } : live
  if (current?.isCollection === true && needsString(command)) return rejected(refusalOfHead(summaryOf(current.payload)))
  const { next, succeeded } = updated(current, command, tx.timeMs)
  if (typeof next === 'string') return rejected(next)
  const { change, evict = false } = command
  if (next === null) remove(tx, cell, eventsOfUpdate(command, next))
  else if (next !== undefined) {
    const { expiresAtMs, value } = next
    const content = change.type === 'none' && cell.stored ? unchanged(tx, cell, cell.stored) : { evict, value }
    const rejection = store(tx, cell, eventsOfUpdate(command, next), { ...content, expiresAtMs, limits })
    if (rejection !== undefined) return rejection
  }
  if (current === undefined) return accepted(tx.index, { succeeded })
  if (withValue) tx.readBytes += current.payload.length
  return accepted(tx.index, { succeeded, record: foundRecord(current, withValue) })
}

/** Undefined unless the update only changes a part of a string of this size. */
function partialRangesOf(command: UpdateCommand, sizeBytes: number): PatchCommand['ranges'] | undefined {
  const { change, conditions, expiry, withValue } = command
  if (change.type !== 'append' && change.type !== 'splice') return undefined
  if (withValue || conditions.length > 0 || expiry.type !== 'keep') return undefined
  return [{ offset: change.type === 'append' ? sizeBytes : change.offset, value: change.value }]
}

/** Undefined unless the update only changes a part of a string that is worth storing in pieces. */
function applyPartial(
  tx: EntryContext,
  cell: Cell,
  limits: TenantLimits,
  command: UpdateCommand,
): CommandResult | undefined {
  const { change, evict = false } = command
  const record = liveRecord(tx, cell)
  const ranges = record && partialRangesOf(command, valueBytesOf(record))
  if (record === undefined || ranges === undefined) return undefined
  const found = { sizeBytes: valueBytesOf(record), expiresAtMs: record.expiresAtMs }
  const sizeBytes = changedSizeBytes(change, found.sizeBytes)
  const isWorthIt =
    hasFeature(tx, 'stringPieces') && !record.isCollection && !record.isLost && sizeBytes > WHOLE_STRING_BYTES_MAX
  if (!isWorthIt && !isInPieces(record)) return undefined
  if (sizeBytes > command.valueBytesMax) return rejected('VALUE_TOO_LARGE')
  const rejection = writeParts(tx, cell, { sizeBytes, ranges }, { limits, expiresAtMs: found.expiresAtMs, evict })
  if (rejection !== undefined) return rejection
  for (const event of eventsOfUpdate(command, record)) notify(tx, cell, event)
  return accepted(tx.index, { succeeded: true, record: found })
}

function applyCopy(tx: EntryContext, cell: Cell, limits: TenantLimits, command: CopyCommand): CommandResult {
  const { tenantId, isMove, isNew, key, space, target } = command
  const source = isMove ? liveRecord(tx, cell) : wholeRecord(tx, cell)
  if (source?.isLost === true) return rejected('VALUE_LOST')
  const to = cellOf(tx, space, tenantId, target)
  if (source === undefined || (isNew && liveRecord(tx, to) !== undefined)) {
    return accepted(tx.index, { succeeded: false })
  }
  if (to.storeKey.equals(cell.storeKey)) return accepted(tx.index, { succeeded: true })
  // Only the executor can copy pages.
  if (!isMove && pagesKeyOf(cell.storeKey, source) !== null) return rejected('WRONG_TYPE')
  const write = { ...unchanged(tx, cell, source), keepsPages: false }
  if (!isMove) return store(tx, to, ['copy_to'], { ...write, limits }) ?? accepted(tx.index, { succeeded: true })
  // Only a longer key takes up more space, unless there is a record to replace. The value is never stored twice.
  const addedBytes = to.stored === undefined ? target.length - key.length : 0
  const rejection = quotaRejection(limits, space, tx.tables.usage.bytesIn(tenantId, space), addedBytes)
  if (rejection !== undefined) return rejection
  writeRecord(tx, to, { ...write, limits: UNLIMITED })
  removeRecord(tx, cell, true)
  const [fromEvent, toEvent] = eventsOfMove(space, key, target)
  notify(tx, to, 'new')
  notify(tx, cell, fromEvent)
  notify(tx, to, toEvent)
  return accepted(tx.index, { succeeded: true })
}

function needsValue(update: UpdateCommand): boolean {
  return needsString(update) || (update.change.type === 'none' && update.expiry.type !== 'keep')
}

function foundRecord({ expiresAtMs, isCollection, payload }: RecordContent, withValue: boolean): FoundRecord {
  if (!isCollection) return { sizeBytes: payload.length, expiresAtMs, ...(withValue && { value: payload }) }
  return foundHead(summaryOf(payload), expiresAtMs)
}
