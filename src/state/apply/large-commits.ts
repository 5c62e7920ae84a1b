// The commands that spread one atomic change over many log entries. See docs/architecture/large-commands.md.
import { assert } from '../../base/assert.ts'
import { UNLIMITED } from '../../contract/limits.ts'
import { dataKey, stagedKey } from '../../storage/keyspace.ts'
import { decodeRecord, encodeRecord } from '../../storage/record.ts'
import { usesKeys } from '../commands/command-needs.ts'
import { SEND_AGAIN, accepted, rejected, isBlobPut } from '../commands/commands.ts'
import type { CommandOf, CommandResult, DirectCommand, TenantId } from '../commands/commands.ts'
import { partPayload } from '../commands/part-codec.ts'
import type { Lock } from '../tables/lock-table.ts'
import { quotaCountAt } from '../tables/small-tenant-tables.ts'
import { quotaRejection } from '../tables/usage.ts'
import type { EntryContext } from './entry-context.ts'
import { applyEventPublish } from './events.ts'
import { evictFor } from './eviction.ts'
import { ROOM_SWEEP_COUNT_MAX, sweepExpired } from './expiry-sweep.ts'
import { applyPut } from './key-values.ts'
import { afterForgetting, applyReceipt } from './once.ts'
import { applyNotice, cellOf, prefixOf } from './records.ts'
import { fetchPieces } from './string-parts.ts'

const CLEARED_COUNT_MAX = 8

const NEXT_PHASES: Readonly<Record<Lock['phase'], readonly Lock['phase'][]>> = {
  free: ['staging'],
  staging: ['applying', 'free'],
  applying: ['free'],
}

type Step = CommandOf<'commit.check' | 'commit.clear' | 'commit.end' | 'commit.stage' | 'commit.step'>

/** Whether a command has to wait until a large commit has ended. */
export function isLockedOut(tx: EntryContext, command: DirectCommand): boolean {
  if (!('tenantId' in command)) return false
  const { phase, space } = tx.tables.locks.get(command.tenantId)
  // A blob could take the room that the commit has been promised.
  return phase !== 'free' && (usesKeys(command, space) || (isBlobPut(command) && phase === 'applying'))
}

export function applyCommitLock(
  tx: EntryContext,
  { tenantId, id, isMixed, name, space }: CommandOf<'commit.lock'>,
): CommandResult {
  const { tenants, locks } = tx.tables
  if (tenants.activeTenant(tenantId) === undefined) return rejected('ENTITY_NOT_FOUND')
  const { count, next, phase } = locks.get(tenantId)
  if (phase !== 'free' || next < count) return rejected('KEY_EXISTS')
  update(tx, tenantId, {
    id,
    space,
    name,
    isMixed,
    phase: 'staging',
    isDecided: false,
    next: 0,
    partCount: 0,
    count: 0,
  })
  return accepted(tx.index)
}

export function applyCommitStep(tx: EntryContext, command: Step): CommandResult | Promise<CommandResult> {
  const { tenantId, id } = command
  const lock = tx.tables.locks.get(tenantId)
  if (lock.id !== id || lock.space !== command.space) return rejected('KEY_NOT_FOUND')
  const isOpen = lock.phase === 'staging'
  switch (command.type) {
    case 'commit.stage': {
      if (!isOpen || command.number !== lock.count) return rejected('KEY_NOT_FOUND')
      const key = stagedKey(tenantId, lock.count)
      tx.writes.put(key, encodeRecord(key, tx.index, 0, command.content), undefined)
      update(tx, tenantId, { count: lock.count + 1 })
      return accepted(tx.index)
    }
    case 'commit.check':
      return isOpen ? check(tx, command) : rejected('KEY_NOT_FOUND')
    case 'commit.end':
      if (isOpen) end(tx, tenantId, command.isDecided)
      return accepted(tx.index, { succeeded: isOpen ? command.isDecided : lock.isDecided })
    case 'commit.step':
      if (isOpen) return rejected('KEY_NOT_FOUND')
      return lock.phase === 'applying' ? step(tx, command, lock) : accepted(tx.index, { done: true })
    case 'commit.clear': {
      if (lock.phase !== 'free') return rejected('KEY_NOT_FOUND')
      const next = Math.min(lock.count, lock.next + CLEARED_COUNT_MAX)
      for (let number = lock.next; number < next; number += 1) take(tx, tenantId, number)
      update(tx, tenantId, { next })
      return accepted(tx.index, { done: next === lock.count })
    }
  }
}

function check(tx: EntryContext, command: CommandOf<'commit.check'>): CommandResult | Promise<CommandResult> {
  const { tenantId, eventCount, evict, isSplit, partCount, receipt, space } = command
  const { tenants, eventWindows, usage } = tx.tables
  const limits = tenants.activeTenant(tenantId)?.limits
  if (limits === undefined) return rejected('ENTITY_NOT_FOUND')
  const canMakeRoom = evict && command.keptBytes <= (limits.memoryBytes ?? Infinity)
  const rejection = quotaRejection(limits, space, usage.bytesIn(tenantId, space), command.addedBytes)
  if (rejection !== undefined && !command.isFree && !canMakeRoom) return rejection
  const [current, limit] = [quotaCountAt(eventWindows.get(tenantId), tx.timeMs), limits.eventsPerDay ?? Infinity]
  if (eventCount > 0 && current + eventCount > limit) return rejected('EVENTS_LIMIT_EXCEEDED', { current, limit })
  update(tx, tenantId, { partCount, isSplit, evict: canMakeRoom && !command.isFree })
  if (receipt === null) return accepted(tx.index)
  const result = applyReceipt(tx, { type: 'kv.receipt', timeMs: tx.timeMs, space, tenantId, ...receipt })
  if (result.ok) end(tx, tenantId, true)
  return afterForgetting(tx, tenantId, 1, result)
}

/** Nothing rejects a part, because others may already have been applied. */
async function step(tx: EntryContext, { tenantId, space }: Step, lock: Lock): Promise<CommandResult> {
  const limits = tx.tables.tenants.activeTenant(tenantId)?.limits
  const part = lock.next < lock.partCount ? take(tx, tenantId, lock.next) : undefined
  const { changes = [], events = [], notices, seenAtMs } = part && limits ? partPayload.decode(part) : {}
  await tx.writes.expect(() => changes.map(({ key }) => dataKey(prefixOf(space), tenantId, key)))
  for (const change of changes) {
    const cell = { ...cellOf(tx, space, tenantId, change.key), seenAtMs: seenAtMs ?? tx.timeMs }
    const fetched = change.keepsPages ? undefined : fetchPieces(tx, cell)
    if (fetched !== undefined) await fetched
    applyPut(tx, cell, UNLIMITED, change)
    const pause = tx.writes.pause()
    if (pause !== undefined) await pause
  }
  for (const notice of notices ?? []) applyNotice(tx, { space, tenantId, ...notice })
  for (const event of events)
    applyEventPublish(tx, { type: 'event.publish', timeMs: tx.timeMs, tenantId, ...event }, true)
  if (lock.isSplit) tx.changes.add({ type: 'split', tenantId })
  const next = Math.min(lock.next + 1, lock.partCount)
  // Room is made last, because any key could still be changed before.
  const done =
    next === lock.partCount && (!lock.evict || (await makeRoom(tx, tenantId, limits?.memoryBytes ?? Infinity)))
  update(tx, tenantId, { next, phase: done ? 'free' : 'applying', ...(lock.isSplit && { splitRevision: tx.index }) })
  return accepted(tx.index, { done })
}

/** Resolves with false if another step has to continue. */
async function makeRoom(tx: EntryContext, tenantId: TenantId, bytesMax: number): Promise<boolean> {
  const isOver = (): boolean => tx.tables.usage.bytesIn(tenantId, 'cache') > bytesMax
  if (!isOver()) return true
  if ((await sweepExpired(tx, tenantId, ROOM_SWEEP_COUNT_MAX)) > 0) return false
  const result = await evictFor(tx, tenantId, new Set(), () =>
    isOver() ? rejected('MEMORY_LIMIT_EXCEEDED') : accepted(tx.index),
  )
  return result.ok || result.code !== SEND_AGAIN
}

/** Removes a staged record. Undefined if a purge or a salvage has done so. */
function take(tx: EntryContext, tenantId: TenantId, number: number): Buffer | undefined {
  const key = stagedKey(tenantId, number)
  const record = tx.writes.get(key)
  if (record !== undefined) tx.writes.delete(key, record)
  return record && decodeRecord(key, record).payload
}

const end = (tx: EntryContext, tenantId: TenantId, isDecided: boolean): void =>
  update(tx, tenantId, { phase: isDecided ? 'applying' : 'free', isDecided })

function update(tx: EntryContext, tenantId: TenantId, changed: Partial<Lock>): void {
  const before = tx.tables.locks.get(tenantId)
  const lock = { ...before, ...changed }
  assert(
    lock.phase === before.phase || NEXT_PHASES[before.phase].includes(lock.phase),
    'the phases of a lock are in order',
  )
  assert(lock.phase !== 'applying' || lock.isDecided, 'only a decided commit is applied')
  tx.writes.fold(2 * lock.next + Number(lock.isDecided))
  tx.tables.locks.set(tx, tenantId, lock)
}
