// Cuts what a large job has changed in a space into the parts of its commit.
import { OPERATIONS_BYTES_MAX } from '../contract/limits.ts'
import { isPageKey, summaryOf } from '../state/collection-records.ts'
import { partPayload } from '../state/commands/part-codec.ts'
import type { ChangedRecord } from './effects.ts'
import type { Batch, BatchLimits, Effects } from './formats.ts'

const PART_BYTES_MAX = 256 * 1024
const OVERHEAD_BYTES = 24
/** Removing a record is this much faster than replicating it. */
const REMOVAL_FACTOR = 8

type Event = Parameters<typeof partPayload.encode>[0]['events'][number]

type Notice = Effects['notices'][number]

/** How much work it is to apply a change, as if it were all bytes to replicate. */
export const workBytesOf = ({ key, value }: ChangedRecord, beforeBytes: number): number =>
  key.length + (value?.length ?? 0) + beforeBytes / REMOVAL_FACTOR

const emptyPart = () => ({
  changes: [] as ChangedRecord[],
  events: [] as Event[],
  notices: null as Notice[] | null,
  sizeBytes: 0,
})

export class CommitParts {
  readonly #batchLimits: BatchLimits
  readonly #seenAtMs: number
  readonly #parts: Buffer[] = []
  #open = emptyPart()
  /** As long as all keys fit into one part, which watchers then get together. Null after that. */
  #keys: (readonly [ChangedRecord, sizeBytes: number])[] | null = []
  #keysBytes = 0
  readonly #counts = { recordCount: 0, eventCount: 0, keptBytes: 0 }

  constructor({ nowMs, batchLimits }: Pick<Batch, 'nowMs' | 'batchLimits'>) {
    this.#batchLimits = batchLimits
    this.#seenAtMs = Math.floor(nowMs)
  }

  add(record: ChangedRecord, beforeBytes: number): void {
    const { isCollection, key, value } = record
    const sizeBytes = workBytesOf(record, beforeBytes)
    this.#counts.recordCount += Number(value !== null)
    if (value !== null && !isPageKey(key))
      this.#counts.keptBytes += key.length + (isCollection ? summaryOf(value).sizeBytes : value.length)
    if (this.#keys === null || isPageKey(key)) return void this.#partFor(sizeBytes).changes.push(record)
    this.#keysBytes += sizeBytes
    if (
      this.#keys.push([record, sizeBytes]) <= this.#batchLimits.keyCountMax &&
      this.#keysBytes <= OPERATIONS_BYTES_MAX
    )
      return
    for (const [one, itsBytes] of this.#keys) this.#partFor(itsBytes).changes.push(one)
    this.#keys = null
  }

  /** Removes and returns the parts that are complete. */
  take(): Buffer[] {
    return this.#parts.splice(0)
  }

  end(events: readonly Event[], notices: readonly Notice[]): Omit<Effects['staged'][number], 'space'> {
    const { changes } = this.#partFor(this.#keys === null ? 0 : this.#keysBytes)
    for (const [one] of this.#keys ?? []) changes.push(one)
    for (const one of notices) (this.#partFor(one.key.length + one.event.length).notices ??= []).push(one)
    for (const one of events) this.#partFor(one.topic.length + one.data.length).events.push(one)
    this.#partFor(Infinity)
    return { ...this.#counts, parts: this.#parts, eventCount: events.length, isSplit: this.#keys === null }
  }

  #partFor(sizeBytes: number) {
    const count = this.#open.changes.length + this.#open.events.length + (this.#open.notices?.length ?? 0)
    if (count > 0 && (count >= this.#batchLimits.partRecordsMax || this.#open.sizeBytes + sizeBytes > PART_BYTES_MAX)) {
      const part = { ...this.#open, seenAtMs: this.#seenAtMs }
      this.#parts.push(partPayload.encode(part, Math.ceil(this.#open.sizeBytes) + count * OVERHEAD_BYTES))
      this.#open = emptyPart()
    }
    this.#open.sizeBytes += sizeBytes
    return this.#open
  }
}
