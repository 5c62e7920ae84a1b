// Gives bytes and texts their own memory if they outlive their request. A small buffer is usually a view of Node's pool or of a
// message, also after Buffer.from(). It keeps all of that in memory, which can be a thousand times its own size.

const SLAB_BYTES = 64 * 1024
/** How much of a buffer may be unused. */
const WASTED_SHARE_MAX = 1 / 8

/** Returns a copy, unless `bytes` have their memory almost to themselves. So nothing may change them afterward. */
export function kept<Bytes extends Uint8Array>(bytes: Bytes, slabs?: Slabs): Bytes | Buffer {
  return bytes.length >= bytes.buffer.byteLength * (1 - WASTED_SHARE_MAX) ? bytes : copyOf(bytes, slabs)
}

/** The same for parts that are dropped together, with one allocation for all. */
export function keptTogether<Bytes extends Uint8Array>(parts: readonly Bytes[]): (Bytes | Buffer)[] {
  if (parts.length === 1) return parts.map((part) => kept(part))
  const whole = Buffer.allocUnsafeSlow(parts.reduce((sum, { length }) => sum + length, 0))
  let end = 0
  return parts.map((part) => {
    whole.set(part, end)
    return whole.subarray(end, (end += part.length))
  })
}

/** Always a copy, for bytes that may still change. */
export function copyOf(bytes: Uint8Array, slabs?: Slabs): Buffer {
  const copy = slabs?.allocate(bytes.length) ?? Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

/** A part of a string keeps the whole string in memory too, such as the URL that a token came with. */
export const keptText = (text: string): string => Buffer.from(text).toString()

/** Faster than a separate allocation for each buffer. Only for bytes that are dropped in the order in which they came. */
export class Slabs {
  #slab = Buffer.alloc(0)
  #usedBytes = 0

  /** The content is arbitrary, so the caller must overwrite all of it. */
  allocate(sizeBytes: number): Buffer {
    if (sizeBytes > SLAB_BYTES * WASTED_SHARE_MAX) return Buffer.allocUnsafeSlow(sizeBytes)
    if (this.#usedBytes + sizeBytes > this.#slab.length) {
      this.#slab = Buffer.allocUnsafeSlow(SLAB_BYTES)
      this.#usedBytes = 0
    }
    this.#usedBytes += sizeBytes
    return this.#slab.subarray(this.#usedBytes - sizeBytes, this.#usedBytes)
  }
}
