// Prepares a command for its path: finds it in the table, plans it, and checks the caller's permissions.
import { asError } from '../base/errors.ts'
import { keptTogether } from '../base/kept-bytes.ts'
import { BRIEF_KEYS_MAX, SERVED_BYTES_MAX } from '../contract/limits.ts'
import type { Route } from '../contract/route.ts'
import type { CommandReport } from '../executor/command-reports.ts'
import type { Outcome, Place } from '../executor/formats.ts'
import type { JobSender } from '../executor/sending/job-sender.ts'
import { authorize, needsDatabase, routeOf } from '../redis/commands/access.ts'
import type { Later } from '../redis/commands/call.ts'
import { keyNamesOf } from '../redis/commands/command.ts'
import type { TableEntry } from '../redis/commands/command.ts'
import { isRead, planContextOf } from '../redis/commands/plan.ts'
import type { CommandPlan, PlanContext, PlannedOperation, UpdateOperation } from '../redis/commands/plan.ts'
import { COMMANDS, lookUp } from '../redis/commands/table.ts'
import { isArityMet, placesOf, word } from '../redis/protocol/arguments.ts'
import { RedisError, Refusal } from '../redis/protocol/errors.ts'
import { COUNT_EFFORT_MAX } from '../redis/protocol/glob.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import type { Caller } from '../services/requests/caller.ts'
import type { CommandResult } from '../state/commands/commands.ts'

export interface Request {
  readonly args: readonly Buffer[]
  readonly command: TableEntry
  readonly context: PlanContext
  /** The route of the HTTP API whose permissions and limits apply. */
  readonly rules: Route | null
  /** Also null if the command is long. */
  readonly plan: CommandPlan | null
  /** The keys of a command without a plan. */
  readonly places: readonly Place[]
  /** Why it cannot run. */
  readonly error: Error | null
  /** Set on the EXEC of a transaction that arrived in one piece. The plan and the places then cover all its commands. */
  readonly transaction?: { readonly multi: Request; readonly queued: readonly Request[] }
}

/** One for each queued command of a transaction. */
interface QueuedReplies {
  readonly replies: readonly (Buffer | Error | readonly CommandResult[])[]
  readonly reports?: readonly (CommandReport | undefined)[]
}

/** Encoded, or as the results of a plan's operations. */
export type Reply = Buffer | Error | readonly CommandResult[] | QueuedReplies

/** What each path needs to run requests. */
export interface DispatchContext {
  readonly connection: RedisConnection
  readonly caller: Caller
  readonly jobs: JobSender
  /** Repeats a step that has failed because the log is busy. */
  readonly despiteLoad: <Result>(step: () => Later<Result>) => Promise<Result>
  /** Call this for the requests in their order. `report` is that of the executor. */
  readonly answer: (request: Request, reply: Reply, report?: CommandReport) => void
  /** Call this for each job, because some of what it does is only known afterward. */
  readonly report: (outcome: Outcome) => void
  /** Call this if the job of a transaction has failed as a whole, before EXEC is answered. */
  readonly onFailedTransaction: (queued: readonly Request[], runningMs: number) => void
  /** Runs and answers a whole transaction that can share its path with nothing. */
  readonly runAlone: (request: Request) => Promise<void>
}

/** The client must read replies of this size before more commands run. */
export const REPLY_BYTES_AT_ONCE = 1024 * 1024

const NONE = [] as const

export function contextOf(connection: RedisConnection, number = connection.database.number): PlanContext {
  const { config, services } = connection.deps
  const effort = { left: COUNT_EFFORT_MAX }
  const context = planContextOf(number, {
    spaceOf: (one) => connection.databaseOf(one).space,
    nowMs: () => services.clock.nowMs(),
    clockAheadMs: connection.deps.replicator.clockAheadMs,
    valueBytesMax: config.limits.redisValueSizeBytesMax,
    cacheTtlMs: config.cache.standardTtlMs,
    hasReplicas: () => connection.deps.replicator.channel.voters.count > 1,
    receiverCount: (topic) => services.events.hub.countFor(connection.caller.tenantId, topic, effort),
  })
  return connection.isSubscriber ? { ...context, isSubscriber: true } : context
}

/** Throws only if the command is unknown. */
export function prepare(connection: RedisConnection, args: readonly Buffer[], context: PlanContext): Request {
  let command = COMMANDS.get(word(args[0])) ?? lookUp(args)
  let rules: Route | null = null
  try {
    requireDatabase(connection, command)
    if (command.children !== null || !isArityMet(command.arity, args))
      requireDatabase(connection, (command = lookUp(args)))
    if (command.serve !== undefined) requireBrief(command, args)
    const access = command.accessWith?.(args) ?? command.access
    rules = access && routeOf(access, context.space)
    if (isLong(command, args)) {
      authorizeCommand(connection.caller, { args, command, context, rules }, NONE)
      return { args, command, context, rules, plan: null, places: NONE, error: null }
    }
    const plan = command.plan?.(args, context) ?? null
    const places = plan === null && access !== 'script' ? placesOf(keyNamesOf(command, args), context) : NONE
    if (rules !== null && access !== 'script' && connection.caller.grants.length > 0)
      authorizeCommand(connection.caller, { args, command, context, rules }, plan?.operations ?? places)
    return { args, command, context, rules, plan, places: command.wait ? keptPlaces(places) : places, error: null }
  } catch (error) {
    return { args, command, context, rules, plan: null, places: NONE, error: asError(error) }
  }
}

/** Like authorize(), for some or all of what a command uses. */
export function authorizeCommand(
  caller: Caller,
  { args, command, context, rules }: Pick<Request, 'args' | 'command' | 'context' | 'rules'>,
  used: Parameters<typeof authorize>[2],
): void {
  if (rules !== null) authorize(caller, command.onlyAppends?.(args) ? routeOf('append', context.space) : rules, used)
}

/** For a command that may block for a long time. */
function keptPlaces(places: readonly Place[]): Place[] {
  const keys = keptTogether(places.map(({ key }) => key))
  return places.map((place, at) => ({ ...place, key: keys[at] ?? place.key }))
}

/** A command that the connection serves itself runs in the main thread. */
function requireBrief({ argumentsMax }: TableEntry, args: readonly Buffer[]): void {
  const countMax = argumentsMax ?? BRIEF_KEYS_MAX
  if (args.length - 1 > countMax)
    throw new Refusal(`ERR the command has too many arguments. The limit is ${countMax}`, { limit: 'serverArguments' })
  if (argumentsMax === undefined && args.reduce((sum, { length }) => sum + length, 0) > SERVED_BYTES_MAX)
    throw new Refusal(`ERR the command is too large. The limit is ${SERVED_BYTES_MAX} bytes`, {
      limit: 'serverArguments',
    })
}

/** Whether planning a command, or checking its keys, would hold up the node. A thread does that then. */
export const isLong = ({ access, plan, run, wait }: TableEntry, args: readonly Buffer[]): boolean =>
  args.length > BRIEF_KEYS_MAX && access !== null && (plan ?? run) !== undefined && wait === undefined

/** In a transaction with a SELECT, the executor checks this. */
export function requireDatabase({ selectError, transaction }: RedisConnection, { access }: TableEntry): void {
  if (selectError !== null && !transaction.hasSelect && needsDatabase(access)) throw new RedisError(selectError)
}

/** Whether the session has an idempotency key. Its write is then always a job, because only those store their replies. */
export const isIdempotent = ({ client }: RedisConnection): boolean => client.request?.idempotency !== undefined

/** The path that a request takes when it is alone. */
export function wayFor({ command, plan, transaction }: Request): 'read' | 'direct' | 'job' {
  if (plan === null && transaction !== undefined)
    return transaction.queued.every((one) => one.error === null && onlyReads(one)) ? 'read' : 'job'
  if (plan === null) return (command.run ?? command.plan) !== undefined && command.access === 'get' ? 'read' : 'job'
  return plan.operations.every(isRead) ? 'read' : 'direct'
}

export const onlyReads = (request: Request): boolean => wayFor(request) === 'read'

const isTransaction = ({ transaction }: Request): boolean => transaction !== undefined

/** With the queued commands in the place of each transaction. */
export const commandsOf = (requests: readonly Request[]): readonly Request[] =>
  requests.some(isTransaction) ? requests.flatMap((one) => one.transaction?.queued ?? one) : requests

/** Not with flatMap(), which takes a twentieth of the time of a GET. */
export function operationsOf(requests: readonly Request[]): PlannedOperation[] {
  const operations: PlannedOperation[] = []
  for (const { plan } of requests) for (const operation of plan?.operations ?? NONE) operations.push(operation)
  return operations
}

export function placesOfReads(reads: readonly Request[]): Place[] {
  const places: Place[] = operationsOf(reads) as UpdateOperation[]
  for (const read of reads) for (const place of read.places) places.push(place)
  return places
}

/** Answers the first requests, as far as their operations have results. Returns the number of results that are left over. */
export function answerWith(
  { answer }: Pick<DispatchContext, 'answer'>,
  requests: readonly Request[],
  results: readonly CommandResult[],
): number {
  let at = 0
  for (const request of requests) {
    const count = request.plan?.operations.length ?? 0
    if (at + count > results.length) break
    answer(request, request.error ?? (count === results.length ? results : results.slice(at, at + count)))
    at += count
  }
  return results.length - at
}
