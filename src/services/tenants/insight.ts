// Shows root the keys, aliases, usage and limits of entities. Operators only get the IDs of the keys.
import type { Config } from '../../config/config.ts'
import { insiError } from '../../contract/errors.ts'
import type { EntityInsight, INSIGHT } from '../../contract/insight-routes.ts'
import { ENTITIES_PER_PAGE_MAX, KEY_ID_CHARS } from '../../contract/limits.ts'
import type { Consistency, OutputOf } from '../../contract/route.ts'
import { databasesInBits } from '../../state/database-keys.ts'
import type { EntityRecord } from '../../state/state-reader.ts'
import { DECLARED_KEY_NAME } from '../../state/tables/entity-table.ts'
import type { ApiKeyParts } from '../access/api-key-parts.ts'
import { aliasTokens } from '../access/api-keys.ts'
import { noteOf } from '../access/entity-notes.ts'
import type { EntityNote } from '../access/entity-notes.ts'
import type { TokenCodec } from '../access/tokens.ts'
import type { Caller } from '../requests/caller.ts'
import type { Creators } from './creators.ts'

const shownNote = ({ accountNamespaces = [], accounts, movedFrom = '', owner, unlisted = false }: EntityNote) => ({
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

  function insightOf(caller: Caller, entity: EntityRecord, codec: TokenCodec): EntityInsight {
    const { entityId, keyUuid, name, scopeUuid, status, limits } = entity
    const shown = (token: string): string => (caller.kind === 'root' ? token : token.slice(0, KEY_ID_CHARS))
    return {
      token: shown(secret.issuedToken(codec, { kind: 'entity', keyUuid })),
      aliases: aliasTokens(secret, codec, entity, reader).map(shown),
      name,
      scopeUuid,
      keyUuid,
      status,
      createdBy: creators.adminOf(entity) ?? 'root',
      ...(reader.key(keyUuid)?.name === DECLARED_KEY_NAME && {
        declared: true,
        ...shownNote(noteOf({ clock, reader }, entity)),
        hasConfiguredLimits: withLimits.some((one) => one.name === name),
        cacheDatabases: databasesInBits(entity.cacheBits),
      }),
      ...(reader.isRevoked(entityId) && { revoked: true }),
      usage: { usage: reader.usage(entityId, clock.nowMs()), limits },
    }
  }

  return {
    /** Rejects with API_KEY_NOT_FOUND or KEY_IS_ALIAS. */
    async entity(caller: Caller, token: string, consistency: Consistency): Promise<EntityInsight> {
      await enter(caller, consistency)
      const found = authenticator.resolveIfKnown(authenticator.tenantKeyOf(token))
      if (found === undefined) throw insiError('API_KEY_NOT_FOUND')
      if (found.key.kind !== 'entity') throw insiError('KEY_IS_ALIAS')
      return insightOf(caller, found.entity, await secret.needed())
    },

    /** Rejects with ALIAS_NOT_FOUND, including for keys that are not aliases. */
    async entityByAlias(caller: Caller, token: string, consistency: Consistency): Promise<EntityInsight> {
      await enter(caller, consistency)
      const found = authenticator.resolveIfKnown(token)
      if (found?.key.kind !== 'alias') throw insiError('ALIAS_NOT_FOUND', 'alias not found')
      return insightOf(caller, found.entity, await secret.needed())
    },

    /** Entities by key UUID. If `limit` is null, the page has the maximum size. `nextOffset` is null on the last page. */
    async entities(
      caller: Caller,
      { limit, offset }: { readonly offset: number | null; readonly limit: number | null },
      consistency: Consistency,
    ): Promise<OutputOf<typeof INSIGHT.entities>> {
      await enter(caller, consistency)
      const from = offset ?? 0
      const countMax = Math.min(limit ?? ENTITIES_PER_PAGE_MAX, ENTITIES_PER_PAGE_MAX)
      const found = reader.listEntities(from, countMax + 1)
      if (found.length === 0) return { entities: [], nextOffset: null }
      const codec = await secret.needed()
      return {
        entities: found.slice(0, countMax).map((entity) => insightOf(caller, entity, codec)),
        nextOffset: found.length > countMax ? from + countMax : null,
      }
    },
  }
}
