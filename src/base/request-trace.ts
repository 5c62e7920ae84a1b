// Measures where a request spends its time. The trace follows the request through promises, so that no function needs a parameter for it.
// If no request is being traced, getting the current trace costs only a comparison.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Clock } from './clock.ts'

/** Maximum number of phases per trace. Any others are left out. */
const PHASES_MAX = 32
const DECIMALS = 3

/** Phases entered with enter() follow each other. Phases reported with add() can overlap them. */
export class RequestTrace {
  /** Whether the client has asked for the trace. Only then may its reply wait for the leader's durations. */
  readonly isRequested: boolean
  readonly #clock: Clock
  readonly #startedMs: number
  /** Most traces are never read, and a few short searches cost less than a Map. */
  readonly #phases: string[] = []
  readonly #spentMs: number[] = []
  #phase: string
  #sinceMs: number

  /** `phase` is the first phase. It started at `startedMs` (monotonic). */
  constructor(clock: Clock, phase: string, startedMs: number, isRequested = false) {
    this.isRequested = isRequested
    this.#clock = clock
    this.#phase = phase
    this.#sinceMs = startedMs
    this.#startedMs = startedMs
  }

  /** Ends the current phase and starts `phase`. If it has been entered before, its times are added up. */
  enter(phase: string): void {
    const nowMs = this.#clock.monotonicMs()
    this.add(this.#phase, nowMs - this.#sinceMs)
    this.#phase = phase
    this.#sinceMs = nowMs
  }

  /** Adds the duration of a phase that was measured elsewhere. */
  add(phase: string, durationMs: number): void {
    const at = this.#phases.indexOf(phase)
    if (at !== -1) this.#spentMs[at] = (this.#spentMs[at] ?? 0) + durationMs
    else if (this.#phases.length < PHASES_MAX) {
      this.#phases.push(phase)
      this.#spentMs.push(durationMs)
    }
  }

  /** The time spent in each phase so far. */
  phasesMs(): Readonly<Record<string, number>> {
    this.enter(this.#phase)
    return Object.fromEntries(this.#phases.map((phase, at) => [phase, this.#spentMs[at] ?? 0]))
  }

  /** The time until `nowMs`, without that spent in these phases. */
  msOutside(phases: readonly string[], nowMs: number): number {
    let ms = (phases.includes(this.#phase) ? this.#sinceMs : nowMs) - this.#startedMs
    for (const phase of phases) {
      const at = this.#phases.indexOf(phase)
      if (at !== -1) ms -= this.#spentMs[at] ?? 0
    }
    return Math.max(0, ms)
  }

  /** The value of the Server-Timing header. Durations are in milliseconds. The last one is the `total` since the start. */
  serverTiming(): string {
    const phases = [...Object.entries(this.phasesMs()), ['total', this.#sinceMs - this.#startedMs] as const]
    return phases.map(([phase, durationMs]) => `${phase};dur=${durationMs.toFixed(DECIMALS)}`).join(', ')
  }
}

const traces = new AsyncLocalStorage<RequestTrace>()
let openCount = 0

/** Runs `work`. During that time, currentTrace() returns `trace`. */
export async function runTraced<Result>(trace: RequestTrace, work: () => Promise<Result>): Promise<Result> {
  openCount += 1
  try {
    return await traces.run(trace, work)
  } finally {
    openCount -= 1
  }
}

/** The trace of the current request, if it is being traced. */
export function currentTrace(): RequestTrace | undefined {
  return openCount === 0 ? undefined : traces.getStore()
}
