// Implements kv.update for the model of a sequential store.
import { foundHead, summaryOf } from '../../../src/state/collection-records.ts'
import type { CommandResult, UpdateCommand } from '../../../src/state/commands/commands.ts'
import { isOver } from './model-tenant.ts'
import type { ModelRecord, ModelStep, ModelTenant } from './model-tenant.ts'

/** Enough for the numbers in tests. */
const DECIMALS = 6

type More = Omit<Extract<CommandResult, { ok: true }>, 'ok' | 'revision'>
type Put = (value: string, expiresAtMs: number, evictable: boolean, more: More) => CommandResult

/** `put` replaces the record, or returns why it cannot. */
export function update(
  tenant: ModelTenant,
  step: ModelStep,
  command: UpdateCommand,
  record: ModelRecord | undefined,
  put: Put,
): CommandResult {
  const { change, expiry, space } = command
  const key = textOf(command.key)
  const expiresAtMs = newExpiry(command, step, record)
  const succeeded = command.conditions.every((condition) => holds(condition, record, expiresAtMs))
  const found =
    record === undefined
      ? {}
      : {
          record:
            record.isCollection === true
              ? foundHead(summaryOf(Buffer.from(record.value, 'latin1')), record.expiresAtMs)
              : {
                  sizeBytes: record.value.length,
                  expiresAtMs: record.expiresAtMs,
                  ...(command.withValue ? { value: Buffer.from(record.value, 'latin1') } : {}),
                },
        }
  const answer: CommandResult = { ok: true, revision: step.index, succeeded, ...found }
  if (!succeeded) {
    step.situations.push('update refused by a condition')
    return answer
  }
  const evictable = space === 'cache' && command.evict === true
  if (change.type === 'none') {
    if (record === undefined || expiry.type === 'keep') return answer
    if (!isOver(expiresAtMs, step.timeMs)) {
      return put(record.value, expiresAtMs, record.evictable, { succeeded, ...found })
    }
  }
  if (change.type === 'delete' || isOver(expiresAtMs, step.timeMs)) {
    if (tenant.records[space].has(key)) tenant.remove(step, space, key)
    if (change.type !== 'delete') step.situations.push('update expired at once')
    return answer
  }
  const value = newValue(command, record?.value ?? (change.type === 'add' ? '0' : ''))
  if (value === null) return { ok: false, code: 'NOT_AN_INTEGER' }
  if (value.length > command.valueBytesMax && (change.type === 'append' || change.type === 'splice')) {
    return { ok: false, code: 'VALUE_TOO_LARGE' }
  }
  return put(value, expiresAtMs, evictable, { succeeded, ...found })
}

function newExpiry({ expiry }: UpdateCommand, { timeMs }: ModelStep, record: ModelRecord | undefined): number {
  if (expiry.type === 'keep') return record?.expiresAtMs ?? 0
  return expiry.type === 'after' && expiry.ms > 0 ? timeMs + expiry.ms : expiry.ms
}

function holds(
  condition: UpdateCommand['conditions'][number],
  record: ModelRecord | undefined,
  expiresAtMs: number,
): boolean {
  const [before, after] = [record?.expiresAtMs ?? 0, expiresAtMs].map((atMs) => (atMs === 0 ? Infinity : atMs)) as [
    number,
    number,
  ]
  const answers = {
    exists: true,
    missing: false,
    permanent: before === Infinity,
    temporary: before !== Infinity,
    later: after > before,
    earlier: after < before,
    equal: condition.type === 'equal' && record?.value === textOf(condition.value),
  }
  return record === undefined ? condition.type === 'missing' : answers[condition.type]
}

/** Null if a number is added to something else. */
function newValue({ change }: UpdateCommand, value: string): string | null {
  if (!('value' in change)) return value
  const text = textOf(change.value)
  if (change.type === 'set') return text
  if (change.type === 'append') return value + text
  if (change.type === 'splice') {
    const start = value.slice(0, change.offset).padEnd(change.offset, '\0')
    return start + text + value.slice(change.offset + text.length)
  }
  if (!/^[+-]?\d+(\.\d+)?$/.test(value)) return null
  return String(Number((Number(value) + Number(text)).toFixed(DECIMALS)))
}

/** Length of the value after an update. That of a sum counts as the length of the number that is added. */
export function updatedLength(command: UpdateCommand, currentLength: number): number {
  const { change } = command
  if (change.type === 'add') return change.value.length
  if (change.type === 'append' || change.type === 'splice') return newValue(command, '.'.repeat(currentLength))!.length
  return 'value' in change ? change.value.length : 0
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1')
}
