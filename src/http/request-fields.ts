// Reads the fields of a request from the query of a GET or from the JSON object in a body.
import { isUtf8 } from 'node:buffer'
import type { IncomingMessage } from 'node:http'
import { LimitError, messageOf } from '../base/errors.ts'
import type { InsiError, LimitName } from '../base/errors.ts'
import { hasMoreValues } from '../base/json-values.ts'
import { memberFinder } from '../base/member-finder.ts'
import { insiError } from '../contract/errors.ts'
import { JSON_VALUES_MAX, STREAM_FILTERS_MAX } from '../contract/limits.ts'
import type { RequestContext } from './context.ts'
import { queryNames, queryOf, queryValue, queryValues } from './query.ts'
import { rawMember } from './raw-member.ts'

/** Texts for a route's error messages about its fields. Fixed for compatibility, because clients search for them. */
export interface FieldWords {
  /** Start of the message about an invalid body: `<invalid>: <reason>`. */
  readonly invalid: string
  /** Message about a missing field. */
  missing(name: string): string
}

/** For writes: `Invalid JSON payload for set`, `Missing key in set request payload`. */
export function payloadWords(verb: string): FieldWords {
  return {
    invalid: `Invalid JSON payload for ${verb}`,
    missing: (name) => `Missing ${name} in ${verb} request payload`,
  }
}

/** For reads: `Missing key parameter`. */
export const PARAMETER_WORDS: FieldWords = {
  invalid: 'Invalid request body',
  missing: (name) => `Missing ${name} parameter`,
}

/** For routes about API keys, limits and the cluster. */
export const REQUEST_WORDS: FieldWords = {
  invalid: 'Invalid request body',
  missing: (name) => `${name} is missing from request`,
}

export interface Fields {
  /** In a query, all values are text, and an invalid value is an INVALID_PARAMETER error. */
  readonly source: 'query' | 'body'
  readonly words: FieldWords
  /** The field, or undefined if it is absent. For names in a body, see memberFinder(). */
  get(name: string): unknown
  /** The original JSON text of the field. Undefined if the field is absent or comes from a query. */
  raw(name: string): Buffer | undefined
  /** The names of all fields that were sent. */
  names(): readonly string[]
}

/** The fields of a write, from the JSON object in the body. Throws INVALID_JSON. */
export function bodyFields(
  { state: { body } }: { readonly state: { readonly body: Buffer } },
  words: FieldWords,
): Fields {
  return objectFields(parseObject(body, words), () => body, words)
}

/**
 * The fields of an object in an array of the body. `value` is the element at `location`, such as `then[2]`, and `raw` returns its original
 * JSON text.
 */
export function elementFields(
  value: unknown,
  raw: () => Buffer | undefined,
  { location, words }: { readonly location: string; readonly words: FieldWords },
): Fields {
  const invalid = `${words.invalid}: ${location}`
  if (!isObject(value)) throw insiError('INVALID_FIELD', `${invalid} must be an object`)
  return objectFields(value, raw, { invalid, missing: (name) => `${words.missing(name)}: ${location}` })
}

function objectFields(
  members: Readonly<Record<string, unknown>>,
  raw: () => Buffer | undefined,
  words: FieldWords,
): Fields {
  const rawOf = (name: string): Buffer | undefined => {
    const text = raw()
    return text === undefined ? undefined : rawMember(text, name)
  }
  return { source: 'body', words, get: memberFinder(members), raw: rawOf, names: () => Object.keys(members) }
}

/** The fields of a read, from the body if there is one, otherwise from the query. */
export function readFields(ctx: RequestContext, words = PARAMETER_WORDS): Fields {
  if (ctx.state.body.length > 0) return bodyFields(ctx, words)
  return queryFields(ctx.req, words)
}

export function queryFields({ url = '' }: IncomingMessage, words = PARAMETER_WORDS): Fields {
  const query = queryOf(url)
  return {
    source: 'query',
    words,
    get: (name) => decoded(queryValue, query, name),
    raw: () => undefined,
    names: () => queryNames(query),
  }
}

/** A query parameter of any request. Throws INVALID_PARAMETER if it is not encoded correctly. */
export function queryText({ url = '' }: IncomingMessage, name: string): string | undefined {
  return decoded(queryValue, queryOf(url), name)
}

/**
 * Parses each value of a query parameter that can be repeated, such as the topics of a stream. If there is none, still calls `parse` once,
 * because the parameter may be required. Throws INVALID_PARAMETER.
 */
export function eachValue<Value>({ req }: RequestContext, name: string, parse: (fields: Fields) => Value): Value[] {
  const fields = queryFields(req)
  const values = decoded(queryValues, queryOf(req.url ?? ''), name)
  if (values.length === 0) return [parse(fields)]
  const countMax = STREAM_FILTERS_MAX[name === 'topic' || name === 'command' ? name : 'prefix']
  if (values.length > countMax) {
    const limit = name === 'command' ? 'liveCommands' : undefined
    throw invalidField(fields, name, `can be repeated at most ${countMax} times`, limit)
  }
  return values.map((value) => parse({ ...fields, get: (asked) => (asked === name ? value : fields.get(asked)) }))
}

/** The values of a field that a query can repeat, and that is one value or a list in a body. Undefined if it is absent. */
export function valuesOf({ req }: RequestContext, fields: Fields, name: string): readonly unknown[] | undefined {
  const value = fields.get(name) ?? undefined
  if (value === undefined) return undefined
  return fields.source === 'query' ? decoded(queryValues, queryOf(req.url ?? ''), name) : [value].flat()
}

function decoded<Found>(read: (query: string, name: string) => Found, query: string, name: string): Found {
  try {
    return read(query, name)
  } catch {
    throw insiError('INVALID_PARAMETER', `Invalid ${name} parameter: not percent-encoded UTF-8`)
  }
}

export function invalidField(fields: Fields, name: string, reason: string, limit?: LimitName): InsiError {
  if (fields.source === 'query')
    return new LimitError(limit, 'INVALID_PARAMETER', `Invalid ${name} parameter: ${reason}`)
  return insiError('INVALID_FIELD', `${fields.words.invalid}: "${name}" ${reason}`)
}

export function requireFewValues(json: Buffer, countMax: number, words: FieldWords, subject = 'the body'): void {
  if (hasMoreValues(json, countMax))
    throw new LimitError(
      'jsonValues',
      'BODY_TOO_LARGE',
      `${words.invalid}: ${subject} has more than ${countMax} values`,
    )
}

/** `source` is the JSON of a value that is not an object or an array. */
type Reviver = (key: string, value: unknown, context?: { readonly source?: string }) => unknown

export function parseJson(body: Buffer, words: FieldWords, reviver?: Reviver): unknown {
  // If invalid bytes were silently replaced, the stored data would differ from what was sent.
  if (!isUtf8(body)) throw insiError('INVALID_JSON', `${words.invalid}: the body is not UTF-8`)
  requireFewValues(body, JSON_VALUES_MAX, words)
  try {
    return JSON.parse(body.toString('utf8'), reviver)
  } catch (error) {
    throw insiError('INVALID_JSON', `${words.invalid}: ${messageOf(error)}`)
  }
}

function parseObject(body: Buffer, words: FieldWords): Readonly<Record<string, unknown>> {
  const parsed = parseJson(body, words)
  if (isObject(parsed)) return parsed
  throw insiError('INVALID_JSON', `${words.invalid}: expected a JSON object`)
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
