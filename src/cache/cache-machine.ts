// The state machine of a copy of the cache. The primary applies commands to it, and the other members write what the primary has written.
import { assert, must } from '../base/assert.ts'
import { latin1Of } from '../base/latin1.ts'
import type { Entry } from '../raft/types.ts'
import { noticeIn } from '../state/apply/notices.ts'
import { tryTxn } from '../state/apply/transactions.ts'
import type { TriedTxn } from '../state/apply/transactions.ts'
import { ChangeCollector, writeChangeOf } from '../state/changes.ts'
import type { WriteChange } from '../state/changes.ts'
import { isPage, isPiece, mayBeQueue, ownExpiryOf } from '../state/collection-records.ts'
import type { CommandResult, TxnCommand } from '../state/commands/commands.ts'
import { loadState } from '../state/loaded-state.ts'
import type { LoadedState } from '../state/loaded-state.ts'
import { APPLIED_KEY, INITIAL_POINT, decodeAppliedPoint } from '../state/meta-records.ts'
import type { AppliedPoint } from '../state/meta-records.ts'
import { PendingWrites } from '../state/pending-writes.ts'
import type { Pause } from '../state/pending-writes.ts'
import { SalvagedState } from '../state/salvage/salvaged-state.ts'
import { StateMachine, pauseWhenLong } from '../state/state-machine.ts'
import { storedPiece } from '../state/string-pieces.ts'
import type { TenantTable } from '../state/tables/tenant-table.ts'
import { NOTICE_PREFIX, PREFIXES, holdKey, prefixRange, tenantIdOfKey } from '../storage/keyspace.ts'
import type { ReplaceableMemoryStore } from '../storage/memory-store.ts'
import { entriesOf } from '../storage/ordered-store.ts'
import type { OrderedStore, WriteOp } from '../storage/ordered-store.ts'
import { decodeRecord, isHeadRecord, recordExpiresAtMs, recordRevision } from '../storage/record.ts'
import type { RecordContent } from '../storage/record.ts'
import { holdIn } from './mixed/hold.ts'
import type { Hold } from './mixed/hold.ts'
import type { UseOrder } from './use-order.ts'

/** How much a tenant's remembered results can take up in memory. */
const CACHE_RESULTS_BYTES_MAX = 8 * 1024 * 1024

/** Replaces records that a state in memory does not store. */
interface MemoryParts {
  readonly tenants: TenantTable
  readonly useOrder: UseOrder
}

export class CacheMachine extends StateMachine {
  /** The holds in this copy by their IDs, which have one character per byte. */
  readonly holds = new Map<string, Hold>()
  /** The ID of the hold for each held store key. */
  readonly #holdIds = new Map<string, string>()
  /** The reads that want to know whether an entry changes, by its store key. */
  readonly #observers = new Map<string, Set<{ isChanged: boolean }>>()
  #loadCount = 0
  readonly #collections = new Set<Set<string>>()
  readonly #parts: MemoryParts
  readonly #memory: ReplaceableMemoryStore

  private constructor(stores: ReplaceableMemoryStore, state: LoadedState, pause: Pause, parts: MemoryParts) {
    super(stores, state, pause)
    this.#parts = parts
    this.#memory = stores
  }

  static async openEmpty(
    stores: ReplaceableMemoryStore,
    parts: MemoryParts,
    pause = pauseWhenLong,
  ): Promise<CacheMachine> {
    return new CacheMachine(stores, await loadCache(stores.current(), parts), pause, parts)
  }

  /** With `isFull`, commands that add data are rejected. */
  override async apply(entries: readonly Entry[], isFull = false): Promise<readonly (CommandResult | undefined)[]> {
    if (entries.length === 0) return []
    const results = await this.exclusively(() => this.applyBatch(entries, isFull))
    this.#note(this.#memory.lastOps, true)
    return results
  }

  /** Whether a mixed write holds any of these store keys. */
  isHeld(storeKeys: readonly string[]): boolean {
    return storeKeys.some((key) => this.#holdIds.has(key))
  }

  /** The IDs of the holds on these store keys. */
  holdsOn(storeKeys: readonly string[]): string[] {
    return storeKeys.flatMap((key) => this.#holdIds.get(key) ?? [])
  }

  /** Runs `work`, which can ask whether any of these entries has changed in this copy since it began. */
  async observing<Result>(
    storeKeys: readonly string[],
    work: (isChanged: () => boolean) => Promise<Result>,
  ): Promise<Result> {
    const [observer, loadCount] = [{ isChanged: false }, this.#loadCount]
    for (const key of storeKeys) this.#observers.set(key, (this.#observers.get(key) ?? new Set()).add(observer))
    try {
      return await work(() => observer.isChanged || this.#loadCount !== loadCount)
    } finally {
      for (const key of storeKeys) {
        const observers = this.#observers.get(key)
        if (observers?.delete(observer) === true && observers.size === 0) this.#observers.delete(key)
      }
    }
  }

  /** Whether one of these entries expires after `sinceMs`, and at `untilMs` at the latest. */
  expiresBetween(storeKeys: readonly string[], sinceMs: number, untilMs: number): boolean {
    return storeKeys.some((key) => {
      const expiresAtMs = this.#recordOf(Buffer.from(key, 'latin1'))?.expiresAtMs ?? 0
      return expiresAtMs > sinceMs && expiresAtMs <= untilMs
    })
  }

  #recordOf(key: Buffer): RecordContent | undefined {
    const record = this.loaded.store.get(key)
    return record && decodeRecord(key, record)
  }

  /** Resolves with the store keys that were held at any time during `work`. Null if this copy was replaced, and may have missed some. */
  async heldDuring(work: () => Promise<void>): Promise<ReadonlySet<string> | null> {
    const [held, loadCount] = [new Set(this.#holdIds.keys()), this.#loadCount]
    this.#collections.add(held)
    await work().finally(() => this.#collections.delete(held))
    return this.#loadCount === loadCount ? held : null
  }

  /** Whether an entry was written although it was held. A stored copy can come from a release without holds. */
  isOverwritten(id: Uint8Array, { keys }: Hold): boolean {
    const revisionOf = (key: Uint8Array): number => this.#recordOf(Buffer.from(key))?.revision ?? 0
    const heldSince = revisionOf(holdKey(id))
    return keys.some((key) => revisionOf(key) > heldSince)
  }

  /** Checks a write of this node, before the holds are updated. What comes from others is not checked, so that it stops only one node. */
  #assertHolds(op: WriteOp): void {
    const { locks } = this.loaded.tables
    if (op.key[0] === PREFIXES.lock) {
      const tenantId = tenantIdOfKey(op.key as Buffer)
      const hasHold = [...this.holds.values()].some(({ receipt }) => receipt.tenantId === tenantId)
      assert(!hasHold || !locks.isLocked(tenantId), 'an entity is only locked while it has no hold')
    } else if (op.key[0] === PREFIXES.hold) {
      const isOpen = this.holds.has(latin1Of(op.key.subarray(1)))
      assert(isOpen === (op.type === 'del'), 'a hold begins once and ends once')
      if (op.type === 'del') return
      const { keys, receipt } = holdIn(op.key, op.value)
      assert(!locks.isLocked(receipt.tenantId), 'no hold begins under a lock')
      assert(!this.isHeld(keys.map(latin1Of)), 'an entry has at most one hold')
    }
  }

  /** Keeps the holds and the observers up to date. */
  #note(ops: readonly WriteOp[], isOwn = false): void {
    for (const op of ops) {
      if (isOwn) this.#assertHolds(op)
      if (this.#observers.size > 0) for (const one of this.#observers.get(latin1Of(op.key)) ?? []) one.isChanged = true
      if (op.key[0] !== PREFIXES.hold) continue
      const id = latin1Of(op.key.subarray(1))
      if (op.type === 'del') {
        for (const key of this.holds.get(id)?.keys.map(latin1Of) ?? []) this.#holdIds.delete(key)
        this.holds.delete(id)
      } else {
        const hold = holdIn(op.key, op.value)
        this.holds.set(id, hold)
        for (const key of hold.keys.map(latin1Of)) {
          this.#holdIds.set(key, id)
          for (const held of this.#collections) held.add(key)
        }
      }
    }
  }

  /** What a txn would do at `timeMs`, which must not be earlier than the state's time. */
  try(command: TxnCommand, timeMs: number, isCacheFull: boolean): Promise<TriedTxn> {
    return this.exclusively(async () => {
      const { applied, store, tables } = this.loaded
      const writes = new PendingWrites(store, applied.stateHash, applied.contentSum, this.pause)
      const changes = new ChangeCollector(null)
      const point = { ...applied, index: applied.index + 1, timeMs }
      // It has to find out whether there is enough room after all evictions.
      const counts = { evictionCount: Number.NEGATIVE_INFINITY, readBytes: 0 }
      return tryTxn({ ...point, writes, tables, changes, ...counts, isCacheFull }, command)
    })
  }

  /** Writes a batch that another node's state machine has written. reload() must be called before the next apply(). */
  absorb(ops: readonly WriteOp[]): Promise<void> {
    return this.exclusively(async () => {
      const { store, tables } = this.loaded
      const changes = new ChangeCollector(this.listener)
      const replacedRevisions: number[] = []
      for (const op of ops) {
        const { key, type } = op
        const before = key[0] === PREFIXES.cache && isPiece(key) ? storedPiece(store, key as Buffer) : undefined
        if (before !== undefined) changes.add({ type: 'piece', storeKey: key as Buffer, before })
        if (key[0] !== PREFIXES.cache || isPage(key)) continue
        const replaced = store.get(key)
        const isNew = replaced === undefined
        replacedRevisions.push(isNew ? 0 : recordRevision(replaced))
        if (isNew === (type === 'put')) tables.cacheCount.add(isNew ? 1 : -1)
        const afterMs = op.type === 'put' ? ownExpiryIn(key, op.value as Buffer) : null
        tables.keyCounts.change(null, key as Buffer, isNew ? null : ownExpiryIn(key, replaced), afterMs)
      }
      tables.keyCounts.commit()
      const written = store.batch(ops, { sync: false })
      // Readers see the new content from here on.
      this.loaded.applied = decodeAppliedPoint(must(store.get(APPLIED_KEY), 'a batch says how far it goes'))
      this.#note(ops)
      const changed: WriteChange[] = []
      for (const op of ops) {
        const key = op.key as Buffer
        const lock = key[0] === PREFIXES.lock ? tables.locks.get(tenantIdOfKey(key)) : null
        if (key[0] === NOTICE_PREFIX) changes.add(noticeIn(key))
        else if (key[0] !== PREFIXES.cache) tables.absorb(key, op.type === 'put' ? (op.value as Buffer) : null)
        else if (!isPage(key)) changed.push(this.#noteAbsorbed(op, replacedRevisions[changed.length]))
        if (lock !== null && tables.locks.get(tenantIdOfKey(key)).splitRevision > lock.splitRevision)
          changes.add({ type: 'split', tenantId: tenantIdOfKey(key) })
      }
      for (const change of changed.toSorted((one, other) => one.revision - other.revision)) changes.add(change)
      changes.keepVersions(this.versions, store)
      await written
      changes.tell()
    })
  }

  #noteAbsorbed(op: WriteOp, replacedRevision?: number): WriteChange {
    const storeKey = op.key as Buffer
    const [tenantId, text] = [tenantIdOfKey(storeKey), latin1Of(storeKey)]
    if (op.type === 'del') {
      this.#parts.useOrder.remove(tenantId, text)
      return writeChangeOf(storeKey, op.revision ?? 0, null, replacedRevision)
    }
    const record = decodeRecord(storeKey, op.value as Buffer)
    this.#parts.useOrder.note(tenantId, text, mayBeQueue(record))
    return writeChangeOf(storeKey, record.revision, record, replacedRevision)
  }

  /** Replaces everything with what `fill` adds, and continues after `point`. Returns false and changes nothing if `fill` returns false. */
  async restart(
    point: Pick<AppliedPoint, 'index' | 'term' | 'timeMs'>,
    fill: (state: SalvagedState) => Promise<boolean> = async () => true,
  ): Promise<boolean> {
    const failures: Error[] = []
    const isFilled = await this.exclusively(async () => {
      const store = await this.stores.beginReplacement()
      const state = new SalvagedState(store, { ...INITIAL_POINT, ...point })
      const isAccepted = await fill(state).catch((error: Error) => {
        failures.push(error)
        return false
      })
      if (!isAccepted) {
        await this.stores.abortReplacement()
        return false
      }
      await state.finish(false, [])
      await this.adopt(store)
      return true
    })
    // The current state is still intact.
    const [failure] = failures
    if (failure !== undefined) throw failure
    return isFilled
  }

  /** Divides `sizeBytes` between the tenants that have remembered results. Null: there is enough for all. */
  shareResults(sizeBytes: number | null): void {
    const { resultExpiry, resultMemory } = this.loaded.tables
    const shareBytes = sizeBytes === null ? Number.POSITIVE_INFINITY : sizeBytes / resultExpiry.tenantCount
    resultMemory.tenantBytesMax = Math.min(CACHE_RESULTS_BYTES_MAX, shareBytes)
  }

  /** Reads everything that is kept beside the store from it again. */
  reload(): Promise<void> {
    return this.exclusively(() => this.loadAgain())
  }

  protected override async load(store: OrderedStore): Promise<LoadedState> {
    const holds: WriteOp[] = []
    for await (const entry of entriesOf(store, prefixRange(PREFIXES.hold))) holds.push({ type: 'put', ...entry })
    this.holds.clear()
    this.#holdIds.clear()
    this.#loadCount += 1
    this.#note(holds)
    return loadCache(store, this.#parts)
  }

  protected override async adopt(store: OrderedStore): Promise<void> {
    await this.#parts.useOrder.load(store)
    await super.adopt(store)
  }
}

/** Avoids the checksum of a string, which can be long. */
const ownExpiryIn = (key: Uint8Array, record: Buffer): number =>
  isHeadRecord(record) ? ownExpiryOf(decodeRecord(key, record)) : recordExpiresAtMs(record)

async function loadCache(store: OrderedStore, parts: MemoryParts): Promise<LoadedState> {
  const state = await loadState(store, parts)
  state.tables.resultMemory.tenantBytesMax = CACHE_RESULTS_BYTES_MAX
  return state
}
