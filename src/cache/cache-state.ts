// Creates this node's copy of the cache.
import { insiError } from '../contract/errors.ts'
import { BOTH_SPACES, UNLIMITED } from '../contract/limits.ts'
import type { TenantId } from '../state/commands/commands.ts'
import type { Pause } from '../state/pending-writes.ts'
import type { StreamedSnapshot } from '../state/snapshots/streamed-snapshot.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { CacheResidence, StateReader } from '../state/state-reader.ts'
import { TenantTable } from '../state/tables/tenant-table.ts'
import type { KeyRecord, TenantRecord } from '../state/tables/tenant-table.ts'
import { DATA_KEY_OFFSET, tenantIdOfKey } from '../storage/keyspace.ts'
import { ReplaceableMemoryStore } from '../storage/memory-store.ts'
import type { StoreSnapshot } from '../storage/ordered-store.ts'
import { CacheGate } from './cache-gate.ts'
import { CacheMachine } from './cache-machine.ts'
import { StoredCacheReader } from './stored-cache-reader.ts'
import { UseOrder } from './use-order.ts'
import { wholeState } from './whole-state.ts'

export interface CacheState {
  readonly machine: CacheMachine
  readonly residence: CacheResidence
  readonly stores: ReplaceableMemoryStore
  readonly useOrder: UseOrder
  readonly gate: CacheGate
  /** Reads what the replicated state has of the cache. */
  readonly storedCache: StoredCacheReader
  /** For all entries of the cluster. */
  readonly sizeBytesMax: number
}

/** `state`: the replicated state, whose readers find cache entries here from now on. */
export async function openCacheState(state: StateMachine, sizeBytesMax: number, pause?: Pause): Promise<CacheState> {
  const { reader } = state
  const stores = new ReplaceableMemoryStore()
  const useOrder = new UseOrder()
  const residence = { isInMemory: false }
  const parts = { tenants: new SharedTenants(reader), useOrder }
  const machine = await CacheMachine.openEmpty(stores, parts, pause)
  const storedCache = new StoredCacheReader(() => state.loaded)
  const gate = new CacheGate(reader, storedCache)
  state.gate = gate
  reader.setMemory(machine.reader, residence)
  return { machine, residence, stores, useOrder, gate, storedCache, sizeBytesMax }
}

interface MomentSteps<Taken> {
  /** Resolves when this node has every acknowledged write of the replicated state and of the cache. */
  readonly barrier: () => Promise<void>
  /** Resolves when it is worth checking again whether a large commit of a tenant is half applied. */
  readonly waitFor: (tenantId: TenantId) => Promise<void>
  /** Takes the snapshots. */
  readonly take: () => Taken
  /** Releases them after a failure. */
  readonly close: (taken: Taken) => Promise<void>
}

/**
 * Calls `take` at a moment when no large commit is half applied, of any tenant or of `onlyTenantId`. `held` has the store keys of the cache
 * entries that a mixed write was changing. They may not match the values.
 */
export async function atOneMoment<Taken>(
  state: Pick<StateMachine, 'loaded'>,
  { machine, residence }: Pick<CacheState, 'machine' | 'residence'>,
  { barrier, close, take, waitFor }: MomentSteps<Taken>,
  onlyTenantId?: TenantId,
): Promise<{ readonly taken: Taken; readonly held: ReadonlySet<string> }> {
  const allLocks = () =>
    [state, ...(residence.isInMemory ? [machine] : [])].flatMap(({ loaded: { tables } }) =>
      tables.locks
        .tenantIds()
        .filter((tenantId) => tenantId === (onlyTenantId ?? tenantId))
        .map((tenantId) => ({ ...tables.locks.get(tenantId), tenantId, phase: tables.locks.phaseOf(tenantId) })),
    )
  const all: Taken[] = []
  async function takeBetweenCommits(): Promise<void> {
    for (;;) {
      const ended = new Set(allLocks().flatMap(({ id, phase }) => (phase === 'free' ? id : [])))
      // The values then have the writes whose holds and locks have ended before.
      await barrier()
      const locks = allLocks()
      const hasChangedNothing = (id: number): boolean =>
        locks.filter((one) => one.id === id && one.phase === 'staging').length === BOTH_SPACES.length
      const open = locks.find(({ id, isMixed, phase }) => {
        if (!isMixed) return phase === 'applying'
        return phase === 'free' ? !ended.has(id) : !hasChangedNothing(id)
      })
      if (open === undefined) return void all.push(take())
      await waitFor(open.tenantId)
    }
  }
  try {
    const held = residence.isInMemory
      ? // After the second barrier, the holds of all writes in the values have arrived.
        await machine.heldDuring(() => takeBetweenCommits().then(barrier))
      : await takeBetweenCommits().then(() => new Set<string>())
    if (held === null) throw insiError('READ_TIMEOUT', 'this node has just received a new copy of the cache')
    return { taken: all[0] as Taken, held }
  } catch (error) {
    await Promise.all(all.map(close))
    throw error
  }
}

/** The stored keys of a tenant among those that atOneMoment() has found held. */
export function heldEntriesOf(held: ReadonlySet<string>, tenantId: TenantId): Buffer[] {
  const storeKeys = [...held].map((text) => Buffer.from(text, 'latin1'))
  return storeKeys.filter((key) => tenantIdOfKey(key) === tenantId).map((key) => key.subarray(DATA_KEY_OFFSET))
}

/** A snapshot of the replicated state with the entries of the cache, wherever they are. It leaves out those that were held. */
export async function openWholeSnapshot(
  state: Pick<StateMachine, 'loaded' | 'openSnapshot'>,
  cache: Pick<CacheState, 'machine' | 'residence'>,
  barrier: () => Promise<void>,
  waitFor: (tenantId: TenantId) => Promise<void>,
): Promise<StreamedSnapshot> {
  const machines = cache.residence.isInMemory ? [state, cache.machine] : [state]
  const take = (): StoreSnapshot[] => machines.map(({ loaded }) => loaded.store.snapshot())
  const close = async (all: StoreSnapshot[]): Promise<void> => void (await Promise.all(all.map((one) => one.close())))
  const { held, taken } = await atOneMoment(state, cache, { barrier, waitFor, take, close })
  const [values, entries] = taken as [StoreSnapshot, StoreSnapshot?]
  try {
    return await state.openSnapshot(entries ? await wholeState(values, entries, held) : { snapshot: () => values })
  } catch (error) {
    await close(taken)
    throw error
  }
}

/** Lets the cache read tenants from the replicated state, because it does not store any itself. */
export class SharedTenants extends TenantTable {
  readonly #reader: Pick<StateReader, 'tenant' | 'key'>

  constructor(reader: Pick<StateReader, 'tenant' | 'key'>) {
    super()
    this.#reader = reader
  }

  /** A tenant that is gone may still have cache entries, which have to be removed like those of a deleted one. */
  override tenant(tenantId: TenantId): TenantRecord {
    const gone = { name: '', keyUuid: '', scopeUuid: '', limits: UNLIMITED, createdAtMs: 0 }
    return (
      this.#reader.tenant(tenantId) ?? {
        tenantId,
        status: 'deleting',
        cacheBits: 0,
        isProtected: false,
        notifyBits: 0,
        hasStrictTokens: false,
        ...gone,
      }
    )
  }

  override activeTenant(tenantId: TenantId): TenantRecord | undefined {
    const tenant = this.#reader.tenant(tenantId)
    return tenant?.status === 'active' ? tenant : undefined
  }

  override key(keyUuid: string): KeyRecord | undefined {
    return this.#reader.key(keyUuid)
  }

  /** The values' state keeps the tenants up to date. */
  override putTenant(): void {}

  override deleteTenant(): void {}

  override deleteKey(): void {}
}
