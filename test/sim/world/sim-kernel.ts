// The sockets of a simulated process whose work takes time. Connections wait in the kernel's queue, and one is accepted in each turn.
import type { Server } from 'node:net'
import { Duplex } from 'node:stream'
import type { Clock } from '../../../src/base/clock.ts'
import { Fifo } from '../../../src/base/fifo.ts'
import { socketInternals } from '../../../src/services/admission/connections/socket-internals.ts'
import { replaceMethod } from '../replace-method.ts'
import type { ProcessClock } from './sim-clock.ts'
import { COSTS_MS } from './sim-loop.ts'

/** The default of Linux. A slower node gets a shorter queue, so that it takes as long to empty. */
const BACKLOG_MAX = 4_096
/** A client whose handshake was ignored repeats it after this time. */
const HANDSHAKE_RETRY_MS = 1_000
const LATENCY_MS = 0.25

/** How many connections each simulated server wants to let wait. */
const backlogs = new WeakMap<Server, number>()

/** The client's end of a connection. */
export interface ClientSocket {
  send(text: string): void
  close(): void
}

export interface ClientEvents {
  onData(text: string): void
  /** The node has closed the connection, or has died. */
  onClose(): void
}

/** The node's end of a connection. */
class SimSocket extends Duplex {
  readonly remoteAddress = '127.0.0.1'
  readonly remotePort: number
  bytesRead = 0
  bytesWritten = 0
  #hasClientLeft = false
  readonly #process: ProcessClock
  readonly #toClient: (text: string | null) => void
  #unread = ''
  #isReading = false
  #isPolled = false
  #isServed = false
  #isReset = false

  constructor(process: ProcessClock, port: number, toClient: (text: string | null) => void) {
    super()
    this.#process = process
    this.remotePort = port
    this.#toClient = toClient
  }

  get state(): ReturnType<typeof socketInternals.stateOf> {
    if (!this.#hasClientLeft) return 'open'
    return this.#unread === '' ? 'silent' : 'closed'
  }

  /** Null: the client has closed the connection. */
  arrive(text: string | null): void {
    if (text === null) this.#hasClientLeft = true
    else this.#unread += text
    this.#poll()
  }

  #poll(): void {
    if (this.#isPolled || !this.#isReading || (this.#unread === '' && !this.#hasClientLeft)) return
    this.#isPolled = true
    this.#process.run(() => {
      const text = this.#unread
      ;[this.#unread, this.#isPolled, this.#isReading] = ['', false, false]
      if (this.destroyed) return
      if (text !== '') this.#process.spend(COSTS_MS.read + text.length * COSTS_MS.readByte)
      this.bytesRead += text.length
      this.push(text === '' ? null : Buffer.from(text))
    })
  }

  override _read(): void {
    if (!this.#isServed) this.#process.spend(COSTS_MS.serve)
    this.#isServed = this.#isReading = true
    this.#poll()
  }

  override _writev(chunks: { chunk: Buffer }[], done: (error?: Error) => void): void {
    if (this.#isReset) return done(Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }))
    const text = chunks.map(({ chunk }) => chunk.toString()).join('')
    if (text === '') return done()
    this.#process.spend(COSTS_MS.write)
    this.bytesWritten += text.length
    this.#isReset = this.#hasClientLeft
    this.#toClient(text)
    done()
  }

  override _final(done: () => void): void {
    this.#toClient(null)
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#process.spend(COSTS_MS.close)
    this.#toClient(null)
    done(error)
  }

  destroySoon(): void {
    this.end(() => this.destroy())
  }

  setKeepAlive(): void {}

  setNoDelay(): void {}

  setTimeout(): void {}
}

/** Takes the place of the port of a server. Create it before the server starts. */
export class SimPort {
  readonly #clock: Clock
  readonly #process: ProcessClock
  readonly #slowness: number
  readonly #server: Server
  readonly #queue = new Fifo<SimSocket>()
  readonly #clients = new Set<ClientEvents>()
  #connectionCount = 0

  constructor(clock: Clock, slowness: number, process: ProcessClock, server: Server) {
    this.#slowness = slowness
    this.#clock = clock
    this.#process = process
    this.#server = server
    backlogs.set(server, BACKLOG_MAX)
    // An HTTP server would start a real timer.
    server.removeAllListeners('listening')
    Object.defineProperty(server, 'listening', { value: true })
    const listen = (): Server => (queueMicrotask(() => server.emit('listening')), server)
    Object.assign(server, { listen, address: () => ({ port: 1 }) })
  }

  connect(events: ClientEvents): ClientSocket {
    const socket = new SimSocket(this.#process, (this.#connectionCount += 1), (text) => {
      if (!this.#clients.has(events)) return
      this.#clock.after(LATENCY_MS, () => {
        if (text === null) this.#disconnect(events)
        else if (this.#clients.has(events)) events.onData(text)
      })
    })
    const shakeHands = (): void => {
      if (!this.#clients.has(events)) return
      if (this.#queue.length >= Math.min(BACKLOG_MAX, backlogs.get(this.#server) ?? 0) / this.#slowness)
        return void this.#clock.after(HANDSHAKE_RETRY_MS, shakeHands)
      this.#queue.push(socket)
      if (this.#queue.length === 1) this.#acceptLater()
    }
    this.#clients.add(events)
    shakeHands()
    return {
      send: (text) => socket.arrive(text),
      close: () => {
        this.#clients.delete(events)
        socket.arrive(null)
      },
    }
  }

  /** Call this when the process has died. */
  close(): void {
    for (const events of this.#clients) this.#clock.after(LATENCY_MS, () => this.#disconnect(events))
  }

  #disconnect(events: ClientEvents): void {
    if (this.#clients.delete(events)) events.onClose()
  }

  #acceptLater(): void {
    this.#process.run(() => {
      this.#process.spend(COSTS_MS.accept)
      const socket = this.#queue.shift()
      if (this.#queue.length > 0) this.#acceptLater()
      this.#server.emit('connection', socket)
    })
  }
}

// These need a real socket or port.
replaceMethod(
  socketInternals,
  'stateOf',
  (real) => (socket) => (socket instanceof SimSocket ? socket.state : real(socket)),
)
replaceMethod(socketInternals, 'setBacklog', (real) => (server, countMax) => {
  if (backlogs.has(server)) backlogs.set(server, countMax)
  else real(server, countMax)
})
