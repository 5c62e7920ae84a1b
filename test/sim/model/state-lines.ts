// Converts the state of the model, and the database of a node, to sorted lines of text, so that they can be compared.
import { isInPieces } from '../../../src/state/collection-records.ts'
import { APPLIED_KEY, decodeAppliedPoint } from '../../../src/state/meta-records.ts'
import { pieceStoreKeysOf } from '../../../src/state/string-pieces.ts'
import { auditPayload } from '../../../src/state/tables/audit-table.ts'
import { ContentAudit } from '../../../src/state/state-hash.ts'
import { ROOT_ENTITY_ID } from '../../../src/state/commands/commands.ts'
import type { EntityId, Space } from '../../../src/state/commands/commands.ts'
import { keyPayload } from '../../../src/state/tables/entity-table.ts'
import { rememberedPayload } from '../../../src/state/tables/result-table.ts'
import type { EntityRecord, EntityUsage, EventWindow, StateReader } from '../../../src/state/state-reader.ts'
import {
  PREFIXES,
  entityIdOfKey,
  parseAuditKey,
  parseExpiryKey,
  storeKeyOfEviction,
  wholeRange,
} from '../../../src/storage/keyspace.ts'
import { batchesOf } from '../../../src/storage/ordered-store.ts'
import type { OrderedStore, StoreEntry } from '../../../src/storage/ordered-store.ts'
import { decodeRecord, encodeRecord } from '../../../src/storage/record.ts'
import { byText } from './model-entity.ts'
import type { ModelEntity } from './model-entity.ts'
import type { ModelKey } from './model-keys.ts'
import type { ModelResult } from './model-results.ts'
import { quotaCount } from './model-operations.ts'
import { stableText } from '../stable-text.ts'
import type { StateModel } from './state-model.ts'

/** Offsets in a stored event. The topic follows the version, ID, time and length of the topic. */
const TOPIC_LENGTH_OFFSET = 15
const TOPIC_OFFSET = 17

type EntityFacts = Omit<EntityRecord, 'entityId'> & {
  readonly usage: EntityUsage
  readonly window: EventWindow
  readonly epoch: number
  readonly slots: readonly (readonly [string, number])[]
}

export function linesOfModel(model: StateModel): string[] {
  const lines: string[] = []
  for (const entity of model.entities.values()) {
    lines.push(factsLine(entity.entityId, factsOfModel(entity, model.timeMs)))
    for (const space of ['value', 'cache'] as const) {
      for (const [key, { value, revision, expiresAtMs, evictable, firstFieldMs = Infinity }] of entity.records[space]) {
        const name = nameOf(space, entity.entityId, key)
        lines.push(recordLine(name, revision, expiresAtMs, value))
        if (expiresAtMs !== 0) lines.push(`${name} expires ${expiresAtMs}`)
        if (firstFieldMs < (expiresAtMs || Infinity)) lines.push(`${name} loses a field ${firstFieldMs}`)
        if (evictable) lines.push(`${name} has been evictable since ${revision}`)
      }
    }
    for (const [key, remembered] of entity.results.all) lines.push(resultLine(entity.entityId, key, remembered))
    for (const { eventId, timeMs, topic, data } of entity.events) {
      lines.push(eventLine(entity.entityId, eventId, timeMs, topic, data))
    }
  }
  for (const [keyUuid, key] of model.keys.all()) lines.push(keyLine(keyUuid, key))
  for (const [revision, { entityId, note, removedCount, timeMs }] of model.audit.records) {
    lines.push(auditLine(revision, entityId, removedCount, timeMs, note))
  }
  const secret = model.keys.sealedSecret.toString('hex')
  if (secret !== '') lines.push(`key secret ${secret}`)
  return lines.sort(byText)
}

/** Throws RECORD_CORRUPT if a record is damaged. Records that belong to no entity get their own line. */
export async function linesOfStore(store: OrderedStore, reader: StateReader): Promise<string[]> {
  const entries: StoreEntry[] = []
  for await (const batch of batchesOf(store, wholeRange())) entries.push(...batch)
  const entityIds = new Set<EntityId>([ROOT_ENTITY_ID])
  for (const { key } of entries) if (key[0] === PREFIXES.entity) entityIds.add(entityIdOfKey(key))
  const lines: string[] = []
  for (const entityId of entityIds) lines.push(factsLine(entityId, factsOfReader(reader, entityId)))
  const audit = new ContentAudit()
  for (const entry of entries) audit.add(entry)
  for (const entry of withWholeStrings(entries)) {
    if (entry.key[0] === PREFIXES.meta) continue
    const line = lineOf(entry)
    if (line !== null) lines.push(line)
    else if (!entityIds.has(entityIdOfKey(entry.key))) lines.push(`left over: ${entry.key.toString('hex')}`)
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
function lineOf({ key, value }: StoreEntry): string | null {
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
      return eventLine(entityIdOfKey(key), eventId, payload.readUIntBE(9, 6), topic, data)
    }
    case PREFIXES.result: {
      const { fingerprint, result } = rememberedPayload.decode(decodeRecord(key, value).payload)
      const remembered = { fingerprint: Buffer.from(fingerprint).toString('hex'), result }
      return resultLine(entityIdOfKey(key), key.toString('hex', 5), remembered)
    }
    case PREFIXES.apiKey: {
      const record = keyPayload.decode(decodeRecord(key, value).payload)
      return keyLine(key.toString('utf8', 1), {
        ...record,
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

function factsOfModel(entity: ModelEntity, timeMs: number): EntityFacts {
  const { trimmedThrough, lastEventId } = entity.window
  return {
    ...entity.profile,
    usage: {
      diskBytes: entity.usedBytes('value'),
      memoryBytes: entity.usedBytes('cache'),
      events: quotaCount(entity, timeMs),
      subscribers: entity.slotCount,
      evictions: entity.evictions,
    },
    window: { trimmedThrough, lastEventId },
    epoch: entity.epoch,
    slots: sortedByName([...entity.slots]),
  }
}

function factsOfReader(reader: StateReader, entityId: EntityId): EntityFacts | null {
  const entity = reader.entity(entityId)
  if (entity === undefined) return null
  return {
    ...entity,
    usage: reader.usage(entityId),
    window: reader.eventWindow(entityId),
    epoch: reader.subscriptionEpoch(entityId),
    slots: sortedByName([...reader.subscriberCounts(entityId).byMember]),
  }
}

function factsLine(entityId: EntityId, facts: EntityFacts | null): string {
  if (facts === null) return `entity ${entityId} is not known to readers`
  const { name, keyUuid, scopeUuid, status, createdAtMs, otherKeyUuids, limits, usage, window, epoch, slots } = facts
  const { diskBytes, memoryBytes, events, subscribers, evictions } = usage
  const used = [diskBytes, memoryBytes, events, subscribers, evictions]
  const limited = sortedByName(Object.entries(limits)).join(' ')
  const about = [name, keyUuid, scopeUuid, status, createdAtMs, otherKeyUuids.join(' '), limited]
  const counted = [used.join(' '), window.trimmedThrough, window.lastEventId, epoch, slots.join(' ')]
  return `entity ${entityId} ${[...about, ...counted].join(' | ')}`
}

function nameOf(space: Space, entityId: EntityId, key: string): string {
  return `${space} ${entityId} ${JSON.stringify(key)}`
}

function nameOfStoreKey(storeKey: Buffer): string {
  return nameOf(
    storeKey[0] === PREFIXES.value ? 'value' : 'cache',
    entityIdOfKey(storeKey),
    storeKey.toString('latin1', 5),
  )
}

function recordLine(name: string, revision: number, expiresAtMs: number, value: string): string {
  return `${name} = ${value} at ${revision} until ${expiresAtMs}`
}

function eventLine(entityId: EntityId, eventId: number, timeMs: number, topic: string, data: string): string {
  return `event ${eventId} of ${entityId} at ${timeMs} ${topic} ${data}`
}

function resultLine(entityId: EntityId, key: string, { fingerprint, result }: ModelResult): string {
  return `result of ${key} of ${entityId}: ${fingerprint} ${stableText(result)}`
}

function keyLine(keyUuid: string, key: ModelKey): string {
  const { createdAtMs, entityId, expiresAtMs, grant, kind, name, ttlMs, usedAtMs } = key
  return `key ${keyUuid} of ${entityId} ${[kind, name, grant, createdAtMs, expiresAtMs, ttlMs, usedAtMs].join(' | ')}`
}

function auditLine(revision: number, entityId: EntityId, removedCount: number, timeMs: number, note: string): string {
  return `audit ${revision} of ${entityId} at ${timeMs}: ${note} ${removedCount}`
}

function sortedByName<Value>(members: readonly (readonly [string, Value])[]): (readonly [string, Value])[] {
  return members.toSorted(([one], [other]) => byText(one, other))
}
