// The routes of the value store and the cache, included in the table in routes.ts. Most exist for both.
import type { HeadType } from './collection-types.ts'
import type { ErrorCode } from './errors.ts'
import type { Permission, GrantSpace } from './grant.ts'
import { COUNT, OFFSET, REVISION_HEADER, STREAM_ANSWER, optionalField, requiredField, route } from './route.ts'
import {
  absentOrNull,
  count,
  boolean,
  listOf,
  memberOf,
  nullable,
  nullableList,
  object,
  choice,
  optional,
  string,
  time,
} from './shape.ts'
import type { Shape } from './shape.ts'

export const KEY = requiredField('key', 'key', 'The key, 1 byte to 32 KiB.')
export const VALUE = requiredField('value', 'value', 'The value. Can be empty.')
const OLD_VALUE = optionalField(
  'old_value',
  'value',
  'The expected current value. Either this or `revision` is required.',
)
const REVISION = optionalField(
  'revision',
  'revision',
  'The revision that the key must have now, instead of `old_value`. 0 means the key must not exist.',
)
const NEW_VALUE = requiredField('new_value', 'value', 'The new value.')
export const ENCODING = optionalField(
  'encoding',
  'encoding',
  '`base64` if the values in this object are base64. Needed for values that are not text.',
)
const DB = optionalField('db', 'database', 'The database, from 0 to 15. Default: 0 for values, and 1 for the cache.')
export const KEY_ENCODING = optionalField(
  'key_encoding',
  'keyEncoding',
  '`base64` or `escaped`: how keys and prefixes are written, also in the response. Needed for keys that are not text.',
)
/** See "Databases and binary keys" in docs/reference/API-REFERENCE.md. */
export const SCOPE = [DB, KEY_ENCODING] as const
const META = optionalField(
  'meta',
  'boolean',
  'If true (1 in a query), the response also has `revision`, `expires_at` and `ttl_ms`.',
)
export const PREFIX = optionalField(
  'prefix',
  'prefix',
  'Only keys with this prefix. Empty means all keys. One trailing * is ignored.',
)
const AFTER = optionalField(
  'after',
  'key',
  'Start right after this key (right before it with `reverse`). It must have the prefix. Use `next` from the previous page.',
)
export const AFTER_KEY = { ...AFTER, meaning: 'Start right after this key. It must have the prefix.' } as const
const REVERSE = optionalField('reverse', 'boolean', 'If true, list keys in descending order.')
const PREVIEW = optionalField(
  'preview_bytes',
  'count',
  'Return at most this many bytes of each value, up to 10000. Entries then have `size_bytes`, and collections also have `members`.',
)
const PREVIEW_FIELDS = optionalField(
  'preview_fields',
  'count',
  'Hashes have `fields` with at most this many of their first fields, as text that `preview_bytes` shortens. Those after about 256 KiB are left out.',
)
const TTL = optionalField(
  'ttl_ms',
  'ttl',
  'TTL in milliseconds, at least 1. By default, values never expire, and cache entries have the default cache TTL.',
)
const KEEP_TTL = {
  ...optionalField(
    'keep_ttl',
    'boolean',
    'If true, an existing key keeps its expiration, and a new one gets the default TTL. Cannot be combined with `ttl_ms`, or used with `setnx`.',
  ),
  excludes: TTL.name,
} as const
const COUNTER_TTL = {
  ...TTL,
  meaning: 'TTL in milliseconds if this creates the key. An existing key keeps its expiration.',
} as const
const INCREMENT = requiredField(
  'value',
  'increment',
  'The number to add: a decimal 64-bit integer as a string. Below 2^53, it can also be a JSON number.',
)
const FLOOR = optionalField(
  'min',
  'floor',
  'Lower bound for the result: an integer, or null for no bound. Without it, a decrement that would cross 0 stops there. In a `txn` or `batch`, there is no bound by default.',
)

type Noun = 'value' | 'cache'

const FULL: Readonly<Record<Noun, ErrorCode>> = { value: 'DISK_LIMIT_EXCEEDED', cache: 'MEMORY_LIMIT_EXCEEDED' }
const PATHS: Readonly<Record<Noun, string>> = { value: '', cache: '/cache' }
const THING: Readonly<Record<Noun, string>> = { value: 'value', cache: 'cache entry' }

const ENTRY = {
  /** The revision of the last write. */
  revision: count(12),
  /** Null if the key never expires. */
  expiresAt: nullable(time),
} as const
/** Present if the value next to it is not UTF-8. The value is base64 in this case. */
export const VALUE_ENCODING = optional(choice('base64'))
/** Present if the key holds a collection, or a `string` that only `get` returns. Its value is empty in this case. Not an enum, because generated clients would reject a new type. */
const KEY_TYPE = optional(string('hash') as Shape<HeadType>)
const KEY_LIST = nullableList(string('<key>'))
/** The value store returns its list of keys in `data`, and the cache returns a bare array. */
const KEY_LISTS: Readonly<Record<Noun, typeof KEY_LIST>> = { value: memberOf('data', KEY_LIST), cache: KEY_LIST }

/** Routes that can use several kinds of data. */
export const DATA = {
  listener: 'public',
  auth: 'any',
  needs: [],
  keyLimiter: 'data',
  addressLimiter: 'values',
} as const

export function group(space: GrantSpace, ...needs: readonly Permission[]) {
  return { ...DATA, addressLimiter: space === 'cache' ? 'cache' : 'values', needs, space } as const
}

function reads(noun: Noun) {
  const [of, base] = [group(noun, 'read'), PATHS[noun]]
  return {
    get: route('read', of, {
      name: `${noun}.get`,
      brief: true,
      path: `${base}/get`,
      fields: [KEY, META, ...SCOPE],
      output: object({
        data: string('<value>'),
        encoding: VALUE_ENCODING,
        revision: optional(ENTRY.revision),
        expiresAt: optional(ENTRY.expiresAt),
        ttlMs: optional(nullable(count(900))),
      }),
      errors: ['KEY_NOT_FOUND', 'WRONG_TYPE'],
      meaning: `Returns a ${THING[noun]}. With \`meta\`, the response also has \`revision\`, \`expires_at\` and \`ttl_ms\`.`,
    }),
    iterate: route('read', of, {
      name: `${noun}.iterate`,
      path: `${base}/iterate/prefix`,
      fields: [PREFIX, AFTER_KEY, OFFSET, COUNT, ...SCOPE],
      output: KEY_LISTS[noun],
      meaning:
        'Lists keys in byte order. The list is null if there are none. A page ends early at 4 MiB of keys. If more keys remain, the response has the header `X-Insi-Next-Offset`. For the next page, send the last key as `after`.',
    }),
    entries: route('read', of, {
      name: `${noun}.entries`,
      path: `${base}/iterate/entries`,
      fields: [PREFIX, AFTER, COUNT, REVERSE, PREVIEW, PREVIEW_FIELDS, ...SCOPE],
      output: object({
        entries: listOf(
          object({
            key: string('<key>'),
            value: string('<value>'),
            encoding: VALUE_ENCODING,
            type: KEY_TYPE,
            ...ENTRY,
            /** Of the whole value or collection. Only in a preview, or with the type `string`. */
            sizeBytes: optional(count(180)),
            /** How many members a collection has. Only in a preview, and not while a hash has expired fields that have not been removed yet. */
            members: optional(count(3)),
            /** The first fields of a hash. Only with `previewFields`. */
            fields: optional(listOf(object({ name: string('<field>'), value: string('<value>') }))),
          }),
        ),
        next: nullable(string('<key>')),
        asOf: count(34),
      }),
      meaning:
        'Lists keys with their values in byte order. A page ends early at 4 MiB, and `next` is null on the last page. The page contains ' +
        'every write up to revision `as_of`, so a watch can continue from there. A collection, or a string of more than 3 MiB, has its `type` and an empty value.',
    }),
    count: route('read', of, {
      name: `${noun}.count`,
      path: `${base}/count`,
      fields: [PREFIX, ...SCOPE],
      output: object({ count: count() }),
      meaning: 'Counts keys.',
    }),
    databases: route('read', of, {
      name: `${noun}.databases`,
      path: `${base}/databases`,
      fields: [PREFIX, KEY_ENCODING],
      output: object({ databases: listOf(count()) }),
      meaning: 'Lists the numbers of the databases that have keys.',
    }),
    groups: route('read', of, {
      name: `${noun}.groups`,
      path: `${base}/iterate/groups`,
      fields: [PREFIX, AFTER_KEY, ...SCOPE],
      output: object({
        groups: listOf(object({ group: string('session:'), keys: count(2), bytes: count(180) })),
        next: nullable(string('<key>')),
      }),
      meaning:
        'Shows what uses the space. A group is the part of a key up to the first `:` or `/` after the prefix, or empty for keys without one. ' +
        '`bytes` covers keys and values. A page reads at most 100,000 keys or 32 MiB, so add up the numbers of a group that is on several pages. ' +
        '`next` is null on the last page.',
    }),
  } as const
}

function writes(noun: Noun) {
  const [of, base] = [group(noun, 'write'), PATHS[noun]]
  const expiry = requiredField(
    'ttl_ms',
    'expiry',
    'New TTL in milliseconds from now, at least 1. null means the key never expires.',
  )
  const thing = THING[noun]
  return {
    set: route('write', of, {
      name: `${noun}.set`,
      brief: true,
      path: `${base}/set`,
      header: REVISION_HEADER,
      fields: [KEY, VALUE, ENCODING, TTL, ...SCOPE, KEEP_TTL],
      errors: ['WRONG_TYPE', FULL[noun]],
      meaning: `Creates or replaces a ${thing}.`,
    }),
    setnx: route('write', of, {
      name: `${noun}.setnx`,
      brief: true,
      path: `${base}/setnx`,
      header: REVISION_HEADER,
      fields: [KEY, VALUE, ENCODING, TTL, ...SCOPE],
      errors: ['KEY_EXISTS', FULL[noun]],
      meaning: `Creates a ${thing} unless the key exists.`,
    }),
    cas: route('write', group(noun, 'read', 'write'), {
      name: `${noun}.cas`,
      brief: true,
      path: `${base}/cas`,
      header: REVISION_HEADER,
      fields: [KEY, OLD_VALUE, REVISION, NEW_VALUE, ENCODING, TTL, ...SCOPE, KEEP_TTL],
      exactlyOneOf: ['old_value', 'revision'],
      errors: ['CAS_MISMATCH', 'CAS_KEY_MISSING', 'REVISION_MISMATCH', 'WRONG_TYPE', FULL[noun]],
      meaning: `Replaces a ${thing} only if it still has the given value or revision. After a revision mismatch (409), the \`X-Insi-Revision\` header has the current revision.`,
    }),
    getdel: route('write', group(noun, 'read', 'write'), {
      name: `${noun}.getdel`,
      brief: true,
      path: `${base}/getdel`,
      fields: [KEY, ...SCOPE],
      output: object({ data: string('<value>'), encoding: VALUE_ENCODING }),
      header: REVISION_HEADER,
      errors: ['KEY_NOT_FOUND', 'WRONG_TYPE'],
      meaning: `Returns a ${thing} and deletes its key in one step, so that only one caller gets it.`,
    }),
    expire: route('write', of, {
      name: `${noun}.expire`,
      brief: true,
      path: `${base}/expire`,
      header: REVISION_HEADER,
      fields: [KEY, expiry, ...SCOPE],
      errors: ['KEY_NOT_FOUND'],
      meaning: "Sets or removes a key's TTL. The key gets a new revision.",
    }),
    delete: route('write', of, {
      name: `${noun}.delete`,
      brief: true,
      path: `${base}/delete`,
      header: REVISION_HEADER,
      fields: [KEY, ...SCOPE],
      conditions: [
        optionalField(
          'value',
          'value',
          'Only delete the key if it has this value. An empty one only counts with `encoding`.',
        ),
        optionalField('revision', 'revision', 'Only delete the key if it has this revision. No existing key has 0.'),
        ENCODING,
      ],
      meaning:
        'Deletes a key. Succeeds even if the key does not exist. With `value` or `revision`, it also needs `read`.',
      errors: ['CAS_MISMATCH', 'REVISION_MISMATCH', 'WRONG_TYPE'],
    }),
  } as const
}

/** Which keys to delete. */
export const RANGE = [
  {
    ...PREFIX,
    required: true,
    meaning: 'Prefix of the keys to delete. * means all keys. Otherwise, one trailing * is ignored.',
  },
  optionalField('all', 'boolean', 'Must be true to delete all keys. Does not change what a prefix matches.'),
] as const

function deleteRange(noun: Noun) {
  return route('write', group(noun, 'write'), {
    name: `${noun}.deleteRange`,
    path: `${PATHS[noun]}/delete/range`,
    ...(noun === 'value'
      ? { audited: true as const, errors: ['FLUSH_PROTECTED'] as const }
      : { unaudited: 'Apps clear parts of the cache all the time, and its entries can disappear anyway.' }),
    fields: [...RANGE, ...SCOPE],
    output: object({ removed: count(), done: boolean() }),
    header: REVISION_HEADER,
    meaning:
      'Deletes all keys with a prefix in atomic steps of 1000 keys. It stops after a million keys. If `done` is false, call it again.',
  })
}

/** All changes of one revision. The first frame of a stream has none. The stream contains every change after its revision. */
export const WATCH_FRAME = object({
  revision: count(12),
  changes: listOf(
    object({
      key: string('<key>'),
      /** Present if the key is not text, and the watch has no encoding. */
      keyEncoding: VALUE_ENCODING,
      /** Null if the key was deleted, has expired or was evicted. */
      value: nullable(string('<value>')),
      encoding: VALUE_ENCODING,
      type: KEY_TYPE,
      /** Only with the type `string`. */
      sizeBytes: optional(count(180)),
      expiresAt: absentOrNull(time),
    }),
  ),
})

/** What to watch, and from when. */
export const WATCHED = [
  { ...PREFIX, isRepeatable: true, meaning: `${PREFIX.meaning} Repeat it to watch several prefixes.` },
  optionalField(
    'since',
    'revision',
    'Start right after this revision, such as `as_of` from a list. By default, start with the next change.',
  ),
] as const

function watch(noun: Noun) {
  return route('node', group(noun, 'read'), {
    name: `${noun}.watch`,
    path: `${PATHS[noun]}/watch`,
    methods: ['GET'],
    stream: true,
    fields: [...WATCHED, ...SCOPE],
    answer: STREAM_ANSWER,
    errors: ['WATCH_TOO_OLD', 'UPGRADE_REQUIRED', 'ORIGIN_NOT_ALLOWED', 'TOO_MANY_CONNECTIONS'],
    meaning: 'Streams changes to keys as they are applied. See [Watch keys](../EVENTS.md#watch-keys).',
  })
}

function storeRoutes(noun: Noun) {
  return { ...reads(noun), ...writes(noun), deleteRange: deleteRange(noun), watch: watch(noun) } as const
}

export const VALUES = {
  ...storeRoutes('value'),
  bump: route('write', group('value', 'read', 'write'), {
    name: 'value.bump',
    brief: true,
    path: '/bump',
    fields: [KEY, INCREMENT, FLOOR, ...SCOPE, COUNTER_TTL],
    output: object({ data: string('<new value>'), warning: optional(string()) }),
    header: REVISION_HEADER,
    errors: ['NOT_AN_INTEGER', 'INVALID_INCREMENT', 'INTEGER_OVERFLOW', 'WRONG_TYPE', 'DISK_LIMIT_EXCEEDED'],
    meaning: 'Adds to a number. A missing key counts as 0. An existing key keeps its expiration.',
  }),
} as const
export const CACHE = storeRoutes('cache')
export type StoreRoutes = typeof CACHE
