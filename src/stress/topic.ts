// The events of a tenant: publishes them, keeps a subscriber connected, and checks what it receives.
import { delay } from '../base/clock.ts'
import type { Timer } from '../base/clock.ts'
import type { InsiEvent, Subscription } from '../client/events.ts'
import type { Due } from './sender.ts'
import { EventHistory } from './event-history.ts'
import type { Violation } from './guarantees.ts'
import type { TenantContext } from './tenants.ts'

/**
 * If the subscriber is this far behind, no more events are published. They would fill the memory, and the cluster could delete them before
 * they are delivered.
 */
const OPEN_EVENTS_MAX = 2_000
const OPEN_EVENTS_BYTES_MAX = 16 * 2 ** 20
const RECONNECT_PAUSE_MS = 100
/** How long the subscriber stays connected, and how long it is away. */
const STAY_MS_MAX = 20_000
const AWAY_MS_MAX = 3_000
const TOPIC = 'fwit-t'
/** How much of an unexpected event is shown. */
const UNKNOWN_CHARS_MAX = 100

export class Topic {
  readonly #context: TenantContext
  readonly #history: EventHistory
  /** When each event was due, by the ID of the operation that published it. */
  readonly #dueMs = new Map<number, number>()
  /** Events that were due before this time could not be delivered immediately, so their latency is meaningless. */
  #awayUntilMs = 0
  #isBroken = false

  constructor(context: TenantContext) {
    this.#context = context
    this.#history = new EventHistory(context.events)
  }

  async publish(due: Due): Promise<void> {
    const { apiKey, sender, name, texts } = this.#context
    const openMax = Math.min(OPEN_EVENTS_MAX, OPEN_EVENTS_BYTES_MAX / texts.sizeBytes)
    if (this.#history.openCount >= openMax) return
    const operation = sender.operation(`publish ${name}`)
    const call = this.#history.begin(operation, nameOf(operation.id))
    this.#dueMs.set(operation.id, due.dueMs)
    const outcome = await sender.call({
      apiKey,
      operation,
      send: ({ events }) => events.publish(TOPIC, texts.of(operation.id)),
      describe: (eventId) => `event ${eventId}`,
      due,
    })
    if (outcome.type === 'ok') {
      this.#judge(this.#history.published(call, outcome.value))
      return
    }
    this.#dueMs.delete(operation.id)
    if (outcome.type === 'unknown') this.#history.unknown(call)
    else this.#history.rejected(call)
  }

  /**
   * Receives events until `signal` aborts. Whenever a connection ends, continues on another node after the last event. Also disconnects on
   * its own for a while, so that missed events have to be delivered later.
   */
  async subscribe(signal: AbortSignal): Promise<void> {
    const { sender, random } = this.#context
    const { clock } = sender
    while (!signal.aborted) {
      let awayMs = RECONNECT_PAUSE_MS
      let leaving: Timer | undefined
      try {
        const subscription = await this.#connect(signal)
        leaving = clock.after(random.int(STAY_MS_MAX), () => {
          awayMs = random.int(AWAY_MS_MAX)
          this.#awayUntilMs = clock.monotonicMs() + awayMs
          subscription?.close()
        })
        if (subscription !== null) for await (const event of subscription) this.#receive(event)
      } catch {
        // The connection was lost. The checker notices if events are missing.
      }
      leaving?.cancel()
      await delay(clock, awayMs, signal).catch(() => {})
    }
  }

  async #connect(signal: AbortSignal): Promise<Subscription | null> {
    const { apiKey, sender, name } = this.#context
    const since = this.#history.resumeAfter
    const outcome = await sender.call({
      apiKey,
      operation: sender.operation(`subscribe ${name}`),
      send: ({ events }) => events.subscribe(TOPIC, { since, signal }),
      describe: () => `after event ${since}`,
    })
    if (outcome.type !== 'ok') return null
    this.#judge(this.#history.received({ type: 'begin', position: since, isNew: false }))
    return outcome.value
  }

  /** Whether the subscriber has received everything. */
  get isComplete(): boolean {
    return this.#isBroken || this.#history.findMissing() === null
  }

  /** Reports missing events. Call this at the end, when the subscriber has had enough time. */
  finish(): void {
    this.#judge(this.#history.findMissing())
  }

  #receive({ data, gap, id: position = 0 }: InsiEvent): void {
    const { sender, texts } = this.#context
    if (gap !== undefined) {
      const { missedAfter: after, missedThrough: through } = gap
      this.#judge(this.#history.received({ type: 'gap', after, through, trimmedThrough: 0 }))
      return
    }
    const id = typeof data === 'string' ? texts.idOf(data) : null
    const dueMs = this.#dueMs.get(id ?? 0)
    this.#dueMs.delete(id ?? 0)
    const isMeasured = dueMs !== undefined && dueMs >= this.#awayUntilMs
    if (isMeasured) sender.measurements.record('deliver', sender.clock.monotonicMs() - dueMs)
    sender.scorecard.checked('events')
    const json = id === null ? JSON.stringify(data).slice(0, UNKNOWN_CHARS_MAX) : nameOf(id)
    this.#judge(this.#history.received({ type: 'item', position, json }))
  }

  /** Reports only the first violation, because further ones would only be consequences. */
  #judge(found: Violation | null): void {
    if (found === null || this.#isBroken) return
    this.#isBroken = true
    this.#context.sender.scorecard.broken(found)
  }
}

/** A short name for an event, because its data is long. The explanation of a violation shows operations with the same number. */
function nameOf(operationId: number): string {
  return `#${operationId}`
}
