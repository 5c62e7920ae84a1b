// The routes for tenants: their keys and aliases, usage and limits, and restoring one from a backup.
import { secretOf } from '../../config/secret-text.ts'
import { insiError } from '../../contract/errors.ts'
import { AUDIT, INSIGHT } from '../../contract/insight-routes.ts'
import { KEY_SECRET_RENEW, OPERATOR_KEYS, TENANT_KEYS, TENANT_ROTATE } from '../../contract/key-routes.ts'
import { KEY_OVERLAP_MS_DEFAULT } from '../../contract/limits.ts'
import {
  ALIASES,
  BACKUP_TENANTS,
  KEYS,
  LIMIT_ROUTES,
  PING,
  SETTING_ROUTES,
  TENANT_ENSURE,
  TENANT_RESTORE,
  limitWarnings,
} from '../../contract/tenant-routes.ts'
import { usesSignedToken } from '../../services/requests/caller.ts'
import type { TenantLimits } from '../../state/commands/commands.ts'
import { sendJson, warn } from '../answers.ts'
import { checksumsIn, unchecked } from '../blobs/checksums.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { parseInput } from '../input.ts'
import { whileReceiving } from '../receiving.ts'
import { REQUEST_WORDS, queryFields } from '../request-fields.ts'
import type { FieldWords } from '../request-fields.ts'
import { callerOf } from '../middleware/authenticate.ts'
import { routeHandler, writerOf } from '../route-handler.ts'

const KEY_WORDS: FieldWords = {
  invalid: 'Bad Request',
  missing: (name) => `Bad Request: ${name} is missing from request`,
}
const LIMIT_WORDS: FieldWords = {
  ...REQUEST_WORDS,
  missing: (name) => REQUEST_WORDS.missing(name === 'limits' ? 'limits object' : name),
}

export function tenantHandlers(deps: HttpDeps): Handlers {
  const { aliases, audit, declarations, tenants, apiKeys, insight, limits, operations, ping, settings } = deps.services
  const { adminTenants, operatorKeys, rotateAll } = deps.services
  return {
    ...routeHandler(PING, (_input, { caller }) => ping(caller)),
    ...routeHandler(ALIASES.add, async (_input, { caller }) => ({ alias: await aliases.create(caller) })),
    ...routeHandler(ALIASES.delete, ({ alias }, { caller }) => aliases.delete(caller, alias)),
    ...routeHandler(ALIASES.list, async (_input, { caller, consistency }) => ({
      aliases: await aliases.list(caller, consistency),
    })),
    ...routeHandler(
      KEYS.create,
      async ({ keyName }, { caller }) => {
        const key = await (caller.role ? adminTenants : tenants).create(keyName.trim(), caller)
        return { name: keyName, key, sameName: tenants.countOthersNamed(keyName.trim(), key) || undefined }
      },
      KEY_WORDS,
    ),
    ...routeHandler(
      TENANT_ENSURE,
      async ({ apiKey, cacheDatabases, id, keyName, limits: changes, ...more }, { caller, ctx }) => {
        requireStrict(more.strictTokens)
        const wanted = {
          name: keyName.trim(),
          id: id?.trim() ?? null,
          limits: changes ?? {},
          cacheDatabases: cacheDatabases ?? undefined,
          flushProtection: more.flushProtection ?? undefined,
          keyOverlapMs: more.keyOverlapMs ?? undefined,
          revoked: more.revoked ?? undefined,
          owner: more.owner ?? undefined,
          serviceAccounts: more.serviceAccounts ?? undefined,
          accountNamespaces: more.accountNamespaces ?? undefined,
          unlisted: more.unlisted ?? undefined,
          movedFrom: more.movedFrom ?? undefined,
          knownKey: more.knownKey || undefined,
        }
        const { warning, ...ensured } = await (caller.role ? adminTenants : declarations).ensure(
          { ...wanted, apiKey: apiKey === false ? null : apiKey === null ? undefined : secretOf(apiKey) },
          caller,
        )
        if (warning !== undefined) warn(ctx, warning)
        for (const one of limitWarnings(wanted.limits, limits.usageOf(ensured.id))) warn(ctx, one)
        return ensured
      },
    ),
    ...routeHandler(KEYS.delete, ({ key }, { caller }) => tenants.delete(key, caller), KEY_WORDS),
    ...routeHandler(TENANT_KEYS.create, ({ allow, ifAbsent, name, requestsPerSecond, ttlMs, ...rule }, { caller }) =>
      apiKeys.create(caller, name.trim(), { rules: allow ?? [rule], requestsPerSecond }, ttlMs, ifAbsent),
    ),
    ...routeHandler(TENANT_KEYS.own, (_input, { caller, ctx }) => ({
      ...apiKeys.own(caller),
      ...(ctx.state.session !== null && {
        identityId: ctx.state.session.identityIdOf(caller),
        isSignedToken: usesSignedToken(caller),
      }),
    })),
    [TENANT_KEYS.signing.name]: async (ctx) => {
      // The cookie keeps the key from scripts.
      if (ctx.state.session !== null) throw insiError('PERMISSION_DENIED', 'A console session has no signing key')
      sendJson(ctx, JSON.stringify(await apiKeys.signingKey(callerOf(ctx))))
    },
    ...routeHandler(TENANT_KEYS.list, (page, { caller, consistency }) => apiKeys.list(caller, page, consistency)),
    ...routeHandler(TENANT_KEYS.rotate, ({ key, overlapMs }, { caller }) => apiKeys.rotate(caller, key, overlapMs)),
    ...routeHandler(TENANT_KEYS.delete, ({ key }, { caller }) => apiKeys.delete(caller, key)),
    ...routeHandler(TENANT_ROTATE, ({ overlapMs, tenant }, { caller }) =>
      rotateAll(caller, tenant, overlapMs ?? KEY_OVERLAP_MS_DEFAULT),
    ),
    ...routeHandler(KEY_SECRET_RENEW, (_input, { caller }) => apiKeys.renewSecret(caller)),
    ...routeHandler(OPERATOR_KEYS.create, ({ name, role, ttlMs }, { caller }) =>
      operatorKeys.create(caller, name.trim(), role, ttlMs),
    ),
    ...routeHandler(OPERATOR_KEYS.list, (_input, { caller, consistency }) => operatorKeys.list(caller, consistency)),
    ...routeHandler(OPERATOR_KEYS.revoke, ({ key }, { caller }) => operatorKeys.revoke(caller, key.trim())),
    ...routeHandler(LIMIT_ROUTES.get, ({ apiKey }, { caller, consistency }) => limits.get(caller, apiKey, consistency)),
    ...routeHandler(
      LIMIT_ROUTES.set,
      async ({ apiKey, limits: changes }, { caller, ctx }) => {
        await limits.set(apiKey, changes as Partial<TenantLimits>, caller)
        for (const one of limitWarnings(changes, limits.usageOf(apiKey))) warn(ctx, one)
      },
      LIMIT_WORDS,
    ),
    ...routeHandler(SETTING_ROUTES.get, (_input, { caller, consistency }) => settings.get(caller, consistency)),
    ...routeHandler(SETTING_ROUTES.set, ({ cacheDatabases, strictTokens }, { caller }) => {
      requireStrict(strictTokens)
      if (cacheDatabases === null && strictTokens === null) throw insiError('MISSING_FIELD', 'Send cache_databases')
      return settings.set(caller, cacheDatabases)
    }),
    [TENANT_RESTORE.name]: (ctx) => restore(ctx, deps),
    [BACKUP_TENANTS.name]: async (ctx) => {
      const found = await readBackup(ctx, deps, (chunks) => deps.services.tenantRestores.tenantsIn(chunks))
      sendJson(ctx, JSON.stringify(BACKUP_TENANTS.output.toWire(found)))
    },
    ...routeHandler(INSIGHT.entity, async ({ rootApiKey }, { caller, consistency }) => ({
      entity: await insight.entity(caller, rootApiKey, consistency),
    })),
    ...routeHandler(INSIGHT.entityByAlias, async ({ alias }, { caller, consistency }) => ({
      entity: await insight.entityByAlias(caller, alias, consistency),
    })),
    ...routeHandler(INSIGHT.entities, (page, { caller, consistency }) => insight.entities(caller, page, consistency)),
    ...routeHandler(INSIGHT.operations, () => operations.rates()),
    ...routeHandler(AUDIT, (page, { caller, consistency }) => audit.list(caller, page, consistency)),
  }
}

function requireStrict(strictTokens: boolean | null): void {
  if (strictTokens === false) throw insiError('INVALID_FIELD', 'Tokens are always strict. Remove strict_tokens')
}

/** The body of the request is a backup. */
function readBackup<Result>(
  { req }: RequestContext,
  { clock }: HttpDeps,
  read: (chunks: AsyncIterable<Buffer>) => Promise<Result>,
): Promise<Result> {
  const [checksum] = checksumsIn(req.headers)
  if (checksum !== undefined) throw unchecked(checksum.header, 'Leave it out, because a backup has its own checksums')
  return whileReceiving(req, clock, () => read(req.iterator({ destroyOnReturn: false })))
}

async function restore(ctx: RequestContext, deps: HttpDeps): Promise<void> {
  const caller = writerOf(ctx, TENANT_RESTORE)
  const { as, entity, into } = parseInput(queryFields(ctx.req), TENANT_RESTORE)
  const request = { entity: entity.trim(), newName: as?.trim() ?? null, replacedKeyUuid: into }
  const restored = await readBackup(ctx, deps, (chunks) =>
    deps.services.tenantRestores.restore(request, chunks, caller),
  )
  sendJson(ctx, JSON.stringify(TENANT_RESTORE.output.toWire(restored)))
}
