// Reads an export, and fails unless its last line proves that it is complete and unchanged.
import { createHash } from 'node:crypto'
import { peek } from '../../base/peek.ts'
import {
  EXPORT_END,
  EXPORT_FAILURE,
  EXPORT_HEADER,
  EXPORT_MARKS,
  EXPORT_VERSION,
  ExportProof,
} from '../../contract/export-format.ts'
import type { ExportHeader } from '../../contract/export-format.ts'
import type { Shape } from '../../contract/shape.ts'
import { invalidArgument } from '../command.ts'
import { entriesOfRecords } from './import-entry.ts'
import type { ImportedEntry, InputRecord, Members } from './import-entry.ts'

export const EXPORT_START = `{"${EXPORT_MARKS.header}":`
const END_START = `{"${EXPORT_MARKS.end}":`
const FAILURE_START = `{"${EXPORT_MARKS.failure}":`
const OBJECT: Pick<Shape<Members>, 'fromWire'> = { fromWire: (json) => Object(json) as Members }
/** The largest member of a collection fits, as base64. */
const LINE_CHARS_MAX = 400 * 1024 * 1024

export const damagedExport = (problem: string): Error =>
  invalidArgument(
    `${problem}. Export again. To import an export that you have edited, remove its first and last line: sed '/^{"insi_export/d' FILE | insic import`,
  )

/** The advice for an edited export would import a part of this one without an error. */
const incompleteExport = (place: string): Error =>
  invalidArgument(`the export is incomplete, because it ends ${place}. Export again`)

export async function readExport(
  chunks: AsyncIterable<string>,
): Promise<{ readonly header: ExportHeader; readonly entries: AsyncIterable<ImportedEntry> }> {
  const { first, all } = await peek(provenLines(chunks), (some) => some.flat().length > 0)
  const [text = ''] = first.flat()
  async function* records(): AsyncGenerator<InputRecord, void> {
    let line = 0
    for await (const lines of all) {
      for (const one of lines)
        if (++line > 1) yield { members: parseLine(OBJECT, one, line), line, linesBefore: line - 1 }
    }
  }
  return { header: parseLine(EXPORT_HEADER, text, 1), entries: entriesOfRecords(records()) }
}

/** Only checks the proof. Resolves with the number of keys and files. */
export async function checkExport(chunks: AsyncIterable<string>): Promise<number> {
  const proof = new ExportProof(createHash('sha256'))
  for await (const _ of provenLines(chunks, proof));
  return proof.entries + proof.files
}

/** All lines before the last one, several at a time. */
async function* provenLines(
  chunks: AsyncIterable<string>,
  proof = new ExportProof(createHash('sha256')),
): AsyncGenerator<string[], void> {
  let line = 0
  let hasEnded = false
  for await (const lines of linesOf(chunks)) {
    const content: string[] = []
    for (const text of lines) {
      line += 1
      if (line === 1 && parseLine(OBJECT, text, line)[EXPORT_MARKS.header] !== EXPORT_VERSION)
        throw invalidArgument('the export has an unknown format. Import it with a newer version of insic')
      if (hasEnded ? text.trim() !== '' : line > 1 && text.startsWith(EXPORT_START))
        throw invalidArgument(`line ${line}: something else follows the export. Import one export at a time`)
      if (text.startsWith(FAILURE_START))
        throw invalidArgument(`the export has failed: ${parseLine(EXPORT_FAILURE, text, line).message}`)
      if (text.startsWith(END_START)) {
        hasEnded = proof.matches(parseLine(EXPORT_END, text, line))
        if (!hasEnded) throw damagedExport('the export was changed: its checksum does not match')
      } else if (!hasEnded) {
        content.push(text)
        // Within a JSON string, these quotes would be escaped.
        if (line > 1 && !text.includes('"more":true')) proof[text.includes('"type":"file"') ? 'files' : 'entries'] += 1
        proof.add(`${text}\n`)
      }
    }
    yield content
  }
  if (!hasEnded) throw incompleteExport(`too early, after line ${line}`)
}

/** The lines that end in each chunk. Only the last line of an export needs no line break. */
async function* linesOf(chunks: AsyncIterable<string>): AsyncGenerator<string[], void> {
  let rest = ''
  for await (const chunk of chunks) {
    const lines = chunk.split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop() ?? ''
    if (rest.length > LINE_CHARS_MAX) throw damagedExport('a line of the export is too long')
    yield lines.map((text) => (text.endsWith('\r') ? text.slice(0, -1) : text))
  }
  if (rest.startsWith(END_START) && rest.trimEnd().endsWith('}')) yield [rest]
  else if (rest.trim() !== '') throw incompleteExport('in the middle of a line')
}

function parseLine<Value>(shape: Pick<Shape<Value>, 'fromWire'>, text: string, line: number): Value {
  try {
    return shape.fromWire(JSON.parse(text))
  } catch {
    throw damagedExport(`line ${line} of the export is damaged`)
  }
}
