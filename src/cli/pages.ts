// Reads a list that the server returns in pages, for output that needs all of it at once, such as a table.
import { ITERATE_LIMIT_MAX } from '../contract/limits.ts'

interface Page<Item> {
  readonly items: readonly Item[]
  /** Where the next page starts. Null if there is none. */
  readonly next: number | null
}

/** Reads all items, or the first `limit` if that is positive. */
export async function readPages<Item>(
  limit: number | undefined,
  read: (start: number | undefined, count: number) => Promise<Page<Item>>,
): Promise<Page<Item>> {
  const wanted = limit !== undefined && limit > 0 ? limit : Infinity
  const items: Item[] = []
  for (let start: number | undefined; ;) {
    const page = await read(start, Math.min(wanted - items.length, ITERATE_LIMIT_MAX))
    items.push(...page.items)
    if (page.next === null || items.length >= wanted) return { items, next: page.next }
    start = page.next
  }
}
