// Converts between JSON and values without changing any. JSON.parse rounds long numbers, and JSON.stringify writes something else in place
// of what it cannot represent. Ordinary data is only checked, because a reviver or a replacer makes both several times slower.
import { messageOf } from '../base/errors.ts'
import { ClientError, requireFinite } from './errors.ts'

/** A number that JSON.stringify writes as this text. Calculating with it throws a TypeError. */
interface RawNumber {
  readonly rawJSON: string
}

/** ECMAScript 2026. Some browsers from before April 2025 lack these, and the `source` of a reviver. */
const RUNTIME = JSON as { rawJSON?(text: string): RawNumber; isRawJSON?(value: unknown): boolean }

/** Both also match within strings, which only costs time. */
const NUMBERS = /(?:^|[\s:,[])(-?\d[\d.eE+-]*)/g
/** A JavaScript number keeps 15 digits, unless it is extremely large or small. */
const LONG_NUMBERS = /(?:^|[\s:,[])(-?\d(?:[\d.]{15}|[\d.]*[eE][+-]?\d{3})[\d.eE+-]*)/g
/** From here on, JavaScript writes numbers with an exponent. */
const EXPONENT_FROM = 1e21
/** Deeper data may contain itself, which JSON.stringify reports. */
const CHECKED_LEVELS_MAX = 64

type Holder = Readonly<Record<string, unknown>>

/**
 * Parses JSON. Integers beyond 2^53 are bigints. Throws INEXACT_NUMBER for any other number that JavaScript would round, and SyntaxError.
 * `rounded` is the result of JSON.parse, if you already have it.
 */
export function parseJson(text: string, rounded: unknown = JSON.parse(text)): unknown {
  return revived(text, rounded, LONG_NUMBERS, (source) => numberOf(source) ?? refuseNumber('JavaScript'))
}

/** Parses JSON in order to write it again, with all numbers spelled as they were. Throws SyntaxError. */
export function parseVerbatim(text: string): unknown {
  return revived(text, JSON.parse(text), NUMBERS, rawNumber)
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

/** The JSON for a value. As usual, it calls `toJSON`, and leaves out undefined properties. Throws INVALID_ARGUMENT if data would be lost. */
export function jsonOf(value: unknown): string {
  return isPlain(value, CHECKED_LEVELS_MAX) ? JSON.stringify(value) : stringified(value, exactValue)
}

/**
 * Parses JSON in order to change it. `write` keeps the spelling of the numbers that are still in their place, such as `1.0`, which other
 * languages tell from `1`. Numbers that JavaScript would round are raw, so they can only be kept or replaced. Throws SyntaxError.
 */
export function editJson(text: string): { readonly value: unknown; readonly write: (changed: unknown) => string } {
  const spellings = new Map<unknown, Map<string, string>>()
  const inexact = new Set<unknown>()
  let root: Holder | undefined
  const value = revived(text, JSON.parse(text), NUMBERS, (source, holder, name) => {
    spellings.set(holder, (spellings.get(holder) ?? new Map<string, string>()).set(name, source))
    root = holder
    const number = numberOf(source)
    if (number === undefined) inexact.add(source)
    return number ?? rawNumber(source)
  })
  if (spellings.size === 0) return { value, write: jsonOf }
  // A copy, such as `{ ...order }`, is treated like the object that it replaces.
  const originals = new Map<unknown, unknown>()
  function respelled(this: Holder, name: string, one: unknown): unknown {
    if (originals.size === 0) originals.set(this, typeof value === 'object' ? { '': value } : root)
    // A deep copy turns a raw number into an ordinary object.
    const copied = (one as RawNumber | null | undefined)?.rawJSON
    if (copied !== undefined && inexact.has(copied)) return rawNumber(copied)
    const original = originals.get(this) as Holder | undefined
    if (typeof one === 'object') originals.set(one, spellings.has(one) ? one : original?.[name])
    const source = spellings.get(original)?.get(name)
    const isKept = source !== undefined && one !== undefined && Object.is(numberOf(source), one)
    return isKept ? rawNumber(source) : exactValue.call(this, name, one)
  }
  return { value, write: (changed) => stringified(changed, respelled) }
}

/** The text of a number that `parseVerbatim` has kept. Undefined for all other values. */
export const rawTextOf = (value: unknown): string | undefined =>
  RUNTIME.isRawJSON?.(value) === true ? (value as RawNumber).rawJSON : undefined

/** The value of a number in JSON. Undefined if JavaScript would round it. */
export function numberOf(source: string): bigint | number | undefined {
  const value = Number(source)
  if (/^-?\d+$/.test(source)) return Number.isSafeInteger(value) ? value : BigInt(source)
  return significantDigits(source) === significantDigits(String(value)) ? value : undefined
}

/** Whether JavaScript writes a number as an integer whose last digits may be made up. */
export const isUnsafeInteger = (value: number): boolean =>
  Math.abs(value) > Number.MAX_SAFE_INTEGER && Math.abs(value) < EXPONENT_FROM

const significantDigits = (number: string): string | undefined =>
  /[1-9](?:\d*[1-9])?/.exec(number.replace(/[eE].*/, '').replace('.', ''))?.[0]

/** Whether the number comes back from the text that JSON.stringify writes. */
const isPlainNumber = (value: number): boolean =>
  Number.isFinite(value) && !isUnsafeInteger(value) && !Object.is(value, -0)

function isPlainSource(source: string): boolean {
  const value = Number(source)
  return isPlainNumber(value) && String(value) === source
}

/** Calls `convert` for the numbers among `candidates` that JavaScript would write in another way. */
function revived(
  text: string,
  rounded: unknown,
  candidates: RegExp,
  convert: (source: string, holder: Holder, name: string) => unknown,
): unknown {
  const suspects = new Set<unknown>()
  candidates.lastIndex = 0
  for (let found = candidates.exec(text); found !== null; found = candidates.exec(text))
    if (!isPlainSource(found[1] ?? '')) suspects.add(Number(found[1]))
  if (suspects.size === 0) return rounded
  return JSON.parse(text, function (this: Holder, name, value: unknown, context?: { readonly source?: string }) {
    if (!suspects.has(value)) return value
    const source = context?.source ?? refuseNumber('this browser')
    return isPlainSource(source) ? value : convert(source, this, name)
  })
}

const rawNumber = (source: string): RawNumber => RUNTIME.rawJSON?.(source) ?? refuseNumber('this browser')

function refuseNumber(runtime: string): never {
  throw new ClientError('INEXACT_NUMBER', `the JSON has a number that ${runtime} would round. Read it as text`)
}

/** Whether JSON.stringify is right without help. */
function isPlain(value: unknown, levels: number): boolean {
  if (typeof value === 'number') return isPlainNumber(value)
  if (typeof value !== 'object') return typeof value === 'string' || typeof value === 'boolean'
  if (value === null) return true
  if (levels === 0) return false
  if ('toJSON' in value) return value instanceof Date && !Number.isNaN(value.getTime())
  if (Array.isArray(value)) {
    for (const item of value) if (!isPlain(item, levels - 1)) return false
    return true
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false
  for (const name in value) {
    const member = (value as Holder)[name]
    if (member !== undefined && !isPlain(member, levels - 1)) return false
  }
  return true
}

function stringified(value: unknown, replacer: typeof exactValue): string {
  try {
    return JSON.stringify(value, replacer) ?? refuseValue('', 'undefined')
  } catch (error) {
    if (error instanceof ClientError) throw error
    const reason = error instanceof RangeError ? 'it is too large, or nested too deeply' : messageOf(error)
    throw new ClientError('INVALID_ARGUMENT', `the value cannot be written as JSON: ${reason}`, {}, error)
  }
}

/** A replacer for JSON.stringify, which has already called `toJSON`. */
function exactValue(this: Holder, name: string, value: unknown): unknown {
  switch (typeof value) {
    case 'number':
      requireFinite(name || 'the value', value)
      // With an exponent, it does not come back as a bigint.
      return isPlainNumber(value) ? value : rawNumber(value === 0 ? '-0' : value.toExponential())
    case 'bigint':
      return rawNumber(String(value))
    case 'undefined':
      return Array.isArray(this) ? refuseValue(name, 'undefined') : value
    case 'function':
    case 'symbol':
      return refuseValue(name, `a ${typeof value}`)
    case 'object': {
      const given = this[name]
      if (value === null) return kindOf(given) === 'Date' ? refuseValue(name, 'an invalid Date') : value
      // The bytes of Node.js have a `toJSON`.
      const kind = kindOf(ArrayBuffer.isView(given) ? given : value)
      return kind === 'Object' || kind === 'Array' ? value : refuseValue(name, `of the type ${kind}`)
    }
    default:
      return value
  }
}

/** Such as `Map`. It is `Object` for the classes of applications. */
const kindOf = (value: unknown): string => Object.prototype.toString.call(value).slice('[object '.length, -1)

function refuseValue(name: string, what: string): never {
  const place = /^\d+$/.test(name) ? `item ${name}` : name || 'the value'
  throw new ClientError('INVALID_ARGUMENT', `${place} is ${what}, which JSON cannot represent`)
}
