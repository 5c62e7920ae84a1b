// The seats that a node has for subscriptions and watches.
import { LimitError } from '../../../base/errors.ts'
import type { EntityId } from '../../../state/commands/commands.ts'
import type { NoRoomLeft } from '../../admission/connections/connection-room.ts'

export interface StreamSeatsOptions {
  /** For all entities together. */
  readonly countMax: () => number
  /** Says which limit that is. */
  readonly refusal: (countMax: number) => NoRoomLeft
  /** Ends one stream of the entity and releases its seat before returning. Returns false if the entity has no open stream yet. */
  readonly endOne: (entityId: EntityId) => boolean
  readonly onEnded: (entityId: EntityId, cause: NoRoomLeft) => void
}

/** With a smaller difference, the entity that loses a seat could immediately take it back, and the two would alternate forever. */
const SEATS_AHEAD_MIN = 2

/**
 * Distributes the seats fairly between entities. While there are free seats, an entity can take any number of them. When all are taken,
 * an entity with less than its fair share takes a seat from the entity that has the most.
 */
export class StreamSeats {
  readonly #options: StreamSeatsOptions
  readonly #counts = new Map<EntityId, number>()
  /** Number of seats in use. */
  count = 0

  constructor(options: StreamSeatsOptions) {
    this.#options = options
  }

  /** Throws TOO_MANY_CONNECTIONS if the entity could not get a seat now. Does not end any stream. */
  check(entityId: EntityId): void {
    if (this.count >= this.#options.countMax() && this.#giverFor(entityId) === undefined) throw this.#refusal()
  }

  /**
   * Takes a seat, and may end a stream of another entity to do so. Call this only if nothing else can reject the new stream. Throws
   * TOO_MANY_CONNECTIONS.
   */
  take(entityId: EntityId): void {
    const { countMax, endOne, onEnded, refusal } = this.#options
    if (this.count >= countMax()) {
      const giver = this.#giverFor(entityId)
      if (giver === undefined || !endOne(giver)) throw this.#refusal()
      onEnded(giver, refusal(countMax()))
    }
    this.count += 1
    this.#counts.set(entityId, this.#countOf(entityId) + 1)
  }

  release(entityId: EntityId): void {
    this.count -= 1
    const left = this.#countOf(entityId) - 1
    if (left === 0) this.#counts.delete(entityId)
    else this.#counts.set(entityId, left)
  }

  #refusal(): Error {
    const { code, limit, text } = this.#options.refusal(this.#options.countMax())
    return new LimitError(limit, code, `Too many connections: ${text}`)
  }

  /** The entity with the most seats, if it is far enough ahead of `entityId`. */
  #giverFor(entityId: EntityId): EntityId | undefined {
    let giver: EntityId | undefined
    let most = this.#countOf(entityId) + SEATS_AHEAD_MIN - 1
    for (const [holder, count] of this.#counts) {
      if (count <= most) continue
      giver = holder
      most = count
    }
    return giver
  }

  #countOf(entityId: EntityId): number {
    return this.#counts.get(entityId) ?? 0
  }
}
