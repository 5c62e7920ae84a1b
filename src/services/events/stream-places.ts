// The places that a node has for subscriptions and watches.
import { insiError } from '../../contract/errors.ts'
import type { EntityId } from '../../state/commands/commands.ts'

interface StreamPlacesOptions {
  /** For all entities together. */
  readonly countMax: number
  /** Ends one stream of the entity and releases its place before returning. Does nothing if the entity has no open stream yet. */
  readonly endOne: (entityId: EntityId) => void
}

/** With a smaller difference, the entity that loses a place could immediately take it back, and the two would alternate forever. */
const PLACES_AHEAD_MIN = 2

/**
 * Distributes the places fairly between entities. While there are free places, an entity can take any number of them. When all are taken,
 * an entity with less than its fair share takes a place from the entity that has the most.
 */
export class StreamPlaces {
  readonly #options: StreamPlacesOptions
  readonly #counts = new Map<EntityId, number>()
  /** Number of places in use. */
  count = 0

  constructor(options: StreamPlacesOptions) {
    this.#options = options
  }

  /** Throws TOO_MANY_CONNECTIONS if the entity could not get a place now. Does not end any stream. */
  check(entityId: EntityId): void {
    const hasPlace = this.count < this.#options.countMax || this.#giverFor(entityId) !== undefined
    if (!hasPlace) throw insiError('TOO_MANY_CONNECTIONS')
  }

  /**
   * Takes a place, and may end a stream of another entity to do so. Call this only if nothing else can reject the new stream. Throws
   * TOO_MANY_CONNECTIONS.
   */
  take(entityId: EntityId): void {
    this.check(entityId)
    const { countMax, endOne } = this.#options
    const giver = this.count < countMax ? undefined : this.#giverFor(entityId)
    if (giver !== undefined) endOne(giver)
    if (this.count >= countMax) throw insiError('TOO_MANY_CONNECTIONS')
    this.count += 1
    this.#counts.set(entityId, this.#countOf(entityId) + 1)
  }

  release(entityId: EntityId): void {
    this.count -= 1
    const left = this.#countOf(entityId) - 1
    if (left === 0) this.#counts.delete(entityId)
    else this.#counts.set(entityId, left)
  }

  /** The entity with the most places, if it is far enough ahead of `entityId`. */
  #giverFor(entityId: EntityId): EntityId | undefined {
    let giver: EntityId | undefined
    let most = this.#countOf(entityId) + PLACES_AHEAD_MIN - 1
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
