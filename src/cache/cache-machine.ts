// The state machine of a copy of the cache. The leader applies commands to it, and the other members write what the leader has written.
import { must } from '../base/assert.ts'
import type { Entry } from '../raft/types.ts'
import { tryTxn } from '../state/apply/transactions.ts'
import type { TriedTxn } from '../state/apply/transactions.ts'
import { ChangeCollector } from '../state/changes.ts'
import type { WriteChange } from '../state/changes.ts'
import type { CommandResult, TxnCommand } from '../state/commands/commands.ts'
import { loadState } from '../state/loaded-state.ts'
import type { LoadedState } from '../state/loaded-state.ts'
import { APPLIED_KEY, INITIAL_POINT, decodeAppliedPoint } from '../state/meta-records.ts'
import type { AppliedPoint } from '../state/meta-records.ts'
import { PendingWrites } from '../state/pending-writes.ts'
import type { Pause } from '../state/pending-writes.ts'
import { SalvagedState } from '../state/salvage/salvaged-state.ts'
import { StateMachine, pauseWhenLong } from '../state/state-machine.ts'
import type { EntityTable } from '../state/tables/entity-table.ts'
import { DATA_KEY_OFFSET, PREFIXES, entityIdOfKey } from '../storage/keyspace.ts'
import type { OrderedStore, ReplaceableStore, WriteOp } from '../storage/ordered-store.ts'
import { decodeRecord } from '../storage/record.ts'
import type { UseOrder } from './use-order.ts'

/** How much an entity's remembered results can take up in memory. */
const CACHE_RESULTS_BYTES_MAX = 8 * 1024 * 1024

/** Replaces records that a state in memory does not store. */
interface MemoryParts {
  readonly entities: EntityTable
  readonly useOrder: UseOrder
}

export class CacheMachine extends StateMachine {
  readonly #parts: MemoryParts

  private constructor(stores: ReplaceableStore, state: LoadedState, pause: Pause, parts: MemoryParts) {
    super(stores, state, pause)
    this.#parts = parts
  }

  static async openEmpty(stores: ReplaceableStore, parts: MemoryParts, pause = pauseWhenLong): Promise<CacheMachine> {
    return new CacheMachine(stores, await loadCache(stores.current(), parts), pause, parts)
  }

  /** With `isFull`, commands that add data are rejected. */
  override async apply(entries: readonly Entry[], isFull = false): Promise<readonly (CommandResult | undefined)[]> {
    return entries.length === 0 ? [] : this.exclusively(() => this.applyBatch(entries, isFull))
  }

  /** What a txn would do at `timeMs`. */
  try(command: TxnCommand, timeMs: number, isCacheFull: boolean): Promise<TriedTxn> {
    return this.exclusively(async () => {
      const { applied, store, tables } = this.loaded
      const writes = new PendingWrites(store, applied.stateHash, applied.contentSum, this.pause)
      const changes = new ChangeCollector(null)
      const point = { ...applied, index: applied.index + 1, timeMs: Math.max(timeMs, applied.timeMs) }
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
      for (const { key, type } of ops) {
        if (key[0] !== PREFIXES.cache) continue
        const isNew = store.get(key) === undefined
        if (isNew === (type === 'put')) tables.cacheCount.add(isNew ? 1 : -1)
        const [entityId, text] = [entityIdOfKey(key as Buffer), (key as Buffer).toString('latin1')]
        if (type === 'put') this.#parts.useOrder.note(entityId, text)
        else this.#parts.useOrder.remove(entityId, text)
      }
      const written = store.batch(ops, { sync: false })
      // Readers see the new content from here on.
      this.loaded.applied = decodeAppliedPoint(must(store.get(APPLIED_KEY), 'a batch says how far it goes'))
      await written
      const changed: WriteChange[] = []
      for (const op of ops) {
        const key = op.key as Buffer
        if (key[0] === PREFIXES.cache) changed.push(changeOf(op))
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

  /** Divides `sizeBytes` between the entities that have remembered results. Null: there is enough for all. */
  shareResults(sizeBytes: number | null): void {
    const { resultExpiry, resultMemory } = this.loaded.tables
    const shareBytes = sizeBytes === null ? Number.POSITIVE_INFINITY : sizeBytes / resultExpiry.entityCount
    resultMemory.entityBytesMax = Math.min(CACHE_RESULTS_BYTES_MAX, shareBytes)
  }

  /** Reads everything that is kept beside the store from it again. */
  reload(): Promise<void> {
    return this.exclusively(() => this.loadAgain())
  }

  protected override load(store: OrderedStore): Promise<LoadedState> {
    return loadCache(store, this.#parts)
  }

  protected override async adopt(store: OrderedStore): Promise<void> {
    await this.#parts.useOrder.load(store)
    await super.adopt(store)
  }
}

async function loadCache(store: OrderedStore, parts: MemoryParts): Promise<LoadedState> {
  const state = await loadState(store, parts)
  state.tables.resultMemory.entityBytesMax = CACHE_RESULTS_BYTES_MAX
  return state
}

function changeOf(op: WriteOp): WriteChange {
  const storeKey = op.key as Buffer
  const owner = { entityId: entityIdOfKey(storeKey), space: 'cache', key: storeKey.subarray(DATA_KEY_OFFSET) } as const
  if (op.type === 'del') return { type: 'write', ...owner, revision: op.revision ?? 0, value: null, expiresAtMs: 0 }
  const { expiresAtMs, payload: value, revision } = decodeRecord(storeKey, op.value as Buffer)
  return { type: 'write', ...owner, revision, value, expiresAtMs }
}
