// What an admin's requests for tenants do. The admin sees the API key of a new tenant, so it is never a declared one.
import { HintedError } from '../../base/errors.ts'
import type { Config } from '../../config/config.ts'
import { insiError } from '../../contract/errors.ts'
import type { OutputOf } from '../../contract/route.ts'
import type { TENANT_ENSURE } from '../../contract/tenant-routes.ts'
import { planOf } from '../../state/apply/declarations.ts'
import type { TenantLimits } from '../../state/commands/commands.ts'
import type { TenantRecord } from '../../state/state-reader.ts'
import type { ApiKeyParts } from '../access/api-key-parts.ts'
import { keyIdOf } from '../access/tokens.ts'
import { isRepeated, once, stepOf } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'
import { finalKeyUuid } from './creation.ts'
import type { Creators } from './creators.ts'
import { declarationOf } from './declarations.ts'
import type { Declarations, EnsureRequest } from './declarations.ts'
import type { TenantService } from './tenants.ts'

interface AdminTenantsDeps extends ApiKeyParts {
  readonly creators: Creators
  readonly declarations: Declarations
  readonly tenants: TenantService
}

const OTHER_NAME = 'Choose another name.'

export function createAdminTenants(deps: AdminTenantsDeps, configured: Config['entities']) {
  const { authenticator, clock, creators, declarations, tenants, proposer, reader, replicator } = deps

  /** Call this after a read barrier. */
  async function create(name: string, admin: Requester, limits?: Partial<TenantLimits>): Promise<string> {
    if (!isRepeated(admin, reader)) {
      if (reader.tenantsNamed(name).length > 0)
        throw new HintedError(
          'PERMISSION_DENIED',
          'A tenant has this name. Only root can create a second one',
          OTHER_NAME,
        )
      if (configured.some((one) => one.name === name))
        throw new HintedError('PERMISSION_DENIED', 'The configuration of the nodes declares this tenant', OTHER_NAME)
    }
    return tenants.create(name, admin, limits)
  }

  const oldestNamed = (name: string): TenantRecord | undefined =>
    reader.tenantsNamed(name).toSorted((a, b) => a.createdAtMs - b.createdAtMs || a.tenantId - b.tenantId)[0]

  /** Undefined if another request has created a tenant with this name a moment earlier. */
  async function createOnlyOne(wanted: EnsureRequest, admin: Requester) {
    const wasCreated = isRepeated(admin, reader)
    const key = await create(wanted.name, admin, declarationOf(wanted).limits)
    await replicator.readBarrier().catch(() => {
      throw insiError('OUTCOME_UNKNOWN')
    })
    const { tenant } = authenticator.resolveIfKnown(key) ?? {}
    if (tenant === undefined) return undefined
    // The key of an earlier attempt may be in use.
    if (wasCreated || oldestNamed(wanted.name)?.tenantId === tenant.tenantId) return { key, id: tenant.keyUuid }
    await tenants.delete(key, stepOf(admin, 'duplicate'))
    return undefined
  }

  async function existing(wanted: EnsureRequest): Promise<TenantRecord> {
    await creators.catchUp()
    const plan = planOf(reader, declarationOf(wanted))
    if ('tenant' in plan) return plan.tenant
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

    async ensure(wanted: EnsureRequest, admin: Requester): Promise<OutputOf<typeof TENANT_ENSURE>> {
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
      const { tenantId, limits: before, ...found } = await existing(wanted)
      const keyUuid = finalKeyUuid(found.keyUuid)
      const { limits } = declarationOf(wanted)
      const differs = wasUpdated || Object.entries(limits).some(([one, to]) => before[one as keyof TenantLimits] !== to)
      if (differs) await proposer.apply(once(updating, { type: 'limits.set', timeMs: clock.nowMs(), tenantId, limits }))
      return {
        name,
        key: keyIdOf({ kind: 'entity', keyUuid }),
        id: keyUuid,
        outcome: differs ? 'updated' : 'unchanged',
      }
    },
  }
}
