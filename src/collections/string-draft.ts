// A string of which a batch reads or changes only parts. It never changes, so that a script can be undone: a write makes a new draft, which
// shares all other pieces.
import { must } from '../base/assert.ts'
import { insiError } from '../contract/errors.ts'
import type { Patch } from '../state/commands/update-codec.ts'
import {
  STRING_PIECE_BYTES,
  cutIntoPieces,
  decodePieces,
  joinPieces,
  pieceCountOf,
  pieceKeyOf,
} from '../state/string-pieces.ts'
import type { PageSource } from './overlay-pages.ts'

/** What a range of a patch needs besides its bytes. Changes that are closer together share one. */
const RANGE_BYTES = 8
/** Storing a piece is this much faster than replicating it. */
const STORING_FACTOR = 4
const NO_BYTES = Buffer.alloc(0)

/** The string before the first write. */
interface Base {
  /** The whole string, or its head. */
  readonly payload: Buffer
  readonly sizeBytes: number
  readonly isInPieces: boolean
  /** Those before `end` will be read next. */
  readonly pieceAt: (number: number, end: number) => Buffer
  isLoaded: boolean
}

interface ChangedPiece {
  readonly before: Buffer
  /** Always has the full size. */
  readonly bytes: Buffer
  /** An upper bound for the size of its ranges. */
  readonly rangesBytes: number
}

export class StringDraft {
  readonly sizeBytes: number
  readonly #base: Base
  readonly #changed: (ChangedPiece | undefined)[]
  #changedCount = 0
  #rangesBytes = 0

  private constructor(base: Base, sizeBytes = base.sizeBytes, changed: (ChangedPiece | undefined)[] = []) {
    this.sizeBytes = sizeBytes
    this.#base = base
    this.#changed = changed
  }

  static ofWhole(payload: Buffer): StringDraft {
    const pieceAt = (number: number): Buffer =>
      payload.subarray(number * STRING_PIECE_BYTES, (number + 1) * STRING_PIECE_BYTES)
    return new StringDraft({ payload, sizeBytes: payload.length, isInPieces: false, pieceAt, isLoaded: true })
  }

  static ofHead(payload: Buffer, fetch: PageSource['fetch']): StringDraft {
    const { id, sizeBytes } = decodePieces(payload)
    const [count, known] = [pieceCountOf(sizeBytes), new Map<number, Buffer>()]
    const pieceAt = (number: number, end: number): Buffer => {
      const following = (): Buffer[] =>
        Array.from({ length: Math.min(end, count) - number - 1 }, (_, at) => pieceKeyOf(id, number + 1 + at))
      const piece = number < count ? (known.get(number) ?? fetch(pieceKeyOf(id, number), following)) : NO_BYTES
      // If the string has only been deleted in the meantime, the batch runs again.
      if (piece === null) throw insiError('VALUE_LOST')
      known.set(number, piece)
      return piece
    }
    return new StringDraft({ payload, sizeBytes, isInPieces: true, pieceAt, isLoaded: false })
  }

  /** Whether it began as this very payload. */
  isBasedOn(payload: Buffer | null | undefined): boolean {
    return this.#base.payload === payload
  }

  /** How much work it is to apply its patch, as if it were all bytes to replicate. */
  get patchBytes(): number {
    const { isInPieces, sizeBytes } = this.#base
    const storedBytes = this.#changedCount * STRING_PIECE_BYTES + this.sizeBytes - (isInPieces ? sizeBytes : 0)
    return this.#rangesBytes + Math.ceil(Math.min(storedBytes, this.sizeBytes) / STORING_FACTOR)
  }

  /** After this, read() needs no more records. */
  load(): void {
    const base = this.#base
    const count = base.isLoaded ? 0 : pieceCountOf(base.sizeBytes)
    for (let number = 0; number < count; number += 1) base.pieceAt(number, count)
    base.isLoaded = true
  }

  read(start = 0, end = this.sizeBytes): Buffer {
    const pieceAt = (number: number): Buffer =>
      this.#changed[number]?.bytes ?? this.#base.pieceAt(number, pieceCountOf(end))
    return must(joinPieces(this.sizeBytes, pieceAt, start, end), 'a missing piece throws')
  }

  /** Overwrites the string from `offset` on. Missing bytes before it are 0. */
  written(offset: number, value: Uint8Array): StringDraft {
    const end = offset + value.length
    const next = new StringDraft(this.#base, Math.max(this.sizeBytes, end), this.#changed.slice())
    next.#changedCount = this.#changedCount
    next.#rangesBytes = this.#rangesBytes
    cutIntoPieces(offset, value, (number, part, position) => {
      const earlier = this.#changed[number]
      const before = earlier?.before ?? this.#base.pieceAt(number, pieceCountOf(end))
      const bytes = Buffer.concat([earlier?.bytes ?? before], STRING_PIECE_BYTES)
      bytes.set(part, position)
      const rangesBytes = Math.min(STRING_PIECE_BYTES, (earlier?.rangesBytes ?? 0) + part.length) + RANGE_BYTES
      next.#changed[number] = { before, bytes, rangesBytes }
      next.#changedCount += Number(earlier === undefined)
      next.#rangesBytes += rangesBytes - (earlier?.rangesBytes ?? 0)
    })
    return next
  }

  /** What differs from the string before the first write. */
  patch(): Pick<Patch, 'ranges' | 'sizeBytes'> {
    const ranges: Patch['ranges'][number][] = []
    this.#changed.forEach((piece, number) => {
      const { before, bytes } = must(piece, 'it skips the others')
      const differs = (at: number): boolean => bytes[at] !== (at < before.length ? before[at] : 0)
      const length = Math.min(STRING_PIECE_BYTES, this.sizeBytes - number * STRING_PIECE_BYTES)
      for (let at = 0; at < length; at += 1) {
        if (!differs(at)) continue
        const start = at
        for (let ahead = at + 1; ahead < length && ahead <= at + RANGE_BYTES; ahead += 1) if (differs(ahead)) at = ahead
        ranges.push({ offset: number * STRING_PIECE_BYTES + start, value: bytes.subarray(start, at + 1) })
      }
    })
    return { sizeBytes: this.sizeBytes, ranges }
  }
}
