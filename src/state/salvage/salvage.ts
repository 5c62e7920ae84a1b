// Builds a valid state from a damaged one. If all records are intact, they are copied unchanged. Otherwise, intact records are kept,
// damaged values are replaced with a marker, and everything derived from the records (usage, indexes, sums) is recomputed. The result
// then differs from the state of other members, so it must only be used on a node that has no others.
import { must } from '../../base/assert.ts'
import { KEYS_BEFORE_QUOTA_MAX } from '../../contract/key-quota.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import {
  DATA_KEY_OFFSET,
  PREFIXES,
  createdAtMsOfResult,
  evictionKey,
  expiryKey,
  isMarker,
  parseAuditKey,
  parseExpiryKey,
  prefixRange,
  stagedKey,
  storeKeyOfEviction,
  tenantIdOfKey,
  wholeRange,
} from '../../storage/keyspace.ts'
import type { ForEachKind, RecordKind } from '../../storage/keyspace.ts'
import { batchesOf, entriesOf } from '../../storage/ordered-store.ts'
import type { OrderedStore, StoreEntry, StoreSnapshot } from '../../storage/ordered-store.ts'
import { decodeRecord, encodeLostRecord, recordChecksum } from '../../storage/record.ts'
import type { RecordContent } from '../../storage/record.ts'
import { decodeEventPayload, sizeOfEvent } from '../apply/events.ts'
import { shownKey } from '../apply/records.ts'
import { tenantKeyOf } from '../apply/tenants.ts'
import { KeptPages, isPage } from '../collection-records.ts'
import { blobPayload } from '../commands/blob-codec.ts'
import { ROOT_TENANT_ID } from '../commands/commands.ts'
import type { TenantId } from '../commands/commands.ts'
import { DATABASE_COUNT, databaseOfKey, isMarked, nameOf, storedKeyOf } from '../database-keys.ts'
import { addFeature } from '../formats.ts'
import { StateConversion } from '../legacy/outdated-state.ts'
import {
  APPLIED_KEY,
  INITIAL_POINT,
  decodeAppliedPoint,
  firstEventIdAfterRestore,
  isOutdated,
} from '../meta-records.ts'
import type { AppliedPoint } from '../meta-records.ts'
import { ContentAudit, addToSum, markerChecksum } from '../state-hash.ts'
import { ownerIdOf } from '../tables/key-record.ts'
import { LockTable } from '../tables/lock-table.ts'
import { ResultMemoryTable, sizeOfResult } from '../tables/result-table.ts'
import type { RowTable } from '../tables/row-table.ts'
import { EndedSessionTable, EventWindowTable, SubscriberTable } from '../tables/small-tenant-tables.ts'
import type { EventWindowRow } from '../tables/small-tenant-tables.ts'
import { DEFAULT_SETTINGS, isChosen } from '../tables/tenant-table.ts'
import type { KeyRecord } from '../tables/tenant-table.ts'
import { QUOTAS, UsageTable, blobRecordBytesOf } from '../tables/usage.ts'
import { SalvagedState } from './salvaged-state.ts'

/** Anything shorter has no checksum. */
const RECORD_CHECKSUM_END = 5

interface SalvageOptions {
  /** The state had reached at least this index, because the log was truncated there. */
  readonly appliedIndexMin: number
  readonly nowMs: number
}

type Step = (from: RecordSource, state: SalvagedState, report: SalvageReport) => Promise<void>

/** What salvages each kind of record, in this order. A name means that the step of that kind does it. */
const STEPS: ForEachKind<Step | RecordKind | 'last' | 'never on disk'> = {
  entity: salvageTenants,
  apiKey: 'entity',
  subscribers: 'entity',
  endedSessions: 'entity',
  keySecret: 'entity',
  value: (from, state, report) => salvageData(from, PREFIXES.value, state, report),
  usage: 'value',
  lostValues: 'value',
  fieldExpiry: 'value',
  cache: (from, state, report) => salvageData(from, PREFIXES.cache, state, report),
  expiry: salvageExpiry,
  eviction: salvageEviction,
  blob: salvageBlobs,
  event: salvageEvents,
  eventWindow: 'event',
  result: salvageResults,
  resultMemory: 'result',
  audit: salvageAudit,
  lock: salvageLargeCommits,
  staged: 'lock',
  meta: 'last',
  hold: 'never on disk',
}

/** Copies everything that can be salvaged from `damaged` to the empty store `to`. */
export async function salvageState(
  damaged: OrderedStore,
  to: OrderedStore,
  options: SalvageOptions,
): Promise<SalvageReport> {
  const report = new SalvageReport()
  if (await isIntact(damaged)) {
    await copyAll(damaged, to)
    report.isExact = true
    return report
  }
  const survey = await surveyOf(damaged, options)
  const applied = await appliedRecord(damaged)
  const isConverted = applied !== undefined && attempt(() => isOutdated(applied)) === true
  const from = isConverted ? converted(damaged, survey.applied) : damaged
  const state = new SalvagedState(to, survey.applied)
  for (const step of Object.values(STEPS)) if (typeof step === 'function') await step(from, state, report)
  if (!survey.isComplete && report.lossCount === 0) {
    report.lost('records that have disappeared without a trace')
    report.isIncomplete = true
  }
  await state.finish(report.lossCount > 0, await soundMetaRecords(from))
  return report
}

/** Reads an outdated state as if it had been converted. Damaged records stay as they are. */
function converted(store: OrderedStore, applied: AppliedPoint): RecordSource {
  const conversion = new StateConversion(applied)
  return {
    iterate(range) {
      const iterator = store.iterate(range)
      return {
        next: async (...limits) =>
          (await iterator.next(...limits)).map((entry) => attempt(() => conversion.convert(entry)) ?? entry),
        skip: (count) => iterator.skip(count),
        close: () => iterator.close(),
      }
    },
  }
}

/** Whether all records are valid and match the content sum that was updated with each write. */
async function isIntact(store: OrderedStore): Promise<boolean> {
  const audit = new ContentAudit()
  try {
    for await (const record of entriesOf(store, wholeRange())) audit.add(record)
    const applied = must(await appliedRecord(store), 'a state has an applied point')
    return decodeAppliedPoint(applied).contentSum === audit.sum
  } catch {
    return false
  }
}

/**
 * The newest version of the record with the applied index. After LevelDB has rebuilt its manifest, get() can return an older version of any
 * record until the next compaction, but iterators cannot.
 */
async function appliedRecord(store: OrderedStore): Promise<Buffer | undefined> {
  for await (const { key, value } of entriesOf(store, prefixRange(PREFIXES.meta))) {
    if (key.equals(APPLIED_KEY)) return value
  }
  return undefined
}

async function copyAll(from: OrderedStore, to: OrderedStore): Promise<void> {
  for await (const entries of batchesOf(from, wholeRange())) {
    const ops = entries.map(({ key, value }) => ({ type: 'put' as const, key, value }))
    await to.batch(ops, { sync: false })
  }
  await to.batch([], { sync: true })
}

/** Records about the snapshot or restore that the state is based on. Without them, it counts as built from the log alone. */
async function soundMetaRecords(from: RecordSource): Promise<StoreEntry[]> {
  const records: StoreEntry[] = []
  for await (const entry of entriesOf(from, prefixRange(PREFIXES.meta))) {
    if (!entry.key.equals(APPLIED_KEY) && soundRecord(entry) !== undefined) records.push(entry)
  }
  return records
}

interface Survey {
  readonly applied: AppliedPoint
  /** Whether the sum of all records, including damaged ones, matches the stored sum. If so, no records are missing. */
  readonly isComplete: boolean
}

/** Determines the applied index. If its record is damaged, uses the newest revision, because later entries did not change anything. */
async function surveyOf(store: OrderedStore, { appliedIndexMin, nowMs }: SalvageOptions): Promise<Survey> {
  const record = await appliedRecord(store)
  const known = record === undefined ? undefined : attempt(() => decodeAppliedPoint(record))
  let sum = 0
  let revision = appliedIndexMin
  for await (const entry of entriesOf(store, wholeRange())) {
    const { key, value } = entry
    if (key[0] === PREFIXES.meta) continue
    if (isMarker(key)) sum = addToSum(sum, markerChecksum(key))
    else if (value.length >= RECORD_CHECKSUM_END) sum = addToSum(sum, recordChecksum(value))
    if (known === undefined && !isMarker(key)) revision = Math.max(revision, soundRecord(entry)?.revision ?? 0)
  }
  if (known !== undefined) return { applied: known, isComplete: known.contentSum === sum }
  const nextEventId = firstEventIdAfterRestore(0, nowMs)
  return { applied: { ...INITIAL_POINT, index: revision, timeMs: nowMs, nextEventId }, isComplete: false }
}

async function salvageData(
  from: RecordSource,
  prefix: typeof PREFIXES.value | typeof PREFIXES.cache,
  state: SalvagedState,
  report: SalvageReport,
): Promise<void> {
  const pages = new KeptPages()
  for await (const entry of entriesOf(from, prefixRange(prefix))) {
    const { key, value } = entry
    const content = soundRecord(entry)
    const headKey = isPage(key) ? pages.headOf(key) : undefined
    if (content !== undefined) {
      if (pages.keeps(key, content)) await state.putData(key, value, content)
    } else if (headKey !== undefined) await markLost(key, 0, state, report, headKey)
    // No key disappears with it. If a collection still needs the page, commands fail with VALUE_LOST.
    else if (isPage(key)) report.lost('a part of a collection that is deleted, lost or unknown')
    else if (isPlausible(key, state)) await markLost(key, 0, state, report)
    else {
      report.lost(`a ${spaceOf(prefix)} with a damaged key; remaining bytes of the key: ${key.toString('hex')}`)
      report.isIncomplete = true
    }
  }
}

/** Whether a key looks valid, which means that the damage is in its value. */
function isPlausible(key: Buffer, { tables }: SalvagedState): boolean {
  const storedKey = key.subarray(DATA_KEY_OFFSET)
  const database = databaseOfKey(key[0] === PREFIXES.cache ? 'cache' : 'value', storedKey)
  const isValid = database.number < DATABASE_COUNT && storedKeyOf(database, nameOf(storedKey)).equals(storedKey)
  return isValid && tables.tenants.tenant(tenantIdOfKey(key)) !== undefined
}

async function markLost(
  key: Buffer,
  expiresAtMs: number,
  state: SalvagedState,
  report: SalvageReport,
  headKey = key,
): Promise<void> {
  const record = encodeLostRecord(key, state.applied.index, expiresAtMs)
  await state.putData(key, record, decodeRecord(key, record))
  const owner = tenantNameOf(tenantIdOfKey(key), state)
  const storedKey = headKey.subarray(DATA_KEY_OFFSET)
  const inDatabase = isMarked(storedKey) ? ` in database ${databaseOfKey('value', storedKey).number}` : ''
  report.lost(
    `${headKey === key ? '' : 'a part of '}${owner}'s ${spaceOf(key[0])} for the key '${shownKey(storedKey)}'${inDatabase}`,
  )
}

function spaceOf(prefix: number | undefined): string {
  return prefix === PREFIXES.cache ? 'cache entry' : 'value'
}

function tenantNameOf(tenantId: TenantId, { tables }: SalvagedState): string {
  return tables.tenants.tenant(tenantId)?.name ?? `entity ${tenantId}`
}

/**
 * Rebuilds the expiry index from the records. The damaged index may have the expiration of a lost record, or refer to records that do not
 * exist.
 */
async function salvageExpiry(from: RecordSource, state: SalvagedState, report: SalvageReport): Promise<void> {
  await state.flush()
  for await (const { key } of entriesOf(from, prefixRange(PREFIXES.expiry))) {
    const named = attempt(() => parseExpiryKey(key))
    if (named === undefined) continue
    const { expiresAtMs, storeKey } = named
    const bytes = state.get(storeKey)
    const stored = bytes === undefined ? undefined : decodeRecord(storeKey, bytes)
    if (stored === undefined) {
      const isData = storeKey[0] === PREFIXES.value || storeKey[0] === PREFIXES.cache
      if (isData && isPlausible(storeKey, state)) await markLost(storeKey, expiresAtMs, state, report)
    } else if (stored.isLost && stored.expiresAtMs === 0) {
      const record = encodeLostRecord(storeKey, stored.revision, expiresAtMs)
      state.writes.put(storeKey, record, bytes)
      state.writes.putMarker(expiryKey(expiresAtMs, storeKey))
    }
  }
  await state.flush()
}

/** This index is the only record of which cache entries can be evicted. */
async function salvageEviction(from: RecordSource, state: SalvagedState): Promise<void> {
  for await (const { key } of entriesOf(from, prefixRange(PREFIXES.eviction))) {
    const storeKey = attempt(() => storeKeyOfEviction(key))
    const bytes = storeKey === undefined ? undefined : state.get(storeKey)
    if (storeKey === undefined || bytes === undefined) continue
    if (evictionKey(decodeRecord(storeKey, bytes).revision, storeKey).equals(key)) await state.putEvictable(key)
  }
}

/** Keeps the commits that have been decided, so that the next leader finishes them. */
async function salvageLargeCommits(from: RecordSource, state: SalvagedState, report: SalvageReport): Promise<void> {
  const locks = await loadRows(new LockTable(), from)
  const missingCounts = new Map<TenantId, number>()
  for (const tenantId of locks.tenantIds()) {
    const lock = locks.get(tenantId)
    if (lock.phase !== 'applying') continue
    state.tables.locks.set(state.tx, tenantId, { ...lock, count: lock.partCount })
    missingCounts.set(tenantId, lock.partCount - lock.next)
  }
  for await (const entry of entriesOf(from, prefixRange(PREFIXES.staged))) {
    if (soundRecord(entry) === undefined) continue
    const tenantId = tenantIdOfKey(entry.key)
    const { id, partCount, phase } = locks.get(tenantId)
    if (id === 0) missingCounts.set(tenantId, 1)
    if (phase !== 'applying' || entry.key.compare(stagedKey(tenantId, partCount)) >= 0) continue
    missingCounts.set(tenantId, (missingCounts.get(tenantId) ?? 0) - 1)
    await state.put(entry)
  }
  for (const [tenantId, count] of missingCounts) {
    if (count === 0) continue
    report.lost(`a part of ${tenantNameOf(tenantId, state)}'s last large command, which may be only half done`)
    report.isIncomplete = true
  }
}

async function salvageAudit(from: RecordSource, state: SalvagedState, report: SalvageReport): Promise<void> {
  for await (const entry of entriesOf(from, prefixRange(PREFIXES.audit))) {
    const isSound = attempt(() => parseAuditKey(entry.key)) !== undefined && soundRecord(entry) !== undefined
    if (isSound) await state.put(entry)
    else report.lost('an audit log record')
  }
}

/**
 * Call this when all tenants have been written. Unlike a damaged value, a blob with a damaged record cannot be shown as lost, because its
 * size is unknown.
 */
async function salvageBlobs(from: RecordSource, state: SalvagedState, report: SalvageReport): Promise<void> {
  for await (const entry of entriesOf(from, prefixRange(PREFIXES.blob))) {
    const record = soundRecord(entry)
    const tenantId = tenantIdOfKey(entry.key)
    if (record === undefined || state.tables.tenants.tenant(tenantId) === undefined) {
      report.lost(`the blob with the key '${shownKey(entry.key.subarray(DATA_KEY_OFFSET))}'`)
      report.isIncomplete = true
      continue
    }
    const { headers, sizeBytes } = blobPayload.decode(record.payload)
    if (headers !== '') addFeature(state, 'blobHeaders')
    state.tables.usage.charge(state.tx, tenantId, QUOTAS.blob, sizeBytes)
    state.tables.usage.countBlob(state.tx, tenantId, blobRecordBytesOf(entry.key.subarray(DATA_KEY_OFFSET), headers))
    await state.put(entry)
  }
}

/**
 * Copies remembered request results when all tenants have been written. If some of a tenant's results may be missing, all keys that
 * existed at that time count as forgotten, so that no request is applied twice.
 */
async function salvageResults(from: RecordSource, state: SalvagedState): Promise<void> {
  const { tenants, resultMemory } = state.tables
  const known = await loadRows(new ResultMemoryTable(), from)
  const sizes = new Map<TenantId, number>()
  let newestMs = state.applied.timeMs
  for await (const entry of entriesOf(from, prefixRange(PREFIXES.result))) {
    const record = soundRecord(entry)
    const tenantId = tenantIdOfKey(entry.key)
    if (record === undefined || tenants.tenant(tenantId) === undefined) continue
    sizes.set(tenantId, (sizes.get(tenantId) ?? 0) + sizeOfResult(record.payload))
    newestMs = Math.max(newestMs, createdAtMsOfResult(entry.key))
    await state.put(entry)
  }
  const others = tenants.list(0, Number.POSITIVE_INFINITY)
  const knownIds = new Set(known.tenantIds())
  for (const tenantId of [ROOT_TENANT_ID, ...others.map((tenant) => tenant.tenantId)]) {
    const sizeBytes = sizes.get(tenantId) ?? 0
    const row = knownIds.has(tenantId) ? known.get(tenantId) : undefined
    const forgottenThroughMs = row?.sizeBytes === sizeBytes ? row.forgottenThroughMs : newestMs
    resultMemory.set(state.tx, tenantId, { sizeBytes, forgottenThroughMs })
  }
}

// Tenants and their keys refer to each other, so each can be reconstructed from the other.

/** Digest of a token that can only be verified by its signature. */
const NO_DIGEST = Buffer.alloc(32)

/** Copies tenants, keys, and the tenant rows that cannot be recomputed. */
async function salvageTenants(from: RecordSource, state: SalvagedState, report: SalvageReport): Promise<void> {
  const { tenants } = state.tables
  /** The keys that each sound record of a tenant lists. */
  const lists = new Map<TenantId, readonly string[]>()
  const ownerIds = new Set<TenantId>()
  const damagedKeyUuids: string[] = []
  const damagedIds = new Set<TenantId>()
  const keys: KeyRecord[] = []
  for await (const entry of entriesOf(from, prefixRange(PREFIXES.entity))) {
    const tenantId = tenantIdOfKey(entry.key)
    if (!succeeds(() => lists.set(tenantId, tenants.loadTenant(entry.key, entry.value)))) {
      damagedIds.add(tenantId)
      continue
    }
    const { hasStrictTokens, limits, ownerId } = must(tenants.tenant(tenantId), 'the entity was loaded just now')
    if (hasStrictTokens) addFeature(state, 'strictTokens')
    if (limits.apiKeys !== undefined || ownerId !== undefined) addFeature(state, 'commandsOf09')
    ownerIds.add(ownerId ?? tenantId)
    state.reserve(tenantId)
    await state.put(entry)
  }
  for await (const entry of entriesOf(from, prefixRange(PREFIXES.apiKey))) {
    const keyUuid = entry.key.subarray(1).toString('utf8')
    if (!succeeds(() => tenants.loadKey(entry.key, entry.value))) {
      damagedKeyUuids.push(keyUuid)
      continue
    }
    keys.push(must(tenants.key(keyUuid), 'the key was loaded just now'))
    await state.put(entry)
  }
  for (const [tenantId, listed] of lists) restoreKeys(tenantId, listed, state)
  for (const keyUuid of damagedKeyUuids) if (tenants.key(keyUuid) === undefined) report.lost(`the API key ${keyUuid}`)
  const orphans = Map.groupBy(
    keys.filter((key) => !ownerIds.has(ownerIdOf(key))),
    ownerIdOf,
  )
  for (const [ownerId, owned] of orphans) restoreEntity(ownerId, owned, state, report)
  if (damagedIds.has(ROOT_TENANT_ID)) report.lost('the limits of root')
  for (const tenantId of damagedIds) {
    if (tenants.tenant(tenantId) === undefined)
      report.lost(`entity ${tenantId} and its key; its data is no longer accessible`)
  }
  await salvageRows(from, state)
  // If the secret is lost, existing tokens remain valid. A new secret is created with the next key.
  for await (const entry of entriesOf(from, prefixRange(PREFIXES.keySecret))) {
    if (succeeds(() => decodeRecord(entry.key, entry.value))) await state.put(entry)
  }
}

function succeeds(load: () => void): boolean {
  return (
    attempt(() => {
      load()
      return true
    }) === true
  )
}

function restoreKeys(tenantId: TenantId, listed: readonly string[], state: SalvagedState): void {
  const { tables, tx } = state
  const tenant = tables.tenants.tenant(tenantId)
  if (tenant === undefined) return
  // Root's key is in the configuration, but its aliases are stored like all others.
  const ownKeyUuids = tenantId === ROOT_TENANT_ID ? [] : [tenant.keyUuid]
  for (const keyUuid of [...ownKeyUuids, ...listed]) {
    if (tables.tenants.key(keyUuid) !== undefined) continue
    const key = tenantKeyOf({ ...tenant, keyUuid }, NO_DIGEST)
    // Tokens contain their kind. If the lost key was not an alias, its token is rejected, because the key's grant is unknown.
    tables.tenants.putKey(tx, keyUuid === tenant.keyUuid ? key : { ...key, kind: 'alias' })
  }
  const { current, replaced } = tables.tenants.keyCounts(tenant)
  if (current + replaced > listed.length) addFeature(state, 'commandsOf09')
}

function restoreEntity(
  ownerId: TenantId,
  keys: readonly KeyRecord[],
  state: SalvagedState,
  report: SalvageReport,
): void {
  // Each restore in place gives a tenant a higher ID. If no key has the latest, the one found can belong to the replaced data.
  const tenantId = keys.reduce((highest, key) => Math.max(highest, key.tenantId), 0)
  if (tenantId !== ROOT_TENANT_ID && state.tables.tenants.tenant(tenantId) !== undefined) return
  const name = tenantId === ROOT_TENANT_ID ? 'root' : `salvaged-${tenantId}`
  const keyUuid = keys.find((key) => key.kind === 'entity' && key.expiresAtMs === 0 && !isChosen(key))?.keyUuid ?? ''
  state.reserve(tenantId)
  // The tenant's own key and a chosen one can exceed the limit.
  if (keys.length > KEYS_BEFORE_QUOTA_MAX + 2 || ownerId !== tenantId) addFeature(state, 'commandsOf09')
  state.tables.tenants.putTenant(state.tx, {
    tenantId,
    ownerId: ownerId === tenantId ? undefined : ownerId,
    name,
    keyUuid,
    // The original is lost. Any unique value works.
    scopeUuid: keyUuid,
    status: 'active',
    limits: UNLIMITED,
    createdAtMs: state.applied.timeMs,
    ...DEFAULT_SETTINGS,
    // A cache would hide durable keys from Redis clients.
    cacheBits: 0,
  })
  if (tenantId !== ROOT_TENANT_ID)
    report.lost(`the name and limits of entity ${tenantId}; it is now called ${name} and has no limits`)
}

/** Damaged rows are reset. Nodes report their subscribers again, and the number of evictions is only informational. */
async function salvageRows(from: RecordSource, state: SalvagedState): Promise<void> {
  const usage = await loadRows(new UsageTable(), from)
  const subscribers = await loadRows(new SubscriberTable(), from)
  const endedSessions = await loadRows(new EndedSessionTable(), from)
  const { tables, tx } = state
  for (const tenantId of endedSessions.tenantIds()) tables.endedSessions.set(tx, tenantId, endedSessions.get(tenantId))
  for (const tenantId of usage.tenantIds()) {
    const { evictions } = usage.get(tenantId)
    tables.usage.set(tx, tenantId, { ...tables.usage.get(tenantId), evictions })
  }
  for (const tenantId of subscribers.tenantIds()) tables.subscribers.set(tx, tenantId, subscribers.get(tenantId))
}

// A tenant's events are numbered without gaps. If one is lost, all earlier ones are removed as well, as if they had expired. Subscribers
// that resume from before the loss are then notified that they have missed events.

const NUMBER_OFFSET = 5
const NUMBER_SIZE_BYTES = 6

async function salvageEvents(from: RecordSource, state: SalvagedState, report: SalvageReport): Promise<void> {
  const windows = await loadRows(new EventWindowTable(), from)
  const firstNumbers = await firstNumbersOf(from, windows, report)
  const rows = new Map<TenantId, EventWindowRow>()
  for (const tenantId of windows.tenantIds()) rows.set(tenantId, emptied(windows.get(tenantId)))
  for await (const entry of entriesOf(from, prefixRange(PREFIXES.event))) {
    const tenantId = tenantIdOfKey(entry.key)
    const record = soundRecord(entry)
    if (record === undefined || numberOf(entry) < (firstNumbers.get(tenantId) ?? 0)) continue
    const row = rows.get(tenantId) ?? windows.get(tenantId)
    rows.set(tenantId, extended(row, windows.get(tenantId), numberOf(entry), record.payload))
    await state.put(entry)
  }
  for (const [tenantId, row] of rows) state.tables.eventWindows.set(state.tx, tenantId, row)
}

/** For each tenant, the number of the first event after the last gap. */
async function firstNumbersOf(
  from: RecordSource,
  windows: EventWindowTable,
  report: SalvageReport,
): Promise<ReadonlyMap<TenantId, number>> {
  const firstNumbers = new Map<TenantId, number>()
  const nextNumbers = new Map<TenantId, number>()
  const losing = new Set<TenantId>()
  for (const tenantId of windows.tenantIds()) nextNumbers.set(tenantId, windows.get(tenantId).firstNumber)
  for await (const entry of entriesOf(from, prefixRange(PREFIXES.event))) {
    const tenantId = tenantIdOfKey(entry.key)
    const number = numberOf(entry)
    const isSound = soundRecord(entry) !== undefined
    if (!isSound || number !== (nextNumbers.get(tenantId) ?? number)) losing.add(tenantId)
    if (!isSound) firstNumbers.set(tenantId, number + 1)
    else if (number !== nextNumbers.get(tenantId)) firstNumbers.set(tenantId, number)
    nextNumbers.set(tenantId, number + 1)
  }
  for (const tenantId of windows.tenantIds()) {
    if (nextNumbers.get(tenantId) === windows.get(tenantId).nextNumber) continue
    losing.add(tenantId)
    firstNumbers.set(tenantId, windows.get(tenantId).nextNumber)
  }
  for (const tenantId of losing) report.lost(`the events of entity ${tenantId} up to a damaged one`)
  return firstNumbers
}

function numberOf({ key }: StoreEntry): number {
  return key.length === NUMBER_OFFSET + NUMBER_SIZE_BYTES ? key.readUIntBE(NUMBER_OFFSET, NUMBER_SIZE_BYTES) : -1
}

/** A window without events. All earlier events count as removed. */
function emptied(row: EventWindowRow): EventWindowRow {
  const { lastEventId, nextNumber } = row
  return { ...row, firstNumber: nextNumber, sizeBytes: 0, oldestTimeMs: 0, trimmedThrough: lastEventId }
}

/** Adds an event to the end of a window. `known` is the original window. */
function extended(row: EventWindowRow, known: EventWindowRow, number: number, payload: Buffer): EventWindowRow {
  const { eventId, timeMs } = decodeEventPayload(payload)
  const trimmedThrough = number === known.firstNumber ? known.trimmedThrough : eventId - 1
  return {
    ...row,
    ...(row.sizeBytes === 0 ? { firstNumber: number, oldestTimeMs: timeMs, trimmedThrough } : {}),
    nextNumber: number + 1,
    sizeBytes: row.sizeBytes + sizeOfEvent(payload),
    lastEventId: Math.max(row.lastEventId, eventId),
  }
}

/** Where records are salvaged from. */
type RecordSource = Pick<StoreSnapshot, 'iterate'>

/** Maximum number of losses listed individually. The rest are only counted. */
const LOSSES_MAX = 10_000

/** The result of salvaging a damaged state. */
export class SalvageReport {
  /** Readable descriptions. They contain keys, so they must not be logged. */
  readonly losses: string[] = []
  lossCount = 0
  /** True if records with unknown keys are lost. To clients, it would look as if they had never been written. */
  isIncomplete = false
  /** True if every record is exactly what was written, as on all other nodes at this index. Implies that there are no losses. */
  isExact = false

  lost(what: string): void {
    this.lossCount += 1
    if (this.losses.length < LOSSES_MAX) this.losses.push(what)
  }
}

/** Loads the intact rows into a new table. */
async function loadRows<Table extends Pick<RowTable<unknown>, 'load' | 'prefix'>>(
  table: Table,
  from: RecordSource,
): Promise<Table> {
  for await (const { key, value } of entriesOf(from, prefixRange(table.prefix))) attempt(() => table.load(key, value))
  return table
}

/** The content of a record, or undefined if it is damaged. */
function soundRecord({ key, value }: StoreEntry): RecordContent | undefined {
  return attempt(() => decodeRecord(key, value))
}

/** The result of `decode`, or undefined if it throws. Damaged data can cause any kind of error. */
function attempt<Result>(decode: () => Result): Result | undefined {
  try {
    return decode()
  } catch {
    return undefined
  }
}
