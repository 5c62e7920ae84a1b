// Reads the request body up to its size limit. This happens after authentication, so that unknown callers cannot use up the memory of
// the node.
import type { IncomingHttpHeaders } from 'node:http'
import { addChunk } from '../../base/chunks.ts'
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { LimitError } from '../../base/errors.ts'
import { countValues } from '../../base/json-values.ts'
import { insiError } from '../../contract/errors.ts'
import {
  BODY_DISCARD_BYTES_MAX,
  OPERATIONS_BODY_BYTES_MAX,
  WAITING_MS_MAX,
  WAITING_REQUESTS_PER_ENTITY_MAX,
} from '../../contract/limits.ts'
import type { ByteBudget, HeldBytes } from '../../services/fairness/byte-budget.ts'
import { Turns } from '../../services/fairness/turns.ts'
import type { Middleware, RequestContext } from '../context.ts'
import { joined } from '../joined-bytes.ts'
import { JSON_VALUES_MAX, PIPELINE_VALUES_MAX } from '../request-fields.ts'
import { requireMemory } from './hold-memory.ts'

/**
 * Size of the bodies that a node processes at a time for one entity. Without this, one busy entity could delay all others. A larger body is
 * processed alone, and small ones are always processed immediately.
 */
const PROCESSED_BYTES_PER_ENTITY_MAX = 1024 * 1024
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
  readonly turns: Turns
  readonly paced: ReturnType<typeof parsePacer>
}

export function readBody({ clock }: { readonly clock: Clock }, arriving: ByteBudget): Middleware {
  const limits = {
    paced: parsePacer(clock),
    arriving,
    turns: new Turns({
      runningMax: PROCESSED_BYTES_PER_ENTITY_MAX,
      waitingMax: WAITING_REQUESTS_PER_ENTITY_MAX,
      patience: { clock, waitMsMax: WAITING_MS_MAX },
    }),
  }
  return (ctx, next) => {
    const bytesMax = ctx.state.endpoint?.bodyBytesMax ?? 0
    if ((ctx.req.method !== 'POST' && ctx.req.method !== 'PUT') || bytesMax === 0) return next()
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
  { arriving, paced, turns }: Limits,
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
    if (length > SMALL_BODY_BYTES_MAX && caller !== null) {
      const process = async (): Promise<void> => {
        held.release()
        if (ctx.res.destroyed) throw new RequestAborted()
        holdParsed(ctx)
        return next()
      }
      if (ctx.state.endpoint?.route.commands !== true)
        return await turns.run(caller.entityId, () => paced(process), length)
      // Redis commands can wait for their rate limit, so their turn ends when they are parsed.
      const begun = Promise.withResolvers<void>()
      await Promise.all([
        begun.promise,
        turns.run(caller.entityId, () => paced(async () => begun.resolve(process())), length),
      ])
      return
    }
  } finally {
    held.release()
  }
  holdParsed(ctx)
  await next()
}

/** Strings can need two bytes for each character. */
function holdParsed(ctx: RequestContext): void {
  const { body } = ctx.state
  if (body.length <= TINY_BODY_BYTES_MAX) return
  const valuesMax = ctx.state.endpoint?.route.commands === true ? PIPELINE_VALUES_MAX : JSON_VALUES_MAX
  // Searching all of a longer body would block other requests.
  requireMemory(
    ctx,
    2 * body.length + VALUE_BYTES * countValues(body.subarray(0, OPERATIONS_BODY_BYTES_MAX), valuesMax),
  )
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
