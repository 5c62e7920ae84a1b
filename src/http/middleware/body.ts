// Reads the request body up to its size limit, and keeps it unparsed while the request waits in line. This happens after authentication,
// so that unknown callers cannot use up the memory of the node.
import type { IncomingHttpHeaders } from 'node:http'
import { addChunk } from '../../base/chunks.ts'
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { LimitError } from '../../base/errors.ts'
import { countValues } from '../../base/json-values.ts'
import { insiError } from '../../contract/errors.ts'
import { BODY_DISCARD_BYTES_MAX, OPERATIONS_BODY_BYTES_MAX } from '../../contract/limits.ts'
import type { ByteBudget, HeldBytes } from '../../services/fairness/byte-budget.ts'
import { UNITS } from '../../services/fairness/work.ts'
import type { Middleware, RequestContext } from '../context.ts'
import { joined } from '../joined-bytes.ts'
import { JSON_VALUES_MAX, PIPELINE_VALUES_MAX } from '../request-fields.ts'
import { requireMemory } from './hold-memory.ts'
import { WITH_OPERATIONS } from './limit-rates.ts'
import { waitInLine } from './wait-in-line.ts'
import type { LineDeps } from './wait-in-line.ts'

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

/** The heap that a JSON value needs besides its text, with the part of an operation that is made from it. */
const VALUE_BYTES = 200
/** The memory that is counted for each request covers a body of this size. */
const TINY_BODY_BYTES_MAX = 256

interface Limits {
  readonly arriving: ByteBudget
  readonly deps: LineDeps
  readonly paced: ReturnType<typeof parsePacer>
}

export function readBody(deps: LineDeps & { readonly clock: Clock }, arriving: ByteBudget): Middleware {
  const limits = { paced: parsePacer(deps.clock), arriving, deps }
  return (ctx, next) => {
    const bytesMax = ctx.state.endpoint?.bodyBytesMax ?? 0
    if ((ctx.req.method !== 'POST' && ctx.req.method !== 'PUT') || bytesMax === 0)
      return waitInLine(ctx, deps, UNITS.httpRequest)?.then(next) ?? next()
    ctx.state.trace?.enter('body')
    return collectThen(ctx, limits, bytesMax, next)
  }
}

/** Throws UNSUPPORTED_MEDIA_TYPE for a compressed body, for example. */
export function requireNoEncoding(headers: IncomingHttpHeaders): void {
  const encoding = headers['content-encoding'] ?? 'identity'
  if (encoding.toLowerCase() === 'identity') return
  throw insiError('UNSUPPORTED_MEDIA_TYPE', `Unsupported content encoding: ${encoding.slice(0, 100)}`)
}

async function collectThen(
  ctx: RequestContext,
  { arriving, deps, paced }: Limits,
  bytesMax: number,
  next: () => Promise<void>,
): Promise<void> {
  const { headers } = ctx.req
  const contentType = ctx.state.endpoint?.isPathCommand === true ? undefined : headers['content-type']
  if (contentType !== undefined && contentType !== 'application/json' && !JSON_TYPES.test(contentType)) {
    throw insiError('UNSUPPORTED_MEDIA_TYPE', `Unsupported content type: ${contentType.slice(0, 100)}`)
  }
  requireNoEncoding(headers)
  const { caller } = ctx.state
  const held = arriving.begin(caller)
  try {
    ctx.state.body = await collect(ctx, held, bytesMax)
    const { length } = ctx.state.body
    const isLarge = length > SMALL_BODY_BYTES_MAX && caller !== null
    const valueCount = countValuesOf(ctx)
    const units = UNITS.httpRequest + length * UNITS.receivedByte + valueCount * UNITS.jsonValue
    // The line of a batch depends on its operations. A small one waits in its handler, and for a large one, a guess must do.
    const isBatch = WITH_OPERATIONS.has(ctx.state.endpoint?.route)
    const kind = isBatch && isLarge && ctx.state.body.includes('"cache"') ? 'cacheWrite' : undefined
    const waiting = isLarge || !isBatch ? waitInLine(ctx, deps, units, kind) : undefined
    if (waiting !== undefined) {
      if (!isLarge) requireMemory(ctx, length)
      await waiting
    }
    const process = (): Promise<void> => {
      held.release()
      // Strings can need two bytes for each character.
      if (length > TINY_BODY_BYTES_MAX) requireMemory(ctx, 2 * length + VALUE_BYTES * valueCount)
      return next()
    }
    await (isLarge
      ? paced(async () => (ctx.res.destroyed ? Promise.reject(new RequestAborted()) : process()))
      : process())
  } finally {
    held.release()
  }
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

/** If the process was suspended in the meantime, the duration says nothing about the parsing. */
const PAUSE_MS_MAX = 50

/**
 * Parsing a large body blocks the event loop. Large bodies are therefore parsed one at a time, each followed by an equally long pause. This
 * leaves at least half of the time for other requests. Only the part of `work` before its first `await` counts as parsing.
 */
export function parsePacer(clock: Clock): (work: () => Promise<void>) => Promise<void> {
  let latest = Promise.resolve()
  let nextMs = 0
  const pause = (): Promise<void> => {
    const waitMs = nextMs - clock.monotonicMs()
    return waitMs > 0 ? delay(clock, waitMs) : new Promise((resolve) => setImmediate(resolve))
  }
  return async (work) => {
    latest = latest.then(pause)
    await latest
    const startedMs = clock.monotonicMs()
    const done = work()
    const endedMs = clock.monotonicMs()
    nextMs = endedMs + Math.min(endedMs - startedMs, PAUSE_MS_MAX)
    return done
  }
}
