// Decides whose batch gets the next thread of a pool. A script cannot be paused, so slow tenants must leave one thread to the others.
import type { Clock } from '../base/clock.ts'
import { RecentMap } from '../base/recent-map.ts'
import type { TenantId } from '../state/commands/commands.ts'

/** Running in each pool, and idle for writers and for readers. */
export const THREADS_MAX = 3
/** The time that a batch takes beyond this is overtime. */
const QUICK_MS_MAX = 50
/** A tenant with more recent overtime is slow. A short pause of the node stays below this. */
const OVERTIME_MS_MAX = 200
const HALF_LIFE_MS = 10_000
const TENANTS_MAX = 10_000

interface Usage {
  readonly usedMs: number
  readonly overtimeMs: number
  readonly atMs: number
}

interface Waiting {
  readonly usedMs: number
  readonly isSlow: boolean
  readonly begin: () => void
  wasPassed: boolean
}

export class ThreadTurns {
  readonly #clock: Clock
  readonly #usages = new RecentMap<TenantId, Usage>(TENANTS_MAX)
  /** In the order of arrival. */
  readonly #waiting: Waiting[] = []
  #runningCount = 0
  #slowCount = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** `work` calls `charge` with the time for which it has held a thread. */
  async run<Result>(tenantId: TenantId, work: (charge: (heldMs: number) => void) => Promise<Result>): Promise<Result> {
    const { overtimeMs, usedMs } = this.#usageOf(tenantId)
    const isSlow = overtimeMs > OVERTIME_MS_MAX
    await new Promise<void>((begin) => {
      this.#waiting.push({ usedMs, isSlow, begin, wasPassed: false })
      this.#beginNext()
    })
    try {
      return await work((heldMs) => this.#usages.set(tenantId, this.#usageOf(tenantId, heldMs)))
    } finally {
      this.#runningCount -= 1
      this.#slowCount -= Number(isSlow)
      this.#beginNext()
    }
  }

  #usageOf(tenantId: TenantId, addedMs = 0): Usage {
    const nowMs = this.#clock.monotonicMs()
    const { atMs = nowMs, overtimeMs = 0, usedMs = 0 } = this.#usages.get(tenantId) ?? {}
    const weight = 2 ** ((atMs - nowMs) / HALF_LIFE_MS)
    return {
      usedMs: weight * usedMs + addedMs,
      overtimeMs: weight * overtimeMs + Math.max(0, addedMs - QUICK_MS_MAX),
      atMs: nowMs,
    }
  }

  /** The tenant that has used least goes first. The oldest batch that could begin is only passed once, so none starves. */
  #beginNext(): void {
    if (this.#runningCount === THREADS_MAX) return
    const allowed = this.#waiting.filter(({ isSlow }) => !isSlow || this.#slowCount < THREADS_MAX - 1)
    const [oldest] = allowed
    if (oldest === undefined) return
    const next = oldest.wasPassed ? oldest : allowed.reduce((least, one) => (one.usedMs < least.usedMs ? one : least))
    oldest.wasPassed = true
    this.#waiting.splice(this.#waiting.indexOf(next), 1)
    this.#runningCount += 1
    this.#slowCount += Number(next.isSlow)
    next.begin()
  }
}
