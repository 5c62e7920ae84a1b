// Determines the tables of a LevelDB database from its files CURRENT and MANIFEST. The directory may contain other tables that a compaction
// is writing or that a crash has left behind.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { ByteReader } from '../../base/byte-codec.ts'
import { logRecordsIn } from './log-file.ts'
import { DamagedFile } from './table-file.ts'

/** The tags of the fields in a manifest record. */
const FIELDS = {
  comparator: 1,
  logNumber: 2,
  nextFile: 3,
  lastSequence: 4,
  compactPointer: 5,
  deleted: 6,
  added: 7,
  previousLog: 9,
}

/** A database's files, by number. */
export interface LiveFiles {
  /** Sizes in bytes. */
  readonly tables: ReadonlyMap<number, number>
  /** The oldest write-ahead log that is still needed, or 0. */
  readonly logNumber: number
}

/**
 * Reads the manifest of the database in `directory`. Throws MalformedBytes. LevelDB only starts a new manifest when it opens the database, so
 * it can have grown to gigabytes.
 */
export async function readManifest(directory: string): Promise<LiveFiles> {
  const name = await readFile(path.join(directory, 'CURRENT'), 'latin1')
  if (!/^MANIFEST-\d+\n$/.test(name)) throw new DamagedFile('CURRENT does not refer to a manifest')
  const files = { tables: new Map<number, number>(), logNumber: 0 }
  for await (const records of logRecordsIn(path.join(directory, name.trimEnd()))) {
    for (const record of records) applyChange(files, new ByteReader(record))
  }
  return files
}

function applyChange(files: { tables: Map<number, number>; logNumber: number }, change: ByteReader): void {
  const { tables } = files
  while (!change.atEnd) {
    const field = change.varint()
    if (field === FIELDS.comparator) skipText(change)
    else if (field === FIELDS.logNumber) files.logNumber = change.varint()
    else if (field === FIELDS.compactPointer) {
      change.varint()
      skipText(change)
    } else if (field === FIELDS.deleted) {
      change.varint()
      tables.delete(change.varint())
    } else if (field === FIELDS.added) {
      change.varint()
      tables.set(change.varint(), change.varint())
      skipText(change)
      skipText(change)
    } else if (Object.values(FIELDS).includes(field)) change.varint()
    else throw new DamagedFile('it contains an invalid record')
  }
}

function skipText(reader: ByteReader): void {
  reader.raw(reader.varint())
}
