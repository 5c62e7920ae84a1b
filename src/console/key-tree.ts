// Lists keys as a tree, in which `:` and `/` separate the levels, or searches them. The tree skips the keys in a folder, so a level is
// listed quickly even if it has millions of keys below it.
import { filterOf, sorted, startOf } from './key-filter.ts'
import type { Query, Row } from './key-filter.ts'
import { hasPrefix, reachUnder } from './reach.ts'
import type { Reach } from './reach.ts'

const PAGE_KEYS_MIN = 100
const PAGE_KEYS_MAX = 10_000
export const PAGE_ROWS = 5_000
/** Sorts after everything that can follow a prefix. */
const LAST_CHARACTER = '\u{10FFFF}'

export interface Level {
  readonly rows: readonly Row[]
  readonly hasMore: boolean
  /** How many keys have been read so far. Absent once the list is complete. */
  readonly searchedCount?: number
}

interface Page {
  readonly limit: number
  readonly after?: string | undefined
  readonly signal?: AbortSignal | undefined
}

/** Lists one page of keys after `after`. */
export type ListKeys = (prefix: string, page: Page) => Promise<readonly string[]>
export type ListRows = (prefix: string, page: Page) => Promise<Level>

/** Rows that have only names. */
export function namesIn(list: ListKeys): ListRows {
  return async (prefix, page) => {
    const keys = await list(prefix, page)
    return { rows: keys.map((path) => ({ path, isFolder: false })), hasMore: keys.length >= page.limit }
  }
}

/** The level above what an identity may read: a folder for each of its prefixes, and its single keys. */
export function levelOf({ keys, prefixes }: Reach): Level {
  const folders = prefixes.map((path) => ({ path, isFolder: true }))
  return { rows: [...folders, ...keys.map((path) => ({ path, isFolder: false }))], hasMore: false }
}

/** The server only lists a prefix whose keys are all readable. This lists any prefix, one readable part after another. */
export function within(reach: Reach, list: ListRows): ListRows {
  return async (prefix, page) => {
    if (hasPrefix(reach, prefix)) return list(prefix, page)
    const { keys, prefixes } = reachUnder(reach, prefix)
    const from = Math.max(
      0,
      prefixes.findIndex((one) => page.after?.startsWith(one)),
    )
    for (const [at, one] of prefixes.slice(from).entries()) {
      const { rows } = await list(one, { ...page, after: at === 0 ? page.after : undefined })
      if (rows.length > 0) return { rows, hasMore: true }
    }
    return levelOf({ keys, prefixes: [] })
  }
}

/** Yields more and more rows, until there are at least `rowsMin` or no others. */
export async function* listLevel(
  list: ListRows,
  prefix: string,
  rowsMin: number,
  signal: AbortSignal,
): AsyncGenerator<Level> {
  const rows: Row[] = []
  let after: string | undefined
  let limit = PAGE_KEYS_MIN
  for (let searchedCount = 0; ;) {
    const countBefore = rows.length
    const page = await list(prefix, { limit, after, signal })
    for (const [at, key] of page.rows.entries()) {
      const row = rowOf(key, folderOf(prefix).length)
      // A single key needs no folder.
      const hasOthers = page.rows[at + 1]?.path.startsWith(row.path) ?? page.hasMore
      if (row.path !== rows.at(-1)?.path) rows.push(hasOthers ? row : key)
    }
    const last = rows.at(-1)
    if (!page.hasMore || last === undefined || rows.length >= rowsMin) {
      return yield { rows: sorted(rows), hasMore: page.hasMore }
    }
    searchedCount += page.rows.length
    yield { rows: sorted(rows), hasMore: false, searchedCount }
    const lastKey = page.rows.at(-1)?.path ?? ''
    // An escaped byte can sort after all characters.
    after = last.isFolder && !lastKey.startsWith(`${last.path}\\xf`) ? last.path + LAST_CHARACTER : lastKey
    // Large pages are only worth it if few of their keys are in the same folder.
    limit = rows.length - countBefore > page.rows.length / 2 ? PAGE_ROWS : PAGE_KEYS_MIN
  }
}

/** Yields the first `countMax` keys that match, and better ones until all keys have been searched. */
export async function* searchKeys(
  list: ListRows,
  prefix: string,
  query: Query,
  countMax: number,
  signal: AbortSignal,
): AsyncGenerator<Level> {
  const [matches, start] = [filterOf(query, folderOf(prefix)), startOf(query.find, folderOf(prefix))]
  let rows: Row[] = []
  let after: string | undefined
  for (let [searchedCount, foundCount] = [0, 0]; ;) {
    const page = await list(start.startsWith(prefix) ? start : prefix, { limit: PAGE_KEYS_MAX, after, signal })
    const found = page.rows.filter(matches)
    rows = sorted([...rows, ...found], query.sort).slice(0, countMax)
    searchedCount += page.rows.length
    foundCount += found.length
    // In any order but that of the names, the last key could belong in the first row.
    if (!page.hasMore || (foundCount > countMax && query.sort === ''))
      return yield { rows, hasMore: foundCount > countMax }
    yield { rows, hasMore: false, searchedCount }
    after = page.rows.at(-1)?.path
  }
}

/** All keys with a prefix, in pages. */
export async function* keysUnder(
  list: ListKeys,
  prefix: string,
  signal?: AbortSignal,
): AsyncGenerator<readonly string[]> {
  let after: string | undefined
  for (;;) {
    const found = await list(prefix, { limit: PAGE_KEYS_MAX, after, signal })
    yield found
    // A page can also end early because of its size.
    after = found.at(-1)
    if (after === undefined) return
  }
}

/** The folder of a key or prefix, including its separator. */
export function folderOf(path: string): string {
  return path.slice(0, Math.max(path.lastIndexOf(':'), path.lastIndexOf('/')) + 1)
}

function rowOf(key: Row, from: number): Row {
  const at = key.path.slice(from).search(/[:/]/)
  return at === -1 ? key : { path: key.path.slice(0, from + at + 1), isFolder: true }
}
