// A stream. Its first tree has the packed fields and values of each entry under its ID, which is stored as 16 bytes. See group.ts for
// the other trees.
import { writeLatin1 } from '../../../base/latin1.ts'
import type { Collection } from '../../../collections/collection.ts'
import { pack, unpack } from '../../../collections/nodes.ts'
import type { Entry, Tree } from '../../../collections/tree.ts'
import type { KeyEvent } from '../../../state/key-events.ts'
import type { Call } from '../call.ts'
import { fail } from '../options.ts'

/** The time in the upper 64 bits, and a sequence number in the others. */
export type StreamId = bigint

export const PART_BITS = 64n
export const PART_MAX = 2n ** PART_BITS - 1n
export const ID_MAX = 2n ** (2n * PART_BITS) - 1n
export const ID_BYTES = 16
const ZERO_KEY = '\0'.repeat(ID_BYTES)
const scratch = Buffer.alloc(ID_BYTES)

export function keyOfId(id: StreamId): string {
  scratch.writeBigUInt64BE(id >> PART_BITS)
  scratch.writeBigUInt64BE(id & PART_MAX, ID_BYTES / 2)
  return scratch.toString('latin1')
}

/** Of a key that ends with an ID. */
export function idOfKey(key: string): StreamId {
  if (key === ZERO_KEY) return 0n
  writeLatin1(key.slice(-ID_BYTES), scratch, 0)
  return (scratch.readBigUInt64BE() << PART_BITS) | scratch.readBigUInt64BE(ID_BYTES / 2)
}

export const textOfId = (id: StreamId): string => `${id >> PART_BITS}-${id & PART_MAX}`
export const textOfKey = (key: string): string => textOfId(idOfKey(key))

/** `sequence` is for a text that only has a time. Undefined if it is not an ID. */
export function parseId(text: string, sequence = 0n): StreamId | undefined {
  const [, ms, given] = /^(\d{1,20})(?:-(\d{1,20}))?$/.exec(text) ?? []
  if (ms === undefined || BigInt(ms) > PART_MAX || BigInt(given ?? 0) > PART_MAX) return undefined
  return (BigInt(ms) << PART_BITS) | BigInt(given ?? sequence)
}

export const idOf = (text = '', sequence = 0n): StreamId =>
  parseId(text, sequence) ?? fail('ERR Invalid stream ID specified as stream command argument')

/** The first or last ID of a range, which can be `-` or `+`, or be left out with `(`. */
export function boundOf(text = '', side: 'start' | 'end'): StreamId {
  if (text === '-' || text === '+') return text === '-' ? 0n : ID_MAX
  const isIncluded = !text.startsWith('(') || text.length === 1
  const id = idOf(isIncluded ? text : text.slice(1), side === 'start' ? 0n : PART_MAX)
  const bound = isIncluded ? id : id + (side === 'start' ? 1n : -1n)
  return bound < 0n || bound > ID_MAX ? fail(`ERR invalid ${side} ID for the interval`) : bound
}

/** The ranks of the keys `prefix | ID` from `first` to `last`. */
export function ranksOfIds(tree: Tree, first: StreamId, last: StreamId, prefix = ''): [start: number, end: number] {
  const start = tree.rankOf(prefix + keyOfId(first))
  return [start, Math.max(start, tree.rankAfter(prefix + keyOfId(last)))]
}

/** An entry that has been deleted has no value. */
export function replyEntries(call: Call, entries: readonly (readonly [string, string | undefined])[]): void {
  call.out.array(entries.length)
  for (const entry of entries) replyEntry(call, entry)
}

export function replyEntry(call: Call, [key, packed]: readonly [string, string | undefined]): void {
  call.out.array(2)
  call.text(textOfKey(key))
  if (packed === undefined) call.out.nullArray()
  else call.texts(unpack(packed))
}

interface Details {
  readonly lastId: StreamId
  /** The greatest ID that XDEL has deleted. */
  readonly deletedId: StreamId
  readonly addedCount: number
}

export class Stream {
  readonly collection: Collection
  readonly notify: (event: KeyEvent, count?: number) => number

  constructor(call: Pick<Call, 'notify' | 'open'>, key = '') {
    this.collection = call.open(key, 'stream')
    this.notify = (event, count) => call.notify(event, key, count)
  }

  get entries(): Tree {
    return this.collection.members
  }

  get details(): Details {
    if (this.collection.details === '') return { lastId: 0n, deletedId: 0n, addedCount: 0 }
    const [lastId = '', deletedId = '', addedCount] = unpack(this.collection.details)
    return { lastId: idOfKey(lastId), deletedId: idOfKey(deletedId), addedCount: Number(addedCount) }
  }

  /** Also creates the stream. */
  change({ addedCount, deletedId, lastId }: Partial<Details>): void {
    const [lastKey = ZERO_KEY, deletedKey = ZERO_KEY, count = '0'] = unpack(this.collection.details)
    this.collection.details = pack([
      lastId === undefined ? lastKey : keyOfId(lastId),
      deletedId === undefined ? deletedKey : keyOfId(deletedId),
      String(addedCount ?? count),
    ])
  }

  /** 0 if it is empty. */
  get firstId(): StreamId {
    const [key] = this.entries.at(0) ?? []
    return key === undefined ? 0n : idOfKey(key)
  }

  after(id: StreamId, countMax: number): Generator<Entry> {
    const start = this.entries.rankAfter(keyOfId(id))
    return this.entries.range(start, start + countMax)
  }

  deleteFirst(count: number): void {
    if (count === 0) return
    const { collection, entries } = this
    const allCount = collection.trees.reduce((sum, tree) => sum + tree.count, 0)
    if (!collection.isFasterToRefill(allCount, allCount - count)) return entries.deleteRange(0, count)
    const kept = collection.trees.map((tree, at) => [...tree.range(at === 0 ? count : 0)])
    collection.clear()
    for (const [at, all] of kept.entries()) for (const entry of all) collection.tree(at).set(...entry)
  }
}
