// Finds keys: shows them as a tree or searches them, with the selected key next to them, and lets the user choose many at once.
import type { ComponentChildren } from 'preact'
import { useEffect, useRef, useState, useLayoutEffect } from 'preact/hooks'
import { sizeText } from '../client/monitoring.ts'
import { linkTo, open, replace, useView } from './address.ts'
import { nameText, number } from './format.ts'
import { VALUE_KINDS, PAGE_ROWS, folderOf, keysUnder, listLevel, searchKeys } from './key-tree.ts'
import type { ValueKind, Level, ListKeys, Row } from './key-tree.ts'
import { Button, Problem, useListener, useLoaded } from './parts.tsx'
import type { Loaded } from './parts.tsx'

interface LoadedLevel extends Loaded<Level> {
  readonly showMore: () => void
}

interface Source {
  /** Identifies the source. */
  readonly page: string
  readonly list: ListKeys
  /** Lists the keys with a prefix whose values are of a kind. Absent if the values have no kinds. */
  readonly listKind?: (kind: ValueKind, prefix: string, signal: AbortSignal) => AsyncIterable<readonly string[]>
}

/** Lists or searches keys. All rows are always loaded together, so that none is missing or appears twice. */
export function useLevel({ list, listKind, page }: Source, prefix: string): LoadedLevel {
  const { find = '', kind = '' } = useView()
  const rowsMax = useRef(PAGE_ROWS)
  const inputs = [page, prefix, find, kind]
  const loaded = useLoaded(async (signal, show: (level: Level) => void) => {
    if (find === '' && kind === '') return listLevel(list, prefix, rowsMax.current)
    const pages =
      kind === '' || listKind === undefined
        ? keysUnder(list, prefix, signal)
        : listKind(kind as ValueKind, prefix, signal)
    let level: Level = { rows: [], hasMore: false }
    for await (level of searchKeys(pages, find, rowsMax.current)) show(level)
    return level
  }, inputs)
  useEffect(() => () => void (rowsMax.current = PAGE_ROWS), inputs)
  const showMore = (): void => {
    rowsMax.current = (loaded.value?.rows.length ?? 0) + PAGE_ROWS
    loaded.reload()
  }
  return { ...loaded, showMore }
}

/** What the keys in each folder use. Empty if that is not known. */
export type Sizes = ReadonlyMap<string, { readonly keys: number; readonly bytes: number }>

interface BrowserProps {
  readonly source: Source
  readonly labels: readonly [list: string, selected: string]
  readonly prefix: string
  readonly selected: string | undefined
  readonly level: LoadedLevel
  readonly sizes?: Sizes
  /** Above the list, to create a key. */
  readonly create: ComponentChildren
  /** Below the list, if there is nothing yet. */
  readonly empty: ComponentChildren
  /** Buttons for the chosen keys and folders. */
  readonly actions: (chosen: readonly string[], done: () => void) => ComponentChildren
  /** The selected key. */
  readonly children: ComponentChildren
}

export function KeyBrowser(props: BrowserProps) {
  const { actions, children, create, empty, labels, level, prefix, selected, source } = props
  const { error, showMore, value } = level
  const { find = '', kind = '' } = useView()
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set())
  useEffect(() => setChosen(new Set()), [source.page, prefix, find, kind])
  const rows = value?.rows ?? []
  const isSearch = find !== '' || kind !== ''
  return (
    <div class={selected === undefined ? 'split' : 'split has-detail'}>
      <section aria-label={labels[0]}>
        <div class="bar">
          <KeySearch key={source.page} source={source} prefix={prefix} />
          {source.listKind === undefined ? null : (
            <select
              aria-label="Kind"
              value={kind}
              onChange={({ currentTarget }) => replace({ page: source.page, prefix, find, kind: currentTarget.value })}
            >
              <option value="">All kinds</option>
              {Object.entries(VALUE_KINDS).map(([name, title]) => (
                <option key={name} value={name}>
                  {title}
                </option>
              ))}
            </select>
          )}
          {create}
        </div>
        <Problem error={error} />
        <Folder page={source.page} prefix={prefix} />
        {rows.length === 0 ? null : (
          <div class="bar chosen">
            <label>
              <input
                type="checkbox"
                checked={chosen.size === rows.length}
                onChange={() => setChosen(new Set(chosen.size === rows.length ? [] : rows.map(({ path }) => path)))}
              />{' '}
              {chosen.size === 0 ? countText(rows, value?.hasMore === true) : `${number(chosen.size)} chosen`}
            </label>
            {chosen.size === 0 ? null : actions([...chosen], () => setChosen(new Set()))}
          </div>
        )}
        <KeyList {...props} rows={rows} chosen={chosen} onChoose={setChosen} />
        {value?.searchedCount === undefined ? null : (
          <p role="status" class="dim">
            Searching … {number(value.searchedCount)} keys so far
          </p>
        )}
        {value?.hasMore === true ? <Button label="Show more" class="secondary" onClick={showMore} /> : null}
        {value === undefined || rows.length > 0 || value.searchedCount !== undefined ? null : isSearch ? (
          <p class="empty">
            <strong>{find === '' ? 'There are no such keys.' : `No key contains “${nameText(find)}”.`}</strong>
          </p>
        ) : (
          empty
        )}
      </section>
      <section aria-label={labels[1]} class="detail">
        {children ?? (rows.length === 0 ? null : <Hint />)}
      </section>
    </div>
  )
}

function Hint() {
  return (
    <div class="empty dim">
      <p>Choose a key to see it here.</p>
      <p>
        <kbd>/</kbd> finds keys by any part of their name, and <kbd>Enter</kbd> opens the one with exactly this name.
      </p>
    </div>
  )
}

function countText(rows: readonly Row[], hasMore: boolean): string {
  const folderCount = rows.filter(({ isFolder }) => isFolder).length
  const keyCount = rows.length - folderCount
  const parts = [
    ...(folderCount === 0 ? [] : [`${number(folderCount)} ${folderCount === 1 ? 'group' : 'groups'}`]),
    ...(keyCount === 0 ? [] : [`${number(keyCount)} ${keyCount === 1 ? 'key' : 'keys'}`]),
  ]
  return `${hasMore ? 'The first ' : ''}${parts.join(', ')}`
}

/** Searches while the user types. Enter opens the key with exactly this name. */
function KeySearch({ prefix, source: { list, page } }: { readonly source: Source; readonly prefix: string }) {
  const { find = '', kind = '' } = useView()
  const input = useRef<HTMLInputElement>(null)
  useListener(window, 'keydown', (event) => {
    const { tagName, isContentEditable } = event.target as HTMLElement
    if ((event as KeyboardEvent).key !== '/' || isContentEditable || /INPUT|TEXTAREA|SELECT/.test(tagName)) return
    event.preventDefault()
    input.current?.select()
  })
  const openExact = async (text: string): Promise<void> => {
    for (const key of [text, folderOf(prefix) + text]) {
      const [found] = await list(key, { limit: 1 })
      if (found === key) return open({ page, prefix, find: text, kind, key })
    }
  }
  return (
    <input
      ref={input}
      type="search"
      aria-label="Find keys that contain"
      placeholder="Find in keys  ( / )"
      value={find}
      spellcheck={false}
      onInput={({ currentTarget }) => replace({ page, prefix, find: currentTarget.value, kind })}
      onKeyDown={({ currentTarget, key }) => {
        // If the search fails, the list shows why.
        if (key === 'Enter' && currentTarget.value !== '') openExact(currentTarget.value).catch(() => undefined)
      }}
    />
  )
}

/** Where the list is, and the way back. */
function Folder({ page, prefix }: { readonly page: string; readonly prefix: string }) {
  if (prefix === '') return null
  const folder = folderOf(prefix)
  const parent = folderOf(folder === prefix ? folder.slice(0, -1) : prefix)
  return (
    <p class="path">
      <a href={linkTo({ page, prefix: parent })}>↑ {parent === '' ? 'all keys' : nameText(parent)}</a>
      <strong>{nameText(prefix)}</strong>
    </p>
  )
}

interface ListProps extends BrowserProps {
  readonly rows: readonly Row[]
  readonly chosen: ReadonlySet<string>
  readonly onChoose: (chosen: ReadonlySet<string>) => void
}

function KeyList({ chosen, labels, onChoose, prefix, rows, selected, sizes, source: { page } }: ListProps) {
  const { find = '', kind = '' } = useView()
  const folder = folderOf(prefix)
  /** Where a range begins that the user chooses with the shift key. */
  const anchor = useRef(0)
  const choose = (at: number, isRange: boolean): void => {
    const paths = rows.slice(
      isRange ? Math.min(anchor.current, at) : at,
      (isRange ? Math.max(anchor.current, at) : at) + 1,
    )
    const isAdding = !chosen.has(rows[at]?.path ?? '')
    const next = new Set(chosen)
    for (const { path } of paths)
      if (isAdding) next.add(path)
      else next.delete(path)
    anchor.current = at
    onChoose(next)
  }
  const move = (event: KeyboardEvent): void => {
    if (event.key !== 'ArrowDown' && event.key !== 'ArrowUp') return
    const item = (event.target as Element).closest('li')
    const other = event.key === 'ArrowDown' ? item?.nextElementSibling : item?.previousElementSibling
    event.preventDefault()
    other?.querySelector('a')?.focus()
  }
  return (
    <VirtualList
      label={labels[0]}
      rows={rows}
      selectedAt={selected === undefined ? -1 : rows.findIndex(({ path }) => path === selected)}
      onKeyDown={move}
      render={({ isFolder, path }, at) => {
        const size = isFolder ? sizes?.get(path) : undefined
        return (
          <li key={path}>
            <input
              type="checkbox"
              aria-label={`Choose ${nameText(path)}`}
              checked={chosen.has(path)}
              onClick={(event) => choose(at, event.shiftKey)}
            />
            <a
              href={linkTo(isFolder ? { page, prefix: path } : { page, prefix, find, kind, key: path })}
              class={isFolder ? 'folder' : ''}
              title={nameText(path)}
              aria-current={path === selected ? 'true' : undefined}
            >
              {nameText(path.slice(folder.length))}
            </a>
            {size === undefined ? null : (
              <small>
                {number(size.keys)} · {sizeText(size.bytes)}
              </small>
            )}
          </li>
        )
      }}
    />
  )
}

/** Also in style.css. */
const ROW_PX = 30
/** Rows outside the visible area, so that the arrow keys can reach them. */
const SPARE_ROWS = 10

/** A list that scrolls on its own and only renders the rows that are visible, so that it can have any length. */
interface VirtualListProps<Row> {
  readonly label: string
  readonly rows: readonly Row[]
  /** Must return a list item with a key. */
  readonly render: (row: Row, at: number) => ComponentChildren
  /** The list scrolls to this row when it appears. */
  readonly selectedAt: number
  readonly onKeyDown: (event: KeyboardEvent) => void
}

function VirtualList<Row>({ label, onKeyDown, render, rows, selectedAt }: VirtualListProps<Row>) {
  const list = useRef<HTMLUListElement>(null)
  const [{ firstAt, count }, setShown] = useState({ firstAt: 0, count: 40 })
  const measure = (): void => {
    if (list.current === null) return
    const { clientHeight, scrollTop } = list.current
    setShown({ firstAt: Math.floor(scrollTop / ROW_PX), count: Math.ceil(clientHeight / ROW_PX) })
  }
  useEffect(() => {
    const observer = new ResizeObserver(measure)
    if (list.current !== null) observer.observe(list.current)
    return () => observer.disconnect()
  }, [])
  const isKnown = selectedAt >= 0
  useLayoutEffect(() => {
    const { clientHeight = 0, scrollTop = 0 } = list.current ?? {}
    const top = selectedAt * ROW_PX
    if (isKnown && (top < scrollTop || top + ROW_PX > scrollTop + clientHeight)) {
      list.current?.scrollTo({ top: top - clientHeight / 2 })
    }
  }, [isKnown])
  const from = Math.max(0, Math.min(firstAt, rows.length - count) - SPARE_ROWS)
  const to = Math.min(rows.length, firstAt + count + SPARE_ROWS)
  return (
    <ul ref={list} class="keys" aria-label={label} onScroll={measure} onKeyDown={onKeyDown}>
      <li aria-hidden="true" style={{ height: `${from * ROW_PX}px` }} />
      {rows.slice(from, to).map((row, at) => render(row, from + at))}
      <li aria-hidden="true" style={{ height: `${(rows.length - to) * ROW_PX}px` }} />
    </ul>
  )
}
