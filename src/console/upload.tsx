// Uploads the files that are dropped or chosen. An existing file is only replaced if the user agrees.
import { useState } from 'preact/hooks'
import { ClientError } from '../client/errors.ts'
import { sizeText } from '../client/monitoring.ts'
import { counted, errorNotice, nameText, number } from './format.ts'
import { Button } from './parts.tsx'
import { unless, useIdentity } from './session.ts'
import type { Identity } from './session.ts'
import { isUnknown, startWork } from './work.tsx'
import type { Work } from './work.tsx'

interface Target {
  readonly identity: Identity
  /** What the names of the files begin with. */
  readonly folder: string
  readonly onChange: () => void
}

/** `folders` are those that the user can choose from. */
export function Upload({ folders, onChange }: Pick<Target, 'onChange'> & { readonly folders: readonly string[] }) {
  const identity = useIdentity()
  const [chosen, setChosen] = useState<string>()
  const folder = folders.find((one) => one === chosen) ?? folders[0]
  if (folder === undefined) return null
  return (
    <>
      {folders.length === 1 ? null : (
        <select aria-label="Upload to" value={folder} onChange={({ currentTarget }) => setChosen(currentTarget.value)}>
          {folders.map((one) => (
            <option key={one} value={one}>
              Upload to {nameText(one)}
            </option>
          ))}
        </select>
      )}
      <DropArea identity={identity} folder={folder} onChange={onChange} />
    </>
  )
}

function DropArea(props: Target) {
  return (
    <label
      class="drop"
      onDragOver={(event) => event.preventDefault()}
      onDrop={(event) => {
        event.preventDefault()
        upload([...(event.dataTransfer?.files ?? [])], props)
      }}
    >
      Drop files here, or click to choose
      <input
        type="file"
        multiple
        class="hidden"
        onChange={({ currentTarget }) => {
          upload([...(currentTarget.files ?? [])], props)
          // Otherwise, choosing the same file again would not be a change.
          currentTarget.value = ''
        }}
      />
    </label>
  )
}

function upload(files: readonly File[], place: Target, mayReplace = false): void {
  if (files.length === 0) return
  const { folder, identity, onChange } = place
  startWork(identity, { title: folder === '' ? 'Upload' : `Upload to ${folder}`, canStop: true }, async (work) => {
    const { report, signal } = work
    const existing: File[] = []
    const problems: string[] = []
    let doneCount = 0
    const summary = (now = '') => (
      <>
        {doneCount === 1 && files.length === 1
          ? `Uploaded ${nameText(folder + files[0]?.name)}.`
          : `Uploaded ${number(doneCount)} of ${counted(files.length, 'file')}.`}{' '}
        {nameText(now)}
        {problems.map((problem) => (
          <p key={problem} role="alert" class="bad">
            {nameText(problem)}
          </p>
        ))}
      </>
    )
    for (const [at, file] of files.entries()) {
      const key = folder + file.name
      const onProgress = (sentBytes: number): void =>
        report(
          summary(`${file.name}: ${sizeText(sentBytes)} of ${sizeText(file.size)}`),
          (at + sentBytes / Math.max(1, file.size)) / files.length,
        )
      signal.throwIfAborted()
      onProgress(0)
      try {
        if (await store(work, key, file, mayReplace, onProgress)) doneCount += 1
        else existing.push(file)
      } catch (error) {
        if (signal.aborted || isUnknown(error)) problems.push(`${file.name} may or may not have been stored.`)
        else problems.push(`${file.name}: ${errorNotice(error)}`)
        signal.throwIfAborted()
      } finally {
        report(summary())
        onChange()
      }
    }
    return (
      <>
        {summary()}
        {existing.length === 0 ? null : <Existing files={existing} onReplace={() => upload(existing, place, true)} />}
      </>
    )
  })
}

/** False if the file exists and may not be replaced. */
async function store(
  { insi: { blobs }, signal }: Work,
  key: string,
  file: File,
  mayReplace: boolean,
  onProgress: (sentBytes: number) => void,
): Promise<boolean> {
  // Asking first saves sending the file in vain. The server ignores one star at the end of a prefix.
  const found = mayReplace ? [] : await blobs.keys(`${key}*`, { limit: 1, signal }).catch(unless('PERMISSION_DENIED'))
  if (found?.[0] === key) return false
  try {
    await blobs.set(key, file, { overwrite: mayReplace, signal, onProgress })
  } catch (error) {
    const code = error instanceof ClientError ? error.code : undefined
    if (code === 'BLOB_EXISTS') return false
    if (code !== 'BLOB_JUST_DELETED') throw error
    await blobs.set(key, file, { signal, onProgress })
  }
  return true
}

function Existing({ files, onReplace }: { readonly files: readonly File[]; readonly onReplace: () => void }) {
  const [isReplaced, setReplaced] = useState(false)
  if (isReplaced) return null
  const replace = (): void => {
    setReplaced(true)
    onReplace()
  }
  return (
    <p>
      {files.length === 1 ? 'This file exists already: ' : 'These files exist already: '}
      {files.map(({ name }) => nameText(name)).join(', ')} <Button label="Replace" class="small" onClick={replace} />
    </p>
  )
}
