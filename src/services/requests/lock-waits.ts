// Makes the requests of a tenant wait while a large commit has locked its keys.
import type { Clock } from '../../base/clock.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { insiError } from '../../contract/errors.ts'
import { LARGE_COMMAND_WAIT_MS_MAX, WAITING_MS_MAX } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import type { Replicator } from '../../peers/replicator.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import type { StateReader } from '../../state/state-reader.ts'
import { HalfApplied } from '../../state/tables/lock-table.ts'

const TENANTS_MAX = 10_000
/** Faster requests are not worth a lookup. */
const DELAYED_MS_MIN = 5

interface LockWaitsDeps {
  readonly clock: Clock
  readonly reader: StateReader
  readonly replicator: Replicator
}

export class LockWaits {
  readonly #deps: LockWaitsDeps
  /** Requests that wait for the same share one wait. */
  readonly #waits = new Map<string, Promise<void>>()
  readonly #delayedCounts = new Map<TenantId, number>()
  readonly #delayedUntilMs = new RecentMap<TenantId, number>(TENANTS_MAX)

  constructor(deps: LockWaitsDeps) {
    this.#deps = deps
  }

  /** With `isLocal`, only while the keys are being changed. Before that, a key could be seen to expire although the commit keeps it. */
  isLocked(tenantId: TenantId, spaces: readonly Space[], isLocal = false): boolean {
    for (const space of spaces) {
      const phase = this.#deps.reader.locksIn(space).phaseOf(tenantId)
      if (isLocal ? phase === 'applying' : phase !== 'free') return true
    }
    return false
  }

  /** Resolves when this node has seen the spaces unlocked. Rejects with NO_LEADER or OVERLOADED. */
  async untilFree(tenantId: TenantId, spaces: readonly Space[]): Promise<void> {
    if (!this.isLocked(tenantId, spaces)) return
    const id = `${tenantId} ${spaces.join()}`
    const wait =
      this.#waits.get(id) ?? this.excusing(tenantId, this.#wait(tenantId, spaces)).finally(() => this.#waits.delete(id))
    this.#waits.set(id, wait)
    await wait
  }

  /** Requests of the tenant that wait for a turn or for memory do not give up during `work`. */
  async excusing<Result>(tenantId: TenantId, work: Promise<Result>): Promise<Result> {
    const counts = this.#delayedCounts
    counts.set(tenantId, (counts.get(tenantId) ?? 0) + 1)
    try {
      return await work
    } finally {
      counts.set(tenantId, (counts.get(tenantId) ?? 0) - 1)
      if (counts.get(tenantId) === 0) counts.delete(tenantId)
      this.#delayedUntilMs.set(tenantId, this.#deps.clock.monotonicMs())
    }
  }

  /** When a large command has last delayed the tenant, in monotonic time. */
  readonly excusedUntilMs = (tenantId: TenantId): number =>
    this.#delayedCounts.has(tenantId) || this.isLocked(tenantId, ['value', 'cache'])
      ? this.#deps.clock.monotonicMs()
      : (this.#delayedUntilMs.get(tenantId) ?? -Infinity)

  /** Whether a large command from the same tenant may have delayed a request. */
  hasDelayed(owner: { readonly tenantId: TenantId } | null, startMs: number, nowMs: number): boolean {
    return nowMs - startMs >= DELAYED_MS_MIN && owner !== null && this.excusedUntilMs(owner.tenantId) > startMs
  }

  async #wait(tenantId: TenantId, spaces: readonly Space[]): Promise<void> {
    const { clock, replicator } = this.#deps
    const startMs = clock.monotonicMs()
    const lacksLeader = (): boolean => {
      const { leader, sinceMs } = replicator.channel.leadership
      return leader === 'none' && clock.monotonicMs() - Math.max(startMs, sinceMs) > WAITING_MS_MAX
    }
    const isOver = (): boolean => !this.isLocked(tenantId, spaces) || lacksLeader()
    const isInTime = await replicator.channel.waits.until(isOver, startMs + LARGE_COMMAND_WAIT_MS_MAX, 'applying')
    if (!isInTime) throw new HalfApplied()
    if (lacksLeader() && this.isLocked(tenantId, spaces)) throw insiError('NO_LEADER')
  }
}
