// Recognizes the file of an import, and reads its entries: an export, the output of `iterate entries -o json`, or other JSON or CSV.
import { messageOf } from '../../base/errors.ts'
import { peek } from '../../base/peek.ts'
import { EXPORT_MARKS } from '../../contract/export-format.ts'
import type { ExportHeader } from '../../contract/export-format.ts'
import { anything, listOf, mapOf } from '../../contract/shape.ts'
import { invalidArgument } from '../command.ts'
import { EXPORT_START, damagedExport, readExport } from './export-reader.ts'
import { requireNoFence, rowsOf } from './import-csv.ts'
import type { Columns } from './import-csv.ts'
import { entriesOfRecords } from './import-entry.ts'
import type { ImportedEntry, InputRecord, Members } from './import-entry.ts'
import { objectsOf } from './json-objects.ts'

/** The entries that `iterate entries` prints. */
const PAGE = listOf(mapOf(anything))

/** Enough to recognize a format. */
const START_CHARS = 4096

export interface ImportedFile {
  /** Only an export has one. Its entries include those in the skipped lines, because its proof covers them. */
  readonly header?: ExportHeader
  readonly entries: AsyncIterable<ImportedEntry>
}

export async function readFile(
  chunks: AsyncIterable<string>,
  skippedLines: number,
  columns: Columns,
): Promise<ImportedFile> {
  const startOf = (first: readonly string[]): string => first.join('').slice(0, START_CHARS)
  // A pipe may deliver its JSON slowly.
  const isEnough = (start: string): boolean =>
    (isJson(start, 0) && start.length >= EXPORT_START.length) || start.length === START_CHARS
  const { first, all } = await peek(chunks, (some) => isEnough(startOf(some)))
  const start = startOf(first)
  if (start.length < START_CHARS && start.trim() === '')
    throw invalidArgument('the input is empty. If it comes from an export, check whether that failed')
  const isCsv = (columns.key ?? columns.value) !== undefined || !isJson(start, skippedLines)
  if (!isCsv && EXPORT_START.startsWith(start.slice(0, EXPORT_START.length))) return readExport(all)
  async function* records(): AsyncGenerator<InputRecord, void> {
    if (isCsv) {
      for await (const row of rowsOf(all, start, columns, skippedLines)) yield { ...row, linesBefore: row.line - 1 }
    } else {
      for await (const { text, line, linesBefore } of objectsOf(all, skippedLines))
        for (const members of parseObject(text, line)) yield { members, line, linesBefore }
    }
  }
  // A file that is wrong from its beginning needs no server.
  return { entries: (await peek(entriesOfRecords(records()), () => true)).all }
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
    if (json['entries'] !== undefined && !(EXPORT_MARKS.end in json)) return PAGE.fromWire(json['entries'])
    if (!Object.values(EXPORT_MARKS).some((mark) => mark in json)) return [json]
  } catch (error) {
    // The position would be relative to the object.
    throw invalidArgument(`line ${line}: ${messageOf(error).replace(/ in JSON at position .*/, '')}`)
  }
  throw damagedExport(`line ${line} belongs to an export whose beginning is missing or was changed`)
}
