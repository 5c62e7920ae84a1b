// An OrderedStore in memory. Keys are strings with one character per byte, so that string order equals byte order.
import sortedBtree from 'sorted-btree'
import { assert, must } from '../base/assert.ts'
import { bufferOf } from '../base/bytes-map.ts'
import { InsiError } from '../base/errors.ts'
import { copyOf } from '../base/kept-bytes.ts'
import { latin1Of } from '../base/latin1.ts'
import { PREFIXES, expiryKey, isExpiryKey, isWritableKey, tenantIdOfKey } from './keyspace.ts'
import type {
  OrderedStore,
  RangeOptions,
  ReplaceableStore,
  StoreEntry,
  StoreIterator,
  StoreSnapshot,
  WriteOp,
} from './ordered-store.ts'
import { RecentRecords } from './recent-records.ts'

/** Small values are strings with one character per byte, because a buffer needs more memory than they do, or keeps that of others. */
type Stored = string | Buffer
const SortedMap = sortedBtree.default<string, Stored>
type Tree = InstanceType<typeof SortedMap>

const NO_BYTES = Buffer.alloc(0)
const STRING_BYTES_MAX = 4096
/** Larger nodes make writes a little slower, and everything else faster. */
const NODE_SIZE = 128
const SMALL_TREE_BYTES_MAX = 256 * 1024
/** What a cache entry needs besides its key and value, with its position in the order of use. */
export const ENTRY_BYTES = 220
/** The same for other records. */
const RECORD_BYTES = 80
/** Reading this many entries takes about a tenth of a millisecond. */
const PAUSE_COUNT = 100
/** The same for entries that are only counted. */
const SKIPPED_COUNT = 5_000

class MemoryStore implements OrderedStore {
  readonly #tree: Tree = new SortedMap(undefined, compare, NODE_SIZE)
  /** Faster than a search in the tree. Null while the tree is small. */
  #recent: RecentRecords | null = null
  #isClosed = false
  readonly hasLongReads = false
  /** The memory for cache entries, their expirations and remembered results. */
  sizeBytes = 0
  resultsBytes = 0
  /** The memory for the cache entries of each tenant, with their expirations. */
  readonly tenantBytes = new Map<number, number>()
  /** What the last batch has written. */
  lastOps: readonly WriteOp[] = []

  get(key: Uint8Array): Buffer | undefined {
    this.#assertOpen()
    const recent = this.#recent === null ? null : this.#recent.get(key)
    if (recent !== null) return recent
    const value = valueOf(this.#tree.get(latin1Of(key)))
    this.#recent?.set(key, value)
    return value
  }

  iterate(range: RangeOptions): StoreIterator {
    return this.snapshot().iterate(range)
  }

  scan(range: RangeOptions): StoreIterator {
    return this.iterate(range)
  }

  async batch(ops: readonly WriteOp[]): Promise<void> {
    this.lastOps = ops
    this.#assertOpen()
    for (const { key } of ops) assert(isWritableKey(key), 'the key is not reserved')
    for (const op of ops) {
      const key = latin1Of(op.key)
      const recent = this.#recent === null ? null : this.#recent.get(op.key)
      const before = recent === null ? this.#tree.get(key) : recent
      this.#recent?.set(op.key, op.type === 'put' ? op.value : undefined)
      const deltaBytes = memoryOf(op.key, op.type === 'put' ? op.value : undefined) - memoryOf(op.key, before)
      if (deltaBytes !== 0) this.#count(op.key, deltaBytes)
      if (op.type === 'put') this.#tree.set(key, storedOf(op.value))
      else if (before !== undefined) this.#tree.delete(key)
    }
    if (this.sizeBytes > SMALL_TREE_BYTES_MAX) this.#recent ??= new RecentRecords()
  }

  #count(key: Uint8Array, deltaBytes: number): void {
    this.sizeBytes += deltaBytes
    if (key[0] === PREFIXES.result) {
      this.resultsBytes += deltaBytes
      return
    }
    const tenantId = tenantIdOfKey(bufferOf(key))
    const sizeBytes = (this.tenantBytes.get(tenantId) ?? 0) + deltaBytes
    if (sizeBytes > 0) this.tenantBytes.set(tenantId, sizeBytes)
    else this.tenantBytes.delete(tenantId)
  }

  /** Cheap, because the tree only copies the nodes that change afterward. */
  snapshot(): StoreSnapshot {
    this.#assertOpen()
    const tree = this.#tree.clone()
    let isClosed = false
    const assertOpen = (): void => {
      if (isClosed || this.#isClosed) throw closedError()
    }
    return {
      get: (key) => {
        assertOpen()
        return valueOf(tree.get(latin1Of(key)))
      },
      iterate: (range) => {
        assertOpen()
        return new TreeIterator(tree, range, () => this.#assertOpen())
      },
      close: async () => {
        isClosed = true
      },
    }
  }

  checkFiles(): Promise<void> {
    return Promise.resolve()
  }

  figures(): null {
    return null
  }

  compact(): Promise<boolean> {
    return Promise.resolve(false)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#recent = null
  }

  #assertOpen(): void {
    if (this.#isClosed) throw closedError()
  }
}

class TreeIterator implements StoreIterator {
  readonly #entries: Iterator<[string, Stored]>
  readonly #keysOnly: boolean
  readonly #isInRange: (text: string) => boolean
  readonly #assertStoreOpen: () => void
  #isClosed = false

  constructor(
    tree: Tree,
    { end, keysOnly = false, reverse = false, start }: RangeOptions,
    assertStoreOpen: () => void,
  ) {
    const first = latin1Of(start)
    const last = latin1Of(end)
    this.#entries = reverse ? tree.entriesReversed(last, undefined, true) : tree.entries(first)
    this.#isInRange = reverse ? (text) => text >= first : (text) => text < last
    this.#keysOnly = keysOnly
    this.#assertStoreOpen = assertStoreOpen
  }

  async next(countMax: number, sizeBytesMax = Number.POSITIVE_INFINITY): Promise<StoreEntry[]> {
    const entries: StoreEntry[] = []
    let sizeBytes = 0
    while (entries.length < countMax && sizeBytes < sizeBytesMax) {
      const found = this.#step()
      if (found === undefined) break
      const [text, stored] = found
      const value = this.#keysOnly ? NO_BYTES : valueOf(stored)
      entries.push({ key: Buffer.from(text, 'latin1'), value })
      sizeBytes += text.length + value.length
    }
    // Whoever reads everything must not delay all others.
    if (entries.length >= PAUSE_COUNT) await new Promise<void>((resolve) => void setImmediate(resolve))
    return entries
  }

  async skip(countMax: number): Promise<number> {
    let count = 0
    while (count < countMax && this.#step() !== undefined) {
      count += 1
      if (count % SKIPPED_COUNT === 0) await new Promise<void>((resolve) => void setImmediate(resolve))
    }
    return count
  }

  async close(): Promise<void> {
    this.#isClosed = true
  }

  #step(): readonly [string, Stored] | undefined {
    this.#assertStoreOpen()
    if (this.#isClosed) throw closedError()
    const { done, value } = this.#entries.next()
    return done === true || !this.#isInRange(value[0]) ? undefined : value
  }
}

/** The memory that a record needs. 0 for those that clients cannot multiply, because there is one for each tenant. */
function memoryOf(key: Uint8Array, value: { readonly length: number } | undefined): number {
  if (value === undefined) return 0
  // The order of use has a second copy of the key.
  if (key[0] === PREFIXES.cache) return ENTRY_BYTES + 2 * key.length + value.length
  return isExpiryKey(key) || key[0] === PREFIXES.result ? RECORD_BYTES + key.length + value.length : 0
}

/** The memory that a cache entry needs, with its expiration if it has one. */
export function memoryOfEntry(key: Uint8Array, value: Uint8Array, expiresAtMs: number): number {
  return memoryOf(key, value) + (expiresAtMs === 0 ? 0 : memoryOf(expiryKey(expiresAtMs, key), NO_BYTES))
}

function compare(one: string, other: string): number {
  return one < other ? -1 : one > other ? 1 : 0
}

function storedOf(value: Uint8Array): Stored {
  return value.length <= STRING_BYTES_MAX ? latin1Of(value) : copyOf(value)
}

function valueOf<Value extends Stored | undefined>(stored: Value): Value extends Stored ? Buffer : Buffer | undefined
function valueOf(stored: Stored | undefined): Buffer | undefined {
  return typeof stored === 'string' ? Buffer.from(stored, 'latin1') : stored
}

function closedError(): InsiError {
  return new InsiError('STORAGE_CLOSED', 'the store is closed')
}

export class ReplaceableMemoryStore implements ReplaceableStore {
  #current = new MemoryStore()
  #replacement: MemoryStore | null = null

  current(): OrderedStore {
    return this.#current
  }

  get lastOps(): readonly WriteOp[] {
    return this.#current.lastOps
  }

  get sizeBytes(): number {
    return this.#current.sizeBytes
  }

  get resultsBytes(): number {
    return this.#current.resultsBytes
  }

  /** The memory for the replacement that is being written. */
  get replacementBytes(): number {
    return this.#replacement?.sizeBytes ?? 0
  }

  /** The tenant whose cache entries need the most memory. Undefined if there are none. */
  largestTenantId(isIncluded: (tenantId: number) => boolean): number | undefined {
    let [largest, largestBytes]: [number | undefined, number] = [undefined, 0]
    for (const [tenantId, sizeBytes] of this.#current.tenantBytes) {
      if (sizeBytes > largestBytes && isIncluded(tenantId)) [largest, largestBytes] = [tenantId, sizeBytes]
    }
    return largest
  }

  async beginReplacement(): Promise<OrderedStore> {
    await this.abortReplacement()
    this.#replacement = new MemoryStore()
    return this.#replacement
  }

  async commitReplacement(): Promise<void> {
    const old = this.#current
    this.#current = must(this.#replacement, 'a replacement has been started')
    this.#replacement = null
    await old.close()
  }

  async abortReplacement(): Promise<void> {
    await this.#replacement?.close()
    this.#replacement = null
  }

  close(): Promise<void> {
    return this.#current.close()
  }
}
