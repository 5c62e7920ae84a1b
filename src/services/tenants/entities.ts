// The administration of entities: creates and deletes them, and sets and shows their limits.
import { must } from '../../base/assert.ts'
import { InsiError, messageOf } from '../../base/errors.ts'
import type { UsageAndLimits } from '../../contract/entity-routes.ts'
import { insiError } from '../../contract/errors.ts'
import { isIssued } from '../../contract/key-shapes.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import type { Consistency } from '../../contract/route.ts'
import { ROOT_ENTITY_ID } from '../../state/commands/commands.ts'
import type { EntityId, EntityLimits } from '../../state/commands/commands.ts'
import { isCurrentChosen } from '../../state/tables/entity-table.ts'
import type { ApiKeyParts } from '../access/api-key-parts.ts'
import { deleteWithReplaced } from '../access/replaced-keys.ts'
import { parseKeyId, parseToken, tokenDigest } from '../access/tokens.ts'
import type { TokenContent } from '../access/tokens.ts'
import type { Caller } from '../requests/caller.ts'
import { ROOT_REQUESTER, isRepeated, newUuid, once } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'
import { rejectionErrorForTarget } from '../requests/proposer.ts'
import { createEntity, finalKeyUuid } from './creation.ts'

export type EntityService = ReturnType<typeof createEntities>

/** `defaultLimits` are those of new entities. */
export function createEntities(
  { clock, authenticator, proposer, random, reader, replicator, revocations, secret }: ApiKeyParts,
  defaultLimits: EntityLimits,
) {
  async function newEntity(name: string, requester: Requester) {
    const keyUuid = newUuid(requester, 'key', random)
    const token = (await secret.needed()).make({ kind: 'entity', keyUuid })
    const scopeUuid = newUuid(requester, 'scope', random)
    return { token, timeMs: clock.nowMs(), keyUuid, scopeUuid, name, tokenDigest: tokenDigest(token) }
  }

  /** A chosen key identifies its entity. Its ID does not, because the IDs of all other additional keys delete only the key. */
  function ownKeyFor(token: string): TokenContent {
    const found = authenticator.resolveIfKnown(token)
    if (found === undefined || !isCurrentChosen(found.key)) return authenticator.identify(token)
    if (isIssued(token)) {
      const advice = "To revoke it, change its declaration. To delete the tenant, use the tenant's ID"
      throw insiError('INVALID_TARGET_KEY', `This is the ID of a chosen key. ${advice}`)
    }
    return { kind: 'entity', keyUuid: found.entity.keyUuid }
  }

  return {
    /** Creates an entity and returns its token. Names do not have to be unique. */
    async create(name: string, requester = ROOT_REQUESTER, limits: Partial<EntityLimits> = {}): Promise<string> {
      const { token, ...entity } = await newEntity(name, requester)
      const command = { type: 'entity.create', ...entity, limits: { ...defaultLimits, ...limits } } as const
      await createEntity({ clock, proposer }, command, requester)
      return token
    },

    /** The number of entities with this name, except the one that `token` was created with. */
    countOthersNamed(name: string, token: string): number {
      const own = parseToken(token)?.keyUuid
      return reader.entitiesNamed(name).filter(({ keyUuid }) => finalKeyUuid(keyUuid) !== own).length
    },

    /**
     * Creates a hidden entity for a restore. If an earlier attempt at the same request has already finished, returns its entity and sets
     * `isRestored`. Rejects with OUTCOME_UNKNOWN while the first request is still restoring, or with RESTORE_FAILED.
     */
    async beginRestore(
      name: string,
      requester: Requester = ROOT_REQUESTER,
    ): Promise<{ readonly entityId: EntityId; readonly token: string; readonly isRestored: boolean }> {
      const { token, ...entity } = await newEntity(name, requester)
      // Each attempt has its own UUID, which shows which of them created the entity.
      const scopeUuid = random.uuid()
      const result = await proposer.apply(once(requester, { type: 'restore.begin', ...entity, scopeUuid }))
      const entityId = must(result.entityId, 'a created entity has an id')
      if (requester.idempotency === undefined) return { entityId, token, isRestored: false }
      await replicator.readBarrier().catch((error: unknown) => {
        throw insiError('OUTCOME_UNKNOWN', messageOf(error))
      })
      const begun = reader.entity(entityId)
      if (begun?.scopeUuid === scopeUuid) return { entityId, token, isRestored: false }
      if (begun?.status === 'restoring') throw insiError('OUTCOME_UNKNOWN', 'This restore has not finished yet')
      if (begun?.status !== 'active') throw insiError('RESTORE_FAILED')
      return { entityId, token, isRestored: true }
    },

    /**
     * Deletes an entity, or only a key that is not the entity's own. Resolves once no node accepts the keys anymore. Calling it
     * again while the data is still being removed succeeds. Rejects with INVALID_TARGET_KEY or API_KEY_NOT_FOUND.
     */
    async delete(tenant: string, requester: Requester = ROOT_REQUESTER): Promise<void> {
      if (authenticator.isRootKey(tenant))
        throw insiError('INVALID_TARGET_KEY', 'Invalid target key: the root key cannot be deleted')
      await replicator.readBarrier()
      const timeMs = clock.nowMs()
      // A retry cannot identify a name or a chosen key, because the entity is gone. Any key gets the remembered result.
      const isGone = isRepeated(requester, reader) && (parseToken(tenant) ?? parseKeyId(tenant)) === undefined
      const token = isGone ? tenant : authenticator.tenantKeyOf(tenant)
      const { kind, keyUuid } = isGone ? ({ kind: 'entity', keyUuid: '' } as const) : ownKeyFor(token)
      const entityIdOf = (): EntityId =>
        isRepeated(requester, reader) ? requester.entityId : authenticator.resolve(token).entity.entityId
      const deleteKey = (entityId: EntityId) =>
        deleteWithReplaced(reader, requester, keyUuid, (step, one) =>
          proposer.submit(once(step, { type: 'key.delete', timeMs, entityId, keyUuid: one })),
        )
      const result = await (kind === 'entity'
        ? proposer.submit(once(requester, { type: 'entity.delete', timeMs, keyUuid }))
        : deleteKey(entityIdOf()))
      // Wait even if the key is already gone, because its deletion may not have reached all nodes yet.
      await revocations.settle()
      if (!result.ok) throw rejectionErrorForTarget(result.code, result.details)
    },
  }
}

/** Limits and usage of the caller or, for root, of any key. */
export function createLimits({ clock, authenticator, proposer, reader, readGate, replicator }: ApiKeyParts) {
  function entityIdOf(token: string): EntityId {
    return authenticator.isRootKey(token)
      ? ROOT_ENTITY_ID
      : authenticator.resolve(authenticator.tenantKeyOf(token)).entity.entityId
  }

  function of(entityId: EntityId): UsageAndLimits {
    const limits = reader.entity(entityId)?.limits ?? UNLIMITED
    return { usage: reader.usage(entityId, clock.nowMs()), limits }
  }

  return {
    /** Limits and usage of the caller. An alias gets those of its parent. */
    async own(caller: Caller, consistency: Consistency): Promise<UsageAndLimits> {
      await readGate.enter(caller, consistency)
      return of(caller.entityId)
    },

    /** Limits and usage of the key that `token` refers to. Rejects with INVALID_TARGET_KEY or API_KEY_NOT_FOUND. */
    async get(caller: Caller, token: string, consistency: Consistency): Promise<UsageAndLimits> {
      await readGate.enter(caller, consistency)
      return of(entityIdOf(token))
    },

    /** What the tenant uses according to this node. Undefined if it is not known. */
    usageOf(token: string): UsageAndLimits['usage'] | undefined {
      try {
        return of(entityIdOf(token)).usage
      } catch (error) {
        if (error instanceof InsiError) return undefined
        throw error
      }
    },

    /** Changes the given limits of the key that `token` refers to. Rejects with INVALID_TARGET_KEY or API_KEY_NOT_FOUND. */
    async set(token: string, limits: Partial<EntityLimits>, requester: Requester = ROOT_REQUESTER): Promise<void> {
      await replicator.readBarrier()
      const entityId = isRepeated(requester, reader) ? requester.entityId : entityIdOf(token)
      const command = { type: 'limits.set', timeMs: clock.nowMs(), entityId, limits } as const
      const result = await proposer.submit(once(requester, command))
      if (!result.ok) throw rejectionErrorForTarget(result.code, result.details)
    },
  }
}
