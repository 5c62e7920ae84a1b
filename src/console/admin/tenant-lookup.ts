// Finds tenants. The console refers to one by the UUID of its data, because names are not unique and keys can be replaced.
import type { AdminClient } from '../../client/admin-client.ts'
import { Insight } from '../../client/insight.ts'
import { TIMEOUT_MS_DEFAULT } from '../../client/options.ts'
import type { EntityInsight } from '../../contract/insight-routes.ts'
import { KEY_ID_CHARS } from '../../contract/limits.ts'
import { nameText } from '../format.ts'
import { unless } from '../session.ts'
import type { Identity } from '../session.ts'

/** Tries only once, but waits long enough for the node to say that it has no leader. */
export async function allTenants({ impatient }: Identity, signal: AbortSignal): Promise<EntityInsight[]> {
  const tenants: EntityInsight[] = []
  for (let offset: number | null = 0; offset !== null;) {
    const page = await new Insight(impatient).entities({ offset, signal, timeoutMs: TIMEOUT_MS_DEFAULT })
    tenants.push(...page.entities)
    offset = page.nextOffset
  }
  return tenants
}

/** The tenant as it is now. */
export async function currentTenant(insi: AdminClient, scopeUuid: string): Promise<EntityInsight> {
  const tenant = await insi.insight.entity(scopeUuid).catch(unless('API_KEY_NOT_FOUND'))
  if (tenant === undefined) throw new Error('This tenant has been deleted or restored meanwhile. Choose it again.')
  return tenant
}

/** `token` is an API key or its ID. */
export const keyIdOf = (token: string): string => token.slice(0, KEY_ID_CHARS)

/** Tells tenants with the same name apart. */
export const tenantText = ({ name, token }: Pick<EntityInsight, 'name' | 'token'>): string =>
  `${nameText(name)} (key ID ${keyIdOf(token)})`

/** For `WhileValid`. */
export const tenantKeyExists = (insi: AdminClient, key: string) => async (signal: AbortSignal) =>
  (await insi.insight.entity(keyIdOf(key), { signal }).catch(unless('API_KEY_NOT_FOUND'))) !== undefined
