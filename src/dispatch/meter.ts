// Adds the commands of a connection to the metrics, the load of the node, its slow requests, its log, and the tenant's statistics.
import { InsiError } from '../base/errors.ts'
import { LineBudget } from '../base/log.ts'
import { RequestTrace, runTraced } from '../base/request-trace.ts'
import { ERRORS, isErrorCode } from '../contract/errors.ts'
import type { Fault } from '../contract/errors.ts'
import { FAILURE_LINES_PER_SECOND_MAX, SLOW_REQUEST_MS_MIN } from '../contract/limits.ts'
import { TRANSACTIONS } from '../contract/transaction-routes.ts'
import type { CommandReport } from '../executor/command-reports.ts'
import type { TableEntry } from '../redis/commands/command.ts'
import { isArityMet } from '../redis/protocol/arguments.ts'
import { errorWordOf, failureOf, isServerError, isTemporary } from '../redis/protocol/errors.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { UNITS } from '../services/admission/work.ts'
import { faultOf } from '../services/monitoring/limit-list.ts'
import type { CommandResult } from '../state/commands/commands.ts'
import type { Request } from './request.ts'
import { noteTraffic, subjectOfCommand } from './traffic.ts'

/** A traced write shares no commit. If all of a tenant's slow commands were traced, they would keep each other slow. */
const TRACED_AT_ONCE_MAX = 4

/** `status` is what HTTP would respond with, and `word` begins the reply. */
interface Failure {
  readonly status: number
  readonly word: string
  readonly fault: Fault
}

export class Meter {
  /** When the first of the current commands has arrived. */
  arrivedMs = Infinity
  startedMs = 0
  readonly #connection: RedisConnection
  readonly #failures = new LineBudget(FAILURE_LINES_PER_SECOND_MAX)
  #groupCount = 0
  #admittedMs = 0
  #durationMs = 0
  /** The duration without the time spent waiting. Brief commands are not timed. */
  #runningMs = 0
  /** The part of the duration that the tenant has not caused. Null if the command does not count for its latency. */
  #clusterMs: number | null = null
  #wasSlow = false
  #isBlocking = false
  #trace: RequestTrace | null = null
  /** Commands with the same name that have just succeeded together are noted as one. This is the first slow one, or else the last. */
  #succeeded: Request | null = null
  #succeededCount = 0
  /** The commands of such a transaction get no replies, so its EXEC is counted instead. */
  #failedTransaction: { readonly runningMs: number; readonly script: Request | undefined } | null = null

  constructor(connection: RedisConnection) {
    this.#connection = connection
  }

  /** Call this before a command, or before several that run together. */
  begin(): void {
    this.#groupCount += 1
    this.#trace = null
    this.#isBlocking = this.#connection.hasWaited = false
    this.#restart()
  }

  /** Call this when a command has stopped blocking, or its client has read the replies before it. */
  onWake(): void {
    this.#restart()
    this.arrivedMs = this.startedMs
  }

  /** Checking an API key can need the leader. */
  async checkingKey<Result>(check: Promise<Result>): Promise<Result> {
    const { clock, metrics } = this.#connection.deps
    const startMs = clock.monotonicMs()
    const result = await check
    metrics.service.onDelay(startMs, clock.monotonicMs())
    return result
  }

  #restart(): void {
    this.#connection.tenantRunningMs = 0
    this.startedMs = this.#admittedMs = this.#connection.deps.clock.monotonicMs()
  }

  /** Call this before a command that may wait forever. */
  onBlocking(request: Request): void {
    this.#isBlocking = true
    noteTraffic(this.#connection, request, this.startedMs)
  }

  /** Call this if the commands had to wait for their rate limits, or in their queue. */
  onAdmitted(): void {
    this.#admittedMs = this.#connection.deps.clock.monotonicMs()
  }

  /** Call this before its EXEC is counted. With several scripts, it is unknown which one was stopped. */
  onFailedTransaction(requests: readonly Request[], runningMs: number): void {
    const scripts = requests.filter(({ command }) => command.script !== undefined)
    this.#failedTransaction = { runningMs, script: scripts.length === 1 ? scripts[0] : undefined }
  }

  /** Following a command into the services is slow, so only those after a slow one get all their phases. */
  traced<Result>(work: () => Promise<Result>): Promise<Result> {
    if (!this.#wasSlow) return work()
    const { deps, tenant } = this.#connection
    if (tenant.tracedCount === TRACED_AT_ONCE_MAX) return work()
    tenant.tracedCount += 1
    this.#trace = new RequestTrace(deps.clock, 'limiter', this.startedMs)
    this.#trace.enter('run')
    return runTraced(this.#trace, work).finally(() => (tenant.tracedCount -= 1))
  }

  /** Call end() after the last command. `error` can be encoded. */
  count(request: Request, error?: Error | Buffer, report?: CommandReport): void {
    const connection = this.#connection
    const { deps, hasWaited, tenant } = connection
    const { command } = request
    const nowMs = deps.clock.monotonicMs()
    const durationMs = nowMs - this.startedMs
    // Outside of a transaction, a command that lists keys works from its admission to its reply.
    const hasListed = command.list !== undefined && !this.#connection.transaction.isOpen
    const runningMs = hasListed ? nowMs - this.#admittedMs : (report?.runningMs ?? 0)
    if (report?.runningMs && connection.isLoggedIn)
      deps.services.shares.add(connection.caller.tenantId, report.runningMs * UNITS.runningMs, nowMs)
    const isSlow = durationMs >= SLOW_REQUEST_MS_MIN
    const mayBeCause = isSlow && runningMs > 0
    if (error !== undefined || mayBeCause || !this.#isLikeLast(request, isSlow)) this.end()
    const followsSlow = this.#durationMs >= SLOW_REQUEST_MS_MIN
    this.#durationMs = durationMs
    this.#runningMs = Math.min(runningMs, durationMs)
    this.#clusterMs = null
    if (!this.#isBlocking) noteTraffic(this.#connection, request, nowMs, report)
    deps.metrics.onCommand(command.name, error === undefined ? 'ok' : 'error', this.#durationMs, hasWaited)
    if (error !== undefined) return this.#countFailed(request, error, nowMs)
    // Commands such as PING would hide the failures of those that use data.
    if (command.access !== null && deps.metrics.service.onAnswer('none')) this.#noteLatency(command, nowMs)
    tenant.stats.countCall(command.fullName, 'ok', this.#durationMs)
    if (this.#succeeded === null || !followsSlow) this.#succeeded = request
    this.#succeededCount += 1
    if (mayBeCause) this.end()
  }

  /** Adds a command that only reads to the tenant's hits and misses. */
  countReads({ command }: Request, results: readonly CommandResult[]): void {
    if (command.access !== 'get') return
    const { tenant } = this.#connection
    for (const result of results) {
      if (result.ok && result.record !== undefined) tenant.hitCount += 1
      else tenant.missCount += 1
    }
  }

  /** For a command that has failed before it was prepared. It may be unknown. */
  countRejected(command: TableEntry | undefined, error: Error): void {
    this.#countError(command, error, true, null)
  }

  end(): void {
    if (this.#succeeded !== null) this.#note(this.#succeeded, this.#succeededCount)
    this.#succeeded = null
    this.#succeededCount = 0
  }

  /** Slow scripts only count as one if they have the same text or hash. */
  #isLikeLast(request: Request, isSlow: boolean): boolean {
    const { command } = request
    if (command !== this.#succeeded?.command) return false
    if (!isSlow || command.script === undefined) return true
    const [, source] = request.args
    return source !== undefined && this.#succeeded.args[1]?.equals(source) === true
  }

  #noteLatency({ access, list }: TableEntry, nowMs: number): void {
    const { deps, hasWaited, owner, tenantRunningMs } = this.#connection
    // The time for a range depends on the number of its keys.
    if (list !== undefined || access === 'deleteRange') return
    const startMs = this.#admittedMs + tenantRunningMs
    if (startMs > nowMs || deps.services.locks.hasDelayed(owner, this.#admittedMs, nowMs)) this.#clusterMs = 0
    else this.#clusterMs = hasWaited ? nowMs - startMs : deps.metrics.service.onTimed(this.arrivedMs, startMs, nowMs)
  }

  #countFailed(request: Request, error: Error | Buffer, nowMs: number): void {
    const { args, command } = request
    const transaction = this.#failedTransaction
    this.#failedTransaction = null
    if (transaction !== null) this.#runningMs = Math.min(transaction.runningMs, this.#durationMs)
    // A blocking command can fail in the middle of its wait.
    if (this.#isBlocking) this.#durationMs = this.#runningMs
    const failure = this.#countError(command, error, !isArityMet(command.arity, args), this.#isBlocking ? null : nowMs)
    this.#note(request, 1, failure, transaction?.script)
  }

  #countError(
    command: TableEntry | undefined,
    error: Error | Buffer,
    isRejected: boolean,
    timedUntilMs: number | null,
  ): Failure {
    const connection = this.#connection
    const { clock, log, metrics, services } = connection.deps
    const { fullName = 'unknown', name = 'UNKNOWN' } = command ?? {}
    const requestId = this.#requestIdOf(name)
    // A limit ends the whole job, so the only refusal that arrives as an encoded reply is NOPERM.
    const failure = failureOf(error)
    const isRefused = services.refusals.note(connection.owner, failure, fullName.toUpperCase(), requestId)
    const isLoading = isTemporary(error) && connection.client.canReconnect
    const word = isLoading ? 'LOADING' : errorWordOf(failure.text)
    if (connection.isLoggedIn) {
      const { stats } = connection.tenant
      stats.countError(word)
      if (command !== undefined)
        stats.countCall(fullName, isRejected || isRefused ? 'rejected' : 'failed', this.#durationMs)
    }
    const isOwnFault = !Buffer.isBuffer(error) && isServerError(error)
    if (isOwnFault) {
      metrics.onServerError()
      const skipped = isRejected ? null : this.#failures.take(clock.monotonicMs())
      if (skipped !== null) log.warn({ requestId, command: name, err: error, skipped }, 'command failed')
    }
    const { code, details } = error instanceof InsiError ? error : { code: isOwnFault ? 'INTERNAL' : 'COMMAND_FAILED' }
    const fault = faultOf({ ...failure, code, details }, services.memory)
    // An error is how SENTINEL sends a client to a better node.
    const counts = name !== 'SENTINEL' && metrics.service.onAnswer(fault)
    if (counts && command !== undefined && timedUntilMs !== null) this.#noteLatency(command, timedUntilMs)
    return { fault, status: isErrorCode(code) ? ERRORS[code].status : 500, word }
  }

  #note(request: Request, count: number, failure?: Failure, cause = request): void {
    const { fullName, name } = request.command
    // A transaction that has run is noted with its commands.
    const rules = request.rules ?? (failure !== undefined && name === 'EXEC' ? TRANSACTIONS.txn : null)
    if (rules === null) return
    const { caller, deps } = this.#connection
    const durationMs = this.#durationMs
    const done = {
      status: failure?.status ?? 200,
      fault: failure?.fault ?? 'none',
      requestId: '',
      durationMs,
      clusterMs: this.#clusterMs,
      caller,
      trace: null,
    }
    this.#wasSlow = durationMs >= SLOW_REQUEST_MS_MIN
    if (!this.#wasSlow) return deps.services.requestCounts.done(rules, done, count)
    const limiter = this.#admittedMs - this.startedMs
    const trace = this.#trace ?? { phasesMs: () => ({ limiter, [rules.kind]: durationMs - limiter }) }
    const { address, name: clientName } = this.#connection
    const subject = subjectOfCommand(this.#connection, cause)
    const slow = { ...subject, fullName, runningMs: this.#runningMs, address, clientName }
    const requestId = this.#requestIdOf(name)
    deps.services.requestCounts.done(rules, { ...done, requestId, trace, slow, error: failure?.word }, count)
  }

  #requestIdOf(name: string): string {
    return `redis-${this.#connection.id}-${this.#groupCount}-${name}`
  }
}
