// The session of the console: a cookie with the encrypted API key. The page sends `session:ID` as its API key, so a browser never uses the
// cookie for a request that was triggered by another page, a form or a link. All tabs share the cookie, so the ID says which identity the
// request is meant for. It is not in a header of its own, because a node that does not know that header would ignore it.
import type { ErrorDetails } from '../base/errors.ts'
import { insiError } from '../contract/errors.ts'
import { TENANT_KEYS } from '../contract/key-routes.ts'
import { OPERATOR_KEY } from '../contract/key-shapes.ts'
import { CONSOLE_API_KEY } from '../contract/route.ts'
import type { Listener } from '../contract/route.ts'
import type { HttpDeps, Middleware, RequestContext } from './context.ts'

/** Replaces the API key `session:ID` with the one in the cookie. With `session:ID:TENANT`, root acts for a tenant. Only the console can use public routes on other listeners. */
export function useSession({ services: { consoleSessions } }: HttpDeps, listener: Listener): Middleware {
  return async (ctx, next) => {
    const { headers } = ctx.req
    const [start, identityId, scopeUuid] = headers.authorization?.split(':') ?? []
    const isFromConsole = start === CONSOLE_API_KEY
    if (!isFromConsole && listener !== 'public' && ctx.state.endpoint?.route.listener === 'public') {
      throw insiError('ROUTE_NOT_FOUND')
    }
    const cookie = isFromConsole && isFromOwnPage(ctx) ? sessionCookieOf(ctx) : undefined
    const own = cookie === undefined ? undefined : await consoleSessions.open(cookie, identityId)
    if (own === undefined) return next()
    const session = scopeUuid === undefined ? own : await consoleSessions.actFor(own, scopeUuid)
    // The page needs the ID before it can name it.
    const asksWho = identityId === undefined && ctx.state.endpoint?.route === TENANT_KEYS.own
    ctx.state.session = asksWho ? { ...session, requireIdentity: () => undefined } : session
    headers.authorization = `Basic ${Buffer.from(`:${session.apiKey}`).toString('base64')}`
    return next()
  }
}

/** Rejects a request if its user has signed out, or if it is meant for someone else. Must come after authentication. */
export const checkSession: Middleware = (ctx, next) => {
  const { caller, session } = ctx.state
  if (session === null || caller === null) return next()
  if (session.isOver(caller)) throw insiError('AUTHENTICATION_FAILED')
  session.requireIdentity(caller)
  return next()
}

/** Why a request of the console could not be authenticated. Undefined for other requests. Only a valid cookie learns anything about its key. */
export function sessionEndOf(ctx: RequestContext, { reason }: ErrorDetails): string | undefined {
  const { caller, session } = ctx.state
  if (session === null) {
    if (ctx.req.headers.authorization?.split(':', 1)[0] !== CONSOLE_API_KEY) return undefined
    // Browsers delete the cookie when it expires.
    return `Your session has expired${sessionCookieOf(ctx) === undefined ? '' : ', or root has ended all sessions'}.`
  }
  if (caller !== null && session.isOver(caller)) return 'You have signed out elsewhere.'
  if (reason !== undefined) return String(reason)
  return OPERATOR_KEY.test(session.apiKey)
    ? 'Your operator key has been revoked, or has expired.'
    : 'Your API key has been deleted, replaced or revoked, or has expired.'
}

/** Whether the console only asks if it has to show its form. That is not a login. */
export function isBeforeSignIn(ctx: RequestContext): boolean {
  return ctx.req.headers.authorization === CONSOLE_API_KEY && sessionCookieOf(ctx) === undefined
}

function sessionCookieOf(ctx: RequestContext): string | undefined {
  const name = `${sessionCookieName(ctx)}=`
  const cookie = ctx.req.headers.cookie?.split('; ').find((one) => one.startsWith(name))
  return cookie?.slice(name.length)
}

/** Contains the port, because browsers send cookies to all ports of a host, and several clusters may be forwarded to the same computer. */
export function sessionCookieName({ req }: RequestContext): string {
  return `insi_session${/:(\d+)$/.exec(req.headers.host ?? '')?.[1] ?? ''}`
}

/** Browsers send this header only over HTTPS and to localhost. In any case, they send the cookie only with requests from the same site. */
function isFromOwnPage({ req }: RequestContext): boolean {
  return (req.headers['sec-fetch-site'] ?? 'same-origin') === 'same-origin'
}
