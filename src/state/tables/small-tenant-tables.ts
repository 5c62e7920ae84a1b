// The small rows that the state has for each tenant: its stored events, subscriber slots, ended console sessions and lost values.
import { struct } from '../../base/binary-fields.ts'
import type { Field, ValueOf } from '../../base/binary-fields.ts'
import { endedSessionsKey, eventWindowKey, lostValuesKey, subscribersKey } from '../../storage/keyspace.ts'
import { SESSION_ID_BYTES } from '../commands/command-kinds.ts'
import type { TenantId } from '../commands/commands.ts'
import { countedList, pairOf, safeInteger, shortText, uint16, uint32, uint48 } from '../commands/fixed-size-fields.ts'
import type { EntryWrites } from '../pending-writes.ts'
import { RowTable } from './row-table.ts'

/** The event quota applies to windows of this length. A window starts with its first event. */
export const EVENT_QUOTA_WINDOW_MS = 24 * 60 * 60 * 1000

const eventWindowRow = struct({
  quotaStartMs: uint48,
  quotaCount: uint48,
  /** The stored events are numbered from `firstNumber` to `nextNumber` - 1. */
  firstNumber: uint48,
  nextNumber: uint48,
  /** Total size of the stored events. See sizeOfEvent() in events.ts. */
  sizeBytes: uint48,
  /** Time of the event `firstNumber`, if there is one. */
  oldestTimeMs: uint48,
  trimmedThrough: safeInteger,
  lastEventId: safeInteger,
})
export type EventWindowRow = ValueOf<typeof eventWindowRow>

/** Which events are stored, and how many count toward the quota. */
export class EventWindowTable extends RowTable<EventWindowRow> {
  constructor() {
    super(eventWindowKey, eventWindowRow)
  }
}

/** Number of events that count toward the quota at `timeMs`. */
export function quotaCountAt({ quotaStartMs, quotaCount }: EventWindowRow, timeMs: number): number {
  return timeMs >= quotaStartMs + EVENT_QUOTA_WINDOW_MS ? 0 : quotaCount
}

export interface SubscribersRow {
  readonly epoch: number
  readonly total: number
  /** Members with at least one subscriber. */
  readonly byMember: ReadonlyMap<string, number>
}

const storedSubscribers = struct({ epoch: uint48, counts: countedList(uint16, pairOf(shortText, uint32)) })

/** The subscriber slots of each tenant, by member. */
export class SubscriberTable extends RowTable<SubscribersRow> {
  constructor() {
    super(subscribersKey, {
      write: (writer, { epoch, byMember }) => storedSubscribers.write(writer, { epoch, counts: [...byMember] }),
      read: (reader) => {
        const { counts, epoch } = storedSubscribers.read(reader)
        return { epoch, ...summed(new Map(counts)) }
      },
    })
  }

  /** Sets the number of slots that a member has for a tenant. */
  setCount(tx: EntryWrites, tenantId: TenantId, memberId: string, count: number): void {
    const { epoch, byMember } = this.get(tenantId)
    if ((byMember.get(memberId) ?? 0) === count) return
    // Sorted by ID, so that all replicas write the same bytes, whether they loaded the row or created it.
    const counts = [...byMember].filter(([id]) => id !== memberId)
    if (count > 0) counts.push([memberId, count])
    this.setRow(tx, tenantId, { epoch, ...summed(new Map(counts.sort(([a], [b]) => (a < b ? -1 : 1)))) })
  }

  setRow(tx: EntryWrites, tenantId: TenantId, row: SubscribersRow): void {
    tx.writes.fold(row.total)
    tx.writes.fold(row.epoch >>> 0)
    this.set(tx, tenantId, row)
  }
}

function summed(byMember: ReadonlyMap<string, number>) {
  let total = 0
  for (const count of byMember.values()) total += count
  return { total, byMember }
}

/** Per tenant. All nodes must have the same value, so changing it needs a new type of command. */
const SESSIONS_MAX = 256

/** In ascending order. */
type EndedSessions = readonly Buffer[]

/** Copies each ID, because a slice would keep the whole record in memory. */
const storedSessionId: Field<Buffer> = {
  write: (writer, id) => void writer.raw(id),
  read: (reader) => Buffer.from(reader.raw(SESSION_ID_BYTES)),
}

/**
 * The console sessions that ended because their users signed out. A cookie may have been copied, so every node must reject it. Session IDs
 * begin with the session's start time. If a tenant has too many, all sessions that started before the oldest stored one also count as
 * ended.
 */
export class EndedSessionTable extends RowTable<EndedSessions> {
  constructor() {
    super(endedSessionsKey, countedList(uint16, storedSessionId))
  }

  end(tx: EntryWrites, tenantId: TenantId, sessionId: Uint8Array): void {
    const before = this.get(tenantId)
    if (isIn(before, sessionId)) return
    const ended = Buffer.from(sessionId)
    tx.writes.fold(ended.readUInt32BE(SESSION_ID_BYTES - 4))
    this.set(tx, tenantId, [...before, ended].toSorted(Buffer.compare).slice(-SESSIONS_MAX))
  }

  /** As seen by readers. */
  hasEnded(tenantId: TenantId, sessionId: Uint8Array): boolean {
    return isIn(this.committed(tenantId), sessionId)
  }
}

function isIn(sessions: EndedSessions, sessionId: Uint8Array): boolean {
  const [oldest] = sessions
  if (sessions.length === SESSIONS_MAX && oldest !== undefined && Buffer.compare(sessionId, oldest) < 0) return true
  return sessions.some((one) => one.equals(sessionId))
}

/** Counts lost values and cache entries. A salvage replaces damaged ones with a marker that remains until the key is written or deleted. */
export class LostValuesTable extends RowTable<number> {
  constructor() {
    super(lostValuesKey, uint48)
  }

  change(tx: EntryWrites, tenantId: TenantId, delta: 1 | -1): void {
    this.set(tx, tenantId, this.get(tenantId) + delta)
  }

  /** Total for all tenants, as seen by readers. */
  get committedCount(): number {
    let sum = 0
    for (const count of this.committedRows()) sum += count
    return sum
  }
}
