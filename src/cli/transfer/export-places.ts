// Decides where the keys of an export go, and refuses a tenant whose Redis clients would not see them there.
import type { ExportHeader, ExportScope } from '../../contract/export-format.ts'
import { DATABASE_COUNT, STANDARD_DATABASE } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import { invalidArgument } from '../command.ts'
import type { ImportedEntry, PlacedEntry } from './import-entry.ts'
import type { Target } from './import-target.ts'

const ALL_DATABASES = Array.from({ length: DATABASE_COUNT }, (_, db) => db)

/** What the command asks for: the cache with `cache import`, and the database in --db. */
export interface Destination {
  readonly space: Space
  readonly db: number | undefined
}

export class ExportPlaces {
  readonly #header: ExportHeader
  readonly #scopes: readonly (ExportScope & { readonly space: Space })[]
  /** Undefined for what stays as it is in the export. */
  readonly #space: Space | undefined
  readonly #db: number | undefined

  /** --db moves one database. If the export has only its values or only its cache, the command chooses which of the two it becomes. */
  constructor(header: ExportHeader, { db, space }: Destination) {
    this.#header = header
    this.#scopes = header.covers.flatMap((one) => (one.space === 'blob' ? [] : [{ ...one, space: one.space }]))
    const numbers = new Set(this.#scopes.map((one) => one.db))
    if (db !== undefined && (numbers.size !== 1 || numbers.has(null)))
      throw invalidArgument('--db needs an export of one database. Export with --db, or import without it')
    this.#db = db
    this.#space = db !== undefined && new Set(this.#scopes.map((one) => one.space)).size === 1 ? space : undefined
    if (space === 'cache' && this.covers.some((one) => one.space !== 'cache'))
      throw invalidArgument('the export has more than the cache. Use "insic import", which puts each key where it was')
  }

  /** The part of the target that the export is about. */
  get covers(): ExportScope[] {
    return this.#header.covers.map((one) =>
      one.space === 'blob' ? one : { ...one, space: this.#space ?? one.space, db: this.#db ?? one.db },
    )
  }

  readonly place = (entry: ImportedEntry): PlacedEntry => {
    const space = this.#space ?? entry.space ?? 'value'
    return { ...entry, space, db: this.#db ?? entry.db ?? STANDARD_DATABASE[space], isExact: true }
  }

  /** Throws unless Redis clients will see everything that they saw in the tenant of the export. */
  async requireSameCaches({ databases, signal }: Target): Promise<void> {
    const needed = new Map<number, Space>()
    for (const { db: only, space } of this.#scopes) {
      for (const db of only === null ? ALL_DATABASES : [only]) {
        const wasSeen = this.#header.cacheDatabases.includes(db) === (space === 'cache')
        if (wasSeen) needed.set(this.#db ?? db, this.#space ?? space)
      }
    }
    for (const [db, space] of needed) {
      if ((await databases.spaceOf(db, signal)) === space) continue
      const caches: number[] = []
      for (const one of ALL_DATABASES)
        if ((needed.get(one) ?? (await databases.spaceOf(one, signal))) === 'cache') caches.push(one)
      const [wanted, actual] = space === 'cache' ? ['a cache', 'durable'] : ['durable', 'a cache']
      throw invalidArgument(
        `database ${db} must be ${wanted} for this import, but is ${actual}, so Redis clients would not see its keys. First run: insic settings set --cache-databases ${caches.join() || 'none'}`,
      )
    }
  }
}
