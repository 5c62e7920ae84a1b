// The forms that create a tenant, change its quotas, replace its API keys and delete it.
import { useState } from 'preact/hooks'
import { declaredLimitsText } from '../../client/monitoring.ts'
import type { EntityInsight } from '../../contract/insight-routes.ts'
import { KEYS_PER_TENANT_MAX } from '../../contract/key-quota.ts'
import { KEY_OVERLAP_MS_DEFAULT } from '../../contract/limits.ts'
import type { Limits } from '../../contract/tenant-routes.ts'
import { saveFile } from '../download.ts'
import { AmountField, amountOf, changesOf } from '../fields.tsx'
import type { Amount, Fields } from '../fields.tsx'
import { duration, nameText, number } from '../format.ts'
import { FormButton } from '../forms.tsx'
import { Shown, useLoaded } from '../loaded.tsx'
import { KeyText, WhileValid } from '../new-key.tsx'
import { Button, LabeledInput } from '../parts.tsx'
import { useIdentity } from '../session.ts'
import type { Work } from '../work.tsx'
import { currentTenant, tenantKeyExists, tenantText } from './tenant-lookup.ts'

export const ROW_BUTTON = 'small secondary outline'

const QUOTAS: readonly Amount<keyof Limits>[] = [
  { name: 'diskBytes', label: 'Disk', kind: 'size' },
  { name: 'memoryBytes', label: 'Cache', kind: 'size' },
  { name: 'eventsPerDay', label: 'Events in 24 hours', kind: 'count' },
  { name: 'subscribers', label: 'Subscribers', kind: 'count' },
  { name: 'apiKeys', label: 'API keys', kind: 'count' },
  { name: 'dataRequestsPerSecond', label: 'Requests per second for values and cache', kind: 'count' },
  { name: 'eventRequestsPerSecond', label: 'Requests per second for events', kind: 'count' },
]
/** More new API keys than this come in a file. */
const SHOWN_KEYS_MAX = 20
const OVERLAP: Amount = { name: 'overlap', label: 'Old keys work for', kind: 'duration' }

export interface TenantProps {
  readonly tenant: EntityInsight
  readonly onChange: () => void
}

export function TenantKey({
  apiKey,
  insi,
  name,
}: Pick<Work, 'insi'> & { readonly apiKey: string; readonly name: string }) {
  return (
    <WhileValid exists={tenantKeyExists(insi, apiKey)}>
      The API key of {nameText(name)} is <KeyText apiKey={apiKey} />
    </WhileValid>
  )
}

export function NewTenant({ onChange }: Pick<TenantProps, 'onChange'>) {
  const create = async (field: Fields, { insi }: Work) => {
    const { key, name, sameName } = await insi.entities.create(field('name'))
    onChange()
    return (
      <>
        <TenantKey insi={insi} name={name} apiKey={key} />
        {sameName === undefined ? null : ' Another tenant has the same name. They do not share data.'}
      </>
    )
  }
  return (
    <FormButton label="New tenant" submit="Create" action={create}>
      <LabeledInput label="Name of the app or customer" name="name" required autofocus />
    </FormButton>
  )
}

export function Quotas({ onChange, tenant }: TenantProps) {
  const { name, scopeUuid } = tenant
  const undoing = declaredLimitsText(tenant, nameText(name))
  const save = async (field: Fields, { insi }: Work): Promise<void> => {
    const changes = changesOf(field, QUOTAS)
    if (Object.keys(changes).length === 0) return
    await currentTenant(insi, scopeUuid)
    await insi.limits.set(scopeUuid, changes)
    onChange()
  }
  return (
    <FormButton label="Quotas" class={ROW_BUTTON} title={`Quotas of ${name}`} submit="Save" action={save}>
      {undoing === undefined ? null : <p class="problem">{undoing}</p>}
      <QuotaFields scopeUuid={scopeUuid} />
    </FormButton>
  )
}

function QuotaFields({ scopeUuid }: { readonly scopeUuid: string }) {
  const { insi } = useIdentity()
  const loaded = useLoaded((signal) => insi.limits.of(scopeUuid, { signal }), [scopeUuid])
  return (
    <Shown of={loaded} what="quotas">
      {({ limits }) =>
        QUOTAS.map((one) => (
          <AmountField
            key={one.name}
            of={one}
            value={limits[one.name]}
            placeholder={one.name === 'apiKeys' ? number(KEYS_PER_TENANT_MAX) : 'unlimited'}
          />
        ))
      }
    </Shown>
  )
}

export function KeyReplacement({ onChange, tenant }: TenantProps) {
  const replace = async (field: Fields, { insi }: Work) => {
    const overlapMs = field('end') === 'now' ? 0 : amountOf(field, OVERLAP)
    if (overlapMs === null) throw new Error(`In “${OVERLAP.label}”, enter a time such as 1h.`)
    await currentTenant(insi, tenant.scopeUuid)
    const { hasChosenKey, key, name, otherKeys } = await insi.entities.rotate(tenant.scopeUuid, { overlapMs })
    onChange()
    return (
      <>
        <p>
          Copy the new API keys of {nameText(name)} now. The old ones{' '}
          {overlapMs === 0 ? 'no longer work' : `work for another ${duration(overlapMs)}`}.
        </p>
        <p>
          <TenantKey insi={insi} name={name} apiKey={key} />
        </p>
        {otherKeys.length > SHOWN_KEYS_MAX ? (
          <Button
            label={`Download the other ${number(otherKeys.length)} API keys`}
            onClick={() => saveFile('api-keys.json', JSON.stringify(otherKeys, null, 2))}
          />
        ) : (
          otherKeys.map((one) => (
            <p key={one.key}>
              {nameText(one.name) || 'An alias'}: <KeyText apiKey={one.key} />
            </p>
          ))
        )}
        {hasChosenKey && (
          <p class="problem">
            Its chosen API key still works. Change it where the tenant is declared. After a leak, then replace the keys
            again, because that key can get the new aliases.
          </p>
        )}
      </>
    )
  }
  return (
    <FormButton
      label="Replace keys"
      class={ROW_BUTTON}
      title={`Replace the API keys of ${tenant.name}`}
      isDangerous
      action={replace}
    >
      <p>
        This replaces all generated API keys and aliases of {tenantText(tenant)}. The new ones have the same rights.
        Tokens end with the keys that signed them.
      </p>
      <OverlapFields />
    </FormButton>
  )
}

function OverlapFields() {
  const [hasOverlap, setOverlap] = useState(false)
  return (
    <>
      <fieldset>
        <legend>The old keys stop working</legend>
        <label>
          <input type="radio" name="end" value="now" checked={!hasOverlap} onChange={() => setOverlap(false)} />
          At once, because one has leaked
        </label>
        <label>
          <input type="radio" name="end" value="later" checked={hasOverlap} onChange={() => setOverlap(true)} />
          Later, so that apps can switch
        </label>
      </fieldset>
      {hasOverlap && <AmountField of={OVERLAP} value={KEY_OVERLAP_MS_DEFAULT} placeholder="such as 1h" />}
    </>
  )
}

/** Asks for the name of a tenant that is about to lose its data. */
export function Confirmation({ warning }: { readonly warning: string }) {
  return (
    <LabeledInput label={`${warning} To confirm, enter its name.`} name="name" required autocomplete="off" autofocus />
  )
}

const asShown = (name: string): string => nameText(name).replaceAll(/\s+/g, ' ').trim()

/** Returns the tenant as it is now. Throws unless its name was entered. */
export async function confirmedTenant(field: Fields, { insi }: Work, scopeUuid: string): Promise<EntityInsight> {
  const tenant = await currentTenant(insi, scopeUuid)
  if (asShown(field('name')) !== asShown(tenant.name)) throw new Error("This is not the tenant's name.")
  return tenant
}

export function Deletion({ onChange, tenant }: TenantProps) {
  const remove = async (field: Fields, work: Work): Promise<void> => {
    await confirmedTenant(field, work, tenant.scopeUuid)
    await work.insi.entities.delete(tenant.scopeUuid)
    onChange()
  }
  return (
    <FormButton
      label="Delete"
      class={ROW_BUTTON}
      title={`Delete ${tenant.name}`}
      submit="Delete everything"
      isDangerous
      action={remove}
    >
      <p>This deletes {tenantText(tenant)} with all of its data and API keys.</p>
      <Confirmation warning="This cannot be undone." />
    </FormButton>
  )
}
