// Tells a restore that takes long from one that needs a person.
import type { Clock } from '../base/clock.ts'

/** Outlasts the wait for an old cluster that did not stop cleanly. */
const STALL_MS = 120_000

export class RestoreProgress {
  readonly #clock: Clock
  #untilMs: number | undefined
  #hasRead = false
  #hasFailed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isMoving(): boolean {
    return !this.#hasFailed && this.#clock.monotonicMs() < (this.#untilMs ?? 0)
  }

  /** Only the first step counts, because steps that wait can repeat forever. */
  noteStep(): void {
    this.#untilMs ??= this.#clock.monotonicMs() + STALL_MS
  }

  noteData(): void {
    this.#hasRead = true
    this.#untilMs = this.#clock.monotonicMs() + STALL_MS
  }

  /** A restore that keeps failing halfway must not reset the alert with each attempt. */
  noteRefusal(): void {
    this.#untilMs = 0
    this.#hasFailed = this.#hasRead
  }
}
