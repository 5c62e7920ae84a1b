// How much of its rate limits each tenant and API key uses on this node.
import type { Clock } from '../../../base/clock.ts'
import { RecentCounters } from '../../../base/recent-counters.ts'
import { RecentMap } from '../../../base/recent-map.ts'
import { RATE_PERIOD_MS } from '../../../contract/limits.ts'
import type { RateSubject } from '../../../peers/service-messages.ts'
import { RATE_ENTRIES_MAX, subjectId } from './accounts.ts'

export class RateUsage {
  readonly #clock: Clock
  readonly #counters = new RecentMap<number | string, RecentCounters>(RATE_ENTRIES_MAX)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(subject: RateSubject, count: number): void {
    const [id, nowMs] = [subjectId(subject), this.#clock.monotonicMs()]
    let counters = this.#counters.get(id)
    if (counters === undefined) this.#counters.set(id, (counters = new RecentCounters(1, RATE_PERIOD_MS, nowMs)))
    counters.turnTo(nowMs)
    counters.add(0, count)
  }

  perSecond(subject: RateSubject): number {
    return this.#counters.get(subjectId(subject))?.perSecond(this.#clock.monotonicMs(), 0) ?? 0
  }
}
