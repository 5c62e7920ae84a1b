// How much of its rate limits each tenant and API key uses on this node.
import type { Clock } from '../../../base/clock.ts'
import { RecentMap } from '../../../base/recent-map.ts'
import { RATE_USAGE_MS } from '../../../contract/limits.ts'
import type { RateSubject } from '../../../peers/service-messages.ts'
import { RATE_ENTRIES_MAX, subjectId } from './accounts.ts'

/** The counts of the step of RATE_USAGE_MS that is under way, and of the one before. */
interface Counts {
  step: number
  current: number
  previous: number
}

export class RateUsage {
  readonly #clock: Clock
  readonly #counts = new RecentMap<number | string, Counts>(RATE_ENTRIES_MAX)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(subject: RateSubject, count: number): void {
    const id = subjectId(subject)
    const step = Math.floor(this.#clock.monotonicMs() / RATE_USAGE_MS)
    const counts = this.#counts.get(id)
    if (counts === undefined) return this.#counts.set(id, { step, current: count, previous: 0 })
    turnTo(counts, step)
    counts.current += count
  }

  /** The previous step counts with the part of it that is within the last RATE_USAGE_MS. */
  perSecond(subject: RateSubject): number {
    const counts = this.#counts.get(subjectId(subject))
    if (counts === undefined) return 0
    const steps = this.#clock.monotonicMs() / RATE_USAGE_MS
    turnTo(counts, Math.floor(steps))
    return ((counts.current + counts.previous * (1 - (steps % 1))) * 1000) / RATE_USAGE_MS
  }
}

function turnTo(counts: Counts, step: number): void {
  if (step === counts.step) return
  counts.previous = step === counts.step + 1 ? counts.current : 0
  counts.current = 0
  counts.step = step
}
