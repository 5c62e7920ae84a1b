// The stored pages of collections that a batch has read. They need no comparison of their own, because every change also rewrites the head.
import { must } from '../base/assert.ts'
import { insiError } from '../contract/errors.ts'
import { PIECES_MARK, pageKeyOf } from '../state/collection-records.ts'
import type { PageStore } from './collection.ts'
import { decodeNode, unpack } from './nodes.ts'
import type { Node } from './nodes.ts'

export interface PageSource extends Pick<PageStore, 'count' | 'visit'> {
  /** Null if the record is missing or damaged. */
  fetch(key: Buffer, following: () => readonly Buffer[]): Buffer | null
}

/** What is needed to replace a page. */
interface Stored {
  readonly sizeBytes: number
  readonly pieces: readonly number[]
}

const NONE = [] as const

export class OverlayPages implements PageStore {
  readonly #source: PageSource
  /** A collection keeps the buffer of its ID while it changes. */
  readonly #nodes = new Map<Buffer, Map<number, Node>>()
  readonly #stored = new WeakMap<Buffer, Map<number, Stored>>()

  constructor(source: PageSource) {
    this.#source = source
  }

  read(id: Buffer, number: number, following: () => readonly number[] = () => []): Node {
    const nodes = this.#nodes.get(id) ?? new Map<number, Node>()
    const known = nodes.get(number)
    if (known !== undefined) return known
    let text = this.#textOf(id, number, following)
    if (text.charCodeAt(0) === PIECES_MARK) {
      const pieces = unpack(text.slice(1)).map(Number)
      this.#stored.get(id)?.set(number, { sizeBytes: text.length, pieces })
      text = pieces.map((one, at) => this.#textOf(id, one, () => pieces.slice(at + 1))).join('')
    }
    const node = decodeNode(text)
    this.#nodes.set(id, nodes.set(number, node))
    return node
  }

  #textOf(id: Buffer, number: number, following: () => readonly number[]): string {
    const bytes = this.#source.fetch(pageKeyOf(id, number), () => following().map((one) => pageKeyOf(id, one)))
    // If the collection has only been deleted in the meantime, the batch runs again.
    if (bytes === null) throw insiError('VALUE_LOST')
    const stored = this.#stored.get(id) ?? new Map<number, Stored>()
    this.#stored.set(id, stored.set(number, { sizeBytes: bytes.length, pieces: NONE }))
    return bytes.toString('latin1')
  }

  cached(id: Buffer, number: number): Node | undefined {
    return this.#nodes.get(id)?.get(number)
  }

  /** Frees the memory of the nodes. */
  forget(): void {
    this.#nodes.clear()
  }

  forgetLeaves(): void {
    for (const nodes of this.#nodes.values()) for (const [number, node] of nodes) if (node.isLeaf) nodes.delete(number)
  }

  sizeBytesOf(id: Buffer, number: number): number {
    return must(this.#stored.get(id)?.get(number), 'a page is read before it changes').sizeBytes
  }

  piecesOf(id: Buffer, number: number): readonly number[] {
    return this.#stored.get(id)?.get(number)?.pieces ?? NONE
  }

  count(sizeBytes: number): void {
    this.#source.count(sizeBytes)
  }

  visit(count: number): void {
    this.#source.visit(count)
  }
}
