// The page of a collection: its type, length and TTL, and its members.
import { bytesOfKey } from '../../client/bytes.ts'
import type { CollectionType } from '../../contract/collection-types.ts'
import { closeKey } from '../address.ts'
import { AmountField, TTL, changesOf } from '../fields.tsx'
import type { Fields } from '../fields.tsx'
import { number } from '../format.ts'
import { FormButton } from '../forms.tsx'
import { Shown, useLoaded } from '../loaded.tsx'
import type { Loaded } from '../loaded.tsx'
import { FactList } from '../parts.tsx'
import { TimeLeft, leftMsOf } from '../time-left.tsx'
import { KINDS } from './collection-kinds.ts'
import { useSend } from './commands.ts'
import { useLiveReply } from './live-reply.ts'
import { Members } from './members.tsx'
import type { ViewProps } from './members.tsx'
import { StreamGroups } from './stream-details.tsx'

export function CollectionView(props: ViewProps) {
  const loaded = useFact<CollectionType>(props, 'TYPE')
  const type = loaded.value
  if (type !== undefined && Object.hasOwn(KINDS, type)) return <Collection key={type} type={type} {...props} />
  return <Shown of={{ ...loaded, value: undefined }} what="the key" />
}

/** Follows a command whose only argument is the key. */
function useFact<Fact>({ name, place }: ViewProps, commandName: string): Loaded<Fact> {
  const send = useSend(place)
  const command = [commandName, bytesOfKey(name)]
  const loaded = useLoaded(() => send(command), [name, commandName])
  const { reload, value } = loaded
  const live = useLiveReply(place, value === undefined ? undefined : command, reload)
  return { ...loaded, value: (live ?? value) as Fact | undefined }
}

function Collection({ type, ...props }: ViewProps & { readonly type: CollectionType }) {
  const { mayWrite, name, place } = props
  const key = bytesOfKey(name)
  const send = useSend(place)
  const length = useFact<number>(props, KINDS[type].length)
  const end = useFact<number>(props, 'PEXPIRETIME')
  const changeTtl = async (field: Fields): Promise<void> => {
    const { ttl: ttlMs } = changesOf(field, [TTL])
    if (ttlMs === undefined) return
    const reply = await send(ttlMs === null ? ['PERSIST', key] : ['PEXPIRE', key, ttlMs])
    if (ttlMs !== null && reply === 0) throw new Error('This key does not exist anymore.')
    end.reload()
  }
  const remove = async (): Promise<void> => {
    await send(['DEL', key])
    closeKey(place.page, name)
  }
  return (
    <>
      <FactList
        facts={[
          ['Type', type],
          ['Length', number(length.value)],
          ['Expires', expiryOf(end.value)],
        ]}
      />
      {mayWrite && end.value !== undefined ? (
        <div class="actions key-actions">
          <FormButton
            label="Change TTL"
            title={`TTL of ${name}`}
            submit="Save"
            class="small secondary outline"
            action={changeTtl}
          >
            <TtlField endMs={end.value} />
            <p>Leave it empty to remove the TTL.</p>
          </FormButton>
          <FormButton
            label="Delete"
            title={`Delete ${name}?`}
            submit="Delete all members"
            class="small secondary outline"
            isDangerous
            action={remove}
          >
            <p>This cannot be undone.</p>
          </FormButton>
        </div>
      ) : null}
      {type === 'stream' ? <StreamGroups place={place} stream={key} /> : null}
      <Members kind={KINDS[type]} onWritten={length.reload} {...props} />
    </>
  )
}

function expiryOf(endMs: number | undefined) {
  if (endMs === undefined) return '–'
  return endMs < 0 ? (
    'never'
  ) : (
    <>
      in <TimeLeft endMs={endMs} />
    </>
  )
}

/** A separate component, so that it has what is left when the window opens. */
function TtlField({ endMs }: { readonly endMs: number }) {
  return <AmountField of={TTL} value={endMs < 0 ? null : leftMsOf(endMs)} placeholder="never, or 30m, 12h, 7d" />
}
