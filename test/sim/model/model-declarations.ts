// Declared entities in the model of the state. A replaced chosen key has no overlap here.
import { must } from '../../../src/base/assert.ts'
import type { CommandOf, CommandResult } from '../../../src/state/commands/commands.ts'
import type { ModelStep } from './model-entity.ts'
import { rejection } from './model-operations.ts'
import type { StateModel } from './state-model.ts'

export function declare(
  model: StateModel,
  step: ModelStep,
  command: CommandOf<'entity.declare' | 'entity.declare-settings' | 'entity.declare-all'>,
): CommandResult {
  const { chosen, id, name } = command
  const { keys } = model
  const active = [...model.entities.values()].filter(({ entityId, isActive }) => isActive && entityId !== 0)
  const named = active.filter(({ profile }) => profile.name === name)
  const declared = named.find(({ profile }) => keys.get(profile.keyUuid)?.name === 'declared')
  const meant = active.find(({ profile }) => profile.keyUuid === id)
  if (declared !== undefined && meant !== undefined && declared !== meant) return rejection('ENTITY_AMBIGUOUS')
  let entity = declared ?? meant
  if (entity === undefined && id !== null) return rejection('ENTITY_NOT_FOUND')
  if (entity === undefined && named.length > 0) return rejection('ENTITY_NOT_DECLARED')
  const digest = chosen.type === 'set' ? Buffer.from(chosen.digest).toString('hex') : null
  const holder = digest === null ? undefined : active.find((one) => keys.chosenOf(one)?.digest === digest)
  if (holder !== undefined && holder !== entity) return rejection('CHOSEN_KEY_IN_USE')
  const isTaken = (keyUuid: string): boolean => keys.get(keyUuid) !== undefined
  if (entity === undefined && isTaken(command.keyUuid)) return rejection('KEY_EXISTS')
  if (chosen.type === 'set' && holder === undefined && isTaken(chosen.keyUuid)) return rejection('KEY_EXISTS')
  if (entity === undefined) {
    model.create(step, { ...command, limits: command.defaultLimits })
    entity = must(model.entities.get(keys.get(command.keyUuid)?.entityId ?? -1), 'it was created')
  }
  entity.profile = { ...entity.profile, name, limits: { ...entity.profile.limits, ...command.limits } }
  if ('cacheBits' in command)
    entity.profile = { ...entity.profile, cacheBits: command.cacheBits ?? entity.profile.cacheBits }
  if ('isProtected' in command)
    entity.profile = { ...entity.profile, isProtected: command.isProtected ?? entity.profile.isProtected }
  keys.markDeclared(entity)
  const old = keys.chosenOf(entity)
  if (old !== undefined && chosen.type !== 'keep' && holder === undefined) {
    step.situations.push('chosen key revoked')
    keys.remove(entity, step, old.keyUuid)
  }
  if (chosen.type === 'set' && holder === undefined) keys.addChosen(entity, step, chosen)
  return { ok: true, revision: step.index, entityId: entity.entityId }
}
