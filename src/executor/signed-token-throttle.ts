// Limits the share of a tenant's time that signed tokens can take. Anyone who opens a page can get one, and can often get a new one at will.
//
// The jobs of tokens first run as brief ones, in shared batches. A job that needs more is undone, and runs again as a slow one. Each kind has
// its own cooldown, so slow jobs do not hold up brief ones.
import type { Clock } from '../base/clock.ts'
import { RecentMap } from '../base/recent-map.ts'
import type { Pending } from './pending-request.ts'

/** A cooldown is this many times as long as the work before it. */
const COOLDOWN_FACTOR = 3
/** A brief batch only takes more processor time if a script calls a function whose steps are not counted. */
const BRIEF_MS = 50
/** Any more time was spent waiting for others, or deleting data. */
const CHARGED_MS_MAX = 30_000
const TENANTS_MAX = 10_000

export class SignedTokenThrottle {
  readonly #clock: Clock
  /** When each cooldown ends, in monotonic time. */
  readonly #endsAtMs = new RecentMap<string, number>(TENANTS_MAX)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isCoolingDown(one: Pending): boolean {
    return one.isOfSignedToken && (this.#endsAtMs.get(groupOf(one)) ?? -Infinity) > this.#clock.monotonicMs()
  }

  /** Call this after a batch of tokens, with its first request. */
  charge(first: Pending, durationMs: number): void {
    const chargedMs = Math.min(CHARGED_MS_MAX, durationMs - (first.time?.isBrief === true ? BRIEF_MS : 0))
    if (chargedMs <= 0) return
    const startMs = Math.max(this.#clock.monotonicMs(), this.#endsAtMs.get(groupOf(first)) ?? -Infinity)
    this.#endsAtMs.set(groupOf(first), startMs + COOLDOWN_FACTOR * chargedMs)
  }
}

const groupOf = ({ isReader, request, time }: Pending): string => `${request.tenantId} ${isReader} ${time?.isBrief}`
