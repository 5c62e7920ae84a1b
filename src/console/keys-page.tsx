// Lists, creates and deletes a tenant's API keys.
import { useState } from 'preact/hooks'
import { quotedIfNeeded, requirePlainPrefixes, scopeOf } from '../client/keys.ts'
import type { KeyInfo, RuleInfo } from '../client/keys.ts'
import { sizeText } from '../client/monitoring.ts'
import { PERMISSIONS, SPACES, permissionWithoutScope } from '../contract/grant.ts'
import { KEY_USE_RESOLUTION_MS } from '../contract/limits.ts'
import { nameText, typedDurationMs, time } from './format.ts'
import { CopyButton, LabeledInput, FormButton, Problem, Table, useLoaded } from './parts.tsx'
import { insi } from './session.ts'

const MEANINGS = {
  read: 'get, list and watch keys',
  write: 'change and delete keys',
  publish: 'publish events',
  subscribe: 'receive events',
  manage: 'manage API keys',
} as const
const SPACE_NAMES = { value: 'values', cache: 'the cache', blob: 'files' } as const

export function ApiKeysPage() {
  const { error, reload, value: keys = [] } = useLoaded((signal) => insi.keys.list({ signal }), [])
  const [created, setCreated] = useState<string | null>(null)
  const byName = Map.groupBy(keys, ({ kind, name }) => `${kind} ${name}`)
  const needsId = ({ kind, name }: KeyInfo): boolean => kind === 'alias' || byName.get(`${kind} ${name}`)?.length !== 1
  const remove = async ({ id }: KeyInfo): Promise<void> => {
    await insi.keys.delete(id)
    if (created?.startsWith(id) === true) setCreated(null)
    reload()
  }
  return (
    <>
      <div class="bar">
        <p class="dim">
          Give each app its own API key with only the permissions it needs. Its use appears here within a minute. Never
          put an API key in a web page. Give the page a token instead.
        </p>
        <NewApiKey
          onDone={(key) => {
            setCreated(key)
            reload()
          }}
        />
      </div>
      <Problem error={error} />
      {created === null ? null : (
        <p role="status" class="notice">
          Copy the new API key now, because it is only shown once: <code>{created}</code> <CopyButton text={created} />
        </p>
      )}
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
    </>
  )
}

/** The cluster only records the hour in which an API key was used. */
export function periodText(start: string): string {
  const format = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' })
  return format.formatRange(Date.parse(start), Date.parse(start) + KEY_USE_RESOLUTION_MS)
}

export function typedTtlMs(text: string): number | null {
  const ttlMs = typedDurationMs(text)
  if (ttlMs === undefined) throw new Error('Enter the time as a number and a unit, such as 12h or 30d.')
  return ttlMs
}

function restrictionsOf(rule: RuleInfo): string[] {
  const { maxUploadBytes, uploadTypes } = rule
  const only = (label: string, texts: readonly string[] | null | undefined, noun: string) =>
    texts && (texts.length === 0 ? `no ${noun}` : `only ${label} ${texts.map(quotedIfNeeded).join(', ')}`)
  const scope = (label: string, texts: readonly string[] | null | undefined, noun: string) =>
    texts === null ? (rule.keyPrefixes ?? rule.topics) && `all ${noun}` : only(label, texts, noun)
  const spaces = spacesOf(rule)
  return [
    spaces.length > 0 && `only ${spaces.join(', ')}`,
    scope('keys that start with', scopeOf(rule, 'keyPrefixes'), 'keys'),
    scope('the topics', scopeOf(rule, 'topics'), 'topics'),
    only('files of the types', uploadTypes, 'uploads'),
    typeof maxUploadBytes === 'number' && `only files up to ${sizeText(maxUploadBytes)}`,
  ].filter((text) => typeof text === 'string')
}

/** What the API key may use. Empty if there is no restriction. */
function spacesOf({ spaces }: RuleInfo): string[] {
  if (!spaces || spaces.length === SPACES.length) return []
  return spaces.length === 0 ? ['events'] : SPACES.filter((one) => spaces.includes(one)).map((one) => SPACE_NAMES[one])
}

function NewApiKey({ onDone }: { readonly onDone: (key: string) => void }) {
  const listOf = (text: string): string[] | undefined => {
    const parts = text.split(/\r?\n/).filter((part) => part !== '')
    return parts.length === 0 ? undefined : parts
  }
  const create = async (field: (name: string) => string): Promise<void> => {
    const ttlMs = typedTtlMs(field('ttl'))
    const permissions = PERMISSIONS.filter((one) => field(one) !== '')
    const [keyPrefixes, topics] = [listOf(field('prefixes')), listOf(field('topics'))]
    requirePlainPrefixes(keyPrefixes)
    const rule = { permissions, keyPrefixes: keyPrefixes ?? null, topics: topics ?? null }
    const unscoped = (keyPrefixes ?? topics) && permissionWithoutScope(rule, topics ? 'keyPrefixes' : 'topics')
    if (unscoped)
      throw new Error(
        `To ${MEANINGS[unscoped]}, it needs ${topics ? 'prefixes' : 'topics'}. Enter some, or clear that box`,
      )
    const spaces = SPACES.filter((one) => field(one) !== '')
    const options = {
      ...(keyPrefixes === undefined ? {} : { keyPrefixes }),
      ...(topics === undefined ? {} : { topics }),
      ...(ttlMs === null ? {} : { ttlMs }),
    }
    onDone((await insi.keys.create(field('name'), { permissions, spaces, ...options })).key)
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
        Only keys that start with
        <textarea name="prefixes" rows={2} placeholder="One prefix per line" spellcheck={false} />
      </label>
      <label>
        Only these topics
        <textarea name="topics" rows={2} placeholder="One topic per line, or > for all" spellcheck={false} />
      </label>
      <LabeledInput label="Expires in" name="ttl" placeholder="never" />
    </FormButton>
  )
}
