// Orders the writes of a connection among those whose clients have left. See services/keys/abandoned-writes.ts.
import { Writer } from '../../services/keys/abandoned-writes.ts'
import type { Caller } from '../../services/core/caller.ts'
import { Footprint } from '../../services/keys/footprint.ts'
import { word } from '../protocol/arguments.ts'
import type { RedisConnection } from '../session/connection.ts'
import { argsOf } from '../session/transaction.ts'
import { isDirect } from './direct-write.ts'
import { footprintOfCommands } from './footprints.ts'
import { onlyReads } from './request.ts'
import type { Request } from './request.ts'

type Args = readonly Buffer[]

export class WriteOrder {
  readonly #connection: RedisConnection
  #writer: Writer
  #entityId: Caller['entityId'] | undefined
  /** The commands that are being answered. */
  current: readonly Args[] = []

  constructor(connection: RedisConnection) {
    this.#connection = connection
    this.#writer = new Writer(connection.deps.services.abandoned)
  }

  /** Returns a promise only if the current commands may have to wait. An HTTP request has already waited. */
  turn(): Promise<void> | undefined {
    const { deps, memory, owner, transaction } = this.#connection
    if (owner === null || memory.isForRequest) return undefined
    if (!this.#writer.hasLeft && !deps.services.abandoned.mayDelay(owner)) return undefined
    if (transaction.isOpen && word(this.current[0]?.[0]) !== 'EXEC') return undefined
    const footprint = footprintOfCommands(this.#commands([]))
    if (footprint === null) return undefined
    // It has logged in to another tenant since it left.
    if (this.#writer.hasLeft && this.#entityId !== undefined && this.#entityId !== owner.entityId) {
      this.#entityId = owner.entityId
      this.#writer.leave(owner, new Footprint().addEverything())
    }
    return this.#writer.turn(owner, () => footprint)
  }

  /** `rest` has arrived after the current commands. `owner` resolves when a login in progress has ended. */
  leave(owner: Promise<Caller | null>, rest: Iterable<Args>): void {
    const footprint = this.#writer.hasLeft ? null : footprintOfCommands(this.#commands(rest))
    if (footprint === null) return
    void owner.then((known) => (this.#entityId = known?.entityId ?? Number.NaN))
    this.#writer.leave(owner, footprint)
  }

  /** Call this when commands have passed their line. */
  begin(requests: readonly Request[]): void {
    const { hasLeft, tracker, transaction } = this.#connection
    // These take another way than their footprint says, or read first. The next write waits for their end.
    if (!hasLeft || tracker !== null || transaction.watched.length > 0) return
    if (requests.some(onlyReads) || !(this.writer.needsJob || requests.every(isDirect))) return
    const footprint = footprintOfCommands(requests.map(({ args }) => args))
    if (footprint !== null) this.writer.begin(footprint.commandCount)
  }

  get writer(): Pick<Writer, 'begin' | 'hasLeft' | 'needsJob' | 'setDroppable'> {
    return this.#connection.request?.client?.writer ?? this.#writer
  }

  /** No write waits for this connection any longer. */
  end(): void {
    if (!this.#writer.hasLeft) return
    this.#writer.end()
    this.#writer = new Writer(this.#connection.deps.services.abandoned)
  }

  *#commands(rest: Iterable<Args>): Iterable<Args> {
    for (const queued of this.#connection.transaction.commands) yield argsOf(queued)
    yield* this.current
    yield* rest
  }
}
