// Turns a route of the contract into a request handler: parses the fields, calls the given function, and sends its result.
import { insiError } from '../contract/errors.ts'
import type { ParsedInputOf } from '../contract/parsed-input.ts'
import { takesIdempotencyKey } from '../contract/route.ts'
import type { Consistency, OutputOf, Route } from '../contract/route.ts'
import type { Caller } from '../services/requests/caller.ts'
import { fingerprintOf, stepOf } from '../services/requests/idempotency.ts'
import { sendEmpty, sendJson } from './answers.ts'
import { probeClientOf } from './connection-guard.ts'
import type { Handlers, RequestContext } from './context.ts'
import { consistencyOf } from './field-types.ts'
import { parseInput } from './input.ts'
import { callerOf } from './middleware/authenticate.ts'
import { RequestAborted } from './middleware/body.ts'
import { REQUEST_WORDS, bodyFields, readFields } from './request-fields.ts'
import type { FieldWords, Fields } from './request-fields.ts'
import { warnOfDatabase, warnOfLimit } from './routes/warnings.ts'

const OK = 200

/** Returns the handler of `route`, keyed by the route's name. `words` are for error messages about the fields. */
export function routeHandler<Of extends Route>(
  route: Of,
  handle: (input: ParsedInputOf<Of>, call: Call) => OutputOf<Of> | Promise<OutputOf<Of>>,
  words: FieldWords = REQUEST_WORDS,
): Handlers {
  const { fields, header, kind, name, output } = route
  const [hasDatabase, hasLimit] = ['db', 'limit'].map((one) => fields.some((field) => field.name === one))
  const serve = async (ctx: RequestContext): Promise<void> => {
    const caller = kind === 'write' ? writerOf(ctx, route) : callerOf(ctx)
    const hasBody = kind === 'write' && fields.length > 0
    const source = hasBody ? bodyFields(ctx, words) : readFields(ctx, words)
    const input = parseInput(source, route, ctx.state.node.valueSizeBytesMax)
    ctx.state.input = input
    if (hasDatabase) warnOfDatabase(ctx, route.space, source.get('db'))
    if (hasLimit) warnOfLimit(ctx, source.get('limit'))
    if (kind === 'read') ctx.state.trace?.enter('read')
    const call = new Call(ctx, caller, source, kind === 'read' ? consistencyOf(ctx, source) : 'linearizable')
    const result = await handle(input, call)
    ctx.state.trace?.enter('answer')
    if (header !== undefined) {
      call.headers.push(header.name, String((result as Readonly<Record<string, unknown>>)[header.member]))
    }
    if (output === undefined) sendEmpty(ctx, OK, call.headers)
    else sendJson(ctx, JSON.stringify(output.toWire(result)), call.headers)
  }
  return { [name]: serve }
}

/**
 * What a route's function can use besides the fields. A class, because V8 gives each object literal with a getter its own hidden class, which
 * keeps the request in memory until the next full garbage collection.
 */
class Call {
  readonly caller: Caller
  /** The request before it was parsed. */
  readonly fields: Fields
  /** Only reads can be `local`. */
  readonly consistency: Consistency
  /** This node. */
  readonly nodeId: string
  readonly requestId: string
  /** Additional response headers, as alternating names and values. */
  readonly headers: string[] = []
  readonly ctx: RequestContext

  constructor(ctx: RequestContext, caller: Caller, fields: Fields, consistency: Consistency) {
    this.fields = fields
    this.caller = caller
    this.consistency = consistency
    this.nodeId = ctx.state.node.nodeId
    this.requestId = ctx.state.requestId
    this.ctx = ctx
  }

  /** Aborts when the client has disconnected. Created only if it is used. */
  get signal(): AbortSignal {
    return abortSignalOf(this.ctx.res)
  }
}

/** Aborts when the client has disconnected. */
export function abortSignalOf(response: RequestContext['res']): AbortSignal {
  const controller = new AbortController()
  const abort = (): void => controller.abort(new RequestAborted())
  if (response.destroyed) abort()
  else response.once('close', abort)
  probeClientOf(response)
  return controller.signal
}

/** A UUID version 7 (RFC 9562), with or without the double quotes of a structured field. */
const UUID_7 = /^("?)([\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12})\1$/i

/** The caller of a write, with its ticket, and the Idempotency-Key that lets it repeat the request safely, if any. Throws INVALID_IDEMPOTENCY_KEY. */
export function writerOf(ctx: RequestContext, route: Route): Caller {
  const caller = { ...callerOf(ctx), ticket: ctx.state.ticket }
  const header = ctx.req.headers['idempotency-key']
  if (header === undefined) return caller
  if (!takesIdempotencyKey(route) && route.repeatable !== true) throw insiError('IDEMPOTENCY_KEY_UNSUPPORTED')
  const uuid = UUID_7.exec(String(header))?.[2]
  if (uuid === undefined) throw insiError('INVALID_IDEMPOTENCY_KEY')
  if (route.repeatable === true) return caller
  const key = Buffer.from(uuid.replaceAll('-', ''), 'hex')
  const writer = { ...caller, idempotency: { key, fingerprint: fingerprintOf(route.name, ctx.state.body) } }
  // Operators share root's results. Repeating a request of someone else would reveal the API key that it has created.
  return caller.role === undefined ? writer : stepOf(writer, caller.presentedKeyUuid)
}
