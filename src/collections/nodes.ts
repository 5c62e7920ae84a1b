// The nodes of a tree, and how they are stored. All text here has one character for each byte.
//
//   node    isLeaf | for each entry: key | its value, or the page number and the count of its child
//
// Numbers are varints, and each text begins with its length.

/** Refers to a node from its parent. */
export interface Child {
  /** Of the entries below it. */
  readonly count: number
  /** 0 if it has never been stored. */
  readonly page: number
  /** Null unless it has changed since it was stored. */
  readonly node: Node | null
}

/** Nodes never change, so that a script can be undone. In an inner node, each key but the first is a lower bound for its child. */
export interface Node {
  readonly isLeaf: boolean
  readonly keys: readonly string[]
  readonly items: readonly (string | Child)[]
  readonly count: number
  /** Roughly. */
  readonly sizeBytes: number
}

const VALUE_OVERHEAD_BYTES = 2
const CHILD_BYTES = 8
const VARINT_BASE = 128

export const sizeOfEntry = (key: string, item: string | Child): number =>
  key.length + (typeof item === 'string' ? item.length + VALUE_OVERHEAD_BYTES : CHILD_BYTES)

export function nodeOf(isLeaf: boolean, keys: readonly string[], items: readonly (string | Child)[]): Node {
  let [count, sizeBytes] = [0, 0]
  for (let at = 0; at < items.length; at += 1) {
    const item = items[at] ?? ''
    count += typeof item === 'string' ? 1 : item.count
    sizeBytes += sizeOfEntry(keys[at] ?? '', item)
  }
  return { isLeaf, keys, items, count, sizeBytes }
}

export const EMPTY_NODE = nodeOf(true, [], [])

function varint(value: number): string {
  if (value < VARINT_BASE) return String.fromCharCode(value)
  return String.fromCharCode(VARINT_BASE + (value % VARINT_BASE)) + varint(Math.floor(value / VARINT_BASE))
}

class Reader {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#text.length
  }

  varint(): number {
    const byte = this.#text.charCodeAt(this.#at)
    this.#at += 1
    return byte >= VARINT_BASE ? byte - VARINT_BASE + VARINT_BASE * this.varint() : byte
  }

  text(): string {
    const length = this.varint()
    this.#at += length
    return this.#text.slice(this.#at - length, this.#at)
  }
}

/** Joins texts. For a fixed number of texts, no result is a prefix of another. */
export function pack(texts: readonly string[]): string {
  let packed = ''
  for (const text of texts) packed += varint(text.length) + text
  return packed
}

export function unpack(packed: string): string[] {
  const texts: string[] = []
  for (const reader = new Reader(packed); !reader.isAtEnd;) texts.push(reader.text())
  return texts
}

/** Whether both are inner nodes with the same encoding. Children keep their pages, so replacing a value only changes its leaf. */
export function hasSameChildren(node: Node, stored: Node | undefined): boolean {
  if (node.isLeaf || stored?.isLeaf !== false || node.items.length !== stored.items.length) return false
  return (node.items as readonly Child[]).every(({ count, page }, at) => {
    const before = stored.items[at] as Child
    return count === before.count && page === before.page && node.keys[at] === stored.keys[at]
  })
}

/** `pageOf` stores a child if necessary. */
export function encodeNode({ isLeaf, items, keys }: Node, pageOf: (child: Child) => number): string {
  let text = varint(Number(isLeaf))
  for (let at = 0; at < items.length; at += 1) {
    const [key = '', item = ''] = [keys[at], items[at]]
    text += varint(key.length) + key
    text += typeof item === 'string' ? varint(item.length) + item : varint(pageOf(item)) + varint(item.count)
  }
  return text
}

export function decodeNode(text: string): Node {
  const reader = new Reader(text)
  const isLeaf = reader.varint() === 1
  const keys: string[] = []
  const items: (string | Child)[] = []
  while (!reader.isAtEnd) {
    keys.push(reader.text())
    items.push(isLeaf ? reader.text() : { page: reader.varint(), count: reader.varint(), node: null })
  }
  return nodeOf(isLeaf, keys, items)
}
