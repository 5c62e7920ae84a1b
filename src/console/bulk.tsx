// Deletes, exports or expires many keys at once. Says first how many there are, and then how far it is.
import { useState } from 'preact/hooks'
import { BATCH_COMMANDS_MAX } from '../contract/limits.ts'
import { scopeOf, spaceOf, storeOf } from './databases.tsx'
import type { Place } from './databases.tsx'
import { number, ttlOf } from './format.ts'
import { keysUnder } from './key-tree.ts'
import type { ListKeys } from './key-tree.ts'
import { LabeledInput, FormButton, Problem, useLoaded, saveFile } from './parts.tsx'
import { insi } from './session.ts'

const BATCH_KEYS = Math.min(1_000, BATCH_COMMANDS_MAX)

interface BulkProps {
  readonly list: ListKeys
  /** Keys, and folders, which end with a separator. */
  readonly chosen: readonly string[]
  readonly onDone: () => void
}

/** All keys that the user has chosen, including those in folders. */
async function keysOf({ chosen, list }: BulkProps, signal: AbortSignal): Promise<readonly string[]> {
  const keys: string[] = []
  for (const path of chosen) {
    if (!/[:/]$/.test(path)) keys.push(path)
    else for await (const page of keysUnder(list, path, signal)) for (const key of page) keys.push(key)
  }
  return [...new Set(keys)]
}

interface ActionProps extends BulkProps {
  readonly label: string
  readonly isDangerous?: boolean
  /** Another field of the form. */
  readonly field?: { readonly label: string; readonly name: string; readonly placeholder: string }
  /** Handles up to BATCH_KEYS keys. */
  readonly step: (keys: readonly string[], field: (name: string) => string) => Promise<void>
  readonly finish?: () => void
}

export function BulkAction({ field, finish, label, onDone, step, ...props }: ActionProps) {
  const [keys, setKeys] = useState<readonly string[]>()
  const [doneCount, setDoneCount] = useState(0)
  const run = async (valueOf: (name: string) => string): Promise<void> => {
    // What is done remains done, so trying again continues.
    for (let from = doneCount; from < (keys?.length ?? 0); from += BATCH_KEYS) {
      await step(keys?.slice(from, from + BATCH_KEYS) ?? [], valueOf)
      setDoneCount(Math.min(from + BATCH_KEYS, keys?.length ?? 0))
    }
    finish?.()
    onDone()
  }
  const count = keys?.length ?? 0
  return (
    <FormButton
      label={label}
      class="small secondary outline"
      submit={keys === undefined ? label : `${label} ${number(count)} ${count === 1 ? 'key' : 'keys'}`}
      isDisabled={keys === undefined}
      isDangerous={props.isDangerous === true}
      action={run}
      onClose={() => {
        setKeys(undefined)
        setDoneCount(0)
      }}
      progress={<progress aria-label="Progress" value={doneCount} max={count} />}
    >
      <Count {...props} onDone={onDone} onCounted={setKeys} />
      {field === undefined ? null : <LabeledInput {...field} required />}
    </FormButton>
  )
}

function Count({ onCounted, ...props }: BulkProps & { readonly onCounted: (keys: readonly string[]) => void }) {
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
            ? first
            : `${number(value.length)} keys, from ${first} to ${value.at(-1) ?? ''}`}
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
  const [lines] = useState<string[]>([])
  return (
    <>
      {mayWrite ? (
        <>
          <BulkAction
            {...props}
            label="Delete"
            isDangerous
            step={async (keys) => {
              await insi.transactions.batch(keys.map((key) => ({ op: 'delete', ...scope, key }) as const))
            }}
          />
          <BulkAction
            {...props}
            label="Set TTL"
            field={{ label: 'Expire in', name: 'ttl', placeholder: '30m, 12h, 7d' }}
            step={async (keys, field) => {
              const ttlMs = ttlOf(field('ttl'))
              await insi.transactions.batch(keys.map((key) => ({ op: 'expire', ...scope, key, ttlMs }) as const))
            }}
          />
        </>
      ) : null}
      <BulkAction
        {...props}
        label="Export"
        step={async (keys) => {
          lines.push(...(await exportLines({ page, db }, keys)))
        }}
        finish={() => saveFile(`${page}.ndjson`, ...lines.splice(0))}
      />
    </>
  )
}

/** In the format of `insic export`, so that `insic import` can read it. */
async function exportLines(place: Place, keys: readonly string[]): Promise<string[]> {
  const [store, { db }] = [storeOf(place), scopeOf(place)]
  const entries = await Promise.all(keys.map((key) => store.getEntry(key)))
  return entries.flatMap((entry) => {
    if (entry === undefined) return []
    const { encoding, expiresAt, key, value } = entry
    const keyEncoding = key.includes('\\x') ? 'escaped' : undefined
    return `${JSON.stringify({ key, key_encoding: keyEncoding, db, value, encoding, ...(expiresAt === null ? {} : { expires_at: expiresAt }) })}\n`
  })
}
