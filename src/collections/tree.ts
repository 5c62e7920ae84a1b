// A B+tree that counts its entries, so that it finds them by key or by rank. Lists have empty keys, and only use ranks.
import { must } from '../base/assert.ts'
import { EMPTY_NODE, nodeOf, sizeOfEntry } from './nodes.ts'
import type { Child, Node } from './nodes.ts'

/** A larger node is split. A change can rewrite a node on every level, so they are small. */
const NODE_BYTES_MAX = 1024
/** A node that has become smaller is merged with its neighbor if both fit into one. */
const NODE_BYTES_MIN = NODE_BYTES_MAX / 4
/** A larger node is never part of a head, and is only written again if it changes. */
const ROOT_BYTES_MAX = 32 * 1024
/** So that long keys cannot make the tree high. */
const SPLIT_CHILDREN_MIN = 4
/** A leaf with few entries can be larger, because a page for each job of a queue would take longer to store. */
const [FEW_ENTRIES_MAX, FEW_ENTRIES_BYTES_MAX] = [4, 4 * NODE_BYTES_MAX]
/** A range reads ahead by this multiple of the entries that it has read so far. */
const READ_AHEAD_FACTOR = 4
/** A search takes about as long as looking at this many entries. */
const SEARCH_ENTRIES = 4

export interface Pages {
  /** `following` are likely to be read soon. */
  read(page: number, following?: () => readonly number[]): Node
  free(page: number): void
  /** Reports how much more there is to store. */
  count(sizeBytes: number): void
  /** Reports how many entries have been looked at. */
  visit(count: number): void
}

export type Entry = readonly [key: string, value: string]

/** Returns the changed leaf. `at` is the position of the key or rank in it. */
type Edit = (leaf: Node, at: number) => Node

/** Whether an edit is at an end of the whole tree. */
interface Ends {
  isFirst: boolean
  isLast: boolean
}

interface Pieces {
  readonly nodes: Node[]
  /** The lower bounds of all but the first. */
  readonly keys: string[]
}

export class Tree {
  root: Node
  readonly #pages: Pages
  readonly #onWrite: ((key: string, value: string) => void) | undefined

  constructor(root: Node, pages: Pages, onWrite?: (key: string, value: string) => void) {
    this.#onWrite = onWrite
    this.root = root
    this.#pages = pages
  }

  get count(): number {
    return this.root.count
  }

  get(key: string): string | undefined {
    this.#pages.visit(SEARCH_ENTRIES)
    let node = this.root
    while (!node.isLeaf) node = this.#nodeOf(childOf(node, childAtKey(node, key)))
    const at = lowerBound(node.keys, key, 0)
    return node.keys[at] === key ? (node.items[at] as string) : undefined
  }

  /** The number of entries with smaller keys. */
  rankOf(key: string): number {
    this.#pages.visit(SEARCH_ENTRIES)
    let [node, rank] = [this.root, 0]
    while (!node.isLeaf) {
      const at = childAtKey(node, key)
      for (let before = 0; before < at; before += 1) rank += childOf(node, before).count
      node = this.#nodeOf(childOf(node, at))
    }
    return rank + lowerBound(node.keys, key, 0)
  }

  /** The number of entries whose keys are smaller, or begin with `prefix`. */
  rankAfter(prefix: string): number {
    let last = prefix.length - 1
    while (prefix[last] === '\xff') last -= 1
    return last < 0 ? this.count : this.rankOf(prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1))
  }

  at(rank: number): Entry | undefined {
    if (rank < 0 || rank >= this.count) return undefined
    const [leaf, at] = this.#leafAt(rank, 0)
    return [leaf.keys[at] ?? '', leaf.items[at] as string]
  }

  /** The entries from the rank `start` up to, but not including, `end`. The tree must not change in the meantime. */
  *range(start = 0, end = this.count, isReversed = false): Generator<Entry> {
    const count = Math.min(end, this.count) - start
    const step = isReversed ? -1 : 1
    for (let done = 0; done < count;) {
      const aheadCount = Math.min(count - done, READ_AHEAD_FACTOR * done)
      const [{ items, keys }, first] = this.#leafAt(
        isReversed ? start + count - 1 - done : start + done,
        step * aheadCount,
      )
      must(items[first], 'the counts are right')
      this.#pages.visit(Math.min(items.length, count - done))
      for (let at = first; at >= 0 && at < items.length && done < count; at += step, done += 1)
        yield [keys[at] ?? '', items[at] as string]
    }
  }

  /** Returns the previous value. */
  set(key: string, value: string): string | undefined {
    this.#onWrite?.(key, value)
    let previous: string | undefined
    this.#edit(key, (leaf, at) => {
      previous = leaf.keys[at] === key ? (leaf.items[at] as string) : undefined
      return previous === value ? leaf : spliced(leaf, at, Number(previous !== undefined), [key], [value])
    })
    return previous
  }

  /** Returns the previous value. */
  delete(key: string): string | undefined {
    let previous: string | undefined
    this.#edit(key, (leaf, at) => {
      previous = leaf.keys[at] === key ? (leaf.items[at] as string) : undefined
      return previous === undefined ? leaf : spliced(leaf, at, 1, [], [])
    })
    return previous
  }

  /** Only for lists. */
  insertAt(rank: number, value: string): void {
    this.#onWrite?.('', value)
    this.#edit(rank, (leaf, at) => spliced(leaf, at, 0, [''], [value]))
  }

  /** Only for lists. */
  setAt(rank: number, value: string): void {
    this.#onWrite?.('', value)
    this.#edit(rank, (leaf, at) => spliced(leaf, at, 1, [''], [value]))
  }

  deleteRange(start: number, end: number): void {
    const keptCount = this.count - Math.max(0, Math.min(end, this.count) - start)
    while (this.count > keptCount) {
      this.#leafAt(start, this.count - keptCount)
      this.#edit(start, (leaf, at) => {
        must(leaf.items[at], 'the counts are right')
        return spliced(leaf, at, this.count - keptCount, [], [])
      })
    }
  }

  #nodeOf({ node, page }: Child): Node {
    return node ?? this.#pages.read(page)
  }

  /** `aheadCount`: how many entries after this one will probably be read. If it is negative, before it. */
  #leafAt(rank: number, aheadCount: number): [leaf: Node, at: number] {
    this.#pages.visit(SEARCH_ENTRIES)
    let [node, rest] = [this.root, rank]
    while (!node.isLeaf) {
      const [parent, [at, inChild]] = [node, childAtRank(node, rest)]
      const child = childOf(parent, at)
      node = child.node ?? this.#pages.read(child.page, () => pagesAhead(parent, at, aheadCount))
      rest = inChild
    }
    return [node, rest]
  }

  #edit(target: string | number, edit: Edit): void {
    this.#pages.visit(SEARCH_ENTRIES)
    const ends = { isFirst: true, isLast: true }
    const edited = this.#edited(this.root, target, edit, ends)
    if (edited === this.root) return
    let root = edited.count === 0 ? EMPTY_NODE : edited
    for (let pieces = split(root, ends); pieces.nodes.length > 1; pieces = split(root, ends))
      root = nodeOf(false, ['', ...pieces.keys], childrenOf(pieces, 0))
    while (!root.isLeaf && root.items.length === 1) {
      const only = childOf(root, 0)
      if (this.#nodeOf(only).sizeBytes > ROOT_BYTES_MAX) break
      root = this.#nodeOf(only)
      this.#pages.free(only.page)
    }
    this.root =
      root.sizeBytes > ROOT_BYTES_MAX ? nodeOf(false, [''], [{ count: root.count, page: 0, node: root }]) : root
  }

  /** The result can be empty or too large. */
  #edited(node: Node, target: string | number, edit: Edit, ends: Ends): Node {
    const isByKey = typeof target === 'string'
    if (node.isLeaf) {
      const at = isByKey ? lowerBound(node.keys, target, 0) : target
      ends.isFirst &&= at === 0
      ends.isLast &&= at === node.count
      const edited = edit(node, at)
      this.#pages.count(Math.max(0, edited.sizeBytes - node.sizeBytes))
      return edited
    }
    const [at, inChild] = isByKey ? [childAtKey(node, target), target] : childAtRank(node, target)
    ends.isFirst &&= at === 0
    ends.isLast &&= at === node.items.length - 1
    const child = childOf(node, at)
    const before = this.#nodeOf(child)
    const after = this.#edited(before, inChild, edit, ends)
    if (after === before) return node
    if (after.count === 0) {
      this.#pages.free(child.page)
      return spliced(node, at, 1, [], [])
    }
    const pieces = split(after, ends)
    const keptAt = before.sizeBytes > ROOT_BYTES_MAX ? pieces.nodes.findIndex((one) => hasSameEntry(one, before)) : -1
    if (child.node === null && keptAt === -1) this.#pages.count(Math.min(before.sizeBytes, after.sizeBytes))
    const merged = after.sizeBytes < Math.min(NODE_BYTES_MIN, before.sizeBytes) ? this.#merged(node, at, after) : null
    if (merged !== null) return merged
    const children = keptAt === -1 ? childrenOf(pieces, child.page) : childrenOf(pieces, 0).with(keptAt, child)
    return spliced(node, at, 1, [node.keys[at] ?? '', ...pieces.keys], children)
  }

  /** The parent after its child at `at` has become `node`, and has been merged with a neighbor. Null if none has room. */
  #merged(parent: Node, at: number, node: Node): Node | null {
    for (const otherAt of [at - 1, at + 1]) {
      if (parent.items[otherAt] === undefined) continue
      const other = this.#nodeOf(childOf(parent, otherAt))
      const [leftAt, left, right] = otherAt < at ? [otherAt, other, node] : [at, node, other]
      const rightKeys = right.isLeaf ? right.keys : right.keys.with(0, parent.keys[leftAt + 1] ?? '')
      const both = nodeOf(node.isLeaf, [...left.keys, ...rightKeys], [...left.items, ...right.items])
      if (both.sizeBytes > NODE_BYTES_MAX) continue
      this.#pages.free(childOf(parent, leftAt + 1).page)
      const child = { count: both.count, page: childOf(parent, leftAt).page, node: both }
      return spliced(parent, leftAt, 2, [parent.keys[leftAt] ?? ''], [child])
    }
    return null
  }
}

const hasSameEntry = (one: Node, other: Node): boolean =>
  one.isLeaf && one.count === 1 && other.count === 1 && one.keys[0] === other.keys[0] && one.items[0] === other.items[0]

const childOf = (node: Node, at: number): Child => node.items[at] as Child

/** The position of the first key from `start` on that is not smaller. */
function lowerBound(keys: readonly string[], key: string, start: number): number {
  let [low, high] = [start, keys.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((keys[middle] ?? '') < key) low = middle + 1
    else high = middle
  }
  return low
}

function childAtKey({ keys }: Node, key: string): number {
  const at = lowerBound(keys, key, 1)
  return keys[at] === key ? at : at - 1
}

/** The position of the child, and the rank in it. The rank after the last entry belongs to the last child. */
function childAtRank(node: Node, rank: number): [at: number, rest: number] {
  let [at, rest] = [0, rank]
  for (; at < node.items.length - 1 && rest >= childOf(node, at).count; at += 1) rest -= childOf(node, at).count
  return [at, rest]
}

function pagesAhead(parent: Node, at: number, aheadCount: number): number[] {
  const pages: number[] = []
  const step = Math.sign(aheadCount)
  let leftCount = Math.abs(aheadCount) - childOf(parent, at).count
  for (let next = at + step; leftCount > 0 && parent.items[next] !== undefined; next += step) {
    const { count, node, page } = childOf(parent, next)
    if (node === null) pages.push(page)
    leftCount -= count
  }
  return pages
}

function spliced(node: Node, at: number, removedCount: number, keys: readonly string[], items: Node['items']): Node {
  const { isLeaf } = node
  let { count, sizeBytes } = node
  for (let one = at; one < Math.min(at + removedCount, node.items.length); one += 1) {
    count -= countOf(node.items[one] ?? '')
    sizeBytes -= sizeOfEntry(node.keys[one] ?? '', node.items[one] ?? '')
  }
  for (let one = 0; one < items.length; one += 1) {
    count += countOf(items[one] ?? '')
    sizeBytes += sizeOfEntry(keys[one] ?? '', items[one] ?? '')
  }
  const allKeys = replaced(node.keys, at, removedCount, keys)
  if (!isLeaf && allKeys[0]) {
    sizeBytes -= allKeys[0].length
    allKeys[0] = ''
  }
  return { isLeaf, keys: allKeys, items: replaced(node.items, at, removedCount, items), count, sizeBytes }
}

const countOf = (item: string | Child): number => (typeof item === 'string' ? 1 : item.count)

/** Most edits replace one item, which is much faster with a plain copy. */
function replaced<Item>(all: readonly Item[], at: number, count: number, items: readonly Item[]): Item[] {
  if (count !== 1 || items.length !== 1 || at >= all.length) return all.toSpliced(at, count, ...items)
  const copy = all.slice()
  copy[at] = items[0] as Item
  return copy
}

const childrenOf = ({ nodes }: Pieces, firstPage: number): Child[] =>
  nodes.map((node, at) => ({ count: node.count, page: at === 0 ? firstPage : 0, node }))

/** Queues grow at their ends. Splitting off only the new entry leaves full nodes behind. */
function split(node: Node, { isFirst, isLast }: Ends): Pieces {
  const { isLeaf, items, keys, sizeBytes } = node
  const bytesMax = isLeaf && items.length <= FEW_ENTRIES_MAX ? FEW_ENTRIES_BYTES_MAX : NODE_BYTES_MAX
  if (sizeBytes <= bytesMax || items.length < (isLeaf ? 2 : SPLIT_CHILDREN_MIN)) return { nodes: [node], keys: [] }
  const at = isFirst ? 1 : isLast ? items.length - 1 : middleOf(node)
  const rightKeys = keys.slice(at)
  const bound = isLeaf ? boundBetween(keys[at - 1] ?? '', keys[at] ?? '') : (keys[at] ?? '')
  if (!isLeaf) rightKeys[0] = ''
  const inside = { isFirst: false, isLast: false }
  const left = split(nodeOf(isLeaf, keys.slice(0, at), items.slice(0, at)), inside)
  const right = split(nodeOf(isLeaf, rightKeys, items.slice(at)), inside)
  return { nodes: [...left.nodes, ...right.nodes], keys: [...left.keys, bound, ...right.keys] }
}

function middleOf({ isLeaf, items, keys, sizeBytes }: Node): number {
  if (!isLeaf) return items.length >>> 1
  let [at, leftBytes] = [0, 0]
  for (; at < items.length - 1 && 2 * leftBytes < sizeBytes; at += 1)
    leftBytes += sizeOfEntry(keys[at] ?? '', items[at] ?? '')
  return at
}

/** The shortest beginning of `next` that is greater than `last`. */
export function boundBetween(last: string, next: string): string {
  let length = 0
  while (length < last.length && last[length] === next[length]) length += 1
  return next.slice(0, length + 1)
}
