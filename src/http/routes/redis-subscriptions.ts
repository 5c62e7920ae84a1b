// Answers /subscribe/CHANNEL, /psubscribe/PATTERN and /monitor of Upstash's REST API with an event stream.
import { insiError } from '../../contract/errors.ts'
import { SOCKET_CLOSE_TIMEOUT_MS } from '../../contract/limits.ts'
import type { RedisSubscription } from '../../contract/redis-routes.ts'
import { outOfClientMemory } from '../../services/admission/memory/client-memory.ts'
import { streamHeaders } from '../answers.ts'
import type { HttpDeps, RequestContext } from '../context.ts'
import { STREAM_HEARTBEAT_MS, endWithClient, heartbeatOf } from '../event-stream.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { memoryOfRequest } from '../request-memory.ts'
import { abortSignalOf } from '../route-handler.ts'

/** Resolves as soon as the stream has begun, so that it does not count as a slow request. */
export async function serveSubscription(
  ctx: RequestContext,
  { clock, services, subscribeRedis }: HttpDeps,
  request: Omit<RedisSubscription, 'send' | 'signal'>,
): Promise<void> {
  const { res } = ctx
  const held = services.memory.requests.begin(callerOf(ctx), 'lasting')
  if (!held.add(memoryOfRequest(ctx.req) + ctx.state.body.length)) throw outOfClientMemory()
  const begun = Promise.withResolvers<void>()
  let isOpen = false
  const send: RedisSubscription['send'] = (bytes, onSent) => {
    if (!isOpen) res.writeHead(200, streamHeaders(ctx))
    isOpen = true
    res.write(bytes, onSent)
    begun.resolve()
  }
  const heartbeat = clock.every(STREAM_HEARTBEAT_MS, () => isOpen && res.write(heartbeatOf(null)), { unref: true })
  const end = (error: unknown): void => {
    heartbeat.cancel()
    held.release()
    if (!isOpen) return begun.reject(error)
    if (res.destroyed) return
    res.end()
    // Otherwise a client that does not read could keep the connection open indefinitely.
    const cut = clock.after(SOCKET_CLOSE_TIMEOUT_MS, () => res.destroy(), { unref: true })
    res.once('close', () => cut.cancel())
  }
  subscribeRedis({ ...request, send, signal: abortSignalOf(res) }).then(() => end(insiError('NODE_STOPPING')), end)
  await begun.promise
  endWithClient(ctx)
}
