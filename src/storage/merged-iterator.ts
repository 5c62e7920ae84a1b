// Iterates over a store as if some operations had been written to it.
import { bufferOf, compareBytes } from '../base/bytes-map.ts'
import type { BytesMap } from '../base/bytes-map.ts'
import type { RangeOptions, StoreEntry, StoreIterator, WriteOp } from './ordered-store.ts'

const NO_BYTES = Buffer.alloc(0)
const SKIPPED_COUNT_MAX = 1_000

/** The operations in `range`, or all, in the order of their keys. Later parts replace what earlier ones have. */
export function sortedOps(parts: readonly BytesMap<WriteOp>[], range?: RangeOptions): WriteOp[] {
  const isInRange = ({ key }: WriteOp): boolean =>
    range === undefined || (compareBytes(key, range.start) >= 0 && compareBytes(key, range.end) < 0)
  const ops = parts.flatMap((part, at) => {
    const later = parts.slice(at + 1)
    return part.values().filter((op) => isInRange(op) && !later.some((one) => one.get(op.key)))
  })
  return ops.sort((one, other) => compareBytes(one.key, other.key))
}

/** `stored` iterates over `range`. `sorted` can also have operations outside of it. */
export function withOps(stored: StoreIterator, range: RangeOptions, sorted: readonly WriteOp[]): StoreIterator {
  const ops = sorted.slice(countBefore(sorted, range.start), countBefore(sorted, range.end))
  return ops.length === 0 ? stored : new MergedIterator(stored, range, ops)
}

function countBefore(sorted: readonly WriteOp[], key: Uint8Array): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareBytes(sorted[middle]?.key ?? key, key) < 0) low = middle + 1
    else high = middle
  }
  return low
}

class MergedIterator implements StoreIterator {
  readonly #stored: StoreIterator
  readonly #keysOnly: boolean
  readonly #direction: 1 | -1
  /** In both, the next one is last. */
  #ops: WriteOp[]
  #read: StoreEntry[] = []
  #isStoredAtEnd = false
  /** As many more entries are read ahead, so that a long run of deleted ones takes few reads. */
  #hiddenCount = 0

  constructor(stored: StoreIterator, { keysOnly, reverse }: RangeOptions, ops: WriteOp[]) {
    this.#stored = stored
    this.#keysOnly = keysOnly === true
    this.#direction = reverse === true ? -1 : 1
    this.#ops = reverse === true ? ops : ops.reverse()
  }

  async next(countMax: number, sizeBytesMax = Number.POSITIVE_INFINITY): Promise<StoreEntry[]> {
    if (this.#isMerged) return this.#stored.next(countMax, sizeBytesMax)
    const entries: StoreEntry[] = []
    let sizeBytes = 0
    while (entries.length < countMax && sizeBytes < sizeBytesMax) {
      if (this.#read.length === 0 && !this.#isStoredAtEnd) {
        const read = await this.#stored.next(countMax - entries.length + this.#hiddenCount, sizeBytesMax - sizeBytes)
        this.#read = read.toReversed()
        this.#isStoredAtEnd = read.length === 0
      }
      if (this.#isMerged) break
      const entry = this.#take()
      if (entry === undefined) continue
      entries.push(entry)
      sizeBytes += entry.key.length + entry.value.length
    }
    return entries
  }

  async skip(countMax: number): Promise<number> {
    let count = 0
    while (count < countMax && !this.#isMerged)
      count += (await this.next(Math.min(countMax - count, SKIPPED_COUNT_MAX))).length
    return count === countMax ? count : count + (await this.#stored.skip(countMax - count))
  }

  close(): Promise<void> {
    ;[this.#ops, this.#read] = [[], []]
    return this.#stored.close()
  }

  /** Whether all the rest is in the store. */
  get #isMerged(): boolean {
    return this.#ops.length + this.#read.length === 0
  }

  /** Moves past the next key. Undefined if it has been deleted. */
  #take(): StoreEntry | undefined {
    const [entry, op] = [this.#read.at(-1), this.#ops.at(-1)]
    const order = entry && op ? this.#direction * compareBytes(entry.key, op.key) : 1
    if (op === undefined || order < 0) return this.#read.pop()
    this.#ops.pop()
    if (order === 0) this.#read.pop()
    if (op.type === 'put') return { key: bufferOf(op.key), value: this.#keysOnly ? NO_BYTES : bufferOf(op.value) }
    this.#hiddenCount += Number(order === 0)
    return undefined
  }
}
