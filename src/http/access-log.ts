// The access log. It has one line per request as long as there are few requests. At higher rates, only a limited number of lines per
// second is written, and the next line says how many were skipped. Logging every request would cost more than serving it.
import { LineBudget } from '../base/log.ts'
import type { Log, LogLevel, LogLevelControl } from '../base/log.ts'
import { FAILURE_LINES_PER_SECOND_MAX } from '../contract/limits.ts'
import type { RequestContext } from './context.ts'
import { pathOf } from './query.ts'

/** For successful requests, and for all requests at debug level. */
export const ACCESS_LINES_PER_SECOND_MAX = 20
const DEBUG_ACCESS_LINES_PER_SECOND_MAX = 1_000
/** Paths are truncated in the access log, so that requests for nonexistent paths cannot fill the disk. */
export const LOGGED_PATH_CHARS_MAX = 200

const SERVER_ERROR = 500

/** Logs a request that was answered at `nowMs`. */
export type AccessLog = (ctx: RequestContext, durationMs: number, nowMs: number) => void

export function accessLog(log: Log, control: LogLevelControl): AccessLog {
  const budgets = {
    warn: new LineBudget(FAILURE_LINES_PER_SECOND_MAX),
    info: new LineBudget(ACCESS_LINES_PER_SECOND_MAX),
    debug: new LineBudget(DEBUG_ACCESS_LINES_PER_SECOND_MAX),
  }
  return (ctx, durationMs, nowMs) => {
    const level = levelOf(ctx, control.level)
    const skipped = level === null ? null : budgets[level].take(nowMs)
    if (level === null || skipped === null) return
    const fields = fieldsOf(ctx, durationMs)
    log[level](skipped === 0 ? fields : { ...fields, skipped }, level === 'warn' ? 'request failed' : 'request')
  }
}

/** Null if the request is not logged. Probes and scrapes are only logged at debug level. */
function levelOf({ res, state }: RequestContext, enabled: LogLevel): 'warn' | 'info' | 'debug' | null {
  if (res.statusCode >= SERVER_ERROR) return 'warn'
  if (enabled === 'debug') return 'debug'
  return enabled === 'info' && state.endpoint?.route.listener !== 'ops' ? 'info' : null
}

/** The query, the body and the token are never logged, because they contain the caller's data. */
function fieldsOf(ctx: RequestContext, durationMs: number) {
  const { caller, requestId } = ctx.state
  return {
    requestId,
    method: ctx.req.method,
    path: pathOf(ctx.req.url ?? '').slice(0, LOGGED_PATH_CHARS_MAX),
    status: ctx.res.statusCode,
    durationMs: Math.round(durationMs * 1000) / 1000,
    client: ctx.req.socket.remoteAddress,
    entity: caller === null ? undefined : caller.kind === 'root' ? 'root' : caller.keyUuid,
  }
}
