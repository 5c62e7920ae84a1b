// The storage interface of the state: an ordered map from byte keys to byte values. leveldb/level-store.ts implements it. Keys must be
// writable (keyspace.ts), and ranges must not include those that start with the byte 0.
import type { ColdReads } from './cold-reads.ts'

/** A write operation. The store takes ownership of the key and the value. */
export type WriteOp =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  /** The revision is for other copies in memory. */
  | { readonly type: 'del'; readonly key: Uint8Array; readonly revision?: number }

export interface StoreEntry {
  readonly key: Buffer
  readonly value: Buffer
}

/** Half-open key range [start, end) in byte order. `reverse` iterates backwards. With `keysOnly`, values are empty and not read. */
export interface RangeOptions {
  readonly start: Uint8Array
  readonly end: Uint8Array
  readonly reverse?: boolean
  readonly keysOnly?: boolean
  /** Only skip() will be called, so a scan needs no buffers for the keys. */
  readonly isOnlyCounted?: boolean
}

/** A snapshot that is not affected by later writes. Must be closed at once. Its iterators can still be used afterward. */
export interface StoreSnapshot {
  get(key: Uint8Array): Buffer | undefined
  iterate(range: RangeOptions): StoreIterator
  close(): Promise<void>
}

/** Iterates over a range of a consistent snapshot. Must be closed. */
export interface StoreIterator {
  /** The next entries: at most `countMax`, with a total size of about `sizeBytesMax`. Empty at the end. */
  next(countMax: number, sizeBytesMax?: number): Promise<StoreEntry[]>
  /** Moves past the next entries and resolves with their number, which is less than `countMax` only at the end. */
  skip(countMax: number): Promise<number>
  close(): Promise<void>
}

const BATCH_COUNT_MAX = 1_000
const BATCH_SIZE_BYTES_MAX = 1024 * 1024

/** All entries in a range, in batches of limited size. */
export async function* batchesOf(
  store: Pick<StoreSnapshot, 'iterate'>,
  range: RangeOptions,
  countMax?: number,
): AsyncGenerator<readonly StoreEntry[]> {
  yield* batchesFrom(store.iterate(range), countMax)
}

/** Like store.iterate(), but for reads that take long. It costs a little more, and the store can drop data that is replaced meanwhile. */
export function iterateForLong(store: Pick<OrderedStore, 'snapshot'>, range: RangeOptions): StoreIterator {
  const snapshot = store.snapshot()
  try {
    return snapshot.iterate(range)
  } finally {
    void snapshot.close()
  }
}

/** The remaining entries of `iterator`, which is then closed. */
export async function* batchesFrom(
  iterator: StoreIterator,
  countMax = BATCH_COUNT_MAX,
  sizeBytesMax = BATCH_SIZE_BYTES_MAX,
): AsyncGenerator<readonly StoreEntry[]> {
  try {
    for (;;) {
      const entries = await iterator.next(countMax, sizeBytesMax)
      if (entries.length === 0) return
      yield entries
    }
  } finally {
    await iterator.close()
  }
}

export async function* entriesOf(
  store: Pick<StoreSnapshot, 'iterate'>,
  range: RangeOptions,
): AsyncGenerator<StoreEntry> {
  for await (const entries of batchesOf(store, range)) yield* entries
}

/** Statistics about the store's files, and about its compactions since it was opened. Rounded as reported by the store. */
export interface StoreFigures {
  readonly tableCount: number
  readonly tablesSizeBytes: number
  readonly compactionSeconds: number
  readonly compactionReadBytes: number
  readonly compactionWrittenBytes: number
}

/** Waits between two steps of a compaction. Resolves with whether to continue. */
export type CompactionRest = () => Promise<boolean>

export interface RewriteProgress {
  /** How much is done, from 0 to 1. */
  readonly share: number
  /** If this is set, pause before the next step. */
  readonly waitsFor?: 'reads' | 'writes'
}

/** What another thread needs to read a store. */
export interface StoreAddress {
  /** The entry point of the `level` package. */
  readonly packageFile: string
  readonly location: string
}

export interface SharedStore {
  readonly address: StoreAddress
  /** Each ends a thread that reads the store. They are called before the store is closed. */
  readonly users: Set<() => Promise<unknown>>
  /** A store may close for a moment, but not during `work`. Only start or use a thread in there. */
  readonly whileOpen: <Result>(work: () => Promise<Result>) => Promise<Result>
}

/**
 * An ordered store for bytes. It has a single writer (the state machine) and any number of readers. All methods throw InsiError
 * STORAGE_CLOSED after close(), STORAGE_FAILED if the disk fails (never retried, the node stops), and STATE_CORRUPT if the database detects
 * damage.
 */
export interface OrderedStore {
  /** Undefined if other threads cannot read it. */
  readonly shared?: SharedStore | undefined
  /** Undefined if it never waits for a disk. */
  readonly coldReads?: ColdReads | undefined
  /** The value of `key`, or undefined. Synchronous, because switching to another thread costs more than a lookup in memory. */
  get(key: Uint8Array): Buffer | undefined
  /** Iterates over the current entries in `range`. For short reads. See iterateForLong(). */
  iterate(range: RangeOptions): StoreIterator
  /** Like iterate(), but for many entries, which are read in another thread. May include writes made after the call. */
  scan(range: RangeOptions): StoreIterator
  /** Writes all `ops` atomically, after all earlier batches. With `sync`, resolves when this and all earlier batches are durable. */
  batch(ops: readonly WriteOp[], options: { readonly sync: boolean }): Promise<void>
  /**
   * For a store that writes behind: starts writing all batches so far, and resolves when other threads see them. Undefined if they already
   * do. Its owner calls this regularly.
   */
  written?(): Promise<void> | undefined
  /** A consistent snapshot, for several reads that must see the same data. */
  snapshot(): StoreSnapshot
  /**
   * Frees the disk space of deleted and replaced data. This takes a long time and temporarily needs free space. Resolves with false if
   * nothing has been written since the last time, or if the store is still busy with recent writes.
   *
   * With `rest`, it only compacts where much has been deleted, and waits for long reads and recent writes. It then resolves with false if it
   * was ended early.
   */
  compact(rest?: CompactionRest): Promise<boolean>
  /** For a store with files: removes everything from them that has been deleted or replaced so far. It can be abandoned after any step. */
  rewrite?(): AsyncGenerator<RewriteProgress>
  /**
   * Whether iterators of snapshots are open. LevelDB keeps the tables that existed when they were created, so compacting everything would
   * double the size of the store.
   */
  readonly hasLongReads: boolean
  /** Synchronous and cheap. Null if the store has no files. */
  figures(): StoreFigures | null
  /** Checks the files while they are in use, and waits for `onChecked` after each one. Throws InsiError STATE_CORRUPT. */
  checkFiles(onChecked: (sizeBytes: number, fileCount: number) => Promise<void>): Promise<void>
  close(): Promise<void>
}

/**
 * Holds the current store and can replace it with another one to install a snapshot. The new store is filled next to the current one, made
 * durable, and activated atomically. A crash at any time therefore leaves one complete store.
 */
export interface ReplaceableStore {
  current(): OrderedStore
  /** Returns an empty store next to the current one. Discards an earlier replacement that was not committed. */
  beginReplacement(): Promise<OrderedStore>
  /** Makes the replacement durable, switches to it, and deletes the old store. Calls `onProgress` after each step. */
  commitReplacement(onProgress?: () => void): Promise<void>
  abortReplacement(): Promise<void>
  close(): Promise<void>
}
