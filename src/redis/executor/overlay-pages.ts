// The stored pages of collections that a batch has read. They need no comparison of their own, because every change also rewrites the head.
import { must } from '../../base/assert.ts'
import { insiError } from '../../contract/errors.ts'
import { pageKeyOf } from '../../state/collection-records.ts'
import type { PageStore } from '../trees/collection.ts'
import { decodeNode } from '../trees/nodes.ts'
import type { Node } from '../trees/nodes.ts'

export interface PageSource extends Pick<PageStore, 'count' | 'visit'> {
  /** Null if the record is missing or damaged. */
  fetch(key: Buffer, following: () => readonly Buffer[]): Buffer | null
}

interface Page {
  readonly node: Node
  readonly sizeBytes: number
}

export class OverlayPages implements PageStore {
  readonly #source: PageSource
  /** A batch has only one buffer for each ID. */
  readonly #pages = new Map<Buffer, Map<number, Page>>()

  constructor(source: PageSource) {
    this.#source = source
  }

  read(id: Buffer, number: number, following: () => readonly number[] = () => []): Node {
    const pages = this.#pages.get(id) ?? new Map<number, Page>()
    const known = pages.get(number)
    if (known !== undefined) return known.node
    const bytes = this.#source.fetch(pageKeyOf(id, number), () => following().map((one) => pageKeyOf(id, one)))
    // If the collection has only been deleted in the meantime, the batch runs again.
    if (bytes === null) throw insiError('VALUE_LOST')
    const node = decodeNode(bytes.toString('latin1'))
    this.#pages.set(id, pages.set(number, { node, sizeBytes: bytes.length }))
    return node
  }

  sizeBytesOf(id: Buffer, number: number): number {
    return must(this.#pages.get(id)?.get(number), 'a page is read before it changes').sizeBytes
  }

  count(sizeBytes: number): void {
    this.#source.count(sizeBytes)
  }

  visit(count: number): void {
    this.#source.visit(count)
  }
}
