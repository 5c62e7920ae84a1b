// Declared tenants in the model of the state. A replaced chosen key has no overlap here.
import { must } from '../../../src/base/assert.ts'
import type { CommandOf, CommandResult } from '../../../src/state/commands/commands.ts'
import { rejection } from './model-operations.ts'
import type { ModelStep } from './model-tenant.ts'
import type { StateModel } from './state-model.ts'

export function declare(
  model: StateModel,
  step: ModelStep,
  command: CommandOf<'entity.declare' | 'entity.declare-settings' | 'entity.declare-all'>,
): CommandResult {
  const { chosen, id, name } = command
  const { keys } = model
  const active = [...model.tenants.values()].filter(({ tenantId, isActive }) => isActive && tenantId !== 0)
  const named = active.filter(({ profile }) => profile.name === name)
  const declared = named.find(({ profile }) => keys.get(profile.keyUuid)?.name === 'declared')
  const meant = active.find(({ profile }) => profile.keyUuid === id)
  if (declared !== undefined && meant !== undefined && declared !== meant) return rejection('ENTITY_AMBIGUOUS')
  let tenant = declared ?? meant
  if (tenant === undefined && id !== null) return rejection('ENTITY_NOT_FOUND')
  if (tenant === undefined && named.length > 0) return rejection('ENTITY_NOT_DECLARED')
  const digest = chosen.type === 'set' ? Buffer.from(chosen.digest).toString('hex') : null
  const holder = digest === null ? undefined : active.find((one) => keys.chosenOf(one)?.digest === digest)
  if (holder !== undefined && holder !== tenant) return rejection('CHOSEN_KEY_IN_USE')
  const isTaken = (keyUuid: string): boolean => keys.get(keyUuid) !== undefined
  if (tenant === undefined && isTaken(command.keyUuid)) return rejection('KEY_EXISTS')
  if (chosen.type === 'set' && holder === undefined && isTaken(chosen.keyUuid)) return rejection('KEY_EXISTS')
  if (tenant === undefined) {
    model.create(step, { ...command, limits: command.defaultLimits })
    tenant = must(model.tenants.get(keys.get(command.keyUuid)?.tenantId ?? -1), 'it was created')
  }
  tenant.profile = { ...tenant.profile, name, limits: { ...tenant.profile.limits, ...command.limits } }
  if ('cacheBits' in command)
    tenant.profile = { ...tenant.profile, cacheBits: command.cacheBits ?? tenant.profile.cacheBits }
  if ('isProtected' in command)
    tenant.profile = { ...tenant.profile, isProtected: command.isProtected ?? tenant.profile.isProtected }
  keys.markDeclared(tenant)
  const old = keys.chosenOf(tenant)
  if (old !== undefined && chosen.type !== 'keep' && holder === undefined) {
    step.situations.push('chosen key revoked')
    keys.remove(tenant, step, old.keyUuid)
  }
  if (chosen.type === 'set' && holder === undefined) keys.addChosen(tenant, step, chosen)
  return { ok: true, revision: step.index, entityId: tenant.tenantId }
}
