// What only streams have: entries with times and fields, and consumer groups with their pending entries.
import { useState } from 'preact/hooks'
import type { Value } from '../../client/bytes.ts'
import type { RedisReply } from '../../client/redis.ts'
import type { Place } from '../databases.tsx'
import { counted, duration, isTimestamp, nameText, number, time } from '../format.ts'
import { Shown } from '../loaded.tsx'
import { Problem, Table } from '../parts.tsx'
import { pairsOf } from './collection-kinds.ts'
import { SHOWN_CHARS_MAX, shortened, textOf } from './commands.ts'
import { MemberValue } from './job-details.tsx'
import { usePolledReply } from './live-reply.ts'

const SHOWN_FIELDS_MAX = 200
const SHOWN_GROUPS_MAX = 100
const SHOWN_PENDING_MAX = 10
/** No command lists only some of the consumers. */
const LISTED_CONSUMERS_MAX = 200
/** An entry that was removed stays pending until it is acknowledged. A script finds out which exist without sending their fields. */
const COUNT_EACH =
  "local counts = {} for at, id in ipairs(ARGV) do counts[at] = #redis.call('XRANGE', KEYS[1], id, id) end return counts"

interface StreamProps {
  readonly place: Place
  readonly stream: Value
}

interface Group {
  readonly name: Value
  readonly consumers: number
  readonly pending: number
  readonly lag: number
}

interface Consumer {
  readonly name: Value
  readonly pending: number
  readonly idle: number
}

type PendingEntry = [id: string, consumer: Value, idleMs: number, deliveryCount: number]

interface GroupProps extends StreamProps {
  readonly group: Group
}

/** XINFO describes each group or consumer with a list of names and values. */
function described<Facts>(reply: RedisReply | undefined): Facts[] {
  const factsOf = (pairs: RedisReply) => Object.fromEntries(pairsOf(pairs).map(({ name, value }) => [name, value]))
  return ((reply ?? []) as RedisReply[]).map(factsOf)
}

/** An ID begins with the time of its entry, unless the writer has chosen it. */
export function EntryId({ id }: { readonly id: string }) {
  const [ms = ''] = id.split('-')
  return (
    <>
      <span class="line">{id}</span>
      {isTimestamp(ms) ? <small class="dim note">{time(new Date(Number(ms)).toISOString(), 'medium')}</small> : null}
    </>
  )
}

export function EntryFields({ fields }: { readonly fields: RedisReply | undefined }) {
  const all = pairsOf(fields)
  const shown: { readonly name: string; readonly text: string }[] = []
  let charCount = 0
  for (const { name, value } of all.slice(0, SHOWN_FIELDS_MAX)) {
    if (charCount > SHOWN_CHARS_MAX) break
    const field = { name: nameText(shortened(name)), text: shortened(value) }
    shown.push(field)
    charCount += field.name.length + field.text.length
  }
  const hiddenCount = all.length - shown.length
  return (
    <>
      {shown.map(({ name, text }, at) => (
        <div key={at} class="entry-field">
          <span class="dim">{name}:</span> <MemberValue text={text} />
        </div>
      ))}
      {hiddenCount > 0 ? <small class="dim note">and {counted(hiddenCount, 'more field')}</small> : null}
    </>
  )
}

export function StreamGroups(props: StreamProps) {
  const { error, value } = usePolledReply(props.place, ['XINFO', 'GROUPS', props.stream])
  const groups = described<Group>(value)
  if (groups.length === 0) return <Problem error={error} />
  const hiddenCount = groups.length - SHOWN_GROUPS_MAX
  return (
    <div class="groups">
      <h3>Consumer groups</h3>
      {groups.slice(0, SHOWN_GROUPS_MAX).map((group) => (
        <GroupDetails key={textOf(group.name)} group={group} {...props} />
      ))}
      {hiddenCount > 0 ? <p class="dim">and {counted(hiddenCount, 'more group')}</p> : null}
      <Problem error={error} />
      <h3>Entries</h3>
    </div>
  )
}

/** Loads more only while it is open. */
function GroupDetails(props: GroupProps) {
  const { consumers, lag, name, pending } = props.group
  const [isOpen, setOpen] = useState(false)
  return (
    <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        <span>
          <strong>{nameText(shortened(name))}</strong>: {number(lag)} behind, {number(pending)} pending,{' '}
          {counted(consumers, 'consumer')}
        </span>{' '}
      </summary>
      {isOpen ? <Consumers {...props} /> : null}
      {isOpen && pending > 0 ? <PendingEntries {...props} /> : null}
    </details>
  )
}

function Consumers({ group, place, stream }: GroupProps) {
  const isListed = group.consumers > 0 && group.consumers <= LISTED_CONSUMERS_MAX
  const loaded = usePolledReply(place, isListed ? ['XINFO', 'CONSUMERS', stream, group.name] : undefined)
  if (group.consumers === 0) return <p class="dim">The group has no consumers.</p>
  if (!isListed) return <p class="dim">The group has too many consumers to list them.</p>
  if (loaded.error !== undefined || loaded.value === undefined)
    return <Shown of={{ ...loaded, value: undefined }} what="consumers" />
  return (
    <Table label={`Consumers of ${nameText(shortened(group.name))}`} columns={['Consumer', 'Pending', 'Last seen']}>
      {described<Consumer>(loaded.value).map(({ idle, name, pending }) => (
        <tr key={textOf(name)}>
          <td>{nameText(shortened(name))}</td>
          <td>{number(pending)}</td>
          <td class="line">{duration(idle)} ago</td>
        </tr>
      ))}
    </Table>
  )
}

function PendingEntries({ group, place, stream }: GroupProps) {
  const loaded = usePolledReply(place, ['XPENDING', stream, group.name, '-', '+', SHOWN_PENDING_MAX])
  const ids = ((loaded.value ?? []) as PendingEntry[]).map(([id]) => id)
  const counts = usePolledReply(place, ids.length > 0 ? ['EVAL_RO', COUNT_EACH, 1, stream, ...ids] : undefined)
  if (loaded.error !== undefined || loaded.value === undefined)
    return <Shown of={{ ...loaded, value: undefined }} what="pending entries" />
  return (
    <>
      <Table
        label={`Pending entries of ${nameText(shortened(group.name))}`}
        columns={['Pending entry', 'Consumer', 'Delivered']}
      >
        {(loaded.value as PendingEntry[]).map(([id, consumer, idleMs, deliveryCount], at) => (
          <tr key={id}>
            <td>
              <EntryId id={id} />
              {(counts.value as number[] | undefined)?.[at] === 0 ? (
                <small class="dim note">removed from the stream</small>
              ) : null}
            </td>
            <td>{nameText(shortened(consumer))}</td>
            <td class="line">
              {duration(idleMs)} ago
              <small class="dim note">{counted(deliveryCount, 'time')}</small>
            </td>
          </tr>
        ))}
      </Table>
      {group.pending > SHOWN_PENDING_MAX ? <p class="dim">These are the oldest {SHOWN_PENDING_MAX}.</p> : null}
    </>
  )
}
