// Sends responses, with headers and body in a single write. Koa's own response handling would cost more than serving a read.
import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { LimitError } from '../base/errors.ts'
import { SMALL_RESPONSE_BYTES_MAX } from '../contract/limits.ts'
import { BINARY_CONTENT_TYPE } from '../contract/route.ts'
import type { HeldBytes } from '../services/admission/memory/byte-budget.ts'
import type { RequestContext } from './context.ts'

/** What Node.js and Koa keep in memory for a response that is waiting, in addition to its body. */
const WAITING_RESPONSE_BYTES = 4 * 1024

export type HeaderList = readonly string[]

const NO_HEADERS: HeaderList = []

/** Proxies limit the size of headers. */
const WARNINGS_MAX = 8

/**
 * Makes the response say that its result may be a surprise: in a header, and in `warning` if its body is empty or an object. That is a
 * single string, because the Go client decodes some responses into maps of strings. If `isInBody` is false, only the header has it.
 */
export function warn(ctx: RequestContext, sentence: string, { isInBody = true } = {}): void {
  const warnings = (ctx.state.warnings ??= [])
  if (warnings.length < WARNINGS_MAX && !warnings.some((one) => one.sentence === sentence))
    warnings.push({ sentence, isInBody })
}

const textOf = (warnings: readonly { readonly sentence: string }[]): string =>
  warnings.map((one) => one.sentence).join(' ')

function withWarning({ state }: RequestContext, json: string): string {
  const warnings = state.warnings?.filter((one) => one.isInBody)
  if (!warnings?.length || !json.endsWith('}')) return json
  return `${json.slice(0, -1)}${json === '{}' ? '' : ','}"warning":${JSON.stringify(textOf(warnings))}}`
}

/** Sends a response without a body, unless there is a warning. */
export function sendEmpty(ctx: RequestContext, status = 200, headers: HeaderList = NO_HEADERS): void {
  if (ctx.state.warnings === null) send(ctx, status, '', headers)
  else send(ctx, status, `${withWarning(ctx, '{}')}\n`, [...JSON_HEADERS, ...headers])
}

/** `json` is a serialized JSON document. */
export function sendJson(ctx: RequestContext, json: string, headers: HeaderList = NO_HEADERS): void {
  send(ctx, 200, `${withWarning(ctx, json)}\n`, headers.length === 0 ? JSON_HEADERS : [...JSON_HEADERS, ...headers])
}

export function sendText(
  ctx: RequestContext,
  status: number,
  text: string,
  contentType = 'text/plain; charset=utf-8',
): void {
  send(ctx, status, text, ['Content-Type', contentType, ...NOSNIFF])
}

/** The caller counts their memory until this resolves. */
export async function sendBytes(ctx: RequestContext, status: number, bytes: Buffer): Promise<void> {
  ctx.res.writeHead(status, [...binaryHeaders(ctx), 'Content-Length', String(bytes.length)])
  await pipeline([bytes], ctx.res).catch(() => ctx.res.destroy())
}

/** Sends a self-contained HTML page. `policy` is its Content-Security-Policy. */
export function sendPage(ctx: RequestContext, html: string, policy: string): void {
  send(ctx, 200, html, [
    'Content-Type',
    'text/html; charset=utf-8',
    'Content-Security-Policy',
    policy,
    'Referrer-Policy',
    'no-referrer',
    ...NOSNIFF,
  ])
}

/** Sends a JSON error with additional headers. */
export function sendError(ctx: RequestContext, status: number, body: string, headers: HeaderList): void {
  send(ctx, status, body, [...JSON_HEADERS, ...NOSNIFF, ...headers])
}

const JSON_HEADERS: HeaderList = ['Content-Type', 'application/json']
const NOSNIFF: HeaderList = ['X-Content-Type-Options', 'nosniff']

/** Headers of a stream, whose body is sent in pieces. They keep caches and proxies from delaying it. */
export function streamHeaders(ctx: RequestContext, contentType = 'text/event-stream'): string[] {
  return [
    'Content-Type',
    contentType,
    'Cache-Control',
    'no-store, no-transform',
    'X-Accel-Buffering',
    'no',
    ...NOSNIFF,
    ...nodeHeaders(ctx),
  ]
}

/** Headers of a binary response whose body is sent in pieces. */
export function binaryHeaders(ctx: RequestContext): string[] {
  return ['Content-Type', BINARY_CONTENT_TYPE, 'Cache-Control', 'no-store', ...NOSNIFF, ...nodeHeaders(ctx)]
}

/** Headers of every response with a file. */
export function fileHeaders(ctx: RequestContext): string[] {
  const { read } = ctx.state
  return [...NOSNIFF, ...nodeHeaders(ctx), ...(read === null ? [] : ['X-Insi-Read', read])]
}

/** Appends the node's headers to `headers`, and returns it. */
function nodeHeaders(ctx: RequestContext, headers: string[] = []): string[] {
  const { requestId, node, trace, warnings } = ctx.state
  headers.push(
    'X-Request-Id',
    requestId,
    'X-Insi-Node',
    node.nodeId,
    'X-Insi-Term',
    String(node.term()),
    'X-Insi-Applied-Index',
    String(node.appliedIndex()),
    'Date',
    node.date(),
  )
  if (trace?.isRequested === true) headers.push('Server-Timing', trace.serverTiming())
  if (warnings !== null) headers.push('X-Insi-Warning', textOf(warnings).replaceAll(/[^ -~]/g, '?'))
  return headers
}

function send(ctx: RequestContext, status: number, body: string, headers: HeaderList): void {
  const { read } = ctx.state
  const sizeBytes = Buffer.byteLength(body)
  ctx.state.sentBytes = sizeBytes
  const [isLarge, isWaiting] = [sizeBytes > SMALL_RESPONSE_BYTES_MAX, ctx.res.socket === null]
  if (isLarge) holdUntilRead(ctx, sizeBytes)
  else if (isWaiting && !hold(ctx, sizeBytes + WAITING_RESPONSE_BYTES)) {
    // Too many small responses are waiting behind others on their connections, such as event streams that never end.
    ctx.req.socket.destroy()
    return
  }
  // Browsers and some proxies also store responses that say nothing about caching.
  const list = headers.slice()
  list.push('Cache-Control', 'no-store', 'Content-Length', String(sizeBytes))
  nodeHeaders(ctx, list)
  if (read !== null) list.push('X-Insi-Read', read)
  ctx.res.writeHead(status, list)
  // Most bodies are pure ASCII. Writing them as latin1 avoids encoding them again.
  const encoding = sizeBytes === body.length ? 'latin1' : 'utf8'
  // A string would stay in the heap until the client has read it.
  if (isLarge || isWaiting) ctx.res.end(Buffer.from(body, encoding))
  else ctx.res.end(body, encoding)
}

/** Counts a response until it has been sent. Throws if too many are waiting for clients that do not read them. */
export function holdUntilRead(ctx: RequestContext, sizeBytes: number): void {
  if (hold(ctx, sizeBytes)) return
  const reason = 'Too many responses are waiting to be read by their clients'
  // A write may already have been applied.
  if (ctx.state.endpoint?.route.kind === 'write')
    throw new LimitError('unreadMemory', 'OUTCOME_UNKNOWN', `${reason}. The write may have been applied`)
  throw new LimitError('unreadMemory', 'OVERLOADED', reason)
}

/** Returns false if too many are waiting. */
function hold({ req, res, state }: RequestContext, sizeBytes: number): boolean {
  if (res.destroyed) return true
  const held = state.unread.begin(state.caller)
  if (!held.add(sizeBytes)) return false
  res.once('close', () => held.release())
  if (res.socket === null) releaseWith(req.socket, held, res)
  return true
}

/** The responses that wait for earlier ones, by their connection. */
const waitingOn = new WeakMap<Socket, Set<HeldBytes>>()

/** Some releases of Node.js do not close waiting responses when their connection is lost. */
function releaseWith(socket: Socket, held: HeldBytes, response: ServerResponse): void {
  if (socket.destroyed) return held.release()
  const waiting = waitingOn.get(socket) ?? new Set()
  if (!waitingOn.has(socket)) {
    waitingOn.set(socket, waiting)
    socket.once('close', () => {
      for (const one of waiting) one.release()
    })
  }
  waiting.add(held)
  response.once('close', () => waiting.delete(held))
}
