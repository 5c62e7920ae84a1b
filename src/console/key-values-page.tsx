// Shows the values or the cache: a tree of keys, and the selected key.
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks'
import type { KeyValueStore } from '../client/key-values.ts'
import { sizeText } from '../client/monitoring.ts'
import { linkTo, useView, open } from './address.ts'
import { StoreActions } from './bulk.tsx'
import { DatabaseChoice, placeOf, storeOf, useDatabases } from './databases.tsx'
import type { Place } from './databases.tsx'
import { nameText, ttlOf } from './format.ts'
import { KeyDetail } from './key-detail.tsx'
import { PREVIEW_BYTES, SEARCHED_FIELDS, SHOWN_FIELDS } from './key-filter.ts'
import { KeyBrowser, useLevel, useSizes } from './key-list.tsx'
import { folderOf, namesIn } from './key-tree.ts'
import type { ListKeys, ListRows } from './key-tree.ts'
import { Empty, useLoaded, useVisibility, LabeledInput, FormButton } from './parts.tsx'
import { CommandLine } from './redis/command-line.tsx'
import { insi, may, unless } from './session.ts'
import type { Identity, StoreName } from './session.ts'
import { drafts, ValueField, valueOf } from './value-field.tsx'

/** Changes that arrive faster are shown together. */
const REFRESH_INTERVAL_MS = 500
/** A search in values reads all of them again. */
const SEARCH_REFRESH_INTERVAL_MS = 15_000
const TENANTS_SHOWN = 10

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
  const { key, prefix = readable, value = '' } = useView()
  // The server ignores one star at the end of a prefix.
  const list: ListKeys = (start, options) => store.iterate(`${start}*`, options)
  const source = { page, list, listRows: rowsIn(store, list, value === '' ? SHOWN_FIELDS : SEARCHED_FIELDS) }
  const level = useLevel(source, prefix)
  const { reload } = level
  const count = useSizes(store, page, prefix)
  const [keyVersion, setKeyVersion] = useState(0)
  const refresh = useCallback(
    (keys: ReadonlySet<string> | null) => {
      level.refresh()
      if (key !== undefined && keys?.has(key) !== false) setKeyVersion((before) => before + 1)
    },
    [level.refresh, key],
  )
  useChanges(
    store,
    key === undefined ? [prefix] : [prefix, key],
    value === '' ? REFRESH_INTERVAL_MS : SEARCH_REFRESH_INTERVAL_MS,
    refresh,
  )
  const mayWrite = may(identity, 'write')
  return (
    <KeyBrowser
      source={source}
      labels={['Keys', 'Selected key']}
      prefix={prefix}
      selected={key}
      level={level}
      count={count}
      databaseChoice={
        <>
          <DatabaseChoice page={page} db={db} start={readable} />
          <CommandLine page={page} db={db} />
        </>
      }
      create={
        mayWrite ? <NewKey page={page} db={db} prefix={folderOf(prefix)} entity={identity.id} onDone={reload} /> : null
      }
      actions={(chosen, onDone) => (
        <StoreActions page={page} db={db} list={list} chosen={chosen} mayWrite={mayWrite} onDone={onDone} />
      )}
      empty={<NothingHere page={page} db={db} prefix={prefix} identity={identity} />}
    >
      {key === undefined ? null : (
        <KeyDetail key={`${page} ${key}`} page={page} db={db} name={key} version={keyVersion} identity={identity} />
      )}
    </KeyBrowser>
  )
}

function rowsIn(store: KeyValueStore, list: ListKeys, previewFields: number): ListRows {
  return async (prefix, page) => {
    const found = await store
      .entries(`${prefix}*`, { ...page, previewBytes: PREVIEW_BYTES, previewFields })
      .catch(unless('VALUE_LOST'))
    // A damaged value must not hide its key, or the others.
    if (found === undefined) return namesIn(list)(prefix, page)
    return {
      rows: found.entries.map((entry) => ({ path: entry.key, isFolder: false, entry })),
      hasMore: found.next !== null,
    }
  }
}

/**
 * Calls `onChange` after keys with one of the prefixes have changed. Passes these keys, or null if some were missed. Uses a single
 * connection, and none while the tab is hidden, because all tabs of a browser share six connections to a node.
 */
function useChanges(
  store: KeyValueStore,
  prefixes: readonly string[],
  intervalMs: number,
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
        timer ??= setTimeout(report, intervalMs)
      }
    }
    // Without the watch, everything is still up to date when it is opened, and saving detects changes made by others.
    follow().catch(() => undefined)
    return () => {
      closing.abort()
      clearTimeout(timer)
    }
  }, [store, prefixes.join('\0'), isVisible, intervalMs, onChange])
}

/** Leads to the databases that have keys, and leads root to the tenants that have data. */
function NothingHere({ db, identity, page, prefix }: PageProps & Place & { readonly prefix: string }) {
  const others = useDatabases(page, prefix).filter((number) => placeOf(page, number).db !== db)
  const { value: tenants = [] } = useLoaded(
    async (signal) => {
      const all = identity.kind === 'root' ? (await insi.insight.entities({ signal })).entities : []
      return all
        .map(({ name, scopeUuid, status, usage: { usage } }) => ({
          name,
          status,
          scopeUuid,
          bytes: page === 'cache' ? usage.memoryBytes : usage.diskBytes,
        }))
        .filter(({ bytes, status }) => bytes > 0 && status === 'active')
        .toSorted((one, other) => other.bytes - one.bytes)
    },
    [page],
  )
  const links = [
    ...others.map((number) => [`Database ${number}`, 'has keys', { ...placeOf(page, number), prefix }] as const),
    ...tenants
      .slice(0, TENANTS_SHOWN)
      .map(({ bytes, name, scopeUuid }) => [nameText(name), sizeText(bytes), { page, tenant: scopeUuid }] as const),
    ...(tenants.length > TENANTS_SHOWN ? [['All tenants', '', { page: 'tenants' }] as const] : []),
  ]
  const nothing =
    others.length > 0
      ? 'This database is empty.'
      : tenants.length > 0
        ? 'Root has no keys here, but tenants have data.'
        : page === 'cache'
          ? 'The cache is empty.'
          : 'There are no values yet.'
  return (
    <Empty title={prefix === '' ? nothing : `No key starts with “${prefix}”.`}>
      {links.length === 0 && prefix === '' ? (
        <p>Create the first key above, or in your code. It appears here immediately.</p>
      ) : null}
      <div class="elsewhere">
        {links.map(([title, hint, view]) => (
          <p key={linkTo(view)}>
            <a href={linkTo(view)}>{title}</a> <small class="dim">{hint}</small>
          </p>
        ))}
      </div>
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
