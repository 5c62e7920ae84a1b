// Reads the flags and arguments of a command as text, integers, durations and pages.
import { parseTypedDurationMs } from '../base/amounts.ts'
import type { KeyEncoding } from '../contract/encoded-key.ts'
import { invalidArgument } from './command.ts'
import type { CommandContext } from './command.ts'
import { REPEAT_SEPARATOR } from './flags.ts'

/** The value of a text flag, if it is set. */
export function textFlag({ flags }: CommandContext, name: string): string | undefined {
  const value = flags[name]
  return typeof value === 'string' ? value : undefined
}

/** The value of an integer flag, if it is set. */
export function integerFlag({ flags }: CommandContext, name: string): number | undefined {
  const value = flags[name]
  return typeof value === 'number' ? value : undefined
}

/** The value of a duration flag in milliseconds, if it is set. */
export function durationFlag(context: CommandContext, name: string): number | undefined {
  const text = textFlag(context, name)
  return text === undefined ? undefined : parseDuration(text)
}

/** The database and the encoding of keys. The server checks the number. */
export function scopeFlags(context: CommandContext): { db: number | undefined; keyEncoding: KeyEncoding | undefined } {
  const keyEncoding = textFlag(context, 'key-encoding')
  if (keyEncoding === undefined || keyEncoding === 'escaped' || keyEncoding === 'base64') {
    return { db: integerFlag(context, 'db'), keyEncoding }
  }
  throw invalidArgument('--key-encoding must be escaped or base64')
}

/** The values of a flag that can be repeated. */
export const repeatedFlag = (context: CommandContext, name: string): string[] | undefined =>
  textFlag(context, name)?.split(REPEAT_SEPARATOR)

/** The parts of a flag that can be repeated, or have several values separated by commas. */
export function listFlag(context: CommandContext, name: string): string[] | undefined {
  return repeatedFlag(context, name)?.flatMap((text) => text.split(',').map((part) => part.trim()))
}

/** Converts `30s` or `1h30m` to milliseconds. Rejects numbers without a unit, because they are ambiguous. */
export function parseDuration(text: string): number {
  const durationMs = parseTypedDurationMs(text)
  if (durationMs !== undefined) return durationMs
  throw invalidArgument(`'${text}' is not a duration. Examples: 500ms, 30s, 15m, 1h30m.`)
}

/** Parses the optional arguments `offset` and `limit`. */
export function pageOf([offset, limit]: readonly string[]): { offset: number | undefined; limit: number | undefined } {
  return { offset: parseInteger('offset', offset), limit: parseInteger('limit', limit) }
}

function parseInteger(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  const value = /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN
  if (Number.isSafeInteger(value)) return value
  const reason = Number.isNaN(value) ? 'not an integer' : 'value out of range'
  throw invalidArgument(`Invalid ${name} '${text}': ${reason}`)
}
