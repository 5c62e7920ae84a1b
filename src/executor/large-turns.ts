// Limits how many large and huge jobs a node runs at a time. Tenants take turns, and writers only wait for readers if memory is short.
import type { LargeJob, NodeMemory } from '../services/admission/memory/node-memory.ts'
import { KeyedSemaphore } from '../services/requests/keyed-semaphore.ts'
import { ENTRY_LIMITS } from './batch-limits.ts'
import type { Pending } from './pending-request.ts'

const turnsOf = (runningMax: number) => ({
  /** Only one job of a tenant waits for the turn of the node. */
  ofTenant: new KeyedSemaphore({ runningMax: 1, waitingMax: Infinity }),
  ofNode: new KeyedSemaphore({ runningMax, waitingMax: Infinity }),
})

/** With all copies, a job needs up to this many times its limit. */
const COPY_COUNT = 3

interface TurnsDeps {
  readonly nodeMemory: NodeMemory
  readonly commandBytesMax: number
}

export class LargeTurns {
  readonly #deps: TurnsDeps
  readonly #large = turnsOf(2)
  readonly #huge = turnsOf(1)

  constructor(deps: TurnsDeps) {
    this.#deps = deps
  }

  isFree(one: Pending): boolean {
    const { tenantQueue, nodeQueue, ofTenant, ofNode } = this.#queuesOf(one)
    return ofTenant.isFree(tenantQueue) && ofNode.isFree(nodeQueue) && this.#deps.nodeMemory.isFree(this.#jobOf(one))
  }

  /** `untilReady` waits for anything else that the job needs, so that it does not leave its turn unused. */
  run(one: Pending, untilReady: () => Promise<void>, work: () => Promise<void>): Promise<void> {
    const { tenantQueue, nodeQueue, ofTenant, ofNode } = this.#queuesOf(one)
    // Memory comes last, so that a job that has it waits for no turn. It takes its locks only then, so no job waits for one without memory.
    const withMemory = (): Promise<void> => this.#deps.nodeMemory.run(this.#jobOf(one), work)
    return ofTenant.run(tenantQueue, () => untilReady().then(() => ofNode.run(nodeQueue, withMemory)))
  }

  #jobOf({ request: { tenantId }, state }: Pending): LargeJob {
    const bytesMax = state?.size === 'huge' ? this.#deps.commandBytesMax : ENTRY_LIMITS.memoryBytesMax
    return { tenantId, sizeBytes: COPY_COUNT * bytesMax }
  }

  #queuesOf({ isReader, request, state }: Pending) {
    const nodeQueue = Number(isReader)
    return {
      ...(state?.size === 'huge' ? this.#huge : this.#large),
      tenantQueue: 2 * request.tenantId + nodeQueue,
      nodeQueue,
    }
  }
}
