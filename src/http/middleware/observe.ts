// Observes every request: sets up its ID and state, measures its time, and reports its result to the metrics, the access log, the load
// history and the list of slow requests.
import { LineBudget } from '../../base/log.ts'
import type { LogLevel } from '../../base/log.ts'
import { RequestTrace, runTraced } from '../../base/request-trace.ts'
import { FAILURE_LINES_PER_SECOND_MAX, SLOW_REQUEST_MS_MIN } from '../../contract/limits.ts'
import type { Route } from '../../contract/route.ts'
import { ROUTES } from '../../contract/routes.ts'
import { Ticket } from '../../services/admission/ticket.ts'
import type { AppDeps, HttpDeps, Middleware, RequestContext } from '../context.ts'
import { pathOf, queryOf, queryValue } from '../query.ts'
import { describeSlow, noteTraffic } from '../request-traffic.ts'
import { answerErrors } from './errors.ts'
import { clientAddressOf } from './filter-address.ts'

/** Longest X-Request-Id accepted from a client. */
const REQUEST_ID_CHARS_MAX = 128

const SANE_REQUEST_ID = /^[A-Za-z0-9._:/+=@-]+$/
const NO_BODY = Buffer.alloc(0)
const RADIX = 36
const NO_ROUTE = 'none'
const SERVER_ERROR = 500
const ROUTE_PATHS: ReadonlySet<string> = new Set(ROUTES.map(({ path }) => path))

/** Generates request IDs from a counter and a prefix that is random for each process, so that the IDs of two nodes never collide. */
export function requestIds(prefix: string): () => string {
  let count = 0
  return () => {
    count += 1
    return `${prefix}-${count.toString(RADIX)}`
  }
}

/**
 * Uses the client's X-Request-Id if it is valid, otherwise generates one. Also answers errors and ends the request's turn, because each
 * middleware that awaits `next` costs processor time.
 */
export function observeRequests(deps: AppDeps): Middleware {
  const { clock, logAccess, metrics, nextRequestId, node, services } = deps
  const { unread } = services.memory
  const answerError = answerErrors(deps)
  return async (ctx, next) => {
    const given = ctx.req.headers['x-request-id']
    const requestId = typeof given === 'string' && isSane(given) ? given : nextRequestId()
    const startedMs = clock.monotonicMs()
    const { socket } = ctx.req
    ctx.state = {
      requestId,
      startedMs,
      node,
      endpoint: null,
      caller: null,
      session: null,
      body: NO_BODY,
      bodyEndMs: null,
      valueCount: 0,
      unparsed: null,
      input: null,
      read: null,
      ticket: new Ticket(services.admission, true, () => socket.destroyed || socket.readableEnded),
      endTurn: null,
      sentBytes: 0,
      unread,
      trace: null,
      fault: 'none',
      warnings: null,
    }
    metrics.onArrived()
    try {
      await next()
    } catch (error) {
      answerError(ctx, error)
    } finally {
      ctx.state.endTurn?.()
    }
    const nowMs = clock.monotonicMs()
    const { caller, endpoint, fault, trace } = ctx.state
    const durationMs = nowMs - ctx.state.startedMs
    const status = ctx.res.statusCode
    metrics.onRequest(endpoint?.route.countedAs ?? endpoint?.route.name ?? NO_ROUTE, status, durationMs)
    if (endpoint !== null) {
      const { route } = endpoint
      const takenMs = trace?.msOutside(CLIENT_PHASES, nowMs) ?? durationMs
      const isTimed = isOfService(route) && metrics.service.onAnswer(fault) && route.brief
      const clusterMs = isTimed ? noteLatency(ctx, deps, nowMs - takenMs, nowMs) : null
      if (caller !== null) noteTraffic(ctx, deps, caller, route, nowMs)
      const slow = takenMs >= SLOW_REQUEST_MS_MIN ? describeSlow(ctx, deps, route, takenMs) : undefined
      services.requestCounts.done(route, {
        status,
        fault,
        requestId,
        durationMs: takenMs,
        clusterMs,
        caller,
        trace,
        slow,
      })
    }
    // A node that leaves fails this check on purpose.
    if (endpoint?.route.name !== 'ops.readyz' || services.leaving.state !== 'released')
      logAccess(ctx, durationMs, nowMs)
  }
}

/** Administration and pings would hide the failures of requests that use data. */
const isOfService = ({ kind, listener, stream }: Route): boolean =>
  listener === 'public' && (kind !== 'node' || stream === true)

/** In these phases, a request waits for its client. */
const CLIENT_PHASES = ['body', 'send']
/** In the others, it waits for earlier requests of its connection or tenant. */
const OWN_PHASES = [...CLIENT_PHASES, 'route', 'line']

/** Returns the time that the cluster has needed. */
function noteLatency(
  { state: { caller, trace } }: RequestContext,
  { metrics, services }: HttpDeps,
  arrivedMs: number,
  nowMs: number,
): number | null {
  if (trace === null) return null
  const startMs = nowMs - trace.msOutside(OWN_PHASES, nowMs)
  return services.locks.hasDelayed(caller, startMs, nowMs) ? 0 : metrics.service.onTimed(arrivedMs, startMs, nowMs)
}

function isSane(id: string): boolean {
  return id.length <= REQUEST_ID_CHARS_MAX && SANE_REQUEST_ID.test(id)
}

/** Requests a trace. Can also be sent in the query. */
const EXPLAIN_HEADER = 'x-insi-explain'
const EXPLAIN_QUERY = 'explain'
const EXPLAIN_ON = '1'

/** Measures where a request spends its time, so that slow ones can be explained later, or immediately if the client asks. */
export function traceRequests({ clock }: HttpDeps): Middleware {
  return (ctx, next) => {
    const { state } = ctx
    const isRequested = wantsTrace(ctx)
    const kind = state.endpoint?.route.kind
    if (!isRequested && kind !== 'write' && kind !== 'read') return next()
    state.trace = new RequestTrace(clock, 'route', state.startedMs, isRequested)
    // Following a request into the services is slow compared with a short read. For most reads, only the HTTP phases are measured.
    return isRequested || kind === 'write' ? runTraced(state.trace, next) : next()
  }
}

function wantsTrace({ req }: RequestContext): boolean {
  if (req.headers[EXPLAIN_HEADER] === EXPLAIN_ON) return true
  const { url = '' } = req
  if (!url.includes(EXPLAIN_QUERY)) return false
  try {
    return queryValue(queryOf(url), EXPLAIN_QUERY) === EXPLAIN_ON
  } catch {
    return false
  }
}

/** Lines in the access log: for successful requests, and for all requests at debug level. */
export const ACCESS_LINES_PER_SECOND_MAX = 20
const DEBUG_ACCESS_LINES_PER_SECOND_MAX = 1_000
/** Paths are truncated in the access log, so that requests for nonexistent paths cannot fill the disk. */
export const LOGGED_PATH_CHARS_MAX = 200

/**
 * The access log has one line per request as long as there are few requests. At higher rates, only a limited number of lines per second is
 * written, and the next line says how many were skipped. Logging every request would cost more than serving it. Administration has its own
 * lines, so that applications cannot hide it.
 */
export function accessLog({ log, logLevel, reader }: HttpDeps): AppDeps['logAccess'] {
  const newBudgets = () => ({
    warn: new LineBudget(FAILURE_LINES_PER_SECOND_MAX),
    info: new LineBudget(ACCESS_LINES_PER_SECOND_MAX),
    debug: new LineBudget(DEBUG_ACCESS_LINES_PER_SECOND_MAX),
  })
  const [ordinary, administration] = [newBudgets(), newBudgets()]
  return (ctx, durationMs, nowMs) => {
    const { caller, endpoint, session } = ctx.state
    const isAdministration = caller !== null && (endpoint?.route.auth === 'root' || session?.isRootActing)
    const budgets = isAdministration ? administration : ordinary
    const level = levelOf(ctx, logLevel.level)
    const skipped = level === null ? null : budgets[level].take(nowMs)
    if (level === null || skipped === null) return
    const fields = fieldsOf(ctx, durationMs, reader)
    log[level](skipped === 0 ? fields : { ...fields, skipped }, level === 'warn' ? 'request failed' : 'request')
  }
}

/** Null if the request is not logged. Probes, scrapes and the polls for the archive and for a replacement are only logged at debug level. */
function levelOf({ res, state }: RequestContext, enabled: LogLevel): 'warn' | 'info' | 'debug' | null {
  if (res.statusCode >= SERVER_ERROR) return 'warn'
  if (enabled === 'debug') return 'debug'
  const route = state.endpoint?.route
  const isPoll =
    route?.name === 'cluster.log' ||
    (route?.name === 'cluster.replace' && (state.input as { step: string } | null)?.step === 'report')
  return enabled === 'info' && route?.listener !== 'ops' && !isPoll ? 'info' : null
}

/** A path without a route may be a Redis command, even a misspelled one. Its arguments are the caller's data. */
function loggedPathOf({ req }: RequestContext): string {
  const path = pathOf(req.url ?? '')
  const start = /^(\/db\/api\/v1)?\/*[^/]*\/?/.exec(path)?.[0] ?? ''
  return start === path || ROUTE_PATHS.has(path) ? path : `${start}…`
}

/** The query, the body and the token are never logged, because they contain the caller's data. */
function fieldsOf(ctx: RequestContext, durationMs: number, reader: HttpDeps['reader']) {
  const { caller, requestId, session } = ctx.state
  return {
    requestId,
    method: ctx.req.method,
    path: loggedPathOf(ctx).slice(0, LOGGED_PATH_CHARS_MAX),
    status: ctx.res.statusCode,
    durationMs: Math.round(durationMs * 1000) / 1000,
    client: clientAddressOf(ctx, ctx.state.node.trustedProxies) || undefined,
    entity: caller === null ? undefined : caller.kind === 'root' ? 'root' : (caller.role ?? caller.keyUuid),
    by: session?.isRootActing ? 'root' : caller?.role && reader.key(caller.presentedKeyUuid)?.name,
  }
}
