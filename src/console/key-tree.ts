// Lists keys as a tree, in which `:` and `/` separate the levels, or searches them. The tree skips the keys in a folder, so a level is
// listed quickly even if it has millions of keys below it.
import type { StoredEntry } from '../client/stored-entry.ts'
import { isJson, looksLikeJson } from './format.ts'

const PAGE_KEYS_MIN = 100
const PAGE_KEYS_MAX = 10_000
export const PAGE_ROWS = 5_000
/** Sorts after everything that can follow a prefix. */
const LAST_CHARACTER = '\u{10FFFF}'

/** A key, or a folder if `path` ends with a separator. */
export interface Row {
  readonly path: string
  readonly isFolder: boolean
}

export interface Level {
  readonly rows: readonly Row[]
  readonly hasMore: boolean
  /** How many keys have been searched so far. Absent in a tree, and once the search has finished. */
  readonly searchedCount?: number
}

/** Lists one page of keys after `after`. */
export type ListKeys = (
  prefix: string,
  page: { readonly limit: number; readonly after?: string | undefined; readonly signal?: AbortSignal | undefined },
) => Promise<readonly string[]>

export const VALUE_KINDS = { json: 'JSON', number: 'Numbers', text: 'Text', binary: 'Binary' } as const
export type ValueKind = keyof typeof VALUE_KINDS

export function kindOf({ encoding, value }: Pick<StoredEntry, 'encoding' | 'value'>): ValueKind {
  if (encoding !== undefined) return 'binary'
  if (/^-?\d+(\.\d+)?$/.test(value)) return 'number'
  return looksLikeJson(value) && isJson(value) ? 'json' : 'text'
}

/** Lists at least `rowsMin` rows if there are that many. */
export async function listLevel(list: ListKeys, prefix: string, rowsMin: number): Promise<Level> {
  const rows: Row[] = []
  let after: string | undefined
  let limit = PAGE_KEYS_MIN
  while (rows.length < rowsMin) {
    const countBefore = rows.length
    const keys = await list(prefix, { limit, after })
    for (const key of keys) {
      const row = rowOf(key, folderOf(prefix).length)
      if (row.path !== rows.at(-1)?.path) rows.push(row)
    }
    const last = rows.at(-1)
    if (keys.length < limit || last === undefined) return { rows: inOrder(rows), hasMore: false }
    const lastKey = keys.at(-1) ?? ''
    // An escaped byte can sort after all characters.
    after = last.isFolder && !lastKey.startsWith(`${last.path}\\xf`) ? last.path + LAST_CHARACTER : lastKey
    // Large pages are only worth it if few of their keys are in the same folder.
    limit = rows.length - countBefore > limit / 2 ? PAGE_KEYS_MAX : PAGE_KEYS_MIN
  }
  return { rows: inOrder(rows), hasMore: true }
}

/** Yields the keys that contain `text` in any case, and more until all `pages` have been searched. */
export async function* searchKeys(
  pages: AsyncIterable<readonly string[]>,
  text: string,
  countMax: number,
): AsyncGenerator<Level> {
  const wanted = text.toLowerCase()
  const rows: Row[] = []
  let searchedCount = 0
  for await (const keys of pages) {
    for (const path of keys) if (path.toLowerCase().includes(wanted)) rows.push({ path, isFolder: false })
    searchedCount += keys.length
    if (rows.length >= countMax) break
    yield { rows: inOrder(rows), hasMore: false, searchedCount }
  }
  yield { rows: inOrder(rows), hasMore: rows.length >= countMax }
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

function rowOf(key: string, from: number): Row {
  const at = key.slice(from).search(/[:/]/)
  return at === -1 ? { path: key, isFolder: false } : { path: key.slice(0, from + at + 1), isFolder: true }
}

const { compare } = new Intl.Collator('en', { numeric: true })

/** With numbers in their order, so that `order:9` comes before `order:10`. */
function inOrder(rows: readonly Row[]): readonly Row[] {
  return rows.toSorted((one, other) => compare(one.path, other.path) || (one.path < other.path ? -1 : 1))
}
