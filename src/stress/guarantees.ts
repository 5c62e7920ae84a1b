// What the checkers remember about an operation, and what they have verified: which promises were kept, and which were broken.

export interface RecordedOperation {
  /** Unique in the run. Written values start with it. */
  readonly id: number
  /** Human-readable, such as `set tenant-3/key-7`. */
  readonly name: string
  /** Wall-clock time. */
  readonly startedMs: number
  endedMs: number | null
  /** Address of the node that responded. Null if none did. */
  node: string | null
  /** Human-readable, such as `revision 512`. */
  outcome: string
}

/** What the product promises and fwit-t verifies. */
export const PROMISES = {
  writes: 'No acknowledged write is lost',
  reads: 'Reads are linearizable',
  transactions: 'Transactions are atomic',
  counters: 'Counters are exact',
  queues: 'Queues stay whole, in order',
  files: 'Files stay intact',
  events: 'Events arrive once, in order',
  quotas: 'Quotas are exact',
  rates: 'Rate limits hold',
  answers: 'Valid requests succeed',
  recovery: 'The cluster recovers',
} as const

export type PromiseName = keyof typeof PROMISES

/** A broken promise. `operations` are those that prove it, oldest first. */
export interface Violation {
  readonly promise: PromiseName
  readonly message: string
  readonly operations: readonly RecordedOperation[]
}

export function violation(
  promise: PromiseName,
  message: string,
  ...operations: readonly (RecordedOperation | null | undefined)[]
): Violation {
  const known = new Set(operations.filter((operation) => operation !== null && operation !== undefined))
  return { promise, message, operations: [...known].sort((one, other) => one.startedMs - other.startedMs) }
}

/** Only the first violations are kept. Later ones are mostly consequences. */
const KEPT_MAX = 10

export class Scorecard {
  readonly violations: Violation[] = []
  violationCount = 0
  /** How often each promise was checked and broken. */
  readonly counts = Object.fromEntries(
    Object.keys(PROMISES).map((name) => [name, { checked: 0, broken: 0 }]),
  ) as Readonly<Record<PromiseName, { checked: number; broken: number }>>

  /** Counts a check of a promise, and its violation, if any. */
  checked(promise: PromiseName, violation: Violation | null = null): void {
    this.counts[promise].checked += 1
    if (violation !== null) this.broken(violation)
  }

  broken(violation: Violation): void {
    this.violationCount += 1
    this.counts[violation.promise].broken += 1
    if (this.violations.length < KEPT_MAX) this.violations.push(violation)
  }
}
