// Shows the members of a collection page by page. They can be found, added, changed and removed.
import { useState } from 'preact/hooks'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import { bytesOfKey } from '../../client/bytes.ts'
import type { Value } from '../../client/bytes.ts'
import type { RedisCommand, RedisReply } from '../../client/redis.ts'
import type { Place } from '../databases.tsx'
import { counted, duration, nameText, withLineEndings } from '../format.ts'
import { Button, Filter, FormButton, LabeledInput, Problem, Table, saveFile, useLoaded } from '../parts.tsx'
import { KINDS, PAGE } from './collection-kinds.ts'
import type { CollectionKind, Member, MemberPage, Order } from './collection-kinds.ts'
import { SHOWN_CHARS_MAX, send, shortened, textOf } from './commands.ts'
import { JobLink, MemberValue } from './job-details.tsx'
import { useLiveReply, usePolledReply } from './live-reply.ts'
import { EntryFields, EntryId } from './stream-details.tsx'

/** A search stops after this many pages, and the user can continue it. */
const SEARCHED_PAGES_MAX = 40
const SMALL = 'small secondary outline'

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
    return { order: chosenOrder, from, count, text: wanted, command, reply: await send(place, command) }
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
  const { error, reload, value: found } = useLoaded(find, [wanted, chosenOrder, starts])
  const reply = useLiveReply(place, found?.command, reload)
  const page = found && pageOf(reply ?? found.reply, found)
  const write = async (command: RedisCommand, refusal = -1): Promise<void> => {
    const outcome = await send(place, command)
    reload()
    onWritten()
    if (outcome === refusal)
      throw new Error(refusal === 0 ? 'It already exists.' : 'Someone has changed it in the meantime.')
  }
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
        {mayWrite ? <AddButton kind={kind} add={(inputs) => write(kind.add(key, inputs), 0)} /> : null}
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
      <Problem error={error} />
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
            {mayWrite ? <Actions kind={kind} member={member} collection={key} write={write} /> : null}
          </tr>
        ))}
      </Table>
      <div class="actions">
        <small role="status" class="dim">
          {page === undefined ? 'Loading …' : `Page ${starts.length + 1}: ${counted(members.length, 'member')}`}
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

interface AddProps {
  readonly kind: CollectionKind
  readonly add: (inputs: readonly string[]) => Promise<void>
}

function AddButton({ add, kind: { inputs, repeatsInputs = false } }: AddProps) {
  const [rowCount, setRowCount] = useState(1)
  const rows = Array.from({ length: rowCount }, (_, at) =>
    inputs.map((input) => (at === 0 ? input : `${input} ${at + 1}`)),
  )
  const submit = (field: (name: string) => string): Promise<void> => {
    const [first = [], ...others] = rows.map((names) => names.map(field))
    const filled = others.filter((texts) => texts.join('') !== '')
    return add([first, ...filled].flat())
  }
  return (
    <FormButton label="Add" class="small" action={submit} onClose={() => setRowCount(1)}>
      {rows.flat().map((input) => (
        <LabeledInput key={input} label={input} name={input} spellcheck={false} />
      ))}
      {repeatsInputs ? (
        <p>
          <Button label="Another field" class={SMALL} onClick={() => setRowCount(rowCount + 1)} />
        </p>
      ) : null}
    </FormButton>
  )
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

interface ActionsProps {
  readonly kind: CollectionKind
  readonly collection: Uint8Array
  readonly member: Member
  readonly write: (command: RedisCommand) => Promise<void>
}

function Actions({ collection, kind: { change, columns, remove }, member, write }: ActionsProps) {
  // The page can load again while a window is open. The change is only for what the user saw when opening it.
  const [seen, setSeen] = useState(member)
  const { value } = seen
  return (
    <td onClickCapture={({ target }) => (target as Element).closest('dialog') === null && setSeen(member)}>
      {change === undefined || typeof value !== 'string' || value.length > PEER_VALUE_SIZE_BYTES_MAX ? null : (
        <FormButton
          label="Edit"
          submit="Save"
          class={SMALL}
          action={(field) => write(change(collection, seen, withLineEndings(field('value'), value)))}
        >
          <label>
            {columns[1]}
            <textarea name="value" spellcheck={false} defaultValue={value} />
          </label>
        </FormButton>
      )}
      <FormButton
        label="Remove"
        submit="Remove this member"
        class={SMALL}
        isDangerous
        action={() => write(remove(collection, seen))}
      >
        <p>
          <strong>{nameText(shortened(seen.name))}</strong>
        </p>
        {Array.isArray(value) ? <EntryFields fields={value} /> : <p>{nameText(shortened(value ?? ''))}</p>}
        <p>This cannot be undone.</p>
      </FormButton>
    </td>
  )
}
