// Reads an argument piece by piece, because scripts unpack a long text with many calls that each need only a few bytes.
import type { LuaStack } from '../lua-stack.ts'

const PIECE_BYTES = 256

export class TextArgument {
  readonly length: number
  readonly #stack: LuaStack
  readonly #at: number
  #piece = ''
  #pieceStart = 0

  constructor(stack: LuaStack, at: number) {
    this.#stack = stack
    this.#at = at
    this.length = stack.textLength(at)
  }

  slice(start: number, end: number): string {
    if (start < this.#pieceStart || end > this.#pieceStart + this.#piece.length) {
      this.#piece = this.#stack.textPart(this.#at, start, Math.max(end, start + PIECE_BYTES))
      this.#pieceStart = start
    }
    return this.#piece.slice(start - this.#pieceStart, end - this.#pieceStart)
  }

  indexOf(character: string, from: number): number {
    for (let start = from; start < this.length; start += PIECE_BYTES) {
      const at = this.slice(start, start + PIECE_BYTES).indexOf(character)
      if (at !== -1) return start + at
    }
    return -1
  }
}
