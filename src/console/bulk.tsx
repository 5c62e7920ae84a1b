// Deletes, exports or expires many keys at once. Says first how many there are, and then how far it is.
import { useRef, useState } from 'preact/hooks'
import { isTooLargeForProxy } from '../client/errors.ts'
import type { StoredEntry } from '../client/stored-entry.ts'
import { batchInParts } from '../client/transactions.ts'
import type { Operation } from '../client/transactions.ts'
import { BATCH_COMMANDS_MAX, TXN_OPERATIONS_MAX } from '../contract/limits.ts'
import { useView } from './address.ts'
import { scopeOf, spaceOf, storeOf } from './databases.tsx'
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
  const exportCommand = scope.space === 'cache' ? 'insic cache export' : 'insic export'
  const [lines] = useState<string[]>([])
  const counts = useRef({ deleted: 0, skipped: 0, collections: 0 }).current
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
      <BulkAction
        {...props}
        label="Export"
        hint={`The file has only strings. To include hashes, lists, sets, sorted sets and streams, use ${exportCommand}.`}
        step={async (keys) => {
          const store = storeOf({ page, db })
          const found = await Promise.all(
            keys.map((key) => store.getEntry(key).then((entry) => entry ?? null, unless('WRONG_TYPE'))),
          )
          for (const entry of found)
            if (entry === undefined) counts.collections += 1
            else if (entry !== null) lines.push(exportLine(entry, scope.db))
        }}
        finish={() => {
          saveFile(`${page}.ndjson`, ...lines.splice(0))
          if (counts.collections > 0)
            announce(
              `The file leaves out ${counted(counts.collections, 'collection')}. To include collections, use ${exportCommand}.`,
            )
          counts.collections = 0
        }}
      />
    </>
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

/** In the format of `insic export`, so that `insic import` can read it. */
function exportLine({ encoding, expiresAt, key, value }: StoredEntry, db: number | undefined): string {
  const keyEncoding = key.includes('\\x') ? 'escaped' : undefined
  return `${JSON.stringify({ key, key_encoding: keyEncoding, db, value, encoding, ...(expiresAt === null ? {} : { expires_at: expiresAt }) })}\n`
}
