// The routes that run Redis commands.
import { LimitError } from '../../base/errors.ts'
import type { LimitName } from '../../base/errors.ts'
import type { NetworkList } from '../../base/network-list.ts'
import { ERRORS, insiError } from '../../contract/errors.ts'
import { redisRepliesBytesMax } from '../../contract/limits.ts'
import { LONE_SELECT_REPLY, REDIS, UNKNOWN_OUTCOME_REPLY } from '../../contract/redis-routes.ts'
import type { Route } from '../../contract/route.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { requiringSame } from '../../services/requests/idempotency.ts'
import { sendBytes } from '../answers.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { routeBodyBytesMax } from '../endpoints.ts'
import { joined } from '../joined-bytes.ts'
import { sendLongJson } from '../long-answers.ts'
import type { LongText } from '../long-answers.ts'
import { admitRest } from '../middleware/admit.ts'
import { presentedToken } from '../middleware/authenticate.ts'
import { clientAddressOf } from '../middleware/filter-address.ts'
import { requireGeneration } from '../middleware/generation.ts'
import { commandIn, commandNameIn, isSubscription, subscriptionIn } from '../path-commands.ts'
import { commandsIn, isFromUpstash, repliesIn } from '../redis-json.ts'
import type { JsonReply, ReplyError } from '../redis-json.ts'
import { isObject } from '../request-fields.ts'
import { writerOf } from '../route-handler.ts'
import { serveSubscription } from './redis-subscriptions.ts'

/** Except for long strings, the bytes of replies are also kept as objects, and as JSON. */
const MEMORY_PER_CONVERTED_BYTE = 5
/** They become JSON in one step. */
const CONVERTED_BYTES_MAX = redisRepliesBytesMax(0)
const UNKNOWN: ReplyError = { error: UNKNOWN_OUTCOME_REPLY }

export function redisHandlers(deps: HttpDeps, trustedProxies: NetworkList): Handlers {
  const {
    config: { limits },
    runRedis,
  } = deps
  const clientOf = (ctx: RequestContext) => ({
    token: presentedToken(ctx) ?? '',
    address: clientAddressOf(ctx, trustedProxies),
    isRootActing: ctx.state.session?.isRootActing,
  })
  const repliesBytesMax = redisRepliesBytesMax(limits.redisValueSizeBytesMax)
  const parsedBytesMax = routeBodyBytesMax(REDIS.command, limits.valueSizeBytesMax)
  /** Resolves with a reply for each command. A transaction also has those of MULTI and EXEC. `raw` is what Redis would send. */
  const run = async (ctx: RequestContext, route: Route, texts: LongText[], isRaw: boolean) => {
    const writer = writerOf(ctx, route)
    const isBase64 = ctx.req.headers['upstash-encoding'] === 'base64'
    // Upstash's client merges unrelated calls into a pipeline, so an invalid one must not fail the others.
    const invalid =
      route === REDIS.pipeline && !isRaw && isFromUpstash(ctx.req.headers) ? new Map<number, ReplyError>() : undefined
    const commands =
      ctx.state.endpoint?.isPathCommand === true
        ? [commandIn(ctx.req, ctx.state.body)]
        : await commandsIn(ctx.state.body, route !== REDIS.command, parsedBytesMax, invalid)
    if (route === REDIS.command && /^select$/i.test(String(commands[0]?.[0])))
      throw insiError('COMMAND_FAILED', LONE_SELECT_REPLY)
    const isTransaction = route === REDIS.transaction
    const { ticket } = ctx.state
    const parts: Uint8Array[] = []
    let [sizeBytes, convertedBytes] = [0, 0]
    const hold = (memoryBytes: number): void => {
      if (!ticket.hold(memoryBytes)) throw lost('requestMemory', 'too large for the free memory')
    }
    const receive = (bytes: Uint8Array): void => {
      parts.push(bytes)
      sizeBytes += bytes.length
      if (sizeBytes > repliesBytesMax) throw lost('repliesOverHttp', `larger than ${repliesBytesMax} bytes`)
      hold(bytes.length)
    }
    const checkCaller = (caller: Caller): void => requireGeneration(ctx, deps, caller)
    const isInUrl = writer.idempotency !== undefined && ctx.state.endpoint?.isPathCommand === true
    const { idempotency } = isInUrl ? requiringSame(writer, bytesOfCommand(commands.flat())) : writer
    await runRedis({ ...clientOf(ctx), commands, isTransaction, idempotency, ticket, receive, checkCaller })
    await admitRest(ctx)
    const raw = await joined(parts.splice(0), sizeBytes)
    const replies = await repliesIn(raw, isBase64, texts, (moreBytes) => {
      convertedBytes += moreBytes
      if (convertedBytes > CONVERTED_BYTES_MAX)
        throw lost('repliesOverHttp', `larger than ${CONVERTED_BYTES_MAX} bytes`)
      hold(MEMORY_PER_CONVERTED_BYTE * moreBytes)
    })
    const length = commands.length + (isTransaction ? 2 : 0)
    if (isRaw && replies.length < length) throw insiError('OUTCOME_UNKNOWN', UNKNOWN.error)
    const all = Array.from({ length }, (_, at) => (at < replies.length ? (replies[at] ?? null) : UNKNOWN))
    for (const [at, error] of invalid ?? []) all.splice(at, 0, error)
    return { replies: all, raw: isRaw ? raw : null }
  }
  const handler = (route: Route, answerOf: (replies: JsonReply[]) => unknown): Handlers => ({
    [route.name]: async (ctx) => {
      if (ctx.state.endpoint?.isPathCommand === true && isSubscription(commandNameIn(ctx.req.url ?? ''))) {
        await admitRest(ctx)
        return serveSubscription(ctx, deps, { ...clientOf(ctx), command: subscriptionIn(ctx.req) })
      }
      const texts: LongText[] = []
      const { raw, replies } = await run(ctx, route, texts, wantsRaw(ctx) && route !== REDIS.transaction)
      if (raw === null) return sendLongJson(ctx, answerOf(replies), texts)
      const failure = route === REDIS.command ? replies.find(isError) : undefined
      return sendBytes(ctx, failure === undefined ? 200 : ERRORS[codeOf(failure)].status, raw)
    },
  })
  return {
    ...handler(REDIS.command, ([reply = null]) => {
      if (isError(reply)) throw insiError(codeOf(reply), reply.error)
      return resultOf(reply)
    }),
    ...handler(REDIS.pipeline, (replies) => replies.map(resultOf)),
    ...handler(REDIS.transaction, (replies) => {
      // The error of a command that could not be queued says more than that of EXEC.
      const failure = replies.find(isError)
      if (failure !== undefined) throw insiError(codeOf(failure), failure.error)
      return (replies.at(-1) as JsonReply[]).map(resultOf)
    }),
  }
}

/** Whether the client asks for RESP2 instead of JSON. */
function wantsRaw({ req: { headers } }: RequestContext): boolean {
  const format = String(headers['upstash-response-format'] ?? 'json').toLowerCase()
  if (format === 'json') return false
  if (format === 'resp2' && headers['upstash-encoding'] !== 'base64') return true
  throw insiError('INVALID_PARAMETER', 'Upstash-Response-Format must be json, or resp2 without Upstash-Encoding')
}

const bytesOfCommand = (args: readonly Uint8Array[]): Buffer =>
  Buffer.concat([Buffer.from(JSON.stringify(args.map(({ length }) => length))), ...args])

const lost = (limit: LimitName, reason: string): Error =>
  new LimitError(
    limit,
    'OUTCOME_UNKNOWN',
    `The replies are ${reason}. Commands may have taken effect. Read less at a time`,
  )

const isError = (reply: JsonReply): reply is ReplyError => isObject(reply) && 'error' in reply

const codeOf = ({ error }: ReplyError) => (error.startsWith(UNKNOWN.error) ? 'OUTCOME_UNKNOWN' : 'COMMAND_FAILED')

const resultOf = (reply: JsonReply): unknown =>
  isError(reply) ? { ...reply, error_type: codeOf(reply) } : { result: reply }
