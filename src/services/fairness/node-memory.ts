// Keeps everything that clients make a node hold within the node's memory. Each kind has its own limit, but together those would allow more.
// So this measures what the process uses, which includes the heap, the cache, threads, LevelDB and garbage, and gives out only the rest.
// Replication never asks for any.
import type { Clock, Timer } from '../../base/clock.ts'
import { Fifo } from '../../base/fifo.ts'
import type { ByteBudget } from './byte-budget.ts'

/** Shares of the node's memory. The rest is for replication, the kernel, and what is added between two checks. */
const MEMORY_SHARES = {
  /** A large job waits for others if they could need more together. Idle threads give their memory back. */
  planned: 0.7,
  /** The budgets for clients shrink to what is left of this. */
  clients: 0.85,
  /** Large jobs that have not finished running are ended. */
  exhausted: 0.9,
} as const

const CHECK_MS = 100

export interface ProcessMemory {
  readonly bytesMax: number
  /** What the kernel cannot take back. */
  readonly usedBytes: () => number
}

export const UNMEASURED: ProcessMemory = { bytesMax: Infinity, usedBytes: () => 0 }

export class NodeMemory {
  readonly bytesMax: number
  readonly #clock: Clock
  readonly #measure: () => number
  readonly #budgets: readonly ByteBudget[]
  readonly #waiting = new Fifo<{ readonly sizeBytes: number; readonly begin: () => void }>()
  #checks: Timer | undefined
  #reservedBytes = 0
  /** What was used when the last job began while no other was running. */
  #baseBytes = 0

  constructor(clock: Clock, { bytesMax, usedBytes }: ProcessMemory, budgets: readonly ByteBudget[]) {
    this.#clock = clock
    this.bytesMax = bytesMax
    this.#measure = usedBytes
    this.#budgets = budgets
  }

  start(): void {
    if (this.bytesMax < Infinity) this.#checks = this.#clock.every(CHECK_MS, () => this.#check(), { unref: true })
  }

  stop(): void {
    this.#checks?.cancel()
  }

  readonly isShort = (): boolean => this.#measure() > MEMORY_SHARES.planned * this.bytesMax
  readonly isExhausted = (): boolean => this.#measure() > MEMORY_SHARES.exhausted * this.bytesMax

  /** Whether run() would begin at once. */
  isFree(sizeBytes: number): boolean {
    return this.#waiting.length === 0 && this.#fits(sizeBytes)
  }

  /**
   * Runs `work`, which can need `sizeBytes`, when there is room for it, or else when it is the only one. So one can always run, provided that
   * no work waits for other work that has not begun.
   */
  async run<Result>(sizeBytes: number, work: () => Promise<Result>): Promise<Result> {
    if (this.isFree(sizeBytes)) this.#reserve(sizeBytes)
    else await new Promise<void>((begin) => this.#waiting.push({ sizeBytes, begin }))
    try {
      return await work()
    } finally {
      this.#reservedBytes -= sizeBytes
      this.#beginNext()
    }
  }

  #fits(sizeBytes: number): boolean {
    if (this.#reservedBytes === 0) return true
    const expectedBytes = Math.max(this.#measure(), this.#baseBytes + this.#reservedBytes)
    return expectedBytes + sizeBytes <= MEMORY_SHARES.planned * this.bytesMax
  }

  #reserve(sizeBytes: number): void {
    if (this.#reservedBytes === 0) this.#baseBytes = this.#measure()
    this.#reservedBytes += sizeBytes
  }

  #beginNext(): void {
    for (let next = this.#waiting.first; next && this.#fits(next.sizeBytes); next = this.#waiting.first) {
      this.#waiting.shift()
      this.#reserve(next.sizeBytes)
      next.begin()
    }
  }

  #check(): void {
    const usedBytes = this.#measure()
    this.#baseBytes = Math.min(this.#baseBytes, usedBytes)
    for (const budget of this.#budgets) budget.allowOnly(MEMORY_SHARES.clients * this.bytesMax - usedBytes)
    this.#beginNext()
  }
}
