// Builds the new state during a salvage, in batches of limited size. Computes sums, usage and counts from the records added to it.
import { must } from '../../base/assert.ts'
import { byPrefix, expiryKey, fieldExpiryKey, tenantIdOfKey } from '../../storage/keyspace.ts'
import type { OrderedStore, StoreEntry } from '../../storage/ordered-store.ts'
import type { RecordContent } from '../../storage/record.ts'
import { chargedBytesOf, fieldsDueMsOf, isInPieces, isTimed } from '../collection-records.ts'
import type { EntryContext } from '../apply/entry-context.ts'
import { ChangeCollector } from '../changes.ts'
import { addFeature } from '../formats.ts'
import { APPLIED_KEY, encodeAppliedPoint } from '../meta-records.ts'
import type { AppliedPoint } from '../meta-records.ts'
import { PendingWrites } from '../pending-writes.ts'
import { Tables } from '../tables/tables.ts'
import { QUOTAS } from '../tables/usage.ts'

const QUOTA_BY_PREFIX = byPrefix(QUOTAS)
const BATCH_SIZE_BYTES = 1024 * 1024
/** Memory overhead of a small record. */
const RECORD_OVERHEAD_BYTES = 64

export class SalvagedState {
  readonly tables = new Tables()
  /** Applied index and related data of the damaged state. */
  readonly applied: AppliedPoint
  readonly #store: OrderedStore
  #writes: PendingWrites
  #sizeBytes = 0
  #nextTenantId: number
  format: number

  constructor(store: OrderedStore, applied: AppliedPoint) {
    this.#store = store
    this.applied = applied
    this.#nextTenantId = applied.nextTenantId
    this.format = applied.format
    this.#writes = new PendingWrites(store, applied.stateHash, 0)
  }

  get writes(): PendingWrites {
    return this.#writes
  }

  /** For the tables, which write their own records. These records get the revision of the newest entry. */
  get tx(): EntryContext {
    const changes = new ChangeCollector(null)
    const counts = { evictionCount: 0, readBytes: 0, isCacheFull: false }
    return { ...this.applied, format: this.format, writes: this.#writes, tables: this.tables, changes, ...counts }
  }

  get(key: Buffer): Buffer | undefined {
    return this.#writes.get(key)
  }

  /** Adds a record unchanged. */
  async put({ key, value }: StoreEntry): Promise<void> {
    this.#writes.put(key, value, undefined)
    await this.#grow(key.length + value.length)
  }

  /** Adds a value or cache entry, including its expiration and usage. */
  async putData(
    key: Buffer,
    value: Buffer,
    { expiresAtMs, isCollection, isLost, payload }: RecordContent,
  ): Promise<void> {
    if (isCollection) addFeature(this, isTimed(payload) ? 'fieldTtls' : 'collections')
    if (isInPieces({ isCollection, payload })) addFeature(this, 'stringPieces')
    const tenantId = tenantIdOfKey(key)
    const sizeBytes = chargedBytesOf(key, { isCollection, payload })
    this.tables.usage.charge(
      this.tx,
      tenantId,
      must(QUOTA_BY_PREFIX.get(key[0]) ?? undefined, 'data has a quota'),
      sizeBytes,
    )
    if (isLost) this.tables.lostValues.change(this.tx, tenantId, 1)
    if (expiresAtMs !== 0) this.#writes.putMarker(expiryKey(expiresAtMs, key))
    const dueMs = fieldsDueMsOf({ expiresAtMs, isCollection, payload })
    if (dueMs !== 0) this.#writes.putMarker(fieldExpiryKey(dueMs, key))
    await this.put({ key, value })
  }

  /** Adds a cache entry's key from the eviction index. */
  async putEvictable(key: Buffer): Promise<void> {
    const tenantId = tenantIdOfKey(key)
    const row = this.tables.usage.get(tenantId)
    this.tables.usage.set(this.tx, tenantId, { ...row, evictableCount: row.evictableCount + 1 })
    this.#writes.putMarker(key)
    await this.#grow(key.length)
  }

  /** Marks an ID as used, so that new tenants get a higher one. */
  reserve(tenantId: number): void {
    this.#nextTenantId = Math.max(this.#nextTenantId, tenantId + 1)
  }

  async flush(): Promise<void> {
    this.tables.writeRows(this.#writes)
    await this.#store.batch(this.#writes.ops(), { sync: false })
    this.tables.commit()
    this.#writes = new PendingWrites(this.#store, this.#writes.hash, this.#writes.contentSum)
    this.#sizeBytes = 0
  }

  /** Writes the remaining records and the applied index. After losses, the state must not appear identical to that of other members. */
  async finish(hasLosses: boolean, metaRecords: readonly StoreEntry[]): Promise<void> {
    await this.flush()
    const { contentSum, hash } = this.#writes
    const stateHash = hasLosses ? hash : this.applied.stateHash
    const point = { ...this.applied, contentSum, stateHash, nextTenantId: this.#nextTenantId, format: this.format }
    const applied = { key: APPLIED_KEY, value: encodeAppliedPoint(point) }
    const ops = [applied, ...metaRecords].map(({ key, value }) => ({ type: 'put' as const, key, value }))
    await this.#store.batch(ops, { sync: true })
  }

  async #grow(sizeBytes: number): Promise<void> {
    this.#sizeBytes += sizeBytes + RECORD_OVERHEAD_BYTES
    if (this.#sizeBytes >= BATCH_SIZE_BYTES) await this.flush()
  }
}
