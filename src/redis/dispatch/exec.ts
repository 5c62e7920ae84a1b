// Runs a transaction on one route. The commands that only concern the connection run afterward.
import { isDeepStrictEqual } from 'node:util'
import { must } from '../../base/assert.ts'
import { InsiError } from '../../base/errors.ts'
import { mayReceive } from '../../services/authorization/grants.ts'
import { compareOf, isRead } from '../commands/plan.ts'
import type { JobPart } from '../executor/formats.ts'
import { databaseNumberOf, word } from '../protocol/arguments.ts'
import { RedisError, isRefusal } from '../protocol/errors.ts'
import { channelOf } from '../protocol/messages.ts'
import { ReplyWriter, asResp2, isError } from '../protocol/reply-writer.ts'
import type { RedisConnection } from '../session/connection.ts'
import { writeMessage } from '../session/subscriptions.ts'
import { isDirect, writeTogether } from './direct-write.ts'
import { jobOf, partOrErrorOf, withReceivers } from './job.ts'
import { readAll } from './local-read.ts'
import { answerWith, contextOf, operationsOf, prepare } from './request.ts'
import type { Errand, Request } from './request.ts'

/** For the commands that the connection runs. */
const OWN_REPLY_BYTES_MAX = 4 * 1024 * 1024
/** Others get a turn after this many replies. */
const STEPS_PER_TURN = 16

export const usesData = ({ command }: Request): boolean => command.access !== null && command.serve === undefined

/** Throws if none of the commands may run. */
export async function prepareTransaction(connection: RedisConnection): Promise<Request[]> {
  const { commands } = connection.transaction
  const requests: Request[] = []
  let context = contextOf(connection)
  for (const args of commands) {
    const request = prepare(connection, args, context)
    const { command, error } = request
    if (error !== null && usesData(request) && (error instanceof InsiError || isRefusal(error))) throw error
    if (command.name === 'SELECT') context = contextOf(connection, numberOr(args[1], context.number))
    // A commit belongs to one API key, so the commands after it would use the data of the previous one.
    if (command.serve !== undefined && args !== commands.at(-1) && (await changesKey(connection, args)))
      throw new RedisError('EXECABORT Transaction discarded because only its last command can change the API key.')
    requests.push(request)
  }
  return requests
}

/** Writes the reply to EXEC. `runOwn` runs a command that uses no data. */
export async function runTransaction(
  errand: Errand,
  requests: readonly Request[],
  runOwn: (args: readonly Buffer[]) => Promise<void>,
): Promise<void> {
  const { caller, connection } = errand
  const { deps, out, transaction } = connection
  const { watched } = transaction
  if (watched.length > 0 && (await transaction.hasNewKeys(caller))) return out.nullArray()
  if (!requests.every(isDirect)) return runAsJob(errand, requests, runOwn)
  const operations = operationsOf(requests)
  const outcome =
    watched.length === 0 && operations.every(isRead)
      ? await deps.services.transactions.read(caller, operations, (read) => ({
          succeeded: true,
          results: readAll(connection, operations, read),
        }))
      : await writeTogether(errand, operations, watched.map(compareOf))
  if (outcome === null) return runAsJob(errand, requests, runOwn)
  if (outcome.results instanceof Error) throw outcome.results
  if (!outcome.succeeded) return out.nullArray()
  out.array(requests.length)
  answerWith(errand, requests, outcome.results)
}

async function runAsJob(...[errand, requests, runOwn]: Parameters<typeof runTransaction>): Promise<void> {
  const { answer, caller, connection, jobs, report } = errand
  const { deps, out, subscriptions, transaction } = connection
  const parts: (JobPart | Error | null)[] = []
  for (const request of requests) {
    const { args, command } = request
    // A later command of this transaction may need it.
    if (command.fullName === 'script|load') deps.questions.addScript(caller.entityId, must(args[2], 'it has a text'))
    // The executor and the connection both have to know of a SELECT.
    parts.push(usesData(request) || command.name === 'SELECT' ? await partOrErrorOf(errand, request) : null)
  }
  const sent = parts.filter((part): part is JobPart => part !== null && !(part instanceof Error))
  const has = (name: string): boolean => requests.some(({ command }) => command.name === name)
  // HELLO changes the version of the replies after it, and only RESP3 can be converted to the other one.
  const isUpgrading = requests.some(({ args, command }) => command.name === 'HELLO' && word(args[1]) === '3')
  const version = isUpgrading ? 3 : out.version
  const outcome = await jobs.run(jobOf(errand, sent, { version, watched: transaction.watched }))
  const { replies } = outcome
  if (replies === null) return out.nullArray()
  report(outcome)
  // Subscriptions begin after the transaction's own events, so the connection writes those messages itself.
  const subscribes = subscriptions.count === 0 && has('PUBLISH') && (has('SUBSCRIBE') || has('PSUBSCRIBE'))
  if (subscribes) await deps.replicator.readBarrier().catch(() => {})
  const [messages, left] = [new ReplyWriter(), replies.values()]
  await connection.inOneReply(async () => {
    out.array(requests.length)
    const endBytes = replies.reduce((sum, { length }) => sum + length, out.sizeBytes + OWN_REPLY_BYTES_MAX)
    for (const [at, request] of requests.entries()) {
      if ((at + 1) % STEPS_PER_TURN === 0) await connection.nextTurn()
      const part = parts[at]
      const reply = part instanceof Error ? part : part && left.next().value
      if (reply instanceof Error) answer(request, reply)
      else if (reply && usesData(request)) {
        answer(request, withReceivers(request, version === out.version ? reply : asResp2(reply)))
        if (subscribes && request.command.access === 'publish' && !isError(reply))
          addOwnMessage(connection, messages, request.args)
      } else if (reply || out.sizeBytes <= endBytes) await runOwn(request.args)
      else out.error(`ERR the replies of the transaction are too large. The limit is ${OWN_REPLY_BYTES_MAX} bytes`)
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
  for (const head of mayReceive(connection.caller, topic) ? connection.subscriptions.headsOf(topic) : []) {
    // Like any subscriber that would miss messages, it is disconnected.
    if (messages.sizeBytes > OWN_REPLY_BYTES_MAX) connection.finish()
    else writeMessage(messages, head, must(message, 'it has run'))
  }
}

/** Whether the command is an AUTH or HELLO that logs in with another valid key. */
async function changesKey({ caller, deps }: RedisConnection, args: readonly Buffer[]): Promise<boolean> {
  const name = word(args[0])
  const tokens =
    name === 'AUTH' ? args.slice(-1) : args.filter((_, at) => name === 'HELLO' && word(args[at - 2]) === 'AUTH')
  for (const token of tokens) {
    try {
      const { grants, presentedKeyUuid } = await deps.services.authenticator.authenticate(String(token))
      if (presentedKeyUuid !== caller.presentedKeyUuid || !isDeepStrictEqual(grants, caller.grants)) return true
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
