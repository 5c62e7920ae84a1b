// The part of the state that is kept in memory: tenants, keys, several small rows per tenant, and the start of each expiry index.
import {
  KEY_SECRET_KEY,
  PREFIXES,
  expiryRange,
  fieldExpiryRange,
  parseExpiryKey,
  prefixRange,
} from '../../storage/keyspace.ts'
import { batchesFrom, batchesOf, iterateForLong } from '../../storage/ordered-store.ts'
import type { OrderedStore, StoreEntry, StoreIterator } from '../../storage/ordered-store.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import { isPage } from '../collection-records.ts'
import type { TenantId } from '../commands/commands.ts'
import type { EntryWrites, PendingWrites } from '../pending-writes.ts'
import { AuditTable } from './audit-table.ts'
import { ExpiryIndex } from './expiry-index.ts'
import type { ExpiryKeys } from './expiry-index.ts'
import { KeyCounts } from './key-counts.ts'
import { LockTable } from './lock-table.ts'
import { EvictionWindows } from './marker-window.ts'
import { RESULT_EXPIRY, ResultMemoryTable } from './result-table.ts'
import { EndedSessionTable, EventWindowTable, LostValuesTable, SubscriberTable } from './small-tenant-tables.ts'
import { TenantTable } from './tenant-table.ts'
import { UsageTable } from './usage.ts'

/** Decides which cache entries are evicted first. The keys are store keys with one character per byte. See cache/use-order.ts. */
export interface EvictionOrder {
  /** The time at which a mixed write has looked at each of its entries. It must find them unchanged when it ends. */
  readonly heldAtMs: ReadonlyMap<string, number>
  touch(storeKey: Buffer): void
  /** Entries with `isQueue` are evicted after all others. */
  note(tenantId: TenantId, storeKey: string, isQueue: boolean): void
  putBack(tenantId: TenantId, storeKey: string, isQueue: boolean): void
  remove(tenantId: TenantId, storeKey: string): void
  oldest(tenantId: TenantId, kept: ReadonlySet<string>): string | undefined
}

/** Takes the place of tables that are otherwise loaded from the store. */
export interface GivenTables {
  readonly tenants?: TenantTable
  readonly useOrder?: EvictionOrder
}

const DATA_EXPIRY: ExpiryKeys = {
  prefix: PREFIXES.expiry,
  rangeOf: expiryRange,
  expiresAtMsOf: (key) => parseExpiryKey(key).expiresAtMs,
}

export class Tables {
  readonly tenants: TenantTable
  readonly keySecret = new KeySecretTable()
  readonly usage = new UsageTable()
  readonly eventWindows = new EventWindowTable()
  readonly subscribers = new SubscriberTable()
  readonly lostValues = new LostValuesTable()
  readonly resultMemory = new ResultMemoryTable()
  readonly endedSessions = new EndedSessionTable()
  readonly locks = new LockTable()
  /** The tables with one row per tenant. */
  readonly #rows = [
    this.usage,
    this.eventWindows,
    this.subscribers,
    this.lostValues,
    this.resultMemory,
    this.endedSessions,
    this.locks,
  ]
  readonly resultExpiry = new ExpiryIndex(RESULT_EXPIRY)
  readonly expiry = new ExpiryIndex(DATA_EXPIRY)
  readonly fieldExpiry = new ExpiryIndex({ ...DATA_EXPIRY, prefix: PREFIXES.fieldExpiry, rangeOf: fieldExpiryRange })
  readonly evictionWindows = new EvictionWindows()
  readonly cacheCount = new CacheCount()
  readonly keyCounts = new KeyCounts()
  readonly expiredCounts = new ExpiredCounts()
  readonly audit = new AuditTable()

  /** Null if entries are evicted in the order in which they were written. */
  readonly useOrder: EvictionOrder | null

  constructor({ tenants, useOrder }: GivenTables = {}) {
    this.tenants = tenants ?? new TenantTable()
    this.useOrder = useOrder ?? null
  }

  /** Loads the tables from a store. Throws InsiError RECORD_CORRUPT. */
  static async load(store: OrderedStore, parts?: GivenTables): Promise<Tables> {
    const tables = new Tables(parts)
    await eachEntry(store, PREFIXES.entity, ({ key, value }) => tables.tenants.loadTenant(key, value))
    await eachEntry(store, PREFIXES.apiKey, ({ key, value }) => tables.tenants.loadKey(key, value))
    await eachEntry(store, PREFIXES.keySecret, ({ key, value }) => tables.keySecret.load(key, value))
    for (const table of tables.#rows) await eachEntry(store, table.prefix, ({ key, value }) => table.load(key, value))
    await eachEntry(store, PREFIXES.audit, ({ key }) => tables.audit.add(key), { keysOnly: true })
    await tables.expiry.load(store)
    await tables.fieldExpiry.load(store)
    await tables.resultExpiry.load(store)
    tables.cacheCount.begin(store)
    return tables
  }

  /** Removes the rows of a deleted tenant. */
  removeRows(tx: EntryWrites, tenantId: TenantId): void {
    for (const table of this.#rows) table.remove(tx, tenantId)
    this.evictionWindows.remove(tenantId)
    this.expiredCounts.remove(tenantId)
    this.keyCounts.remove(tenantId)
  }

  /** Whether readers can rely on `expiry`. A copy of the cache does not update it with the writes of another node. */
  get knowsExpiry(): boolean {
    return this.useOrder === null
  }

  /** Updates the rows with a record that another node has written. */
  absorb(key: Buffer, value: Buffer | null): void {
    const table = this.#rows.find(({ prefix }) => prefix === key[0])
    if (value === null) table?.unload(key)
    else table?.load(key, value)
  }

  /** Adds all changed rows to the batch. */
  writeRows(writes: PendingWrites): void {
    for (const table of this.#rows) table.write(writes)
  }

  /** Makes the changes of a transaction visible to readers. */
  commit(): void {
    this.tenants.commit()
    this.keySecret.commit()
    for (const table of this.#rows) table.commit()
    this.expiry.commit()
    this.fieldExpiry.commit()
    this.resultExpiry.commit()
    this.cacheCount.commit()
    this.keyCounts.commit()
  }
}

async function eachEntry(
  store: OrderedStore,
  prefix: number,
  visit: (entry: StoreEntry) => void,
  options: { readonly keysOnly?: boolean } = {},
): Promise<void> {
  for await (const entries of batchesOf(store, { ...prefixRange(prefix), ...options })) entries.forEach(visit)
}

const NO_SECRET = Buffer.alloc(0)

/**
 * The secret from which tokens are derived. It is the same for the whole cluster, and is stored encrypted (see
 * services/access/token-secret.ts).
 */
class KeySecretTable {
  #sealed: Buffer = NO_SECRET
  #committed: Buffer = NO_SECRET

  /** Loads the record from the store on startup. Throws InsiError RECORD_CORRUPT. */
  load(key: Buffer, value: Buffer): void {
    this.#sealed = Buffer.from(decodeRecord(key, value).payload)
    this.commit()
  }

  /** As seen by the transaction. Empty if there is none. */
  get sealed(): Buffer {
    return this.#sealed
  }

  set(tx: EntryWrites, sealed: Buffer): void {
    const record = encodeRecord(KEY_SECRET_KEY, tx.index, 0, sealed)
    tx.writes.put(KEY_SECRET_KEY, record, tx.writes.get(KEY_SECRET_KEY))
    this.#sealed = sealed
  }

  commit(): void {
    this.#committed = this.#sealed
  }

  /** As seen by readers. */
  get committed(): Buffer | undefined {
    return this.#committed.length === 0 ? undefined : this.#committed
  }
}

/** How many expired keys of each tenant this node has removed since it loaded the state. Not stored, so it differs between nodes. */
class ExpiredCounts {
  readonly #counts = new Map<TenantId, number>()

  of(tenantId: TenantId): number {
    return this.#counts.get(tenantId) ?? 0
  }

  add(tx: EntryWrites, tenantId: TenantId): void {
    const before = this.of(tenantId)
    this.#counts.set(tenantId, before + 1)
    if (tx.writes.isTentative) tx.writes.onRollback(() => void this.#counts.set(tenantId, before))
  }

  remove(tenantId: TenantId): void {
    this.#counts.delete(tenantId)
  }
}

/** Small enough not to delay other work. */
const KEYS_A_TURN = 500

/**
 * The number of entries in this node's cache. They are counted once in the background, and the count is then updated with each change.
 * Counting a million keys would take too long for a startup or a scrape.
 */
class CacheCount {
  /** Number of entries when counting started. Null until counting has finished. */
  #counted: number | null = null
  /** Net change since then. */
  #change = 0
  #committedChange = 0
  #isStopped = false
  #counting: Promise<void> = Promise.resolve()

  /** Null until the entries have been counted. Includes expired entries until they are removed. */
  get committed(): number | null {
    return this.#counted === null ? null : this.#counted + this.#committedChange
  }

  /** Starts counting the current entries of a store. */
  begin(store: OrderedStore): void {
    // Ignore errors. If the store cannot be read, the operations that need its data will fail.
    const entries = iterateForLong(store, { ...prefixRange(PREFIXES.cache), keysOnly: true })
    this.#counting = this.#count(entries).catch(() => undefined)
  }

  /** Resolves when the store is no longer being read. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#counting
  }

  change(tx: EntryWrites, delta: 1 | -1): void {
    this.#change += delta
    if (!tx.writes.isTentative) return
    tx.writes.onRollback(() => {
      this.#change -= delta
    })
  }

  /** Counts a change that is already visible to readers. */
  add(delta: 1 | -1): void {
    this.#change += delta
    this.#committedChange = this.#change
  }

  /** Call this when readers can see the batch. */
  commit(): void {
    this.#committedChange = this.#change
  }

  async #count(entries: StoreIterator): Promise<void> {
    let count = 0
    for await (const some of batchesFrom(entries, KEYS_A_TURN)) {
      if (this.#isStopped) break
      count += some.filter(({ key }) => !isPage(key)).length
    }
    if (!this.#isStopped) this.#counted = count
  }
}
