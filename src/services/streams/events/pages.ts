// Caches stored events as frames for all subscribers that replay them. The cache consists of contiguous pages. It is limited by count and
// size, and drops the least recently used pages. Events never change, so pages never become stale.
import type { TenantId } from '../../../state/commands/commands.ts'
import type { StateReader } from '../../../state/state-reader.ts'
import { eventFrame } from './frame.ts'
import type { EventFrame } from './frame.ts'

/** Frames of stored events that a node caches for all replays, so that each event is read and encoded only once. */
const REPLAY_CACHE_EVENTS_MAX = 20_000
export const REPLAY_CACHE_BYTES_MAX = 32 * 1024 * 1024

/** Stored events that are read at a time when replaying them to a subscriber. */
export const REPLAY_EVENTS_MAX = 500
const REPLAY_BYTES_MAX = 256 * 1024

export interface PagedEvent {
  readonly eventId: number
  readonly topic: string
  readonly timeMs: number
  readonly frame: EventFrame
}

/** All events of a tenant with after < eventId <= through. */
interface EventPage {
  readonly tenantId: TenantId
  readonly after: number
  readonly through: number
  readonly events: readonly PagedEvent[]
  readonly sizeBytes: number
}

export class EventPages {
  readonly #cluster: { readonly clockAheadMs: number }
  readonly #reader: StateReader
  /** Sorted by event ID. The pages of a tenant do not overlap. */
  readonly #byTenant = new Map<TenantId, EventPage[]>()
  /** From least to most recently used. */
  readonly #recent = new Set<EventPage>()
  #count = 0
  #sizeBytes = 0

  constructor(reader: StateReader, cluster: { readonly clockAheadMs: number }) {
    this.#cluster = cluster
    this.#reader = reader
  }

  /** Number and size of the cached events. */
  get held(): { readonly count: number; readonly sizeBytes: number } {
    return { count: this.#count, sizeBytes: this.#sizeBytes }
  }

  /** The stored events after `after`, in order. Returns a limited number, but at least one if there are any. */
  read(tenantId: TenantId, scope: string, after: number): readonly PagedEvent[] {
    if (after >= this.#reader.eventWindow(tenantId).lastEventId) return []
    const pages = this.#byTenant.get(tenantId) ?? []
    const next = firstThatEndsBehind(pages, after)
    const page = pages[next]
    if (page !== undefined && page.after <= after) {
      this.#recent.delete(page)
      this.#recent.add(page)
      return page.after === after ? page.events : page.events.filter(({ eventId }) => eventId > after)
    }
    const events = this.#fromStore(tenantId, scope, after, page?.after ?? Number.POSITIVE_INFINITY)
    const through = events.at(-1)?.eventId
    // There are no events before the next page, so continue with that page.
    if (through === undefined) return page?.events ?? []
    const sizeBytes = events.reduce((sum, { frame }) => sum + frame.json.length, 0)
    this.#hold({ tenantId, after, through, events, sizeBytes }, next)
    return events
  }

  clear(): void {
    this.#byTenant.clear()
    this.#recent.clear()
    this.#count = 0
    this.#sizeBytes = 0
  }

  /** Reads up to `through`, where the next page starts. */
  #fromStore(tenantId: TenantId, scope: string, after: number, through: number): PagedEvent[] {
    return this.#reader
      .events(tenantId, after, REPLAY_EVENTS_MAX, REPLAY_BYTES_MAX)
      .filter(({ eventId }) => eventId <= through)
      .map((event) => ({
        eventId: event.eventId,
        topic: event.topic,
        timeMs: event.timeMs,
        frame: eventFrame(scope, event, this.#cluster.clockAheadMs),
      }))
  }

  #hold(page: EventPage, position: number): void {
    const pages = this.#byTenant.get(page.tenantId) ?? []
    this.#byTenant.set(page.tenantId, pages)
    pages.splice(position, 0, page)
    this.#recent.add(page)
    this.#count += page.events.length
    this.#sizeBytes += page.sizeBytes
    for (const oldest of this.#recent) {
      if (this.#count <= REPLAY_CACHE_EVENTS_MAX && this.#sizeBytes <= REPLAY_CACHE_BYTES_MAX) return
      this.#drop(oldest)
    }
  }

  #drop(page: EventPage): void {
    const pages = this.#byTenant.get(page.tenantId) ?? []
    pages.splice(pages.indexOf(page), 1)
    if (pages.length === 0) this.#byTenant.delete(page.tenantId)
    this.#recent.delete(page)
    this.#count -= page.events.length
    this.#sizeBytes -= page.sizeBytes
  }
}

/** Index of the first page that has events after `after`. If there is none, the number of pages. */
function firstThatEndsBehind(pages: readonly EventPage[], after: number): number {
  let low = 0
  let high = pages.length
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if ((pages[middle]?.through ?? 0) <= after) low = middle + 1
    else high = middle
  }
  return low
}
