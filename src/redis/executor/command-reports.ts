// Tells the client's node how long a command has run, and what its script has called. Reports travel beside the outcomes, so they are in
// no receipt. Each attempt replaces those of the one before.
import { list, struct, uint } from '../../base/binary-fields.ts'
import type { ValueOf } from '../../base/binary-fields.ts'
import type { Clock } from '../../base/clock.ts'
import { payloadOf } from '../../state/commands/fixed-size-fields.ts'

/** Nearly all commands are faster, and need no report. */
const REPORTED_MS_MIN = 1

export const commandReport = struct({
  /** The positions of its job in the request, and of the command in the job. */
  jobAt: uint,
  commandAt: uint,
  runningMs: uint,
})
export type CommandReport = ValueOf<typeof commandReport>
export const reportsFormat = payloadOf('the reports of a request', list(commandReport, Infinity))

/** For a job whose thread had to be ended. */
export const reportOfStopped = (runningMs: number): CommandReport => ({
  jobAt: 0,
  commandAt: 0,
  runningMs: Math.round(runningMs),
})

/** Makes the reports of one batch. */
export class Reporter {
  /** For each request that has begun. */
  readonly reports: CommandReport[][] = []
  readonly #clock: Clock
  #sinceMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#sinceMs = clock.monotonicMs()
  }

  onRequest(): void {
    this.reports.push([])
  }

  /** Call this after each command, also if it has failed. */
  onCommand(jobAt: number, commandAt: number): void {
    const nowMs = this.#clock.monotonicMs()
    const runningMs = Math.floor(nowMs - this.#sinceMs)
    this.#sinceMs = nowMs
    if (runningMs >= REPORTED_MS_MIN) this.reports.at(-1)?.push({ jobAt, commandAt, runningMs })
  }
}
