// The file that says which ServiceAccounts of Kubernetes can sign in. The reconciler writes it, and the nodes read it.
import * as z from 'zod'

/** In the directory of cluster.yaml. */
export const SERVICE_ACCOUNTS_FILE = 'service-accounts.json'

const KEYS_MAX = 100
const OWNER = /^([\da-f-]{36} [\da-f-]{36}|[a-z\d.-]+(,[a-z\d.-]+)+)$/
/** An account never manages API keys. */
export const ACCOUNT_PERMISSIONS = ['read', 'write', 'publish', 'subscribe'] as const

const kubernetesName = z.string().regex(/^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/, 'must be a name as in Kubernetes')
const base64url = z.string().regex(/^[\w-]+$/, 'must be base64url')
/** RFC 7517. Other members are ignored, as it demands. */
const ANY_KEY = { kid: z.string().exactOptional(), alg: z.string().exactOptional(), use: z.string().exactOptional() }
const PUBLIC = { ...ANY_KEY, d: z.never('must be absent, because the key must be public').exactOptional() }

const keySchema = z.discriminatedUnion('kty', [
  z.object({ kty: z.literal('RSA'), ...PUBLIC, n: base64url, e: base64url }),
  z.object({ kty: z.literal('EC'), ...PUBLIC, crv: z.string(), x: base64url, y: base64url }),
])

export const accountSchema = z.strictObject({
  namespace: kubernetesName,
  name: kubernetesName,
  permissions: z
    .array(z.enum(ACCOUNT_PERMISSIONS))
    .min(1)
    .default([...ACCOUNT_PERMISSIONS]),
})

export const serviceAccountsSchema = z
  .strictObject({
    /** Only nodes of 0.8.0 use it. */
    issuer: z.string().min(1).default('unknown'),
    audience: z.string().min(1),
    keys: z.array(keySchema).max(KEYS_MAX),
    /** By the names of declared tenants. */
    tenants: z.record(z.string().min(1), z.array(accountSchema)),
    /** By the same names, which tenant is meant. See idsIn(). */
    owners: z.record(z.string(), z.string()).default({}),
  })
  .superRefine(({ owners, tenants }, context) => {
    const tenantOf = new Map<string, string>()
    for (const [tenant, accounts] of Object.entries(tenants)) {
      if (!Object.hasOwn(owners, tenant) || !OWNER.test(owners[tenant] ?? '')) {
        const message =
          'must have the Key UUID and the Data Scope UUID that `insic --root tenant show --no-keys` prints'
        context.addIssue({ code: 'custom', path: ['owners', tenant], message })
      }
      for (const [at, account] of accounts.map(accountNameOf).entries()) {
        const other = tenantOf.get(account)
        const message = `${account} is already an account of the tenant ${other}`
        if (other !== undefined) context.addIssue({ code: 'custom', path: ['tenants', tenant, at], message })
        tenantOf.set(account, tenant)
      }
    }
  })

/** As it is written. */
export type ServiceAccountsFile = z.input<typeof serviceAccountsSchema>
export type ServiceAccountsConfig = z.output<typeof serviceAccountsSchema>

export interface ListedAccount {
  readonly namespace: string
  readonly name: string
  readonly permissions?: readonly (typeof ACCOUNT_PERMISSIONS)[number][] | undefined
}

export const permissionsIn = ({ permissions }: ListedAccount) =>
  ACCOUNT_PERMISSIONS.filter((one) => permissions?.includes(one) ?? true)

/** The accounts that are in both lists, each with only the permissions that it has in both. */
export function keptAccounts(earlier: readonly ListedAccount[], wanted: readonly ListedAccount[]): ListedAccount[] {
  const had = new Map(earlier.map((one) => [accountNameOf(one), permissionsIn(one)]))
  return wanted.flatMap((account) => {
    const asked = permissionsIn(account)
    const permissions = asked.filter((one) => had.get(accountNameOf(account))?.includes(one))
    if (permissions.length === 0) return []
    return permissions.length === asked.length ? account : { ...account, permissions }
  })
}

interface TenantIds {
  readonly keyUuid: string
  readonly scopeUuid: string
}

/** A tenant's entry in `owners`. */
export const ownerEntryOf = ({ keyUuid, scopeUuid }: TenantIds): string => `${keyUuid} ${scopeUuid}`

/** Null for an entry of the reconciler of 0.8.0, which has namespaces instead. Nodes see those during an upgrade or a rollback. */
export const idsIn = (entry: string): readonly string[] | null => (entry.includes(',') ? null : entry.split(' '))

/** One ID is enough, because a rotation changes the key UUID, and restoring the tenant changes its scope. */
export const hasId = ({ keyUuid, scopeUuid }: TenantIds, ids: readonly string[]): boolean =>
  ids.includes(scopeUuid) || ids.includes(keyUuid)

export const ACCOUNT_PREFIX = 'system:serviceaccount:'

/** The claim `sub` of the account's tokens. */
export const accountNameOf = ({ name, namespace }: { readonly namespace: string; readonly name: string }): string =>
  `${ACCOUNT_PREFIX}${namespace}:${name}`
