// The routes that run Redis commands.
import type { NetworkList } from '../../base/network-list.ts'
import { insiError } from '../../contract/errors.ts'
import { REDIS_REPLIES_BYTES_MAX } from '../../contract/limits.ts'
import { LONE_SELECT_REPLY, REDIS, UNKNOWN_OUTCOME_REPLY } from '../../contract/redis-routes.ts'
import type { Route } from '../../contract/route.ts'
import { sendJson } from '../answers.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { presentedToken } from '../middleware/authenticate.ts'
import { clientAddressOf } from '../middleware/filter-address.ts'
import { commandsIn, repliesIn } from '../redis-json.ts'
import type { JsonReply, ReplyError } from '../redis-json.ts'
import { isObject } from '../request-fields.ts'
import { abortSignalOf, writerOf } from '../route-handler.ts'

/** The bytes of replies are also kept as objects, and as JSON. */
const MEMORY_PER_REPLY_BYTE = 6
const UNKNOWN: ReplyError = { error: UNKNOWN_OUTCOME_REPLY }

export function redisHandlers({ runRedis }: HttpDeps, trustedProxies: NetworkList): Handlers {
  /** Resolves with a reply for each command. A transaction also has those of MULTI and EXEC. */
  const run = async (ctx: RequestContext, route: Route): Promise<JsonReply[]> => {
    writerOf(ctx, route)
    const commands = commandsIn(ctx.state.body, route !== REDIS.command)
    if (route === REDIS.command && /^select$/i.test(String(commands[0]?.[0])))
      throw insiError('COMMAND_FAILED', LONE_SELECT_REPLY)
    const isTransaction = route === REDIS.transaction
    const parts: Uint8Array[] = []
    let sizeBytes = 0
    const receive = (bytes: Uint8Array): void => {
      parts.push(bytes)
      sizeBytes += bytes.length
      if (sizeBytes > REDIS_REPLIES_BYTES_MAX) throw lost(`larger than ${REDIS_REPLIES_BYTES_MAX} bytes`)
      if (ctx.state.held?.add(MEMORY_PER_REPLY_BYTE * bytes.length) === false)
        throw lost('too large for the free memory')
    }
    const client = { token: presentedToken(ctx) ?? '', address: clientAddressOf(ctx, trustedProxies) }
    await runRedis({ ...client, commands, isTransaction, signal: abortSignalOf(ctx.res), receive })
    const replies = await repliesIn(Buffer.concat(parts), ctx.req.headers['upstash-encoding'] === 'base64')
    const length = commands.length + (isTransaction ? 2 : 0)
    return Array.from({ length }, (_, at) => (at < replies.length ? (replies[at] ?? null) : UNKNOWN))
  }
  return {
    [REDIS.command.name]: async (ctx) => {
      const [reply = null] = await run(ctx, REDIS.command)
      if (isError(reply)) throw insiError(codeOf(reply), reply.error)
      sendJson(ctx, JSON.stringify(resultOf(reply)))
    },
    [REDIS.pipeline.name]: async (ctx) => sendJson(ctx, JSON.stringify((await run(ctx, REDIS.pipeline)).map(resultOf))),
    [REDIS.transaction.name]: async (ctx) => {
      const replies = await run(ctx, REDIS.transaction)
      // The error of a command that could not be queued says more than that of EXEC.
      const failure = replies.find(isError)
      if (failure !== undefined) throw insiError(codeOf(failure), failure.error)
      sendJson(ctx, JSON.stringify((replies.at(-1) as JsonReply[]).map(resultOf)))
    },
  }
}

const lost = (reason: string): Error =>
  insiError('OUTCOME_UNKNOWN', `The replies are ${reason}. Commands may have taken effect. Read less at a time`)

const isError = (reply: JsonReply): reply is ReplyError => isObject(reply) && 'error' in reply

const codeOf = ({ error }: ReplyError) => (error.startsWith(UNKNOWN.error) ? 'OUTCOME_UNKNOWN' : 'COMMAND_FAILED')

const resultOf = (reply: JsonReply): unknown =>
  isError(reply) ? { ...reply, error_type: codeOf(reply) } : { result: reply }
