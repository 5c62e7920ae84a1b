// Server-sent events for subscribers without a WebSocket. Each event is one message, and comments keep the connection alive. When the
// server closes the stream, it sends a last message of type `close` with the reason.
import type { Clock } from '../base/clock.ts'
import type { ErrorDetails } from '../base/errors.ts'
import { SOCKET_CLOSE_TIMEOUT_MS } from '../contract/limits.ts'
import { ERRORS } from '../contract/errors.ts'
import type { ErrorCode } from '../contract/errors.ts'
import { HEARTBEATS_COMMENT } from '../contract/event-routes.ts'
import { STREAM_ENDS } from '../contract/stream-ends.ts'
import type { StreamEnd } from '../contract/stream-ends.ts'
import type { AttachSink } from '../services/streams/events/subscriber.ts'
import { streamHeaders } from './answers.ts'
import type { RequestContext } from './context.ts'
import { SINCE_HEADER, isEventSource, isSocketRequest, wantsHeartbeats } from './event-handshake.ts'

/** Interval of the messages that keep an event stream or a WebSocket alive through proxies. */
export const STREAM_HEARTBEAT_MS = 15_000
/** For clients that have asked for frequent heartbeats. */
export const FREQUENT_HEARTBEAT_MS = 3_000

const OK = 200

/**
 * Call this before acceptStream(). With TLS, Node.js notices up to one turn of the event loop late that a response has been sent. A client
 * that reuses its connection immediately can be faster, and its stream would be mistaken for a pipelined request.
 */
export async function afterEarlierAnswer({ res }: RequestContext): Promise<void> {
  if (res.socket === null) await new Promise((resolve) => setImmediate(resolve))
}

/**
 * Responds with an event stream. Returns false if the client has already disconnected. For events, `beginsAfter` is sent in a header and
 * in the stream itself, so that browsers can resume from there even if they have not received any events.
 */
export function acceptStream(ctx: RequestContext, clock: Clock, attach: AttachSink, beginsAfter?: number): boolean {
  const { res } = ctx
  if (res.destroyed || res.socket === null || res.socket.destroyed) return false
  const headers = beginsAfter === undefined ? [] : [SINCE_HEADER, String(beginsAfter)]
  res.writeHead(OK, [...streamHeaders(ctx), ...headers])
  const retry = `retry: ${ctx.state.node.streamRetryMs()}\n`
  const isFrequent = wantsHeartbeats(ctx.req)
  const promise = isFrequent ? heartbeatsPromise(clock) : ''
  res.write(`${promise}${retry}${beginsAfter === undefined ? '' : `id: ${beginsAfter}\n`}\n`)
  let isClosed = false
  const subscriber = attach({
    send: (frame, onSent) => {
      if (isClosed) return
      res.write(frame.stream, (error) => {
        if (error === undefined || error === null) onSent()
      })
    },
    close: (end) => {
      if (isClosed) return
      isClosed = true
      // The timer would keep the request in memory.
      if (res.destroyed) return
      res.end(closeMessage(end))
      // Otherwise a client that does not read could keep the connection open indefinitely.
      const cut = clock.after(SOCKET_CLOSE_TIMEOUT_MS, () => res.destroy(), { unref: true })
      res.once('close', () => cut.cancel())
    },
  })
  // If the client stops reading, these accumulate, and the listener closes the connection.
  const heartbeat = clock.every(
    isFrequent ? FREQUENT_HEARTBEAT_MS : STREAM_HEARTBEAT_MS,
    () => {
      if (!isClosed) res.write(heartbeatOf(subscriber?.caughtUpTo?.() ?? null))
    },
    { unref: true },
  )
  res.on('close', () => {
    heartbeat.cancel()
    subscriber?.close(STREAM_ENDS.left)
  })
  endWithClient(ctx)
  return true
}

/** Call this when an endless stream has begun. It ends when its client closes its side, because that is all that shows when a client leaves. */
export function endWithClient({ req: { socket }, res }: RequestContext): void {
  const end = (): void => void (res.socket === null ? res.destroy() : socket.end())
  if (socket.readableEnded) return end()
  socket.once('end', end)
  res.once('close', () => socket.off('end', end))
}

/** Answers a HEAD request for a stream. */
export function sendStreamHead(ctx: RequestContext): void {
  ctx.res.writeHead(OK, streamHeaders(ctx)).end()
}

/**
 * Answers a request for an event stream that would otherwise fail for a temporary reason. Browsers reconnect after a stream has ended, but
 * never after any status other than 200. Returns false for all other requests and errors.
 */
export function refuseStream(
  ctx: RequestContext,
  code: ErrorCode,
  message: string,
  details: ErrorDetails = {},
): boolean {
  const { req, res, state } = ctx
  const isStream = state.endpoint?.route.stream === true && req.method === 'GET' && isEventSource(req)
  const { since } = details
  // A position that the browser has got from a node is only too new if the cluster's data was replaced.
  const isLost = code === 'WATCH_TOO_OLD' || (since !== undefined && req.headers['last-event-id'] === String(since))
  if (!isStream || isSocketRequest(req) || (!isLost && !ERRORS[code].retryable)) return false
  const end: StreamEnd = isLost ? STREAM_ENDS.changesLost : { code: STREAM_ENDS.tooSlow.code, reason: message }
  res.writeHead(OK, streamHeaders(ctx))
  // After lost changes, the client lists the entries again. It must not come back with the same outdated position.
  const revision = ctx.path.endsWith('/cache/watch') ? state.node.cacheRevision() : state.node.appliedIndex()
  // It is an ordinary message, because many pages do not listen for `close`. It is also a valid frame without changes.
  const gap = { type: 'gap', missed_after: since, missed_through: revision, revision, changes: [] }
  const gapMessage = isLost ? `id: ${revision}\ndata: ${JSON.stringify(gap)}\n\n` : ''
  res.end(`retry: ${state.node.streamRetryMs()}\n${gapMessage}${closeMessage(end)}`)
  return true
}

/** A message without data. It moves the position from which a browser resumes, even if the stream had nothing to deliver. */
export function heartbeatOf(position: number | null): string {
  return position === null ? ': \n\n' : `id: ${position}\n\n`
}

export function heartbeatsPromise(clock: Clock): string {
  return `${HEARTBEATS_COMMENT}${FREQUENT_HEARTBEAT_MS} ${Math.round(clock.nowMs())}\n\n`
}

export function closeMessage({ code, reason }: StreamEnd): string {
  return `event: close\ndata: ${JSON.stringify({ code, reason })}\n\n`
}
