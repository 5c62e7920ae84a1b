// Lists tenants with their usage. Root and admins also manage them here.
import { useState } from 'preact/hooks'
import type { CreatedEntity } from '../../client/tenants.ts'
import type { EntityInsight } from '../../contract/insight-routes.ts'
import { sizeText, declaredLimitsText } from '../../client/monitoring.ts'
import { KEY_ID_CHARS } from '../../contract/limits.ts'
import { KEYS, LIMIT_ROUTES, limitWarnings } from '../../contract/tenant-routes.ts'
import type { RestoredTenant } from '../../contract/tenant-routes.ts'
import { linkTo, open, replace, useView } from '../address.ts'
import { nameText, number, time } from '../format.ts'
import {
  Button,
  CopyButton,
  Empty,
  LabeledInput,
  Filter,
  FormButton,
  Problem,
  Table,
  useLoaded,
  Dialog,
  FactList,
  UsageMeter,
  useInterval,
} from '../parts.tsx'
import { insi, mayCall } from '../session.ts'
import type { PageProps } from '../session.ts'

const PAGE_TENANTS = 50
const RESOURCES = [
  ['diskBytes', 'Disk', sizeText],
  ['memoryBytes', 'Cache', sizeText],
  ['events', 'Events in 24 h', number],
  ['subscribers', 'Subscribers', number],
] as const
const MIB = 1024 * 1024
const LIMIT_FIELDS = [
  ['diskBytes', 'Disk (MiB)', MIB],
  ['memoryBytes', 'Cache (MiB)', MIB],
  ['eventsPerDay', 'Events in 24 hours', 1],
  ['subscribers', 'Subscribers', 1],
] as const

export function TenantsPage({ identity }: PageProps) {
  const { sort = 'diskBytes', find = '' } = useView()
  const { error, reload, value: page } = useLoaded((signal) => insi.insight.entities({ limit: 0, signal }), [])
  const [shownCount, setShownCount] = useState(PAGE_TENANTS)
  const found = (page?.entities ?? []).filter(({ name }) => name.toLowerCase().includes(find.toLowerCase()))
  const tenants = found.toSorted((one, other) => compare(one, other, sort))
  const byName = Map.groupBy(found, ({ name }) => name)
  const [created, setCreated] = useState<CreatedEntity | null>(null)
  const create = async (field: (name: string) => string): Promise<void> => {
    setCreated(await insi.entities.create(field('name')))
    reload()
  }
  return (
    <>
      <div class="bar">
        <Filter
          label="Find tenants"
          placeholder="Find tenants"
          value={find}
          onChange={(text) => replace({ page: 'tenants', sort, find: text })}
        />
        <label>
          Sort by{' '}
          <select
            value={sort}
            onChange={({ currentTarget }) => open({ page: 'tenants', sort: currentTarget.value, find })}
          >
            {RESOURCES.map(([resource, title]) => (
              <option key={resource} value={resource}>
                {title}
              </option>
            ))}
            <option value="name">Name</option>
          </select>
        </label>
        {mayCall(identity, KEYS.create) && (
          <FormButton label="New tenant" submit="Create" action={create}>
            <LabeledInput label="Name of the app or customer" name="name" required autofocus />
          </FormButton>
        )}
      </div>
      {created === null ? null : (
        <p role="status" class="notice">
          Its API key is <code>{created.key}</code> <CopyButton text={created.key} />
          {created.sameName === undefined ? null : ' Another tenant has the same name. They do not share data.'}
        </p>
      )}
      <Problem error={error} />
      {tenants.length > 0 ? (
        <Table label="Tenants" columns={['Name', ...RESOURCES.map(([, title]) => title)]} hasActions hasCards>
          {tenants.slice(0, shownCount).map((tenant) => (
            <TenantRow
              identity={identity}
              key={tenant.keyUuid}
              entity={tenant}
              sharesName={byName.get(tenant.name)?.length !== 1}
              onChange={reload}
            />
          ))}
        </Table>
      ) : page === undefined ? null : find !== '' ? (
        <Empty title={`No name contains “${find}”.`} />
      ) : (
        <Empty title="There are no tenants yet.">
          <p>Each app or customer gets its own data, API keys and quotas.</p>
        </Empty>
      )}
      {tenants.length > shownCount ? (
        <Button label="Show more" class="secondary" onClick={() => setShownCount(shownCount + PAGE_TENANTS)} />
      ) : null}
    </>
  )
}

/** Names in alphabetical order, and numbers from the highest. */
function compare(one: EntityInsight, other: EntityInsight, sort: string): number {
  const resource = RESOURCES.find(([name]) => name === sort)?.[0]
  if (resource === undefined) return one.name.localeCompare(other.name)
  return other.usage.usage[resource] - one.usage.usage[resource]
}

interface TenantProps {
  readonly entity: EntityInsight
  readonly onChange: () => void
}

function TenantRow({
  entity,
  identity,
  onChange,
  sharesName,
}: TenantProps & PageProps & { readonly sharesName: boolean }) {
  const isRoot = identity.kind === 'root'
  const { createdBy, name, status, token, usage } = entity
  return (
    <tr>
      <td>
        {status === 'active' && isRoot ? (
          <a href={linkTo({ page: 'usage', tenant: entity.scopeUuid })}>{nameText(name)}</a>
        ) : (
          nameText(name)
        )}
        {createdBy !== 'root' && <small class="dim"> created by {nameText(createdBy)}</small>}
        {sharesName && <small class="note dim">Key ID {token.slice(0, KEY_ID_CHARS)}</small>}
        {entity.serviceAccounts?.map((account) => (
          <small key={`${account.namespace}/${account.name}`} class="note dim">
            ServiceAccount {account.namespace}/{account.name}: {account.permissions.join(', ')}
          </small>
        ))}
        {limitWarnings(usage.limits, usage.usage).map((warning) => (
          <p key={warning} class="problem">
            {warning}
          </p>
        ))}
      </td>
      {RESOURCES.map(([resource, title, format]) => (
        <td key={resource} data-title={title}>
          <UsageMeter title={title} resource={resource} of={usage} format={format} />
        </td>
      ))}
      <td class="buttons">
        {status !== 'active' ? (
          <span class="dim">{status === 'deleting' ? 'being deleted' : 'being restored'}</span>
        ) : !isRoot ? (
          mayCall(identity, LIMIT_ROUTES.set) && <Limits entity={entity} onChange={onChange} />
        ) : (
          <>
            <Button
              label="Activity"
              class="small secondary outline"
              onClick={() => open({ page: 'activity', tenant: entity.scopeUuid })}
            />
            <Limits entity={entity} onChange={onChange} />
            <Restore entity={entity} onChange={onChange} />
            <Deletion entity={entity} onChange={onChange} />
          </>
        )}
      </td>
    </tr>
  )
}

function Limits({ entity, onChange }: TenantProps) {
  const { name, token, usage } = entity
  const undoing = declaredLimitsText(entity, nameText(name))
  const save = async (field: (name: string) => string): Promise<void> => {
    const limits = LIMIT_FIELDS.map(([resource, , unit]) => {
      const text = field(resource)
      return [resource, text === '' ? null : Math.round(Number(text) * unit)] as const
    })
    await insi.limits.set(token, Object.fromEntries(limits))
    onChange()
  }
  return (
    <FormButton label="Quotas" class="small secondary outline" title={`Quotas of ${name}`} submit="Save" action={save}>
      {undoing === undefined ? null : <p class="problem">{undoing}</p>}
      {LIMIT_FIELDS.map(([resource, title, unit]) => {
        const limit = usage.limits[resource]
        const shown = limit === null ? '' : String(limit / unit)
        const attributes = { type: 'number', min: 0, step: 'any', placeholder: 'unlimited' } as const
        return <LabeledInput key={resource} label={title} name={resource} {...attributes} defaultValue={shown} />
      })}
    </FormButton>
  )
}

function Deletion({ entity: { name, token }, onChange }: TenantProps) {
  const remove = async (field: (name: string) => string): Promise<void> => {
    if (field('name') !== name) throw new Error("This is not the tenant's name.")
    await insi.entities.delete(token)
    onChange()
  }
  return (
    <FormButton
      label="Delete"
      class="small secondary outline"
      title={`Delete ${name}?`}
      submit="Delete everything"
      isDangerous
      action={remove}
    >
      <p>
        Its key ID is <code>{token.slice(0, KEY_ID_CHARS)}</code>.
      </p>
      <LabeledInput
        label="This deletes all of its data and API keys, and cannot be undone. To confirm, enter its name."
        name="name"
        required
        autocomplete="off"
        autofocus
      />
    </FormButton>
  )
}

const PROGRESS_INTERVAL_MS = 1_000
const CONFIRM = "Everything written since the backup will be lost. To confirm, enter the tenant's name."

function Restore({ entity: { keyUuid, name }, onChange }: TenantProps) {
  const [backup, setBackup] = useState<File | null>(null)
  const [isInPlace, setInPlace] = useState(false)
  const [restored, setRestored] = useState<RestoredTenant | null>(null)
  const restore = async (field: (name: string) => string): Promise<void> => {
    if (backup === null) return
    if (isInPlace && field('name') !== name) throw new Error("This is not the tenant's name.")
    // Several tenants can have the same name, and the data of one must never replace that of another.
    const [source, target] = isInPlace ? [keyUuid, {}] : [name, { as: field('name') }]
    setRestored(await insi.cluster.restoreEntity(source, backup, target))
  }
  const finish = (): void => {
    setRestored(null)
    onChange()
  }
  return (
    <>
      <FormButton
        label="Restore"
        class="small secondary outline"
        title={`Restore ${name}`}
        isDangerous={isInPlace}
        action={restore}
        progress={<Progress />}
        onClose={() => setInPlace(false)}
      >
        <LabeledInput
          label="Backup of the cluster"
          type="file"
          required
          accept=".insi"
          onChange={({ currentTarget }) => setBackup(currentTarget.files?.[0] ?? null)}
        />
        <fieldset>
          <legend class="hidden">Where to restore it</legend>
          <label>
            <input type="radio" name="place" checked={!isInPlace} onChange={() => setInPlace(false)} />
            Next to it, as a new tenant
          </label>
          <label>
            <input type="radio" name="place" checked={isInPlace} onChange={() => setInPlace(true)} />
            In its place
          </label>
        </fieldset>
        <LabeledInput
          key={String(isInPlace)}
          label={isInPlace ? CONFIRM : 'Name of the new tenant'}
          name="name"
          required
          autocomplete="off"
          defaultValue={isInPlace ? '' : `${name}-restored`}
        />
      </FormButton>
      {restored === null ? null : <Result restored={restored} onClose={finish} />}
    </>
  )
}

/** The cluster restores one tenant at a time, so the usage of that tenant shows the progress. */
function Progress() {
  const { reload, value } = useLoaded((signal) => insi.insight.entities({ signal }), [])
  useInterval(reload, PROGRESS_INTERVAL_MS)
  const usage = value?.entities.find(({ status }) => status === 'restoring')?.usage.usage
  const restoredBytes = (usage?.diskBytes ?? 0) + (usage?.memoryBytes ?? 0)
  return <p role="status">Keep this page open. Restored so far: {sizeText(restoredBytes)}</p>
}

function Result({ onClose, restored }: { readonly restored: RestoredTenant; readonly onClose: () => void }) {
  const { exceedsLimits, key, name, warning } = restored
  const lostCount = restored.lostValues + restored.lostFiles
  return (
    <Dialog title={`${name} is restored`} onClose={onClose}>
      {key === null ? null : (
        <p class="notice">
          Its API key is <code>{key}</code> <CopyButton text={key} />
        </p>
      )}
      <FactList
        facts={[
          ['Backup', time(restored.backupCreatedAt)],
          ['Values', number(restored.values)],
          ['Cache entries', number(restored.cacheEntries)],
          ['Files', number(restored.files)],
          ['Size', sizeText(restored.diskBytes + restored.memoryBytes)],
          ...(lostCount === 0 ? [] : [['Damaged before the backup', number(lostCount)] as const]),
        ]}
      />
      {exceedsLimits ? <p>It exceeds its quotas, so it can only delete data until you raise them.</p> : null}
      {warning === undefined ? null : <p>{warning}</p>}
    </Dialog>
  )
}
