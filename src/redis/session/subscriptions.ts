// The channels and patterns of a connection. All of them together are one subscriber of the tenant's events.
import { must } from '../../base/assert.ts'
import { insiError } from '../../contract/errors.ts'
import { REDIS_EVENT_EFFORT_MAX, REDIS_SUBSCRIPTIONS_MAX, UNSENT_MESSAGES_BYTES_MAX } from '../../contract/limits.ts'
import { STREAM_ENDS } from '../../contract/stream-ends.ts'
import { mayReceive, requireAccess, requireTopic } from '../../services/access/grants.ts'
import type { HeldBytes } from '../../services/admission/memory/byte-budget.ts'
import { outOfClientMemory } from '../../services/admission/memory/client-memory.ts'
import type { Caller } from '../../services/requests/caller.ts'
import type { KeyFeed } from '../../services/streams/changes/key-feed.ts'
import { bytesOfTopic, isSharded } from '../../services/streams/events/binary-topics.ts'
import type { EventService } from '../../services/streams/events/events.ts'
import type { EventFrame } from '../../services/streams/events/frame.ts'
import type { EventSubscriber } from '../../services/streams/events/subscriber.ts'
import { memoryOfFilter } from '../../services/streams/events/topics.ts'
import type { TopicFilter } from '../../services/streams/events/topics.ts'
import type { StateReader } from '../../state/state-reader.ts'
import { databasesOf } from '../nodes/stored-keys.ts'
import { RedisError, closedError } from '../protocol/errors.ts'
import type { Effort } from '../protocol/glob.ts'
import { fromEventData } from '../protocol/messages.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'
import { isServerChannel } from '../protocol/server-channels.ts'
import type { TimeSlicer } from '../protocol/time-slicer.ts'
import { databaseNumberIn, mayBeAboutKeys, notificationsOf } from './key-notifications.ts'
import { Patterns } from './patterns.ts'

/** The heap that a pattern needs in addition to what a channel needs. */
const PATTERN_BYTES = 150
/** Encoding a message takes about as long as comparing this many characters. */
const MESSAGE_EFFORT = 100

/** The message of each event, so that all subscribers share it. */
const MESSAGES = new WeakMap<EventFrame, Buffer>()

export type SubscriptionKind = 'subscribe' | 'psubscribe' | 'ssubscribe'
type Heads = readonly (readonly string[])[]

export interface SubscriptionsOptions {
  readonly events: EventService
  readonly keyNotices: KeyFeed
  readonly reader: StateReader
  /** Counts the memory of the channels and patterns. */
  readonly held: HeldBytes
  readonly slicer: TimeSlicer
  /** Whether it needs a seat among the streams over HTTP. */
  readonly isOverHttp: boolean
  readonly send: (write: (out: ReplyWriter) => void) => void
  /** The connection is about to be closed because of this limit. */
  readonly onLimit: (limit: 'patternEffort') => void
  /** The node has ended the subscriptions. */
  readonly onEnd: () => void
}

export class Subscriptions {
  /** All have their names in the form of topics. See services/streams/events/binary-topics.ts. */
  readonly channels = new Map<string, TopicFilter>()
  readonly #patterns = new Patterns()
  readonly patterns: ReadonlyMap<string, unknown> = this.#patterns.byName
  readonly shards = new Map<string, TopicFilter>()
  readonly #options: SubscriptionsOptions
  #caller: Caller | null = null
  #subscriber: EventSubscriber | undefined
  #endNotices: (() => void) | undefined
  #isClosed = false
  /** It has missed a message, and its connection is being closed. */
  #isCutOff = false

  constructor(options: SubscriptionsOptions) {
    this.#options = options
  }

  /** Each command asks this several times, and most connections have never subscribed. */
  get count(): number {
    if (this.#caller === null) return 0
    return this.channels.size + this.patterns.size + this.shards.size
  }

  of(kind: SubscriptionKind): ReadonlyMap<string, unknown> {
    return kind === 'psubscribe' ? this.patterns : kind === 'subscribe' ? this.channels : this.shards
  }

  #filtersFor(topic: string): Map<string, TopicFilter> {
    return isSharded(topic) ? this.shards : this.channels
  }

  /** `topics` are new. Rejects without changing anything. Afterwards, every event that is published reaches the connection. */
  async add(caller: Caller, kind: SubscriptionKind, topics: ReadonlySet<string>): Promise<void> {
    const { events, held, slicer } = this.#options
    const access = requireAccess(caller, { needs: ['subscribe'] })
    let sizeBytes = 0
    await slicer.each(topics, (topic) => {
      if (kind !== 'psubscribe') requireTopic(access, topic)
      sizeBytes += memoryOf(kind, topic)
    })
    if (this.of(kind).size + topics.size > REDIS_SUBSCRIPTIONS_MAX)
      throw new RedisError(`ERR a connection can have at most ${REDIS_SUBSCRIPTIONS_MAX} subscriptions of this kind`, {
        limit: 'subscriptions',
      })
    const subscriber = (this.#subscriber ??= await this.#begin(caller))
    if (!held.add(sizeBytes)) {
      if (this.count === 0) this.end()
      throw outOfClientMemory()
    }
    this.#caller = caller
    await slicer.each(topics, (topic) => {
      if (mayBeAboutKeys(topic, kind === 'psubscribe')) this.#endNotices ??= this.#hearNotices(caller)
      if (kind === 'psubscribe') {
        const clue = this.#patterns.add(topic, (one) => events.hub.countWithClue(caller.tenantId, one))
        if (clue !== undefined) events.hub.addClue(subscriber, clue)
      } else {
        const filter = { topic, pattern: null }
        this.#filtersFor(topic).set(topic, filter)
        events.hub.addFilter(subscriber, filter)
      }
    })
  }

  remove(kind: SubscriptionKind, name: string): void {
    const { events, held } = this.#options
    if (this.of(kind).has(name)) held.force(-memoryOf(kind, name))
    const clue = kind === 'psubscribe' ? this.#patterns.delete(name) : undefined
    const filter = kind === 'psubscribe' ? undefined : this.#filtersFor(name).get(name)
    if (filter !== undefined) this.#filtersFor(name).delete(name)
    if (this.count === 0) this.end()
    if (this.#subscriber === undefined) return
    if (clue !== undefined) events.hub.deleteClue(this.#subscriber, clue)
    if (filter !== undefined) events.hub.deleteFilter(this.#subscriber, filter)
  }

  end(): void {
    this.channels.clear()
    this.#patterns.clear()
    this.shards.clear()
    this.#endNotices?.()
    this.#endNotices = undefined
    this.#options.held.release()
    const subscriber = this.#subscriber
    this.#subscriber = undefined
    subscriber?.close(STREAM_ENDS.left)
  }

  /** The client is gone, perhaps while it was subscribing. */
  close(): void {
    this.#isClosed = true
    this.end()
  }

  async #begin(caller: Caller): Promise<EventSubscriber> {
    const admission = await this.#options.events.admit(caller, {
      topics: [],
      since: null,
      takesBinary: true,
      isRedis: !this.#options.isOverHttp,
    })
    if (this.#isClosed) {
      admission.cancel()
      throw closedError()
    }
    let hasBegun = false
    let heads: Heads = []
    const subscriber = admission.attach({
      // A client that has missed events is not told, as with Redis.
      wants: ({ event }) =>
        (heads = event !== null && this.mayGet(event.topic) ? this.headsOf(event.topic) : []).length > 0,
      messageCount: (topic, effort) => this.#messageCount(topic, effort),
      patterns: () => this.patterns.keys(),
      // The connection's outbox takes over at once, so each frame is sent right after wants().
      send: (frame, onSent) => {
        this.#send(frame, heads)
        heads = []
        onSent()
      },
      close: () => {
        if (hasBegun && this.#subscriber === subscriber) this.#options.onEnd()
      },
    })
    if (subscriber === undefined) throw insiError('NODE_STOPPING')
    hasBegun = true
    return subscriber
  }

  #hearNotices(caller: Caller): () => void {
    const { keyNotices, onEnd, reader, send } = this.#options
    const notifyBits = (): number => reader.tenant(caller.tenantId)?.notifyBits ?? 0
    return keyNotices.listen(caller.tenantId, {
      onChanges: (changes) =>
        send((out) => {
          for (const [topic, message] of notificationsOf(changes, caller, notifyBits())) {
            if (this.#isCutOff || out.sizeBytes > UNSENT_MESSAGES_BYTES_MAX) return
            if (mayReceive(caller, topic)) writeMessages(out, this.headsOf(topic), message)
          }
        }),
      onMissed: (space) => {
        const isAffected = (name: string): boolean => {
          const number = databaseNumberIn(name)
          if (number !== null) return reader.databaseOf(caller.tenantId, number).space === space
          return mayBeAboutKeys(name, true) && databasesOf({ reader }, caller).some((one) => one.space === space)
        }
        if (notifyBits() !== 0 && [this.channels, this.patterns].some((all) => all.keys().some(isAffected))) onEnd()
      },
    })
  }

  /** Whether an event may reach the client. This is checked on delivery, so it does not matter which route or node has accepted the event. */
  mayGet(topic: string): boolean {
    return this.#caller !== null && mayReceive(this.#caller, topic) && !isServerChannel(topic)
  }

  /** When `effort` is used up, the connection counts once, because counting must not delay others. */
  #messageCount(topic: string, effort: Effort): number {
    if (!this.mayGet(topic)) return 0
    if (isSharded(topic)) return Number(this.shards.has(topic))
    const patterns = effort.left < 0 ? null : this.#patterns.matching(topic, effort)
    return patterns === null ? 1 : Number(this.channels.has(topic)) + patterns.length
  }

  #send(frame: EventFrame, heads: Heads): void {
    const message = MESSAGES.get(frame) ?? fromEventData(must(frame.event, 'only events are wanted').data)
    MESSAGES.set(frame, message)
    this.#options.send((out) => writeMessages(out, heads, message))
  }

  /** How each of the messages begins that the connection gets for an event. Ends the connection if finding out would delay others. */
  headsOf(topic: string): Heads {
    if (this.#isCutOff) return []
    if (isSharded(topic)) return this.shards.has(topic) ? [['smessage', topic]] : []
    const effort = { left: REDIS_EVENT_EFFORT_MAX }
    const patterns = this.#patterns.matching(topic, effort)
    this.#options.events.hub.spentEffort +=
      REDIS_EVENT_EFFORT_MAX - effort.left + MESSAGE_EFFORT * (patterns?.length ?? 0)
    if (patterns === null) {
      this.#isCutOff = true
      this.#options.onLimit('patternEffort')
      this.#options.onEnd()
      return []
    }
    const heads = patterns.map((pattern) => ['pmessage', pattern, topic])
    return this.channels.has(topic) ? [['message', topic], ...heads] : heads
  }
}

/** Names have no wildcards for the index, whatever they look like. */
const memoryOf = (kind: SubscriptionKind, name: string): number =>
  memoryOfFilter({ topic: name, pattern: null }) + (kind === 'psubscribe' ? PATTERN_BYTES : 0)

/** Stops at a size for which the client is disconnected anyway. */
function writeMessages(out: ReplyWriter, heads: Heads, message: Buffer): void {
  for (const head of heads) if (out.sizeBytes <= UNSENT_MESSAGES_BYTES_MAX) writeMessage(out, head, message)
}

export function writeMessage(out: ReplyWriter, head: readonly string[], message: Buffer): void {
  out.push(head.length + 1)
  for (const text of head) out.bytes(bytesOfTopic(text))
  out.bytes(message)
}
