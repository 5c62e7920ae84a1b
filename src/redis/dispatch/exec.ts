// Runs the commands of a transaction. If all of them are plain data commands, they become one command in the log. Otherwise, the executor
// runs those that use data, and the connection runs the others afterward.
import { isDeepStrictEqual } from 'node:util'
import { must } from '../../base/assert.ts'
import { InsiError, asError } from '../../base/errors.ts'
import { mayReceive, requireAccess, requireKeys } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import { databaseNumberOf, word } from '../protocol/arguments.ts'
import { COLLECTION_COMMANDS } from '../commands/table.ts'
import type { RedisConnection } from '../session/connection.ts'
import { DATA_COMMANDS } from '../commands/strings.ts'
import type { Prepared } from './meter.ts'
import { RedisError, errorReplyText, isRefusal } from '../protocol/errors.ts'
import { KEY_LIST_COMMANDS } from '../executor/batch-lists.ts'
import type { JobCommand, Place } from '../executor/formats.ts'
import { collectionPartOf } from './job.ts'
import { channelOf } from '../protocol/messages.ts'
import { authorize, compareOf, routesOf } from '../commands/plan.ts'
import type { CommandPlan } from '../commands/plan.ts'
import { ReplyWriter, isError } from '../protocol/reply-writer.ts'
import { SCRIPT_NAMES, scriptOf } from '../commands/scripts.ts'
import { writeMessage } from '../session/subscriptions.ts'
import type { Queued, Transaction } from '../session/transaction.ts'

/** For the commands that the connection runs. */
const OWN_REPLY_BYTES_MAX = 4 * 1024 * 1024
/** Others get a turn after this many replies. */
const STEPS_PER_TURN = 16

/** Writes the reply to EXEC. */
export async function runTransaction(connection: RedisConnection, { commands, isBroken }: Transaction): Promise<void> {
  const { context, out, runner, watched } = connection
  if (isBroken) throw new RedisError('EXECABORT Transaction discarded because of previous errors.')
  if (commands.length === 0 && watched.length === 0) return out.array(0)
  const caller = await connection.authenticated()
  const plain: Prepared[] = []
  for (const args of commands) {
    const prepared = Object.hasOwn(DATA_COMMANDS, word(args[0])) ? connection.prepare(args, context) : echoOf(args)
    if (prepared === null || hasComparisons(prepared)) return runAsJob(connection, caller, commands)
    if (prepared.plan instanceof Error && isRefusal(prepared.plan)) throw prepared.plan
    plain.push(prepared)
  }
  try {
    if (!(await runner.transact(caller, plain, watched.map(compareOf)))) out.nullArray()
  } catch (error) {
    // Nothing has changed. The executor knows which errors leave the other commands in effect.
    if (!(error instanceof InsiError) || error.details['operation'] === undefined) throw error
    await runAsJob(connection, caller, commands)
  }
}

const hasComparisons = ({ plan }: Prepared): boolean =>
  !(plan instanceof Error) && (plan.together?.compare.length ?? 0) > 0

/** Clients check their connection at any time, also after MULTI. Null for all other commands. */
function echoOf([first, message, more]: Queued): Prepared | null {
  const name = word(first)
  if ((name !== 'PING' && name !== 'ECHO') || more !== undefined) return null
  const reply: CommandPlan['reply'] = (out) => (message === undefined ? out.status('PONG') : out.bytes(message))
  return { name, route: routesOf('value').get, plan: { operations: [], reply } }
}

/** A queued command, and how it runs. Without a `command` or an error, only the connection runs it. */
interface Step {
  readonly args: Queued
  readonly command?: JobCommand
  readonly error?: Error
  readonly counted?: Pick<Prepared, 'name' | 'route'>
}

async function runAsJob(connection: RedisConnection, caller: Caller, queued: readonly Queued[]): Promise<void> {
  const { deps, out, runner, subscriptions, watched } = connection
  const startedMs = deps.clock.monotonicMs()
  const { number, space } = connection.context
  const { hints, steps } = await stepsOf(connection, caller, queued)
  await runner.admit(
    caller,
    steps.flatMap(({ counted }) => counted ?? []),
  )
  const has = (name: string): boolean => queued.some(([first]) => word(first) === name)
  const job = {
    grants: caller.grants,
    // HELLO changes the version of the replies after it, and only RESP3 can be converted to the other one.
    version: queued.some(([first, version]) => word(first) === 'HELLO' && word(version) === '3') ? 3 : out.version,
    number,
    watched,
    commands: steps.flatMap(({ command }) => command ?? []),
  }
  const outcome = await deps.jobs.run({ caller, job, hints: [...watched, ...hints] })
  if (outcome.replies === null) return out.nullArray()
  // Subscriptions begin after the transaction's own events, so the connection writes those messages itself.
  const subscribes = subscriptions.count === 0 && has('PUBLISH') && (has('SUBSCRIBE') || has('PSUBSCRIBE'))
  if (subscribes) await deps.replicator.readBarrier().catch(() => {})
  const messages = new ReplyWriter()
  const replies = outcome.replies.values()
  await connection.inOneReply(async () => {
    out.array(steps.length)
    const endBytes =
      out.sizeBytes + (outcome.replies ?? []).reduce((sum, { length }) => sum + length, OWN_REPLY_BYTES_MAX)
    for (const [at, { args, command, counted, error }] of steps.entries()) {
      if ((at + 1) % STEPS_PER_TURN === 0)
        await new Promise<void>((resolve) => deps.replicator.channel.schedule(resolve))
      const reply = command && must(replies.next().value, 'each command has a reply')
      if (counted === undefined) {
        // The executor has already run a SELECT.
        if (command !== undefined || out.sizeBytes <= endBytes) await connection.runSession(args)
        else out.error(`ERR the replies of the transaction are too large. The limit is ${OWN_REPLY_BYTES_MAX} bytes`)
        continue
      }
      if (reply === undefined) out.error(errorReplyText(error))
      else if (counted.name === 'PUBLISH' && !isError(reply)) {
        const topic = channelOf(must(args[1], 'it has run'))
        out.integer(connection.context.receiverCount(topic))
        messages.version = out.version
        for (const head of subscribes && mayReceive(caller, topic) ? subscriptions.headsOf(topic) : []) {
          // Like any subscriber that would miss messages, it is disconnected.
          if (messages.sizeBytes > OWN_REPLY_BYTES_MAX) connection.finish()
          else writeMessage(messages, head, must(args[2], 'it has run'))
        }
      } else if (job.version === out.version) out.raw(reply)
      else writeAsResp2(out, reply)
      const durationMs = deps.clock.monotonicMs() - startedMs
      runner.count(counted.name, reply === undefined || isError(reply), durationMs)
      runner.note(caller, counted, durationMs, error)
    }
    out.raw(messages.take())
  })
  // The client has its replies, so if it loses access now, its next command says so.
  await runner.admitMany(caller, routesOf(space).cas, outcome.operationCount).catch(() => {})
}

function writeAsResp2(out: ReplyWriter, reply: Buffer): void {
  for (let at = 0; at < reply.length;) {
    const end = reply.indexOf('\r\n', at)
    const [sign, line] = [reply.toString('latin1', at, at + 1), reply.toString('latin1', at + 1, end)]
    const start = at
    at = end + 2
    if (sign === '$' || sign === '=') {
      out.bytes(reply.subarray(at + (sign === '=' ? 'txt:'.length : 0), at + Number(line)))
      at += Number(line) + 2
    } else if (sign === '_') out.null()
    else if (sign === '%') out.map(Number(line))
    else if (sign === '~') out.array(Number(line))
    else if (sign === ',' || sign === '(') out.bytes(Buffer.from(line, 'latin1'))
    else out.raw(reply.subarray(start, at))
  }
}

/** Whether the command is an AUTH or HELLO that logs in with another valid key. */
async function changesKey({ deps }: RedisConnection, caller: Caller, args: Queued): Promise<boolean> {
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

/** Throws PERMISSION_DENIED, so that none of the commands runs. */
async function stepsOf(connection: RedisConnection, caller: Caller, queued: readonly Queued[]) {
  const { deps } = connection
  const steps: Step[] = []
  const hints: Place[] = []
  let { context } = connection
  for (const args of queued) {
    const name = word(args[0])
    const command = { args, text: null }
    if (Object.hasOwn(DATA_COMMANDS, name)) {
      const prepared = connection.prepare(args, context)
      if (!(prepared.plan instanceof Error)) {
        authorize(caller, prepared.route, prepared.plan)
        for (const one of prepared.plan.operations) if (one.op !== 'publish' && one.op !== 'replace') hints.push(one)
      }
      steps.push({ args, command, counted: prepared })
    } else if (Object.hasOwn(KEY_LIST_COMMANDS, name)) {
      const route = routesOf(context.space)[must(KEY_LIST_COMMANDS[name], 'it is known').route]
      requireAccess(caller, route)
      steps.push({ args, command, counted: { name, route } })
    } else if (COLLECTION_COMMANDS.has(name)) {
      const route = routesOf(context.space)[must(COLLECTION_COMMANDS.get(name), 'it is known').route]
      const access = requireAccess(caller, route)
      for (const hint of collectionPartOf(args, context).hints) {
        requireKeys(access, hint.key)
        hints.push(hint)
      }
      steps.push({ args, command, counted: { name, route } })
    } else if (SCRIPT_NAMES.has(name)) {
      const counted = { name, route: routesOf(context.space).cas }
      const script = await scriptOf(deps.questions, caller, context, args).catch(asError)
      if (!(script instanceof Error)) for (const hint of script.hints) hints.push(hint)
      steps.push(
        script instanceof Error ? { args, counted, error: script } : { args, counted, command: script.command },
      )
    } else if (name === 'SELECT') {
      // The executor and the connection both have to know.
      steps.push({ args, command })
      context = connection.contextOf(numberOr(args[1], context.number))
    } else {
      // A commit belongs to one API key, so the commands after it would use the data of the previous one.
      if (args !== queued.at(-1) && (await changesKey(connection, caller, args)))
        throw new RedisError('EXECABORT Transaction discarded because only its last command can change the API key.')
      // A later command of this transaction may need it.
      if (name === 'SCRIPT' && word(args[1]) === 'LOAD' && args[2] !== undefined)
        deps.questions.addScript(caller.entityId, args[2])
      steps.push({ args })
    }
  }
  return { steps, hints }
}

function numberOr(text: Buffer | undefined, otherwise: number): number {
  try {
    return databaseNumberOf(text)
  } catch {
    return otherwise
  }
}
