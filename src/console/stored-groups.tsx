// Shows which groups of keys and files use the space, among those that the identity may read.
import { useEffect, useRef, useState } from 'preact/hooks'
import type { KeyGroup } from '../client/key-values.ts'
import { sizeText } from '../client/monitoring.ts'
import { STANDARD_DATABASE } from '../contract/limits.ts'
import { linkTo, useView } from './address.ts'
import { placeOf, scopeOf, spaceOf } from './databases.tsx'
import { duration, nameText, nounOf, number } from './format.ts'
import { Shown, useLoaded } from './loaded.tsx'
import { Table } from './parts.tsx'
import { databasesOf, reachOf } from './reach.ts'
import { useIdentity } from './session.ts'
import type { StoreName } from './session.ts'

const REFRESH_MS = 10_000
/** Counting reads every key, so the page pauses this many times as long as it has taken. */
const PAUSE_FACTOR = 20
const GROUPS_SHOWN = 50

/** The bytes in each section of values or files. They share the disk, so their bars have one scale. */
type Totals = Readonly<Record<string, number>>

interface StoreProps {
  readonly totals: readonly [Totals, (change: (old: Totals) => Totals) => void]
  readonly page: StoreName
  readonly title: string
}

export function StoredGroups() {
  const totals = useState<Totals>({})
  const { prefixes } = reachOf(useIdentity(), 'read', 'blob')
  return (
    <>
      <Groups page="files" db="" title="Files" totals={totals} prefixes={prefixes} />
      <Databases page="values" title="Values" totals={totals} />
      <Databases page="cache" title="Cache" totals={totals} />
    </>
  )
}

function Databases({ page, title, totals }: StoreProps) {
  const identity = useIdentity()
  const space = spaceOf(page)
  const prefixesIn = (db: number): readonly string[] => reachOf(identity, 'read', space, db).prefixes
  const standard = prefixesIn(STANDARD_DATABASE[space])
  const load = async (signal: AbortSignal): Promise<number[]> => {
    const store = identity.insi[page].in(scopeOf({ page, db: '' }))
    const used = new Set<number>()
    for (const prefix of standard) for (const db of await store.databases(prefix, { signal })) used.add(db)
    // A token can have further prefixes in a single database.
    return databasesOf(identity, space).filter(
      (db) => used.has(db) || prefixesIn(db).some((one) => !standard.includes(one)),
    )
  }
  return (
    <Shown of={useLoaded(load, [page], { refreshMs: REFRESH_MS })} what={title.toLowerCase()}>
      {(numbers) =>
        numbers.map((one) => {
          const { db } = placeOf(page, one)
          const name = db === '' ? title : `${title} of database ${db}`
          return <Groups key={db} page={page} db={db} prefixes={prefixesIn(one)} totals={totals} title={name} />
        })
      }
    </Shown>
  )
}

interface GroupsProps extends Omit<StoreProps, 'page'> {
  readonly page: StoreName | 'files'
  readonly db: string
  /** All that the identity may read. */
  readonly prefixes: readonly string[]
}

/** The groups of keys in a database, or of files, largest first. */
function Groups({ db, page, prefixes, title, totals: [totals, setTotals] }: GroupsProps) {
  const { insi } = useIdentity()
  const { [page + db]: opened = '' } = useView()
  const [pauseMs, setPauseMs] = useState(REFRESH_MS)
  const counted = useRef<string>(null)
  const load = async (signal: AbortSignal, show: (groups: readonly KeyGroup[]) => void) => {
    const startedMs = performance.now()
    const store = page === 'files' ? insi.blobs : insi[page].in(scopeOf({ page, db }))
    let all: readonly KeyGroup[] = []
    for (const prefix of opened === '' ? prefixes : [opened]) {
      const earlier = all
      for await (const found of store.groups(prefix, { signal })) {
        all = merged([...earlier, ...found])
        // A part must not replace the previous whole.
        if (counted.current !== opened) show(all)
      }
    }
    counted.current = opened
    setPauseMs(Math.max(REFRESH_MS, PAUSE_FACTOR * (performance.now() - startedMs)))
    return all
  }
  const loaded = useLoaded(load, [opened], { refreshMs: pauseMs })
  const total = (loaded.value ?? []).reduce((sum, { bytes }) => sum + bytes, 0)
  useEffect(() => {
    const setTotal = (bytes: number): void =>
      setTotals((old) => (page === 'cache' ? old : { ...old, [page + db]: bytes }))
    setTotal(total)
    return () => setTotal(0)
  }, [total])
  const scale = page === 'cache' ? total : Object.values(totals).reduce((sum, bytes) => sum + bytes, 0)
  const heading = page === 'files' ? 'Files' : 'Keys'
  const rowOf = ({ bytes, group, keys }: KeyGroup) => (
    <tr key={group}>
      <td>
        {group === '' ? (
          `${heading} without a group`
        ) : (
          <a href={linkTo({ page, db, prefix: group })}>{nameText(group)}</a>
        )}
      </td>
      <td>{number(keys)}</td>
      <td>{sizeText(bytes)}</td>
      <td>
        {group === '' ? null : <a href={linkTo({ page: 'usage', [page + db]: group })}>Break down</a>}
        <meter aria-label={`Share of ${nameText(group)}`} min={0} max={Math.max(1, scale)} value={bytes} />
      </td>
    </tr>
  )
  return (
    <Shown of={loaded} what={title.toLowerCase()}>
      {(groups) =>
        groups.length === 0 && opened === '' ? null : (
          <>
            <h2>
              {title} {opened === '' ? null : <>in {nameText(opened)}</>} <span class="dim">({sizeText(total)})</span>
            </h2>
            {opened === '' ? null : <a href={linkTo({ page: 'usage' })}>↑ all {nounOf(page)}s</a>}
            <Table label={`Space used by ${title.toLowerCase()}`} columns={['Group', heading, 'Size', 'Share']}>
              {groups.slice(0, GROUPS_SHOWN).map(rowOf)}
            </Table>
            {groups.length > GROUPS_SHOWN ? (
              <p class="dim">and {number(groups.length - GROUPS_SHOWN)} smaller ones</p>
            ) : null}
            {pauseMs > REFRESH_MS ? (
              <p class="dim">Counted again every {duration(Math.ceil(pauseMs / 1000) * 1000)}.</p>
            ) : null}
          </>
        )
      }
    </Shown>
  )
}

/** Each prefix can have keys without a group. */
function merged(groups: readonly KeyGroup[]): KeyGroup[] {
  const sums = new Map<string, KeyGroup>()
  for (const { bytes, group, keys } of groups) {
    const sum = sums.get(group)
    sums.set(group, { group, bytes: bytes + (sum?.bytes ?? 0), keys: keys + (sum?.keys ?? 0) })
  }
  return [...sums.values()].toSorted((one, other) => other.bytes - one.bytes)
}
