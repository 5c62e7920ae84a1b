// Caches the start of an index that has keys but no values, so that the smallest key can be found without searching the store.
//
//   index in the store:  k1 k2 k3 k4 | k5 k6 ...
//   window:              [k4 k3 k2 k1]   bound = k4: every key up to it is in the window (null: the window has the whole index)
import { must } from '../../base/assert.ts'
import { kept } from '../../base/kept-bytes.ts'
import { evictionRange } from '../../storage/keyspace.ts'
import type { KeyRange } from '../../storage/keyspace.ts'
import type { TenantId } from '../commands/commands.ts'
import type { PendingWrites } from '../pending-writes.ts'

export class MarkerWindow {
  readonly #range: KeyRange
  readonly #count: number
  /** In descending order, so that the smallest key can be popped. Keys are strings with one character per byte. */
  #window: string[] = []
  /** All keys up to this one are in the window. Initially, it is less than every key in the index. */
  #bound: string | null

  /** Reads `count` keys at a time from the store, and adds keys until it has twice as many. */
  constructor(range: KeyRange, count: number) {
    this.#range = { start: kept(range.start), end: kept(range.end) }
    this.#count = count
    this.#bound = range.start.toString('latin1')
  }

  /** The window of an index that is known to be empty. */
  static ofNothing(range: KeyRange, count: number): MarkerWindow {
    const window = new MarkerWindow(range, count)
    window.#bound = null
    return window
  }

  /** The window of an index of which only the first key is known. */
  static startingWith(first: Buffer, range: KeyRange, count: number): MarkerWindow {
    const window = new MarkerWindow(range, count)
    window.#bound = first.toString('latin1')
    window.#window = [window.#bound]
    return window
  }

  /** If true, refill() must be called before least(). */
  get needsRefill(): boolean {
    return this.#window.length === 0 && this.#bound !== null
  }

  /** The smallest key, or undefined if the index is empty. */
  least(): Buffer | undefined {
    const text = this.#window.at(-1)
    return text === undefined ? undefined : Buffer.from(text, 'latin1')
  }

  /** The smallest keys, as far as they are known. */
  first(countMax: number): Buffer[] {
    return this.#window.slice(Math.max(0, this.#window.length - countMax)).map((text) => Buffer.from(text, 'latin1'))
  }

  /** The smallest key, or a lower bound if it is not known. Null if the index is empty. */
  get lowerBound(): string | null {
    return this.#window.at(-1) ?? this.#bound
  }

  /** Adds a key of the index, unless it is already in the window. */
  add(key: Buffer): void {
    const text = key.toString('latin1')
    if (this.#bound !== null && text > this.#bound) return
    const at = this.#positionOf(text)
    if (this.#window[at] === text) return
    this.#window.splice(at, 0, text)
    if (this.#window.length > 2 * this.#count) {
      this.#window = this.#window.slice(-this.#count)
      this.#bound = must(this.#window[0], 'the window has a greatest key')
    }
  }

  remove(key: Buffer): void {
    const text = key.toString('latin1')
    const at = this.#positionOf(text)
    if (this.#window[at] === text) this.#window.splice(at, 1)
  }

  /** Reads the next part of the index if the window is empty. It reads more than usual if the caller expects to need it. */
  async refill(writes: PendingWrites, expectedCount = 0): Promise<void> {
    const count = Math.max(this.#count, expectedCount)
    // Starts after the bound, because its owner may only have taken it out of the window for a while.
    const start = Buffer.from(`${must(this.#bound, 'the index continues after the window')}\0`, 'latin1')
    const keys = await writes.keysIn({ start, end: this.#range.end }, count)
    this.#window = keys.map((key) => key.toString('latin1')).reverse()
    this.#bound = keys.length < count ? null : must(this.#window[0], 'the window has a greatest key')
  }

  /** The position of `text` in the descending window, or where it would be inserted. */
  #positionOf(text: string): number {
    let low = 0
    let high = this.#window.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (must(this.#window[middle], 'position in the window') > text) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Number of keys cached per tenant, and number of tenants with cached keys. Everything else is read from the store. */
const WINDOW_COUNT = 32
const WINDOWS_MAX = 1024

/** The windows of recently used eviction indexes. */
export class EvictionWindows {
  readonly #windows = new Map<TenantId, MarkerWindow>()

  /** The cached keys of a tenant that has recently evicted entries. */
  get(tenantId: TenantId): MarkerWindow | undefined {
    return this.#windows.get(tenantId)
  }

  open(tenantId: TenantId): MarkerWindow {
    const known = this.#windows.get(tenantId)
    if (known !== undefined) return known
    const [oldest] = this.#windows.keys()
    if (oldest !== undefined && this.#windows.size >= WINDOWS_MAX) this.#windows.delete(oldest)
    const window = new MarkerWindow(evictionRange(tenantId), WINDOW_COUNT)
    this.#windows.set(tenantId, window)
    return window
  }

  remove(tenantId: TenantId): void {
    this.#windows.delete(tenantId)
  }
}
