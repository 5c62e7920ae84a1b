// Checks a list and a sorted set that are used as the same queue. Each push adds the next number to both, and pops the oldest one if they
// are full. So the newest number counts the pushes, and determines everything that they contain.
import { CounterHistory } from './counter-history.ts'
import { violation } from './guarantees.ts'
import type { RecordedOperation, Violation } from './guarantees.ts'

/** Together, they make the collections so large that they are stored in several records. */
export const QUEUE_LENGTH = 20
export const PADDING = '.'.repeat(200)

/** What each collection that was read has contained, oldest first. For a push, this includes the element that it has popped. */
export type Contents = readonly (readonly string[])[]

export class QueueHistory {
  readonly #pushes = new CounterHistory()

  /** Returns a function that checks the outcome. */
  begin(
    operation: RecordedOperation,
    isPush: boolean,
  ): (outcome: Contents | 'rejected' | 'unknown') => Violation | null {
    const call = this.#pushes.begin(operation, Number(isPush))
    return (outcome) => {
      if (typeof outcome === 'string') {
        this.#pushes[outcome](call)
        return null
      }
      const newest = numberOf(outcome[0]?.at(-1) ?? '0')
      const length = Math.min(newest, QUEUE_LENGTH + Number(isPush))
      const expected = Array.from({ length }, (_, at) => `${newest - length + at + 1}${PADDING}`)
      const wrong = outcome.find((one) => !Number.isInteger(newest) || one.join() !== expected.join())
      if (wrong !== undefined) {
        const message = `A queue had [${wrong.map(numberOf).join(', ')}], but it must have the last ${length} elements up to ${newest}, unchanged`
        return violation('queues', message, operation)
      }
      const found = this.#pushes.returned(call, newest)
      return found && violation('queues', `The newest element counts the pushes. ${found.message}`, ...found.operations)
    }
  }
}

export const numberOf = (element: string): number => Number.parseInt(element, 10)
