// One client: receives commands, runs them one after the other, and sends the replies.
import type { Socket } from 'node:net'
import { InsiError, asError } from '../base/errors.ts'
import { plainAddress } from '../base/network-list.ts'
import { VALUES } from '../contract/data-routes.ts'
import {
  GUARDED_COMMANDS_MAX,
  OPERATIONS_BODY_BYTES_MAX,
  OPERATIONS_BYTES_MAX,
  REDIS_COMMANDS_AT_ONCE_MAX,
  SMALL_RESPONSE_BYTES_MAX,
} from '../contract/limits.ts'
import type { ByteBudget, HeldBytes } from '../services/byte-budget.ts'
import type { Caller } from '../services/caller.ts'
import { hasLostAccess } from '../services/stream-access.ts'
import type { Compare, Space } from '../state/commands.ts'
import { DATABASES, word } from './arguments.ts'
import type { ClusterQuestions } from './cluster-questions.ts'
import { DATA_COMMANDS } from './data-commands.ts'
import { DataRunner } from './data-runner.ts'
import type { Prepared } from './data-runner.ts'
import type { RedisDeps } from './deps.ts'
import { NO_AUTH, NO_DATABASE, RedisError, WRONG_PASS, errorReplyText, wrongCount } from './errors.ts'
import type { PlanContext } from './plan.ts'
import { ReplyWriter } from './reply-writer.ts'
import { ProtocolError, RequestParser } from './request-parser.ts'
import type { ReceivedCommand } from './request-parser.ts'
import type { Scripts } from './scripts/scripts.ts'
import { Subscriptions } from './subscriptions.ts'

/** Size of a command before the login. */
const REDIS_LOGIN_BYTES_MAX = 16 * 1024
/** Unprocessed bytes of a connection after which the node stops reading from it for a moment. */
const REDIS_UNPROCESSED_BYTES_MAX = 1024 * 1024

/** Allowed before the login. */
const OPEN_COMMANDS: ReadonlySet<string> = new Set(['AUTH', 'HELLO', 'QUIT', 'RESET'])
/** Allowed while a client of version 2 is subscribed, because it could not tell replies from messages. */
const SUBSCRIBER_COMMANDS: ReadonlySet<string> = new Set([
  'SUBSCRIBE',
  'UNSUBSCRIBE',
  'PSUBSCRIBE',
  'PUNSUBSCRIBE',
  'PING',
  'QUIT',
  'RESET',
])
/** Not queued after MULTI. */
const TRANSACTION_COMMANDS: ReadonlySet<string> = new Set(['MULTI', 'EXEC', 'DISCARD', 'WATCH', 'QUIT', 'RESET'])
/** How HTTP requests begin. Web pages can send them to any port, with commands in their body. */
const HTTP_WORDS: ReadonlySet<string> = new Set(['POST', 'HOST:'])
const ENTRY_OVERHEAD_BYTES = 64 * 1024
/** How long a busy client can still send commands while the node is closing its connection. */
const LAST_COMMANDS_MS = 1_000

/** A command that needs more than the store, such as the connection's own state. */
export interface SessionCommand {
  /** See DataCommand. */
  readonly arity: number
  readonly run: (connection: RedisConnection, args: readonly Buffer[]) => void | Promise<void>
}

/** What the connections of a node share. */
export interface ConnectionDeps extends RedisDeps {
  readonly questions: ClusterQuestions
  readonly scripts: Scripts
  readonly sessionCommands: Readonly<Record<string, SessionCommand>>
  /** Memory for commands that are arriving, and for replies that clients have not read yet. */
  readonly arriving: ByteBudget
  readonly unread: ByteBudget
}

interface Transaction {
  readonly commands: Prepared[]
  sizeBytes: number
  /** A command could not be queued, so none will run. */
  isBroken: boolean
}

export class RedisConnection {
  readonly deps: ConnectionDeps
  readonly id: number
  readonly out = new ReplyWriter()
  readonly runner: DataRunner
  readonly subscriptions: Subscriptions
  readonly address: string
  name = ''
  transaction: Transaction | null = null
  watched: Compare[] = []
  readonly #socket: Socket
  readonly #parser = new RequestParser(REDIS_LOGIN_BYTES_MAX)
  #space: Space = 'value'
  /** Some clients ignore that SELECT has failed, and would change the wrong database. */
  #hasDatabase = true
  #token: string | null = null
  #caller: Caller | null = null
  /** Received after a command that had to run first. */
  #next: ReceivedCommand | undefined
  /** What the client sent after the last complete command cannot be understood. */
  #protocolError: ProtocolError | null = null
  #arriving: HeldBytes
  #unread: HeldBytes
  #isBusy = false
  #hasQuit = false
  #isEnding = false
  /** Later commands are ignored. Infinity until `finish` is called. */
  #acceptsUntilMs = Number.POSITIVE_INFINITY
  readonly #startedMs: number

  constructor(socket: Socket, id: number, deps: ConnectionDeps) {
    this.deps = deps
    this.id = id
    this.#socket = socket
    this.#arriving = deps.arriving.begin('')
    this.#unread = deps.unread.begin('')
    this.#startedMs = deps.clock.monotonicMs()
    this.address = plainAddress(socket.remoteAddress ?? '')
    this.runner = new DataRunner(deps, this.address, this.out, () => this.#flush())
    this.subscriptions = new Subscriptions({
      events: deps.services.events,
      send: (write, onSent) => {
        // Messages can arrive while a reply is being written.
        const message = new ReplyWriter()
        message.version = this.out.version
        write(message)
        message.sendTo(socket, (error) => {
          if (error === undefined || error === null) onSent()
        })
      },
      onEnd: () => this.finish(),
    })
    socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    // The client sends nothing more, but may still read.
    socket.on('end', () => this.finish())
    socket.on('error', () => socket.destroy())
    socket.on('close', () => {
      this.#isEnding = true
      this.#arriving.release()
      this.#unread.release()
      this.subscriptions.close()
    })
  }

  /** The entity that has logged in. */
  get caller(): Caller | null {
    return this.#caller
  }

  /** The selected database. Throws if the last SELECT has failed. */
  get space(): Space {
    this.requireDatabase()
    return this.#space
  }

  /** Throws if the last SELECT has failed, unless the command is PUBLISH. Channels belong to no database. */
  requireDatabase(name = ''): void {
    if (!this.#hasDatabase && name !== 'PUBLISH') throw new RedisError(NO_DATABASE)
  }

  select(space: Space): void {
    this.#space = space
    this.#hasDatabase = true
  }

  /** Answers what has been received, and then closes the connection. What arrives in the meantime is answered too. */
  finish(): void {
    this.#acceptsUntilMs = Math.min(this.#acceptsUntilMs, this.deps.clock.monotonicMs() + LAST_COMMANDS_MS)
    if (this.#isBusy) return
    this.#isEnding = true
    // It has already had time to read the last reply.
    if (this.#socket.writableEnded) this.#socket.destroy()
    else this.#socket.end()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  /** Closes the connection if its key was deleted or has expired, or if it has not logged in for `loginMsMax`. */
  check(loginMsMax: number): void {
    const { clock, reader } = this.deps
    const caller = this.#caller
    const nowMs = clock.monotonicMs()
    const isOver = caller === null ? nowMs - this.#startedMs > loginMsMax : hasLostAccess(reader, clock, caller)
    if (isOver || this.#isEnding) this.finish()
  }

  /** Ignores everything that follows. */
  quit(): void {
    this.#hasQuit = true
    this.#isEnding = true
    this.finish()
  }

  async logIn(token: string): Promise<void> {
    // They would continue to receive the events of the old key's entity, with the permissions of the new key.
    if (this.subscriptions.count > 0 && token !== this.#token) {
      throw new RedisError('ERR unsubscribe before you log in with another key')
    }
    try {
      this.#caller = await this.deps.services.authenticator.authenticate(token)
    } catch (error) {
      if (!(error instanceof InsiError) || error.code !== 'AUTHENTICATION_FAILED') throw error
      const { reason } = error.details
      throw new RedisError(reason === undefined ? WRONG_PASS : `${WRONG_PASS} ${reason}`)
    }
    this.#token = token
    this.#arriving.release()
    this.#arriving = this.deps.arriving.begin(this.#caller.presentedKeyUuid)
    this.#unread.release()
    this.#unread = this.deps.unread.begin(this.#caller.presentedKeyUuid)
    const valueBytes = this.deps.config.limits.valueSizeBytesMax + ENTRY_OVERHEAD_BYTES
    this.#parser.commandBytesMax = Math.max(valueBytes, OPERATIONS_BODY_BYTES_MAX)
  }

  /** Forgets everything that the client has set. */
  reset(): void {
    this.subscriptions.end()
    this.transaction = null
    this.watched = []
    this.#space = 'value'
    this.name = ''
    this.out.version = 2
    this.#token = null
    this.#caller = null
    this.#parser.commandBytesMax = REDIS_LOGIN_BYTES_MAX
  }

  /** Checks the key again, because it may have been deleted since the last command. */
  async authenticated(): Promise<Caller> {
    if (this.#token === null) throw new RedisError(NO_AUTH)
    const caller = this.deps.services.authenticator.authenticate(this.#token)
    this.#caller = caller instanceof Promise ? await caller : caller
    return this.#caller
  }

  get context(): PlanContext {
    const { config, services } = this.deps
    return {
      space: this.#space,
      nowMs: () => services.clock.nowMs(),
      valueBytesMax: config.limits.valueSizeBytesMax,
      standardTtlMs: this.#space === 'cache' ? config.cache.standardTtlMs : 0,
      receiverCount: (topic) => services.events.hub.countFor(this.#caller?.entityId ?? 0, topic),
    }
  }

  /** Takes the commands that have already arrived after this one, up to the first with another name. With it, there are at most `countMax`. */
  following(isIncluded: (name: string) => boolean, countMax = REDIS_COMMANDS_AT_ONCE_MAX): (readonly Buffer[])[] {
    const found: (readonly Buffer[])[] = []
    while (found.length < countMax - 1) {
      const next = this.#take()
      if (next === undefined) break
      if (next === null || !isIncluded(word(next[0]))) {
        this.#next = next
        break
      }
      found.push(next)
    }
    return found
  }

  #onData(chunk: Buffer): void {
    if (this.#isEnding || this.deps.clock.monotonicMs() > this.#acceptsUntilMs) return
    this.#parser.push(chunk)
    if (this.#isBusy) {
      if (this.#parser.heldBytes > REDIS_UNPROCESSED_BYTES_MAX) this.#socket.pause()
    } else void this.#process()
  }

  async #process(): Promise<void> {
    this.#isBusy = true
    try {
      for (let request = this.#take(); request !== undefined; request = this.#take()) {
        await this.#answer(request)
        if (this.out.sizeBytes > 0) await this.#flush()
        if (this.#socket.destroyed || this.#hasQuit) break
      }
      if (this.#protocolError !== null) throw new RedisError(`ERR Protocol error: ${this.#protocolError.message}`)
      if (!this.#isWithin(this.#arriving, this.#parser.heldBytes)) {
        throw new RedisError('ERR too many commands are arriving at the same time')
      }
    } catch (error) {
      this.out.error(errorReplyText(error))
      this.out.sendTo(this.#socket)
      this.#isEnding = true
    } finally {
      this.#isBusy = false
      if (this.#isEnding || this.#acceptsUntilMs < Number.POSITIVE_INFINITY) this.finish()
      this.#socket.resume()
    }
  }

  #take(): ReceivedCommand | undefined {
    const next = this.#next
    this.#next = undefined
    if (next !== undefined || this.#protocolError !== null) return next
    try {
      return this.#parser.next()
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      // Everything before it is answered first.
      this.#protocolError = error
      return undefined
    }
  }

  /** Counts memory that the client's key uses for longer than a moment. Returns false if that is too much. */
  #isWithin(held: HeldBytes, sizeBytes: number): boolean {
    held.release()
    return sizeBytes <= SMALL_RESPONSE_BYTES_MAX || held.add(sizeBytes)
  }

  async #answer(request: ReceivedCommand): Promise<void> {
    const name = word(request?.[0])
    if (HTTP_WORDS.has(name)) {
      this.quit()
      return
    }
    const isData = request !== null && this.transaction === null && Object.hasOwn(DATA_COMMANDS, name)
    if (isData && this.#canRun(name)) {
      await this.#runData(request)
      return
    }
    try {
      if (request === null) {
        if (this.transaction !== null) this.transaction.isBroken = true
        throw new RedisError(`ERR the command is too large. The limit is ${this.#parser.commandBytesMax} bytes`)
      }
      this.#require(name)
      if (this.transaction !== null && !TRANSACTION_COMMANDS.has(name)) this.#queue(this.transaction, name, request)
      else await this.#runSession(name, request)
    } catch (error) {
      // A client that has asked for the current database is not mistaken about it.
      if (name === 'SELECT' && DATABASES[Number(word(request?.[1]) || Number.NaN)] !== this.#space)
        this.#hasDatabase = false
      this.out.error(errorReplyText(error))
      if (error instanceof InsiError && error.code === 'AUTHENTICATION_FAILED') this.#isEnding = true
    }
  }

  #canRun(name: string): boolean {
    return (
      this.#token !== null &&
      (this.out.version === 3 || this.subscriptions.count === 0 || SUBSCRIBER_COMMANDS.has(name))
    )
  }

  #require(name: string): void {
    if (this.#canRun(name) || (this.#token === null && OPEN_COMMANDS.has(name))) return
    if (this.#token === null) throw new RedisError(NO_AUTH)
    const allowed = '(P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET'
    throw new RedisError(`ERR Can't execute '${name.toLowerCase()}': only ${allowed} are allowed in this context`)
  }

  /** Runs the command together with all data commands that have already arrived after it. */
  async #runData(first: readonly Buffer[]): Promise<void> {
    const { context } = this
    const all = [first, ...this.following((name) => Object.hasOwn(DATA_COMMANDS, name))]
    const commands = all.map((args) => this.#prepare(args, context))
    try {
      const caller = this.authenticated()
      await this.runner.run(await caller, commands)
    } catch (error) {
      for (const _command of commands) this.out.error(errorReplyText(error))
      if (error instanceof InsiError && error.code === 'AUTHENTICATION_FAILED') this.#isEnding = true
    }
  }

  #prepare(args: readonly Buffer[], context: PlanContext): Prepared {
    const name = word(args[0])
    const command = DATA_COMMANDS[name]
    if (command === undefined) throw new RedisError(unknownCommand(args))
    const route = command.route(context.space, args)
    try {
      this.requireDatabase(name)
      requireArity(name, command.arity, args)
      return { name, route, plan: command.plan(args, context) }
    } catch (error) {
      return { name, route, plan: asError(error) }
    }
  }

  /** The arguments are kept for longer than the data that they arrived with. */
  #queue(transaction: Transaction, name: string, args: readonly Buffer[]): void {
    try {
      if (name === 'PING') {
        // Clients check their connection at any time.
        transaction.commands.push({
          name,
          route: VALUES.get,
          plan: { operations: [], reply: (out) => out.status('PONG') },
        })
        this.out.status('QUEUED')
        return
      }
      if (!Object.hasOwn(DATA_COMMANDS, name)) {
        const isKnown = Object.hasOwn(this.deps.sessionCommands, name)
        throw new RedisError(isKnown ? `ERR ${name} is not possible between MULTI and EXEC` : unknownCommand(args))
      }
      if (transaction.commands.length >= GUARDED_COMMANDS_MAX) {
        throw new RedisError(`ERR a transaction can have at most ${GUARDED_COMMANDS_MAX} commands`)
      }
      transaction.sizeBytes += args.reduce((sum, one) => sum + one.length, 0)
      if (transaction.sizeBytes > OPERATIONS_BYTES_MAX) {
        throw new RedisError(`ERR the transaction is too large. The limit is ${OPERATIONS_BYTES_MAX} bytes`)
      }
      this.requireDatabase(name)
      requireArity(name, DATA_COMMANDS[name]?.arity ?? 0, args)
      // If another argument is wrong, only this command will fail.
      const prepared = this.#prepare(
        args.map((one) => Buffer.from(one)),
        this.context,
      )
      if (!(prepared.plan instanceof Error) && (prepared.plan.together?.compare.length ?? 0) > 0) {
        throw new RedisError(`ERR ${name} is not possible between MULTI and EXEC`)
      }
      transaction.commands.push(prepared)
      this.out.status('QUEUED')
    } catch (error) {
      transaction.isBroken = true
      throw error
    }
  }

  async #runSession(name: string, args: readonly Buffer[]): Promise<void> {
    const command = this.deps.sessionCommands[name]
    if (command === undefined || !Object.hasOwn(this.deps.sessionCommands, name))
      throw new RedisError(unknownCommand(args))
    const { clock, metrics } = this.deps
    const startedMs = clock.monotonicMs()
    let result: 'ok' | 'error' = 'error'
    try {
      requireArity(name, command.arity, args)
      await command.run(this, args)
      result = 'ok'
    } finally {
      metrics.onCommand(name, result, clock.monotonicMs() - startedMs)
    }
  }

  /** Rejects if the client is gone, so that nothing waits for its rate limits any longer. */
  async #flush(): Promise<void> {
    if (this.#socket.destroyed) throw new RedisError('ERR the connection was closed')
    const { sizeBytes } = this.out
    if (sizeBytes === 0 || this.out.sendTo(this.#socket)) return
    if (!this.#isWithin(this.#unread, sizeBytes)) {
      this.#socket.destroy()
      return
    }
    const { promise, resolve } = Promise.withResolvers<void>()
    const { clock, config } = this.deps
    const late = clock.after(config.limits.answerTimeoutMs, () => this.#socket.destroy(), { unref: true })
    this.#socket.once('drain', resolve).once('close', resolve)
    await promise
    late.cancel()
    this.#socket.off('drain', resolve).off('close', resolve)
    this.#unread.release()
  }
}

function requireArity(name: string, arity: number, args: readonly Buffer[]): void {
  if (arity < 0 ? args.length >= -arity : args.length === arity) return
  throw new RedisError(wrongCount(name))
}

function unknownCommand([name, ...args]: readonly Buffer[]): string {
  const shown = args.slice(0, 3).map((one) => `'${one.toString('utf8', 0, 32)}'`)
  return `ERR unknown command '${name?.toString('utf8', 0, 64) ?? ''}', with args beginning with: ${shown.join(' ')}`
}
