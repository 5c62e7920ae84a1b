// Checks that the subscriber of a topic receives every acknowledged event, once and in order. Forgets the events that it has checked.
import { must } from '../base/assert.ts'
import type { Floor, RealTimeOrder } from '../check/real-time-order.ts'
import { findStreamAnomaly, positionOf } from '../check/stream-order.ts'
import type { Expected, Received } from '../check/stream-order.ts'
import { violation } from './guarantees.ts'
import type { RecordedOperation, Violation } from './guarantees.ts'
import { LATE_MS } from './key-history.ts'

export interface PublishCall {
  readonly operation: RecordedOperation
  /** The event, as JSON. Unique in the run. */
  readonly json: string
  /** The ID of the event will be higher than this. */
  readonly floor: Floor<RecordedOperation>
}

export class EventHistory {
  /** The order of all events in the cluster. */
  readonly #order: RealTimeOrder<RecordedOperation>
  readonly #inProgress = new Set<PublishCall>()
  /** Events published without a response, by JSON. Their IDs are unknown. */
  readonly #unknown = new Map<string, PublishCall>()
  /** Acknowledged events that the subscriber must still receive, by ID. */
  readonly #expected = new Map<number, PublishCall>()
  #received: Received[] = []
  /** Everything up to this ID has been checked. */
  #position = 0

  constructor(order: RealTimeOrder<RecordedOperation>) {
    this.#order = order
  }

  /** Number of events that the subscriber has not received, or that are not checked yet. */
  get openCount(): number {
    return this.#expected.size + this.#received.length
  }

  /** The event ID after which the subscriber's next connection must start. */
  get resumeAfter(): number {
    return this.#received.length > 0 ? positionOf(this.#received) : this.#position
  }

  begin(operation: RecordedOperation, json: string): PublishCall {
    const call = { operation, json, floor: this.#order.floor }
    this.#inProgress.add(call)
    return call
  }

  published(call: PublishCall, eventId: number): Violation | null {
    const { floor, operation } = call
    this.#inProgress.delete(call)
    this.#expected.set(eventId, call)
    if (this.#order.end(operation, eventId, { floor, isWrite: true })) return this.#check()
    return violation('events', `An event got ID ${eventId}, but ${floor.rank} already existed`, floor.by, operation)
  }

  rejected(call: PublishCall): void {
    this.#inProgress.delete(call)
  }

  unknown(call: PublishCall): void {
    this.#inProgress.delete(call)
    this.#unknown.set(call.json, call)
  }

  received(one: Received): Violation | null {
    this.#received.push(one)
    return this.#check()
  }

  /** The first event that the subscriber still has to receive. At the end of a run, there must be none. */
  findMissing(): Violation | null {
    if (this.#expected.size === 0) return null
    const eventId = Math.min(...this.#expected.keys())
    const message = `A subscriber never received event ${eventId}. In total, ${this.#expected.size} are missing`
    return violation('events', message, this.#expected.get(eventId)?.operation)
  }

  /** Checks the received events up to the lowest ID that an event in progress may still get. */
  #check(): Violation | null {
    const settled = Math.min(...[...this.#inProgress].map(({ floor }) => floor.rank))
    const isSettled = (one: Received): boolean => (one.type === 'gap' ? one.through : one.position) <= settled
    const open = this.#received.findIndex((one) => !isSettled(one))
    const ready = open === -1 ? this.#received : this.#received.slice(0, open)
    if (ready.length === 0) return null
    for (const one of ready) if (one.type === 'item') this.#recognize(one)
    const expected = [...this.#expected].map(([position, { json }]): Expected => ({ position, json }))
    expected.sort((one, other) => one.position - other.position)
    const start: Received = { type: 'begin', position: this.#position, isNew: true }
    const anomaly = findStreamAnomaly([start, ...ready], expected)
    this.#position = Math.max(this.#position, positionOf(ready))
    this.#received = this.#received.slice(ready.length)
    const checked = [...this.#expected].filter(([eventId]) => eventId <= this.#position)
    for (const [eventId, { operation }] of checked) {
      this.#expected.delete(eventId)
      this.#forgetUnknown(operation)
    }
    if (anomaly === null) return null
    const operations = checked.slice(-3).map(([, { operation }]) => operation)
    return violation('events', `A subscriber ${anomaly}`, ...operations)
  }

  /** Forgets events that can no longer arrive, because the subscriber has received one that was published much later. */
  #forgetUnknown({ startedMs }: RecordedOperation): void {
    for (const [json, { operation }] of this.#unknown) {
      if ((operation.endedMs ?? Number.POSITIVE_INFINITY) + LATE_MS < startedMs) this.#unknown.delete(json)
    }
  }

  /** An event published without a response gets the ID with which it was received. */
  #recognize({ json, position }: Extract<Received, { type: 'item' }>): void {
    if (this.#expected.has(position) || !this.#unknown.has(json)) return
    this.#expected.set(position, must(this.#unknown.get(json), 'just found'))
    this.#unknown.delete(json)
  }
}
