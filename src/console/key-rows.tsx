// The rows of a list of keys, with their type, size, TTL and the beginning of their value. Only the visible ones are rendered.
import type { ComponentChildren } from 'preact'
import type { Sizes } from './folder-sizes.ts'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { bytesOf } from '../client/bytes.ts'
import { sizeText } from '../client/monitoring.ts'
import type { StoredEntry } from '../client/stored-entry.ts'
import { linkTo, replace, useView } from './address.ts'
import { counted, hexOf, nameText, nounOf } from './format.ts'
import { TYPES, queryOf, textsOf, typeOf } from './key-filter.ts'
import type { Row } from './key-filter.ts'
import { folderOf } from './key-tree.ts'
import { TimeLeft } from './time-left.tsx'

/** The rows as they were when the user chose them, by path. */
export type Chosen = ReadonlyMap<string, Row>

const COLUMNS = { name: 'Key', type: 'Type', size: 'Size', ttl: 'TTL', value: 'Value' } as const

/** A click on a column sorts by it, and a second one reverses the order. */
export function Columns() {
  const view = useView()
  const sort = view['sort'] ?? 'name'
  return (
    <div class="columns">
      {Object.entries(view['page'] === 'files' ? { ...COLUMNS, name: 'File' } : COLUMNS).map(([name, title]) => {
        const [first, second] = name === 'size' ? ['-size', 'size'] : [name, `-${name}`]
        const next = sort === first ? second : first
        return (
          <button
            key={name}
            type="button"
            class={name === 'value' ? 'preview' : name}
            aria-label={`Sort by ${title}`}
            aria-pressed={sort === first || sort === second}
            onClick={() => replace({ ...view, sort: next === 'name' ? '' : next })}
          >
            {title}
            {sort === name ? ' ↑' : sort === `-${name}` ? ' ↓' : ''}
          </button>
        )
      })}
    </div>
  )
}

export function TypeBadge({ type }: { readonly type: keyof typeof TYPES }) {
  return <span class={`badge is-${type}`}>{TYPES[type]}</span>
}

interface RowsProps {
  readonly label: string
  readonly page: string
  readonly prefix: string
  readonly rows: readonly Row[]
  readonly sizes: Sizes | undefined
  readonly selected: string | undefined
  readonly chosen: Chosen
  readonly onChoose: (chosen: Chosen) => void
}

export function KeyRows({ chosen, label, onChoose, page, prefix, rows, selected, sizes }: RowsProps) {
  const query = queryOf(useView())
  const folder = folderOf(prefix)
  /** Where a range begins that the user chooses with the shift key. */
  const anchor = useRef(0)
  const choose = (at: number, isRange: boolean): void => {
    const from = isRange ? anchor.current : at
    const isAdding = !chosen.has(rows[at]?.path ?? '')
    const next = new Map(chosen)
    for (const row of rows.slice(Math.min(from, at), Math.max(from, at) + 1))
      if (isAdding) next.set(row.path, row)
      else next.delete(row.path)
    anchor.current = at
    onChoose(next)
  }
  const move = (event: KeyboardEvent): void => {
    if (event.key !== 'ArrowDown' && event.key !== 'ArrowUp') return
    const target = event.target as Element
    const item = target.closest('li')
    const other = event.key === 'ArrowDown' ? item?.nextElementSibling : item?.previousElementSibling
    event.preventDefault()
    other?.querySelector<HTMLElement>(target.tagName)?.focus()
  }
  return (
    <VirtualList
      label={label}
      rows={rows}
      selectedAt={selected === undefined ? -1 : rows.findIndex(({ path }) => path === selected)}
      onKeyDown={move}
      render={({ entry, isFolder, path, sizeBytes }, at, tabIndex) => {
        const size = sizes?.get(path)
        const bytes = sizeBytes ?? size?.bytes
        return (
          <li key={path}>
            <input
              type="checkbox"
              tabIndex={tabIndex}
              aria-label={`Choose ${nameText(path)}`}
              checked={chosen.has(path)}
              onClick={(event) => choose(at, event.shiftKey)}
            />
            <a
              href={linkTo(isFolder ? { page, prefix: path } : { page, prefix, ...query, key: path })}
              class={isFolder ? 'name folder' : 'name'}
              title={nameText(path)}
              tabIndex={tabIndex}
              aria-current={path === selected ? 'true' : undefined}
            >
              {/* A key can have the name of its group. */}
              {nameText(path.slice(folder.length) || path)}
            </a>
            {entry === undefined ? (
              <>
                <span class="type">{isFolder && size !== undefined ? counted(size.keys, nounOf(page)) : null}</span>
                <span class="size">{bytes === undefined ? null : sizeText(bytes)}</span>
              </>
            ) : (
              <Cells entry={entry} wanted={query.value} />
            )}
          </li>
        )
      }}
    />
  )
}

/** During a search, a hash shows the fields that contain `wanted`. */
function Cells({ entry, wanted }: { readonly entry: StoredEntry; readonly wanted: string }) {
  const { encoding, expiresAt, members, sizeBytes = 0 } = entry
  const text =
    encoding === undefined ? nameText(textsOf(entry, wanted).join(', ').replaceAll(/\s+/g, ' ')) : hexOf(bytesOf(entry))
  return (
    <>
      <span class="type">
        <TypeBadge type={typeOf(entry)} />
      </span>
      <span class="size">{sizeText(sizeBytes)}</span>
      <span class="ttl">
        {expiresAt === null ? (
          'none'
        ) : (
          <b>
            <TimeLeft endMs={Date.parse(expiresAt)} />
          </b>
        )}
      </span>
      <span class="preview">{members === undefined || text !== '' ? text : <i>{counted(members, 'member')}</i>}</span>
    </>
  )
}

/** Also in style.css. */
const ROW_PX = 32
/** Rows outside the visible area, so that the arrow keys can reach them. */
const SPARE_ROWS = 10

/** A list that scrolls on its own and only renders the rows that are visible, so that it can have any length. */
interface VirtualListProps<Item> {
  readonly label: string
  readonly rows: readonly Item[]
  /** Must return a list item with a key. Tab only stops at one row, and the arrow keys lead to the others. */
  readonly render: (row: Item, at: number, tabIndex: number) => ComponentChildren
  /** The list scrolls to this row when it appears. */
  readonly selectedAt: number
  readonly onKeyDown: (event: KeyboardEvent) => void
}

function VirtualList<Item>({ label, onKeyDown, render, rows, selectedAt }: VirtualListProps<Item>) {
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
  const [focusedAt, setFocusedAt] = useState(-1)
  const noteFocus = ({ target }: FocusEvent): void => {
    // The first item only fills the space above the rows.
    setFocusedAt(from + [...(list.current?.children ?? [])].findIndex((item) => item.contains(target as Node)) - 1)
  }
  const stopAt = [focusedAt, selectedAt, firstAt].find((at) => at >= from && at < to) ?? from
  return (
    <ul ref={list} class="keys" aria-label={label} onScroll={measure} onKeyDown={onKeyDown} onFocusIn={noteFocus}>
      <li aria-hidden="true" style={{ height: `${from * ROW_PX}px` }} />
      {rows.slice(from, to).map((row, at) => render(row, from + at, from + at === stopAt ? 0 : -1))}
      <li aria-hidden="true" style={{ height: `${(rows.length - to) * ROW_PX}px` }} />
    </ul>
  )
}
