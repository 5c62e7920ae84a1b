// Takes the commands of a session through the admission (services/admission/ticket.ts). Redis clients cannot be told to come back later, so
// they wait at each step.
import { isPaced } from '../../services/core/caller.ts'
import type { Caller } from '../../services/core/caller.ts'
import { UNITS } from '../../services/fairness/work.ts'
import type { WriteProgress } from '../../services/keys/abandoned-writes.ts'
import { FOOTPRINT_NAMES_MAX, Footprint } from '../../services/keys/footprint.ts'
import type { RateDenial, RateVerdict } from '../../services/rates/limiter.ts'
import type { JobSender } from '../executor/sending/job-sender.ts'
import { word } from '../protocol/arguments.ts'
import { RedisError, closedError } from '../protocol/errors.ts'
import type { RedisConnection } from '../session/connection.ts'
import { argsOf } from '../session/transaction.ts'
import { isDirect } from './direct-write.ts'
import { WAY_COMMANDS_MAX, footprintOfCommands, isWrite, mayWrite } from './footprints.ts'
import { onlyReads } from './request.ts'
import type { Request } from './request.ts'
import { hasEffect, tokenCountOf, workOf } from './weights.ts'

type Args = readonly Buffer[]

const MULTI = [Buffer.from('MULTI')]
const NONE = [] as const
/** A closed socket only shows when the second reply is sent to it. So a client that is still there at the third group reads. */
const READ_GROUPS_MIN = 3

export class SessionAdmission implements WriteProgress {
  readonly #connection: RedisConnection
  readonly #jobs: Pick<JobSender, 'tidy'>
  #entityId: Caller['entityId'] | undefined
  /** The commands that have passed their line, and have not ended. */
  #running: readonly Request[] = NONE
  /** The size of the unsent replies when they began. */
  #repliedBytes = 0
  /** The ticket's `enteredCount` when the client left. */
  #leftAtCount = Infinity
  /** The commands that are being answered. */
  current: readonly Args[] = NONE

  constructor(connection: RedisConnection, jobs: Pick<JobSender, 'tidy'>) {
    this.#connection = connection
    this.#jobs = jobs
  }

  /** Waits until the current commands are behind the writes of their keys whose clients have left. An HTTP request has already done that. */
  follow(): Promise<void> | undefined {
    const { client, owner, ticket, transaction } = this.#connection
    if (owner === null || client.isOrdered || !ticket.mayFollow) return undefined
    if (transaction.isOpen && word(this.current[0]?.[0]) !== 'EXEC') return undefined
    const footprint = this.#footprintOf(this.#commands([]))
    if (footprint === null) return undefined
    // It has logged in to another tenant since it left.
    if (ticket.writer.hasLeft && this.#entityId !== undefined && this.#entityId !== owner.entityId) {
      this.#entityId = owner.entityId
      ticket.writer.leave(owner, new Footprint().addEverything())
    }
    return ticket
      .follow(() => footprint)
      .then(() => {
        this.closeIfDropped()
        this.#connection.noteQueued()
      })
  }

  /** Waits for the rate limits. Each key of a command counts, like each operation of a batch. */
  takeTokens(requests: readonly Request[], arrivedMs: number): Promise<void> | undefined {
    const connection = this.#connection
    const { admission, requestCounts } = connection.deps.services
    let [dataCount, eventCount] = [0, 0]
    for (const request of requests) {
      const { rules } = request
      if (rules === null) continue
      requestCounts.countOperation(rules, arrivedMs)
      requestCounts.entityTraffic.count(connection.caller.entityId, arrivedMs)
      if (rules.keyLimiter === 'data') dataCount += tokenCountOf(request)
      else if (rules.keyLimiter === 'events') eventCount += tokenCountOf(request)
    }
    const waiting = admission.tokens.limitsAddresses ? this.#takeAddressTokens(requests) : undefined
    return waiting?.then(() => this.charge(dataCount, eventCount)) ?? this.charge(dataCount, eventCount)
  }

  /** The same for numbers of operations. */
  charge(dataCount: number, eventCount: number): Promise<void> | undefined {
    const { ticket } = this.#connection
    const pause = this.#pause
    return (
      ticket.takeTokens('data', dataCount, pause)?.then(() => ticket.takeTokens('events', eventCount, pause)) ??
      ticket.takeTokens('events', eventCount, pause)
    )
  }

  #takeAddressTokens(requests: readonly Request[]): Promise<void> | undefined {
    const connection = this.#connection
    const isRoot = (): boolean => connection.caller.kind === 'root'
    let at = 0
    const nextDenial = (): RateVerdict => {
      for (; at < requests.length; at += 1) {
        const rules = requests[at]?.rules
        const denial =
          rules && connection.deps.services.admission.tokens.limitAddress(rules, connection.address, isRoot)
        if (denial) return denial
      }
      return null
    }
    const waitFrom = async (first: RateVerdict): Promise<void> => {
      for (let denial = first; denial !== null; denial = nextDenial()) await this.#pause(denial)
    }
    const denial = nextDenial()
    return denial === null ? undefined : waitFrom(denial)
  }

  readonly #pause = async (denial: RateDenial): Promise<void> => {
    const connection = this.#connection
    if (denial.limit === 0) throw new RedisError('ERR the rate limit allows no requests', { limit: 'zeroRate' })
    connection.hasWaited = true
    if (!connection.isClosed) await connection.flush()
    await connection.ticket.backOff(denial)
    const { caller, deps, hasLeft, hasQuit } = connection
    if (hasLeft && !hasQuit) deps.services.refusals.note(caller, { code: 'RATE_LIMITED', text: '' }, 'connection')
    connection.closeIfAbandoned()
    await connection.flush()
    connection.ticket.requireAccess()
  }

  /** Waits in the tenant's line, unless the commands use no data. Throws if they must not run. Call `end()` in any case. */
  enter(requests: readonly Request[]): Promise<void> | undefined {
    const connection = this.#connection
    const { ticket } = connection
    const work = workOf(requests, connection.owner)
    const waiting = work && ticket.enter(work.kind, work.units)
    this.#repliedBytes = connection.out.sizeBytes
    if (waiting === undefined) this.#begin(requests)
    return waiting?.then(
      () => {
        connection.noteQueued()
        if (connection.hasQuit || connection.hasMoved()) throw closedError()
        this.#begin(requests)
      },
      (error: unknown) => Promise.reject(connection.hasQuit ? closedError() : error),
    )
  }

  #begin(requests: readonly Request[]): void {
    const { client, hasLeft, ticket, tracker, transaction } = this.#connection
    const { writer } = ticket
    if (ticket.canBeRefused && requests.some(hasEffect)) ticket.canBeRefused = false
    if (writer.isDropped && requests.some(({ command }) => isWrite(command)) && this.closeIfDropped())
      throw closedError()
    this.#running = requests
    if (client.isOrdered) writer.progress ??= this
    // These take another way than their footprint says, or read first. The next write waits for their end.
    if (!hasLeft || writer.isDropped || tracker !== null || transaction.watched.length > 0) return
    const isOneJob = transaction.isOpen && writer.needsJob && requests.length <= WAY_COMMANDS_MAX
    if ((requests.some(onlyReads) && !isOneJob) || !(writer.needsJob || requests.every(isDirect))) return
    const footprint = this.#footprintOf(requests.map(({ args }) => args))
    if (footprint !== null) writer.begin(footprint.commandCount)
  }

  /** Call this when the commands that have entered have ended. */
  end(): void {
    const { dispatcher, out, ticket } = this.#connection
    ticket.end(Math.max(0, out.sizeBytes - this.#repliedBytes) * UNITS.sentByte)
    this.#running = NONE
    // Some commands of a transaction have a dispatcher of their own.
    if (ticket.writer.isDropped && dispatcher.admission === this) ticket.writer.end()
  }

  /** Call this when the client has left. `owner` resolves when a login in progress has ended. */
  abandon(owner: Promise<Caller | null>): void {
    const { database, deps, ticket } = this.#connection
    if (ticket.writer.hasLeft) return
    const commands = [...this.#commands(this.#connection.upcoming()).take(FOOTPRINT_NAMES_MAX + 1)]
    if (commands.length <= FOOTPRINT_NAMES_MAX && !commands.some(mayWrite)) return
    const footprint = owner.then((known) => {
      const entityId = (this.#entityId = known?.entityId ?? Number.NaN)
      return footprintOfCommands(commands, (number) => deps.reader.databaseOf(entityId, number), database.number)
    })
    this.#leftAtCount = ticket.enteredCount
    ticket.writer.progress = this
    ticket.writer.leave(owner, footprint)
  }

  /** No write waits for this connection any longer. An HTTP request ends its own write. */
  release(): void {
    const { client, ticket } = this.#connection
    if (!client.isOrdered) ticket.endWrites()
  }

  /** Call this instead of running a write. Returns whether the rest of the pipeline has been dropped. */
  closeIfDropped(): boolean {
    const connection = this.#connection
    if (!connection.ticket.writer.isDropped) return false
    if (!connection.hasQuit) connection.noteLimit('abandonedWrites')
    connection.destroy()
    return true
  }

  /** Never for a signed token, because any user could then hold up the application's writes. */
  get reads(): WriteProgress['reads'] {
    const { owner, ticket } = this.#connection
    if (ticket.isGone || owner === null || isPaced(owner)) return 'no'
    return ticket.enteredCount >= this.#leftAtCount + READ_GROUPS_MIN ? 'yes' : 'perhaps'
  }

  unfinished(): Footprint | null {
    return this.#footprintOf(this.#commands(this.#connection.upcoming()))
  }

  stop(): Footprint | null {
    this.#jobs.tidy()
    return this.#footprintOf(this.#running.values().map(({ args }) => args))
  }

  #footprintOf(commands: Iterable<Args>): Footprint | null {
    const connection = this.#connection
    return footprintOfCommands(commands, (number) => connection.databaseOf(number), connection.database.number)
  }

  *#commands(rest: Iterable<Args>): Generator<Args> {
    const { transaction } = this.#connection
    if (transaction.isOpen) yield MULTI
    for (const queued of transaction.commands) yield argsOf(queued)
    yield* this.current
    yield* rest
  }
}
