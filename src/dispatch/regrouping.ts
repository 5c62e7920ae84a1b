// A client that keeps 50 commands in flight sends a new one for each reply. The first to arrive would get their own commit, and the others
// would wait for it. So the next group waits briefly for as many commands as were just answered. This file decides when.

/** Fewer commands can return by chance, and more gain little. */
const [COUNT_MIN, COUNT_MAX] = [12, 128]
/** Of the time that the previous group has taken. */
const WAIT_SHARE = 1 / 2
const WAIT_MS_MAX = 20
/** A client that depends on its replies sends nothing during this last part of a group's time. */
const SILENT_SHARE = 1 / 4
/** After waiting in vain, more and more groups do not wait. */
const SKIPPED_COUNT_MAX = 256

/** A group of jobs. The times are monotonic. */
export interface AnsweredGroup {
  readonly count: number
  readonly startMs: number
  readonly endMs: number
  /** When the client last sent something. */
  readonly activeMs: number
}

export class Regrouping {
  #answered: AnsweredGroup | null = null
  #hasPaidOff = false
  #skippedCount = 0
  #leftToSkip = 0

  onAnswered(group: AnsweredGroup): void {
    this.#answered = group
  }

  /** What the next group waits for, or null. `arrivedCount` commands are there. Report the result with onWaited(). */
  next(arrivedCount: number): { readonly count: number; readonly untilMs: number } | null {
    if (this.#answered === null) return null
    const { activeMs, count: answeredCount, endMs, startMs } = this.#answered
    const hasPaidOff = this.#hasPaidOff
    this.#answered = null
    this.#hasPaidOff = false
    // Never true for a client that waits for each reply.
    const hasOverlapped = activeMs > startMs
    const isDependent = hasPaidOff || (hasOverlapped && endMs - activeMs >= SILENT_SHARE * (endMs - startMs))
    const count = Math.min(COUNT_MAX, answeredCount + (hasOverlapped ? arrivedCount : 0))
    // A long pipeline also arrives in parts, so only a wait shows what the client does.
    if (arrivedCount >= count) this.#hasPaidOff = hasPaidOff
    if (!isDependent || arrivedCount >= count || count < COUNT_MIN || (this.#leftToSkip -= 1) >= 0) return null
    return { count, untilMs: endMs + Math.min(WAIT_MS_MAX, WAIT_SHARE * (endMs - startMs)) }
  }

  onWaited(isComplete: boolean): void {
    this.#hasPaidOff = isComplete
    this.#skippedCount = isComplete ? this.#skippedCount >>> 2 : Math.min(SKIPPED_COUNT_MAX, 2 * this.#skippedCount + 1)
    this.#leftToSkip = isComplete ? 0 : this.#skippedCount >>> 1
  }
}
