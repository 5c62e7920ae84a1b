// Limits the large writes that all tenants together have in progress on a node, so that they fit into the queues between nodes.

/** One write counts as at most this part of the window, because the largest ones are sent in pieces. */
const PART_MAX = 1 / 4

export class NodeWindow<Line> {
  readonly #unitsMax: number
  readonly #wake: (line: Line) => void
  /** In the order in which they get a place. */
  readonly #waiting = new Set<Line>()
  #running = { units: 0 }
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
    let units = Math.ceil(Math.min(wantedUnits, PART_MAX * this.#unitsMax))
    running.units += units
    this.#begunMs = nowMs
    this.withdraw(line)
    return () => {
      running.units -= units
      units = 0
      this.#wakeFirst()
    }
  }

  withdraw(line: Line): void {
    if (this.#waiting.delete(line)) this.#wakeFirst()
  }

  /** Frees all places if none has been given out since then. */
  emptyIfStalled(sinceMs: number): void {
    if (this.#begunMs < sinceMs) this.#running = { units: 0 }
  }

  #wakeFirst(): void {
    const [first] = this.#waiting
    if (first !== undefined) this.#wake(first)
  }
}
