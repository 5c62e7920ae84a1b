// Reads the request body up to its size limit. This happens after authentication, so that unknown callers cannot use up the memory of the node.
import type { IncomingHttpHeaders } from 'node:http'
import { addChunk } from '../../base/chunks.ts'
import type { Clock } from '../../base/clock.ts'
import { LimitError } from '../../base/errors.ts'
import { countValues } from '../../base/json-values.ts'
import { insiError } from '../../contract/errors.ts'
import {
  BODY_DISCARD_BYTES_MAX,
  JSON_VALUES_MAX,
  OPERATIONS_BODY_BYTES_MAX,
  PIPELINE_VALUES_MAX,
} from '../../contract/limits.ts'
import type { ByteBudget, HeldBytes } from '../../services/admission/memory/byte-budget.ts'
import type { Middleware, RequestContext } from '../context.ts'
import { joined } from '../joined-bytes.ts'

export const SMALL_BODY_BYTES_MAX = 16 * 1024

/** The client has disconnected, so no response can be sent. */
export class RequestAborted extends Error {
  override readonly name = 'RequestAborted'
}

/** The node has ended the request, because nothing has arrived for too long. */
export class RequestStalled extends RequestAborted {}

/** JSON is accepted with these content types, because curl, fetch and forms send them by default. All others are rejected. */
const JSON_TYPES =
  /^(application\/(json|octet-stream|x-www-form-urlencoded|[\w.+-]+\+json)|text\/(plain|json))\s*(;|$)/i

/** The memory that is counted for each request covers a body of this size. */
export const TINY_BODY_BYTES_MAX = 256

export function readBody(arriving: ByteBudget, clock: Clock): Middleware {
  return (ctx, next) => {
    const bytesMax = ctx.state.endpoint?.bodyBytesMax ?? 0
    const { headers, method } = ctx.req
    // Other methods rarely have a body. Some proxies announce an empty one.
    const mayHaveBody =
      method === 'POST' || method === 'PUT' || 'transfer-encoding' in headers || Number(headers['content-length']) > 0
    if (!mayHaveBody || bytesMax === 0) return next()
    ctx.state.trace?.enter('body')
    requireJson(ctx)
    ctx.state.unparsed = arriving.begin(ctx.state.caller)
    // The body can arrive during a slow login. Nothing shows when, so assume that it came with the headers.
    const hasArrived = ctx.req.complete
    return collect(ctx, ctx.state.unparsed, bytesMax).then((body) => {
      // It may have to wait in a queue, and was probably not counted while it arrived.
      if (body.length > TINY_BODY_BYTES_MAX && body.length <= SMALL_BODY_BYTES_MAX)
        ctx.state.ticket.requireMemory(body.length)
      ctx.state.body = body
      ctx.state.bodyEndMs = hasArrived ? ctx.state.startedMs : clock.monotonicMs()
      ctx.state.valueCount = countValuesOf(ctx)
      return next()
    })
  }
}

/** Throws UNSUPPORTED_MEDIA_TYPE for a compressed body, for example. */
export function requireNoEncoding(headers: IncomingHttpHeaders): void {
  const encoding = headers['content-encoding'] ?? 'identity'
  if (encoding.toLowerCase() === 'identity') return
  throw insiError('UNSUPPORTED_MEDIA_TYPE', `Unsupported content encoding: ${encoding.slice(0, 100)}`)
}

function requireJson(ctx: RequestContext): void {
  const { headers } = ctx.req
  const contentType = ctx.state.endpoint?.isPathCommand === true ? undefined : headers['content-type']
  if (contentType !== undefined && contentType !== 'application/json' && !JSON_TYPES.test(contentType)) {
    throw insiError('UNSUPPORTED_MEDIA_TYPE', `Unsupported content type: ${contentType.slice(0, 100)}`)
  }
  requireNoEncoding(headers)
}

function countValuesOf({ state: { body, endpoint } }: RequestContext): number {
  if (body.length <= TINY_BODY_BYTES_MAX) return 0
  const valuesMax = endpoint?.route.commands === true ? PIPELINE_VALUES_MAX : JSON_VALUES_MAX
  // Searching all of a longer body would block other requests.
  return countValues(body.subarray(0, OPERATIONS_BODY_BYTES_MAX), valuesMax)
}

function collect(ctx: RequestContext, held: HeldBytes, bytesMax: number): Promise<Buffer> {
  const { req } = ctx
  return new Promise((resolve, reject) => {
    const declaredBytes = Number(req.headers['content-length'] ?? 0)
    const chunks: Buffer[] = []
    let sizeBytes = 0
    let done = false
    const fail = (error: Error): void => {
      done = true
      req.off('data', onData)
      reject(error)
    }
    /** Responds immediately and closes the connection without reading the rest of the body. */
    const giveUp = (error: Error): void => {
      ctx.res.setHeader('Connection', 'close')
      fail(error)
    }
    const onData = (chunk: Buffer): void => {
      sizeBytes += chunk.length
      if (sizeBytes <= bytesMax) {
        addChunk(chunks, chunk)
        // Most bodies are small, arrive in one piece, and are processed immediately.
        const isBrief = sizeBytes === declaredBytes && sizeBytes <= SMALL_BODY_BYTES_MAX
        if (!isBrief && !held.add(chunk.length)) {
          giveUp(
            new LimitError('arrivingMemory', 'OVERLOADED', 'Too many request bodies are arriving at the same time'),
          )
        }
      }
      // Keep reading for a while, because some clients only read the response after sending the whole body.
      else if (sizeBytes > bytesMax + BODY_DISCARD_BYTES_MAX) giveUp(bodyTooLarge(bytesMax))
      else chunks.length = 0
    }
    const onEnd = (): void => {
      if (done) return
      done = true
      if (sizeBytes > bytesMax) reject(bodyTooLarge(bytesMax))
      else if (sizeBytes > OPERATIONS_BODY_BYTES_MAX) resolve(joined(chunks.splice(0), sizeBytes))
      else resolve(chunks.length === 1 && chunks[0] !== undefined ? chunks[0] : Buffer.concat(chunks, sizeBytes))
    }
    const onClose = (): void => {
      if (!done) fail(new RequestAborted())
    }
    if (declaredBytes > bytesMax + BODY_DISCARD_BYTES_MAX) {
      giveUp(bodyTooLarge(bytesMax))
      return
    }
    // The client may have disconnected while its key was being checked.
    if (req.destroyed) onClose()
    else req.on('data', onData).on('end', onEnd).on('close', onClose)
  })
}

function bodyTooLarge(bytesMax: number): Error {
  return insiError('BODY_TOO_LARGE', `The request body is too large. The limit is ${bytesMax} bytes`)
}
