// The tenants that the chart lists, and the content of their Secrets. Has no side effects.
import type { EntityDeclaration } from '../client/tenants.ts'
import type { TenantReport } from '../contract/cluster-view.ts'
import type { ServiceAccountsFile } from '../contract/service-accounts.ts'
import type { SecretName } from './kube.ts'

/** The key of the list in the ConfigMap that has cluster.yaml. Only a restore reads it too. */
export const TENANT_LIST_KEY = 'tenants.json'

export interface Tenant extends Omit<
  EntityDeclaration,
  'accountNamespaces' | 'apiKey' | 'knownKey' | 'movedFrom' | 'owner' | 'serviceAccounts' | 'unlisted'
> {
  readonly name: string
  /** Where the chosen key is. Null revokes a chosen key. If it is absent, the tenant's keys are left alone. */
  readonly keyFrom?: (SecretName & { readonly key: string }) | null
  /** The Secret to fill for the application. `takeFrom` is another release that may have filled it before. */
  readonly secret?: SecretName & { readonly takeFrom?: string }
  /** The namespace that its data may have belonged to before. */
  readonly movedFrom?: string
  readonly serviceAccounts?: ServiceAccountsFile['tenants'][string]
}

export interface TenantAddress {
  readonly host: string
  readonly port: number
  readonly url: string
  /** Absent if Redis clients cannot connect. */
  readonly redisScheme?: string
}

export interface TenantList {
  readonly address: TenantAddress
  readonly tenants: readonly Tenant[]
  /** The names of the tenants to delete. */
  readonly deleted?: readonly string[]
  /** The ConfigMaps to fill with the CA. */
  readonly caConfigMaps?: readonly SecretName[]
}

/** What a restore must know about the list. */
export function tenantReport({ deleted = [], tenants }: TenantList, filledTenants: readonly string[]): TenantReport {
  return {
    filledTenants,
    revokedTenants: [...tenants.filter(({ revoked }) => revoked === true).map(({ name }) => name), ...deleted],
    deletedTenants: deleted,
    tenantIds: tenants.flatMap(({ id, name }) => (typeof id === 'string' ? `${name}=${id}` : [])),
  }
}

/** The caches that a filled Secret was written for, as far as they matter for its fields. */
export function cachesIn(found: Readonly<Record<string, string>>): number[] | undefined {
  const cache = /\/(\d\d?)$/.exec(found['cache-uri'] ?? '')?.[1]
  if (cache !== undefined) return [Number(cache)]
  return found['password'] === undefined ? undefined : []
}

/** Every field that a tenant's Secret can have. Those that it must not have now are undefined. */
export function secretFields(
  address: TenantAddress,
  apiKey: string,
  ca: string | undefined,
  caches: readonly number[],
) {
  const [cache] = caches
  const { host, port, redisScheme, url } = address
  const uri = (database: number): string | undefined =>
    redisScheme && `${redisScheme}://:${encodeURIComponent(apiKey)}@${host}:${port}/${database}`
  return {
    host,
    port: String(port),
    password: apiKey,
    'redis-password': apiKey,
    // Never another database, because applications would lose sight of their data if the setting changed again.
    uri: caches.includes(0) ? undefined : uri(0),
    'cache-uri': cache === undefined ? undefined : uri(cache),
    url,
    'ca.crt': ca,
  }
}
