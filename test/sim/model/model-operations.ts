// Implements the operations on one entity for the model of a sequential store: single keys, ranges, events, batches and transactions.
import type {
  BatchCommand,
  BumpCommand,
  CommandOf,
  CommandResult,
  CopyCommand,
  Compare,
  EventPublishCommand,
  GuardedCommand,
  KvCommand,
  OperationCommand,
  PutCommand,
  RejectionCode,
  Space,
  TxnCommand,
} from '../../../src/state/commands/commands.ts'
import { decodeHead } from '../../../src/state/collection-records.ts'
import { byText, isOver } from './model-entity.ts'
import type { ModelEntity, ModelEvent, ModelRecord, ModelStep } from './model-entity.ts'
import { update, updatedLength } from './model-update.ts'

const DAY_MS = 86_400_000
/** The overhead of an event, and of its record, that counts towards the stored size. */
const EVENT_BYTES = 128
const EVENT_HEAD_BYTES = 17
const TRIM_COUNT = 16
const FIELD_TIMES_BYTES = 18
export const PAGE_MARK = '\xfe\xff'

export function rejection(code: RejectionCode, details?: Readonly<Record<string, number>>): CommandResult {
  return details === undefined ? { ok: false, code } : { ok: false, code, details }
}

export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1')
}

const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1')

export function operate(
  entity: ModelEntity,
  step: ModelStep,
  command: OperationCommand,
  used: readonly (Compare | OperationCommand)[] = [command],
): CommandResult {
  if (!entity.isActive) return rejection('ENTITY_NOT_FOUND')
  if (command.type === 'kv.notice') return { ok: true, revision: step.index }
  if (command.type === 'kv.receipt') return entity.results.receipt(command, step.index)
  return command.type === 'event.publish' ? publish(entity, step, command) : applyToKey(entity, step, command, used)
}

/** Executes one branch of a transaction. If an operation is rejected, reverts the whole branch. */
export function applyTxn(entity: ModelEntity, step: ModelStep, command: TxnCommand): CommandResult {
  const succeeded = command.compare.every((compare) => holds(entity, step, compare))
  return operateTogether(entity, step, command.compare, succeeded ? command.then : command.else, succeeded)
}

export function applyGuarded(entity: ModelEntity, step: ModelStep, command: GuardedCommand): CommandResult {
  const { commands, compare, isAtomic } = command
  const succeeded = compare.every((one) => holds(entity, step, one))
  if (!succeeded) return { ok: true, revision: step.index, succeeded, results: [] }
  const together = (): CommandResult => operateTogether(entity, step, compare, commands, succeeded)
  const receiptCount = commands.filter(({ type }) => type === 'kv.receipt').length
  if (isAtomic)
    return receiptCount === 0 ? together() : entity.results.withReceipts(receiptCount, step.timeMs, together)
  const results = commands.map((one) => operate(entity, step, one, [...compare, ...commands]))
  return { ok: true, revision: step.index, succeeded, results }
}

function operateTogether(
  entity: ModelEntity,
  step: ModelStep,
  compare: readonly Compare[],
  operations: readonly OperationCommand[],
  succeeded: boolean,
): CommandResult {
  const undo = entity.savepoint(step)
  const results: CommandResult[] = []
  for (const [operation, one] of operations.entries()) {
    const result = operate(entity, step, one, [...compare, ...operations])
    if (!result.ok) {
      undo()
      return rejection(result.code, { ...result.details, operation })
    }
    results.push(result)
  }
  return { ok: true, revision: step.index, succeeded, results }
}

export function applyBatch(entity: ModelEntity, step: ModelStep, command: BatchCommand): CommandResult {
  return { ok: true, revision: step.index, results: command.commands.map((one) => operate(entity, step, one)) }
}

export function deleteRange(
  entity: ModelEntity,
  step: ModelStep,
  command: CommandOf<'kv.delete-range'>,
): CommandResult {
  const keys = entity.keys(command.space, textOf(command.prefix)).slice(0, command.countMax)
  for (const key of keys) entity.remove(step, command.space, key)
  return { ok: true, revision: step.index, removedCount: keys.length, done: keys.length < command.countMax }
}

function holds(entity: ModelEntity, step: ModelStep, compare: Compare): boolean {
  const record = live(entity, step, compare.space, textOf(compare.key))
  switch (compare.type) {
    case 'value':
      return record?.value === textOf(compare.value)
    case 'revision':
      return record?.revision === compare.revision
    default:
      return (record !== undefined) === (compare.type === 'exists')
  }
}

function live(entity: ModelEntity, step: ModelStep, space: Space, key: string): ModelRecord | undefined {
  const record = entity.records[space].get(key)
  return record === undefined || isOver(record.expiresAtMs, step.timeMs) ? undefined : record
}

/** When a cache is full, the least recently written entries are evicted, except those in `used`. */
function applyToKey(
  entity: ModelEntity,
  step: ModelStep,
  command: KvCommand,
  used: readonly (Compare | OperationCommand)[],
): CommandResult {
  let result = attempt(entity, step, command)
  const { memoryBytes } = entity.profile.limits
  const currentBytes = live(entity, step, command.space, textOf(command.key))?.value.length ?? 0
  const canFit = memoryBytes === null || neededBytes(command, currentBytes) <= memoryBytes
  if (!('evict' in command && command.evict && canFit)) return result
  const kept = used.flatMap((part) => ('key' in part && part.space === 'cache' ? keysOf(part) : []))
  while (!result.ok && result.code === 'MEMORY_LIMIT_EXCEEDED') {
    const [victim] = [...entity.records.cache]
      .filter(([name, record]) => record.evictable && !kept.includes(name))
      .toSorted(([one, { revision: a }], [other, { revision: b }]) => a - b || byText(one, other))
    if (victim === undefined) break
    entity.remove(step, 'cache', victim[0])
    entity.evictions += 1
    step.situations.push('record evicted')
    result = attempt(entity, step, command)
  }
  return result
}

function keysOf(part: Compare | KvCommand): string[] {
  return 'target' in part ? [textOf(part.key), textOf(part.target)] : [textOf(part.key)]
}

/** Size of the records that a command leaves behind. */
function neededBytes(command: KvCommand, currentBytes: number): number {
  const keyBytes = command.key.length
  if (command.type === 'kv.update') return keyBytes + updatedLength(command, currentBytes)
  if (command.type === 'kv.copy') {
    const copyBytes = command.target.length + currentBytes
    return command.isMove ? copyBytes : keyBytes + currentBytes + copyBytes
  }
  if (command.type === 'kv.patch') return keyBytes + command.sizeBytes
  if ('newValue' in command) return keyBytes + command.newValue.length
  return keyBytes + ('value' in command ? (command.value?.length ?? 0) : 0)
}

function expiryOf({ timeMs }: ModelStep, ttlMs: number): number {
  return ttlMs === 0 ? 0 : timeMs + ttlMs
}

function attempt(entity: ModelEntity, step: ModelStep, command: KvCommand): CommandResult {
  const { space } = command
  const key = textOf(command.key)
  const record = live(entity, step, space, key)
  const put = (
    value: string,
    expiresAtMs: number,
    evictable: boolean,
    more: Omit<Extract<CommandResult, { ok: true }>, 'ok' | 'revision'> = {},
  ): CommandResult => {
    const full = overQuota(entity, space, key, value)
    if (full !== null) return full
    entity.put(step, space, key, { value, revision: step.index, expiresAtMs, evictable })
    return { ok: true, revision: step.index, ...more }
  }
  const evictable = space === 'cache' && 'evict' in command && command.evict
  switch (command.type) {
    case 'kv.set':
      return put(textOf(command.value), expiryOf(step, command.ttlMs), evictable)
    case 'kv.setnx':
      if (record !== undefined) return rejection('KEY_EXISTS')
      return put(textOf(command.value), expiryOf(step, command.ttlMs), evictable)
    case 'kv.cas':
      if (record === undefined) return rejection('CAS_KEY_MISSING')
      if (record.value !== textOf(command.oldValue)) return rejection('CAS_MISMATCH')
      return put(textOf(command.newValue), expiryOf(step, command.ttlMs), evictable)
    case 'kv.cas-revision': {
      const current = record?.revision ?? 0
      if (current !== command.revision) return rejection('REVISION_MISMATCH', { current })
      return put(textOf(command.newValue), expiryOf(step, command.ttlMs), evictable)
    }
    case 'kv.expire':
      if (record === undefined) return rejection('KEY_NOT_FOUND')
      return put(record.value, expiryOf(step, command.ttlMs), record.evictable)
    case 'kv.bump':
    case 'kv.decrement': {
      const min = command.type === 'kv.bump' ? command.min : Number(record?.value) < 0 ? null : 0n
      const value = sumOf(record, { ...command, min })
      if (typeof value !== 'string') return value
      const isFloored = BigInt(record?.value ?? 0) + command.delta < BigInt(value)
      const result = { value: bytesOf(value), ...(BigInt(value) === min && { isFloored }) }
      return put(value, record?.expiresAtMs ?? expiryOf(step, command.ttlMs), evictable, result)
    }
    case 'kv.update':
      return update(entity, step, command, record, put)
    case 'kv.copy':
      return copy(entity, step, command, record)
    case 'kv.put':
      return putRecord(entity, step, command)
    case 'kv.patch': {
      if (record === undefined) return rejection('KEY_NOT_FOUND')
      let value = record.value.padEnd(command.sizeBytes, '\0')
      for (const { offset, value: part } of command.ranges)
        value = value.slice(0, offset) + textOf(part) + value.slice(offset + part.length)
      const full = command.isFree ? null : overQuota(entity, space, key, value)
      if (full !== null) return full
      entity.put(step, space, key, { value, revision: step.index, expiresAtMs: command.expiresAtMs, evictable })
      return { ok: true, revision: step.index }
    }
    case 'kv.get':
      return { ok: true, revision: step.index, ...(record === undefined ? {} : { value: bytesOf(record.value) }) }
    case 'kv.delete':
      if (entity.records[space].has(key)) entity.remove(step, space, key)
      return { ok: true, revision: step.index }
    default:
      throw new Error('there is no other operation on a key')
  }
}

/** Other commands only replace or delete collections in a simulation. */
function putRecord(entity: ModelEntity, step: ModelStep, command: PutCommand): CommandResult {
  const { evict = false, expiresAtMs, isCollection, isFree, keepsPages, space, value } = command
  const key = textOf(command.key)
  const before = entity.records[space].get(key)
  if (value !== null) {
    const full = isFree ? null : overQuota(entity, space, key, textOf(value))
    if (full !== null) return full
    const { fieldTimes = null, id = null } = isCollection ? decodeHead(Buffer.from(value)) : {}
    const stored = Buffer.from(value)
    if (fieldTimes !== null) stored.writeUIntBE(expiresAtMs, stored.length - FIELD_TIMES_BYTES, 6)
    const [endMs = 0] = [expiresAtMs, fieldTimes?.lastMs ?? 0].filter((ms) => ms !== 0).toSorted((a, b) => a - b)
    const pages = id === null ? {} : { pagesKey: PAGE_MARK + textOf(id) }
    const evictable = evict && !key.startsWith(PAGE_MARK)
    entity.put(step, space, key, {
      value: textOf(stored),
      revision: step.index,
      expiresAtMs: endMs,
      evictable,
      isCollection,
      firstFieldMs: fieldTimes?.firstMs,
      ...pages,
    })
  } else if (before !== undefined) entity.remove(step, space, key)
  if (before?.pagesKey !== undefined && !keepsPages)
    entity.put(step, space, before.pagesKey, {
      value: '',
      revision: step.index,
      expiresAtMs: step.timeMs,
      evictable: false,
    })
  return { ok: true, revision: step.index }
}

/** Moves the record by copying it first, and compares only the final usage with the quota. */
function copy(
  entity: ModelEntity,
  step: ModelStep,
  { isMove, isNew, key, space, target }: CopyCommand,
  record: ModelRecord | undefined,
): CommandResult {
  const [from, to] = [textOf(key), textOf(target)]
  const isRefused = record === undefined || (isNew && live(entity, step, space, to) !== undefined)
  const answer = { ok: true, revision: step.index, succeeded: !isRefused } as const
  if (isRefused || from === to) return answer
  const undo = entity.savepoint(step)
  const current = entity.usedBytes(space)
  entity.put(step, space, to, { ...record, revision: step.index })
  if (isMove) entity.remove(step, space, from)
  const full = overLimit(entity, space, current, entity.usedBytes(space) - current)
  if (full !== null) undo()
  else step.situations.push(isMove ? 'record moved' : 'record copied')
  return full ?? answer
}

function sumOf(
  record: ModelRecord | undefined,
  { delta, isStrict, min }: Omit<BumpCommand, 'type'>,
): string | CommandResult {
  const text = record?.value ?? '0'
  if (!/^[+-]?\d{1,19}$/.test(text)) return rejection('NOT_AN_INTEGER')
  const current = BigInt(text.replace('+', ''))
  if (current !== BigInt.asIntN(64, current) || (isStrict === true && String(current) !== text))
    return rejection('NOT_AN_INTEGER')
  const sum = current + delta
  const value = min !== null && sum < min ? min : sum
  return value === BigInt.asIntN(64, value) ? value.toString() : rejection('INTEGER_OVERFLOW')
}

/** A write that does not increase usage is always accepted. */
function overQuota(entity: ModelEntity, space: Space, key: string, value: string): CommandResult | null {
  const stored = entity.records[space].get(key)
  const more = stored === undefined ? key.length + value.length : value.length - stored.value.length
  return overLimit(entity, space, entity.usedBytes(space), more)
}

function overLimit(entity: ModelEntity, space: Space, current: number, more: number): CommandResult | null {
  const limit = space === 'value' ? entity.profile.limits.diskBytes : entity.profile.limits.memoryBytes
  if (limit === null || more <= 0 || current + more <= limit) return null
  return rejection(space === 'value' ? 'DISK_LIMIT_EXCEEDED' : 'MEMORY_LIMIT_EXCEEDED', { current, limit })
}

/** Returns how many events count towards the quota at a given time. */
export function quotaCount({ window }: ModelEntity, timeMs: number): number {
  return timeMs >= window.quotaStartMs + DAY_MS ? 0 : window.quotaCount
}

function publish(entity: ModelEntity, step: ModelStep, command: EventPublishCommand): CommandResult {
  const limit = entity.profile.limits.eventsPerDay
  const current = quotaCount(entity, step.timeMs)
  if (limit !== null && current >= limit) return rejection('EVENTS_LIMIT_EXCEEDED', { current, limit })
  const eventId = step.nextEventId + step.events.length
  const { topic } = command
  const event = { entityId: entity.entityId, eventId, timeMs: step.timeMs, topic, data: textOf(command.data) }
  step.events.push(event)
  entity.events.push(event)
  const quotaStartMs = current === 0 ? step.timeMs : entity.window.quotaStartMs
  entity.window = { ...entity.window, quotaStartMs, quotaCount: current + 1, lastEventId: eventId }
  trim(entity, step, command)
  return { ok: true, revision: step.index, eventId }
}

function trim(
  entity: ModelEntity,
  step: ModelStep,
  { topic, data, retainMs, retainSizeBytes }: EventPublishCommand,
): void {
  const countMax = TRIM_COUNT + Math.ceil((topic.length * 3 + data.length) / EVENT_BYTES)
  for (let count = 0; count < countMax; count++) {
    const [oldest] = entity.events
    if (oldest === undefined) return
    const sizeBytes = entity.events.reduce((sum, event) => sum + sizeOf(event), 0)
    if (sizeBytes <= retainSizeBytes && oldest.timeMs + retainMs > step.timeMs) return
    entity.events.shift()
    entity.window = { ...entity.window, trimmedThrough: oldest.eventId }
  }
}

export function sweepEvents(entity: ModelEntity, step: ModelStep, command: CommandOf<'event.sweep'>): CommandResult {
  const expired = entity.events.filter(({ timeMs }) => timeMs + command.retainMs <= step.timeMs)
  const removed = entity.events.splice(0, Math.min(expired.length, command.countMax))
  entity.window = { ...entity.window, trimmedThrough: removed.at(-1)?.eventId ?? entity.window.trimmedThrough }
  return { ok: true, revision: step.index, removedCount: removed.length }
}

function sizeOf({ topic, data }: ModelEvent): number {
  return EVENT_BYTES + EVENT_HEAD_BYTES + Buffer.byteLength(topic) + data.length
}
