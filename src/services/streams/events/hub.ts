// Manages the subscribers of this node and delivers applied events to them. Events that cannot be delivered immediately wait in a list of
// limited size. If the list is full, subscribers read them from the store instead.
import { delay } from '../../../base/clock.ts'
import { STREAM_ENDS } from '../../../contract/stream-ends.ts'
import type { StreamEnd } from '../../../contract/stream-ends.ts'
import type { Change } from '../../../state/changes.ts'
import { ROOT_TENANT_ID } from '../../../state/commands/commands.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import { Rounds } from '../../admission/rounds.ts'
import { UNITS } from '../../admission/work.ts'
import type { Parts } from '../../parts.ts'
import { KeyStreams } from '../key-streams.ts'
import { isSharded, latin1OfTopic } from './binary-topics.ts'
import { ClueIndex } from './clue-index.ts'
import type { Clue } from './clue-index.ts'
import { eventFrame } from './frame.ts'
import type { EventFields } from './frame.ts'
import type { Outlets } from './outlets.ts'
import { EventPages } from './pages.ts'
import { EventSubscriber } from './subscriber.ts'
import type { EventCounters, EventSink, SubscriberDeps, SubscriberRequest } from './subscriber.ts'
import { TopicIndex } from './topics.ts'
import type { TopicFilter } from './topics.ts'

/** Applied events that can wait for delivery. Beyond this, subscribers read them from the store instead. */
const UNDELIVERED_EVENTS_MAX = 10_000
const UNDELIVERED_BYTES_MAX = 16 * 1024 * 1024

/** Comparing this many pattern words takes as long as one delivery. */
const PATTERN_WORDS_PER_DELIVERY = 100

/** Deliveries per turn of the event loop, so that a large fan-out does not block replication. */
export const DELIVERIES_PER_TURN_MAX = 1_000
const SHARED_DELIVERIES_PER_TURN_MAX = 200
/** Comparing this many characters of a Redis pattern takes as long as one delivery. */
const EFFORT_PER_DELIVERY = 200
/** Asking a subscriber how many messages it gets takes as long as comparing this many characters. */
const COUNT_EFFORT = 10

export interface EventHubDeps extends Parts<'clock' | 'random' | 'reader' | 'shares'> {
  readonly replicator: { readonly clockAheadMs: number }
  /** Called when a subscriber has ended and its slot can be released. */
  readonly onEnd: (request: SubscriberRequest) => void
  readonly outlets: Outlets
  readonly retention: SubscriberDeps['retention']
  /** Maximum number of events that can wait for one subscriber. */
  readonly queueCountMax: number
}

interface TenantSubscribers {
  readonly index: TopicIndex<EventSubscriber>
  /** For the patterns of Redis clients, which do not end at dots. Each client selects by itself from what it is offered. */
  readonly clues: ClueIndex<EventSubscriber>
  readonly all: Set<EventSubscriber>
  readonly scope: string
  /** The newest event on any topic since the first subscriber joined. */
  newestEventId: number
}

export class EventHub {
  readonly counters: EventCounters = { sentFrameCount: 0, slowSubscriberCount: 0 }
  readonly #deps: EventHubDeps
  readonly #byKey = new KeyStreams<EventSubscriber>()
  readonly #tenants = new Map<TenantId, TenantSubscribers>()
  readonly #pages: EventPages
  /** Number of subscribers on this node. */
  count = 0
  /** A subscriber adds to this if it compares patterns during a delivery. */
  spentEffort = 0
  /** Applied events that some subscribers have not been offered yet. */
  readonly #deliveries: Rounds<TenantSubscribers>
  #undeliveredCount = 0
  #undeliveredBytes = 0
  /** Subscribers that read missed events. */
  readonly #replays: Rounds<TenantId>

  constructor(deps: EventHubDeps) {
    this.#deps = deps
    this.#pages = new EventPages(deps.reader, deps.replicator)
    this.#deliveries = new Rounds(deps.clock, () =>
      deps.shares.isShared() ? SHARED_DELIVERIES_PER_TURN_MAX : DELIVERIES_PER_TURN_MAX,
    )
    this.#replays = new Rounds(deps.clock)
  }

  /** Adds a subscriber. It receives all events applied from now on. */
  attach(request: SubscriberRequest, sink: EventSink): EventSubscriber {
    const { outlets, reader, retention, queueCountMax } = this.#deps
    const { tenantId, filters, scope } = request
    const tenant = this.#tenants.get(tenantId) ?? {
      index: new TopicIndex(),
      clues: new ClueIndex(),
      all: new Set(),
      scope,
      newestEventId: reader.eventWindow(tenantId).lastEventId,
    }
    this.#tenants.set(tenantId, tenant)
    const subscriber = new EventSubscriber(request, sink, {
      reader,
      pages: this.#pages,
      retention,
      queueCountMax,
      counters: this.counters,
      newestDelivered: () => (this.#deliveries.has(tenant) ? null : tenant.newestEventId),
      later: (callback) => this.#replays.add(tenantId, () => (callback(), true)).runLater(),
      outlets,
      onEnd: (ended) => this.#remove(ended),
    })
    tenant.all.add(subscriber)
    this.#byKey.add(request.keyUuid, subscriber)
    for (const { topic, pattern } of filters) tenant.index.add(topic, pattern, subscriber)
    this.count += 1
    return subscriber
  }

  /** From now on, the subscriber also receives what `filter` matches. */
  addFilter(subscriber: EventSubscriber, filter: TopicFilter): void {
    const tenant = this.#tenants.get(subscriber.request.tenantId)
    // Nothing would remove the filter of a subscriber that has ended.
    if (tenant?.all.has(subscriber) === true) tenant.index.add(filter.topic, filter.pattern, subscriber)
    subscriber.filters.add(filter)
  }

  /** `filter` must be the object that was added. */
  deleteFilter(subscriber: EventSubscriber, filter: TopicFilter): void {
    this.#tenants.get(subscriber.request.tenantId)?.index.delete(filter.topic, filter.pattern, subscriber)
    subscriber.filters.delete(filter)
  }

  /** From now on, the subscriber is also offered the events whose topics have this clue. */
  addClue(subscriber: EventSubscriber, clue: Clue): void {
    const tenant = this.#tenants.get(subscriber.request.tenantId)
    if (tenant?.all.has(subscriber) === true) tenant.clues.add(clue, subscriber)
    ;(subscriber.clues ??= new Set()).add(clue)
  }

  deleteClue(subscriber: EventSubscriber, clue: Clue): void {
    this.#tenants.get(subscriber.request.tenantId)?.clues.delete(clue, subscriber)
    subscriber.clues?.delete(clue)
  }

  countWithClue(tenantId: TenantId, clue: Clue): number {
    return this.#tenants.get(tenantId)?.clues.countOf(clue) ?? 0
  }

  /** Whatever their protocol. */
  subscriberCountOf(tenantId: TenantId): number {
    return this.#tenants.get(tenantId)?.all.size ?? 0
  }

  /** The subscribers of exactly this topic, including those that are catching up. */
  exactCountOf(tenantId: TenantId, topic: string): number {
    return this.#tenants.get(tenantId)?.index.exactCountOf(topic) ?? 0
  }

  exactTopicsOf(tenantId: TenantId): Iterable<string> {
    return this.#tenants.get(tenantId)?.index.exactTopics() ?? []
  }

  /** A pattern appears once for each of its subscribers. */
  *patternsOf(tenantId: TenantId): Iterable<string> {
    for (const subscriber of this.#tenants.get(tenantId)?.all ?? []) yield* subscriber.patterns()
  }

  /** How many messages the subscribers of this node receive for an event with this topic. Once `effort` is used up, it is an estimate. */
  countFor(tenantId: TenantId, topic: string, effort: { left: number }): number {
    const tenant = this.#tenants.get(tenantId)
    if (tenant === undefined) return 0
    const found = candidatesFor(tenant, topic, effort.left < 0)
    if (effort.left < 0) return found.length
    let count = 0
    for (const one of new Set(found)) count += one.messageCount(topic, effort)
    effort.left -= tenant.clues.lastCost + COUNT_EFFORT * found.length
    return count
  }

  /** Implements ChangeListener (state/changes.ts). */
  onApplied(changes: readonly Change[]): void {
    for (const change of changes) this.#take(change)
    this.#deliveries.run()
  }

  /** Closes all subscribers of a tenant and returns their number. */
  closeTenant(
    tenantId: TenantId,
    end: StreamEnd,
    isMeant: (subscriber: EventSubscriber) => boolean = () => true,
  ): number {
    let count = 0
    for (const subscriber of this.#tenants.get(tenantId)?.all ?? []) {
      if (!isMeant(subscriber)) continue
      subscriber.close(end)
      count += 1
    }
    return count
  }

  /** Closes the oldest of a tenant's subscribers that is meant. Returns false if there is none. */
  closeOldest(tenantId: TenantId, end: StreamEnd, isMeant: (request: SubscriberRequest) => boolean): boolean {
    const oldest = this.#tenants
      .get(tenantId)
      ?.all.values()
      .find(({ request }) => isMeant(request))
    oldest?.close(end)
    return oldest !== undefined
  }

  /**
   * Closes all subscribers at random times within `spreadMs`, so that they do not all reconnect to other nodes at once. Resolves when all
   * are closed.
   */
  async closeAll(end: StreamEnd, spreadMs: number): Promise<void> {
    const { clock, random } = this.#deps
    for (const { all } of this.#tenants.values()) {
      for (const subscriber of all) clock.after(random.int(spreadMs + 1), () => subscriber.close(end))
    }
    if (this.count > 0) await delay(clock, spreadMs + 1)
  }

  #take(change: Change): void {
    switch (change.type) {
      case 'event':
        this.#prepare(change.tenantId, change)
        break
      case 'shake':
        this.closeTenant(change.tenantId, STREAM_ENDS.shaken, ({ request }) => request.epoch < change.epoch)
        break
      case 'key-deleted':
        if (change.isWholeTenant || change.keyUuid === null) this.closeTenant(change.tenantId, STREAM_ENDS.keyDeleted)
        else for (const subscriber of this.#byKey.of(change.keyUuid)) subscriber.close(STREAM_ENDS.keyDeleted)
        break
      case 'entity-restored':
        if (change.replacedId !== null) this.closeTenant(change.replacedId, STREAM_ENDS.restored)
        break
      case 'installed':
        this.#endUnknown()
        this.#pages.clear()
        this.#readFromStore()
        break
      case 'write':
      case 'split':
      case 'notice':
      case 'blob':
      case 'audit':
        break
    }
  }

  #prepare(tenantId: TenantId, event: EventFields): void {
    const tenant = this.#tenants.get(tenantId)
    if (tenant === undefined) return
    tenant.newestEventId = event.eventId
    const steps = this.#deliver(tenantId, tenant, event)
    this.#deliveries.add(tenant, () => steps.next().done === true)
    this.#undeliveredCount += 1
    this.#undeliveredBytes += event.data.length
    if (this.#undeliveredCount > UNDELIVERED_EVENTS_MAX || this.#undeliveredBytes > UNDELIVERED_BYTES_MAX) {
      this.#readFromStore()
    }
  }

  *#deliver(tenantId: TenantId, tenant: TenantSubscribers, event: EventFields): Generator<void> {
    const subscribers = candidatesFor(tenant, event.topic)
    this.#deliveries.spend(Math.ceil((tenant.index.lastCost + tenant.clues.lastCost) / PATTERN_WORDS_PER_DELIVERY))
    this.#deps.shares.add(tenantId, subscribers.length * UNITS.delivery)
    let frame
    for (const subscriber of subscribers) {
      this.spentEffort = 0
      subscriber.offer((frame ??= eventFrame(tenant.scope, event, this.#deps.replicator.clockAheadMs)))
      if (this.#deliveries.spend(1 + Math.floor(this.spentEffort / EFFORT_PER_DELIVERY))) yield
    }
    this.#undeliveredCount -= 1
    this.#undeliveredBytes -= event.data.length
  }

  /**
   * A snapshot does not report deleted keys, deleted and restored tenants, or revoked slots, so all subscribers must be checked after one
   * has been installed.
   */
  #endUnknown(): void {
    const { reader } = this.#deps
    for (const [tenantId, { all }] of this.#tenants) {
      const epoch = reader.subscriptionEpoch(tenantId)
      for (const subscriber of all) {
        const { request } = subscriber
        // The reader does not return the keys of tenants that are being deleted. Root's key is not in the state.
        const key = tenantId === ROOT_TENANT_ID ? { tenantId } : reader.usableKey(request.keyUuid)
        if (key === undefined) subscriber.close(STREAM_ENDS.keyDeleted)
        else if (key.tenantId !== tenantId) subscriber.close(STREAM_ENDS.restored)
        else if (request.epoch < epoch) subscriber.close(STREAM_ENDS.shaken)
      }
    }
  }

  #readFromStore(): void {
    this.#deliveries.clear()
    this.#undeliveredCount = 0
    this.#undeliveredBytes = 0
    for (const { all } of this.#tenants.values()) for (const subscriber of all) subscriber.catchUp()
  }

  #remove(subscriber: EventSubscriber): void {
    const { tenantId } = subscriber.request
    const tenant = this.#tenants.get(tenantId)
    if (tenant?.all.delete(subscriber) !== true) return
    this.#byKey.delete(subscriber.request.keyUuid, subscriber)
    for (const { topic, pattern } of subscriber.filters) tenant.index.delete(topic, pattern, subscriber)
    for (const clue of subscriber.clues ?? []) tenant.clues.delete(clue, subscriber)
    if (tenant.all.size === 0) this.#tenants.delete(tenantId)
    this.count -= 1
    this.#deps.onEnd(subscriber.request)
  }
}

/** The subscribers that may want a topic, some of them more than once. */
function candidatesFor({ clues, index }: TenantSubscribers, topic: string, isQuick = false): EventSubscriber[] {
  const found = index.match(topic)
  return clues.isEmpty || isSharded(topic) ? found : clues.find(latin1OfTopic(topic), found, isQuick)
}
