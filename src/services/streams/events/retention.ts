// Decides which events have expired, and removes them. A publish only removes those of its own tenant, so a quiet one would keep them.
import { VERSION_OF_0_9 } from '../../../state/commands/command-codec.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import type { Parts } from '../../parts.ts'

/** The writes of all other tenants wait behind one command. */
const EVENTS_PER_SWEEP = 256

export class EventRetention {
  readonly #deps: Parts<'clock' | 'proposer' | 'reader' | 'replicator'>
  readonly #retainMs: number

  constructor(deps: Parts<'clock' | 'proposer' | 'reader' | 'replicator'>, retainMs: number) {
    this.#deps = deps
    this.#retainMs = retainMs
  }

  /** Events up to this time have expired. */
  get expiredThroughMs(): number {
    return this.#deps.clock.nowMs() - this.#retainMs
  }

  /** Not while an upgrade can be rolled back. */
  get canSweep(): boolean {
    return this.#deps.replicator.channel.commandVersion >= VERSION_OF_0_9
  }

  /** The tenants that still store expired events. */
  dueTenants(throughMs = this.expiredThroughMs): TenantId[] {
    return this.#deps.reader.tenantsWithEventsThrough(throughMs)
  }

  /** Removes some expired events of each. The leader's time decides which. Resolves with false if one may have many more. */
  async sweep(tenantIds: readonly TenantId[]): Promise<boolean> {
    const { clock, proposer } = this.#deps
    const limits = { retainMs: this.#retainMs, countMax: EVENTS_PER_SWEEP }
    let isDone = true
    for (const tenantId of tenantIds) {
      const result = await proposer.submit({ type: 'event.sweep', timeMs: clock.nowMs(), tenantId, ...limits })
      if (result.ok && result.removedCount === EVENTS_PER_SWEEP) isDone = false
    }
    return isDone
  }
}
