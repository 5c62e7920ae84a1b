// Limits how much each tenant reads in one turn of the event loop. Thousands of reads can wait for the same barrier, and would otherwise all
// have their results in memory before the first response is sent and counted.
import { Fifo } from '../../base/fifo.ts'
import type { TenantId } from '../../state/commands/commands.ts'

const BYTES_PER_TURN_MAX = 4 * 1024 * 1024
/** Reads that ask again in one turn. */
const WOKEN_COUNT_MAX = 128
/** The memory that is counted for each request covers this. */
const SMALL_BYTES_MAX = 2 * 1024

interface Queue {
  readBytes: number
  readonly waiting: Fifo<() => void>
}

export class ReadThrottle {
  readonly #schedule: (callback: () => void) => void
  /** Only contains tenants that have read something in this turn, or are waiting. */
  readonly #queues = new Map<TenantId, Queue>()

  /** `schedule` calls its callback in a later turn. */
  constructor(schedule: (callback: () => void) => void) {
    this.#schedule = schedule
  }

  /** Undefined if the tenant may read now. Otherwise, resolves in a later turn, when it can ask again. */
  pause(tenantId: TenantId): Promise<void> | undefined {
    const queue = this.#queues.get(tenantId)
    if (queue === undefined || queue.readBytes < BYTES_PER_TURN_MAX) return undefined
    return new Promise((resolve) => queue.waiting.push(resolve))
  }

  count(tenantId: TenantId, sizeBytes: number): void {
    if (sizeBytes <= SMALL_BYTES_MAX) return
    const queue = this.#queues.get(tenantId)
    if (queue === undefined) this.#beginTurn(tenantId, { readBytes: sizeBytes, waiting: new Fifo() })
    else queue.readBytes += sizeBytes
  }

  #beginTurn(tenantId: TenantId, queue: Queue): void {
    this.#queues.set(tenantId, queue)
    this.#schedule(() => {
      queue.readBytes = 0
      for (let count = 0; count < WOKEN_COUNT_MAX && queue.waiting.length > 0; count += 1) queue.waiting.shift()?.()
      if (queue.waiting.length > 0) this.#beginTurn(tenantId, queue)
      else this.#queues.delete(tenantId)
    })
  }
}
