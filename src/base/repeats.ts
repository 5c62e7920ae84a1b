// Reports something that keeps happening only once in an interval, so that it neither fills a log nor hides other things.
import type { LineBudget } from './log.ts'
import { RecentMap } from './recent-map.ts'

const REMEMBERED_MAX = 4_096

export class Repeats {
  readonly #intervalMs: number
  readonly #reported = new RecentMap<string, { readonly atMs: number; count: number }>(REMEMBERED_MAX)

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs
  }

  /**
   * Returns null if nothing may be reported now. Otherwise, `repeats` is how often `id` has happened since its last report, and `skipped` is
   * how many lines the budget has refused.
   */
  take(id: string, nowMs: number, budget?: LineBudget): { repeats?: number; skipped?: number } | null {
    const last = this.#reported.get(id)
    const isDue = last === undefined || nowMs - last.atMs >= this.#intervalMs
    const skipped = isDue ? budget?.take(nowMs) : null
    if (skipped === null) {
      if (last !== undefined) last.count += 1
      return null
    }
    this.#reported.set(id, { atMs: nowMs, count: 0 })
    return { ...(last?.count && { repeats: last.count }), ...(skipped && { skipped }) }
  }
}
