// Remembers where a search found no keys, so that the next one can skip that range. LevelDB only marks keys as removed, and every search
// scans these marks until a compaction drops them. Without this, removing a range in steps, or repeatedly taking the first key of a queue,
// would take quadratic time.
//
//   a x x x x x f g     x: removed. A search from a has found f, so the next one starts there.
//     [         )       the range that is remembered until a key in it is written
import { latin1Of } from '../../base/latin1.ts'
import type { RangeOptions, WriteOp } from '../ordered-store.ts'

/** One in this many removed keys is remembered. A range is worth remembering if it contains one of them. */
export const REMOVALS_PER_SAMPLE = 1_000
const SAMPLES_MAX = 8
/** Every written key is compared with all ranges. */
const RANGES_MAX = 8

/** Keys are strings with one character per byte. */
interface EmptyRange {
  readonly start: string
  end: string
}

export interface Search {
  readonly start: Buffer
  /** Call this with the first key that was found, or undefined if there is none. */
  found(first: Buffer | undefined): void
  /** Call this instead if the result is not known. */
  cancel(): void
}

export class EmptyRanges {
  readonly #removalsPerSample: number
  /** The least recently used range comes first. */
  #ranges: EmptyRange[] = []
  /** Some of the keys that were removed recently. */
  #samples: string[] = []
  #removalCount = 0
  /** Ranges that the searches in progress may find to be empty. Writes shorten them. */
  readonly #searched = new Set<EmptyRange>()
  /** The keys that are being written. A search may or may not see them. */
  #writing: readonly string[] = []

  constructor(removalsPerSample = REMOVALS_PER_SAMPLE) {
    this.#removalsPerSample = removalsPerSample
  }

  /** Call this when an iterator is created. Returns undefined if there is nothing to skip or remember. */
  search(range: RangeOptions): Search | undefined {
    if (this.#ranges.length === 0 && this.#samples.length === 0) return undefined
    const from = latin1Of(range.start)
    const start = this.#ranges.find((one) => one.start <= from && from < one.end)?.end ?? from
    const searched = { start, end: latin1Of(range.end) }
    if (start === from && !this.#isUseful(searched)) return undefined
    for (const key of this.#writing) shorten(searched, key)
    this.#searched.add(searched)
    return {
      start: Buffer.from(start, 'latin1'),
      found: (first) => {
        this.#searched.delete(searched)
        if (first !== undefined) shorten(searched, latin1Of(first))
        if (this.#isUseful(searched)) this.#remember(searched)
      },
      cancel: () => void this.#searched.delete(searched),
    }
  }

  /** Call this before `ops` are written. */
  beginWrite(ops: readonly WriteOp[]): void {
    for (const { key, type } of ops) {
      if (type !== 'del') continue
      this.#removalCount += 1
      if (this.#removalCount % this.#removalsPerSample === 0) this.#samples.push(latin1Of(key))
    }
    this.#samples = this.#samples.slice(-SAMPLES_MAX)
    if (this.#ranges.length === 0 && this.#samples.length === 0) return
    this.#writing = ops.flatMap(({ key, type }) => (type === 'put' ? [latin1Of(key)] : []))
    for (const range of [...this.#ranges, ...this.#searched]) for (const key of this.#writing) shorten(range, key)
  }

  endWrite(): void {
    this.#writing = []
  }

  #isUseful(searched: EmptyRange): boolean {
    const { start, end } = searched
    return (
      this.#samples.some((key) => start <= key && key < end) || this.#ranges.some((range) => areJoined(range, searched))
    )
  }

  #remember(searched: EmptyRange): void {
    const joined = [searched, ...this.#ranges.filter((range) => areJoined(range, searched))]
    const start = joined.reduce((least, range) => (range.start < least ? range.start : least), searched.start)
    const end = joined.reduce((greatest, range) => (range.end > greatest ? range.end : greatest), searched.end)
    const others = this.#ranges.filter((range) => !joined.includes(range))
    this.#ranges = [...others, { start, end }].slice(-RANGES_MAX)
  }
}

function areJoined(one: EmptyRange, other: EmptyRange): boolean {
  return one.start <= other.end && other.start <= one.end
}

/** Ends the range at a written key. Nothing is known about the rest. */
function shorten(range: EmptyRange, key: string): void {
  if (range.start <= key && key < range.end) range.end = key
}
