// Implements the operations on one tenant for the model of a sequential store: single keys, ranges, events, batches and transactions.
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
import { byText, isOver } from './model-tenant.ts'
import type { ModelEvent, ModelRecord, ModelStep, ModelTenant } from './model-tenant.ts'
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
  tenant: ModelTenant,
  step: ModelStep,
  command: OperationCommand,
  used: readonly (Compare | OperationCommand)[] = [command],
): CommandResult {
  if (!tenant.isActive) return rejection('ENTITY_NOT_FOUND')
  if (command.type === 'kv.notice') return { ok: true, revision: step.index }
  if (command.type === 'kv.receipt') return tenant.results.receipt(command, step.index, step.timeMs)
  return command.type === 'event.publish' ? publish(tenant, step, command) : applyToKey(tenant, step, command, used)
}

/** Executes one branch of a transaction. If an operation is rejected, reverts the whole branch. */
export function applyTxn(tenant: ModelTenant, step: ModelStep, command: TxnCommand): CommandResult {
  const succeeded = compareAll(tenant, step, command.compare)
  if (typeof succeeded !== 'boolean') return succeeded
  return operateTogether(tenant, step, command.compare, succeeded ? command.then : command.else, succeeded)
}

export function applyGuarded(tenant: ModelTenant, step: ModelStep, command: GuardedCommand): CommandResult {
  const { commands, compare, isAtomic } = command
  const succeeded = compareAll(tenant, step, compare)
  if (typeof succeeded !== 'boolean') return succeeded
  if (!succeeded) return { ok: true, revision: step.index, succeeded, results: [] }
  const together = (): CommandResult => operateTogether(tenant, step, compare, commands, succeeded)
  const receiptCount = commands.filter(({ type }) => type === 'kv.receipt').length
  if (isAtomic)
    return receiptCount === 0 ? together() : tenant.results.withReceipts(receiptCount, step.timeMs, together)
  const results = commands.map((one) => operate(tenant, step, one, [...compare, ...commands]))
  return { ok: true, revision: step.index, succeeded, results }
}

function operateTogether(
  tenant: ModelTenant,
  step: ModelStep,
  compare: readonly Compare[],
  operations: readonly OperationCommand[],
  succeeded: boolean,
): CommandResult {
  const undo = tenant.savepoint(step)
  const results: CommandResult[] = []
  for (const [operation, one] of operations.entries()) {
    const result = operate(tenant, step, one, [...compare, ...operations])
    if (!result.ok) {
      undo()
      return rejection(result.code, { ...result.details, operation })
    }
    results.push(result)
  }
  return { ok: true, revision: step.index, succeeded, results }
}

export function applyBatch(tenant: ModelTenant, step: ModelStep, command: BatchCommand): CommandResult {
  return { ok: true, revision: step.index, results: command.commands.map((one) => operate(tenant, step, one)) }
}

export function deleteRange(
  tenant: ModelTenant,
  step: ModelStep,
  command: CommandOf<'kv.delete-range'>,
): CommandResult {
  const keys = tenant.keys(command.space, textOf(command.prefix)).slice(0, command.countMax)
  for (const key of keys) tenant.remove(step, command.space, key)
  return { ok: true, revision: step.index, removedCount: keys.length, done: keys.length < command.countMax }
}

function compareAll(tenant: ModelTenant, step: ModelStep, compares: readonly Compare[]): boolean | CommandResult {
  const answers = compares.map((compare) => holds(tenant, step, compare))
  return answers.find((answer) => typeof answer !== 'boolean') ?? !answers.includes(false)
}

function holds(tenant: ModelTenant, step: ModelStep, compare: Compare): boolean | CommandResult {
  const record = live(tenant, step, compare.space, textOf(compare.key))
  switch (compare.type) {
    case 'value':
      return record?.value === textOf(compare.value)
    case 'revision':
      return record?.revision === compare.revision
    case 'less':
    case 'greater': {
      const number = sumOf(record, { delta: 0n, min: null })
      if (typeof number !== 'string') return number
      const isTrue = compare.type === 'less' ? BigInt(number) < compare.bound : BigInt(number) > compare.bound
      step.situations.push(`${compare.type} is ${isTrue}`)
      return isTrue
    }
    default:
      return (record !== undefined) === (compare.type === 'exists')
  }
}

function live(tenant: ModelTenant, step: ModelStep, space: Space, key: string): ModelRecord | undefined {
  const record = tenant.records[space].get(key)
  return record === undefined || isOver(record.expiresAtMs, step.timeMs) ? undefined : record
}

/** When a cache is full, the least recently written entries are evicted, except those in `used`. */
function applyToKey(
  tenant: ModelTenant,
  step: ModelStep,
  command: KvCommand,
  used: readonly (Compare | OperationCommand)[],
): CommandResult {
  let result = attempt(tenant, step, command)
  const { memoryBytes } = tenant.profile.limits
  const currentBytes = live(tenant, step, command.space, textOf(command.key))?.value.length ?? 0
  const canFit = memoryBytes === null || neededBytes(command, currentBytes) <= memoryBytes
  if (!('evict' in command && command.evict && canFit)) return result
  const kept = used.flatMap((part) => ('key' in part && part.space === 'cache' ? keysOf(part) : []))
  while (!result.ok && result.code === 'MEMORY_LIMIT_EXCEEDED') {
    const [victim] = [...tenant.records.cache]
      .filter(([name, record]) => record.evictable && !kept.includes(name))
      .toSorted(([one, { revision: a }], [other, { revision: b }]) => a - b || byText(one, other))
    if (victim === undefined) break
    tenant.remove(step, 'cache', victim[0])
    tenant.evictions += 1
    step.situations.push('record evicted')
    result = attempt(tenant, step, command)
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

function attempt(tenant: ModelTenant, step: ModelStep, command: KvCommand): CommandResult {
  const { space } = command
  const key = textOf(command.key)
  const record = live(tenant, step, space, key)
  const put = (
    value: string,
    expiresAtMs: number,
    evictable: boolean,
    more: Omit<Extract<CommandResult, { ok: true }>, 'ok' | 'revision'> = {},
  ): CommandResult => {
    const full = overQuota(tenant, space, key, value)
    if (full !== null) return full
    tenant.put(step, space, key, { value, revision: step.index, expiresAtMs, evictable })
    return { ok: true, revision: step.index, ...more }
  }
  const evictable = space === 'cache' && 'evict' in command && command.evict
  const replace = (value: Uint8Array, ttlMs: number): CommandResult => {
    if (!('keepsTtl' in command) || record === undefined) return put(textOf(value), expiryOf(step, ttlMs), evictable)
    if (record.expiresAtMs !== 0) step.situations.push('TTL kept')
    return put(textOf(value), record.expiresAtMs, evictable)
  }
  switch (command.type) {
    case 'kv.set':
      return replace(command.value, command.ttlMs)
    case 'kv.setnx':
      if (record !== undefined) return rejection('KEY_EXISTS')
      return put(textOf(command.value), expiryOf(step, command.ttlMs), evictable)
    case 'kv.cas':
      if (record === undefined) return rejection('CAS_KEY_MISSING')
      if (record.value !== textOf(command.oldValue)) return rejection('CAS_MISMATCH')
      return replace(command.newValue, command.ttlMs)
    case 'kv.cas-revision': {
      const current = record?.revision ?? 0
      if (current !== command.revision) return rejection('REVISION_MISMATCH', { current })
      return replace(command.newValue, command.ttlMs)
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
      return update(tenant, step, command, record, put)
    case 'kv.copy':
      return copy(tenant, step, command, record)
    case 'kv.put':
      return putRecord(tenant, step, command)
    case 'kv.patch': {
      if (record === undefined) return rejection('KEY_NOT_FOUND')
      let value = record.value.padEnd(command.sizeBytes, '\0')
      for (const { offset, value: part } of command.ranges)
        value = value.slice(0, offset) + textOf(part) + value.slice(offset + part.length)
      const full = command.isFree ? null : overQuota(tenant, space, key, value)
      if (full !== null) return full
      tenant.put(step, space, key, { value, revision: step.index, expiresAtMs: command.expiresAtMs, evictable })
      return { ok: true, revision: step.index }
    }
    case 'kv.get':
      return { ok: true, revision: step.index, ...(record === undefined ? {} : { value: bytesOf(record.value) }) }
    case 'kv.delete':
      if (tenant.records[space].has(key)) tenant.remove(step, space, key)
      return { ok: true, revision: step.index }
    default:
      throw new Error('there is no other operation on a key')
  }
}

/** Other commands only replace or delete collections in a simulation. */
function putRecord(tenant: ModelTenant, step: ModelStep, command: PutCommand): CommandResult {
  const { evict = false, expiresAtMs, isCollection, isFree, keepsPages, space, value } = command
  const key = textOf(command.key)
  const before = tenant.records[space].get(key)
  if (value !== null) {
    const full = isFree ? null : overQuota(tenant, space, key, textOf(value))
    if (full !== null) return full
    const { fieldTimes = null, id = null } = isCollection ? decodeHead(Buffer.from(value)) : {}
    const stored = Buffer.from(value)
    if (fieldTimes !== null) stored.writeUIntBE(expiresAtMs, stored.length - FIELD_TIMES_BYTES, 6)
    const [endMs = 0] = [expiresAtMs, fieldTimes?.lastMs ?? 0].filter((ms) => ms !== 0).toSorted((a, b) => a - b)
    const pages = id === null ? {} : { pagesKey: PAGE_MARK + textOf(id) }
    const evictable = evict && !key.startsWith(PAGE_MARK)
    tenant.put(step, space, key, {
      value: textOf(stored),
      revision: step.index,
      expiresAtMs: endMs,
      evictable,
      isCollection,
      firstFieldMs: fieldTimes?.firstMs,
      ...pages,
    })
  } else if (before !== undefined) tenant.remove(step, space, key)
  if (before?.pagesKey !== undefined && !keepsPages)
    tenant.put(step, space, before.pagesKey, {
      value: '',
      revision: step.index,
      expiresAtMs: step.timeMs,
      evictable: false,
    })
  return { ok: true, revision: step.index }
}

/** Moves the record by copying it first, and compares only the final usage with the quota. */
function copy(
  tenant: ModelTenant,
  step: ModelStep,
  { isMove, isNew, key, space, target }: CopyCommand,
  record: ModelRecord | undefined,
): CommandResult {
  const [from, to] = [textOf(key), textOf(target)]
  const isRefused = record === undefined || (isNew && live(tenant, step, space, to) !== undefined)
  const answer = { ok: true, revision: step.index, succeeded: !isRefused } as const
  if (isRefused || from === to) return answer
  const undo = tenant.savepoint(step)
  const current = tenant.usedBytes(space)
  tenant.put(step, space, to, { ...record, revision: step.index })
  if (isMove) tenant.remove(step, space, from)
  const full = overLimit(tenant, space, current, tenant.usedBytes(space) - current)
  if (full !== null) undo()
  else step.situations.push(isMove ? 'record moved' : 'record copied')
  return full ?? answer
}

function sumOf(
  record: ModelRecord | undefined,
  { delta, isStrict, min }: Pick<BumpCommand, 'delta' | 'isStrict' | 'min'>,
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
function overQuota(tenant: ModelTenant, space: Space, key: string, value: string): CommandResult | null {
  const stored = tenant.records[space].get(key)
  const more = stored === undefined ? key.length + value.length : value.length - stored.value.length
  return overLimit(tenant, space, tenant.usedBytes(space), more)
}

function overLimit(tenant: ModelTenant, space: Space, current: number, more: number): CommandResult | null {
  const limit = space === 'value' ? tenant.profile.limits.diskBytes : tenant.profile.limits.memoryBytes
  if (limit === null || more <= 0 || current + more <= limit) return null
  return rejection(space === 'value' ? 'DISK_LIMIT_EXCEEDED' : 'MEMORY_LIMIT_EXCEEDED', { current, limit })
}

/** Returns how many events count towards the quota at a given time. */
export function quotaCount({ window }: ModelTenant, timeMs: number): number {
  return timeMs >= window.quotaStartMs + DAY_MS ? 0 : window.quotaCount
}

function publish(tenant: ModelTenant, step: ModelStep, command: EventPublishCommand): CommandResult {
  const limit = tenant.profile.limits.eventsPerDay
  const current = quotaCount(tenant, step.timeMs)
  if (limit !== null && current >= limit) return rejection('EVENTS_LIMIT_EXCEEDED', { current, limit })
  const eventId = step.nextEventId + step.events.length
  const { topic } = command
  const event = { tenantId: tenant.tenantId, eventId, timeMs: step.timeMs, topic, data: textOf(command.data) }
  step.events.push(event)
  tenant.events.push(event)
  const quotaStartMs = current === 0 ? step.timeMs : tenant.window.quotaStartMs
  tenant.window = { ...tenant.window, quotaStartMs, quotaCount: current + 1, lastEventId: eventId }
  trim(tenant, step, command)
  return { ok: true, revision: step.index, eventId }
}

function trim(
  tenant: ModelTenant,
  step: ModelStep,
  { topic, data, retainMs, retainSizeBytes }: EventPublishCommand,
): void {
  const countMax = TRIM_COUNT + Math.ceil((topic.length * 3 + data.length) / EVENT_BYTES)
  for (let count = 0; count < countMax; count++) {
    const [oldest] = tenant.events
    if (oldest === undefined) return
    const sizeBytes = tenant.events.reduce((sum, event) => sum + sizeOf(event), 0)
    if (sizeBytes <= retainSizeBytes && oldest.timeMs + retainMs > step.timeMs) return
    tenant.events.shift()
    tenant.window = { ...tenant.window, trimmedThrough: oldest.eventId }
  }
}

export function sweepEvents(tenant: ModelTenant, step: ModelStep, command: CommandOf<'event.sweep'>): CommandResult {
  const expired = tenant.events.filter(({ timeMs }) => timeMs + command.retainMs <= step.timeMs)
  const removed = tenant.events.splice(0, Math.min(expired.length, command.countMax))
  tenant.window = { ...tenant.window, trimmedThrough: removed.at(-1)?.eventId ?? tenant.window.trimmedThrough }
  return { ok: true, revision: step.index, removedCount: removed.length }
}

function sizeOf({ topic, data }: ModelEvent): number {
  return EVENT_BYTES + EVENT_HEAD_BYTES + Buffer.byteLength(topic) + data.length
}
