// Events: publishing them through the log, and subscriptions on this node.
import { insiError } from '../../../contract/errors.ts'
import { STREAM_ENDS } from '../../../contract/stream-ends.ts'
import type { StreamEnd } from '../../../contract/stream-ends.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import type { CommonParts, Parts } from '../../parts.ts'
import type { Caller } from '../../requests/caller.ts'
import type { RequestOf } from '../../requests/operation-commands.ts'
import type { RegularWork } from '../../requests/regular-work.ts'
import { refusalOfStream } from '../../requests/stream-access.ts'
import { StreamSeats } from './stream-seats.ts'
import type { StreamSeatsOptions } from './stream-seats.ts'
import { EventHub } from './hub.ts'
import type { EventHubDeps } from './hub.ts'
import type { EventSink, EventSubscriber, SubscriberRequest } from './subscriber.ts'
import { createSlotReclaimer, SubscriptionSlots } from './subscription-slots.ts'
import type { LiveMembers } from './subscription-slots.ts'
import { parsePattern } from './topics.ts'
import type { TopicFilter } from './topics.ts'

/** Subscribers are disconnected over this period when the node stops, so that they do not all reconnect at once. */
const SUBSCRIBER_DRAIN_SPREAD_MS = 1_000

export interface EventServiceDeps
  extends CommonParts, Parts<'commandOf' | 'shares'>, Pick<EventHubDeps, 'outlets' | 'queueCountMax' | 'retention'> {
  /** Maximum number of subscribers on this node, whatever their protocol. */
  readonly subscribersMax: number
  /** For the subscribers and watches over HTTP. */
  readonly httpSeats: StreamSeats
  /** Called when a subscriber is closed because of a limit. */
  readonly onLimit: StreamSeatsOptions['onEnded']
  readonly liveMembers: LiveMembers
}

export interface SubscribeRequest {
  /** Topics and patterns. An event is delivered once, even if several match. */
  readonly topics: readonly string[]
  /** Whether patterns also match topics that are not text. */
  readonly takesBinary?: boolean
  readonly isRedis?: boolean
  /** Start after the event with this ID. Null means start with the next event. */
  readonly since: number | null
}

/** Permission to open a connection. Either attach() or cancel() must be called, exactly once. */
export interface EventReservation {
  /** Every event after this ID is delivered, or can be requested with `since`. */
  readonly beginsAfter: number
  /** Returns undefined if the key or the slot no longer exists. In that case, the sink has been closed with the reason. */
  attach(sink: EventSink): EventSubscriber | undefined
  cancel(): void
}

export class EventService {
  readonly hub: EventHub
  readonly #deps: EventServiceDeps
  /** Enforces the tenant's limit, which applies to all nodes together. */
  readonly #slots: SubscriptionSlots
  readonly #reclaimer: RegularWork
  /** Enforces the limit of this node. */
  readonly #seats: StreamSeats
  #isStopping = false

  constructor(deps: EventServiceDeps) {
    this.#deps = deps
    this.#slots = new SubscriptionSlots(deps)
    this.#reclaimer = createSlotReclaimer(deps, deps.liveMembers)
    this.#seats = new StreamSeats({
      countMax: () => deps.subscribersMax,
      refusal: (countMax) => ({
        code: 'TOO_MANY_CONNECTIONS',
        limit: 'streams',
        text: `this node has too many subscribers. The limit is ${countMax}`,
      }),
      endOne: (tenantId) => this.hub.closeOldest(tenantId, STREAM_ENDS.seatNeeded, () => true),
      onEnded: deps.onLimit,
    })
    this.hub = new EventHub({ ...deps, onEnd: (request) => this.#leave(request) })
  }

  start(): void {
    this.#slots.start()
    this.#reclaimer.start()
  }

  /** Resolves with the ID of the event once it is committed. Rejects with EVENTS_LIMIT_EXCEEDED. */
  async publish(caller: Caller, event: RequestOf<'publish'>): Promise<number> {
    const { commandOf, proposer } = this.#deps
    return (await proposer.applyFor(caller, commandOf(caller, { op: 'publish', ...event }))).eventId ?? 0
  }

  /**
   * Reserves a slot for a subscriber before its connection is opened. Rejects with INVALID_TOPIC, TOO_MANY_CONNECTIONS,
   * SUBSCRIBER_LIMIT_EXCEEDED, INVALID_PARAMETER if `since` is newer than the newest event, or with any error of a proposal.
   */
  async admit(
    caller: Caller,
    { since, takesBinary = false, isRedis = false, topics }: SubscribeRequest,
  ): Promise<EventReservation> {
    const filters = topics.map(filterOf)
    if (this.#isStopping) throw insiError('NODE_STOPPING')
    const { tenantId } = caller
    const allSeats = this.#seatsFor(isRedis)
    for (const seats of allSeats) seats.check(tenantId)
    if (since !== null) await this.#checkSince(caller, since)
    const epoch = await this.#slots.acquire(caller)
    const taken: StreamSeats[] = []
    try {
      for (const seats of allSeats) {
        seats.take(tenantId)
        taken.push(seats)
      }
    } catch (error) {
      for (const seats of taken) seats.release(tenantId)
      this.#slots.release(tenantId, epoch)
      throw error
    }
    return this.#reservation(caller, since, { filters, takesBinary, isRedis }, epoch)
  }

  /** Ends the tenant's oldest subscriber over HTTP, because another tenant needs its seat. Returns false if there is none. */
  endOldest(tenantId: TenantId): boolean {
    return this.hub.closeOldest(tenantId, STREAM_ENDS.seatNeeded, ({ isRedis }) => isRedis !== true)
  }

  /** Closes the caller's subscriptions on this node and returns their number. */
  purge(caller: Caller): number {
    return this.hub.closeTenant(caller.tenantId, STREAM_ENDS.purged)
  }

  /** Closes the caller's subscriptions on all nodes. Resolves with the number of freed slots. */
  async shake(caller: Caller): Promise<number> {
    const { clock, proposer } = this.#deps
    const command = { timeMs: clock.nowMs(), tenantId: caller.tenantId }
    return (await proposer.applyFor(caller, { type: 'subscription.shake', ...command })).removedCount ?? 0
  }

  /** Rejects new subscribers, closes the existing ones within SUBSCRIBER_DRAIN_SPREAD_MS and releases their slots. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#reclaimer.stop()
    // A few subscribers can reconnect at the same time. Only large numbers have to be spread out.
    const spreadMs = Math.min(SUBSCRIBER_DRAIN_SPREAD_MS, this.hub.count)
    await this.hub.closeAll(STREAM_ENDS.stopping, spreadMs)
    await this.#slots.stop()
  }

  /** An ID can be newer than this node's state, but not newer than the cluster's. */
  async #checkSince(caller: Caller, since: number): Promise<void> {
    const { readGate, reader } = this.#deps
    if (since <= reader.eventWindow(caller.tenantId).lastEventId) return
    await readGate.enter(caller, 'linearizable')
    const { lastEventId } = reader.eventWindow(caller.tenantId)
    if (since > lastEventId) {
      throw insiError('INVALID_PARAMETER', `Invalid since parameter: the ID of the newest event is ${lastEventId}`)
    }
  }

  #reservation(
    caller: Caller,
    since: number | null,
    wanted: Pick<SubscriberRequest, 'filters' | 'takesBinary' | 'isRedis'>,
    epoch: number,
  ): EventReservation {
    const { reader } = this.#deps
    const { tenantId, scope, presentedKeyUuid } = caller
    const newest = (): number => reader.eventWindow(tenantId).lastEventId
    const beginsAfter = since ?? newest()
    const leave = (): void => this.#leave({ ...wanted, tenantId, epoch })
    return {
      beginsAfter,
      attach: (sink) => {
        const end = this.#endOf(caller, epoch)
        if (end !== null) {
          leave()
          sink.close(end)
          return undefined
        }
        // Events published while the connection was being opened are read from the store.
        const from = since ?? (newest() > beginsAfter ? beginsAfter : null)
        return this.hub.attach({ tenantId, scope, keyUuid: presentedKeyUuid, ...wanted, since: from, epoch }, sink)
      },
      cancel: leave,
    }
  }

  #seatsFor(isRedis: boolean): readonly StreamSeats[] {
    return isRedis ? [this.#seats] : [this.#seats, this.#deps.httpSeats]
  }

  #leave({ tenantId, epoch, isRedis = false }: Pick<SubscriberRequest, 'tenantId' | 'epoch' | 'isRedis'>): void {
    for (const seats of this.#seatsFor(isRedis)) seats.release(tenantId)
    this.#slots.release(tenantId, epoch)
  }

  /** Why an admitted subscription must end before it starts, or null. */
  #endOf(caller: Caller, epoch: number): StreamEnd | null {
    const { reader } = this.#deps
    const refusal = refusalOfStream(reader, caller)
    if (refusal !== null) return refusal
    if (epoch < reader.subscriptionEpoch(caller.tenantId)) return STREAM_ENDS.shaken
    return this.#isStopping ? STREAM_ENDS.stopping : null
  }
}

/** Throws INVALID_TOPIC. */
export function filterOf(topic: string): TopicFilter {
  const pattern = parsePattern(topic)
  if (pattern !== undefined) return { topic, pattern }
  throw insiError(
    'INVALID_TOPIC',
    'Invalid topic: * must be a whole word between dots or colons, and > must be the whole last word after a dot',
  )
}
