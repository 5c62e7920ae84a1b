// Finds the scripts that EVAL and its relatives run. SCRIPT loads them, so that clients do not have to send them each time.
import { requireAccess } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import type { Database } from '../../state/database-keys.ts'
import { integerOf, placesOf, word } from '../protocol/arguments.ts'
import type { ClusterQuestions } from '../cluster/questions.ts'
import type { RedisConnection, SessionCommand } from '../session/connection.ts'
import { RedisError, wrongCount } from '../protocol/errors.ts'
import type { JobPart } from '../executor/formats.ts'
import { routesOf } from './plan.ts'
import { isError } from '../protocol/reply-writer.ts'

const NO_BYTES = Buffer.alloc(0)

export const SCRIPT_NAMES: ReadonlySet<string> = new Set(['EVAL', 'EVALSHA', 'EVAL_RO', 'EVALSHA_RO'])

export const SCRIPT: SessionCommand = { arity: -2, needs: 'nothing', run: manage }

/** Finds the text of the script that a command runs. */
export async function scriptOf(
  questions: ClusterQuestions,
  { entityId }: Caller,
  database: Database,
  [name = NO_BYTES, source = NO_BYTES, count, ...others]: readonly Buffer[],
): Promise<JobPart> {
  if (count === undefined) throw new RedisError(wrongCount(word(name)))
  const keyCount = integerOf(count)
  if (keyCount < 0) throw new RedisError("ERR Number of keys can't be negative")
  if (keyCount > others.length) throw new RedisError("ERR Number of keys can't be greater than number of args")
  const hash = word(name).startsWith('EVALSHA') ? hashOf(source) : questions.addScript(entityId, source)
  const text = await questions.scriptOf(entityId, hash)
  if (text === undefined) throw new RedisError('NOSCRIPT No matching script.')
  return {
    command: { args: [name, NO_BYTES, count, ...others], text },
    hints: placesOf(others.slice(0, keyCount), database),
  }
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
    const [reply = NO_BYTES] = (await deps.jobs.runHere({ caller, job, hints: [] }))?.replies ?? []
    if (isError(reply)) out.raw(reply)
    else out.bytes(deps.questions.addScript(entityId, first))
  } else if (name === 'EXISTS' && args.length > 0) {
    const found: boolean[] = []
    // One after the other, because each may ask all nodes.
    for (const hash of args) found.push((await deps.questions.scriptOf(entityId, hashOf(hash))) !== undefined)
    out.array(found.length)
    for (const isFound of found) out.integer(isFound ? 1 : 0)
  } else if (name === 'FLUSH' && args.length < 2 && ['', 'ASYNC', 'SYNC'].includes(word(first))) {
    requireAccess(caller, { needs: ['write'] })
    await deps.questions.forgetScripts(entityId)
    out.status('OK')
  } else if (name === 'KILL') throw new RedisError('NOTBUSY No scripts in execution right now.')
  else throw new RedisError(`ERR unknown subcommand or wrong number of arguments for '${name.toLowerCase()}'`)
}
