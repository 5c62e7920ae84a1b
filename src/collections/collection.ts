// A hash, list, set, sorted set or stream: its trees, and the records that store them.
//
//   the content of a head   pack(the next page number in decimal, details, the root of each tree)
//   the page of a cut node  PIECES_MARK | pack(the numbers of the pages with its pieces, in decimal)
import type { HeadType } from '../contract/collection-types.ts'
import { OPERATIONS_BYTES_MAX } from '../contract/limits.ts'
import { PAGE_KEY_BYTES, PIECES_MARK, decodeHead, encodeHead } from '../state/collection-records.ts'
import type { FieldTimes } from '../state/collection-records.ts'
import { STRING_PIECE_BYTES } from '../state/string-pieces.ts'
import { EMPTY_NODE, decodeNode, encodeNode, hasSameChildren, pack, unpack } from './nodes.ts'
import type { Child, Node } from './nodes.ts'
import { Tree } from './tree.ts'
import type { Pages } from './tree.ts'

/** Deleting fewer members than this is fast in any case. */
const REFILL_COUNT_MIN = 1_000
/** Adding a member writes about this many times as much as deleting one of a range. */
const REFILL_FACTOR = 8
/** The members that stay should fit into an ordinary commit. */
const REFILL_BYTES_MAX = 3 * 1024 * 1024

/** A larger node is stored in pieces. Only large commits have room for one. */
const PAGE_BYTES_MAX = OPERATIONS_BYTES_MAX
export const PIECE_BYTES = 64 * 1024

/** Stored pages that are no longer needed. */
interface Freed {
  readonly page: number
  readonly others: Freed | null
}

/** A collection between two commands. It never changes. */
export interface CollectionState {
  readonly type: HeadType
  /** Null until it has had pages. */
  readonly id: Buffer | null
  readonly pagesBytes: number
  readonly nextPage: number
  /** What a type stores besides its trees. */
  readonly details: string
  readonly fieldTimes: FieldTimes | null
  /** The first tree has an entry for each member. */
  readonly roots: readonly Node[]
  readonly freed: Freed | null
}

/** The stored pages of all collections in a space. */
export interface PageStore extends Pick<Pages, 'count' | 'visit'> {
  read(id: Buffer, page: number, following?: () => readonly number[]): Node
  /** Like read(), if the node is still in memory. */
  cached(id: Buffer, page: number): Node | undefined
  /** Of a page that has been read. */
  sizeBytesOf(id: Buffer, page: number): number
  /** The same for the pages that have its pieces. */
  piecesOf(id: Buffer, page: number): readonly number[]
}

export const emptyState = (type: HeadType): CollectionState => ({
  type,
  id: null,
  pagesBytes: 0,
  nextPage: 1,
  details: '',
  fieldTimes: null,
  roots: [],
  freed: null,
})

export function decodeState(head: Buffer): CollectionState {
  const { content, fieldTimes, id, pagesBytes, type } = decodeHead(head)
  const [nextPage, details = '', ...roots] = unpack(content.toString('latin1'))
  return {
    type,
    id,
    pagesBytes,
    nextPage: Number(nextPage),
    details,
    fieldTimes,
    roots: roots.map(decodeNode),
    freed: null,
  }
}

export interface EncodedState {
  readonly head: Buffer
  readonly id: Buffer | null
  /** Those that have changed. Null if one is deleted. Their text shares memory with the members. */
  readonly pages: Map<number, string | null>
  /** The sizes of those that are deleted or replaced. */
  readonly removedBytes: ReadonlyMap<number, number>
  /** How much more the pages count toward the quota. */
  readonly addedBytes: number
}

export function encodeState(state: CollectionState, store: PageStore, newId: () => Buffer): EncodedState {
  const pages = new Map<number, string | null>()
  const removedBytes = new Map<number, number>()
  let { id, nextPage } = state
  let addedBytes = 0
  const remove = (page: number, kept: readonly number[] = []): void => {
    if (state.id === null || page === 0) return
    for (const one of [page, ...store.piecesOf(state.id, page)]) {
      if (kept.includes(one)) continue
      pages.set(one, null)
      removedBytes.set(one, store.sizeBytesOf(state.id, one))
      addedBytes -= PAGE_KEY_BYTES + store.sizeBytesOf(state.id, one)
    }
  }
  const add = (text: string, page = 0): number => {
    const number = page === 0 ? (nextPage += 1) - 1 : page
    pages.set(number, text)
    addedBytes += PAGE_KEY_BYTES + text.length
    return number
  }
  /** A leaf of a long string that changes is stored in small pieces, and only those that differ are written. */
  const rewrite = (storedId: Buffer, page: number, leaf: Node): number => {
    const [stored, numbers] = [store.cached(storedId, page), store.piecesOf(storedId, page)]
    const [before, texts] = [stored === undefined ? [] : piecesOfLeaf(stored), piecesOfLeaf(leaf)]
    const kept = before.length === numbers.length ? numbers.filter((_, at) => before[at] === texts[at]) : []
    remove(page, kept)
    const all = texts.map((text, at) => (kept.includes(numbers[at] ?? 0) ? numbers[at] : add(text, numbers[at])))
    return add(String.fromCharCode(PIECES_MARK) + pack(all.map(String)), page)
  }
  for (let { freed } = state; freed !== null; freed = freed.others) remove(freed.page)
  const pageOf = ({ node, page }: Child): number => {
    if (node === null) return page
    if (state.id !== null && hasSameChildren(node, store.cached(state.id, page))) {
      for (const child of node.items as readonly Child[]) pageOf(child)
      return page
    }
    if (state.type === 'string' && state.id !== null && node.isLeaf && page !== 0) return rewrite(state.id, page, node)
    id ??= newId()
    remove(page)
    const text = encodeNode(node, pageOf)
    if (text.length <= PAGE_BYTES_MAX) return add(text, page)
    const numbers: string[] = []
    for (let at = 0; at < text.length; at += PIECE_BYTES) numbers.push(String(add(text.slice(at, at + PIECE_BYTES))))
    return add(String.fromCharCode(PIECES_MARK) + pack(numbers), page)
  }
  const roots = state.roots.map((root) => encodeNode(root, pageOf))
  const content = Buffer.from(pack([String(nextPage), state.details, ...roots]), 'latin1')
  const memberCount = state.type === 'string' ? Number(state.details) : (state.roots[0]?.count ?? 0)
  const { fieldTimes, type } = state
  const head = encodeHead({ type, memberCount, id, pagesBytes: state.pagesBytes + addedBytes, content, fieldTimes })
  return { head, id, pages, removedBytes, addedBytes }
}

/** The first one has what comes before the bytes of the string, so that the others stay the same if it grows. */
function piecesOfLeaf(leaf: Node): string[] {
  const text = encodeNode(leaf, () => 0)
  const start = text.length - (leaf.items.at(-1) as string).length
  const pieces = [text.slice(0, start)]
  for (let at = start; at < text.length; at += STRING_PIECE_BYTES) pieces.push(text.slice(at, at + STRING_PIECE_BYTES))
  return pieces
}

/** The same content in new pages. */
export function copyOf(state: CollectionState, store: PageStore): CollectionState {
  const copied = (node: Node): Node => {
    store.count(node.sizeBytes)
    if (node.isLeaf) return node
    const children = node.items as readonly Child[]
    const following = (): number[] => children.flatMap((child) => (child.node === null ? child.page : []))
    const items = children.map(({ count, node: changed, page }) => {
      return { count, page: 0, node: copied(changed ?? store.read(state.id as Buffer, page, following)) }
    })
    return { ...node, items }
  }
  const { details, fieldTimes, roots, type } = state
  return { ...emptyState(type), details, fieldTimes, roots: roots.map(copied) }
}

/** The pages of one collection while a command runs. */
class OwnPages implements Pages {
  freed: Freed | null
  readonly #id: Buffer | null
  readonly #store: PageStore

  constructor({ freed, id }: CollectionState, store: PageStore) {
    this.freed = freed
    this.#id = id
    this.#store = store
  }

  read(page: number, following?: () => readonly number[]): Node {
    return this.#store.read(this.#id as Buffer, page, following)
  }

  free(page: number): void {
    if (page !== 0) this.freed = { page, others: this.freed }
  }

  count(sizeBytes: number): void {
    this.#store.count(sizeBytes)
  }

  visit(count: number): void {
    this.#store.visit(count)
  }
}

/** Called before an entry of a tree is added or replaced. It can throw to refuse that. */
export type OnMember = (treeAt: number, key: string, value: string) => void

/** A collection while a command runs. */
export class Collection {
  /** False if the key is missing. */
  readonly exists: boolean
  details: string
  /** Only changes together with a tree. */
  fieldTimes: FieldTimes | null
  readonly #before: CollectionState
  readonly #store: PageStore
  readonly #onMember: OnMember | undefined
  #base: CollectionState
  #trees: Tree[] = []
  #pages: OwnPages

  constructor(state: CollectionState, exists: boolean, store: PageStore, onMember?: OnMember) {
    this.#onMember = onMember
    this.exists = exists
    this.details = state.details
    this.fieldTimes = state.fieldTimes
    this.#before = state
    this.#base = state
    this.#store = store
    this.#pages = new OwnPages(state, store)
  }

  /** The first tree. */
  get members(): Tree {
    return this.tree(0)
  }

  get trees(): Tree[] {
    return Array.from({ length: Math.max(this.#base.roots.length, this.#trees.length) }, (_, at) => this.tree(at))
  }

  tree(at: number): Tree {
    return (this.#trees[at] ??= new Tree(
      this.#base.roots[at] ?? EMPTY_NODE,
      this.#pages,
      this.#onMember?.bind(null, at),
    ))
  }

  /** The average size of a member in the stored pages, with everything else in them. */
  get memberBytes(): number {
    return this.#base.pagesBytes / Math.max(1, this.members.count)
  }

  /** Whether to clear it and add the members that stay, instead of deleting the others. */
  isFasterToRefill(count: number, keptCount: number): boolean {
    // The members that stay could be refused.
    if (this.#onMember !== undefined) return false
    const fits = (this.#base.pagesBytes * keptCount) / count <= REFILL_BYTES_MAX
    return fits && count - keptCount > Math.max(REFILL_COUNT_MIN, REFILL_FACTOR * keptCount)
  }

  /** Removes all members at once. Their pages are removed in the background. */
  clear(): void {
    this.#base = emptyState(this.#base.type)
    this.fieldTimes = null
    this.#trees = []
    this.#pages = new OwnPages(this.#base, this.#store)
  }

  /** Undefined if it has not changed, and null if it is gone. Only streams can be empty. */
  get state(): CollectionState | null | undefined {
    const base = this.#base
    const hasSameRoots = this.#trees.every(({ root }, at) => root === (base.roots[at] ?? EMPTY_NODE))
    if (base === this.#before && hasSameRoots && this.details === base.details) return undefined
    const roots: Node[] = []
    for (let at = 0; at < Math.max(base.roots.length, this.#trees.length); at += 1)
      roots.push(this.#trees[at]?.root ?? base.roots[at] ?? EMPTY_NODE)
    if (base.type !== 'stream' && (roots[0]?.count ?? 0) === 0) return null
    const { id, nextPage, pagesBytes, type } = base
    const { details, fieldTimes } = this
    return { type, id, pagesBytes, nextPage, details, fieldTimes, roots, freed: this.#pages.freed }
  }
}
