// Tracks the order in which each tenant's records expire: its values and cache entries, or its remembered results. Each tenant has its own
// index, so that many expired records of one tenant do not slow down the search for those of others.
import { prefixRange, tenantIdOfKey } from '../../storage/keyspace.ts'
import type { KeyRange } from '../../storage/keyspace.ts'
import type { OrderedStore } from '../../storage/ordered-store.ts'
import type { TenantId } from '../commands/commands.ts'
import { PendingWrites } from '../pending-writes.ts'
import { MarkerWindow } from './marker-window.ts'
import { StagedMap } from './staged-map.ts'

/** Number of keys cached per tenant. */
const WINDOW_COUNT = 32
/** For a backlog. Each read of the store leaves kilobytes that only a full garbage collection frees. */
const REFILL_COUNT_MAX = 256

/** Where an index is stored. Its keys start with a prefix and a tenant ID, and are sorted by expiration. */
export interface ExpiryKeys {
  readonly prefix: number
  readonly rangeOf: (tenantId: TenantId) => KeyRange
  readonly expiresAtMsOf: (key: Buffer) => number
}

export class ExpiryIndex {
  readonly #keys: ExpiryKeys
  /** Only for tenants that have records with a TTL. */
  readonly #windows = new Map<TenantId, MarkerWindow>()
  /** Lower bound of each tenant's next expiration. It can be too early, but never too late. */
  readonly #leastMs = new StagedMap<TenantId, number>()
  /** The tenants whose windows have become empty, so that their bounds may be too early. */
  readonly #drained = new Set<TenantId>()
  /** How many keys were added since the index was loaded. It is not part of the state. */
  addedCount = 0

  constructor(keys: ExpiryKeys) {
    this.#keys = keys
  }

  /** Loads the first key of each tenant's index. More would take long and need much memory if there are many tenants. */
  async load(store: OrderedStore): Promise<void> {
    const writes = new PendingWrites(store, 0, 0)
    let range = prefixRange(this.#keys.prefix)
    for (;;) {
      const [first] = await writes.keysIn(range, 1)
      if (first === undefined) break
      const tenantId = tenantIdOfKey(first)
      const own = this.#keys.rangeOf(tenantId)
      this.#windows.set(tenantId, MarkerWindow.startingWith(first, own, WINDOW_COUNT))
      this.#update(tenantId)
      range = { start: own.end, end: range.end }
    }
    this.commit()
  }

  /** Whether the tenant may have expired records, as seen by the transaction. Use refill() and least() to find them. */
  isDue(tenantId: TenantId, timeMs: number): boolean {
    return (this.#leastMs.get(tenantId) ?? Number.POSITIVE_INFINITY) <= timeMs
  }

  /** A time before which no key of the tenant expires, both before and after the current batch becomes visible. */
  soonestMs(tenantId: TenantId): number {
    return Math.min(this.#leastMs.get(tenantId) ?? Infinity, this.#leastMs.getCommitted(tenantId) ?? Infinity)
  }

  /** A time before which no key of the tenant expires, as seen by readers. */
  readableLeastMs(tenantId: TenantId): number {
    return this.#leastMs.getCommitted(tenantId) ?? 0
  }

  /** All tenants that have records with a TTL, as seen by the transaction. */
  get tenantIds(): TenantId[] {
    return [...this.#windows.keys()].sort((a, b) => a - b)
  }

  get tenantCount(): number {
    return this.#windows.size
  }

  /** Tenants that may have expired records, as seen by readers. */
  dueTenants(timeMs: number): TenantId[] {
    const due: TenantId[] = []
    for (const [tenantId, leastMs] of this.#leastMs.committedEntries()) if (leastMs <= timeMs) due.push(tenantId)
    return due
  }

  /** The key of the record that expires first. If it is undefined, call refill() first. */
  least(tenantId: TenantId): Buffer | undefined {
    return this.#windows.get(tenantId)?.least()
  }

  first(tenantId: TenantId, countMax: number): Buffer[] {
    return this.#windows.get(tenantId)?.first(countMax) ?? []
  }

  async refill(tenantId: TenantId, writes: PendingWrites, expectedCount = 0): Promise<void> {
    await this.#windows.get(tenantId)?.refill(writes, Math.min(expectedCount, REFILL_COUNT_MAX))
    this.#update(tenantId)
  }

  get isDrained(): boolean {
    return this.#drained.size > 0
  }

  /** For an index that no command searches. */
  async refillDrained(writes: PendingWrites): Promise<void> {
    for (const tenantId of this.#drained)
      if (this.#windows.get(tenantId)?.needsRefill) await this.refill(tenantId, writes)
    this.#drained.clear()
  }

  add(key: Buffer): void {
    const tenantId = tenantIdOfKey(key)
    let window = this.#windows.get(tenantId)
    if (window === undefined) {
      window = MarkerWindow.ofNothing(this.#keys.rangeOf(tenantId), WINDOW_COUNT)
      this.#windows.set(tenantId, window)
    }
    window.add(key)
    this.addedCount += 1
    this.#update(tenantId)
  }

  remove(key: Buffer): void {
    const tenantId = tenantIdOfKey(key)
    const window = this.#windows.get(tenantId)
    window?.remove(key)
    if (window?.needsRefill) this.#drained.add(tenantId)
    this.#update(tenantId)
  }

  commit(): void {
    this.#leastMs.commit()
  }

  #update(tenantId: TenantId): void {
    const least = this.#windows.get(tenantId)?.lowerBound ?? null
    if (least === null) {
      this.#windows.delete(tenantId)
      this.#drained.delete(tenantId)
      this.#leastMs.delete(tenantId)
    } else this.#leastMs.set(tenantId, this.#keys.expiresAtMsOf(Buffer.from(least, 'latin1')))
  }
}
