// A map whose changes are visible to the transaction immediately, and to readers after commit().
import { must } from '../../base/assert.ts'

export class StagedMap<Key, Value> {
  readonly #committed = new Map<Key, Value>()
  /** Undefined means deleted. */
  readonly #staged = new Map<Key, Value | undefined>()

  /** The value as seen by the transaction. */
  get(key: Key): Value | undefined {
    return this.#staged.size > 0 && this.#staged.has(key) ? this.#staged.get(key) : this.#committed.get(key)
  }

  /** The value as seen by readers. */
  getCommitted(key: Key): Value | undefined {
    return this.#committed.get(key)
  }

  set(key: Key, value: Value): void {
    this.#staged.set(key, value)
  }

  delete(key: Key): void {
    this.#staged.set(key, undefined)
  }

  /** Returns a function that undoes all later changes to the key. It is valid until the next commit. */
  undoOf(key: Key): () => void {
    const isStaged = this.#staged.has(key)
    const value = this.#staged.get(key)
    return () => {
      if (isStaged) this.#staged.set(key, value)
      else this.#staged.delete(key)
    }
  }

  /** Changes since the last commit. Undefined means deleted. */
  staged(): ReadonlyMap<Key, Value | undefined> {
    return this.#staged
  }

  committedEntries(): IterableIterator<[Key, Value]> {
    return this.#committed.entries()
  }

  committedValues(): IterableIterator<Value> {
    return this.#committed.values()
  }

  /** Makes the changes visible to readers. */
  commit(): void {
    for (const [key, value] of this.#staged) {
      if (value === undefined) this.#committed.delete(key)
      else this.#committed.set(key, value)
    }
    this.#staged.clear()
  }
}

export interface Order<Value> {
  readonly includes: (value: Value) => boolean
  /** Negative if `one` comes first. Only 0 for the same value. */
  readonly compare: (one: Value, other: Value) => number
}

/**
 * The committed values of a StagedMap in a fixed order. They are sorted when they are first needed, and then updated with each change,
 * because sorting tens of thousands of them again would block all requests for a noticeable time.
 */
export class SortedView<Key, Value> {
  readonly #map: StagedMap<Key, Value>
  readonly #order: Order<Value>
  /** Null until the values are needed. */
  #values: Value[] | null = null

  constructor(map: StagedMap<Key, Value>, order: Order<Value>) {
    this.#map = map
    this.#order = order
  }

  /** Changes with the next commit, so it must be copied to keep it. */
  get values(): readonly Value[] {
    this.#values ??= [...this.#map.committedValues()].filter(this.#order.includes).sort(this.#order.compare)
    return this.#values
  }

  /** Call this just before the map's changes are committed. */
  update(): void {
    if (this.#values === null) return
    const values = this.#values
    const listed = (value: Value | undefined): Value | undefined =>
      value !== undefined && this.#order.includes(value) ? value : undefined
    const moved: Value[] = []
    for (const [key, staged] of this.#map.staged()) {
      const old = listed(this.#map.getCommitted(key))
      const value = listed(staged)
      if (old !== undefined && value !== undefined && this.#order.compare(old, value) === 0) {
        values[this.#positionOf(values, old)] = value
        continue
      }
      if (old !== undefined) values.splice(this.#positionOf(values, old), 1)
      if (value !== undefined) moved.push(value)
    }
    // Two values can swap their positions, so all of them must have been removed.
    for (const value of moved) values.splice(this.#positionOf(values, value), 0, value)
  }

  /** The position of `value`, or where it would be inserted. */
  #positionOf(values: readonly Value[], value: Value): number {
    let low = 0
    let high = values.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#order.compare(must(values[middle], 'position in the list'), value) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Finds the values of a StagedMap by a text that several of them can have. */
export class TextIndex<Key, Value extends object> {
  readonly #map: StagedMap<Key, Value>
  readonly #termOf: (value: Value) => string | undefined
  readonly #committed = new Map<string, Set<Key>>()

  /** `termOf` returns undefined for values that are not searched for. */
  constructor(map: StagedMap<Key, Value>, termOf: (value: Value) => string | undefined) {
    this.#map = map
    this.#termOf = termOf
  }

  /** As seen by readers. */
  get isEmpty(): boolean {
    return this.#committed.size === 0
  }

  /** As seen by the transaction. The order differs between replicas. */
  find(text: string): Value[] {
    const keys = new Set([...(this.#committed.get(text) ?? []), ...this.#map.staged().keys()])
    return [...keys].flatMap((key) => this.#map.get(key) ?? []).filter((value) => this.#termOf(value) === text)
  }

  /** As seen by readers. */
  findCommitted(text: string): Value[] {
    return [...(this.#committed.get(text) ?? [])].flatMap((key) => this.#map.getCommitted(key) ?? [])
  }

  /** Call this just before the map's changes are committed. */
  update(): void {
    for (const [key, staged] of this.#map.staged()) {
      const [before, after] = [this.#map.getCommitted(key), staged].map((value) => value && this.#termOf(value))
      if (before === after) continue
      const keys = this.#committed.get(before ?? '')
      if (before !== undefined && keys?.delete(key) === true && keys.size === 0) this.#committed.delete(before)
      if (after !== undefined) this.#committed.set(after, (this.#committed.get(after) ?? new Set<Key>()).add(key))
    }
  }
}
