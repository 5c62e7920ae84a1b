// Limits the resources that connections can use: the number of concurrent requests on one connection, the time that a response waits
// for a client that does not read it, and the memory for incomplete headers and for waiting requests on all connections.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../base/clock.ts'
import { ERRORS } from '../contract/errors.ts'
import type { ErrorCode } from '../contract/errors.ts'
import { DOWNLOAD_STALL_MS_MAX, HEADER_BYTES_MAX, PIPELINED_REQUESTS_MAX } from '../contract/limits.ts'
import type { Owner } from '../services/admission/memory/byte-budget.ts'
import { HEAP_SHARES } from '../services/admission/memory/client-memory.ts'
import type { LimitKey } from '../services/monitoring/limit-list.ts'
import { errorBody } from './middleware/errors.ts'
import { memoryOfRequest, ownersOfSockets } from './request-memory.ts'

/** Limits for unfinished request headers and for pipelined requests that wait for earlier ones, across all connections of a listener. They are lower if the heap is small. */
export const UNFINISHED_HEADERS_BYTES_MAX = 32 * 1024 * 1024
const WAITING_REQUESTS_BYTES_MAX = 128 * 1024 * 1024

/** About 15 waiting requests. In a flood, such a connection is spared until the closed ones hold twice the limit. */
const SHORT_PIPELINE_BYTES_MAX = 128 * 1024

/** How often connections are checked for unread responses and incomplete headers. */
const SWEEP_INTERVAL_MS = 250

/** The heap that a chunk needs, even if it contains only one byte. */
const CHUNK_BYTES = 200

const REFUSED_CODE = 'OVERLOADED'

/** Shell scripts do not expect an interim response, so a connection only gets one after this long without any. */
const PROBE_AFTER_MS = 1_000
/** Old clients in Go accept at most five interim responses. */
const TLS_PROBES_MAX = 3
const probeCounts = new WeakMap<ServerResponse, number>()

/** Call this if the work for a response should end when its client leaves. */
export const probeClientOf = (response: ServerResponse): void =>
  void probeCounts.set(response, probeCounts.get(response) ?? 0)

const downloads = new WeakMap<ServerResponse, () => boolean>()

/** Gives the client much longer to read a file. It gets no more time once `mayContinue` is false. */
export const allowSlowDownload = (response: ServerResponse, mayContinue: () => boolean): void =>
  void downloads.set(response, mayContinue)

interface Held {
  /** Bytes that the socket had received when its latest request ended. */
  bytesBefore: number
  /** Responses that are not finished yet. */
  readonly underWay: ServerResponse[]
  /** Memory for the requests that had to wait for an earlier one. Those that were rejected count until the connection is closed. */
  waitingBytes: number
  /** When the connection was opened or its latest request was answered. */
  sinceMs: number
  /** The result of sentBytesOf() at the latest check, and when it last changed. */
  sentBytes: number
  unreadSinceMs: number
}

export interface GuardOptions {
  /** A connection is closed if the client does not read its response for this long. */
  readonly answerTimeoutMs: number
  /** The limit of the heap. Default: none. */
  readonly heapBytes?: number
  /** Called when a limit closes a connection. */
  readonly onLimit?: (owner: Owner, limit: LimitKey) => void
}

export class ConnectionGuard {
  readonly #clock: Clock
  readonly #answerTimeoutMs: number
  readonly #onLimit: GuardOptions['onLimit']
  readonly #sockets = new Map<Socket, Held>()
  readonly #unfinishedBytesMax: number
  readonly #waitingBytesMax: number
  /** For the waiting requests of all connections. */
  #waitingBytes = 0
  /** For the waiting requests of connections that were just closed. They stay in memory until this turn of the event loop ends. */
  #closingBytes = 0
  #sweep: Timer | undefined

  constructor(clock: Clock, options: GuardOptions) {
    const { answerTimeoutMs, heapBytes = Number.POSITIVE_INFINITY } = options
    this.#clock = clock
    this.#onLimit = options.onLimit
    this.#answerTimeoutMs = answerTimeoutMs
    this.#unfinishedBytesMax = Math.min(UNFINISHED_HEADERS_BYTES_MAX, heapBytes * HEAP_SHARES.unfinishedHeaders)
    this.#waitingBytesMax = Math.min(WAITING_REQUESTS_BYTES_MAX, heapBytes * HEAP_SHARES.pipelined)
  }

  start(): void {
    const intervalMs = Math.min(SWEEP_INTERVAL_MS, this.#answerTimeoutMs)
    this.#sweep = this.#clock.every(
      intervalMs,
      () => {
        this.#closeUnread()
        this.#probeClients()
        this.#bound(this.#unfinishedBytesMax, unfinishedBytesOf)
      },
      { unref: true },
    )
  }

  stop(): void {
    this.#sweep?.cancel()
  }

  /** `socket` is the one that responses are written to. With TLS, this is the TLSSocket. */
  watch(socket: Socket): void {
    const underWay: ServerResponse[] = []
    const nowMs = this.#clock.monotonicMs()
    const counts = { bytesBefore: socket.bytesRead, sentBytes: 0, waitingBytes: 0 }
    this.#sockets.set(socket, { ...counts, underWay, sinceMs: nowMs, unreadSinceMs: nowMs })
    socket.once('close', () => {
      this.release(socket)
      // After a CONNECT request, Node.js does not close the responses that wait for earlier ones, and their handlers would wait forever.
      for (const response of underWay.slice()) response.destroy()
    })
  }

  /** Stops watching a socket that has become a WebSocket. WebSockets are pinged and have their own limits. */
  release(socket: Socket): void {
    this.#waitingBytes -= this.#sockets.get(socket)?.waitingBytes ?? 0
    this.#sockets.delete(socket)
  }

  /**
   * Returns whether to process the request. Responses are sent in the order of the requests, so pipelined requests have to wait in
   * memory. If there are too many, the request is rejected and the connection is closed.
   */
  admit(request: IncomingMessage, response: ServerResponse): boolean {
    const { socket } = request
    const held = this.#sockets.get(socket)
    if (held === undefined) return !socket.destroyed
    const waitingBytes = response.socket === null ? memoryOfRequest(request) : 0
    held.waitingBytes += waitingBytes
    this.#waitingBytes += waitingBytes
    // At once, because thousands of requests can arrive in one turn of the event loop.
    const closingBytesMax = this.#waitingBytesMax * (held.waitingBytes > SHORT_PIPELINE_BYTES_MAX ? 1 : 2)
    if (waitingBytes > 0 && this.#closingBytes > closingBytesMax) this.#closeForMemory(socket)
    if (this.#waitingBytes > this.#waitingBytesMax) this.#bound(this.#waitingBytesMax, (_, one) => one.waitingBytes)
    if (socket.destroyed) return false
    if (held.underWay.length >= PIPELINED_REQUESTS_MAX) {
      this.#note(socket, 'pipeline')
      refuse(response)
      return false
    }
    held.underWay.push(response)
    response.once('close', () => {
      held.underWay.splice(held.underWay.indexOf(response), 1)
      held.waitingBytes -= waitingBytes
      if (this.#sockets.has(socket)) this.#waitingBytes -= waitingBytes
      // If this response was still queued behind an earlier one, Node.js would wait forever for it to finish. So the connection ends when the
      // response reaches the front of the queue.
      if (!response.writableFinished) response.once('socket', () => socket.destroySoon())
      // Until a request has arrived completely, Node.js keeps its headers, even if it has already been answered.
      if (request.complete) held.bytesBefore = socket.bytesRead
      else request.once('end', () => (held.bytesBefore = socket.bytesRead))
      held.sinceMs = this.#clock.monotonicMs()
    })
    return true
  }

  /** Call this if Node.js has rejected a request. */
  noteClientError(socket: Socket, code: ErrorCode): void {
    // Browsers and load balancers open connections that they never use.
    if (code === 'BAD_REQUEST' || socket.bytesRead === 0) return
    if (code === 'REQUEST_TIMEOUT' && this.isBusy(socket)) this.#note(socket, 'requestTime')
    // Behind a proxy, the previous request can be from another tenant.
    else this.#onLimit?.(null, code === 'REQUEST_TIMEOUT' ? 'headersTime' : 'headers')
  }

  #note(socket: Socket, limit: LimitKey): void {
    this.#onLimit?.(ownersOfSockets.get(socket) ?? null, limit)
  }

  /** Whether a response to an earlier request is still in progress. */
  isBusy(socket: Socket): boolean {
    return (this.#sockets.get(socket)?.underWay.length ?? 0) > 0
  }

  /** Whether a part of a response has been sent, but not all of it. */
  isAnswering(socket: Socket): boolean {
    return (this.#sockets.get(socket)?.underWay ?? []).some((one) => one.socket !== null && one.headersSent)
  }

  /** The connections without a request since `timeMs`, starting with those that have been idle the longest. */
  idleSince(timeMs: number): Socket[] {
    const idle = [...this.#sockets].filter(
      ([socket, { sinceMs, underWay }]) => underWay.length === 0 && sinceMs <= timeMs && !socket.destroyed,
    )
    return idle.toSorted(([, one], [, other]) => one.sinceMs - other.sinceMs).map(([socket]) => socket)
  }

  /**
   * Closes up to `count` downloads for which any other response would have timed out, because their connections are needed. They are those
   * of the tenant that has the most.
   */
  closeStalledDownloads(count: number): void {
    const latestMs = this.#clock.monotonicMs() - this.#answerTimeoutMs
    const stalled = [...this.#sockets].filter(([socket, held]) => held.unreadSinceMs <= latestMs && !socket.destroyed)
    const byTenant = Map.groupBy(stalled, ([socket]) => ownersOfSockets.get(socket)?.tenantId)
    const [most = []] = [...byTenant.values()].toSorted((one, other) => other.length - one.length)
    most.sort(([, one], [, other]) => one.unreadSinceMs - other.unreadSinceMs)
    for (const [socket] of most.slice(0, count)) this.#close(socket, 'connections')
  }

  /** Sets `Connection: close` on each connection's last pending response, unless the headers were already sent. */
  closeAfterResponses(): void {
    for (const { underWay } of this.#sockets.values()) {
      const last = underWay.at(-1)
      if (last?.headersSent === false) last.shouldKeepAlive = false
    }
  }

  /** Closes the connections that are between two requests. */
  closeIdle(isSpared: (socket: Socket) => boolean): void {
    for (const [socket, { bytesBefore, underWay }] of this.#sockets) {
      if (underWay.length === 0 && socket.bytesRead === bytesBefore && !isSpared(socket)) socket.destroy()
    }
  }

  /**
   * Closes connections whose clients do not read their responses. A timeout of the socket would start again whenever the client sends
   * something, such as a blank line.
   */
  #closeUnread(): void {
    const nowMs = this.#clock.monotonicMs()
    for (const [socket, held] of this.#sockets) {
      // Most connections have nothing to send.
      const sentBytes = socket.writableLength === 0 ? held.sentBytes : sentBytesOf(socket)
      if (socket.writableLength === 0 || sentBytes !== held.sentBytes) {
        held.sentBytes = sentBytes
        held.unreadSinceMs = nowMs
        continue
      }
      const [first] = held.underWay
      const mayContinue = first && downloads.get(first)
      const timeoutMs = Math.max(this.#answerTimeoutMs, mayContinue ? DOWNLOAD_STALL_MS_MAX : 0)
      if (mayContinue?.() === false) socket.destroy()
      else if (nowMs - held.unreadSinceMs >= timeoutMs) this.#close(socket, mayContinue ? 'downloadTime' : 'unreadTime')
    }
  }

  #close(socket: Socket, limit: LimitKey): void {
    this.#note(socket, limit)
    socket.destroy()
  }

  /**
   * A client that has left looks like one that has only closed its side, until it answers data with a reset. That only shows at the next
   * write, which can be empty, except with TLS. HTTP/1.0 has no interim responses.
   */
  #probeClients(): void {
    const nowMs = this.#clock.monotonicMs()
    for (const [socket, { sinceMs, underWay }] of this.#sockets) {
      const [first] = underWay
      if (first === undefined || !socket.readableEnded || !socket.writable || socket.writableLength > 0) continue
      const count = probeCounts.get(first) ?? Infinity
      const isDue =
        count < ('encrypted' in socket ? TLS_PROBES_MAX : 1) && nowMs - sinceMs >= (count + 1) * PROBE_AFTER_MS
      if (isDue && !first.headersSent && first.req.httpVersion === '1.1') {
        probeCounts.set(first, count + 1)
        first.writeContinue()
      } else socket.write('')
    }
  }

  /** If the connections together need more than `bytesMax`, those that need the most are closed. */
  #bound(bytesMax: number, sizeOf: (socket: Socket, held: Held) => number): void {
    const sizes = [...this.#sockets].map(([socket, held]) => ({ socket, sizeBytes: sizeOf(socket, held) }))
    let totalBytes = sizes.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    if (totalBytes <= bytesMax) return
    for (const { socket, sizeBytes } of sizes.toSorted((one, other) => other.sizeBytes - one.sizeBytes)) {
      this.#closeForMemory(socket)
      totalBytes -= sizeBytes
      if (totalBytes <= bytesMax / 2) return
    }
  }

  #closeForMemory(socket: Socket): void {
    const sizeBytes = this.#sockets.get(socket)?.waitingBytes ?? 0
    this.#note(socket, 'waitingMemory')
    this.#closingBytes += sizeBytes
    socket.once('close', () => (this.#closingBytes -= sizeBytes)).destroy()
    discardLaterRequests(socket)
    this.release(socket)
  }
}

/** Node.js parses all that it has read from a closed socket, and would keep each request until the turn ends. It has no public way to stop. */
function discardLaterRequests(socket: Socket): void {
  const { parser } = socket as { parser?: { onIncoming: (request: { upgrade: boolean }) => number } | null }
  if (!parser) return
  parser.onIncoming = (request) => {
    request.upgrade = false
    return 0
  }
}

/** Node.js keeps headers in memory until they are complete, and each chunk of a body until it is read. */
function unfinishedBytesOf(socket: Socket, { bytesBefore, underWay }: Held): number {
  if (underWay.length === 0) return Math.min(socket.bytesRead - bytesBefore, HEADER_BYTES_MAX)
  let chunkCount = 0
  for (const { req } of underWay) {
    if (req.readableLength > 0) chunkCount += (req as unknown as { readableBuffer: unknown[] }).readableBuffer.length
  }
  return chunkCount * CHUNK_BYTES
}

interface Handle {
  readonly writeQueueSize: number
  /** With TLS, the connection that the encrypted bytes are written to. */
  readonly _parent?: Handle
}

/** Changes whenever a client accepts more bytes, even in the middle of a large write. Node.js has no public property for that. */
function sentBytesOf(socket: Socket): number {
  const { _handle: handle } = socket as unknown as { readonly _handle: Handle | null }
  return socket.bytesWritten - socket.writableLength - ((handle?._parent ?? handle)?.writeQueueSize ?? 0)
}

function refuse(response: ServerResponse): void {
  const { status, meaning } = ERRORS[REFUSED_CODE]
  const message = `${meaning}: at most ${PIPELINED_REQUESTS_MAX} requests can be in progress on a connection`
  const body = errorBody(REFUSED_CODE, message)
  response.writeHead(status, {
    Connection: 'close',
    'Content-Type': 'application/json',
    'X-Content-Type-Options': 'nosniff',
    'Retry-After': '1',
    'Content-Length': Buffer.byteLength(body),
  })
  response.end(body)
}
