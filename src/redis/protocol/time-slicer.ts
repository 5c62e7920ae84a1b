// Divides work in the main thread into turns, so that other clients only wait for a moment. Work is measured in bytes.

/** This takes a few milliseconds. */
const TURN_BYTES = 128 * 1024
/** Handling a name takes about as long as this many of its bytes. */
const NAME_BYTES = 64

export class TimeSlicer {
  readonly #nextTurn: () => Promise<void>
  #spentBytes = 0

  /** If `nextTurn` rejects, the work ends. */
  constructor(nextTurn: () => Promise<void>) {
    this.#nextTurn = nextTurn
  }

  spend(sizeBytes: number, nameCount = 0): void {
    this.#spentBytes += sizeBytes + nameCount * NAME_BYTES
  }

  /** Returns a promise if the turn is used up. */
  pause(): Promise<void> | undefined {
    if (this.#spentBytes < TURN_BYTES) return undefined
    this.#spentBytes = 0
    return this.#nextTurn()
  }

  async each<Name extends Buffer | string>(names: Iterable<Name>, visit: (name: Name) => void): Promise<void> {
    for (const name of names) {
      const pause = this.pause()
      if (pause !== undefined) await pause
      visit(name)
      this.spend(name.length, 1)
    }
  }
}
