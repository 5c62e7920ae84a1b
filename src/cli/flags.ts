// Parses flags like Go's flag package: `-name value`, `--name value` or `-name=value`. Boolean values need a `=`. Parsing stops at
// the first word that is not a flag.
import { parseSizeBytes } from '../base/amounts.ts'

export interface FlagSpec {
  readonly name: string
  /** The name that it had before, which still works. */
  readonly formerName?: string
  readonly type: 'text' | 'boolean' | 'integer'
  /** The default value. It also appears in the list of flags. */
  readonly defaultText?: string
  /** The name of the value in the list of flags. Undefined for booleans. */
  readonly placeholder: string | undefined
  readonly meaning: string
  /** The valid values. Any value if absent. */
  readonly choices?: readonly string[]
  /** Whether an integer must not be negative. */
  readonly isCount?: boolean
  /** Whether an integer is a number of bytes, which can have a unit. */
  readonly isSize?: boolean
  /** Whether the flag can be repeated. Its values are then joined with REPEAT_SEPARATOR. */
  readonly isList?: boolean
}

/** No argument of a program can contain it. */
export const REPEAT_SEPARATOR = '\0'

/** Declares a flag with its usage, such as `--yes` or `--ttl <duration>`. Its value is text unless `details` says otherwise. */
export function flag(usage: string, meaning: string, details: Partial<FlagSpec> = {}): FlagSpec {
  const [, name = '', placeholder] = /^--?([^ ]+)(?: <(.+)>)?$/.exec(usage) ?? []
  return { name, type: placeholder === undefined ? 'boolean' : 'text', placeholder, meaning, ...details }
}

/** The values of the flags that were set or have a default. */
export type FlagValues = Readonly<Record<string, string | boolean | number>>

export interface ParsedFlags {
  readonly values: FlagValues
  /** The words after the flags. */
  readonly rest: readonly string[]
  /** Whether `-h`, `-help` or `--help` is set. */
  readonly isHelp: boolean
}

/** An unknown flag, or an invalid value. */
export class FlagFailure extends Error {
  readonly code = 'INVALID_ARGUMENT'
}

/** The words that Go accepts as booleans. */
export const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ...['1', 't', 'T', 'true', 'TRUE', 'True'].map((text) => [text, true] as const),
  ...['0', 'f', 'F', 'false', 'FALSE', 'False'].map((text) => [text, false] as const),
])

/** Parses the flags at the start of `words`. Throws FlagFailure. */
export function parseFlags(specs: readonly FlagSpec[], words: readonly string[]): ParsedFlags {
  let values: FlagValues = {}
  const add = (name: string, value: string | boolean | number): void => {
    values = combined(specs, values, { [name]: value })
  }
  let at = 0
  for (;;) {
    const word = words[at]
    if (word === undefined || !word.startsWith('-') || word === '-') break
    at++
    if (word === '--') break
    const { name, inlineText } = splitFlag(word)
    const spec = specs.find((candidate) => candidate.name === name || candidate.formerName === name)
    if (spec === undefined) {
      if (name === 'h' || name === 'help') return { values, rest: [], isHelp: true }
      throw new FlagFailure(`flag provided but not defined: -${name}`)
    }
    if (spec.type === 'boolean') {
      add(spec.name, parseBoolean(spec, inlineText ?? 'true'))
      continue
    }
    const text = inlineText ?? words[at++]
    if (text === undefined) throw new FlagFailure(`flag needs an argument: -${name}`)
    add(spec.name, spec.type === 'integer' ? parseInteger(spec, text) : parseText(spec, text))
  }
  return { values, rest: words.slice(at), isHelp: false }
}

/** If a flag is repeated, the last one counts, as in Go. But lists add up. */
export function combined(specs: readonly FlagSpec[], earlier: FlagValues, later: FlagValues): FlagValues {
  const lists = specs.filter(({ isList, name }) => isList === true && name in earlier && name in later)
  const sums = lists.map(({ name }) => [name, `${earlier[name]}${REPEAT_SEPARATOR}${later[name]}`] as const)
  return { ...earlier, ...later, ...Object.fromEntries(sums) }
}

/** Parses flags anywhere among other words, and returns the other words in order. Throws FlagFailure. */
export function parseInterleaved(specs: readonly FlagSpec[], words: readonly string[]): ParsedFlags {
  let values: FlagValues = {}
  const rest: string[] = []
  let remaining = words
  for (;;) {
    const parsed = parseFlags(specs, remaining)
    values = combined(specs, values, parsed.values)
    if (parsed.rest.length === 0) return { values, rest, isHelp: parsed.isHelp }
    // The first word is not a flag, even if it looks like one. Shells can add thousands of words.
    const nextFlag = parsed.rest.findIndex((word, at) => at > 0 && word.startsWith('-') && word !== '-')
    const end = nextFlag === -1 ? parsed.rest.length : nextFlag
    for (const word of parsed.rest.slice(0, end)) rest.push(word)
    remaining = parsed.rest.slice(end)
  }
}

/** The values of flags that are not set. */
export function defaultsOf(specs: readonly FlagSpec[]): FlagValues {
  const withDefault = specs.flatMap(({ defaultText, name, type }) =>
    defaultText === undefined ? [] : [[name, type === 'integer' ? Number(defaultText) : defaultText] as const],
  )
  return Object.fromEntries(withDefault)
}

/** A flag as users type it. */
export const flagWord = ({ name }: FlagSpec): string => (name.length === 1 ? `-${name}` : `--${name}`)

/** A flag with the name of its value, such as `--ttl duration`. */
export function flagUsage(spec: FlagSpec): string {
  return spec.placeholder === undefined ? flagWord(spec) : `${flagWord(spec)} ${spec.placeholder}`
}

/** The lines of the list of flags, for help and error messages. */
export function describeFlags(specs: readonly FlagSpec[], indent = '  '): string[] {
  return specs.flatMap((spec) => {
    const byDefault = spec.defaultText === undefined ? '' : ` (default ${spec.defaultText})`
    return [indent + flagUsage(spec), `${indent}      ${spec.meaning}${byDefault}`]
  })
}

function splitFlag(word: string): { name: string; inlineText: string | undefined } {
  const body = word.startsWith('--') ? word.slice(2) : word.slice(1)
  if (body === '' || body.startsWith('-') || body.startsWith('=')) throw new FlagFailure(`bad flag syntax: ${word}`)
  const equals = body.indexOf('=')
  return equals === -1
    ? { name: body, inlineText: undefined }
    : { name: body.slice(0, equals), inlineText: body.slice(equals + 1) }
}

function parseBoolean(spec: FlagSpec, text: string): boolean {
  const value = BOOLEANS.get(text)
  if (value === undefined) {
    throw new FlagFailure(`invalid boolean value ${JSON.stringify(text)} for -${spec.name}: parse error`)
  }
  return value
}

function parseInteger(spec: FlagSpec, text: string): number {
  const value = /^[+-]?\d+$/.test(text)
    ? Number(text)
    : ((spec.isSize ? parseSizeBytes(text) : undefined) ?? Number.NaN)
  const isNegative = spec.isCount === true && value < 0
  if (Number.isSafeInteger(value) && !isNegative) return value
  const reason = Number.isNaN(value)
    ? `parse error${spec.isSize && /^[\d.]/.test(text) ? '. Write a size such as 500MB or 2GiB' : ''}`
    : isNegative
      ? 'must not be negative'
      : 'value out of range'
  throw new FlagFailure(`invalid value ${JSON.stringify(text)} for flag -${spec.name}: ${reason}`)
}

function parseText(spec: FlagSpec, text: string): string {
  if (spec.choices === undefined || spec.choices.includes(text)) return text
  const message = `invalid value ${JSON.stringify(text)} for flag -${spec.name}: must be ${spec.choices.join(' or ')}`
  throw new FlagFailure(message)
}
