// Counts the subscribers per entity and member. Each one takes a slot, so that the limit applies to the whole cluster.
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult } from '../commands/commands.ts'
import type { EntryContext } from './entry-context.ts'

export function applySubscriptionAcquire(tx: EntryContext, command: CommandOf<'subscription.acquire'>): CommandResult {
  const { entityId, memberId } = command
  const { entities, subscribers } = tx.tables
  const entity = entities.activeEntity(entityId)
  if (entity === undefined) return rejected('ENTITY_NOT_FOUND')
  const { total, epoch, byMember } = subscribers.get(entityId)
  const limit = entity.limits.subscribers
  if (limit !== null && total >= limit) return rejected('SUBSCRIBER_LIMIT_EXCEEDED', { current: total, limit })
  subscribers.setCount(tx, entityId, memberId, (byMember.get(memberId) ?? 0) + 1)
  return accepted(tx.index, { epoch })
}

/** Releasing more slots than the member has releases all of them. */
export function applySubscriptionRelease(tx: EntryContext, command: CommandOf<'subscription.release'>): CommandResult {
  const { entityId, memberId, count } = command
  const { entities, subscribers } = tx.tables
  if (entities.entity(entityId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const { epoch, byMember } = subscribers.get(entityId)
  if (command.epoch === epoch) {
    subscribers.setCount(tx, entityId, memberId, Math.max(0, (byMember.get(memberId) ?? 0) - count))
  }
  return accepted(tx.index, { epoch })
}

/** Ignores entities that are unknown or being deleted. */
export function applySubscriptionReport(tx: EntryContext, command: CommandOf<'subscription.report'>): CommandResult {
  const { memberId } = command
  const { entities, subscribers } = tx.tables
  const counts = new Map(command.counts)
  for (const entityId of subscribers.entityIds()) {
    if (!counts.has(entityId)) subscribers.setCount(tx, entityId, memberId, 0)
  }
  for (const [entityId, count] of counts) {
    if (entities.activeEntity(entityId) !== undefined) subscribers.setCount(tx, entityId, memberId, count)
  }
  return accepted(tx.index)
}

export function applySubscriptionShake(tx: EntryContext, command: CommandOf<'subscription.shake'>): CommandResult {
  const { entityId } = command
  const { entities, subscribers } = tx.tables
  if (entities.activeEntity(entityId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const { epoch: previousEpoch, total } = subscribers.get(entityId)
  const epoch = previousEpoch + 1
  subscribers.setRow(tx, entityId, { epoch, total: 0, byMember: new Map() })
  tx.changes.add({ type: 'shake', entityId, epoch })
  return accepted(tx.index, { removedCount: total, epoch })
}
