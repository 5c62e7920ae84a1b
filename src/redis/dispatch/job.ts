// Sends the scripts of a connection and its commands that change collections to the executor. Those that arrive together share a commit.
import { must } from '../../base/assert.ts'
import { asError } from '../../base/errors.ts'
import { REDIS_COMMANDS_AT_ONCE_MAX } from '../../contract/limits.ts'
import type { Route } from '../../contract/route.ts'
import type { Caller } from '../../services/caller.ts'
import type { Database } from '../../state/database-keys.ts'
import { isArityMet, placesOf, textsOf, word } from '../protocol/arguments.ts'
import type { CollectionCommand } from '../commands/call.ts'
import { COLLECTION_COMMANDS } from '../commands/table.ts'
import type { RedisConnection } from '../session/connection.ts'
import { DATA_COMMANDS } from '../commands/strings.ts'
import { RedisError, errorReplyText, wrongCount } from '../protocol/errors.ts'
import type { JobPart, Outcome, Submitted } from '../executor/formats.ts'
import { routesOf } from '../commands/plan.ts'
import { isError } from '../protocol/reply-writer.ts'
import { SCRIPT_NAMES, scriptOf } from '../commands/scripts.ts'

/** A command whose reply can be large counts as this many. */
const LARGE_WEIGHT = 32
/** They often follow each write to a collection, and would otherwise need a commit in between. */
const EXPIRE_NAMES: ReadonlySet<string> = new Set(['EXPIRE', 'PEXPIRE', 'EXPIREAT', 'PEXPIREAT'])

/** The names of the keys that a command uses. Some may be missing if its arguments are wrong. */
export function keysOf(keys: CollectionCommand['keys'], args: readonly Buffer[]): Buffer[] {
  if (keys === undefined) return args.slice(1, 2)
  try {
    return keys(textsOf(args)).map((one) => Buffer.from(one, 'latin1'))
  } catch {
    return []
  }
}

export function jobOf(
  { out }: RedisConnection,
  caller: Caller,
  { number }: Database,
  { command, hints }: JobPart,
): Submitted {
  return {
    caller,
    job: { grants: caller.grants, version: out.version, number, watched: [], commands: [command] },
    hints,
  }
}

/** Throws if it has the wrong number of arguments. */
export function collectionPartOf(args: readonly Buffer[], database: Database): JobPart {
  const name = word(args[0])
  const command = COLLECTION_COMMANDS.get(name)
  if (!isArityMet((command ?? DATA_COMMANDS[name])?.arity ?? 0, args)) throw new RedisError(wrongCount(name))
  command?.check?.(textsOf(args))
  return { command: { args, text: null }, hints: placesOf(keysOf(command?.keys, args), database) }
}

/** 0 if the command cannot run together with the others. */
function weightOf(name: string): number {
  if (SCRIPT_NAMES.has(name)) return LARGE_WEIGHT
  const command = COLLECTION_COMMANDS.get(name)
  if (command === undefined) return Number(EXPIRE_NAMES.has(name))
  if (command.route === 'get' || command.wait !== undefined) return 0
  return command.route === 'set' || command.route === 'delete' ? 1 : LARGE_WEIGHT
}

function routeOf(name: string, { space }: Database): Route {
  return routesOf(space)[COLLECTION_COMMANDS.get(name)?.route ?? (EXPIRE_NAMES.has(name) ? 'expire' : 'cas')]
}

export async function runJobs(connection: RedisConnection, first: readonly Buffer[]): Promise<void> {
  const { database, deps, runner } = connection
  const caller = await connection.authenticated()
  const startedMs = deps.clock.monotonicMs()
  let weight = weightOf(word(first[0]))
  const fits = (name: string): boolean => weightOf(name) > 0 && (weight += weightOf(name)) <= REDIS_COMMANDS_AT_ONCE_MAX
  const requests = [first, ...connection.following(fits)].map((args) => {
    const name = word(args[0])
    return { args, name, route: routeOf(name, database) }
  })
  try {
    await runner.admit(caller, requests)
  } catch (error) {
    // Each command has a reply. The connection adds the last one.
    for (const { args } of requests.slice(1)) connection.fail(args, error, startedMs)
    throw error
  }
  const parts: (JobPart | Error)[] = []
  for (const { args, name } of requests) {
    try {
      parts.push(
        SCRIPT_NAMES.has(name)
          ? await scriptOf(deps.questions, caller, database, args)
          : collectionPartOf(args, database),
      )
    } catch (error) {
      parts.push(asError(error))
    }
  }
  const running = parts.map(async (part): Promise<Outcome | Error> =>
    part instanceof Error ? part : deps.jobs.run(jobOf(connection, caller, database, part)).catch(asError),
  )
  let operationCount = 0
  for (const request of requests) {
    // Each reply is written and forgotten as soon as possible, because it can be large.
    const outcome = await must(running.shift(), 'each request has a job')
    if (!(outcome instanceof Error)) operationCount += Math.max(0, outcome.operationCount - 1)
    answer(connection, caller, request, outcome instanceof Error ? outcome : replyOf(outcome), startedMs)
  }
  // The client has its replies, so if it loses access now, its next command says so.
  if (operationCount > 0) await runner.admitMany(caller, routesOf(database.space).cas, operationCount).catch(() => {})
}

export const replyOf = ({ replies }: Outcome): Buffer => must(replies?.[0], 'a command has a reply')

/** Writes a reply that is already encoded, and counts its command. */
export function answer(
  { deps, out, runner }: RedisConnection,
  caller: Caller,
  request: { readonly name: string; readonly route: Route },
  reply: Buffer | Error,
  startedMs: number,
): void {
  const failure = reply instanceof Error ? reply : undefined
  if (reply instanceof Error) out.error(errorReplyText(reply))
  else out.raw(reply)
  const durationMs = deps.clock.monotonicMs() - startedMs
  runner.count(request.name, reply instanceof Error || isError(reply), durationMs)
  runner.note(caller, request, durationMs, failure)
}
