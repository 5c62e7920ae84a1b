// Decides when a listener serves the connections that it has accepted. See docs/architecture/requests.md.
//
// Node.js accepts only one connection in each turn of the event loop. If each were served at once, every turn would be long, and thousands of
// clients would need a minute to connect. In an overload, clients give up while they wait, and open new connections. Serving those in order
// would keep the node busy with useless work, even after the load has fallen.
import type { Server, Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import type { Clock } from '../../base/clock.ts'
import { Fifo } from '../../base/fifo.ts'
import { LISTEN_BACKLOG } from '../../contract/limits.ts'
import type { ListenerRoom } from './connection-room.ts'
import { GONE_CONNECTION_MS_MAX, NEWEST_PER_OLDEST, PAUSE_MS_MIN } from './deadlines.ts'
import type { NodeLoad } from './node-load.ts'
import { socketInternals } from './socket-internals.ts'

/** While connections keep arriving, this many are accepted before any are served. */
const BATCH_COUNT_MAX = 64
/** In an overload, the kernel keeps only this many waiting, so that they are still fresh when they are accepted. */
const SHORT_BACKLOG = 128
/** An overloaded listener serves some connections this often. While the node thrashes, it serves two, and waits longer the more is wasted. */
const PACE_MS = 20
/** Clients also give up because of that pace, so it must not last. Each round serves one more after this time. */
const PACE_STEP_MS = 2_000
/** For each connection that is served, so that other work gets its turn. */
const DROPPED_COUNT_MAX = 256

export interface Accepting {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>
  readonly room: ListenerRoom
  /** Sockets that are accepted beyond the room. */
  readonly extraCount?: number
  /** Runs a callback in the next turn of the event loop. */
  readonly schedule?: (callback: () => void) => void
  /** Absent if the requests of this listener wait in no line. */
  readonly nodeLoad?: NodeLoad | undefined
  /** Called for each connection that is closed because its client has left. Nothing that it has sent runs. */
  readonly onDropped?: () => void
}

/**
 * Call this after all listeners for `connection` have been added. Returns a function that serves the waiting connections at once. Without
 * it, closing the port drops them.
 */
export function acceptInBatches(server: Server, options: Accepting): () => void {
  const { clock, extraCount = 0, nodeLoad, onDropped, room, schedule = setImmediate } = options
  const listeners = server.listeners('connection') as ((this: Server, socket: Socket) => void)[]
  const waiting = new Fifo<Socket>()
  let arrivedCount = 0
  /** How long connections have been waiting without a break, here or in the kernel, as of `turnMs`. Null if none is waiting. */
  let busyMs: number | null = null
  let turnMs = 0
  let servedMs = 0
  /** Set while it serves few because the node thrashes. */
  let pacedSinceMs: number | null = null
  /** It has been behind while clients gave up, and connections have been waiting ever since. */
  let isOverloaded = false
  let overloadedMs = -Infinity

  /** A crowd that comes back soon after an overload is still part of it. */
  const wasOverloaded = (): boolean => turnMs - overloadedMs < GONE_CONNECTION_MS_MAX
  const isBehind = (): boolean => (busyMs ?? 0) > (wasOverloaded() ? PAUSE_MS_MIN : GONE_CONNECTION_MS_MAX)

  function setOverloaded(isNow: boolean): void {
    if (isNow !== isOverloaded) socketInternals.setBacklog(server, isNow ? SHORT_BACKLOG : LISTEN_BACKLOG)
    if (isOverloaded) overloadedMs = turnMs
    isOverloaded = isNow
  }

  /** Returns false if it was dropped. */
  function serve(socket: Socket): boolean {
    const state = !server.listening ? 'silent' : isBehind() ? socketInternals.stateOf(socket) : 'connected'
    if (state !== 'connected') {
      socket.destroy()
      if (state === 'silent') return false
      setOverloaded(true)
      onDropped?.()
      return false
    }
    // TLS would pause the sockets that it creates.
    Object.assign(server, { pauseOnConnect: false })
    for (const listener of listeners) listener.call(server, socket)
    if (!(server instanceof TlsServer)) socket.resume()
    Object.assign(server, { pauseOnConnect: true })
    return true
  }

  function serveOne(end: 'shift' | 'pop'): void {
    for (let count = 0; count < DROPPED_COUNT_MAX; count += 1) {
      const socket = waiting[end]()
      if (socket === undefined || serve(socket)) return
    }
  }

  function serveAll(): void {
    while (waiting.length > 0) serveOne('shift')
  }

  function takeTurn(seenCount = 0): void {
    const nowMs = clock.monotonicMs()
    busyMs = (busyMs ?? 0) + Math.min(nowMs - turnMs, PAUSE_MS_MIN)
    turnMs = nowMs
    if (isOverloaded) nodeLoad?.noteCrowd(nowMs)
    const count = arrivedCount
    const isArriving = count > seenCount
    const thrashing = nodeLoad?.thrashingAt(nowMs) ?? 0
    if (thrashing > 0 && (isBehind() || wasOverloaded())) setOverloaded(true)
    const paceMs = PACE_MS * Math.max(1, thrashing)
    const isDue = isOverloaded ? nowMs - servedMs >= paceMs : count >= BATCH_COUNT_MAX
    if (isArriving && !isDue) return void schedule(() => takeTurn(count))
    arrivedCount = 0
    servedMs = nowMs
    pacedSinceMs = isOverloaded && thrashing > 0 ? (pacedSinceMs ?? nowMs) : null
    const newestCount =
      pacedSinceMs === null ? NEWEST_PER_OLDEST : 1 + Math.floor((nowMs - pacedSinceMs) / PACE_STEP_MS)
    if (isOverloaded) {
      for (let left = newestCount; left > 0; left -= 1) serveOne('pop')
      serveOne('shift')
    } else serveAll()
    if (!isArriving && waiting.length === 0) {
      busyMs = pacedSinceMs = null
      setOverloaded(false)
    } else if (pacedSinceMs !== null) clock.after(paceMs, () => takeTurn(), { unref: true })
    else schedule(() => takeTurn())
  }

  // Node.js reads these for each new connection.
  Object.assign(server, { pauseOnConnect: true })
  Object.defineProperty(server, 'maxConnections', { get: () => room.countMax + extraCount })
  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    room.count += 1
    socket.once('close', () => (room.count -= 1))
    waiting.push(socket)
    arrivedCount += 1
    if (busyMs !== null) return
    ;[busyMs, turnMs] = [0, clock.monotonicMs()]
    schedule(() => takeTurn())
  })
  return serveAll
}
