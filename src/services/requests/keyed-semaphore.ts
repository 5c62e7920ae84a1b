// Lets each tenant do a limited amount of work at a time. The rest is queued.
import { assert } from '../../base/assert.ts'
import { LimitError } from '../../base/errors.ts'
import { Fifo } from '../../base/fifo.ts'
import type { TenantId } from '../../state/commands/commands.ts'

interface SemaphoreQueue {
  /** Total weight of the running work. */
  running: number
  readonly waiting: Fifo<{ readonly weight: number; readonly begin: () => void }>
}

interface SemaphoreLimits<Key> {
  readonly runningMax: number
  readonly waitingMax: number
  /** Called when work arrives. The result says whether it has waited too long since. Default: never. */
  readonly deadlineOf?: (tenantId: Key) => () => boolean
}

const tooManyWaiting = (): Error =>
  new LimitError('waitingRequests', 'OVERLOADED', 'Too many large requests are in progress. Nothing was changed')

export class KeyedSemaphore<Key = TenantId> {
  readonly #limits: SemaphoreLimits<Key>
  /** Only contains tenants that have work. */
  readonly #queues = new Map<Key, SemaphoreQueue>()

  constructor(limits: SemaphoreLimits<Key>) {
    this.#limits = limits
  }

  /**
   * Runs `work` when it is its caller's turn. Work heavier than the limit runs alone. Rejects with OVERLOADED if too many are waiting, or
   * if its turn comes too late. In both cases, `work` does not run.
   */
  async run<Result>(tenantId: Key, work: () => Promise<Result>, requestedWeight = 1): Promise<Result> {
    const { deadlineOf, waitingMax } = this.#limits
    const weight = Math.max(1, requestedWeight)
    const isLate = deadlineOf?.(tenantId)
    const queue = this.#queues.get(tenantId) ?? { running: 0, waiting: new Fifo() }
    this.#queues.set(tenantId, queue)
    if (queue.waiting.length === 0 && this.#fits(queue, weight)) queue.running += weight
    else if (queue.waiting.length >= waitingMax) throw tooManyWaiting()
    else await new Promise<void>((begin) => queue.waiting.push({ weight, begin }))
    try {
      if (isLate?.() === true) throw tooManyWaiting()
      return await work()
    } finally {
      queue.running -= weight
      assert(queue.running >= 0, 'only work that has begun can end')
      this.#beginNext(tenantId, queue)
    }
  }

  /** Whether work would begin at once. */
  isFree(tenantId: Key): boolean {
    const queue = this.#queues.get(tenantId)
    return queue === undefined || (queue.waiting.length === 0 && this.#fits(queue, 1))
  }

  #fits({ running }: SemaphoreQueue, weight: number): boolean {
    return running === 0 || running + weight <= this.#limits.runningMax
  }

  #beginNext(tenantId: Key, queue: SemaphoreQueue): void {
    for (
      let next = queue.waiting.first;
      next !== undefined && this.#fits(queue, next.weight);
      next = queue.waiting.first
    ) {
      queue.waiting.shift()
      queue.running += next.weight
      next.begin()
    }
    if (queue.running === 0) this.#queues.delete(tenantId)
  }
}
