// A string that is too long for one record: a list of pieces of the same size, with its length as the details.
import { Collection, PIECE_BYTES } from './collection.ts'
import type { CollectionState, PageStore } from './collection.ts'

export const lengthOf = ({ details }: CollectionState): number => Number(details)

export function readLong(state: CollectionState, store: PageStore, start = 0, wantedEnd = Infinity): Buffer {
  const end = Math.min(wantedEnd, lengthOf(state))
  const bytes = Buffer.allocUnsafe(Math.max(0, end - start))
  const { members } = new Collection(state, true, store)
  let at = 0
  for (const [, piece] of members.range(Math.floor(start / PIECE_BYTES), Math.ceil(end / PIECE_BYTES)))
    at += bytes.write(piece.slice((start + at) % PIECE_BYTES), at, 'latin1')
  return bytes
}

/** Overwrites the string from `offset` on. Missing bytes before it are 0. */
export function writeLong(
  state: CollectionState,
  store: PageStore,
  offset: number,
  bytes: Uint8Array,
): CollectionState {
  const string = new Collection(state, true, store)
  const { members } = string
  const end = offset + bytes.length
  const length = Math.max(lengthOf(state), end)
  for (let rank = Math.floor(Math.min(offset, lengthOf(state)) / PIECE_BYTES); rank * PIECE_BYTES < end; rank += 1) {
    const [start, before] = [rank * PIECE_BYTES, members.at(rank)?.[1]]
    const piece = Buffer.alloc(Math.min(PIECE_BYTES, length - start))
    piece.write(before ?? '', 'latin1')
    if (offset < start + piece.length)
      piece.set(bytes.subarray(Math.max(0, start - offset), start + piece.length - offset), Math.max(0, offset - start))
    const text = piece.toString('latin1')
    if (before === undefined) members.insertAt(rank, text)
    else if (text !== before) members.setAt(rank, text)
  }
  string.details = String(length)
  return string.state ?? state
}
