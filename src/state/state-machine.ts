// The deterministic state machine. It applies log entries, returns their results, and writes the changes to the store in batches. It
// implements the ReplicatedState interface of replication. No result depends on a clock, random numbers or the configuration, so
// replicas that apply the same entries have identical data.
import { assert } from '../base/assert.ts'
import { InsiError } from '../base/errors.ts'
import type { Entry, LogIndex, SnapshotMeta, Term } from '../raft/types.ts'
import type { CompactionRest, OrderedStore, ReplaceableStore, StoreFigures } from '../storage/ordered-store.ts'
import type { MutableEntryContext } from './apply/entry-context.ts'
import { applyCommand } from './apply/evaluate.ts'
import { ChangeCollector } from './changes.ts'
import type { ChangeListener } from './changes.ts'
import { OUTDATED_COMMAND_VERSION, decodeCommand, stampCommand } from './commands/command-codec.ts'
import { addsData } from './commands/command-needs.ts'
import { rejected } from './commands/commands.ts'
import type { CommandResult } from './commands/commands.ts'
import { storeKeysIn } from './fetching.ts'
import { convertOutdated } from './legacy/convert-state.ts'
import { loadState } from './loaded-state.ts'
import type { LoadedState } from './loaded-state.ts'
import { APPLIED_KEY, encodeAppliedPoint, nextEventIdInVersion1 } from './meta-records.ts'
import { BATCH_KEYS_MAX, PendingWrites, UNPAUSED_BYTES_MAX } from './pending-writes.ts'
import type { Pause } from './pending-writes.ts'
import { InstallingSnapshot, restoredRecords } from './snapshots/installing-snapshot.ts'
import { StreamedSnapshot } from './snapshots/streamed-snapshot.ts'
import { SpanTable } from './span-table.ts'
import { OUTDATED_STATE_HASH, STATE_HASH_INTERVAL } from './state-hash.ts'
import { StateReader } from './state-reader.ts'
import { StringVersions } from './string-versions.ts'

export const pauseWhenLong: Pause = (workBytes) =>
  workBytes < UNPAUSED_BYTES_MAX ? undefined : new Promise((resolve) => void setImmediate(resolve))

/** Lets the leader keep commands out of the log. */
export interface CommandGate {
  refuse(data: Uint8Array): CommandResult | undefined
  /** Whether the command is logged even while the disks are full. */
  isEssential(data: Uint8Array): boolean
}

export class StateMachine {
  readonly reader: StateReader
  readonly spans = new SpanTable()
  /** Implements the ReplicatedState interface. */
  slowReadCount = 0
  protected readonly stores: ReplaceableStore
  protected readonly pause: Pause
  protected readonly versions = new StringVersions()
  #state: LoadedState
  /** Null lets all commands into the log. */
  gate: CommandGate | null = null
  /** Size of the records that were deleted since the state was opened. */
  deletedBytes = 0
  protected listener: ChangeListener | null = null
  #damageListener: ((error: InsiError) => void) | null = null
  #isApplying = false
  /** The first error. After it, the changes staged in memory are invalid, so all later calls fail with the same error. */
  #failure: { readonly error: unknown } | null = null

  protected constructor(stores: ReplaceableStore, state: LoadedState, pause: Pause) {
    this.stores = stores
    this.pause = pause
    this.#state = state
    this.reader = new StateReader(
      () => this.#state,
      (error) => this.#noteDamage(error),
    )
  }

  /** Opens the state in `stores` and takes ownership of it. Throws InsiError RECORD_CORRUPT or STATE_CORRUPT. */
  static async open(stores: ReplaceableStore, { pause = pauseWhenLong } = {}): Promise<StateMachine> {
    try {
      await convertOutdated(stores)
      return new StateMachine(stores, await loadState(stores.current()), pause)
    } catch (error) {
      await stores.close()
      throw error
    }
  }

  /** Replaced when a snapshot is installed. */
  get loaded(): LoadedState {
    return this.#state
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
  async compact(rest?: CompactionRest): Promise<boolean> {
    const { store } = this.#state
    return !store.hasLongReads && (await store.compact(rest))
  }

  /** Size of the keys and values of all tenants. */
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
    this.listener = listener
  }

  /** Sets the listener for damaged data that is found while reading. */
  setDamageListener(listener: (error: InsiError) => void): void {
    this.#damageListener = listener
  }

  /**
   * Implements the ReplicatedState interface. Each command returns a CommandResult. Invalid data returns COMMAND_UNKNOWN on all replicas.
   * If a command needs a newer release, rejects with COMMAND_UNKNOWN without applying anything, because replicas that support the command
   * would get a different result.
   */
  async apply(entries: readonly Entry[]): Promise<readonly (CommandResult | undefined)[]> {
    return entries.length === 0 ? [] : this.exclusively(() => this.applyBatch(entries))
  }

  get timeMs(): number {
    return this.#state.applied.timeMs
  }

  /** Implements the ReplicatedState interface. */
  stamp(command: Uint8Array, timeMs: number): void {
    stampCommand(command, timeMs)
  }

  /** Implements the ReplicatedState interface. */
  refuse(data: Uint8Array): CommandResult | undefined {
    return this.gate?.refuse(data)
  }

  /** Implements the ReplicatedState interface. */
  refuseForRoom(data: Uint8Array, refused: 'growth' | 'all'): CommandResult | undefined {
    if (this.gate?.isEssential(data) === true) return undefined
    const command = decodeCommand(data)
    // Otherwise, the tenant would stay locked.
    if (command?.type === 'commit.end' || command?.type === 'commit.step') return undefined
    if (refused === 'growth' && (command === undefined || !addsData(command, this.reader))) return undefined
    return rejected('DISK_FULL')
  }

  /** The rolling hash after the entry at `index`. Only available for the latest multiples of STATE_HASH_INTERVAL. */
  hashAt(index: LogIndex): number | undefined {
    return this.#state.checkpoints.at(index)
  }

  /** Implements the ReplicatedState interface. */
  written(): Promise<void> | undefined {
    return this.#state.store.written?.()
  }

  async sync(): Promise<LogIndex> {
    const { store, applied } = this.#state
    await store.batch([], { sync: true })
    return applied.index
  }

  /** At least one entry must have been applied. `store` can be a view of the state's own. */
  async openSnapshot(store: Pick<OrderedStore, 'snapshot'> = this.#state.store): Promise<StreamedSnapshot> {
    return new StreamedSnapshot(store, (error) => this.#noteDamage(error))
  }

  async beginInstall(): Promise<InstallingSnapshot> {
    const store = await this.stores.beginReplacement()
    const outcome = {
      commit: (onProgress?: () => void) => this.exclusively(() => this.adopt(store, onProgress)),
      abort: () => this.stores.abortReplacement(),
    }
    return new InstallingSnapshot(store, outcome, this.#state.notedCounts !== null)
  }

  /** Atomically and durably continues after `meta.index`, as if a backup of this state had been restored at `nowMs`. */
  skipTo(meta: SnapshotMeta, nowMs: number, auditNote: Uint8Array): Promise<void> {
    return this.exclusively(async () => {
      const { store } = this.#state
      await store.batch(restoredRecords(store, meta, nowMs, auditNote), { sync: true })
      await this.loadAgain()
    })
  }

  async close(): Promise<void> {
    await this.#state.tables.cacheCount.stop()
    await this.stores.close()
  }

  protected load(store: OrderedStore): Promise<LoadedState> {
    return loadState(store)
  }

  /** Reads everything that is kept in memory from the store again. */
  protected async loadAgain(): Promise<void> {
    await this.#state.tables.cacheCount.stop()
    this.#state = await this.load(this.#state.store)
  }

  #noteDamage(error: unknown): void {
    if (isDamage(error)) this.#damageListener?.(error)
  }

  protected async exclusively<Result>(work: () => Promise<Result>): Promise<Result> {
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

  /** Applies as many of the first entries as fit into one batch. `isCacheFull`: see EntryContext. */
  protected async applyBatch(entries: readonly Entry[], isCacheFull = false): Promise<(CommandResult | undefined)[]> {
    const { store, tables, applied, checkpoints, notedCounts } = this.#state
    const writes = new PendingWrites(store, applied.stateHash, applied.contentSum, this.pause)
    writes.onRead = () => (this.slowReadCount += 1)
    const { index, timeMs, nextTenantId, nextEventId, format } = applied
    const changes = new ChangeCollector(this.listener)
    const ids = { nextTenantId, nextEventId, format }
    const counts = { evictionCount: 0, readBytes: 0 }
    const tx: MutableEntryContext = { writes, tables, changes, index, timeMs, ...ids, ...counts, isCacheFull }
    let { term } = applied
    const results: (CommandResult | undefined)[] = []
    const passed: (readonly [index: LogIndex, hash: number])[] = []
    const fetched = writes.expect(() => storeKeysIn(entries.slice(results.length), BATCH_KEYS_MAX))
    if (fetched !== undefined) await fetched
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
      this.spans.note(entry.index, term, tx.timeMs, writes.hash)
      const pause = writes.pause()
      if (pause !== undefined) await pause
      if (entry.index % STATE_HASH_INTERVAL === 0) passed.push([entry.index, writes.hash])
    }
    if (tables.fieldExpiry.isDrained) await tables.fieldExpiry.refillDrained(writes)
    tables.writeRows(writes)
    const point = {
      index: tx.index,
      term,
      stateHash: writes.hash,
      contentSum: writes.contentSum,
      timeMs: tx.timeMs,
      nextTenantId: tx.nextTenantId,
      nextEventId: tx.nextEventId,
      format: tx.format,
    }
    const ops = writes.ops()
    for (const op of notedCounts?.opsFor(store, tables.keyCounts, point) ?? []) ops.push(op)
    ops.push({ type: 'put', key: APPLIED_KEY, value: encodeAppliedPoint(point) })
    this.deletedBytes += writes.deletedBytes
    changes.keepVersions(this.versions, store)
    await store.batch(ops, { sync: false })
    for (const [passedIndex, hash] of passed) checkpoints.record(passedIndex, hash)
    tables.commit()
    this.#state.applied = point
    changes.tell()
    return results
  }

  /** Switches readers to the received state first, because commitReplacement() closes the old store. */
  protected async adopt(store: OrderedStore, onProgress?: () => void): Promise<void> {
    const before = this.#state
    this.#state = await this.load(store)
    this.spans.resume(this.#state.applied)
    await before.tables.cacheCount.stop()
    onProgress?.()
    await this.stores.commitReplacement(onProgress)
    this.listener?.onApplied([{ type: 'installed', index: this.#state.applied.index }])
  }
}

/** Whether `error` means that stored data is damaged. */
export function isDamage(error: unknown): error is InsiError {
  return error instanceof InsiError && (error.code === 'STATE_CORRUPT' || error.code === 'RECORD_CORRUPT')
}
