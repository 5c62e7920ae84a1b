// The channels and patterns of a connection. All of them together are one subscriber of the entity's events.
import { must } from '../../base/assert.ts'
import { insiError } from '../../contract/errors.ts'
import { STREAM_ENDS } from '../../contract/stream-ends.ts'
import { mayReceive, requireAccess, requireTopic } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/core/caller.ts'
import { bytesOfTopic, isSharded, latin1OfTopic } from '../../services/events/binary-topics.ts'
import type { EventService } from '../../services/events/events.ts'
import type { EventFrame } from '../../services/events/frame.ts'
import type { EventSubscriber } from '../../services/events/subscriber.ts'
import { memoryOfFilter } from '../../services/events/topics.ts'
import type { TopicFilter } from '../../services/events/topics.ts'
import type { HeldBytes } from '../../services/fairness/byte-budget.ts'
import { outOfClientMemory } from '../../services/fairness/client-memory.ts'
import type { KeyFeed } from '../../services/changes/key-feed.ts'
import type { StateReader } from '../../state/state-reader.ts'
import { databasesOf } from '../cluster/stored-keys.ts'
import { RedisError } from '../protocol/errors.ts'
import { channelGlobOf } from '../protocol/glob.ts'
import type { Effort } from '../protocol/glob.ts'
import { fromEventData } from '../protocol/messages.ts'
import type { Pace } from '../protocol/pace.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'
import { isServerChannel } from '../protocol/server-channels.ts'
import { UNSENT_MESSAGES_BYTES_MAX } from './connection-memory.ts'
import { databaseNumberIn, mayBeAboutKeys, notificationsOf } from './key-notifications.ts'

/** Characters that are compared again while the patterns of a connection are matched with an event. */
const REDIS_EVENT_EFFORT_MAX = 100_000
/** Per connection. Each event is compared with all patterns. */
const COUNTS_MAX = { subscribe: 100_000, psubscribe: 10_000, ssubscribe: 100_000 }

/** Patterns do not end at dots like those of other subscribers, so a connection with patterns receives everything and selects by itself. */
const EVERYTHING: TopicFilter = { topic: '>', pattern: ['>'] }

export type SubscriptionKind = keyof typeof COUNTS_MAX

export interface SubscriptionsOptions {
  readonly events: EventService
  readonly keyNotices: KeyFeed
  readonly reader: StateReader
  /** Counts the memory of the channels and patterns. */
  readonly held: HeldBytes
  readonly pace: Pace
  /** Sends what `write` writes, which returns whether its memory is already counted. `onSent` is called when it has been written to the network. */
  readonly send: (write: (out: ReplyWriter) => boolean, onSent?: () => void) => void
  /** The node has ended the subscriptions. */
  readonly onEnd: () => void
}

export class Subscriptions {
  /** All have their names in the form of topics. See services/events/binary-topics.ts. */
  readonly channels = new Map<string, TopicFilter>()
  readonly patterns = new Map<string, (latin1: string, effort: Effort) => boolean>()
  readonly shards = new Map<string, TopicFilter>()
  readonly #options: SubscriptionsOptions
  #caller: Caller | null = null
  #subscriber: EventSubscriber | undefined
  #endNotices: (() => void) | undefined
  #isClosed = false

  constructor(options: SubscriptionsOptions) {
    this.#options = options
  }

  get count(): number {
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
    const { events, held, pace } = this.#options
    const access = requireAccess(caller, { needs: ['subscribe'] })
    let sizeBytes = 0
    await pace.each(topics, (topic) => {
      if (kind !== 'psubscribe') requireTopic(access, topic)
      sizeBytes += memoryOf(topic)
    })
    if (this.of(kind).size + topics.size > COUNTS_MAX[kind])
      throw new RedisError(`ERR a connection can have at most ${COUNTS_MAX[kind]} subscriptions of this kind`)
    const subscriber = (this.#subscriber ??= await this.#begin(caller))
    if (!held.add(sizeBytes)) {
      if (this.count === 0) this.end()
      throw outOfClientMemory()
    }
    this.#caller = caller
    await pace.each(topics, (topic) => {
      if (mayBeAboutKeys(topic, kind === 'psubscribe')) this.#endNotices ??= this.#hearNotices(caller)
      if (kind === 'psubscribe') {
        if (this.patterns.size === 0) events.hub.addFilter(subscriber, EVERYTHING)
        this.patterns.set(topic, channelGlobOf(latin1OfTopic(topic)))
      } else {
        const filter = { topic, pattern: null }
        this.#filtersFor(topic).set(topic, filter)
        events.hub.addFilter(subscriber, filter)
      }
    })
  }

  remove(kind: SubscriptionKind, name: string): void {
    if (this.of(kind).has(name)) this.#options.held.force(-memoryOf(name))
    const filter = kind === 'psubscribe' ? EVERYTHING : this.#filtersFor(name).get(name)
    const isGone =
      kind === 'psubscribe'
        ? this.patterns.delete(name) && this.patterns.size === 0
        : this.#filtersFor(name).delete(name)
    if (this.count === 0) this.end()
    else if (isGone && filter !== undefined && this.#subscriber !== undefined) {
      this.#options.events.hub.deleteFilter(this.#subscriber, filter)
    }
  }

  end(): void {
    this.channels.clear()
    this.patterns.clear()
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
      takesSharded: true,
    })
    if (this.#isClosed) {
      admission.cancel()
      throw new RedisError('ERR the connection was closed')
    }
    let hasBegun = false
    const subscriber = admission.attach({
      // A client that has missed events is not told, as with Redis.
      wants: ({ event }) => event !== null && this.#wants(event.topic),
      messageCount: (topic, effort) => this.#messageCount(topic, effort),
      send: (frame, onSent) => this.#send(frame, onSent),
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
    const notifyBits = (): number => reader.entity(caller.entityId)?.notifyBits ?? 0
    return keyNotices.listen(caller.entityId, {
      onChanges: (changes) =>
        send((out) => {
          for (const [topic, message] of notificationsOf(changes, caller, notifyBits())) {
            const patterns = mayReceive(caller, topic) ? this.#patternsFor(topic) : undefined
            if (patterns === null) return (onEnd(), false)
            for (const head of patterns ? this.headsOf(topic, patterns) : []) {
              if (out.sizeBytes > UNSENT_MESSAGES_BYTES_MAX) return false
              writeMessage(out, head, message)
            }
          }
          return false
        }),
      onMissed: (space) => {
        const isAffected = (name: string): boolean => {
          const number = databaseNumberIn(name)
          if (number !== null) return reader.databaseOf(caller.entityId, number).space === space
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

  #wants(topic: string): boolean {
    if (!this.mayGet(topic)) return false
    const matching = this.#patternsFor(topic)
    if (matching === null) this.#options.onEnd()
    return this.#filtersFor(topic).has(topic) || (matching ?? []).length > 0
  }

  /** When `effort` is used up, the connection counts once, because counting must not delay others. */
  #messageCount(topic: string, effort: Effort): number {
    if (!this.mayGet(topic)) return 0
    if (isSharded(topic)) return Number(this.shards.has(topic))
    let count = Number(this.channels.has(topic))
    const latin1 = latin1OfTopic(topic)
    try {
      for (const [pattern, matches] of this.patterns) {
        effort.left -= pattern.length
        if (effort.left < 0) return 1
        if (matches(latin1, effort)) count += 1
      }
    } catch {
      return 1
    }
    return count
  }

  #send({ event }: EventFrame, onSent: () => void): void {
    const { data, topic } = must(event, 'only events are wanted')
    const message = fromEventData(data)
    this.#options.send((out) => {
      const heads = this.headsOf(topic)
      for (const head of heads) writeMessage(out, head, message)
      // The subscriber counts an event once, but it is sent once for each pattern that matches.
      return heads.length <= 1
    }, onSent)
  }

  /** How each of the messages begins that the connection gets for an event. */
  headsOf(topic: string, patterns = this.#patternsFor(topic)): readonly (readonly string[])[] {
    if (this.shards.has(topic)) return [['smessage', topic]]
    const heads = (patterns ?? []).map((pattern) => ['pmessage', pattern, topic])
    return this.channels.has(topic) ? [['message', topic], ...heads] : heads
  }

  /** Null if comparing them takes so long that it would delay others. */
  #patternsFor(topic: string): readonly string[] | null {
    if (this.patterns.size === 0 || isSharded(topic)) return []
    const effort = { left: REDIS_EVENT_EFFORT_MAX }
    const latin1 = latin1OfTopic(topic)
    try {
      const found: string[] = []
      for (const [pattern, matches] of this.patterns) if (matches(latin1, effort)) found.push(pattern)
      return found
    } catch {
      return null
    }
  }
}

/** Names have no wildcards for the index, whatever they look like. */
const memoryOf = (name: string): number => memoryOfFilter({ topic: name, pattern: null })

export function writeMessage(out: ReplyWriter, head: readonly string[], message: Buffer): void {
  out.push(head.length + 1)
  for (const text of head) out.bytes(bytesOfTopic(text))
  out.bytes(message)
}
