// The format of an export: one JSON object per line. The first line says where it is from, and the last one proves that it is complete.
// docs/reference/IMPORT-REFERENCE.md describes the entries between them. This also runs in browsers, so the caller provides the hash function.
import { SPACES } from './grant.ts'
import { boolean, choice, count, listOf, named, nullable, object, string, time } from './shape.ts'
import type { ValueOf } from './shape.ts'

export const EXPORT_CONTENT_TYPE = 'application/x-ndjson'
export const EXPORT_VERSION = 1

/** The first member of each line that is not an entry. */
export const EXPORT_MARKS = { header: 'insi_export', end: 'insi_export_end', failure: 'insi_export_error' } as const

/** Some of a tenant's keys. Prefixes and keys have the key encoding `escaped`. */
const SCOPE = object({
  space: choice(...SPACES),
  /** Null for all databases, and for files. */
  db: nullable(count()),
  /** An empty prefix matches all keys. */
  prefixes: listOf(string('')),
  /** Single keys that no prefix includes. */
  keys: listOf(string()),
})
export type ExportScope = ValueOf<typeof SCOPE>

export const EXPORT_HEADER = object({
  version: named(EXPORT_MARKS.header, count(EXPORT_VERSION)),
  tenant: string('shop'),
  clusterId: string(),
  insiVersion: string(),
  /** The moment that the export shows. Like expirations, it is by the wall clock, even if the cluster's time is ahead. */
  createdAt: time,
  cacheDatabases: listOf(count(1)),
  /**
   * What was asked for, as far as the API key may read it. A key in one of these scopes that has no line did not exist. About other keys,
   * the export says nothing. Scopes do not overlap.
   */
  covers: listOf(SCOPE),
})
export type ExportHeader = ValueOf<typeof EXPORT_HEADER>

export const EXPORT_END = object({
  isEnd: named(EXPORT_MARKS.end, boolean()),
  /** Keys of values and of the cache. One with several lines counts once. */
  entries: count(),
  files: count(),
  /** In hex. Covers all earlier lines, each as UTF-8 followed by a line feed. */
  sha256: string(),
})
export type ExportEnd = ValueOf<typeof EXPORT_END>

/** The server sends this instead of the last line, and then breaks the connection. */
export const EXPORT_FAILURE = object({ errorType: named(EXPORT_MARKS.failure, string()), message: string() })

/** A line has at most so many bytes of a long string or a file. A line with several members of a collection has fewer. */
export const EXPORT_PART_BYTES_MAX = 768 * 1024

/** Only streams have more than members. docs/reference/IMPORT-REFERENCE.md describes the rows. */
export const EXPORT_SECTIONS = ['members', 'ids', 'groups', 'consumers', 'pending'] as const
export type ExportSection = (typeof EXPORT_SECTIONS)[number]

/** The values of the headers that a file was uploaded with. Absent if it has none. */
export interface FileHeaders {
  readonly content_disposition?: string | undefined
  readonly cache_control?: string | undefined
  readonly content_language?: string | undefined
  /** An upload only takes this as the header `Expires`. */
  readonly expires?: string | undefined
}

/** As `createHash('sha256')` of Node.js returns it. */
export interface Sha256 {
  update(data: string | Uint8Array): unknown
  digest(encoding: 'hex'): string
}

/** Computes the last line from the lines before it. */
export class ExportProof {
  entries = 0
  files = 0
  readonly #hash: Sha256

  constructor(hash: Sha256) {
    this.#hash = hash
  }

  /** Takes the next text or bytes. Each line ends with a line feed. The caller counts `entries` and `files`. */
  add(lines: string | Uint8Array): void {
    this.#hash.update(lines)
  }

  /** Can only be called once. */
  end(): ExportEnd {
    return { isEnd: true, entries: this.entries, files: this.files, sha256: this.#hash.digest('hex') }
  }

  /** Whether `end` belongs to the lines that were added. Can only be called once, instead of end(). */
  matches(end: ExportEnd): boolean {
    const own = this.end()
    return own.sha256 === end.sha256 && own.entries === end.entries && own.files === end.files
  }
}
