// The listener for the Redis protocol.
import { once } from 'node:events'
import net from 'node:net'
import type { AddressInfo, Server, Socket } from 'node:net'
import tls from 'node:tls'
import { isWildcardHost } from '../base/address.ts'
import type { Address } from '../base/address.ts'
import type { Timer } from '../base/clock.ts'
import { NetworkList } from '../base/network-list.ts'
import { LISTEN_BACKLOG, SESSION_CHECK_INTERVAL_MS } from '../contract/limits.ts'
import { acceptInBatches } from '../services/admission/connections/accepting.ts'
import { TLS_SETTINGS } from '../tls/tls-material.ts'
import type { TlsMaterial } from '../tls/tls-material.ts'
import { TOO_MANY_CLIENTS } from './protocol/errors.ts'
import type { ConnectionDeps } from './session/connection.ts'
import { announce } from './session/sentinel-clients.ts'
import { SocketClient } from './session/socket-client.ts'

const KEEP_ALIVE_MS = 60_000
/** Sockets beyond the limit that can be open while they are told so. Further ones are closed without a word. */
const TURNED_AWAY_MAX = 16

export class RedisServer {
  readonly #deps: ConnectionDeps
  readonly #address: Address
  readonly server: Server
  readonly #permitted: NetworkList
  readonly #connections = new Set<SocketClient>()
  #checks: Timer | undefined
  #onEmpty: (() => void) | undefined

  /** Uses TLS if there is a certificate. */
  constructor(deps: ConnectionDeps, address: Address, certificate: TlsMaterial | null) {
    this.#deps = deps
    this.#address = address
    this.#permitted = new NetworkList(deps.config.permittedIps)
    const accept = (socket: Socket): void => this.#accept(socket)
    // A client that sends no more can still receive replies.
    const settings = { allowHalfOpen: true }
    const { headersTimeoutMs: handshakeTimeout } = deps.config.limits
    this.server =
      certificate === null
        ? net.createServer(settings, accept)
        : tls.createServer({ ...settings, ...certificate, ...TLS_SETTINGS, handshakeTimeout }, accept)
    acceptInBatches(this.server, {
      clock: deps.clock,
      capacity: deps.services.capacities.redis,
      extraCount: TURNED_AWAY_MAX,
      schedule: (callback) => deps.replicator.channel.schedule(callback),
      nodeLoad: deps.services.deadlines.nodeLoad,
      onDropped: () => deps.services.refusals.note(null, 'waitingRequests', 'connection'),
    })
    this.server.on('drop', () => this.#noteFull())
    // For example, a client that does not use TLS.
    this.server.on('tlsClientError', (_error, socket: Socket) => socket.destroy())
  }

  get connectionCount(): number {
    return this.#connections.size
  }

  /** Resolves with the port. Rejects if it is in use. */
  async start(): Promise<number> {
    await once(this.server.listen({ ...this.#address, backlog: LISTEN_BACKLOG }), 'listening')
    this.server.on('error', (error) => this.#deps.log.error({ reason: error.message }, 'failed to accept a connection'))
    this.#checks = this.#deps.clock.every(SESSION_CHECK_INTERVAL_MS, () => this.#check(), { unref: true })
    this.#deps.stalls.tick()
    const { port } = this.server.address() as AddressInfo
    this.#deps.sentinel.start({ host: this.#hostForClients(), port }, (change) => {
      for (const { session } of this.#connections) if (session.subscriptions.count > 0) announce(session, change)
    })
    return port
  }

  /** What the other nodes tell Sentinel clients. */
  #hostForClients(): string {
    const node = this.#deps.config.nodes[this.#deps.nodeId]
    const { host } = this.#address
    return node?.clientDomain ?? (isWildcardHost(host) ? node?.raftAdvertise.host : undefined) ?? host
  }

  /** Uses another certificate for new connections. */
  useCertificate(certificate: TlsMaterial): void {
    if (this.server instanceof tls.Server) this.server.setSecureContext({ ...certificate, ...TLS_SETTINGS })
  }

  /** Answers every command that has been received, and closes the connections. */
  async stop(): Promise<void> {
    if (!this.server.listening) return
    this.#checks?.cancel()
    this.#deps.sentinel.stop()
    const closed = new Promise<void>((resolve) => this.server.close(() => resolve()))
    const emptied = this.#connections.size > 0 && new Promise<void>((resolve) => (this.#onEmpty = resolve))
    for (const { session } of this.#connections) session.finish()
    const { leaving } = this.#deps.services
    if (await leaving.within(leaving.drainingMs, Promise.all([closed, emptied]))) return
    const connectionCount = [...this.#connections].filter(({ session }) => session.isBusy).length
    if (connectionCount > 0)
      this.#deps.log.warn(
        { connectionCount },
        'limits.drainTimeout is over, so Redis commands that still wait do not run',
      )
    for (const { session } of this.#connections) session.destroy()
  }

  #accept(socket: Socket): void {
    // A TLS handshake can outlast the port.
    if (!this.server.listening) return void socket.destroy()
    const { isEmpty, includesEveryone } = this.#permitted
    const isPermitted = isEmpty || includesEveryone || this.#permitted.has(socket.remoteAddress ?? '')
    if (!isPermitted || this.#connections.size >= this.#deps.services.capacities.redis.countMax) {
      if (isPermitted) this.#noteFull()
      socket.on('error', () => socket.destroy())
      socket.write(isPermitted ? `-${TOO_MANY_CLIENTS}\r\n` : '')
      // The client may never close its side.
      socket.resume().destroySoon()
      return
    }
    // As an option of the server, this would also be done for the connections that an overload drops.
    socket.setKeepAlive(true, KEEP_ALIVE_MS)
    const connection = new SocketClient(socket, this.#deps)
    this.#connections.add(connection)
    connection.session.onGone = () => {
      this.#connections.delete(connection)
      if (this.#connections.size === 0) this.#onEmpty?.()
    }
  }

  #noteFull(): void {
    const { services, tenants } = this.#deps
    tenants.rejectedCount += 1
    const capacity = services.capacities.redis
    services.refusals.note(null, capacity.refusal(capacity.countMax), 'connection')
  }

  #check(): void {
    const { config, services } = this.#deps
    // Until a load balancer has noticed, it would send the clients back here.
    const isLeaving = services.health.sendsClientsAway && !services.leaving.isLingering
    const { isLeaderless } = services.health
    this.#deps.tenants.sample()
    this.#deps.stalls.tick()
    for (const connection of this.#connections) {
      if (isLeaderless) connection.letGo()
      else if (isLeaving) connection.session.finish()
      else connection.check(config.limits.headersTimeoutMs)
    }
  }
}
