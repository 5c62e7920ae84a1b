// Counts the subscribers per tenant and member. Each one takes a slot, so that the limit applies to the whole cluster.
import { accepted, rejected } from '../commands/commands.ts'
import type { CommandOf, CommandResult } from '../commands/commands.ts'
import type { EntryContext } from './entry-context.ts'

export function applySubscriptionAcquire(tx: EntryContext, command: CommandOf<'subscription.acquire'>): CommandResult {
  const { tenantId, memberId } = command
  const { tenants, subscribers } = tx.tables
  const tenant = tenants.activeTenant(tenantId)
  if (tenant === undefined) return rejected('ENTITY_NOT_FOUND')
  const { total, epoch, byMember } = subscribers.get(tenantId)
  const limit = tenant.limits.subscribers
  if (limit !== null && total >= limit) return rejected('SUBSCRIBER_LIMIT_EXCEEDED', { current: total, limit })
  subscribers.setCount(tx, tenantId, memberId, (byMember.get(memberId) ?? 0) + 1)
  return accepted(tx.index, { epoch })
}

/** Releasing more slots than the member has releases all of them. */
export function applySubscriptionRelease(tx: EntryContext, command: CommandOf<'subscription.release'>): CommandResult {
  const { tenantId, memberId, count } = command
  const { tenants, subscribers } = tx.tables
  if (tenants.tenant(tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const { epoch, byMember } = subscribers.get(tenantId)
  if (command.epoch === epoch) {
    subscribers.setCount(tx, tenantId, memberId, Math.max(0, (byMember.get(memberId) ?? 0) - count))
  }
  return accepted(tx.index, { epoch })
}

/** Ignores tenants that are unknown or being deleted. */
export function applySubscriptionReport(tx: EntryContext, command: CommandOf<'subscription.report'>): CommandResult {
  const { memberId } = command
  const { tenants, subscribers } = tx.tables
  const counts = new Map(command.counts)
  for (const tenantId of subscribers.tenantIds()) {
    if (!counts.has(tenantId)) subscribers.setCount(tx, tenantId, memberId, 0)
  }
  for (const [tenantId, count] of counts) {
    if (tenants.activeTenant(tenantId) !== undefined) subscribers.setCount(tx, tenantId, memberId, count)
  }
  return accepted(tx.index)
}

export function applySubscriptionShake(tx: EntryContext, command: CommandOf<'subscription.shake'>): CommandResult {
  const { tenantId } = command
  const { tenants, subscribers } = tx.tables
  if (tenants.activeTenant(tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const { epoch: previousEpoch, total } = subscribers.get(tenantId)
  const epoch = previousEpoch + 1
  subscribers.setRow(tx, tenantId, { epoch, total: 0, byMember: new Map() })
  tx.changes.add({ type: 'shake', tenantId, epoch })
  return accepted(tx.index, { removedCount: total, epoch })
}
