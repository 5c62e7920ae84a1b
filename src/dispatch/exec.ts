// Runs a transaction on one of the three paths. The commands that only concern the connection run afterward.
import { must } from '../base/assert.ts'
import { InsiError } from '../base/errors.ts'
import { BRIEF_KEYS_MAX, OWN_REPLY_BYTES_MAX } from '../contract/limits.ts'
import type { JobCommand, JobPart } from '../executor/formats.ts'
import { keyNamesOf } from '../redis/commands/command.ts'
import { compareOf, isRead } from '../redis/commands/plan.ts'
import type { PlanContext } from '../redis/commands/plan.ts'
import { lookUp } from '../redis/commands/table.ts'
import { databaseNumberOf, placesOf, word } from '../redis/protocol/arguments.ts'
import { RedisError, isRefusal } from '../redis/protocol/errors.ts'
import { channelOf } from '../redis/protocol/messages.ts'
import { ReplyWriter, asResp2, isError } from '../redis/protocol/reply-writer.ts'
import type { RedisConnection } from '../redis/session/connection.ts'
import { writeMessage } from '../redis/session/subscriptions.ts'
import { argsOf } from '../redis/session/transaction.ts'
import type { Queued } from '../redis/session/transaction.ts'
import { isRenewal } from '../services/requests/caller.ts'
import type { SessionAdmission } from './admit.ts'
import { isDirect, writeTogether } from './direct-write.ts'
import { readEarly } from './early-reads.ts'
import { jobOf, partOrErrorOf, reportOf, runningMsOf, withReceivers } from './job.ts'
import { readAll, readInThread } from './local-read.ts'
import {
  answerWith,
  authorizeCommand,
  contextOf,
  isIdempotent,
  isLong,
  operationsOf,
  placesOfReads,
  prepare,
  requireDatabase,
} from './request.ts'
import type { DispatchContext, Request } from './request.ts'

/** Others get a turn after this many replies. */
const STEPS_PER_TURN = 16
const ARGUMENTS_PER_TURN = 4 * BRIEF_KEYS_MAX
/** Checking a key takes about as long as handling this much. */
const LOGIN_BYTES = 1024
const REPLIES_TOO_LARGE = `ERR the replies of the transaction are too large. The limit is ${OWN_REPLY_BYTES_MAX} bytes`
const NONE = [] as const

/** What a command adds to the job. Null if it only concerns the connection. */
type Part = JobPart | Error | null
type RunOwn = (args: readonly Buffer[]) => Promise<void>

/** One that has arrived from MULTI to EXEC. It is brief, watches no keys, and all its commands can be queued. */
export interface WholeTransaction {
  readonly multi: readonly Buffer[]
  readonly queued: readonly (readonly Buffer[])[]
  readonly exec: readonly Buffer[]
}

const usesData = ({ command }: Request): boolean => command.access !== null && command.serve === undefined

/** Whether the error of a queued command keeps all the others from running. */
const refusesAll = (request: Request): boolean =>
  request.error !== null && usesData(request) && (request.error instanceof InsiError || isRefusal(request.error))

/** Throws the error that breaks a transaction. */
export function requireQueueable(connection: RedisConnection, args: readonly Buffer[]): void {
  const entry = lookUp(args)
  if (entry.fullName === 'client|reply')
    throw new RedisError("ERR Command 'client|reply' not allowed inside a transaction")
  requireDatabase(connection, entry)
}

/** As one request, which no group can cut in two. */
export function prepareWhole(connection: RedisConnection, whole: WholeTransaction, context: PlanContext): Request {
  const queued = whole.queued.map((args) => prepare(connection, args, context))
  const plan = queued.every(isDirect) ? { operations: operationsOf(queued), reply: () => {} } : null
  return {
    ...prepare(connection, whole.exec, context),
    plan,
    places: plan === null ? placesOfReads(queued) : NONE,
    error: queued.find(refusesAll)?.error ?? null,
    transaction: { multi: prepare(connection, whole.multi, context), queued },
  }
}

/** A command of a long transaction without its plan, which would need much more memory. It is also its own part of the job. */
class LeanRequest implements Request, JobCommand {
  readonly command: Request['command']
  readonly context: Request['context']
  readonly rules: Request['rules']
  readonly plan = null
  readonly places = NONE
  readonly error = null
  text: Buffer | null = null
  readonly #queued: Queued

  constructor(queued: Queued, { command, context, rules }: Request) {
    this.#queued = queued
    this.command = command
    this.context = context
    this.rules = rules
  }

  get args(): readonly Buffer[] {
    return argsOf(this.#queued)
  }
}

/** Prepares and admits the commands. Throws if none of them may run. */
export async function prepareTransaction(connection: RedisConnection, admission: SessionAdmission): Promise<Request[]> {
  const { commands } = connection.transaction
  const requests: Request[] = []
  let context = contextOf(connection)
  let [unadmitted, argumentCount, isLean]: [Request[], number, boolean] = [[], 0, false]
  for (const queued of commands) {
    const args = argsOf(queued)
    const request = prepare(connection, args, context)
    const { command, error } = request
    if (error !== null && refusesAll(request)) throw error
    if (command.name === 'SELECT') context = contextOf(connection, numberOr(args[1], context.number))
    // A commit belongs to one API key, so the commands after it would use the data of the previous one.
    const mayLogIn = error === null && command.serve !== undefined
    if (mayLogIn && requests.length < commands.length - 1 && (await changesKey(connection, args)))
      throw new RedisError('EXECABORT Transaction discarded because only its last command can change the login.')
    if (isLong(command, args)) await authorizeLong(connection, request)
    const isPlain = error === null && usesData(request) && command.access !== 'publish'
    requests.push(isLean && isPlain ? new LeanRequest(queued, request) : request)
    if (usesData(request)) unadmitted.push(request)
    argumentCount += args.length
    if (argumentCount < ARGUMENTS_PER_TURN) continue
    await admission.takeRateTokens(unadmitted, connection.deps.clock.monotonicMs())
    await connection.nextTurn()
    ;[unadmitted, argumentCount, isLean] = [[], 0, true]
  }
  await admission.takeRateTokens(unadmitted, connection.deps.clock.monotonicMs())
  return requests
}

/** The thread would only fail this command, and run the others. */
async function authorizeLong(connection: RedisConnection, request: Request): Promise<void> {
  if (connection.caller.grants.length === 0) return
  const { args, command, context } = request
  const names = keyNamesOf(command, args)
  for (let at = 0; at < names.length; at += BRIEF_KEYS_MAX) {
    authorizeCommand(connection.caller, request, placesOf(names.slice(at, at + BRIEF_KEYS_MAX), context))
    await connection.nextTurn()
  }
}

/** Writes the reply to EXEC. `runOwn` runs a command that uses no data. */
export async function runTransaction(
  context: DispatchContext,
  requests: readonly Request[],
  runOwn: RunOwn,
): Promise<void> {
  const { caller, connection } = context
  const { deps, out, transaction } = connection
  const { watched } = transaction
  if (watched.length > 0 && (await transaction.hasNewKeys(caller))) return out.nullArray()
  if (!requests.every(isDirect)) return runAsJob(context, requests, runOwn)
  const operations = operationsOf(requests)
  if (operations.length > BRIEF_KEYS_MAX || (isIdempotent(connection) && !operations.every(isRead)))
    return runAsJob(context, requests, runOwn)
  const outcome =
    watched.length === 0 && operations.every(isRead)
      ? await deps.services.transactions.read(caller, operations, (read) => ({
          succeeded: true,
          results: readAll(operations, read),
        }))
      : await writeTogether(context, operations, watched.map(compareOf))
  if (!outcome?.results) return runAsJob(context, requests, runOwn)
  if (!outcome.succeeded) return out.nullArray()
  out.array(requests.length)
  answerWith(context, requests, outcome.results)
}

async function runAsJob(...[context, requests, runOwn]: Parameters<typeof runTransaction>): Promise<void> {
  const { out, transaction } = context.connection
  const parts = await partsOf(context, requests)
  const hasKey = isIdempotent(context.connection)
  // Each attempt must send the same commands, or the remembered replies would not fit.
  if (hasKey) for (const part of parts) if (part instanceof Error && isRefusal(part)) throw part
  const sent = parts.filter((part): part is JobPart => part !== null && !(part instanceof Error))
  // HELLO changes the version of the replies after it, and only RESP3 can be converted to the other one.
  const isUpgrading = requests.some((one) => one.command.name === 'HELLO' && word(one.args[1]) === '3')
  const version = isUpgrading ? 3 : out.version
  const isLocal =
    transaction.watched.length === 0 &&
    requests.every(({ command }) => command.access === 'get' && command.wait === undefined)
  const complete = isLocal ? undefined : await readEarly(context.connection, requests, parts)
  const job = jobOf(context, sent, { version, watched: transaction.watched })
  const outcome = await (isLocal ? readInThread(context, job) : context.jobs.run(job)).catch((error: unknown) => {
    context.onFailedTransaction(requests, runningMsOf(sent))
    throw error
  })
  const { replies } = complete?.(job, outcome) ?? outcome
  if (replies === null) return out.nullArray()
  context.report(outcome)
  await writeReplies(context, requests, runOwn, { parts, replies, version })
}

/** One for each request. */
async function partsOf(context: DispatchContext, requests: readonly Request[]): Promise<Part[]> {
  const { caller, connection } = context
  const { deps } = connection
  const parts: Part[] = []
  for (const request of requests) {
    if ((parts.length + 1) % BRIEF_KEYS_MAX === 0) await connection.nextTurn()
    if (request instanceof LeanRequest) {
      const part = request.command.script ? await partOrErrorOf(context, request) : null
      if (part !== null && !(part instanceof Error)) request.text = part.command.text
      parts.push(part instanceof Error ? part : { command: request, hints: NONE })
      continue
    }
    const { args, command } = request
    // A later command of this transaction may need it.
    if (command.fullName === 'script|load') deps.questions.loadScript(caller, must(args[2], 'it has a text'))
    // The executor and the connection both have to know of a SELECT.
    parts.push(usesData(request) || command.name === 'SELECT' ? await partOrErrorOf(context, request) : null)
  }
  return parts
}

/** Merges the replies of the job, which are in the protocol `version`, with those of the connection's own commands. */
async function writeReplies(
  { answer, connection }: DispatchContext,
  requests: readonly Request[],
  runOwn: RunOwn,
  {
    parts,
    replies,
    version,
  }: { readonly parts: readonly Part[]; readonly replies: readonly Buffer[]; readonly version: number },
): Promise<void> {
  const { deps, out, subscriptions } = connection
  const has = (name: string): boolean => requests.some(({ command }) => command.name === name)
  // Subscriptions begin after the transaction's own events, so the connection writes those messages itself.
  const subscribes = subscriptions.count === 0 && has('PUBLISH') && (has('SUBSCRIBE') || has('PSUBSCRIBE'))
  if (subscribes) await deps.replicator.readBarrier().catch(() => {})
  const messages = new ReplyWriter()
  const left = replies.values()
  let refusedCount = 0
  await connection.inOneReply(async () => {
    out.array(requests.length)
    const endBytes = replies.reduce((sum, { length }) => sum + length, out.sizeBytes + OWN_REPLY_BYTES_MAX)
    for (const [at, request] of requests.entries()) {
      if ((at + 1) % STEPS_PER_TURN === 0) await connection.nextTurn()
      const part = parts[at]
      const reply = part instanceof Error ? part : part && left.next().value
      if (reply instanceof Error) answer(request, reply)
      else if (reply && usesData(request)) {
        answer(request, withReceivers(request, version === out.version ? reply : asResp2(reply)), reportOf(part))
        if (subscribes && request.command.name === 'PUBLISH' && !isError(reply))
          addOwnMessage(connection, messages, request.args)
      } else if (reply || out.sizeBytes <= endBytes) await runOwn(request.args)
      // Only the first error is explained and counted, because there can be millions.
      else if ((refusedCount += 1) === 1)
        answer(request, new RedisError(REPLIES_TOO_LARGE, { limit: 'transactionReplies' }))
      else out.error(REPLIES_TOO_LARGE)
    }
    out.raw(messages.take())
  })
}

function addOwnMessage(
  connection: RedisConnection,
  messages: ReplyWriter,
  [, channel, message]: readonly Buffer[],
): void {
  const topic = channelOf(must(channel, 'it has run'))
  messages.version = connection.out.version
  for (const head of connection.subscriptions.mayGet(topic) ? connection.subscriptions.headsOf(topic) : []) {
    if (messages.sizeBytes <= OWN_REPLY_BYTES_MAX) writeMessage(messages, head, must(message, 'it has run'))
    else if (!connection.client.isLeaving) {
      // Like any subscriber that would miss messages, it is disconnected.
      connection.noteLimit('transactionReplies')
      connection.finish()
    }
  }
}

/** Whether the command is an AUTH or HELLO that logs in with another valid key. */
async function changesKey({ caller, deps, slicer }: RedisConnection, args: readonly Buffer[]): Promise<boolean> {
  const name = word(args[0])
  const tokens =
    name === 'AUTH' ? args.slice(-1) : args.filter((_, at) => name === 'HELLO' && word(args[at - 2]) === 'AUTH')
  for (const token of tokens) {
    slicer.spend(LOGIN_BYTES + token.length)
    await slicer.pause()
    try {
      const next = await deps.services.authenticator.authenticate(String(token))
      if (next.presentedKeyUuid !== caller.presentedKeyUuid || !isRenewal(next, caller)) return true
    } catch (error) {
      if (!(error instanceof InsiError) || error.code !== 'AUTHENTICATION_FAILED') throw error
    }
  }
  return false
}

function numberOr(text: Buffer | undefined, otherwise: number): number {
  try {
    return databaseNumberOf(text)
  } catch {
    return otherwise
  }
}
