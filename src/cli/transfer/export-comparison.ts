// Compares an export with the part of a tenant that it covers, or deletes the keys and files that only the tenant has there.
import { Readable } from 'node:stream'
import type { ExportOptions } from '../../client/export.ts'
import { orMissing } from '../../client/key-values.ts'
import { decodeKey } from '../../contract/encoded-key.ts'
import type { ExportScope } from '../../contract/export-format.ts'
import { DATABASE_COUNT } from '../../contract/limits.ts'
import { invalidArgument } from '../command.ts'
import { textOf } from '../text-input.ts'
import { readExport } from './export-reader.ts'
import { ExportPlaces } from './export-places.ts'
import { idOfKey, nameOfKey } from './import-entry.ts'
import type { KeyPlace, PlacedEntry } from './import-entry.ts'
import type { ImportReport } from './import-report.ts'
import type { Target } from './import-target.ts'
import { KeyRecords } from './key-records.ts'
import { differenceOf, summarizer } from './key-summaries.ts'
import type { Summary } from './key-summaries.ts'
import { deleteKeys, inBatches } from './string-writer.ts'

type Side = 'original' | 'copy'
type Found = KeyPlace & Summary & { readonly side: Side; readonly isFile: boolean }

export class ExportComparison {
  readonly #target: Target
  readonly #report: ImportReport
  readonly #covers: readonly ExportScope[]
  readonly #startMs: number
  readonly #found = new KeyRecords<Found>((one) => (one.isFile ? `file ${one.key}` : idOfKey(one)))
  #hasOriginals = false
  #isReadable: (key: Found) => boolean = () => false

  constructor(target: Target, report: ImportReport, covers: readonly ExportScope[]) {
    this.#target = target
    this.#report = report
    this.#covers = covers
    this.#startMs = target.nowMs()
  }

  /** Returns a function that must get all entries of one side, in order. */
  recorder(side: Side): (entry: PlacedEntry) => void {
    const summaryOf = summarizer(this.#startMs)
    const isCovered = coverageOf(this.#covers)
    return (entry) => {
      const summary = summaryOf(entry)
      if (summary === undefined) return
      const { db, file, key, keyEncoding, space } = entry
      const found = { side, isFile: file !== undefined, space, db, key, keyEncoding, ...summary }
      if (side === 'original' || isCovered(found)) this.#found.add(found)
      this.#hasOriginals ||= side === 'original'
      if (side === 'original' && this.#report.isComparing) this.#report.comparedCount += 1
    }
  }

  /** Exports the target to read it at one moment. To find extra keys, the API key must be able to read all that the file covers. */
  async readCopy(signal: AbortSignal, seeksExtras: boolean): Promise<void> {
    if (this.#covers.length === 0) return
    const bytes = this.#target.insi.export({ ...optionsFor(this.#covers), signal })
    const { entries, header } = await readExport(textOf(Readable.from(bytes, { objectMode: false })))
    const { place } = new ExportPlaces(header, { space: 'value', db: undefined })
    const record = this.recorder('copy')
    this.#isReadable = coverageOf(header.covers)
    for await (const entry of entries) record(place(entry))
    if (seeksExtras && !this.#covers.every((scope) => isWithin(scope, header.covers)))
      throw invalidArgument(
        'the API key cannot read all that the export covers, so it cannot find the keys that only Insi has. Use another API key, or --extra keep',
      )
  }

  /** Call it once both sides are complete. */
  listDifferences(listsExtras: boolean): void {
    const { differences, leftOut } = this.#report
    for (const { copy, key, original } of this.#pairs()) {
      const difference = differenceOf(original, copy, { mayGainTtl: false, nowMs: this.#target.nowMs() })
      const name = decodeKey(key.key, key.keyEncoding ?? null) ?? key.key
      if (!this.#isReadable(key)) leftOut.add('not_readable', name, key.db)
      else if (difference === undefined || (original === undefined && !listsExtras)) continue
      else if (!key.isFile) differences.add(difference, name, key.db)
      else differences.add(original && copy ? 'different_file' : `file_${difference}`, name)
    }
  }

  /** Call it once both sides are complete. A key that has expired in the export counts as one that it does not have. */
  async deleteExtras(): Promise<void> {
    const { insi, nowMs, signal } = this.#target
    const extras = this.#pairs().flatMap(({ copy, original }) =>
      copy !== undefined && (original?.endMs ?? 0) <= nowMs() ? [copy] : [],
    )
    for (const batch of inBatches(extras)) {
      if (!this.#hasOriginals)
        throw invalidArgument('the export is empty, so --extra delete deletes nothing. Check its tenant and its prefix')
      const { files = [], keys = [] } = Object.groupBy(batch, ({ isFile }) => (isFile ? 'files' : 'keys'))
      await deleteKeys(this.#target, keys)
      this.#report.deletedCount += keys.length
      for (const { key } of files) {
        await orMissing(insi.blobs.delete(key, { signal }))
        this.#report.deletedCount += 1
      }
    }
  }

  #pairs() {
    return this.#found.byKey().map((all) => ({
      key: all[0] as Found,
      original: all.find(({ side }) => side === 'original'),
      copy: all.find(({ side }) => side === 'copy'),
    }))
  }
}

/** Asks for all of the scopes, and perhaps for more. */
function optionsFor(scopes: readonly ExportScope[]): ExportOptions {
  const all = <Item>(itemsOf: (scope: ExportScope) => readonly Item[]): Item[] => [...new Set(scopes.flatMap(itemsOf))]
  const [databases, prefixes] = [all(({ db }) => [db]), all((one) => one.prefixes)]
  const hasAllKeys = prefixes.some((key) => nameOfKey({ key, keyEncoding: 'escaped' }) === '')
  return {
    spaces: all(({ space }) => [space]),
    db: (databases.length === 1 ? databases[0] : null) ?? undefined,
    ...(!hasAllKeys && {
      keyEncoding: 'escaped',
      prefixes: prefixes.map((one) => `${one}*`),
      keys: all((one) => one.keys),
    }),
  }
}

function isWithin({ db, keys, prefixes, space }: ExportScope, scopes: readonly ExportScope[]): boolean {
  const nameOf = (key: string): string => nameOfKey({ key, keyEncoding: 'escaped' })
  return (db === null ? Array.from({ length: DATABASE_COUNT }, (_, number) => number) : [db]).every((number) => {
    const here = scopes.filter((one) => one.space === space && (one.db ?? number) === number)
    const starts = here.flatMap((one) => one.prefixes).map(nameOf)
    const hasStart = (key: string): boolean => starts.some((start) => nameOf(key).startsWith(start))
    return prefixes.every(hasStart) && keys.every((key) => hasStart(key) || here.some((one) => one.keys.includes(key)))
  })
}

/** Returns a function that says whether a key is in one of the scopes. */
function coverageOf(scopes: readonly ExportScope[]): (key: Found) => boolean {
  const namesOf = (keys: readonly string[]): string[] => keys.map((key) => nameOfKey({ key, keyEncoding: 'escaped' }))
  const all = scopes.map((one) => ({ ...one, prefixes: namesOf(one.prefixes), keys: new Set(namesOf(one.keys)) }))
  return (key) => {
    const name = nameOfKey(key)
    return all.some(
      ({ db, keys, prefixes, space }) =>
        space === (key.isFile ? 'blob' : key.space) &&
        (db ?? key.db) === key.db &&
        (keys.has(name) || prefixes.some((prefix) => name.startsWith(prefix))),
    )
  }
}
