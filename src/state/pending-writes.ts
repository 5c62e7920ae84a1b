// Holds the writes of one apply() call until they are stored. Later entries can read what earlier ones wrote.
import { crc32 } from 'node:zlib'
import { assert } from '../base/assert.ts'
import { BytesMap, compareBytes } from '../base/bytes-map.ts'
import { mix } from '../base/hash-mix.ts'
import { STORED_BYTES_PER_REQUEST_MAX } from '../contract/limits.ts'
import type { LogIndex } from '../raft/types.ts'
import { WAIT_MS_MAX, readAhead, waitedMsOf } from '../storage/cold-reads.ts'
import type { KeyRange } from '../storage/keyspace.ts'
import type { OrderedStore, WriteOp } from '../storage/ordered-store.ts'
import { recordChecksum } from '../storage/record.ts'
import { addToSum, markerChecksum, takeFromSum } from './state-hash.ts'

/** Distinguishes a deletion from a put in the rolling hash. */
const DELETE_TAG = 0x64_65_6c_00
const NO_VALUE = Buffer.alloc(0)

/** A batch is written once its entries have processed this much stored data. Other requests are answered between batches. */
const BATCH_WORK_BYTES_MAX = 8 * 1024 * 1024

/** Also ends a batch. Each search for keys scans all writes in the batch, so the cost grows quadratically with their number. */
export const BATCH_KEYS_MAX = 1_024

/** Reading or writing a small record takes about as long as copying this much. */
const ACCESS_BYTES = 8 * 1024

/** How much work a batch does before it can yield to the rest of the node. This takes 2 to 5 ms. */
export const UNPAUSED_BYTES_MAX = 2 * 1024 * 1024

/** Used instead of a tenant ID, so that the state machine takes turns with the tenants when records are fetched. */
const FETCHING_OWNER = -1

/**
 * Called after each operation with the amount of work since the last pause, in bytes read and written. Returns a promise if the rest of
 * the node should have a turn before the next operation.
 */
export type Pause = (workBytes: number) => Promise<void> | undefined

/** What is needed to write records for the log entry being applied. */
export interface EntryWrites {
  readonly writes: PendingWrites
  /** Index of the log entry. It is also the revision of everything it writes. */
  readonly index: number
}

export class PendingWrites {
  /** Called whenever the disk has answered a slow read. */
  onRead = (): void => {}
  readonly #store: OrderedStore
  /** The last operation on each key. */
  readonly #ops = new BytesMap<WriteOp>()
  #hash: number
  #contentSum: number
  /** Amount of stored data read and written, in total and before the current entry. */
  #workBytes = 0
  #workBytesBefore = 0
  /** Amount of work since the last pause. */
  #unpausedBytes = 0
  /** The store's `waitedMs` at the last pause. */
  #waitedMs: number
  /** Null once they have been fetched. */
  #expected: (() => readonly Uint8Array[]) | null = null
  readonly #pause: Pause
  #index: LogIndex = 0
  /** Includes deletes that were rolled back. */
  deletedBytes = 0
  /** How to undo the changes since begin(), newest last. Null if there is no savepoint. */
  #undos: (() => void)[] | null = null

  constructor(store: OrderedStore, hash: number, contentSum: number, pause: Pause = () => undefined) {
    this.#store = store
    this.#pause = pause
    this.#waitedMs = waitedMsOf(store.coldReads)
    this.#hash = hash
    this.#contentSum = contentSum
  }

  /** The rolling hash and the content sum including all pending writes. See state-hash.ts. */
  get hash(): number {
    return this.#hash
  }

  get contentSum(): number {
    return this.#contentSum
  }

  /** Call this at the start of each log entry, and after removing expired records for it. */
  beginEntry(index: LogIndex): void {
    this.#index = index
    this.#workBytesBefore = this.#workBytes
  }

  /** The current entry has reached its limit. The rest of its work must be rejected or left for another entry. */
  get isEntryFull(): boolean {
    return this.#workBytes - this.#workBytesBefore >= STORED_BYTES_PER_REQUEST_MAX
  }

  /** No more entries should be added to the batch. */
  get isBatchFull(): boolean {
    return this.#workBytes >= BATCH_WORK_BYTES_MAX || this.#ops.size >= BATCH_KEYS_MAX
  }

  /** Whether the current changes may be rolled back. */
  get isTentative(): boolean {
    return this.#undos !== null
  }

  /** Call this after each operation, and wait for the promise, if any. */
  pause(): Promise<unknown> | undefined {
    const fetched = this.#fetchExpected()
    if (fetched !== undefined) return fetched
    const waitedMs = waitedMsOf(this.#store.coldReads)
    const pause = this.#pause(this.#unpausedBytes + ((waitedMs - this.#waitedMs) / WAIT_MS_MAX) * UNPAUSED_BYTES_MAX)
    if (pause === undefined) return undefined
    if (waitedMs > this.#waitedMs) this.onRead()
    this.#unpausedBytes = 0
    this.#waitedMs = waitedMs
    return pause
  }

  /** Names the records that are about to be read. Wait for the promise, if any. If the store turns out to be cold later, pause() fetches them. */
  expect(storeKeys: () => readonly Uint8Array[]): Promise<unknown> | undefined {
    this.#expected = storeKeys
    return this.#fetchExpected()
  }

  /** For the records that a single operation reads. See readAhead(). It does not count as work, because replicas differ in this. */
  readAhead(storeKeys: () => readonly Uint8Array[]): Promise<unknown> | undefined {
    return this.#store.coldReads && readAhead(this.#store, storeKeys(), FETCHING_OWNER, this.onRead)
  }

  #fetchExpected(): Promise<unknown> | undefined {
    const { coldReads } = this.#store
    if (this.#expected === null || coldReads?.isCold !== true) return undefined
    const storeKeys = this.#expected()
    this.#expected = null
    return coldReads.fetch(storeKeys, FETCHING_OWNER, BATCH_WORK_BYTES_MAX, this.onRead)
  }

  /** Sets a savepoint. All changes after it are either kept or rolled back. */
  begin(): void {
    assert(this.#undos === null, 'there is one savepoint at a time')
    const hash = this.#hash
    const contentSum = this.#contentSum
    this.#undos = [
      () => {
        this.#hash = hash
        this.#contentSum = contentSum
      },
    ]
  }

  /** While tentative, registers `undo` to roll back a related change outside of this class. */
  onRollback(undo: () => void): void {
    this.#undos?.push(undo)
  }

  keep(): void {
    this.#undos = null
  }

  rollback(): void {
    const undos = this.#undos ?? []
    this.#undos = null
    for (const undo of undos.reverse()) undo()
  }

  /** Like get(), but does not count as work. */
  peek(key: Buffer): Buffer | undefined {
    const op = this.#ops.get(key)
    if (op === undefined) return this.#store.get(key)
    return op.type === 'put' ? (op.value as Buffer) : undefined
  }

  get(key: Buffer): Buffer | undefined {
    const value = this.peek(key)
    const sizeBytes = value?.length ?? 0
    this.#workBytes += sizeBytes
    this.#unpausedBytes += ACCESS_BYTES + sizeBytes
    return value
  }

  /** Writes an encoded record. `previous` is the current result of get(key). */
  put(key: Buffer, record: Buffer, previous: Buffer | undefined): void {
    const checksum = recordChecksum(record)
    this.#workBytes += record.length
    this.fold(checksum)
    if (previous !== undefined) this.#contentSum = takeFromSum(this.#contentSum, recordChecksum(previous))
    this.#contentSum = addToSum(this.#contentSum, checksum)
    this.#stage({ type: 'put', key, value: record })
  }

  /** Deletes a record. `previous` is the current result of get(key). */
  delete(key: Buffer, previous: Buffer): void {
    this.deletedBytes += key.length + previous.length
    this.fold(crc32(key) ^ DELETE_TAG)
    this.#contentSum = takeFromSum(this.#contentSum, recordChecksum(previous))
    this.#stage({ type: 'del', key, revision: this.#index })
  }

  /** Changes nothing, but other copies in memory hear of it. The key must not exist. */
  deleteMissing(key: Buffer): void {
    this.#stage({ type: 'del', key, revision: this.#index })
  }

  /** Writes a key without a value. The key must not exist yet. */
  putMarker(key: Buffer): void {
    const checksum = markerChecksum(key)
    this.fold(checksum)
    this.#contentSum = addToSum(this.#contentSum, checksum)
    this.#stage({ type: 'put', key, value: NO_VALUE })
  }

  /** Deletes a key without a value. The key must exist. */
  deleteMarker(key: Buffer): void {
    const checksum = markerChecksum(key)
    this.deletedBytes += key.length
    this.fold(checksum ^ DELETE_TAG)
    this.#contentSum = takeFromSum(this.#contentSum, checksum)
    this.#stage({ type: 'del', key })
  }

  /** Like put(), but for records that are written once per batch. They are not included in the rolling hash. */
  putOncePerBatch(key: Buffer, record: Buffer, previousChecksum: number | undefined): void {
    if (previousChecksum !== undefined) this.#contentSum = takeFromSum(this.#contentSum, previousChecksum)
    this.#contentSum = addToSum(this.#contentSum, recordChecksum(record))
    this.#stage({ type: 'put', key, value: record })
  }

  /** Deletes a record written by putOncePerBatch(). `previousChecksum` is its checksum if it was written in an earlier batch. */
  deleteOncePerBatch(key: Buffer, previousChecksum: number | undefined): void {
    if (previousChecksum !== undefined) this.#contentSum = takeFromSum(this.#contentSum, previousChecksum)
    this.#stage({ type: 'del', key })
  }

  /** Adds a number to the rolling hash. */
  fold(value: number): void {
    this.#hash = mix(this.#hash, value)
  }

  restartHash(hash: number): void {
    this.#hash = hash
  }

  /** The first keys in `range`, at most `countMax`, including pending writes. */
  async keysIn(range: KeyRange, countMax: number): Promise<Buffer[]> {
    const keys: Buffer[] = []
    for (const { key, type } of this.#ops.values()) {
      if (type === 'put' && compareBytes(key, range.start) >= 0 && compareBytes(key, range.end) < 0)
        keys.push(key as Buffer)
    }
    const iterator = this.#store.iterate({ ...range, keysOnly: true })
    try {
      for (let found = 0; found < countMax;) {
        const entries = await iterator.next(countMax)
        if (entries.length === 0) break
        for (const { key } of entries) {
          if (this.#ops.get(key) !== undefined) continue
          keys.push(key)
          found += 1
        }
      }
    } finally {
      await iterator.close()
    }
    return keys.sort((left, right) => left.compare(right)).slice(0, countMax)
  }

  #stage(op: WriteOp): void {
    this.#unpausedBytes += ACCESS_BYTES
    const previous = this.#ops.set(op.key, op)
    this.#undos?.push(() => (previous === undefined ? this.#ops.pop() : this.#ops.set(op.key, previous)))
  }

  /** The store operations of the batch. */
  ops(): WriteOp[] {
    return this.#ops.values()
  }
}
