// Reads the entries of a file for `import`: an export, the output of `iterate entries -o json`, or JSON or CSV from another program.
import { messageOf } from '../../base/errors.ts'
import { memberFinder, unknownMember } from '../../base/member-finder.ts'
import { peek } from '../../base/peek.ts'
import { parseTime } from '../../base/time-text.ts'
import { decodeKey } from '../../contract/encoded-key.ts'
import type { KeyEncoding } from '../../contract/encoded-key.ts'
import { decodeBase64 } from '../../contract/encoded-value.ts'
import {
  anything,
  choice,
  integer,
  listOf,
  mapOf,
  nullable,
  object,
  optional,
  string,
  time,
} from '../../contract/shape.ts'
import type { ValueOf } from '../../contract/shape.ts'
import { TTL_MS_MAX } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import { invalidArgument } from '../command.ts'
import { SECTIONS, parsePart } from './collection-parts.ts'
import type { Part } from './collection-parts.ts'
import { requireNoFence, rowsOf } from './import-csv.ts'
import type { Columns, Row } from './import-csv.ts'
import { objectsOf } from './json-objects.ts'
import type { ObjectText } from './json-objects.ts'
import { shortKey } from './left-out.ts'

/** Redis reports this TTL for keys that do not expire. */
export const REDIS_NEVER_MS = -1

/** An entry in the file. */
const ENTRY = object({
  key: string(),
  keyEncoding: optional(nullable(choice('base64', 'escaped'))),
  db: optional(nullable(integer())),
  value: string(),
  encoding: optional(nullable(string())),
  ttlMs: optional(nullable(integer())),
  expiresAt: optional(nullable(time)),
  // Part of a page. It is not imported.
  revision: optional(anything),
})
const MEMBERS = Object.keys(ENTRY.schema['properties'] ?? {})
/** What a line with a part of a collection has instead of a value. */
const PART_MEMBERS: ReadonlySet<string> = new Set(['type', 'part', 'more', ...SECTIONS])

/** The entries that `iterate entries` prints. */
const PAGE = listOf(mapOf(anything))

type Members = Readonly<Record<string, unknown>>

/** An entry to store. */
export interface ImportedEntry extends Pick<ObjectText, 'linesBefore'> {
  /** Its line and key, for errors. */
  readonly location: string
  readonly key: string
  readonly keyEncoding?: KeyEncoding | undefined
  readonly db?: number | undefined
  /** By default, that of the command. */
  readonly space?: Space
  /** Present if the key is a collection. Its value is empty then. */
  readonly part?: Part
  readonly value: string
  readonly encoding: 'base64' | undefined
  readonly ttlMs: number | undefined
  /** When it expires, unless its TTL counts from the import. */
  readonly expiresMs?: number | undefined
  /** Called if the value is too large for the server. Without it, the import fails. */
  readonly leaveOut?: () => void
}

export const hasExpired = ({ expiresMs = Infinity }: ImportedEntry): boolean => expiresMs <= Date.now()

/** The TTL to send now. An entry can wait a long time for its batch. */
export const ttlOf = ({ expiresMs, ttlMs }: ImportedEntry): number | undefined =>
  expiresMs === undefined ? ttlMs : Math.max(1, expiresMs - Date.now())

/** Enough to recognize a format. */
const START_CHARS = 4096

/** Includes expired entries, because they replace earlier ones for the same key. */
export async function* entriesIn(
  chunks: AsyncIterable<string>,
  skippedLines: number,
  columns: Columns,
): AsyncGenerator<ImportedEntry> {
  for await (const { members, line, linesBefore } of recordsIn(chunks, skippedLines, columns)) {
    const key = memberFinder(members)('key')
    const location = `line ${line}${typeof key === 'string' ? `: key ${JSON.stringify(shortKey(key))}` : ''}`
    yield { ...parseEntry(members, location), location, linesBefore }
  }
}

async function* recordsIn(
  chunks: AsyncIterable<string>,
  skippedLines: number,
  columns: Columns,
): AsyncGenerator<Row & Pick<ObjectText, 'linesBefore'>> {
  const startOf = (first: readonly string[]): string => first.join('').slice(0, START_CHARS)
  // A pipe may deliver its JSON slowly.
  const isEnough = (first: readonly string[]): boolean =>
    isJson(startOf(first), 0) || startOf(first).length === START_CHARS
  const { first, all } = await peek(chunks, isEnough)
  const start = startOf(first)
  if ((columns.key ?? columns.value) === undefined && isJson(start, skippedLines)) {
    for await (const { text, line, linesBefore } of objectsOf(all, skippedLines)) {
      for (const members of parseObject(text, line)) yield { members, line, linesBefore }
    }
  } else {
    for await (const row of rowsOf(all, start, columns, skippedLines)) yield { ...row, linesBefore: row.line - 1 }
  }
}

/** Skipped lines can have anything. A comment or a code fence above JSON does not make it CSV. */
const isJson = (start: string, skippedLines: number): boolean =>
  /^\s*[[{]/.test(start) ||
  /^(?:\s*(?:\/\/|#|```|~~~).*\r?\n)+[\s[]*\{\s*"/.test(start) ||
  /^[\s[]*\{\s*"/.test(start.split('\n').slice(skippedLines).join(''))

/** An entry, or all entries on a page. */
function parseObject(text: string, line: number): readonly Members[] {
  if (!text.startsWith('{')) {
    requireNoFence(text, line)
    throw invalidArgument(`line ${line}: not a JSON object`)
  }
  try {
    const json = JSON.parse(text) as Members
    return json['entries'] === undefined ? [json] : PAGE.fromWire(json['entries'])
  } catch (error) {
    // The position would be relative to the object.
    throw invalidArgument(`line ${line}: ${messageOf(error).replace(/ in JSON at position .*/, '')}`)
  }
}

function parseEntry(json: Members, location: string): Omit<ImportedEntry, 'location' | 'linesBefore'> {
  try {
    if (json['type'] === 'string' && json['value'] === '')
      throw new Error('the list does not have this long value. Use "insic export"')
    const part = json['type'] === undefined ? undefined : parsePart(json)
    const others = (): Members => Object.fromEntries(Object.entries(json).filter(([name]) => !PART_MEMBERS.has(name)))
    const { key, keyEncoding, db, value, encoding, ttlMs, expiresAt } = parseMembers(
      part === undefined ? json : { ...others(), value: '' },
    )
    if (part !== undefined && decodeKey(key, keyEncoding ?? null) === undefined) throw new Error('key is not base64')
    if (part !== undefined && (ttlMs ?? 1) <= 0 && ttlMs !== REDIS_NEVER_MS) throw new Error('ttl_ms must be positive')
    const expiresMs = typeof expiresAt === 'string' ? parseExpiration(expiresAt) : undefined
    const leftMs = expiresMs === undefined ? (ttlMs ?? undefined) : expiresMs - Date.now()
    // Otherwise, setting the TTL would fail, but the collection would still replace its key.
    if (part !== undefined && (leftMs ?? 0) > TTL_MS_MAX) throw new Error('the TTL must be at most 1,000 years')
    const entry = {
      ...(part && { part }),
      key,
      keyEncoding: keyEncoding ?? undefined,
      db: db ?? undefined,
      value,
      encoding: parseEncoding(encoding, value),
    }
    if (expiresMs === undefined) return { ...entry, ttlMs: ttlMs === REDIS_NEVER_MS ? undefined : leftMs }
    return { ...entry, ttlMs: leftMs, expiresMs }
  } catch (error) {
    throw invalidArgument(`${location}: ${messageOf(error)}`)
  }
}

/** Accepts the same spellings as the API. A key with a misspelled expiration would never expire, so other members are errors. */
function parseMembers(json: Members): ValueOf<typeof ENTRY> {
  const unknown = unknownMember(Object.keys(json), MEMBERS)
  if (unknown !== undefined) throw new Error(`unknown field '${unknown}'. Valid fields: ${MEMBERS.join(', ')}`)
  const find = memberFinder(json)
  return ENTRY.fromWire(Object.fromEntries(MEMBERS.map((name) => [name, find(name)])))
}

function parseEncoding(encoding: string | null | undefined, value: string): 'base64' | undefined {
  if (encoding === null || encoding === undefined) return undefined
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
