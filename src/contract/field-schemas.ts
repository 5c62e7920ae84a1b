// The types of the fields in requests: how each looks on the wire, and what it is in a program.
import { LOG_LEVELS } from '../base/log.ts'
import { PERMISSIONS, ROLES, SPACES } from './grant.ts'
import {
  DATABASE_COUNT,
  GRANT_PATTERNS_MAX,
  ITERATE_LIMIT_MAX,
  KEY_BYTES_MAX,
  KEY_OVERLAP_MS_MAX,
  KEY_RATE_MAX,
  NAME_CHARS_MAX,
  TENANT_ACCOUNTS_MAX,
  TTL_MS_MAX,
} from './limits.ts'
import type { JsonObject } from './shape.ts'

const TTL = { type: 'integer', minimum: 1, maximum: TTL_MS_MAX } as const
const DATABASE = { type: 'integer', minimum: 0, maximum: DATABASE_COUNT - 1 } as const
const INT64 = { type: 'string', pattern: String.raw`^[+-]?\d{1,19}$` } as const
const TEXT = { type: 'string' } as const
/** Null means that there is no restriction. */
const TEXTS = { type: ['array', 'null'], maxItems: GRANT_PATTERNS_MAX, items: TEXT } as const

/** How each type of field looks in a JSON body. In a query, every field is text. */
export const FIELD_SCHEMAS = {
  key: { type: 'string', minLength: 1, maxLength: KEY_BYTES_MAX },
  prefix: { type: 'string', maxLength: KEY_BYTES_MAX },
  value: TEXT,
  encoding: { type: 'string', enum: ['base64'] },
  increment: INT64,
  bound: INT64,
  floor: { type: ['integer', 'null'] },
  offset: { type: 'integer', minimum: 0 },
  count: { type: 'integer', minimum: 0, maximum: ITERATE_LIMIT_MAX },
  name: { type: 'string', minLength: 1, maxLength: NAME_CHARS_MAX },
  text: TEXT,
  token: TEXT,
  secret: { type: ['string', 'null'] },
  topic: TEXT,
  member: TEXT,
  address: TEXT,
  duration: { type: 'integer', minimum: 0 },
  role: { type: 'string', enum: ROLES },
  level: { type: 'string', enum: LOG_LEVELS },
  limits: { type: 'object', additionalProperties: { type: ['integer', 'null'] } },
  permissions: { type: 'array', items: { type: 'string', enum: PERMISSIONS } },
  spaces: { type: ['array', 'null'], items: { type: 'string', enum: SPACES } },
  prefixes: TEXTS,
  topics: TEXTS,
  mediaTypes: TEXTS,
  sizeLimit: { type: ['integer', 'null'], minimum: 0 },
  rules: { type: 'array' },
  overlap: { type: 'integer', minimum: 0, maximum: KEY_OVERLAP_MS_MAX },
  rate: { type: 'integer', minimum: 1, maximum: KEY_RATE_MAX },
  json: {},
  ttl: TTL,
  expiry: { ...TTL, type: ['integer', 'null'] },
  boolean: { type: 'boolean' },
  /** Unlike a `boolean`, it is not false if it is absent. */
  switch: { type: 'boolean' },
  revision: { type: 'integer', minimum: 0 },
  size: { type: 'integer', minimum: 0 },
  space: { type: 'string', enum: ['value', 'cache'] },
  replacementStep: { type: 'string', enum: ['report', 'check', 'retire', 'restore', 'finish', 'resume'] },
  keyEncoding: { type: 'string', enum: ['base64', 'escaped'] },
  database: DATABASE,
  databases: { type: 'array', items: DATABASE },
  names: { type: 'array', items: TEXT },
  accounts: { type: 'array', maxItems: TENANT_ACCOUNTS_MAX },
  variants: { type: 'array' },
} as const satisfies JsonObject

export type FieldType = keyof typeof FIELD_SCHEMAS

/** The client's type for a field. */
export type ValueOfType<Type extends FieldType> = ValueOfSchema<(typeof FIELD_SCHEMAS)[Type]>

interface JsonTypes {
  readonly string: string
  readonly integer: number
  readonly boolean: boolean
  readonly null: null
}
type ValueOfSchema<Schema> = Schema extends { readonly enum: readonly (infer Word)[] }
  ? Word
  : Schema extends { readonly items: infer Item }
    ? readonly ValueOfSchema<Item>[]
    : Schema extends { readonly type: infer Name | readonly (infer Name)[] }
      ? JsonTypes[Name & keyof JsonTypes]
      : unknown
