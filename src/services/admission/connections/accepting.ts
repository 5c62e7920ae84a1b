// Decides when a listener serves the connections that it has accepted. See docs/architecture/requests.md.
//
// Node.js accepts only one connection in each turn of the event loop. If each were served at once, every turn would be long, and thousands of
// clients would need a minute to connect. In an overload, clients give up while they wait, and open new connections. Serving those in order
// would keep the node busy with useless work, even after the load has fallen.
import type { Server, Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import type { Clock } from '../../../base/clock.ts'
import { Fifo } from '../../../base/fifo.ts'
import { LISTEN_BACKLOG } from '../../../contract/limits.ts'
import { GIVING_UP_MS_MIN, GONE_CONNECTION_MS_MAX, NEWEST_PER_OLDEST, PAUSE_MS_MIN } from '../deadlines.ts'
import type { NodeLoad } from '../node-load.ts'
import type { ListenerCapacity } from './connection-capacity.ts'
import { socketInternals } from './socket-internals.ts'

/** While connections keep arriving, this many are accepted before any are served. */
const BATCH_COUNT_MAX = 64
/** In an overload, the kernel keeps only this many waiting, so that they are still fresh when they are accepted. */
const SHORT_BACKLOG = 128
/** An overloaded listener serves some connections this often. While the node thrashes, it serves two, and waits longer the more is wasted. */
const THROTTLE_MS = 20
/** Clients also give up because of that throttling, so it must not last. Each round serves one more after this time. */
const THROTTLE_STEP_MS = 2_000
/** For each connection that is served, so that other work gets its turn. */
const DROPPED_COUNT_MAX = 256
/** This many closed connections in a row make a listener suspicious. */
const CLOSED_COUNT_MIN = 16

/**
 * Here, a client that has given up looks like one that has only closed its side, and waits for its reply. So if the oldest connections are
 * closed, the listener is only `suspicious`, and serves the newest first. If the node also sees clients give up, the listener is
 * `overloaded`, and drops the closed connections. Both last until no connection waits.
 */
type Load = 'normal' | 'suspicious' | 'overloaded'

export interface Accepting {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>
  readonly capacity: ListenerCapacity
  /** Sockets that are accepted beyond the capacity. */
  readonly extraCount?: number
  /** Runs a callback in the next turn of the event loop. */
  readonly schedule?: (callback: () => void) => void
  /** Absent if the requests of this listener wait in no queue. */
  readonly nodeLoad?: NodeLoad | undefined
  /** Called for each connection that is closed because its client has left. Nothing that it has sent runs. */
  readonly onDropped?: () => void
}

/**
 * Call this after all listeners for `connection` have been added. Returns a function that serves the waiting connections at once. Without
 * it, closing the port drops them.
 */
export function acceptInBatches(server: Server, options: Accepting): () => void {
  const { clock, extraCount = 0, nodeLoad, onDropped, capacity, schedule = setImmediate } = options
  const listeners = server.listeners('connection') as ((this: Server, socket: Socket) => void)[]
  const waiting = new Fifo<Socket>()
  let arrivedCount = 0
  /** How long connections have been waiting without a break, here or in the kernel, as of `turnMs`. Null if none is waiting. */
  let busyMs: number | null = null
  let turnMs = 0
  let servedMs = 0
  /** Set while it serves few because the node thrashes. */
  let throttledSinceMs: number | null = null
  let load: Load = 'normal'
  /** How many connections in a row were closed. */
  let closedCount = 0
  /** When its load was last not normal. */
  let crowdedMs = -Infinity

  /** A crowd that comes back soon after an overload is still part of it. */
  const wasCrowded = (): boolean => turnMs - crowdedMs < GONE_CONNECTION_MS_MAX
  const isBehind = (): boolean => (busyMs ?? 0) > (wasCrowded() ? PAUSE_MS_MIN : GONE_CONNECTION_MS_MAX)

  function setLoad(next: Load): void {
    if (next !== load) socketInternals.setBacklog(server, next === 'normal' ? LISTEN_BACKLOG : SHORT_BACKLOG)
    if (load !== 'normal') crowdedMs = turnMs
    load = next
    closedCount = 0
  }

  function mustDrop(socket: Socket): boolean {
    if (!server.listening) return true
    if (!isBehind()) return false
    const state = socketInternals.stateOf(socket)
    if (state === 'silent') return true
    closedCount = state === 'closed' ? closedCount + 1 : 0
    if (load === 'normal' && closedCount === CLOSED_COUNT_MIN) setLoad('suspicious')
    if (load === 'suspicious' && nodeLoad?.areClientsGivingUp(clock.monotonicMs()) === true) setLoad('overloaded')
    if (state === 'open' || load !== 'overloaded') return false
    onDropped?.()
    return true
  }

  function serve(socket: Socket): void {
    // TLS would pause the sockets that it creates.
    Object.assign(server, { pauseOnConnect: false })
    for (const listener of listeners) listener.call(server, socket)
    if (!(server instanceof TlsServer)) socket.resume()
    Object.assign(server, { pauseOnConnect: true })
  }

  function serveOne(end: 'oldest' | 'newest'): void {
    for (let count = 0; count < DROPPED_COUNT_MAX; count += 1) {
      const socket = end === 'oldest' ? waiting.shift() : waiting.pop()
      if (socket === undefined) return
      if (!mustDrop(socket)) return serve(socket)
      socket.destroy()
    }
  }

  function serveAll(): void {
    while (waiting.length > 0) serveOne('oldest')
  }

  function takeTurn(seenCount = 0): void {
    const nowMs = clock.monotonicMs()
    busyMs = (busyMs ?? 0) + Math.min(nowMs - turnMs, PAUSE_MS_MIN)
    turnMs = nowMs
    if (load !== 'normal') nodeLoad?.noteCrowd(nowMs)
    const count = arrivedCount
    const isArriving = count > seenCount
    const thrashing = nodeLoad?.thrashingAt(nowMs) ?? 0
    // A longer wait would hide that clients give up, because the node only sees the rest of their timeout.
    if (load === 'normal' && thrashing > 0 && (busyMs > GIVING_UP_MS_MIN || wasCrowded())) setLoad('suspicious')
    const throttleMs = THROTTLE_MS * Math.max(1, thrashing)
    // A suspicious listener accepts many more than it serves, so that it soon reaches the fresh connections.
    const isDue = load === 'overloaded' ? nowMs - servedMs >= throttleMs : count >= BATCH_COUNT_MAX
    if (isArriving && !isDue) return void schedule(() => takeTurn(count))
    arrivedCount = 0
    servedMs = nowMs
    // A single short burst may come from a neighbor of the tenant whose clients give up.
    const hasCrowd = load !== 'normal' && (isBehind() || wasCrowded() || throttledSinceMs !== null)
    throttledSinceMs = hasCrowd && thrashing > 0 ? (throttledSinceMs ?? nowMs) : null
    const newestCount =
      throttledSinceMs === null ? NEWEST_PER_OLDEST : 1 + Math.floor((nowMs - throttledSinceMs) / THROTTLE_STEP_MS)
    if (load === 'normal') serveAll()
    else {
      for (let left = newestCount; left > 0; left -= 1) serveOne('newest')
      serveOne('oldest')
    }
    if (!isArriving && waiting.length === 0) {
      busyMs = throttledSinceMs = null
      setLoad('normal')
    } else if (throttledSinceMs !== null) clock.after(throttleMs, () => takeTurn(), { unref: true })
    else schedule(() => takeTurn())
  }

  // Node.js reads these for each new connection.
  Object.assign(server, { pauseOnConnect: true })
  Object.defineProperty(server, 'maxConnections', { get: () => capacity.countMax + extraCount })
  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    capacity.count += 1
    socket.once('close', () => (capacity.count -= 1))
    waiting.push(socket)
    arrivedCount += 1
    if (busyMs !== null) return
    ;[busyMs, turnMs] = [0, clock.monotonicMs()]
    schedule(() => takeTurn())
  })
  return serveAll
}
