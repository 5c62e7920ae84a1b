// Makes the requests of an entity wait while a large commit has locked its keys.
import type { Clock } from '../../base/clock.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { insiError } from '../../contract/errors.ts'
import { LARGE_COMMAND_WAIT_MS_MAX, WAITING_MS_MAX } from '../../contract/limits.ts'
import type { Space } from '../../contract/limits.ts'
import type { Replicator } from '../../peers/replicator.ts'
import type { EntityId } from '../../state/commands/commands.ts'
import type { StateReader } from '../../state/state-reader.ts'
import { HalfApplied } from '../../state/tables/lock-table.ts'

/** How often a wait checks whether it has taken too long. */
const TIMEOUT_CHECK_MS = 100
const ENTITIES_MAX = 10_000
/** Faster requests are not worth a lookup. */
const DELAYED_MS_MIN = 5

interface LockWaitsDeps {
  readonly clock: Clock
  readonly reader: StateReader
  readonly replicator: Replicator
}

export class LockWaits {
  readonly #deps: LockWaitsDeps
  /** Requests that wait for the same share a timer. */
  readonly #waits = new Map<string, Promise<void>>()
  /** Each ends its wait if the spaces are unlocked. */
  readonly #wakers = new Set<() => void>()
  readonly #delayedCounts = new Map<EntityId, number>()
  readonly #delayedUntilMs = new RecentMap<EntityId, number>(ENTITIES_MAX)

  constructor(deps: LockWaitsDeps) {
    this.#deps = deps
  }

  /** With `isLocal`, only while the keys are being changed. Before that, a key could be seen to expire although the commit keeps it. */
  isLocked(entityId: EntityId, spaces: readonly Space[], isLocal = false): boolean {
    for (const space of spaces) {
      const phase = this.#deps.reader.locksIn(space).phaseOf(entityId)
      if (isLocal ? phase === 'applying' : phase !== 'free') return true
    }
    return false
  }

  /** Resolves when this node has seen the spaces unlocked. Rejects with NO_LEADER or OVERLOADED. */
  async untilFree(entityId: EntityId, spaces: readonly Space[]): Promise<void> {
    if (!this.isLocked(entityId, spaces)) return
    const id = `${entityId} ${spaces.join()}`
    const wait =
      this.#waits.get(id) ?? this.excusing(entityId, this.#wait(entityId, spaces)).finally(() => this.#waits.delete(id))
    this.#waits.set(id, wait)
    await wait
  }

  /** Call this whenever readers see new changes or a new snapshot, in either space. */
  onApplied(): void {
    for (const wake of this.#wakers) wake()
  }

  /** Requests of the entity that wait for a turn or for memory do not give up during `work`. */
  async excusing<Result>(entityId: EntityId, work: Promise<Result>): Promise<Result> {
    const counts = this.#delayedCounts
    counts.set(entityId, (counts.get(entityId) ?? 0) + 1)
    try {
      return await work
    } finally {
      counts.set(entityId, (counts.get(entityId) ?? 0) - 1)
      if (counts.get(entityId) === 0) counts.delete(entityId)
      this.#delayedUntilMs.set(entityId, this.#deps.clock.monotonicMs())
    }
  }

  /** When a large command has last delayed the entity, in monotonic time. */
  readonly excusedUntilMs = (entityId: EntityId): number =>
    this.#delayedCounts.has(entityId) || this.isLocked(entityId, ['value', 'cache'])
      ? this.#deps.clock.monotonicMs()
      : (this.#delayedUntilMs.get(entityId) ?? -Infinity)

  /** Whether a large command from the same entity may have delayed a request. */
  hasDelayed(owner: { readonly entityId: EntityId } | null, startMs: number, nowMs: number): boolean {
    return nowMs - startMs >= DELAYED_MS_MIN && owner !== null && this.excusedUntilMs(owner.entityId) > startMs
  }

  #wait(entityId: EntityId, spaces: readonly Space[]): Promise<void> {
    const { clock, replicator } = this.#deps
    const { promise, reject, resolve } = Promise.withResolvers<void>()
    const wake = (): void => {
      if (!this.isLocked(entityId, spaces)) resolve()
    }
    const startMs = clock.monotonicMs()
    let ledMs = startMs
    const timer = clock.every(TIMEOUT_CHECK_MS, () => {
      const nowMs = clock.monotonicMs()
      if (replicator.channel.leadership.leader !== 'none') ledMs = nowMs
      if (nowMs - ledMs > WAITING_MS_MAX) reject(insiError('NO_LEADER'))
      else if (nowMs - startMs > LARGE_COMMAND_WAIT_MS_MAX) reject(new HalfApplied())
    })
    this.#wakers.add(wake)
    return promise.finally(() => {
      timer.cancel()
      this.#wakers.delete(wake)
    })
  }
}
