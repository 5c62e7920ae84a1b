// Lists tenants with their usage, and with the actions that the user may take.
import { useState } from 'preact/hooks'
import { sizeText } from '../../client/monitoring.ts'
import type { EntityInsight } from '../../contract/insight-routes.ts'
import { KEYS, LIMIT_ROUTES, TENANT_RESTORE, limitWarnings } from '../../contract/tenant-routes.ts'
import { linkTo, open, replace, useView } from '../address.ts'
import { nameText, number } from '../format.ts'
import { Shown, useLoaded } from '../loaded.tsx'
import { Button, Empty, Table, UsageMeter } from '../parts.tsx'
import { mayCall } from '../session.ts'
import type { PageProps } from '../session.ts'
import { Restore } from './restore.tsx'
import { Search } from './search.tsx'
import { Deletion, KeyReplacement, NewTenant, Quotas, ROW_BUTTON } from './tenant-actions.tsx'
import type { TenantProps } from './tenant-actions.tsx'
import { allTenants, keyIdOf } from './tenant-lookup.ts'

const PAGE_TENANTS = 50
const REFRESH_MS = 3_000
const RESOURCES = [
  ['diskBytes', 'Disk', sizeText],
  ['memoryBytes', 'Cache', sizeText],
  ['events', 'Events in 24 h', number],
  ['subscribers', 'Subscribers', number],
] as const

export function TenantsPage({ identity }: PageProps) {
  const { sort = 'diskBytes', find = '' } = useView()
  const loaded = useLoaded((signal) => allTenants(identity, signal), [], { refreshMs: REFRESH_MS })
  const [shownCount, setShownCount] = useState(PAGE_TENANTS)
  const list = (all: readonly EntityInsight[]) => {
    const found = all.filter(({ name }) => name.toLowerCase().includes(find.toLowerCase()))
    if (found.length === 0 && find !== '') return <Empty title={`No name contains “${find}”.`} />
    if (found.length === 0)
      return (
        <Empty title="There are no tenants yet.">
          <p>Each app or customer gets its own data, API keys and quotas.</p>
        </Empty>
      )
    const byName = Map.groupBy(found, ({ name }) => name)
    const shown = found.toSorted((one, other) => compare(one, other, sort)).slice(0, shownCount)
    return (
      <div class="tenants">
        <Table label="Tenants" columns={['Name', ...RESOURCES.map(([, title]) => title)]} hasActions hasCards>
          {shown.map((tenant) => (
            <TenantRow
              key={tenant.scopeUuid}
              identity={identity}
              tenant={tenant}
              sharesName={byName.get(tenant.name)?.length !== 1}
              onChange={loaded.reload}
            />
          ))}
        </Table>
        {found.length > shownCount ? (
          <Button label="Show more" class="secondary" onClick={() => setShownCount(shownCount + PAGE_TENANTS)} />
        ) : null}
      </div>
    )
  }
  return (
    <>
      <div class="bar">
        <Search label="Find tenants" value={find} onInput={(text) => replace({ page: 'tenants', sort, find: text })} />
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
        {mayCall(identity, KEYS.create) && <NewTenant onChange={loaded.reload} />}
        {mayCall(identity, TENANT_RESTORE) && <Restore onChange={loaded.reload} />}
      </div>
      <Shown of={loaded} what="tenants">
        {list}
      </Shown>
    </>
  )
}

/** Names in alphabetical order, and numbers from the highest. */
function compare(one: EntityInsight, other: EntityInsight, sort: string): number {
  const resource = RESOURCES.find(([name]) => name === sort)?.[0]
  if (resource === undefined) return one.name.localeCompare(other.name)
  return other.usage.usage[resource] - one.usage.usage[resource]
}

function TenantRow({ identity, sharesName, ...props }: TenantProps & PageProps & { readonly sharesName: boolean }) {
  const isRoot = identity.kind === 'root'
  const { createdBy, name, scopeUuid, serviceAccounts, status, token, usage } = props.tenant
  return (
    <tr>
      <td>
        {status === 'active' && isRoot ? (
          <a href={linkTo({ page: 'usage', tenant: scopeUuid })}>{nameText(name)}</a>
        ) : (
          nameText(name)
        )}
        {createdBy !== 'root' && <small class="dim"> created by {nameText(createdBy)}</small>}
        {sharesName && <small class="note dim">Key ID {keyIdOf(token)}</small>}
        {serviceAccounts?.map((account) => (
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
          mayCall(identity, LIMIT_ROUTES.set) && <Quotas {...props} />
        ) : (
          <>
            <Button label="Activity" class={ROW_BUTTON} onClick={() => open({ page: 'activity', tenant: scopeUuid })} />
            <Quotas {...props} />
            <KeyReplacement {...props} />
            <Restore {...props} />
            <Deletion {...props} />
          </>
        )}
      </td>
    </tr>
  )
}
