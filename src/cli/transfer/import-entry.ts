// What `import` stores, and how it gets that from the members of a JSON object or a CSV row.
import { messageOf } from '../../base/errors.ts'
import { knownName, memberFinder } from '../../base/member-finder.ts'
import { parseTime } from '../../base/time-text.ts'
import { decodeKey } from '../../contract/encoded-key.ts'
import type { KeyEncoding } from '../../contract/encoded-key.ts'
import { decodeBase64, encodeValue } from '../../contract/encoded-value.ts'
import { EXPORT_SECTIONS } from '../../contract/export-format.ts'
import { LONG_VALUE_BYTES_MAX } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import { anything, choice, count, integer, nullable, object, optional, string, time } from '../../contract/shape.ts'
import type { Shape, ValueOf } from '../../contract/shape.ts'
import { invalidArgument } from '../command.ts'
import { parsePart, parsePosition } from './collection-parts.ts'
import type { Part, Position } from './collection-parts.ts'
import { shortKey } from './left-out.ts'

/** Redis reports this TTL for keys that do not expire. */
export const REDIS_NEVER_MS = -1

const ENTRY = object({
  key: string(),
  keyEncoding: optional(nullable(choice('base64', 'escaped'))),
  db: optional(nullable(integer())),
  space: optional(nullable(string())),
  value: string(),
  encoding: optional(nullable(string())),
  ttlMs: optional(nullable(integer())),
  expiresAt: optional(nullable(time)),
  // Part of a page. It is not imported.
  revision: optional(anything),
})

/** What each line of a file repeats. */
const FILE = object({
  key: string(),
  contentType: optional(string()),
  contentDisposition: optional(string()),
  cacheControl: optional(string()),
  contentLanguage: optional(string()),
  expires: optional(string()),
  size: count(),
  sha256: string(),
})

export type Members = Readonly<Record<string, unknown>>

/** An object or a row of the input. */
export interface InputRecord {
  readonly members: Members
  /** The line on which it begins. The first line is 1. */
  readonly line: number
  /** To continue with this record, or with an earlier one on the same line, skip this many lines. */
  readonly linesBefore: number
}

export interface FilePart extends Position {
  readonly facts: ValueOf<typeof FILE>
  readonly content: Buffer
}

/** A string, or a part of a collection or a file. */
export interface ImportedEntry extends Pick<InputRecord, 'linesBefore'> {
  /** Its line and key, for errors. */
  readonly location: string
  readonly key: string
  readonly keyEncoding?: KeyEncoding | undefined
  readonly db?: number | undefined
  /** By default, that of the command. */
  readonly space?: Space | undefined
  readonly part?: Part | undefined
  readonly file?: FilePart
  /** Empty for a collection or a file. */
  readonly value: string
  readonly encoding?: 'base64' | undefined
  /** A TTL that counts from the import. */
  readonly ttlMs?: number | undefined
  /** When it expires, by the server's clock. */
  readonly expiresMs?: number | undefined
  /** Whether it must not get the default TTL of the cache. */
  readonly isExact?: boolean
  /** Called if the value is too large for the server. Without it, the import fails. */
  readonly leaveOut?: () => void
}

export type PlacedEntry = ImportedEntry & { readonly space: Space; readonly db: number }

/** The same for every encoding of a key. */
export const nameOfKey = ({ key, keyEncoding }: Pick<ImportedEntry, 'key' | 'keyEncoding'>): string =>
  decodeKey(key, keyEncoding ?? null)?.toString('latin1') ?? key

export type KeyPlace = Pick<PlacedEntry, 'db' | 'key' | 'keyEncoding' | 'space'>

export const idOfKey = (entry: KeyPlace): string => `${entry.space} ${entry.db} ${nameOfKey(entry)}`

/** Joins the parts of long strings. Includes expired entries, because they replace earlier ones for the same key. */
export async function* entriesOfRecords(records: AsyncIterable<InputRecord>): AsyncGenerator<ImportedEntry, void> {
  let long: { readonly first: ImportedEntry; readonly parts: Buffer[]; missingBytes: number } | undefined
  const incomplete = ({ location }: ImportedEntry): Error =>
    invalidArgument(`${location}: the file has only some parts of this string`)
  for await (const record of records) {
    const { size, type } = record.members
    const entry = parseEntry(record)
    if (long !== undefined && (type !== 'string' || entry.key !== long.first.key)) throw incomplete(long.first)
    if (type !== 'string') {
      yield entry
      continue
    }
    const { isLast, number } = parsePosition(record.members)
    const bytes = Buffer.from(entry.value, entry.encoding)
    long ??= { first: entry, parts: [], missingBytes: Number(size) }
    long.missingBytes -= bytes.length
    if (long.parts.push(bytes) !== number + 1 || (isLast ? long.missingBytes !== 0 : long.missingBytes < 0))
      throw incomplete(long.first)
    if (!isLast) continue
    const { encoding, text: value } = encodeValue(Buffer.concat(long.parts))
    const { linesBefore, location } = long.first
    long = undefined
    yield { ...entry, linesBefore, location, value, encoding }
  }
  if (long !== undefined) throw incomplete(long.first)
}

function parseEntry({ line, linesBefore, members }: InputRecord): ImportedEntry {
  const name = memberFinder(members)('key')
  const location = `line ${line}${typeof name === 'string' ? `: key ${JSON.stringify(shortKey(name))}` : ''}`
  try {
    const { size, type } = members
    if (type === 'file') {
      const facts = parseMembers(FILE, members, ['type', 'part', 'more', 'content'])
      const content = typeof members['content'] === 'string' ? decodeBase64(members['content']) : undefined
      if (content === undefined) throw new Error('content is not base64')
      return { location, linesBefore, key: facts.key, value: '', file: { ...parsePosition(members), facts, content } }
    }
    const isLong = type === 'string' && typeof size === 'number'
    if (type === 'string' && !isLong && members['value'] === '')
      throw new Error('the list does not have this long value. Use "insic export"')
    if (isLong && size > LONG_VALUE_BYTES_MAX) throw new Error(`size must be at most ${LONG_VALUE_BYTES_MAX}`)
    const part = type === undefined || isLong ? undefined : parsePart(members)
    const { key, keyEncoding, db, space, value, encoding, ttlMs, expiresAt } =
      part === undefined
        ? parseMembers(ENTRY, members, isLong ? ['type', 'part', 'more', 'size'] : [])
        : parseMembers(ENTRY, { ...members, value: '' }, ['type', 'part', 'more', ...EXPORT_SECTIONS])
    if (part !== undefined && decodeKey(key, keyEncoding ?? null) === undefined) throw new Error('key is not base64')
    if (part !== undefined && (ttlMs ?? 1) <= 0 && ttlMs !== REDIS_NEVER_MS) throw new Error('ttl_ms must be positive')
    const expiresMs = typeof expiresAt === 'string' ? parseExpiration(expiresAt) : undefined
    return {
      location,
      linesBefore,
      key,
      keyEncoding: keyEncoding ?? undefined,
      db: db ?? undefined,
      space: parseSpace(space ?? undefined),
      part,
      value,
      encoding: parseEncoding(encoding ?? undefined, value),
      ttlMs: ttlMs === REDIS_NEVER_MS ? undefined : (ttlMs ?? undefined),
      expiresMs,
      isExact: space === 'cache',
    }
  } catch (error) {
    throw invalidArgument(`${location}: ${messageOf(error)}`)
  }
}

/** Accepts the same spellings as the API. A key with a misspelled expiration would never expire, so unknown members are errors. */
function parseMembers<Value>(shape: Shape<Value>, json: Members, others: readonly string[]): Value {
  const names = Object.keys(shape.schema['properties'] ?? {})
  const members: Record<string, unknown> = {}
  for (const name of Object.keys(json)) {
    if (others.includes(name)) continue
    const known = knownName(name, names)
    if (known === undefined) throw new Error(`unknown field '${name}'. Valid fields: ${names.join(', ')}`)
    if (known === name || !(known in members)) members[known] = json[name]
  }
  return shape.fromWire(members)
}

function parseSpace(space: string | undefined): Space | undefined {
  if (space === undefined || space === 'value' || space === 'cache') return space
  throw new Error('space can only be value or cache')
}

function parseEncoding(encoding: string | undefined, value: string): 'base64' | undefined {
  if (encoding === undefined) return undefined
  if (encoding !== 'base64') throw new Error('encoding can only be base64. Omit it if the value is text')
  if (decodeBase64(value) === undefined) throw new Error('value is not base64')
  return encoding
}

/** Without a zone, the time would depend on the machine. */
function parseExpiration(expiresAt: string): number {
  const expiresMs = parseTime(expiresAt)
  if (expiresMs !== null) return expiresMs
  throw new Error('expires_at must be an existing date with a time zone, such as 2031-01-02T03:04:05Z')
}
