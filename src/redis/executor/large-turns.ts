// Limits how many large and huge jobs a node runs at a time. Entities take turns, and writers do not wait for readers.
import { Turns } from '../../services/fairness/turns.ts'
import type { EntityId } from '../../state/commands/commands.ts'
import type { JobSize } from './room.ts'

export interface Applicant {
  readonly entityId: EntityId
  readonly isReader: boolean
  readonly size: JobSize
}

const turnsOf = (runningMax: number) => ({
  /** Only one job of an entity waits for the turn of the node. */
  ofEntity: new Turns({ runningMax: 1, waitingMax: Infinity }),
  ofNode: new Turns({ runningMax, waitingMax: Infinity }),
})

export class LargeTurns {
  readonly #large = turnsOf(2)
  readonly #huge = turnsOf(1)

  isFree(one: Applicant): boolean {
    const { entityLine, nodeLine, ofEntity, ofNode } = this.#linesOf(one)
    return ofEntity.isFree(entityLine) && ofNode.isFree(nodeLine)
  }

  /** `untilReady` waits for anything else that the job needs, so that it does not leave its turn unused. */
  run(one: Applicant, untilReady: () => Promise<void>, work: () => Promise<void>): Promise<void> {
    const { entityLine, nodeLine, ofEntity, ofNode } = this.#linesOf(one)
    return ofEntity.run(entityLine, () => untilReady().then(() => ofNode.run(nodeLine, work)))
  }

  #linesOf({ entityId, isReader, size }: Applicant) {
    const nodeLine = Number(isReader)
    return { ...(size === 'huge' ? this.#huge : this.#large), entityLine: 2 * entityId + nodeLine, nodeLine }
  }
}
