// The commands that revoke a tenant. See revocationOf().
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { CommandOf } from '../../state/commands/commands.ts'
import type { StateReader, TenantRecord } from '../../state/state-reader.ts'
import { revocationOf } from '../../state/tables/tenant-table.ts'
import { roleOf } from './tokens.ts'

export const NO_RIGHTS = {
  rules: [{ permissions: [], spaces: [], keyPrefixes: null, topics: null, maxUploadBytes: null, uploadTypes: null }],
  requestsPerSecond: null,
}

/** Root can only have so many keys, so `deletions` remove those of deleted tenants to make room. */
export function revokingCommands(
  reader: Pick<StateReader, 'tenantsNamed' | 'keysOf'>,
  tenant: TenantRecord,
  timeMs: number,
): { readonly deletions: readonly CommandOf<'key.delete'>[]; readonly creation: CommandOf<'key.create'> } {
  const root = { timeMs, tenantId: ROOT_TENANT_ID }
  const unneeded = [...reader.keysOf(ROOT_TENANT_ID)].filter(
    (key) =>
      key.kind === 'key' &&
      roleOf(key) === undefined &&
      !reader.tenantsNamed(key.name).some((one) => revocationOf(one) === key.keyUuid),
  )
  return {
    deletions: unneeded.map(({ keyUuid }) => ({ type: 'key.delete', ...root, keyUuid })),
    creation: {
      type: 'key.create',
      ...root,
      keyUuid: revocationOf(tenant),
      name: tenant.name,
      grant: NO_RIGHTS,
      tokenDigest: Buffer.alloc(0),
      ttlMs: 0,
    },
  }
}
