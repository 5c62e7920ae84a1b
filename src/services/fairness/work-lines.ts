// Keeps a tenant's backlog in its own lines, before it takes anything that tenants share. A line limits two things: the work that begins in
// one turn of the event loop, and the work in progress. See docs/architecture/requests.md.
import { assert } from '../../base/assert.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { LimitError } from '../../base/errors.ts'
import { Fifo } from '../../base/fifo.ts'
import { WAITING_MS_MAX } from '../../contract/limits.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import type { EntityId } from '../../state/commands/commands.ts'
import type { CommitTime } from './commit-time.ts'
import { NodeWindow } from './node-window.ts'
import type { WorkShares } from './work-shares.ts'
import { SMALL_UNITS_MAX, UNITS, WORK_KINDS, WRITE_KINDS } from './work.ts'
import type { WorkKind } from './work.ts'

/** A tenant may begin `turnUnits` in one turn. It may queue `backlogUnits` in the cluster, plus as much as is done in `backlogMs`. */
const SHARED = { turnUnits: 16, backlogUnits: 24, backlogMs: 0 }
const ALMOST_ALONE = { turnUnits: 64, backlogUnits: 32, backlogMs: 90 }
const ALONE = { turnUnits: 192, backlogUnits: 384, backlogMs: 50 }
/** Beside other tenants, a follower's backlog is this much larger, because its work also queues on the way to the leader and back. */
const FOLLOWER_FACTOR = 1.5
/** The busy lines of a tenant divide its allowance, but each gets at least this part. */
const ALLOWANCE_PART_MIN = 1 / 8
/** Large work makes its line skip at most this many turns. */
const SKIPPED_TURNS_MAX = 8
/** Beside other tenants, work of more than two windows keeps its place for this part of the delay that it has caused. */
const REST = { part: 1 / 2, msMax: 100 }
/** The large writes of all tenants together may fill `units`, plus `unitsPerMs` for the time that a commit takes. */
const NODE_WINDOW = { units: 192, unitsPerMs: 8 }
/** A line may have this much in progress without waiting for the node's window. */
const EXEMPT_UNITS_MAX = 32
/** The throughput that a new line assumes, until its own work has been timed. */
const FIRST_UNITS_PER_MS = 4
/** If none of a line's work ends for this much longer than a commit takes, it waits for something else, and no longer fills the window. */
export const STALL_MS = 1_000
const CHECK_MS = 100
/** How long work whose client has left may wait before it is dropped, by the load of its line. `usual` outlasts a short stall. */
const ABANDONED_MS_MAX = { usual: 2_500, busy: 1_000, overloaded: 0 }
/** Dropped work only indicates an overload if it has waited at least this long. */
const OVERLOAD_WAIT_MS_MIN = 50
/** A line in which no work ends for this long has paused. */
const PAUSE_MS_MIN = 300
/** How long a line counts as overloaded after a drop. It then serves the newest requests first, whose clients are still waiting. */
const OVERLOADED_MS = 1_000
const IDLE_MS_MAX = 10_000

interface WorkLinesDeps {
  readonly clock: Clock
  readonly channel: PeerChannel
  readonly commitTime: CommitTime
  readonly shares: WorkShares
  readonly windowUnitsMax: number
  /** Waiting up to this time does not count against a request. */
  readonly excusedUntilMs: (entityId: EntityId) => number
}

/** The socket of a client that can be refused. */
interface Client {
  readonly destroyed: boolean
}

/** Work that has begun. */
export interface Ticket {
  /** Gives up its place in the window without ending, because it will take long for a reason other than load. */
  leave(): void
  /** `moreUnits` is the work that was not known before, such as the size of the reply. */
  end(moreUnits?: number): void
}

interface Waiting extends PromiseWithResolvers<Ticket> {
  readonly units: number
  readonly sinceMs: number
  readonly client: Client | undefined
}

class WorkLine {
  readonly waiting = new Fifo<Waiting>()
  readonly entityId: EntityId
  /** Only for large writes. */
  nodeWindow: NodeWindow<WorkLine> | undefined
  windowUnits: number
  /** The work in progress. A stall replaces this counter. Old tickets keep the old one, so they cannot free new places. */
  running = { units: 0 }
  /** The work that has begun in this turn, plus what earlier turns have begun beyond their allowance. */
  turnUnits = 0
  /** The average of the `moreUnits` that its tickets have ended with. New work is expected to add as much. */
  moreUnits = 0
  progressMs = 0
  pausedMs = -Infinity
  overloadedUntilMs = -Infinity

  constructor(entityId: EntityId, windowUnits: number) {
    this.entityId = entityId
    this.windowUnits = windowUnits
  }

  /** A line is `busy` if the client of its newest request is still waiting, and no recent pause explains the backlog. */
  loadAt(nowMs: number): keyof typeof ABANDONED_MS_MAX {
    if (nowMs < this.overloadedUntilMs) return 'overloaded'
    const hasPaused = nowMs - this.progressMs > PAUSE_MS_MIN || nowMs - this.pausedMs < ABANDONED_MS_MAX.usual
    return !hasPaused && this.waiting.newest()?.client?.destroyed === false ? 'busy' : 'usual'
  }

  noteProgress(nowMs: number): void {
    if (nowMs - this.progressMs > PAUSE_MS_MIN) this.pausedMs = nowMs
    this.progressMs = nowMs
  }
}

/** Each combination of these has a separate line. */
const lineId = (entityId: EntityId, kind: WorkKind, isLarge: boolean, canRefuse: boolean): number =>
  4 * (entityId * WORK_KINDS.length + WORK_KINDS.indexOf(kind)) + 2 * Number(isLarge) + Number(canRefuse)

export class WorkLines {
  readonly #deps: WorkLinesDeps
  readonly #lines = new Map<number, WorkLine>()
  /** The lines in which work waits. */
  readonly #busy = new Set<WorkLine>()
  /** The lines that need the next turn. */
  #due = new Set<WorkLine>()
  readonly #nodeWindows = new Map<WorkKind, NodeWindow<WorkLine>>()
  /** The tickets that have not given up their place. A stall does not reset this count, so it reveals a leaked ticket. */
  #ticketCount = 0
  #checks: Timer | undefined
  #tidiedMs = 0

  constructor(deps: WorkLinesDeps) {
    this.#deps = deps
    deps.channel.respond('sync-time', () => ({ type: 'sync-time', syncMs: deps.commitTime.syncMs }))
    for (const kind of WRITE_KINDS) {
      // Jobs can be slow for their own reasons.
      const unitsMax = (): number =>
        Math.min(
          deps.windowUnitsMax,
          kind === 'job' ? Infinity : NODE_WINDOW.units + NODE_WINDOW.unitsPerMs * this.#commitMs,
        )
      this.#nodeWindows.set(kind, new NodeWindow(unitsMax, (line) => this.#requestTurn(line)))
    }
  }

  /**
   * Returns a promise only if the work has to wait. With a `client`, that rejects with OVERLOADED once it has waited too long, counted
   * from `sinceMs`. All other work waits as long as it takes, in the order of its arrival.
   */
  enter(
    entityId: EntityId,
    kind: WorkKind,
    units: number,
    client?: Client,
    sinceMs?: number,
  ): Ticket | Promise<Ticket> {
    const nowMs = this.#deps.clock.monotonicMs()
    const isLarge = units > SMALL_UNITS_MAX
    const canRefuse = client !== undefined
    const id = lineId(entityId, kind, isLarge, canRefuse)
    const line = this.#lines.get(id) ?? this.#open(id, entityId, nowMs)
    if (isLarge) line.nodeWindow = this.#nodeWindows.get(kind)
    if (sinceMs !== undefined && this.#isLate(line, { client, sinceMs }, nowMs)) return Promise.reject(WAITED_TOO_LONG)
    if (line.waiting.length === 0 && this.#hasRoom(line, units, nowMs)) return this.#begin(line, units, nowMs)
    const { promise, reject, resolve } = Promise.withResolvers<Ticket>()
    line.waiting.push({ promise, reject, resolve, units, sinceMs: sinceMs ?? nowMs, client })
    const share = this.#deps.shares.of(entityId)
    share.waitingCount += 1
    if (line.waiting.length > 1) return promise
    share.busyLineCount += 1
    this.#busy.add(line)
    this.#requestTurn(line)
    this.#checks ??= this.#deps.clock.every(CHECK_MS, () => this.#check(), { unref: true })
    return promise
  }

  get hasBacklog(): boolean {
    return this.#busy.size > 0
  }

  /** Whether nothing waits, and every ticket has given up its place. */
  get isEmpty(): boolean {
    return !this.hasBacklog && this.#ticketCount === 0 && this.#nodeWindows.values().every(({ isEmpty }) => isEmpty)
  }

  #open(id: number, entityId: EntityId, nowMs: number): WorkLine {
    if (nowMs - this.#tidiedMs > IDLE_MS_MAX) {
      this.#tidiedMs = nowMs
      for (const [one, { progressMs, waiting }] of this.#lines)
        if (waiting.length === 0 && nowMs - progressMs > IDLE_MS_MAX) this.#lines.delete(one)
    }
    const line = new WorkLine(entityId, Math.min(this.#deps.windowUnitsMax, FIRST_UNITS_PER_MS * this.#commitMs))
    this.#lines.set(id, line)
    return line
  }

  get #commitMs(): number {
    return this.#deps.commitTime.expectedMs(this.#deps.channel.leadsSinceMs !== null)
  }

  /** Beside other tenants, the busy lines of one divide its allowance, so that more nodes or kinds of work gain it nothing. */
  #allowanceOf({ entityId }: WorkLine, nowMs: number): typeof SHARED {
    const { channel, shares } = this.#deps
    const neighbors = shares.neighborsAt(nowMs)
    if (neighbors !== 'active') return neighbors === 'none' ? ALONE : ALMOST_ALONE
    const { busyLineCount, remoteBusyLineCount } = shares.of(entityId)
    const backlogUnits = SHARED.backlogUnits * (channel.leadsSinceMs === null ? FOLLOWER_FACTOR : 1)
    const partOf = (count: number): number => Math.max(ALLOWANCE_PART_MIN, 1 / Math.max(1, count))
    return {
      turnUnits: SHARED.turnUnits * partOf(busyLineCount),
      backlogUnits: backlogUnits * partOf(Math.max(1, busyLineCount) + remoteBusyLineCount),
      backlogMs: SHARED.backlogMs,
    }
  }

  #hasRoom(line: WorkLine, units: number, nowMs: number): boolean {
    const { backlogUnits, turnUnits } = this.#allowanceOf(line, nowMs)
    if (line.turnUnits < turnUnits && line.running.units < Math.max(line.windowUnits, backlogUnits))
      return line.running.units + units <= EXEMPT_UNITS_MAX || (line.nodeWindow?.hasPlaceFor(line) ?? true)
    line.nodeWindow?.withdraw(line)
    return false
  }

  #begin(line: WorkLine, knownUnits: number, startMs: number): Ticket {
    const { clock, shares } = this.#deps
    const { entityId, running } = line
    // Sixteenths can be added and subtracted without rounding errors.
    let units = Math.ceil(16 * (knownUnits + line.moreUnits)) / 16
    if (running.units === 0) line.noteProgress(startMs)
    this.#ticketCount += Math.sign(units)
    running.units += units
    line.turnUnits += units
    shares.add(entityId, knownUnits, startMs)
    if (line.turnUnits >= this.#allowanceOf(line, startMs).turnUnits / 2) this.#requestTurn(line)
    const free = line.nodeWindow?.take(line, units, startMs)
    const leave = (): void => {
      free?.()
      this.#ticketCount -= Math.sign(units)
      running.units -= units
      assert(running.units >= 0, 'a line frees only the places that it has taken')
      units = 0
      if (line.waiting.length > 0) this.#requestTurn(line)
    }
    const end = (moreUnits = 0): void => {
      const nowMs = clock.monotonicMs()
      const awaitedMs = units > 0 && running.units === units ? nowMs - startMs : 0
      if (units + moreUnits > 0) shares.add(entityId, moreUnits + awaitedMs * UNITS.awaitedMs, nowMs)
      if (units === 0) return
      free?.()
      line.noteProgress(nowMs)
      line.moreUnits += (moreUnits - line.moreUnits) / 8
      this.#resizeWindow(line, units, nowMs - startMs, nowMs)
      const restMs = Math.min(REST.msMax, REST.part * (nowMs - startMs - this.#commitMs))
      if (restMs >= 1 && units > 2 * line.windowUnits && shares.isShared(nowMs))
        clock.after(restMs, leave, { unref: true })
      else leave()
    }
    return { leave, end }
  }

  /**
   * The rule of FAST TCP. The window settles where the line keeps the cluster busy, and has `backlogUnits` queued on top of that. Lines on
   * different nodes see a similar delay, so fixed backlogs give them similar shares without a coordinator.
   */
  #resizeWindow(line: WorkLine, units: number, durationMs: number, nowMs: number): void {
    const { backlogMs, backlogUnits } = this.#allowanceOf(line, nowMs)
    const before = Math.max(line.windowUnits, backlogUnits)
    const ratio = durationMs === 0 ? 2 : Math.min(2, (this.#commitMs + backlogMs) / durationMs)
    const wanted = Math.min(this.#deps.windowUnitsMax, before * ratio + backlogUnits)
    // A window that is not used says nothing about a larger one.
    if (wanted > before && line.waiting.length === 0) return
    line.windowUnits = before + (wanted - before) * Math.min(1, units / before)
  }

  #requestTurn(line: WorkLine): void {
    if (this.#due.size === 0) this.#deps.channel.schedule(() => this.#takeTurn())
    this.#due.add(line)
  }

  #takeTurn(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    const due = this.#due
    this.#due = new Set()
    for (const line of due) {
      const { turnUnits } = this.#allowanceOf(line, nowMs)
      line.turnUnits = Math.min(Math.max(0, line.turnUnits - turnUnits), SKIPPED_TURNS_MAX * turnUnits)
      while (line.waiting.first && this.#isLate(line, line.waiting.first, nowMs))
        this.#take(line).reject(WAITED_TOO_LONG)
      while (line.waiting.first && this.#hasRoom(line, line.waiting.first.units, nowMs)) {
        const next = this.#take(line, nowMs < line.overloadedUntilMs)
        if (this.#isLate(line, next, nowMs)) next.reject(WAITED_TOO_LONG)
        else next.resolve(this.#begin(line, next.units, nowMs))
      }
      if (line.turnUnits >= turnUnits) this.#requestTurn(line)
    }
  }

  #take(line: WorkLine, isNewest = false): Waiting {
    const next = (isNewest ? line.waiting.pop() : line.waiting.shift()) as Waiting
    const share = this.#deps.shares.of(line.entityId)
    share.waitingCount -= 1
    if (line.waiting.length > 0) return next
    share.busyLineCount -= 1
    assert(share.busyLineCount >= 0 && share.waitingCount >= share.busyLineCount, 'work waits in each busy line')
    this.#busy.delete(line)
    line.nodeWindow?.withdraw(line)
    return next
  }

  /** Whether work has waited too long to run. If its client has left, this can also mark the line as overloaded. */
  #isLate(line: WorkLine, { client, sinceMs }: Pick<Waiting, 'client' | 'sinceMs'>, nowMs: number): boolean {
    if (client === undefined) return false
    const earliestMs = nowMs - (client.destroyed ? ABANDONED_MS_MAX[line.loadAt(nowMs)] : WAITING_MS_MAX)
    if (sinceMs >= earliestMs || this.#deps.excusedUntilMs(line.entityId) >= earliestMs) return false
    if (client.destroyed && nowMs - sinceMs >= OVERLOAD_WAIT_MS_MIN) line.overloadedUntilMs = nowMs + OVERLOADED_MS
    return true
  }

  /** Runs regularly while work waits. Empties the windows that have stalled, and gives each busy line a turn. */
  #check(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    void this.#deps.commitTime.askVoters(this.#deps.channel)
    for (const window of this.#nodeWindows.values()) window.emptyIfStalled(nowMs - 2 * STALL_MS - this.#commitMs)
    for (const line of this.#busy) {
      if (nowMs - line.progressMs > STALL_MS + this.#commitMs) line.running = { units: 0 }
      this.#requestTurn(line)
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
