// Shows the values or the cache: a tree of keys, and the selected key.
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks'
import type { KeyValueStore } from '../client/key-values.ts'
import { useView, open } from './address.ts'
import { StoreActions } from './bulk.tsx'
import { DatabaseChoice, storeOf } from './databases.tsx'
import type { Place } from './databases.tsx'
import { ttlOf } from './format.ts'
import { KeyDetail } from './key-detail.tsx'
import { KeyBrowser, useLevel } from './key-list.tsx'
import type { Sizes } from './key-list.tsx'
import { folderOf, kindOf } from './key-tree.ts'
import type { ValueKind, ListKeys } from './key-tree.ts'
import { Empty, useInterval, useLoaded, useVisibility, LabeledInput, FormButton } from './parts.tsx'
import { insi, may } from './session.ts'
import type { Identity, StoreName } from './session.ts'
import { drafts, ValueField, valueOf } from './value-field.tsx'

/** Changes that arrive faster are shown together. */
const REFRESH_INTERVAL_MS = 500
const SIZES_INTERVAL_MS = 30_000
const NO_SIZES: Sizes = new Map()
const ENTRIES_PER_PAGE = 10_000

interface PageProps {
  readonly identity: Identity
}

export const ValuesPage = (props: PageProps) => <DatabasePage page="values" {...props} />
export const CachePage = (props: PageProps) => <DatabasePage page="cache" {...props} />

/** Keeps nothing of the previous database. */
function DatabasePage(props: PageProps & { readonly page: StoreName }) {
  const { db = '' } = useView()
  return <StorePage key={db} db={db} {...props} />
}

function StorePage({ db, identity, page }: PageProps & Place) {
  const store = useMemo(() => storeOf({ page, db }), [insi, page, db])
  const readable = identity.keyPrefixes?.[0] ?? ''
  const { key, prefix = readable } = useView()
  const list: ListKeys = (start, options) => store.iterate(start, options)
  const source = { page, list, listKind: (kind: ValueKind, start: string) => keysOfKind(store, kind, start) }
  const level = useLevel(source, prefix)
  const { reload } = level
  const sizes = useSizes(store, page, prefix)
  const [keyVersion, setKeyVersion] = useState(0)
  const refresh = useCallback(
    (keys: ReadonlySet<string> | null) => {
      reload()
      if (key !== undefined && keys?.has(key) !== false) setKeyVersion((before) => before + 1)
    },
    [reload, key],
  )
  useChanges(store, key === undefined ? [prefix] : [prefix, key], refresh)
  const mayWrite = may(identity, 'write')
  return (
    <KeyBrowser
      source={source}
      labels={['Keys', 'Selected key']}
      prefix={prefix}
      selected={key}
      level={level}
      sizes={sizes}
      create={
        <>
          <DatabaseChoice page={page} db={db} start={readable} />
          {mayWrite ? (
            <NewKey page={page} db={db} prefix={folderOf(prefix)} entity={identity.entity} onDone={reload} />
          ) : null}
        </>
      }
      actions={(chosen, onDone) => (
        <StoreActions page={page} db={db} list={list} chosen={chosen} mayWrite={mayWrite} onDone={onDone} />
      )}
      empty={<NothingHere page={page} prefix={prefix} />}
    >
      {key === undefined ? null : (
        <KeyDetail key={`${page} ${key}`} page={page} db={db} name={key} version={keyVersion} identity={identity} />
      )}
    </KeyBrowser>
  )
}

async function* keysOfKind(store: KeyValueStore, kind: ValueKind, prefix: string): AsyncGenerator<readonly string[]> {
  let after: string | undefined
  do {
    const page = await store.entries(prefix, { after, limit: ENTRIES_PER_PAGE })
    yield page.entries.filter((entry) => kindOf(entry) === kind).map(({ key }) => key)
    after = page.next ?? undefined
  } while (after !== undefined)
}

/** What each folder uses. Not counted again after every change, because that reads all values. */
function useSizes(store: KeyValueStore, page: StoreName, prefix: string): Sizes {
  const { reload, value } = useLoaded(
    async (signal, show: (sizes: Sizes) => void) => {
      let sizes: Sizes = new Map()
      for await (const groups of store.groups(prefix, { signal })) {
        sizes = new Map(groups.map(({ group, ...size }) => [group, size]))
        show(sizes)
      }
      return sizes
    },
    [page, prefix],
  )
  useInterval(reload, SIZES_INTERVAL_MS)
  return value ?? NO_SIZES
}

/**
 * Calls `onChange` after keys with one of the prefixes have changed. Passes these keys, or null if some were missed. Uses a single
 * connection, and none while the tab is hidden, because all tabs of a browser share six connections to a node.
 */
function useChanges(
  store: KeyValueStore,
  prefixes: readonly string[],
  onChange: (keys: ReadonlySet<string> | null) => void,
): void {
  const isVisible = useVisibility()
  useEffect(() => {
    if (!isVisible) return undefined
    const closing = new AbortController()
    let timer: ReturnType<typeof setTimeout> | undefined
    let keys: Set<string> | null = new Set()
    const report = (): void => {
      onChange(keys)
      timer = undefined
      keys = new Set()
    }
    const follow = async (): Promise<void> => {
      // The network may not be back yet when the computer wakes up.
      const watch = await store.watch(prefixes, { signal: closing.signal, waitForReady: true })
      // Something may have changed since the last connection.
      onChange(null)
      for await (const { changes, gap } of watch) {
        if (gap !== undefined) keys = null
        for (const { key } of changes) keys?.add(key)
        timer ??= setTimeout(report, REFRESH_INTERVAL_MS)
      }
    }
    // Without the watch, everything is still up to date when it is opened, and saving detects changes made by others.
    follow().catch(() => undefined)
    return () => {
      closing.abort()
      clearTimeout(timer)
    }
  }, [store, prefixes.join('\0'), isVisible, onChange])
}

function NothingHere({ page, prefix }: { readonly page: string; readonly prefix: string }) {
  if (prefix !== '') return <Empty title={`No key starts with “${prefix}”.`} />
  return (
    <Empty title={page === 'cache' ? 'The cache is empty.' : 'There are no values yet.'}>
      <p>Create the first key above, or in your code. It appears here immediately.</p>
    </Empty>
  )
}

interface NewKeyProps extends Place {
  readonly prefix: string
  readonly entity: string
  readonly onDone: () => void
}

function NewKey({ db, entity, onDone, page, prefix }: NewKeyProps) {
  const draft = `${entity} ${page}${db}`
  const create = async (field: (name: string) => string): Promise<void> => {
    const key = field('key')
    const ttlMs = ttlOf(field('ttl'))
    await storeOf({ page, db }).setnx(key, valueOf(field), { ttlMs: ttlMs ?? undefined })
    onDone()
    open({ page, prefix, key })
  }
  return (
    <FormButton
      label="New key"
      submit="Create"
      isOpenAtFirst={drafts.has(draft)}
      action={create}
      onInput={(fields) => drafts.set(draft, { fields })}
      onClose={() => drafts.delete(draft)}
    >
      <Fields draft={draft} prefix={prefix} />
    </FormButton>
  )
}

/** A separate component, so that it reads the draft each time the window opens. */
function Fields({ draft, prefix }: { readonly draft: string; readonly prefix: string }) {
  const { key = prefix, ttl = '', value = '' } = drafts.get(draft)?.fields ?? {}
  return (
    <>
      <LabeledInput label="Key" name="key" required defaultValue={key} spellcheck={false} autofocus />
      <span aria-hidden="true">Value</span>
      <ValueField text={value} />
      <LabeledInput label="Expires in" name="ttl" placeholder="never, or 30m, 12h, 7d" defaultValue={ttl} />
    </>
  )
}
