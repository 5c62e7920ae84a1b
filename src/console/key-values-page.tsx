// Shows the values or the cache: a tree of keys, and the selected key.
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks'
import type { KeyValueStore } from '../client/key-values.ts'
import { sizeText } from '../client/monitoring.ts'
import { linkTo, useView, open } from './address.ts'
import { StoreActions } from './bulk.tsx'
import { DatabaseChoice, firstPrefixOf, placeOf, storeOf, useDatabases, usePlace, useReach } from './databases.tsx'
import type { Place } from './databases.tsx'
import { AmountField, TTL, amountOf } from './fields.tsx'
import { escapedKey, nameText } from './format.ts'
import { FormButton } from './forms.tsx'
import { KeyDetail } from './key-detail.tsx'
import { PREVIEW_BYTES, SEARCHED_FIELDS, SHOWN_FIELDS } from './key-filter.ts'
import { KeyBrowser, useLevel, useSizes } from './key-list.tsx'
import { folderOf, namesIn } from './key-tree.ts'
import type { ListKeys, ListRows } from './key-tree.ts'
import { useInterval, useVisibility } from './listeners.ts'
import { useLoaded } from './loaded.tsx'
import { Empty, LabeledInput } from './parts.tsx'
import { hasKey, hasPrefix, isEmpty, reachUnder } from './reach.ts'
import { CommandLine } from './redis/command-line.tsx'
import { unless } from './session.ts'
import type { Identity, StoreName } from './session.ts'
import { useDrafts, ValueField, valueOf } from './value-field.tsx'
import { ValueWriter } from './value-writes.ts'
import type { Work } from './work.tsx'

/** Changes that arrive faster are shown together. */
const REFRESH_INTERVAL_MS = 500
/** A search in values reads all of them again. */
const SEARCH_REFRESH_INTERVAL_MS = 15_000
/** For what cannot be watched. */
const POLL_INTERVAL_MS = 5_000
const TENANTS_SHOWN = 10

interface PageProps {
  readonly identity: Identity
}

export const ValuesPage = (props: PageProps) => <DatabasePage page="values" {...props} />
export const CachePage = (props: PageProps) => <DatabasePage page="cache" {...props} />

/** Keeps nothing of the previous database. */
function DatabasePage(props: PageProps & { readonly page: StoreName }) {
  const { db } = usePlace(props.page)
  return <StorePage key={db} db={db} {...props} />
}

function StorePage({ db, identity, page }: PageProps & Place) {
  const store = useMemo(() => storeOf(identity, { page, db }), [identity, page, db])
  const [readable, writable] = [useReach(page, 'read'), useReach(page, 'write')]
  const { key, prefix = firstPrefixOf(readable), value = '' } = useView()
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
  const isKeyWatched = key !== undefined && hasPrefix(readable, key)
  const hasFailed = useChanges(
    store,
    [...reachUnder(readable, prefix).prefixes, ...(isKeyWatched ? [key] : [])],
    value === '' ? REFRESH_INTERVAL_MS : SEARCH_REFRESH_INTERVAL_MS,
    refresh,
  )
  const poll = useCallback(() => refresh(null), [refresh])
  useInterval(poll, hasFailed || (key !== undefined && !isKeyWatched) ? POLL_INTERVAL_MS : undefined)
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
          <DatabaseChoice page={page} db={db} hasRows={level.value?.rows[0] !== undefined} />
          <CommandLine page={page} db={db} />
        </>
      }
      create={
        isEmpty(writable) ? null : <NewKey page={page} db={db} prefix={prefix} identity={identity} onDone={reload} />
      }
      actions={(chosen, onDone) => (
        <StoreActions
          page={page}
          db={db}
          list={list}
          chosen={chosen}
          mayWrite={chosen.every(({ isFolder, path }) => (isFolder ? hasPrefix : hasKey)(writable, path))}
          onDone={onDone}
        />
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
 * connection, and none while the tab is hidden, because all tabs of a browser share six connections to a node. Returns whether it has failed.
 */
function useChanges(
  store: KeyValueStore,
  prefixes: readonly string[],
  intervalMs: number,
  onChange: (keys: ReadonlySet<string> | null) => void,
): boolean {
  const isVisible = useVisibility()
  const [hasFailed, setFailed] = useState(false)
  useEffect(() => {
    setFailed(false)
    if (!isVisible || prefixes.length === 0) return undefined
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
    const giveUp = (): void => void (closing.signal.aborted || setFailed(true))
    follow().then(giveUp, giveUp)
    return () => {
      closing.abort()
      clearTimeout(timer)
    }
  }, [store, prefixes.join('\0'), isVisible, intervalMs, onChange])
  return hasFailed
}

/** Leads to the databases that have keys, and leads root to the tenants that have data. */
function NothingHere({ db, identity, page, prefix }: PageProps & Place & { readonly prefix: string }) {
  const others = useDatabases(page, prefix).filter((number) => placeOf(page, number).db !== db)
  const { value: tenants = [] } = useLoaded(
    async (signal) => {
      const all = identity.kind === 'root' ? (await identity.insi.insight.entities({ signal })).entities : []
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

interface NewKeyProps extends Place, PageProps {
  /** That of the list. */
  readonly prefix: string
  readonly onDone: () => void
}

function NewKey({ db, identity, onDone, page, prefix }: NewKeyProps) {
  const drafts = useDrafts()
  const draft = `new ${page}${db}`
  const [readable, writable] = [useReach(page, 'read'), useReach(page, 'write')]
  const near = reachUnder(writable, folderOf(prefix))
  const { keys, prefixes } = isEmpty(near) ? writable : near
  const start = prefixes[0] ?? keys[0] ?? ''
  const create = async (field: (name: string) => string, { signal }: Work): Promise<string | undefined> => {
    const [typed, address] = [field('key'), location.hash]
    // What the form began with is already escaped.
    const key =
      start !== '' && typed.startsWith(start) ? start + escapedKey(typed.slice(start.length)) : escapedKey(typed)
    const write = { value: valueOf(field), revision: 0, ttlMs: amountOf(field, TTL) }
    await new ValueWriter(identity, { page, db }, key).write(write)
    onDone()
    if (!hasKey(readable, key) || location.hash !== address || signal.aborted) return `Created ${nameText(key)}.`
    open({ page, prefix: folderOf(prefix), key })
    return undefined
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
      <Fields draft={draft} start={start} />
    </FormButton>
  )
}

/** A separate component, so that it reads the draft each time the window opens. */
function Fields({ draft, start }: { readonly draft: string; readonly start: string }) {
  const { key = start, ttl = '', value = '' } = useDrafts().get(draft)?.fields ?? {}
  const moveCaret = ({ currentTarget: input }: { readonly currentTarget: HTMLInputElement }): void => {
    if (input.value === start) input.setSelectionRange(start.length, start.length)
  }
  return (
    <>
      <LabeledInput
        label="Key"
        name="key"
        required
        defaultValue={key}
        spellcheck={false}
        autofocus
        onFocus={moveCaret}
      />
      <span aria-hidden="true">Value</span>
      <ValueField text={value} />
      <AmountField of={TTL} placeholder="never, or 30m, 12h, 7d" typed={ttl} />
    </>
  )
}
