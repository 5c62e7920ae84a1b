// One client: receives commands, runs them one after the other, and sends the replies.
import type { Socket } from 'node:net'
import { must } from '../../base/assert.ts'
import { delay } from '../../base/clock.ts'
import { InsiError, asError } from '../../base/errors.ts'
import { plainAddress } from '../../base/network-list.ts'
import { OPERATIONS_BODY_BYTES_MAX, REDIS_COMMANDS_AT_ONCE_MAX, WAITING_MS_MAX } from '../../contract/limits.ts'
import type { Route } from '../../contract/route.ts'
import { requireAccess } from '../../services/authorization/grants.ts'
import type { Caller } from '../../services/caller.ts'
import { outOfClientMemory } from '../../services/fairness/client-memory.ts'
import type { Waiter } from '../../services/streams/key-waiters.ts'
import { hasLostAccess } from '../../services/streams/stream-access.ts'
import type { Database } from '../../state/database-keys.ts'
import type { RedisDeps } from '../cluster/deps.ts'
import type { ClusterQuestions } from '../cluster/questions.ts'
import { planContextOf } from '../commands/plan.ts'
import type { PlanContext } from '../commands/plan.ts'
import { DATA_COMMANDS } from '../commands/strings.ts'
import { DataRunner } from '../dispatch/meter.ts'
import type { Prepared } from '../dispatch/meter.ts'
import type { Seen } from '../executor/formats.ts'
import type { JobSender } from '../executor/job-sender.ts'
import { isArityMet, word } from '../protocol/arguments.ts'
import {
  NO_AUTH,
  NO_DATABASE,
  RedisError,
  TOO_MANY_CLIENTS,
  WRONG_PASS,
  errorReplyText,
  wrongCount,
} from '../protocol/errors.ts'
import { COUNT_EFFORT_MAX } from '../protocol/glob.ts'
import { ReplyWriter } from '../protocol/reply-writer.ts'
import { ProtocolError, RequestParser } from '../protocol/request-parser.ts'
import type { Admit, ReceivedCommand } from '../protocol/request-parser.ts'
import { ConnectionMemory, SMALL_ARGUMENT_COUNT_MAX, memoryOfCommand, memoryOfCopies } from './connection-memory.ts'
import { ReplySender } from './reply-sender.ts'
import { Subscriptions } from './subscriptions.ts'
import { Tenant } from './tenants.ts'
import type { Tenants } from './tenants.ts'
import { usesData } from './transaction.ts'
import type { Transaction } from './transaction.ts'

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
/** How often a command that waits for memory asks again. */
const MEMORY_POLL_MS = 50
/** The memory for the queued commands and watched keys of one connection. */
const TRANSACTION_MEMORY_BYTES_MAX = 64 * 1024 * 1024
/** Commands, or batches of them, that a connection answers before others get a turn. */
const ANSWERS_PER_TURN_MAX = 16

type Run<More extends unknown[]> = (
  connection: RedisConnection,
  args: readonly Buffer[],
  ...more: More
) => void | Promise<void>

/**
 * A command that needs more than the store, such as the connection's own state. It only runs when the permissions and rate limits of the route
 * that it `needs` allow it. See DataCommand for `arity`.
 */
export type SessionCommand = {
  readonly arity: number
  /** It calls DataRunner.count(), unless it throws. */
  readonly countsItself?: true
} & (
  | { readonly needs: 'nothing'; readonly run: Run<[]> }
  | { readonly needs: (connection: RedisConnection) => Route; readonly run: Run<[caller: Caller]> }
)

/** What the connections of a node share. */
export interface ConnectionDeps extends RedisDeps {
  readonly questions: ClusterQuestions
  readonly jobs: JobSender
  readonly sessionCommands: Readonly<Record<string, SessionCommand>>
  readonly tenants: Tenants<RedisConnection>
  /** When the node has started, in monotonic time. */
  readonly startedMs: number
  readonly nextId: () => number
}

/** Counts what clients do before their login. It is never shown. */
const NO_TENANT = new Tenant<RedisConnection>()

export class RedisConnection {
  readonly deps: ConnectionDeps
  readonly id: number
  readonly out = new ReplyWriter()
  readonly memory: ConnectionMemory
  readonly runner: DataRunner
  readonly subscriptions: Subscriptions
  readonly address: string
  name = ''
  tenant = NO_TENANT
  transaction: Transaction | null = null
  watched: Seen[] = []
  /** Null unless a command blocks. */
  blocked: { readonly waiter: Waiter; readonly space: Database['space'] } | null = null
  readonly #socket: Socket
  readonly #sender: ReplySender
  readonly #parser = new RequestParser(REDIS_LOGIN_BYTES_MAX, (argumentCount) => this.#admit(argumentCount))
  /** Of the selected database. */
  #number = 0
  /** Some clients ignore that SELECT has failed, and would change the wrong database. */
  #hasDatabase = true
  #token: string | null = null
  #caller: Caller | null = null
  /** Received after a command that had to run first. */
  #next: ReceivedCommand | undefined
  /** What the client sent after the last complete command cannot be understood. */
  #protocolError: ProtocolError | null = null
  /** When the next command began to wait for memory. */
  #heldBackSinceMs: number | null = null
  /** Why the next command has been discarded, unless it was too large. */
  #refusal: Error | null = null
  #refusedAtMs = Number.NEGATIVE_INFINITY
  readonly #countEffort = { left: 0 }
  #isBusy = false
  #isInReply = false
  #hasQuit = false
  #isEnding = false
  /** Later commands are ignored. Infinity until `finish` is called. */
  #acceptsUntilMs = Number.POSITIVE_INFINITY
  readonly #startedMs: number

  constructor(socket: Socket, id: number, deps: ConnectionDeps) {
    this.deps = deps
    this.id = id
    this.#socket = socket
    this.memory = new ConnectionMemory(deps.services.memory)
    this.#sender = new ReplySender(socket, this.memory, deps)
    this.#startedMs = deps.clock.monotonicMs()
    this.address = plainAddress(socket.remoteAddress ?? '')
    this.runner = new DataRunner(deps, this, () => this.flush())
    this.subscriptions = new Subscriptions({
      events: deps.services.events,
      held: this.memory.subscriptions,
      send: (write, onSent) => this.#sendMessage(write, onSent),
      onEnd: () => this.finish(),
    })
    socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    // The client sends nothing more, but may still read.
    socket.on('end', () => this.finish())
    socket.on('error', () => socket.destroy())
    socket.on('close', () => {
      this.#isEnding = true
      this.blocked?.waiter.interrupt()
      this.subscriptions.close()
      this.#leaveTenant()
      // A command in progress still needs its memory.
      if (!this.#isBusy) this.memory.release()
    })
  }

  /** The entity that has logged in. */
  get caller(): Caller | null {
    return this.#caller
  }

  get isClosed(): boolean {
    return this.#socket.destroyed
  }

  /** Whether either side has begun to close the connection. */
  get isLeaving(): boolean {
    return this.isClosed || this.#acceptsUntilMs < Number.POSITIVE_INFINITY
  }

  /** A line of CLIENT LIST. */
  get description(): string {
    const { channels, patterns } = this.subscriptions
    const facts = {
      id: this.id,
      addr: this.address,
      name: this.name,
      age: Math.floor((this.deps.clock.monotonicMs() - this.#startedMs) / 1000),
      db: this.#number,
      sub: channels.size,
      psub: patterns.size,
      multi: this.transaction?.commands.length ?? -1,
      resp: this.out.version,
      store: this.#databaseOf(this.#number).space,
    }
    return `${Object.entries(facts)
      .map((fact) => fact.join('='))
      .join(' ')}\n`
  }

  /** The selected database. Throws if the last SELECT has failed. */
  get database(): Database {
    this.requireDatabase()
    return this.#databaseOf(this.#number)
  }

  #databaseOf(number: number): Database {
    return this.deps.reader.databaseOf(this.#caller?.entityId ?? 0, number)
  }

  /** Throws if the last SELECT has failed, unless the command is PUBLISH. Channels belong to no database. */
  requireDatabase(name = ''): void {
    if (!this.#hasDatabase && name !== 'PUBLISH') throw new RedisError(NO_DATABASE)
  }

  select(number: number): void {
    this.#number = number
    this.#hasDatabase = true
  }

  /** Answers what has been received, and then closes the connection. What arrives in the meantime is answered too. */
  finish(): void {
    this.#acceptsUntilMs = Math.min(this.#acceptsUntilMs, this.deps.clock.monotonicMs() + LAST_COMMANDS_MS)
    this.blocked?.waiter.interrupt()
    if (this.#isBusy) return
    this.#isEnding = true
    if (!this.#socket.writableEnded) this.#socket.end()
    // It has already had time to read the last reply. Replies that are held have their own timeout.
    else if (!this.#sender.isHolding) this.#socket.destroy()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  /** Closes the connection if its key was deleted or has expired, or if it has not logged in for `loginMsMax`. */
  check(loginMsMax: number): void {
    const { clock, reader, services } = this.deps
    const caller = this.#caller
    const nowMs = clock.monotonicMs()
    const isOver = caller === null ? nowMs - this.#startedMs > loginMsMax : hasLostAccess(reader, clock, caller)
    const { space } = this.#databaseOf(this.#number)
    // The tenant can choose other caches while a command waits.
    if (isOver || this.#isEnding || space !== (this.blocked?.space ?? space)) this.finish()
    // Without a copy, this node does not hear of changes.
    else if (this.blocked?.space === 'cache' && services.cacheGroup.isBehind) this.blocked.waiter.call()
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
    let caller: Caller
    try {
      caller = await this.deps.services.authenticator.authenticate(token)
    } catch (error) {
      if (!(error instanceof InsiError) || error.code !== 'AUTHENTICATION_FAILED') throw error
      const { reason } = error.details
      throw new RedisError(reason === undefined ? WRONG_PASS : `${WRONG_PASS} ${reason}`)
    }
    if (
      caller.entityId !== this.#caller?.entityId &&
      !this.deps.tenants.hasRoom(caller.entityId, this.deps.config.limits.connectionsMax)
    ) {
      this.quit()
      throw new RedisError(`${TOO_MANY_CLIENTS}: the last connections of this node are for other tenants`)
    }
    if (caller.entityId !== this.#caller?.entityId && !this.memory.logIn(caller)) {
      this.quit()
      throw new RedisError(`${TOO_MANY_CLIENTS}: your connections use too much memory on this node`)
    }
    this.#setCaller(caller)
    this.#token = token
    const valueBytes = this.deps.config.limits.valueSizeBytesMax + ENTRY_OVERHEAD_BYTES
    this.#parser.commandBytesMax = Math.max(valueBytes, OPERATIONS_BODY_BYTES_MAX)
  }

  #setCaller(caller: Caller): Caller {
    if (caller.entityId !== this.#caller?.entityId) {
      this.#leaveTenant()
      if (!this.#socket.destroyed) this.tenant = this.deps.tenants.enter(caller.entityId, this)
    }
    this.#caller = caller
    return caller
  }

  #leaveTenant(): void {
    if (this.#caller !== null) this.deps.tenants.leave(this.#caller.entityId, this)
    this.tenant = NO_TENANT
  }

  /** Counts arguments that stay in memory until the transaction ends. */
  keepForTransaction(args: readonly Buffer[]): void {
    const { transaction: held } = this.memory
    const sizeBytes = memoryOfCopies(args)
    if (held.sizeBytes + sizeBytes > TRANSACTION_MEMORY_BYTES_MAX) {
      throw new RedisError(
        `ERR the transaction needs too much memory. The limit is ${TRANSACTION_MEMORY_BYTES_MAX} bytes`,
      )
    }
    if (!held.add(sizeBytes)) throw outOfClientMemory()
  }

  /** Forgets the queued commands and the watched keys. */
  endTransaction(): void {
    this.transaction = null
    this.watched = []
    this.memory.transaction.release()
  }

  /** Forgets what the client has set, except a failed SELECT. */
  reset(): void {
    this.subscriptions.end()
    this.endTransaction()
    this.#number = 0
    this.name = ''
    this.out.version = 2
    this.#leaveTenant()
    this.#token = null
    this.#caller = null
    this.#parser.commandBytesMax = REDIS_LOGIN_BYTES_MAX
  }

  /** Checks the key again, because it may have been deleted since the last command. */
  authenticated(): Caller | Promise<Caller> {
    if (this.#token === null) throw new RedisError(NO_AUTH)
    const caller = this.deps.services.authenticator.authenticate(this.#token)
    const keep = (checked: Caller): Caller => this.#setCaller(checked)
    return caller instanceof Promise ? caller.then(keep) : keep(caller)
  }

  /** Resolves with the caller when its permissions and rate limits allow a request to `route`. */
  async #admittedTo(route: Route): Promise<Caller> {
    const caller = await this.authenticated()
    requireAccess(caller, route)
    await this.runner.admitMany(caller, route, 1)
    return caller
  }

  get context(): PlanContext {
    return this.contextOf(this.#number)
  }

  contextOf(number: number): PlanContext {
    const { config, services } = this.deps
    return planContextOf(number, {
      spaceOf: (one) => this.#databaseOf(one).space,
      nowMs: () => services.clock.nowMs(),
      valueBytesMax: config.limits.valueSizeBytesMax,
      cacheTtlMs: config.cache.standardTtlMs,
      receiverCount: (topic) => services.events.hub.countFor(this.#caller?.entityId ?? 0, topic, this.#countEffort),
    })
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
    this.tenant.commandCount += found.length
    return found
  }

  #onData(chunk: Buffer): void {
    if (this.#isEnding || this.deps.clock.monotonicMs() > this.#acceptsUntilMs) return
    this.#parser.push(chunk)
    if (!this.#isBusy) void this.#process()
    else if (this.#parser.heldBytes > REDIS_UNPROCESSED_BYTES_MAX || !this.memory.addBacklog(chunk.length))
      this.#socket.pause()
  }

  async #process(): Promise<void> {
    this.#isBusy = true
    let answerCount = 0
    try {
      while (!this.#socket.destroyed && !this.#hasQuit) {
        const request = this.#take()
        if (request !== undefined) {
          await this.#answer(request)
          // Messages must not overtake the reply to SUBSCRIBE.
          const canWait = this.#sender.isTooSmall(this.out) && this.subscriptions.count === 0 && !this.#hasQuit
          if (this.out.sizeBytes > 0 && !canWait) await this.flush()
          this.memory.endCommands(this.#next !== undefined || this.#parser.isInCommand, this.#parser.heldBytes)
          answerCount += 1
          // Many commands never wait for anything.
          if (answerCount % ANSWERS_PER_TURN_MAX === 0) await this.nextTurn()
        } else if (this.out.sizeBytes > 0) {
          await this.flush()
        } else if (this.#protocolError !== null) {
          throw new RedisError(`ERR Protocol error: ${this.#protocolError.message}`)
        } else if (this.#parser.isHeldBack || !this.#expectRest()) {
          this.#heldBackSinceMs ??= this.deps.clock.monotonicMs()
          this.#socket.pause()
          await delay(this.deps.clock, MEMORY_POLL_MS)
        } else break
      }
    } catch (error) {
      this.out.error(errorReplyText(error))
      this.out.sendTo(this.#socket)
      this.#isEnding = true
    } finally {
      this.#isBusy = false
      if (this.#socket.destroyed) this.memory.release()
      if (this.#isEnding || this.#acceptsUntilMs < Number.POSITIVE_INFINITY) this.finish()
      if (this.#socket.isPaused()) this.#socket.resume()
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

  /** Returns false if the rest of a large command has to wait for memory. Throws if it has waited for too long. */
  #expectRest(): boolean {
    this.#parser.dropParsed()
    if (!this.memory.setArriving(this.#parser.wantedBytes)) {
      if (this.#hasWaitedEnough) throw new RedisError('ERR too many commands are arriving at the same time')
      return false
    }
    this.#heldBackSinceMs = null
    return true
  }

  get #hasWaitedEnough(): boolean {
    return this.#heldBackSinceMs !== null && this.deps.clock.monotonicMs() - this.#heldBackSinceMs >= WAITING_MS_MAX
  }

  /** A command waits for memory, but not forever, because the client that holds it may wait for this one. */
  #admit(argumentCount: number): ReturnType<Admit> {
    // All clients without a key share one account, so they must not use it up.
    if (this.#token === null && argumentCount > SMALL_ARGUMENT_COUNT_MAX) this.#refusal = new RedisError(NO_AUTH)
    else if (!this.memory.addCommand(argumentCount)) {
      const isTooLarge = !this.deps.services.memory.requests.canEverHold(memoryOfCommand(argumentCount))
      const nowMs = this.deps.clock.monotonicMs()
      // Otherwise, each command of a long pipeline would wait again.
      const isHopeless = isTooLarge || nowMs - this.#refusedAtMs < WAITING_MS_MAX
      if (this.#heldBackSinceMs === null || (!isHopeless && !this.#hasWaitedEnough)) return 'wait'
      this.#refusedAtMs = nowMs
      this.#refusal = isTooLarge
        ? new RedisError('ERR the command has too many arguments for the memory of this node')
        : outOfClientMemory()
    }
    this.#heldBackSinceMs = null
    return this.#refusal === null ? 'read' : 'discard'
  }

  #answer(request: ReceivedCommand): Promise<void> {
    this.#countEffort.left = COUNT_EFFORT_MAX
    const name = word(request?.[0])
    this.tenant.commandCount += 1
    this.runner.begin()
    const isData = request !== null && this.transaction === null && Object.hasOwn(DATA_COMMANDS, name)
    return isData && this.#canRun(name) ? this.#runData(request) : this.#runOther(name, request)
  }

  async #runOther(name: string, request: ReceivedCommand): Promise<void> {
    if (HTTP_WORDS.has(name)) {
      this.quit()
      return
    }
    try {
      if (request === null) {
        const refusal = this.#refusal
        this.#refusal = null
        if (this.transaction !== null) this.#break(this.transaction)
        throw (
          refusal ?? new RedisError(`ERR the command is too large. The limit is ${this.#parser.commandBytesMax} bytes`)
        )
      }
      this.#require(name)
      if (this.transaction !== null && !TRANSACTION_COMMANDS.has(name)) this.#queue(this.transaction, name, request)
      else await this.#runSession(request)
    } catch (error) {
      this.#refuse(request ?? [], error)
    }
  }

  #refuse([name, number]: readonly Buffer[], error: unknown): void {
    // A failed SELECT of the current database is harmless, because the client is already where it wants to be.
    if (word(name) === 'SELECT' && Number(word(number) || Number.NaN) !== this.#number) this.#hasDatabase = false
    this.out.error(errorReplyText(error))
    this.runner.noteFailure(word(name), error)
    if (error instanceof InsiError && error.code === 'AUTHENTICATION_FAILED') this.#isEnding = true
  }

  /** Answers a known command that could not run, and counts it. */
  fail(args: readonly Buffer[], error: unknown, startedMs: number): void {
    this.#refuse(args, error)
    this.runner.count(word(args[0]), true, this.deps.clock.monotonicMs() - startedMs)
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
    const commands = all.map((args) => this.prepare(args, context))
    const startedMs = this.deps.clock.monotonicMs()
    try {
      const caller = this.authenticated()
      await this.runner.run(caller instanceof Promise ? await caller : caller, commands)
    } catch (error) {
      for (const args of all) this.fail(args, error, startedMs)
    }
  }

  /** Plans a data command. */
  prepare(args: readonly Buffer[], context: PlanContext): Prepared {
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

  #queue(transaction: Transaction, name: string, args: readonly Buffer[]): void {
    try {
      const isData = Object.hasOwn(DATA_COMMANDS, name)
      requireArity(name, (isData ? must(DATA_COMMANDS[name], 'it is known') : this.#sessionCommandOf(args)).arity, args)
      if (!transaction.isBroken) this.keepForTransaction(args)
      if (!this.#hasDatabase && !transaction.hasSelect && (isData || usesData(name))) this.requireDatabase(name)
      transaction.add(name, args)
      this.out.status('QUEUED')
    } catch (error) {
      this.#break(transaction)
      throw error
    }
  }

  /** None of its commands will run, so they need no memory. */
  #break(transaction: Transaction): void {
    this.endTransaction()
    this.transaction = transaction
    transaction.break()
  }

  #sessionCommandOf(args: readonly Buffer[]): SessionCommand {
    const [all, name] = [this.deps.sessionCommands, word(args[0])]
    const command = Object.hasOwn(all, name) ? all[name] : undefined
    if (command === undefined) throw new RedisError(unknownCommand(args))
    return command
  }

  /** Runs a command that is not a data command, and writes its reply. */
  async runSession(args: readonly Buffer[]): Promise<void> {
    await this.#runSession(args).catch((error: unknown) => this.#refuse(args, error))
  }

  async #runSession(args: readonly Buffer[]): Promise<void> {
    const [name, command] = [word(args[0]), this.#sessionCommandOf(args)]
    const { clock } = this.deps
    const startedMs = clock.monotonicMs()
    let isError = true
    try {
      requireArity(name, command.arity, args)
      if (command.needs === 'nothing') await command.run(this, args)
      else await command.run(this, args, await this.#admittedTo(command.needs(this)))
      isError = false
    } finally {
      if (isError || command.countsItself !== true) this.runner.count(name, isError, clock.monotonicMs() - startedMs)
    }
  }

  /** Sends nothing while `write` runs, so that no message arrives in the middle of its reply. */
  async inOneReply(write: () => Promise<void>): Promise<void> {
    this.#isInReply = true
    await write().finally(() => (this.#isInReply = false))
  }

  /** Lets other connections run. */
  nextTurn(): Promise<void> {
    return new Promise((resolve) => this.deps.replicator.channel.schedule(resolve))
  }

  /** Rejects if the client is gone, so that nothing waits for its rate limits any longer. */
  async flush(): Promise<void> {
    if (this.#socket.destroyed) throw new RedisError('ERR the connection was closed')
    const waiting = this.out.sizeBytes === 0 || this.#isInReply ? undefined : this.#sender.send(this.out)
    if (waiting === undefined) return
    this.runner.hasWaited = true
    await waiting
  }

  /** Messages can arrive while a reply is being written. */
  #sendMessage(write: (out: ReplyWriter) => number, onSent: () => void): void {
    const message = new ReplyWriter()
    message.version = this.out.version
    // The subscriber counts an event once, but it is sent once for each pattern that matches.
    const sizeBytes = write(message) > 1 ? message.sizeBytes : 0
    if (sizeBytes > 0 && !this.memory.messages.add(sizeBytes)) {
      this.#socket.destroy()
      return
    }
    message.sendTo(this.#socket, (error) => {
      this.memory.messages.release(Math.max(0, this.memory.messages.sizeBytes - sizeBytes))
      if (error === undefined || error === null) onSent()
    })
  }
}

function requireArity(name: string, arity: number, args: readonly Buffer[]): void {
  if (!isArityMet(arity, args)) throw new RedisError(wrongCount(name))
}

function unknownCommand([name, ...args]: readonly Buffer[]): string {
  const shown = args.slice(0, 3).map((one) => `'${one.toString('utf8', 0, 32)}'`)
  return `ERR unknown command '${name?.toString('utf8', 0, 64) ?? ''}', with args beginning with: ${shown.join(' ')} (see docs/REDIS.md)`
}
