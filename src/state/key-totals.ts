// Counts all keys with the stored prefix of a database. The keys are only read if the node has not stored their number, and only once. Every
// count subtracts the keys that have expired but have not been removed yet, which it finds in the expiry index.
import { addAbortListener } from 'node:events'
import { must } from '../base/assert.ts'
import { BOTH_SPACES } from '../contract/limits.ts'
import { PREFIXES, dataKey, parseExpiryKey } from '../storage/keyspace.ts'
import { batchesFrom } from '../storage/ordered-store.ts'
import type { StoreEntry, StoreIterator, StoreSnapshot } from '../storage/ordered-store.ts'
import { decodeRecord } from '../storage/record.ts'
import { prefixOf } from './apply/records.ts'
import { ownExpiryOf } from './collection-records.ts'
import type { Space, TenantId } from './commands/commands.ts'
import { DATABASE_COUNT, MARK, storedPrefixesOf } from './database-keys.ts'
import type { Database } from './database-keys.ts'
import type { LoadedState } from './loaded-state.ts'
import { APPLIED_KEY, decodeAppliedPoint } from './meta-records.ts'
import { LOOKUPS_PER_STEP, expiringBetween, rangeAfterCursor } from './record-lists.ts'
import type { KeySet } from './record-lists.ts'
import { NO_KEYS, combined, sectionOf, withKey } from './tables/key-counts.ts'
import type { Section, Tally } from './tables/key-counts.ts'

/** Whether the keys with a stored prefix are counted as they change. */
export const hasTotal = (prefix: Uint8Array): boolean =>
  prefix.length === 0 || (prefix.length === 2 && prefix[0] === MARK && (prefix[1] ?? 0) < DATABASE_COUNT)

const ALL = Buffer.alloc(0)
const PREFIXES_WITH_TOTAL = [ALL, ...Array.from({ length: DATABASE_COUNT }, (_, number) => Buffer.of(MARK, number))]

/** Waits between two steps of a count. It can reject to end the count. */
export type Rest = () => Promise<void>

export interface TotalOptions extends Pick<KeySet, 'prefix' | 'signal'> {
  /** Reads each expired record, to tell its own TTL from that of its last field. The number of keys does not need this. */
  readonly readsRecords?: boolean
}

/** The totals of a tenant in a space, as of a snapshot. */
export class KeyTotals {
  readonly #state: LoadedState
  readonly #snapshot: StoreSnapshot
  readonly #owner: { readonly space: Space; readonly tenantId: TenantId }
  readonly #changes: ReadonlyMap<Section, Tally | undefined>
  /** No key expires before this. */
  readonly #soonestMs: number
  readonly #timeMs: number

  /** `snapshot` must have just been taken. */
  constructor(state: LoadedState, snapshot: StoreSnapshot, space: Space, tenantId: TenantId) {
    const { applied, tables } = state
    const point = snapshot.get(APPLIED_KEY)
    // The store can show a batch before the tables do.
    const isAhead = point !== undefined && decodeAppliedPoint(point).index > applied.index
    this.#state = state
    this.#snapshot = snapshot
    this.#owner = { space, tenantId }
    this.#changes = tables.keyCounts.changesIn(tenantId, space, isAhead)
    this.#soonestMs = tables.knowsExpiry ? tables.expiry.soonestMs(tenantId) : 0
    this.#timeMs = applied.timeMs
  }

  covers(space: Space, tenantId: TenantId): boolean {
    return space === this.#owner.space && tenantId === this.#owner.tenantId
  }

  /** The keys that have not expired. The snapshot can be closed right after the call. A first count continues if `signal` aborts. */
  async of({ prefix, signal, readsRecords = false }: TotalOptions, nowMs: number): Promise<Tally> {
    signal?.throwIfAborted()
    const { tenantId, space } = this.#owner
    const section = sectionOf(dataKey(prefixOf(space), tenantId, prefix))
    if (section === undefined) return NO_KEYS
    const stored = this.#state.notedCounts?.get(this.#snapshot, section) ?? this.#countQuickly(section, prefix)
    const aborted = Promise.withResolvers<never>()
    const listener = signal && addAbortListener(signal, () => aborted.reject(signal.reason))
    try {
      const both = Promise.all([stored, this.#expiredIn(section, Math.max(nowMs, this.#timeMs), readsRecords)])
      const [all, expired] = await Promise.race([both, aborted.promise])
      return combined(all, expired, -1)
    } finally {
      listener?.[Symbol.dispose]()
    }
  }

  #countQuickly(section: Section, prefix: Uint8Array): Promise<Tally> {
    const { background } = this.#state.tables.keyCounts
    background.waitingCount += 1
    return this.count(section, prefix).finally(() => (background.waitingCount -= 1))
  }

  /** Includes the keys that have expired. The snapshot can be closed right after the call. */
  async count(section: Section, prefix: Uint8Array, rest?: Rest): Promise<Tally> {
    const change = this.#changes.get(section) ?? NO_KEYS
    const initial = await this.#state.tables.keyCounts.initial(section, async () => {
      const records = this.#snapshot.iterate(rangeAfterCursor({ ...this.#owner, prefix }))
      return combined(await tallyOf(records, rest), change, -1)
    })
    return combined(initial, change, 1)
  }

  async #expiredIn(section: Section, atMs: number, readsRecords: boolean): Promise<Tally> {
    if (this.#soonestMs > atMs) return NO_KEYS
    const { store } = this.#state
    const range = expiringBetween(this.#owner.tenantId, this.#soonestMs, atMs)
    let tally = NO_KEYS
    for await (const markers of batchesFrom(
      this.#snapshot.iterate(range),
      readsRecords ? LOOKUPS_PER_STEP : undefined,
    )) {
      for (const { expiresAtMs, storeKey } of markers.map(({ key }) => parseExpiryKey(key))) {
        if (sectionOf(storeKey) !== section) continue
        const bytes = readsRecords ? store.get(storeKey) : undefined
        tally = withKey(tally, bytes === undefined ? expiresAtMs : ownExpiryOf(decodeRecord(storeKey, bytes)), 1)
      }
    }
    return tally
  }
}

async function tallyOf(records: StoreIterator, rest: Rest | undefined): Promise<Tally> {
  let tally = NO_KEYS
  for await (const entries of batchesFrom(records)) {
    tally = entries.reduce(withRecord, tally)
    await rest?.()
  }
  return tally
}

const withRecord = (tally: Tally, { key, value }: StoreEntry): Tally =>
  withKey(tally, ownExpiryOf(decodeRecord(key, value)), 1)

/** Adds any record of the state to the tally of its section, if it has one. */
export function addToTallies(tallies: Map<Section, Tally>, record: StoreEntry): void {
  const isData = record.key[0] === PREFIXES.value || record.key[0] === PREFIXES.cache
  const section = isData ? sectionOf(record.key) : undefined
  if (section !== undefined) tallies.set(section, withRecord(tallies.get(section) ?? NO_KEYS, record))
}

const sectionAt = (space: Space, tenantId: TenantId, prefix: Buffer): Section =>
  must(sectionOf(dataKey(prefixOf(space), tenantId, prefix)), 'the prefix has a total')

const isKnown = ({ notedCounts, store, tables }: LoadedState, section: Section): boolean =>
  tables.keyCounts.isCounted(section) || notedCounts?.get(store, section) !== undefined

/** Counts the sections that have no note, one after the other. It does not rest while a request is waiting for a count. */
export async function countMissing(state: LoadedState, rest: Rest): Promise<void> {
  const { tenants, keyCounts } = state.tables
  const { background } = keyCounts
  const restIfUnwanted: Rest = async () => (background.waitingCount > 0 ? undefined : rest())
  background.isRunning = true
  try {
    for (let tenantId = 0; tenantId < (state.notedCounts?.firstTenantId ?? 0); tenantId += 1) {
      if (tenants.committedTenant(tenantId) === undefined) continue
      for (const space of BOTH_SPACES) {
        for (const prefix of PREFIXES_WITH_TOTAL) {
          const section = sectionAt(space, tenantId, prefix)
          if (isKnown(state, section)) continue
          const snapshot = state.store.snapshot()
          const counted = new KeyTotals(state, snapshot, space, tenantId).count(section, prefix, restIfUnwanted)
          await Promise.all([counted, snapshot.close()])
        }
      }
      await rest()
    }
  } finally {
    background.isRunning = false
  }
}

/** Whether countMissing() is running, and has not finished a database yet. */
export function isBeingCounted(state: LoadedState, database: Database, tenantId: TenantId): boolean {
  const isMissing = (prefix: Buffer): boolean => !isKnown(state, sectionAt(database.space, tenantId, prefix))
  return state.tables.keyCounts.background.isRunning && storedPrefixesOf(database, ALL).some(isMissing)
}
