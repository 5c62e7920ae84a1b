// The stored keys of one tenant as they were at one moment, for an export.
import { must } from '../../base/assert.ts'
import { DATA_KEY_OFFSET, PREFIXES, dataKey, dataRange } from '../../storage/keyspace.ts'
import { batchesFrom } from '../../storage/ordered-store.ts'
import type { StoreSnapshot } from '../../storage/ordered-store.ts'
import { decodeRecord } from '../../storage/record.ts'
import type { RecordContent } from '../../storage/record.ts'
import { insiError } from '../../contract/errors.ts'
import type { GrantSpace } from '../../contract/grant.ts'
import type { TenantId } from '../commands/commands.ts'
import { TEXT_END_BYTE } from '../database-keys.ts'
import { hasTotal } from '../key-totals.ts'
import type { LoadedState } from '../loaded-state.ts'
import { scanPieces } from '../string-pieces.ts'
import { sectionOf } from '../tables/key-counts.ts'

/** Decoding a batch takes about a millisecond. */
const BATCH_COUNT_MAX = 500
const BATCH_BYTES_MAX = 256 * 1024
/** An open iterator keeps the files of the whole store, and a closed one keeps its buffers until the next full garbage collection. */
const ITERATOR_BATCHES_MAX = 256

export interface PinnedRecord {
  /** As in database-keys.ts. */
  readonly storedKey: Buffer
  readonly record: RecordContent
}

/** Includes expired and lost records. Reads throw InsiError RECORD_CORRUPT, STATE_CORRUPT, or STORAGE_CLOSED if the store was replaced. */
export class PinnedKeys {
  readonly #snapshot: StoreSnapshot
  readonly #notedCounts: LoadedState['notedCounts']
  readonly #tenantId: TenantId
  readonly #onFailure: (error: unknown) => void

  constructor({ notedCounts, store }: LoadedState, tenantId: TenantId, onFailure: (error: unknown) => void) {
    this.#snapshot = store.snapshot()
    this.#notedCounts = notedCounts
    this.#tenantId = tenantId
    this.#onFailure = onFailure
  }

  /** The records with a stored prefix, in order. Throws VALUE_LOST if a database has another number of keys than was noted. */
  async *batches(space: GrantSpace, storedPrefix: Buffer): AsyncGenerator<PinnedRecord[], void> {
    const range = dataRange(PREFIXES[space], this.#tenantId, storedPrefix)
    const end = storedPrefix.length === 0 ? this.#storeKeyOf(space, Buffer.of(TEXT_END_BYTE)) : range.end
    let keyCount = 0
    try {
      for (let start: Buffer | null = range.start; start !== null;) {
        const iterator = this.#snapshot.iterate({ start, end })
        let count = 0
        start = null
        for await (const entries of batchesFrom(iterator, BATCH_COUNT_MAX, BATCH_BYTES_MAX)) {
          keyCount += entries.length
          yield entries.map(({ key, value }) => ({
            storedKey: key.subarray(DATA_KEY_OFFSET),
            record: decodeRecord(key, value),
          }))
          if ((count += 1) < ITERATOR_BATCHES_MAX) continue
          start = Buffer.concat([must(entries.at(-1), 'a batch has entries').key, Buffer.of(0)])
          break
        }
      }
    } catch (error) {
      this.#fail(error)
    }
    // LevelDB can skip a damaged key without an error.
    const section = space !== 'blob' && hasTotal(storedPrefix) ? sectionOf(range.start) : undefined
    const noted = section === undefined ? undefined : this.#notedCounts?.get(this.#snapshot, section)
    if (noted !== undefined && noted.keyCount !== keyCount)
      throw insiError('VALUE_LOST', 'Keys are damaged on this node. Use another node, or restart this one to repair it')
  }

  get(space: GrantSpace, storedKey: Buffer): RecordContent | undefined {
    const storeKey = this.#storeKeyOf(space, storedKey)
    try {
      const bytes = this.#snapshot.get(storeKey)
      return bytes && decodeRecord(storeKey, bytes)
    } catch (error) {
      return this.#fail(error)
    }
  }

  /** The whole string for the head of one in pieces. Null if a piece is lost. */
  joined(space: GrantSpace, { record, storedKey }: PinnedRecord): Promise<Buffer | null> {
    const joining = scanPieces(this.#snapshot, this.#storeKeyOf(space, storedKey), record.payload)
    return joining.catch((error: unknown) => this.#fail(error))
  }

  close(): Promise<void> {
    return this.#snapshot.close()
  }

  #storeKeyOf(space: GrantSpace, storedKey: Buffer): Buffer {
    return dataKey(PREFIXES[space], this.#tenantId, storedKey)
  }

  #fail(error: unknown): never {
    this.#onFailure(error)
    throw error
  }
}
