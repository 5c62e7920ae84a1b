// Creates a tenant without cache databases. The command entity.create makes database 1 a cache, so the tenant is created with a key that
// no token refers to. It gets its real key once it has its settings. If this node fails before that, the leader finishes the creation.
import { must } from '../../base/assert.ts'
import { messageOf } from '../../base/errors.ts'
import type { Config } from '../../config/config.ts'
import { insiError } from '../../contract/errors.ts'
import { KEYS_PER_TENANT_DEFAULT } from '../../contract/key-quota.ts'
import type { CommandOf, TenantId, TenantLimits } from '../../state/commands/commands.ts'
import { hasKeyQuota } from '../access/api-keys.ts'
import type { Parts } from '../parts.ts'
import { once } from '../requests/idempotency.ts'
import type { Requester } from '../requests/idempotency.ts'

/** Follows the key UUID of an unfinished tenant. It is stored, so it must not change. */
const UNFINISHED = ' unfinished'

type CreationDeps = Parts<'clock' | 'proposer'>

export const isUnfinished = ({ keyUuid }: { readonly keyUuid: string }): boolean => keyUuid.endsWith(UNFINISHED)

/** The key UUID that a tenant has once it is finished. */
export const finalKeyUuid = (keyUuid: string): string => keyUuid.replace(UNFINISHED, '')

/** The limits of a new tenant. Its creation does not wait for an upgrade, so it then gets the same quota of API keys as existing ones. */
export function defaultLimitsOf(
  deps: Parts<'replicator'>,
  { apiKeys, ...others }: Config['entityDefaults'],
): TenantLimits {
  return hasKeyQuota(deps) && apiKeys !== KEYS_PER_TENANT_DEFAULT ? { ...others, apiKeys } : others
}

export async function createTenant(
  deps: CreationDeps,
  command: CommandOf<'entity.create'>,
  requester: Requester,
): Promise<void> {
  const unfinished = { ...command, keyUuid: command.keyUuid + UNFINISHED }
  const { entityId: tenantId } = await deps.proposer.apply(once(requester, unfinished))
  await finishCreation(deps, must(tenantId, 'a created entity has an id'), unfinished).catch((error: unknown) => {
    throw insiError('OUTCOME_UNKNOWN', messageOf(error))
  })
}

/** Both commands need the unfinished key, so they change nothing if they are repeated or late. */
export async function finishCreation(
  { clock, proposer }: CreationDeps,
  tenantId: TenantId,
  { keyUuid, tokenDigest }: { readonly keyUuid: string; readonly tokenDigest: Uint8Array },
): Promise<void> {
  const common = { timeMs: clock.nowMs(), tenantId }
  const command = { type: 'settings.set', ...common, cacheBits: 0 } as const
  const result = await proposer.submit({ type: 'key.act', timeMs: common.timeMs, keyUuid, command })
  if (!result.ok && result.code === 'ENTITY_NOT_FOUND') return
  if (!result.ok) throw insiError(result.code)
  const newKeyUuid = finalKeyUuid(keyUuid)
  await proposer.apply({ type: 'key.rotate', ...common, keyUuid, newKeyUuid, tokenDigest, overlapMs: 0 })
}
