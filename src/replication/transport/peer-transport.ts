// The peer transport over TLS. It listens, opens connections when needed, keeps one connection per pair of nodes, and delivers messages.
// For a single connection, see connection.ts. For the handshake, see handshake.ts.
import { connect } from 'node:tls'
import type { TLSSocket } from 'node:tls'
import { parseAddress } from '../../base/address.ts'
import { assert } from '../../base/assert.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { InsiError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { PEER_PROTOCOL_VERSION, decodePeerMessage, encodePeerMessage } from './peer-codec.ts'
import type { PeerMessage } from '../peer-messages.ts'
import { DEADLINES, OUTGOING_QUEUE_SIZE_BYTES_MAX, PeerConnection } from './connection.ts'
import type { CloseCause, ConnectionOwner, Goodbye, PeerDeadlines } from './connection.ts'
import { Refusals, newPeerTransportCounters } from './counters.ts'
import type { PeerTransportCounters, RefusalReason } from './counters.ts'
import { OTHER_SECRET, PeerTls } from './credentials.ts'
import { FRAME_HEADER_SIZE_BYTES, writeFrameHeader } from './frames.ts'
import { faultOf, isTooOld } from './handshake.ts'
import type { Hello, HelloFault, LocalPeerIdentity } from './handshake.ts'
import { listenForPeers } from './listener.ts'
import type { PeerListener } from './listener.ts'
import { PeerLinks } from './links.ts'
import type { PeerLink } from './links.ts'
import type { PeerHandlers, PeerTransport } from '../ports.ts'

/** Maximum number of connections, including those being opened. */
const CONNECTIONS_MAX = 256

/** How often deadlines are checked. */
const SWEEP_INTERVAL_MS = 100

/** What can change in a hello while a connection is open. */
const CHANGING_FIELDS = ['clusterId', 'memberId', 'raftAddress', 'commandVersion'] as const

export interface PeerTransportOptions {
  /** The address to listen on. With port 0, the system picks a port. See `port`. */
  readonly listen: { readonly host: string; readonly port: number }
  /** Maximum number of incoming connections, in addition to CONNECTIONS_MAX. */
  readonly connectionsMax?: number
  /** Instance secrets. See PeerTls. */
  readonly secrets: readonly string[]
  /**
   * The current identity of this node. `raftAddress` is the advertised address. Called whenever it is needed, because it changes when the
   * node joins.
   */
  readonly identity: () => LocalPeerIdentity
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  /** Called with errors thrown by handlers. They are programming errors, and the process should exit. */
  readonly onError: (error: unknown) => void
  readonly deadlines?: Partial<PeerDeadlines>
}

/** If a sweep is later than this, this process was not running, and the lost time does not count against the peers. */
const FORGIVEN_LATENESS_MS = 5 * SWEEP_INTERVAL_MS

/** How long a rejected node counts as running. Longer than the maximum delay between two connection attempts. */
const FOREIGN_NODE_MS = 30_000

const TOO_OLD =
  'rejected a peer that keeps the formats of a release before 0.4.0. First run 0.8.0 with keepFormatsOf set to none on all nodes, or stop all nodes and start them with this release'

const COPY = 'rejected a copy of a running member. Stop it, or see docs/reference/COPIES.md'

export class TlsPeerTransport implements PeerTransport {
  readonly counters: PeerTransportCounters = newPeerTransportCounters()
  readonly #options: PeerTransportOptions
  readonly #deadlines: PeerDeadlines
  readonly #tls: PeerTls
  readonly #refusals: Refusals
  readonly #instanceId: string
  readonly #owner: ConnectionOwner
  readonly #links: PeerLinks
  readonly #connections = new Set<PeerConnection>()
  readonly #foreign = new Map<string, { readonly clusterId: string; readonly seenMs: number }>()
  #handlers: PeerHandlers | null = null
  #listener: PeerListener | null = null
  #sweepTimer: Timer | null = null
  #sweptAtMs = 0
  #dialCount = 0
  #closed = false
  readonly #allClosed = Promise.withResolvers<void>()

  constructor(options: PeerTransportOptions) {
    this.#options = options
    this.#deadlines = { ...DEADLINES, ...options.deadlines }
    this.#tls = new PeerTls(options.secrets)
    this.#refusals = new Refusals(this.counters, options.clock, options.log)
    this.#instanceId = options.random.uuid()
    const { clock, random, log } = options
    this.#links = new PeerLinks({
      clock,
      random,
      log,
      counters: this.counters,
      ourHello: () => this.#ourHello(0),
      onDisconnect: (address) => this.#reportDisconnect(address),
    })
    this.#owner = {
      onHello: (connection, hello) => this.#onHello(connection, hello),
      onMessage: (connection, body, owned) => this.#onMessage(connection, body, owned),
      onProgress: ({ held, hello }) => {
        if (!this.#closed && hello !== null && held === null) this.#handle((handlers) => handlers.onProgress?.(hello))
      },
      onGoodbye: (connection, goodbye) => this.#onGoodbye(connection, goodbye),
      onClosed: (connection, cause, detail) => this.#onClosed(connection, cause, detail),
    }
  }

  /** The port used by start(). */
  get port(): number {
    assert(this.#listener, 'the peer transport listens')
    return this.#listener.port
  }

  /** Round-trip time of the last ping by node ID. Only for connected peers. */
  roundTripsMs(): Map<string, number> {
    return this.#byPeer(({ roundTripMs }) => roundTripMs)
  }

  /** How far each peer's wall clock is ahead of this node's, by node ID. Only for connected peers that report their time. */
  clockSkewsMs(): Map<string, number> {
    return this.#byPeer(({ clockSkewMs }) => clockSkewMs)
  }

  #byPeer(measured: (connection: PeerConnection) => number | null): Map<string, number> {
    const found = new Map<string, number>()
    for (const connection of this.#connections) {
      const { held, hello, isOpen, superseded } = connection
      const value = measured(connection)
      if (isOpen && !superseded && held === null && hello !== null && value !== null) found.set(hello.nodeId, value)
    }
    return found
  }

  async start(handlers: PeerHandlers): Promise<void> {
    assert(this.#handlers === null && !this.#closed, 'a peer transport starts once')
    this.#handlers = handlers
    const { listen, connectionsMax = CONNECTIONS_MAX, log, clock } = this.#options
    this.#listener = await listenForPeers({
      listen,
      connectionsMax: Math.min(connectionsMax, CONNECTIONS_MAX),
      log,
      tls: this.#tls,
      handshakeMs: this.#deadlines.handshakeMs,
      refusals: this.#refusals,
      onSocket: (socket) => this.#accept(socket),
    })
    this.#sweptAtMs = clock.monotonicMs()
    this.#sweepTimer = clock.every(SWEEP_INTERVAL_MS, () => this.#sweep(), { unref: true })
  }

  send(raftAddress: string, message: PeerMessage): boolean {
    if (this.#closed || this.#handlers === null) return false
    const link = this.#links.at(raftAddress)
    if (link.connection === null && link.dialing === null) {
      if (link.mayDial(this.#options.clock.monotonicMs())) this.#dial(link)
      if (link.dialing === null && !link.expecting) {
        this.counters.droppedUnreachable += 1
        return false
      }
    }
    if (message.type === 'ProposeResponse' && link.connection?.isHalfFull === true) return false
    if (!link.hasRoom) {
      this.counters.droppedQueueFull += 1
      return false
    }
    const frame = this.#encode(message)
    return frame !== null && link.send(frame)
  }

  reach(raftAddress: string): Hello | null {
    if (this.#closed) return null
    const link = this.#links.at(raftAddress)
    if (link.connection === null && link.dialing === null) this.#dial(link)
    return link.connection?.hello ?? null
  }

  /** Does not call onDisconnect, because the caller already knows. */
  disconnect(raftAddress: string): void {
    this.#links.forget(raftAddress)
  }

  /** Sends the remaining queues and closes all connections, within `closeMs`. No handler is called after this. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    for (const connection of this.#connections) {
      if (connection.isOpen) connection.end('closing')
      else connection.destroy('lost', 'the transport is closing')
    }
    if (this.#connections.size === 0) this.#allClosed.resolve()
    await this.#listener?.close(this.#allClosed.promise)
    await this.#allClosed.promise
    this.#sweepTimer?.cancel()
    this.#links.clear()
  }

  #encode(message: PeerMessage): Buffer | null {
    try {
      const frame = encodePeerMessage(message, FRAME_HEADER_SIZE_BYTES)
      writeFrameHeader(frame, 'message')
      return frame
    } catch (error) {
      if (!(error instanceof InsiError)) throw error
      this.counters.droppedTooLarge += 1
      this.#options.log.error(
        { type: message.type, error: error.message },
        'dropped a message that exceeds the protocol limits',
      )
      return null
    }
  }

  #accept(socket: TLSSocket): void {
    if (this.#closed) {
      socket.destroy()
      return
    }
    this.counters.connectionsAccepted += 1
    this.#connect(socket, null, 0).announce(this.#ourHello(0))
  }

  #dial(link: PeerLink): void {
    const target = parseAddress(link.address)
    if (target === undefined) {
      this.#options.log.error({ raftAddress: link.address }, 'the address of a peer is not a valid host:port')
      link.refused(this.#options.clock.monotonicMs())
      return
    }
    this.counters.connectionsDialed += 1
    const dialNumber = (this.#dialCount += 1)
    const socket = connect({ ...target, ...this.#tls.clientOptions() })
    const connection = this.#connect(socket, link.address, dialNumber)
    link.dialing = connection
    link.expecting = false
    socket.once('secureConnect', () => connection.announce(this.#ourHello(dialNumber)))
  }

  #connect(socket: TLSSocket, dialedAddress: string | null, dialNumber: number): PeerConnection {
    const { clock } = this.#options
    const shared = { deadlines: this.#deadlines, clock, counters: this.counters, owner: this.#owner }
    const connection = new PeerConnection({ ...shared, socket, dialedAddress, dialNumber })
    this.#connections.add(connection)
    return connection
  }

  foreignNodes(): ReadonlyMap<string, string> {
    const sinceMs = this.#options.clock.monotonicMs() - FOREIGN_NODE_MS
    const recent = [...this.#foreign].filter(([, { seenMs }]) => seenMs >= sinceMs)
    return new Map(recent.map(([nodeId, { clusterId }]) => [nodeId, clusterId]))
  }

  hasOtherSecret(raftAddress: string): boolean {
    return this.dialErrorOf(raftAddress) === OTHER_SECRET
  }

  dialErrorOf(raftAddress: string): string {
    return this.#links.dialErrorOf(raftAddress)
  }

  #ourHello(dialNumber: number): Hello {
    const version = { version: PEER_PROTOCOL_VERSION, versionMin: PEER_PROTOCOL_VERSION }
    return { ...this.#options.identity(), ...version, instanceId: this.#instanceId, dialNumber }
  }

  #onHello(connection: PeerConnection, hello: Hello): void {
    const fault = faultOf(hello, this.#ourHello(0))
    if (fault !== null) return this.#refuse(connection, hello, fault)
    if (connection.hello !== null && connection.hello.instanceId !== hello.instanceId) {
      throw new InsiError('PEER_PROTOCOL', 'a peer has changed its identity')
    }
    const isFirst = connection.hello === null
    connection.hello = hello
    if (this.#closed) return connection.destroy('lost', 'the transport is closing')
    connection.open()
    if (!connection.isOpen || connection.held !== null) return
    const isAdmitted = !isFirst || (this.#handlers?.admit?.(hello, connection.dialedAddress) ?? true)
    if (typeof isAdmitted === 'boolean') return this.#onDecided(connection, isAdmitted)
    connection.held = { messages: [], sizeBytes: 0 }
    isAdmitted.then((result) => this.#onDecided(connection, result)).catch(this.#options.onError)
  }

  #onDecided(connection: PeerConnection, isAdmitted: boolean): void {
    const { held, hello, isOpen, superseded } = connection
    assert(hello, 'a peer is judged by its hello')
    // A peer that has hung up may be a copy that another member has turned away.
    if (this.#closed || !(isOpen || superseded)) return
    if (!isAdmitted) return this.#refuse(connection, hello, 'copy')
    connection.held = null
    if (isOpen) this.#links.adopt(connection, hello)
    for (const message of held?.messages ?? []) this.#handle((handlers) => handlers.onMessage(hello, message))
  }

  #refuse(connection: PeerConnection, hello: Hello, fault: HelloFault): void {
    const { nodeId, raftAddress, clusterId, version } = hello
    const fields = { nodeId, raftAddress, clusterId, version }
    if (fault === 'copy') this.#refusals.add(fault, { ...fields, remoteHost: connection.remoteHost }, COPY)
    else this.#refusals.add(fault, fields, isTooOld(hello) ? TOO_OLD : undefined)
    if (fault === 'cluster')
      this.#foreign.set(nodeId, { clusterId: clusterId ?? '', seenMs: this.#options.clock.monotonicMs() })
    connection.refuse(fault)
    this.#links.refused(connection)
    this.#links.release(connection)
  }

  #onMessage(connection: PeerConnection, body: Buffer, owned: boolean): void {
    const from = connection.hello
    assert(from, 'messages come after the hello')
    const message = decodePeerMessage(body, owned)
    if (this.#closed || message === null) return
    const { held } = connection
    if (held === null) return this.#handle((handlers) => handlers.onMessage(from, message))
    held.messages.push(message)
    held.sizeBytes += body.length
    if (held.sizeBytes > OUTGOING_QUEUE_SIZE_BYTES_MAX) connection.destroy('lost', 'too many messages are waiting')
  }

  #onGoodbye(connection: PeerConnection, goodbye: Goodbye): void {
    if (goodbye === 'version' || goodbye === 'cluster' || goodbye === 'self' || goodbye === 'copy') {
      if (!connection.isRefused) this.#refuseClosed(goodbye, connection, 'the peer rejected this node')
      this.#links.refused(connection)
    }
    if (goodbye === 'duplicate') this.#links.expectAnother(connection)
    else this.#links.release(connection)
    const { dialedAddress } = connection
    if (goodbye === 'copy' && dialedAddress !== null && !this.#closed)
      this.#handle((handlers) => handlers.onRefusedAsCopy?.(dialedAddress))
  }

  #onClosed(connection: PeerConnection, cause: CloseCause, detail: string): void {
    this.#connections.delete(connection)
    if (cause === 'protocol' || cause === 'handshake_timeout') this.#refuseClosed(cause, connection, detail)
    if (cause === 'tls') this.#refuseClosed('credentials', connection, detail)
    this.#links.dialEnded(connection, detail)
    this.#links.release(connection)
    if (connection.superseded && cause !== 'orderly' && connection.hello !== null && connection.held === null) {
      this.#reportDisconnect(connection.hello.raftAddress)
    }
    if (this.#closed && this.#connections.size === 0) this.#allClosed.resolve()
  }

  #refuseClosed(reason: RefusalReason, connection: PeerConnection, detail: string): void {
    const raftAddress = connection.dialedAddress ?? connection.hello?.raftAddress ?? null
    this.#refusals.add(reason, { raftAddress, detail })
  }

  #reportDisconnect(address: string): void {
    if (!this.#closed) this.#handle((handlers) => handlers.onDisconnect(address))
  }

  #handle(call: (handlers: PeerHandlers) => void): void {
    if (this.#handlers === null) return
    try {
      call(this.#handlers)
    } catch (error) {
      this.#options.onError(error)
    }
  }

  #sweep(): void {
    const nowMs = this.#options.clock.monotonicMs()
    const lateMs = nowMs - this.#sweptAtMs - SWEEP_INTERVAL_MS
    this.#sweptAtMs = nowMs
    const forgivenMs = lateMs > FORGIVEN_LATENESS_MS ? lateMs : 0
    for (const connection of this.#connections) connection.sweep(nowMs, forgivenMs)
    if (this.#closed) return
    this.#announceChanges()
    for (const link of this.#links.sweep(nowMs)) this.#dial(link)
  }

  /** Sends this node's current identity to all peers that have an outdated one. */
  #announceChanges(): void {
    const hello = this.#ourHello(0)
    for (const connection of this.#connections) {
      const told = connection.announced
      if (!connection.isOpen || told === null) continue
      if (CHANGING_FIELDS.every((field) => told[field] === hello[field])) continue
      connection.announce({ ...hello, dialNumber: told.dialNumber })
    }
  }
}
