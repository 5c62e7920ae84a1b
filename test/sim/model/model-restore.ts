// How the model restores an entity. See src/state/commands/command-kinds.ts.
import type { CommandOf, CommandResult } from '../../../src/state/commands/commands.ts'
import type { ModelEntity, ModelStep } from './model-entity.ts'
import { rejection } from './model-operations.ts'
import type { StateModel } from './state-model.ts'

const PROGRESS_MS = 5_000

export function applyRestore(
  model: StateModel,
  step: ModelStep,
  command: CommandOf<'restore.begin' | 'restore.write' | 'restore.end'>,
): CommandResult {
  const { index, timeMs } = step
  if (command.type === 'restore.begin') {
    if ([...model.entities.values()].some(({ profile }) => profile.status === 'restoring')) {
      return rejection('RESTORE_UNDER_WAY')
    }
    const created = model.create(step, command)
    if (created.ok) setStatus(model.entities.get(created.entityId ?? 0), 'restoring')
    return created
  }
  const entity = model.entities.get(command.entityId)
  if (entity?.profile.status !== 'restoring') return rejection('ENTITY_NOT_FOUND')
  if (command.type === 'restore.write') {
    for (const { evict: evictable, expiresAtMs, key, space, value } of command.records) {
      const [name, text] = [key, value].map((bytes) => Buffer.from(bytes).toString('latin1'))
      entity.put(step, space, name ?? '', { value: text ?? '', revision: index, expiresAtMs, evictable })
    }
    const { createdAtMs } = entity.profile
    if (timeMs >= createdAtMs + PROGRESS_MS) entity.profile = { ...entity.profile, createdAtMs: timeMs }
    return { ok: true, revision: index }
  }
  const { ending } = command
  if (ending.type === 'discard') setStatus(entity, 'deleting')
  else if (ending.type === 'create') {
    entity.profile = { ...entity.profile, status: 'active', limits: ending.limits, createdAtMs: timeMs }
  } else {
    const live = model.entities.get(ending.replacedId)
    if (live?.isActive !== true) return rejection('ENTITY_NOT_FOUND')
    replace(model, step, live, entity)
  }
  step.situations.push(`restore ${ending.type}`)
  return { ok: true, revision: index }
}

/** Makes the keys of the live entity refer to the restored data, and vice versa. */
function replace(model: StateModel, step: ModelStep, live: ModelEntity, restored: ModelEntity): void {
  const [before, data] = [live.profile, restored.profile]
  restored.profile = { ...before, scopeUuid: data.scopeUuid }
  live.profile = { ...data, scopeUuid: before.scopeUuid, status: 'deleting' }
  model.keys.exchange(live.entityId, restored.entityId)
  restored.results.forgetAllOf(live.results, step.timeMs)
  const { quotaCount, quotaStartMs } = live.window
  const lastEventId = step.nextEventId
  restored.window = { quotaCount, quotaStartMs, lastEventId, trimmedThrough: lastEventId }
  model.skipEvent()
}

function setStatus(entity: ModelEntity | undefined, status: 'restoring' | 'deleting'): void {
  if (entity !== undefined) entity.profile = { ...entity.profile, status }
}
