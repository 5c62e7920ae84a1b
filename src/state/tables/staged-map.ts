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

export function compareTexts(one: string, other: string): number {
  return one === other ? 0 : one < other ? -1 : 1
}

/** A change moves at most this many values. */
const CHUNK_LENGTH_MAX = 256

/** The committed values of a StagedMap in a fixed order. It must be created while the map is empty. */
export class SortedView<Key, Value> {
  readonly #map: StagedMap<Key, Value>
  readonly #order: Order<Value>
  /** None is empty. */
  readonly #chunks: Value[][] = []

  constructor(map: StagedMap<Key, Value>, order: Order<Value>) {
    this.#map = map
    this.#order = order
  }

  /** The values from the first one for which `isBefore` is false. Only valid until the next commit. */
  *from(isBefore: (value: Value) => boolean = () => false): Generator<Value> {
    for (let [number, at] = this.#find(isBefore); number < this.#chunks.length; number += 1, at = 0) {
      const chunk = this.#chunk(number)
      for (; at < chunk.length; at += 1) yield chunk[at] as Value
    }
  }

  slice(offset: number, limit: number): Value[] {
    const values: Value[] = []
    let skipped = offset
    for (const chunk of this.#chunks) {
      if (values.length >= limit) break
      if (skipped < chunk.length) values.push(...chunk.slice(skipped, skipped + limit - values.length))
      skipped = Math.max(0, skipped - chunk.length)
    }
    return values
  }

  /** Call this just before the map's changes are committed. */
  update(): void {
    const listed = (value: Value | undefined): Value | undefined =>
      value !== undefined && this.#order.includes(value) ? value : undefined
    const moved: Value[] = []
    for (const [key, staged] of this.#map.staged()) {
      const old = listed(this.#map.getCommitted(key))
      const value = listed(staged)
      if (old !== undefined) {
        const [number, at] = this.#placeOf(old)
        const chunk = this.#chunk(number)
        if (value !== undefined && this.#order.compare(old, value) === 0) {
          chunk[at] = value
          continue
        }
        if (chunk.length > 1) chunk.splice(at, 1)
        else this.#chunks.splice(number, 1)
      }
      if (value !== undefined) moved.push(value)
    }
    // Two values can swap their positions, so all of them must have been removed.
    for (const value of moved) this.#insert(value)
  }

  #insert(value: Value): void {
    const [number, at] = this.#placeOf(value)
    const chunk = (this.#chunks[number] ??= [])
    chunk.splice(at, 0, value)
    if (chunk.length > CHUNK_LENGTH_MAX) this.#chunks.splice(number + 1, 0, chunk.splice(CHUNK_LENGTH_MAX / 2))
  }

  #chunk(number: number): Value[] {
    return must(this.#chunks[number], 'the chunk exists')
  }

  /** Where `value` is, or would be inserted. */
  #placeOf(value: Value): [number: number, at: number] {
    return this.#find((one) => this.#order.compare(one, value) < 0)
  }

  #find(isBefore: (value: Value) => boolean): [number: number, at: number] {
    const number = countWhile(this.#chunks.length - 1, (at) => isBefore(this.#chunk(at).at(-1) as Value))
    const chunk = this.#chunks[number] ?? []
    return [number, countWhile(chunk.length, (at) => isBefore(chunk[at] as Value))]
  }
}

/** A binary search for the first of `length` positions at which `holds` is false. */
function countWhile(length: number, holds: (at: number) => boolean): number {
  let low = 0
  let high = length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (holds(middle)) low = middle + 1
    else high = middle
  }
  return low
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
