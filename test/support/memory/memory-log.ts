// A RaftLog in memory for tests and simulations, and the reference for the durable implementation. It returns copies, as required by the
// interface, because the core keeps entries in messages that may be sent much later.
import { assert, must } from '../../../src/base/assert.ts'
import type { Entry, LogIndex, RaftLog, SnapshotMeta, Term } from '../../../src/raft/types.ts'

export class MemoryLog implements RaftLog {
  #baseIndex: LogIndex
  #baseTerm: Term
  /** #entries[i] has index #baseIndex + 1 + i. */
  #entries: Entry[]

  constructor(base: { index: LogIndex; term: Term } = { index: 0, term: 0 }, entries: readonly Entry[] = []) {
    this.#baseIndex = base.index
    this.#baseTerm = base.term
    this.#entries = []
    this.append(entries)
  }

  get firstIndex(): LogIndex {
    return this.#baseIndex + 1
  }

  get lastIndex(): LogIndex {
    return this.#baseIndex + this.#entries.length
  }

  /** The base has a term too, which is needed for the consistency check at the first entry (§7, "last included term"). */
  termAt(index: LogIndex): Term | undefined {
    if (index === this.#baseIndex) return this.#baseTerm
    return index < this.#baseIndex ? undefined : this.#entries[index - this.#baseIndex - 1]?.term
  }

  entries(from: LogIndex, to: LogIndex, sizeBytesMax: number): Entry[] | undefined {
    assert(from >= 1 && to <= this.lastIndex + 1, `range [${from}, ${to}) is not in the log`)
    if (from <= this.#baseIndex) return undefined
    const start = from - this.#baseIndex - 1
    let end = start
    let sizeBytes = 0
    while (end < to - this.#baseIndex - 1) {
      sizeBytes += must(this.#entries[end], 'the range is in the log').data.length
      // Always include at least one entry. Otherwise a large one could never be sent.
      if (sizeBytes > sizeBytesMax && end > start) break
      end++
    }
    return this.#entries.slice(start, end)
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.lastIndex + 1, `entry ${entry.index} does not follow ${this.lastIndex}`)
      this.#entries.push(entry)
    }
  }

  truncateFrom(from: LogIndex): void {
    assert(from > this.#baseIndex, `cannot cut at ${from}, the base is ${this.#baseIndex}`)
    this.#entries.length = Math.min(this.#entries.length, from - this.#baseIndex - 1)
  }

  resetTo(meta: SnapshotMeta): void {
    this.#baseIndex = meta.index
    this.#baseTerm = meta.term
    this.#entries = []
  }

  /** Removes the entries up to `index`, which is covered by a snapshot and becomes the new base. */
  compactThrough(index: LogIndex): void {
    if (index <= this.#baseIndex) return
    const term = must(this.termAt(index), `cannot compact through ${index}, the log ends at ${this.lastIndex}`)
    this.#entries.splice(0, index - this.#baseIndex)
    this.#baseIndex = index
    this.#baseTerm = term
  }

  /** A copy of all entries, oldest first. */
  all(): Entry[] {
    return [...this.#entries]
  }
}
