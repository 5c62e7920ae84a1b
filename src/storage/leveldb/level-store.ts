// Implements OrderedStore with LevelDB. Also ensures that batches with `sync` are really durable, and checks on opening that no file is
// damaged and that no batch is missing before a later one.
import { readdir } from 'node:fs/promises'
import path from 'node:path'
import { Level } from 'level'
import { assert } from '../../base/assert.ts'
import { BytesMap, bufferOf } from '../../base/bytes-map.ts'
import { delay, systemClock } from '../../base/clock.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import { hashOfBytes } from '../../base/hash-mix.ts'
import { silentLog } from '../../base/log.ts'
import { ColdReads } from '../cold-reads.ts'
import { TABLE_SIZE_BYTES, diskSpaceOf, writeBufferBytes } from '../disk-space.ts'
import { CompactionThrottle } from './compaction-throttle.ts'
import { checkDatabase, checkTablesInUse, tablesInUse } from './level-check.ts'
import type { CheckOptions } from './level-check.ts'
import { BEFORE_ALL_KEYS, hasMuchDeleted, hasShrunk, partsOf } from './compacted-parts.ts'
import type { Part, SizedLevel } from './compacted-parts.ts'
import { levelFigures } from './level-figures.ts'
import { ScanThread, closed, detached } from './scan-thread.ts'
import type { ScanOptions } from './scan-thread.ts'
import { BatchLinks } from './level-batch-links.ts'
import { EmptyRanges } from './empty-ranges.ts'
import type { Search } from './empty-ranges.ts'
import { STORE_PREFIX, isWritableKey } from '../keyspace.ts'
import { iterateForLong } from '../ordered-store.ts'
import { RecentRecords } from '../recent-records.ts'
import type {
  CompactionRest,
  OrderedStore,
  RangeOptions,
  RewriteProgress,
  StoreEntry,
  StoreFigures,
  StoreIterator,
  StoreSnapshot,
  WriteOp,
} from '../ordered-store.ts'
import { EMPTY_VALUE, STORED_EMPTY_VALUE, SharedLevel, addressOf, valueOf } from './shared-level.ts'
import { GROWTH_BYTES_MAX, Reopener } from './reopener.ts'
import { rewriteTables } from './table-rewrite.ts'

/** Size of LevelDB's cache for uncompressed blocks. */
const CACHE_SIZE_BYTES = 16 * 1024 * 1024
/** Open tables are mapped into memory, so this limits the resident size to the number of files times the table size. */
const OPEN_FILE_COUNT_MAX = 128
/** How much data an iterator reads ahead. */
const ITERATOR_READ_AHEAD_BYTES = 256 * 1024

type LevelSnapshot = ReturnType<NodeLevel['snapshot']>

/** The class exported by `level` in Node.js. Its type definitions do not include features that are missing in browsers. */
type NodeLevel = SizedLevel & {
  readonly location: string
  compactRange(start: Buffer, end: Buffer): Promise<void>
  getProperty(property: string): string
}

interface OpenOptions extends CheckOptions {
  /** How much LevelDB's LOG and MANIFEST may grow. */
  readonly growthBytesMax?: number
}

interface Writing {
  readonly ops: readonly WriteOp[]
  byKey?: BytesMap<WriteOp>
}

export class LevelStore implements OrderedStore {
  readonly coldReads: ColdReads
  readonly #db: NodeLevel
  readonly #links: BatchLinks
  readonly #throttle: CompactionThrottle
  readonly #emptyRanges = new EmptyRanges()
  /** Null once the store has failed or is closing. */
  #recent: RecentRecords | null = new RecentRecords()
  /** The error of the first failed write. All later writes fail with it too. */
  #failure: InsiError | null = null
  /** Resolves when all batches so far have been written or have failed. */
  #tail: Promise<unknown> = Promise.resolve()
  /** The memtable flush in progress, if any. Never rejects. */
  #flushing: Promise<void> | null = null
  /** LevelDB shows this batch at a moment that another thread chooses, perhaps between two gets. So get() shows it from the start. */
  #writing: Writing | null = null
  /**
   * Maps the hash of each key that a thread is reading to the load that may cache it. A write removes its keys. Strings would stay in the
   * heap, and a collision only costs a cache miss.
   */
  readonly #loading = new Map<number, unknown>()
  #isCompact = false
  /** All snapshots, iterators and loads that are open, with the database that they read. */
  readonly #reads = new Map<unknown, NodeLevel>()
  readonly #longReads = new Set<StoreIterator>()
  /** Started on first use. */
  #scans: ScanThread | undefined
  readonly #shared: SharedLevel | undefined
  readonly #reopener: Reopener<NodeLevel>
  #isClosing = false

  private constructor(db: NodeLevel, links: BatchLinks, bufferBytes: number, options: OpenOptions) {
    const { clock = systemClock, growthBytesMax = GROWTH_BYTES_MAX, log = silentLog } = options
    this.coldReads = new ColdReads({
      monotonicMs: () => clock.monotonicMs(),
      isKept: (key) => this.#recent?.has(key) === true,
      load: (keys) => this.#load(keys),
    })
    this.#db = db
    this.#links = links
    const address = addressOf(db.location)
    this.#shared = address && new SharedLevel(address, (work) => this.#reopener.whileOpen(work))
    this.#throttle = new CompactionThrottle(
      db.location,
      bufferBytes,
      () => this.#stats(),
      () => this.#probe(),
    )
    this.#reopener = new Reopener(
      {
        db,
        reads: this.#reads,
        withoutWrites: (work) =>
          this.#inTurn(async () => {
            await this.#write([])
            await (
              await this.#beginFlush()
            ).ended
            await work()
          }),
        openStandIn: (directory) => this.#openStandIn(directory, bufferBytes),
        endThreads: () => this.#endThreads(),
        fail: (cause) =>
          (this.#failure = new InsiError(
            'STORAGE_FAILED',
            `The database could not be reopened: ${messageOf((cause as Error).cause ?? cause)}`,
            { cause },
          )),
      },
      log,
      growthBytesMax,
    )
  }

  get #readable(): NodeLevel {
    return this.#reopener.standIn ?? this.#db
  }

  async #openStandIn(directory: string, bufferBytes: number): Promise<NodeLevel> {
    const db = levelAt(directory, bufferBytes)
    try {
      await db.open()
      if ((await linksOf(db)).newest !== this.#links.newest) throw new Error('the copy lacks the latest batch')
      return db
    } catch (error) {
      await db.close()
      throw error
    }
  }

  /**
   * Checks the files in `directory` and opens the store, or creates a new one. Logs its progress if this takes a long time. Throws
   * InsiError STORAGE_FAILED, or STATE_CORRUPT if a file is damaged or batches are missing.
   */
  static async open(directory: string, options: OpenOptions = {}): Promise<LevelStore> {
    await checkDatabase(directory, options)
    return LevelStore.#open(directory, linksOf, options)
  }

  /** Opens a damaged store to read the records that are still intact. */
  static openDamaged(directory: string): Promise<LevelStore> {
    return LevelStore.#open(directory, async () => BatchLinks.read([]))
  }

  static async #open(
    directory: string,
    readLinks: (db: NodeLevel) => Promise<BatchLinks>,
    options: OpenOptions = {},
  ): Promise<LevelStore> {
    const space = await diskSpaceOf(path.dirname(directory))
    const bufferBytes = writeBufferBytes(space?.sizeBytes ?? Number.POSITIVE_INFINITY)
    const db = levelAt(directory, bufferBytes)
    try {
      await db.open()
      return new LevelStore(db, await readLinks(db), bufferBytes, options)
    } catch (error) {
      await db.close()
      throw storageError(error)
    }
  }

  get shared(): SharedLevel | undefined {
    return this.#isClosing ? undefined : this.#shared
  }

  get(key: Uint8Array): Buffer | undefined {
    const recent = this.#recent === null ? null : this.#recent.get(key)
    if (recent !== null) return recent
    const op = this.#writing === null ? undefined : this.#writtenOp(this.#writing, key)
    if (op !== undefined) return op.type === 'put' ? Buffer.from(op.value) : undefined
    const value = this.coldReads.lookUp(key, this.#read)
    this.#recent?.set(key, value)
    return value
  }

  readonly #read = (key: Uint8Array): Buffer | undefined =>
    guarded(() => valueOf(this.#readable.getSync(bufferOf(key))))

  async #load(all: readonly Uint8Array[]): Promise<number> {
    const writing = this.#writing
    const keys = all.filter((key) => writing === null || this.#writtenOp(writing, key) === undefined).map(bufferOf)
    for (const key of keys) this.#loading.set(hashOfBytes(key), keys)
    this.#reads.set(keys, this.#readable)
    const values: (Buffer | undefined)[] | null = await this.#readable.getMany(keys).catch(() => null)
    this.#reads.delete(keys)
    let sizeBytes = 0
    for (const [at, key] of keys.entries()) {
      const isUnchanged = this.#loading.get(hashOfBytes(key)) === keys && this.#loading.delete(hashOfBytes(key))
      if (isUnchanged && values !== null) this.#recent?.set(key, valueOf(values[at]))
      sizeBytes += values?.[at]?.length ?? 0
    }
    return sizeBytes
  }

  #writtenOp(writing: Writing, key: Uint8Array): WriteOp | undefined {
    if (writing.byKey === undefined) {
      writing.byKey = new BytesMap()
      for (const op of writing.ops) writing.byKey.set(op.key, op)
    }
    return writing.byKey.get(key)
  }

  iterate(range: RangeOptions): StoreIterator {
    const { rest, search } = this.#searchIn(range)
    return this.#tracked(guarded(() => iteratorOf(this.#readable, rest, search)))
  }

  scan(range: RangeOptions): StoreIterator {
    // A new thread would keep the database open.
    if (this.#isClosing) throw closed()
    if (this.#reopener.standIn !== null) return iterateForLong(this, range)
    if (this.#scans === undefined || this.#scans.isEnded) this.#scans = ScanThread.start(this.#shared?.address)
    const { rest, search } = this.#searchIn(range)
    const options = { ...iteratorOptions(rest), isOnlyCounted: range.isOnlyCounted === true }
    return this.#tracked(new LevelIterator(this.#scans?.scan(options) ?? iterateForLong(this, rest), search))
  }

  /** Skips a part of the range that is known to be empty. */
  #searchIn(range: RangeOptions): { readonly search: Search | undefined; readonly rest: RangeOptions } {
    const search = range.reverse === true ? undefined : this.#emptyRanges.search(range)
    return { search, rest: { ...range, start: search?.start ?? range.start } }
  }

  batch(ops: readonly WriteOp[], options: { readonly sync: boolean }): Promise<void> {
    // A flush can wait for a compaction. A second one must not hold up all writes in the meantime.
    if (options.sync && ops.length === 0 && this.#flushing !== null)
      return this.#flushing.then(() => (this.#isClosing ? Promise.reject(closed()) : this.batch(ops, options)))
    const written = this.#inTurn(async () => {
      await this.#write(ops)
      return options.sync ? this.#beginFlush() : null
    })
    return written.then((flush) => flush?.ended)
  }

  /** Batches are written one at a time, because the links must be numbered in the order in which LevelDB receives them. */
  #inTurn<Result>(write: () => Promise<Result>): Promise<Result> {
    const written = this.#tail.then(write)
    this.#tail = written.catch(() => {})
    return written
  }

  snapshot(): StoreSnapshot {
    const db = this.#readable
    const snapshot = guarded(() => db.snapshot())
    this.#reads.set(snapshot, db)
    const read = (key: Uint8Array): Buffer | undefined =>
      guarded(() => valueOf(db.getSync<Buffer, Buffer>(bufferOf(key), { snapshot })))
    return {
      get: (key) => this.coldReads.lookUp(key, read),
      iterate: (range) =>
        this.#longRead(
          guarded(() => iteratorOf(db, range, undefined, snapshot)),
          db,
        ),
      close: () => {
        this.#reads.delete(snapshot)
        return snapshot.close()
      },
    }
  }

  #longRead(iterator: StoreIterator, db: NodeLevel): StoreIterator {
    this.#longReads.add(iterator)
    return this.#tracked(iterator, db)
  }

  #tracked(iterator: StoreIterator, db = this.#readable): StoreIterator {
    this.#reads.set(iterator, db)
    return {
      next: (countMax, sizeBytesMax) => iterator.next(countMax, sizeBytesMax),
      skip: (countMax) => iterator.skip(countMax),
      close: () => {
        this.#reads.delete(iterator)
        this.#longReads.delete(iterator)
        return iterator.close()
      },
    }
  }

  get hasLongReads(): boolean {
    return this.#longReads.size > 0
  }

  compact(rest?: CompactionRest): Promise<boolean> {
    return this.#reopener.whileOpen(() => (rest === undefined ? this.#compactAll() : this.#compactDeleted(rest)))
  }

  async #compactAll(): Promise<boolean> {
    if (this.#isCompact || !this.#throttle.isSettled) return false
    this.#isCompact = true
    for (const { start, end } of this.#parts()) {
      // A read that began in the meantime keeps the replaced tables.
      if (this.#isClosing || (start !== BEFORE_ALL_KEYS && this.hasLongReads)) {
        this.#isCompact = false
        return false
      }
      await this.#db.compactRange(start, end).catch(fail)
    }
    return true
  }

  async #compactDeleted(rest: CompactionRest): Promise<boolean> {
    const mayContinue = async (): Promise<boolean> => (await rest()) && !this.#isClosing
    const compactWhenIdle = async (start: Buffer, end: Buffer): Promise<boolean> => {
      if (this.#isClosing) return false
      while (this.hasLongReads || !this.#throttle.isSettled) if (!(await mayContinue())) return false
      await this.#db.compactRange(start, end).catch(fail)
      return true
    }
    const exists = async (key: Buffer): Promise<boolean> =>
      this.#isClosing || (await this.#db.get(key, { fillCache: false }).catch(fail)) !== undefined
    // A flushed memtable reaches from the links to the last kind of record, so its largest key is a bad sample. This splits such tables.
    if (!(await compactWhenIdle(BatchLinks.range.gte, BatchLinks.range.lt)) || !(await mayContinue())) return false
    for (const part of this.#parts()) {
      const isWorthIt =
        (await hasMuchDeleted(part, exists)) || (!this.#isClosing && (await hasShrunk(part, this.#db).catch(fail)))
      if (isWorthIt && !(await compactWhenIdle(part.start, part.end))) return false
      if (!(await mayContinue())) return false
    }
    return true
  }

  async *rewrite(): AsyncGenerator<RewriteProgress> {
    const release = await this.#reopener.hold()
    try {
      yield* this.#rewrite()
    } finally {
      release()
    }
  }

  #rewrite(): AsyncGenerator<RewriteProgress> {
    const whileOpen = (work: () => Promise<void>) => (this.#isClosing ? Promise.reject(closed()) : work())
    const touch = async (key: Buffer): Promise<void> => {
      const value = valueOf<Buffer | undefined>(await this.#db.get(key, { fillCache: false }).catch(fail))
      await this.#write([value === undefined ? { type: 'del', key } : { type: 'put', key, value }])
    }
    return rewriteTables({
      directory: this.#db.location,
      reads: this.#reads,
      isSettled: () => this.#throttle.isSettled,
      touch: (key) => whileOpen(() => this.#inTurn(() => touch(key))),
      flush: () => whileOpen(() => this.batch([], { sync: true })),
      compactRange: (start, end) => whileOpen(() => this.#db.compactRange(start, end).catch(fail)),
    })
  }

  #parts(): Part[] {
    return partsOf(guarded(() => this.#db.getProperty('leveldb.sstables')))
  }

  figures(): StoreFigures {
    return levelFigures(this.#stats())
  }

  #stats(): string {
    return guarded(() => this.#readable.getProperty('leveldb.stats'))
  }

  async checkFiles(onChecked: (sizeBytes: number, fileCount: number) => Promise<void>): Promise<void> {
    try {
      const { location } = this.#db
      await checkTablesInUse(location, await this.#reopener.whileOpen(() => tablesInUse(location)), onChecked)
    } catch (error) {
      // If the store has been replaced, its files have been deleted. This is not damage.
      throw this.#isClosing ? closed() : error
    }
  }

  async close(): Promise<void> {
    this.#isClosing = true
    this.#recent = null
    await this.#reopener.stop()
    await this.#tail
    await this.#flushing
    await this.#endThreads()
    await this.#db.close()
  }

  async #endThreads(): Promise<void> {
    await this.#scans?.close()
    await this.#shared?.endUsers()
  }

  async #write(ops: readonly WriteOp[]): Promise<void> {
    // Flush well before the links run out, so that a batch rarely has to wait. If the flush cannot start, the next batch tries again.
    if (this.#links.flushDue && this.#flushing === null) await this.#beginFlush().catch(() => {})
    if (this.#links.exhausted) await this.#flushing
    if (this.#failure !== null) throw this.#failure
    await this.#changing(async () => {
      await this.#throttle.beforeWrite(ops)
      await this.#writeLinked(ops)
    })
  }

  /**
   * Makes everything written so far durable. LevelDB's own sync only covers its newest log. After a rotation, the end of the previous log
   * may still be unsynced. When a memtable has been flushed, its table and the manifest that refers to it have been synced.
   *
   * Resolves when the next batch can be written, long before the flush has `ended`. Nothing may be written until LevelDB has started a new
   * memtable and a new log. It does so with an empty write, which has no effect if LevelDB combines it with another one.
   */
  async #beginFlush(): Promise<{ readonly ended: Promise<void> }> {
    await this.#flushing
    const flushed = this.#links.newest
    const directory = this.#db.location
    const log = await newestLog(directory)
    const compaction = { isOver: false }
    const compacted = this.#db.compactRange(BEFORE_ALL_KEYS, BEFORE_ALL_KEYS).finally(() => {
      compaction.isOver = true
    })
    const ended = this.#changing(async () => {
      await compacted
      // compactRange() does not report errors, but the next write does.
      await this.#probe()
      // Neither of them reports that LevelDB could not create a log for lack of space or open files. In that case, nothing was flushed.
      if ((await newestLog(directory)) <= log)
        throw new InsiError('STORAGE_FAILED', 'The database could not start a new log.')
      this.#links.flushedTo(flushed)
      this.#reopener.startIfDue()
    })
    const flushing = ended
      .catch(() => {})
      .then(() => {
        if (this.#flushing === flushing) this.#flushing = null
      })
    this.#flushing = flushing
    while (!compaction.isOver && (await newestLog(directory).catch(() => 0)) <= log) await delay(systemClock, 1)
    return { ended }
  }

  async #probe(): Promise<void> {
    const probe = BatchLinks.probe()
    await this.#db.put(probe.key, probe.value)
  }

  /** Remembers why the database cannot be changed anymore. */
  async #changing(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      this.#recent = null
      const failure = storageError(error)
      if (failure.code !== 'STORAGE_CLOSED') this.#failure = failure
      throw failure
    }
  }

  async #writeLinked(ops: readonly WriteOp[]): Promise<void> {
    const batch = this.#db.batch()
    for (const op of ops) {
      assert(isWritableKey(op.key), 'the key is not reserved')
      if (op.type === 'del') batch.del(bufferOf(op.key))
      else batch.put(bufferOf(op.key), op.value.length === 0 ? STORED_EMPTY_VALUE : bufferOf(op.value))
    }
    const link = this.#links.next()
    batch.put(link.key, link.value)
    this.#emptyRanges.beginWrite(ops)
    this.#writing = { ops }
    for (const op of ops) this.#recent?.set(op.key, op.type === 'put' ? op.value : undefined)
    if (this.#loading.size > 0) for (const op of ops) this.#loading.delete(hashOfBytes(op.key))
    await batch.write().finally(() => (this.#writing = null))
    this.#emptyRanges.endWrite()
    if (ops.length > 0) this.#isCompact = false
  }
}

function levelAt(directory: string, bufferBytes: number): NodeLevel {
  return new Level<Buffer, Buffer>(directory, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    cacheSize: CACHE_SIZE_BYTES,
    writeBufferSize: bufferBytes,
    maxOpenFiles: OPEN_FILE_COUNT_MAX,
    maxFileSize: TABLE_SIZE_BYTES,
    multithreading: true,
  }) as NodeLevel
}

const linksOf = async (db: NodeLevel): Promise<BatchLinks> => BatchLinks.read(await db.iterator(BatchLinks.range).all())

/** An iterator of `level`, in this or in another thread. */
interface Source {
  /** May return fewer than `countMax` entries before the end of the range. */
  next(countMax: number, sizeBytesMax: number): Promise<readonly StoreEntry[]>
  skip(countMax: number): Promise<number>
  close(): Promise<void>
}

class LevelIterator implements StoreIterator {
  readonly #source: Source
  /** Undefined once the first key is known. */
  #search: Search | undefined

  constructor(source: Source, search: Search | undefined) {
    this.#source = source
    this.#search = search
  }

  async next(countMax: number, sizeBytesMax = Number.POSITIVE_INFINITY): Promise<StoreEntry[]> {
    const entries: StoreEntry[] = []
    let sizeBytes = 0
    while (entries.length < countMax && sizeBytes < sizeBytesMax) {
      const found = await this.#source.next(countMax - entries.length, sizeBytesMax - sizeBytes).catch(fail)
      this.#search?.found(found[0]?.key)
      this.#search = undefined
      if (found.length === 0) break
      for (const { key, value } of found) {
        entries.push({ key, value: valueOf(value) })
        sizeBytes += key.length + value.length
      }
    }
    return entries
  }

  skip(countMax: number): Promise<number> {
    this.#search?.cancel()
    this.#search = undefined
    return this.#source.skip(countMax).catch(fail)
  }

  close(): Promise<void> {
    this.#search?.cancel()
    return this.#source.close()
  }
}

function iteratorOptions({ end, keysOnly, reverse, start }: RangeOptions): ScanOptions {
  return {
    gte: bufferOf(start[0] === STORE_PREFIX ? Buffer.of(STORE_PREFIX + 1) : start),
    lt: bufferOf(end),
    reverse: reverse === true,
    values: keysOnly !== true,
    // The package would otherwise allocate an empty buffer for each value that it leaves out.
    ...(keysOnly === true && { valueEncoding: 'utf8' }),
    highWaterMarkBytes: ITERATOR_READ_AHEAD_BYTES,
  }
}

function iteratorOf(db: NodeLevel, range: RangeOptions, search?: Search, snapshot?: LevelSnapshot): StoreIterator {
  const options = { ...iteratorOptions(range), ...(snapshot === undefined ? {} : { snapshot: detached(snapshot) }) }
  const iterator = db.iterator<Buffer, Buffer | undefined>(options)
  const next = async (count: number): Promise<StoreEntry[]> =>
    (await iterator.nextv(count)).map(([key, value = EMPTY_VALUE]) => ({ key, value }))
  const skip = async (count: number): Promise<number> => {
    let skippedCount = 0
    for (let found = -1; found !== 0 && skippedCount < count; skippedCount += found) {
      found = (await iterator.nextv(count - skippedCount)).length
    }
    return skippedCount
  }
  return new LevelIterator({ next, skip, close: () => iterator.close() }, search)
}

function guarded<T>(call: () => T): T {
  try {
    return call()
  } catch (error) {
    throw storageError(error)
  }
}

/** Throws what storageError() returns. For use with catch(). */
function fail(error: unknown): never {
  throw storageError(error)
}

/** Converts errors from the level packages to InsiErrors. All others are returned unchanged. */
function storageError(error: unknown): InsiError {
  const code = codeOf(error)
  if (!code.startsWith('LEVEL_')) throw error
  const causeCode = codeOf((error as Error).cause)
  if (code === 'LEVEL_CORRUPTION' || causeCode === 'LEVEL_CORRUPTION') {
    return new InsiError('STATE_CORRUPT', 'The database is damaged.', { cause: error })
  }
  if (code.endsWith('_NOT_OPEN') && causeCode === '') return closed()
  // The message has the file name and the operating system's reason, such as a full disk, but never a key or a value.
  const reason = messageOf((error as Error).cause ?? error)
  return new InsiError('STORAGE_FAILED', `The database failed: ${reason}`, { cause: error })
}

function codeOf(error: unknown): string {
  const code = (error as { readonly code?: unknown } | undefined)?.code
  return typeof code === 'string' ? code : ''
}

/** The number of the log that LevelDB is writing to. */
async function newestLog(directory: string): Promise<number> {
  const names = await readdir(directory)
  return Math.max(...names.map((name) => (name.endsWith('.log') ? Number.parseInt(name, 10) : 0)))
}
