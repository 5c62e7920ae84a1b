// What the commands of one client work with: its login, database, transaction, subscriptions and replies. The session takes the commands
// from its client (see session-client.ts), and passes them to its dispatcher.
import type { Writable } from 'node:stream'
import { must } from '../../base/assert.ts'
import { delay } from '../../base/clock.ts'
import { InsiError } from '../../base/errors.ts'
import type { ErrorDetails } from '../../base/errors.ts'
import { REDIS_COMMANDS_AT_ONCE_MAX, WAITING_MS_MAX } from '../../contract/limits.ts'
import type { Route } from '../../contract/route.ts'
import { withEndOfToken } from '../../services/access/ended-tokens.ts'
import { hasGivenUp } from '../../services/admission/deadlines.ts'
import { Ticket } from '../../services/admission/ticket.ts'
import type { LimitKey } from '../../services/monitoring/limit-list.ts'
import { isRenewal } from '../../services/requests/caller.ts'
import type { Caller } from '../../services/requests/caller.ts'
import { hasLostAccess } from '../../services/requests/stream-access.ts'
import type { Waiter } from '../../services/streams/changes/key-waiters.ts'
import type { Database } from '../../state/database-keys.ts'
import type { RedisDeps } from '../nodes/deps.ts'
import type { ClusterQuestions } from '../nodes/questions.ts'
import type { SentinelRoles } from '../nodes/sentinel-roles.ts'
import { AFTER_STALL_MS } from '../nodes/stalls.ts'
import type { Stalls } from '../nodes/stalls.ts'
import { NO_AUTH, RedisError, WRONG_PASS, closedError, failureOf } from '../protocol/errors.ts'
import { ReplyWriter } from '../protocol/reply-writer.ts'
import { TimeSlicer } from '../protocol/time-slicer.ts'
import { ConnectionMemory } from './connection-memory.ts'
import { Invalidations } from './invalidations.ts'
import { Outbox } from './outbox.ts'
import type { Backlogs } from './outbox.ts'
import type { Received, SessionClient } from './session-client.ts'
import { Subscriptions } from './subscriptions.ts'
import { Tenant } from './tenants.ts'
import type { Tenants } from './tenants.ts'
import type { Tracker } from './tracker.ts'
import { Transaction } from './transaction.ts'

/** Commands, or batches of them, that a connection answers before others get a turn. */
const ANSWERS_PER_TURN_MAX = 16

/** Runs the commands of a connection and writes their replies. */
export interface Dispatching {
  /** Can take the following commands too. */
  answer(received: Received): Promise<void>
  exec(): Promise<void>
  /** Resolves with an error reply if the script is invalid. */
  compile(text: Buffer): Promise<Buffer>
}

/** What the connections of a node share. */
export interface ConnectionDeps extends RedisDeps {
  readonly questions: ClusterQuestions
  readonly sentinel: SentinelRoles
  readonly stalls: Stalls
  readonly dispatcherOf: (connection: RedisConnection) => Dispatching
  readonly tenants: Tenants<RedisConnection>
  readonly backlogs: Backlogs
  /** The running MONITOR commands, with their tenants. */
  readonly monitors: Map<object, Caller['tenantId']>
  /** When the node has started, in monotonic time. */
  readonly startedMs: number
  readonly nextId: () => number
}

/** Counts what clients do before their login. It is never shown. */
const NO_TENANT = new Tenant<RedisConnection>()

export class RedisConnection {
  readonly client: SessionClient
  readonly deps: ConnectionDeps
  readonly id: number
  readonly out = new ReplyWriter()
  readonly memory: ConnectionMemory
  readonly ticket: Ticket
  readonly dispatcher: Dispatching
  readonly subscriptions: Subscriptions
  readonly invalidations = new Invalidations(this)
  readonly slicer = new TimeSlicer(() => this.nextTurn().then(() => this.#requireOpen()))
  readonly address: string
  name = ''
  readonly library = { name: '', version: '' }
  /** The letters for what CLIENT CAPA has announced. */
  capabilities = ''
  lastCommand = 'NULL'
  /** As CLIENT REPLY has set it. */
  replyMode: 'ON' | 'OFF' | 'SKIP' = 'ON'
  /** Null unless the client has turned tracking on. */
  tracker: Tracker | null = null
  /** Null unless the client has sent MONITOR. */
  monitor: { stop(): void } | null = null
  /** For a client in this process, which needs to know the types of its errors. */
  onError: ((error: unknown) => void) | undefined
  /** Called when the client is closed, and the last command has ended. */
  onGone: (() => void) | undefined
  tenant = NO_TENANT
  readonly transaction: Transaction
  /** Some clients ignore that SELECT has failed, and would change the wrong database. */
  selectError: string | null = null
  /** The client itself has delayed the current command, so its duration says nothing about the server. */
  hasWaited = false
  /** How long the current commands have run in the executor, or waited there while others of the tenant ran. */
  tenantRunningMs = 0
  /** When the first of the commands that the client holds has arrived. */
  arrivedMs = 0
  /** Null unless a command blocks. `end` is how another client has ended that. */
  blocked: {
    readonly waiter: Waiter
    readonly space: Database['space']
    readonly hasTimeout: boolean
    end: 'TIMEOUT' | 'ERROR' | null
  } | null = null
  /** The current command has arrived before the previous one was answered. */
  isInPipeline = false
  /** The ticket's count when the session was last idle. */
  #idleEnteredCount = 0
  /** A part of the reply to EXEC has been written. */
  isInReply = false
  /** Of the selected database. */
  #number = 0
  #token: string | null = null
  #caller: Caller | null = null
  /** Received after a command that had to run first. */
  readonly #next: Received[] = []
  #isBusy = false
  #hasQuit = false
  readonly startedMs: number
  /** When the client last sent something. */
  activeMs: number

  constructor(client: SessionClient, address: string, deps: ConnectionDeps) {
    this.client = client
    this.deps = deps
    this.id = deps.nextId()
    this.memory = new ConnectionMemory(deps.services.memory)
    this.activeMs = this.startedMs = deps.clock.monotonicMs()
    this.address = address
    this.transaction = new Transaction(deps.services, this.memory.transaction)
    // A client that has only closed its side behind a pipeline may be waiting for the replies. A login or MULTI makes no pipeline.
    const isGone = (): boolean =>
      client.isClosed || (client.hasLeft && this.ticket.enteredCount <= this.#idleEnteredCount + 1)
    this.ticket = client.request?.ticket ?? new Ticket(deps.services.admission, false, isGone)
    this.ticket.onLate = (error) => {
      if (client.protocol === 'redis') this.noteLimit('waitingRequests')
      this.destroy(error)
    }
    this.dispatcher = deps.dispatcherOf(this)
    this.subscriptions = new Subscriptions({
      events: deps.services.events,
      keyNotices: deps.services.keyNotices,
      reader: deps.reader,
      held: this.memory.subscriptions,
      slicer: this.slicer,
      isOverHttp: client.protocol === 'http',
      send: (write) => this.sendMessage(write),
      onEnd: () => this.finish(),
      onLimit: (limit) => this.noteLimit(limit),
    })
  }

  onClosed(): void {
    this.blocked?.waiter.interrupt()
    this.subscriptions.close()
    this.#leaveTenant()
    // A command in progress still needs its memory.
    if (!this.#isBusy) this.#release()
  }

  /** The commands that have arrived after the current ones. */
  *upcoming(): Iterable<readonly Buffer[]> {
    for (const one of this.#next) if (!(one instanceof Error)) yield one
    yield* this.client.upcoming()
  }

  #release(): void {
    this.subscriptions.close()
    this.transaction.end()
    this.memory.release()
    this.onGone?.()
  }

  get isLoggedIn(): boolean {
    return this.#caller !== null
  }

  /** As of the last call of authenticated(). */
  get caller(): Caller {
    return must(this.#caller ?? undefined, 'the client has logged in')
  }

  /** Whom a refusal is about. Null before the login. */
  get owner(): Caller | null {
    return this.#caller
  }

  /** The reply to an error. It names the limit that has caused it, if any. */
  errorText(error: unknown): string {
    this.onError?.(error)
    const failure = failureOf(withEndOfToken(error, this.#caller))
    return this.deps.services.refusals.explained(failure.text, this.owner, failure)
  }

  /** The same for all connections with the same restricted key or signed token. Null for a key without restrictions. */
  get restrictedId(): string | null {
    const { grants, presentedKeyUuid, tokenId } = this.caller
    return grants.length === 0 ? null : (tokenId ?? presentedKeyUuid)
  }

  /** For what belongs in the audit log. */
  auditedCaller(route: Route): Caller {
    const { address, caller, deps, id } = this
    return deps.services.requestCounts.audited(caller, route, () => ({
      address,
      requestId: `redis-${id}`,
      nodeId: deps.nodeId,
      isRootActing: this.client.request?.isRootActing,
    }))
  }

  /** Whether the client could not tell replies from messages. */
  get isSubscriber(): boolean {
    return this.out.version === 2 && this.subscriptions.count > 0
  }

  /** No more commands run. */
  get hasQuit(): boolean {
    return this.#hasQuit
  }

  get isClosed(): boolean {
    return this.client.isClosed
  }

  /** A client that closes its side right behind its commands has not timed out, and may be waiting for the replies. */
  get hasGivenUp(): boolean {
    return this.isClosed || hasGivenUp(this.ticket)
  }

  get mayRun(): boolean {
    return this.client.mayRun
  }

  /** Whether it has commands that have not been answered. */
  get isBusy(): boolean {
    return this.#isBusy
  }

  /** The one that was selected last. */
  get database(): Database {
    return this.databaseOf(this.#number)
  }

  databaseOf(number: number): Database {
    return this.deps.reader.databaseOf(this.#caller?.tenantId ?? 0, number)
  }

  select(number: number): void {
    this.#number = number
    this.selectError = null
  }

  /** Answers what has been received, and then closes the connection. What arrives in the meantime is answered too. */
  finish(): void {
    this.client.finish()
    this.blocked?.waiter.interrupt()
  }

  /** Closes the connection at once. An HTTP request fails with `error`. */
  destroy(error?: Error): void {
    this.#hasQuit = true
    this.client.close(error)
  }

  /** Call this regularly. Closes the connection if `isEnding`, or if its key was deleted or has expired. */
  check(isEnding: boolean): void {
    const { clock, reader, services } = this.deps
    const isOver = isEnding || (this.#caller !== null && hasLostAccess(reader, clock, this.#caller))
    this.#countTraffic()
    this.tracker?.check()
    this.invalidations.check()
    const { space } = this.database
    // The tenant can choose other caches while a command waits.
    if (isOver || space !== (this.blocked?.space ?? space)) this.finish()
    // Without a copy, this node does not hear of changes.
    else if (this.blocked?.space === 'cache' && services.cacheGroup.isBehind) this.blocked.waiter.call()
  }

  /** Call this after a long wait. A client that has given up sends its commands again, so they must not run. */
  readonly closeIfGivenUp = (): void => {
    if (this.hasGivenUp) this.destroy()
  }

  /** Closes the connection if its client has left for another node while this one was frozen. It may have written newer values. */
  readonly hasMoved = (): boolean => {
    if (!this.deps.stalls.mayHaveMoved(this, 2 * WAITING_MS_MAX)) return false
    if (this.client.hasLeft) this.destroy()
    return this.isClosed
  }

  /** Ignores everything that follows. */
  quit(): void {
    this.#hasQuit = true
    this.client.endSoon()
    this.finish()
  }

  async logIn(token: string): Promise<void> {
    let caller: Caller
    try {
      caller = await this.deps.services.authenticator.authenticate(token)
    } catch (error) {
      if (!(error instanceof InsiError) || error.code !== 'AUTHENTICATION_FAILED') throw error
      this.logFailedLogin(token, error.details)
      const { reason } = error.details
      throw new RedisError(reason === undefined ? WRONG_PASS : `${WRONG_PASS} ${reason}`)
    }
    const isSame = this.#caller !== null && isRenewal(caller, this.#caller)
    // They would continue to receive the events of the old key's tenant, with the permissions of the new key.
    if (this.subscriptions.count > 0 && !isSame)
      throw new RedisError('ERR unsubscribe before you log in with another key or other permissions')
    if (caller.tenantId !== this.#caller?.tenantId) this.#enter(caller)
    // What it tracks depends on the permissions of the previous key.
    if ((this.tracker !== null || this.invalidations.isUsed) && !isSame) this.finish()
    this.#setCaller(caller)
    this.#token = token
  }

  /** Also for a command without a login, or with a key that has become invalid. */
  logFailedLogin(token = this.#token ?? '', refusal?: ErrorDetails): void {
    this.client.logFailedLogin(token, refusal)
  }

  /** For a client in this process, whose caller needs no login. */
  actFor(caller: Caller): void {
    this.#enter(caller)
    this.#setCaller(caller)
  }

  /** Counts the connection toward the caller's tenant. If there is no room, it ends the connection and throws. */
  #enter(caller: Caller): void {
    const refusal = this.client.enter(caller)
    if (refusal === null) return
    this.quit()
    this.deps.tenants.countRejected(caller.tenantId)
    throw refusal
  }

  #setCaller(caller: Caller): Caller {
    if (caller.tenantId !== this.#caller?.tenantId) {
      // What it has cached belongs to the previous tenant.
      if (this.tracker !== null) this.finish()
      this.#leaveTenant()
      if (!this.isClosed) this.tenant = this.deps.tenants.enter(caller.tenantId, this)
    }
    this.#caller = this.ticket.caller = caller
    return caller
  }

  endTracking(): void {
    const { tracker } = this
    this.tracker = null
    tracker?.end()
  }

  #countTraffic(): void {
    if (this.tenant !== NO_TENANT) this.client.countTraffic(this.tenant)
  }

  #leaveTenant(): void {
    this.#countTraffic()
    this.monitor?.stop()
    this.endTracking()
    if (this.#caller !== null) this.deps.tenants.leave(this.#caller.tenantId, this)
    this.tenant = NO_TENANT
  }

  /** Forgets what the client has set, except a failed SELECT. */
  reset(): void {
    this.subscriptions.end()
    this.transaction.end()
    this.#number = 0
    this.name = ''
    this.out.version = 2
    this.replyMode = 'ON'
    this.out.isMuted = false
    this.#leaveTenant()
    this.#token = null
    this.#caller = null
  }

  /** Checks the key again, because it may have been deleted since the last command. */
  authenticated(): Caller | Promise<Caller> {
    if (this.#caller === null) throw new RedisError(NO_AUTH)
    if (this.#token === null) return this.#caller
    const caller = this.#checkLogin()
    const keep = (checked: Caller): Caller => {
      this.client.request?.checkCaller?.(checked)
      return this.#setCaller(checked)
    }
    return caller instanceof Promise ? caller.then(keep) : keep(caller)
  }

  /** Like authenticated(), but changes nothing, so it can be called while a command runs. */
  async currentCaller(): Promise<Caller> {
    return this.#checkLogin()
  }

  #checkLogin(): Caller | Promise<Caller> {
    const { authenticator } = this.deps.services
    const account = this.#caller?.account
    return account ? authenticator.authenticateAccount(account) : authenticator.authenticate(this.#token ?? '')
  }

  /** Takes the commands that have already arrived after this one, as long as they are included. */
  following(isIncluded: (args: readonly Buffer[]) => boolean): (readonly Buffer[])[] {
    const found: (readonly Buffer[])[] = []
    while (found.length < REDIS_COMMANDS_AT_ONCE_MAX - 1) {
      const next = this.#take()
      if (next === undefined) break
      if (next instanceof Error || !isIncluded(next)) {
        this.#next.unshift(next)
        break
      }
      found.push(next)
    }
    this.tenant.commandCount += found.length
    return found
  }

  /** Gives back the last commands of following(). */
  putBack(commands: readonly (readonly Buffer[])[]): void {
    this.#next.unshift(...commands)
    this.tenant.commandCount -= commands.length
  }

  /** Resolves with false if nothing that could follow arrives in time. */
  moreData(untilMs: number): Promise<boolean> {
    return this.#next.length === 0 ? this.client.moreData(untilMs) : Promise.resolve(false)
  }

  /** Answers commands until the client has no more. Call this only while the session is not busy. */
  async answerAll(): Promise<void> {
    const { client, out } = this
    this.#isBusy = true
    this.#idleEnteredCount = this.ticket.enteredCount
    let answerCount = 0
    try {
      while (client.mayRun && !this.#hasQuit) {
        const received = this.#take()
        if (received !== undefined) {
          if (this.deps.stalls.mayHaveMoved(this, AFTER_STALL_MS) && (await this.#hasMovedMeanwhile())) break
          this.isInPipeline = answerCount > 0
          this.tenant.commandCount += 1
          await this.dispatcher.answer(received)
          if (this.tracker !== null) await this.flush(true)
          // Messages must not overtake the reply to SUBSCRIBE.
          const canWait = client.isTooSmall(out) && this.subscriptions.count === 0 && !this.#hasQuit
          if (out.sizeBytes > 0 && !canWait) await this.flush()
          this.memory.endCommands(this.#next.length > 0 || client.isInCommand, client.heldBytes)
          answerCount += 1
          // Many commands never wait for anything.
          if (answerCount % ANSWERS_PER_TURN_MAX === 0) await this.nextTurn()
        } else if (out.sizeBytes > 0) {
          await this.flush()
        } else {
          const waiting = client.waitForMemory()
          if (waiting === undefined) break
          await waiting
        }
      }
    } catch (error) {
      this.deps.services.refusals.note(this.#caller, failureOf(error), 'connection', `redis-${this.id}`)
      out.error(this.errorText(error))
      client.sendLast(out)
    } finally {
      this.#isBusy = false
      if (client.isClosed) this.#release()
      client.onIdle()
    }
  }

  /** The end of the connection is read after the commands that were sent before it. */
  async #hasMovedMeanwhile(): Promise<boolean> {
    await delay(this.deps.clock, AFTER_STALL_MS)
    await this.nextTurn()
    return this.hasMoved()
  }

  #take(): Received | undefined {
    return this.#next.shift() ?? this.client.take()
  }

  /** Call this when commands have waited in a queue. They will free their memory, so those that need it keep waiting. */
  noteQueued(): void {
    if (this.tenant === NO_TENANT) return
    for (const memory of this.memory.heldKinds) this.tenant.queuedUntilMs[memory] = this.deps.clock.monotonicMs()
  }

  /** Sends nothing while `write` runs, so that no message arrives in the middle of its reply. */
  async inOneReply(write: () => Promise<void>): Promise<void> {
    this.isInReply = true
    await write().finally(() => (this.isInReply = false))
  }

  /** Lets other connections run. */
  nextTurn(): Promise<void> {
    return new Promise((resolve) => this.deps.replicator.channel.schedule(resolve))
  }

  /** `isLast`: the current commands have no more replies. Rejects if no more commands may run. */
  async flush(isLast = false): Promise<void> {
    const { out, tracker } = this
    const hasReplies = out.sizeBytes > 0 && !this.isInReply
    if (hasReplies && tracker?.hasWritten === true) await tracker.beforeReplies()
    this.#requireOpen()
    if (!hasReplies) return isLast ? tracker?.afterReplies(true) : undefined
    if (this.isClosed) return void out.take()
    const waiting = this.client.send(out, tracker === null ? undefined : () => tracker.afterReplies(isLast))
    if (waiting === undefined) return
    this.hasWaited = true
    await waiting
  }

  #requireOpen(): void {
    if (!this.mayRun) throw closedError()
  }

  /** Makes messages wait until the reply to the current command has been sent. */
  holdMessages(): void {
    if (!this.out.isMuted) this.client.outbox()?.hold()
  }

  /** Messages can arrive while a reply is being written. */
  sendMessage(write: (out: ReplyWriter) => unknown): void {
    const outbox = this.client.outbox()
    if (outbox === null) return
    const message = new ReplyWriter()
    message.version = this.out.version
    write(message)
    if (message.sizeBytes > 0) outbox.add(this.#caller?.tenantId ?? -1, message)
  }

  /** For a client that reads its messages from `stream`. */
  outboxOn(stream: Writable): Outbox {
    return new Outbox(stream, this.deps.backlogs, (limit) => {
      this.deps.services.events.hub.counters.slowSubscriberCount += 1
      this.tenant.droppedCount += 1
      this.noteLimit(limit)
    })
  }

  noteLimit(limit: LimitKey): void {
    this.deps.services.refusals.note(this.#caller, limit, 'connection', `redis-${this.id}`)
  }
}
