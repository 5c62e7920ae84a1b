// Runs the data commands of a connection: checks what the caller may do, waits for its rate limits, and writes the replies in order.
import { must } from '../../base/assert.ts'
import { delay } from '../../base/clock.ts'
import { asError } from '../../base/errors.ts'
import { LineBudget } from '../../base/log.ts'
import { RequestTrace, runTraced } from '../../base/request-trace.ts'
import { insiError } from '../../contract/errors.ts'
import {
  FAILURE_LINES_PER_SECOND_MAX,
  OPERATIONS_BYTES_MAX,
  PROCESSED_OPERATIONS_PER_ENTITY_MAX,
  REDIS_COMMANDS_AT_ONCE_MAX,
  SESSION_CHECK_INTERVAL_MS,
} from '../../contract/limits.ts'
import type { Route } from '../../contract/route.ts'
import type { RateClass } from '../../peers/service-messages.ts'
import type { Caller } from '../../services/caller.ts'
import { SLOW_REQUEST_MS_MIN } from '../../services/observe/request-history.ts'
import type { StoreOperation } from '../../services/operation-commands.ts'
import type { RateVerdict } from '../../services/rates/limiter.ts'
import { hasLostAccess } from '../../services/streams/stream-access.ts'
import type { CommandResult, Compare } from '../../state/commands/commands.ts'
import type { RedisDeps } from '../cluster/deps.ts'
import { RedisError, errorReplyText, isServerError, isUnavailable } from '../protocol/errors.ts'
import { authorize, isRead } from '../commands/plan.ts'
import type { CommandPlan, UpdateOperation } from '../commands/plan.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'

/** The client must read replies of this size before more commands are processed. */
const REDIS_REPLY_BYTES_AT_ONCE = 1024 * 1024
/** Values that one command can read. */
const REDIS_READ_BYTES_MAX = 64 * 1024 * 1024

/** A data command that is ready to run, or the reason why it is not. */
export interface Prepared {
  readonly name: string
  readonly route: Route
  readonly plan: CommandPlan | Error
}

type Admitted = Pick<Prepared, 'route'> & Partial<Prepared>

interface AddressDenial {
  readonly at: number
  readonly denial: NonNullable<RateVerdict>
}

/** Values that a commit can return are limited in size, so few commands that return one run together. */
const RETURNED_VALUES_MAX = 16
/** Keys and values of commands that share a commit. The rest of it is for what each operation adds. */
const GROUP_BYTES_MAX = OPERATIONS_BYTES_MAX / 2

/** All releases can apply this many. */
const COMMIT_OPERATIONS_MAX = 16_384
const OPERATION_OVERHEAD_BYTES = 64

/** The connection whose commands are run. */
interface Client {
  readonly id: number
  readonly address: string
  readonly out: ReplyWriter
  readonly tenant: { hitCount: number; missCount: number }
}

export class DataRunner {
  readonly #deps: RedisDeps
  readonly #client: Client
  readonly #out: ReplyWriter
  /** Sends the replies, and waits until the client has read enough. Rejects if the client is gone. */
  readonly #flush: () => Promise<void>
  readonly #failures = new LineBudget(FAILURE_LINES_PER_SECOND_MAX)
  /** The client itself has delayed the current command, so its duration says nothing about the server. */
  hasWaited = false
  #requestCount = 0
  #admittedMs = 0
  #wasSlow = false
  #trace: RequestTrace | null = null
  /** The first of the commands with one route that have just succeeded together. They are noted as one. */
  #succeeded: Prepared | null = null
  #succeededCount = 0

  constructor(deps: RedisDeps, client: Client, flush: () => Promise<void>) {
    this.#deps = deps
    this.#client = client
    this.#out = client.out
    this.#flush = flush
  }

  /** Writes a reply for each command, in order. Commands of the same kind that follow each other share a commit or a read. */
  async run(caller: Caller, commands: readonly Prepared[]): Promise<void> {
    let start = 0
    while (start < commands.length) {
      if (this.#out.sizeBytes > REDIS_REPLY_BYTES_AT_ONCE) await this.#flush()
      const end = endOfGroup(commands, start)
      const group = commands.slice(start, end)
      this.begin()
      if (this.#wasSlow) {
        // Following a command into the services is slow, so only those after a slow one get all their phases.
        this.#trace = new RequestTrace(this.#deps.clock, 'limiter', this.#deps.clock.monotonicMs())
        await runTraced(this.#trace, () => this.#runGroup(caller, group))
      } else await this.#runGroup(caller, group)
      start = end
    }
  }

  /** Runs the commands of a transaction. Returns false, and has written no reply, if a watched key has changed. */
  async transact(caller: Caller, commands: readonly Prepared[], compare: readonly Compare[]): Promise<boolean> {
    const startedMs = this.#deps.clock.monotonicMs()
    const operations = commands.flatMap(({ plan, route }): readonly StoreOperation[] => {
      if (plan instanceof Error) return []
      authorize(caller, route, plan)
      return plan.operations
    })
    await this.admit(caller, commands)
    const { transactions } = this.#deps.services
    let results: readonly CommandResult[]
    if (compare.length === 0 && operations.every(isRead)) {
      results = await transactions.read(caller, operations, (read) => readAll(operations, read))
    } else {
      const outcome = await transactions.run(caller, operations, { compare, isGuarded: true, isAtomic: true })
      if (!outcome.succeeded) return false
      ;({ results } = outcome)
    }
    this.#out.array(commands.length)
    this.#reply(caller, commands, results, startedMs)
    return true
  }

  /**
   * Waits until the rate limits allow the commands, because clients of this protocol cannot be told to come back later. Each key of a command
   * counts, like each operation of a batch. Throws AUTHENTICATION_FAILED if the caller loses access in the meantime.
   */
  async admit(caller: Caller, commands: readonly Admitted[]): Promise<void> {
    const admitted = this.#admit(caller, commands)
    if (admitted !== undefined) await admitted
  }

  /** Returns a promise only if the commands have to wait. */
  #admit(caller: Caller, commands: readonly Admitted[]): Promise<void> | undefined {
    const { addresses, admission } = this.#deps.services
    const counts = { data: 0, events: 0 }
    for (const { plan, route } of commands) {
      admission.countOperation(route)
      admission.countTraffic(caller)
      const count = plan === undefined || plan instanceof Error ? 1 : plan.operations.length
      if (route.keyLimiter === 'data') counts.data += count
      else if (route.keyLimiter === 'events') counts.events += count
    }
    const denied = addresses.isOff ? null : this.#limitAddress(caller, commands, 0)
    if (denied !== null || counts.events > 0) return this.#admitSlowly(caller, commands, counts, denied)
    const verdict = counts.data === 0 ? null : admission.limitKey(caller, 'data', counts.data)
    if (verdict !== null)
      return this.#admitAll(caller, 'data', counts.data, verdict).then(() => this.#endAdmission(caller))
    this.#endAdmission(caller)
    return undefined
  }

  async #admitSlowly(
    caller: Caller,
    commands: readonly Admitted[],
    counts: Readonly<Record<RateClass, number>>,
    first: AddressDenial | null,
  ): Promise<void> {
    for (let denied = first; denied !== null; denied = this.#limitAddress(caller, commands, denied.at))
      await this.#wait(caller, denied.denial)
    for (const rateClass of ['data', 'events'] as const) {
      const count = counts[rateClass]
      if (count > 0)
        await this.#admitAll(caller, rateClass, count, this.#deps.services.admission.limitKey(caller, rateClass, count))
    }
    this.#endAdmission(caller)
  }

  /** The first command from `start` on that the limit of the client's address does not allow. */
  #limitAddress({ kind }: Caller, commands: readonly Admitted[], start: number): AddressDenial | null {
    const isRoot = (): boolean => kind === 'root'
    for (let at = start; at < commands.length; at += 1) {
      const { route } = must(commands[at], 'it is in range')
      const denial = this.#deps.services.admission.limitAddress(route, this.#client.address, isRoot)
      if (denial !== null) return { at, denial }
    }
    return null
  }

  #endAdmission(caller: Caller): void {
    this.#admittedMs = this.#deps.clock.monotonicMs()
    this.#trace?.enter('run')
    this.#requireValid(caller)
  }

  /** Like admit(), for `count` requests to one route. */
  admitMany(caller: Caller, route: Route, count: number): Promise<void> {
    return this.admit(
      caller,
      Array.from({ length: count }, () => ({ route })),
    )
  }

  #requireValid(caller: Caller): void {
    if (hasLostAccess(this.#deps.reader, this.#deps.clock, caller)) throw insiError('AUTHENTICATION_FAILED')
  }

  /** `first` is the verdict for all `count` operations. */
  async #admitAll(
    caller: Caller,
    rateClass: RateClass,
    count: number,
    first: RateVerdict | Promise<RateVerdict>,
  ): Promise<void> {
    let partMax = count
    for (let [left, isFirst] = [count, true]; left > 0; isFirst = false) {
      const part = Math.min(left, partMax)
      const verdict = isFirst ? first : this.#deps.services.admission.limitKey(caller, rateClass, part)
      const denial = verdict instanceof Promise ? await verdict : verdict
      if (denial === null) left -= part
      else if (part > denial.burst && denial.burst >= 1) partMax = Math.floor(denial.burst)
      else await this.#wait(caller, denial)
    }
  }

  async #wait(caller: Caller, { limit, retryAfterMs }: NonNullable<RateVerdict>): Promise<void> {
    if (limit === 0) throw new RedisError('ERR the rate limit of this API key allows no requests')
    this.hasWaited = true
    await this.#flush()
    await delay(this.#deps.clock, Math.min(Math.max(1, retryAfterMs), SESSION_CHECK_INTERVAL_MS))
    this.#requireValid(caller)
  }

  async #runGroup(caller: Caller, commands: readonly Prepared[]): Promise<void> {
    const startedMs = this.#deps.clock.monotonicMs()
    const ready = commands.map((command) => this.#checked(caller, command))
    // Not with flatMap(), which takes a twentieth of the time of a GET.
    const plans = ready.map(({ plan }) => plan).filter((plan): plan is CommandPlan => !(plan instanceof Error))
    const operations: StoreOperation[] = []
    for (const plan of plans) for (const operation of plan.operations) operations.push(operation)
    if (operations.length === 0) {
      this.#reply(caller, ready, [], startedMs)
      return
    }
    try {
      const admitted = this.#admit(caller, commands)
      if (admitted !== undefined) await admitted
      const [only] = operations
      const isSingle = only !== undefined && operations.length === 1 && plans[0]?.together === undefined
      const shared = isSingle ? this.#deps.services.transactions.shared.submit(caller, only) : undefined
      if (shared !== undefined) {
        this.#reply(caller, ready, [await shared], startedMs)
        return
      }
      if (operations.every(isRead)) {
        await this.#runReads(caller, ready, operations, startedMs)
        return
      }
      const together = plans.length === 1 ? plans[0]?.together : undefined
      if (together === undefined) {
        await this.#runWrites(caller, ready, operations, startedMs)
        return
      }
      const options = { ...together, isGuarded: true, isAtomic: true }
      const { results } = await this.#deps.services.transactions.run(caller, operations, options)
      this.#reply(caller, ready, results, startedMs)
    } catch (error) {
      this.#fail(caller, ready, error, startedMs)
    }
  }

  /** A commit rejects its last operations if those before them have processed too much stored data. These run in the next one. */
  async #runWrites(
    caller: Caller,
    commands: readonly Prepared[],
    operations: readonly StoreOperation[],
    startedMs: number,
  ): Promise<void> {
    let results: readonly CommandResult[] = []
    try {
      while (results.length < operations.length) {
        const next = await this.#deps.services.transactions.run(caller, nextCommit(operations, results.length))
        const last = next.results.findLastIndex((one) => one.ok || one.code !== 'TOO_MUCH_STORED_DATA')
        results = results.concat(next.results.slice(0, Math.max(0, last) + 1))
      }
    } catch (error) {
      let end = 0
      const outcomes = commands.map((command) => {
        if (command.plan instanceof Error) return command
        const hasBegun = end < results.length
        end += command.plan.operations.length
        if (end <= results.length) return command
        return { ...command, plan: hasBegun ? insiError('OUTCOME_UNKNOWN') : asError(error) }
      })
      return this.#reply(caller, outcomes, results, startedMs)
    }
    this.#reply(caller, commands, results, startedMs)
  }

  #fail(caller: Caller, commands: readonly Prepared[], error: unknown, startedMs: number): void {
    const failed = commands.map((one) => (one.plan instanceof Error ? one : { ...one, plan: asError(error) }))
    this.#reply(caller, failed, [], startedMs)
  }

  /** Each command reads one state. The client reads large replies before the next command begins. */
  async #runReads(
    caller: Caller,
    commands: readonly Prepared[],
    operations: readonly UpdateOperation[],
    startedMs: number,
  ): Promise<void> {
    let at = 0
    try {
      while (at < commands.length) {
        if (this.#out.sizeBytes > REDIS_REPLY_BYTES_AT_ONCE) await this.#flush()
        await this.#deps.services.transactions.read(caller, operations, (read) => {
          const { tenant } = this.#client
          const durationMs = this.#deps.clock.monotonicMs() - startedMs
          try {
            for (; at < commands.length && this.#out.sizeBytes <= REDIS_REPLY_BYTES_AT_ONCE; at += 1) {
              const [answered, results] = answerOf(must(commands[at], 'it is in range'), read)
              for (const result of results) {
                if (result.ok && result.record !== undefined) tenant.hitCount += 1
                else tenant.missCount += 1
              }
              this.#replyTo(caller, answered, results, durationMs)
            }
          } finally {
            this.#noteSucceeded(caller, durationMs)
          }
        })
      }
    } catch (error) {
      // The others have been answered. Another reply would be taken for that of the next command.
      this.#fail(caller, commands.slice(at), error, startedMs)
    }
  }

  #checked(caller: Caller, command: Prepared): Prepared {
    const { plan, route } = command
    if (plan instanceof Error) return command
    try {
      authorize(caller, route, plan)
      return command
    } catch (error) {
      return { ...command, plan: asError(error) }
    }
  }

  #reply(caller: Caller, commands: readonly Prepared[], results: readonly CommandResult[], startedMs: number): void {
    const durationMs = this.#deps.clock.monotonicMs() - startedMs
    let at = 0
    for (const command of commands) {
      const count = command.plan instanceof Error ? 0 : command.plan.operations.length
      this.#replyTo(caller, command, count === results.length ? results : results.slice(at, at + count), durationMs)
      at += count
    }
    this.#noteSucceeded(caller, durationMs)
  }

  /** Call #noteSucceeded() after the last command. */
  #replyTo(caller: Caller, command: Prepared, results: readonly CommandResult[], durationMs: number): void {
    const { name, plan, route } = command
    let failure: unknown
    if (plan instanceof Error) failure = plan
    else {
      try {
        plan.reply(this.#out, results)
      } catch (error) {
        failure = error
      }
    }
    this.count(name, failure !== undefined, durationMs)
    if (failure === undefined) {
      if (route !== this.#succeeded?.route) this.#noteSucceeded(caller, durationMs)
      this.#succeeded ??= command
      this.#succeededCount += 1
      return
    }
    // Programs that publish messages do not expect errors, and many would end.
    if (name === 'PUBLISH' && isUnavailable(failure)) this.#out.null()
    else this.#out.error(errorReplyText(failure))
    this.note(caller, command, durationMs, failure)
  }

  #noteSucceeded(caller: Caller, durationMs: number): void {
    if (this.#succeeded !== null) this.note(caller, this.#succeeded, durationMs, undefined, this.#succeededCount)
    this.#succeeded = null
    this.#succeededCount = 0
  }

  /** Adds a command that was answered to the metrics. */
  count(name: string, isError: boolean, durationMs: number): void {
    this.#deps.metrics.onCommand(name, isError ? 'error' : 'ok', durationMs, this.hasWaited)
  }

  /** Adds a command that was answered to the load of the node, and to its slow requests. */
  note(
    caller: Caller,
    { name, route }: Omit<Prepared, 'plan'>,
    durationMs: number,
    failure?: unknown,
    count = 1,
  ): void {
    const isError = failure !== undefined && this.noteFailure(name, failure)
    this.#wasSlow = durationMs >= SLOW_REQUEST_MS_MIN
    const trace = this.#wasSlow ? (this.#trace ?? this.#roughTrace(route, durationMs)) : null
    const requestId = this.#wasSlow ? this.#requestIdOf(name) : ''
    this.#deps.services.admission.done(
      route,
      { status: isError ? 500 : 200, requestId, durationMs, caller, trace },
      isError,
      count,
    )
  }

  /** Counts and logs the failure if the server is to blame, and returns whether it is. */
  noteFailure(name: string, failure: unknown): boolean {
    if (!isServerError(failure)) return false
    const { clock, log, metrics } = this.#deps
    metrics.onServerError()
    const skipped = this.#failures.take(clock.monotonicMs())
    if (skipped !== null)
      log.warn({ requestId: this.#requestIdOf(name), command: name, err: failure, skipped }, 'command failed')
    return true
  }

  /** Call this before a command, or before several that run together. */
  begin(): void {
    this.#requestCount += 1
    this.#trace = null
    this.hasWaited = false
  }

  #requestIdOf(name: string): string {
    return `redis-${this.#client.id}-${this.#requestCount}-${name}`
  }

  #roughTrace({ kind }: Route, durationMs: number): Pick<RequestTrace, 'phasesMs'> {
    const workMs = Math.min(durationMs, this.#deps.clock.monotonicMs() - this.#admittedMs)
    return { phasesMs: () => ({ limiter: durationMs - workMs, [kind]: workMs }) }
  }
}

/** Commands that can run together: only reads, or only writes. */
function endOfGroup(commands: readonly Prepared[], start: number): number {
  const kind = kindOf(commands[start])
  const countMax = kind === 'read' ? PROCESSED_OPERATIONS_PER_ENTITY_MAX : REDIS_COMMANDS_AT_ONCE_MAX
  let [operationCount, returnedCount, sizeBytes] = [0, 0, 0]
  let end = start
  for (; end < commands.length; end += 1) {
    const command = commands[end]
    const { plan } = command ?? {}
    const operations = plan === undefined || plan instanceof Error ? [] : plan.operations
    operationCount += operations.length
    let isFull = operationCount > countMax
    if (kind === 'write') {
      const returns = operations.some((one) => 'withValue' in one && one.withValue)
      // A commit can reject every returned value but the first. Other writes would then overtake the rejected commands.
      isFull ||= !returns && returnedCount > 1
      returnedCount += Number(returns)
      for (const operation of operations) sizeBytes += sizeOf(operation)
      isFull ||= returnedCount > RETURNED_VALUES_MAX || sizeBytes > GROUP_BYTES_MAX
    }
    if (end > start && (isFull || kind === 'alone' || kindOf(command) !== kind)) break
  }
  return end
}

/** The operations from `start` on that share a commit. Only a DEL of many keys needs more than one. */
function nextCommit(operations: readonly StoreOperation[], start: number): readonly StoreOperation[] {
  let sizeBytes = 0
  let end = start
  for (const operation of operations.slice(start, start + COMMIT_OPERATIONS_MAX)) {
    sizeBytes += sizeOf(operation) + OPERATION_OVERHEAD_BYTES
    if (end > start && sizeBytes > OPERATIONS_BYTES_MAX) break
    end += 1
  }
  return operations.slice(start, end)
}

/** Of its keys and values. */
function sizeOf(operation: StoreOperation): number {
  if (operation.op === 'publish') return operation.topic.length + operation.data.length
  let sizeBytes = operation.key.length + (operation.op === 'copy' ? operation.target.length : 0)
  for (const part of operation.op === 'update' ? [operation.change, ...operation.conditions] : [operation]) {
    if ('value' in part && part.value instanceof Uint8Array) sizeBytes += part.value.length
  }
  return sizeBytes
}

function kindOf(command: Prepared | undefined): 'read' | 'write' | 'alone' {
  const { plan } = command ?? {}
  if (plan === undefined || plan instanceof Error) return 'alone'
  if (plan.together !== undefined) return 'alone'
  return plan.operations.every(isRead) ? 'read' : 'write'
}

/** For a command that only reads: the command with its results, or with the reason why it failed. */
function answerOf(command: Prepared, read: (operation: UpdateOperation) => CommandResult): [Prepared, CommandResult[]] {
  const { plan } = command
  if (plan instanceof Error) return [command, []]
  try {
    return [command, readAll(plan.operations as readonly UpdateOperation[], read)]
  } catch (error) {
    return [{ ...command, plan: asError(error) }, []]
  }
}

function readAll(
  operations: readonly UpdateOperation[],
  read: (operation: UpdateOperation) => CommandResult,
): CommandResult[] {
  let sizeBytes = 0
  return operations.map((operation) => {
    const result = read(operation)
    sizeBytes += (result.ok ? result.record?.value?.length : 0) ?? 0
    if (sizeBytes <= REDIS_READ_BYTES_MAX) return result
    throw new RedisError(`ERR the values are too large to read at once. The limit is ${REDIS_READ_BYTES_MAX} bytes`)
  })
}
