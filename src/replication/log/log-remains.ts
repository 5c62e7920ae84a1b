// Reads the intact parts of a damaged log. Only a node that has no other copy of its data needs this.
import { must } from '../../base/assert.ts'
import { decodeMembership } from '../../raft/membership.ts'
import type { Entry, LogIndex, Membership, Term } from '../../raft/types.ts'
import type { Disk } from '../../storage/disk.ts'
import { isUnfinishedCreation, segmentsIn } from './recovery.ts'
import { RecordKind, correctRecord, entryKindOf, findRecord, isZero, readRecord } from './record.ts'
import type { LogRecord } from './record.ts'
import { SEGMENT_HEADER_BYTES, decodeSegmentHeader } from './segment.ts'
import { corruptionOf } from './tail.ts'

/** Reads the log in `directory` without changing it. Returns the entries after `appliedIndex`. */
export async function readRemains(disk: Disk, directory: string, appliedIndex: LogIndex): Promise<LogRemains> {
  const remains = new LogRemains(directory, appliedIndex)
  const segments = await segmentsIn(disk, directory)
  for (const { name } of segments) {
    const bytes = must(await disk.readFile(`${directory}/${name}`), `${name} was there`)
    remains.readSegment(name, bytes, name === segments.at(-1)?.name)
  }
  remains.finish()
  return remains
}

/** The intact parts of a damaged log. */
export class LogRemains {
  /** The entries after the applied index, up to the first gap. */
  readonly entries: Entry[] = []
  /** The log was truncated up to this index, so the state had reached it. */
  baseIndex: LogIndex = 0
  /** The last entry that the log is known to have had. */
  lastIndex: LogIndex = 0
  lastTerm: Term = 0
  /** False if the damage may have hidden later entries. */
  isEndKnown = true
  /** Null unless it is certain that the damage has not hidden a newer one. */
  membership: Membership | null = null
  /** Damaged locations. */
  readonly faults: string[] = []
  readonly #directory: string
  readonly #appliedIndex: LogIndex
  readonly #found = new Map<LogIndex, Entry>()
  #membershipIndex: LogIndex = 0
  /** The last entry that may have been hidden by damage. */
  #hiddenThrough: LogIndex = 0

  constructor(directory: string, appliedIndex: LogIndex) {
    this.#directory = directory
    this.#appliedIndex = appliedIndex
  }

  readSegment(name: string, bytes: Buffer, isLast: boolean): void {
    const header = decodeSegmentHeader(bytes)
    if (header === undefined) {
      if (!isLast || !isUnfinishedCreation(bytes)) this.#damaged(name, 0)
      return
    }
    this.#reached(header.lastIndex)
    let offset = SEGMENT_HEADER_BYTES
    let batchStart = 0
    for (;;) {
      const record = readRecord(bytes, offset, header.salt)
      if (record !== undefined) {
        this.#take(record)
        batchStart = record.batchStart
        offset += record.sizeBytes
        continue
      }
      if (isZero(bytes, offset, bytes.length)) return
      const isInterrupted = corruptionOf({ bytes, salt: header.salt, offset, batchStart }) === undefined
      if (isLast && isInterrupted) return
      if (correctRecord(bytes, offset, header.salt)) {
        this.faults.push(`${this.#directory}/${name} at offset ${offset}`)
        continue
      }
      this.#damaged(name, offset)
      const next = findRecord(bytes, offset + 1, header.salt)
      if (next === undefined) return
      offset = next.offset
    }
  }

  /** Call this after the last segment. */
  finish(): void {
    for (let index = this.#appliedIndex + 1; ; index++) {
      const entry = this.#found.get(index)
      if (entry === undefined) break
      this.entries.push(entry)
    }
    if (!this.isEndKnown || this.#hiddenThrough > this.#membershipIndex) this.membership = null
  }

  #take({ index, kind, payload, term }: LogRecord): void {
    const entryKind = entryKindOf(kind)
    this.lastTerm = Math.max(this.lastTerm, term)
    if (kind === RecordKind.hardState) return
    // An entry always follows the last one. If it does not, the record that truncated the log is damaged.
    const isReplacing = entryKind !== undefined && index <= this.lastIndex
    if (kind === RecordKind.truncate || kind === RecordKind.reset || isReplacing) {
      for (const known of this.#found.keys()) if (known >= index) this.#found.delete(known)
      this.lastIndex = kind === RecordKind.reset ? index : index - 1
    }
    if (entryKind !== undefined) {
      this.#reached(index - 1)
      this.lastIndex = Math.max(this.lastIndex, index)
      if (index > this.#appliedIndex) this.#found.set(index, { index, term, kind: entryKind, data: payload })
    }
    const isBase = kind === RecordKind.cut || kind === RecordKind.reset
    if (isBase) {
      this.baseIndex = index
      this.lastIndex = Math.max(this.lastIndex, index)
    }
    if ((!isBase && entryKind !== 'membership') || index < this.#membershipIndex) return
    this.#membershipIndex = index
    this.membership = decodeMembership(payload)
  }

  /** Entries are numbered, so a later one shows how many the damage has hidden. */
  #reached(index: LogIndex): void {
    if (!this.isEndKnown) this.#hiddenThrough = index
    this.lastIndex = Math.max(this.lastIndex, index)
    this.isEndKnown = true
  }

  #damaged(name: string, offset: number): void {
    this.faults.push(`${this.#directory}/${name} at offset ${offset}`)
    this.isEndKnown = false
  }
}
