// Determines the tables of a LevelDB database from its files CURRENT and MANIFEST. The directory may contain other tables that a compaction
// is writing or that a crash has left behind.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { ByteReader } from '../../base/byte-codec.ts'
import { copyOf } from '../../base/kept-bytes.ts'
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

export interface Table {
  readonly level: number
  readonly number: number
  readonly sizeBytes: number
  readonly smallestKey: Buffer
  readonly largestKey: Buffer
}

/** A database's files, by number. */
export interface LiveFiles {
  readonly tables: ReadonlyMap<number, Table>
  /** The oldest write-ahead log that is still needed, or 0. */
  readonly logNumber: number
}

/** Reads the manifest of the database in `directory`. Throws MalformedBytes. */
export async function readManifest(directory: string): Promise<LiveFiles> {
  return (await Manifest.open(directory)).read()
}

/** A manifest can have many megabytes. Each record is only read once. */
export class Manifest {
  readonly #file: string
  readonly #cursor = { offset: 0 }
  readonly #files = { tables: new Map<number, Table>(), logNumber: 0 }

  private constructor(file: string) {
    this.#file = file
  }

  static async open(directory: string): Promise<Manifest> {
    const name = await readFile(path.join(directory, 'CURRENT'), 'latin1')
    if (!/^MANIFEST-\d+\n$/.test(name)) throw new DamagedFile('CURRENT does not refer to a manifest')
    return new Manifest(path.join(directory, name.trimEnd()))
  }

  /** The next call changes the result. */
  async read(): Promise<LiveFiles> {
    for await (const records of logRecordsIn(this.#file, this.#cursor)) {
      for (const record of records) applyChange(this.#files, new ByteReader(record))
    }
    return this.#files
  }
}

function applyChange(files: { tables: Map<number, Table>; logNumber: number }, change: ByteReader): void {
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
      const [level, number, sizeBytes] = [change.varint(), change.varint(), change.varint()]
      tables.set(number, { level, number, sizeBytes, smallestKey: readKey(change), largestKey: readKey(change) })
    } else if (Object.values(FIELDS).includes(field)) change.varint()
    else throw new DamagedFile('it contains an invalid record')
  }
}

function skipText(reader: ByteReader): void {
  reader.raw(reader.varint())
}

/** A copy, without the sequence number and the type at its end. */
function readKey(reader: ByteReader): Buffer {
  return copyOf(reader.raw(reader.varint()).subarray(0, -8))
}
