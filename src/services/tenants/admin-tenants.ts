// What an admin's requests for tenants do. The admin sees the API key of a new tenant, so it is never a declared one.
import { HintedError } from '../../base/errors.ts'
import type { Config } from '../../config/config.ts'
import type { ENTITY_ENSURE } from '../../contract/entity-routes.ts'
import { insiError } from '../../contract/errors.ts'
import type { OutputOf } from '../../contract/route.ts'
import { planOf } from '../../state/apply/declarations.ts'
import type { EntityLimits } from '../../state/commands/commands.ts'
import type { EntityRecord } from '../../state/state-reader.ts'
import type { ApiKeyParts } from '../access/api-key-parts.ts'
import { keyIdOf } from '../access/tokens.ts'
import { isRepeated, once, stepOf } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'
import { finalKeyUuid } from './creation.ts'
import type { Creators } from './creators.ts'
import { declarationOf } from './declarations.ts'
import type { Declarations, EnsureRequest } from './declarations.ts'
import type { EntityService } from './entities.ts'

interface AdminTenantsDeps extends ApiKeyParts {
  readonly creators: Creators
  readonly declarations: Declarations
  readonly entities: EntityService
}

const OTHER_NAME = 'Choose another name.'

export function createAdminTenants(deps: AdminTenantsDeps, configured: Config['entities']) {
  const { authenticator, clock, creators, declarations, entities, proposer, reader, replicator } = deps

  /** Call this after a read barrier. */
  async function create(name: string, admin: Requester, limits?: Partial<EntityLimits>): Promise<string> {
    if (!isRepeated(admin, reader)) {
      if (reader.entitiesNamed(name).length > 0)
        throw new HintedError(
          'PERMISSION_DENIED',
          'A tenant has this name. Only root can create a second one',
          OTHER_NAME,
        )
      if (configured.some((one) => one.name === name))
        throw new HintedError('PERMISSION_DENIED', 'The configuration of the nodes declares this tenant', OTHER_NAME)
    }
    return entities.create(name, admin, limits)
  }

  const oldestNamed = (name: string): EntityRecord | undefined =>
    reader.entitiesNamed(name).toSorted((a, b) => a.createdAtMs - b.createdAtMs || a.entityId - b.entityId)[0]

  /** Undefined if another request has created a tenant with this name a moment earlier. */
  async function createOnlyOne(wanted: EnsureRequest, admin: Requester) {
    const wasCreated = isRepeated(admin, reader)
    const key = await create(wanted.name, admin, declarationOf(wanted).limits)
    await replicator.readBarrier().catch(() => {
      throw insiError('OUTCOME_UNKNOWN')
    })
    const { entity } = authenticator.resolveIfKnown(key) ?? {}
    if (entity === undefined) return undefined
    // The key of an earlier attempt may be in use.
    if (wasCreated || oldestNamed(wanted.name)?.entityId === entity.entityId) return { key, id: entity.keyUuid }
    await entities.delete(key, stepOf(admin, 'duplicate'))
    return undefined
  }

  async function existing(wanted: EnsureRequest): Promise<EntityRecord> {
    await creators.catchUp()
    const plan = planOf(reader, declarationOf(wanted))
    if ('entity' in plan) return plan.entity
    const oldest = oldestNamed(wanted.name)
    if (oldest === undefined) throw insiError('OUTCOME_UNKNOWN', 'The tenant was deleted or replaced meanwhile')
    if (creators.adminOf(oldest) !== undefined) return oldest
    throw new HintedError(
      'ENTITY_NOT_DECLARED',
      `A tenant named ${wanted.name} was created in another way`,
      'Choose another name, or change its limits with: insic tenant set-limits.',
    )
  }

  return {
    async create(name: string, admin: Requester): Promise<string> {
      await replicator.readBarrier()
      return create(name, admin)
    },

    async ensure(wanted: EnsureRequest, admin: Requester): Promise<OutputOf<typeof ENTITY_ENSURE>> {
      const { id, limits: _limits, name, ...others } = wanted
      if (id !== null || Object.values(others).some((one) => one !== undefined))
        throw insiError(
          'PERMISSION_DENIED',
          'An admin can only set the name and the limits. The rest needs the root key',
        )
      declarations.requireNotConfigured(wanted)
      await replicator.readBarrier()
      const updating = stepOf(admin, 'limits')
      const wasUpdated = isRepeated(updating, reader)
      const isNew = !wasUpdated && (isRepeated(admin, reader) || oldestNamed(name) === undefined)
      const created = isNew ? await createOnlyOne(wanted, admin) : undefined
      if (created !== undefined) return { name, ...created, outcome: 'created' }
      const { entityId, limits: before, ...found } = await existing(wanted)
      const keyUuid = finalKeyUuid(found.keyUuid)
      const { limits } = declarationOf(wanted)
      const differs = wasUpdated || Object.entries(limits).some(([one, to]) => before[one as keyof EntityLimits] !== to)
      if (differs) await proposer.apply(once(updating, { type: 'limits.set', timeMs: clock.nowMs(), entityId, limits }))
      return {
        name,
        key: keyIdOf({ kind: 'entity', keyUuid }),
        id: keyUuid,
        outcome: differs ? 'updated' : 'unchanged',
      }
    },
  }
}
