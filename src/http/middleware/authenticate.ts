// Authenticates the caller by the token in the Authorization header: alone, after `Bearer `, or as the password of `Basic`. For streams, it
// can also be in the query or a subprotocol. For blob links and Redis commands, it can be in the query.
import { isUtf8 } from 'node:buffer'
import { HintedError, InsiError, LimitError } from '../../base/errors.ts'
import { ERRORS, insiError } from '../../contract/errors.ts'
import type { Role } from '../../contract/grant.ts'
import { isOpenTo } from '../../contract/route.ts'
import type { Route } from '../../contract/route.ts'
import type { Authenticator } from '../../services/access/authenticator.ts'
import { isSignedToken } from '../../services/access/signed-tokens.ts'
import { LINK_REFUSED } from '../../services/requests/caller.ts'
import type { Caller } from '../../services/requests/caller.ts'
import type { HttpDeps, Middleware, RequestContext } from '../context.ts'
import { linkToken, streamToken } from '../event-handshake.ts'
import { queryToken } from '../path-commands.ts'
import { memoryOfRequest, ownersOfSockets } from '../request-memory.ts'

/** The scheme is not case-sensitive (RFC 9110 §11.1). */
const BEARER = /^Bearer +/i
const BASIC = /^Basic +([A-Za-z0-9+/]+={0,2})$/i
const NOT_ASCII = /[\x80-\xff]/
const BARE_ASCII = /^[!-~]*$/
const PING = 'ping'
const STREAM_TOKEN_INVALID = 'Invalid or missing token'
/** Clients check for the beginning of this message. The rest helps developers who open a stream in a browser for the first time. */
const STREAM_TOKEN_MISSING = `${STREAM_TOKEN_INVALID}. If you cannot set headers, for example in a browser, append &token=KEY to the URL`

export function authenticate({ services }: HttpDeps): Middleware {
  return (ctx, next) => {
    const auth = ctx.state.endpoint?.route.auth
    if (auth === 'none') return next()
    ctx.state.trace?.enter('auth')
    const caller = identify(ctx, services.authenticator)
    if (caller instanceof Promise) {
      // Without a leader, this takes seconds, and clients send new requests in the meantime.
      const held = services.memory.requests.begin(null)
      if (!services.authenticator.hasLease && !held.add(memoryOfRequest(ctx.req))) {
        caller.catch(() => {})
        throw new LimitError(
          'requestMemory',
          'OVERLOADED',
          'Too many requests are waiting for their API keys to be checked',
          { fault: 'cluster' },
        )
      }
      return caller
        .finally(() => held.release())
        .then(
          (found) => {
            admit(ctx, found)
            return next()
          },
          (error: unknown) => refuse(ctx, error),
        )
    }
    admit(ctx, caller)
    return next()
  }
}

/** The caller of an authenticated request. */
export function callerOf(ctx: RequestContext): Caller {
  const { caller } = ctx.state
  if (caller === null) throw insiError('AUTHENTICATION_FAILED')
  return caller
}

function identify(ctx: RequestContext, authenticator: Authenticator): Caller | Promise<Caller> {
  try {
    const token = presentedToken(ctx)
    return ctx.state.endpoint?.route.onCall
      ? authenticator.authenticateOnCall(token)
      : authenticator.authenticateAnyone(token)
  } catch (error) {
    return refuse(ctx, error)
  }
}

/** Call this when a body that may have taken long has arrived. Throws if the key or token has become invalid in the meantime. */
export async function authenticateAgain(ctx: RequestContext, authenticator: Authenticator): Promise<void> {
  if (ctx.state.caller?.isUnconfirmed) return
  const account = ctx.state.caller?.account
  const caller = await (account ? authenticator.authenticateAccount(account) : identify(ctx, authenticator))
  if (caller.isUnconfirmed) ctx.state.caller = caller
}

/** The token of a request. It has not been verified. */
export function presentedToken(ctx: RequestContext): string | undefined {
  const header = ctx.req.headers.authorization
  if (header !== undefined) return tokenIn(header)
  const route = ctx.state.endpoint?.route
  if (route?.commands === true) return queryToken(ctx.req)
  if (route?.linkable === true) return linkToken(ctx.req)
  // Browsers cannot set headers for a WebSocket.
  return route?.stream === true ? streamToken(ctx.req) : undefined
}

function tokenIn(header: string): string {
  if (BARE_ASCII.test(header)) return header
  const basic = BASIC.exec(header)?.[1]
  const text = basic === undefined ? header.replace(BEARER, '') : Buffer.from(basic, 'base64').toString('latin1')
  const token = basic === undefined ? text : text.slice(text.indexOf(':') + 1)
  if (!NOT_ASCII.test(token)) return token
  // curl sends UTF-8, and Python sends Latin-1.
  const bytes = Buffer.from(token, 'latin1')
  return isUtf8(bytes) ? bytes.toString('utf8') : token
}

/** Like presentedToken(), but never throws. Empty only if nothing was sent. */
export function presentedTextOf(ctx: RequestContext): string {
  try {
    return presentedToken(ctx) ?? ''
  } catch {
    return 'unreadable'
  }
}

function admit(ctx: RequestContext, caller: Caller): void {
  const route = ctx.state.endpoint?.route
  if (caller.role !== undefined) requireRole(caller.role, route)
  else if (route?.auth === 'root' && caller.kind !== 'root') throw insiError('ROOT_REQUIRED')
  if (caller.isLink && route?.linkable !== true) throw insiError('PERMISSION_DENIED', LINK_REFUSED)
  ctx.state.caller = caller
  ownersOfSockets.set(ctx.req.socket, caller)
}

function requireRole(role: Role, route: Route | undefined): void {
  if (route !== undefined && isOpenTo(role, route)) return
  const needed = route?.role ? "an admin's key" : route?.auth === 'root' ? 'the root key' : 'the API key of a tenant'
  throw new HintedError(
    'PERMISSION_DENIED',
    `This needs ${needed}. Your operator key has the role ${role}`,
    'Use that key instead.',
  )
}

/** Clients expect specific messages for ping and streams, and `Unauthorized` for all other routes. */
function refuse(ctx: RequestContext, error: unknown): never {
  if (!(error instanceof InsiError) || error.code !== 'AUTHENTICATION_FAILED') throw error
  const { reason } = error.details
  const more = reason === undefined ? '' : ` ${reason}`
  const refusal = (message: string): Error => insiError('AUTHENTICATION_FAILED', message, error.details)
  if (ctx.state.endpoint?.route.name === PING) throw refusal(`${ERRORS.AUTHENTICATION_FAILED.meaning}${more}`)
  if (ctx.state.endpoint?.route.stream === true) {
    const invalid = reason === undefined ? STREAM_TOKEN_INVALID : `${STREAM_TOKEN_INVALID}.${more}`
    throw refusal(presentedTextOf(ctx) === '' ? STREAM_TOKEN_MISSING : invalid)
  }
  const isToken = reason !== undefined && isSignedToken(presentedTextOf(ctx))
  throw refusal(`${isToken ? 'Unauthorized.' : 'Unauthorized: invalid or missing API key.'}${more}`)
}
