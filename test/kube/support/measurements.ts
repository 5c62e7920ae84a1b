// Records measurements in a file, one line of JSON per scenario. measurements-reporter.js prints them as a table at the end.
import { appendFileSync } from 'node:fs'

export interface Measurement {
  readonly scenario: string
  readonly tookMs: number
  readonly acknowledged: number
  /** Requests that were retried. */
  readonly failed: number
  /** The longest period without an acknowledgment to any writer. */
  readonly longestGapMs: number | null
  /** The limit for the longest gap, if there is one. */
  readonly targetGapMs?: number | null
  /** Null if no load was running, like `longestGapMs`. */
  readonly leaderMoves: number | null
}

/** Call this only if no acknowledged write was lost. */
export function record(measurement: Measurement): void {
  const file = process.env['INSI_KUBE_MEASUREMENTS']
  if (file === undefined) throw new Error('run these tests with npm run test:kube')
  appendFileSync(file, `${JSON.stringify(measurement)}\n`)
}
