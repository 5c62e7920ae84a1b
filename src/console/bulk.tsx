// Deletes, exports or expires many keys at once. Says first how many there are, and then how far it is.
import { useRef, useState } from 'preact/hooks'
import { isTooLargeForProxy } from '../client/errors.ts'
import { sizeText } from '../client/monitoring.ts'
import { batchInParts } from '../client/transactions.ts'
import type { Operation } from '../client/transactions.ts'
import { BATCH_COMMANDS_MAX, STANDARD_DATABASE, TXN_OPERATIONS_MAX } from '../contract/limits.ts'
import { useView } from './address.ts'
import { scopeOf, spaceOf } from './databases.tsx'
import type { Place } from './databases.tsx'
import { counted, nameText, nounOf, ttlOf } from './format.ts'
import { filterText, queryOf } from './key-filter.ts'
import type { Row } from './key-filter.ts'
import { keysUnder } from './key-tree.ts'
import type { ListKeys } from './key-tree.ts'
import { LabeledInput, FormButton, Problem, useLoaded, saveFile } from './parts.tsx'
import { insi, unless } from './session.ts'
import { announce } from './undo.tsx'

const BATCH_KEYS = Math.min(1_000, BATCH_COMMANDS_MAX)

interface BulkProps {
  readonly list: ListKeys
  readonly chosen: readonly Row[]
  readonly onDone: () => void
}

/** All keys that the user has chosen, including those in folders. */
async function keysOf({ chosen, list }: BulkProps, signal: AbortSignal): Promise<readonly string[]> {
  const keys: string[] = []
  for (const { isFolder, path } of chosen) {
    if (!isFolder) keys.push(path)
    else for await (const page of keysUnder(list, path, signal)) for (const key of page) keys.push(key)
  }
  return [...new Set(keys)]
}

interface ActionProps extends BulkProps {
  readonly label: string
  readonly isDangerous?: boolean
  readonly hint?: string | undefined
  /** Another field of the form. */
  readonly field?: { readonly label: string; readonly name: string; readonly placeholder: string }
  /** Handles up to BATCH_KEYS keys. `previous` is the last key of the batch before. */
  readonly step: (keys: readonly string[], field: (name: string) => string, previous?: string) => Promise<void>
  readonly finish?: () => void
}

export function BulkAction({ field, finish, hint, label, onDone, step, ...props }: ActionProps) {
  const [keys, setKeys] = useState<readonly string[]>()
  const [doneCount, setDoneCount] = useState(0)
  const run = async (valueOf: (name: string) => string): Promise<void> => {
    // What is done remains done, so trying again continues.
    for (let from = doneCount; from < (keys?.length ?? 0); from += BATCH_KEYS) {
      await step(keys?.slice(from, from + BATCH_KEYS) ?? [], valueOf, keys?.[from - 1])
      setDoneCount(Math.min(from + BATCH_KEYS, keys?.length ?? 0))
    }
    finish?.()
    onDone()
  }
  const count = keys?.length ?? 0
  const view = useView()
  const [noun, filter] = [nounOf(view['page']), filterText(queryOf(view))]
  return (
    <FormButton
      label={label}
      class="small secondary outline"
      submit={keys === undefined ? label : `${label} ${counted(count, noun)}`}
      isDisabled={keys === undefined}
      isDangerous={props.isDangerous === true}
      action={run}
      onClose={() => {
        setKeys(undefined)
        setDoneCount(0)
      }}
      progress={<progress aria-label="Progress" value={doneCount} max={count} />}
    >
      <Count {...props} onDone={onDone} noun={noun} onCounted={setKeys} />
      {filter === '' ? null : <p>Filter: {filter}</p>}
      {props.isDangerous === true ? (
        <p>
          <strong>This cannot be undone.</strong> {hint}
        </p>
      ) : hint === undefined ? null : (
        <p>{hint}</p>
      )}
      {field === undefined ? null : <LabeledInput {...field} required />}
    </FormButton>
  )
}

function Count({
  noun,
  onCounted,
  ...props
}: BulkProps & { readonly noun: string; readonly onCounted: (keys: readonly string[]) => void }) {
  const { error, value } = useLoaded(async (signal) => {
    const keys = await keysOf(props, signal)
    onCounted(keys)
    return keys
  }, [])
  const [first = ''] = value ?? []
  return (
    <>
      <Problem error={error} />
      <p role="status">
        {value === undefined
          ? 'Counting …'
          : value.length === 1
            ? nameText(first)
            : nameText(`${counted(value.length, noun)}, from ${first} to ${value.at(-1) ?? ''}`)}
      </p>
    </>
  )
}

interface StoreActionsProps extends BulkProps, Place {
  readonly mayWrite: boolean
}

/** What can be done with many values or cache entries. */
export function StoreActions({ db, mayWrite, page, ...props }: StoreActionsProps) {
  const scope = { ...scopeOf({ page, db }), space: spaceOf(page) } as const
  const counts = useRef({ deleted: 0, skipped: 0 }).current
  const revisions = new Map(
    props.chosen.flatMap(({ entry, path }) => (entry === undefined ? [] : [[path, entry.revision]])),
  )
  /** Deletes the keys that are still as the user saw them. If one has changed, halving the list finds it. */
  const deleteUnchanged = async (keys: readonly string[]): Promise<void> => {
    if (keys.length === 0) return
    const compare = keys.map((key) => ({ op: 'revision', ...scope, key, revision: revisions.get(key) ?? 0 }) as const)
    const then = keys.map((key) => ({ op: 'delete', ...scope, key }) as const)
    const outcome =
      keys.length > TXN_OPERATIONS_MAX
        ? undefined
        : await insi.transactions
            .txn({ compare, then })
            .catch((error: unknown) =>
              isTooLargeForProxy(error) && keys.length > 1 ? undefined : unless('TOO_MUCH_STORED_DATA')(error),
            )
    if (outcome?.succeeded === true) counts.deleted += keys.length
    else if (keys.length === 1) counts.skipped += 1
    else for (const half of [keys.slice(0, keys.length >> 1), keys.slice(keys.length >> 1)]) await deleteUnchanged(half)
  }
  return (
    <>
      {mayWrite ? (
        <>
          <BulkAction
            {...props}
            label="Delete"
            isDangerous
            hint={
              props.chosen.some(({ isFolder }) => isFolder)
                ? 'Groups are deleted with all of their keys.'
                : 'Keys that have changed since you chose them are skipped.'
            }
            step={async (keys) => {
              await deleteUnchanged(keys.filter((key) => revisions.has(key)))
              const inFolders = keys.filter((key) => !revisions.has(key))
              await runAll(inFolders.map((key) => ({ op: 'delete', ...scope, key })))
              counts.deleted += inFolders.length
            }}
            finish={() => {
              const skipped = counts.skipped === 0 ? '' : ` Skipped ${counted(counts.skipped, 'key')} that had changed.`
              announce(`Deleted ${counted(counts.deleted, 'key')}.${skipped}`)
            }}
          />
          <BulkAction
            {...props}
            label="Set TTL"
            field={{ label: 'Expire in', name: 'ttl', placeholder: '30m, 12h, 7d' }}
            step={async (keys, field) => {
              const ttlMs = ttlOf(field('ttl'))
              await runAll(keys.map((key) => ({ op: 'expire', ...scope, key, ttlMs })))
            }}
          />
        </>
      ) : null}
      <ExportAction {...props} page={page} db={db} />
    </>
  )
}

/** The file is only saved once the export is complete. */
function ExportAction({ chosen, db, onDone, page }: BulkProps & Place) {
  const [sizeBytes, setSizeBytes] = useState(0)
  const running = useRef<AbortController>(undefined)
  const run = async (): Promise<void> => {
    const space = spaceOf(page)
    const { signal } = (running.current = new AbortController())
    const chunks = insi.export({
      spaces: [space],
      db: scopeOf({ page, db }).db ?? STANDARD_DATABASE[space],
      keyEncoding: 'escaped',
      // The server ignores one star at the end of a prefix.
      prefixes: chosen.flatMap(({ isFolder, path }) => (isFolder ? `${path}*` : [])),
      keys: chosen.flatMap(({ isFolder, path }) => (isFolder ? [] : path)),
      signal,
    })
    // Browsers can move a blob to the disk.
    let file = new Blob()
    for await (const chunk of chunks) {
      file = new Blob([file, chunk as Uint8Array<ArrayBuffer>])
      setSizeBytes(file.size)
    }
    saveFile(`${page}.ndjson`, file)
    onDone()
  }
  const groupCount = chosen.filter(({ isFolder }) => isFolder).length
  const parts = [counted(chosen.length - groupCount, 'key'), counted(groupCount, 'group')]
  return (
    <FormButton
      label="Export"
      class="small secondary outline"
      action={run}
      onClose={() => {
        running.current?.abort()
        setSizeBytes(0)
      }}
      progress={<p role="status">{sizeText(sizeBytes)}</p>}
    >
      <p>
        The file has {parts.filter((text) => !text.startsWith('0 ')).join(' and ')} at one moment, with collections and
        TTLs. <code>insic import</code> reads it.
      </p>
    </FormButton>
  )
}

/** Repeats the operations that did not fit into a batch. Throws if one fails, unless its key is gone. */
async function runAll(operations: readonly Operation[]): Promise<void> {
  if (operations.length === 0) return
  const results = await batchInParts(insi.transactions, operations)
  const rest = operations.filter((_, at) => results[at]?.ok !== true && results[at]?.errorType !== 'KEY_NOT_FOUND')
  if (rest.length === operations.length) throw new Error(results[0]?.message)
  await runAll(rest)
}
