// Generates the steps of restores. Several clients take part in the same one, so that some steps arrive too late.
import { UNLIMITED } from '../../src/contract/limits.ts'
import type { CommandResult, DirectCommand, TenantId } from '../../src/state/commands/commands.ts'
import type { RestoreEnding } from '../../src/state/commands/command-kinds.ts'
import type { SimRandom } from './world/sim-random.ts'

interface Restore {
  readonly tenantId: TenantId
  readonly keyUuid: string
  readonly scopeUuid: string
}

/** A tenant that has become visible, and the one that it has replaced. */
export interface Restored extends Restore {
  readonly replacedId: TenantId | null
}

export class RestoreSource {
  readonly #random: SimRandom
  #current: Restore | undefined

  constructor(random: SimRandom) {
    this.#random = random
  }

  next(timeMs: number, liveId: TenantId | undefined): DirectCommand {
    const [keyUuid, scopeUuid] = [this.#random.uuid(), this.#random.uuid()]
    if (this.#current === undefined || this.#random.chance(0.05)) {
      return { type: 'restore.begin', timeMs, keyUuid, scopeUuid, name: 'restored', tokenDigest: Buffer.from(keyUuid) }
    }
    const { tenantId } = this.#current
    if (this.#random.chance(0.5)) {
      const records = Array.from({ length: this.#random.int(4) }, () => this.#record(timeMs))
      return { type: 'restore.write', timeMs, tenantId, records }
    }
    return { type: 'restore.end', timeMs, tenantId, ending: this.#ending(liveId) }
  }

  /** Returns the tenant that a command has made visible. */
  acknowledged(command: DirectCommand, result: CommandResult): Restored | undefined {
    if (command.type === 'restore.begin' && result.ok) {
      const { keyUuid, scopeUuid } = command
      this.#current = { tenantId: result.entityId ?? 0, keyUuid, scopeUuid }
    }
    const current = this.#current
    if (command.type !== 'restore.end' || current?.tenantId !== command.tenantId) return undefined
    this.#current = undefined
    const { ending } = command
    if (ending.type === 'discard') return undefined
    return { ...current, replacedId: ending.type === 'replace' ? ending.replacedId : null }
  }

  #ending(liveId: TenantId | undefined): RestoreEnding {
    if (this.#random.chance(0.2)) return { type: 'discard' }
    if (liveId === undefined || this.#random.chance(0.3)) return { type: 'create', limits: UNLIMITED }
    return { type: 'replace', replacedId: liveId }
  }

  #record(timeMs: number) {
    return {
      space: 'value',
      key: Buffer.from(this.#random.pick(['a', 'b', 'p/1', 'n'])),
      value: Buffer.from(String(this.#random.int(100))),
      expiresAtMs: this.#random.pick([0, 0, timeMs + 50]),
      evict: false,
    } as const
  }
}
