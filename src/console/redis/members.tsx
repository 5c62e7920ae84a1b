// Shows the members of a collection page by page. They can be found, added, changed and removed.
import { useState } from 'preact/hooks'
import { bytesOfKey } from '../../client/bytes.ts'
import type { Value } from '../../client/bytes.ts'
import type { RedisCommand, RedisReply } from '../../client/redis.ts'
import type { Place } from '../databases.tsx'
import { saveFile } from '../download.ts'
import { counted, duration, nameText } from '../format.ts'
import { FormButton } from '../forms.tsx'
import { Shown, useLoaded } from '../loaded.tsx'
import { Button, Filter, Table } from '../parts.tsx'
import { KINDS, PAGE } from './collection-kinds.ts'
import type { CollectionKind, Member, MemberPage, Order } from './collection-kinds.ts'
import { SHOWN_CHARS_MAX, shortened, textOf, useSend } from './commands.ts'
import { JobLink, MemberValue } from './job-details.tsx'
import { useLiveReply, usePolledReply } from './live-reply.ts'
import { AddButton, EditButton, SMALL } from './member-forms.tsx'
import type { MemberProps } from './member-forms.tsx'
import { EntryFields, EntryId } from './stream-details.tsx'

/** A search stops after this many pages, and the user can continue it. */
const SEARCHED_PAGES_MAX = 40

export interface ViewProps {
  readonly place: Place
  readonly name: string
  readonly mayWrite: boolean
}

interface Search {
  readonly order: Order
  readonly from: string | null
  readonly count: number
  readonly text: string
}

interface MembersProps extends ViewProps {
  readonly kind: CollectionKind
  readonly onWritten: () => void
}

export function Members({ kind, mayWrite, name, onWritten, place }: MembersProps) {
  const key = bytesOfKey(name)
  const send = useSend(place)
  const [wanted, setWanted] = useState('')
  const [chosenOrder, setOrder] = useState(kind.orders[0])
  /** Where the pages after the first begin, up to the one that is shown. */
  const [starts, setStarts] = useState<readonly string[]>([])
  const pageOf = (reply: RedisReply, { count, from, order, text }: Search): MemberPage => {
    const { members, next } = order.pageOf(reply as RedisReply[], from, count)
    const isWanted = (one: Member): boolean =>
      textOf([one.name, one.value ?? ''])
        .toLowerCase()
        .includes(text.toLowerCase())
    return { members: members.filter(isWanted), next }
  }
  const read = async (from: string | null, count: number) => {
    const command = chosenOrder.read(key, from, count)
    return { order: chosenOrder, from, count, text: wanted, command, reply: await send(command) }
  }
  /** The first page that has a wanted member. */
  const find = async (signal: AbortSignal) => {
    let from = starts.at(-1) ?? null
    for (let count = 1; ; count += 1) {
      // Long members may only fit into a reply one at a time.
      const found = await read(from, PAGE).catch(() => read(from, 1))
      const { members, next } = pageOf(found.reply, found)
      if (members.length > 0 || next === null || count === SEARCHED_PAGES_MAX || signal.aborted) return found
      from = next
    }
  }
  const loaded = useLoaded(find, [wanted, chosenOrder, starts])
  const { reload, value: found } = loaded
  const reply = useLiveReply(place, found?.command, reload)
  const page = found && pageOf(reply ?? found.reply, found)
  const write = async (command: RedisCommand): Promise<RedisReply> => {
    const outcome = await send(command)
    reload()
    onWritten()
    return outcome
  }
  const target = { kind, key, write }
  const { members = [], next = null } = page ?? {}
  const ttlMsOf = useFieldTtls(place, key, kind === KINDS.hash ? members : [])
  return (
    <>
      <div class="actions">
        <Filter
          label="Find members"
          placeholder="Find"
          value={wanted}
          onChange={(text) => {
            setWanted(text)
            setStarts([])
          }}
        />
        {mayWrite ? <AddButton target={target} /> : null}
      </div>
      {kind.orders.length === 1 ? null : (
        <div class="actions orders">
          {kind.orders.map((order) => (
            <Button
              key={order.label}
              label={order.label}
              class={order === chosenOrder ? 'small secondary' : SMALL}
              aria-pressed={order === chosenOrder}
              onClick={() => {
                setOrder(order)
                setStarts([])
              }}
            />
          ))}
        </div>
      )}
      <Shown of={loaded} what="members" />
      <Table label="Members" columns={kind.columns} hasActions={mayWrite}>
        {members.map((member, at) => (
          <tr key={member.name.length > SHOWN_CHARS_MAX ? at : String(member.name)} class="member">
            <td>
              <NameOf kind={kind} collection={name} member={member} />
              <FieldTtl ttlMs={ttlMsOf(member)} />
              <Downloads reply={member.name} />
            </td>
            {member.value === undefined ? null : (
              <td class="member-value">
                <ValueOf kind={kind} collection={name} member={member} />
                <Downloads reply={member.value} />
              </td>
            )}
            {mayWrite ? <Actions target={target} member={member} /> : null}
          </tr>
        ))}
      </Table>
      <div class="actions">
        <small role="status" class="dim">
          {page === undefined ? '' : `Page ${starts.length + 1}: ${counted(members.length, 'member')}`}
        </small>
        {starts.length === 0 ? null : (
          <Button label="Previous" class={SMALL} onClick={() => setStarts(starts.slice(0, -1))} />
        )}
        {next === null ? null : (
          <Button
            label={wanted === '' ? 'Next' : 'Search further'}
            class={SMALL}
            onClick={() => setStarts([...starts, next])}
          />
        )}
      </div>
    </>
  )
}

interface CellProps {
  readonly kind: CollectionKind
  readonly collection: string
  readonly member: Member
}

function NameOf({ collection, kind, member: { name } }: CellProps) {
  if (kind === KINDS.stream) return <EntryId id={textOf(name)} />
  return (
    <JobLink collection={collection} id={kind === KINDS.zset && name}>
      {nameText(shortened(name))}
    </JobLink>
  )
}

function ValueOf({ collection, kind, member: { value } }: CellProps) {
  if (kind === KINDS.stream) return <EntryFields fields={value} />
  return (
    <JobLink collection={collection} id={kind === KINDS.list && value}>
      <MemberValue text={shortened(value)} />
    </JobLink>
  )
}

/** Returns a function with the TTL of each of these fields of a hash. It is negative if there is none, or if it is not known yet. */
function useFieldTtls(place: Place, key: Value, fields: readonly Member[]): (field: Member) => number {
  // Longer names may not fit into one request.
  const asked = fields.filter(({ name }) => name.length <= SHOWN_CHARS_MAX)
  const command = ['HPTTL', key, 'FIELDS', asked.length, ...asked.map(({ name }) => name)]
  const ttlsMs = usePolledReply(place, asked.length > 0 ? command : undefined).value as number[] | undefined
  return (field) => ttlsMs?.[asked.indexOf(field)] ?? -1
}

function FieldTtl({ ttlMs }: { readonly ttlMs: number }) {
  return ttlMs < 0 ? null : <small class="dim note">expires in {duration(ttlMs)}</small>
}

/** Offers the strings that are too long to be shown. */
function Downloads({ reply }: { readonly reply: RedisReply }) {
  const long = ([reply].flat() as Value[]).filter(({ length }) => length > SHOWN_CHARS_MAX)
  return (
    <>
      {long.map((one, at) => (
        <Button key={at} label="Download" class={SMALL} onClick={() => saveFile('member', one.slice())} />
      ))}
    </>
  )
}

function Actions({ member, target }: MemberProps) {
  // The page can load again while a window is open. The change is only for what the user saw when opening it.
  const [seen, setSeen] = useState(member)
  const { value } = seen
  const remove = async (): Promise<void> => {
    if ((await target.write(target.kind.remove(target.key, seen))) === -1)
      throw new Error('Someone has changed it in the meantime.')
  }
  return (
    <td onClickCapture={() => setSeen(member)}>
      <EditButton target={target} member={member} />
      <FormButton label="Remove" submit="Remove this member" class={SMALL} isDangerous action={remove}>
        <p>
          <strong>{nameText(shortened(seen.name))}</strong>
        </p>
        {Array.isArray(value) ? <EntryFields fields={value} /> : <p>{nameText(shortened(value ?? ''))}</p>}
        <p>This cannot be undone.</p>
      </FormButton>
    </td>
  )
}
