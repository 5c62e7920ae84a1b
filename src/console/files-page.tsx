// Shows the files, and uploads files that are dropped or chosen.
import { useEffect, useState } from 'preact/hooks'
import { ClientError } from '../client/errors.ts'
import { sizeText } from '../client/monitoring.ts'
import { BLOBS, FILE_SIZE_HEADER } from '../contract/blob-routes.ts'
import { linkTo, open, useView } from './address.ts'
import { BulkAction } from './bulk.tsx'
import { Editor } from './editor.tsx'
import { indented, nameText } from './format.ts'
import type { Row } from './key-filter.ts'
import { KeyBrowser, useLevel, useSizes } from './key-list.tsx'
import { folderOf } from './key-tree.ts'
import type { ListKeys, ListRows } from './key-tree.ts'
import { Button, Empty, FormButton, Problem, useLoaded, saveFile } from './parts.tsx'
import { BASE_URL, consoleKey, insi, may } from './session.ts'
import type { Identity } from './session.ts'
import { BinaryValue } from './value-field.tsx'

const PREVIEW_BYTES_MAX = 16 * 1024 * 1024
const page = 'files'

const list: ListKeys = (prefix, options) => insi.blobs.keys(prefix, options)
const listRows: ListRows = async (prefix, options) => {
  const { blobs, next } = await insi.blobs.entries(prefix, options)
  return {
    rows: blobs.map(({ key, size }) => ({ path: key, isFolder: false, sizeBytes: size })),
    hasMore: next !== null,
  }
}

export function FilesPage({ identity }: { readonly identity: Identity }) {
  const { key, prefix = identity.keyPrefixes?.[0] ?? '' } = useView()
  const level = useLevel({ page, list, listRows }, prefix)
  const count = useSizes(insi.blobs, page, prefix)
  const reload = (): void => {
    level.reload()
    count.refresh()
  }
  const mayWrite = may(identity, 'write')
  return (
    <KeyBrowser
      source={{ page, list }}
      labels={['Files', 'Selected file']}
      prefix={prefix}
      selected={key}
      level={level}
      count={count}
      create={mayWrite ? <Upload folder={folderOf(prefix)} onDone={reload} /> : null}
      actions={(chosen, done) =>
        mayWrite ? (
          <BulkAction
            label="Delete"
            isDangerous
            list={list}
            chosen={chosen}
            hint={
              chosen.some(({ isFolder }) => isFolder)
                ? 'Each selected group is deleted completely, including files uploaded since this count.'
                : undefined
            }
            step={(keys, _field, previous) => deleteFiles(keys, chosen, previous)}
            onDone={() => {
              done()
              reload()
            }}
          />
        ) : null
      }
      empty={<Empty title="There are no files here yet." />}
    >
      {key === undefined ? null : <FileDetail key={key} name={key} mayDelete={mayWrite} onDeleted={reload} />}
    </KeyBrowser>
  )
}

interface UploadState {
  readonly uploading?: string
  /** Files whose names are taken. They are replaced only if the user agrees. */
  readonly existing: readonly File[]
  /** What went wrong, by file. */
  readonly failures: readonly (readonly [name: string, error: unknown])[]
}

const IDLE: UploadState = { existing: [], failures: [] }

function Upload({ folder, onDone }: { readonly folder: string; readonly onDone: () => void }) {
  const [{ existing, failures, uploading }, setState] = useState(IDLE)
  const upload = async (files: readonly File[], mayReplace = false): Promise<void> => {
    let outcome = IDLE
    for (const file of files) {
      const key = folder + file.name
      setState({ ...outcome, uploading: `Uploading ${file.name} (${sizeText(file.size)}) …` })
      try {
        const [found] = mayReplace ? [] : await insi.blobs.keys(key, { limit: 1 })
        if (found === key) outcome = { ...outcome, existing: [...outcome.existing, file] }
        // Otherwise, a key that was just deleted could not be used again for a while.
        else await insi.blobs.set(key, file, { overwrite: true })
      } catch (error) {
        outcome = { ...outcome, failures: [...outcome.failures, [file.name, error]] }
      }
      onDone()
    }
    setState(outcome)
  }
  return (
    <>
      {existing.length === 0 || uploading !== undefined ? null : (
        <p role="status" class="notice">
          {existing.length === 1 ? 'This file exists already: ' : 'These files exist already: '}
          {existing.map(({ name }) => nameText(name)).join(', ')}{' '}
          <Button label="Replace" class="small" onClick={() => void upload(existing, true)} />{' '}
          <Button label="Keep" class="small secondary" onClick={() => setState(IDLE)} />
        </p>
      )}
      {failures.map(([name, error]) => (
        <Problem key={name} about={name} error={error} />
      ))}
      <label
        class="drop"
        onDragOver={(event) => event.preventDefault()}
        onDrop={(event) => {
          event.preventDefault()
          void upload([...(event.dataTransfer?.files ?? [])])
        }}
      >
        {uploading ?? 'Drop files here, or click to choose'}
        <input
          type="file"
          multiple
          class="hidden"
          onChange={({ currentTarget }) => {
            void upload([...(currentTarget.files ?? [])])
            // Otherwise, choosing the same file again would not be a change.
            currentTarget.value = ''
          }}
        />
      </label>
    </>
  )
}

interface DetailProps {
  readonly name: string
  readonly mayDelete: boolean
  readonly onDeleted: () => void
}

function FileDetail({ mayDelete, name, onDeleted }: DetailProps) {
  const { error, value: content } = useLoaded((signal) => contentOf(name, PREVIEW_BYTES_MAX, signal), [name])
  const [failure, setFailure] = useState<unknown>()
  const save = async (): Promise<void> => {
    const whole = await contentOf(name, Number.POSITIVE_INFINITY)
    if (whole !== null) saveFile(name.slice(folderOf(name).length), whole)
  }
  const remove = async (): Promise<void> => {
    await insi.blobs.delete(name)
    open({ page, prefix: folderOf(name) })
    onDeleted()
  }
  return (
    <>
      <a href={linkTo({ page })} class="back">
        ← Files
      </a>
      <h2>{nameText(name)}</h2>
      <Problem error={failure ?? error} />
      {content === undefined ? null : content === null ? (
        <p class="dim">Too large to show here.</p>
      ) : (
        <Preview name={name} content={content} />
      )}
      <div class="actions">
        <Button
          label="Download"
          onClick={() => {
            setFailure(undefined)
            save().catch(setFailure)
          }}
        />
        {mayDelete ? (
          <FormButton label="Delete" class="secondary outline" title={`Delete ${name}?`} isDangerous action={remove}>
            <p>This cannot be undone.</p>
          </FormButton>
        ) : null}
      </div>
    </>
  )
}

function Preview({ content, name }: { readonly content: Blob; readonly name: string }) {
  const [url, setUrl] = useState('')
  const { value: bytes } = useLoaded(async () => new Uint8Array(await content.arrayBuffer()), [content])
  useEffect(() => {
    const created = URL.createObjectURL(content)
    setUrl(created)
    return () => URL.revokeObjectURL(created)
  }, [content])
  const [kind] = content.type.split('/')
  const text = bytes === undefined ? null : previewText(bytes)
  return (
    <>
      {kind === 'image' ? (
        <img src={url} alt={name} />
      ) : kind === 'audio' || kind === 'video' ? (
        <video src={url} controls />
      ) : bytes === undefined ? null : text === null ? (
        <BinaryValue bytes={bytes} />
      ) : (
        <figure class="value">
          <Editor label="Content" text={indented(text)} />
        </figure>
      )}
      <p class="dim">
        {content.type}, {sizeText(content.size)}
      </p>
    </>
  )
}

/** Null if it is not text. */
function previewText(bytes: Uint8Array): string | null {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    return null
  }
}

/** The content of a file, with the media type that was stored with it. Null if it is larger than `sizeBytesMax`. */
async function contentOf(name: string, sizeBytesMax: number, signal: AbortSignal | null = null): Promise<Blob | null> {
  const response = await fetch(`${BASE_URL}${BLOBS.get.path}?key=${encodeURIComponent(name)}`, {
    headers: { authorization: consoleKey() },
    signal,
  })
  if (response.status === 404) throw new Error('This file does not exist. It may have been deleted.')
  if (!response.ok) throw new Error('The file could not be read. Try again in a moment.')
  if (Number(response.headers.get(FILE_SIZE_HEADER) ?? response.headers.get('content-length')) > sizeBytesMax) {
    await response.body?.cancel()
    return null
  }
  return response.blob()
}

/** A chosen folder is deleted as a whole, which needs far fewer requests. */
async function deleteFiles(
  keys: readonly string[],
  chosen: readonly Row[],
  previous: string | undefined,
): Promise<void> {
  const batch = new Set(keys)
  for (const { isFolder, path } of chosen) {
    if (!isFolder && batch.has(path)) await insi.blobs.delete(path).catch(unlessGone)
    // An earlier batch has already deleted this folder.
    if (previous?.startsWith(path) === true) continue
    if (isFolder && keys.some((key) => key.startsWith(path))) while (!(await insi.blobs.deleteRange(path)).done);
  }
}

function unlessGone(error: unknown): void {
  if (!(error instanceof ClientError) || error.code !== 'KEY_NOT_FOUND') throw error
}
