// A string that is too long for one record: a list of pieces of the same size, with its length as the details.
import { latin1Of } from '../base/latin1.ts'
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
    const from = Math.min(PIECE_BYTES, Math.max(0, offset - start))
    const part = latin1Of(bytes.subarray(Math.max(0, start - offset), Math.max(0, start + PIECE_BYTES - offset)))
    if (before !== undefined && before.length >= from && before.startsWith(part, from)) continue
    const text = (before ?? '').slice(0, from).padEnd(from, '\0') + part + (before ?? '').slice(from + part.length)
    if (before === undefined) members.insertAt(rank, text)
    else members.setAt(rank, text)
  }
  string.details = String(length)
  return string.state ?? state
}
