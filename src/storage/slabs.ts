// Memory for bytes that are kept for a while, and dropped in the order in which they came. A small buffer is usually a view of Node's pool
// or of a message. It keeps all of that in memory, which can be a thousand times its own size. A separate allocation for each is slow.
const SLAB_BYTES = 64 * 1024
/** How much of a buffer may be unused. */
const WASTED_SHARE_MAX = 1 / 8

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

  /** Returns a copy, unless `bytes` have their memory almost to themselves. */
  keep(bytes: Uint8Array): Uint8Array {
    if (bytes.length >= bytes.buffer.byteLength * (1 - WASTED_SHARE_MAX)) return bytes
    const copy = this.allocate(bytes.length)
    copy.set(bytes)
    return copy
  }
}
