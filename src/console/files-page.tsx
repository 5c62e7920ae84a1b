// Shows the files, and the selected one.
import { useEffect, useRef, useState } from 'preact/hooks'
import { sizeText } from '../client/monitoring.ts'
import { closeKey, linkTo, useView } from './address.ts'
import { BulkAction } from './bulk.tsx'
import { firstPrefixOf, useReach } from './databases.tsx'
import { download } from './download.ts'
import { Editor } from './editor.tsx'
import { indented, nameText } from './format.ts'
import { FormButton } from './forms.tsx'
import { KeyBrowser, useLevel, useSizes } from './key-list.tsx'
import { folderOf } from './key-tree.ts'
import type { ListKeys, ListRows } from './key-tree.ts'
import { useInterval } from './listeners.ts'
import { Shown, useLoaded } from './loaded.tsx'
import type { Loaded } from './loaded.tsx'
import { Button, Empty, Problem } from './parts.tsx'
import { hasKey, hasPrefix, reachUnder } from './reach.ts'
import { unless, useIdentity } from './session.ts'
import type { PageProps } from './session.ts'
import { Upload } from './upload.tsx'
import { BinaryValue } from './value-field.tsx'
import { startWork } from './work.tsx'

const PREVIEW_BYTES_MAX = 16 * 1024 * 1024
const REFRESH_INTERVAL_MS = 3_000
/** Each file needs a request, and a browser has six connections. */
const DELETED_AT_ONCE = 4
const page = 'files'

export function FilesPage({ identity: { insi } }: PageProps) {
  const [readable, writable] = [useReach(page, 'read'), useReach(page, 'write')]
  const { key, prefix = firstPrefixOf(readable) } = useView()
  // The server ignores one star at the end of a prefix.
  const list: ListKeys = (start, options) => insi.blobs.keys(`${start}*`, options)
  const listRows: ListRows = async (start, options) => {
    const { blobs, next } = await insi.blobs.entries(`${start}*`, options)
    return {
      rows: blobs.map(({ key: path, size }) => ({ path, isFolder: false, sizeBytes: size })),
      hasMore: next !== null,
    }
  }
  const level = useLevel({ page, list, listRows }, prefix)
  useInterval(level.refresh, REFRESH_INTERVAL_MS)
  const count = useSizes(insi.blobs, page, prefix)
  const [version, setVersion] = useState(0)
  const reload = (): void => {
    level.reload()
    count.refresh()
    setVersion((before) => before + 1)
  }
  return (
    <KeyBrowser
      source={{ page, list }}
      labels={['Files', 'Selected file']}
      prefix={prefix}
      selected={key}
      level={level}
      count={count}
      create={
        <Upload
          folders={reachUnder(writable, hasPrefix(writable, folderOf(prefix)) ? folderOf(prefix) : prefix).prefixes}
          onChange={reload}
        />
      }
      actions={(chosen, done) =>
        chosen.every(({ isFolder, path }) => (isFolder ? hasPrefix : hasKey)(writable, path)) ? (
          <BulkAction
            label="Delete"
            words={['Deleted', 'no longer existed']}
            isDangerous
            list={list}
            chosen={chosen}
            stepKeys={DELETED_AT_ONCE}
            step={async (keys, step) => {
              const deletions = keys.map(async (one) => {
                const revision = await step.insi.blobs.delete(one).catch(unless('KEY_NOT_FOUND'))
                step.settle([one], revision === undefined ? 'skipped' : 'done')
              })
              // After a failure, the others must still be counted.
              await Promise.allSettled(deletions)
              await Promise.all(deletions)
            }}
            onDone={() => {
              done()
              reload()
            }}
          />
        ) : null
      }
      empty={<Empty title="There are no files here yet." />}
    >
      {key === undefined ? null : (
        <FileDetail key={key} name={key} version={version} mayDelete={hasKey(writable, key)} onDeleted={reload} />
      )}
    </KeyBrowser>
  )
}

interface DetailProps {
  readonly name: string
  /** Increases when this page has changed a file. */
  readonly version: number
  readonly mayDelete: boolean
  readonly onDeleted: () => void
}

const MISSING = 'This file does not exist. It may have been deleted.'

interface OpenFile {
  readonly type: string
  readonly size: number
  /** Absent if it is too large to show. */
  readonly content?: Blob
}

/** Follows a file, which is null while it does not exist. Its content is only read again when it has changed. */
function useFile(name: string, version: number): Loaded<OpenFile | null> {
  const { blobs } = useIdentity().insi
  const readable = useReach(page, 'read')
  const known = useRef<{ readonly stamp: string; readonly file: OpenFile | null }>(undefined)
  const read = async (signal: AbortSignal): Promise<OpenFile | null> => {
    const leaving = new AbortController()
    const file = await blobs.get(name, { signal: AbortSignal.any([signal, leaving.signal]) })
    if (file === undefined) return null
    const { size, type } = file
    if (size <= PREVIEW_BYTES_MAX) return { size, type, content: await file.blob() }
    leaving.abort()
    return { size, type }
  }
  // A token for a single file cannot list it.
  const mayList = hasPrefix(readable, name)
  const load = async (signal: AbortSignal): Promise<OpenFile | null> => {
    if (!mayList) return read(signal)
    const stamp = JSON.stringify((await blobs.entries(`${name}*`, { limit: 1, signal })).blobs)
    if (known.current?.stamp !== stamp) known.current = { stamp, file: await read(signal) }
    return known.current.file
  }
  const loaded = useLoaded(load, [], { refreshMs: mayList ? REFRESH_INTERVAL_MS : undefined })
  useEffect(() => void (version > 0 && loaded.reload()), [version])
  return loaded
}

function FileDetail(props: DetailProps) {
  const { key: _, ...listView } = useView()
  const mayRead = hasKey(useReach(page, 'read'), props.name)
  return (
    <>
      <a href={linkTo(listView)} class="back">
        ← Files
      </a>
      <h2>{nameText(props.name)}</h2>
      {mayRead ? <ReadableFile {...props} /> : <Problem error={new Error('Your API key may not read this file.')} />}
    </>
  )
}

function ReadableFile({ mayDelete, name, onDeleted, version }: DetailProps) {
  const identity = useIdentity()
  const { blobs } = identity.insi
  const save = (): void => {
    startWork(identity, { title: `Download ${name}`, canStop: true }, async (work) => {
      const file = await blobs.get(name, { signal: work.signal })
      if (file === undefined) throw new Error(MISSING)
      return download(work, name, file, file.size)
    })
  }
  const remove = async (): Promise<void> => {
    await blobs.delete(name)
    closeKey(page, name)
    onDeleted()
  }
  const show = ({ content, size, type }: OpenFile) => (
    <>
      {content === undefined ? <p class="dim">Too large to show here.</p> : <Preview name={name} content={content} />}
      <p class="dim">
        {type}, {sizeText(size)}
      </p>
      <div class="actions">
        <Button label="Download" onClick={save} />
        {mayDelete ? (
          <FormButton label="Delete" class="secondary outline" title={`Delete ${name}?`} isDangerous action={remove}>
            <p>This cannot be undone.</p>
          </FormButton>
        ) : null}
      </div>
    </>
  )
  return (
    <Shown of={useFile(name, version)} what="the file">
      {(file) => (file === null ? <Empty title={MISSING} /> : show(file))}
    </Shown>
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
  if (kind === 'image') return <img src={url} alt={name} />
  if (kind === 'audio' || kind === 'video') return <video src={url} controls />
  if (bytes === undefined) return null
  if (text === null) return <BinaryValue bytes={bytes} />
  return (
    <figure class="value">
      <Editor label="Content" text={indented(text)} />
    </figure>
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
