// A hash. Its tree has the fields as keys. While it is small, its details have the order in which they were added: the rank of each field in
// two bytes. Details of another length, which earlier releases leave, mean the order of the tree.
//
// Fields with a TTL are in two more trees. They stay there for a moment after they have expired, but only `fields` shows them then.
//
//   times   field          -> time u48
//   queue   time u48 field -> nothing
import { isExpired } from '../../base/expiry.ts'
import type { Collection } from '../../collections/collection.ts'
import type { Entry, Tree } from '../../collections/tree.ts'
import type { Call } from './call.ts'

const ORDERED_COUNT_MAX = 512
const RANK_BYTES = 2
const [TIMES, QUEUE] = [1, 2]
const TIME_BYTES = 6
/** So that a removal of expired fields fits into an ordinary commit. */
const [REMOVED_COUNT_MAX, REMOVED_BYTES_MAX] = [200, 256 * 1024]

type HashCall = Pick<Call, 'notify' | 'nowMs' | 'open'>

export class Hash {
  readonly #call: HashCall
  readonly #key: string
  readonly #collection: Collection

  constructor(call: HashCall, key = '') {
    this.#call = call
    this.#key = key
    this.#collection = call.open(key, 'hash')
  }

  /** Including the expired ones. */
  get fields(): Tree {
    return this.#collection.members
  }

  get count(): number {
    return this.fields.count - this.#expiredCount
  }

  get(field: string): string | undefined {
    return this.#isExpired(field) ? undefined : this.fields.get(field)
  }

  /** 0 if the field has no TTL. */
  expiryOf(field: string): number {
    return this.#collection.fieldTimes === null ? 0 : timeIn(this.#collection.tree(TIMES).get(field))
  }

  /** Each rank below `count` has another field. */
  at(rank: number): Entry | undefined {
    const [{ fields }, expiredCount] = [this, this.#expiredCount]
    if (expiredCount === 0) return fields.at(rank)
    const times = this.#collection.tree(TIMES)
    const permanentCount = fields.count - times.count
    if (rank >= permanentCount) {
      const [queued = ''] = this.#collection.tree(QUEUE).at(expiredCount + rank - permanentCount) ?? []
      return fields.at(fields.rankOf(queued.slice(TIME_BYTES)))
    }
    // Finds the last field that has only `rank` permanent ones before it.
    let [low, high] = [rank, rank + times.count]
    while (low < high) {
      const middle = Math.ceil((low + high) / 2)
      if (middle - times.rankOf(fields.at(middle)?.[0] ?? '') <= rank) low = middle
      else high = middle - 1
    }
    return fields.at(low)
  }

  /** In the order of the tree. */
  range(): Iterable<Entry> {
    const all = this.fields.range()
    return this.#hasExpired ? all.filter(([field]) => !this.#isExpired(field)) : all
  }

  /** Whether clients may see another order than that of the tree. */
  get hasOwnOrder(): boolean {
    return this.#collection.details !== ''
  }

  /** In the order that clients see. Only looks at the first `count` fields. */
  *first(count: number): Generator<Entry> {
    const { fields } = this
    const ranks = fields.count > ORDERED_COUNT_MAX ? null : this.#orderOf(fields.count)
    for (let at = 0; at < Math.min(count, fields.count); at += 1) {
      const entry = fields.at(ranks?.[at] ?? at)
      if (entry !== undefined && !this.#isExpired(entry[0])) yield entry
    }
  }

  /** `entries` follow each other in the tree. Leaves out the expired ones. */
  inOrder(entries: Entry[]): Entry[] {
    const isShown = (entry: Entry | undefined): entry is Entry => entry !== undefined && !this.#isExpired(entry[0])
    if (this.fields.count > ORDERED_COUNT_MAX) return entries.filter(isShown)
    const start = this.fields.rankOf(entries[0]?.[0] ?? '')
    return this.#orderOf(this.fields.count)
      .map((rank) => entries[rank - start])
      .filter(isShown)
  }

  /** Returns the number of new fields. With null, they keep their TTLs. */
  set(entries: readonly Entry[], expiresAtMs: number | null = 0): number {
    const { fields } = this
    if (this.#hasExpired) this.#removeReported(entries.map(([field]) => field).filter((one) => this.#isExpired(one)))
    const { count } = fields
    const added = entries.filter(([field, value]) => fields.set(field, value) === undefined)
    if (fields.count > ORDERED_COUNT_MAX) this.#keep([])
    else if (added.length > 0) {
      const newRanks = added.map(([field]) => fields.rankOf(field))
      const oldRanks = ranksUpTo(fields.count).filter((rank) => !newRanks.includes(rank))
      this.#keep([...this.#orderOf(count).map((rank) => oldRanks[rank] ?? 0), ...newRanks])
    }
    this.#setExpiry(expiresAtMs === null ? [] : entries.map(([field]) => field), expiresAtMs ?? 0)
    // Otherwise, clients could add fields faster than the leader removes them.
    if (this.#hasExpired) this.removeExpired(2 * added.length)
    return added.length
  }

  /** The field must exist. 0 removes its TTL. */
  expire(field: string, expiresAtMs: number): void {
    this.#setExpiry([field], expiresAtMs)
  }

  /** Returns how many of the fields were there. */
  delete(names: readonly string[]): number {
    const count = this.#remove(this.#hasExpired ? names.filter((one) => !this.#isExpired(one)) : names)
    if (count > 0 && this.#hasExpired && this.count === 0) {
      this.#call.notify('hexpired', this.#key)
      this.#collection.clear()
    }
    return count
  }

  /** Removes some of the expired fields, and returns their number. Stops once `isFull`, because a removal can read large neighbors. */
  removeExpired(countMax = REMOVED_COUNT_MAX, isFull?: () => boolean): number {
    const names: string[] = []
    let sizeBytes = 0
    for (const [queued] of this.#collection.tree(QUEUE).range(0, Math.min(this.#expiredCount, countMax))) {
      const field = queued.slice(TIME_BYTES)
      names.push(field)
      sizeBytes += field.length + (this.fields.get(field)?.length ?? 0)
      if (sizeBytes > REMOVED_BYTES_MAX) break
    }
    return this.#removeReported(names, isFull)
  }

  get #hasExpired(): boolean {
    return isExpired(this.#collection.fieldTimes?.firstMs ?? 0, this.#call.nowMs)
  }

  get #expiredCount(): number {
    return this.#hasExpired ? this.#collection.tree(QUEUE).rankAfter(textOfTime(Math.floor(this.#call.nowMs))) : 0
  }

  #isExpired(field: string): boolean {
    return this.#hasExpired && isExpired(this.expiryOf(field), this.#call.nowMs)
  }

  #removeReported(expired: readonly string[], isFull?: () => boolean): number {
    return this.#call.notify('hexpired', this.#key, this.#remove(expired, isFull))
  }

  #remove(names: readonly string[], isFull?: () => boolean): number {
    const { fields } = this
    let order = this.#collection.details.length === RANK_BYTES * fields.count ? this.#orderOf(fields.count) : []
    const removed = names.filter((name, at) => {
      if ((at > 0 && isFull?.() === true) || fields.delete(name) === undefined) return false
      const gone = order.length === 0 ? 0 : fields.rankOf(name)
      order = order.filter((rank) => rank !== gone).map((rank) => rank - Number(rank > gone))
      return true
    })
    if (removed.length === 0) return 0
    this.#keep(order)
    this.#setExpiry(removed, 0)
    return removed.length
  }

  /** Call this after every change, because the time of the last field also depends on the fields without a TTL. */
  #setExpiry(names: readonly string[], expiresAtMs: number): void {
    const collection = this.#collection
    if (expiresAtMs === 0 && collection.fieldTimes === null) return
    const [times, queue, time] = [collection.tree(TIMES), collection.tree(QUEUE), textOfTime(expiresAtMs)]
    for (const field of names) {
      const before = expiresAtMs === 0 ? times.delete(field) : times.set(field, time)
      if (before === time) continue
      if (before !== undefined) queue.delete(before + field)
      if (expiresAtMs !== 0) queue.set(time + field, '')
    }
    const lastMs = queue.count === this.fields.count ? timeIn(queue.at(queue.count - 1)?.[0]) : 0
    collection.fieldTimes = queue.count === 0 ? null : { firstMs: timeIn(queue.at(0)?.[0]), lastMs }
  }

  #orderOf(count: number): number[] {
    const { details } = this.#collection
    if (details.length !== RANK_BYTES * count) return ranksUpTo(count)
    return ranksUpTo(count).map(
      (at) => (details.charCodeAt(RANK_BYTES * at) << 8) | details.charCodeAt(RANK_BYTES * at + 1),
    )
  }

  #keep(order: readonly number[]): void {
    const isSorted = order.every((rank, at) => rank === at)
    this.#collection.details = isSorted ? '' : order.map((rank) => String.fromCharCode(rank >> 8, rank & 0xff)).join('')
  }
}

function ranksUpTo(count: number): number[] {
  const ranks: number[] = []
  while (ranks.length < count) ranks.push(ranks.length)
  return ranks
}

function textOfTime(ms: number): string {
  const bytes = Buffer.allocUnsafe(TIME_BYTES)
  bytes.writeUIntBE(ms, 0, TIME_BYTES)
  return bytes.toString('latin1')
}

const timeIn = (text: string | undefined): number =>
  text === undefined ? 0 : Buffer.from(text.slice(0, TIME_BYTES), 'latin1').readUIntBE(0, TIME_BYTES)
