// Decides by the Host and Origin headers which requests, and which web pages, a listener serves.
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { NetworkList } from '../../base/network-list.ts'
import type { Config } from '../../config/config.ts'
import { secretWeakness } from '../../config/secret-strength.ts'
import { insiError } from '../../contract/errors.ts'
import type { Listener } from '../../contract/route.ts'
import type { AppDeps, Middleware, RequestContext } from '../context.ts'

const HOST = 'host'

/** Rejects requests with two Host headers, because a proxy may have used the other one, and those without any (RFC 9112 §3.2). */
export const checkHost: Middleware = (ctx, next) => {
  // Node.js keeps only the first one in `headers`.
  const { rawHeaders } = ctx.req
  let count = 0
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at]
    if (name?.length === HOST.length && name.toLowerCase() === HOST) count += 1
  }
  if (count > 1) throw insiError('BAD_REQUEST', 'A request must have only one Host header')
  if (count === 0 && ctx.req.httpVersion === '1.1') {
    ctx.res.setHeader('Connection', 'close')
    throw insiError('BAD_REQUEST', 'A request must have a Host header')
  }
  return next()
}

const NO_CONTENT = 204
/** How long browsers may cache the answer. */
const MAX_AGE_SECONDS = 24 * 60 * 60
/** `*` does not include `Authorization`, and some browsers do not support it. */
const ALLOWED_HEADERS = 'Authorization, Content-Type, Idempotency-Key, *'

/**
 * Allows web pages from other origins to use the API (CORS). Keys are sent explicitly and never by the browser itself, so this is safe for
 * any origin. `allowedOrigins` are in lower case. Empty means all.
 */
export function cors({ allowedOrigins }: { readonly allowedOrigins: readonly string[] }): Middleware {
  return (ctx, next) => {
    const { req, res } = ctx
    const { origin } = req.headers
    if (origin === undefined || !isOriginAllowed(origin, allowedOrigins)) return next()
    res.setHeader('Access-Control-Allow-Origin', allowedOrigins.length === 0 ? '*' : origin)
    if (allowedOrigins.length > 0) res.setHeader('Vary', 'Origin')
    res.setHeader('Access-Control-Expose-Headers', '*')
    if (req.method !== 'OPTIONS' || req.headers['access-control-request-method'] === undefined) return next()
    res.setHeader('Access-Control-Allow-Methods', 'GET, POST, PUT, DELETE')
    res.setHeader('Access-Control-Allow-Headers', ALLOWED_HEADERS)
    res.setHeader('Access-Control-Max-Age', MAX_AGE_SECONDS)
    res.writeHead(NO_CONTENT).end()
    return Promise.resolve()
  }
}

/** Checks the origin of requests for a stream from browsers. Other clients do not send an origin and are not restricted. */
export function checkOrigin({ headers }: IncomingMessage, allowed: readonly string[]): void {
  const { origin } = headers
  if (origin === undefined || isOriginAllowed(origin, allowed)) return
  throw insiError('ORIGIN_NOT_ALLOWED')
}

function isOriginAllowed(origin: string, allowedOrigins: readonly string[]): boolean {
  return allowedOrigins.length === 0 || allowedOrigins.includes(origin.toLowerCase())
}

const THIS_MACHINE = new NetworkList(['127.0.0.0/8', '::1'])
/** Local names, which no website can have. */
const LOCAL_NAME = /^[^.]*$|\.(localhost|local|internal|svc)$/

/**
 * Keeps web pages of other sites away from the private listener and the root key. The Host header matters as well, because a page can make
 * its own name resolve to this machine (DNS rebinding). The browser then treats the node as a part of that site. Must come after
 * authentication.
 */
export function checkSite({ config, tls, trustedProxies }: AppDeps, listener: Listener): Middleware {
  const ownNames = namesIn(config)
  let isGuessable: boolean | undefined
  // With TLS, the certificate proves the name. Listeners that other machines can reach have a strong secret.
  const isRebound = ({ req }: RequestContext): boolean =>
    tls === null && THIS_MACHINE.has(req.socket.localAddress ?? '') && !isOwnName(req.headers.host ?? '', ownNames)
  return (ctx, next) => {
    const { caller, endpoint } = ctx.state
    const isPrivate = listener === 'private' && endpoint?.route.listener !== 'ops'
    if (isPrivate ? trustedProxies.has(ctx.req.socket.remoteAddress ?? '') : caller?.kind !== 'root' && !caller?.role)
      return next()
    if (isFromOtherOrigin(ctx, config.allowedOrigins)) throw refused('origin not allowed')
    // On the public listener, other names are common. They only matter if a page could know the root key.
    if (isRebound(ctx) && (isPrivate || (isGuessable ??= secretWeakness(config.instanceSecret) !== null))) {
      throw refused('the name in the Host header does not belong to this node')
    }
    return next()
  }
}

function refused(reason: string): Error {
  const advice = 'If you use a reverse proxy, add its address to trustedProxies'
  return insiError('ORIGIN_NOT_ALLOWED', `Forbidden: ${reason}. ${advice}`)
}

/** Only browsers send an origin. Behind a proxy, it can differ from the Host header even for the node's own page. */
function isFromOtherOrigin({ req: { headers }, state }: RequestContext, allowedOrigins: readonly string[]): boolean {
  const [origin, site] = [headers.origin?.toLowerCase(), headers['sec-fetch-site']]
  // The request for a picture has no origin, and its URL can have a command and a key.
  if (origin === undefined) return state.endpoint?.isPathCommand === true && String(site).endsWith('-site')
  if (site === 'same-origin') return false
  return origin.replace(/^https?:\/\//, '') !== headers.host?.toLowerCase() && !allowedOrigins.includes(origin)
}

function isOwnName(host: string, ownNames: ReadonlySet<string>): boolean {
  const name = host.toLowerCase().replace(/:\d+$/, '')
  return isIP(name.replace(/^\[(.*)\]$/, '$1')) !== 0 || LOCAL_NAME.test(name) || ownNames.has(name)
}

function namesIn({ allowedOrigins, nodes }: Config): ReadonlySet<string> {
  const hosts = Object.values(nodes).flatMap(({ clientDomain, privateBinding, publicBinding, raftAdvertise }) => [
    clientDomain ?? '',
    privateBinding.host,
    publicBinding.host,
    raftAdvertise.host,
  ])
  return new Set(
    [...hosts, ...allowedOrigins.map((origin) => URL.parse(origin)?.hostname ?? '')].map((name) => name.toLowerCase()),
  )
}
