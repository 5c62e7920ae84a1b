// Checks that a counter is exact: it contains every acknowledged increment exactly once, and nothing else. Increments with an unknown
// outcome may or may not be included.
import { violation } from './guarantees.ts'
import type { RecordedOperation, Violation } from './guarantees.ts'
import { LATE_MS } from './key-history.ts'

export interface CounterCall {
  readonly operation: RecordedOperation
  /** 0 for a read. */
  readonly increment: number
  /** The counter had at least this value when the call started. */
  readonly atLeast: number
  /** The number of calls that had started, including this one. */
  readonly startedCount: number
  /** Whether no other call was in progress when this one started. */
  readonly startedAlone: boolean
}

export class CounterHistory {
  /** The sum of all increments that were certainly applied. */
  #sum = 0
  /** The highest value that was returned. */
  #highest = 0
  #last: RecordedOperation | null = null
  #startedCount = 0
  readonly #inProgress = new Set<CounterCall>()
  #unknown: CounterCall[] = []

  begin(operation: RecordedOperation, increment: number): CounterCall {
    const atLeast = Math.max(this.#sum, this.#highest) + increment
    const startedAlone = this.#inProgress.size === 0
    const call = { operation, increment, atLeast, startedCount: ++this.#startedCount, startedAlone }
    this.#inProgress.add(call)
    return call
  }

  /** An increment or a read returned `value`. */
  returned(call: CounterCall, value: number): Violation | null {
    const previous = this.#last
    this.#inProgress.delete(call)
    this.#sum += call.increment
    this.#highest = Math.max(this.#highest, value)
    this.#last = call.operation
    if (value < call.atLeast) {
      const message = `A counter returned ${value}, but it must be at least ${call.atLeast}: an increment was lost`
      return violation('counters', message, previous, call.operation)
    }
    // Responses can arrive in a different order than the increments were applied, so only a call without concurrent ones can be exact.
    const isAlone = call.startedAlone && call.startedCount === this.#startedCount
    const uncertain = [...this.#inProgress, ...this.#unknown]
    const increments = uncertain.map(({ increment }) => increment)
    const most = increments.reduce((sum, increment) => sum + increment, this.#sum)
    if (isAlone ? !isSumOf(value - this.#sum, increments) : value > most) {
      const also = increments.length === 0 ? '' : `, plus any of ${increments.join(', ')} with an unknown outcome`
      const message = `A counter returned ${value}, but its increments add up to ${this.#sum}${also}`
      return violation('counters', message, previous, ...uncertain.map(({ operation }) => operation), call.operation)
    }
    if (isAlone) this.#settle(call, value)
    return null
  }

  /** The increment was rejected, or the read failed. */
  rejected(call: CounterCall): void {
    this.#inProgress.delete(call)
  }

  unknown(call: CounterCall): void {
    this.#inProgress.delete(call)
    if (call.increment > 0) this.#unknown.push(call)
  }

  /** Once the unknown increments can no longer be applied, the value shows which of them were. */
  #settle({ operation }: CounterCall, value: number): void {
    const isDecided = ({ operation: { endedMs } }: CounterCall): boolean =>
      (endedMs ?? Number.POSITIVE_INFINITY) + LATE_MS < operation.startedMs
    if (!this.#unknown.every(isDecided)) return
    this.#unknown = []
    this.#sum = value
  }
}

/** Whether some of `parts` add up to `sum`. Bit n of `sums` is set if some of them add up to n. */
function isSumOf(sum: number, parts: readonly number[]): boolean {
  if (sum < 0) return false
  const sums = parts.reduce((sums, part) => sums | (sums << BigInt(part)), 1n)
  return ((sums >> BigInt(sum)) & 1n) === 1n
}
