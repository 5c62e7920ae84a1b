// Shows the members of a collection page by page. They can be found, added, changed and removed.
import { useState } from 'preact/hooks'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import type { Value } from '../../client/bytes.ts'
import type { RedisCommand, RedisReply } from '../../client/redis.ts'
import type { CollectionType } from '../../contract/collection-types.ts'
import { closeKey } from '../address.ts'
import { bytesOfKey } from '../../client/bytes.ts'
import type { Place } from '../databases.tsx'
import { counted, duration, nameText, withLineEndings } from '../format.ts'
import { Button, FactList, Filter, FormButton, LabeledInput, Problem, Table, saveFile, useLoaded } from '../parts.tsx'
import { KINDS, PAGE } from './collection-kinds.ts'
import type { CollectionKind, Member, MemberPage } from './collection-kinds.ts'
import { send, textOf } from './commands.ts'
import { JobLink, MemberValue } from './job-details.tsx'
import { useLiveReply } from './live-reply.ts'

/** A search stops after this many pages, and the user can continue it. */
const SEARCHED_PAGES_MAX = 40
const SHOWN_CHARS_MAX = 10_000
const SMALL = 'small secondary outline'

interface ViewProps {
  readonly place: Place
  readonly name: string
  readonly mayWrite: boolean
}

interface Search {
  readonly from: string | null
  readonly count: number
  readonly text: string
}

export function CollectionView(props: ViewProps) {
  const { name, place } = props
  const { error, reload, value } = useLoaded(
    () => Promise.all(['TYPE', 'PTTL'].map((command) => send(place, [command, bytesOfKey(name)]))),
    [name],
  )
  const useFact = (command: string, at: number) =>
    useLiveReply(place, value && [command, bytesOfKey(name)], reload) ?? value?.[at]
  const [type, ttlMs] = [useFact('TYPE', 0), useFact('PTTL', 1)] as [CollectionType?, number?]
  if (type === undefined || !Object.hasOwn(KINDS, type)) return <Problem error={error} />
  const remove = async (): Promise<void> => {
    await send(place, ['DEL', bytesOfKey(name)])
    closeKey(place.page, name)
  }
  return (
    <>
      <Members key={type} kind={KINDS[type]} {...props} />
      <FactList
        facts={[
          ['Type', type],
          ['Expires', ttlMs === undefined || ttlMs < 0 ? 'never' : `in ${duration(ttlMs)}`],
        ]}
      />
      {props.mayWrite ? (
        <FormButton label="Delete" submit="Delete all members" class="secondary outline" isDangerous action={remove}>
          <p>This cannot be undone.</p>
        </FormButton>
      ) : null}
    </>
  )
}

function Members({ kind, mayWrite, name, place }: ViewProps & { readonly kind: CollectionKind }) {
  const key = bytesOfKey(name)
  const [wanted, setWanted] = useState('')
  /** Where the pages after the first begin, up to the one that is shown. */
  const [starts, setStarts] = useState<readonly string[]>([])
  const pageOf = (reply: RedisReply, { count, from, text }: Search): MemberPage => {
    const { members, next } = kind.pageOf(reply as RedisReply[], from, count)
    const isWanted = (one: Member): boolean =>
      textOf([one.name, one.value ?? ''])
        .toLowerCase()
        .includes(text.toLowerCase())
    return { members: members.filter(isWanted), next }
  }
  const read = async (from: string | null, count: number) => {
    const command = kind.read(key, from, count)
    return { from, count, text: wanted, command, reply: await send(place, command) }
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
  const { error, reload, value: found } = useLoaded(find, [wanted, starts])
  const reply = useLiveReply(place, found?.command, reload)
  const page = found && pageOf(reply ?? found.reply, found)
  const write = async (command: RedisCommand, refusal = -1): Promise<void> => {
    const outcome = await send(place, command)
    reload()
    if (outcome === refusal)
      throw new Error(refusal === 0 ? 'It already exists.' : 'Someone has changed it in the meantime.')
  }
  const { members = [], next = null } = page ?? {}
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
        {mayWrite ? (
          <FormButton label="Add" class="small" action={(field) => write(kind.add(key, kind.inputs.map(field)), 0)}>
            {kind.inputs.map((input) => (
              <LabeledInput key={input} label={input} name={input} spellcheck={false} />
            ))}
          </FormButton>
        ) : null}
      </div>
      <Problem error={error} />
      <Table label="Members" columns={kind.columns} hasActions={mayWrite}>
        {members.map((member, at) => (
          <tr key={member.name.length > SHOWN_CHARS_MAX ? at : String(member.name)} class="member">
            <td>
              <JobLink collection={name} id={kind === KINDS.zset && member.name}>
                {nameText(shortened(member.name))}
              </JobLink>
              <Downloads reply={member.name} />
            </td>
            {member.value === undefined ? null : (
              <td class="member-value">
                <JobLink collection={name} id={kind === KINDS.list && member.value}>
                  <MemberValue text={shortened(member.value)} />
                </JobLink>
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

function shortened(reply: RedisReply): string {
  const text = textOf(reply)
  return text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)} …` : text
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
        <p>{nameText(shortened([seen.name, value ?? '']))}</p>
        <p>This cannot be undone.</p>
      </FormButton>
    </td>
  )
}
