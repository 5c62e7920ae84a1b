// Deletes, exports or expires many keys at once. Says first how many there are, and then how far it is.
import type { ComponentChildren } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { ClientError, isTooLargeForProxy } from '../client/errors.ts'
import { batchInParts } from '../client/transactions.ts'
import type { Operation } from '../client/transactions.ts'
import type { ErrorCode } from '../contract/errors.ts'
import { EXPORT_END } from '../contract/export-format.ts'
import { BATCH_COMMANDS_MAX, STANDARD_DATABASE, TXN_OPERATIONS_MAX } from '../contract/limits.ts'
import { useView } from './address.ts'
import { scopeOf, spaceOf } from './databases.tsx'
import type { Place } from './databases.tsx'
import { download } from './download.ts'
import { AmountField, TTL, amountOf } from './fields.tsx'
import { counted, nameText, nounOf, number } from './format.ts'
import { FormButton } from './forms.tsx'
import { filterText, queryOf } from './key-filter.ts'
import type { Row } from './key-filter.ts'
import { keysUnder } from './key-tree.ts'
import type { ListKeys } from './key-tree.ts'
import { Shown, useLoaded } from './loaded.tsx'
import { unless } from './session.ts'
import type { Work } from './work.tsx'

const BATCH_KEYS = Math.min(1_000, BATCH_COMMANDS_MAX)

interface BulkProps {
  readonly list: ListKeys
  readonly chosen: readonly Row[]
  readonly onDone: () => void
}

/** All keys that the user has chosen, including those in folders. */
async function keysOf(
  { chosen, list }: BulkProps,
  signal: AbortSignal,
  onProgress: (count: number) => void,
): Promise<readonly string[]> {
  const keys = new Set<string>()
  for (const { isFolder, path } of chosen) {
    if (!isFolder) keys.add(path)
    else
      for await (const page of keysUnder(list, path, signal)) {
        for (const key of page) keys.add(key)
        onProgress(keys.size)
      }
  }
  return [...keys]
}

/** Calls `onDone`, which clears the choice, unless the user has chosen something else while the action was running. */
function useDone({ chosen, onDone }: BulkProps): () => void {
  const latest = useRef(chosen)
  latest.current = chosen
  return () => {
    const now = latest.current
    if (now.length === chosen.length && now.every((row, at) => row === chosen[at])) onDone()
  }
}

/** The keys that one window has counted, and what has become of them. Trying again continues with those that are left. */
interface Tally {
  readonly left: Set<string>
  readonly count: number
  doneCount: number
  skippedCount: number
}

/** What a step gets besides its keys. */
interface Step extends Pick<Work, 'insi' | 'signal'> {
  readonly field: (name: string) => string
  /** Notes that keys are done with. */
  readonly settle: (keys: readonly string[], end: 'done' | 'skipped') => void
}

interface ActionProps extends BulkProps {
  readonly label: string
  /** As in `Deleted 3 keys. Skipped 1 key that had changed.` */
  readonly words: readonly [done: string, skipped: string]
  readonly isDangerous?: boolean
  readonly hint?: string | undefined
  /** Another field of the form. */
  readonly field?: ComponentChildren
  /** How many keys a step gets. */
  readonly stepKeys?: number
  /** Settles at least one of the keys, or throws. The others come again. */
  readonly step: (keys: readonly string[], step: Step) => Promise<void>
}

export function BulkAction({ field, hint, label, step, stepKeys = BATCH_KEYS, words, ...props }: ActionProps) {
  const [{ tally }, setTally] = useState<{ readonly tally?: Tally }>({})
  const view = useView()
  const [noun, filter] = [nounOf(view['page']), filterText(queryOf(view))]
  const done = useDone(props)
  const run = async (valueOf: (name: string) => string, { insi, report, signal }: Work): Promise<string> => {
    if (tally === undefined) throw new Error(`The ${noun}s have not been counted yet.`)
    const { count, left } = tally
    const skipped = (): string =>
      tally.skippedCount === 0 ? '' : ` Skipped ${counted(tally.skippedCount, noun)} that ${words[1]}.`
    const settle: Step['settle'] = (keys, end) => {
      for (const key of keys) left.delete(key)
      tally[`${end}Count`] += keys.length
      report(`${words[0]} ${number(tally.doneCount)} of ${counted(count, noun)}.${skipped()}`, 1 - left.size / count)
    }
    try {
      settle([], 'done')
      for (let rest = [...left]; rest.length > 0; rest = [...left])
        for (let from = 0; from < rest.length; from += stepKeys) {
          signal.throwIfAborted()
          await step(rest.slice(from, from + stepKeys), { insi, signal, settle, field: valueOf })
        }
    } finally {
      // The button shows how many are left.
      setTally((now) => ({ ...now }))
    }
    done()
    return `${words[0]} ${counted(tally.doneCount, noun)}.${skipped()}`
  }
  const leftCount = tally?.left.size ?? 0
  return (
    <FormButton
      label={label}
      title={`${label}: ${choiceText(props.chosen, noun)}`}
      class="small secondary outline"
      submit={tally === undefined ? label : `${label} ${field === undefined ? '' : 'of '}${counted(leftCount, noun)}`}
      isDisabled={leftCount === 0}
      isDangerous={props.isDangerous === true}
      canStop
      action={run}
      onClose={() => setTally({})}
    >
      <Count
        {...props}
        noun={noun}
        onCounted={(keys) =>
          setTally({ tally: { left: new Set(keys), count: keys.length, doneCount: 0, skippedCount: 0 } })
        }
      />
      {filter === '' ? null : <p>Filter: {filter}</p>}
      {props.isDangerous === true ? (
        <p>
          <strong>This cannot be undone.</strong> {hint}
        </p>
      ) : hint === undefined ? null : (
        <p>{hint}</p>
      )}
      {field}
    </FormButton>
  )
}

/** Example: `session:`, or `2 keys and 1 group`. */
function choiceText(chosen: readonly Row[], noun: string): string {
  const [first] = chosen
  if (first !== undefined && chosen.length === 1) return first.path
  const groupCount = chosen.filter(({ isFolder }) => isFolder).length
  return [counted(chosen.length - groupCount, noun), counted(groupCount, 'group')]
    .filter((text) => !text.startsWith('0 '))
    .join(' and ')
}

function Count({
  noun,
  onCounted,
  ...props
}: BulkProps & { readonly noun: string; readonly onCounted: (keys: readonly string[]) => void }) {
  const loaded = useLoaded(async (signal, show: (text: string) => void) => {
    const keys = await keysOf(props, signal, (count) => show(`Counting … ${counted(count, noun)} so far`))
    // The next window must not get these keys.
    signal.throwIfAborted()
    onCounted(keys)
    if (keys.length <= 1) return keys[0] ?? `These ${noun}s no longer exist.`
    return `${counted(keys.length, noun)}, from ${keys[0]} to ${keys.at(-1)}`
  }, [])
  return (
    <Shown of={loaded} what={`${noun}s`}>
      {(text) => <p role="status">{nameText(text)}</p>}
    </Shown>
  )
}

interface StoreActionsProps extends BulkProps, Place {
  readonly mayWrite: boolean
}

/** What can be done with many values or cache entries. */
export function StoreActions({ db, mayWrite, page, ...props }: StoreActionsProps) {
  const scope = { ...scopeOf({ page, db }), space: spaceOf(page) } as const
  const revisions = new Map(
    props.chosen.flatMap(({ entry, path }) => (entry === undefined ? [] : [[path, entry.revision]])),
  )
  /** Deletes the keys that are still as the user saw them. If one has changed, halving the list finds it. */
  const deleteUnchanged = async (keys: readonly string[], step: Step): Promise<void> => {
    if (keys.length === 0) return
    step.signal.throwIfAborted()
    const compare = keys.map((key) => ({ op: 'revision', ...scope, key, revision: revisions.get(key) ?? 0 }) as const)
    const then = keys.map((key) => ({ op: 'delete', ...scope, key }) as const)
    const outcome =
      keys.length > TXN_OPERATIONS_MAX
        ? undefined
        : await step.insi.transactions.txn({ compare, then }).catch((error: unknown) => {
            if (keys.length === 1) throw error
            return isTooLargeForProxy(error) ? undefined : unless('TOO_MUCH_STORED_DATA')(error)
          })
    if (outcome?.succeeded === true) step.settle(keys, 'done')
    else if (keys.length === 1) step.settle(keys, 'skipped')
    else
      for (const half of [keys.slice(0, keys.length >> 1), keys.slice(keys.length >> 1)])
        await deleteUnchanged(half, step)
  }
  return (
    <>
      {mayWrite ? (
        <>
          <BulkAction
            {...props}
            label="Delete"
            words={['Deleted', 'had changed']}
            isDangerous
            hint={
              props.chosen.some(({ isFolder }) => isFolder)
                ? 'Keys that are added to a group from now on are kept.'
                : 'Keys that have changed since you chose them are skipped.'
            }
            step={async (keys, step) => {
              await deleteUnchanged(
                keys.filter((key) => revisions.has(key)),
                step,
              )
              const inFolders = keys.filter((key) => !revisions.has(key))
              await runBatch(inFolders, (key) => ({ op: 'delete', ...scope, key }), step)
            }}
          />
          <BulkAction
            {...props}
            label="Set TTL"
            words={['Set the TTL of', 'no longer existed']}
            field={<AmountField of={TTL} placeholder="30m, 12h, 7d, or never" />}
            step={async (keys, step) => {
              if (step.field(TTL.name).trim() === '') throw new Error('Enter a time such as 30m, or “never”.')
              const ttlMs = amountOf(step.field, TTL)
              await runBatch(keys, (key) => ({ op: 'expire', ...scope, key, ttlMs }), step)
            }}
          />
        </>
      ) : null}
      <ExportAction {...props} page={page} db={db} />
    </>
  )
}

/** Leaves the keys unsettled that did not fit into the batch. Throws if none did. */
async function runBatch(
  keys: readonly string[],
  operationOf: (key: string) => Operation,
  { insi, settle }: Step,
): Promise<void> {
  if (keys.length === 0) return
  const results = await batchInParts(insi.transactions, keys.map(operationOf))
  const done = keys.filter((_, at) => results[at]?.ok === true)
  const gone = keys.filter((_, at) => results[at]?.errorType === 'KEY_NOT_FOUND')
  if (done.length + gone.length === 0)
    throw new ClientError(results[0]?.errorType as ErrorCode, results[0]?.message ?? '')
  settle(done, 'done')
  settle(gone, 'skipped')
}

function ExportAction({ db, page, ...props }: BulkProps & Place) {
  const { chosen } = props
  const done = useDone(props)
  const run = async (_field: unknown, work: Work): Promise<string> => {
    const space = spaceOf(page)
    const chunks = work.insi.export({
      spaces: [space],
      db: scopeOf({ page, db }).db ?? STANDARD_DATABASE[space],
      keyEncoding: 'escaped',
      // The server ignores one star at the end of a prefix.
      prefixes: chosen.flatMap(({ isFolder, path }) => (isFolder ? `${path}*` : [])),
      keys: chosen.flatMap(({ isFolder, path }) => (isFolder ? [] : path)),
      signal: work.signal,
    })
    // The last line, which has the count, comes by itself.
    let last: Uint8Array | undefined
    const noted = async function* (): AsyncGenerator<Uint8Array> {
      for await (last of chunks) yield last
    }
    const saved = await download(work, `${page}.ndjson`, noted())
    done()
    const { entries } = EXPORT_END.fromWire(JSON.parse(new TextDecoder().decode(last)))
    return `Exported ${counted(entries, 'key')}. ${saved}`
  }
  return (
    <FormButton
      label="Export"
      title={`Export: ${choiceText(chosen, 'key')}`}
      class="small secondary outline"
      canStop
      action={run}
    >
      <p>
        The file has these keys at one moment, with collections and TTLs. <code>insic import</code> reads it.
      </p>
    </FormButton>
  )
}
