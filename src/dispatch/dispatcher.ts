// Every command of a connection passes through here. The dispatcher authorizes and admits it, chooses its path, writes its reply and counts it.
import { must } from '../base/assert.ts'
import { InsiError, asError } from '../base/errors.ts'
import { insiError } from '../contract/errors.ts'
import type { CommandReport } from '../executor/command-reports.ts'
import type { Outcome } from '../executor/formats.ts'
import type { JobSender } from '../executor/sending/job-sender.ts'
import type { Later } from '../redis/commands/call.ts'
import { hasFlag, isForWorkers, waitOf } from '../redis/commands/command.ts'
import { COMMANDS, lookUp } from '../redis/commands/table.ts'
import { word } from '../redis/protocol/arguments.ts'
import {
  EARLY_SELECT,
  NO_AUTH,
  NO_DATABASE,
  RedisError,
  closedError,
  isTemporary,
  isUnavailable,
} from '../redis/protocol/errors.ts'
import { isError } from '../redis/protocol/reply-writer.ts'
import type { Dispatching, RedisConnection } from '../redis/session/connection.ts'
import { withEndOfToken } from '../services/access/ended-tokens.ts'
import { mayBeLoad, waitedForLog } from '../services/requests/backpressure.ts'
import { SessionAdmission } from './admit.ts'
import { runBlocking } from './blocking.ts'
import { isDirect, isSizeRefusal, writeDirectly } from './direct-write.ts'
import { prepareTransaction, prepareWhole, requireQueueable, runTransaction } from './exec.ts'
import { auditFlushes, runFlush } from './flushes.ts'
import { firstRunOf, groupAt, takeArrived } from './groups.ts'
import type { Arrived } from './groups.ts'
import { isIoredisLogin, isSubscribing, mayBeIoredis, turnIoredisAway } from './ioredis-login.ts'
import { jobOf, replyOf, runJobs } from './job.ts'
import { readLocally } from './local-read.ts'
import { Meter } from './meter.ts'
import { Regrouping } from './regrouping.ts'
import { REPLY_BYTES_AT_ONCE, answerWith, commandsOf, contextOf, isIdempotent, onlyReads, prepare } from './request.ts'
import type { DispatchContext, Reply, Request } from './request.ts'
import { storedListsOf } from './stored-lists.ts'
import { track } from './tracking.ts'
import { hasZeroRate, ratePerSecondOf } from './weights.ts'

/** How HTTP requests begin. Web pages can send them to any port, with commands in their body. */
export const HTTP_WORDS: ReadonlySet<string> = new Set(['POST', 'HOST:'])

/** Of the commands that serve themselves, these wait for the log, and change nothing if that fails. */
const REPEATABLE: ReadonlySet<string> = new Set(['AUTH', 'HELLO', 'WATCH', 'SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE'])

type Args = readonly Buffer[]

const accessOf = (request: Request) => (onlyReads(request) ? 'get' : request.command.access)
const needsReader = (request: Request): boolean => onlyReads(request) || request.command.list !== undefined
const repeatsItself = ({ args, command, transaction }: Request): boolean =>
  transaction === undefined && (command.serve !== undefined || waitOf(command, args) !== null)
const usesNoData = ({ command, transaction }: Request): boolean => command.access === null && transaction === undefined
const isEvent = ({ command }: Request): boolean => command.access === 'publish'

export class Dispatcher implements Dispatching {
  readonly #admission: SessionAdmission
  readonly #connection: RedisConnection
  readonly #jobs: JobSender
  readonly #meter: Meter
  #regrouping: Regrouping | undefined
  #answerCount = 0
  /** The commands that take no path, such as PING, by the request whose reply they follow. */
  #bystanders: Map<Request, Request[]> | undefined
  /** The whole transaction that only lacks the reply to its EXEC. */
  #opened: Request | undefined
  /** A command gets no reply, so the following ones must not get any either. */
  #isSilent = false
  /** Why no more commands of this connection run. */
  #outage: Error | null = null
  /** What jobs have done beyond what was admitted. */
  #owed: { dataCount: number; eventCount: number; flushedBits: number; flushedAfter: number } | null = null

  constructor(connection: RedisConnection, jobs: JobSender) {
    this.#connection = connection
    this.#jobs = jobs
    this.#admission = new SessionAdmission(connection)
    this.#meter = new Meter(connection)
  }

  answer(received: Args | Error): Promise<void> {
    const connection = this.#connection
    const { out, replyMode } = connection
    if (replyMode === 'ON') return this.#answer(received, true)
    if (replyMode === 'SKIP') connection.replyMode = 'ON'
    out.isMuted = true
    return this.#answer(received, replyMode === 'OFF').finally(() => (out.isMuted = false))
  }

  #answer(received: Args | Error, mayGroup: boolean): Promise<void> {
    const connection = this.#connection
    this.#meter.arrivedMs = connection.arrivedMs
    if (connection.deps.services.health.isLeaderless) this.#turnAway(insiError('NO_LEADER'))
    const isOrdinary = connection.isLoggedIn && !connection.isSubscriber && !connection.transaction.isOpen
    if (received instanceof Error || !mayGroup || !isOrdinary) return this.#answerOne(received)
    const group = takeArrived(connection, received)
    if (group.length === 0) return this.#answerOne(received)
    const wanted = this.#regrouping?.next(group.length)
    // A read at the start needs no commit.
    if (!wanted || COMMANDS.get(word(received[0]))?.access === 'get') return this.#run(group, true)
    return this.#fill(group, wanted.count, wanted.untilMs).then(() => this.#run(group, true))
  }

  async #fill(group: Arrived[], count: number, untilMs: number): Promise<void> {
    const connection = this.#connection
    while (group.length < count && (await connection.moreData(untilMs))) group.push(...takeArrived(connection))
    this.#regrouping?.onWaited(group.length >= count)
  }

  async exec(): Promise<void> {
    const connection = this.#connection
    const { out, transaction } = connection
    try {
      if (transaction.isBroken) throw new RedisError('EXECABORT Transaction discarded because of previous errors.')
      if (transaction.commands.length + transaction.watched.length === 0) return out.array(0)
      await this.#meter.checkingKey(this.#despiteLoad(() => connection.authenticated()))
      const requests = await prepareTransaction(connection, this.#admission)
      await this.#enterQueue(requests)
      this.#meter.onAdmitted()
      if (connection.tracker !== null) await track(connection.tracker, requests, true)
      this.#holdOwnMessages(requests)
      await this.#despiteLoad(() => runTransaction(this.#context, requests, this.#runOwn))
      // CLIENT TRACKING runs after the transaction's reads.
      const { tracker } = connection
      if (tracker !== null && requests.some(({ command }) => command.fullName === 'client|tracking'))
        await track(tracker, requests, true).then(() => tracker.onLateRead())
    } finally {
      transaction.end()
    }
  }

  /** An AUTH changes who would be charged. */
  readonly #runOwn = (args: Args): Promise<void> => {
    this.#connection.ticket.end()
    return this.#settle().then(() => new Dispatcher(this.#connection, this.#jobs).#runOne(args))
  }

  readonly #runAlone = async (request: Request): Promise<void> => {
    const queued = this.#open(request, null)
    await runTransaction({ ...this.#context, answer: this.#write }, queued, this.#runOwn)
    this.#meter.count(request)
    this.#onAnswered(request)
  }

  async compile(text: Buffer): Promise<Buffer> {
    const part = { command: { args: [Buffer.from('SCRIPT')], text }, hints: [] }
    return replyOf(await this.#jobs.runHere(jobOf(this.#context, [part])))
  }

  async #answerOne(received: Args | Error): Promise<void> {
    const connection = this.#connection
    const { isLoggedIn, isSubscriber, out, transaction } = connection
    const args = received instanceof Error ? [] : received
    const name = word(args[0])
    if (HTTP_WORDS.has(name)) return connection.quit()
    const named = COMMANDS.get(name)
    const isQueued = transaction.isOpen && !hasFlag(named, 'not-queued')
    const lacksLogin = !isLoggedIn && !hasFlag(named, 'before-login')
    if (lacksLogin && this.#outage === null) connection.logFailedLogin()
    try {
      if (received instanceof Error) throw received
      if (lacksLogin) throw this.#outage ?? new RedisError(NO_AUTH)
      if (isSubscriber && !hasFlag(named, 'while-subscribed')) {
        const allowed = '(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET'
        throw new RedisError(`ERR Can't execute '${name.toLowerCase()}': only ${allowed} are allowed in this context`)
      }
      if (!isQueued) return await this.#runOne(args)
      if (this.#outage !== null) throw this.#outage
      requireQueueable(connection, args)
      transaction.add(name, args)
      out.status('QUEUED')
    } catch (error) {
      if (isQueued) transaction.break()
      this.#meter.countRejected(named, asError(error))
      this.#refuse(args, error)
    }
  }

  #runOne(args: Args): Promise<void> {
    const named = COMMANDS.get(word(args[0])) ?? lookUp(args)
    return this.#run([args], (named.children?.get(word(args[1])) ?? named).access !== null)
  }

  /** Answers all commands, unless the connection ends. Steps that rarely wait return no promise, because every `await` slows down a GET. */
  async #run(all: readonly Arrived[], needsCaller: boolean): Promise<void> {
    const connection = this.#connection
    const meter = this.#meter
    const checked = needsCaller ? this.#checkCaller() : null
    const refusal = checked instanceof Promise ? await meter.checkingKey(checked) : checked
    const context = contextOf(connection)
    const prepared = all.map((one) =>
      'exec' in one ? prepareWhole(connection, one, context) : prepare(connection, one, context),
    )
    if (connection.tracker !== null) await track(connection.tracker, prepared)
    this.#holdOwnMessages(prepared)
    const requests = prepared.length === 1 ? prepared : this.#withoutBystanders(prepared, refusal)
    let admittedCount = 0
    let refusedEnd = refusal === null ? 0 : requests.length
    for (this.#answerCount = 0; this.#answerCount < requests.length && !connection.hasQuit;) {
      const start = this.#answerCount
      meter.begin()
      const found =
        start < refusedEnd ? firstRunOf(requests.slice(start, refusedEnd), accessOf) : this.#groupAt(requests, start)
      const group = found instanceof Promise ? await found : found
      const end = start + group.length
      connection.lastCommand = group[group.length - 1]?.command.fullName ?? ''
      try {
        const error = this.#outage ?? refusal ?? group[0]?.error
        if (error) throw error
        if (connection.isClosed && group.every(needsReader)) throw closedError()
        const isResumed = start < admittedCount
        const admitted = this.#takeRateTokens(
          commandsOf(isResumed ? requests.slice(admittedCount, end) : group),
          isResumed,
        )
        if (admitted !== undefined) await admitted
        admittedCount = Math.max(admittedCount, end)
        const entered = this.#enterQueue(commandsOf(group))
        if (entered !== undefined) await entered
        await this.#sendOnItsPath(group)
      } catch (error) {
        // The rest of the group has not run then, and perhaps only one kind of its commands is refused.
        if (isSizeRefusal(error) && firstRunOf(group, accessOf).length < group.length) refusedEnd = end
        else if (
          !mayBeLoad(error) ||
          error === (this.#outage ?? refusal) ||
          group.some(repeatsItself) ||
          !(await this.#waitedForLog(error))
        )
          if (group[0]?.command.name === 'AUTH') await this.#refuseLogin(group[0], asError(error))
          else for (const request of requests.slice(this.#answerCount, end)) this.#reply(request, asError(error))
      }
      this.#admission.end()
      meter.end()
    }
    this.#bystanders = this.#opened = undefined
    if (this.#owed !== null) await this.#settle()
  }

  /** A command that uses no data, or whose error is already known, only has to keep its place among the replies. */
  #withoutBystanders(all: readonly Request[], refusal: Error | null): Request[] {
    const requests: Request[] = []
    for (const one of all) {
      const last = requests.at(-1)
      if (last !== undefined && (usesNoData(one) || (one.error !== null && refusal === null)))
        if (this.#bystanders?.has(last)) this.#bystanders.get(last)?.push(one)
        else (this.#bystanders ??= new Map<Request, Request[]>()).set(last, [one])
      else requests.push(one)
    }
    return requests
  }

  /** A client gets the reply to PUBLISH before its own message. */
  #holdOwnMessages(requests: readonly Request[]): void {
    const mayPublish = ({ command }: Request): boolean => command.access === 'publish' || command.script !== undefined
    if (this.#connection.subscriptions.count > 0 && commandsOf(requests).some(mayPublish))
      this.#connection.holdMessages()
  }

  /** Null if the connection may still use its key. */
  #checkCaller(): Later<Error | null> {
    try {
      const caller = this.#outage === null && this.#connection.authenticated()
      return caller instanceof Promise
        ? caller.then(
            () => null,
            async (error: unknown) => ((await this.#waitedForLog(error)) ? this.#checkCaller() : asError(error)),
          )
        : null
    } catch (error) {
      return asError(error)
    }
  }

  /** Whether to try again. Over HTTP, or if the node is no longer ready, a refusal helps the client more. */
  async #waitedForLog(error: unknown): Promise<boolean> {
    const connection = this.#connection
    const { client, deps } = connection
    const { isLeaderless, isWorseThanOthers } = deps.services.health
    if (this.#outage !== null || !client.canWaitForLog || isLeaderless || isWorseThanOthers) return false
    if (!(await waitedForLog(deps, error))) return false
    connection.noteQueued()
    return connection.mayRun && !connection.hasQuit && !connection.hasMoved()
  }

  /** Repeats `work` as long as it has answered no command. */
  readonly #despiteLoad = async <Result>(work: () => Later<Result>): Promise<Result> => {
    for (const answerCount = this.#answerCount; ;) {
      try {
        return await work()
      } catch (error) {
        if (this.#answerCount !== answerCount || !(await this.#waitedForLog(error))) throw error
      }
    }
  }

  #groupAt(requests: readonly Request[], start: number): Later<readonly Request[]> {
    if (requests.length === 1) return requests
    // A pipeline that has begun needs regular replies, or its client gives up and sends all of it again.
    const hasBegun = start > 0 || this.#connection.isInPipeline
    const connection = this.#connection
    // A rate of 0 must only refuse its own kind.
    const isMixed = hasZeroRate(connection) && commandsOf(requests).some(isEvent)
    const rest = isMixed ? firstRunOf(requests.slice(start), isEvent) : requests
    return groupAt(connection, rest, isMixed ? 0 : start, hasBegun ? ratePerSecondOf(connection) : Infinity)
  }

  /** Waits for the rate limits. If a group has stopped halfway, or many replies are waiting, the client first has to read those. */
  #takeRateTokens(requests: readonly Request[], isResumed: boolean): Promise<void> | undefined {
    const connection = this.#connection
    const wait = () =>
      this.#admission.takeRateTokens(requests, this.#meter.startedMs)?.then(() => this.#meter.onAdmitted())
    if (!isResumed && connection.out.sizeBytes <= REPLY_BYTES_AT_ONCE) return wait()
    return connection
      .flush()
      .then(() => {
        if (connection.hasWaited) this.#meter.onWake()
        return connection.nextTurn()
      })
      .then(wait)
  }

  /** Returns a promise only if the commands have to wait. */
  #enterQueue(requests: readonly Request[]): Promise<void> | undefined {
    return this.#admission.enter(requests)?.finally(() => this.#meter.onAdmitted())
  }

  /** Answers the first requests of a group. */
  #sendOnItsPath(group: readonly Request[]): Promise<void> | void {
    const first = must(group[0], 'a group is not empty')
    const { args, command, context } = first
    if (command.access === 'deleteRange') return runFlush(this.#context, first)
    if (first.transaction === undefined) {
      if (command.serve ?? command.list) return this.#serve(first)
      if (command.access === null) return this.#reply(first, [])
    } else if (group.length === 1) return this.#runAlone(first)
    const dispatchContext = this.#context
    if (context.space === 'cache' && group.some((one) => one.command.wait !== undefined && isForWorkers(one.command)))
      this.#connection.deps.services.cachedQueues.note(dispatchContext.caller.tenantId, context.number)
    const wait = waitOf(command, args)
    if (wait !== null) this.#meter.onBlocking(first)
    // The time that a client has blocked is not latency.
    if (wait !== null) return runBlocking(dispatchContext, first, wait, () => this.#meter.onWake())
    if (group.every(onlyReads)) return this.#meter.traced(() => readLocally(dispatchContext, group))
    if (!group.every(isDirect) || isIdempotent(this.#connection)) return this.#runJobs(dispatchContext, group)
    return this.#meter
      .traced(() => writeDirectly(dispatchContext, group))
      .then((isDone) => (isDone ? undefined : runJobs(dispatchContext, group)))
  }

  async #runJobs(context: DispatchContext, group: readonly Request[]): Promise<void> {
    const { startedMs: startMs } = this.#meter
    await runJobs(context, group)
    const { activeMs, deps } = this.#connection
    this.#regrouping ??= new Regrouping()
    this.#regrouping.onAnswered({ count: group.length, startMs, activeMs, endMs: deps.clock.monotonicMs() })
  }

  /** For commands that write their own reply. */
  async #serve(request: Request): Promise<void> {
    const connection = this.#connection
    const { out, slicer } = connection
    const { access, list, name, serve } = request.command
    await slicer.pause()
    const startBytes = out.sizeBytes
    try {
      const run = () =>
        list && access ? list(storedListsOf(connection, access), request.args, out) : serve?.(connection, request.args)
      await (REPEATABLE.has(name) ? this.#despiteLoad(run) : run())
    } finally {
      for (const { length } of request.args) slicer.spend(length, 1)
      slicer.spend(Math.max(0, out.sizeBytes - startBytes))
    }
    this.#answerCount += 1
    this.#meter.count(request)
  }

  get #context(): DispatchContext {
    const connection = this.#connection
    return {
      connection,
      caller: connection.caller,
      jobs: this.#jobs,
      despiteLoad: this.#despiteLoad,
      answer: this.#reply,
      report: this.#report,
      onFailedTransaction: this.#onFailedTransaction,
      runAlone: this.#runAlone,
    }
  }

  readonly #reply = (request: Request, reply: Reply, report?: CommandReport): void => {
    this.#write(request, reply, report)
    this.#onAnswered(request)
  }

  #onAnswered(request: Request): void {
    this.#answerCount += 1
    const bystanders = this.#bystanders?.get(request)
    if (bystanders === undefined) return
    for (const one of bystanders) {
      this.#connection.lastCommand = one.command.fullName
      this.#write(one, this.#outage ?? one.error ?? [])
    }
  }

  /** Answers what comes before the EXEC of a whole transaction, unless that has happened. Returns the queued commands. */
  #open(request: Request, error: Error | null): readonly Request[] {
    const { out } = this.#connection
    const { multi, queued } = must(request.transaction, 'it is a transaction')
    if (this.#opened === request) return queued
    this.#opened = request
    if (error !== null) for (const one of [multi, ...queued]) this.#write(one, error)
    else {
      out.status('OK')
      this.#meter.count(multi)
      for (const _ of queued) out.status('QUEUED')
    }
    return queued
  }

  #writeTransaction(request: Request, reply: Exclude<Reply, Buffer | Error>): void {
    const connection = this.#connection
    const queued = this.#open(request, null)
    connection.out.array(queued.length)
    connection.isInReply = true
    if (!('replies' in reply)) answerWith({ answer: this.#write }, queued, reply)
    else
      for (const [at, one] of queued.entries())
        this.#write(one, must(reply.replies[at], 'it has run'), reply.reports?.[at])
    connection.isInReply = false
    this.#meter.count(request)
  }

  readonly #write = (request: Request, reply: Reply, report?: CommandReport): void => {
    const { out } = this.#connection
    if (this.#isSilent) return
    // It may have run if it has another error than that of the outage.
    if (request.transaction !== undefined && reply instanceof Error)
      this.#open(request, reply === this.#outage ? reply : null)
    if (
      !(reply instanceof Error || Buffer.isBuffer(reply)) &&
      (request.transaction !== undefined || 'replies' in reply)
    )
      return this.#writeTransaction(request, reply)
    try {
      if (reply instanceof Error) throw reply
      if (Buffer.isBuffer(reply)) out.raw(reply)
      else request.plan?.reply(out, reply)
    } catch (error) {
      // Programs that publish messages do not expect errors, and many would end.
      if (request.command.access === 'publish' && isUnavailable(error)) {
        out.null()
        this.#turnAway(error)
      } else if (this.#isCutOff(request, error)) {
        this.#isSilent = true
        this.#connection.quit()
      } else this.#refuse(request.args, error)
      return this.#meter.count(request, asError(error), report)
    }
    if (!Buffer.isBuffer(reply)) this.#meter.countReads(request, reply)
    this.#meter.count(request, Buffer.isBuffer(reply) && isError(reply) ? reply : undefined, report)
  }

  async #refuseLogin(request: Request, error: Error): Promise<void> {
    const connection = this.#connection
    if (connection.isLoggedIn || !this.#turnAway(error) || !(await isIoredisLogin(connection)))
      return this.#reply(request, error)
    this.#answerCount += 1
    this.#meter.count(request, error)
    await turnIoredisAway(connection, request.args, error)
  }

  #refuse(args: Args, error: unknown): void {
    const connection = this.#connection
    const [name, number] = args
    // As for other writes with an idempotency key, the status says whether to retry.
    if (error instanceof InsiError && isIdempotent(connection) && !connection.isInReply) connection.destroy(error)
    // ioredis 5 repeats a SUBSCRIBE that got no reply, but does not catch its error.
    if (isSubscribing(args) && connection.isLoggedIn && mayBeIoredis(connection, error) && this.#turnAway(error))
      return connection.quit()
    // A failed SELECT of the current database is harmless, because the client is already where it wants to be.
    if (word(name) === 'SELECT' && Number(word(number) || Number.NaN) !== connection.database.number)
      connection.selectError = connection.isLoggedIn ? NO_DATABASE : EARLY_SELECT
    connection.out.error(`${this.#turnAway(error) ? 'LOADING ' : ''}${connection.errorText(error)}`)
    if (error instanceof InsiError && error.code === 'AUTHENTICATION_FAILED') {
      connection.logFailedLogin(undefined, withEndOfToken(error, connection.owner).details)
      connection.client.endSoon()
    }
  }

  /** Clients of a single Redis survive LOADING and a closed connection. Returns whether the client gets these. */
  #turnAway(error: unknown): boolean {
    const connection = this.#connection
    if (!isTemporary(error) || !connection.client.canReconnect || connection.isInReply) return false
    this.#outage ??= error
    connection.finish()
    return true
  }

  /** Whether to close the connection without a reply, which is how clients expect to learn of an unknown outcome. */
  #isCutOff({ command }: Request, error: unknown): boolean {
    const { client, deps } = this.#connection
    if (!(error instanceof InsiError) || error.code !== 'OUTCOME_UNKNOWN' || !client.canReconnect) return false
    return command.wait !== undefined || deps.replicator.status().leader === null
  }

  readonly #onFailedTransaction = (queued: readonly Request[], runningMs: number): void =>
    this.#meter.onFailedTransaction(queued, runningMs)

  readonly #report = ({ eventCount, flushedAfter, flushedBits, operationCount }: Outcome): void => {
    const owed = (this.#owed ??= { dataCount: 0, eventCount: 0, flushedBits: 0, flushedAfter: 0 })
    owed.dataCount += Math.max(0, operationCount - 1)
    owed.eventCount += eventCount
    owed.flushedAfter ||= flushedAfter
    owed.flushedBits |= flushedBits
  }

  async #settle(): Promise<void> {
    const { dataCount = 0, eventCount = 0, flushedAfter = 0, flushedBits = 0 } = this.#owed ?? {}
    this.#owed = null
    if (flushedBits !== 0) await auditFlushes(this.#connection, flushedBits, flushedAfter)
    try {
      await this.#admission.charge(dataCount, eventCount)
    } catch {
      // The client has its replies, so if it loses access now, its next command says so.
    }
  }
}
