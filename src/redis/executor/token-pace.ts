// Gives signed tokens a cooldown after slow jobs. Anyone who opens a page can get a token, and its tenant waits while its job runs.
import type { Clock } from '../../base/clock.ts'
import { RecentMap } from '../../base/recent-map.ts'
import type { Batch, Pending } from './pending-request.ts'
import type { JobSize } from './room.ts'

/** Only the time of an ordinary batch beyond this counts as slow. */
const BRIEF_MS = 100
/** Any more time was spent waiting for others, or deleting data. */
const SLOW_MS_MAX = 10_000
/** The cooldown of a token is this many times its slow time. */
const COOLDOWN_FACTOR = 5
/** The part of the time that the slow jobs of all tokens of an entity can take, and how much they can take without a cooldown. */
const SHARE = 1 / 4
const BURST_MS = 6_000
/** Single commands ignore this much of that cooldown. Scripts cannot cause more, so they cannot stop the pages of other visitors. */
const PLAIN_CREDIT_MS = 45_000
const TOKENS_MAX = 10_000

/** All times are monotonic. */
export class TokenPace {
  readonly #clock: Clock
  /** When the cooldown of each token ends. Only contains those whose latest batch was slow. */
  readonly #tokens = new RecentMap<string, number>(TOKENS_MAX)
  /** The same for all tokens of an entity, for readers and for writers. */
  readonly #groups = new RecentMap<string, number>(TOKENS_MAX)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isCoolingDown(one: Pending): boolean {
    if (one.tokenId === '') return false
    const creditMs = one.isPlain && one.state?.size === 'ordinary' ? PLAIN_CREDIT_MS : 0
    const groupMs = (this.#groups.get(groupOf(one)) ?? -Infinity) - creditMs
    return Math.max(this.#tokens.get(one.tokenId) ?? -Infinity, groupMs) > this.#clock.monotonicMs()
  }

  /** Whether it has to run without others, so that it is clear who takes the time. */
  isSuspect({ tokenId }: Pending): boolean {
    return tokenId !== '' && this.#tokens.get(tokenId) !== undefined
  }

  /** Call this after a batch of tokens. `size` is the one with which it has run. */
  charge(batch: Batch, size: JobSize, durationMs: number): void {
    const [first] = batch
    const slowMs = Math.min(SLOW_MS_MAX, durationMs - (size === 'ordinary' ? BRIEF_MS : 0))
    const nowMs = this.#clock.monotonicMs()
    // Another batch of the token may have been slow in the meantime.
    const endOf = (tokenId: string): number => Math.max(nowMs, this.#tokens.get(tokenId) ?? nowMs)
    if (slowMs <= 0) return endOf(first.tokenId) === nowMs ? this.#tokens.delete(first.tokenId) : undefined
    for (const { tokenId } of batch)
      this.#tokens.set(tokenId, endOf(tokenId) + (batch.length === 1 ? COOLDOWN_FACTOR * slowMs : 0))
    const earliestMs = nowMs - slowMs - BURST_MS / SHARE
    this.#groups.set(
      groupOf(first),
      Math.max(this.#groups.get(groupOf(first)) ?? -Infinity, earliestMs) + slowMs / SHARE,
    )
  }
}

const groupOf = ({ isReader, request }: Pending): string => `${request.entityId} ${isReader}`
