// Parses each type of field, or throws an error that says what is expected.
import { parseAddress } from '../base/address.ts'
import { HintedError } from '../base/errors.ts'
import { parseInt64 } from '../base/int64.ts'
import { isDeeperThan } from '../base/json-values.ts'
import { LOG_LEVELS } from '../base/log.ts'
import { decodeBase64 } from '../contract/encoded-value.ts'
import { insiError } from '../contract/errors.ts'
import { FIELD_SCHEMAS } from '../contract/field-schemas.ts'
import type { FieldType } from '../contract/field-schemas.ts'
import { PERMISSIONS, SPACES, arePatternsSmall, isUploadType } from '../contract/grant.ts'
import type { Permission } from '../contract/grant.ts'
import { KEYS_PER_TENANT_MAX } from '../contract/key-quota.ts'
import {
  DATABASE_COUNT,
  EVENT_LEVELS_MAX,
  GRANT_PATTERNS_BYTES_MAX,
  GRANT_PATTERNS_MAX,
  ITERATE_LIMIT_MAX,
  ITERATE_OFFSET_MAX,
  KEY_OVERLAP_MS_MAX,
  KEY_RATE_MAX,
  NAME_CHARS_MAX,
  REVISION_MAX,
  TENANT_ACCOUNTS_MAX,
  TTL_MS_MAX,
} from '../contract/limits.ts'
import type { ModifierType } from '../contract/parsed-input.ts'
import type { Consistency, RequestField } from '../contract/route.ts'
import type { Shape } from '../contract/shape.ts'
import { accountSchema, permissionsIn } from '../contract/service-accounts.ts'
import { parsePattern } from '../services/streams/events/topics.ts'
import { checkedKey, checkedTopic, checkedTopicBytes, checkedValue, valueTooLarge } from '../services/values/names.ts'
import type { RequestContext } from './context.ts'
import { isLabel } from './honored-fields.ts'
import { invalidField, isObject, queryText } from './request-fields.ts'
import type { Fields } from './request-fields.ts'

const LEAVE_TIMEOUT_MS_MAX = 600_000
/** Longest node name, incarnation or address in a cluster request. */
const MEMBER_CHARS_MAX = 512

const INT64_TEXT = /^[+-]?\d{1,64}$/
const INTEGER_TEXT = /^[+-]?\d{1,15}$/

/** A key: 1 to KEY_BYTES_MAX bytes of valid text without NUL. */
export function keyField(fields: Fields, name = 'key'): Buffer {
  const text = textField(fields, name)
  if (text === undefined || text === '') throw insiError('MISSING_FIELD', fields.words.missing(name))
  return keyBytes(text)
}

/** A key prefix. Empty means all keys. */
export function prefixField(fields: Fields, name = 'prefix'): Buffer {
  return keyBytes(prefixText(fields, name))
}

/** One trailing `*` is removed. */
export function prefixText(fields: Fields, name: string): string {
  const text = textField(fields, name) ?? ''
  return text.endsWith('*') ? text.slice(0, -1) : text
}

/** A value of at most `bytesMax` bytes: valid text, or base64 if the `encoding` field says so. */
export function valueField(fields: Fields, name: string, bytesMax: number): Buffer {
  const text = fields.get(name)
  if (typeof text !== 'string') {
    const { code, message } = invalidField(fields, name, 'must be a string')
    throw new HintedError(code, message, 'Send a number or JSON as text, such as "21.5" or "[1,2]".')
  }
  if (!text.isWellFormed()) throw insiError('INVALID_VALUE', `The value of "${name}" contains lone surrogates`)
  const bytes = isBase64(fields) ? decodeBase64(text) : Buffer.from(text, 'utf8')
  if (bytes === undefined) throw insiError('INVALID_VALUE', `The value of "${name}" is not base64`)
  return checkedValue(bytes, bytesMax)
}

export function isBase64(fields: Fields, name = 'encoding'): boolean {
  const encoding = fields.get(name) ?? null
  if (encoding === null || encoding === 'base64') return encoding !== null
  throw invalidField(fields, name, 'must be base64')
}

/** A decimal 64-bit integer as text, or a JSON number that is exact. Undefined for anything else. */
function int64Of(value: unknown): bigint | undefined {
  if (typeof value === 'number') return Number.isSafeInteger(value) ? BigInt(value) : undefined
  return typeof value === 'string' ? parseInt64(value, INT64_TEXT) : undefined
}

function int64Field(fields: Fields, name: string): bigint {
  const value = int64Of(fields.get(name))
  if (value !== undefined) return value
  throw invalidField(fields, name, 'must be a string that contains a 64-bit integer, or an integer below 2^53')
}

/** The Go client expects its own error for text that is not a number. */
function incrementField(fields: Fields, name: string): bigint {
  const text = fields.get(name)
  if (typeof text === 'string' && int64Of(text) === undefined) throw insiError('INVALID_INCREMENT')
  return int64Field(fields, name)
}

/** Lower bound of a counter. False for no bound. */
function floorField(fields: Fields, name: string): bigint | false {
  const value = fields.get(name)
  if (value === null) return false
  const floor = int64Of(value)
  if (floor === undefined) throw invalidField(fields, name, 'must be an integer or null')
  return floor
}

/** Number of items to skip. Existing clients send negative numbers for the default. */
function offsetField(fields: Fields, name: string): number {
  const offset = integerField(fields, name) ?? 0
  if (offset > ITERATE_OFFSET_MAX) throw invalidField(fields, name, `must be at most ${ITERATE_OFFSET_MAX}`)
  return Math.max(offset, 0)
}

/** A topic of at most TOPIC_BYTES_MAX bytes: valid text without NUL, or base64 if `topic_encoding` says so. Can be empty. */
export function topicField(fields: Fields, name = 'topic'): string {
  if (!isBase64(fields, 'topic_encoding')) return textTopicField(fields, name)
  const bytes = decodeBase64(textField(fields, name) ?? '')
  if (bytes === undefined) throw insiError('INVALID_TOPIC', 'The topic is not base64')
  return checkedTopicBytes(bytes)
}

function textTopicField(fields: Fields, name: string): string {
  const text = textField(fields, name) ?? ''
  if (!text.isWellFormed()) throw insiError('INVALID_TOPIC', 'The topic contains lone surrogates')
  return checkedTopic(text)
}

/** An integer between two bounds. Undefined if it is absent. */
export function rangeField(
  fields: Fields,
  name: string,
  [min, max]: readonly [number, number],
  unit = '',
): number | undefined {
  const number = integerField(fields, name)
  if (number === undefined || (number >= min && number <= max)) return number
  throw invalidField(fields, name, `must be between ${min} and ${max}${unit}`)
}

/** An integer that is not negative, such as a revision or a size in bytes. Undefined if it is absent. */
export function uint48Field(fields: Fields, name: string): number | undefined {
  const number = integerField(fields, name)
  if (number !== undefined && number < 0) throw invalidField(fields, name, 'must not be negative')
  if (number !== undefined && number > REVISION_MAX) {
    throw invalidField(fields, name, `must be at most ${REVISION_MAX}`)
  }
  return number
}

/** A boolean. In a query, `1` or `true` and `0` or `false`. Absent means false. */
export function booleanField(fields: Fields, name: string): boolean {
  const value = fields.get(name) ?? false
  if (typeof value === 'boolean') return value
  if (fields.source === 'query') {
    if (value === '1' || value === 'true') return true
    if (value === '0' || value === 'false' || value === '') return false
  }
  throw invalidField(fields, name, 'must be a boolean')
}

/** Any JSON that subscribers can parse, byte for byte as it was sent. */
function jsonField(fields: Fields, name: string, bytesMax: number): Buffer {
  const json = fields.raw(name) ?? Buffer.from('null')
  if (isDeeperThan(json, EVENT_LEVELS_MAX)) {
    throw invalidField(fields, name, `must be nested in at most ${EVENT_LEVELS_MAX} levels`)
  }
  if (json.length <= bytesMax) return json
  throw valueTooLarge('Data', json.length, bytesMax)
}

const SPACE_DEFAULT = 'value'

/** The value store or the cache. */
export function spaceField(fields: Fields, name: string): 'value' | 'cache' {
  const space = fields.get(name) ?? SPACE_DEFAULT
  if (space === 'value' || space === 'cache') return space
  throw invalidField(fields, name, 'must be value or cache')
}

function databasesField(fields: Fields, name: string): readonly number[] {
  const list = fields.get(name)
  const isNumber = (one: unknown): boolean => Number.isInteger(one) && Number(one) >= 0 && Number(one) < DATABASE_COUNT
  if (Array.isArray(list) && list.every(isNumber)) return list
  throw invalidField(fields, name, `must be an array of numbers between 0 and ${DATABASE_COUNT - 1}`)
}

function namesField(fields: Fields, name: string): readonly string[] {
  const list = fields.get(name)
  if (Array.isArray(list) && list.every((one) => typeof one === 'string')) return list
  throw invalidField(fields, name, 'must be an array of strings')
}

function accountsField(fields: Fields, name: string) {
  const list = fields.get(name)
  if (!Array.isArray(list) || list.length > TENANT_ACCOUNTS_MAX)
    throw invalidField(fields, name, `must be an array of at most ${TENANT_ACCOUNTS_MAX} accounts`)
  return list.map((one: unknown) => {
    const { data } = accountSchema.safeParse(one)
    if (data !== undefined) return { ...data, permissions: permissionsIn(data) }
    throw invalidField(fields, name, 'must have objects with a valid `namespace`, `name` and `permissions`')
  })
}

/** Every node holds the names of all keys in memory. */
const UNTRIMMED_NAME_CHARS_MAX = 4 * NAME_CHARS_MAX

/** The name of an API key, unchanged. Must have 1 to NAME_CHARS_MAX characters after trimming. */
function nameField(fields: Fields, name: string): string {
  const text = requiredText(fields, name)
  const lengthChars = Array.from(text.trim()).length
  if (lengthChars === 0 || lengthChars > NAME_CHARS_MAX || !text.isWellFormed() || text.includes('\0')) {
    throw insiError('INVALID_NAME', `"${name}" must have 1 to ${NAME_CHARS_MAX} characters after trimming, without NUL`)
  }
  if (text.length <= UNTRIMMED_NAME_CHARS_MAX) return text
  throw insiError('INVALID_NAME', `"${name}" must have at most ${UNTRIMMED_NAME_CHARS_MAX} characters before trimming`)
}

/** A subset of the limits: integers, or null for unlimited. */
function limitsField(fields: Fields, name: string, shape: Shape | undefined): unknown {
  const value = fields.get(name)
  if (!isObject(value)) throw invalidField(fields, name, 'must be an object')
  const wireNames = Object.keys(shape?.schema['properties'] ?? {})
  const limits = Object.entries(value).flatMap(([member, limit]) => {
    const wireName = member.toLowerCase()
    if (!wireNames.includes(wireName)) {
      if (limit === null || isLabel(member)) return []
      throw insiError('INVALID_LIMITS', `"${member}" is not a limit. The limits are ${wireNames.join(', ')}`)
    }
    if (limit !== null && !Number.isSafeInteger(limit))
      throw insiError('INVALID_LIMITS', `"${member}" must be an integer or null`)
    if (wireName === 'api_keys' && Number(limit) > KEYS_PER_TENANT_MAX)
      throw insiError('INVALID_LIMITS', `"${member}" must not be above ${KEYS_PER_TENANT_MAX}`)
    return [[wireName, limit] as const]
  })
  return shape?.fromWire(Object.fromEntries(limits))
}

const choiceField =
  <Word extends string>(words: readonly Word[]) =>
  (fields: Fields, name: string): Word => {
    const word = words.find((one) => one === fields.get(name))
    if (word === undefined) throw invalidField(fields, name, `must be one of ${words.join(', ')}`)
    return word
  }

/** Size of a page, at most ITERATE_LIMIT_MAX. Null for 0 and negative numbers, which mean the default. */
function countField(fields: Fields, name: string): number | null {
  const count = integerField(fields, name) ?? 0
  return count <= 0 ? null : Math.min(count, ITERATE_LIMIT_MAX)
}

/** The consistency of a read, from the query or from the body of a POST. */
export function consistencyOf(ctx: RequestContext, fields?: Fields): Consistency {
  const mode = queryText(ctx.req, 'consistency') ?? fields?.get('consistency') ?? 'linearizable'
  if (mode !== 'linearizable' && mode !== 'local') {
    throw insiError('INVALID_PARAMETER', 'Invalid consistency parameter: must be linearizable or local')
  }
  ctx.state.read = mode
  return ctx.state.read
}

/** Undefined if it is absent. */
export function textField(fields: Fields, name: string): string | undefined {
  const value = fields.get(name) ?? undefined
  if (value === undefined || typeof value === 'string') return value
  throw invalidField(fields, name, 'must be a string')
}

function requiredText(fields: Fields, name: string): string {
  const value = fields.get(name)
  if (typeof value === 'string') return value
  throw invalidField(fields, name, 'must be a string')
}

/** Undefined if it is absent. */
function integerField(fields: Fields, name: string): number | undefined {
  const value = fields.get(name)
  if (value === undefined || value === null || (value === '' && fields.source === 'query')) return undefined
  if (typeof value === 'number' && Number.isSafeInteger(value)) return value
  if (fields.source === 'query' && typeof value === 'string' && INTEGER_TEXT.test(value)) return Number(value)
  throw invalidField(fields, name, 'must be an integer')
}

/** The bytes of a valid key. */
export function keyBytes(text: string): Buffer {
  if (!text.isWellFormed()) throw insiError('INVALID_KEY', 'The key contains lone surrogates')
  return checkedKey(Buffer.from(text, 'utf8'))
}

const PRINTABLE = /^[\x21-\x7e]+$/

/** The name of a node or an incarnation. */
function memberField(fields: Fields, name: string): string {
  const text = requiredText(fields, name)
  if (text.length <= MEMBER_CHARS_MAX && PRINTABLE.test(text)) return text
  throw invalidField(fields, name, `must have 1 to ${MEMBER_CHARS_MAX} printable characters without spaces`)
}

/** A `host:port` address. */
function addressField(fields: Fields, name: string): string {
  const text = requiredText(fields, name)
  if (text.length <= MEMBER_CHARS_MAX && PRINTABLE.test(text) && parseAddress(text) !== undefined) return text
  throw invalidField(fields, name, 'must be host:port')
}

/** How long to wait, in ms. */
function waitField(fields: Fields, name: string): number {
  const value = fields.get(name)
  const isDuration = typeof value === 'number' && Number.isSafeInteger(value)
  if (isDuration && value >= 0 && value <= LEAVE_TIMEOUT_MS_MAX) return value
  throw invalidField(fields, name, `must be an integer between 0 and ${LEAVE_TIMEOUT_MS_MAX}`)
}

/** At least one permission, in the order of PERMISSIONS. Null is refused unless rules name them, because absent can mean all. */
function permissionsField(fields: Fields, name: string): Permission[] | undefined {
  if (fields.get(name) === null && Array.isArray(fields.get('allow'))) return undefined
  const permissions = choicesField(fields, name, PERMISSIONS)
  if (permissions.length > 0) return permissions
  throw invalidField(fields, name, `must have at least one of ${PERMISSIONS.join(', ')}`)
}

/** Key prefixes. None can be empty. */
function prefixesField(fields: Fields, name: string): string[] {
  return patternsField(fields, name, (element) => keyField(element, name).toString())
}

/** Topics and patterns. */
function topicsField(fields: Fields, name: string): string[] {
  return patternsField(fields, name, (element) => {
    const topic = textTopicField(element, name)
    if (parsePattern(topic) === undefined) throw insiError('INVALID_TOPIC')
    return topic
  })
}

function mediaTypesField(fields: Fields, name: string): string[] {
  return patternsField(fields, name, (element) => {
    const type = textField(element, name) ?? ''
    if (isUploadType(type)) return type
    throw invalidField(fields, name, 'must only contain media types, such as image/png or image/*')
  })
}

function patternsField(fields: Fields, name: string, parse: (element: Fields) => string): string[] {
  const list = listField(fields, name, GRANT_PATTERNS_MAX)
  if (list.includes('')) throw invalidField(fields, name, 'contains an empty string')
  const texts = list.map((text) => parse(elementOf(fields, text)))
  if (arePatternsSmall(texts)) return texts
  throw invalidField(fields, name, `must have at most ${GRANT_PATTERNS_BYTES_MAX} bytes in total`)
}

/** A subset of `choices`, in the same order. */
function choicesField<Choice extends string>(fields: Fields, name: string, choices: readonly Choice[]): Choice[] {
  const texts = listField(fields, name, choices.length)
  const unknown = texts.find((text) => !choices.some((choice) => choice === text))
  if (unknown === undefined) return choices.filter((choice) => texts.includes(choice))
  throw invalidField(fields, name, `contains ${JSON.stringify(unknown)}, but can only contain ${choices.join(', ')}`)
}

function listField(fields: Fields, name: string, countMax: number): unknown[] {
  const list = fields.get(name)
  if (!Array.isArray(list) || list.includes(null)) throw invalidField(fields, name, 'must be an array of strings')
  if (list.length <= countMax) return list
  throw invalidField(fields, name, `must have at most ${countMax} elements`)
}

function elementOf(fields: Fields, value: unknown): Fields {
  return { ...fields, get: () => value, raw: () => undefined }
}

/** Undefined if it is absent. */
function ttlField(fields: Fields, name: string): number | undefined {
  return rangeField(fields, name, [1, TTL_MS_MAX], ' milliseconds')
}

export interface TypeRules {
  /** Parses a field that is present. Returns undefined if its value means that it is absent. */
  readonly parse: (fields: Fields, name: string, valueSizeBytesMax: number, field: RequestField) => unknown
  /** The value of an absent field. By default null. */
  readonly absent?: unknown
  /** Whether an empty string is a value. Otherwise, it means that the field is absent. */
  readonly mayBeEmpty?: true
  /** Whether null is passed to `parse`. Otherwise, it means that the field is absent. */
  readonly readsNull?: true
}

/** All types except lists of objects. */
export const PLAIN_TYPES: Readonly<Record<Exclude<FieldType, ModifierType | 'variants' | 'rules'>, TypeRules>> = {
  key: { parse: keyField },
  prefix: { parse: prefixField, absent: Buffer.alloc(0) },
  value: { parse: valueField, mayBeEmpty: true },
  increment: { parse: incrementField, mayBeEmpty: true },
  bound: { parse: int64Field, mayBeEmpty: true },
  floor: { parse: floorField, readsNull: true },
  ttl: { parse: ttlField },
  expiry: { parse: (fields, name) => (fields.get(name) === null ? null : ttlField(fields, name)), readsNull: true },
  member: { parse: memberField },
  address: { parse: addressField },
  duration: { parse: waitField },
  boolean: { parse: booleanField, absent: false },
  switch: { parse: booleanField },
  revision: { parse: uint48Field },
  size: { parse: uint48Field },
  offset: { parse: offsetField },
  count: { parse: countField },
  text: { parse: requiredText },
  token: { parse: requiredText },
  secret: {
    parse: (fields, name) => fields.get(name) !== null && requiredText(fields, name),
    mayBeEmpty: true,
    readsNull: true,
  },
  name: { parse: nameField, mayBeEmpty: true },
  role: { parse: choiceField(FIELD_SCHEMAS.role.enum) },
  level: { parse: choiceField(LOG_LEVELS) },
  replacementStep: { parse: choiceField(FIELD_SCHEMAS.replacementStep.enum) },
  // An empty variable must not remove the restriction.
  permissions: { parse: permissionsField, mayBeEmpty: true, readsNull: true },
  spaces: { parse: (fields, name) => choicesField(fields, name, SPACES), absent: SPACES, mayBeEmpty: true },
  prefixes: { parse: prefixesField, mayBeEmpty: true },
  topics: { parse: topicsField, mayBeEmpty: true },
  mediaTypes: { parse: mediaTypesField, mayBeEmpty: true },
  sizeLimit: { parse: uint48Field, mayBeEmpty: true },
  overlap: { parse: (fields, name) => rangeField(fields, name, [0, KEY_OVERLAP_MS_MAX], ' milliseconds') },
  rate: { parse: (fields, name) => rangeField(fields, name, [1, KEY_RATE_MAX]) },
  limits: { parse: (fields, name, _valueSizeBytesMax, { shape }) => limitsField(fields, name, shape) },
  topic: { parse: topicField, absent: '' },
  json: { parse: jsonField, absent: Buffer.from('null'), mayBeEmpty: true },
  databases: { parse: databasesField, mayBeEmpty: true },
  accounts: { parse: accountsField, mayBeEmpty: true },
  names: { parse: namesField, mayBeEmpty: true },
  space: { parse: spaceField, absent: SPACE_DEFAULT, mayBeEmpty: true },
}
