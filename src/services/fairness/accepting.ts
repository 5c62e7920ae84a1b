// Makes a listener accept connections quickly, as long as it has room for them. Node.js accepts only one in each turn of the event loop.
// If each were served at once, every turn would be long, and thousands of clients would need a minute to connect.
import type { Server, Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import type { ListenerRoom } from './connection-room.ts'

/** While connections keep arriving, this many are accepted before they are served together. */
const BATCH_COUNT_MAX = 64

/**
 * Call this after all listeners for `connection` have been added. `extraCount` sockets are accepted beyond the room. Returns a function that
 * serves the current batch at once. Without it, closing the port drops that batch.
 */
export function acceptInBatches(server: Server, room: ListenerRoom, extraCount = 0): () => void {
  const listeners = server.listeners('connection') as ((this: Server, socket: Socket) => void)[]
  const waiting: Socket[] = []
  const serve = (seenCount: number): void => {
    if (waiting.length > seenCount && waiting.length < BATCH_COUNT_MAX) return void setImmediate(serve, waiting.length)
    // TLS would pause the sockets that it creates.
    Object.assign(server, { pauseOnConnect: false })
    for (const socket of waiting.splice(0)) {
      if (!server.listening) socket.destroy()
      else for (const listener of listeners) listener.call(server, socket)
      if (!(server instanceof TlsServer)) socket.resume()
    }
    Object.assign(server, { pauseOnConnect: true })
  }
  // Node.js reads these for each new connection.
  Object.assign(server, { pauseOnConnect: true })
  Object.defineProperty(server, 'maxConnections', { get: () => room.countMax + extraCount })
  server.removeAllListeners('connection').on('connection', (socket: Socket) => {
    room.count += 1
    socket.once('close', () => (room.count -= 1))
    if (waiting.push(socket) === 1) setImmediate(serve, 0)
  })
  return () => serve(waiting.length)
}
