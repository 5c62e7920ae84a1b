// Limits how many large and huge jobs a node runs at a time. Entities take turns, and writers do not wait for readers.
import { Turns } from '../../services/fairness/turns.ts'
import type { Pending } from './pending-request.ts'

const turnsOf = (runningMax: number) => ({
  /** Only one job of an entity waits for the turn of the node. */
  ofEntity: new Turns({ runningMax: 1, waitingMax: Infinity }),
  ofNode: new Turns({ runningMax, waitingMax: Infinity }),
})

export class LargeTurns {
  readonly #large = turnsOf(2)
  readonly #huge = turnsOf(1)

  isFree(one: Pending): boolean {
    const { entityLine, nodeLine, ofEntity, ofNode } = this.#linesOf(one)
    return ofEntity.isFree(entityLine) && ofNode.isFree(nodeLine)
  }

  /** `untilReady` waits for anything else that the job needs, so that it does not leave its turn unused. */
  run(one: Pending, untilReady: () => Promise<void>, work: () => Promise<void>): Promise<void> {
    const { entityLine, nodeLine, ofEntity, ofNode } = this.#linesOf(one)
    return ofEntity.run(entityLine, () => untilReady().then(() => ofNode.run(nodeLine, work)))
  }

  #linesOf({ isReader, request, state }: Pending) {
    const nodeLine = Number(isReader)
    return {
      ...(state?.size === 'huge' ? this.#huge : this.#large),
      entityLine: 2 * request.entityId + nodeLine,
      nodeLine,
    }
  }
}
