// A bounded map that drops entries that have not been used recently. It has two generations, so reads do not need to reorder entries.

/** Holds at most `entriesMax` entries. Keeps all entries that have been used since the last `entriesMax / 2` additions. */
export class RecentMap<K, V> {
  readonly #generationMax: number
  readonly #weightOf: (key: K, value: V) => number
  #young = new Map<K, V>()
  #youngWeight = 0
  #old = new Map<K, V>()

  /** `weightOf` says as how many entries a large one counts. */
  constructor(entriesMax: number, weightOf: (key: K, value: V) => number = () => 1) {
    this.#weightOf = weightOf
    this.#generationMax = Math.max(1, Math.floor(entriesMax / 2))
  }

  get size(): number {
    return this.#young.size + this.#old.size
  }

  get(key: K): V | undefined {
    const young = this.#young.get(key)
    if (young !== undefined) return young
    const old = this.#old.get(key)
    if (old === undefined) return undefined
    this.#old.delete(key)
    this.set(key, old)
    return old
  }

  set(key: K, value: V): void {
    if (this.#youngWeight >= this.#generationMax && !this.#young.has(key)) {
      this.#old = this.#young
      this.#young = new Map()
      this.#youngWeight = 0
    }
    // Deleting and adding the same key again and again would get slower every time, until the Map is rebuilt.
    this.#uncount(key)
    this.#young.set(key, value)
    this.#youngWeight += this.#weightOf(key, value)
  }

  *entries(): Generator<[K, V]> {
    yield* this.#young
    yield* this.#old
  }

  delete(key: K): void {
    this.#uncount(key)
    this.#young.delete(key)
  }

  /** Leaves only the key's slot among the young entries. */
  #uncount(key: K): void {
    const young = this.#young.get(key)
    if (young !== undefined) this.#youngWeight -= this.#weightOf(key, young)
    this.#old.delete(key)
  }
}
