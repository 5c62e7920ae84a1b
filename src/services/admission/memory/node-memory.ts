// Keeps everything that clients make a node hold within the node's memory. Each kind has its own limit, but together those would allow more.
// So this measures what the process uses, which includes the heap, the cache, threads, LevelDB and garbage, and gives out only the rest.
// Replication never asks for any.
import type { Clock, Timer } from '../../../base/clock.ts'
import type { TenantId } from '../../../state/commands/commands.ts'
import type { ByteBudget } from './byte-budget.ts'

/** Shares of the node's memory. The rest is for replication, the kernel, and what is added between two checks. */
const MEMORY_SHARES = {
  /** A large job waits for others if they could need more together. Idle threads give their memory back, and garbage is collected. */
  planned: 0.7,
  /** The budgets for clients shrink to what is left of this. One job can use it next to larger ones of other tenants. */
  clients: 0.85,
  /** No job gets more memory, and large ones that have not finished running are ended. */
  exhausted: 0.9,
} as const

const CHECK_MS = 100

export interface ProcessMemory {
  readonly bytesMax: number
  /** What the kernel cannot take back. */
  readonly usedBytes: () => number
  /** Returns at once, and can be called often. */
  readonly collectGarbage?: () => void
}

export interface LargeJob {
  readonly tenantId: TenantId
  /** The most that it can need. */
  readonly sizeBytes: number
}

interface Entry extends LargeJob {
  readonly begin: () => void
  hasOvertaken: boolean
}

export const UNMEASURED: ProcessMemory = { bytesMax: Infinity, usedBytes: () => 0 }

export class NodeMemory {
  readonly bytesMax: number
  readonly #clock: Clock
  readonly #measure: () => number
  readonly #budgets: readonly ByteBudget[]
  readonly #collectGarbage: ProcessMemory['collectGarbage']
  /** Only a few, because jobs first need their turn in executor/large-turns.ts. */
  readonly #waiting: Entry[] = []
  readonly #running = new Set<Entry>()
  #checks: Timer | undefined
  /** What was used when the last job began while no other was running. */
  #baseBytes = 0

  constructor(clock: Clock, { bytesMax, collectGarbage, usedBytes }: ProcessMemory, budgets: readonly ByteBudget[]) {
    this.#clock = clock
    this.bytesMax = bytesMax
    this.#measure = usedBytes
    this.#collectGarbage = collectGarbage
    this.#budgets = budgets
  }

  start(): void {
    if (this.bytesMax < Infinity) this.#checks = this.#clock.every(CHECK_MS, () => this.#check(), { unref: true })
  }

  stop(): void {
    this.#checks?.cancel()
  }

  readonly isShort = (): boolean => this.#measure() > MEMORY_SHARES.planned * this.bytesMax
  readonly isExhausted = (moreBytes = 0): boolean =>
    this.#measure() + moreBytes > MEMORY_SHARES.exhausted * this.bytesMax

  /** Whether run() would begin at once. */
  isFree(job: LargeJob): boolean {
    return this.#canBegin(job, this.#waiting)
  }

  /**
   * Runs `work` when there is room for it, or else when it is the only one. So one can always run, provided that no work waits for other
   * work that has not begun. Tenants take turns.
   */
  async run<Result>({ tenantId, sizeBytes }: LargeJob, work: () => Promise<Result>): Promise<Result> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const job = { tenantId, sizeBytes, begin: resolve, hasOvertaken: false }
    this.#waiting.push(job)
    this.#beginNext()
    if (!this.#running.has(job)) await promise
    try {
      return await work()
    } finally {
      this.#running.delete(job)
      this.#waiting.sort((one, other) => Number(one.tenantId === tenantId) - Number(other.tenantId === tenantId))
      this.#beginNext()
    }
  }

  /** A job may overtake those of other tenants, but only while they have to wait for an earlier one anyway. */
  #canBegin({ tenantId, sizeBytes }: LargeJob, ahead: readonly LargeJob[]): boolean {
    const running = [...this.#running]
    if (ahead.length > 0 && running.every((one) => one.hasOvertaken)) return false
    if (ahead.some((one) => one.tenantId === tenantId)) return false
    if (running.length === 0) return true
    const reservedBytes = running.reduce((sum, one) => sum + one.sizeBytes, 0)
    const expectedBytes = Math.max(this.#measure(), this.#baseBytes + reservedBytes)
    const isSmallest = running.every((one) => one.tenantId !== tenantId && one.sizeBytes > sizeBytes)
    return expectedBytes + sizeBytes <= MEMORY_SHARES[isSmallest ? 'clients' : 'planned'] * this.bytesMax
  }

  #beginNext(): void {
    for (const job of this.#waiting.splice(0)) {
      if (this.#canBegin(job, this.#waiting)) {
        if (this.#running.size === 0) this.#baseBytes = this.#measure()
        job.hasOvertaken = this.#waiting.length > 0
        this.#running.add(job)
        job.begin()
      } else this.#waiting.push(job)
    }
  }

  #check(): void {
    const usedBytes = this.#measure()
    this.#baseBytes = Math.min(this.#baseBytes, usedBytes)
    if (usedBytes > MEMORY_SHARES.planned * this.bytesMax) this.#collectGarbage?.()
    for (const budget of this.#budgets) budget.allowOnly(MEMORY_SHARES.clients * this.bytesMax - usedBytes)
    this.#beginNext()
  }
}
