// Caches the newest log entries in memory, up to a size limit. Entries that are not durable yet are always kept.
import { assert, must } from '../../base/assert.ts'
import { Slabs, kept } from '../../base/kept-bytes.ts'
import type { Entry, LogIndex } from '../../raft/types.ts'

/** Memory overhead of an entry in addition to its data. */
const ENTRY_OVERHEAD_BYTES = 160
/** Replaces removed entries in the array, so that they can be garbage collected. */
const DROPPED: Entry = { index: 0, term: 0, kind: 'noop', data: new Uint8Array(0) }
/** Minimum number of removed entries at the front before the array is compacted. They must also make up at least half of it. */
const RECLAIM_COUNT_MIN = 1024

/** The number of `entries` from `start` up to `end` whose total data size is at most `sizeBytesMax`, but at least one. */
function countWithin(entries: readonly Entry[], start: number, end: number, sizeBytesMax: number): number {
  let sizeBytes = 0
  for (let at = start; at < end; at++) {
    sizeBytes += must(entries[at], 'the range is in the cache').data.length
    if (sizeBytes > sizeBytesMax) return Math.max(1, at - start)
  }
  return end - start
}

export class LogEntryCache {
  readonly #sizeBytesMax: number
  readonly #slabs = new Slabs()
  /** #entries[#dropped + i] has index #firstIndex + i. */
  #entries: Entry[] = []
  #dropped = 0
  #firstIndex: LogIndex = 1
  #sizeBytes = 0

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax
  }

  /** Index of the first cached entry. If the cache is empty, the index of the next entry. */
  get firstIndex(): LogIndex {
    return this.#firstIndex
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  get #count(): number {
    return this.#entries.length - this.#dropped
  }

  push(entry: Entry): void {
    if (this.#count === 0) this.#firstIndex = entry.index
    assert(entry.index === this.#firstIndex + this.#count, `entry ${entry.index} does not follow in the cache`)
    this.#entries.push({ ...entry, data: kept(entry.data, this.#slabs) })
    this.#sizeBytes += entry.data.length + ENTRY_OVERHEAD_BYTES
  }

  /** The entries [from, to), limited to `sizeBytesMax` but at least one if there are any. All of them must be in the cache. */
  slice(from: LogIndex, to: LogIndex, sizeBytesMax: number): Entry[] {
    const start = this.#dropped + from - this.#firstIndex
    const count = countWithin(this.#entries, start, start + to - from, sizeBytesMax)
    return this.#entries.slice(start, start + count)
  }

  truncateFrom(index: LogIndex): void {
    while (this.#count > 0 && this.#firstIndex + this.#count > index) {
      const entry = must(this.#entries.pop(), 'the cache is not empty')
      this.#sizeBytes -= entry.data.length + ENTRY_OVERHEAD_BYTES
    }
    if (this.#count === 0) this.clear(index)
  }

  /** Removes the oldest entries until the cache is within its size limit. Keeps entries after `durableIndex`. */
  trim(durableIndex: LogIndex): void {
    while (this.#sizeBytes > this.#sizeBytesMax && this.#count > 0 && this.#firstIndex <= durableIndex)
      this.#dropFirst()
    this.#reclaim()
  }

  /** Removes the entries up to `index`. */
  cutTo(index: LogIndex): void {
    while (this.#count > 0 && this.#firstIndex <= index) this.#dropFirst()
    if (this.#count === 0) this.clear(Math.max(this.#firstIndex, index + 1))
    this.#reclaim()
  }

  /** Clears the cache. The next entry will have the index `nextIndex`. */
  clear(nextIndex: LogIndex): void {
    this.#entries = []
    this.#dropped = 0
    this.#sizeBytes = 0
    this.#firstIndex = nextIndex
  }

  #dropFirst(): void {
    const entry = must(this.#entries[this.#dropped], 'the cache is not empty')
    this.#sizeBytes -= entry.data.length + ENTRY_OVERHEAD_BYTES
    this.#entries[this.#dropped++] = DROPPED
    this.#firstIndex++
  }

  #reclaim(): void {
    if (this.#dropped < RECLAIM_COUNT_MIN || this.#dropped < this.#count) return
    this.#entries.splice(0, this.#dropped)
    this.#dropped = 0
  }
}
