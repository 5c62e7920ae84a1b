// A live view of all keys with a prefix: their current entries, and then every change.
import { systemClock } from '../base/clock.ts'
import { ITERATE_LIMIT_MAX } from '../contract/limits.ts'
import { ClientError, requireArgument } from './errors.ts'
import { ON_RETRY, checked } from './options.ts'
import type { ReadOptions, RetryOptions } from './options.ts'
import { wholeEntry } from './stored-entry.ts'
import type { EntriesPage, EntrySource, StoredEntry } from './stored-entry.ts'
import { Connectivity } from './transport/connectivity.ts'
import type { ResumingOptions } from './transport/resuming-stream.ts'
import type { KeyChange, Watch, WatchOptions } from './watch.ts'

/** Maximum number of entries in a live view. The client keeps them all in memory. */
const LIVE_ENTRIES_MAX = 100_000

/** The part of a KeyValueStore that a live view needs. */
interface WatchableStore extends EntrySource {
  entries(prefix: string, page: ReadOptions & { readonly after?: string; readonly limit: number }): Promise<EntriesPage>
  watch(prefix: string, options: WatchOptions): Promise<Watch>
}

export interface LiveView {
  /** All entries after the changes, by key, in no particular order. The same map each time. */
  readonly entries: ReadonlyMap<string, StoredEntry>
  /** What has changed since the last view. At first, all entries. */
  readonly changes: readonly KeyChange[]
}

/**
 * Yields the current entries at once, and again after each change, until `signal` aborts. Reconnects by itself, for as long as it takes. If
 * changes were missed in the meantime, it lists the entries again and yields the difference. Rejects with INVALID_ARGUMENT if there are more
 * than LIVE_ENTRIES_MAX.
 */
export async function* liveView(
  store: WatchableStore,
  prefix: string,
  options: ResumingOptions = {},
): AsyncGenerator<LiveView, void> {
  const {
    onConnection = () => {},
    reconnectForMs = Infinity,
    ...reading
  }: ResumingOptions & ReadOptions = checked(options, 'reconnectForMs', 'onConnection')
  const { consistency: _consistency, timeoutMs: _timeoutMs, ...watching } = reading
  const entries = new Map<string, StoredEntry>()
  const waitForReady = (options.reconnectForMs ?? null) === null
  /** Reads the strings that are too long for lists and watches. */
  const viewOf = async (changes: KeyChange[]): Promise<LiveView> => {
    for (const [at, { key, keyEncoding, type }] of changes.entries()) {
      if (type !== 'string' || keyEncoding !== undefined) continue
      const entry = await wholeEntry(store, key, { ...reading, waitForReady })
      if (entry === undefined) entries.delete(key)
      else entries.set(key, entry)
      changes[at] = entry ?? { key, value: null, expiresAt: null }
    }
    return { entries, changes }
  }
  let watch: Watch | undefined
  try {
    // Once there is a watch, it reports the connection.
    const starting = { ...reading, [ON_RETRY]: new Connectivity(systemClock, onConnection).onFailure }
    let list = await listAll(store, prefix, starting)
    while (watch === undefined) {
      try {
        watch = await store.watch(prefix, { ...watching, onConnection, reconnectForMs, since: list.asOf })
      } catch (error) {
        if (!(error instanceof ClientError) || error.code !== 'WATCH_TOO_OLD') throw error
        // The node has restarted since then, or there were too many changes.
        list = await listAll(store, prefix, reading)
      }
    }
    yield await viewOf(replace(entries, list.entries))
    for await (const { changes, gap, revision } of watch) {
      // Another node could be behind the one that reported the gap.
      if (gap !== undefined)
        list = await listAll(store, prefix, { ...reading, waitForReady, consistency: 'linearizable' })
      const news = gap === undefined ? apply(entries, changes, revision, list) : replace(entries, list.entries)
      if (news.length > 0) yield await viewOf(news)
    }
  } catch (error) {
    if (options.signal?.aborted !== true) throw error
  } finally {
    watch?.close()
  }
}

interface Listing {
  /** The list contains every write up to this revision. */
  readonly asOf: number
  readonly entries: ReadonlyMap<string, StoredEntry>
  /** Later pages are newer than the first one. */
  readonly pages: readonly { readonly asOf: number; readonly last: string | null }[]
}

async function listAll(store: WatchableStore, prefix: string, options: ReadOptions & RetryOptions): Promise<Listing> {
  const entries = new Map<string, StoredEntry>()
  const pages: { asOf: number; last: string | null }[] = []
  let next: string | null = null
  do {
    const page = await store.entries(prefix, {
      ...options,
      limit: ITERATE_LIMIT_MAX,
      ...(next === null ? {} : { after: next }),
    })
    next = page.next
    for (const entry of page.entries) entries.set(entry.key, entry)
    pages.push({ asOf: page.asOf, last: page.next })
    requireArgument(entries.size <= LIVE_ENTRIES_MAX, `a live view can have at most ${LIVE_ENTRIES_MAX} entries`)
  } while (next !== null)
  return { asOf: pages[0]?.asOf ?? 0, entries, pages }
}

/** Applies the changes of a revision, except those already in the list. */
function apply(
  entries: Map<string, StoredEntry>,
  changes: readonly KeyChange[],
  revision: number,
  { pages }: Listing,
): KeyChange[] {
  const news = changes.filter(({ key }) => {
    const page = pages.find(({ last }) => last === null || compareKeys(key, last) <= 0)
    // The list can be newer than `asOf`.
    return revision > Math.max(page?.asOf ?? 0, entries.get(key)?.revision ?? 0)
  })
  for (const { value, ...change } of news) {
    if (value === null) entries.delete(change.key)
    else entries.set(change.key, { ...change, value, revision })
  }
  return news
}

/** Replaces all entries, and returns the difference. */
function replace(entries: Map<string, StoredEntry>, list: ReadonlyMap<string, StoredEntry>): KeyChange[] {
  const gone = [...entries.keys()].filter((key) => !list.has(key))
  const changed = [...list.values()].filter(({ key, revision }) => entries.get(key)?.revision !== revision)
  for (const key of gone) entries.delete(key)
  for (const entry of changed) entries.set(entry.key, entry)
  return [
    ...gone.map((key) => ({ key, value: null, expiresAt: null })),
    ...changed.map(({ revision: _revision, ...change }) => change),
  ]
}

/** The server orders keys by their UTF-8 bytes, which is the order of code points. */
function compareKeys(one: string, other: string): number {
  const [left, right] = [Array.from(one), Array.from(other)]
  for (const [at, point] of left.entries()) {
    const difference = (point.codePointAt(0) ?? 0) - (right[at]?.codePointAt(0) ?? -1)
    if (difference !== 0) return difference
  }
  return left.length - right.length
}
