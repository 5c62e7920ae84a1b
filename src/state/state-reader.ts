// Services use this class to read the state of this node as of its applied index. Linearizable reads must pass the read barrier first.
import { assert } from '../base/assert.ts'
import { isExpired } from '../base/expiry.ts'
import { insiError } from '../contract/errors.ts'
import { readAhead } from '../storage/cold-reads.ts'
import type { ColdReads } from '../storage/cold-reads.ts'
import { PREFIXES, createdAtMsOfResult, dataKey, resultKey, stagedKey } from '../storage/keyspace.ts'
import type { OrderedStore, SharedStore } from '../storage/ordered-store.ts'
import { decodeRecord, isHeadRecord } from '../storage/record.ts'
import { eachAuditRecord, oldestAuditMs } from './apply/audit.ts'
import { hasExpired, lastEventThrough, storedEvents, storedWindow } from './apply/events.ts'
import type { EventWindow, StoredEvent } from './apply/events.ts'
import { prefixOf, valueLost } from './apply/records.ts'
import { isHeadOfPieces, ownExpiryOf, summaryOf } from './collection-records.ts'
import { blobPayload } from './commands/blob-codec.ts'
import type { BlobRecord } from './commands/blob-codec.ts'
import { onceKeyOf } from './commands/command-codec.ts'
import type { CommandResult, Space, TenantId } from './commands/commands.ts'
import { DEFAULT_CACHE_BITS, databaseIn, storedPrefixesOf } from './database-keys.ts'
import type { Database } from './database-keys.ts'
import { commandVersionOf } from './formats.ts'
import { KeyTotals, countMissing, hasTotal, isBeingCounted } from './key-totals.ts'
import type { Rest, TotalOptions } from './key-totals.ts'
import type { LoadedState } from './loaded-state.ts'
import { nextLoss } from './meta-records.ts'
import type { LostEvents } from './meta-records.ts'
import {
  countLiveKeys,
  listDueHashes,
  listLiveKeys,
  listRecords,
  readGroups,
  readQueueHeads,
  readSizes,
} from './record-lists.ts'
import type {
  DueHash,
  GroupOptions,
  GroupsPage,
  IterateOptions,
  KeySet,
  ListOptions,
  ListPage,
  StoredRecord,
} from './record-lists.ts'
import { readAround } from './record-ranges.ts'
import { PinnedKeys } from './snapshots/pinned-keys.ts'
import { pieceStoreKeysOf, readPieces } from './string-pieces.ts'
import type { AuditRecord } from './tables/audit-table.ts'
import { NO_KEYS, combined } from './tables/key-counts.ts'
import type { Tally } from './tables/key-counts.ts'
import type { KeyCounts, KeyCursor } from './tables/key-index.ts'
import { HalfApplied } from './tables/lock-table.ts'
import type { LockTable } from './tables/lock-table.ts'
import { refusalOfNewKey, rememberedPayload } from './tables/result-table.ts'
import type { RememberedResult } from './tables/result-table.ts'
import { quotaCountAt } from './tables/small-tenant-tables.ts'
import type { SubscribersRow } from './tables/small-tenant-tables.ts'
import type { KeyKind, KeyRecord, TenantRecord } from './tables/tenant-table.ts'

export type { TenantRecord, KeyKind, KeyRecord } from './tables/tenant-table.ts'
export type { EventWindow, StoredEvent } from './apply/events.ts'
export type * from './record-lists.ts'

export interface TenantUsage {
  readonly diskBytes: number
  readonly memoryBytes: number
  /** Events that count toward the limit: those in the current window of EVENT_QUOTA_WINDOW_MS. */
  readonly events: number
  readonly subscribers: number
  /** Number of cache entries that have been evicted since the tenant was created. */
  readonly evictions: number
}

export interface StoredBlob extends BlobRecord {
  readonly key: Buffer
}

/** A tenant's new requests remove its old results. Only results that remain for this long need a separate command. */
const RESULTS_LEFT_MS = 60_000

/** Where this node finds cache entries at the moment. */
export interface CacheResidence {
  isInMemory: boolean
}

/** The parts of a reader that another node can stand in for. */
export type Entries = Pick<StateReader, 'get' | 'revisionIn'>
export type Lists = Pick<StateReader, 'count' | 'groups' | 'list' | 'listKeys'>

export type Frozen = Entries &
  Lists & {
    readonly around: (tenantId: TenantId, key: Uint8Array) => Promise<Buffer>
    readonly close: () => Promise<void>
  }

export class StateReader {
  /** Called for every read, because installing a snapshot replaces the state. */
  readonly #current: () => LoadedState
  readonly #onFailure: (error: unknown) => void
  /** Reads the cache in memory. Null if this node has none. */
  #memory: { readonly reader: StateReader; readonly residence: CacheResidence } | null = null
  /** Only for a reader from freeze(). */
  #frozenTotals: KeyTotals | null = null

  /** `onFailure` is called with every error thrown while reading. */
  constructor(current: () => LoadedState, onFailure: (error: unknown) => void) {
    this.#current = current
    this.#onFailure = onFailure
  }

  /** Reads cache entries from another reader while they are in memory. */
  setMemory(reader: StateReader, residence: CacheResidence): void {
    this.#memory = { reader, residence }
  }

  get isCacheInMemory(): boolean {
    return this.#memory?.residence.isInMemory === true
  }

  /** Tenants that have cache entries but no longer exist. */
  get departedTenants(): TenantId[] {
    const { tenants, usage } = this.#current().tables
    return usage.tenantIds().filter((tenantId) => tenants.tenant(tenantId)?.status === 'deleting')
  }

  /** The reader for the cache. */
  get cache(): StateReader {
    return this.#memory?.residence.isInMemory === true ? this.#memory.reader : this
  }

  /** The keys of a space as they are now. Only valid for this tenant, and only if no large commit of it is half applied. Close it soon. */
  freeze(space: Space, tenantId: TenantId): Frozen {
    const source = this.#readerOf(space)
    const state = source.#current()
    const snapshot = state.store.snapshot()
    const store: Partial<OrderedStore> = { ...snapshot, scan: (range) => snapshot.iterate(range) }
    const frozen: LoadedState = { ...state, store: store as OrderedStore, isFrozen: true }
    const onFailure = (error: unknown): void => {
      if (source.#current() === state) source.#onFailure(error)
    }
    const reader = new StateReader(() => frozen, onFailure)
    reader.#frozenTotals = new KeyTotals(state, snapshot, space, tenantId)
    return Object.assign(reader, {
      around: (owner: TenantId, key: Uint8Array) => readAround(frozen, space, owner, key),
      close: () => snapshot.close(),
    })
  }

  /** Like freeze(), but for reading all of it. The keys of the values also have the blobs. Must be closed. */
  pin(space: Space, tenantId: TenantId): PinnedKeys {
    const source = this.#readerOf(space)
    const state = source.#current()
    return new PinnedKeys(
      state,
      tenantId,
      (error) => source.#current().store === state.store && source.#onFailure(error),
    )
  }

  /** How far the large commits in a space are. */
  locksIn(space: Space): Pick<LockTable, 'committed' | 'tenantIds' | 'phaseOf'> {
    return this.#readerOf(space).#current().tables.locks
  }

  /** Undefined if it has been removed. */
  staged(space: Space, tenantId: TenantId, number: number): Buffer | undefined {
    const key = stagedKey(tenantId, number)
    const record = this.#readerOf(space).#current().store.get(key)
    return record && decodeRecord(key, record).payload
  }

  /** Whether the release whose newest commands have this version can still read the state and the cache. */
  hasFormatsOf(commandVersion: number): boolean {
    return [this, this.cache].every((one) => commandVersion >= commandVersionOf(one.#current().applied.format))
  }

  /** Undefined if the state is in memory. */
  get coldReads(): ColdReads | undefined {
    return this.#current().store.coldReads
  }

  /** For threads that read values themselves. */
  get sharedStore(): SharedStore | undefined {
    return this.#current().store.shared
  }

  /** Resolves when those threads see everything that has been applied so far. Undefined if they already do. */
  written(): Promise<void> | undefined {
    return this.#current().store.written?.()
  }

  get appliedIndex(): number {
    return this.#current().applied.index
  }

  /** The newest revision of a space. The cache in memory has its own. */
  revisionIn(space: Space): number {
    return this.#readerOf(space).appliedIndex
  }

  /** Only for comparing. It changes when the keys of the space are replaced as a whole. */
  storeOf(space: Space): unknown {
    return this.#readerOf(space).#current().store
  }

  /** The time of the newest command in a space. */
  timeIn(space: Space): number {
    return this.#readerOf(space).#current().applied.timeMs
  }

  #readerOf(space: IterateOptions['space']): StateReader {
    return space === 'cache' ? this.cache : this
  }

  /** The newest `timeMs` of all applied commands, including those on the cache in memory. */
  get timeMs(): number {
    const { timeMs } = this.#current().applied
    return this.cache === this ? timeMs : Math.max(timeMs, this.cache.timeMs)
  }

  /** Tenants that may have old request results, or records that have expired at `nowMs` but have not been removed yet. */
  expiredTenants(nowMs: number): TenantId[] {
    const { expiry, resultExpiry } = this.#current().tables
    const due = expiry.dueTenants(nowMs)
    const forgetful = resultExpiry.dueTenants(nowMs - RESULTS_LEFT_MS)
    return forgetful.length === 0 ? due : [...new Set([...due, ...forgetful])]
  }

  /** Tenants that may have hash fields that have expired at `nowMs` but have not been removed yet. */
  tenantsWithExpiredFields(nowMs: number): TenantId[] {
    return this.#current().tables.fieldExpiry.dueTenants(nowMs)
  }

  dueHashes(options: Parameters<typeof listDueHashes>[1], nowMs: number): Promise<DueHash[]> {
    return listDueHashes(this.#current(), options, nowMs)
  }

  /** Whether the replicated state has the result of an encoded command, which was applied before the cache moved into memory. */
  remembers(data: Uint8Array): boolean {
    const key = onceKeyOf(data)
    return key !== null && this.#current().store.get(resultKey(key.tenantId, key.idempotencyKey)) !== undefined
  }

  /** Whether the result of the tenant's request with this idempotency key is remembered. */
  hasResult(tenantId: TenantId, idempotencyKey: Uint8Array): boolean {
    const isKnown = (reader: StateReader): boolean =>
      reader.#current().store.get(resultKey(tenantId, idempotencyKey)) !== undefined
    return isKnown(this) || isKnown(this.cache)
  }

  /** The remembered result of a request. Undefined if it has certainly not been applied. */
  recall(tenantId: TenantId, idempotencyKey: Uint8Array): RememberedResult | 'forgotten' | undefined {
    const { store, tables } = this.#current()
    const key = resultKey(tenantId, idempotencyKey)
    const record = store.get(key)
    if (record !== undefined) return rememberedPayload.decode(decodeRecord(key, record).payload)
    return createdAtMsOfResult(key) <= tables.resultMemory.committed(tenantId).forgottenThroughMs
      ? 'forgotten'
      : undefined
  }

  /** The result of a mixed write with the records that it has found, if this node still has it. Only valid if recall() finds it too. */
  wholeResult(tenantId: TenantId, idempotencyKey: Uint8Array): CommandResult | undefined {
    return this.#current().tables.resultMemory.whole.get(tenantId, idempotencyKey)
  }

  /** Whether the data of a tenant may soon be replaced with that of a backup. */
  get isRestoring(): boolean {
    return this.#current().tables.tenants.hasCommittedRestore
  }

  /** Why a request with an unknown idempotency key would be rejected at `nowMs`. Undefined if it would be applied. */
  refusalOfIdempotencyKey(
    tenantId: TenantId,
    idempotencyKey: Uint8Array,
    nowMs: number,
  ): ReturnType<typeof refusalOfNewKey> {
    const { applied, tables } = this.#current()
    const { resultMemory } = tables
    const key = resultKey(tenantId, idempotencyKey)
    const timeMs = Math.max(nowMs, applied.timeMs)
    return refusalOfNewKey(key, timeMs, resultMemory.committed(tenantId), resultMemory.tenantBytesMax)
  }

  /** Number of cache entries across all tenants, including expired ones not removed yet. Null until counted after a start. */
  get cacheEntryCount(): number | null {
    return this.cache.#current().tables.cacheCount.committed
  }

  /**
   * The record, or undefined if it does not exist or has expired at `nowMs`. Throws InsiError VALUE_LOST, or RECORD_CORRUPT if its checksum
   * is wrong. With `asStored`, a string in pieces is not put together, and looks like a long string.
   */
  get(space: Space, tenantId: TenantId, key: Uint8Array, nowMs: number, asStored = false): StoredRecord | undefined {
    const reader = this.#readerOf(space)
    try {
      return reader.#get(space, tenantId, key, nowMs, asStored)
    } catch (error) {
      return reader.#fail(error)
    }
  }

  #get(space: Space, tenantId: TenantId, key: Uint8Array, nowMs: number, asStored: boolean): StoredRecord | undefined {
    const { store, applied } = this.#current()
    if (isHalfApplied(this.#current(), tenantId)) throw new HalfApplied()
    const storeKey = dataKey(prefixOf(space), tenantId, key)
    const bytes = store.get(storeKey)
    if (bytes === undefined) return undefined
    this.#current().tables.useOrder?.touch(storeKey)
    const stored = decodeRecord(storeKey, bytes)
    const { payload, revision, expiresAtMs, isCollection, isLost } = stored
    // Records that commands have treated as expired remain expired, even if this node's clock is behind.
    if (isExpired(expiresAtMs, Math.max(nowMs, applied.timeMs))) return undefined
    if (isLost) throw valueLost(key)
    const record = { value: payload, revision, expiresAtMs }
    if (!isCollection) return record
    if (asStored || !isHeadOfPieces(payload))
      return { ...record, expiresAtMs: ownExpiryOf(stored), collection: summaryOf(payload) }
    const value = readPieces(store, storeKey, payload)
    if (value === null) throw valueLost(key)
    return { ...record, value }
  }

  /** The store keys of the pieces of a record. Empty if it has none, or is damaged. */
  piecesOf(storeKey: Buffer): Buffer[] {
    try {
      const bytes = this.#current().store.get(storeKey)
      const head = bytes !== undefined && isHeadRecord(bytes) ? decodeRecord(storeKey, bytes).payload : undefined
      return head !== undefined && isHeadOfPieces(head) ? pieceStoreKeysOf(storeKey, head) : []
    } catch {
      // The read itself reports it.
      return []
    }
  }

  /** Undefined if there is none. Throws InsiError RECORD_CORRUPT. */
  blob(tenantId: TenantId, key: Uint8Array): (StoredBlob & { readonly revision: number }) | undefined {
    const storeKey = dataKey(PREFIXES.blob, tenantId, key)
    const bytes = this.#current().store.get(storeKey)
    try {
      const record = bytes && decodeRecord(storeKey, bytes)
      return record && { key: Buffer.from(key), revision: record.revision, ...blobPayload.decode(record.payload) }
    } catch (error) {
      return this.#fail(error)
    }
  }

  /** Leaves out those that do not exist. */
  async blobsAt(
    tenantId: TenantId,
    keys: readonly Uint8Array[],
  ): Promise<(StoredBlob & { readonly revision: number })[]> {
    const storeKeys = keys.map((key) => dataKey(PREFIXES.blob, tenantId, key))
    await readAhead(this.#current().store, storeKeys, tenantId)
    return keys.flatMap((key) => this.blob(tenantId, key) ?? [])
  }

  /** The first blobs after the key `after`, in byte order. At most `countMax`, and only empty if there are no more. */
  async blobs(tenantId: TenantId, after: Uint8Array, countMax: number): Promise<StoredBlob[]> {
    const options = { space: 'blob', tenantId, prefix: Buffer.alloc(0), after, offset: 0, limit: countMax } as const
    const keys = await listLiveKeys(this.#current(), options, 0)
    const found = await this.blobsAt(tenantId, keys)
    const last = keys.at(-1)
    return found.length > 0 || last === undefined ? found : this.blobs(tenantId, last, countMax)
  }

  /** Keys with the prefix that have not expired, in byte order, without the tenant's prefix. */
  listKeys(options: IterateOptions, nowMs: number): Promise<Buffer[]> {
    return this.#readerOf(options.space).#readWhole(options, (state) => listLiveKeys(state, options, nowMs))
  }

  /** Records with the prefix that have not expired, in byte order, with their values. The page has every write up to the revision `asOf`. */
  list(options: ListOptions, nowMs: number): Promise<ListPage & { readonly asOf: number }> {
    const reader = this.#readerOf(options.space)
    return reader
      .#readWhole(options, async (state) => ({
        asOf: state.applied.index,
        ...(await listRecords(state, options, nowMs)),
      }))
      .catch((error: unknown) => reader.#fail(error))
  }

  /** Number of keys with the prefix that have not expired. */
  async count(
    space: Space,
    tenantId: TenantId,
    prefix: Uint8Array,
    nowMs: number,
    signal?: AbortSignal,
  ): Promise<number> {
    if (hasTotal(prefix)) return (await this.#total(space, tenantId, { prefix, signal }, nowMs)).keyCount
    return this.#readerOf(space).#readWhole({ space, tenantId }, (state) =>
      countLiveKeys(state, { space, tenantId, prefix, signal }, nowMs),
    )
  }

  /** Counts the keys that an earlier release or a salvage has left. Ends early if a snapshot arrives, which brings its own counts. */
  async countMissing(rest: Rest): Promise<void> {
    const state = this.#current()
    await countMissing(state, rest).catch((error: unknown) => this.#current() === state && this.#fail(error))
  }

  /** Whether the size of a database is not known until countMissing() has reached it. */
  isBeingCounted(database: Database, tenantId: TenantId): boolean {
    return isBeingCounted(this.#readerOf(database.space).#current(), database, tenantId)
  }

  /** How many keys of a database have a TTL of their own, and the sum of these TTLs. */
  async ttls(database: Database, tenantId: TenantId, nowMs: number): Promise<{ count: number; sumMs: number }> {
    let tally = NO_KEYS
    for (const prefix of storedPrefixesOf(database, Buffer.alloc(0)))
      tally = combined(tally, await this.#total(database.space, tenantId, { prefix, readsRecords: true }, nowMs), 1)
    const count = Math.max(0, tally.ttlCount)
    return { count, sumMs: Math.max(0, Number(tally.expirySumMs - BigInt(count) * BigInt(Math.floor(nowMs)))) }
  }

  #total(space: Space, tenantId: TenantId, options: TotalOptions, nowMs: number): Promise<Tally> {
    const reader = this.#readerOf(space)
    const read = (state: LoadedState): Promise<Tally> => {
      if (this.#frozenTotals !== null) {
        assert(this.#frozenTotals.covers(space, tenantId), 'a snapshot is used for its own entity and space')
        return this.#frozenTotals.of(options, nowMs)
      }
      const snapshot = state.store.snapshot()
      try {
        return new KeyTotals(state, snapshot, space, tenantId).of(options, nowMs)
      } finally {
        void snapshot.close()
      }
    }
    return reader.#readWhole({ space, tenantId }, read).catch((error: unknown) => reader.#fail(error))
  }

  /** See readSizes(). Only valid while nothing changes these keys. */
  async *sizes(keySet: KeySet, nowMs: number): ReturnType<typeof readSizes> {
    const reader = this.#readerOf(keySet.space)
    const state = reader.#current()
    try {
      yield* readSizes(state, keySet, nowMs)
    } catch (error) {
      // Only a node that no longer leads gets a snapshot, which closes its store.
      if (reader.#current() !== state) throw insiError('NO_LEADER')
      reader.#fail(error)
    }
  }

  /** What the keys with the prefix use, by group. */
  groups(options: GroupOptions, nowMs: number): Promise<GroupsPage> {
    return this.#readerOf(options.space).#readWhole(options, (state) => readGroups(state, options, nowMs))
  }

  /** See readQueueHeads(). It also reads while a large commit is half applied. */
  async queueHeads(options: Parameters<typeof readQueueHeads>[1]): ReturnType<typeof readQueueHeads> {
    const reader = this.#readerOf(options.space)
    const state = reader.#current()
    try {
      return await readQueueHeads(state, options)
    } catch (error) {
      return reader.#current() === state ? reader.#fail(error) : this.queueHeads(options)
    }
  }

  #fail(error: unknown): never {
    this.#onFailure(error)
    throw error
  }

  /** Restarts the read if a snapshot replaces the state in the meantime, because that closes the old store. */
  async #readWhole<Result>(
    { tenantId, space }: Pick<IterateOptions, 'tenantId' | 'space'>,
    readAny: (state: LoadedState) => Promise<Result>,
  ): Promise<Result> {
    const read = async (state: LoadedState): Promise<Result> => {
      if (space === 'blob' || state.isFrozen) return readAny(state)
      if (isHalfApplied(state, tenantId)) throw new HalfApplied()
      const { splitRevision } = state.tables.locks.get(tenantId)
      const result = await readAny(state)
      // A scan can take its snapshot later.
      if (state.tables.locks.get(tenantId).splitRevision !== splitRevision) throw new HalfApplied()
      return result
    }
    const state = this.#current()
    try {
      return await read(state)
    } catch (error) {
      if (this.#current() === state) throw error
      return read(this.#current())
    }
  }

  /** Always returns a record for root. A tenant that is being deleted has the status 'deleting' until its data is gone. */
  tenant(tenantId: TenantId): TenantRecord | undefined {
    return this.#current().tables.tenants.committedTenant(tenantId)
  }

  /** What Redis clients of the tenant get when they select this number. */
  databaseOf(tenantId: TenantId, number: number): Database {
    return databaseIn(this.tenant(tenantId)?.cacheBits ?? DEFAULT_CACHE_BITS, number)
  }

  /** Undefined while its tenant is being deleted or restored, because the key must not be accepted then. */
  key(keyUuid: string): KeyRecord | undefined {
    return this.#current().tables.tenants.committedKey(keyUuid)
  }

  /**
   * The keys of an active tenant other than its own, from oldest to newest. Expired keys are among them until they are deleted. The
   * iterator is only valid until the next `await`.
   */
  keysOf(tenantId: TenantId, after?: KeyCursor): IteratorObject<KeyRecord> {
    return this.#current().tables.tenants.committedKeys({ tenantId, after })
  }

  /** Those of them that have a grant and this name. */
  keysNamed(tenantId: TenantId, name: string, after?: KeyCursor): IteratorObject<KeyRecord> {
    return this.#current().tables.tenants.committedKeys({ tenantId, kind: 'key', name, after })
  }

  /** Those of one kind, sorted by name. */
  keysOfKind(tenantId: TenantId, kind: KeyKind): IteratorObject<KeyRecord> {
    return this.#current().tables.tenants.committedKeys({ tenantId, kind })
  }

  /** The number of keysOf(). The quota only counts the current ones. */
  keyCounts(tenantId: TenantId): KeyCounts {
    return this.#current().tables.tenants.committedKeyCounts(tenantId)
  }

  /** Whether the tenant's keys must not be accepted, although they exist. */
  isRevoked(tenantId: TenantId): boolean {
    return this.#current().tables.tenants.isRevoked(tenantId)
  }

  /** Like key(), but also undefined while its tenant is revoked. */
  usableKey(keyUuid: string): KeyRecord | undefined {
    const key = this.key(keyUuid)
    return key === undefined || this.isRevoked(key.tenantId) ? undefined : key
  }

  /** The active tenants with this name. */
  tenantsNamed(name: string): TenantRecord[] {
    return this.#current().tables.tenants.committedTenantsNamed(name)
  }

  /** The active tenant whose data has this UUID. */
  tenantOfScope(scopeUuid: string): TenantRecord | undefined {
    return this.#current().tables.tenants.committedTenantOfScope(scopeUuid)
  }

  /** The key that an operator has chosen, by the digest of its text. */
  chosenKey(digest: Uint8Array): KeyRecord | undefined {
    return this.#current().tables.tenants.committedChosenKey(digest)
  }

  get hasChosenKeys(): boolean {
    return this.#current().tables.tenants.hasChosenKeys
  }

  /** Keys that have expired at `nowMs` but have not been deleted yet. */
  expiredKeys(nowMs: number, countMax = Infinity): KeyRecord[] {
    return this.#current().tables.tenants.expiredKeys(nowMs, countMax)
  }

  /** The encrypted secret from which tokens are derived (see services/access/token-secret.ts). Undefined until there is a key. */
  get keySecret(): Uint8Array | undefined {
    return this.#current().tables.keySecret.committed
  }

  /** Calls `visit` for each audit log record before the log index `before`, newest first, until it returns false. */
  eachAuditRecord(before: number, visit: (record: AuditRecord) => boolean): Promise<void> {
    return eachAuditRecord(this.#current(), before, visit).catch((error: unknown) => this.#fail(error))
  }

  /** The time of the oldest audit log record. Null if there is none. */
  get oldestAuditMs(): number | null {
    return oldestAuditMs(this.#current())
  }

  /** Whether the user of a console session has signed out. */
  hasSessionEnded(tenantId: TenantId, sessionId: Uint8Array): boolean {
    return this.#current().tables.endedSessions.hasEnded(tenantId, sessionId)
  }

  /** All tenants except root, sorted by key UUID. */
  listTenants(offset: number, limit: number): TenantRecord[] {
    return this.#current().tables.tenants.list(offset, limit)
  }

  /** Number of damaged values and cache entries whose keys have not been written or deleted since. */
  get lostValueCount(): number {
    return this.#current().tables.lostValues.committedCount
  }

  /** `nowMs` determines which events still count. Its default and minimum is the state's time. */
  usage(tenantId: TenantId, nowMs = 0): TenantUsage {
    const { tables, applied } = this.#current()
    const { diskBytes } = tables.usage.committed(tenantId)
    const { memoryBytes, evictions } = this.cache.#current().tables.usage.committed(tenantId)
    const events = quotaCountAt(tables.eventWindows.committed(tenantId), Math.max(nowMs, applied.timeMs))
    return { diskBytes, memoryBytes, events, subscribers: tables.subscribers.committed(tenantId).total, evictions }
  }

  /** How many expired keys this node has removed. All nodes remove the same values, but only the primary removes cache entries. */
  expiredCounts(tenantId: TenantId): Record<Space, number> {
    const countIn = (reader: StateReader): number => reader.#current().tables.expiredCounts.of(tenantId)
    return { value: countIn(this), cache: this.cache === this ? 0 : countIn(this.cache) }
  }

  /** Stored events after `afterEventId`, in order. At most `countMax`, with about `sizeBytesMax` bytes of data. Only empty at the end. */
  events(
    tenantId: TenantId,
    afterEventId: number,
    countMax: number,
    sizeBytesMax = Number.POSITIVE_INFINITY,
  ): StoredEvent[] {
    return storedEvents(this.#current(), tenantId, afterEventId, countMax, sizeBytesMax)
  }

  /** The ID of the newest stored event from `throughMs` or earlier. 0 if there is none. */
  lastEventThrough(tenantId: TenantId, throughMs: number): number {
    return lastEventThrough(this.#current(), tenantId, throughMs)
  }

  /** Leaves out deleted tenants, which lose all their events anyway. */
  tenantsWithEventsThrough(throughMs: number): TenantId[] {
    const { eventWindows } = this.#current().tables
    const isDue = (tenantId: TenantId): boolean => hasExpired(eventWindows.committed(tenantId), throughMs)
    return eventWindows.tenantIds().filter((one) => isDue(one) && this.tenant(one)?.status !== 'deleting')
  }

  eventWindow(tenantId: TenantId): EventWindow {
    return storedWindow(this.#current(), tenantId)
  }

  /** The first gap that a subscriber at `position` has not been notified of. */
  eventLoss(tenantId: TenantId, position: number): LostEvents | undefined {
    return nextLoss(this.#current().lostEvents, tenantId, position)
  }

  subscriberCounts(tenantId: TenantId): Omit<SubscribersRow, 'epoch'> {
    const { total, byMember } = this.#current().tables.subscribers.committed(tenantId)
    return { total, byMember }
  }

  /** Slots acquired in an earlier epoch are invalid. */
  subscriptionEpoch(tenantId: TenantId): number {
    return this.#current().tables.subscribers.committed(tenantId).epoch
  }

  /** All members that have slots. If a member is no longer in the cluster, its slots must be freed with an empty report. */
  membersWithSubscribers(): string[] {
    const memberIds = new Set<string>()
    for (const { byMember } of this.#current().tables.subscribers.committedRows()) {
      for (const memberId of byMember.keys()) memberIds.add(memberId)
    }
    return [...memberIds].sort()
  }

  /** Number of slots that a member has across all tenants. */
  slotsOf(memberId: string): number {
    let count = 0
    for (const { byMember } of this.#current().tables.subscribers.committedRows()) count += byMember.get(memberId) ?? 0
    return count
  }
}

const isHalfApplied = ({ isFrozen, tables }: LoadedState, tenantId: TenantId): boolean =>
  !isFrozen && tables.locks.phaseOf(tenantId) === 'applying'
