// How the model restores a tenant. See src/state/commands/command-kinds.ts.
import type { CommandOf, CommandResult } from '../../../src/state/commands/commands.ts'
import { rejection } from './model-operations.ts'
import type { ModelStep, ModelTenant } from './model-tenant.ts'
import type { StateModel } from './state-model.ts'

const PROGRESS_MS = 5_000

export function applyRestore(
  model: StateModel,
  step: ModelStep,
  command: CommandOf<'restore.begin' | 'restore.write' | 'restore.end'>,
): CommandResult {
  const { index, timeMs } = step
  if (command.type === 'restore.begin') {
    if ([...model.tenants.values()].some(({ profile }) => profile.status === 'restoring')) {
      return rejection('RESTORE_UNDER_WAY')
    }
    const created = model.create(step, command)
    if (created.ok) setStatus(model.tenants.get(created.entityId ?? 0), 'restoring')
    return created
  }
  const tenant = model.tenants.get(command.tenantId)
  if (tenant?.profile.status !== 'restoring') return rejection('ENTITY_NOT_FOUND')
  if (command.type === 'restore.write') {
    for (const { evict: evictable, expiresAtMs, key, space, value } of command.records) {
      const [name, text] = [key, value].map((bytes) => Buffer.from(bytes).toString('latin1'))
      tenant.put(step, space, name ?? '', { value: text ?? '', revision: index, expiresAtMs, evictable })
    }
    const { createdAtMs } = tenant.profile
    if (timeMs >= createdAtMs + PROGRESS_MS) tenant.profile = { ...tenant.profile, createdAtMs: timeMs }
    return { ok: true, revision: index }
  }
  const { ending } = command
  if (ending.type === 'discard') setStatus(tenant, 'deleting')
  else if (ending.type === 'create') {
    tenant.profile = { ...tenant.profile, status: 'active', limits: ending.limits, createdAtMs: timeMs }
  } else {
    const live = model.tenants.get(ending.replacedId)
    if (live?.isActive !== true) return rejection('ENTITY_NOT_FOUND')
    replace(model, step, live, tenant)
  }
  step.situations.push(`restore ${ending.type}`)
  return { ok: true, revision: index }
}

/** Makes the keys of the live tenant refer to the restored data, and vice versa. */
function replace(model: StateModel, step: ModelStep, live: ModelTenant, restored: ModelTenant): void {
  const [before, data] = [live.profile, restored.profile]
  restored.profile = { ...before, scopeUuid: data.scopeUuid }
  live.profile = { ...data, scopeUuid: before.scopeUuid, status: 'deleting' }
  model.keys.exchange(live.tenantId, restored.tenantId)
  restored.results.forgetAllOf(live.results, step.timeMs)
  const { quotaCount, quotaStartMs } = live.window
  const lastEventId = step.nextEventId
  restored.window = { quotaCount, quotaStartMs, lastEventId, trimmedThrough: lastEventId }
  model.skipEvent()
}

function setStatus(tenant: ModelTenant | undefined, status: 'restoring' | 'deleting'): void {
  if (tenant !== undefined) tenant.profile = { ...tenant.profile, status }
}
