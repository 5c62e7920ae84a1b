// An HTTP or HTTPS listener with timeouts and a graceful shutdown.
import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { assert } from '../base/assert.ts'
import type { Clock, Timer } from '../base/clock.ts'
import type { Log } from '../base/log.ts'
import { ERRORS } from '../contract/errors.ts'
import type { ErrorCode } from '../contract/errors.ts'
import { HEADER_BYTES_MAX, LISTEN_BACKLOG } from '../contract/limits.ts'
import { acceptInBatches } from '../services/admission/connections/accepting.ts'
import type { Accepting } from '../services/admission/connections/accepting.ts'
import type { StopPhases } from '../services/maintenance/stop-phases.ts'
import { TLS_SETTINGS } from '../tls/tls-material.ts'
import type { TlsMaterial } from '../tls/tls-material.ts'
import { ConnectionGuard } from './connection-guard.ts'
import type { GuardOptions } from './connection-guard.ts'
import type { HttpDeps } from './context.ts'
import { errorBody } from './middleware/errors.ts'

export interface HttpServerOptions extends GuardOptions, Omit<Accepting, 'clock'> {
  readonly host: string
  readonly port: number
  /** Null for plain HTTP. */
  readonly tls: TlsMaterial | null
  readonly headersTimeoutMs: number
  readonly requestTimeoutMs: number
  readonly keepAliveTimeoutMs: number
  /** Called for each connection for which there is no room. */
  readonly onFull?: () => void
  readonly phases: StopPhases
  /** True while the node is about to stop. Each response then closes its connection, so that clients send no more requests on it. */
  readonly isLeaving: () => boolean
  /** Selects the requests for which the server emits `upgrade`. All others are handled as ordinary requests. Default: none. */
  readonly upgrades?: (request: http.IncomingMessage) => boolean
}

const EXPECTATION_FAILED = 417

/** How often Node.js checks for requests that take too long to arrive. */
const TIMEOUT_CHECK_INTERVAL_MS = 1_000

/** If more than this share of the connections is in use, the listener closes those that have had no request for a second. */
const CROWDED_SHARE = 0.9
const SILENCE_MS_MAX = 1_000
const CROWD_CHECK_INTERVAL_MS = 250

/** How long a client that sent an invalid request has to close its connection after the response. */
const LINGER_MS = 1_000

/** How often a stopping listener looks for connections that have become idle. */
const IDLE_SWEEP_INTERVAL_MS = 20

/** If two turns of the event loop together take less than this and bring no connection, none is waiting to be accepted. */
const LULL_MS = 0.1

/** Sockets that are receiving a file. There is no time limit as long as data keeps arriving. */
const socketsWithLongBody = new WeakSet<Duplex>()

/** Call this for a request whose body can take longer than requestTimeoutMs. The caller must end it if nothing arrives. */
export function allowLongBody(request: http.IncomingMessage): void {
  const { socket } = request
  socketsWithLongBody.add(socket)
  // The client can send more requests on the same connection.
  request.once('close', () => socketsWithLongBody.delete(socket))
}

const CLIENT_ERROR_CODES: Readonly<Record<string, ErrorCode>> = {
  HPE_HEADER_OVERFLOW: 'HEADERS_TOO_LARGE',
  ERR_HTTP_REQUEST_TIMEOUT: 'REQUEST_TIMEOUT',
}

export class HttpServer {
  /** For code that needs direct access, such as WebSocket upgrades. */
  readonly server: http.Server
  readonly #clock: Clock
  readonly #log: Log
  readonly #options: HttpServerOptions
  /** All open sockets. Node.js's own list does not include those that have not finished the TLS handshake. */
  readonly #sockets = new Set<Socket>()
  /**
   * Sockets that have not sent a request yet, oldest first. The key is the remote address and port, because TLS passes a different socket
   * to requests.
   */
  readonly #silent = new Map<string, { readonly socket: Socket; readonly sinceMs: number }>()
  readonly #guard: ConnectionGuard
  /** Starts to serve the connections that acceptInBatches() has accepted but still holds back. */
  readonly #serveAccepted: () => void
  #crowdCheck: Timer | undefined

  constructor(callback: http.RequestListener, deps: Pick<HttpDeps, 'clock' | 'log'>, options: HttpServerOptions) {
    this.#clock = deps.clock
    this.#log = deps.log
    this.#options = options
    const guard = new ConnectionGuard(deps.clock, options)
    this.#guard = guard
    const { upgrades = () => false } = options
    this.server = createServer(
      (request, response) => {
        if (this.#silent.size > 0) this.#silent.delete(peerOf(request.socket))
        const isForwarded = request.headers['x-forwarded-for'] !== undefined
        if (isForwarded) options.phases.noteProxy()
        // A proxy that ignores /readyz would reconnect for each request, and lose those that arrive just as the port closes.
        if (options.isLeaving() && !(isForwarded && options.phases.closesSoon)) response.shouldKeepAlive = false
        if (guard.admit(request, response)) callback(request, response)
      },
      // A connection cannot change its protocol while an earlier response still needs it. Taking it over would throw an uncaught error.
      // Until a body has arrived, Node.js passes a stream that is not the connection's socket.
      { ...options, upgrades: (request) => upgrades(request) && !hasBody(request) && !guard.isBusy(request.socket) },
    )
    // A client that has only closed its side still gets its responses. Node.js has no public option for that.
    Object.assign(this.server, { httpAllowHalfOpen: true })
    // Not before the handshake, because nothing would close the connection of a probe then.
    this.server.on('secureConnection', (socket: Socket) => (socket.allowHalfOpen = true))
    this.server.on('drop', () => options.onFull?.())
    // Node.js calls this before it closes the port. Its own method also closes connections that are still sending a response.
    this.server.closeIdleConnections = () => {}
    // Node.js would answer these itself, and the guard would not count them.
    this.server.on('checkExpectation', (request: http.IncomingMessage, response: http.ServerResponse) => {
      if (guard.admit(request, response)) response.writeHead(EXPECTATION_FAILED).end()
    })
    this.server.on('clientError', (error, socket) => answerClientError(error, socket, deps.clock, guard))
    this.server.on('connection', (socket: Socket) => this.#track(socket))
    this.server.on(options.tls === null ? 'connection' : 'secureConnection', (socket: Socket) => guard.watch(socket))
    this.server.on('upgrade', (_request, socket: Duplex) => {
      this.#silent.delete(peerOf(socket as Socket))
      guard.release(socket as Socket)
    })
    this.#serveAccepted = acceptInBatches(this.server, { ...options, clock: deps.clock })
  }

  get connectionCount(): number {
    return this.#sockets.size
  }

  /** Starts listening. Resolves with the port, which the system chooses if the configured one is 0. Rejects if the port is in use. */
  async start(): Promise<number> {
    const { host, port } = this.#options
    await once(this.server.listen({ host, port, backlog: LISTEN_BACKLOG }), 'listening')
    // Accepting a connection can fail later, for example if no file descriptors are left. The listener keeps running.
    this.server.on('error', (error) => this.#log.error({ reason: error.message }, 'failed to accept a connection'))
    this.#guard.start()
    this.#crowdCheck = this.#clock.every(CROWD_CHECK_INTERVAL_MS, () => this.#makeRoom(), { unref: true })
    return (this.server.address() as AddressInfo).port
  }

  /** Uses `material` for new connections. Open connections keep their certificate. Only for listeners with TLS. */
  useCertificate(material: TlsMaterial): void {
    assert(this.server instanceof https.Server, 'the listener uses TLS')
    this.server.setSecureContext({ ...material, ...TLS_SETTINGS })
  }

  #track(socket: Socket): void {
    const peer = peerOf(socket)
    this.#sockets.add(socket)
    this.#silent.set(peer, { socket, sinceMs: this.#clock.monotonicMs() })
    socket.once('close', () => {
      this.#sockets.delete(socket)
      this.#silent.delete(peer)
    })
  }

  /** Closes idle connections to make room for other clients, starting with those that have never sent a request. Stalled downloads come last. */
  #makeRoom(): void {
    const excessCount = Math.ceil(this.#sockets.size - this.#options.capacity.countMax * CROWDED_SHARE)
    if (excessCount <= 0) return
    const latestMs = this.#clock.monotonicMs() - SILENCE_MS_MAX
    const silent = [...this.#silent.values()].flatMap(({ socket, sinceMs }) => (sinceMs <= latestMs ? socket : []))
    for (const socket of silent.slice(0, excessCount)) socket.destroy()
    if (silent.length >= excessCount) return
    const idle = this.#guard.idleSince(latestMs)
    for (const socket of idle.slice(0, excessCount - silent.length)) socket.destroy()
    const missingCount = excessCount - silent.length - idle.length
    if (missingCount > 0) this.#guard.closeStalledDownloads(missingCount)
  }

  /** A new connection may have a request on its way. If the node closed it, the client could not tell whether that was applied. */
  #awaitsFirstRequest(socket: Socket): boolean {
    const silent = this.#silent.get(peerOf(socket))
    return silent !== undefined && this.#clock.monotonicMs() - silent.sinceMs < SILENCE_MS_MAX
  }

  /**
   * Accepts connections until none is waiting, or time runs out. Closing the port would reset the waiting ones, although their clients
   * have already sent requests.
   */
  async #acceptWaiting(): Promise<void> {
    let arrivedCount = 0
    this.server.on('connection', () => (arrivedCount += 1))
    for (const endMs = this.#clock.monotonicMs() + Math.min(SILENCE_MS_MAX, this.#options.phases.drainingMs) / 2; ;) {
      const [countBefore, startMs] = [arrivedCount, this.#clock.monotonicMs()]
      await nextTurn()
      await nextTurn()
      const nowMs = this.#clock.monotonicMs()
      if ((arrivedCount === countBefore && nowMs - startMs < LULL_MS) || nowMs >= endMs) return
    }
  }

  /** Stops accepting connections, gives running requests a limited time to finish, and then closes the remaining connections. */
  async stop(): Promise<void> {
    if (!this.server.listening) return
    const { phases } = this.#options
    const isLeaving = this.#options.isLeaving()
    if (isLeaving) await this.#acceptWaiting()
    this.#serveAccepted()
    const closed = new Promise<void>((resolve) => this.server.close(() => resolve()))
    this.server.prependListener('request', (_request, response: http.ServerResponse) => {
      response.shouldKeepAlive = false
    })
    this.#guard.closeAfterResponses()
    const proxyEndMs = this.#clock.monotonicMs() + phases.drainingMs / 2
    const closeIdle = (): void => {
      // A proxy sends requests on its idle connections until a new one is refused.
      if (isLeaving && phases.isProxySending && this.#clock.monotonicMs() < proxyEndMs) return
      this.#guard.closeIdle((socket) => isLeaving && this.#awaitsFirstRequest(socket))
    }
    closeIdle()
    const sweep = this.#clock.every(IDLE_SWEEP_INTERVAL_MS, closeIdle)
    await phases.within(phases.drainingMs, closed)
    for (const socket of this.#sockets) socket.destroy()
    await closed
    sweep.cancel()
    this.#guard.stop()
    this.#crowdCheck?.cancel()
  }
}

function hasBody({ headers }: http.IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0'
}

function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}

function createServer(
  callback: http.RequestListener,
  options: HttpServerOptions & Required<Pick<HttpServerOptions, 'upgrades'>>,
): http.Server {
  const settings = {
    maxHeaderSize: HEADER_BYTES_MAX,
    headersTimeout: options.headersTimeoutMs,
    requestTimeout: options.requestTimeoutMs,
    keepAliveTimeout: options.keepAliveTimeoutMs,
    connectionsCheckingInterval: TIMEOUT_CHECK_INTERVAL_MS,
    noDelay: true,
    // The application rejects requests without this header. If Node.js did, the guard would not count them.
    requireHostHeader: false,
    shouldUpgradeCallback: options.upgrades,
  }
  if (options.tls === null) return http.createServer(settings, callback)
  return https.createServer(
    { ...settings, ...options.tls, ...TLS_SETTINGS, handshakeTimeout: options.headersTimeoutMs },
    callback,
  )
}

const URL_ADVICE =
  'Percent-encode spaces and non-ASCII characters in the URL, for example with curl -G --data-urlencode'

/** Requests that cannot be parsed never reach the application, so the error response is written here, in the usual format. */
function answerClientError(error: NodeJS.ErrnoException, socket: Duplex, clock: Clock, guard: ConnectionGuard): void {
  if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT' && socketsWithLongBody.has(socket)) return
  // Before the TLS handshake, nothing can be sent.
  if (error.code === 'ECONNRESET' || error.code === 'ERR_TLS_HANDSHAKE_TIMEOUT' || !socket.writable) {
    socket.destroy()
    return
  }
  const code = CLIENT_ERROR_CODES[error.code ?? ''] ?? 'BAD_REQUEST'
  guard.noteClientError(socket as Socket, code)
  const { status, meaning } = ERRORS[code]
  const body = errorBody(code, error.code === 'HPE_INVALID_URL' ? `${meaning}. ${URL_ADVICE}` : meaning)
  const answer =
    `HTTP/1.1 ${status} ${http.STATUS_CODES[status] ?? ''}\r\nConnection: close\r\nContent-Type: application/json\r\n` +
    `X-Content-Type-Options: nosniff\r\nContent-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`
  // In the middle of another response, the client would take it for a part of that one.
  socket.end(guard.isAnswering(socket as Socket) ? '' : answer)
  // end() only closes this side, and Node.js reports a timeout only once.
  const linger = clock.after(LINGER_MS, () => socket.destroy(), { unref: true })
  socket.once('close', () => linger.cancel())
}
