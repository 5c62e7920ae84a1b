// Manages the subscribers of this node and delivers applied events to them. Events that cannot be delivered immediately wait in a list of
// limited size. If the list is full, subscribers read them from the store instead.
import { delay } from '../../base/clock.ts'
import { Fifo } from '../../base/fifo.ts'
import { SUBSCRIBERS_UNSENT_BYTES_PER_ENTITY_MAX } from '../../contract/limits.ts'
import { STREAM_ENDS } from '../../contract/stream-ends.ts'
import type { StreamEnd } from '../../contract/stream-ends.ts'
import type { Change } from '../../state/changes.ts'
import { ROOT_ENTITY_ID } from '../../state/commands/commands.ts'
import type { EntityId } from '../../state/commands/commands.ts'
import type { Parts } from '../core/parts.ts'
import { isSharded, latin1OfTopic } from './binary-topics.ts'
import { ClueIndex } from './clue-index.ts'
import type { Clue } from './clue-index.ts'
import { eventFrame, UnsentFrames } from './frame.ts'
import type { EventFields, EventFrame } from './frame.ts'
import { EventPages } from './pages.ts'
import { EventSubscriber } from './subscriber.ts'
import type { EventCounters, EventSink, SlowLimit, SubscriberRequest } from './subscriber.ts'
import { TopicIndex } from './topics.ts'
import type { TopicFilter } from './topics.ts'

/** Applied events that can wait for delivery. Beyond this, subscribers read them from the store instead. */
const UNDELIVERED_EVENTS_MAX = 10_000
const UNDELIVERED_BYTES_MAX = 16 * 1024 * 1024

/** Comparing this many pattern words takes as long as one delivery. */
const PATTERN_WORDS_PER_DELIVERY = 100

/** Deliveries per turn of the event loop, so that a large fan-out does not block replication. */
export const DELIVERIES_PER_TURN_MAX = 1_000
/** Comparing this many characters of a Redis pattern takes as long as one delivery. */
const EFFORT_PER_DELIVERY = 200
/** Asking a subscriber how many messages it gets takes as long as comparing this many characters. */
const COUNT_EFFORT = 10

export interface EventHubDeps extends Parts<'clock' | 'memory' | 'random' | 'reader'> {
  /** Called when a subscriber has ended and its slot can be released. */
  readonly onEnd: (request: SubscriberRequest) => void
  /** Called when a subscriber is closed for being too slow. */
  readonly onLimit: (entityId: EntityId, limit: SlowLimit) => void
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
  /** Events that some subscribers may not have received yet. */
  deliveries: Delivery[]
  readonly unsent: UnsentFrames
}

interface Delivery {
  readonly event: EventFields
  /** Null until it is this event's turn, because finding the subscribers also takes time. */
  to: readonly EventSubscriber[] | null
  /** Created for the first subscriber. */
  frame: EventFrame | null
  next: number
}

/** How long subscribers read missed events before everyone else gets a turn. */
const REPLAY_TURN_MS = 2

export class EventHub {
  readonly counters: EventCounters = { sentFrameCount: 0, slowSubscriberCount: 0 }
  readonly #deps: EventHubDeps
  readonly #entities = new Map<EntityId, EntitySubscribers>()
  readonly #pages: EventPages
  /** Number of subscribers on this node. */
  count = 0
  /** A subscriber adds to this if it compares patterns during a delivery. */
  spentEffort = 0
  /** Entities with deliveries. */
  readonly #due = new Set<EntitySubscribers>()
  #undeliveredCount = 0
  #undeliveredBytes = 0
  #isDeliveryDue = false
  /** Subscribers that read missed events, by entity. The first entity has waited the longest. */
  readonly #replays = new Map<EntitySubscribers, Fifo<() => void>>()
  #isReplayDue = false

  constructor(deps: EventHubDeps) {
    this.#deps = deps
    this.#pages = new EventPages(deps.reader)
  }

  /** Adds a subscriber. It receives all events applied from now on. */
  attach(request: SubscriberRequest, sink: EventSink): EventSubscriber {
    const { memory, reader, queueCountMax } = this.#deps
    const { entityId, filters, scope } = request
    const entity = this.#entities.get(entityId) ?? {
      index: new TopicIndex(),
      clues: new ClueIndex(),
      all: new Set(),
      scope,
      newestEventId: reader.eventWindow(entityId).lastEventId,
      deliveries: [],
      unsent: new UnsentFrames(memory.streams.begin(request)),
    }
    this.#entities.set(entityId, entity)
    const subscriber = new EventSubscriber(request, sink, {
      reader,
      pages: this.#pages,
      queueCountMax,
      counters: this.counters,
      newestDelivered: () => (entity.deliveries.length === 0 ? entity.newestEventId : null),
      later: (callback) => this.#replayLater(entity, callback),
      unsent: entity.unsent,
      onUnsent: () => this.#freeMemory(entity),
      onSlow: (limit) => this.#onSlow(entityId, limit),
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
    if (this.#due.size > 0 && !this.#isDeliveryDue) this.#deliver()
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

  /** Closes the slowest subscribers of an entity if all of them together hold too much. */
  #freeMemory({ all, unsent }: EntitySubscribers): void {
    while (unsent.sizeBytes > SUBSCRIBERS_UNSENT_BYTES_PER_ENTITY_MAX || unsent.heap.isFarOver) {
      let slowest: EventSubscriber | undefined
      for (const one of all) if (one.unsentBytes > (slowest?.unsentBytes ?? 0)) slowest = one
      if (slowest === undefined) return
      this.#onSlow(slowest.request.entityId, unsent.heap.isFarOver ? 'streamMemory' : 'allUnsentEvents')
      slowest.close(STREAM_ENDS.tooSlow)
    }
  }

  #onSlow(entityId: EntityId, limit: SlowLimit): void {
    this.counters.slowSubscriberCount += 1
    this.#deps.onLimit(entityId, limit)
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
    entity.deliveries.push({ event, to: null, frame: null, next: 0 })
    this.#due.add(entity)
    this.#undeliveredCount += 1
    this.#undeliveredBytes += event.data.length
    if (this.#undeliveredCount > UNDELIVERED_EVENTS_MAX || this.#undeliveredBytes > UNDELIVERED_BYTES_MAX) {
      this.#readFromStore()
    }
  }

  /**
   * Delivers a limited number of frames per turn, so that many subscribers do not block the event loop. Entities take turns, so that one
   * with many subscribers does not delay the events of the others.
   */
  #deliver(): void {
    this.#isDeliveryDue = false
    let budget = DELIVERIES_PER_TURN_MAX
    const share = Math.ceil(budget / this.#due.size)
    // An entity that is added again is visited again.
    for (const entity of this.#due) {
      this.#due.delete(entity)
      budget -= this.#deliverTo(entity, share)
      if (entity.deliveries.length > 0) this.#due.add(entity)
      if (budget <= 0) break
    }
    if (this.#due.size === 0) return
    this.#isDeliveryDue = true
    this.#deps.clock.after(0, () => this.#deliver())
  }

  /** Returns how much of the turn's budget this has used. It can be slightly more than `share`. */
  #deliverTo(entity: EntitySubscribers, share: number): number {
    let budget = share
    let doneCount = 0
    this.spentEffort = 0
    // Closing a slow subscriber can change the list, so it is read again each time.
    for (;;) {
      const delivery = entity.deliveries[doneCount]
      if (delivery === undefined || budget <= 0) break
      const { event } = delivery
      if (delivery.to === null) {
        delivery.to = candidatesFor(entity, event.topic)
        budget -= Math.ceil((entity.index.lastCost + entity.clues.lastCost) / PATTERN_WORDS_PER_DELIVERY)
      }
      const { to } = delivery
      // At least one, so that every turn makes progress.
      while (delivery.next < to.length) {
        delivery.frame ??= eventFrame(entity.scope, event)
        to[delivery.next++]?.offer(delivery.frame)
        budget -= 1 + Math.floor(this.spentEffort / EFFORT_PER_DELIVERY)
        this.spentEffort = 0
        if (budget <= 0) break
      }
      if (delivery.next < to.length) break
      this.#undeliveredCount -= 1
      this.#undeliveredBytes -= event.data.length
      doneCount += 1
    }
    entity.deliveries.splice(0, doneCount)
    return share - budget
  }

  /** Calls `callback` in a later turn. Entities take turns, so that one with many subscribers does not delay everyone else. */
  #replayLater(entity: EntitySubscribers, callback: () => void): void {
    const waiting = this.#replays.get(entity) ?? new Fifo()
    waiting.push(callback)
    this.#replays.set(entity, waiting)
    if (this.#isReplayDue) return
    this.#isReplayDue = true
    this.#deps.clock.after(0, () => this.#replaySome())
  }

  #replaySome(): void {
    const { clock } = this.#deps
    const endMs = clock.monotonicMs() + REPLAY_TURN_MS
    // An entity that is added again is visited again.
    for (const [entity, waiting] of this.#replays) {
      const callback = waiting.shift()
      this.#replays.delete(entity)
      if (waiting.length > 0) this.#replays.set(entity, waiting)
      callback?.()
      if (clock.monotonicMs() >= endMs) break
    }
    this.#isReplayDue = this.#replays.size > 0
    if (this.#isReplayDue) clock.after(0, () => this.#replaySome())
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
    for (const entity of this.#due) entity.deliveries = []
    this.#due.clear()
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
