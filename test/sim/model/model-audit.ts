// The audit log in the model of the state.
import type { AuditedCommand, CommandOf, CommandResult } from '../../../src/state/commands/commands.ts'
import type { ModelStep } from './model-tenant.ts'

export interface ModelAuditRecord {
  readonly tenantId: number
  readonly timeMs: number
  readonly removedCount: number
  readonly note: string
}

export class ModelAudit {
  /** By log index, oldest first. */
  readonly records = new Map<number, ModelAuditRecord>()

  add({ index, timeMs }: ModelStep, { tenantId, note }: Pick<AuditedCommand, 'tenantId' | 'note'>, removedCount = 0) {
    this.records.set(index, { tenantId, timeMs, removedCount, note: Buffer.from(note).toString() })
  }

  /** `facts` returns everything that an administrative command can change. */
  audited(step: ModelStep, command: AuditedCommand, facts: () => string, apply: () => CommandResult): CommandResult {
    const before = facts()
    const result = apply()
    const { type } = command.command
    const isFlush = type === 'commit.check' || (type === 'guarded' && result.ok && result.succeeded === true)
    const isNew = type === 'limits.set' || isFlush || facts() !== before
    if (!result.ok || !(type === 'kv.delete-range' ? (result.removedCount ?? 0) > 0 : isNew)) return result
    const first = this.records.get(command.continues)
    const removedCount = (result.removedCount ?? 0) + (first?.removedCount ?? 0)
    if (first === undefined) this.add(step, command, removedCount)
    else this.records.set(command.continues, { ...first, removedCount })
    return result
  }

  sweep({ index }: ModelStep, { beforeMs, countMax }: CommandOf<'audit.sweep'>): CommandResult {
    const old = [...this.records].filter(([, { timeMs }]) => timeMs < beforeMs).slice(0, countMax)
    for (const [revision] of old) this.records.delete(revision)
    return { ok: true, revision: index, removedCount: old.length, done: old.length < countMax }
  }
}
