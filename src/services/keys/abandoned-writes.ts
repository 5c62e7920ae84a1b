// Keeps a write whose client has left from undoing a later one. Later writes with an overlapping footprint wait for it, and if it keeps
// connected clients waiting for too long, it is dropped. Writes only wait for clients that left earlier, and before they enter a line, so
// nothing can deadlock. See docs/architecture/requests.md.
import { nextTick } from 'node:process'
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { LimitError } from '../../base/errors.ts'
import { ABANDONED_WAIT_MAX } from '../../contract/limits.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import { isPaced } from '../core/caller.ts'
import type { Caller } from '../core/caller.ts'
import type { Proposer } from '../core/proposer.ts'
import { PATIENCE_MS_MIN } from '../fairness/deadlines.ts'
import type { Deadlines } from '../fairness/deadlines.ts'
import { overlap } from './footprint.ts'
import type { Area, Extents, Footprint } from './footprint.ts'
import { WriteQueues } from './write-queues.ts'

/** Counting the waits is expensive, so the commits within this time count as one. */
const COUNT_PAUSE_MS = 25
/** The time until a commit counts at most this much. So slow commits lengthen the wait, and a stall counts like a single one. */
const COMMIT_MS_MAX = Math.ceil(ABANDONED_WAIT_MAX.durationMs / ABANDONED_WAIT_MAX.commitCount)
/** The node can see a close this much later than the next write of the same client. The longer of the two applies. */
export const CLOSE_LAG_MAX = { durationMs: PATIENCE_MS_MIN, turnCount: 4 } as const

/** Created once, because a stack trace for each refusal would add to the load. */
export const DROPPED = new LimitError(
  'abandonedWrites',
  'OVERLOADED',
  'The client has closed the connection, and a later write needs the same keys. Nothing was changed',
)

type Later<Value> = Value | Promise<Value>
type Author = Pick<Caller, 'account' | 'entityId' | 'grants' | 'presentedKeyUuid' | 'tokenId'>
/** Null if nothing is written. Must not reject. */
export type Describe = () => Later<Footprint | null>
type Queue = readonly Abandoned[]
/** The abandoned writes of a tenant. */
type Backlog = Map<Area, WriteQueues<Abandoned>>

interface AbandonedWritesDeps {
  readonly clock: Clock
  readonly deadlines: Pick<Deadlines, 'noteDrop'>
  /** How many turns the event loop has taken. */
  readonly turnCount: () => number
  readonly proposer: Pick<Proposer, 'writeBarrier'>
  readonly replicator: {
    readonly channel: Pick<PeerChannel, 'waits'>
    status(): Record<'appliedIndex' | 'lastIndex', number>
  }
}

/** How far the commands of a connection have come. */
export interface WriteProgress {
  /** Whether its client has only closed its side, and reads the replies. If it may, its pipeline is not dropped. */
  readonly reads: 'yes' | 'perhaps' | 'no'
  unfinished(): Footprint | null
  /** Called when they are dropped. Returns those that have passed their line, and may still take effect. */
  stop(): Footprint | null
}

const NOWHERE: Extents = new Map()

/** The unfinished writes of a client that has left. */
class Abandoned {
  readonly writer: Writer
  readonly leftMs: number
  readonly leftInTurn: number
  /** Its client has left after it had waited for its turn. */
  readonly hasGivenUp: boolean
  /** Writes with a lower number were abandoned earlier. */
  number = Infinity
  author: Author | undefined
  /** Says in which queues it is. */
  queued: Extents = NOWHERE
  /** Where it is still in the way. */
  extents: Extents = NOWHERE
  way: string | null = null
  /** All of it has passed its line. */
  hasBegun = false
  hasEnded = false
  /** How long connected clients have waited for it, and for the writes behind which its own client gave up. */
  inWayMs = 0
  #changed: PromiseWithResolvers<void> | undefined

  constructor(writer: Writer, leftMs: number, leftInTurn: number, hasGivenUp: boolean) {
    this.writer = writer
    this.leftMs = leftMs
    this.leftInTurn = leftInTurn
    this.hasGivenUp = hasGivenUp
  }

  /** Resolves when it has begun, or its extents have shrunk. */
  get changed(): Promise<void> {
    return (this.#changed ??= Promise.withResolvers()).promise
  }

  announce(): void {
    this.#changed?.resolve()
    this.#changed = undefined
  }
}

/** A write that waits for those in `queues` that are earlier, and overlap with it. All earlier ones are at the start of a queue. */
class Waiter {
  readonly queues: readonly Queue[]
  /** The highest `inWayMs` in its queues. */
  inWayMs = 0
  readonly #isEarlier: (one: Abandoned) => boolean
  readonly #extents: Extents
  /** A large write can be in thousands of its queues. */
  readonly #overlaps = new WeakMap<Extents, boolean>()

  constructor(isEarlier: (one: Abandoned) => boolean, extents: Extents, backlog: Backlog | undefined) {
    this.#isEarlier = isEarlier
    this.queues = [...extents].flatMap(([area, extent]) => [...(backlog?.get(area)?.near(extent) ?? [])])
    this.#extents = extents
  }

  readonly follows = (one: Abandoned): boolean => {
    if (!this.#isEarlier(one)) return false
    const { extents } = one
    const overlaps = this.#overlaps.get(extents) ?? overlap(extents, this.#extents)
    this.#overlaps.set(extents, overlaps)
    return overlaps
  }

  /** Writes that take the same `way` only have to begin, because a way keeps its order. They can then share a commit. */
  async untilClear(way: string | null, isWanted: () => boolean): Promise<void> {
    const isInWay = (one: Abandoned): boolean => !(way !== null && one.way === way && one.hasBegun) && this.follows(one)
    for (const queue of this.queues)
      for (let one; isWanted() && (one = this.#lastOf(queue, isInWay)) !== undefined;) await one.changed
  }

  /** Skips the writes that were abandoned later. After a stall, there can be thousands, and each of them asks too. */
  #lastOf(queue: Queue, isInWay: (one: Abandoned) => boolean): Abandoned | undefined {
    let [low, high] = [0, queue.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#isEarlier(queue[middle] as Abandoned)) low = middle + 1
      else high = middle
    }
    while (low > 0) if (isInWay(queue[(low -= 1)] as Abandoned)) return queue[low]
    return undefined
  }
}

export class AbandonedWrites {
  readonly turnCount: () => number
  readonly #deps: AbandonedWritesDeps
  readonly #backlogs = new Map<Author['entityId'], Backlog>()
  readonly #withJobs = new WeakSet<WriteQueues<Abandoned>>()
  /** The connected clients that wait, oldest first. */
  readonly #waiters = new Map<Writer, { readonly waiter: Waiter; readonly sinceMs: number }>()
  /** Set until the API keys of all clients that have left are checked, because they may belong to any tenant. */
  #identified: Promise<unknown> | undefined
  #nextNumber = 0
  #isCounting = false

  constructor(deps: AbandonedWritesDeps) {
    this.#deps = deps
    this.turnCount = deps.turnCount
  }

  get isEmpty(): boolean {
    return this.#backlogs.size === 0 && this.#identified === undefined && this.#waiters.size === 0
  }

  mayDelay({ entityId }: Author): boolean {
    return this.#identified !== undefined || this.#backlogs.has(entityId)
  }

  /** Resolves when a write of a client that is still connected may begin. */
  async after(writer: Writer, { entityId, grants }: Author, describe: Describe): Promise<void> {
    const identified = this.#identified
    const footprint = await describe()
    if (footprint === null) return
    await identified
    const number = this.#nextNumber
    const waiter = new Waiter((one) => one.number < number, footprint.within(grants), this.#backlogs.get(entityId))
    if (waiter.queues.length === 0 || !writer.isAwaited) return
    this.#waiters.set(writer, { waiter, sinceMs: this.#deps.clock.monotonicMs() })
    if (!this.#isCounting) void this.#countWaits()
    await waiter.untilClear(null, () => this.#waiters.has(writer))
    this.forget(writer)
  }

  /** No client waits for this writer any longer. */
  forget(writer: Writer): void {
    this.#waiters.delete(writer)
  }

  /** Call this when the client has left, before `forget()`. */
  abandon(writer: Writer): Abandoned {
    const nowMs = this.#deps.clock.monotonicMs()
    const { sinceMs = nowMs, waiter } = this.#waiters.get(writer) ?? {}
    const write = new Abandoned(writer, nowMs, this.turnCount(), nowMs - sinceMs >= PATIENCE_MS_MIN)
    if (write.hasGivenUp) write.inWayMs = waiter?.inWayMs ?? 0
    return write
  }

  /** Registers a write whose client has left. Resolves when it may begin. */
  add(write: Abandoned, author: Later<Author | null>, described: Later<Footprint | null>): Promise<void> {
    const added = Promise.all([author, described, this.#identified]).then(([known, footprint]) => {
      if (this.#identified === added) this.#identified = undefined
      return { turn: known && footprint && !write.hasEnded ? this.#add(write, known, footprint) : undefined }
    })
    this.#identified = added
    return added.then(({ turn }) => turn)
  }

  /** From now on, the write is only in the way where `kept` is. */
  narrow(write: Abandoned, kept: Footprint | null): void {
    const { author, queued } = write
    if (author === undefined || queued === NOWHERE) return
    write.extents = kept?.within(author.grants) ?? NOWHERE
    write.announce()
    if (kept !== null) return
    const backlog = this.#backlogs.get(author.entityId)
    for (const [area, extent] of queued) {
      backlog?.get(area)?.remove(write, extent)
      if (backlog?.get(area)?.all.length === 0) backlog.delete(area)
    }
    if (backlog?.size === 0) this.#backlogs.delete(author.entityId)
    write.queued = NOWHERE
  }

  #add(write: Abandoned, author: Author, footprint: Footprint): Promise<void> {
    const { entityId, grants, presentedKeyUuid } = author
    const [number, extents] = [this.#nextNumber++, footprint.within(grants)]
    const backlog: Backlog = this.#backlogs.get(entityId) ?? new Map()
    const { receivedInTurn, receivedMs } = write.writer
    // Writes whose clients waited side by side have no order.
    const isEarlier = (one: Abandoned): boolean =>
      one.number < number &&
      (one.leftMs <= receivedMs + CLOSE_LAG_MAX.durationMs ||
        one.leftInTurn <= receivedInTurn + CLOSE_LAG_MAX.turnCount)
    const waiter = new Waiter(isEarlier, extents, backlog)
    for (const [area, extent] of extents) {
      const queues = backlog.get(area) ?? new WriteQueues()
      this.#backlogs.set(entityId, backlog.set(area, queues))
      queues.add(write, extent)
      // Each change of the way costs a commit.
      if (footprint.way === 'job') this.#withJobs.add(queues)
      else if (footprint.way !== null && footprint.commandCount > 0 && this.#withJobs.has(queues)) footprint.way = 'job'
    }
    // The jobs of an API key, and those of its tokens, each keep their order.
    const way = footprint.way === 'job' ? `${footprint.jobSpace} ${presentedKeyUuid} ${isPaced(author)}` : footprint.way
    Object.assign(write, { number, author, queued: extents, extents, way })
    return waiter.untilClear(way, () => !write.hasEnded)
  }

  /** Runs while connected clients wait. Time only counts once a commit has shown that the cluster has not stalled. */
  async #countWaits(): Promise<void> {
    const { clock, proposer, replicator } = this.#deps
    let [index, committedMs] = [replicator.status().appliedIndex, clock.monotonicMs()]
    const isOver = (): boolean => this.#waiters.size === 0 || replicator.status().appliedIndex !== index
    let barrier: Promise<unknown> | undefined
    for (this.#isCounting = true; this.#waiters.size > 0;) {
      const idleMs = clock.monotonicMs() + COMMIT_MS_MAX - COUNT_PAUSE_MS
      await delay(clock, COUNT_PAUSE_MS)
      await replicator.channel.waits.until(isOver, idleMs, 'applying')
      const [{ appliedIndex, lastIndex }, nowMs] = [replicator.status(), clock.monotonicMs()]
      if (appliedIndex !== index) {
        this.#count(committedMs, nowMs)
        ;[index, committedMs] = [appliedIndex, nowMs]
      } else if (lastIndex <= appliedIndex && this.#waiters.size > 0) {
        // The cluster may only be idle.
        barrier ??= proposer
          .writeBarrier()
          .catch(() => false)
          .then(() => (barrier = undefined))
      }
    }
    this.#isCounting = false
  }

  /** The waits of all clients add up. Otherwise, clients with a short timeout would join the backlog one after the other, without end. */
  #count(startMs: number, nowMs: number): void {
    const awaited = new Map<Queue, { waiter: Waiter; sinceMs: number }[]>()
    for (const one of this.#waiters.values())
      for (const queue of one.waiter.queues) if (awaited.get(queue)?.push(one) === undefined) awaited.set(queue, [one])
    const sincesMs = new Map<Abandoned, number>()
    for (const [queue, waiters] of awaited)
      for (const write of queue) {
        const first = waiters.find(({ waiter }) => waiter.follows(write))
        if (first === undefined) continue
        sincesMs.set(write, Math.min(first.sinceMs, sincesMs.get(write) ?? Infinity))
        // Dropping the writes behind it would not end the wait.
        if (write.writer.progress?.reads === 'yes') break
      }
    for (const [write, sinceMs] of sincesMs) {
      const isFirst = write.inWayMs === 0
      write.inWayMs += Math.min(COMMIT_MS_MAX, nowMs - Math.max(startMs, sinceMs))
      // A pipeline may be past the keys that clients wait for.
      if ((isFirst || isOverdue(write)) && !write.writer.isDropped) this.narrow(write, write.writer.unfinished())
      if (isOverdue(write) && write.writer.progress?.reads === 'yes') write.inWayMs = 0
    }
    const dropped = new Set<Abandoned>()
    for (const [queue, waiters] of awaited) {
      const longestMs = queue.reduce((most, { inWayMs }) => Math.max(most, inWayMs), 0)
      for (const { waiter } of waiters) waiter.inWayMs = Math.max(waiter.inWayMs, longestMs)
      const overdue = queue.filter(isOverdue)
      // The newest waiter has the most writes in its way.
      const last = waiters.findLast(({ waiter }) => overdue.some(waiter.follows))
      if (last !== undefined) for (const write of queue.filter(last.waiter.follows)) dropped.add(write)
    }
    for (const { author, writer } of dropped) {
      if (writer.isDropped) continue
      writer.drop()
      // A killed import is no overload, but clients that give up behind each other are.
      if (writer.isDropped && writer.hasGivenUp && author !== undefined)
        this.#deps.deadlines.noteDrop(author.entityId, nowMs)
    }
  }
}

const isOverdue = ({ inWayMs }: Abandoned): boolean => inWayMs >= ABANDONED_WAIT_MAX.durationMs

/** The writes of one HTTP request or Redis connection. */
export class Writer {
  /** Set for Redis commands. Other writes begin as a whole. */
  progress: WriteProgress | undefined
  receivedMs = Infinity
  receivedInTurn = Infinity
  readonly #all: AbandonedWrites
  #left: { readonly write: Abandoned; readonly turn: Promise<void> } | undefined
  /** Ends the wait of `turn()` early. */
  #wake: (() => void) | undefined
  #footprint: Footprint | null = null
  #hasBegun = false
  #isDroppable = false
  #isDropped = false

  constructor(all: AbandonedWrites) {
    this.#all = all
  }

  get hasLeft(): boolean {
    return this.#left !== undefined
  }

  get hasGivenUp(): boolean {
    return this.#left?.write.hasGivenUp === true
  }

  get leftMs(): number | undefined {
    return this.#left?.write.leftMs
  }

  /** Whether a connected client waits for its turn. */
  get isAwaited(): boolean {
    return !this.hasLeft && this.#wake !== undefined
  }

  /** Later writes no longer wait for what has not begun, so that must never run. */
  get isDropped(): boolean {
    return this.#isDropped
  }

  /** Whether its Redis commands have to run as jobs to keep their order. */
  get needsJob(): boolean {
    return this.#footprint?.way === 'job'
  }

  /** Call this when the node has all that the client has sent so far. */
  noteReceived(nowMs: number): void {
    this.receivedMs = nowMs
    this.receivedInTurn = this.#all.turnCount()
  }

  /** Resolves when the next write may enter its line, or has been dropped. */
  async turn(author: Author, describe: Describe): Promise<void> {
    if (this.#left === undefined) await this.#unlessWoken(() => this.#all.after(this, author, describe))
    const left = this.#left
    if (left !== undefined && !this.#isDropped) await this.#unlessWoken(() => left.turn)
  }

  #unlessWoken(wait: () => Promise<void>): Promise<void> {
    return new Promise<void>((resolve) => {
      this.#wake = resolve
      void wait().then(resolve)
    }).then(() => (this.#wake = undefined))
  }

  /** Call this when the client has left. `footprint` must cover all of its writes that may still run. */
  leave(author: Later<Author | null>, footprint: Later<Footprint | null>): void {
    const write = this.#all.abandon(this)
    this.end()
    void Promise.resolve(footprint).then((known) => (this.#footprint = known))
    this.#left = { write, turn: this.#all.add(write, author, footprint) }
    if (this.#isDroppable) this.end()
  }

  /** Set this during a wait after which nothing runs if the client has left. No other write has to wait then. */
  setDroppable(isDroppable: boolean): void {
    this.#isDroppable = isDroppable
    if (isDroppable) this.end()
  }

  /** Call this when its write, or this many Redis commands that write, have passed their line. Throws DROPPED. */
  begin(commandCount = 0): void {
    if (this.#isDropped) throw DROPPED
    this.#hasBegun = true
    const write = this.#left?.write
    if (write === undefined || commandCount !== this.#footprint?.commandCount) return
    // They are submitted by promise callbacks, all of which run before the next tick.
    nextTick(() => {
      write.hasBegun = true
      write.announce()
    })
  }

  unfinished(): Footprint | null {
    return this.progress === undefined ? this.#footprint : this.progress.unfinished()
  }

  /** Keeps everything from running that has not begun. Later writes then only wait for the rest. */
  drop(): void {
    if (this.#left === undefined || this.#isDropped || (this.progress === undefined && this.#hasBegun)) return
    if ((this.progress?.reads ?? 'no') !== 'no') return
    this.#isDropped = true
    this.#all.narrow(this.#left.write, this.progress?.stop() ?? null)
    this.#wake?.()
  }

  end(): void {
    if (this.#wake !== undefined) {
      this.#all.forget(this)
      this.#wake()
      this.#wake = undefined
    }
    if (this.#left === undefined) return
    this.#left.write.hasEnded = true
    this.#all.narrow(this.#left.write, null)
  }
}
