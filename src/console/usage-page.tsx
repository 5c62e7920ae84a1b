// Shows developers how much of their quotas they use, and what uses the space.
import { useEffect, useState } from 'preact/hooks'
import type { KeyGroup } from '../client/key-values.ts'
import { sizeText } from '../client/monitoring.ts'
import { linkTo, useView } from './address.ts'
import { placeOf, storeOf, useDatabases } from './databases.tsx'
import type { Place } from './databases.tsx'
import { nameText, nounOf, number } from './format.ts'
import { Loading, Problem, Table, UsageMeter, useInterval, useLoaded } from './parts.tsx'
import { insi, may, mayList } from './session.ts'
import type { Identity, StoreName } from './session.ts'

const REFRESH_INTERVAL_MS = 10_000
const GROUPS_SHOWN = 50
const RESOURCES = [
  ['diskBytes', 'Disk', sizeText],
  ['memoryBytes', 'Cache', sizeText],
  ['events', 'Events in 24 hours', number],
  ['subscribers', 'Subscribers', number],
] as const
const STORES = [
  ['values', 'value', 'Values'],
  ['cache', 'cache', 'Cache'],
] as const

export function UsagePage({ identity }: { readonly identity: Identity }) {
  const {
    error,
    reload,
    value: found,
  } = useLoaded(async (signal) => (may(identity, 'manage') ? insi.limits.own({ signal }) : null), [])
  useInterval(reload, REFRESH_INTERVAL_MS)
  const totals = useState<Totals>({})
  return (
    <div class="usage">
      <Problem error={error} />
      {found === undefined && error === undefined ? <Loading what="quotas" /> : null}
      {found === undefined || found === null ? null : (
        <dl class="facts tiles">
          {RESOURCES.map(([resource, title, format]) => (
            <div key={resource}>
              <dt>{title}</dt>
              <dd>
                <UsageMeter title={title} resource={resource} of={found} format={format} />
              </dd>
            </div>
          ))}
        </dl>
      )}
      {mayList(identity, 'blob') ? (
        <Groups page="files" db="" title="Files" totals={totals} start={identity.keyPrefixes?.[0] ?? ''} />
      ) : null}
      {STORES.map(([page, space, title]) =>
        mayList(identity, space) ? (
          <Databases key={page} page={page} title={title} totals={totals} start={identity.keyPrefixes?.[0] ?? ''} />
        ) : null,
      )}
    </div>
  )
}

/** The bytes in each section of values or files. They share the disk, so their bars have one scale. */
type Totals = Readonly<Record<string, number>>

interface GroupsProps {
  readonly totals: readonly [Totals, (change: (old: Totals) => Totals) => void]
  readonly page: StoreName
  readonly title: string
  /** The first prefix that the API key may read. */
  readonly start: string
}

function Databases({ page, start, title, totals }: GroupsProps) {
  const others = useDatabases(page, start).filter((number) => placeOf(page, number).db !== '')
  return ['', ...others.map(String)].map((db) => (
    <Groups
      key={db}
      page={page}
      db={db}
      start={start}
      totals={totals}
      title={db === '' ? title : `${title} of database ${db}`}
    />
  ))
}

/** The groups of keys in a database, or of files, largest first. */
function Groups({
  db,
  page,
  start,
  title,
  totals: [totals, setTotals],
}: Omit<GroupsProps, 'page'> & Pick<Place, 'db'> & { readonly page: StoreName | 'files' }) {
  const { [page + db]: prefix = start } = useView()
  const { error, value } = useLoaded(
    async (signal, show: (groups: readonly KeyGroup[]) => void) => {
      let found: readonly KeyGroup[] = []
      const store = page === 'files' ? insi.blobs : storeOf({ page, db })
      for await (found of store.groups(prefix, { signal })) show(found)
      return found
    },
    [prefix],
  )
  const groups = value ?? []
  const total = groups.reduce((sum, { bytes }) => sum + bytes, 0)
  useEffect(() => setTotals((old) => (page === 'cache' ? old : { ...old, [page + db]: total })), [total])
  const scale = page === 'cache' ? total : Object.values(totals).reduce((sum, bytes) => sum + bytes, 0)
  const heading = page === 'files' ? 'Files' : 'Keys'
  if (value === undefined && error === undefined) return <Loading what={title.toLowerCase()} />
  if (groups.length === 0 && prefix === start) return <Problem error={error} />
  return (
    <>
      <h2>
        {title} {prefix === '' ? null : <>in {nameText(prefix)}</>} <span class="dim">({sizeText(total)})</span>
      </h2>
      <Problem error={error} />
      {prefix === '' ? null : <a href={linkTo({ page: 'usage' })}>↑ all {nounOf(page)}s</a>}
      <Table label={`Space used by ${title.toLowerCase()}`} columns={['Group', heading, 'Size', 'Share']}>
        {groups.slice(0, GROUPS_SHOWN).map(({ bytes, group, keys }) => (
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
        ))}
      </Table>
      {groups.length > GROUPS_SHOWN ? <p class="dim">and {number(groups.length - GROUPS_SHOWN)} smaller ones</p> : null}
    </>
  )
}
