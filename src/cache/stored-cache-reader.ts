// Reads the cache entries in the replicated state while the cache moves into memory, and the in-sync set.
import { isExpired } from '../base/expiry.ts'
import { KeptPages, pagesKeyOf } from '../state/collection-records.ts'
import { ROOT_TENANT_ID } from '../state/commands/commands.ts'
import type { TenantId } from '../state/commands/commands.ts'
import { isMarked } from '../state/database-keys.ts'
import type { LoadedState } from '../state/loaded-state.ts'
import type { SalvagedState } from '../state/salvage/salvaged-state.ts'
import { DATA_KEY_OFFSET, PREFIXES, dataKey, dataRange, prefixRange } from '../storage/keyspace.ts'
import { ENTRY_BYTES, memoryOfEntry } from '../storage/memory-store.ts'
import { entriesOf } from '../storage/ordered-store.ts'
import type { StoreEntry } from '../storage/ordered-store.ts'
import { decodeRecord } from '../storage/record.ts'
import type { RecordContent } from '../storage/record.ts'

/** The cache entry of root that records the in-sync set. No other stored key begins with this byte (see database-keys.ts). */
export const CACHE_RECORD_KEY = Buffer.of(0xff)

export class StoredCacheReader {
  readonly #current: () => LoadedState

  constructor(current: () => LoadedState) {
    this.#current = current
  }

  /** Whether a tenant that is being restored or deleted has cache entries here. */
  get hasPassing(): boolean {
    const { tenants, usage } = this.#current().tables
    const isPassing = (tenantId: TenantId): boolean =>
      usage.committed(tenantId).memoryBytes > 0 && tenants.activeTenant(tenantId) === undefined
    return usage.tenantIds().some(isPassing)
  }

  /** The run IDs of the copies in memory that have all cache entries. Null if the cache is here. */
  get inSyncIds(): readonly number[] | null {
    const record = this.#record
    return record === undefined ? null : (JSON.parse(Buffer.from(record.payload).toString()) as number[])
  }

  /** Whether the cache is in memory. */
  get hasRecord(): boolean {
    return this.#record !== undefined
  }

  get #record(): RecordContent | undefined {
    const key = dataKey(PREFIXES.cache, ROOT_TENANT_ID, CACHE_RECORD_KEY)
    const record = this.#current().store.get(key)
    return record && decodeRecord(key, record)
  }

  /** How much memory the cache entries here would take up at least. */
  get sizeBytes(): number {
    const { cacheCount, usage } = this.#current().tables
    const entriesBytes = usage.tenantIds().reduce((sum, one) => sum + usage.committed(one).memoryBytes, 0)
    return entriesBytes + overheadBytesOf(cacheCount.committed ?? 0)
  }

  /** Where there are cache entries here, apart from the in-sync set. */
  async next(): Promise<{ readonly tenantId: TenantId; readonly prefix: Buffer } | null> {
    const { store, tables } = this.#current()
    const owners = tables.usage.tenantIds().filter((tenantId) => tables.usage.committed(tenantId).memoryBytes > 0)
    const other = owners.find((tenantId) => tenantId !== ROOT_TENANT_ID)
    if (owners.length === 0) return null
    const [tenantId, allText] = [other ?? ROOT_TENANT_ID, Buffer.alloc(0)]
    for await (const { key } of entriesOf(store, dataRange(PREFIXES.cache, tenantId, allText))) {
      const prefix = key.subarray(DATA_KEY_OFFSET, DATA_KEY_OFFSET + 1)
      if (other !== undefined && !isMarked(prefix)) break
      return prefix.equals(CACHE_RECORD_KEY) ? null : { tenantId, prefix }
    }
    return other === undefined ? null : { tenantId, prefix: allText }
  }

  /** Whether this state has cache entries that have not been moved into memory. */
  async hasUnmoved(): Promise<boolean> {
    for await (const _ of this.#unmoved()) return true
    return false
  }

  /**
   * Copies the cache entries of this state to another state, without those that have already been moved. If they do not fit into
   * `sizeBytesMax`, only the newest are copied. Returns whether all of them were.
   */
  async copyTo(to: SalvagedState, sizeBytesMax: number): Promise<boolean> {
    const revisions: number[] = []
    let sizeBytes = 0
    for await (const { key, record, value } of this.#unmoved()) {
      revisions.push(record.revision)
      sizeBytes += memoryOfEntry(key, value, record.expiresAtMs)
    }
    const isWhole = sizeBytes <= sizeBytesMax
    const keptCount = isWhole ? revisions.length : Math.floor((revisions.length * sizeBytesMax) / sizeBytes)
    const first = isWhole ? 0 : (Float64Array.from(revisions).sort()[revisions.length - keptCount] ?? 0)
    const pages = new KeptPages()
    for await (const { key, record, value } of this.#unmoved()) {
      // A collection is copied with all of its pages, or not at all.
      const isCopied = isWhole || (record.revision >= first && pagesKeyOf(key, record) === null)
      if (isCopied && pages.keeps(key, record)) await to.putData(key, value, record)
    }
    return isWhole
  }

  /** The cache entries that have not expired, and were written since the last move into memory began. */
  async *#unmoved(): AsyncGenerator<StoreEntry & { readonly record: RecordContent }> {
    const { applied, store } = this.#current()
    const movedRevision = this.#record?.revision
    // Entries from a backup can have higher revisions than the log. They were there before a move.
    const isMoved = (revision: number): boolean =>
      movedRevision !== undefined && (revision <= movedRevision || revision > applied.index)
    for await (const { key, value } of entriesOf(store, prefixRange(PREFIXES.cache))) {
      const record = decodeRecord(key, value)
      if (!isMoved(record.revision) && !isExpired(record.expiresAtMs, applied.timeMs)) yield { key, record, value }
    }
  }
}

/** The memory that records take beside their keys and values. */
export const overheadBytesOf = (recordCount: number): number => recordCount * ENTRY_BYTES
