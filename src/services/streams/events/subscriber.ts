// A single subscriber: the events it wants, and its position.
//
//   store ──replay──┐
//                   ├─► queue (bounded) ─► in flight (bounded) ─► connection
//   hub ───live─────┘
//
// A subscriber's position is the newest event that has been checked for it. During a replay, it reads stored events after its position and
// ignores live ones, because they are stored before they are delivered live. It switches to live events when it has read all stored ones.
import { SUBSCRIBER_QUEUE_BYTES_MAX } from '../../../contract/limits.ts'
import { STREAM_ENDS } from '../../../contract/stream-ends.ts'
import type { StreamEnd } from '../../../contract/stream-ends.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import type { StateReader } from '../../../state/state-reader.ts'
import { isBinaryTopic, isSharded } from './binary-topics.ts'
import type { Clue } from './clue-index.ts'
import { gapFrame } from './frame.ts'
import type { EventFrame, FrameSink } from './frame.ts'
import type { Outlet, Outlets } from './outlets.ts'
import type { EventPages } from './pages.ts'
import type { EventRetention } from './retention.ts'
import { TopicIndex } from './topics.ts'
import type { TopicFilter } from './topics.ts'

export interface EventSink extends FrameSink {
  /** Whether to send a frame, which the filters may not match. By default, those are sent that they do match. */
  wants?(frame: EventFrame): boolean
  /** How many messages the client receives for an event that the filters match. By default, one. Finding out uses up `effort`. */
  messageCount?(topic: string, effort: { left: number }): number
  /** The patterns that the client has subscribed to. By default, those among the filters. */
  patterns?(): Iterable<string>
}

interface AttachedStream {
  close(end: StreamEnd): void
  /** The position up to which the client has received everything, or null if something is still waiting to be sent. */
  caughtUpTo?(): number | null
}

/** Attaches a subscriber to a connection. */
export type AttachSink = (sink: EventSink) => AttachedStream | undefined

export interface SubscriberRequest {
  readonly tenantId: TenantId
  readonly scope: string
  /** The key used to subscribe. If it is deleted, the subscriber is closed. */
  readonly keyUuid: string
  readonly filters: readonly TopicFilter[]
  /** Otherwise, it only receives topics that are text. */
  readonly takesBinary?: boolean
  /** It also receives sharded channels, and has no seat among the streams over HTTP. */
  readonly isRedis?: boolean
  /** Start after the event with this ID. Null means start with the next event. */
  readonly since: number | null
  /** Epoch of its slot. A shake starts a new epoch and closes all subscribers of earlier ones. */
  readonly epoch: number
}

/** Counts since the process started. */
export interface EventCounters {
  sentFrameCount: number
  slowSubscriberCount: number
}

export interface SubscriberDeps {
  readonly reader: StateReader
  /** Shared by all subscribers of the node. */
  readonly pages: EventPages
  readonly retention: Pick<EventRetention, 'expiredThroughMs'>
  /** Calls the callback in a later turn of the event loop. */
  readonly later: (callback: () => void) => void
  /** Called once when the subscriber has been closed. */
  readonly onEnd: (subscriber: EventSubscriber) => void
  /** The newest event that the hub has offered to all subscribers of the tenant. Null while it is delivering. */
  readonly newestDelivered: () => number | null
  readonly queueCountMax: number
  readonly outlets: Outlets
  /** The subscriber increments them. */
  readonly counters: EventCounters
}

export class EventSubscriber {
  readonly request: SubscriberRequest
  /** What it receives. Only the hub changes them. */
  readonly filters: Set<TopicFilter>
  /** The same for the patterns of a Redis client. */
  clues: Set<Clue> | undefined
  readonly #sink: EventSink
  readonly #deps: SubscriberDeps
  readonly #outlet: Outlet
  #position: number
  #isReplaying: boolean
  #isReplayDue = false

  constructor(request: SubscriberRequest, sink: EventSink, deps: SubscriberDeps) {
    this.request = request
    this.filters = new Set(request.filters)
    this.#sink = sink
    this.#deps = deps
    this.#outlet = deps.outlets.open(request.tenantId, sink, {
      counters: deps.counters,
      onRoom: () => this.#isReplaying && this.#replayLater(),
      onEnd: () => deps.onEnd(this),
    })
    this.#position = request.since ?? deps.reader.eventWindow(request.tenantId).lastEventId
    this.#isReplaying = request.since !== null
    if (this.#isReplaying) this.#replayLater()
  }

  /** Number and size of the waiting frames. */
  get waiting(): { readonly count: number; readonly sizeBytes: number } {
    return { count: this.#outlet.queuedCount, sizeBytes: this.#outlet.queuedBytes }
  }

  /** The newest event up to which everything has been sent. Null if something is still waiting. */
  caughtUpTo(): number | null {
    const newest = this.#outlet.isOpen && !this.#isReplaying ? this.#deps.newestDelivered() : null
    if (newest === null || this.#outlet.sizeBytes > 0) return null
    this.#position = Math.max(this.#position, newest)
    return this.#position
  }

  /** See EventSink. */
  messageCount(topic: string, effort: { left: number }): number {
    return this.#takes(topic) ? (this.#sink.messageCount?.(topic, effort) ?? 1) : 0
  }

  /** See EventSink. */
  patterns(): Iterable<string> {
    return this.#sink.patterns?.() ?? this.request.filters.filter(({ pattern }) => pattern).map(({ topic }) => topic)
  }

  /** Delivers a live event with a matching topic. */
  offer(frame: EventFrame): void {
    if (!this.#outlet.isOpen || this.#isReplaying || frame.eventId === null || frame.eventId <= this.#position) return
    this.#position = frame.eventId
    this.#enqueue(frame)
    if (this.#outlet.queuedBytes > SUBSCRIBER_QUEUE_BYTES_MAX) this.#outlet.drop('unsentEventBytes')
    else if (this.#outlet.queuedCount > this.#deps.queueCountMax) this.#outlet.drop('unsentEvents')
  }

  /** Some live events could not be delivered, so the subscriber reads them from the store until it has caught up. */
  catchUp(): void {
    this.#isReplaying = true
    this.#replayLater()
  }

  /** Closes the subscriber and drops all waiting frames. Does nothing if it is already closed. */
  close(end: StreamEnd): void {
    this.#outlet.close(end)
  }

  #takes(topic: string): boolean {
    return !isBinaryTopic(topic) || this.request[isSharded(topic) ? 'isRedis' : 'takesBinary'] === true
  }

  #enqueue(frame: EventFrame): void {
    if (this.#takes(frame.event?.topic ?? '') && this.#sink.wants?.(frame) !== false) this.#outlet.send(frame)
  }

  /** Replays one page per turn, because there may be millions of events on other topics. */
  #replayLater(): void {
    if (this.#isReplayDue) return
    this.#isReplayDue = true
    this.#deps.later(() => {
      this.#isReplayDue = false
      if (this.#outlet.isOpen && this.#outlet.hasRoom) this.#replay()
    })
  }

  #replay(): void {
    try {
      if (this.#replayPage() > 0) this.#replayLater()
      else this.#isReplaying = false
    } catch {
      this.close(STREAM_ENDS.failed)
    }
  }

  /** Returns the number of events. Reading and switching to live events happen in the same turn, so that no event is missed in between. */
  #replayPage(): number {
    const { reader, pages, retention } = this.#deps
    const { tenantId, scope } = this.request
    const events = pages.read(tenantId, scope, this.#position)
    const { expiredThroughMs } = retention
    const expired = events.findLast(({ timeMs }) => timeMs <= expiredThroughMs)?.eventId
    // One gap also covers the later pages.
    const expiredThrough =
      expired === undefined ? 0 : Math.max(expired, reader.lastEventThrough(tenantId, expiredThroughMs))
    // Read this after the events, so that it includes everything removed before or during the read.
    const goneThrough = Math.max(expiredThrough, reader.eventWindow(tenantId).trimmedThrough)
    if (this.#position < goneThrough) {
      this.#enqueue(gapFrame(this.#position, goneThrough))
      this.#position = goneThrough
    }
    const isWanted = this.#selector()
    for (const { eventId, topic, frame } of events) {
      if (eventId <= this.#position) continue
      this.#passLosses(eventId)
      this.#position = eventId
      // A Redis client is disconnected at once if it is too far behind.
      if (this.#outlet.isOpen && isWanted(topic)) this.#enqueue(frame)
    }
    if (events.length === 0) this.#passLosses(Number.POSITIVE_INFINITY)
    return events.length
  }

  /** Reports events lost in a restore between the position and the event `before`. */
  #passLosses(before: number): void {
    for (;;) {
      const loss = this.#deps.reader.eventLoss(this.request.tenantId, this.#position)
      if (loss === undefined || loss.through >= before) return
      this.#enqueue(gapFrame(Math.max(this.#position, loss.after), loss.through))
      this.#position = loss.through
    }
  }

  #selector(): (topic: string) => boolean {
    if (this.#sink.wants !== undefined) return () => true
    const index = new TopicIndex<true>()
    for (const { pattern, topic } of this.filters) index.add(topic, pattern, true)
    return (topic) => index.match(topic).length > 0
  }
}
