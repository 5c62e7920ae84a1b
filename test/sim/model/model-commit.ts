// The latest large commit of a tenant. Only tenants without quotas have them in simulations.
import { usesKeys } from '../../../src/state/commands/command-needs.ts'
import { LOCKED } from '../../../src/state/commands/commands.ts'
import type { Command, CommandResult, DirectCommand } from '../../../src/state/commands/commands.ts'
import { partPayload } from '../../../src/state/commands/part-codec.ts'
import { operate, rejection } from './model-operations.ts'
import type { ModelStep, ModelTenant } from './model-tenant.ts'

const CLEARED_COUNT = 8

export class ModelCommit {
  phase: 'open' | 'decided' | 'applied' | 'dropped' = 'dropped'
  #id = 0
  #partCount = 0
  readonly #staged: Uint8Array[] = []

  get isLocked(): boolean {
    return this.phase === 'open' || this.phase === 'decided'
  }

  refusalOf(command: DirectCommand): CommandResult | null {
    return this.isLocked && usesKeys(command, 'value') ? LOCKED : null
  }

  apply(tenant: ModelTenant, step: ModelStep, command: Extract<Command, { type: `commit.${string}` }>): CommandResult {
    const ok = { ok: true, revision: step.index } as const
    const { tenantId, space, timeMs } = command
    if (command.type === 'commit.lock') {
      if (this.isLocked || this.#staged.length > 0) return rejection('KEY_EXISTS')
      ;[this.#id, this.phase] = [command.id, 'open']
      return ok
    }
    const isOpen = this.phase === 'open'
    const isInTurn = { stage: isOpen, check: isOpen, end: true, step: !isOpen, clear: !this.isLocked }
    if (command.id !== this.#id || !isInTurn[command.type.slice('commit.'.length) as 'end'])
      return rejection('KEY_NOT_FOUND')
    switch (command.type) {
      case 'commit.stage':
        this.#staged.push(command.content)
        return ok
      case 'commit.check': {
        if (command.receipt === null) return ok
        const receipt = {
          type: 'kv.receipt',
          tenantId,
          space,
          timeMs,
          ...command.receipt,
        } as const
        const result = tenant.results.withReceipts(1, step.timeMs, () => operate(tenant, step, receipt))
        if (result.ok) [this.phase, this.#partCount] = ['decided', command.partCount]
        return result
      }
      case 'commit.end':
        if (isOpen) this.phase = 'dropped'
        return { ...ok, succeeded: this.phase !== 'dropped' }
      case 'commit.step':
        if (this.phase !== 'decided') return { ...ok, done: true }
        for (const part of this.#staged.splice(0, Math.min(1, this.#partCount))) {
          const { changes, events } = partPayload.decode(part)
          for (const one of changes)
            operate(tenant, step, { type: 'kv.put', tenantId, space, timeMs, isFree: true, ...one })
          for (const one of events) operate(tenant, step, { type: 'event.publish', tenantId, timeMs, ...one })
          this.#partCount -= 1
        }
        if (this.#partCount === 0) this.phase = 'applied'
        return { ...ok, done: !this.isLocked }
      case 'commit.clear':
        this.#staged.splice(0, CLEARED_COUNT)
        return { ...ok, done: this.#staged.length === 0 }
    }
  }
}
