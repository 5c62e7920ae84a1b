// The forms that add and change a member of a collection.
import { useRef, useState } from 'preact/hooks'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../../base/peer-message-size.ts'
import type { RedisCommand, RedisReply } from '../../client/redis.ts'
import { Editor } from '../editor.tsx'
import type { Fields } from '../fields.tsx'
import { FormButton } from '../forms.tsx'
import { Button, LabeledInput } from '../parts.tsx'
import type { CollectionKind, Member } from './collection-kinds.ts'
import { shortened, textOf } from './commands.ts'

export const SMALL = 'small secondary outline'
/** Of the value that someone else has written. */
const QUOTED_CHARS_MAX = 200

interface Target {
  readonly kind: CollectionKind
  readonly key: Uint8Array
  readonly write: (command: RedisCommand) => Promise<RedisReply>
}

export interface MemberProps {
  readonly target: Target
  readonly member: Member
}

const inputsOf = ({ inputs }: CollectionKind, row: number): string[] =>
  inputs.map((input) => (row === 0 ? input : `${input} ${row + 1}`))

export function AddButton({ target: { key, kind, write } }: { readonly target: Target }) {
  const add = async (field: Fields): Promise<void> => {
    const rows = Array.from({ length: Number(field('rows')) }, (_, row) => inputsOf(kind, row))
    const filled = rows.filter((names, row) => row === 0 || names.some((name) => field(name) !== ''))
    const [empty] = filled.find(([first = '']) => field(first) === '') ?? []
    if (empty !== undefined) throw new Error(`Fill in “${empty}”.`)
    if ((await write(kind.add(key, filled.flat().map(field)))) === 0) throw new Error('It already exists.')
  }
  return (
    <FormButton label="Add" class="small" action={add}>
      <AddFields kind={kind} />
    </FormButton>
  )
}

function AddFields({ kind }: { readonly kind: CollectionKind }) {
  const [rowCount, setRowCount] = useState(1)
  const names = Array.from({ length: rowCount }, (_, row) => inputsOf(kind, row)).flat()
  return (
    <>
      <input type="hidden" name="rows" value={rowCount} />
      {names.map((name) =>
        // An input would drop the line breaks of a pasted value.
        /^(?:Value|Element)/.test(name) ? (
          <label key={name}>
            {name}
            <textarea name={name} spellcheck={false} />
          </label>
        ) : (
          <LabeledInput key={name} label={name} name={name} spellcheck={false} />
        ),
      )}
      {kind.repeatsInputs === true ? (
        <p>
          <Button label="Another field" class={SMALL} onClick={() => setRowCount(rowCount + 1)} />
        </p>
      ) : null}
    </>
  )
}

/** Saving replaces only what the user has seen. Otherwise, it says what is there now, and the user can save again. */
export function EditButton({ member, target: { key, kind, write } }: MemberProps) {
  const { name, value } = member
  const { change, get } = kind
  /** The value that someone else has written since, and that the user was told about. Null if it was removed. */
  const told = useRef<RedisReply>(undefined)
  const isEditable = typeof value === 'string' && value.length <= PEER_VALUE_SIZE_BYTES_MAX
  if (change === undefined || get === undefined || !isEditable) return null
  const save = async (field: Fields): Promise<void> => {
    const text = field('value')
    const { current: seen = field('seen') } = told
    const isSaved =
      seen === null
        ? (await write(kind.add(key, [name, text].slice(-kind.inputs.length)))) !== 0
        : (await write(change(key, { name, value: seen }, text))) !== -1
    if (isSaved) return
    const now = await write([get, key, name])
    told.current = now
    if (now === null) throw new Error('Someone has removed it in the meantime. Save again to add it with your text.')
    const quoted = shortened(now, QUOTED_CHARS_MAX)
    throw new Error(`Someone has changed it to “${quoted}” in the meantime. Save again to replace that.`)
  }
  return (
    <FormButton label="Edit" submit="Save" class={SMALL} action={save} onClose={() => (told.current = undefined)}>
      <EditFields label={kind.columns[1] ?? ''} stored={textOf(value)} />
    </FormButton>
  )
}

/** Keeps what was stored when the window was opened. */
function EditFields({ label, stored }: Readonly<Record<'label' | 'stored', string>>) {
  const [seen] = useState(stored)
  return (
    <>
      <span aria-hidden="true">{label}</span>
      <Editor label={label} name="value" text={seen} />
      <input type="hidden" name="seen" value={seen} />
    </>
  )
}
