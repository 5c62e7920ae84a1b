// Reads the strings in Lua's memory. A short one that was read recently gives the same text again, which is not copied, and which maps find
// at once.

/** Lua 5.1 stores these before the bytes of a string. */
const [HASH_OFFSET, LENGTH_OFFSET] = [-8, -4]
const SLOT_COUNT = 1_024
const LENGTH_MAX = 64

/** `start` is where the bytes of a string begin. */
export const lengthAt = (memory: Buffer, start: number): number => memory.readUInt32LE(start + LENGTH_OFFSET)

export const hashAt = (memory: Buffer, start: number): number => memory.readInt32LE(start + HASH_OFFSET)

export class RecentTexts {
  readonly #texts = Array.from({ length: SLOT_COUNT }, () => '')
  readonly #hashes = new Int32Array(SLOT_COUNT)

  /** With one character for each byte. */
  at(memory: Buffer, start: number): string {
    const length = lengthAt(memory, start)
    if (length > LENGTH_MAX) return memory.toString('latin1', start, start + length)
    const hash = hashAt(memory, start)
    const slot = hash & (SLOT_COUNT - 1)
    const known = this.#texts[slot] ?? ''
    let isSame = this.#hashes[slot] === hash && known.length === length
    for (let at = length - 1; isSame && at >= 0; at -= 1) isSame = known.charCodeAt(at) === memory[start + at]
    this.#hashes[slot] = hash
    return isSame ? known : (this.#texts[slot] = memory.toString('latin1', start, start + length))
  }

  clear(): void {
    this.#texts.fill('')
  }
}
