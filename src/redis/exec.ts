// Runs the commands of a transaction. If all of them are plain data commands, they become one command in the log. Otherwise, the executor
// runs those that use data, and the connection runs the others afterward.
import { must } from '../base/assert.ts'
import { asError } from '../base/errors.ts'
import { requireAccess } from '../services/authorization/grants.ts'
import type { Caller } from '../services/caller.ts'
import { databaseNumberOf, word } from './arguments.ts'
import type { RedisConnection } from './connection.ts'
import { DATA_COMMANDS } from './data-commands.ts'
import type { Prepared } from './data-runner.ts'
import { RedisError, errorReplyText } from './errors.ts'
import { LIST_COMMANDS } from './executor/batch-lists.ts'
import type { JobCommand, Place } from './executor/formats.ts'
import { channelOf } from './messages.ts'
import { authorize, compareOf, routesOf } from './plan.ts'
import type { CommandPlan } from './plan.ts'
import { isError } from './reply-writer.ts'
import { RUN_COMMANDS, scriptOf } from './scripts/script-commands.ts'
import type { Queued, Transaction } from './transaction.ts'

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
    plain.push(prepared)
  }
  if (!(await runner.transact(caller, plain, watched.map(compareOf)))) out.nullArray()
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
  const { deps, out, runner, watched } = connection
  const startedMs = deps.clock.monotonicMs()
  const { number, space } = connection.context
  const { hints, steps } = await stepsOf(connection, caller, queued)
  await runner.admit(
    caller,
    steps.flatMap(({ counted }) => counted ?? []),
  )
  const job = {
    grants: caller.grants,
    version: out.version,
    number,
    watched,
    commands: steps.flatMap(({ command }) => command ?? []),
  }
  const outcome = await deps.jobs.run({ caller, job, hints: [...watched, ...hints] })
  if (outcome.replies === null) return out.nullArray()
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
      else if (counted.name === 'PUBLISH' && !isError(reply))
        out.integer(connection.context.receiverCount(channelOf(must(args[1], 'it has run'))))
      else out.raw(reply)
      const durationMs = deps.clock.monotonicMs() - startedMs
      runner.count(counted.name, reply === undefined || isError(reply), durationMs)
      runner.note(caller, counted, durationMs, error)
    }
  })
  // The client has its replies, so if it loses access now, its next command says so.
  await runner.admitMany(caller, routesOf(space).cas, outcome.operationCount).catch(() => {})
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
        for (const one of prepared.plan.operations) if (one.op !== 'publish' && one.op !== 'set') hints.push(one)
      }
      steps.push({ args, command, counted: prepared })
    } else if (Object.hasOwn(LIST_COMMANDS, name)) {
      const route = routesOf(context.space)[must(LIST_COMMANDS[name], 'it is known').route]
      requireAccess(caller, route)
      steps.push({ args, command, counted: { name, route } })
    } else if (Object.hasOwn(RUN_COMMANDS, name)) {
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
