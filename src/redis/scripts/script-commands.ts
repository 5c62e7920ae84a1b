// EVAL and its relatives, and SCRIPT, which loads scripts so that clients do not have to send them each time.
import { must } from '../../base/assert.ts'
import { asError } from '../../base/errors.ts'
import { INT64_MIN } from '../../base/int64.ts'
import type { Caller } from '../../services/caller.ts'
import type { Space } from '../../state/commands/commands.ts'
import { integerOf, keyOf, word } from '../arguments.ts'
import type { ClusterQuestions } from '../cluster-questions.ts'
import type { RedisConnection, SessionCommand } from '../connection.ts'
import { RedisError, errorReplyText, wrongCount } from '../errors.ts'
import { routesOf } from '../plan.ts'
import type { ReplyWriter } from '../reply-writer.ts'
import { bufferOf } from './script-data.ts'
import type { Script, ScriptValue } from './script-messages.ts'

/** Scripts of one connection that share a commit. */
const SCRIPTS_AT_ONCE_MAX = 32
const FLAGS: ReadonlySet<string> = new Set([
  'no-writes',
  'allow-oom',
  'allow-stale',
  'no-cluster',
  'allow-cross-slot-keys',
])

const EVALUATE: SessionCommand = { arity: -3, run: evaluate }

const RUN_COMMANDS: Readonly<Record<string, SessionCommand>> = {
  EVAL: EVALUATE,
  EVALSHA: EVALUATE,
  EVAL_RO: EVALUATE,
  EVALSHA_RO: EVALUATE,
}

export const SCRIPT_COMMANDS: Readonly<Record<string, SessionCommand>> = {
  ...RUN_COMMANDS,
  SCRIPT: { arity: -2, run: manage },
}

/** Runs the script together with all that have already arrived after it, because a commit takes longer than a script. */
async function evaluate(connection: RedisConnection, first: readonly Buffer[]): Promise<void> {
  const { deps, out, runner, space } = connection
  const caller = await connection.authenticated()
  const startedMs = deps.clock.monotonicMs()
  const requests = [first, ...connection.following((name) => Object.hasOwn(RUN_COMMANDS, name), SCRIPTS_AT_ONCE_MAX)]
  const { cas: route } = routesOf(space)
  const admit = (count: number): Promise<void> =>
    runner.admit(
      caller,
      Array.from({ length: count }, () => ({ route })),
    )
  try {
    await admit(requests.length)
  } catch (error) {
    // Each command has a reply. The connection adds the last one.
    for (const _other of requests.slice(1)) out.error(errorReplyText(error))
    throw error
  }
  const scripts: (Script | Error)[] = []
  for (const args of requests) scripts.push(await scriptOf(deps.questions, caller, space, args))
  const running = scripts.map((one) =>
    Promise.allSettled([one instanceof Error ? Promise.reject(one) : deps.scripts.run(caller, one)]),
  )
  let operationCount = 0
  for (const at of requests.keys()) {
    // Each reply is written and forgotten as soon as possible, because it can be large.
    const [outcome] = await must(running.shift(), 'each request has a script')
    const name = word(requests[at]?.[0])
    const failure: unknown = outcome.status === 'rejected' ? outcome.reason : undefined
    if (outcome.status === 'rejected') out.error(errorReplyText(failure))
    else {
      writeValue(out, outcome.value.reply)
      operationCount += outcome.value.operationCount
    }
    const durationMs = deps.clock.monotonicMs() - startedMs
    if (at > 0) deps.metrics.onCommand(name, failure === undefined ? 'ok' : 'error', durationMs)
    runner.note(caller, { name, route }, durationMs, failure)
  }
  // Each key of a command counts, like outside of scripts. The client has its replies, so if it loses access now, its next command says so.
  if (operationCount > requests.length) await admit(operationCount - requests.length).catch(() => {})
}

async function scriptOf(
  questions: ClusterQuestions,
  { entityId, grants }: Caller,
  space: Space,
  args: readonly Buffer[],
): Promise<Script | Error> {
  const [name, [, source = Buffer.alloc(0), count, ...others]] = [word(args[0]), args]
  try {
    if (count === undefined) throw new RedisError(wrongCount(name))
    const keyCount = integerOf(count)
    if (keyCount < 0) throw new RedisError("ERR Number of keys can't be negative")
    if (keyCount > others.length) throw new RedisError("ERR Number of keys can't be greater than number of args")
    const isHash = name.startsWith('EVALSHA')
    const text = isHash ? await questions.scriptOf(entityId, hashOf(source)) : source
    if (text === undefined) throw new RedisError('NOSCRIPT No matching script.')
    if (!isHash) questions.addScript(entityId, text)
    return {
      ...withoutShebang(Buffer.from(text), name.endsWith('_RO')),
      // Copied, because a message to a thread contains all the memory that a buffer shares with others.
      keys: others.slice(0, keyCount).map((key) => Buffer.from(keyOf(key))),
      args: others.slice(keyCount).map((one) => Buffer.from(one)),
      space,
      grants,
    }
  } catch (error) {
    return asError(error)
  }
}

const hashOf = (text: Buffer): string => text.toString('latin1', 0, 64).toLowerCase()

/** The first line of a script can have flags: #!lua flags=no-writes */
function withoutShebang(text: Buffer, isReadOnly: boolean): Pick<Script, 'text' | 'isReadOnly'> {
  if (!text.subarray(0, 2).equals(Buffer.from('#!'))) return { text, isReadOnly }
  const [engine, ...options] = text.toString('utf8', 2).split('\n', 1).join('').trim().split(/\s+/)
  if (engine !== 'lua') throw new RedisError(`ERR Could not find scripting engine '${engine ?? ''}'`)
  const flags = options.flatMap((one) => (one.startsWith('flags=') ? one.slice(6).split(',') : [one]))
  const unknown = flags.find((flag) => !FLAGS.has(flag))
  if (unknown !== undefined) throw new RedisError(`ERR Unexpected flag in script shebang: ${unknown}`)
  // A comment, so that errors have the right line.
  text.write('--')
  return { text, isReadOnly: isReadOnly || flags.includes('no-writes') }
}

function writeValue(out: ReplyWriter, value: ScriptValue): void {
  if (value === null) out.null()
  else if (typeof value === 'number') out.integer(Math.abs(value) < 2 ** 63 ? BigInt(value) : INT64_MIN)
  else if (value instanceof Uint8Array) out.bytes(bufferOf(value))
  else if ('ok' in value) out.status(bufferOf(value.ok).toString('latin1'))
  else if ('err' in value) out.error(bufferOf(value.err).toString())
  else {
    out.array(value.length)
    for (const one of value) writeValue(out, one)
  }
}

async function manage(connection: RedisConnection, [, kind, ...args]: readonly Buffer[]): Promise<void> {
  const { deps, out, runner } = connection
  const caller = await connection.authenticated()
  await runner.admit(caller, [{ route: routesOf(connection.space).get }])
  const { entityId } = caller
  const name = word(kind)
  const [first] = args
  if (name === 'LOAD' && first !== undefined && args.length === 1) {
    connection.memory.addKeys(args)
    const failure = await deps.scripts.check(caller, withoutShebang(Buffer.from(first), true).text)
    if (failure === null) out.bytes(deps.questions.addScript(entityId, first))
    else writeValue(out, failure)
  } else if (name === 'EXISTS' && args.length > 0) {
    const found: boolean[] = []
    // One after the other, because each may ask all nodes.
    for (const hash of args) found.push((await deps.questions.scriptOf(entityId, hashOf(hash))) !== undefined)
    out.array(found.length)
    for (const isFound of found) out.integer(isFound ? 1 : 0)
  } else if (name === 'FLUSH' && args.length < 2 && ['', 'ASYNC', 'SYNC'].includes(word(first))) {
    await deps.questions.forgetScripts(entityId)
    out.status('OK')
  } else if (name === 'KILL') throw new RedisError('NOTBUSY No scripts in execution right now.')
  else throw new RedisError(`ERR unknown subcommand or wrong number of arguments for '${name.toLowerCase()}'`)
}
