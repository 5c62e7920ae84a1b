// What subscribers, watchers and pages have not received yet. It counts in the node's memory, and the slowest of them are closed to free it.
import type { Timer } from '../../../base/clock.ts'
import { SUBSCRIBERS_UNSENT_BYTES_PER_TENANT_MAX, SUBSCRIBER_IN_FLIGHT_BYTES_MAX } from '../../../contract/limits.ts'
import { STREAM_ENDS } from '../../../contract/stream-ends.ts'
import type { StreamEnd } from '../../../contract/stream-ends.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import type { HeldBytes } from '../../admission/memory/byte-budget.ts'
import type { Parts } from '../../parts.ts'
import type { EventFrame, FrameSink } from './frame.ts'

/** Large changes and results wait while a tenant has this many unsent bytes. The rest of its limit is for events, which cannot wait. */
export const CROWDED_BYTES = SUBSCRIBERS_UNSENT_BYTES_PER_TENANT_MAX / 2
const CHECK_MS = 250
/** A stream has stalled if it has not completed a frame for this many checks. */
const STALLED_CHECKS = 4
/** While there is enough memory, large frames get more time. Otherwise, slow connections would keep closing each other. */
const SLOW_BYTES_PER_CHECK = 128 * 1024
/** The heap that a frame needs besides its content. */
const FRAME_BYTES = 600
/** The heap that a frame needs for each stream that holds it. */
const HOLDER_BYTES = 16
/** The heap that a frame needs for each connection that is sending it. */
const SENDING_BYTES = 400
/** Content is outside the heap, and is copied once for sending. */
const CONTENT_WEIGHT = 2
/** The heap is scarcer than other memory, so its bytes count more. */
const HEAP_WEIGHT = 4

/** See monitoring/limit-list.ts. */
type SlowLimit = 'allUnsentEvents' | 'streamMemory' | 'unsentEventBytes' | 'unsentEvents'

interface OutletsDeps extends Parts<'clock' | 'memory'> {
  readonly onLimit: (tenantId: TenantId, limit: SlowLimit) => void
}

interface Stream {
  /** There may be room for another frame. */
  onRoom(): void
  /** Called once, before the sink is closed. */
  onEnd(end: StreamEnd): void
  /** For the metrics. */
  readonly counters?: { sentFrameCount: number; slowSubscriberCount: number }
}

export class Outlets {
  readonly #deps: OutletsDeps
  readonly #backlogs = new Map<TenantId, Backlog>()
  #checks: Timer | undefined

  constructor(deps: OutletsDeps) {
    this.#deps = deps
  }

  open(tenantId: TenantId, sink: FrameSink, stream: Stream): Outlet {
    const { clock, memory, onLimit } = this.#deps
    if (this.#backlogs.size === 0)
      this.#checks = clock.every(CHECK_MS, () => this.#backlogs.forEach((one) => one.check()), { unref: true })
    const backlog =
      this.#backlogs.get(tenantId) ??
      new Backlog(memory.streams.begin({ tenantId }), onLimit.bind(null, tenantId), () => {
        if (this.#backlogs.delete(tenantId) && this.#backlogs.size === 0) this.#checks?.cancel()
      })
    this.#backlogs.set(tenantId, backlog)
    return new Outlet(backlog, sink, stream)
  }
}

/** The unsent frames of a tenant. One for several streams is in memory only once, so it counts only once. */
class Backlog {
  readonly held: HeldBytes
  readonly onLimit: (limit: SlowLimit) => void
  readonly onEmpty: () => void
  readonly outlets = new Set<Outlet>()
  /** The streams that have a large frame to send. */
  readonly waiting = new Set<Stream>()
  /** Of the content. */
  sizeBytes = 0
  /** Unlike a clock, it does not advance while the node is paused. */
  checkCount = 0

  constructor(held: HeldBytes, onLimit: Backlog['onLimit'], onEmpty: () => void) {
    this.held = held
    this.onLimit = onLimit
    this.onEmpty = onEmpty
  }

  get isCrowded(): boolean {
    return this.sizeBytes >= CROWDED_BYTES || (this.sizeBytes > 0 && this.held.isOver)
  }

  get #isFull(): boolean {
    return this.sizeBytes > SUBSCRIBERS_UNSENT_BYTES_PER_TENANT_MAX
  }

  count(frame: EventFrame, sign: 1 | -1): void {
    const isOnlyHolder = (frame.holderCount += sign) === (sign === 1 ? 1 : 0)
    const contentBytes = isOnlyHolder ? frame.json.length : 0
    const heapBytes = HOLDER_BYTES + (isOnlyHolder ? FRAME_BYTES + (frame.event?.topic.length ?? 0) : 0)
    this.sizeBytes += sign * contentBytes
    this.held.force(sign * (CONTENT_WEIGHT * contentBytes + HEAP_WEIGHT * heapBytes))
  }

  /** Stalled streams only stay as long as no other needs their memory. */
  check(): void {
    this.checkCount += 1
    const isShort = (): boolean => this.#isFull || (this.sizeBytes > 0 && this.held.isOver)
    const isInTheWay = (): boolean => this.isCrowded && this.waiting.size > 0
    this.#closeSlowest(isShort, () => STALLED_CHECKS)
    this.#closeSlowest(isInTheWay, (one) => STALLED_CHECKS + Math.floor(one.sendingBytes / SLOW_BYTES_PER_CHECK))
    this.wake()
  }

  /** A queue can grow too fast to wait for the next check. */
  onQueued(): void {
    this.#closeSlowest(() => this.#isFull || this.held.isFarOver)
  }

  wake(): void {
    for (const stream of this.waiting) {
      if (this.isCrowded) return
      this.waiting.delete(stream)
      stream.onRoom()
    }
  }

  #closeSlowest(isNeeded: () => boolean, checksMinOf: (outlet: Outlet) => number = () => 0): void {
    if (!isNeeded()) return
    const slow = [...this.outlets].filter(
      (one) => one.sizeBytes > 0 && this.checkCount - one.movedAt >= checksMinOf(one),
    )
    for (const outlet of slow.sort((one, other) => other.sizeBytes - one.sizeBytes))
      if (isNeeded()) outlet.drop(this.held.isOver ? 'streamMemory' : 'allUnsentEvents')
  }
}

/** The frames of one stream. Its connection gets a few at a time, and the others wait in a queue. */
export class Outlet {
  isOpen = true
  addedCount = 0
  /** Of all its unsent frames. */
  sizeBytes = 0
  queuedBytes = 0
  /** The check at which it last completed a frame, or had none. */
  movedAt = 0
  readonly #backlog: Backlog
  readonly #sink: FrameSink
  readonly #stream: Stream
  /** Oldest first. */
  readonly #frames: EventFrame[] = []
  /** How many of them the connection has. */
  #sendingCount = 0

  constructor(backlog: Backlog, sink: FrameSink, stream: Stream) {
    this.#backlog = backlog
    this.#sink = sink
    this.#stream = stream
    backlog.outlets.add(this)
  }

  get sentCount(): number {
    return this.addedCount - this.#frames.length
  }

  get queuedCount(): number {
    return this.#frames.length - this.#sendingCount
  }

  /** Whether a frame would be sent at once. */
  get hasRoom(): boolean {
    return this.queuedCount === 0 && this.#canSend
  }

  get sendingBytes(): number {
    return this.sizeBytes - this.queuedBytes
  }

  get #canSend(): boolean {
    const { sendingBytes } = this
    return sendingBytes === 0 || (sendingBytes < SUBSCRIBER_IN_FLIGHT_BYTES_MAX && !this.#backlog.held.isOver)
  }

  /** Whether a frame of this size should not be created before the next onRoom(). Small ones never wait for other streams. */
  mustWait(sizeBytes: number): boolean {
    const mustWait = this.isOpen && sizeBytes > SUBSCRIBER_IN_FLIGHT_BYTES_MAX && this.#backlog.isCrowded
    if (mustWait) this.#backlog.waiting.add(this.#stream)
    return mustWait
  }

  /** This can close any stream of the tenant. */
  send(frame: EventFrame): void {
    if (!this.isOpen) return
    if (this.#frames.push(frame) === 1) this.movedAt = this.#backlog.checkCount
    this.addedCount += 1
    this.sizeBytes += frame.json.length
    this.queuedBytes += frame.json.length
    this.#backlog.count(frame, 1)
    this.#flush()
    if (this.queuedCount > 0) this.#backlog.onQueued()
  }

  /** Closes it for being too slow. */
  drop(limit: SlowLimit): void {
    if (!this.isOpen) return
    if (this.#stream.counters) this.#stream.counters.slowSubscriberCount += 1
    this.#backlog.onLimit(limit)
    this.close(STREAM_ENDS.tooSlow)
  }

  /** Drops all frames. Does nothing if it is already closed. */
  close(end: StreamEnd): void {
    if (!this.isOpen) return
    const backlog = this.#backlog
    this.isOpen = false
    for (const frame of this.#frames.splice(0)) backlog.count(frame, -1)
    while (this.#sendingCount > 0) this.#countSending(-1)
    this.sizeBytes = this.queuedBytes = 0
    backlog.waiting.delete(this.#stream)
    if (backlog.outlets.delete(this) && backlog.outlets.size === 0) backlog.onEmpty()
    this.#stream.onEnd(end)
    this.#sink.close(end)
  }

  #flush(): void {
    for (let frame; (frame = this.#frames[this.#sendingCount]) !== undefined && this.#canSend;) {
      this.queuedBytes -= frame.json.length
      this.#countSending(1)
      if (this.#stream.counters) this.#stream.counters.sentFrameCount += 1
      this.#sink.send(frame, this.#onSent)
    }
  }

  /** The memory that is counted for the connection covers the first frame. */
  #countSending(sign: 1 | -1): void {
    if ((this.#sendingCount += sign) > (sign === 1 ? 1 : 0))
      this.#backlog.held.force(sign * HEAP_WEIGHT * SENDING_BYTES)
  }

  readonly #onSent = (): void => {
    const frame = this.#frames.shift()
    if (frame === undefined) return
    this.sizeBytes -= frame.json.length
    this.movedAt = this.#backlog.checkCount
    this.#countSending(-1)
    this.#backlog.count(frame, -1)
    this.#flush()
    this.#backlog.wake()
    if (this.isOpen && this.queuedCount === 0) this.#stream.onRoom()
  }
}
