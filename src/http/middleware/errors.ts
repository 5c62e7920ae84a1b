// Converts every thrown error to a response, and logs failed logins and the details that a 500 hides.
import type { Clock } from '../../base/clock.ts'
import { HintedError, InsiError, limitNameOf } from '../../base/errors.ts'
import type { ErrorDetails } from '../../base/errors.ts'
import { LineBudget } from '../../base/log.ts'
import { DETAIL_HEADERS, ERRORS, isErrorCode } from '../../contract/errors.ts'
import type { ErrorCode } from '../../contract/errors.ts'
import { EXPORT_FAILURE } from '../../contract/export-format.ts'
import { EXPORT } from '../../contract/export-route.ts'
import { FAILURE_LINES_PER_SECOND_MAX, SOCKET_CLOSE_TIMEOUT_MS } from '../../contract/limits.ts'
import { withEndOfToken } from '../../services/access/ended-tokens.ts'
import { faultOf } from '../../services/monitoring/limit-list.ts'
import { sendError } from '../answers.ts'
import { isBeforeSignIn } from '../console-session.ts'
import type { HttpDeps, RequestContext } from '../context.ts'
import { isFromUpstash } from '../redis-json.ts'
import { refuseStream } from '../event-stream.ts'
import { presentedTextOf } from './authenticate.ts'
import { RequestAborted, RequestStalled } from './body.ts'
import { clientAddressOf } from './filter-address.ts'
import { hintOf } from './hints.ts'

const UNAUTHORIZED = 401
const INTERNAL_ERROR = 500
const CLIENT_CLOSED_REQUEST = 499

/** Retry-After value if the node is temporarily unable to serve the request. */
const UNAVAILABLE_RETRY_SECONDS = '1'

const NO_PATH_COMMANDS = 'Send commands to /, /pipeline or /multi-exec'

export function answerErrors({ clock, config, log, nodeId, services }: HttpDeps) {
  const lines = new LineBudget(FAILURE_LINES_PER_SECOND_MAX)
  return (ctx: RequestContext, thrown: unknown): void => {
    const error = withEndOfToken(thrown, ctx.state.caller)
    if (error instanceof RequestStalled) services.refusals.note(ctx.state.caller, 'uploadSilence', 'connection')
    const limit = limitNameOf(error)
    const isDropped = ctx.req.socket.destroyed && limit === 'waitingRequests'
    if (isDropped) services.refusals.note(ctx.state.caller, limit, 'connection')
    if (error instanceof RequestAborted || isDropped) {
      // The client does not receive this status. It keeps the metrics from counting the request as successful.
      ctx.res.statusCode = CLIENT_CLOSED_REQUEST
      ctx.state.fault = 'client'
      return
    }
    const { status, headers, code, message } = errorAnswer(error)
    const { caller, endpoint, node, requestId } = ctx.state
    const details = error instanceof InsiError ? error.details : undefined
    const failure = { code, text: message, details, limit }
    ctx.state.fault = faultOf(failure, services.memory)
    if (endpoint !== null) services.refusals.note(caller, failure, endpoint.route.name, requestId)
    if (status === UNAUTHORIZED && endpoint !== null && !isBeforeSignIn(ctx))
      services.logFailedLogin(
        presentedTextOf(ctx),
        clientAddressOf(ctx, node.trustedProxies),
        details,
        endpoint.route.name,
      )
    // Programs search the message, so it never contains the name of a tenant.
    const explained = (text: string): string => services.refusals.explained(text, caller, failure)
    const skipped = status === INTERNAL_ERROR ? lines.take(clock.monotonicMs()) : null
    if (skipped !== null) {
      const fields = { requestId, route: endpoint?.route.name, err: error }
      log.error(skipped === 0 ? fields : { ...fields, skipped }, 'internal error in a request')
    }
    if (endpoint?.route === EXPORT && ctx.res.headersSent) return failExport(ctx, clock, code, explained(message))
    if (refuseStream(ctx, code, explained(message), details)) return
    const isUpstashPath = code === 'ROUTE_NOT_FOUND' && isFromUpstash(ctx.req.headers)
    const more = isUpstashPath
      ? { error: NO_PATH_COMMANDS }
      : endpoint?.route.commands === true
        ? { error: explained(message) }
        : {}
    const hint = explained(error instanceof HintedError ? error.hint : hintOf(code, ctx, config.nodes[nodeId], details))
    sendError(ctx, status, errorBody(code, message, requestId, { hint, ...more }), headers)
  }
}

/**
 * The line has the reason, and breaking the connection tells programs such as curl that the export is incomplete. That waits a moment,
 * because clients drop what they have not read yet.
 */
function failExport({ res }: RequestContext, clock: Clock, errorType: ErrorCode, message: string): void {
  res.write(`${JSON.stringify(EXPORT_FAILURE.toWire({ errorType, message }))}\n`)
  clock.after(SOCKET_CLOSE_TIMEOUT_MS, () => res.destroy(), { unref: true })
}

/** Many reads end like this, and an exception that passes through the middleware would make them much more expensive. */
export function sendKeyNotFound(ctx: RequestContext): void {
  const { meaning, status } = ERRORS.KEY_NOT_FOUND
  sendError(ctx, status, errorBody('KEY_NOT_FOUND', meaning, ctx.state.requestId), [])
}

/** The response for anything that was thrown. Errors that are not in the catalog become INTERNAL. */
function errorAnswer(error: unknown) {
  const known = error instanceof InsiError && isErrorCode(error.code)
  const code: ErrorCode = known ? error.code : 'INTERNAL'
  const { status, retryable, meaning } = ERRORS[code]
  // A 500 must not reveal internal details. They are in the log, under the request ID.
  const message = known && status !== INTERNAL_ERROR ? error.message : meaning
  const headers = known ? detailHeaders(code, error.details) : []
  if (status === UNAUTHORIZED) headers.push('WWW-Authenticate', 'Bearer')
  if (status === 503 && retryable) headers.push('Retry-After', UNAVAILABLE_RETRY_SECONDS)
  return { status, headers, code, message }
}

/** The body of an error response. `requestId` is empty if the request did not reach the application. */
export function errorBody(code: ErrorCode, message: string, requestId = '', more: object = {}): string {
  return `${JSON.stringify({ error_type: code, message, hint: ERRORS[code].hint, request_id: requestId, ...more })}\n`
}

function detailHeaders(code: ErrorCode, details: ErrorDetails): string[] {
  const headers: string[] = []
  for (const [detail, header] of Object.entries(DETAIL_HEADERS[code] ?? {})) {
    const value = details[detail]
    if (value !== undefined) headers.push(header, String(value))
  }
  return headers
}
