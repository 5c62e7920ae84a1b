// The WebSockets of subscribers. An upgrade request passes through the same middleware as any other request, and koa-websocket then
// passes the accepted socket to the application.
import http from 'node:http'
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import websocketify from 'koa-websocket'
import type { WebSocket } from 'ws'
import { must } from '../base/assert.ts'
import type { Clock, Timer } from '../base/clock.ts'
import { LONG_MESSAGE_COMMENT } from '../contract/event-routes.ts'
import { ANSWER_TIMEOUT_MS, SOCKET_CLOSE_TIMEOUT_MS } from '../contract/limits.ts'
import { STREAM_ENDS } from '../contract/stream-ends.ts'
import type { StreamEnd } from '../contract/stream-ends.ts'
import type { EventFrame } from '../services/streams/events/frame.ts'
import type { AttachSink, EventSink } from '../services/streams/events/subscriber.ts'
import type { App } from './app.ts'
import type { RequestContext } from './context.ts'
import {
  EVENT_PROTOCOL,
  SINCE_HEADER,
  STREAM_PROTOCOL,
  chosenProtocol,
  wantsHeartbeats,
  wantsParts,
} from './event-handshake.ts'
import {
  FREQUENT_HEARTBEAT_MS,
  STREAM_HEARTBEAT_MS,
  closeMessage,
  heartbeatOf,
  heartbeatsPromise,
} from './event-stream.ts'

/** Longest message that a subscriber can send. Its content is ignored. */
const SUBSCRIBER_MESSAGE_BYTES_MAX = 512
/** A WebSocket is also pinged after this many bytes, because slow clients answer only after reading everything before it. */
const SOCKET_PING_INTERVAL_BYTES = 128 * 1024
/** How long a WebSocket can be silent before it is closed, and how often the node checks this. */
const SOCKET_SILENCE_MAX_MS = 60_000
const SOCKET_SWEEP_INTERVAL_MS = 5_000
/** On a slow network, a message of this size can take longer than a heartbeat. */
const LONG_MESSAGE_BYTES = 32 * 1024
const PART_BYTES_MAX = 16 * 1024

/**
 * Turns the request into a WebSocket and attaches it. Returns false if the client has already disconnected. For event streams,
 * `beginsAfter` is sent in a response header.
 */
type Upgrade = (attach: AttachSink, beginsAfter?: number) => boolean

/** The requests that can become a WebSocket. */
const upgrades = new WeakMap<IncomingMessage, Upgrade>()

/** Undefined for ordinary requests. */
export function upgradeOf({ req }: RequestContext): Upgrade | undefined {
  return upgrades.get(req)
}

const SWITCHING_PROTOCOLS = 101

/** The published types of ws do not include `closeTimeout` yet. */
const SOCKET_OPTIONS = {
  noServer: true,
  clientTracking: false,
  perMessageDeflate: false,
  maxPayload: SUBSCRIBER_MESSAGE_BYTES_MAX,
  closeTimeout: SOCKET_CLOSE_TIMEOUT_MS,
  handleProtocols: chosenProtocol,
}

interface Stream {
  readonly attach: AttachSink
  readonly beginsAfter: number | undefined
}

/** Lets `app` handle the upgrade requests of `server`. */
export function serveSockets(app: App, server: http.Server, clock: Clock): void {
  /** The stream of the request that is being upgraded. An upgrade takes no time, so there is only one. */
  let opening: Stream | null = null
  const { ws } = websocketify(app)
  ws.use(({ req, websocket }) => {
    const stream = opening
    opening = null
    if (stream !== null) connect(websocket, req.socket, clock, stream, req)
  })
  ws.listen(SOCKET_OPTIONS)
  const webSockets = must(ws.server, 'koa-websocket has a server')
  webSockets.on('headers', (lines) => {
    if (opening?.beginsAfter !== undefined) lines.push(`${SINCE_HEADER}: ${opening.beginsAfter}`)
  })
  const listener = app.listener()
  server.on('upgrade', (request: IncomingMessage, duplex: Duplex, head: Buffer) => {
    // The stream of an upgrade request is the socket of the connection itself, plain or TLS.
    const socket = duplex as Socket
    const deadline = limitHandshake(socket, clock)
    const response = responseOn(request, socket)
    if (response === null) return
    upgrades.set(request, (attach, beginsAfter) => {
      if (socket.destroyed || !socket.writable) return false
      response.detachSocket(socket)
      response.statusCode = SWITCHING_PROTOCOLS
      opening = { attach, beginsAfter }
      try {
        webSockets.handleUpgrade(request, socket, head, (webSocket) =>
          webSockets.emit('connection', webSocket, request),
        )
      } catch {
        // koa-websocket cannot parse every URL that Node.js accepts.
        socket.destroy()
      }
      // If the stream is still there, the handshake was not completed.
      const isOpen = opening === null
      opening = null
      if (isOpen) deadline.cancel()
      return isOpen
    })
    listener(request, response)
  })
}

/**
 * Closes the connection, unless the timer is canceled. The listener no longer watches it, and the client may never read a response that
 * rejects the handshake.
 */
function limitHandshake(socket: Socket, clock: Clock): Timer {
  const deadline = clock.after(ANSWER_TIMEOUT_MS, () => socket.destroy(), { unref: true })
  // This listener keeps its scope in memory for as long as the socket is open. The scope must therefore not contain the request.
  socket.once('close', () => deadline.cancel())
  return deadline
}

function connect(
  webSocket: WebSocket,
  socket: Socket,
  clock: Clock,
  { attach, beginsAfter }: Stream,
  request: IncomingMessage,
): void {
  const hasHeartbeats = wantsHeartbeats(request) && webSocket.protocol === STREAM_PROTOCOL
  const sink = new SocketSink(webSocket, socket, hasHeartbeats, wantsParts(request))
  if (hasHeartbeats) webSocket.send(heartbeatsPromise(clock))
  if (webSocket.protocol === STREAM_PROTOCOL) sink.sendPosition(beginsAfter ?? null)
  const subscriber = attach(sink)
  let heardMs = clock.monotonicMs()
  const sweepMs = hasHeartbeats ? FREQUENT_HEARTBEAT_MS : SOCKET_SWEEP_INTERVAL_MS
  let sweepCount = 0
  const sweep = (): void => {
    const nowMs = clock.monotonicMs()
    if (nowMs - heardMs >= SOCKET_SILENCE_MAX_MS) {
      subscriber?.close(STREAM_ENDS.silent)
      return
    }
    // By the clock, a timer that fires a little early would delay the ping until the next sweep.
    sweepCount += 1
    const isPingDue = sweepCount % Math.floor(STREAM_HEARTBEAT_MS / sweepMs) === 0
    if (isPingDue) sink.ping()
    if (isPingDue || hasHeartbeats) sink.sendPosition(subscriber?.caughtUpTo?.() ?? null)
  }
  const sweeps = clock.every(sweepMs, sweep, { unref: true })
  const heard = (): void => {
    heardMs = clock.monotonicMs()
  }
  webSocket.on('pong', heard).on('ping', heard).on('message', heard)
  // On a protocol error, ws has already sent the right close frame.
  webSocket.on('error', () => subscriber?.close(STREAM_ENDS.left))
  webSocket.on('close', () => {
    sweeps.cancel()
    subscriber?.close(STREAM_ENDS.left)
  })
}

/**
 * A response for a request whose socket was detached for an upgrade. It is used to reject the handshake. Null if the socket still has an
 * earlier response, for example because there were too many pipelined requests. The connection is then closed.
 */
function responseOn(request: IncomingMessage, socket: Socket): http.ServerResponse | null {
  const response = new http.ServerResponse(request)
  const onError = (): void => void socket.destroy()
  socket.on('error', onError)
  try {
    response.assignSocket(socket)
  } catch {
    socket.destroySoon()
    return null
  }
  response.shouldKeepAlive = false
  response.on('finish', () => socket.destroySoon())
  return response
}

class SocketSink implements EventSink {
  readonly #webSocket: WebSocket
  readonly #socket: Socket
  readonly #hasHeartbeats: boolean
  readonly #wantsParts: boolean
  #isHeldBack = false
  #bytesSincePing = 0

  constructor(webSocket: WebSocket, socket: Socket, hasHeartbeats: boolean, hasParts: boolean) {
    this.#wantsParts = hasParts
    this.#hasHeartbeats = hasHeartbeats
    this.#webSocket = webSocket
    this.#socket = socket
  }

  send(frame: EventFrame, onSent: () => void): void {
    if (this.#webSocket.readyState !== this.#webSocket.OPEN) return
    this.#sendTogether()
    // All subscribers share the encoded message. WebSocket.send() would encode it for each of them.
    const message = this.#isStream ? frame.streamMessage : frame.message
    const isLong = this.#hasHeartbeats && message.length >= LONG_MESSAGE_BYTES
    const onWritten = (error?: Error | null): void => {
      if (error === undefined || error === null) onSent()
    }
    if (isLong && this.#wantsParts) this.#sendParts(frame.stream, onWritten)
    else {
      if (isLong) this.#webSocket.send(`${LONG_MESSAGE_COMMENT}\n\n`)
      this.#socket.write(message, onWritten)
    }
    this.#bytesSincePing += message.length
    if (this.#bytesSincePing >= SOCKET_PING_INTERVAL_BYTES) this.ping()
  }

  #sendParts(text: Buffer, onWritten: (error?: Error) => void): void {
    for (let start = 0, end; start < text.length; start = end) {
      end = start + PART_BYTES_MAX
      // Each part must be valid UTF-8, so the next one cannot begin with one of the up to three continuation bytes of a character.
      for (let left = 3; left > 0 && (text[end] ?? 0) >> 6 === 0b10; left -= 1) end -= 1
      this.#webSocket.send(text.subarray(start, end), { binary: false }, end < text.length ? undefined : onWritten)
    }
  }

  get #isStream(): boolean {
    return this.#webSocket.protocol === STREAM_PROTOCOL
  }

  /** Sends everything from this turn of the event loop with one system call. */
  #sendTogether(): void {
    if (this.#isHeldBack) return
    this.#isHeldBack = true
    this.#socket.cork()
    process.nextTick(() => {
      this.#isHeldBack = false
      this.#socket.uncork()
    })
  }

  /** Lets the client resume from here even if it has not received anything. Clients without a subprotocol do not expect such messages. */
  sendPosition(position: number | null): void {
    if (this.#isStream) this.#webSocket.send(heartbeatOf(position))
    else if (this.#webSocket.protocol === EVENT_PROTOCOL && position !== null)
      this.#webSocket.send(JSON.stringify({ type: 'position', id: position }))
  }

  close(end: StreamEnd): void {
    if (this.#isStream) this.#webSocket.send(closeMessage(end))
    this.#webSocket.close(end.code, end.reason)
  }

  ping(): void {
    this.#bytesSincePing = 0
    this.#webSocket.ping()
  }
}
