// A queue whose items can also be read by position. Positions increase. Removing the first item is as cheap as adding
// one.

/** Minimum number of removed items before their space in the array is freed. */
const COMPACT_MIN = 1_024

export class Fifo<T> {
  #items: (T | undefined)[] = []
  #head = 0
  /** Position of the oldest item. */
  firstPosition = 0

  /** Position of the next item to be added. */
  get endPosition(): number {
    return this.firstPosition + this.length
  }

  get length(): number {
    return this.#items.length - this.#head
  }

  push(item: T): void {
    this.#items.push(item)
  }

  /** The item at a position, if it is still in the queue. */
  at(position: number): T | undefined {
    return position < this.firstPosition ? undefined : this.#items[this.#head + position - this.firstPosition]
  }

  get first(): T | undefined {
    return this.at(this.firstPosition)
  }

  newest(): T | undefined {
    return this.length === 0 ? undefined : this.#items.at(-1)
  }

  /** Removes and returns the newest item. The next one gets its position. */
  pop(): T | undefined {
    return this.length === 0 ? undefined : this.#items.pop()
  }

  /** Removes and returns the oldest item. */
  shift(): T | undefined {
    if (this.length === 0) return undefined
    const item = this.#items[this.#head]
    // Let the garbage collector free the item.
    this.#items[this.#head] = undefined
    this.#head += 1
    this.firstPosition += 1
    if (this.#head >= COMPACT_MIN && 2 * this.#head >= this.#items.length) {
      this.#items = this.#items.slice(this.#head)
      this.#head = 0
    }
    return item
  }
}
