// The deterministic state machine. It applies log entries, returns their results, and writes the changes to the store in batches. It
// implements the ReplicatedState interface of replication. Nothing here depends on a clock, random numbers or the configuration, so
// replicas that apply the same entries have identical data.
import { assert, must } from '../base/assert.ts'
import { InsiError } from '../base/errors.ts'
import type { Entry, LogIndex, SnapshotMeta, Term } from '../raft/types.ts'
import { CACHE_PREFIX, DATA_KEY_OFFSET, entityIdOfKey } from '../storage/keyspace.ts'
import type { ReplaceableStore, StoreFigures, WriteOp } from '../storage/ordered-store.ts'
import { decodeRecord } from '../storage/record.ts'
import type { ChangeListener, WriteChange } from './changes.ts'
import {
  APPLIED_KEY,
  INITIAL_POINT,
  INSTALLED_KEY,
  decodeAppliedPoint,
  encodeAppliedPoint,
  isOutdated,
  nextEventIdInVersion1,
} from './meta-records.ts'
import type { AppliedPoint } from './meta-records.ts'
import { ChangeCollector } from './changes.ts'
import { OUTDATED_COMMAND_VERSION, decodeCommand, stampCommand } from './command-codec.ts'
import { rejected } from './commands.ts'
import type { CommandResult, TxnCommand } from './commands.ts'
import { applyCommand } from './evaluate.ts'
import { addsData, placesUsedBy } from './command-needs.ts'
import { InstallingSnapshot, restoredRecords } from './installing-snapshot.ts'
import { loadState } from './loaded-state.ts'
import type { LoadedState } from './loaded-state.ts'
import { PendingWrites } from './pending-writes.ts'
import type { Pause } from './pending-writes.ts'
import { OUTDATED_STATE_HASH, STATE_HASH_INTERVAL } from './state-hash.ts'
import { SalvagedState } from './salvage/salvaged-state.ts'
import { StateReader } from './state-reader.ts'
import { StreamedSnapshot } from './streamed-snapshot.ts'
import { CACHE_RESULTS_BYTES_MAX } from './tables.ts'
import type { MutableTransaction } from './transaction.ts'
import { tryTxn } from './txn.ts'
import type { TriedTxn } from './txn.ts'
import type { MemoryParts } from './use-order.ts'
import { wholeState } from './whole-state.ts'

/** Size of the records that are converted at once. */
const CONVERTED_BYTES_MAX = 1024 * 1024

/** How much work a batch does before it yields to the rest of the node. This takes 2 to 5 ms. */
const UNPAUSED_BYTES_MAX = 2 * 1024 * 1024

const pauseWhenLong: Pause = (workBytes) =>
  workBytes < UNPAUSED_BYTES_MAX ? undefined : new Promise((resolve) => void setImmediate(resolve))

export class StateMachine {
  readonly reader: StateReader
  readonly #stores: ReplaceableStore
  readonly #pause: Pause
  readonly #memory: MemoryParts | undefined
  #state: LoadedState
  #listener: ChangeListener | null = null
  #damageListener: ((error: InsiError) => void) | null = null
  #isApplying = false
  /** The first error. After it, the changes staged in memory are invalid, so all later calls fail with the same error. */
  #failure: { readonly error: unknown } | null = null

  private constructor(stores: ReplaceableStore, state: LoadedState, pause: Pause, memory: MemoryParts | undefined) {
    this.#stores = stores
    this.#memory = memory
    this.#pause = pause
    this.#state = state
    this.reader = new StateReader(
      () => this.#state,
      (error) => this.#noteDamage(error),
    )
  }

  /**
   * Opens the state in `stores` and takes ownership of it. With `memory`, the store is in memory, and the entities come from another state. Throws InsiError RECORD_CORRUPT
   * or STATE_CORRUPT.
   */
  static async open(
    stores: ReplaceableStore,
    { memory, pause = pauseWhenLong }: { readonly memory?: MemoryParts; readonly pause?: Pause } = {},
  ): Promise<StateMachine> {
    try {
      await convertOutdated(stores)
      return new StateMachine(stores, await loadState(stores.current(), memory), pause, memory)
    } catch (error) {
      await stores.close()
      throw error
    }
  }

  get appliedIndex(): LogIndex {
    return this.#state.applied.index
  }

  get appliedTerm(): Term {
    return this.#state.applied.term
  }

  get installedSnapshot(): SnapshotMeta | null {
    return this.#state.installed
  }

  /** Statistics of the current store. */
  figures(): StoreFigures | null {
    return this.#state.store.figures()
  }

  /** Frees the disk space of deleted and replaced data. Returns false if there is nothing new to do, or if this must wait. */
  async compact(): Promise<boolean> {
    const { store } = this.#state
    return !store.hasLongReads && (await store.compact())
  }

  /** Size of the keys and values of all entities. */
  get contentBytes(): number {
    let sizeBytes = 0
    for (const { diskBytes, memoryBytes } of this.#state.tables.usage.committedRows())
      sizeBytes += diskBytes + memoryBytes
    return sizeBytes
  }

  /** Checks the files of the current store. See the OrderedStore interface. */
  checkFiles(onChecked: (sizeBytes: number, fileCount: number) => Promise<void>): Promise<void> {
    return this.#state.store.checkFiles(onChecked)
  }

  /** Sets the listener for changes, starting with the next batch. Null removes it. */
  setChangeListener(listener: ChangeListener | null): void {
    this.#listener = listener
  }

  /** Sets the listener for damaged data that is found while reading. */
  setDamageListener(listener: (error: InsiError) => void): void {
    this.#damageListener = listener
  }

  /**
   * Implements the ReplicatedState interface. Each command returns a CommandResult. Invalid data returns COMMAND_UNKNOWN on all replicas.
   * If a command needs a newer release, rejects with COMMAND_UNKNOWN without applying anything, because replicas that support the command
   * would get a different result. `isCacheFull`: see Transaction.
   */
  async apply(entries: readonly Entry[], isCacheFull = false): Promise<readonly (CommandResult | undefined)[]> {
    return entries.length === 0 ? [] : this.#exclusively(() => this.#applyBatch(entries, isCacheFull))
  }

  /** What a txn would do at `timeMs`. */
  try(command: TxnCommand, timeMs: number, isCacheFull: boolean): Promise<TriedTxn> {
    return this.#exclusively(async () => {
      const { applied, store, tables } = this.#state
      const writes = new PendingWrites(store, applied.stateHash, applied.contentSum, this.#pause)
      const changes = new ChangeCollector(null)
      const point = { ...applied, index: applied.index + 1, timeMs: Math.max(timeMs, applied.timeMs) }
      // It has to find out whether there is enough room after all evictions.
      const counts = { evictionCount: Number.NEGATIVE_INFINITY, readBytes: 0 }
      return tryTxn({ ...point, writes, tables, changes, ...counts, isCacheFull }, command)
    })
  }

  /** Writes a batch that another node's state machine has written. reload() must be called before the next apply(). */
  absorb(ops: readonly WriteOp[]): Promise<void> {
    return this.#exclusively(async () => {
      const { store, tables } = this.#state
      const changes = new ChangeCollector(this.#listener)
      for (const { key, type } of ops) {
        if (key[0] !== CACHE_PREFIX) continue
        const isNew = store.get(key) === undefined
        if (isNew === (type === 'put')) tables.cacheCount.add(isNew ? 1 : -1)
        const [entityId, text] = [entityIdOfKey(key as Buffer), (key as Buffer).toString('latin1')]
        if (type === 'put') tables.useOrder?.note(entityId, text)
        else tables.useOrder?.remove(entityId, text)
      }
      const written = store.batch(ops, { sync: false })
      // Readers see the new content from here on.
      this.#state.applied = decodeAppliedPoint(must(store.get(APPLIED_KEY), 'a batch says how far it goes'))
      await written
      const changed: WriteChange[] = []
      for (const op of ops) {
        const key = op.key as Buffer
        if (key[0] === CACHE_PREFIX) changed.push(changeOf(op))
        else tables.absorb(key, op.type === 'put' ? (op.value as Buffer) : null)
      }
      for (const change of changed.toSorted((one, other) => one.revision - other.revision)) changes.add(change)
      changes.tell()
    })
  }

  /** Replaces everything with what `fill` adds, and continues after `point`. Returns false and changes nothing if `fill` returns false. */
  async restart(
    point: Pick<AppliedPoint, 'index' | 'term' | 'timeMs'>,
    fill: (state: SalvagedState) => Promise<boolean> = async () => true,
  ): Promise<boolean> {
    const failures: Error[] = []
    const isFilled = await this.#exclusively(async () => {
      const store = await this.#stores.beginReplacement()
      const state = new SalvagedState(store, { ...INITIAL_POINT, ...point })
      const isAccepted = await fill(state).catch((error: Error) => {
        failures.push(error)
        return false
      })
      if (!isAccepted) {
        await this.#stores.abortReplacement()
        return false
      }
      await state.finish(false, [])
      await this.#adopt(store)
      return true
    })
    // The current state is still intact.
    const [failure] = failures
    if (failure !== undefined) throw failure
    return isFilled
  }

  /** Only for a state in memory. Divides `sizeBytes` between the entities that have remembered results. Null: there is enough for all. */
  shareResults(sizeBytes: number | null): void {
    const { resultExpiry, resultMemory } = this.#state.tables
    const shareBytes = sizeBytes === null ? Number.POSITIVE_INFINITY : sizeBytes / resultExpiry.entityCount
    resultMemory.entityBytesMax = Math.min(CACHE_RESULTS_BYTES_MAX, shareBytes)
  }

  /** Reads everything that is kept in memory from the store again. */
  reload(): Promise<void> {
    return this.#exclusively(() => this.#reload())
  }

  async #reload(): Promise<void> {
    await this.#state.tables.cacheCount.stop()
    this.#state = await loadState(this.#state.store, this.#memory)
  }

  get timeMs(): number {
    return this.#state.applied.timeMs
  }

  /** Implements the ReplicatedState interface. */
  stamp(command: Uint8Array, timeMs: number): void {
    stampCommand(command, timeMs)
  }

  /** Whether commands on the cache are kept out of the log, because it is in memory. `purges` are those that remove what was left. */
  readonly cacheGate = { isClosed: false, purges: new WeakSet<Uint8Array>() }

  /** Implements the ReplicatedState interface. */
  refuse(data: Uint8Array): CommandResult | undefined {
    const { isClosed, purges } = this.cacheGate
    const isInMemory = isClosed || this.reader.storedCache.hasRecord
    const command = isInMemory && !purges.has(data) ? decodeCommand(data) : undefined
    if (command === undefined || !placesUsedBy(command).cache || this.reader.remembers(data)) return undefined
    // All releases then submit the command again, and this one submits it to the cache.
    return rejected('EXPIRED_DATA_LEFT')
  }

  /** Implements the ReplicatedState interface. */
  refuseForRoom(data: Uint8Array, refused: 'growth' | 'all'): CommandResult | undefined {
    // The cache in memory needs its record.
    if (this.cacheGate.purges.has(data)) return undefined
    const command = decodeCommand(data)
    if (refused === 'growth' && (command === undefined || !addsData(command, this.reader))) return undefined
    return rejected('DISK_FULL')
  }

  /** The rolling hash after the entry at `index`. Only available for the latest multiples of STATE_HASH_INTERVAL. */
  hashAt(index: LogIndex): number | undefined {
    return this.#state.checkpoints.at(index)
  }

  async sync(): Promise<LogIndex> {
    const { store, applied } = this.#state
    await store.batch([], { sync: true })
    return applied.index
  }

  /** At least one entry must have been applied. */
  async openSnapshot(): Promise<StreamedSnapshot> {
    return new StreamedSnapshot(this.#state.store, (error) => this.#noteDamage(error))
  }

  /** Like openSnapshot(), but with the entries of the cache in memory. */
  async openWholeSnapshot(cache: StateMachine | null): Promise<StreamedSnapshot> {
    if (cache === null || !this.reader.isCacheInMemory) return this.openSnapshot()
    const store = await wholeState(this.#state.store, cache.#state.store)
    return new StreamedSnapshot(store, (error) => this.#noteDamage(error))
  }

  async beginInstall(): Promise<InstallingSnapshot> {
    const store = await this.#stores.beginReplacement()
    return new InstallingSnapshot(store, {
      commit: () => this.#exclusively(() => this.#adopt(store)),
      abort: () => this.#stores.abortReplacement(),
    })
  }

  /** Atomically and durably continues after `meta.index`, as if a backup of this state had been restored at `nowMs`. */
  skipTo(meta: SnapshotMeta, nowMs: number, auditNote: Uint8Array): Promise<void> {
    return this.#exclusively(async () => {
      const { store } = this.#state
      await store.batch(restoredRecords(store, meta, nowMs, auditNote), { sync: true })
      await this.#reload()
    })
  }

  async close(): Promise<void> {
    await this.#state.tables.cacheCount.stop()
    await this.#stores.close()
  }

  #noteDamage(error: unknown): void {
    if (isDamage(error)) this.#damageListener?.(error)
  }

  async #exclusively<Result>(work: () => Promise<Result>): Promise<Result> {
    assert(!this.#isApplying, 'only one operation runs at a time')
    if (this.#failure !== null) throw this.#failure.error
    this.#isApplying = true
    try {
      return await work()
    } catch (error) {
      this.#failure = { error }
      throw error
    } finally {
      this.#isApplying = false
    }
  }

  /** Applies as many of the first entries as fit into one batch. */
  async #applyBatch(entries: readonly Entry[], isCacheFull: boolean): Promise<(CommandResult | undefined)[]> {
    const { store, tables, applied, checkpoints } = this.#state
    const writes = new PendingWrites(store, applied.stateHash, applied.contentSum, this.#pause)
    const { index, timeMs, nextEntityId, nextEventId } = applied
    const changes = new ChangeCollector(this.#listener)
    const ids = { nextEntityId, nextEventId }
    const counts = { evictionCount: 0, readBytes: 0 }
    const tx: MutableTransaction = { writes, tables, changes, index, timeMs, ...ids, ...counts, isCacheFull }
    let { term } = applied
    const results: (CommandResult | undefined)[] = []
    const passed: (readonly [index: LogIndex, hash: number])[] = []
    for (const entry of entries) {
      if (writes.isBatchFull) break
      writes.beginEntry(entry.index)
      assert(entry.index === tx.index + 1 && entry.term >= term, 'entries are applied once and in order')
      tx.index = entry.index
      tx.evictionCount = 0
      tx.readBytes = 0
      term = entry.term
      // Whether this follows an outdated command is only known if it has been applied here, so it must not make a difference.
      if (entry.kind !== 'membership' || writes.hash !== OUTDATED_STATE_HASH) {
        writes.fold(entry.index)
        writes.fold(term)
      }
      if (entry.kind === 'command') {
        const result = applyCommand(tx, entry.data)
        results.push(result instanceof Promise ? await result : result)
        if (entry.data[0] === OUTDATED_COMMAND_VERSION) {
          tx.nextEventId = nextEventIdInVersion1(entry.index)
          writes.restartHash(OUTDATED_STATE_HASH)
        }
      } else {
        results.push(undefined)
      }
      const pause = writes.pause()
      if (pause !== undefined) await pause
      if (entry.index % STATE_HASH_INTERVAL === 0) passed.push([entry.index, writes.hash])
    }
    tables.writeRows(writes)
    const point = {
      index: tx.index,
      term,
      stateHash: writes.hash,
      contentSum: writes.contentSum,
      timeMs: tx.timeMs,
      nextEntityId: tx.nextEntityId,
      nextEventId: tx.nextEventId,
    }
    const ops = writes.ops()
    ops.push({ type: 'put', key: APPLIED_KEY, value: encodeAppliedPoint(point) })
    await store.batch(ops, { sync: false })
    for (const [passedIndex, hash] of passed) checkpoints.record(passedIndex, hash)
    tables.commit()
    this.#state.applied = point
    changes.tell()
    return results
  }

  /** Switches readers to the received state first, because commitReplacement() closes the old store. */
  async #adopt(store: LoadedState['store']): Promise<void> {
    const before = this.#state
    await this.#memory?.useOrder.load(store)
    this.#state = await loadState(store, this.#memory)
    await before.tables.cacheCount.stop()
    await this.#stores.commitReplacement()
    this.#listener?.onApplied([{ type: 'installed', index: this.#state.applied.index }])
  }
}

/** Replaces a state in an old format with one in the current format. A crash at any time leaves one of the two. */
async function convertOutdated(stores: ReplaceableStore): Promise<void> {
  const store = stores.current()
  const applied = store.get(APPLIED_KEY)
  if (applied === undefined || !isOutdated(applied)) return
  const incoming = new InstallingSnapshot(await stores.beginReplacement(), {
    commit: () => stores.commitReplacement(),
    abort: () => stores.abortReplacement(),
  })
  const snapshot = new StreamedSnapshot(store, () => {})
  try {
    await incoming.receive(snapshot.chunks(CONVERTED_BYTES_MAX))
  } finally {
    await snapshot.close()
  }
  await incoming.commitConverted(store.get(INSTALLED_KEY))
}

function changeOf(op: WriteOp): WriteChange {
  const storeKey = op.key as Buffer
  const owner = { entityId: entityIdOfKey(storeKey), space: 'cache', key: storeKey.subarray(DATA_KEY_OFFSET) } as const
  if (op.type === 'del') return { type: 'write', ...owner, revision: op.revision ?? 0, value: null, expiresAtMs: 0 }
  const { expiresAtMs, payload: value, revision } = decodeRecord(storeKey, op.value as Buffer)
  return { type: 'write', ...owner, revision, value, expiresAtMs }
}

/** Whether `error` means that stored data is damaged. */
export function isDamage(error: unknown): error is InsiError {
  return error instanceof InsiError && (error.code === 'STATE_CORRUPT' || error.code === 'RECORD_CORRUPT')
}
