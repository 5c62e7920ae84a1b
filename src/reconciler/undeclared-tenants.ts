// Names the tenants that the chart's values do not list, for the status. Has no side effects.
import { visibleText } from '../base/visible-text.ts'
import type { EntityInsight } from '../contract/insight-routes.ts'
import type { TenantList } from './tenant-list.ts'

/** A cluster can have thousands, and a ConfigMap holds only 1 MiB. */
export const NAMES_MAX = 50

/** Names can repeat, so a tenant that only has the name of a listed one counts too. */
export function undeclaredText(records: readonly EntityInsight[], list: TenantList | null): string {
  const { deleted = [], tenants = [] } = list ?? {}
  const listedNames = new Set([...tenants.map(({ name }) => name), ...deleted])
  const listedIds = new Set(tenants.map(({ id }) => id?.toLowerCase()))
  const names = records
    .filter(({ declared, keyUuid, name }) => !listedIds.has(keyUuid) && !(declared === true && listedNames.has(name)))
    .map(({ name }) => name)
    .toSorted()
  const rest = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : ''
  return visibleText(names.slice(0, NAMES_MAX).join(', ')) + rest
}
