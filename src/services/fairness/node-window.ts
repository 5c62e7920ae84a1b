// Limits the large writes that all tenants together have in progress on a node, so that they fit into the queues between nodes.

/** One tenant counts as at most this part of the window, because its writes may wait for its own scripts or locks. */
const PART_MAX = 1 / 3

const noWrites = () => ({ units: 0, byTenant: new Map<number, number>() })

export class NodeWindow<Line extends { readonly entityId: number }> {
  readonly #unitsMax: number
  readonly #wake: (line: Line) => void
  /** In the order in which they get a place. */
  readonly #waiting = new Set<Line>()
  #running = noWrites()
  #begunMs = 0

  constructor(unitsMax: number, wake: (line: Line) => void) {
    this.#unitsMax = unitsMax
    this.#wake = wake
  }

  /** If there is none, the line is woken when it is the next one. */
  hasPlaceFor(line: Line): boolean {
    const [first] = this.#waiting.add(line)
    return first === line && this.#running.units < this.#unitsMax
  }

  /** Returns a function that frees the place. */
  take(line: Line, wantedUnits: number, nowMs: number): () => void {
    const running = this.#running
    const partUnits = Math.ceil(PART_MAX * this.#unitsMax)
    const add = (change: number): void => {
      const before = running.byTenant.get(line.entityId) ?? 0
      running.units += Math.min(partUnits, before + change) - Math.min(partUnits, before)
      if (before + change === 0) running.byTenant.delete(line.entityId)
      else running.byTenant.set(line.entityId, before + change)
    }
    let units = Math.ceil(wantedUnits)
    add(units)
    this.#begunMs = nowMs
    this.withdraw(line)
    return () => {
      add(-units)
      units = 0
      this.#wakeFirst()
    }
  }

  withdraw(line: Line): void {
    if (this.#waiting.delete(line)) this.#wakeFirst()
  }

  /** Frees all places if none has been given out since then. */
  emptyIfStalled(sinceMs: number): void {
    if (this.#begunMs < sinceMs) this.#running = noWrites()
  }

  #wakeFirst(): void {
    const [first] = this.#waiting
    if (first !== undefined) this.#wake(first)
  }
}
