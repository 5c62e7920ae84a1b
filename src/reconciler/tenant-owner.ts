// Decides who may have a tenant's data, and which release may write its Secret. The answer is stored with the entity, so it is part of
// backups. Has no side effects.
//
//   owner:  release,namespace[,namespace]          release:  <StatefulSet>.<its namespace>
import type { EntityInsight } from '../contract/insight-routes.ts'
import type { Tenant } from './tenant-list.ts'

type Ownership = Pick<EntityInsight, 'accountNamespaces' | 'owner' | 'unlisted'>

/** Both are namespaces. */
interface Stranger {
  readonly owner: string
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
export function foreignData(release: string, tenant: Tenant, entity: Ownership = {}): string | null {
  const found = strangerBySecrets(release, tenant, entity.owner ?? '') ?? strangerByAccounts(release, tenant, entity)
  if (found === null) return null
  return (
    `its data belongs to the namespace ${found.owner}. ` +
    `To give it to ${found.stranger}, set tenants.${tenant.name}.movedFrom=${found.owner}. Otherwise, choose another name`
  )
}

/** What to store once the tenant may have the data. Removing all accounts does not free the data for another team. */
export function accountNamespacesOf(
  tenant: Tenant,
  { accountNamespaces = [], unlisted }: Ownership,
): readonly string[] {
  const named = namespacesOfAccounts(tenant)
  return named.length > 0 || unlisted === true ? named : accountNamespaces
}

const namespacesOfAccounts = ({ serviceAccounts = [] }: Tenant): string[] => [
  ...new Set(serviceAccounts.map(({ namespace }) => namespace)),
]

/**
 * A Secret in the release's namespace does not say whose data it is, so the accounts do. A listed tenant can gain or lose namespaces, but
 * not both at once. One that was removed from the values can gain none.
 */
function strangerByAccounts(release: string, tenant: Tenant, entity: Ownership): Stranger | null {
  const { accountNamespaces = [], owner = '', unlisted = false } = entity
  const [own, [earlier = '', first]] = [namespaceOf(release), owner.split(',')]
  if (first !== namespaceOf(earlier) || ownerOf(release, tenant).split(',')[1] !== own) return null
  const orElse = (all: readonly string[], other: string) => (all.length === 0 && unlisted ? [other] : all)
  const [had, wanted] = [orElse(accountNamespaces, first), orElse(namespacesOfAccounts(tenant), own)]
  if (had.includes(tenant.movedFrom ?? '')) return null
  const isSame = (old: string, next: string): boolean => old === next || (old === first && next === own)
  const stranger = wanted.find((next) => !had.some((old) => isSame(old, next)))
  const lost = had.find((old) => !wanted.some((next) => isSame(old, next))) ?? (unlisted ? had[0] : undefined)
  return stranger === undefined || lost === undefined ? null : { owner: lost, stranger }
}

function strangerBySecrets(release: string, tenant: Tenant, owner: string): Stranger | null {
  const [earlier = '', first, ...others] = owner.split(',')
  if (first === undefined) return null
  const allowed = [first, ...others]
  if (tenant.movedFrom === first) return null
  // What belonged to the namespace of a release follows it into another one.
  if (first === namespaceOf(earlier)) allowed.push(namespaceOf(release))
  const wanted = ownerOf(release, tenant).split(',').slice(1)
  const stranger = wanted.find((one) => !allowed.includes(one))
  return stranger === undefined ? null : { owner: first, stranger }
}
