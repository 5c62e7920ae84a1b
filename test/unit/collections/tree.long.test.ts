// The tree of collections against sorted arrays, with its pages stored and read again between the steps.
import { Collection, decodeState, emptyState, encodeState } from '../../../src/collections/collection.ts'
import type { CollectionState, PageStore } from '../../../src/collections/collection.ts'
import { decodeNode } from '../../../src/collections/nodes.ts'
import type { Child, Node } from '../../../src/collections/nodes.ts'
import type { Entry, Tree } from '../../../src/collections/tree.ts'
import { PAGE_KEY_BYTES } from '../../../src/state/collection-records.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

class StoredTree implements PageStore {
  readonly pages = new Map<number, Buffer>()
  state: CollectionState = emptyState('stream')
  readCount = 0

  read(_id: Buffer, page: number): Node {
    this.readCount += 1
    return decodeNode((this.pages.get(page) as Buffer).toString('latin1'))
  }

  cached(_id: Buffer, page: number): Node | undefined {
    const bytes = this.pages.get(page)
    return bytes && decodeNode(bytes.toString('latin1'))
  }

  piecesOf(): number[] {
    return []
  }

  sizeBytesOf(_id: Buffer, page: number): number {
    return (this.pages.get(page) as Buffer).length
  }

  count(): void {}

  visit(): void {}

  /** Returns how many pages it has written. */
  commit(work: (tree: Tree) => void): number {
    const collection = new Collection(this.state, true, this)
    work(collection.members)
    const { head, pages } = encodeState(collection.state ?? this.state, this, () => Buffer.alloc(12))
    for (const [number, bytes] of pages) {
      if (bytes === null) expect(this.pages.delete(number)).toBe(true)
      else this.pages.set(number, Buffer.from(bytes, 'latin1'))
    }
    this.state = decodeState(head)
    return pages.size
  }

  /** All pages belong to the tree, and count toward the quota. */
  check(): void {
    const pagesIn = ({ isLeaf, items }: Node): number[] =>
      isLeaf ? [] : (items as Child[]).flatMap(({ page }) => [page, ...pagesIn(this.read(Buffer.alloc(0), page))])
    expect(new Set(this.state.roots.flatMap(pagesIn))).toEqual(new Set(this.pages.keys()))
    const sizeBytes = [...this.pages.values()].reduce((sum, { length }) => sum + PAGE_KEY_BYTES + length, 0)
    expect(this.state.pagesBytes).toBe(sizeBytes)
  }
}

test.each([1, 2, 3, 4, 5, 6])('seed %d: keys stay sorted and counted', (seed) => {
  const random = new SeededRandom(seed)
  const stored = new StoredTree()
  const model = new Map<string, string>()
  const sorted = (): Entry[] => [...model].sort(([one], [other]) => (one < other ? -1 : 1))
  // Long common beginnings make the tree high.
  const newKey = (): string => '\xff'.repeat(seed % 2 === 0 ? 300 : random.int(3)) + String(random.int(3_000))
  for (let round = 0; round < 60; round += 1) {
    stored.commit((tree) => {
      for (let step = 0; step < 50; step += 1) {
        const [key, value] = [newKey(), 'v'.repeat(random.int(20) === 0 ? 3_000 : random.int(60))]
        const isAdded = random.int(60) > round
        expect(isAdded ? tree.set(key, value) : tree.delete(key)).toBe(model.get(key))
        if (isAdded) model.set(key, value)
        else model.delete(key)
      }
      const start = random.int(model.size + 1)
      const end = start + random.int(round > 40 ? 200 : 10)
      for (const [key] of sorted().slice(start, end)) model.delete(key)
      tree.deleteRange(start, end)
    })
    stored.commit((tree) => {
      const [all, key] = [sorted(), newKey()]
      expect([...tree.range()].join()).toBe(all.join())
      expect([...tree.range(3, 40, true)]).toEqual(all.slice(3, 40).reverse())
      expect([tree.get(key), tree.rankOf(key)]).toEqual([model.get(key), all.filter(([one]) => one < key).length])
      expect(tree.rankAfter(key)).toBe(all.filter(([one]) => one < key || one.startsWith(key)).length)
    })
    stored.check()
  }
})

test.each([1, 2, 3])('seed %d: a list keeps its order', (seed) => {
  const random = new SeededRandom(seed)
  const stored = new StoredTree()
  const model: string[] = []
  for (let round = 0; round < 40; round += 1) {
    stored.commit((tree) => {
      for (let step = 0; step < 100; step += 1) {
        const rank = [0, model.length, random.int(model.length + 1)][random.int(3)] ?? 0
        const value = `${round} ${step}`.padEnd(random.int(400))
        tree.insertAt(rank, value)
        model.splice(rank, 0, value)
      }
      const [start, count] = [random.int(model.length), random.int(5 * round + 1)]
      tree.deleteRange(start, start + count)
      model.splice(start, count)
    })
    stored.commit((tree) => expect(Array.from(tree.range(), ([, value]) => value).join()).toBe(model.join()))
    stored.check()
  }
})

test('a queue needs a few pages for each step, and no more after many pops', () => {
  const stored = new StoredTree()
  const push = (tree: Tree): void => tree.insertAt(tree.count, 'x'.repeat(100))
  stored.commit((tree) => Array.from({ length: 20_000 }, () => push(tree)))
  expect(stored.state.pagesBytes).toBeLessThan(20_000 * 110)
  for (let round = 0; round < 30; round += 1) {
    stored.commit((tree) => {
      Array.from({ length: 1_000 }, () => push(tree))
      tree.deleteRange(0, 1_000)
    })
    stored.readCount = 0
    expect(stored.commit((tree) => (push(tree), tree.deleteRange(0, 1)))).toBeLessThanOrEqual(6)
    expect(stored.readCount).toBeLessThanOrEqual(10)
  }
  stored.commit((tree) => tree.deleteRange(1, tree.count))
  expect(stored.pages.size).toBe(0)
})

test('replacing a value writes only its leaf', () => {
  const stored = new StoredTree()
  stored.commit((tree) => Array.from({ length: 20_000 }, (_, at) => tree.set(`field ${at}`, 'old')))
  expect(stored.commit((tree) => tree.set('field 777', 'new'))).toBe(1)
  expect(stored.commit((tree) => tree.delete('field 778'))).toBeGreaterThan(1)
  stored.commit((tree) => expect([tree.get('field 777'), tree.count]).toEqual(['new', 19_999]))
  stored.check()
})
