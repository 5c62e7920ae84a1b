// Reads the arguments that commands for several types share.
import { parseInt64 } from '../../base/int64.ts'
import { STRICT_INTEGER_TEXT } from '../../state/apply/updated.ts'
import { NOT_AN_INTEGER, NOT_A_FLOAT, RedisError, SYNTAX_ERROR, wrongCount } from '../protocol/errors.ts'

const OPTION_CHARS_MAX = 32
const SHOWN_BYTES_MAX = 200
const SHORT_INTEGER = /^(0|-?[1-9]\d{0,14})$/
const FLOAT = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i
const INFINITY = /^[+-]?inf(inity)?$/i
const MS_PER_SECOND = 1_000

export const NOT_POSITIVE = 'ERR value is out of range, must be positive'
export const NO_SUCH_KEY = 'ERR no such key'

export function fail(message = SYNTAX_ERROR): never {
  throw new RedisError(message)
}

/** The name of an option. */
export const upper = (text = ''): string => text.slice(0, OPTION_CHARS_MAX).toUpperCase()

export const lower = <Name extends string>(name: Name): Lowercase<Name> => name.toLowerCase() as Lowercase<Name>

export function oneOf<Name extends string>(text: string | undefined, ...names: readonly Name[]): Name {
  return names.find((name) => name === upper(text)) ?? fail()
}

export function bigIntegerOf(text: string | undefined, message = NOT_AN_INTEGER): bigint {
  return parseInt64((text ?? fail()).slice(0, OPTION_CHARS_MAX), STRICT_INTEGER_TEXT) ?? fail(message)
}

/** Numbers too large to be exact are only compared with counts. */
export const integerOf = (text: string | undefined, message?: string): number =>
  Number(SHORT_INTEGER.test(text ?? '') ? text : bigIntegerOf(text, message))

export function atLeast(min: number, text: string | undefined, message: string): number {
  const number = integerOf(text, message)
  return number < min ? fail(message) : number
}

export function floatOf(text: string | undefined, message = NOT_A_FLOAT): number {
  if (text === undefined) fail()
  if (INFINITY.test(text)) return text.startsWith('-') ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY
  return FLOAT.test(text) && Number.isFinite(Number(text)) ? Number(text) : fail(message)
}

export function timeoutMsOf(seconds: string | undefined): number {
  const ms = Math.ceil(floatOf(seconds, 'ERR timeout is not a float or out of range') * MS_PER_SECOND)
  if (ms >= 2 ** 63) fail('ERR timeout is out of range')
  return ms < 0 ? fail('ERR timeout is negative') : ms
}

/** Turns two positions, which count from the end if they are negative, into ranks. The second rank is not part of the range. */
export function ranksOf(first: number, last: number, count: number): [start: number, end: number] {
  const start = Math.min(count, first < 0 ? Math.max(0, count + first) : first)
  return [start, Math.max(start, Math.min(count, (last < 0 ? count + last : last) + 1))]
}

export function pairsOf<Text>(command: string, texts: readonly Text[]): [Text, Text][] {
  if (texts.length % 2 !== 0) fail(wrongCount(command))
  const pairs: [Text, Text][] = []
  for (let at = 0; at < texts.length; at += 2) pairs.push([texts[at] as Text, texts[at + 1] as Text])
  return pairs
}

/** The keys after their number, which is the first argument. */
export const countedKeys = ([count, ...others]: readonly string[]): string[] =>
  others.slice(0, Math.max(0, Number(count) || 0))

/** The key after the last STORE or STOREDIST, if there is one. */
export const storeTargetIn = (options: readonly string[]): string[] =>
  options.filter((_, at) => /^STORE(DIST)?$/.test(upper(options[at - 1]))).slice(-1)

/** The arguments of LMPOP and ZMPOP. */
export function popOptionsOf<End extends string>(args: readonly string[], ...ends: readonly End[]) {
  const keyCount = atLeast(1, args[0], 'ERR numkeys should be greater than 0')
  const [end, option, count, ...more] = args.slice(1 + keyCount)
  const options = { keys: countedKeys(args), end: oneOf(end, ...ends), count: 1 }
  if (option === undefined) return options
  if (upper(option) !== 'COUNT' || count === undefined) fail()
  options.count = atLeast(1, count, 'ERR count should be greater than 0')
  return more.length > 0 ? fail() : options
}

/** Counts for SINTERCARD and ZINTERCARD. `options` are the arguments after the keys. */
export function countUpToLimit(options: readonly string[], members: () => IteratorObject<unknown>): number {
  let limit = 0
  for (let at = 0; at < options.length; at += 2) {
    oneOf(options[at], 'LIMIT')
    limit = atLeast(0, options[at + 1], "ERR LIMIT can't be negative")
  }
  return members()
    .take(Math.min(limit || Number.POSITIVE_INFINITY, Number.MAX_SAFE_INTEGER))
    .reduce((count: number) => count + 1, 0)
}

export const firstOf = <Item>(items: IteratorObject<Item>, count: number): Item[] =>
  items.take(Math.min(count, Number.MAX_SAFE_INTEGER)).toArray()

/** A name in an error. */
export const shown = (name = ''): string => Buffer.from(name.slice(0, SHOWN_BYTES_MAX), 'latin1').toString()
