// Lists more keys than fit on one page of a response.
import { ITERATE_LIMIT_MAX, ITERATE_PAGE_BYTES_MAX } from '../contract/limits.ts'
import { requireArgument } from './errors.ts'
import { checked } from './options.ts'
import type { PageOptions } from './options.ts'

/** The list starts after the key `after`, then skips `offset` keys. */
export type KeysPage = PageOptions & { readonly after?: string | null | undefined }

export type ReadPage = (page: KeysPage) => Promise<readonly string[]>

/** Yields all keys in pages, or the first `limit`. Always yields at least one page, which can be empty. */
export async function* keyPages(read: ReadPage, options: KeysPage): AsyncGenerator<readonly string[], void> {
  const { limit = 0, ...page } = checked(options, 'after', 'limit', 'offset')
  // This is also false for NaN, and for text that is not a number.
  requireArgument(limit < Infinity, 'limit must be a number')
  let rest = limit > 0 ? limit : Infinity
  let keys = await read({ ...page, limit: Math.min(rest, ITERATE_LIMIT_MAX) })
  for (;;) {
    yield keys
    const [after, asked] = [keys.at(-1), Math.min(rest, ITERATE_LIMIT_MAX)]
    rest -= keys.length
    if (after === undefined || rest <= 0 || (keys.length < asked && !mayBeCut(keys))) return
    keys = await read({ ...page, after, offset: 0, limit: Math.min(rest, ITERATE_LIMIT_MAX) })
    if (keys.length === 0) return
  }
}

export async function listKeys(read: ReadPage, page: KeysPage): Promise<readonly string[]> {
  const all: string[] = []
  for await (const keys of keyPages(read, page)) for (const key of keys) all.push(key)
  return all
}

/** The first page for `await`, and the items of all pages, or the first `limit`, for a loop. `complete` can replace or drop an item. */
export function pageOrAll<
  Options extends Omit<KeysPage, 'offset'>,
  Page extends { readonly next: string | null },
  Item,
>(
  read: (options: Options) => Promise<Page>,
  options: Options,
  itemsOf: (page: Page) => readonly Item[],
  complete: (item: Item) => Item | Promise<Item | undefined> = (item) => item,
): AsyncIterable<Item> & Promise<Page> {
  const first = read(options)
  // A loop can start later, and gets the error then.
  first.catch(() => {})
  async function* all(): AsyncGenerator<Item, void> {
    let page = await first
    let rest = options.limit || Infinity
    for (;;) {
      for (const listed of itemsOf(page)) {
        const item = await complete(listed)
        if (item !== undefined) yield item
      }
      rest -= itemsOf(page).length
      if (page.next === null || rest <= 0) return
      page = await read({ ...options, after: page.next, limit: Math.min(rest, ITERATE_LIMIT_MAX) })
    }
  }
  return Object.assign(first, { [Symbol.asyncIterator]: all })
}

/** Whether the server may have ended a page early because of its size. A character has at most three bytes per UTF-16 code unit. */
function mayBeCut(page: readonly string[]): boolean {
  return page.reduce((sum, key) => sum + key.length * 3, 0) >= ITERATE_PAGE_BYTES_MAX
}
