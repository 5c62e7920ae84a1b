// A subscriber or watcher. It connects to a random node. Whenever the connection ends, it resumes on a random node at its last position.
import { InsiError, messageOf } from '../../../src/base/errors.ts'
import { positionOf } from '../../../src/check/stream-order.ts'
import type { Received } from '../../../src/check/stream-order.ts'
import type { StreamEnd } from '../../../src/contract/stream-ends.ts'
import type { Replica } from '../../../src/replication/replica/replica.ts'
import type { Caller } from '../../../src/services/requests/caller.ts'
import type { Services } from '../../../src/services/services.ts'
import type { EventFrame } from '../../../src/services/streams/events/frame.ts'
import type { EventSink } from '../../../src/services/streams/events/subscriber.ts'
import type { SimClock } from './sim-clock.ts'
import type { SimNode } from './sim-node.ts'
import type { SimRandom } from './sim-random.ts'
import type { SimTrace } from './sim-trace.ts'
import type { Interest } from '../checks/expected-stream.ts'

/** The default of `events.retain`. */
const RETAIN_MS = 3_600_000
const THINK_MS_MAX = 150
/** How often a stream disconnects by itself. Each stream uses one of these rates. */
const LEAVE_RATES = [0.01, 0.1] as const
/** How often a stream that disconnects by itself does not come back. */
const RETIRE_RATE = 0.3
/** How long the network takes to accept a frame. */
const SEND_MS_MAX = 20
const LEFT: StreamEnd = { code: 1000, reason: 'left' }
const FAILED_CODE = 1011
const KEY_DELETED_CODE = 4401
const CHANGES_LOST_CODE = 4410

/** All error codes that an attempt to connect may return. */
const ANSWERS = new Set([
  'NO_LEADER',
  'OVERLOADED',
  'DISK_FULL',
  'NODE_STOPPING',
  'NODE_QUARANTINED',
  'OUTCOME_UNKNOWN',
  'READ_TIMEOUT',
  'SUBSCRIBER_LIMIT_EXCEEDED',
  'WATCH_TOO_OLD',
  'AUTHENTICATION_FAILED',
  'ENTITY_RESTORED',
])

interface Session {
  readonly node: SimNode
  readonly replica: Replica
  close: (() => void) | null
  isOpen: boolean
}

interface StreamWorld {
  readonly clock: SimClock
  readonly trace: SimTrace
}

export class SimStream {
  readonly caller: Caller
  readonly interest: Interest
  readonly #topic: string
  readonly received: Received[] = []
  readonly #world: StreamWorld
  readonly #random: SimRandom
  /** For reports. */
  readonly name: string
  readonly #leaveRate: number
  #session: Session | null = null
  /** Do not disconnect anymore. */
  #isSettling = false
  /** The next connection starts without a position, because this is the first one or because changes were lost. */
  #isNew = true
  /** The error code of the last attempt to connect, if it failed. */
  refusal: string | null = null
  /** A node has reported that the API key was deleted. */
  isRevoked = false
  /** The stream has disconnected and will not come back. */
  isRetired = false

  constructor(
    world: StreamWorld,
    random: SimRandom,
    what: { readonly caller: Caller; readonly interest: Interest; readonly topic: string },
  ) {
    this.#world = world
    this.#random = random
    this.#leaveRate = random.pick(LEAVE_RATES)
    this.caller = what.caller
    this.interest = what.interest
    this.#topic = what.topic
    this.name = `${what.interest.type} ${what.topic} of ${what.caller.tenantId} (${what.caller.kind})`
  }

  /** The member to which it is connected, or null. */
  get memberId(): string | null {
    const session = this.#session
    return session?.isOpen === true && session.node.replica === session.replica ? session.node.memberId : null
  }

  get position(): number {
    return positionOf(this.received)
  }

  settle(): void {
    this.#isSettling = true
  }

  /** Connects again and again, until the API key is deleted or the stream disconnects permanently. */
  async live(nodes: readonly SimNode[]): Promise<void> {
    while (!this.isRevoked && !this.isRetired) {
      await this.#pass(1 + this.#random.int(THINK_MS_MAX))
      this.#checkKey()
      if (this.memberId === null) await this.#connect(this.#random.pick(nodes))
      else if (!this.#isSettling && this.#random.chance(this.#leaveRate)) {
        this.#session?.close?.()
        this.isRetired = this.#random.chance(RETIRE_RATE)
      }
    }
  }

  /** Checks that a node ends the streams of an API key as soon as it has applied the deletion. */
  #checkKey(): void {
    const { kind, presentedKeyUuid } = this.caller
    const { node } = this.#session ?? {}
    if (kind === 'root' || node === undefined || this.memberId === null) return
    if (node.state?.reader.key(presentedKeyUuid) !== undefined) return
    this.#world.trace.violate(`${this.name} is still connected to ${node.nodeId}, which knows that its key is gone`)
  }

  async #connect(node: SimNode): Promise<void> {
    const { replica, services, state } = node
    if (replica === null || services === null || state === null) return
    this.#session = null
    const attempt = this.#attach(node, replica, services)
    const gone = this.#goneFrom(node, replica)
    try {
      await Promise.race([attempt, gone.promise])
    } catch (error) {
      const code = error instanceof InsiError ? error.code : ''
      if (!ANSWERS.has(code)) this.#world.trace.violate(`${this.name} was refused: ${messageOf(error)}`)
      this.#world.trace.reach(`stream ${code}`)
      this.refusal = code
      // A real caller would be authenticated again, and find the restored tenant.
      this.isRevoked = code === 'AUTHENTICATION_FAILED' || code === 'ENTITY_RESTORED'
      this.#isNew ||= code === 'WATCH_TOO_OLD'
    } finally {
      gone.cancel()
    }
  }

  async #attach(node: SimNode, replica: Replica, services: Services): Promise<void> {
    const { reader } = node.state ?? {}
    const { presentedKeyUuid, kind, tenantId } = this.caller
    // Like authentication, use a read barrier if the key is unknown, because the node may be behind.
    if (kind !== 'root' && reader?.key(presentedKeyUuid) === undefined) await replica.readBarrier()
    if (kind !== 'root' && reader?.key(presentedKeyUuid) === undefined) {
      throw new InsiError('AUTHENTICATION_FAILED', 'the key is not known')
    }
    const since = this.#isNew ? null : this.position
    const session: Session = { node, replica, close: null, isOpen: true }
    const sink = this.#sink(session)
    if (this.interest.type === 'events') {
      const admission = await services.events.admit(this.caller, { topics: [this.#topic], since })
      if (this.#session !== null || node.replica !== replica) return
      this.#session = session
      const lastEventId = reader?.eventWindow(tenantId).lastEventId ?? 0
      this.#begin(since ?? lastEventId)
      const subscriber = admission.attach(sink)
      session.close = () => subscriber?.close(LEFT)
    } else {
      const { space } = this.interest
      const admission = await services.watches.admit(this.caller, {
        space,
        prefixes: [Buffer.from(this.#topic)],
        since,
      })
      if (this.#session !== null || node.replica !== replica) return
      this.#session = session
      const watcher = admission.attach(sink)
      session.close = () => watcher.close(LEFT)
    }
    this.refusal = null
    this.#world.trace.line(`${this.name} is at ${node.nodeId} from ${this.position} on`)
  }

  #begin(position: number): void {
    if (!this.#isNew) this.#world.trace.reach(`${this.interest.type} resumed`)
    this.received.push({ type: 'begin', position, isNew: this.#isNew })
    this.#isNew = false
  }

  #sink(session: Session): EventSink {
    let isFirst = true
    return {
      send: (frame, onSent) => {
        if (!session.isOpen) return
        if (this.interest.type === 'events') this.#takeEvent(session, frame)
        else this.#takeChanges(frame, isFirst)
        isFirst = false
        this.#world.clock.after(this.#random.int(SEND_MS_MAX), () => {
          if (session.isOpen && session.node.replica === session.replica) session.node.run(onSent)
        })
      },
      close: ({ code, reason }) => {
        session.isOpen = false
        this.#world.trace.line(`${this.name} ends at ${session.node.nodeId}: ${code} ${reason}`)
        this.#world.trace.reach(`stream ended ${code}`)
        if (code === FAILED_CODE) this.#world.trace.violate(`${this.name} ended with ${reason}`)
        if (code === KEY_DELETED_CODE) this.isRevoked = true
        if (code === CHANGES_LOST_CODE) this.#isNew = true
      },
    }
  }

  #takeEvent(session: Session, { eventId, json }: EventFrame): void {
    const text = json.toString('latin1')
    if (eventId !== null) {
      this.received.push({ type: 'item', position: eventId, json: text })
      return
    }
    const gap = JSON.parse(text) as { missed_after: number; missed_through: number }
    const { services, state } = session.node
    const { tenantId } = this.caller
    // A clock that jumps ahead lets stored events expire.
    const expiredThrough = state?.reader.lastEventThrough(tenantId, (services?.clock.nowMs() ?? 0) - RETAIN_MS) ?? 0
    const trimmedThrough = Math.max(expiredThrough, state?.reader.eventWindow(tenantId).trimmedThrough ?? 0)
    this.received.push({ type: 'gap', after: gap.missed_after, through: gap.missed_through, trimmedThrough })
    this.#world.trace.reach('events gap')
  }

  /** The first frame of a connection contains the revision from which it starts. */
  #takeChanges({ json }: EventFrame, isFirst: boolean): void {
    const text = json.toString('latin1')
    const { revision } = JSON.parse(text) as { revision: number }
    if (isFirst) this.#begin(revision)
    else this.received.push({ type: 'item', position: revision, json: text })
  }

  #pass(durationMs: number): Promise<void> {
    return new Promise((resolve) => this.#world.clock.after(durationMs, resolve))
  }

  /** Resolves when the process of the node is gone. */
  #goneFrom(node: SimNode, replica: Replica): { readonly promise: Promise<void>; cancel(): void } {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#world.clock.every(THINK_MS_MAX, () => {
      if (node.replica !== replica) resolve()
    })
    return { promise, cancel: () => timer.cancel() }
  }
}
