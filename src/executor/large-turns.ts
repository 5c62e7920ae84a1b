// Limits how many large and huge jobs a node runs at a time. Tenants take turns, and writers only wait for readers if memory is short.
import type { LargeJob, NodeMemory } from '../services/admission/memory/node-memory.ts'
import { Turns } from '../services/requests/turns.ts'
import { ENTRY_CEILING } from './ceiling.ts'
import type { Pending } from './pending-request.ts'

const turnsOf = (runningMax: number) => ({
  /** Only one job of a tenant waits for the turn of the node. */
  ofTenant: new Turns({ runningMax: 1, waitingMax: Infinity }),
  ofNode: new Turns({ runningMax, waitingMax: Infinity }),
})

/** With all copies, a job needs up to this many times its ceiling. */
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
    const { tenantLine, nodeLine, ofTenant, ofNode } = this.#linesOf(one)
    return ofTenant.isFree(tenantLine) && ofNode.isFree(nodeLine) && this.#deps.nodeMemory.isFree(this.#jobOf(one))
  }

  /** `untilReady` waits for anything else that the job needs, so that it does not leave its turn unused. */
  run(one: Pending, untilReady: () => Promise<void>, work: () => Promise<void>): Promise<void> {
    const { tenantLine, nodeLine, ofTenant, ofNode } = this.#linesOf(one)
    // Memory comes last, so that a job that has it waits for no turn. It takes its locks only then, so no job waits for one without memory.
    const withMemory = (): Promise<void> => this.#deps.nodeMemory.run(this.#jobOf(one), work)
    return ofTenant.run(tenantLine, () => untilReady().then(() => ofNode.run(nodeLine, withMemory)))
  }

  #jobOf({ request: { tenantId }, state }: Pending): LargeJob {
    const bytesMax = state?.size === 'huge' ? this.#deps.commandBytesMax : ENTRY_CEILING.memoryBytesMax
    return { tenantId, sizeBytes: COPY_COUNT * bytesMax }
  }

  #linesOf({ isReader, request, state }: Pending) {
    const nodeLine = Number(isReader)
    return {
      ...(state?.size === 'huge' ? this.#huge : this.#large),
      tenantLine: 2 * request.tenantId + nodeLine,
      nodeLine,
    }
  }
}
