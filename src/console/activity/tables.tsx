// The tables of the page Activity.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { backedUpFirst, backlogOf, isFallingBehind } from '../../client/activity.ts'
import type { Activity } from '../../client/activity.ts'
import type { ConnectedClient, HotKey, SlowCommand } from '../../contract/insight-routes.ts'
import { linkTo } from '../address.ts'
import { clusterNowMs } from '../cluster-time.ts'
import { placeOf } from '../databases.tsx'
import { counted, duration, hexOf, nameText, number } from '../format.ts'
import { TypeBadge } from '../key-rows.tsx'
import { folderOf } from '../key-tree.ts'
import { Empty, Filter, Table } from '../parts.tsx'
import { groupsOf, hostOf, tally } from './client-groups.ts'

export const ROWS_SHOWN = 50
const SCRIPT_HASH_CHARS = 8

export type Answers = {
  readonly [Name in 'clients' | 'collections' | 'hotKeys' | 'slow']: Awaited<ReturnType<Activity[Name]>>
}
type Collection = Answers['collections']['collections'][number]
type NamedKey = Pick<HotKey, 'key' | 'keyEncoding'>

export function Queues({ collections }: Answers['collections']) {
  const longest = collections[0]?.members ?? 0
  return (
    <>
      <Rows
        label="Queues"
        rows={backedUpFirst(collections).slice(0, ROWS_SHOWN)}
        empty="There are no lists, sorted sets or streams."
        columns={{
          Key: (one) => <KeyLink of={one} />,
          Type: ({ type }) => <TypeBadge type={type} />,
          Length: ({ members }) => <Bar text={number(members)} share={members / longest} />,
          'Last minute': (one) => <Growth of={one} />,
          'Consumer groups': (one) => (one.groups.length === 0 ? null : <Groups {...one} />),
        }}
      />
      <p class="dim">
        These are the longest lists, sorted sets and streams, beginning with those that grow or lag. To retry jobs, use
        Bull Board, Flower or Sidekiq’s web UI.
      </p>
    </>
  )
}

function Groups({ groupCount, groups }: Collection) {
  return (
    <>
      {groups.map(({ consumers, lag, name, pending }, at) => (
        <div key={at}>
          {nameText(name)}:{' '}
          {lag === 0 ? <span class="good">up to date</span> : <b class="warn">{number(lag)} behind</b>}
          <span class="dim">
            , {number(pending)} pending, {counted(consumers, 'consumer')}
          </span>
        </div>
      ))}
      {groupCount > groups.length ? <div class="dim">and {number(groupCount - groups.length)} more</div> : null}
    </>
  )
}

export function Growth({ of, unit = '' }: { readonly of: Collection; readonly unit?: string }) {
  const growth = of.growthPerMinute
  if (growth === null || growth === 0) return <span class="dim">{growth === 0 ? 'steady' : 'measuring …'}</span>
  const text = `${growth > 0 ? '▲ +' : '▼ −'}${number(Math.abs(growth))}${unit}`
  const wasFilledOnce = growth > 0 && !isFallingBehind(of)
  if (backlogOf(of) === 0 || wasFilledOnce) return <span class="dim">{text}</span>
  return growth > 0 ? <b class="bad">{text}</b> : <span class="good">{text}</span>
}

const least = (values: readonly number[]): string => duration(Math.min(...values) * 1_000)

export function Clients({ clients, count }: Answers['clients']) {
  const [wanted, setWanted] = useState('')
  const isWanted = ({ account, address, lastCommand, library, name, node, state }: ConnectedClient): boolean =>
    [name, account, library, address, node, state, lastCommand].join(' ').toLowerCase().includes(wanted.toLowerCase())
  const groups = groupsOf(clients.filter(isWanted)).map(([, group]) => group)
  return (
    <>
      <div class="bar">
        <Filter
          label="Find clients"
          placeholder="Find by name, address or command"
          value={wanted}
          onChange={setWanted}
        />
      </div>
      {count > clients.length ? (
        <p>The table only counts the {number(clients.length)} clients that were active last.</p>
      ) : null}
      <Rows
        label="Clients"
        rows={groups.slice(0, ROWS_SHOWN)}
        empty={wanted === '' ? 'No client is connected.' : `No client matches “${wanted}”.`}
        columns={{
          Client: ([first]) => (
            <>
              {first?.name ? nameText(first.name) : <i>no name</i>}{' '}
              <small class="dim">
                {nameText(first?.library || (first?.protocol === 'redis' ? '' : (first?.protocol ?? '')))}
                {first?.account === undefined ? '' : ` ${first.account}`}
              </small>
            </>
          ),
          Connections: ({ length }) => number(length),
          From: (group) => tally(group.map(({ address }) => hostOf(address))),
          Nodes: (group) => tally(group.map(({ node }) => node)),
          State: (group) => tally(group.map(({ state }) => state)),
          'Last command': (group) => nameText(tally(group.map(({ lastCommand }) => lastCommand || 'none'))),
          Idle: (group) => least(group.map(({ idleSeconds }) => idleSeconds)),
          Newest: (group) => `${least(group.map(({ ageSeconds }) => ageSeconds))} ago`,
        }}
      />
      <p class="dim">
        {groups.length > ROWS_SHOWN ? `${number(groups.length - ROWS_SHOWN)} more names are not shown. ` : ''}
        Connections with the same name share a row. Name them with <code>CLIENT SETNAME</code>.
      </p>
    </>
  )
}

export const agoText = (timeMs: number): string =>
  `${duration(Math.max(0, Math.round((clusterNowMs() - timeMs) / 1_000) * 1_000))} ago`

export const millisecondText = (durationMs: number): string => `${number(Math.round(durationMs))} ms`

export const scriptTextOf = ({ script, scriptName }: SlowCommand): string =>
  scriptName ?? script?.slice(0, SCRIPT_HASH_CHARS) ?? ''

export function SlowCommands({ groups }: Pick<Answers['slow'], 'groups'>) {
  const highestMs = Math.max(...groups.map(({ longestRunningMs }) => longestRunningMs))
  return (
    <>
      <Rows
        label="Slow commands"
        rows={groups}
        empty="No command was slow."
        columns={{
          Command: ({ example }) => (
            <>
              {nameText(example.command)}{' '}
              <small class="dim" title={example.script ?? undefined}>
                {nameText(scriptTextOf(example))}
              </small>
            </>
          ),
          'Longest run': ({ longestRunningMs }) => (
            <Bar text={millisecondText(longestRunningMs)} share={longestRunningMs / highestMs} />
          ),
          Count: ({ count }) => number(count),
          'Ran in total': ({ totalRunningMs }) => millisecondText(totalRunningMs),
          'Longest wait': ({ longestWaitingMs }) => millisecondText(longestWaitingMs),
          Key: ({ example }) => slowKeyOf(example),
          When: ({ example }) => agoText(example.timeMs),
          Client: ({ example }) => nameText(`${example.clientName} ${hostOf(example.address)}`),
          Node: ({ example }) => example.node,
        }}
      />
      <p class="dim">
        These commands and requests took at least 100 ms. Those that ran longest come first, and the others have mainly
        waited. Those of the last five minutes come before older ones. The key, time and client are those of the longest
        run.
      </p>
    </>
  )
}

function slowKeyOf({ db, key, keyEncoding, space }: SlowCommand): ComponentChildren {
  if (key === null) return null
  if (db === null || space === null) return nameText(escapedKeyOf({ key, keyEncoding }))
  return <KeyLink of={{ db, key, keyEncoding, space }} />
}

/** A single use in a minute must not look like none. */
export const rateText = (perSecond: number): string =>
  number(perSecond < 10 ? Number(perSecond.toPrecision(2)) : Math.round(perSecond))

export function HotKeys({ keys, windowSeconds }: Answers['hotKeys']) {
  const highest = Math.max(...keys.flatMap(({ readsPerSecond, writesPerSecond }) => [readsPerSecond, writesPerSecond]))
  const barOf = (perSecond: number) => <Bar text={rateText(perSecond)} share={perSecond / highest} />
  return (
    <>
      <Rows
        label="Hot keys"
        rows={keys}
        empty="No key is used much."
        columns={{
          Key: (one) => <KeyLink of={one} />,
          'Reads per second': ({ readsPerSecond }) => barOf(readsPerSecond),
          'Writes per second': ({ writesPerSecond }) => barOf(writesPerSecond),
        }}
      />
      <p class="dim">
        These are estimates from samples of the last {counted(windowSeconds, 'second')}. The keys that a script declares
        count as writes.
      </p>
    </>
  )
}

interface RowsProps<Row> {
  readonly label: string
  readonly rows: readonly Row[]
  readonly empty: string
  /** Returns the cell of each column. */
  readonly columns: Readonly<Record<string, (row: Row) => ComponentChildren>>
}

/** On a phone, each cell has the title of its column before it. */
function Rows<Row>({ columns, empty, label, rows }: RowsProps<Row>) {
  if (rows.length === 0) return <Empty title={empty} />
  return (
    <Table label={label} columns={Object.keys(columns)} hasCards>
      {rows.map((row, at) => (
        <tr key={at}>
          {Object.entries(columns).map(([title, cellOf]) => (
            <td key={title} data-title={title}>
              {cellOf(row)}
            </td>
          ))}
        </tr>
      ))}
    </Table>
  )
}

function Bar({ share, text }: { readonly text: string; readonly share: number }) {
  return (
    <span class="amount">
      <span>{text}</span>
      <span class="share" style={{ scale: `${share || 0} 1` }} />
    </span>
  )
}

/** As the pages Values and Cache name it. See base/escaped-bytes.ts, which needs Node.js. */
export function escapedKeyOf({ key, keyEncoding }: NamedKey): string {
  const isText = keyEncoding === undefined
  const characters = isText ? key : atob(key)
  const special = isText ? /[^ -~\x80-\uffff]|\\(?=x[\da-fA-F]{2})|^\\(?=x$)/g : /[^ -[\]-~]/g
  return characters.replaceAll(special, (one) => String.raw`\x` + hexOf([one.charCodeAt(0)])) || String.raw`\x`
}

function KeyLink({ of }: { readonly of: NamedKey & Pick<HotKey, 'db' | 'space'> }) {
  const { db, space } = of
  const key = escapedKeyOf(of)
  const place = placeOf(space === 'cache' ? 'cache' : 'values', db)
  return (
    <>
      <a href={linkTo({ ...place, prefix: folderOf(key), key })}>{nameText(key)}</a>
      {db === 0 && space === 'value' ? null : <small class="dim"> DB {db}</small>}
    </>
  )
}
