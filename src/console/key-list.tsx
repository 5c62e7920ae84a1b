// Finds keys: shows them as a tree or searches them, with the selected key next to them, and lets the user choose many at once.
import type { ComponentChildren } from 'preact'
import { useCallback, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { KeyValueStore } from '../client/key-values.ts'
import { linkTo, open, replace, useView } from './address.ts'
import { firstPrefixOf, useReach } from './databases.tsx'
import { UNASKED_PAGES_MAX, countSizes } from './folder-sizes.ts'
import type { Count, Sizes } from './folder-sizes.ts'
import { counted, escapedKey, nameText, nounOf, number } from './format.ts'
import { CHOICES, PREVIEW_BYTES, SEARCHED_FIELDS, queryOf } from './key-filter.ts'
import type { Query, Row } from './key-filter.ts'
import { Columns, KeyRows } from './key-rows.tsx'
import type { Chosen } from './key-rows.tsx'
import { PAGE_ROWS, folderOf, levelOf, listLevel, namesIn, searchKeys, within } from './key-tree.ts'
import type { Level, ListKeys, ListRows } from './key-tree.ts'
import { useInterval, useListener } from './listeners.ts'
import { Shown, useLoaded } from './loaded.tsx'
import type { Loaded } from './loaded.tsx'
import { Button, Empty } from './parts.tsx'
import { hasPrefix, isEmpty, reachUnder } from './reach.ts'

const SIZES_INTERVAL_MS = 30_000
const NOT_COUNTED: Count = { sizes: new Map(), isCostly: false }
/** A list that has read more keys than this is only loaded again on request. */
const REFRESHED_KEYS_MAX = 100_000

interface LoadedLevel extends Loaded<Level> {
  readonly showMore: () => void
  readonly isCostly: boolean
  /** Like reload(), unless that is costly. */
  readonly refresh: () => void
}

interface LoadedSizes extends Count {
  /** Counts again, unless that is costly. */
  readonly refresh: () => void
  readonly countAll: () => void
}

interface Source {
  /** Identifies the source. */
  readonly page: string
  readonly list: ListKeys
  /** Lists keys with their type, size, TTL and value. Absent if they have none. */
  readonly listRows?: ListRows
}

const isSearch = (query: Query): boolean => Object.values(query).some((choice) => choice !== '')

/** Lists or searches keys. All rows are always loaded together, so that none is missing or appears twice. */
export function useLevel({ list, listRows = namesIn(list), page }: Source, prefix: string): LoadedLevel {
  const query = queryOf(useView())
  const reach = useReach(page, 'read')
  const rowsMax = useRef(PAGE_ROWS)
  const completed = useRef<AbortSignal>(null)
  const isCostly = useRef(false)
  const inputs = [page, prefix, ...Object.values(query)]
  const loaded = useLoaded(async (signal, show: (level: Level) => void) => {
    const levels = isSearch(query)
      ? searchKeys(within(reach, listRows), prefix, query, rowsMax.current, signal)
      : hasPrefix(reach, prefix)
        ? listLevel(listRows, prefix, rowsMax.current, signal)
        : [levelOf(reachUnder(reach, prefix))]
    isCostly.current = false
    let level: Level = { rows: [], hasMore: false }
    // A list that is loaded again stays as it is until the new one is complete.
    for await (level of levels) {
      if (level.searchedCount !== undefined && !signal.aborted)
        isCostly.current = level.searchedCount > REFRESHED_KEYS_MAX
      if (completed.current !== signal) show(level)
    }
    completed.current = signal
    return level
  }, inputs)
  useEffect(() => () => void (rowsMax.current = PAGE_ROWS), inputs)
  const showMore = (): void => {
    rowsMax.current = (loaded.value?.rows.length ?? 0) + PAGE_ROWS
    loaded.reload()
  }
  const refresh = useCallback(() => (isCostly.current ? undefined : loaded.reload()), [loaded.reload])
  return { ...loaded, showMore, refresh, isCostly: isCostly.current }
}

/** What each folder uses. Not counted again after every change, because that reads all values. */
export function useSizes(store: Pick<KeyValueStore, 'groups'>, page: string, prefix: string): LoadedSizes {
  const pagesMax = useRef(UNASKED_PAGES_MAX)
  const isReadable = hasPrefix(useReach(page, 'read'), prefix)
  const { reload, value } = useLoaded(
    async (signal, show: (count: Count) => void) => {
      let count = NOT_COUNTED
      if (isReadable) for await (count of countSizes(store.groups(prefix, { signal }), pagesMax.current)) show(count)
      return count
    },
    [page, prefix],
  )
  useEffect(() => () => void (pagesMax.current = UNASKED_PAGES_MAX), [page, prefix])
  const { isCostly, sizes } = value ?? NOT_COUNTED
  const refresh = useCallback(() => (isCostly ? undefined : reload()), [isCostly, reload])
  useInterval(refresh, SIZES_INTERVAL_MS)
  const countAll = (): void => {
    pagesMax.current = Infinity
    reload()
  }
  return { isCostly, sizes, refresh, countAll }
}

interface BrowserProps {
  readonly source: Source
  readonly labels: readonly [list: string, selected: string]
  readonly prefix: string
  readonly selected: string | undefined
  readonly level: LoadedLevel
  readonly count: LoadedSizes
  /** Before the search field. */
  readonly databaseChoice?: ComponentChildren
  /** Above the list, to create a key. */
  readonly create: ComponentChildren
  /** Below the list, if there is nothing yet. */
  readonly empty: ComponentChildren
  /** Buttons for the chosen keys and folders. */
  readonly actions: (chosen: readonly Row[], done: () => void) => ComponentChildren
  /** The selected key. */
  readonly children: ComponentChildren
}

export function KeyBrowser(props: BrowserProps) {
  const { actions, children, count, create, empty, labels, level, databaseChoice, prefix, selected, source } = props
  const { sizes } = count
  const { showMore, value } = level
  const { page } = source
  const { key: _, ...listView } = useView()
  const query = queryOf(listView)
  const [chosen, setChosen] = useState<Chosen>(new Map())
  useEffect(() => setChosen(new Map()), [page, prefix, ...Object.values(query)])
  const rows = value?.rows ?? []
  const hasAll = rows.every(({ path }) => chosen.has(path))
  const reach = useReach(page, 'read')
  const mayRead = !isEmpty(reach)
  const hasColumns = source.listRows !== undefined && mayRead
  const detail = useRef<HTMLElement>(null)
  // In the list, the arrow keys must go on working, and the key is one press of Tab away.
  useLayoutEffect(() => {
    if (!document.activeElement?.closest('.keys')) detail.current?.focus({ preventScroll: true })
  }, [selected])
  return (
    <div class={selected === undefined ? 'split' : 'split has-detail'}>
      <section aria-label={labels[0]} class={hasColumns ? 'has-columns' : ''}>
        <div class="bar">
          {databaseChoice}
          {mayRead ? <KeySearch key={page} source={source} prefix={prefix} /> : null}
          {create}
        </div>
        {hasColumns ? <Filters page={page} prefix={prefix} /> : null}
        <Shown of={level} what={`${nounOf(page)}s`} />
        <div class="bar chosen">
          {rows.length === 0 ? null : (
            <label>
              <input
                type="checkbox"
                checked={hasAll}
                onChange={() => setChosen(new Map(hasAll ? [] : rows.map((row) => [row.path, row])))}
              />{' '}
              {chosen.size === 0
                ? countText(rows, sizes, value?.hasMore === true, nounOf(page))
                : `${number(chosen.size)} chosen`}
            </label>
          )}
          <Folder page={page} prefix={prefix} />
          {count.isCostly ? (
            <Button
              label={sizes.size === 0 ? 'Count' : 'Count again'}
              class="small secondary"
              onClick={count.countAll}
            />
          ) : null}
          {level.isCostly && value?.searchedCount === undefined ? (
            <Button label="Search again" class="small secondary" onClick={level.reload} />
          ) : null}
          {chosen.size === 0 ? null : actions([...chosen.values()], () => setChosen(new Map()))}
        </div>
        {hasColumns && rows.length > 0 ? <Columns /> : null}
        <KeyRows {...{ page, prefix, rows, sizes, selected, chosen }} label={labels[0]} onChoose={setChosen} />
        {value?.searchedCount === undefined ? null : (
          <p role="status" class="dim">
            Searching … {number(value.searchedCount)} {nounOf(page)}s so far
          </p>
        )}
        {value?.hasMore === true ? <Button label="Show more" class="small secondary" onClick={showMore} /> : null}
        {value === undefined || rows.length > 0 || value.searchedCount !== undefined ? null : !mayRead ? (
          <Empty title={`This API key can write ${nounOf(page)}s here, but cannot read or list them.`} />
        ) : isSearch(query) ? (
          <Empty title={nothingText(query, nounOf(page))}>
            {query.value === '' ? null : (
              <p>
                The search covers the first {PREVIEW_BYTES} bytes of each value, and of the first {SEARCHED_FIELDS}{' '}
                fields of each hash. To search a whole hash, list, set or stream, open it.
              </p>
            )}
          </Empty>
        ) : (
          empty
        )}
      </section>
      {selected === undefined ? null : (
        <section ref={detail} aria-label={labels[1]} class="detail" tabIndex={-1}>
          <a href={linkTo(listView)} class="close" aria-label="Close">
            ×
          </a>
          {children}
        </section>
      )}
    </div>
  )
}

function nothingText({ find, ...others }: Query, noun: string): string {
  if (others.value !== '') return `The search did not find “${others.value}”.`
  if (isSearch({ ...others, find: '', sort: '' }) || find === '') return `There are no such ${noun}s.`
  return `No ${noun} ${find.includes('*') ? 'matches' : 'contains'} “${find}”.`
}

/** Example: `53,000 keys in 9 groups, and 2 other keys`. */
function countText(rows: readonly Row[], sizes: Sizes, hasMore: boolean, noun: string): string {
  const start = hasMore ? 'The first ' : ''
  const counts = rows.filter(({ isFolder }) => isFolder).map(({ path }) => sizes.get(path)?.keys ?? Number.NaN)
  if (counts.length === 0) return start + counted(rows.length, noun)
  const groupedCount = counts.reduce((sum, count) => sum + count)
  const grouped = Number.isNaN(groupedCount) ? '' : `${counted(groupedCount, noun)} in `
  const others = rows.length === counts.length ? '' : `, and ${counted(rows.length - counts.length, `other ${noun}`)}`
  return start + grouped + counted(counts.length, 'group') + others
}

const FILTERS = [
  ['type', 'Type'],
  ['ttl', 'TTL'],
  ['size', 'Size'],
] as const

function Filters({ page, prefix }: { readonly page: string; readonly prefix: string }) {
  const query = queryOf(useView())
  const change = (name: keyof Query, choice: string): void => replace({ page, prefix, ...query, [name]: choice })
  return (
    <div class="bar filters">
      {FILTERS.map(([name, label]) => (
        <select
          key={name}
          aria-label={label}
          class={query[name] === '' ? '' : 'active'}
          value={query[name]}
          onChange={({ currentTarget }) => change(name, currentTarget.value)}
        >
          {Object.entries(CHOICES[name]).map(([choice, title]) => (
            <option key={choice} value={choice}>
              {title}
            </option>
          ))}
        </select>
      ))}
      <input
        aria-label="Find in values and hash fields"
        placeholder="Find in values and hash fields"
        class={query.value === '' ? '' : 'active'}
        value={query.value}
        spellcheck={false}
        onInput={({ currentTarget }) => change('value', currentTarget.value)}
      />
    </div>
  )
}

/** Searches while the user types. Enter opens the key with exactly this name. */
function KeySearch({ prefix, source: { list, page } }: { readonly source: Source; readonly prefix: string }) {
  const query = queryOf(useView())
  const reach = useReach(page, 'read')
  const input = useRef<HTMLInputElement>(null)
  useListener(window, 'keydown', (event) => {
    const { tagName, isContentEditable } = event.target as HTMLElement
    if ((event as KeyboardEvent).key !== '/' || isContentEditable || /INPUT|TEXTAREA|SELECT/.test(tagName)) return
    event.preventDefault()
    input.current?.select()
  })
  const openExact = async (text: string): Promise<void> => {
    for (const key of new Set([escapedKey(text), text, folderOf(prefix) + text])) {
      const [found] = hasPrefix(reach, key) ? await list(key, { limit: 1 }) : reachUnder(reach, key).keys
      if (found === key) return open({ page, prefix, ...query, find: text, key })
    }
  }
  return (
    <input
      ref={input}
      type="search"
      aria-label={`Find ${nounOf(page)}s`}
      placeholder={`Find ${nounOf(page)}s by a part of their name, or like ${page === 'files' ? '*.jpg' : 'user:*'}  ( / )`}
      value={query.find}
      spellcheck={false}
      onInput={({ currentTarget }) => replace({ page, prefix, ...query, find: currentTarget.value })}
      onKeyDown={({ currentTarget, key }) => {
        // If the search fails, the list shows why.
        if (key === 'Enter' && currentTarget.value !== '') openExact(currentTarget.value).catch(() => undefined)
      }}
    />
  )
}

/** Where the list is, and the way back. */
function Folder({ page, prefix }: { readonly page: string; readonly prefix: string }) {
  const first = firstPrefixOf(useReach(page, 'read'))
  if (prefix === '') return null
  const folder = folderOf(prefix)
  const parent = folderOf(folder === prefix ? folder.slice(0, -1) : prefix)
  return (
    <p class="path">
      {prefix === first ? null : (
        <a href={linkTo({ page, prefix: parent })}>↑ {parent === '' ? `all ${nounOf(page)}s` : nameText(parent)}</a>
      )}
      <strong>{nameText(prefix)}</strong>
    </p>
  )
}
