// The administration of tenants: creates and deletes them, and sets and shows their limits.
import { must } from '../../base/assert.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import type { Config } from '../../config/config.ts'
import { insiError } from '../../contract/errors.ts'
import { isIssued } from '../../contract/key-shapes.ts'
import type { Consistency } from '../../contract/route.ts'
import type { UsageAndLimits } from '../../contract/tenant-routes.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { TenantId, TenantLimits } from '../../state/commands/commands.ts'
import { isCurrentChosen } from '../../state/tables/tenant-table.ts'
import type { ApiKeyParts } from '../access/api-key-parts.ts'
import { deleteWithReplaced } from '../access/replaced-keys.ts'
import { parseKeyId, parseToken, tokenDigest } from '../access/tokens.ts'
import type { TokenContent } from '../access/tokens.ts'
import { usageAndLimitsOf } from '../monitoring/usage-totals.ts'
import type { Caller } from '../requests/caller.ts'
import { ROOT_REQUESTER, isRepeated, newUuid, once } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'
import { rejectionErrorForTarget } from '../requests/proposer.ts'
import { createTenant, defaultLimitsOf, finalKeyUuid } from './creation.ts'

export type TenantService = ReturnType<typeof createTenants>

const ROTATED_MEANWHILE =
  'The tenant was not deleted, because its API key was replaced at the same moment. Only the old key has ended. Try again'

/** `defaultLimits` are those of new tenants. */
export function createTenants(
  { clock, authenticator, proposer, random, reader, replicator, revocations, secret }: ApiKeyParts,
  defaultLimits: Config['entityDefaults'],
) {
  async function newTenant(name: string, requester: Requester) {
    const keyUuid = newUuid(requester, 'key', random)
    const token = (await secret.needed()).make({ kind: 'entity', keyUuid })
    const scopeUuid = newUuid(requester, 'scope', random)
    return { token, timeMs: clock.nowMs(), keyUuid, scopeUuid, name, tokenDigest: tokenDigest(token) }
  }

  /** A chosen key identifies its tenant. Its ID does not, because the IDs of all other additional keys delete only the key. */
  function ownKeyFor(token: string): TokenContent {
    const found = authenticator.resolveIfKnown(token)
    if (found === undefined || !isCurrentChosen(found.key)) return authenticator.identify(token)
    if (isIssued(token)) {
      const advice = "To revoke it, change its declaration. To delete the tenant, use the tenant's ID"
      throw insiError('INVALID_TARGET_KEY', `This is the ID of a chosen key. ${advice}`)
    }
    return { kind: 'entity', keyUuid: found.tenant.keyUuid }
  }

  /** For a key that has been replaced, the command entity.delete deletes only that key. */
  function requireCurrent(keyUuid: string): void {
    const key = reader.key(keyUuid)
    if (key === undefined || reader.tenant(key.tenantId)?.keyUuid === keyUuid) return
    const advice = 'To delete the tenant, use its name. To end only this key, use `insic key delete`.'
    throw insiError('INVALID_TARGET_KEY', `This API key has been replaced, so nothing was deleted. ${advice}`)
  }

  return {
    /** Creates a tenant and returns its token. Names do not have to be unique. */
    async create(name: string, requester = ROOT_REQUESTER, limits: Partial<TenantLimits> = {}): Promise<string> {
      const { token, ...tenant } = await newTenant(name, requester)
      const command = {
        type: 'entity.create',
        ...tenant,
        limits: { ...defaultLimitsOf({ replicator }, defaultLimits), ...limits },
      } as const
      await createTenant({ clock, proposer }, command, requester)
      return token
    },

    /** The number of tenants with this name, except the one that `token` was created with. */
    countOthersNamed(name: string, token: string): number {
      const own = parseToken(token)?.keyUuid
      return reader.tenantsNamed(name).filter(({ keyUuid }) => finalKeyUuid(keyUuid) !== own).length
    },

    /**
     * Creates a hidden tenant for a restore. If an earlier attempt at the same request has already finished, returns its tenant and sets
     * `isRestored`. Rejects with OUTCOME_UNKNOWN while the first request is still restoring, or with RESTORE_FAILED.
     */
    async beginRestore(
      name: string,
      requester: Requester = ROOT_REQUESTER,
    ): Promise<{ readonly tenantId: TenantId; readonly token: string; readonly isRestored: boolean }> {
      const { token, ...tenant } = await newTenant(name, requester)
      // Each attempt has its own UUID, which shows which of them created the tenant.
      const scopeUuid = random.uuid()
      const result = await proposer.apply(once(requester, { type: 'restore.begin', ...tenant, scopeUuid }))
      const tenantId = must(result.entityId, 'a created entity has an id')
      if (requester.idempotency === undefined) return { tenantId, token, isRestored: false }
      await replicator.readBarrier().catch((error: unknown) => {
        throw insiError('OUTCOME_UNKNOWN', messageOf(error))
      })
      const begun = reader.tenant(tenantId)
      if (begun?.scopeUuid === scopeUuid) return { tenantId, token, isRestored: false }
      if (begun?.status === 'restoring') throw insiError('OUTCOME_UNKNOWN', 'This restore has not finished yet')
      if (begun?.status !== 'active') throw insiError('RESTORE_FAILED')
      return { tenantId, token, isRestored: true }
    },

    /**
     * Deletes a tenant, or only an alias or a key with permissions. Resolves once no node accepts the keys anymore. Calling it
     * again while the data is still being removed succeeds. Rejects with INVALID_TARGET_KEY or API_KEY_NOT_FOUND.
     */
    async delete(tenant: string, requester: Requester = ROOT_REQUESTER): Promise<void> {
      if (authenticator.isRootKey(tenant))
        throw insiError('INVALID_TARGET_KEY', 'Invalid target key: the root key cannot be deleted')
      await replicator.readBarrier()
      const timeMs = clock.nowMs()
      // A retry cannot identify a name or a chosen key, because the tenant is gone. Any key gets the remembered result.
      const isGone = isRepeated(requester, reader) && (parseToken(tenant) ?? parseKeyId(tenant)) === undefined
      const token = isGone ? tenant : authenticator.tenantKeyOf(tenant)
      const { kind, keyUuid } = isGone ? ({ kind: 'entity', keyUuid: '' } as const) : ownKeyFor(token)
      if (kind === 'entity' && !isRepeated(requester, reader)) requireCurrent(keyUuid)
      const tenantIdOf = (): TenantId =>
        isRepeated(requester, reader) ? requester.tenantId : authenticator.resolve(token).tenant.tenantId
      const deleteKey = (tenantId: TenantId) =>
        deleteWithReplaced(reader, requester, keyUuid, (step, one) =>
          proposer.submit(once(step, { type: 'key.delete', timeMs, tenantId, keyUuid: one })),
        )
      const owner = reader.key(keyUuid)
      const result = await (kind === 'entity'
        ? proposer.submit(once(requester, { type: 'entity.delete', timeMs, keyUuid }))
        : deleteKey(tenantIdOf()))
      // Wait even if the key is already gone, because its deletion may not have reached all nodes yet.
      await revocations.settle()
      // A rotation without an overlap removes the key, which would look as if the tenant were gone.
      const isLeft = result.ok
        ? result.entityId === undefined
        : result.code === 'API_KEY_NOT_FOUND' && owner && reader.tenant(owner.tenantId)?.status === 'active'
      if (kind === 'entity' && isLeft) throw insiError('INVALID_TARGET_KEY', ROTATED_MEANWHILE)
      if (!result.ok) throw rejectionErrorForTarget(result.code, result.details)
    },
  }
}

/** Limits and usage of the caller or, for root, of any key. */
export function createLimits({ clock, authenticator, proposer, reader, readGate, replicator }: ApiKeyParts) {
  function tenantIdOf(token: string): TenantId {
    return authenticator.isRootKey(token)
      ? ROOT_TENANT_ID
      : authenticator.resolve(authenticator.tenantKeyOf(token)).tenant.tenantId
  }

  const of = (tenantId: TenantId): UsageAndLimits => usageAndLimitsOf(reader, tenantId, clock.nowMs())

  return {
    /** Limits and usage of the caller. An alias gets those of its parent. */
    async own(caller: Caller, consistency: Consistency): Promise<UsageAndLimits> {
      await readGate.enter(caller, consistency)
      return of(caller.tenantId)
    },

    /** Limits and usage of the key that `token` refers to. Rejects with INVALID_TARGET_KEY or API_KEY_NOT_FOUND. */
    async get(caller: Caller, token: string, consistency: Consistency): Promise<UsageAndLimits> {
      await readGate.enter(caller, consistency)
      return of(tenantIdOf(token))
    },

    /** What the tenant uses according to this node. Undefined if it is not known. */
    usageOf(token: string): UsageAndLimits['usage'] | undefined {
      try {
        return of(tenantIdOf(token)).usage
      } catch (error) {
        if (error instanceof InsiError) return undefined
        throw error
      }
    },

    /** Changes the given limits of the key that `token` refers to. Rejects with INVALID_TARGET_KEY or API_KEY_NOT_FOUND. */
    async set(token: string, limits: Partial<TenantLimits>, requester: Requester = ROOT_REQUESTER): Promise<void> {
      await replicator.readBarrier()
      const tenantId = isRepeated(requester, reader) ? requester.tenantId : tenantIdOf(token)
      const command = { type: 'limits.set', timeMs: clock.nowMs(), tenantId, limits } as const
      const result = await proposer.submit(once(requester, command))
      if (!result.ok) throw rejectionErrorForTarget(result.code, result.details)
    },
  }
}
