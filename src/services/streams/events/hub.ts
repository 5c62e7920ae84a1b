// Manages the subscribers of this node and delivers applied events to them. Events that cannot be delivered immediately wait in a list of
// limited size. If the list is full, subscribers read them from the store instead.
import { delay } from '../../../base/clock.ts'
import { STREAM_ENDS } from '../../../contract/stream-ends.ts'
import type { StreamEnd } from '../../../contract/stream-ends.ts'
import type { Change } from '../../../state/changes.ts'
import { ROOT_ENTITY_ID } from '../../../state/commands/commands.ts'
import type { EntityId } from '../../../state/commands/commands.ts'
import { Rounds } from '../../admission/rounds.ts'
import { UNITS } from '../../admission/work.ts'
import type { Parts } from '../../parts.ts'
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
  readonly replicator: { readonly timeExcessMs: number }
  /** Called when a subscriber has ended and its slot can be released. */
  readonly onEnd: (request: SubscriberRequest) => void
  readonly outlets: Outlets
  readonly retention: SubscriberDeps['retention']
  /** Maximum number of events that can wait for one subscriber. */
  readonly queueCountMax: number
}

interface EntitySubscribers {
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
  readonly #entities = new Map<EntityId, EntitySubscribers>()
  readonly #pages: EventPages
  /** Number of subscribers on this node. */
  count = 0
  /** A subscriber adds to this if it compares patterns during a delivery. */
  spentEffort = 0
  /** Applied events that some subscribers have not been offered yet. */
  readonly #deliveries: Rounds<EntitySubscribers>
  #undeliveredCount = 0
  #undeliveredBytes = 0
  /** Subscribers that read missed events. */
  readonly #replays: Rounds<EntityId>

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
    const { entityId, filters, scope } = request
    const entity = this.#entities.get(entityId) ?? {
      index: new TopicIndex(),
      clues: new ClueIndex(),
      all: new Set(),
      scope,
      newestEventId: reader.eventWindow(entityId).lastEventId,
    }
    this.#entities.set(entityId, entity)
    const subscriber = new EventSubscriber(request, sink, {
      reader,
      pages: this.#pages,
      retention,
      queueCountMax,
      counters: this.counters,
      newestDelivered: () => (this.#deliveries.has(entity) ? null : entity.newestEventId),
      later: (callback) => this.#replays.add(entityId, () => (callback(), true)).runLater(),
      outlets,
      onEnd: (ended) => this.#remove(ended),
    })
    entity.all.add(subscriber)
    for (const { topic, pattern } of filters) entity.index.add(topic, pattern, subscriber)
    this.count += 1
    return subscriber
  }

  /** From now on, the subscriber also receives what `filter` matches. */
  addFilter(subscriber: EventSubscriber, filter: TopicFilter): void {
    const entity = this.#entities.get(subscriber.request.entityId)
    // Nothing would remove the filter of a subscriber that has ended.
    if (entity?.all.has(subscriber) === true) entity.index.add(filter.topic, filter.pattern, subscriber)
    subscriber.filters.add(filter)
  }

  /** `filter` must be the object that was added. */
  deleteFilter(subscriber: EventSubscriber, filter: TopicFilter): void {
    this.#entities.get(subscriber.request.entityId)?.index.delete(filter.topic, filter.pattern, subscriber)
    subscriber.filters.delete(filter)
  }

  /** From now on, the subscriber is also offered the events whose topics have this clue. */
  addClue(subscriber: EventSubscriber, clue: Clue): void {
    const entity = this.#entities.get(subscriber.request.entityId)
    if (entity?.all.has(subscriber) === true) entity.clues.add(clue, subscriber)
    ;(subscriber.clues ??= new Set()).add(clue)
  }

  deleteClue(subscriber: EventSubscriber, clue: Clue): void {
    this.#entities.get(subscriber.request.entityId)?.clues.delete(clue, subscriber)
    subscriber.clues?.delete(clue)
  }

  countWithClue(entityId: EntityId, clue: Clue): number {
    return this.#entities.get(entityId)?.clues.countOf(clue) ?? 0
  }

  /** How many messages the subscribers of this node receive for an event with this topic. Once `effort` is used up, it is an estimate. */
  countFor(entityId: EntityId, topic: string, effort: { left: number }): number {
    const entity = this.#entities.get(entityId)
    if (entity === undefined) return 0
    const found = candidatesFor(entity, topic, effort.left < 0)
    if (effort.left < 0) return found.length
    let count = 0
    for (const one of new Set(found)) count += one.messageCount(topic, effort)
    effort.left -= entity.clues.lastCost + COUNT_EFFORT * found.length
    return count
  }

  /** Implements ChangeListener (state/changes.ts). */
  onApplied(changes: readonly Change[]): void {
    for (const change of changes) this.#take(change)
    this.#deliveries.run()
  }

  /** Closes all subscribers of an entity and returns their number. */
  closeEntity(
    entityId: EntityId,
    end: StreamEnd,
    isMeant: (subscriber: EventSubscriber) => boolean = () => true,
  ): number {
    let count = 0
    for (const subscriber of this.#entities.get(entityId)?.all ?? []) {
      if (!isMeant(subscriber)) continue
      subscriber.close(end)
      count += 1
    }
    return count
  }

  /** Closes the oldest of an entity's subscribers that is meant. Returns false if there is none. */
  closeOldest(entityId: EntityId, end: StreamEnd, isMeant: (request: SubscriberRequest) => boolean): boolean {
    const oldest = this.#entities
      .get(entityId)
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
    for (const { all } of this.#entities.values()) {
      for (const subscriber of all) clock.after(random.int(spreadMs + 1), () => subscriber.close(end))
    }
    if (this.count > 0) await delay(clock, spreadMs + 1)
  }

  #take(change: Change): void {
    switch (change.type) {
      case 'event':
        this.#prepare(change.entityId, change)
        break
      case 'shake':
        this.closeEntity(change.entityId, STREAM_ENDS.shaken, ({ request }) => request.epoch < change.epoch)
        break
      case 'key-deleted':
        this.closeEntity(
          change.entityId,
          STREAM_ENDS.keyDeleted,
          ({ request }) => change.isWholeEntity || request.keyUuid === change.keyUuid,
        )
        break
      case 'entity-restored':
        if (change.replacedId !== null) this.closeEntity(change.replacedId, STREAM_ENDS.restored)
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

  #prepare(entityId: EntityId, event: EventFields): void {
    const entity = this.#entities.get(entityId)
    if (entity === undefined) return
    entity.newestEventId = event.eventId
    const steps = this.#deliver(entityId, entity, event)
    this.#deliveries.add(entity, () => steps.next().done === true)
    this.#undeliveredCount += 1
    this.#undeliveredBytes += event.data.length
    if (this.#undeliveredCount > UNDELIVERED_EVENTS_MAX || this.#undeliveredBytes > UNDELIVERED_BYTES_MAX) {
      this.#readFromStore()
    }
  }

  *#deliver(entityId: EntityId, entity: EntitySubscribers, event: EventFields): Generator<void> {
    const subscribers = candidatesFor(entity, event.topic)
    this.#deliveries.spend(Math.ceil((entity.index.lastCost + entity.clues.lastCost) / PATTERN_WORDS_PER_DELIVERY))
    this.#deps.shares.add(entityId, subscribers.length * UNITS.delivery)
    let frame
    for (const subscriber of subscribers) {
      this.spentEffort = 0
      subscriber.offer((frame ??= eventFrame(entity.scope, event, this.#deps.replicator.timeExcessMs)))
      if (this.#deliveries.spend(1 + Math.floor(this.spentEffort / EFFORT_PER_DELIVERY))) yield
    }
    this.#undeliveredCount -= 1
    this.#undeliveredBytes -= event.data.length
  }

  /**
   * A snapshot does not report deleted keys, deleted and restored entities, or revoked slots, so all subscribers must be checked after one
   * has been installed.
   */
  #endUnknown(): void {
    const { reader } = this.#deps
    for (const [entityId, { all }] of this.#entities) {
      const epoch = reader.subscriptionEpoch(entityId)
      for (const subscriber of all) {
        const { request } = subscriber
        // The reader does not return the keys of entities that are being deleted. Root's key is not in the state.
        const key = entityId === ROOT_ENTITY_ID ? { entityId } : reader.usableKey(request.keyUuid)
        if (key === undefined) subscriber.close(STREAM_ENDS.keyDeleted)
        else if (key.entityId !== entityId) subscriber.close(STREAM_ENDS.restored)
        else if (request.epoch < epoch) subscriber.close(STREAM_ENDS.shaken)
      }
    }
  }

  #readFromStore(): void {
    this.#deliveries.clear()
    this.#undeliveredCount = 0
    this.#undeliveredBytes = 0
    for (const { all } of this.#entities.values()) for (const subscriber of all) subscriber.catchUp()
  }

  #remove(subscriber: EventSubscriber): void {
    const { entityId } = subscriber.request
    const entity = this.#entities.get(entityId)
    if (entity?.all.delete(subscriber) !== true) return
    for (const { topic, pattern } of subscriber.filters) entity.index.delete(topic, pattern, subscriber)
    for (const clue of subscriber.clues ?? []) entity.clues.delete(clue, subscriber)
    if (entity.all.size === 0) this.#entities.delete(entityId)
    this.count -= 1
    this.#deps.onEnd(subscriber.request)
  }
}

/** The subscribers that may want a topic, some of them more than once. */
function candidatesFor({ clues, index }: EntitySubscribers, topic: string, isQuick = false): EventSubscriber[] {
  const found = index.match(topic)
  return clues.isEmpty || isSharded(topic) ? found : clues.find(latin1OfTopic(topic), found, isQuick)
}
