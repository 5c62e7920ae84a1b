// Orders the writes of a connection among those whose clients have left. See services/keys/abandoned-writes.ts.
import { Writer } from '../../services/keys/abandoned-writes.ts'
import type { WriteProgress } from '../../services/keys/abandoned-writes.ts'
import type { Caller } from '../../services/core/caller.ts'
import { FOOTPRINT_NAMES_MAX, Footprint } from '../../services/keys/footprint.ts'
import type { JobSender } from '../executor/sending/job-sender.ts'
import { word } from '../protocol/arguments.ts'
import { closedError } from '../protocol/errors.ts'
import type { RedisConnection } from '../session/connection.ts'
import { argsOf } from '../session/transaction.ts'
import { isDirect } from './direct-write.ts'
import { WAY_COMMANDS_MAX, footprintOfCommands, isWrite, mayWrite } from './footprints.ts'
import { onlyReads } from './request.ts'
import type { Request } from './request.ts'

type Args = readonly Buffer[]

const MULTI = [Buffer.from('MULTI')]
const NONE = [] as const

export class WriteOrder implements WriteProgress {
  readonly #connection: RedisConnection
  readonly #jobs: Pick<JobSender, 'tidy'>
  #writer: Writer
  #entityId: Caller['entityId'] | undefined
  /** The commands that have passed their line, and have not ended. */
  #running: readonly Request[] = NONE
  /** The commands that are being answered. */
  current: readonly Args[] = NONE

  constructor(connection: RedisConnection, jobs: Pick<JobSender, 'tidy'>) {
    this.#connection = connection
    this.#jobs = jobs
    this.#writer = new Writer(connection.deps.services.abandoned)
  }

  /** Returns a promise only if the current commands may have to wait. An HTTP request has already waited. */
  turn(): Promise<unknown> | undefined {
    const { client, deps, owner, transaction } = this.#connection
    if (owner === null || client.isOrdered) return undefined
    if (!this.#writer.hasLeft && !deps.services.abandoned.mayDelay(owner)) return undefined
    if (transaction.isOpen && word(this.current[0]?.[0]) !== 'EXEC') return undefined
    const footprint = this.#footprintOf(this.#commands([]))
    if (footprint === null) return undefined
    // It has logged in to another tenant since it left.
    if (this.#writer.hasLeft && this.#entityId !== undefined && this.#entityId !== owner.entityId) {
      this.#entityId = owner.entityId
      this.#writer.leave(owner, new Footprint().addEverything())
    }
    return this.#writer.turn(owner, () => footprint).then(() => this.closeIfDropped())
  }

  /** Call this when the client has left. `owner` resolves when a login in progress has ended. */
  leave(owner: Promise<Caller | null>): void {
    if (this.#writer.hasLeft) return
    const { database, deps } = this.#connection
    const commands = [...this.#commands(this.#connection.upcoming()).take(FOOTPRINT_NAMES_MAX + 1)]
    if (commands.length <= FOOTPRINT_NAMES_MAX && !commands.some(mayWrite)) return
    const footprint = owner.then((known) => {
      const entityId = (this.#entityId = known?.entityId ?? Number.NaN)
      return footprintOfCommands(commands, (number) => deps.reader.databaseOf(entityId, number), database.number)
    })
    this.#writer.progress = this
    this.#writer.leave(owner, footprint)
  }

  /** Call this when commands have passed their line. Throws if they have been dropped. */
  begin(requests: readonly Request[]): void {
    const { client, hasLeft, tracker, transaction } = this.#connection
    const { writer } = this
    if (writer.isDropped && requests.some(({ command }) => isWrite(command)) && this.closeIfDropped())
      throw closedError()
    this.#running = requests
    if (client.request !== null) writer.progress ??= this
    // These take another way than their footprint says, or read first. The next write waits for their end.
    if (!hasLeft || writer.isDropped || tracker !== null || transaction.watched.length > 0) return
    const isOneJob = transaction.isOpen && writer.needsJob && requests.length <= WAY_COMMANDS_MAX
    if ((requests.some(onlyReads) && !isOneJob) || !(writer.needsJob || requests.every(isDirect))) return
    const footprint = this.#footprintOf(requests.map(({ args }) => args))
    if (footprint !== null) writer.begin(footprint.commandCount)
  }

  /** Call this when those commands have ended. */
  finish(): void {
    this.#running = NONE
    if (this.writer.isDropped) this.writer.end()
  }

  /** Call this instead of running a write. Returns whether the rest of the pipeline has been dropped. */
  closeIfDropped(): boolean {
    const connection = this.#connection
    if (!this.writer.isDropped) return false
    if (!connection.hasQuit) connection.noteLimit('abandonedWrites')
    connection.destroy()
    return true
  }

  unfinished(): Footprint | null {
    return this.#footprintOf(this.#commands(this.#connection.upcoming()))
  }

  stop(): Footprint | null {
    this.#jobs.tidy()
    return this.#footprintOf(this.#running.values().map(({ args }) => args))
  }

  get writer(): Writer {
    return this.#connection.client.request?.client?.writer ?? this.#writer
  }

  /** No write waits for this connection any longer. */
  end(): void {
    if (!this.#writer.hasLeft) return
    this.#writer.end()
    if (!this.#writer.isDropped) this.#writer = new Writer(this.#connection.deps.services.abandoned)
  }

  #footprintOf(commands: Iterable<Args>): Footprint | null {
    const connection = this.#connection
    return footprintOfCommands(commands, (number) => connection.databaseOf(number), connection.database.number)
  }

  *#commands(rest: Iterable<Args>): Generator<Args> {
    const { transaction } = this.#connection
    if (transaction.isOpen) yield MULTI
    for (const queued of transaction.commands) yield argsOf(queued)
    yield* this.current
    yield* rest
  }
}
