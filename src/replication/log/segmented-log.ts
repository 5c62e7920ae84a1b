// The durable Raft log, stored in segment files. All changes, including the hard state, truncations and resets, are records in one
// append-only stream and are flushed in groups. For the formats see record.ts and segment.ts, and for the startup see recovery.ts.
import { assert, must } from '../../base/assert.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import { silentLog, type Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { EndedSegments } from '../../peers/replicator.ts'
import { encodeMembership } from '../../raft/membership.ts'
import type { Entry, HardState, LogIndex, SnapshotMeta, Term } from '../../raft/types.ts'
import type { Disk } from '../../storage/disk.ts'
import { LogEntryCache } from './entry-cache.ts'
import { readOldEntries } from './old-entries.ts'
import { LogRecordBuffer } from './record-buffer.ts'
import { RecordKind } from './record.ts'
import { logCorrupt, recoverLog, type RecoveredLog } from './recovery.ts'
import { SegmentWriter } from './segment-writer.ts'
import { LogSegment, SEGMENT_HEADER_BYTES } from './segment.ts'
import { LogTerms } from './terms.ts'
import type { DurableLog } from '../ports.ts'

const SEGMENT_SIZE_BYTES_DEFAULT = 16 * 1024 * 1024
const CACHE_SIZE_BYTES_DEFAULT = 32 * 1024 * 1024
/** Offsets in a segment are 32 bits wide. */
const SEGMENT_END_BYTES_MAX = 0xffff_ffff
const UINT32_COUNT = 0x1_0000_0000
const NO_DATA = new Uint8Array(0)

export interface SegmentedLogOptions {
  readonly disk: Disk
  /** Directory of the segments. It must not contain anything else. */
  readonly directory: string
  readonly random: Random
  /** If false, a missing log is an error (LOG_CORRUPT), because this node has already been a member. */
  readonly create: boolean
  /** A new segment is started when the last one reaches this size. */
  readonly segmentSizeBytes?: number
  /** Size of the cache for the newest entries. Entries that are not durable yet are always kept in memory. */
  readonly cacheSizeBytes?: number
  readonly log?: Log
}

interface Position {
  readonly index: LogIndex
  readonly term: Term
}

const NOWHERE: Position = { index: 0, term: 0 }

export class SegmentedLog implements DurableLog {
  readonly #random: Random
  readonly #segmentSizeBytes: number
  readonly #writer: SegmentWriter
  readonly #cache: LogEntryCache
  readonly #buffer: LogRecordBuffer
  /** Pending records go to the last segment. */
  #segments: LogSegment[]
  #terms: LogTerms
  #base: SnapshotMeta
  #hardState: HardState
  #durable: Position
  /** The end of the log that will be durable after the current write. */
  #writing: Position = NOWHERE
  /** There are changes that have not been written yet. */
  #dirty = false
  /** The next write is the last one to this segment. */
  #ending: LogSegment | null = null
  /** The sequence number of the newest segment whose file this process has removed. */
  #removedSequence = 0
  /** Settles when the current flush or truncation has finished. Null if there is none. Never rejects. */
  #busy: Promise<unknown> | null = null
  #failure: InsiError | null = null
  #closed: Promise<void> | null = null

  private constructor(options: SegmentedLogOptions, cache: LogEntryCache, recovered: RecoveredLog) {
    this.#random = options.random
    this.#segmentSizeBytes = options.segmentSizeBytes ?? SEGMENT_SIZE_BYTES_DEFAULT
    this.#writer = new SegmentWriter(options.disk, options.directory, this.#segmentSizeBytes)
    this.#cache = cache
    this.#base = recovered.base
    this.#terms = recovered.terms
    this.#hardState = recovered.hardState
    this.#segments = recovered.segments
    this.#buffer = new LogRecordBuffer(recovered.lastCrc)
    this.#durable = { index: this.#terms.lastIndex, term: this.#terms.lastTerm }
  }

  /**
   * Opens or creates the log. Truncates a write that was interrupted by a crash. Throws InsiError LOG_CORRUPT if durable data is damaged or
   * missing. Operating system errors are passed through.
   */
  static async open(options: SegmentedLogOptions): Promise<SegmentedLog> {
    const { disk, directory, log = silentLog } = options
    await disk.makeDirectory(directory)
    const cache = new LogEntryCache(options.cacheSizeBytes ?? CACHE_SIZE_BYTES_DEFAULT)
    const recovered = await recoverLog({ disk, directory, cache, log })
    const isNew = recovered.segments.length === 0
    if (isNew && !options.create) throw logCorrupt(directory, 0, 'the log of this member is missing')
    const opened = new SegmentedLog(options, cache, recovered)
    if (!isNew) await opened.#writer.adopt(recovered)
    await opened.#writer.removeFiles(recovered.leftovers)
    await opened.#start()
    if (recovered.isHardStateInferred) {
      opened.#appendHardState()
      await opened.#write()
    }
    return opened
  }

  get firstIndex(): LogIndex {
    return this.#base.index + 1
  }

  get lastIndex(): LogIndex {
    return this.#terms.lastIndex
  }

  get base(): SnapshotMeta {
    return this.#base
  }

  get hardState(): HardState {
    return this.#hardState
  }

  get durable(): Position {
    return this.#durable
  }

  /** Size of all segments and of the records that have not been flushed yet. */
  get sizeBytes(): number {
    return this.#segments.reduce((sum, segment) => sum + segment.sizeBytes, this.#buffer.sizeBytes)
  }

  termAt(index: LogIndex): Term | undefined {
    this.#assertUsable()
    return this.#terms.termAt(index)
  }

  /** Throws InsiError LOG_CORRUPT or STORAGE_FAILED if old entries cannot be read from the disk. */
  entries(from: LogIndex, to: LogIndex, sizeBytesMax: number): Entry[] | undefined {
    this.#assertUsable()
    assert(from >= 1 && to <= this.lastIndex + 1, `range [${from}, ${to}) is not in the log`)
    if (from <= this.#base.index) return undefined
    if (from >= to) return []
    const cachedFrom = this.#cache.firstIndex
    if (from >= cachedFrom) return this.#cache.slice(from, to, sizeBytesMax)
    const oldTo = Math.min(to, cachedFrom)
    const old = this.#readOld(from, oldTo, sizeBytesMax)
    if (old.length < oldTo - from || oldTo === to) return old
    const restBytes = sizeBytesMax - old.reduce((sum, entry) => sum + entry.data.length, 0)
    const newer = this.#cache.slice(cachedFrom, to, restBytes)
    // slice() returns at least one entry, even if it exceeds the limit. In this case, leave it out.
    return (newer[0]?.data.length ?? 0) > restBytes ? old : old.concat(newer)
  }

  append(entries: readonly Entry[]): void {
    this.#assertUsable()
    const segment = this.#current()
    for (const entry of entries) {
      assert(entry.index === this.lastIndex + 1, `entry ${entry.index} does not follow ${this.lastIndex}`)
      this.#terms.push(entry.term)
      const offset = this.#buffer.append(RecordKind[entry.kind], entry.index, entry.term, entry.data)
      segment.addEntry(entry.index, offset)
      this.#cache.push(entry)
    }
    this.#dirty ||= entries.length > 0
  }

  truncateFrom(from: LogIndex): void {
    this.#assertUsable()
    assert(from > this.#base.index, `cannot cut at ${from}, the base is ${this.#base.index}`)
    if (from > this.lastIndex) return
    this.#buffer.append(RecordKind.truncate, from, 0, NO_DATA)
    this.#dirty = true
    this.#terms.truncateFrom(from)
    this.#cache.truncateFrom(from)
    for (const segment of this.#segments) segment.truncateFrom(from)
    this.#durable = this.#atMost(this.#durable)
    this.#writing = this.#atMost(this.#writing)
  }

  /** `durable` is 0 until the reset has been flushed. */
  resetTo(meta: SnapshotMeta): void {
    this.#assertUsable()
    this.#buffer.append(RecordKind.reset, meta.index, meta.term, encodeMembership(meta.membership))
    this.#dirty = true
    this.#base = meta
    this.#terms = new LogTerms(meta)
    this.#cache.clear(meta.index + 1)
    for (const segment of this.#segments) segment.truncateFrom(0)
    this.#durable = this.#writing = NOWHERE
  }

  flush(hardState: HardState | null): Promise<Position> {
    return this.#alone(async () => {
      if (hardState !== null && !isSame(hardState, this.#hardState)) {
        this.#hardState = hardState
        this.#appendHardState()
        this.#dirty = true
      }
      if (this.#dirty) await this.#write()
      return this.#durable
    })
  }

  cutTo(base: SnapshotMeta): Promise<void> {
    return this.#alone(async () => {
      if (base.index <= this.#base.index) return
      assert(base.index <= this.#durable.index, `cannot cut to ${base.index}, durable is ${this.#durable.index}`)
      this.#terms.cutTo(base)
      this.#base = base
      this.#cache.cutTo(base.index)
      this.#appendBase()
      await this.#write()
    })
  }

  endSegment(): EndedSegments {
    this.#ending = this.#current()
    const { sequence } = this.#ending.header
    const segments = [...this.#segments]
    return {
      lastIndex: () => segments.findLast(({ lastIndex }) => lastIndex !== undefined)?.lastIndex ?? 0,
      isRemoved: () => this.#removedSequence >= sequence,
    }
  }

  /** Waits for the current flush. Changes that have not been flushed are lost. All later calls throw STORAGE_FAILED. */
  close(): Promise<void> {
    this.#closed ??= this.#close()
    return this.#closed
  }

  /** Like close(), but does not write anything. For a node that cannot start, so that its data stays as it is. */
  abandon(): Promise<void> {
    this.#failure ??= new InsiError('STORAGE_FAILED', 'the replication log is closed')
    return this.close()
  }

  async #close(): Promise<void> {
    while (this.#busy !== null) await this.#busy
    const lastWrite = this.#failure === null && !this.#dirty ? this.#writeEnd() : null
    this.#failure ??= new InsiError('STORAGE_FAILED', 'the replication log is closed')
    try {
      await lastWrite
    } finally {
      const files = this.#segments.flatMap((segment) => segment.file ?? [])
      for (const segment of this.#segments) segment.file = null
      for (const file of files) await file.close()
    }
  }

  /**
   * Writes another record after the last batch. This proves that the last batch was durable, so that later damage to it is not mistaken for
   * an interrupted write.
   */
  async #writeEnd(): Promise<void> {
    this.#appendHardState()
    await this.#write()
  }

  /** Prepares for the first record after open() and creates the first segment of a new log. */
  async #start(): Promise<void> {
    const last = this.#segments.at(-1)
    if (last === undefined) {
      await this.#writer.create(this.#addSegment(null))
      return
    }
    if (last.sizeBytes === SEGMENT_HEADER_BYTES) {
      // No segments may be removed until the checkpoint has been written.
      this.#buffer.startBatch(last)
      this.#appendCheckpoint()
      return
    }
    await this.#writer.removeSegments(this.#takeUnneeded())
    if (last.sizeBytes >= this.#segmentSizeBytes) this.#addSegment(last)
    else this.#buffer.startBatch(last)
  }

  /** Waits for the current flush or truncation, then runs `work`. Without one, starts it synchronously. */
  async #alone<T>(work: () => Promise<T>): Promise<T> {
    while (this.#busy !== null) await this.#busy
    this.#assertUsable()
    const run = work()
    this.#busy = run.catch(() => {})
    try {
      return await run
    } finally {
      this.#busy = null
    }
  }

  /** Durably writes all pending records, then removes segments that are no longer needed. */
  async #write(): Promise<void> {
    const segment = this.#current()
    const batch = this.#buffer.take()
    const startBytes = segment.sizeBytes
    segment.sizeBytes += batch.sizeBytes
    assert(segment.sizeBytes <= SEGMENT_END_BYTES_MAX, `segment ${segment.name} grew to ${segment.sizeBytes} bytes`)
    this.#dirty = false
    this.#writing = { index: this.lastIndex, term: this.#terms.lastTerm }
    // Determine this before the write, because truncations made during the write are not durable when it ends.
    const unneeded = this.#takeUnneeded()
    if (segment.sizeBytes >= this.#segmentSizeBytes || segment === this.#ending) this.#addSegment(segment)
    else this.#buffer.startBatch(segment)
    try {
      if (segment.file === null) await this.#writer.create(segment)
      await this.#writer.write(segment, startBytes, batch.chunks)
      this.#durable = this.#writing
      await this.#writer.removeSegments(unneeded)
      this.#removedSequence = unneeded.at(-1)?.header.sequence ?? this.#removedSequence
    } catch (error) {
      throw this.#fail('written', error)
    }
    batch.release()
    this.#cache.trim(this.#durable.index)
  }

  /** Adds a segment after `previous`. Its file is created by the first write to it. */
  #addSegment(previous: LogSegment | null): LogSegment {
    previous?.seal()
    const segment = new LogSegment({
      sequence: (previous?.header.sequence ?? 0) + 1,
      salt: this.#random.int(UINT32_COUNT),
      previousCrc: this.#buffer.lastCrc,
      lastIndex: this.lastIndex,
      lastTerm: this.#terms.lastTerm,
      previousEndBytes: previous?.sizeBytes ?? 0,
    })
    this.#segments.push(segment)
    this.#buffer.startBatch(segment)
    this.#appendCheckpoint()
    return segment
  }

  /** Rewrites the data that would otherwise be lost when earlier segments are removed. */
  #appendCheckpoint(): void {
    this.#appendBase()
    this.#appendHardState()
  }

  #appendBase(): void {
    const { index, term, membership } = this.#base
    this.#buffer.append(RecordKind.cut, index, term, encodeMembership(membership))
  }

  #appendHardState(): void {
    const { term, votedFor } = this.#hardState
    this.#buffer.append(RecordKind.hardState, 0, term, Buffer.from(votedFor ?? '', 'utf8'))
  }

  /** Removes the first segments from the list as long as the base covers all of their entries. Always keeps the last segment. */
  #takeUnneeded(): LogSegment[] {
    let count = 0
    while (count < this.#segments.length - 1) {
      const lastIndex = this.#segments[count]?.lastIndex
      if (lastIndex !== undefined && lastIndex > this.#base.index) break
      count++
    }
    return count === 0 ? [] : this.#segments.splice(0, count)
  }

  #readOld(from: LogIndex, to: LogIndex, sizeBytesMax: number): Entry[] {
    try {
      return readOldEntries(this.#segments, { from, to, sizeBytesMax })
    } catch (error) {
      throw this.#fail('read', error)
    }
  }

  /** `position`, but at most the end of the log. */
  #atMost(position: Position): Position {
    return position.index <= this.lastIndex ? position : { index: this.lastIndex, term: this.#terms.lastTerm }
  }

  #current(): LogSegment {
    return must(this.#segments.at(-1), 'an open log has a segment')
  }

  /** Remembers why the log can no longer be used. */
  #fail(action: 'read' | 'written', cause: unknown): InsiError {
    const message = `the replication log cannot be ${action}: ${messageOf(cause)}`
    const failure = cause instanceof InsiError ? cause : new InsiError('STORAGE_FAILED', message, { cause })
    this.#failure ??= failure
    return failure
  }

  #assertUsable(): void {
    if (this.#failure !== null) throw this.#failure
  }
}

function isSame(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.votedFor === b.votedFor
}
