// What an import has done so far, and how that is shown: as progress, as a result, or after an error.
import { entriesText } from '../output.ts'
import type { ImportWriter } from './import-writer.ts'
import { LeftOut } from './left-out.ts'

export class ImportReport {
  readonly isComparing: boolean
  readonly leftOut = new LeftOut()
  readonly differences = new LeftOut()
  readonly advice: string[] = []
  /** Undefined until something can be written. */
  writer: ImportWriter | undefined
  /** 0 if it is unknown. */
  expectedCount = 0
  comparedCount = 0
  /** Keys that only Insi had. */
  deletedCount = 0

  constructor(isComparing: boolean) {
    this.isComparing = isComparing
  }

  get isRight(): boolean {
    return this.leftOut.isEmpty && this.differences.isEmpty
  }

  /** Such as "2 entries and 1 file". */
  get written(): string {
    const [keyCount, fileCount] = [this.writer?.tally.keyCount ?? 0, this.writer?.files.storedCount ?? 0]
    return entriesText(keyCount) + (fileCount === 0 ? '' : ` and ${fileCount} ${fileCount === 1 ? 'file' : 'files'}`)
  }

  progress(): string {
    const { comparedCount, expectedCount, writer } = this
    return (
      (comparedCount > 0 || this.isComparing ? `compared ${entriesText(comparedCount)}` : this.written) +
      (expectedCount > 0 ? ` of ${expectedCount}` : '') +
      (writer?.memberCount ? `, ${writer.memberCount} members` : '') +
      (writer?.files.sentBytes ? `, ${Math.round(writer.files.sentBytes / 2 ** 20)} MiB of files` : '')
    )
  }

  summary(): string {
    if (this.isComparing) return `Compared ${entriesText(this.comparedCount)}.${this.isRight ? ' No differences.' : ''}`
    const remaining = this.#remainingCount
    return `Imported ${this.written}${remaining === undefined ? '' : `, but the cache is full. Remaining: ${remaining}`}.`
  }

  findings(): string[] {
    return [
      ...(this.writer?.tally.changeLines() ?? []),
      ...this.leftOut.lines(this.isComparing ? 'Not compared:' : 'Not imported:'),
      ...(this.deletedCount === 0 ? [] : [`Deleted keys that only Insi had: ${this.deletedCount}.`]),
      ...this.differences.lines('Differences:'),
      ...this.advice,
    ]
  }

  toJSON(): object {
    const { differences, leftOut, writer } = this
    return {
      entries: writer?.tally.keyCount ?? this.comparedCount,
      files: writer?.files.storedCount || undefined,
      deleted: this.deletedCount + (writer?.tally.deletedCount ?? 0) || undefined,
      differences: differences.isEmpty ? undefined : differences,
      replaced: writer?.tally.replacedCount || undefined,
      repeated: writer?.tally.repeatedCount || undefined,
      remaining: this.#remainingCount,
      left_out: leftOut.isEmpty ? undefined : leftOut,
    }
  }

  /** Undefined if nothing was evicted. */
  get #remainingCount(): number | undefined {
    const { writer } = this
    return writer?.evictedCount ? writer.tally.keyCount - writer.evictedCount : undefined
  }
}
