// Lists, creates and deletes a tenant's API keys.
import { useState } from 'preact/hooks'
import { quotedIfNeeded, requirePlainPrefixes, scopeOf } from '../client/keys.ts'
import type { KeyInfo, RuleInfo } from '../client/keys.ts'
import { sizeText } from '../client/monitoring.ts'
import { PERMISSIONS, SPACES, permissionWithoutScope } from '../contract/grant.ts'
import { KEY_USE_RESOLUTION_MS } from '../contract/limits.ts'
import { replace, useView } from './address.ts'
import { Search } from './admin/search.tsx'
import { AmountField, TTL, amountOf } from './fields.tsx'
import type { Fields } from './fields.tsx'
import { nameText, time } from './format.ts'
import { FormButton } from './forms.tsx'
import { Shown, useLoaded } from './loaded.tsx'
import { KeyText, WhileValid } from './new-key.tsx'
import { Button, Empty, LabeledInput, Table } from './parts.tsx'
import { useIdentity } from './session.ts'
import type { Work } from './work.tsx'

const MEANINGS = {
  read: 'get, list and watch keys',
  write: 'change and delete keys',
  publish: 'publish events',
  subscribe: 'receive events',
  manage: 'manage API keys',
  append: 'add entries to streams',
} as const
export const KEYS_REFRESH_MS = 10_000
const PAGE_KEYS = 50
const PREFIXES_LABEL = 'Only keys that start with'
const TOPICS_LABEL = 'Only these topics'
const VALUE_SIZE = { name: 'size', label: 'Largest value, event or file', kind: 'size' } as const
const SPACE_NAMES = { value: 'values', cache: 'the cache', blob: 'files' } as const

export function ApiKeysPage() {
  const { insi } = useIdentity()
  const { find = '' } = useView()
  // Where each page after the first one starts. The current page is the last one.
  const [paging, setPaging] = useState({ find, starts: [] as readonly string[] })
  const starts = paging.find === find ? paging.starts : []
  const after = starts.at(-1)
  const loaded = useLoaded(
    (signal) => insi.keys.page({ search: find, after, limit: PAGE_KEYS, signal }),
    [find, after],
    { refreshMs: KEYS_REFRESH_MS },
  )
  const { reload, value: { keys, next } = { keys: [], next: null } } = loaded
  const isPaged = after !== undefined || next !== null
  const byName = Map.groupBy(keys, ({ kind, name }) => `${kind} ${name}`)
  const needsId = ({ kind, name }: KeyInfo): boolean =>
    isPaged || kind === 'alias' || byName.get(`${kind} ${name}`)?.length !== 1
  const remove = async ({ id }: KeyInfo): Promise<void> => {
    await insi.keys.delete(id)
    reload()
  }
  return (
    <>
      <p class="dim">
        Give each app its own API key with only the permissions it needs. Its use appears here within a minute. Never
        put an API key in a web page. Give the page a token instead.
      </p>
      <div class="bar">
        <Search label="Find by name or ID" value={find} onInput={(text) => replace({ page: 'keys', find: text })} />
        <NewApiKey onChange={reload} />
      </div>
      <Shown of={loaded} what="API keys" />
      {loaded.value?.keys.length === 0 && (
        <Empty title={after === undefined ? `No API key matches “${find}”.` : 'There are no more API keys.'} />
      )}
      {keys.length > 0 && (
        <Table label="API keys" columns={['Name', 'Permissions', 'Last used', 'Expires']} hasActions hasCards>
          {keys.map((key) => (
            <tr key={key.id}>
              <td title={key.id}>
                {key.kind === 'entity' ? (
                  <em>{key.name.startsWith('chosen') ? 'the chosen API key' : 'the tenant’s first API key'}</em>
                ) : (
                  nameText(key.name) || <em>an alias</em>
                )}
                {needsId(key) && <small class="note dim">Key ID {key.id}</small>}
              </td>
              <td>
                {(key.allow ?? [key]).map((rule) => (
                  <div>
                    {rule.permissions?.join(', ') ?? 'everything'}
                    {restrictionsOf({ ...rule, permissions: rule.permissions ?? [] }).map((text) => (
                      <small key={text} class="note dim">
                        {nameText(text)}
                      </small>
                    ))}
                  </div>
                ))}
              </td>
              <td data-title="Last used">{key.lastUsedAt === null ? 'never' : periodText(key.lastUsedAt)}</td>
              <td data-title="Expires">{key.expiresAt === null ? 'never' : time(key.expiresAt)}</td>
              <td>
                {key.kind === 'entity' ? null : (
                  <FormButton
                    label="Delete"
                    class="small secondary outline"
                    title={`Delete the API key “${key.name || key.id}”?`}
                    isDangerous
                    action={() => remove(key)}
                  >
                    <p>
                      Everything that uses it stops working immediately. So do the API keys that it has replaced. This
                      cannot be undone.
                    </p>
                  </FormButton>
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      <div class="bar">
        {after !== undefined && (
          <Button label="Previous" class="secondary" onClick={() => setPaging({ find, starts: starts.slice(0, -1) })} />
        )}
        {next !== null && (
          <Button label="Next" class="secondary" onClick={() => setPaging({ find, starts: [...starts, next] })} />
        )}
      </div>
    </>
  )
}

/** The cluster only records the hour in which an API key was used. */
export function periodText(start: string): string {
  const format = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' })
  return format.formatRange(Date.parse(start), Date.parse(start) + KEY_USE_RESOLUTION_MS)
}

function restrictionsOf(rule: RuleInfo): string[] {
  const { maxUploadBytes, maxValueBytes, uploadTypes } = rule
  const only = (label: string, texts: readonly string[] | null | undefined, noun: string) =>
    texts && (texts.length === 0 ? `no ${noun}` : `only ${label} ${texts.map(quotedIfNeeded).join(', ')}`)
  const scope = (label: string, texts: readonly string[] | null | undefined, noun: string) =>
    texts === null ? (rule.keyPrefixes ?? rule.topics) && `all ${noun}` : only(label, texts, noun)
  const spaces = spacesOf(rule)
  return [
    spaces.length > 0 && `only ${spaces.join(', ')}`,
    scope('keys that start with', scopeOf(rule, 'keyPrefixes'), 'keys'),
    scope('the topics', scopeOf(rule, 'topics'), 'topics'),
    typeof maxValueBytes === 'number' && `only values and events up to ${sizeText(maxValueBytes)}`,
    only('files of the types', uploadTypes, 'uploads'),
    typeof maxUploadBytes === 'number' && `only files up to ${sizeText(maxUploadBytes)}`,
  ].filter((text) => typeof text === 'string')
}

/** What the API key may use. Empty if there is no restriction. */
function spacesOf({ spaces }: RuleInfo): string[] {
  if (!spaces || spaces.length === SPACES.length) return []
  return spaces.length === 0 ? ['events'] : SPACES.filter((one) => spaces.includes(one)).map((one) => SPACE_NAMES[one])
}

/** Each line exactly as it was typed. Undefined means no restriction, so only an empty field gives that. */
function linesOf(text: string, label: string): string[] | undefined {
  if (text === '') return undefined
  const lines = text.split(/\r?\n/).filter((line) => line !== '')
  if (lines.length === 0) throw new Error(`“${label}” has only empty lines. Enter something, or clear the field.`)
  return lines
}

function NewApiKey({ onChange }: { readonly onChange: () => void }) {
  const create = async (field: Fields, { insi }: Work) => {
    const ttlMs = amountOf(field, TTL)
    const permissions = PERMISSIONS.filter((one) => field(one) !== '')
    if (permissions.length === 0) throw new Error('Choose what it may do.')
    const [keyPrefixes, topics] = [linesOf(field('prefixes'), PREFIXES_LABEL), linesOf(field('topics'), TOPICS_LABEL)]
    requirePlainPrefixes(keyPrefixes)
    const rule = { permissions, keyPrefixes: keyPrefixes ?? null, topics: topics ?? null }
    const unscoped = (keyPrefixes ?? topics) && permissionWithoutScope(rule, topics ? 'keyPrefixes' : 'topics')
    if (unscoped)
      throw new Error(
        `To ${MEANINGS[unscoped]}, it needs ${topics ? 'prefixes' : 'topics'}. Enter some, or clear that box.`,
      )
    const spaces = SPACES.filter((one) => field(one) !== '')
    const maxValueBytes = amountOf(field, VALUE_SIZE)
    const options = {
      ...(maxValueBytes === null ? {} : { maxValueBytes }),
      ...(keyPrefixes === undefined ? {} : { keyPrefixes }),
      ...(topics === undefined ? {} : { topics }),
      ...(ttlMs === null ? {} : { ttlMs }),
    }
    const { id, key } = await insi.keys.create(field('name'), { permissions, spaces, ...options })
    onChange()
    return (
      <WhileValid
        exists={async (signal) => (await insi.keys.list({ search: id, signal })).some((one) => one.id === id)}
      >
        Copy the new API key now, because it is only shown once. It is for {nameText(field('name'))}:{' '}
        <KeyText apiKey={key} />
      </WhileValid>
    )
  }
  return (
    <FormButton label="New API key" submit="Create" action={create}>
      <LabeledInput label="Name" name="name" required placeholder="What it is for, such as billing" autofocus />
      <fieldset>
        <legend>It may</legend>
        {PERMISSIONS.map((one) => (
          <label key={one}>
            <input type="checkbox" name={one} defaultChecked={one === 'read'} /> {MEANINGS[one]}
          </label>
        ))}
      </fieldset>
      <fieldset>
        <legend>It may use</legend>
        {SPACES.map((one) => (
          <label key={one}>
            <input type="checkbox" name={one} defaultChecked /> {SPACE_NAMES[one]}
          </label>
        ))}
      </fieldset>
      <label>
        {PREFIXES_LABEL}
        <textarea name="prefixes" rows={2} placeholder="One prefix per line" spellcheck={false} />
      </label>
      <label>
        {TOPICS_LABEL}
        <textarea name="topics" rows={2} placeholder="One topic per line, or > for all" spellcheck={false} />
      </label>
      <AmountField of={VALUE_SIZE} placeholder="unlimited" />
      <AmountField of={TTL} placeholder="never" />
    </FormButton>
  )
}
