// Reads the tenants that the chart lists next to cluster.yaml, for a restore.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { missingAsUndefined } from '../../base/files.ts'
import type { TenantTestimony } from '../../contract/cluster-view.ts'
import { TENANT_LIST_KEY, tenantTestimony } from '../../reconciler/tenant-list.ts'
import type { TenantList } from '../../reconciler/tenant-list.ts'

/** Undefined without such a list. */
export async function listedTenants(configPath: string): Promise<TenantTestimony | undefined> {
  const text = await readFile(path.join(path.dirname(configPath), TENANT_LIST_KEY), 'utf8').catch(missingAsUndefined)
  return text === undefined ? undefined : tenantTestimony(JSON.parse(text) as TenantList, [])
}
