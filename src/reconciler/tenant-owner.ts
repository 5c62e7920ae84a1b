// Decides who may have a tenant's data, and which release may write its Secret. The answer is stored with the tenant, so it is part of
// backups. Has no side effects.
//
//   owner:  release,namespace[,namespace]          release:  <StatefulSet>.<its namespace>
import type { EntityInsight } from '../contract/insight-routes.ts'
import type { ListedAccount } from '../contract/service-accounts.ts'
import type { Tenant } from './tenant-list.ts'

type Ownership = Pick<EntityInsight, 'accountNamespaces' | 'movedFrom' | 'owner' | 'unlisted'>
type Accounts = { readonly serviceAccounts?: readonly ListedAccount[] }

/** All are namespaces. `movedFrom` can name any of the owners, and the status suggests the first. */
interface Stranger {
  readonly owners: readonly string[]
  readonly stranger: string
}

/** A team can write anything into its Secret, and the status shows this part. */
const RELEASE_IN_URL = /^https?:\/\/([a-z\d-]{1,63}\.[a-z\d-]{1,63})\.svc\./

const namespaceOf = (release: string): string => release.slice(release.lastIndexOf('.') + 1)

/** Without a tenant, the data belongs to the namespace of the release. */
export function ownerOf(release: string, tenant?: Tenant): string {
  const own = namespaceOf(release)
  const [first = own, ...others] = [tenant?.secret, tenant?.keyFrom].flatMap((one) => one?.namespace ?? [])
  // The release's namespace has the root key anyway, so a chosen key may always come from there.
  return [release, first, ...others.filter((one) => one !== own && one !== first)].join()
}

/** The owners that the tenant can have in a backup, because the values allow it to take their data. */
export function possibleOwnersOf(release: string, tenant: Tenant): string[] {
  return [release, tenant.secret?.takeFrom ?? []]
    .flat()
    .flatMap((one) => [ownerOf(one, tenant), ...(tenant.movedFrom ? [`${one},${tenant.movedFrom}`] : [])])
}

/** Whether a tenant's Secret has an API key from this release. */
export function isFilledBy(release: string, { password = '', url = '' }: Readonly<Record<string, string>>): boolean {
  return password !== '' && RELEASE_IN_URL.exec(url)?.[1] === release
}

/** Why the tenant's Secret must be left alone, or null. `url` is the one in the Secret, and `owner` is empty for a new tenant. */
export function foreignSecret(release: string, { name, secret }: Tenant, owner: string, url = ''): string | null {
  if (secret === undefined) return null
  const [earlier = ''] = secret.namespace === namespaceOf(release) ? [] : owner.split(',')
  // An empty Secret can belong to the release that this one is a copy of.
  const writer = RELEASE_IN_URL.exec(url)?.[1] ?? earlier
  if (['', release, secret.takeFrom].includes(writer)) return null
  return (
    `the Secret ${secret.namespace}/${secret.name} was left alone, because it belongs to ${writer}. ` +
    `If this release replaces that one, set tenants.${name}.secret.takeFrom=${writer}`
  )
}

/** Why the tenant's data must not go to the namespaces in the values, or null. */
export function foreignData(release: string, tenant: Tenant, stored: Ownership = {}): string | null {
  const { movedFrom = '', name } = tenant
  // A namespace can remain one of the accounts' after a move, so the same value must not allow a second one.
  const isUsedUp = movedFrom === stored.movedFrom && teamsOf(stored).length > 0
  const found = [strangerBySecrets(release, tenant, stored), strangerByAccounts(release, tenant, stored)].find(
    (one) => one !== null && (isUsedUp || !one.owners.includes(movedFrom)),
  )
  if (!found) return null
  const [owner] = found.owners
  const first = isUsedUp && owner === movedFrom ? 'apply the values without the earlier movedFrom, and then ' : ''
  return (
    `its data belongs to the namespace ${owner}. ` +
    `To give it to ${found.stranger}, ${first}set tenants.${name}.movedFrom=${owner}. Otherwise, choose another name`
  )
}

/** What to store once the tenant may have the data. Removing all accounts does not free the data for another team. */
export function accountNamespacesOf(
  tenant: Accounts,
  { accountNamespaces = [], unlisted }: Ownership,
): readonly string[] {
  const named = namespacesOfAccounts(tenant)
  return named.length > 0 || unlisted === true ? named : accountNamespaces
}

const namespacesOfAccounts = ({ serviceAccounts = [] }: Accounts): string[] => [
  ...new Set(serviceAccounts.map(({ namespace }) => namespace)),
]

/** The namespace of the release that stored `owner`, if the tenant's Secret was there too. Such a Secret does not say whose data it is. */
function homeOf({ owner = '' }: Ownership): string | undefined {
  const [release = '', first] = owner.split(',')
  return first === namespaceOf(release) ? first : undefined
}

/** The namespaces that own the data through their accounts. */
const teamsOf = (stored: Ownership): readonly string[] =>
  homeOf(stored) === undefined ? [] : (stored.accountNamespaces ?? [])

/** A listed tenant can change its accounts as long as one of its namespaces stays. One that was removed from the values can gain none. */
function strangerByAccounts(release: string, tenant: Tenant, stored: Ownership): Stranger | null {
  const [home, own] = [homeOf(stored), namespaceOf(release)]
  if (home === undefined || ownerOf(release, tenant).split(',')[1] !== own) return null
  const [had, wanted] = [teamsOf(stored), namespacesOfAccounts(tenant)]
  // What belonged to the namespace of a release follows it into another one.
  const isAmong = (owners: readonly string[], one: string) =>
    owners.includes(one) || (one === own && owners.includes(home))
  if (stored.unlisted === true) {
    // Without accounts, the data belongs to the namespace of the Secret.
    const owners = had.length > 0 ? had : [home]
    const stranger = (wanted.length > 0 ? wanted : [own]).find((one) => !isAmong(owners, one))
    return stranger === undefined ? null : { owners, stranger }
  }
  const [stranger] = wanted
  if (stranger === undefined || had.length === 0 || wanted.some((one) => isAmong(had, one))) return null
  return { owners: had, stranger }
}

function strangerBySecrets(release: string, tenant: Tenant, stored: Ownership): Stranger | null {
  const [, first, ...others] = (stored.owner ?? '').split(',')
  if (first === undefined) return null
  // What belonged to the namespace of a release follows it into another one.
  const allowed = [first, ...others, ...(homeOf(stored) === undefined ? [] : [namespaceOf(release)])]
  const wanted = ownerOf(release, tenant).split(',').slice(1)
  const stranger = wanted.find((one) => !allowed.includes(one))
  if (stranger === undefined) return null
  const teams = teamsOf(stored)
  return { owners: teams.includes(stranger) ? [first, ...teams] : [...teams, first], stranger }
}
