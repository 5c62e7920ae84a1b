// A TCP proxy that can slow down its connections, freeze them, as if the other end had disappeared, or close them.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Server, Socket } from 'node:net'

export class TcpProxy {
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  #frozen = false
  acceptedCount = 0
  /** Of each connection, in each direction. */
  bytesPerSecond = Infinity

  private constructor(server: Server) {
    this.#server = server
  }

  /** Forwards connections to `targetPort` on 127.0.0.1. */
  static async start(targetPort: number): Promise<TcpProxy> {
    const server = createServer()
    const proxy = new TcpProxy(server)
    server.on('connection', (socket) => proxy.#forward(socket, targetPort))
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    return proxy
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** Stops forwarding data without closing the connections. New connections hang too. */
  freeze(): void {
    for (const socket of this.#sockets) socket.removeAllListeners('data').pause()
    this.#frozen = true
  }

  /** Makes new connections work again. Frozen connections stay frozen. */
  thaw(): void {
    this.#frozen = false
  }

  /** Closes all connections on both sides. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  async close(): Promise<void> {
    this.cut()
    this.#server.close()
    await once(this.#server, 'close')
  }

  #forward(inbound: Socket, targetPort: number): void {
    this.acceptedCount += 1
    const outbound = connect(targetPort, '127.0.0.1')
    const ends = [inbound, outbound] as const
    for (const [from, to] of [ends, [outbound, inbound] as const]) {
      this.#sockets.add(from)
      from.on('error', () => {})
      from.on('close', () => this.#sockets.delete(from))
      if (this.#frozen) continue
      from.on('data', (chunk: Buffer) => {
        to.write(chunk)
        if (this.bytesPerSecond === Infinity) return
        from.pause()
        setTimeout(() => from.resume(), (chunk.length / this.bytesPerSecond) * 1_000)
      })
      from.on('close', () => to.destroy())
    }
  }
}
