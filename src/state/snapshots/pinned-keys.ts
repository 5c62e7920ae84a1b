// The stored keys of one tenant as they were at one moment, for an export. Each batch has its own iterator, because an open one would keep
// the files of the whole store.
import { DATA_KEY_OFFSET, PREFIXES, dataKey, dataRange } from '../../storage/keyspace.ts'
import type { OrderedStore, StoreSnapshot } from '../../storage/ordered-store.ts'
import { decodeRecord } from '../../storage/record.ts'
import type { RecordContent } from '../../storage/record.ts'
import type { GrantSpace } from '../../contract/grant.ts'
import type { TenantId } from '../commands/commands.ts'
import { TEXT_END_BYTE } from '../database-keys.ts'
import { scanPieces } from '../string-pieces.ts'

/** Decoding a batch takes about a millisecond. */
const BATCH_COUNT_MAX = 500
const BATCH_BYTES_MAX = 256 * 1024

export interface PinnedRecord {
  /** As in database-keys.ts. */
  readonly storedKey: Buffer
  readonly record: RecordContent
}

/** Includes expired and lost records. Reads throw InsiError RECORD_CORRUPT, STATE_CORRUPT, or STORAGE_CLOSED if the store was replaced. */
export class PinnedKeys {
  readonly #snapshot: StoreSnapshot
  readonly #tenantId: TenantId
  readonly #onFailure: (error: unknown) => void

  constructor(store: Pick<OrderedStore, 'snapshot'>, tenantId: TenantId, onFailure: (error: unknown) => void) {
    this.#snapshot = store.snapshot()
    this.#tenantId = tenantId
    this.#onFailure = onFailure
  }

  /** The records with a stored prefix, in order. */
  async *batches(space: GrantSpace, storedPrefix: Buffer): AsyncGenerator<PinnedRecord[], void> {
    const range = dataRange(PREFIXES[space], this.#tenantId, storedPrefix)
    const end = storedPrefix.length === 0 ? this.#storeKeyOf(space, Buffer.of(TEXT_END_BYTE)) : range.end
    try {
      for (let { start } = range; ;) {
        const iterator = this.#snapshot.iterate({ start, end })
        const entries = await iterator.next(BATCH_COUNT_MAX, BATCH_BYTES_MAX).finally(() => iterator.close())
        const last = entries.at(-1)
        if (last === undefined) return
        start = Buffer.concat([last.key, Buffer.of(0)])
        yield entries.map(({ key, value }) => ({
          storedKey: key.subarray(DATA_KEY_OFFSET),
          record: decodeRecord(key, value),
        }))
      }
    } catch (error) {
      this.#fail(error)
    }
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
