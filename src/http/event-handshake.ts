// Validates requests for a WebSocket or an event stream, and finds the key if it is not in the Authorization header.
import type { IncomingMessage } from 'node:http'
import { insiError } from '../contract/errors.ts'
import { HEARTBEATS_WANTED, PARTS_WANTED } from '../contract/event-routes.ts'
import { ROOT_KEY, SIGNED_TOKEN } from '../contract/key-shapes.ts'
import { ROUTES } from '../contract/routes.ts'
import { isAccountToken } from '../services/access/service-accounts.ts'
import { pathOf, queryOf, queryValue } from './query.ts'
import { queryText } from './request-fields.ts'

/** The content of an event stream as text messages. insi-client uses this in browsers, which allow only six event stream connections. */
export const STREAM_PROTOCOL = 'insi.stream'
/** Each event is a text message. Browsers can send their key as another subprotocol. */
export const EVENT_PROTOCOL = 'insi.v1'
const BEARER_PROTOCOL = 'insi.bearer.'

/** The response header with the ID of the event after which the stream starts. */
export const SINCE_HEADER = 'X-Insi-Since'

const STREAM_PATHS = new Set(ROUTES.filter((route) => route.stream === true).map((route) => route.path))
const PROTOCOL_VERSION = '13'
const SOCKET_KEY = /^[+/0-9A-Za-z]{22}==$/
/** RFC 9110 §5.6.2. */
const PROTOCOL_TOKEN = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/
const EVENT_STREAM = 'text/event-stream'
/** More than any client offers. The rest is ignored, because the header is read before the client is authenticated. */
const PROTOCOLS_MAX = 16

/** True if the request is for a WebSocket. All other requests are handled as ordinary ones, even if they ask for another upgrade. */
export function isSocketRequest(request: IncomingMessage): boolean {
  const { headers, method } = request
  return (
    method === 'GET' && headers.upgrade?.toLowerCase() === 'websocket' && STREAM_PATHS.has(pathOf(request.url ?? ''))
  )
}

export function wantsEventStream({ headers }: IncomingMessage): boolean {
  return headers.accept?.toLowerCase().includes(EVENT_STREAM) === true
}

/** Browsers accept nothing else for an EventSource. Clients that also accept JSON can handle errors. */
export function isEventSource(request: IncomingMessage): boolean {
  return wantsEventStream(request) && request.headers.accept?.includes('json') !== true
}

/** Whether the client wants to notice within seconds that this node is frozen. */
export function wantsHeartbeats(request: IncomingMessage): boolean {
  return (
    request.headers.accept?.includes(HEARTBEATS_WANTED) === true || protocolsOf(request).includes(HEARTBEATS_WANTED)
  )
}

/** Throws UPGRADE_REQUIRED or INVALID_PARAMETER if the handshake does not conform to RFC 6455 §4.2.1. */
export function checkHandshake(request: IncomingMessage): void {
  const { headers } = request
  const isProper =
    headers['sec-websocket-version'] === PROTOCOL_VERSION && SOCKET_KEY.test(headers['sec-websocket-key'] ?? '')
  if (!isProper) throw upgradeRequired()
  const protocols = protocolsOf(request)
  if (protocols.some((protocol) => !PROTOCOL_TOKEN.test(protocol)) || new Set(protocols).size < protocols.length) {
    throw insiError('INVALID_PARAMETER', 'Invalid Sec-WebSocket-Protocol header')
  }
}

export function upgradeRequired(): Error {
  return insiError('UPGRADE_REQUIRED', undefined, { version: PROTOCOL_VERSION })
}

/** The key of a stream request: either the subprotocol `insi.bearer.<token>` or the `token` query parameter. */
export function streamToken(request: IncomingMessage): string | undefined {
  const protocol = protocolsOf(request).find((one) => one.startsWith(BEARER_PROTOCOL))
  if (protocol !== undefined) return padded(protocol.slice(BEARER_PROTOCOL.length))
  try {
    return queryValue(queryOf(request.url ?? ''), 'token')
  } catch {
    throw insiError('AUTHENTICATION_FAILED')
  }
}

/** The signed token of a link. API keys and ServiceAccounts are not accepted, because addresses appear in logs and in browser histories. */
export function linkToken(request: IncomingMessage): string | undefined {
  const token = request.method === 'POST' ? undefined : queryText(request, 'token')
  return token !== undefined && SIGNED_TOKEN.test(token) && !isAccountToken(token) ? token : undefined
}

/** Selects one of the offered subprotocols. Never returns the one that contains the key. */
export function chosenProtocol(offered: ReadonlySet<string>): string | false {
  return [STREAM_PROTOCOL, EVENT_PROTOCOL].find((protocol) => offered.has(protocol)) ?? false
}

function protocolsOf({ headers }: IncomingMessage): string[] {
  const header = headers['sec-websocket-protocol']
  return header === undefined ? [] : header.split(',', PROTOCOLS_MAX).map((protocol) => protocol.trim())
}

/** The root key ends with `==`, which subprotocols cannot contain. */
function padded(token: string): string {
  return ROOT_KEY.test(`${token}==`) ? `${token}==` : token
}

export const wantsParts = (request: IncomingMessage): boolean => protocolsOf(request).includes(PARTS_WANTED)
