// Converts the state of the model, and the database of a node, to sorted lines of text, so that they can be compared.
import { isInPieces } from '../../../src/state/collection-records.ts'
import { APPLIED_KEY, decodeAppliedPoint } from '../../../src/state/meta-records.ts'
import { pieceStoreKeysOf } from '../../../src/state/string-pieces.ts'
import { auditPayload } from '../../../src/state/tables/audit-table.ts'
import { ContentAudit } from '../../../src/state/state-hash.ts'
import { ROOT_TENANT_ID } from '../../../src/state/commands/commands.ts'
import type { Space, TenantId } from '../../../src/state/commands/commands.ts'
import { rememberedPayload } from '../../../src/state/tables/result-table.ts'
import type { EventWindow, StateReader, TenantRecord, TenantUsage } from '../../../src/state/state-reader.ts'
import { keyPayload } from '../../../src/state/tables/tenant-table.ts'
import {
  PREFIXES,
  parseAuditKey,
  parseExpiryKey,
  storeKeyOfEviction,
  tenantIdOfKey,
  wholeRange,
} from '../../../src/storage/keyspace.ts'
import { batchesOf } from '../../../src/storage/ordered-store.ts'
import type { OrderedStore, StoreEntry } from '../../../src/storage/ordered-store.ts'
import { decodeRecord, encodeRecord } from '../../../src/storage/record.ts'
import type { ModelKey } from './model-keys.ts'
import type { ModelResult } from './model-results.ts'
import { quotaCount } from './model-operations.ts'
import { stableText } from '../stable-text.ts'
import { byText } from './model-tenant.ts'
import type { ModelTenant } from './model-tenant.ts'
import type { StateModel } from './state-model.ts'

/** Offsets in a stored event. The topic follows the version, ID, time and length of the topic. */
const TOPIC_LENGTH_OFFSET = 15
const TOPIC_OFFSET = 17

type TenantFacts = Omit<TenantRecord, 'tenantId'> & {
  readonly otherKeyUuids: readonly string[]
  readonly usage: TenantUsage
  readonly window: EventWindow
  readonly epoch: number
  readonly slots: readonly (readonly [string, number])[]
}

export function linesOfModel(model: StateModel): string[] {
  const lines: string[] = []
  for (const tenant of model.tenants.values()) {
    lines.push(factsLine(tenant.tenantId, factsOfModel(tenant, model.timeMs)))
    for (const space of ['value', 'cache'] as const) {
      for (const [key, { value, revision, expiresAtMs, evictable, firstFieldMs = Infinity }] of tenant.records[space]) {
        const name = nameOf(space, tenant.tenantId, key)
        lines.push(recordLine(name, revision, expiresAtMs, value))
        if (expiresAtMs !== 0) lines.push(`${name} expires ${expiresAtMs}`)
        if (firstFieldMs < (expiresAtMs || Infinity)) lines.push(`${name} loses a field ${firstFieldMs}`)
        if (evictable) lines.push(`${name} has been evictable since ${revision}`)
      }
    }
    for (const [key, remembered] of tenant.results.all) lines.push(resultLine(tenant.tenantId, key, remembered))
    for (const { eventId, timeMs, topic, data } of tenant.events) {
      lines.push(eventLine(tenant.tenantId, eventId, timeMs, topic, data))
    }
  }
  for (const [keyUuid, key] of model.keys.all()) lines.push(keyLine(keyUuid, key))
  for (const [revision, { tenantId, note, removedCount, timeMs }] of model.audit.records) {
    lines.push(auditLine(revision, tenantId, removedCount, timeMs, note))
  }
  const secret = model.keys.sealedSecret.toString('hex')
  if (secret !== '') lines.push(`key secret ${secret}`)
  return lines.sort(byText)
}

/** Throws RECORD_CORRUPT if a record is damaged. Records that belong to no tenant get their own line. */
export async function linesOfStore(store: OrderedStore, reader: StateReader): Promise<string[]> {
  const entries: StoreEntry[] = []
  for await (const batch of batchesOf(store, wholeRange())) entries.push(...batch)
  const tenantIds = new Set<TenantId>([ROOT_TENANT_ID])
  for (const { key } of entries) if (key[0] === PREFIXES.entity) tenantIds.add(tenantIdOfKey(key))
  const lines: string[] = []
  for (const tenantId of tenantIds) lines.push(factsLine(tenantId, factsOfReader(reader, tenantId)))
  const idsByOwner = new Map(Array.from(tenantIds, (id) => [reader.tenant(id)?.ownerId ?? id, id]))
  const audit = new ContentAudit()
  for (const entry of entries) audit.add(entry)
  for (const entry of withWholeStrings(entries)) {
    if (entry.key[0] === PREFIXES.meta) continue
    const line = lineOf(entry, idsByOwner)
    if (line !== null) lines.push(line)
    else if (!tenantIds.has(tenantIdOfKey(entry.key))) lines.push(`left over: ${entry.key.toString('hex')}`)
  }
  const applied = store.get(APPLIED_KEY)
  if (applied !== undefined && decodeAppliedPoint(applied).contentSum !== audit.sum)
    lines.push('the content sum is wrong')
  return lines.sort(byText)
}

/** The model has no pieces. Those that belong to no string remain. */
export function withWholeStrings(entries: readonly StoreEntry[]): StoreEntry[] {
  const byKey = new Map(entries.map((entry) => [entry.key.toString('latin1'), entry]))
  for (const { key, value } of entries) {
    const record = key[0] === PREFIXES.value || key[0] === PREFIXES.cache ? decodeRecord(key, value) : undefined
    if (record === undefined || !isInPieces(record)) continue
    const pieces = pieceStoreKeysOf(key, record.payload).map((pieceKey) => {
      const piece = byKey.get(pieceKey.toString('latin1'))
      byKey.delete(pieceKey.toString('latin1'))
      return piece === undefined ? Buffer.from('(missing)') : decodeRecord(pieceKey, piece.value).payload
    })
    const whole = encodeRecord(key, record.revision, record.expiresAtMs, Buffer.concat(pieces))
    byKey.set(key.toString('latin1'), { key, value: whole })
  }
  return [...byKey.values()]
}

/** Describes the first difference, or returns null. */
export function firstDifference(actual: readonly string[], expected: readonly string[]): string | null {
  for (let at = 0; at < Math.max(actual.length, expected.length); at++) {
    const [one, other] = [actual[at], expected[at]]
    if (one === other) continue
    return `it has ${one ?? 'nothing'} where a sequential store has ${other ?? 'nothing'}`
  }
  return null
}

/** Returns null for records that factsLine() already covers. */
function lineOf({ key, value }: StoreEntry, idsByOwner: ReadonlyMap<TenantId, TenantId>): string | null {
  switch (key[0]) {
    case PREFIXES.value:
    case PREFIXES.cache: {
      const { revision, expiresAtMs, payload } = decodeRecord(key, value)
      return recordLine(nameOfStoreKey(key), revision, expiresAtMs, payload.toString('latin1'))
    }
    case PREFIXES.fieldExpiry:
    case PREFIXES.expiry: {
      const { expiresAtMs, storeKey } = parseExpiryKey(key)
      return `${nameOfStoreKey(storeKey)} ${key[0] === PREFIXES.expiry ? 'expires' : 'loses a field'} ${expiresAtMs}`
    }
    case PREFIXES.eviction:
      return `${nameOfStoreKey(storeKeyOfEviction(key))} has been evictable since ${key.readUIntBE(5, 6)}`
    case PREFIXES.event: {
      const { payload } = decodeRecord(key, value)
      const dataOffset = TOPIC_OFFSET + payload.readUInt16BE(TOPIC_LENGTH_OFFSET)
      const topic = payload.toString('utf8', TOPIC_OFFSET, dataOffset)
      const data = payload.toString('latin1', dataOffset)
      const eventId = Number(payload.readBigInt64BE(1))
      return eventLine(tenantIdOfKey(key), eventId, payload.readUIntBE(9, 6), topic, data)
    }
    case PREFIXES.result: {
      const { fingerprint, result } = rememberedPayload.decode(decodeRecord(key, value).payload)
      const remembered = { fingerprint: Buffer.from(fingerprint).toString('hex'), result }
      return resultLine(tenantIdOfKey(key), key.toString('hex', 5), remembered)
    }
    case PREFIXES.apiKey: {
      const record = keyPayload.decode(decodeRecord(key, value).payload)
      return keyLine(key.toString('utf8', 1), {
        ...record,
        tenantId: idsByOwner.get(record.ownerId ?? record.tenantId) ?? -1,
        grant: JSON.stringify(record.grant),
        usedAtMs: record.lastUsedAtMs,
      })
    }
    case PREFIXES.audit: {
      const { revision, source } = parseAuditKey(key)
      const { note, removedCount, timeMs } = auditPayload.decode(decodeRecord(key, value).payload)
      return auditLine(revision, Math.floor(source / 256), removedCount, timeMs, Buffer.from(note).toString())
    }
    case PREFIXES.keySecret:
      return `key secret ${decodeRecord(key, value).payload.toString('hex')}`
    default:
      return null
  }
}

function factsOfModel(tenant: ModelTenant, timeMs: number): TenantFacts {
  const { trimmedThrough, lastEventId } = tenant.window
  return {
    ...tenant.profile,
    otherKeyUuids: tenant.isActive ? tenant.profile.otherKeyUuids : [],
    usage: {
      diskBytes: tenant.usedBytes('value'),
      memoryBytes: tenant.usedBytes('cache'),
      events: quotaCount(tenant, timeMs),
      subscribers: tenant.slotCount,
      evictions: tenant.evictions,
    },
    window: { trimmedThrough, lastEventId },
    epoch: tenant.epoch,
    slots: sortedByName([...tenant.slots]),
  }
}

function factsOfReader(reader: StateReader, tenantId: TenantId): TenantFacts | null {
  const tenant = reader.tenant(tenantId)
  if (tenant === undefined) return null
  return {
    ...tenant,
    otherKeyUuids: Array.from(reader.keysOf(tenantId), ({ keyUuid }) => keyUuid).sort(byText),
    usage: reader.usage(tenantId),
    window: reader.eventWindow(tenantId),
    epoch: reader.subscriptionEpoch(tenantId),
    slots: sortedByName([...reader.subscriberCounts(tenantId).byMember]),
  }
}

function factsLine(tenantId: TenantId, facts: TenantFacts | null): string {
  if (facts === null) return `entity ${tenantId} is not known to readers`
  const { name, keyUuid, scopeUuid, status, createdAtMs, otherKeyUuids, limits, usage, window, epoch, slots } = facts
  const { diskBytes, memoryBytes, events, subscribers, evictions } = usage
  const used = [diskBytes, memoryBytes, events, subscribers, evictions]
  const limited = sortedByName(Object.entries(limits)).join(' ')
  const about = [name, keyUuid, scopeUuid, status, createdAtMs, otherKeyUuids.join(' '), limited]
  const counted = [used.join(' '), window.trimmedThrough, window.lastEventId, epoch, slots.join(' ')]
  return `entity ${tenantId} ${[...about, ...counted].join(' | ')}`
}

function nameOf(space: Space, tenantId: TenantId, key: string): string {
  return `${space} ${tenantId} ${JSON.stringify(key)}`
}

function nameOfStoreKey(storeKey: Buffer): string {
  return nameOf(
    storeKey[0] === PREFIXES.value ? 'value' : 'cache',
    tenantIdOfKey(storeKey),
    storeKey.toString('latin1', 5),
  )
}

function recordLine(name: string, revision: number, expiresAtMs: number, value: string): string {
  return `${name} = ${value} at ${revision} until ${expiresAtMs}`
}

function eventLine(tenantId: TenantId, eventId: number, timeMs: number, topic: string, data: string): string {
  return `event ${eventId} of ${tenantId} at ${timeMs} ${topic} ${data}`
}

function resultLine(tenantId: TenantId, key: string, { fingerprint, result }: ModelResult): string {
  return `result of ${key} of ${tenantId}: ${fingerprint} ${stableText(result)}`
}

function keyLine(keyUuid: string, key: ModelKey): string {
  const { createdAtMs, tenantId, expiresAtMs, grant, kind, name, ttlMs, usedAtMs } = key
  return `key ${keyUuid} of ${tenantId} ${[kind, name, grant, createdAtMs, expiresAtMs, ttlMs, usedAtMs].join(' | ')}`
}

function auditLine(revision: number, tenantId: TenantId, removedCount: number, timeMs: number, note: string): string {
  return `audit ${revision} of ${tenantId} at ${timeMs}: ${note} ${removedCount}`
}

function sortedByName<Value>(members: readonly (readonly [string, Value])[]): (readonly [string, Value])[] {
  return members.toSorted(([one], [other]) => byText(one, other))
}
