// Reads the arguments of commands: keys, numbers, times and options.
import { must } from '../../base/assert.ts'
import { EXPIRES_AT_MS_MAX } from '../../base/expiry.ts'
import { isInt64, parseInt64 } from '../../base/int64.ts'
import { KEY_BYTES_MAX } from '../../contract/limits.ts'
import { checkedKeySize } from '../../services/values/names.ts'
import { STRICT_INTEGER_TEXT } from '../../state/apply/updated.ts'
import type { Update } from '../../state/commands/update-codec.ts'
import { DATABASE_COUNT, storedKeyOf } from '../../state/database-keys.ts'
import type { Database } from '../../state/database-keys.ts'
import { NOT_AN_INTEGER, RedisError, SYNTAX_ERROR } from './errors.ts'

const MS_PER_SECOND = 1_000
const WORD_BYTES_MAX = 64

export type Expiry = Update['expiry']

/** Recent words as they were sent and in upper case, by a hash. A string that is used again is much faster to look up. */
const recentWords = Array.from({ length: 256 }, () => ({ sent: '', upper: '' }))

/** The name of a command or an option, in upper case. */
export function word(bytes: Buffer | undefined): string {
  if (bytes === undefined) return ''
  const length = Math.min(bytes.length, WORD_BYTES_MAX)
  let hash = 0
  for (let at = 0; at < length; at += 1) hash = (31 * hash + (bytes[at] ?? 0)) % recentWords.length
  const recent = must(recentWords[hash], 'the hash is in range')
  let isSame = recent.sent.length === length
  for (let at = 0; isSame && at < length; at += 1) isSame = recent.sent.charCodeAt(at) === bytes[at]
  if (!isSame) {
    recent.sent = bytes.toString('latin1', 0, length)
    recent.upper = recent.sent.toUpperCase()
  }
  return recent.upper
}

/** The stored key for a name, which can be any bytes. */
export function keyOf(name: Buffer | undefined, database: Database): Buffer {
  if (name === undefined) throw new RedisError(SYNTAX_ERROR)
  return storedKeyOf(database, checkedKeySize(name))
}

/** Leaves out the names that are too long. */
export const placesOf = (names: readonly Buffer[], database: Database): { space: Database['space']; key: Buffer }[] =>
  names
    .filter(({ length }) => length <= KEY_BYTES_MAX)
    .map((one) => ({ space: database.space, key: keyOf(one, database) }))

/** The arguments after the command's name, with one character for each byte. */
export const textsOf = (args: readonly Buffer[]): string[] => args.slice(1).map((one) => one.toString('latin1'))

/** `arity` includes the command's name. If it is negative, there can be more arguments. */
export const isArityMet = (arity: number, args: readonly unknown[]): boolean =>
  arity < 0 ? args.length >= -arity : args.length === arity

export function int64Of(bytes: Buffer | undefined, message = NOT_AN_INTEGER): bigint {
  if (bytes === undefined) throw new RedisError(SYNTAX_ERROR)
  const value = parseInt64(bytes.toString('latin1', 0, 32), STRICT_INTEGER_TEXT)
  if (value === undefined) throw new RedisError(message)
  return value
}

/** Numbers too large to be exact are only compared with limits. */
export const integerOf = (bytes: Buffer | undefined, message?: string): number => Number(int64Of(bytes, message))

export function databaseNumberOf(text: Buffer | undefined): number {
  const number = integerOf(text)
  if (number < 0 || number >= DATABASE_COUNT) throw new RedisError('ERR DB index is out of range')
  return number
}

/** Options that name a time, as SET and GETEX have them. */
const TIME_OPTIONS = {
  EX: { type: 'after', unitMs: MS_PER_SECOND },
  PX: { type: 'after', unitMs: 1 },
  EXAT: { type: 'at', unitMs: MS_PER_SECOND },
  PXAT: { type: 'at', unitMs: 1 },
} as const
export type TimeOption = keyof typeof TIME_OPTIONS

export const isTimeOption = (name: string): name is TimeOption => Object.hasOwn(TIME_OPTIONS, name)

/** When a key expires. Only EXPIRE accepts times that are over, which deletes the key. Times that mean "forever" are shortened. */
export function requestedExpiry(
  option: TimeOption,
  text: Buffer | undefined,
  {
    command,
    clockAheadMs,
    mayBeOver = false,
    nowMs,
  }: { readonly command: string; readonly clockAheadMs: number; readonly mayBeOver?: boolean; readonly nowMs: number },
): Expiry {
  const { type, unitMs } = TIME_OPTIONS[option]
  const exactMs = int64Of(text) * BigInt(unitMs)
  const atMs = type === 'at' ? exactMs : exactMs + BigInt(Math.floor(nowMs))
  const ms = Number(exactMs)
  if (!isInt64(exactMs) || !isInt64(atMs) || (ms <= 0 && !mayBeOver)) {
    throw new RedisError(`ERR invalid expire time in '${command.toLowerCase()}' command`)
  }
  if (atMs > EXPIRES_AT_MS_MAX) return { type: 'at', ms: EXPIRES_AT_MS_MAX }
  // Any time that is over will do.
  if (ms <= 0) return { type: 'at', ms: 1 }
  return { type, ms: type === 'at' ? Math.min(ms + clockAheadMs, EXPIRES_AT_MS_MAX) : ms }
}
