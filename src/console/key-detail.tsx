// Shows and changes a single key. Saves a change only if the key has not changed in the meantime.
import { useEffect, useMemo, useState } from 'preact/hooks'
import { PEER_VALUE_SIZE_BYTES_MAX } from '../base/peer-message-size.ts'
import { bytesOf } from '../client/bytes.ts'
import { sizeText } from '../client/monitoring.ts'
import type { StoredValue } from '../client/stored-entry.ts'
import { VALUE_BYTES_MAX_DEFAULT } from '../contract/limits.ts'
import { closeKey } from './address.ts'
import { storeOf, useReach } from './databases.tsx'
import type { Place } from './databases.tsx'
import { saveFile } from './download.ts'
import { AmountField, TTL, amountOf, changesOf } from './fields.tsx'
import type { Fields } from './fields.tsx'
import { nameText, time } from './format.ts'
import { ActionForm, FormButton } from './forms.tsx'
import { Shown, useLoaded } from './loaded.tsx'
import { Button, Empty, FactList, Snippets } from './parts.tsx'
import type { Facts } from './parts.tsx'
import { hasKey } from './reach.ts'
import { CollectionView } from './redis/collection-view.tsx'
import { unless, useIdentity } from './session.ts'
import type { Identity } from './session.ts'
import { snippetsOf } from './snippets.ts'
import { TimeLeft, leftMsOf } from './time-left.tsx'
import { useDrafts, Value, ValueField, valueOf } from './value-field.tsx'
import type { FormDraft } from './value-field.tsx'
import { ValueWriter } from './value-writes.ts'
import { startWork } from './work.tsx'

interface DetailProps extends Place {
  readonly name: string
  /** Increases when the key changes. */
  readonly version: number
  readonly identity: Identity
}

export function KeyDetail({ db, identity, name, page, version }: DetailProps) {
  const place = { page, db }
  const store = storeOf(identity, place)
  const loaded = useLoaded(
    () =>
      store.getEntry(name).then(
        (entry) => entry ?? null,
        (thrown: unknown) => unless('WRONG_TYPE')(thrown) ?? ('collection' as const),
      ),
    [page, name],
  )
  const { reload, value: found } = loaded
  useEffect(reload, [version])
  const drafts = useDrafts()
  const draft = `value ${page}${db} ${name}`
  const mayWrite = hasKey(useReach(page, 'write'), name)
  const [isEditing, setEditing] = useState(drafts.has(draft))
  const stopEditing = (): void => {
    drafts.delete(draft)
    setEditing(false)
    reload()
  }
  const content = () => {
    if (found === undefined) return null
    if (isEditing) {
      const entry = found === 'collection' ? null : found
      return <KeyEditor place={place} draft={draft} entry={entry} onDone={stopEditing} onConflict={reload} />
    }
    if (found === 'collection') return <CollectionView place={place} name={name} mayWrite={mayWrite} />
    if (found === null) return <Empty title="This key does not exist. It may have been deleted." />
    return <StringView place={place} name={name} entry={found} mayWrite={mayWrite} onEdit={() => setEditing(true)} />
  }
  return (
    <>
      <h2>{nameText(name)}</h2>
      <Shown of={loaded} what="the key" />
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
  const identity = useIdentity()
  const remove = (): void =>
    void startWork(identity, { title: `Delete ${name}` }, () => new ValueWriter(identity, place, name).delete())
  const sizeBytes = useMemo(() => bytesOf(entry).length, [entry])
  const mayEdit = mayWrite && isText(entry) && sizeBytes <= PEER_VALUE_SIZE_BYTES_MAX
  const canUndo = sizeBytes <= VALUE_BYTES_MAX_DEFAULT
  const deleteButton = canUndo ? (
    <Button label="Delete" class="secondary outline" onClick={remove} />
  ) : (
    <FormButton
      label="Delete"
      title={`Delete ${name}?`}
      submit="Delete this value"
      class="secondary outline"
      isDangerous
      action={() =>
        storeOf(identity, place)
          .delete(name)
          .then(() => closeKey(place.page, name))
      }
    >
      <p>The value is so large that this cannot be undone.</p>
    </FormButton>
  )
  return (
    <>
      <Value entry={entry} />
      <FactList facts={factsOf(entry, sizeBytes)} />
      <div class="actions">
        {mayEdit ? <Button label="Edit" onClick={onEdit} /> : null}
        <Button label="Download" class="secondary outline" onClick={() => saveFile(name, bytesOf(entry))} />
        {mayWrite ? deleteButton : null}
      </div>
    </>
  )
}

function isText({ encoding }: StoredValue): boolean {
  return encoding === undefined
}

function factsOf(entry: StoredValue, sizeBytes: number): Facts {
  const { expiresAt, revision } = entry
  return [
    ['Size', sizeText(sizeBytes)],
    ['Revision', String(revision)],
    [
      'Expires',
      expiresAt === null ? (
        'never'
      ) : (
        <>
          in <TimeLeft endMs={Date.parse(expiresAt)} /> ({time(expiresAt)})
        </>
      ),
    ],
  ]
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
  const identity = useIdentity()
  const drafts = useDrafts()
  const [{ fields, start }] = useState<Partial<FormDraft>>(
    () =>
      drafts.get(draft) ?? {
        start:
          entry === null
            ? undefined
            : { ...entry, ttlMs: entry.expiresAt === null ? null : leftMsOf(Date.parse(entry.expiresAt)) },
      },
  )
  // The newest value that the user has seen. Saving replaces only this one.
  const [seen, setSeen] = useState(start)
  if (start === undefined || seen === undefined) return null
  const save = async (field: Fields): Promise<void> => {
    const writer = new ValueWriter(identity, place, start.key)
    const [value, sent] = [valueOf(field), drafts.get(draft)]
    const saving =
      entry === null
        ? writer.write({ value, revision: 0, ttlMs: amountOf(field, TTL) })
        : writer.replace(seen, value, changesOf(field, [TTL]).ttl)
    const revision = await saving.catch((error: unknown) => {
      onConflict()
      throw error
    })
    if (drafts.get(draft) === sent) return onDone()
    // The user has typed more in the meantime.
    setSeen({ ...start, value, revision })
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
        title={`Save ${start.key}`}
        action={save}
        onInput={(changed) => drafts.set(draft, { start, fields: changed })}
      >
        <ValueField text={fields?.['value'] ?? start.value} />
        <AmountField of={TTL} value={start.ttlMs} typed={fields?.['ttl']} placeholder="never" />
      </ActionForm>
      <Button label="Cancel" class="secondary outline" onClick={onDone} />
    </>
  )
}
