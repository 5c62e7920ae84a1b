// Answers requests for a stream of events or changes, over a WebSocket or as an event stream.
import type { EventEmitter } from 'node:events'
import type { Clock } from '../base/clock.ts'
import { SESSION_CHECK_INTERVAL_MS } from '../contract/limits.ts'
import { STREAM_ENDS } from '../contract/stream-ends.ts'
import type { HeldBytes } from '../services/admission/memory/byte-budget.ts'
import { outOfClientMemory } from '../services/admission/memory/client-memory.ts'
import { shortText } from '../services/monitoring/shortened-names.ts'
import type { StreamClient, StreamClients } from '../services/monitoring/stream-clients.ts'
import type { Caller } from '../services/requests/caller.ts'
import type { AttachSink, EventSink } from '../services/streams/events/subscriber.ts'
import type { HttpDeps, RequestContext } from './context.ts'
import { checkHandshake, upgradeRequired, wantsEventStream } from './event-handshake.ts'
import { upgradeOf } from './event-sockets.ts'
import { acceptStream, afterEarlierAnswer, sendStreamHead } from './event-stream.ts'
import { callerOf } from './middleware/authenticate.ts'
import { clientAddressOf } from './middleware/filter-address.ts'
import { memoryOfRequest } from './request-memory.ts'
import { checkOrigin } from './middleware/host-and-origin.ts'

/** Permission to open a stream. Either attach() or cancel() is called, exactly once. */
interface StreamReservation {
  readonly beginsAfter?: number
  readonly attach: AttachSink
  cancel(): void
}

interface ParsedStream {
  /** The memory for its topics or prefixes. */
  readonly filtersBytes: number
  readonly admit: () => Promise<StreamReservation>
}

/** Throws an error if the request cannot be answered with a stream. */
export function checkStream(ctx: RequestContext, { config }: HttpDeps, needsAccept = true): void {
  if (upgradeOf(ctx) !== undefined) checkHandshake(ctx.req)
  else if (needsAccept && !wantsEventStream(ctx.req)) throw upgradeRequired()
  checkOrigin(ctx.req, config.allowedOrigins)
}

/** The position from which a browser resumes an event stream. Some clients send an empty one if they have not received anything yet. */
export function lastEventId(ctx: RequestContext): string | undefined {
  const header = upgradeOf(ctx) === undefined ? ctx.req.headers['last-event-id'] : undefined
  return header === undefined || header === '' ? undefined : String(header)
}

export async function serveStream(
  ctx: RequestContext,
  { clock, services }: HttpDeps,
  parse: () => ParsedStream,
): Promise<void> {
  if (ctx.req.method === 'HEAD') return sendStreamHead(ctx)
  const { admit, filtersBytes } = parse()
  const held = services.memory.requests.begin(callerOf(ctx), 'lasting')
  if (!held.add(memoryOfRequest(ctx.req) + filtersBytes)) throw outOfClientMemory()
  let isOpen = false
  try {
    isOpen = await openStream(ctx, clock, admit)
  } finally {
    // The response of a WebSocket is never closed.
    const connection = upgradeOf(ctx) === undefined ? ctx.res : ctx.req.socket
    if (isOpen && !connection.closed)
      keepUntilClosed(connection, held, services.traffic.streams, callerOf(ctx), clientOf(ctx))
    else held.release()
  }
}

/** A separate function, so that the listener's closure does not keep the request in memory. */
function keepUntilClosed(
  connection: EventEmitter,
  held: HeldBytes,
  streams: StreamClients,
  { tenantId }: Caller,
  client: StreamClient,
): void {
  streams.add(tenantId, client)
  connection.once('close', () => {
    held.release()
    streams.delete(tenantId, client)
  })
}

const clientOf = (ctx: RequestContext): StreamClient => ({
  route: ctx.state.endpoint?.route.name ?? '',
  isSocket: upgradeOf(ctx) !== undefined,
  address: clientAddressOf(ctx, ctx.state.node.trustedProxies),
  userAgent: shortText(ctx.req.headers['user-agent'] ?? ''),
  account: callerOf(ctx).account?.name,
  startedMs: ctx.state.startedMs,
})

/** Resolves with false if the client has already disconnected. */
async function openStream(
  ctx: RequestContext,
  clock: Clock,
  admit: () => Promise<StreamReservation>,
): Promise<boolean> {
  // No body is expected, and one that is not read would stay in memory.
  ctx.req.resume()
  const upgrade = upgradeOf(ctx)
  if (upgrade === undefined) await afterEarlierAnswer(ctx)
  const reservation = await admit()
  const { beginsAfter } = reservation
  const attach = untilAccessEnds(ctx, clock, (sink) => reservation.attach(sink))
  if (upgrade === undefined ? acceptStream(ctx, clock, attach, beginsAfter) : upgrade(attach, beginsAfter)) return true
  reservation.cancel()
  ctx.res.destroy()
  return false
}

/**
 * Ends a stream when the signed token, ServiceAccount or console session that opened it ends. Wraps the function that attaches a sink to the stream.
 */
export function untilAccessEnds(ctx: RequestContext, clock: Clock, attach: AttachSink): AttachSink {
  const caller = callerOf(ctx)
  const { session } = ctx.state
  const { account, endsAtMs } = caller
  if (endsAtMs === null && session === null && account === undefined) return attach
  return (sink) => {
    const end = (): void => stream?.close(STREAM_ENDS.tokenExpired)
    const endIfRemoved = () => account?.hasEnded === true && stream?.close(STREAM_ENDS.accountRemoved)
    const timers = [
      endsAtMs === null ? [] : clock.after(endsAtMs - clock.monotonicMs(), end),
      session === null ? [] : clock.every(SESSION_CHECK_INTERVAL_MS, () => session.isOver(caller) && end()),
      account === undefined ? [] : clock.every(SESSION_CHECK_INTERVAL_MS, endIfRemoved),
    ].flat()
    // Every stream closes its sink when it ends. The timers must not outlive it, because the connection can be reused for other streams.
    const watched: EventSink = {
      send: (frame, onSent) => sink.send(frame, onSent),
      close: (reason) => {
        for (const timer of timers) timer.cancel()
        sink.close(reason)
      },
    }
    const stream = attach(watched)
    return stream
  }
}
