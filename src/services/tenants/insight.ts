// Shows root the keys, aliases, usage and limits of tenants. Operators only get the IDs of the keys.
import type { Config } from '../../config/config.ts'
import { insiError } from '../../contract/errors.ts'
import type { EntityInsight, INSIGHT } from '../../contract/insight-routes.ts'
import { KEY_ID_CHARS, TENANTS_PER_PAGE_MAX } from '../../contract/limits.ts'
import type { Consistency, OutputOf } from '../../contract/route.ts'
import { databasesInBits } from '../../state/database-keys.ts'
import type { TenantRecord } from '../../state/state-reader.ts'
import { DECLARED_KEY_NAME } from '../../state/tables/tenant-table.ts'
import type { ApiKeyParts } from '../access/api-key-parts.ts'
import { aliasTokens } from '../access/api-keys.ts'
import { noteOf } from '../access/tenant-notes.ts'
import type { TenantNote } from '../access/tenant-notes.ts'
import type { TokenCodec } from '../access/tokens.ts'
import { usageAndLimitsOf } from '../monitoring/usage-totals.ts'
import type { Caller } from '../requests/caller.ts'
import type { Creators } from './creators.ts'

const shownNote = ({ accountNamespaces = [], accounts, movedFrom = '', owner, unlisted = false }: TenantNote) => ({
  owner,
  ...(accounts && { serviceAccounts: accounts }),
  ...(accountNamespaces.length > 0 && { accountNamespaces }),
  unlisted,
  ...(movedFrom !== '' && { movedFrom }),
})

export function createInsight(
  { clock, authenticator, reader, readGate, secret }: ApiKeyParts,
  creators: Creators,
  configured: Config['entities'],
) {
  const withLimits = configured.filter(({ limits }) => Object.values(limits).some((limit) => limit !== undefined))

  async function enter(caller: Caller, consistency: Consistency): Promise<void> {
    await readGate.enter(caller, consistency)
    await creators.catchUp()
  }

  function insightOf(caller: Caller, tenant: TenantRecord, codec: TokenCodec): EntityInsight {
    const { tenantId, keyUuid, name, scopeUuid, status } = tenant
    const shown = (token: string): string => (caller.kind === 'root' ? token : token.slice(0, KEY_ID_CHARS))
    return {
      token: shown(secret.issuedToken(codec, { kind: 'entity', keyUuid })),
      aliases: aliasTokens(secret, codec, reader.keysOfKind(tenantId, 'alias')).map(shown),
      name,
      scopeUuid,
      keyUuid,
      status,
      createdBy: creators.adminOf(tenant) ?? 'root',
      ...(reader.key(keyUuid)?.name === DECLARED_KEY_NAME && {
        declared: true,
        ...shownNote(noteOf({ clock, reader }, tenant)),
        hasConfiguredLimits: withLimits.some((one) => one.name === name),
        cacheDatabases: databasesInBits(tenant.cacheBits),
      }),
      ...(reader.isRevoked(tenantId) && { revoked: true }),
      usage: usageAndLimitsOf(reader, tenantId, clock.nowMs()),
    }
  }

  return {
    /** Rejects with API_KEY_NOT_FOUND or KEY_IS_ALIAS. */
    async entity(caller: Caller, token: string, consistency: Consistency): Promise<EntityInsight> {
      await enter(caller, consistency)
      const found = authenticator.resolveIfKnown(authenticator.tenantKeyOf(token))
      if (found === undefined) throw insiError('API_KEY_NOT_FOUND')
      if (found.key.kind !== 'entity') throw insiError('KEY_IS_ALIAS')
      return insightOf(caller, found.tenant, await secret.needed())
    },

    /** Rejects with ALIAS_NOT_FOUND, including for keys that are not aliases. */
    async entityByAlias(caller: Caller, token: string, consistency: Consistency): Promise<EntityInsight> {
      await enter(caller, consistency)
      const found = authenticator.resolveIfKnown(token)
      if (found?.key.kind !== 'alias') throw insiError('ALIAS_NOT_FOUND', 'alias not found')
      return insightOf(caller, found.tenant, await secret.needed())
    },

    /** Tenants by key UUID. If `limit` is null, the page has the maximum size. `nextOffset` is null on the last page. */
    async entities(
      caller: Caller,
      { limit, offset }: { readonly offset: number | null; readonly limit: number | null },
      consistency: Consistency,
    ): Promise<OutputOf<typeof INSIGHT.entities>> {
      await enter(caller, consistency)
      const from = offset ?? 0
      const countMax = Math.min(limit ?? TENANTS_PER_PAGE_MAX, TENANTS_PER_PAGE_MAX)
      const found = reader.listTenants(from, countMax + 1)
      if (found.length === 0) return { entities: [], nextOffset: null }
      const codec = await secret.needed()
      return {
        entities: found.slice(0, countMax).map((tenant) => insightOf(caller, tenant, codec)),
        nextOffset: found.length > countMax ? from + countMax : null,
      }
    },
  }
}
