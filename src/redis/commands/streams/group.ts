// A consumer group of a stream. All groups share these trees, whose values are packed:
//
//   1  group                          the last delivered ID | how many entries have been read, if that is known
//   2  pack(group) | consumer         when it was last seen | when it last got an entry
//   3  pack(group) | ID               the consumer | when it was delivered | how often
//   4  pack(group, consumer) | ID     nothing
import { must } from '../../../base/assert.ts'
import { pack, unpack } from '../../../collections/nodes.ts'
import type { Entry, Tree } from '../../../collections/tree.ts'
import { fail, shown } from '../options.ts'
import { ID_BYTES, ID_MAX, idOfKey, keyOfId, ranksOfIds } from './stream.ts'
import type { Stream, StreamId } from './stream.ts'

/** Otherwise, readers that find nothing would change the stream, and wake each other forever. */
const SEEN_RESOLUTION_MS = 1_000
const DELIVERY_BYTES_MAX = 1024 * 1024
/** What an entry adds to a commit or a reply, roughly. */
const PENDING_BYTES = 100
export const UNKNOWN = -1

/** An entry that has been delivered, but not acknowledged. `key` is that of the entry. */
export interface Pending {
  readonly key: string
  readonly consumer: string
  readonly deliveredMs: number
  readonly deliveryCount: number
}

export interface Position {
  readonly lastId: StreamId
  readonly readCount: number
}

export const groupsOf = ({ collection }: Stream): Tree => collection.tree(1)

export const noGroup = (key?: string, name?: string): never =>
  fail(`NOGROUP No such consumer group '${shown(name)}' for key name '${shown(key)}'`)

const rangeOf = (tree: Tree, prefix: string): [number, number] => [tree.rankOf(prefix), tree.rankAfter(prefix)]

/** Ends a reply to a consumer before it reaches a limit. The consumer gets the other entries when it asks again. */
export class Delivery {
  #sizeBytes = 0

  get isFull(): boolean {
    return this.#sizeBytes >= DELIVERY_BYTES_MAX
  }

  add(packed = ''): void {
    this.#sizeBytes += PENDING_BYTES + packed.length
  }
}

export class Group {
  readonly stream: Stream
  readonly name: string
  readonly #prefix: string

  constructor(stream: Stream, name = '') {
    this.stream = stream
    this.name = name
    this.#prefix = pack([name])
  }

  get exists(): boolean {
    return groupsOf(this.stream).get(this.name) !== undefined
  }

  get position(): Position {
    const [lastId = '', readCount] = unpack(groupsOf(this.stream).get(this.name) ?? '')
    return { lastId: idOfKey(lastId), readCount: Number(readCount) }
  }

  /** Also creates the group. */
  set position({ lastId, readCount }: Position) {
    groupsOf(this.stream).set(this.name, pack([keyOfId(lastId), String(readCount)]))
  }

  /** How many entries have not been delivered yet. */
  get lag(): number {
    const { entries } = this.stream
    return entries.count - entries.rankAfter(keyOfId(this.position.lastId))
  }

  destroy(): void {
    groupsOf(this.stream).delete(this.name)
    for (const at of [2, 3, 4]) this.#tree(at).deleteRange(...rangeOf(this.#tree(at), this.#prefix))
  }

  get consumerCount(): number {
    const [start, end] = rangeOf(this.#tree(2), this.#prefix)
    return end - start
  }

  get consumers(): { readonly name: string; readonly seenMs: number; readonly activeMs: number }[] {
    return Array.from(this.#tree(2).range(...rangeOf(this.#tree(2), this.#prefix)), ([key, packed]) => {
      const [seenMs = 0, activeMs = 0] = unpack(packed).map(Number)
      return { name: key.slice(this.#prefix.length), seenMs, activeMs }
    })
  }

  *consumerNames(): Generator<string> {
    for (const [key] of this.#tree(2).range(...rangeOf(this.#tree(2), this.#prefix)))
      yield key.slice(this.#prefix.length)
  }

  hasConsumer(consumer: string): boolean {
    return this.#tree(2).get(this.#prefix + consumer) !== undefined
  }

  /** Also creates the consumer. */
  see(consumer: string, nowMs: number, isActive: boolean): void {
    const [seenMs = 0, activeMs = UNKNOWN] = unpack(this.#tree(2).get(this.#prefix + consumer) ?? '').map(Number)
    if (seenMs === 0) this.stream.notify('xgroup-createconsumer')
    if (!isActive && nowMs - seenMs < SEEN_RESOLUTION_MS) return
    this.#tree(2).set(this.#prefix + consumer, pack([nowMs, isActive ? nowMs : activeMs].map(String)))
  }

  /** Returns how many entries it had. */
  deleteConsumer(consumer: string): number {
    const all = [...this.pending({ consumer })]
    for (const { key } of all) this.acknowledge(key)
    if (this.#tree(2).delete(this.#prefix + consumer) !== undefined) this.stream.notify('xgroup-delconsumer')
    return all.length
  }

  /** Of the whole group, or of a consumer. */
  pendingCount(consumer?: string): number {
    const [start, end] =
      consumer === undefined
        ? rangeOf(this.#tree(3), this.#prefix)
        : rangeOf(this.#tree(4), pack([this.name, consumer]))
    return end - start
  }

  /** Of the consumers that have pending entries, in the order of their names. */
  get pendingCounts(): [consumer: string, count: number][] {
    const tree = this.#tree(4)
    const counts: [string, number][] = []
    const [start, end] = rangeOf(tree, this.#prefix)
    for (let rank = start; rank < end;) {
      const prefix = must(tree.at(rank), 'the rank is in range')[0].slice(0, -ID_BYTES)
      const count = tree.rankAfter(prefix) - rank
      counts.push([unpack(prefix)[1] ?? '', count])
      rank += count
    }
    return counts.toSorted(([one], [other]) => (one < other ? -1 : 1))
  }

  *pending(options: {
    consumer?: string | undefined
    first?: StreamId
    last?: StreamId
    isReversed?: boolean
  }): Generator<Pending> {
    const { consumer, first = 0n, isReversed, last = ID_MAX } = options
    const [tree, prefix] =
      consumer === undefined ? [this.#tree(3), this.#prefix] : [this.#tree(4), pack([this.name, consumer])]
    for (const [key] of tree.range(...ranksOfIds(tree, first, last, prefix), isReversed))
      yield must(this.pendingAt(key.slice(-ID_BYTES)), 'both trees have the same entries')
  }

  pendingAt(key: string): Pending | undefined {
    const [consumer, deliveredMs, deliveryCount] = unpack(this.#tree(3).get(this.#prefix + key) ?? '')
    if (consumer === undefined) return undefined
    return { key, consumer, deliveredMs: Number(deliveredMs), deliveryCount: Number(deliveryCount) }
  }

  assign({ consumer, deliveredMs, deliveryCount, key }: Pending): void {
    const [before] = unpack(
      this.#tree(3).set(this.#prefix + key, pack([consumer, String(deliveredMs), String(deliveryCount)])) ?? '',
    )
    if (before !== undefined && before !== consumer) this.#tree(4).delete(pack([this.name, before]) + key)
    this.#tree(4).set(pack([this.name, consumer]) + key, '')
  }

  /** Returns whether the entry was pending. */
  acknowledge(key: string): boolean {
    const [consumer] = unpack(this.#tree(3).delete(this.#prefix + key) ?? '')
    if (consumer !== undefined) this.#tree(4).delete(pack([this.name, consumer]) + key)
    return consumer !== undefined
  }

  /** Returns the next entries, and moves the group past them. */
  take(countMax: number, delivery: Delivery): Entry[] {
    const { stream } = this
    const entries: Entry[] = []
    for (const entry of stream.after(this.position.lastId, countMax)) {
      if (delivery.isFull) break
      delivery.add(entry[1])
      entries.push(entry)
    }
    if (entries.length === 0) return entries
    const [{ addedCount, deletedId, lastId: endId }, { firstId }] = [stream.details, stream]
    let { lastId, readCount } = this.position
    for (const [key] of entries) {
      const hasGaps = deletedId > 0n && deletedId >= lastId
      lastId = idOfKey(key)
      // As in Redis, the number is only known again at an end of the stream.
      if (readCount !== UNKNOWN && !hasGaps) readCount += 1
      else if (lastId === endId) readCount = addedCount
      else readCount = lastId === firstId && deletedId < firstId ? addedCount - stream.entries.count + 1 : UNKNOWN
    }
    this.position = { lastId, readCount }
    return entries
  }

  #tree(at: number): Tree {
    return this.stream.collection.tree(at)
  }
}
