// Runs the commands that block. The client's node tries them like other commands, and again whenever one of their keys has changed.
import { asError } from '../base/errors.ts'
import { kept, keptTogether } from '../base/kept-bytes.ts'
import { REDIS_AWAITED_KEYS_MAX } from '../contract/limits.ts'
import { UNWANTED } from '../executor/formats.ts'
import type { Wait } from '../redis/commands/command.ts'
import { textsOf } from '../redis/protocol/arguments.ts'
import { RedisError, Refusal } from '../redis/protocol/errors.ts'
import { ReplyWriter, isNull } from '../redis/protocol/reply-writer.ts'
import { BriefReads } from './brief-reads.ts'
import { jobOf, partOf, replyOf } from './job.ts'
import { readLocally } from './local-read.ts'
import { wayFor } from './request.ts'
import type { DispatchContext, Reply, Request } from './request.ts'

const HALF_CLOSED = 'ERR a blocking command needs an open connection, so it and the later commands were not run'
/** The heap for each key that a client waits for, beyond what is counted for the arguments of a command. */
const KEY_BYTES = 600

/** An attempt that has begun always gets its reply, because it may have taken an element. */
export async function runBlocking(
  context: DispatchContext,
  first: Request,
  wait: Wait,
  onWake: () => void,
): Promise<void> {
  const { answer, caller, connection, despiteLoad } = context
  const { clock, services } = connection.deps
  if (first.places.length > REDIS_AWAITED_KEYS_MAX)
    throw new Refusal(`ERR a command can wait for at most ${REDIS_AWAITED_KEYS_MAX} keys`, { limit: 'awaitedKeys' })
  const request = await despiteLoad(() => pinned(context, first))
  const endMs = wait.timeoutMs === 0 ? Number.POSITIVE_INFINITY : clock.monotonicMs() + wait.timeoutMs
  const places = request.places.slice(0, request.command.awaitedCount)
  if (places.length > 1)
    connection.memory.addKeys(
      places.map(({ key }) => key),
      KEY_BYTES,
    )
  // Before the first attempt, so that it misses no change.
  const waiter = services.waiters.add({ tenantId: caller.tenantId, places, type: wait.type, group: wait.group })
  const blocked: NonNullable<typeof connection.blocked> = {
    waiter,
    space: request.context.space,
    hasTimeout: wait.timeoutMs > 0,
    end: null,
  }
  const quit = (): void => {
    // Without a pipeline, closing is how a worker stops waiting. Its library would report an error to the application.
    const [next] = connection.upcoming()
    const isInPipeline = connection.isInPipeline || next !== undefined
    if (connection.client.hasLeft && isInPipeline) answer(request, new RedisError(HALF_CLOSED))
    connection.quit()
  }
  connection.blocked = blocked
  try {
    // A client that has closed its side may be gone, and then the element would be lost.
    let isWanted = (): boolean => !connection.client.hasLeft
    for (let isLast = false; ;) {
      const reply = await despiteLoad(() => attempt(context, request, isWanted))
      if (reply === UNWANTED) return quit()
      if (!Buffer.isBuffer(reply) || !isNull(reply)) return answer(request, reply)
      if (isLast) break
      await connection.flush()
      isWanted = () => !connection.client.isLeaving
      isLast = !isWanted() || blocked.end !== null || !(await waiter.sleep(endMs))
      onWake()
      if (!isWanted()) return quit()
      if (blocked.end === 'ERROR') throw new RedisError('UNBLOCKED client unblocked via CLIENT UNBLOCK')
      // A node that is cut off hears of no changes.
      if (isLast && !(await despiteLoad(() => services.transactions.read(caller, places, () => waiter.isCalled)))) break
    }
    answer(request, Buffer.from(connection.out.version === 3 ? '_\r\n' : '*-1\r\n'))
  } finally {
    connection.blocked = null
    waiter.leave()
  }
}

function attempt(context: DispatchContext, request: Request, isWanted: () => boolean): Promise<Reply> {
  if (wayFor(request) === 'job')
    return context.jobs.run({ ...jobOf(context, [partOf(request)]), isWanted }).then(replyOf, asError)
  return new Promise((resolve, reject) => {
    // A null reply stays in memory for as long as the command blocks.
    const answer = (_: Request, reply: Reply) => resolve(Buffer.isBuffer(reply) && isNull(reply) ? kept(reply) : reply)
    readLocally({ ...context, answer }, [request]).catch(reject)
  })
}

async function pinned({ caller, connection }: DispatchContext, request: Request): Promise<Request> {
  const { args, command, context, places } = request
  const { pinned: pin } = command
  if (pin === undefined) return request
  const texts = await connection.deps.services.transactions.read(caller, places, (_, entries) => {
    const call = new BriefReads(connection, entries, Number.POSITIVE_INFINITY).callTo(context, new ReplyWriter())
    call.require('get')
    return pin(call, textsOf(args))
  })
  return { ...request, args: [...args.slice(0, 1), ...keptTogether(texts.map((text) => Buffer.from(text, 'latin1')))] }
}
