// The client of a session that is connected by a socket. Parses its commands, reads only as far ahead as memory allows, and closes the socket.
import type { Socket } from 'node:net'
import type { Address } from '../../base/address.ts'
import { limitNameOf } from '../../base/errors.ts'
import type { ErrorDetails } from '../../base/errors.ts'
import { plainAddress } from '../../base/network-list.ts'
import { REDIS_LOGIN_BYTES_MAX, SMALL_RESPONSE_BYTES_MAX, WAITING_MS_MAX } from '../../contract/limits.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { RedisError, TOO_MANY_CLIENTS } from '../protocol/errors.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'
import { ProtocolError, RequestParser } from '../protocol/request-parser.ts'
import { RedisConnection } from './connection.ts'
import type { ConnectionDeps } from './connection.ts'
import { MemoryWaits } from './memory-waits.ts'
import type { Outbox } from './outbox.ts'
import { ReplySender } from './reply-sender.ts'
import type { Received, SessionClient } from './session-client.ts'
import { clientsMaxIn } from './tenants.ts'

/** Unprocessed bytes of a connection after which the node stops reading from it for a moment. */
const REDIS_UNPROCESSED_BYTES_MAX = 1024 * 1024
/** The limit while a command blocks. Reading on shows whether the client has closed, so no element goes to a client that has left. */
const BLOCKED_UNPROCESSED_BYTES_MAX = 16 * 1024 * 1024
/** How long a busy client can still send commands while the node is closing its connection. */
const LAST_COMMANDS_MS = 1_000
/** The errors of a socket whose client has closed it without reading all replies. */
const RESET_CODES: ReadonlySet<string | undefined> = new Set(['ECONNRESET', 'EPIPE'])

export class SocketClient implements SessionClient {
  readonly protocol = 'redis'
  readonly request = null
  readonly canSendMore = true
  readonly canWaitForLog = true
  readonly canReconnect = true
  readonly session: RedisConnection
  readonly #socket: Socket
  readonly #host: string
  readonly #sender: ReplySender
  readonly #waits: MemoryWaits
  readonly #parser = new RequestParser(REDIS_LOGIN_BYTES_MAX, (argumentCount) => this.#waits.admit(argumentCount))
  /** What the client sent after the last complete command cannot be understood. */
  #protocolError: ProtocolError | null = null
  /** Set while a group waits for more commands. */
  #onMoreData: ((hasArrived: true) => void) | undefined
  /** All complete commands have been taken from the parser. */
  #isDrained = true
  /** Created for the first message. */
  #outbox: Outbox | undefined
  /** How much of the socket's traffic is in the figures of a tenant. */
  #countedInputBytes = 0
  #countedOutputBytes = 0
  /** The client has closed its side. */
  #hasHungUp = false
  #isEnding = false
  /** Later commands are ignored. Infinity until `finish` is called. */
  #acceptsUntilMs = Number.POSITIVE_INFINITY

  constructor(socket: Socket, deps: ConnectionDeps) {
    this.#socket = socket
    this.#host = plainAddress(socket.remoteAddress ?? '')
    const session = (this.session = new RedisConnection(this, this.#host, deps))
    this.#sender = new ReplySender(socket, session.memory, deps, (limit) => session.noteLimit(limit))
    // Commands can wait, but HTTP requests cannot, so some room is left for them.
    this.#waits = new MemoryWaits(session, 'half')
    socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    // The client sends nothing more, but may still read.
    socket.on('end', () => {
      this.#hasHungUp = true
      session.ticket.patienceMs = deps.clock.monotonicMs() - session.activeMs
      session.finish()
    })
    socket.on('error', () => socket.destroy())
    socket.on('close', () => {
      session.ticket.patienceMs = Infinity
      this.#isEnding = true
      this.#outbox?.close()
      session.onClosed()
    })
  }

  get remoteAddress(): Address {
    return { host: this.#host, port: this.#socket.remotePort ?? 0 }
  }

  get localAddress(): Address {
    return { host: plainAddress(this.#socket.localAddress ?? ''), port: this.#socket.localPort ?? 0 }
  }

  enter(caller: Caller): Error | null {
    const { deps, id, memory } = this.session
    const room = deps.services.capacities.redis
    const hasRoom = deps.tenants.hasRoom(caller.tenantId, room)
    if (hasRoom && memory.logIn(caller)) return null
    const cause = hasRoom ? 'requestMemory' : room.refusal(clientsMaxIn(room))
    deps.services.refusals.note(caller, cause, 'connection', `redis-${id}`)
    return new RedisError(TOO_MANY_CLIENTS)
  }

  logFailedLogin(token: string, refusal?: ErrorDetails): void {
    this.session.deps.services.logFailedLogin(token, this.#host, refusal)
  }

  /** The socket counts anyway, so commands need not. */
  countTraffic(tenant: { inputBytes: number; outputBytes: number }): void {
    const { bytesRead = 0, bytesWritten = 0 } = this.#socket as Partial<Socket>
    tenant.inputBytes += bytesRead - this.#countedInputBytes
    tenant.outputBytes += Math.max(0, bytesWritten - this.#countedOutputBytes)
    this.#countedInputBytes = bytesRead
    this.#countedOutputBytes = bytesWritten
  }

  #onData(chunk: Buffer): void {
    const { session } = this
    session.activeMs = session.deps.clock.monotonicMs()
    if (this.#isEnding || session.activeMs > this.#acceptsUntilMs) return
    if (this.#isDrained) session.arrivedMs = session.activeMs
    this.#isDrained = false
    this.#parser.push(chunk)
    this.#onMoreData?.(true)
    const bytesMax = session.blocked === null ? REDIS_UNPROCESSED_BYTES_MAX : BLOCKED_UNPROCESSED_BYTES_MAX
    if (!session.isBusy) void session.answerAll()
    else if (this.heldBytes > bytesMax || !session.memory.addBacklog(chunk.length)) this.#socket.pause()
  }

  take(): Received | undefined {
    if (this.#protocolError !== null) return undefined
    const parser = this.#parser
    parser.commandBytesMax = this.#waits.commandBytesMax
    try {
      const command = parser.next()
      this.#isDrained = command === undefined
      return command === null ? this.#waits.takeRefusal(parser.lastCommandBytes) : command
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      // Everything before it is answered first.
      this.#protocolError = error
      return undefined
    }
  }

  upcoming(): Iterable<readonly Buffer[]> {
    return this.#parser.upcoming()
  }

  waitForMemory(): Promise<void> | undefined {
    const error = this.#protocolError
    if (error !== null) throw new RedisError(`ERR Protocol error: ${error.message}`, { limit: limitNameOf(error) })
    if (!this.#parser.isHeldBack) {
      if (this.isClosed) return undefined
      this.#parser.dropParsed()
      if (this.#waits.expect(this.#parser.wantedBytes)) return undefined
    }
    this.#socket.pause()
    return this.#waits.wait()
  }

  async moreData(untilMs: number): Promise<boolean> {
    const { session } = this
    const { clock } = session.deps
    const waitMs = untilMs - clock.monotonicMs()
    if (waitMs <= 0 || this.#socket.isPaused()) return false
    const { promise, resolve } = Promise.withResolvers<boolean>()
    // Timers run before sockets are read.
    const timer = clock.after(Math.ceil(waitMs), () => void session.nextTurn().then(() => resolve(false)))
    this.#onMoreData = resolve
    const hasArrived = await promise
    timer.cancel()
    this.#onMoreData = undefined
    return hasArrived
  }

  get heldBytes(): number {
    return this.#parser.heldBytes
  }

  get isInCommand(): boolean {
    return this.#parser.isInCommand
  }

  onIdle(): void {
    if (this.#isEnding || this.#acceptsUntilMs < Number.POSITIVE_INFINITY) this.finish()
    if (this.#socket.isPaused()) this.#socket.resume()
  }

  send(out: ReplyWriter, addMessages?: () => void): Promise<void> | undefined {
    const waiting = this.#sendInOrder(out, addMessages)
    this.#outbox?.release()
    return waiting
  }

  #sendInOrder(out: ReplyWriter, addMessages?: () => void): Promise<void> | undefined {
    const { session } = this
    const outbox = this.#outbox
    // A subscriber that is behind gets its small replies in line, so that it remains known how far behind it is.
    const isInLine = outbox?.isWaiting === true && session.subscriptions.count > 0 && !session.hasQuit
    if (isInLine && out.sizeBytes <= SMALL_RESPONSE_BYTES_MAX) {
      outbox.add(session.caller.tenantId, out, true)
      addMessages?.()
      return undefined
    }
    outbox?.handOver()
    if (addMessages === undefined) return this.#sender.send(out)
    return this.#sender.send(out, () => {
      addMessages()
      this.#outbox?.release()
      this.#outbox?.handOver()
    })
  }

  sendLast(out: ReplyWriter): void {
    this.#outbox?.handOver()
    out.sendTo(this.#socket)
    this.#isEnding = true
  }

  isTooSmall(out: ReplyWriter): boolean {
    return this.#sender.isTooSmall(out)
  }

  outbox(): Outbox | null {
    // An error would drop the replies that have not been sent yet.
    return this.#socket.writable ? (this.#outbox ??= this.session.outboxOn(this.#socket)) : null
  }

  get unsentBytes(): number {
    return Math.max(this.#socket.writableLength, this.#outbox?.behindBytes ?? 0)
  }

  get hasLeft(): boolean {
    return this.isClosed || this.#hasHungUp
  }

  get isLeaving(): boolean {
    return this.isClosed || this.#acceptsUntilMs < Number.POSITIVE_INFINITY
  }

  get isClosed(): boolean {
    return this.#socket.destroyed
  }

  get mayRun(): boolean {
    if (!this.isClosed) return true
    const error: NodeJS.ErrnoException | null = this.#socket.errored
    return !this.session.hasQuit && RESET_CODES.has(error?.code)
  }

  finish(): void {
    const { deps, isBusy } = this.session
    this.#acceptsUntilMs = Math.min(this.#acceptsUntilMs, deps.clock.monotonicMs() + LAST_COMMANDS_MS)
    if (isBusy) return
    this.#isEnding = true
    this.#outbox?.handOver()
    if (!this.#socket.writableEnded) this.#socket.end()
    // It has already had time to read the last reply. Replies that are held have their own timeout.
    else if (!this.#sender.isHolding) this.#socket.destroy()
  }

  endSoon(): void {
    this.#isEnding = true
  }

  close(): void {
    this.#socket.destroy()
  }

  /** Call this regularly while there is no leader. A command that may have reached the old one gets no reply. */
  letGo(): void {
    const { session } = this
    const nowMs = session.deps.clock.monotonicMs()
    if (nowMs > this.#acceptsUntilMs + WAITING_MS_MAX) session.destroy()
    // A new client's login is on its way, and needs a reply.
    else if (session.isLoggedIn || nowMs - session.startedMs > LAST_COMMANDS_MS) session.finish()
  }

  /** Call this regularly otherwise. Also closes the connection if it has not logged in for `loginMsMax`. */
  check(loginMsMax: number): void {
    const { session } = this
    const isLate = !session.isLoggedIn && session.deps.clock.monotonicMs() - session.startedMs > loginMsMax
    if (isLate && !this.isLeaving) session.noteLimit('headersTime')
    session.check(isLate || this.#isEnding)
  }
}
