// Publishes events and stores the newest ones of each tenant, so that subscribers can resume.
//
//   event record  version u8 | eventId i64 | timeMs u48 | topic text | data (the rest)
import { assert, must } from '../../base/assert.ts'
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { WAIT_MS_MAX, waitedMsOf } from '../../storage/cold-reads.ts'
import { eventKey } from '../../storage/keyspace.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult, EventPublishCommand, TenantId } from '../commands/commands.ts'
import type { LoadedState } from '../loaded-state.ts'
import { quotaCountAt } from '../tables/small-tenant-tables.ts'
import type { EventWindowRow } from '../tables/small-tenant-tables.ts'
import type { EntryContext } from './entry-context.ts'

const EVENT_VERSION = 1
/** Minimum size of an event in addition to its topic and data. */
const EVENT_OVERHEAD_BYTES = 128
/** Number of old events removed for each new one, in addition to those that make room for it. */
const TRIM_COUNT = 16

/** A published event that is still stored. `data` is JSON text. */
export interface StoredEvent {
  readonly eventId: number
  readonly topic: string
  readonly data: Buffer
  readonly timeMs: number
}

/** The range of a tenant's stored events: trimmedThrough < eventId <= lastEventId. Both are 0 if there have never been any. */
export interface EventWindow {
  /** The newest event that has been removed. */
  readonly trimmedThrough: number
  /** The newest event. If none has been published since a restore, the end of the gap that the restore caused. */
  readonly lastEventId: number
}

type MutableRow = { -readonly [Member in keyof EventWindowRow]: EventWindowRow[Member] }

/** `isFree`: the quota has already been checked. */
export function applyEventPublish(tx: EntryContext, command: EventPublishCommand, isFree = false): CommandResult {
  const { tenantId, topic, data } = command
  const tenant = tx.tables.tenants.activeTenant(tenantId)
  if (tenant === undefined) return rejected('ENTITY_NOT_FOUND')
  const row: MutableRow = { ...tx.tables.eventWindows.get(tenantId) }
  const limit = tenant.limits.eventsPerDay
  const current = quotaCountAt(row, tx.timeMs)
  if (!isFree && limit !== null && current >= limit) return rejected('EVENTS_LIMIT_EXCEEDED', { current, limit })
  if (current === 0) row.quotaStartMs = tx.timeMs
  row.quotaCount = current + 1
  const eventId = tx.nextEventId
  tx.nextEventId += 1
  if (tx.writes.isTentative) tx.writes.onRollback(() => (tx.nextEventId -= 1))
  append(tx, row, command, eventId)
  trim(tx, row, command)
  tx.writes.fold(row.quotaCount >>> 0)
  tx.tables.eventWindows.set(tx, tenantId, row)
  tx.changes.add({ type: 'event', tenantId, eventId, topic, data, timeMs: tx.timeMs })
  return accepted(tx.index, { eventId })
}

/** The result has `removedCount`. */
export function applyEventSweep(
  tx: EntryContext,
  { countMax, tenantId, retainMs }: CommandOf<'event.sweep'>,
): CommandResult {
  if (tx.tables.tenants.activeTenant(tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const row: MutableRow = { ...tx.tables.eventWindows.get(tenantId) }
  let removedCount = 0
  for (; removedCount < countMax && hasExpired(row, tx.timeMs - retainMs) && !tx.writes.isEntryFull; removedCount += 1)
    removeOldest(tx, row, tenantId)
  if (removedCount > 0) tx.tables.eventWindows.set(tx, tenantId, row)
  return accepted(tx.index, { removedCount })
}

/** Whether the window has an event from `throughMs` or earlier. */
export function hasExpired({ firstNumber, nextNumber, oldestTimeMs }: EventWindowRow, throughMs: number): boolean {
  return firstNumber < nextNumber && oldestTimeMs <= throughMs
}

/**
 * The events that readers can still find. A batch that removes events becomes visible in the store before it becomes visible in the tables,
 * and this function returns what will be left. To detect gaps reliably, readers must call it after reading the events.
 */
export function storedWindow({ lostEvents, store, tables }: LoadedState, tenantId: TenantId): EventWindow {
  const { firstNumber, nextNumber, trimmedThrough, ...window } = tables.eventWindows.committed(tenantId)
  // A new subscriber does not need to know about events that were lost in an earlier restore.
  const lostThrough = lostEvents.findLast(({ nextTenantId }) => tenantId < nextTenantId)?.through ?? 0
  const lastEventId = Math.max(window.lastEventId, lostThrough)
  const isOldestGone = firstNumber < nextNumber && store.get(eventKey(tenantId, firstNumber)) === undefined
  if (!isOldestGone) return { trimmedThrough, lastEventId }
  return { trimmedThrough: tables.eventWindows.get(tenantId).trimmedThrough, lastEventId }
}

/** The stored events after `afterEventId`, as seen by readers. */
export function storedEvents(
  state: LoadedState,
  tenantId: TenantId,
  afterEventId: number,
  countMax: number,
  sizeBytesMax: number,
): StoredEvent[] {
  const { store, tables } = state
  const { nextNumber } = tables.eventWindows.committed(tenantId)
  const low = firstNumberAfter(state, tenantId, ({ eventId }) => eventId <= afterEventId)
  const events: StoredEvent[] = []
  const beforeMs = waitedMsOf(store.coldReads)
  let sizeBytes = 0
  for (let number = low; number < nextNumber && events.length < countMax && sizeBytes < sizeBytesMax; number += 1) {
    if (events.length > 0 && waitedMsOf(store.coldReads) - beforeMs > WAIT_MS_MAX) break
    const event = eventAt(state, tenantId, number)
    if (event === undefined) continue
    events.push(event)
    sizeBytes += event.data.length
  }
  return events
}

/** The ID of the newest stored event from `throughMs` or earlier, as seen by readers. 0 if there is none. */
export function lastEventThrough(state: LoadedState, tenantId: TenantId, throughMs: number): number {
  if (!hasExpired(state.tables.eventWindows.committed(tenantId), throughMs)) return 0
  const number = firstNumberAfter(state, tenantId, ({ timeMs }) => timeMs <= throughMs)
  return eventAt(state, tenantId, number - 1)?.eventId ?? 0
}

/** The number of the first event after those that are earlier. IDs and times both rise with the numbers. */
function firstNumberAfter(state: LoadedState, tenantId: TenantId, isEarlier: (event: StoredEvent) => boolean): number {
  let { firstNumber: low, nextNumber: high } = state.tables.eventWindows.committed(tenantId)
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    const event = eventAt(state, tenantId, middle)
    if (event === undefined || isEarlier(event)) low = middle + 1
    else high = middle
  }
  return low
}

/** An event can be missing if a batch has removed it but is not visible to readers yet. Such events are the oldest. */
function eventAt({ store }: LoadedState, tenantId: TenantId, number: number): StoredEvent | undefined {
  const key = eventKey(tenantId, number)
  const bytes = store.get(key)
  return bytes === undefined ? undefined : decodeEventPayload(decodeRecord(key, bytes).payload)
}

function append(
  tx: EntryContext,
  row: MutableRow,
  { tenantId, topic, data }: EventPublishCommand,
  eventId: number,
): void {
  const key = eventKey(tenantId, row.nextNumber)
  const payload = new ByteWriter(EVENT_OVERHEAD_BYTES + topic.length + data.length)
    .uint8(EVENT_VERSION)
    .safeInteger(eventId)
    .uint48(tx.timeMs)
    .text(topic)
    .raw(data)
    .finish()
  tx.writes.put(key, encodeRecord(key, tx.index, 0, payload), undefined)
  if (row.firstNumber === row.nextNumber) row.oldestTimeMs = tx.timeMs
  row.nextNumber += 1
  row.sizeBytes += sizeOfEvent(payload)
  row.lastEventId = eventId
}

/**
 * Removes events that are too old or exceed the size limit. The number of events removed at a time is limited, but high enough to keep a
 * full window from growing, because every event has at least EVENT_OVERHEAD_BYTES.
 */
function trim(tx: EntryContext, row: MutableRow, command: EventPublishCommand): void {
  const { tenantId, retainMs, retainSizeBytes } = command
  let remaining = TRIM_COUNT + Math.ceil((command.topic.length * 3 + command.data.length) / EVENT_OVERHEAD_BYTES)
  while (
    remaining > 0 &&
    row.firstNumber < row.nextNumber &&
    (row.sizeBytes > retainSizeBytes || hasExpired(row, tx.timeMs - retainMs))
  ) {
    removeOldest(tx, row, tenantId)
    remaining -= 1
  }
}

function removeOldest(tx: EntryContext, row: MutableRow, tenantId: TenantId): void {
  const { key, raw, payload } = storedAt(tx, tenantId, row.firstNumber)
  tx.writes.delete(key, raw)
  row.trimmedThrough = decodeEventPayload(payload).eventId
  row.sizeBytes -= sizeOfEvent(payload)
  row.firstNumber += 1
  if (row.firstNumber < row.nextNumber)
    row.oldestTimeMs = decodeEventPayload(storedAt(tx, tenantId, row.firstNumber).payload).timeMs
}

function storedAt(tx: EntryContext, tenantId: TenantId, number: number) {
  const key = eventKey(tenantId, number)
  const raw = must(tx.writes.get(key), 'the events of the window are stored')
  return { key, raw, payload: decodeRecord(key, raw).payload }
}

/** The size of a stored event in the window. */
export function sizeOfEvent(payload: Buffer): number {
  return EVENT_OVERHEAD_BYTES + payload.length
}

export function decodeEventPayload(payload: Buffer): StoredEvent {
  const reader = new ByteReader(payload)
  assert(reader.uint8() === EVENT_VERSION, 'the version of an event is known')
  const eventId = reader.safeInteger()
  const timeMs = reader.uint48()
  return { eventId, timeMs, topic: reader.text(), data: reader.rest() }
}
