// The client of a session whose commands are all there from the start: an HTTP request, or the read of a live view.
import { setImmediate } from 'node:timers/promises'
import type { Address } from '../../base/address.ts'
import { asError } from '../../base/errors.ts'
import { plainAddress } from '../../base/network-list.ts'
import { insiError } from '../../contract/errors.ts'
import { OPERATIONS_BYTES_MAX } from '../../contract/limits.ts'
import { outOfClientMemory } from '../../services/admission/memory/client-memory.ts'
import type { TicketedRequest } from '../../services/admission/ticket.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { RedisError } from '../protocol/errors.ts'
import type { ReplyWriter } from '../protocol/reply-writer.ts'
import { ARGUMENT_BYTES } from '../protocol/request-parser.ts'
import { RedisConnection } from './connection.ts'
import type { ConnectionDeps } from './connection.ts'
import { MemoryWaits } from './memory-waits.ts'
import type { Outbox } from './outbox.ts'
import type { Received, SessionClient } from './session-client.ts'

type Args = readonly Buffer[]

const [MULTI, EXEC] = [[Buffer.from('MULTI')], [Buffer.from('EXEC')]]
const NO_ADDRESS: Address = { host: '', port: 0 }

const sizeBytesOf = (args: Args): number => args.reduce((sum, { length }) => sum + length, 0)

export class RequestClient implements SessionClient {
  readonly protocol = 'http'
  readonly canSendMore = false
  readonly canWaitForLog = false
  readonly canReconnect = false
  readonly isInCommand = false
  readonly isLeaving = true
  readonly localAddress = NO_ADDRESS
  readonly remoteAddress: Address
  readonly request: TicketedRequest
  readonly session: RedisConnection
  heldBytes: number
  readonly #commands: readonly Args[]
  readonly #waits: MemoryWaits
  #takenCount = 0
  #isClosed = false
  #error: Error | undefined

  constructor(request: TicketedRequest, deps: ConnectionDeps) {
    const commands = request.commands as readonly Args[]
    this.request = request
    this.#commands = request.isTransaction ? [MULTI, ...commands, EXEC] : commands
    this.heldBytes = this.#commands.reduce((sum, args) => sum + sizeBytesOf(args), 0)
    this.remoteAddress = { host: plainAddress(request.address), port: 0 }
    this.session = new RedisConnection(this, this.remoteAddress.host, deps)
    // The request's body is counted too, so with less it would wait for its own memory.
    this.#waits = new MemoryWaits(this.session, 'all')
  }

  /** Resolves when the last command has ended. `begin` takes the place of the login. */
  async run(begin?: (session: RedisConnection) => void): Promise<void> {
    const { session } = this
    const { signal, token } = this.request
    // Reading them has taken long, and running them will too.
    if (this.heldBytes > OPERATIONS_BYTES_MAX) await setImmediate()
    const abort = (): void => this.close()
    if (signal?.aborted) abort()
    signal?.addEventListener('abort', abort)
    try {
      await (begin === undefined ? session.logIn(token) : begin(session))
      session.activeMs = session.arrivedMs = session.deps.clock.monotonicMs()
      await this.serve()
    } catch (error) {
      throw error instanceof RedisError ? insiError('AUTHENTICATION_FAILED') : error
    } finally {
      signal?.removeEventListener('abort', abort)
      this.close()
      session.onClosed()
    }
    signal?.throwIfAborted()
    if (this.#error !== undefined) throw this.#error
  }

  /** The session ends when this resolves. */
  protected serve(): Promise<void> {
    return this.session.answerAll()
  }

  enter(caller: Caller): Error | null {
    return this.session.memory.logIn(caller) ? null : outOfClientMemory()
  }

  /** HTTP logs its own failures, and counts its own traffic. */
  logFailedLogin(): void {}
  countTraffic(): void {}

  take(): Received | undefined {
    const args = this.#commands[this.#takenCount]
    if (args === undefined) return undefined
    const verdict = this.#waits.admit(args.length)
    if (verdict === 'wait') return undefined
    const sizeBytes = sizeBytesOf(args)
    this.#takenCount += 1
    this.heldBytes -= sizeBytes
    const commandBytes = sizeBytes + args.length * ARGUMENT_BYTES
    const fits = verdict === 'read' && commandBytes <= this.#waits.commandBytesMax
    return fits ? args : this.#waits.takeRefusal(commandBytes)
  }

  upcoming(): Iterable<Args> {
    return this.#commands.values().drop(this.#takenCount)
  }

  waitForMemory(): Promise<void> | undefined {
    return this.#takenCount < this.#commands.length ? this.#waits.wait() : undefined
  }

  moreData(): Promise<boolean> {
    return Promise.resolve(false)
  }

  /** The request takes everything at once. */
  send(out: ReplyWriter): undefined {
    try {
      for (const part of out.takeParts()) if (!this.isClosed) this.request.receive(part)
    } catch (error) {
      this.close(asError(error))
    }
  }

  sendLast(out: ReplyWriter): void {
    this.send(out)
    this.endSoon()
  }

  isTooSmall(): boolean {
    return false
  }

  outbox(): Outbox | null {
    return null
  }

  get unsentBytes(): number {
    return 0
  }

  get hasLeft(): boolean {
    return this.isClosed || this.request.ticket?.isGone === true
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  get mayRun(): boolean {
    return !this.isClosed
  }

  /** It ends after its last command anyway. */
  onIdle(): void {}
  finish(): void {}
  endSoon(): void {}

  close(error?: Error): void {
    if (!this.#isClosed) this.#error = error
    this.#isClosed = true
  }
}
