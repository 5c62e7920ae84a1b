// EVAL and its relatives, and SCRIPT, which loads scripts so that clients do not have to send them each time.
import { must } from '../../base/assert.ts'
import { asError } from '../../base/errors.ts'
import { KEY_BYTES_MAX } from '../../contract/limits.ts'
import { requirePermission } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import type { Database } from '../../state/database-keys.ts'
import { integerOf, keyOf, word } from '../arguments.ts'
import type { ClusterQuestions } from '../cluster-questions.ts'
import type { RedisConnection, SessionCommand } from '../connection.ts'
import { RedisError, errorReplyText, wrongCount } from '../errors.ts'
import type { JobCommand, Outcome, Place } from '../executor/formats.ts'
import { routesOf } from '../plan.ts'
import { isError } from '../reply-writer.ts'

/** Scripts of one connection that share a commit. */
const SCRIPTS_AT_ONCE_MAX = 32
const NO_BYTES = Buffer.alloc(0)

/** Each command of a script needs its own permission. */
const EVALUATE: SessionCommand = { arity: -3, needs: 'nothing', countsItself: true, run: evaluate }

export const RUN_COMMANDS: Readonly<Record<string, SessionCommand>> = {
  EVAL: EVALUATE,
  EVALSHA: EVALUATE,
  EVAL_RO: EVALUATE,
  EVALSHA_RO: EVALUATE,
}

export const SCRIPT_COMMANDS: Readonly<Record<string, SessionCommand>> = {
  ...RUN_COMMANDS,
  SCRIPT: { arity: -2, needs: 'nothing', run: manage },
}

/** Runs the script together with all that have already arrived after it, because a commit takes longer than a script. */
async function evaluate(connection: RedisConnection, first: readonly Buffer[]): Promise<void> {
  const { database, deps, out, runner } = connection
  const caller = await connection.authenticated()
  const startedMs = deps.clock.monotonicMs()
  const requests = [first, ...connection.following((name) => Object.hasOwn(RUN_COMMANDS, name), SCRIPTS_AT_ONCE_MAX)]
  const { cas: route } = routesOf(database.space)
  try {
    await runner.admitMany(caller, route, requests.length)
  } catch (error) {
    // Each command has a reply. The connection adds the last one.
    for (const other of requests.slice(1)) connection.fail(other, error, startedMs)
    throw error
  }
  const scripts: (Script | Error)[] = []
  for (const args of requests) scripts.push(await scriptOf(deps.questions, caller, database, args).catch(asError))
  const running = scripts.map(async (script): Promise<Outcome | Error> => {
    if (script instanceof Error) return script
    const job = {
      grants: caller.grants,
      version: out.version,
      number: database.number,
      watched: [],
      commands: [script.command],
    }
    return deps.jobs.run({ caller, job, hints: script.hints }).catch(asError)
  })
  let operationCount = 0
  for (const at of requests.keys()) {
    // Each reply is written and forgotten as soon as possible, because it can be large.
    const outcome = await must(running.shift(), 'each request has a script')
    const name = word(requests[at]?.[0])
    const failure = outcome instanceof Error ? outcome : undefined
    if (outcome instanceof Error) out.error(errorReplyText(failure))
    else {
      out.raw(must(outcome.replies?.[0], 'a script has a reply'))
      operationCount += outcome.operationCount
    }
    const durationMs = deps.clock.monotonicMs() - startedMs
    runner.count(name, outcome instanceof Error || outcome.replies?.some(isError) === true, durationMs)
    runner.note(caller, { name, route }, durationMs, failure)
  }
  // Each key of a command counts, like outside of scripts. The client has its replies, so if it loses access now, its next command says so.
  if (operationCount > requests.length)
    await runner.admitMany(caller, route, operationCount - requests.length).catch(() => {})
}

interface Script {
  readonly command: JobCommand
  readonly hints: readonly Place[]
}

/** Finds the text of the script that a command runs. */
export async function scriptOf(
  questions: ClusterQuestions,
  { entityId }: Caller,
  database: Database,
  [name = NO_BYTES, source = NO_BYTES, count, ...others]: readonly Buffer[],
): Promise<Script> {
  if (count === undefined) throw new RedisError(wrongCount(word(name)))
  const keyCount = integerOf(count)
  if (keyCount < 0) throw new RedisError("ERR Number of keys can't be negative")
  if (keyCount > others.length) throw new RedisError("ERR Number of keys can't be greater than number of args")
  const hash = word(name).startsWith('EVALSHA') ? hashOf(source) : questions.addScript(entityId, source)
  const text = await questions.scriptOf(entityId, hash)
  if (text === undefined) throw new RedisError('NOSCRIPT No matching script.')
  const names = others.slice(0, keyCount).filter(({ length }) => length <= KEY_BYTES_MAX)
  const hints = names.map((one) => ({ space: database.space, key: keyOf(one, database) }))
  return { command: { args: [name, NO_BYTES, count, ...others], text }, hints }
}

const hashOf = (text: Buffer): string => text.toString('latin1', 0, 64).toLowerCase()

async function manage(
  connection: RedisConnection,
  [command = NO_BYTES, kind, ...args]: readonly Buffer[],
): Promise<void> {
  const { database, deps, out, runner } = connection
  const caller = await connection.authenticated()
  await runner.admitMany(caller, routesOf(database.space).get, 1)
  const { entityId } = caller
  const name = word(kind)
  const [first] = args
  if (name === 'LOAD' && first !== undefined && args.length === 1) {
    connection.memory.addKeys(args)
    const job = { grants: [], version: 2, number: 0, watched: [], commands: [{ args: [command], text: first }] }
    const [reply = NO_BYTES] = (await deps.jobs.runHere({ caller, job, hints: [] })).replies ?? []
    if (isError(reply)) out.raw(reply)
    else out.bytes(deps.questions.addScript(entityId, first))
  } else if (name === 'EXISTS' && args.length > 0) {
    const found: boolean[] = []
    // One after the other, because each may ask all nodes.
    for (const hash of args) found.push((await deps.questions.scriptOf(entityId, hashOf(hash))) !== undefined)
    out.array(found.length)
    for (const isFound of found) out.integer(isFound ? 1 : 0)
  } else if (name === 'FLUSH' && args.length < 2 && ['', 'ASYNC', 'SYNC'].includes(word(first))) {
    requirePermission(caller, 'write')
    await deps.questions.forgetScripts(entityId)
    out.status('OK')
  } else if (name === 'KILL') throw new RedisError('NOTBUSY No scripts in execution right now.')
  else throw new RedisError(`ERR unknown subcommand or wrong number of arguments for '${name.toLowerCase()}'`)
}
