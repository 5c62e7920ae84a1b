// A hash. Its tree has the fields as keys. While it is small, its details have the order in which they were added: the rank of each field in
// two bytes. Details of another length, which earlier releases leave, mean the order of the tree.
import type { Collection } from '../trees/collection.ts'
import type { Entry, Tree } from '../trees/tree.ts'
import type { Call } from './call.ts'

const ORDERED_COUNT_MAX = 512
const RANK_BYTES = 2

export class Hash {
  readonly #collection: Collection

  constructor(call: Call, key = '') {
    this.#collection = call.open(key, 'hash')
  }

  get fields(): Tree {
    return this.#collection.members
  }

  /** Returns the number of new fields. */
  set(entries: readonly Entry[]): number {
    const { fields } = this
    const { count } = fields
    const added = entries.filter(([field, value]) => fields.set(field, value) === undefined)
    if (fields.count > ORDERED_COUNT_MAX) this.#keep([])
    else if (added.length > 0) {
      const newRanks = added.map(([field]) => fields.rankOf(field))
      const oldRanks = ranksUpTo(fields.count).filter((rank) => !newRanks.includes(rank))
      this.#keep([...this.#orderOf(count).map((rank) => oldRanks[rank] ?? 0), ...newRanks])
    }
    return added.length
  }

  /** Returns how many of the fields were there. */
  delete(names: readonly string[]): number {
    const { fields } = this
    let order = this.#collection.details.length === RANK_BYTES * fields.count ? this.#orderOf(fields.count) : []
    const { length } = names.filter((name) => {
      if (fields.delete(name) === undefined) return false
      const gone = order.length === 0 ? 0 : fields.rankOf(name)
      order = order.filter((rank) => rank !== gone).map((rank) => rank - Number(rank > gone))
      return true
    })
    if (length > 0) this.#keep(order)
    return length
  }

  entries(): Iterable<Entry> {
    return this.#collection.details === '' ? this.fields.range() : this.inOrder([...this.fields.range()])
  }

  /** `entries` follow each other in the tree. */
  inOrder(entries: Entry[]): Entry[] {
    if (this.fields.count > ORDERED_COUNT_MAX) return entries
    const start = this.fields.rankOf(entries[0]?.[0] ?? '')
    return this.#orderOf(this.fields.count)
      .map((rank) => entries[rank - start])
      .filter((one) => one !== undefined)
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
