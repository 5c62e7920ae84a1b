// The order in which the entries of a cache in memory were last used, so that the others are evicted first. It is not part of the state:
// each node has its own, and only the one that applies commands evicts.
import { isPage, mayBeQueue } from '../state/collection-records.ts'
import type { TenantId } from '../state/commands/commands.ts'
import type { EvictionOrder } from '../state/tables/tables.ts'
import { PREFIXES, prefixRange, tenantIdOfKey } from '../storage/keyspace.ts'
import { entriesOf } from '../storage/ordered-store.ts'
import type { OrderedStore } from '../storage/ordered-store.ts'
import { decodeRecord } from '../storage/record.ts'

const READ_COUNT_MAX = 10_000
const GROUP_COUNT = 1_024
/** This many entries take about a millisecond. */
const PAUSE_COUNT = 1_000
/** A search continues where the last one ended, unless this share of the entries has changed since then. */
const CHANGED_SHARE_MAX = 1 / 16
/** With more entries than this, the order within the newest share of them is not exact. */
const EXACT_COUNT_MAX = 1_000
const NEWEST_SHARE = 1 / 64

/** Store keys with one character per byte, those used least recently first. */
interface Keys {
  /** They come before all others, because their removal was undone. */
  readonly first: Set<string>
  readonly rest: Set<string>
  /**
   * The last keys of `rest`, and whether each still counts. They keep their positions when they are used or removed. A Set keeps a trace of
   * each deletion until it is rebuilt, so moving one key of a large set again and again would get slower every time.
   */
  readonly newest: Map<string, boolean>
  /** How far `rest` has been searched. */
  position: SetIterator<string> | null
  /** Changes since the last search. */
  changeCount: number
}

export class UseOrder implements EvictionOrder {
  readonly heldAtMs = new Map<string, number>()
  readonly #others = new Map<TenantId, Keys>()
  readonly #queues = new Map<TenantId, Keys>()
  /** In the order of eviction. */
  readonly #tiers = [this.#others, this.#queues]
  readonly #read = new Set<string>()

  /** Starts again with the entries of a store, roughly in the order in which they were written. */
  async load(store: OrderedStore): Promise<void> {
    const found: { readonly key: Buffer; readonly revision: number; readonly isQueue: boolean }[] = []
    for await (const { key, value } of entriesOf(store, prefixRange(PREFIXES.cache))) {
      if (isPage(key)) continue
      const record = decodeRecord(key, value)
      found.push({ key, revision: record.revision, isQueue: mayBeQueue(record) })
    }
    for (const tier of this.#tiers) tier.clear()
    // Sorting millions of entries would stop everything else for seconds.
    const [least, most] = found.reduce(
      ([low, high], { revision }) => [Math.min(low, revision), Math.max(high, revision)],
      [Number.POSITIVE_INFINITY, 0],
    )
    const groups: (typeof found)[] = Array.from({ length: GROUP_COUNT }, () => [])
    const groupOf = (revision: number): number => Math.floor(((revision - least) / (most - least + 1)) * GROUP_COUNT)
    for (const one of found) groups[groupOf(one.revision)]?.push(one)
    for (const keys of groups) {
      for (const [at, { isQueue, key }] of keys.entries()) {
        if (at % PAUSE_COUNT === 0) await new Promise<void>((resolve) => void setImmediate(resolve))
        this.note(tenantIdOfKey(key), key.toString('latin1'), isQueue)
      }
    }
  }

  /** Call this when an entry is read. */
  touch(bytes: Buffer): void {
    const storeKey = bytes.toString('latin1')
    for (const tier of this.#tiers) {
      const keys = tier.get(tenantIdOfKey(bytes))
      if (!has(keys, storeKey)) continue
      moveToEnd(keys, storeKey)
      if (this.#read.size < READ_COUNT_MAX) this.#read.add(storeKey)
    }
  }

  /** The entries that were read since the last call, or some of them if there are many. */
  takeRead(): string[] {
    const read = [...this.#read]
    this.#read.clear()
    return read
  }

  /** Call this when an entry is written. */
  note(tenantId: TenantId, storeKey: string, isQueue = false): void {
    removeFrom(isQueue ? this.#others : this.#queues, tenantId, storeKey)
    moveToEnd(this.#keysOf(tenantId, isQueue), storeKey)
  }

  /** Undoes remove(), roughly. */
  putBack(tenantId: TenantId, storeKey: string, isQueue: boolean): void {
    this.#keysOf(tenantId, isQueue).first.add(storeKey)
  }

  remove(tenantId: TenantId, storeKey: string): void {
    for (const tier of this.#tiers) removeFrom(tier, tenantId, storeKey)
  }

  /**
   * The entry used least recently that is neither held nor in `kept`. The next call continues after it, because a new iterator would step over the positions
   * of all entries that have been removed.
   */
  oldest(tenantId: TenantId, kept: ReadonlySet<string>): string | undefined {
    return this.#oldestOf(this.#others.get(tenantId), kept) ?? this.#oldestOf(this.#queues.get(tenantId), kept)
  }

  #oldestOf(keys: Keys | undefined, kept: ReadonlySet<string>): string | undefined {
    if (keys === undefined) return undefined
    const isFree = (key: string): boolean => !kept.has(key) && !this.heldAtMs.has(key)
    for (const key of keys.first) if (isFree(key)) return key
    keys.changeCount = 0
    for (const isNew of [false, true]) {
      if (isNew || keys.position === null) keys.position = keys.rest.values()
      for (const key of keys.position) if (isFree(key) && keys.newest.get(key) !== false) return key
    }
    return undefined
  }

  #keysOf(tenantId: TenantId, isQueue: boolean): Keys {
    const tier = isQueue ? this.#queues : this.#others
    const keys = tier.get(tenantId) ?? {
      first: new Set(),
      rest: new Set(),
      newest: new Map(),
      position: null,
      changeCount: 0,
    }
    tier.set(tenantId, keys)
    return keys
  }
}

function has(keys: Keys | undefined, storeKey: string): keys is Keys {
  return keys !== undefined && ((keys.newest.get(storeKey) ?? keys.rest.has(storeKey)) || keys.first.has(storeKey))
}

function removeFrom(tier: Map<TenantId, Keys>, tenantId: TenantId, storeKey: string): void {
  const keys = tier.get(tenantId)
  if (!has(keys, storeKey)) return
  keys.first.delete(storeKey)
  if (keys.newest.has(storeKey)) keys.newest.set(storeKey, false)
  else takeOut(keys, storeKey)
  limitNewest(keys)
  if (keys.first.size + keys.rest.size === 0) tier.delete(tenantId)
}

function moveToEnd(keys: Keys, storeKey: string): void {
  const { first, newest, rest } = keys
  first.delete(storeKey)
  if (newest.has(storeKey)) return void newest.set(storeKey, true)
  takeOut(keys, storeKey)
  rest.add(storeKey)
  limitNewest(keys)
  if (rest.size > EXACT_COUNT_MAX) newest.set(storeKey, true)
}

function limitNewest(keys: Keys): void {
  const { newest, rest } = keys
  // A small set adds keys without listing them in `newest`, so those listed would no longer be the last.
  const countMax = rest.size > EXACT_COUNT_MAX ? rest.size * NEWEST_SHARE : 0
  if (newest.size <= countMax) return
  for (const [storeKey, counts] of newest) if (!counts) takeOut(keys, storeKey)
  newest.clear()
}

function takeOut(keys: Keys, storeKey: string): void {
  keys.rest.delete(storeKey)
  keys.changeCount += 1
  // A set that changes moves to a new table from time to time. An iterator keeps all earlier tables in memory until it is used again.
  if (keys.changeCount > keys.rest.size * CHANGED_SHARE_MAX) keys.position = null
}
