// A store that takes a batch without waiting for the store behind it, and passes many on as one. A crash loses the newest batches, as it can
// without `sync` in any store, and the log replays them.
//
//   batch() --> newest --written()--> sealed, oldest first --one atomic batch each--> the store behind it
import { assert, must } from '../base/assert.ts'
import { BytesMap, bufferOf } from '../base/bytes-map.ts'
import { InsiError } from '../base/errors.ts'
import type { ColdReads } from './cold-reads.ts'
import { isWritableKey } from './keyspace.ts'
import { sortedOps, withOps } from './merged-iterator.ts'
import type {
  CompactionRest,
  OrderedStore,
  RangeOptions,
  ReplaceableStore,
  RewriteProgress,
  SharedStore,
  StoreFigures,
  StoreIterator,
  StoreSnapshot,
  WriteOp,
} from './ordered-store.ts'

/** The newest batches are passed on when they have this size. A writer waits while twice as much is unwritten. */
const NEWEST_BYTES_MAX = 2 * 1024 * 1024
/** It also waits while there are more parts, because reads look into each. */
const SEALED_COUNT_MAX = 4
/** The memory for an operation besides its key and value. */
const OP_BYTES = 256
/** After this many ranges, a snapshot sorts all its operations once, because a large job reads thousands. */
const FILTERED_RANGES_MAX = 2

/** The last operation on each key. */
type Part = BytesMap<WriteOp>

export class WriteBehindStore implements OrderedStore {
  readonly behind: OrderedStore
  #newest: Part = new BytesMap()
  /** Includes what has been overwritten, because small values share their memory. */
  #newestBytes = 0
  /** They no longer change. The store behind may already show the first one. */
  #sealed: readonly Part[] = []
  #sealedBytes = 0
  /** Ends when all sealed parts have been written. After a failure, none is written anymore, but reads still see them. */
  #writing: Promise<void> = Promise.resolve()
  #failure: { readonly error: unknown } | null = null
  #isEnded = false

  constructor(behind: OrderedStore) {
    this.behind = behind
  }

  get shared(): SharedStore | undefined {
    return this.behind.shared
  }

  get coldReads(): ColdReads | undefined {
    return this.behind.coldReads
  }

  get(key: Uint8Array): Buffer | undefined {
    const op = (this.#newest.size === 0 ? undefined : this.#newest.get(key)) ?? lastOpIn(this.#sealed, key)
    return op === undefined ? this.behind.get(key) : valueOf(op)
  }

  iterate(range: RangeOptions): StoreIterator {
    return withOps(this.behind.iterate(range), range, sortedOps(this.#seal(), range))
  }

  /** It begins at some later time. Merging it with older operations would tear batches apart, so it waits for them. */
  scan(range: RangeOptions): StoreIterator {
    const opened = this.written()?.then(
      () => this.behind.scan(range),
      () => this.iterate(range),
    )
    if (opened === undefined) return this.behind.scan(range)
    const closed = (): void => {}
    opened.catch(closed)
    return {
      next: async (countMax, sizeBytesMax) => (await opened).next(countMax, sizeBytesMax),
      skip: async (countMax) => (await opened).skip(countMax),
      close: () => opened.then((iterator) => iterator.close(), closed),
    }
  }

  snapshot(): StoreSnapshot {
    const stored = this.behind.snapshot()
    let parts = this.#seal()
    let sorted: WriteOp[] | undefined
    let rangeCount = 0
    return {
      get: (key) => {
        this.#requireOpen()
        const op = lastOpIn(parts, key)
        return op === undefined ? stored.get(key) : valueOf(op)
      },
      iterate: (range) => {
        if ((rangeCount += 1) > FILTERED_RANGES_MAX) sorted ??= sortedOps(parts)
        return withOps(stored.iterate(range), range, sorted ?? sortedOps(parts, range))
      },
      close: () => {
        ;[parts, sorted] = [[], []]
        return stored.close()
      },
    }
  }

  async batch(ops: readonly WriteOp[], options: { readonly sync: boolean }): Promise<void> {
    this.#requireOpen()
    if (this.#failure !== null) throw this.#failure.error
    for (const { key } of ops) assert(isWritableKey(key), 'the key is not reserved')
    for (const op of ops) {
      this.#newest.set(op.key, op)
      this.#newestBytes += OP_BYTES + op.key.length + (op.type === 'put' ? op.value.length : 0)
    }
    if (this.#newestBytes >= NEWEST_BYTES_MAX) this.#seal()
    if (options.sync) {
      await this.written()
      await this.behind.batch([], options)
    } else if (this.#sealedBytes >= 2 * NEWEST_BYTES_MAX || this.#sealed.length > SEALED_COUNT_MAX) await this.#writing
  }

  written(): Promise<void> | undefined {
    return this.#seal().length === 0 ? undefined : this.#writing
  }

  compact(rest?: CompactionRest): Promise<boolean> {
    return this.behind.compact(rest)
  }

  async *rewrite(): AsyncGenerator<RewriteProgress> {
    await this.written()
    yield* this.behind.rewrite?.() ?? []
  }

  get hasLongReads(): boolean {
    return this.behind.hasLongReads
  }

  figures(): StoreFigures | null {
    return this.behind.figures()
  }

  checkFiles(onChecked: (sizeBytes: number, fileCount: number) => Promise<void>): Promise<void> {
    return this.behind.checkFiles(onChecked)
  }

  /** Passes everything on, and takes no more batches. */
  async end(): Promise<void> {
    this.#isEnded = true
    await this.written()?.catch(() => {})
    this.#sealed = []
  }

  async close(): Promise<void> {
    await this.end()
    await this.behind.close()
  }

  #requireOpen(): void {
    if (this.#isEnded) throw new InsiError('STORAGE_CLOSED', 'the store is closed')
  }

  /** Starts writing the newest batches. Returns all that may be unwritten. */
  #seal(): readonly Part[] {
    const [part, sizeBytes] = [this.#newest, this.#newestBytes]
    if (part.size === 0) return this.#sealed
    this.#newest = new BytesMap()
    this.#newestBytes = 0
    this.#sealed = [...this.#sealed, part]
    this.#sealedBytes += sizeBytes
    this.#writing = this.#writing.then(async () => {
      await this.behind.batch(part.values(), { sync: false })
      this.#sealed = this.#sealed.slice(1)
      this.#sealedBytes -= sizeBytes
    })
    this.#writing.catch((error: unknown) => (this.#failure ??= { error }))
    return this.#sealed
  }
}

function lastOpIn(parts: readonly Part[], key: Uint8Array): WriteOp | undefined {
  for (let at = parts.length - 1; at >= 0; at -= 1) {
    const op = parts[at]?.get(key)
    if (op !== undefined) return op
  }
  return undefined
}

const valueOf = (op: WriteOp): Buffer | undefined => (op.type === 'put' ? bufferOf(op.value) : undefined)

export class WriteBehindStores implements ReplaceableStore {
  readonly #behind: ReplaceableStore
  #current: WriteBehindStore
  #replacement: WriteBehindStore | null = null

  constructor(behind: ReplaceableStore) {
    this.#behind = behind
    this.#current = new WriteBehindStore(behind.current())
  }

  current(): WriteBehindStore {
    return this.#current
  }

  async beginReplacement(): Promise<OrderedStore> {
    await this.abortReplacement()
    this.#replacement = new WriteBehindStore(await this.#behind.beginReplacement())
    return this.#replacement
  }

  async commitReplacement(onProgress?: () => void): Promise<void> {
    const replacement = must(this.#replacement, 'a replacement has been started')
    await replacement.written()
    await this.#current.end()
    await this.#behind.commitReplacement(onProgress)
    this.#current = replacement
    this.#replacement = null
  }

  async abortReplacement(): Promise<void> {
    await this.#replacement?.end()
    this.#replacement = null
    await this.#behind.abortReplacement()
  }

  async close(): Promise<void> {
    await this.#replacement?.end()
    await this.#current.end()
    await this.#behind.close()
  }
}
