// Checks that operations with a rank in a common order, such as a log index, respect real time: an operation that starts after another
// one's response must also come after it in that order.

/** The highest rank of all operations that have ended so far, and the operation that has it. */
export interface Floor<Operation> {
  readonly rank: number
  readonly by: Operation | null
}

export class RealTimeOrder<Operation> {
  #floor: Floor<Operation> = { rank: 0, by: null }

  /** Read this when an operation starts, and pass it to `end`. */
  get floor(): Floor<Operation> {
    return this.#floor
  }

  /**
   * Records the place of an operation that has just ended. Returns false if the place is too low. A read can have the same place as the
   * write that it saw.
   */
  end(by: Operation, rank: number, { floor, isWrite }: { floor: Floor<Operation>; isWrite: boolean }): boolean {
    if (rank > this.#floor.rank) this.#floor = { rank, by }
    return isWrite ? rank > floor.rank : rank >= floor.rank
  }
}
