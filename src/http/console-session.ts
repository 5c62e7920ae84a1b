// The session of the console: a cookie with the encrypted API key. The page sends `session` as its API key, so a browser never uses the
// cookie for a request that was triggered by another page, a form or a link.
import { insiError } from '../contract/errors.ts'
import { CONSOLE_API_KEY } from '../contract/route.ts'
import type { Listener } from '../contract/route.ts'
import type { Authenticator } from '../services/access/authenticator.ts'
import type { ConsoleSession } from '../services/access/console-sessions.ts'
import type { HttpDeps, Middleware, RequestContext } from './context.ts'

/** Replaces the API key `session` with the one in the cookie. Root can add the key of a tenant, as in `session:insi_…`, to act for it. Only the console can use public routes on other listeners. */
export function useSession({ services }: HttpDeps, listener: Listener): Middleware {
  return async (ctx, next) => {
    const { headers } = ctx.req
    const [start, tenantKey] = headers.authorization?.split(':') ?? []
    const isFromConsole = start === CONSOLE_API_KEY
    if (!isFromConsole && listener !== 'public' && ctx.state.endpoint?.route.listener === 'public') {
      throw insiError('ROUTE_NOT_FOUND')
    }
    if (isFromConsole && isFromOwnPage(ctx)) {
      const cookie = sessionCookieOf(ctx)
      const session = cookie === undefined ? undefined : await services.consoleSessions.open(cookie)
      ctx.state.session =
        session === undefined || tenantKey === undefined
          ? (session ?? null)
          : await forTenant(services.authenticator, session, tenantKey)
      if (ctx.state.session !== null)
        headers.authorization = `Basic ${Buffer.from(`:${ctx.state.session.apiKey}`).toString('base64')}`
    }
    return next()
  }
}

/** Root can look at the data of each tenant. */
async function forTenant(
  authenticator: Authenticator,
  session: ConsoleSession,
  apiKey: string,
): Promise<ConsoleSession> {
  const owner = await authenticator.authenticateAnyone(session.apiKey)
  if (owner.kind !== 'root') throw insiError('ROOT_REQUIRED')
  // It is still root's session, and ends when root signs out.
  return { ...session, apiKey, isRootActing: true, isOver: () => session.isOver(owner) }
}

/** Rejects a request if its user has signed out. Must come after authentication. */
export const checkSession: Middleware = (ctx, next) => {
  const { caller, session } = ctx.state
  if (session !== null && caller !== null && session.isOver(caller)) throw insiError('AUTHENTICATION_FAILED')
  return next()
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
