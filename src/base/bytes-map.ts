// A map whose keys are bytes. It is several times faster than a Map with strings, because V8 keeps each new string that is used as a key
// until the next full garbage collection.
import { SHORT_KEY_BYTES_MAX, hashOfBytes } from './hash-mix.ts'
import { latin1Of } from './latin1.ts'

interface Item<Value> {
  readonly key: Uint8Array
  value: Value
}

/** V8 stores numbers of this size without allocating them. */
const SMALL_INTEGER_MASK = 2 ** 30 - 1

/** Keeps its keys, which must not change. */
export class BytesMap<Value> {
  /** In the order in which their keys were first set. */
  readonly #items: Item<Value>[] = []
  /** By the hash of their keys, or by their text if another key has the same hash. */
  readonly #index = new Map<number | string, Item<Value>>()

  get size(): number {
    return this.#items.length
  }

  get(key: Uint8Array): Value | undefined {
    return this.#index.get(this.#idOf(key))?.value
  }

  /** Returns the previous value. */
  set(key: Uint8Array, value: Value): Value | undefined {
    const id = this.#idOf(key)
    const item = this.#index.get(id)
    const previous = item?.value
    if (item !== undefined) item.value = value
    else {
      const added = { key, value }
      this.#items.push(added)
      this.#index.set(id, added)
    }
    return previous
  }

  /** Removes the key that was added last. */
  pop(): void {
    const last = this.#items.pop()
    if (last !== undefined) this.#index.delete(this.#idOf(last.key))
  }

  values(): Value[] {
    return this.#items.map(({ value }) => value)
  }

  #idOf(key: Uint8Array): number | string {
    const hash = hashOfBytes(key) & SMALL_INTEGER_MASK
    const first = this.#index.get(hash)?.key
    return first === undefined || first === key || compareBytes(first, key) === 0 ? hash : latin1Of(key)
  }
}

/** Like Buffer.compare(), but faster for short keys. */
export function compareBytes(one: Uint8Array, other: Uint8Array): number {
  const length = Math.min(one.length, other.length)
  if (length > SHORT_KEY_BYTES_MAX) return Buffer.compare(one, other)
  for (let at = 0; at < length; at += 1) if (one[at] !== other[at]) return (one[at] ?? 0) - (other[at] ?? 0)
  return one.length - other.length
}

/** Shares their memory. */
export const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
