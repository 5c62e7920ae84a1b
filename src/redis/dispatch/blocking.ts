// Runs the commands that can block. The client's node tries them like other commands, and again whenever one of their keys has changed.
import { asError } from '../../base/errors.ts'
import type { Caller } from '../../services/caller.ts'
import type { CollectionCommand, Wait } from '../commands/call.ts'
import { routesOf } from '../commands/plan.ts'
import { UNWANTED } from '../executor/formats.ts'
import type { JobPart } from '../executor/formats.ts'
import { placesOf, textsOf, word } from '../protocol/arguments.ts'
import { RedisError } from '../protocol/errors.ts'
import { ReplyWriter, isNull } from '../protocol/reply-writer.ts'
import type { RedisConnection } from '../session/connection.ts'
import { answer, collectionPartOf, jobOf, keysOf, replyOf } from './job.ts'
import { BriefReads, readSome } from './local-read.ts'

/** Keys that a client can wait for. */
const KEYS_MAX = 1_024

export async function runBlocking(
  connection: RedisConnection,
  command: CollectionCommand,
  args: readonly Buffer[],
): Promise<void> {
  const { database, deps, runner } = connection
  const caller = await connection.authenticated()
  const request = { name: word(args[0]), route: routesOf(database.space)[command.route] }
  await runner.admit(caller, [request])
  const clock = { startedMs: deps.clock.monotonicMs() }
  const wait = waitOf(command, textsOf(args))
  const part = wait === null ? collectionPartOf(args, database) : await pinned(connection, caller, command, args)
  const attempt = async (isWanted: () => boolean): Promise<Buffer | Error> => {
    // The time that the client has waited is not latency.
    clock.startedMs = deps.clock.monotonicMs()
    if (command.route === 'get') return (await readSome(connection, caller, [part]))[0] as Buffer | Error
    return replyOf(await deps.jobs.run({ ...jobOf(connection, caller, database, part), isWanted }))
  }
  const names = keysOf(command.awaited ?? command.keys, args)
  const running = wait === null ? attempt(() => true) : block(connection, caller, { wait, attempt, names })
  const reply = await running.catch(asError)
  if (reply === 'timeout') {
    const out = Object.assign(new ReplyWriter(), { version: connection.out.version })
    out.nullArray()
    answer(connection, caller, request, out.take(), deps.clock.monotonicMs())
  } else if (reply === 'ended') connection.quit()
  else answer(connection, caller, request, reply, clock.startedMs)
}

/** Null also if the arguments are wrong. The command itself then says why. */
export function waitOf({ wait }: CollectionCommand, texts: readonly string[]): Wait | null {
  try {
    return wait?.(texts) ?? null
  } catch {
    return null
  }
}

async function pinned(
  connection: RedisConnection,
  caller: Caller,
  command: CollectionCommand,
  args: readonly Buffer[],
): Promise<JobPart> {
  const { database, deps } = connection
  const part = collectionPartOf(args, database)
  if (part.hints.length > KEYS_MAX) throw new RedisError(`ERR a command can wait for at most ${KEYS_MAX} keys`)
  const { pinned: pin } = command
  if (pin === undefined) return part
  const texts = await deps.services.transactions.read(caller, part.hints, (_, entries) => {
    const call = new BriefReads(connection, caller, entries, Number.POSITIVE_INFINITY).callTo(new ReplyWriter())
    call.require(command.route)
    return pin(call, textsOf(args))
  })
  return collectionPartOf([...args.slice(0, 1), ...texts.map((text) => Buffer.from(text, 'latin1'))], database)
}

interface Blocked {
  readonly wait: Wait
  readonly names: readonly Buffer[]
  readonly attempt: (isWanted: () => boolean) => Promise<Buffer | Error>
}

/** An attempt that has begun always gets its reply, because it may have taken an element. */
async function block(
  connection: RedisConnection,
  { entityId }: Caller,
  { attempt, names, wait }: Blocked,
): Promise<Buffer | Error | 'timeout' | 'ended'> {
  const { database, deps } = connection
  const endMs = wait.timeoutMs === 0 ? Number.POSITIVE_INFINITY : deps.clock.monotonicMs() + wait.timeoutMs
  // Before the first attempt, so that it misses no change.
  const waiter = deps.services.waiters.add({
    entityId,
    places: placesOf(names, database),
    type: wait.type,
    group: wait.group,
  })
  connection.blocked = { waiter, space: database.space }
  try {
    // A client that has only closed its side may still read the first reply.
    let isWanted = (): boolean => !connection.isClosed
    for (;;) {
      const reply = await attempt(isWanted).catch((error: unknown) => {
        if (error !== UNWANTED) throw error
        return 'ended' as const
      })
      if (reply === 'ended' || reply instanceof Error || !isNull(reply)) return reply
      await connection.flush()
      isWanted = () => !connection.isLeaving
      const isWoken = isWanted() && (await waiter.sleep(endMs))
      if (!isWanted()) return 'ended'
      if (!isWoken) return 'timeout'
    }
  } finally {
    connection.blocked = null
    waiter.leave()
  }
}
