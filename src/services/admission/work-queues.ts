// Keeps a tenant's backlog in its own queues, before it takes anything that tenants share. A queue limits two things: the work that begins in
// one turn of the event loop, and the work in progress. See docs/architecture/requests.md.
import { assert } from '../../base/assert.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { LimitError } from '../../base/errors.ts'
import { Fifo } from '../../base/fifo.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { CommitTime } from './commit-time.ts'
import { NEWEST_PER_OLDEST, QueueLoad } from './deadlines.ts'
import type { Client, Deadlines, WaitingWork } from './deadlines.ts'
import { NodeWindow } from './node-window.ts'
import type { WorkShares } from './work-shares.ts'
import { JOB_KINDS, SMALL_UNITS_MAX, UNITS, WORK_KINDS, WRITE_KINDS } from './work.ts'
import type { WorkKind } from './work.ts'

/** A tenant may begin `turnUnits` in one turn. It may queue `backlogUnits` in the cluster, plus as much as is done in `backlogMs`. */
const SHARED = { turnUnits: 16, backlogUnits: 24, backlogMs: 0 }
const ALMOST_ALONE = { turnUnits: 64, backlogUnits: 32, backlogMs: 90 }
const ALONE = { turnUnits: 192, backlogUnits: 384, backlogMs: 50 }
/** While clients give up, the backlog stays in the queue, where it can be dropped. The window grows slowly, and late work shrinks it. */
const WASTEFUL = { backlogUnitsMax: 32, growthMax: 5 / 4, tooLateFactor: 1 / 2 }
/**
 * The executor commits one batch of a tenant at a time, so its neighbors need no protection from small jobs. Much of a batch's time does
 * not depend on its size, so a smaller window would only lower the throughput, even while it is wasteful.
 */
const JOBS = { wastefulUnits: 128, backlogMs: 2_000 }
/** Beside other tenants, a follower's backlog is this much larger, because its work also queues on the way to the leader and back. */
const FOLLOWER_FACTOR = 1.5
/** The busy queues of a tenant divide its allowance, but each gets at least this part. */
const ALLOWANCE_PART_MIN = 1 / 8
/** Large work makes its queue skip at most this many turns. */
const SKIPPED_TURNS_MAX = 8
/** Beside other tenants, work of more than two windows keeps its place for this part of the delay that it has caused. */
const REST = { part: 1 / 2, msMax: 100 }
/** The large writes of all tenants together may fill `units`, plus `unitsPerMs` for the time that a commit takes. */
const NODE_WINDOW = { units: 192, unitsPerMs: 8 }
/** A queue may have this much in progress without waiting for the node's window. */
const EXEMPT_UNITS_MAX = 32
/** The throughput that a new queue assumes, until its own work has been timed. */
const FIRST_UNITS_PER_MS = 4
/** If none of a queue's work ends for this much longer than a commit takes, it waits for something else, and no longer fills the window. */
export const STALL_MS = 1_000
const CHECK_MS = 100
const IDLE_MS_MAX = 10_000

interface WorkQueuesDeps {
  readonly clock: Clock
  readonly channel: PeerChannel
  readonly commitTime: CommitTime
  readonly shares: WorkShares
  readonly windowUnitsMax: number
  readonly deadlines: Deadlines
}

/** What work holds in its queue's window once it has begun. */
export interface PlaceInQueue {
  /** Gives it up without ending, because it will take long for a reason other than load. */
  leave(): void
  /** `moreUnits` is the work that was not known before, such as the size of the reply. */
  end(moreUnits?: number): void
}

interface Waiting extends WaitingWork, PromiseWithResolvers<PlaceInQueue> {
  readonly units: number
}

class WorkQueue {
  readonly waiting = new Fifo<Waiting>()
  readonly load = new QueueLoad()
  readonly tenantId: TenantId
  readonly isForJobs: boolean
  /** Only for large writes. */
  nodeWindow: NodeWindow<WorkQueue> | undefined
  windowUnits: number
  /** The work in progress. A stall replaces this counter. Old places keep the old one, so they cannot free new ones. */
  running = { units: 0 }
  /** The work that has begun in this turn, plus what earlier turns have begun beyond their allowance. */
  turnUnits = 0
  /** The average of the `moreUnits` that its places have ended with. New work is expected to add as much. */
  moreUnits = 0
  /** How much work it has taken from `waiting`. */
  takenCount = 0

  constructor(tenantId: TenantId, kind: WorkKind, windowUnits: number) {
    this.tenantId = tenantId
    this.isForJobs = JOB_KINDS.has(kind)
    this.windowUnits = windowUnits
  }
}

/** Each combination of these has a separate queue. */
const queueId = (tenantId: TenantId, kind: WorkKind, isLarge: boolean, canRefuse: boolean): number =>
  4 * (tenantId * WORK_KINDS.length + WORK_KINDS.indexOf(kind)) + 2 * Number(isLarge) + Number(canRefuse)

export class WorkQueues {
  readonly #deps: WorkQueuesDeps
  readonly #queues = new Map<number | string, WorkQueue>()
  /** The queues in which work waits. */
  readonly #busy = new Set<WorkQueue>()
  /** The queues that need the next turn. */
  #due = new Set<WorkQueue>()
  readonly #nodeWindows = new Map<WorkKind, NodeWindow<WorkQueue>>()
  /** The places that are taken. A stall does not reset this count, so it reveals a leak. */
  #placeCount = 0
  #checks: Timer | undefined
  #tidiedMs = 0

  constructor(deps: WorkQueuesDeps) {
    this.#deps = deps
    deps.channel.respond('sync-time', () => ({ type: 'sync-time', syncMs: deps.commitTime.syncMs }))
    for (const kind of WRITE_KINDS) {
      // Jobs can be slow for their own reasons.
      const unitsMax = (): number =>
        Math.min(
          deps.windowUnitsMax,
          kind === 'largeJob' ? Infinity : NODE_WINDOW.units + NODE_WINDOW.unitsPerMs * this.#commitMs,
        )
      this.#nodeWindows.set(kind, new NodeWindow(unitsMax, (queue) => this.#requestTurn(queue)))
    }
  }

  /** Returns a promise only if the work has to wait. That rejects with OVERLOADED if the work waits too long. */
  enter(tenantId: TenantId, kind: WorkKind, units: number, client?: Client): PlaceInQueue | Promise<PlaceInQueue> {
    const nowMs = this.#deps.clock.monotonicMs()
    const isLarge = units > SMALL_UNITS_MAX
    const canRefuse = client?.canBeRefused === true
    const number = queueId(tenantId, kind, isLarge, canRefuse)
    // The executor lets the API keys of a tenant take turns, so their jobs must not wait for each other here.
    const id = JOB_KINDS.has(kind) ? `${number} ${client?.caller?.presentedKeyUuid}` : number
    const queue = this.#queues.get(id) ?? this.#open(id, tenantId, kind, nowMs)
    if (isLarge) queue.nodeWindow = this.#nodeWindows.get(kind)
    if (queue.waiting.length === 0 && this.#hasRoom(queue, units, nowMs))
      return this.#begin(queue, units, { client, sinceMs: nowMs }, nowMs)
    const { promise, reject, resolve } = Promise.withResolvers<PlaceInQueue>()
    queue.waiting.push({ promise, reject, resolve, units, sinceMs: nowMs, client })
    const share = this.#deps.shares.of(tenantId)
    share.waitingCount += 1
    if (queue.waiting.length > 1) return promise
    share.busyQueueCount += 1
    this.#busy.add(queue)
    this.#requestTurn(queue)
    this.#checks ??= this.#deps.clock.every(CHECK_MS, () => this.#check(), { unref: true })
    return promise
  }

  get hasBacklog(): boolean {
    return this.#busy.size > 0
  }

  /** Whether nothing waits, and every place has been given up. */
  get isEmpty(): boolean {
    return !this.hasBacklog && this.#placeCount === 0 && this.#nodeWindows.values().every(({ isEmpty }) => isEmpty)
  }

  #open(id: number | string, tenantId: TenantId, kind: WorkKind, nowMs: number): WorkQueue {
    if (nowMs - this.#tidiedMs > IDLE_MS_MAX) {
      this.#tidiedMs = nowMs
      for (const [one, { load, waiting }] of this.#queues)
        if (waiting.length === 0 && nowMs - load.progressMs > IDLE_MS_MAX) this.#queues.delete(one)
    }
    const queue = new WorkQueue(
      tenantId,
      kind,
      Math.min(this.#deps.windowUnitsMax, FIRST_UNITS_PER_MS * this.#commitMs),
    )
    this.#queues.set(id, queue)
    return queue
  }

  get #commitMs(): number {
    return this.#deps.commitTime.expectedMs(this.#deps.channel.leadership.leader === 'self')
  }

  #allowanceOf(queue: WorkQueue, nowMs: number): typeof SHARED {
    const share = this.#shareOf(queue, nowMs)
    const isWasteful = queue.load.isWasteful(nowMs)
    if (queue.isForJobs)
      return { ...share, backlogUnits: isWasteful ? JOBS.wastefulUnits : ALONE.backlogUnits, backlogMs: JOBS.backlogMs }
    return isWasteful ? { ...share, backlogUnits: Math.min(share.backlogUnits, WASTEFUL.backlogUnitsMax) } : share
  }

  /** Beside other tenants, the busy queues of one divide its allowance, so that more nodes or kinds of work gain it nothing. */
  #shareOf({ tenantId }: WorkQueue, nowMs: number): typeof SHARED {
    const { channel, deadlines, shares } = this.#deps
    const neighbors = shares.neighborsAt(nowMs)
    if (neighbors !== 'active') return neighbors === 'none' ? ALONE : ALMOST_ALONE
    // Reconnects raise the latency, which would wrongly shrink the window.
    if (deadlines.nodeLoad.isCrowded(nowMs)) return ALMOST_ALONE
    const { busyQueueCount, remoteBusyQueueCount } = shares.of(tenantId)
    const backlogUnits = SHARED.backlogUnits * (channel.leadership.leader === 'self' ? 1 : FOLLOWER_FACTOR)
    const partOf = (count: number): number => Math.max(ALLOWANCE_PART_MIN, 1 / Math.max(1, count))
    return {
      turnUnits: SHARED.turnUnits * partOf(busyQueueCount),
      backlogUnits: backlogUnits * partOf(Math.max(1, busyQueueCount) + remoteBusyQueueCount),
      backlogMs: SHARED.backlogMs,
    }
  }

  #hasRoom(queue: WorkQueue, units: number, nowMs: number): boolean {
    const { backlogUnits, turnUnits } = this.#allowanceOf(queue, nowMs)
    if (queue.turnUnits < turnUnits && queue.running.units < Math.max(queue.windowUnits, backlogUnits))
      return queue.running.units + units <= EXEMPT_UNITS_MAX || (queue.nodeWindow?.hasPlaceFor(queue) ?? true)
    queue.nodeWindow?.withdraw(queue)
    return false
  }

  #begin(queue: WorkQueue, knownUnits: number, work: WaitingWork, startMs: number): PlaceInQueue {
    const { clock, deadlines, shares } = this.#deps
    const { tenantId, running } = queue
    // Sixteenths can be added and subtracted without rounding errors.
    let units = Math.ceil(16 * (knownUnits + queue.moreUnits)) / 16
    if (running.units === 0) queue.load.progressMs = startMs
    this.#placeCount += Math.sign(units)
    running.units += units
    queue.turnUnits += units
    shares.add(tenantId, knownUnits, startMs)
    if (queue.turnUnits >= this.#shareOf(queue, startMs).turnUnits / 2) this.#requestTurn(queue)
    const free = queue.nodeWindow?.take(queue, units, startMs)
    const leave = (): void => {
      free?.()
      this.#placeCount -= Math.sign(units)
      running.units -= units
      assert(running.units >= 0, 'a queue frees only the places that it has taken')
      units = 0
      if (queue.waiting.length > 0) this.#requestTurn(queue)
    }
    const end = (moreUnits = 0): void => {
      const nowMs = clock.monotonicMs()
      const awaitedMs = units > 0 && running.units === units ? nowMs - startMs : 0
      if (units + moreUnits > 0) shares.add(tenantId, moreUnits + awaitedMs * UNITS.awaitedMs, nowMs)
      if (units === 0) return
      free?.()
      const isTooLate = deadlines.noteEnd(queue.load, work, startMs, nowMs)
      queue.moreUnits += (moreUnits - queue.moreUnits) / 8
      this.#resizeWindow(queue, units, nowMs - startMs, isTooLate, nowMs)
      const restMs = Math.min(REST.msMax, REST.part * (nowMs - startMs - this.#commitMs))
      if (restMs >= 1 && units > 2 * queue.windowUnits && shares.isShared(nowMs))
        clock.after(restMs, leave, { unref: true })
      else leave()
    }
    return { leave, end }
  }

  /**
   * The rule of FAST TCP. The window settles where the queue keeps the cluster busy, and has `backlogUnits` queued on top of that. Queues on
   * different nodes see a similar delay, so fixed backlogs give them similar shares without a coordinator.
   */
  #resizeWindow(queue: WorkQueue, units: number, durationMs: number, isTooLate: boolean, nowMs: number): void {
    const { backlogMs, backlogUnits } = this.#allowanceOf(queue, nowMs)
    const before = Math.max(queue.windowUnits, backlogUnits)
    const ratio = durationMs === 0 ? 2 : Math.min(2, (this.#commitMs + backlogMs) / durationMs)
    const growthMax = queue.load.isWasteful(nowMs) ? WASTEFUL.growthMax : Infinity
    const factorMax = isTooLate ? WASTEFUL.tooLateFactor : growthMax
    const wanted = Math.min(this.#deps.windowUnitsMax, before * ratio + backlogUnits, before * factorMax)
    // A window that is not used says nothing about a larger one.
    if (wanted > before && queue.waiting.length === 0) return
    queue.windowUnits = before + (wanted - before) * Math.min(1, units / before)
  }

  #requestTurn(queue: WorkQueue): void {
    if (this.#due.size === 0) this.#deps.channel.schedule(() => this.#takeTurn())
    this.#due.add(queue)
  }

  #takeTurn(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    const due = this.#due
    this.#due = new Set()
    for (const queue of due) {
      const { turnUnits } = this.#shareOf(queue, nowMs)
      queue.turnUnits = Math.min(Math.max(0, queue.turnUnits - turnUnits), SKIPPED_TURNS_MAX * turnUnits)
      while (queue.waiting.first && this.#isLate(queue, queue.waiting.first, nowMs))
        this.#take(queue).reject(WAITED_TOO_LONG)
      while (queue.waiting.first && this.#hasRoom(queue, queue.waiting.first.units, nowMs)) {
        queue.takenCount += 1
        const isOldestDue = queue.takenCount % (NEWEST_PER_OLDEST + 1) === 0
        const isNewest = !isOldestDue && this.#deps.deadlines.isOverloaded(queue.tenantId, nowMs)
        const next = this.#take(queue, isNewest)
        if (this.#isLate(queue, next, nowMs)) next.reject(WAITED_TOO_LONG)
        else next.resolve(this.#begin(queue, next.units, next, nowMs))
      }
      if (queue.turnUnits >= turnUnits) this.#requestTurn(queue)
    }
  }

  #take(queue: WorkQueue, isNewest = false): Waiting {
    const next = (isNewest ? queue.waiting.pop() : queue.waiting.shift()) as Waiting
    const share = this.#deps.shares.of(queue.tenantId)
    share.waitingCount -= 1
    if (queue.waiting.length > 0) return next
    share.busyQueueCount -= 1
    assert(share.busyQueueCount >= 0 && share.waitingCount >= share.busyQueueCount, 'work waits in each busy queue')
    this.#busy.delete(queue)
    queue.nodeWindow?.withdraw(queue)
    return next
  }

  #isLate(queue: WorkQueue, work: WaitingWork, nowMs: number): boolean {
    return this.#deps.deadlines.isLate(queue.tenantId, work, queue.waiting.newest(), nowMs)
  }

  /** Runs regularly while work waits. Empties the windows that have stalled, and gives each busy queue a turn. */
  #check(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    void this.#deps.commitTime.askVoters(this.#deps.channel)
    for (const window of this.#nodeWindows.values()) window.emptyIfStalled(nowMs - 2 * STALL_MS - this.#commitMs)
    for (const queue of this.#busy) {
      const stallMs = STALL_MS + this.#commitMs + (queue.isForJobs ? JOBS.backlogMs : 0)
      if (nowMs - queue.load.progressMs > stallMs) queue.running = { units: 0 }
      this.#requestTurn(queue)
    }
    if (this.#busy.size > 0) return
    this.#checks?.cancel()
    this.#checks = undefined
  }
}

/** Created once, because a stack trace for each refusal would add to the overload. */
const WAITED_TOO_LONG = new LimitError(
  'waitingRequests',
  'OVERLOADED',
  'This tenant has too many requests in progress. Nothing was changed',
)
