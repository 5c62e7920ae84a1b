// Limits the large writes of one kind that all tenants together have in progress on a node.
import { assert } from '../../base/assert.ts'

/** One tenant counts as at most this part of the window, because its writes may wait for its own scripts or locks. */
const PART_MAX = 1 / 2

export class NodeWindow<Queue extends { readonly tenantId: number }> {
  readonly #unitsMax: () => number
  readonly #wake: (queue: Queue) => void
  /** In the order in which they get a place. */
  readonly #waiting = new Set<Queue>()
  /** The work in progress. A stall replaces this map. Older work keeps the old one, so it cannot free new places. */
  #unitsByTenant = new Map<number, number>()
  #begunMs = 0

  constructor(unitsMax: () => number, wake: (queue: Queue) => void) {
    this.#unitsMax = unitsMax
    this.#wake = wake
  }

  get isEmpty(): boolean {
    return this.#waiting.size + this.#unitsByTenant.size === 0
  }

  /** Returns whether the queue may begin work now. If not, it is woken when its turn comes. */
  hasPlaceFor(queue: Queue): boolean {
    const [first] = this.#waiting.add(queue)
    if (first !== queue) return false
    const unitsMax = this.#unitsMax()
    const partUnits = Math.ceil(PART_MAX * unitsMax)
    return this.#unitsByTenant.values().reduce((sum, units) => sum + Math.min(partUnits, units), 0) < unitsMax
  }

  /** Returns a function that frees the place. */
  take(queue: Queue, wantedUnits: number, nowMs: number): () => void {
    const byTenant = this.#unitsByTenant
    const add = (change: number): void => {
      const ownUnits = (byTenant.get(queue.tenantId) ?? 0) + change
      assert(ownUnits >= 0, 'a tenant frees only the places that it has taken')
      if (ownUnits === 0) byTenant.delete(queue.tenantId)
      else byTenant.set(queue.tenantId, ownUnits)
    }
    let units = Math.ceil(wantedUnits)
    add(units)
    this.#begunMs = nowMs
    this.withdraw(queue)
    return () => {
      add(-units)
      units = 0
      this.#wakeFirst()
    }
  }

  withdraw(queue: Queue): void {
    if (this.#waiting.delete(queue)) this.#wakeFirst()
  }

  /** Frees all places if none has been given out since `sinceMs`. */
  emptyIfStalled(sinceMs: number): void {
    if (this.#begunMs < sinceMs) this.#unitsByTenant = new Map()
  }

  #wakeFirst(): void {
    const [first] = this.#waiting
    if (first !== undefined) this.#wake(first)
  }
}
