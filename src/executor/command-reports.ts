// Tells the client's node how long a command has run, and what its script has called. Reports travel beside the outcomes, so they are in
// no receipt. Each attempt replaces those of the one before.
import { boolean, list, string, struct, uint } from '../base/binary-fields.ts'
import type { ValueOf } from '../base/binary-fields.ts'
import type { Clock } from '../base/clock.ts'
import { argumentsText } from '../services/monitoring/command-feeds.ts'
import { payloadOf } from '../state/commands/fixed-size-fields.ts'

/** Nearly all commands are faster, and need no report. */
const REPORTED_MS_MIN = 1
/** For the calls of a batch, which share a message with its outcomes. */
const CALLS_BYTES_MAX = 256 * 1024
const CALL_BYTES = 16

/** `text` has its arguments as MONITOR shows them. */
const call = struct({ db: uint, text: string, isMessage: boolean })

export const commandReport = struct({
  /** The positions of its job in the request, and of the command in the job. */
  jobAt: uint,
  commandAt: uint,
  runningMs: uint,
  /** Empty unless the tenant is monitored. */
  calls: list(call),
  skippedCallCount: uint,
})
export type CommandReport = ValueOf<typeof commandReport>
export const reportsFormat = payloadOf('the reports of a request', list(commandReport, Infinity))

/** For a job whose thread had to be ended. */
export const reportOfStopped = (runningMs: number): CommandReport => ({
  jobAt: 0,
  commandAt: 0,
  runningMs: Math.round(runningMs),
  calls: [],
  skippedCallCount: 0,
})

/** No job has this position. */
export const WHOLE_QUEUE = 0xffff

/** For all commands of the tenant that have run while a request was in their queue. */
export const reportOfQueue = (runningMs: number): CommandReport => ({
  ...reportOfStopped(runningMs),
  jobAt: WHOLE_QUEUE,
})

/** Makes the reports of one batch. */
export class Reporter {
  /** For each request that has begun. */
  readonly reports: CommandReport[][] = []
  readonly #clock: Clock
  #sinceMs: number
  /** For the current request. */
  wantsCalls = false
  #callsBytes = 0
  /** Of the current command. */
  readonly #calls: ValueOf<typeof call>[] = []
  #skippedCallCount = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#sinceMs = clock.monotonicMs()
  }

  onRequest(wantsCalls: boolean): void {
    this.wantsCalls = wantsCalls
    this.reports.push([])
  }

  onCall(db: number, args: readonly string[], isMessage: boolean): void {
    if (this.#callsBytes >= CALLS_BYTES_MAX) return void (this.#skippedCallCount += 1)
    const text = argumentsText(args)
    this.#callsBytes += CALL_BYTES + text.length
    this.#calls.push({ db, text, isMessage })
  }

  /** Call this after each command, also if it has failed. */
  onCommand(jobAt: number, commandAt: number): void {
    const nowMs = this.#clock.monotonicMs()
    const runningMs = Math.floor(nowMs - this.#sinceMs)
    const skippedCallCount = this.#skippedCallCount
    this.#sinceMs = nowMs
    if (runningMs < REPORTED_MS_MIN && this.#calls.length + skippedCallCount === 0) return
    this.reports.at(-1)?.push({ jobAt, commandAt, runningMs, calls: this.#calls.splice(0), skippedCallCount })
    this.#skippedCallCount = 0
  }
}
