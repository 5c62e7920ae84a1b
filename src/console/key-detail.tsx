// Shows and changes a single key. Saves a change only if the key has not changed in the meantime.
import { useEffect, useMemo, useState } from 'preact/hooks'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../base/peer-message-size.ts'
import { bytesOf } from '../client/bytes.ts'
import { sizeText } from '../client/monitoring.ts'
import type { StoredValue } from '../client/stored-entry.ts'
import { VALUE_BYTES_MAX_DEFAULT } from '../contract/limits.ts'
import { closeKey, open } from './address.ts'
import { storeOf } from './databases.tsx'
import type { Place } from './databases.tsx'
import { duration, inStyleOf, indented, nameText, time, ttlOf, withLineEndings } from './format.ts'
import { folderOf } from './key-tree.ts'
import {
  ActionForm,
  Button,
  Empty,
  FactList,
  FormButton,
  LabeledInput,
  Loading,
  Problem,
  Snippets,
  useLoaded,
  saveFile,
} from './parts.tsx'
import type { Facts } from './parts.tsx'
import { CollectionView } from './redis/collection-view.tsx'
import { may, unless } from './session.ts'
import type { Identity } from './session.ts'
import { snippetsOf } from './snippets.ts'
import { offerUndo } from './undo.tsx'
import { drafts, Value, ValueField, valueOf } from './value-field.tsx'
import type { FormDraft } from './value-field.tsx'

interface DetailProps extends Place {
  readonly name: string
  /** Increases when the key changes. */
  readonly version: number
  readonly identity: Identity
}

export function KeyDetail({ db, identity, name, page, version }: DetailProps) {
  const place = { page, db }
  const store = storeOf(place)
  const {
    error,
    reload,
    value: found,
  } = useLoaded(
    () =>
      store.getEntry(name).then(
        (entry) => entry ?? null,
        (thrown: unknown) => unless('WRONG_TYPE')(thrown) ?? ('collection' as const),
      ),
    [page, name],
  )
  useEffect(reload, [version])
  const draft = `${identity.id} ${page}${db} ${name}`
  const mayWrite = may(identity, 'write')
  const [isEditing, setEditing] = useState(drafts.has(draft))
  const stopEditing = (): void => {
    drafts.delete(draft)
    setEditing(false)
    reload()
  }
  const content = () => {
    if (found === undefined) return error === undefined ? <Loading what="the key" /> : null
    if (found === 'collection') return <CollectionView place={place} name={name} mayWrite={mayWrite} />
    if (isEditing)
      return <KeyEditor place={place} draft={draft} entry={found} onDone={stopEditing} onConflict={reload} />
    if (found === null) return <Empty title="This key does not exist. It may have been deleted." />
    return <StringView place={place} name={name} entry={found} mayWrite={mayWrite} onEdit={() => setEditing(true)} />
  }
  return (
    <>
      <h2>{nameText(name)}</h2>
      <Problem error={error} />
      {content()}
      {found === 'collection' ? null : <Snippets snippets={snippetsOf(place, name)} />}
    </>
  )
}

interface StringProps {
  readonly place: Place
  readonly name: string
  readonly entry: StoredValue
  readonly mayWrite: boolean
  readonly onEdit: () => void
}

function StringView({ entry, mayWrite, name, onEdit, place }: StringProps) {
  const [failure, setFailure] = useState<unknown>()
  const sizeBytes = useMemo(() => bytesOf(entry).length, [entry])
  const mayEdit = mayWrite && isText(entry) && sizeBytes <= PEER_VALUE_SIZE_BYTES_MAX
  const canUndo = sizeBytes <= VALUE_BYTES_MAX_DEFAULT
  const deleteButton = canUndo ? (
    <Button label="Delete" class="secondary outline" onClick={() => void remove(place, entry).catch(setFailure)} />
  ) : (
    <FormButton
      label="Delete"
      submit="Delete this value"
      class="secondary outline"
      isDangerous
      action={() =>
        storeOf(place)
          .delete(name)
          .then(() => closeKey(place.page, name))
      }
    >
      <p>The value is so large that this cannot be undone.</p>
    </FormButton>
  )
  return (
    <>
      <Problem error={failure} />
      <Value entry={entry} />
      <FactList facts={factsOf(entry, sizeBytes)} />
      <div class="actions">
        {mayEdit ? <Button label="Edit" onClick={onEdit} /> : null}
        <Button
          label="Download"
          class="secondary outline"
          onClick={() => saveFile(name.slice(folderOf(name).length), bytesOf(entry))}
        />
        {mayWrite ? deleteButton : null}
      </div>
    </>
  )
}

/** Deletes the key, and offers to restore the value that it had at that moment, which can be newer than the one on the page. */
async function remove(place: Place, { expiresAt, key }: StoredValue): Promise<void> {
  const store = storeOf(place)
  const value = await store.getdelBytes(key)
  closeKey(place.page, key)
  if (value === undefined) return
  offerUndo(`Deleted ${key}.`, targetOf(place, key), async () => {
    const ttlMs = expiresAt === null ? undefined : Date.parse(expiresAt) - Date.now()
    if (ttlMs === undefined || ttlMs > 0) await store.setnx(key, value, { ttlMs })
    open({ ...place, key })
  })
}

/** What an offer to undo something changes. */
const targetOf = ({ db, page }: Place, key: string): string => `${page}${db} ${key}`

function isText({ encoding }: StoredValue): boolean {
  return encoding === undefined
}

function factsOf(entry: StoredValue, sizeBytes: number): Facts {
  const { expiresAt, revision, ttlMs } = entry
  return [
    ['Size', sizeText(sizeBytes)],
    ['Revision', String(revision)],
    ['Expires', ttlMs === null ? 'never' : `in ${duration(ttlMs)} (${time(expiresAt)})`],
  ]
}

/** Keeps the expiration of a value that is written again. */
function remainingTtlMs({ expiresAt }: StoredValue): number | undefined {
  return expiresAt === null ? undefined : Math.max(1, Date.parse(expiresAt) - Date.now())
}

interface EditorProps {
  readonly place: Place
  /** The name of the draft. */
  readonly draft: string
  /** Null if the key has been deleted in the meantime. */
  readonly entry: StoredValue | null
  readonly onDone: () => void
  readonly onConflict: () => void
}

function KeyEditor({ draft, entry, onConflict, onDone, place }: EditorProps) {
  const store = storeOf(place)
  const [{ fields, start }] = useState<Partial<FormDraft>>(() => drafts.get(draft) ?? { start: entry ?? undefined })
  // The newest value that the user has seen. Saving replaces only this one.
  const [seen, setSeen] = useState(start)
  if (start === undefined || seen === undefined) return null
  // If the key changes meanwhile, `entry` is newer than `start`. The TTL in the form is rounded, so it is only used if the user changes it.
  const startTtl = start.ttlMs === null ? '' : duration(start.ttlMs)
  const save = async (field: (name: string) => string): Promise<void> => {
    const hasNewTtl = entry === null || field('ttl') !== startTtl
    const ttlMs = hasNewTtl ? (ttlOf(field('ttl')) ?? undefined) : remainingTtlMs(seen)
    const newValue = inStyleOf(withLineEndings(valueOf(field), start.value), start.value)
    // Revision 0 means that the key must not exist.
    const revision = entry === null ? 0 : seen.revision
    const saved = await store.cas(start.key, { revision, newValue }, { ttlMs }).catch((error: unknown) => {
      onConflict()
      throw error
    })
    onDone()
    if (entry === null) return
    offerUndo(`Saved ${start.key}.`, targetOf(place, start.key), () =>
      store.cas(start.key, { revision: saved, newValue: bytesOf(seen) }, { ttlMs: remainingTtlMs(seen) }),
    )
  }
  return (
    <>
      {entry === null ? (
        <p role="status" class="notice">
          This key was deleted or has expired while you were editing. You can create it again with your text.
        </p>
      ) : entry.revision === seen.revision ? null : (
        <p role="status" class="notice">
          Someone has changed this key while you were editing.{' '}
          <Button label="Show the new value" class="small" onClick={() => setSeen(entry)} />
        </p>
      )}
      {seen === start ? null : (
        <>
          <p>The new value, which your text will replace:</p>
          <Value entry={seen} />
        </>
      )}
      <ActionForm
        label={entry === null ? 'Create again' : 'Save'}
        action={save}
        onInput={(changed) => drafts.set(draft, { start, fields: changed })}
      >
        <ValueField text={fields?.['value'] ?? indented(start.value)} />
        <LabeledInput label="Expires in" name="ttl" placeholder="never" defaultValue={fields?.['ttl'] ?? startTtl} />
      </ActionForm>
      <Button label="Cancel" class="secondary outline" onClick={onDone} />
    </>
  )
}
