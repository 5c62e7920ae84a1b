// What updates make of a record. The state machine stores the result, and scripts see it before it is stored.
import { addDecimals } from '../../base/decimals.ts'
import { expiryOf, isExpired } from '../../base/expiry.ts'
import { isInt64, parseInt64 } from '../../base/int64.ts'
import type { BumpCommand } from '../commands/commands.ts'
import type { Update, UpdateChange, UpdateCondition } from '../commands/update-codec.ts'

/** Matches all 64-bit integers, but no text long enough to make the conversion slow. */
const INTEGER_TEXT = /^[+-]?\d{1,19}$/

/** Integers as Redis writes them. */
export const STRICT_INTEGER_TEXT = /^(0|-?[1-9]\d{0,18})$/

const NO_BYTES = Buffer.alloc(0)

interface CurrentRecord {
  readonly payload: Buffer
  readonly expiresAtMs: number
}

interface NextRecord {
  readonly value: Uint8Array
  readonly expiresAtMs: number
}

interface Updated {
  /** Whether all conditions were true. */
  readonly succeeded: boolean
  /** Undefined if the record stays as it is, null if it is removed, and a code if the update is rejected. */
  readonly next?: NextRecord | null | 'NOT_AN_INTEGER' | 'VALUE_TOO_LARGE'
}

export function updated(
  current: CurrentRecord | undefined,
  { change, conditions, expiry, valueBytesMax }: Omit<Update, 'withValue'>,
  timeMs: number,
): Updated {
  const expiresAtMs = expiry.type === 'keep' ? (current?.expiresAtMs ?? 0) : expiresAt(expiry, timeMs)
  const succeeded = conditions.every((one) => holds(one, current, expiresAtMs))
  if (!succeeded || (change.type === 'none' && (current === undefined || expiry.type === 'keep'))) return { succeeded }
  if (change.type === 'delete' || isExpired(expiresAtMs, timeMs)) return { succeeded, next: null }
  const value =
    change.type === 'add'
      ? sumOf(current?.payload, change.value)
      : changedValue(change, current?.payload ?? NO_BYTES, valueBytesMax)
  return { succeeded, next: typeof value === 'string' ? value : { value, expiresAtMs } }
}

/** Whether an update reads or changes the bytes of a string. */
export function needsString({ change, conditions, withValue }: Update): boolean {
  if (withValue || conditions.some(({ type }) => type === 'equal')) return true
  return change.type !== 'none' && change.type !== 'set' && change.type !== 'delete'
}

/** The number in a counter. A missing one counts as 0. Undefined if the value is not a 64-bit integer. */
export function counterIn(current: Buffer | undefined, format = INTEGER_TEXT): bigint | undefined {
  return current === undefined ? 0n : parseInt64(current.toString('latin1', 0, 32), format)
}

/** The text of the sum, or why there is none. */
export function bumped(
  current: Buffer | undefined,
  { delta, isStrict, min }: Pick<BumpCommand, 'delta' | 'isStrict' | 'min'>,
): Buffer | 'NOT_AN_INTEGER' | 'INTEGER_OVERFLOW' {
  const number = counterIn(current, isStrict === true ? STRICT_INTEGER_TEXT : INTEGER_TEXT)
  if (number === undefined) return 'NOT_AN_INTEGER'
  const sum = number + delta
  const result = min !== null && sum < min ? min : sum
  if (!isInt64(result)) return 'INTEGER_OVERFLOW'
  return Buffer.from(result.toString(), 'latin1')
}

export function isNegative(current: Buffer | undefined): boolean {
  return current !== undefined && /^-0*[1-9]/.test(current.toString('latin1', 0, 32))
}

function expiresAt({ ms, type }: Update['expiry'], timeMs: number): number {
  return type === 'at' ? ms : expiryOf(ms, timeMs)
}

function holds(condition: UpdateCondition, current: CurrentRecord | undefined, expiresAtMs: number): boolean {
  if (condition.type === 'missing') return current === undefined
  if (current === undefined) return false
  switch (condition.type) {
    case 'exists':
      return true
    case 'permanent':
      return current.expiresAtMs === 0
    case 'temporary':
      return current.expiresAtMs !== 0
    case 'later':
      return endOf(expiresAtMs) > endOf(current.expiresAtMs)
    case 'earlier':
      return endOf(expiresAtMs) < endOf(current.expiresAtMs)
    case 'equal':
      return current.payload.equals(condition.value)
  }
}

const endOf = (expiresAtMs: number): number => (expiresAtMs === 0 ? Number.POSITIVE_INFINITY : expiresAtMs)

/** A missing number counts as 0. */
function sumOf(current: Buffer | undefined, added: Uint8Array): Uint8Array | 'NOT_AN_INTEGER' {
  const sum = addDecimals(current?.toString('latin1') ?? '0', Buffer.from(added).toString('latin1'))
  return sum === undefined ? 'NOT_AN_INTEGER' : Buffer.from(sum, 'latin1')
}

function changedValue(
  change: Exclude<UpdateChange, { type: 'delete' | 'add' }>,
  current: Buffer,
  bytesMax: number,
): Uint8Array | 'VALUE_TOO_LARGE' {
  switch (change.type) {
    case 'none':
      return current
    case 'set':
      return change.value
    case 'append':
    case 'splice': {
      const sizeBytes = changedSizeBytes(change, current.length)
      if (sizeBytes > bytesMax) return 'VALUE_TOO_LARGE'
      const value = Buffer.alloc(sizeBytes)
      value.set(current)
      value.set(change.value, change.type === 'append' ? current.length : change.offset)
      return value
    }
  }
}

/** Size of the value after a change. A sum is hardly longer than the number that is added. */
export function changedSizeBytes(change: UpdateChange, currentBytes: number): number {
  if (change.type === 'append') return currentBytes + change.value.length
  if (change.type === 'splice') return Math.max(currentBytes, change.offset + change.value.length)
  return 'value' in change ? change.value.length : 0
}
