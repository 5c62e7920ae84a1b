// Makes signed tokens rest after slow jobs. Anyone who opens a page can get a token, and its tenant waits while its job runs.
import type { Clock } from '../../base/clock.ts'
import { RecentMap } from '../../base/recent-map.ts'
import type { Batch, Pending } from './pending-request.ts'
import type { JobSize } from './room.ts'

/** An ordinary batch is only slow by the time that it takes beyond this. */
const BRIEF_MS = 100
/** Any more time was spent waiting for others, or deleting data. */
const SLOW_MS_MAX = 10_000
/** A token rests this many times as long as its job was slow. */
const REST_FACTOR = 5
/** The part of the time that the slow jobs of all tokens of an entity can take, and how much they can take without a rest. */
const SHARE = 1 / 4
const BURST_MS = 6_000
const TOKENS_MAX = 10_000

/** All times are monotonic. */
export class TokenPace {
  readonly #clock: Clock
  /** Until when each token rests. Only contains those whose latest batch was slow. */
  readonly #tokens = new RecentMap<string, number>(TOKENS_MAX)
  /** Until when all tokens of an entity rest, for readers and for writers. */
  readonly #groups = new RecentMap<string, number>(TOKENS_MAX)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Plain commands of other tokens do not wait for the rest of all, so one visitor cannot stop the pages of the others. */
  isResting(one: Pending): boolean {
    if (one.tokenId === '') return false
    const ownMs = this.#tokens.get(one.tokenId)
    const isHarmless = one.isPlain && one.state?.size === 'ordinary' && ownMs === undefined
    const groupMs = isHarmless ? undefined : this.#groups.get(groupOf(one))
    return Math.max(ownMs ?? -Infinity, groupMs ?? -Infinity) > this.#clock.monotonicMs()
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
    const restEndOf = (tokenId: string): number => Math.max(nowMs, this.#tokens.get(tokenId) ?? nowMs)
    if (slowMs <= 0) return restEndOf(first.tokenId) === nowMs ? this.#tokens.delete(first.tokenId) : undefined
    for (const { tokenId } of batch)
      this.#tokens.set(tokenId, restEndOf(tokenId) + (batch.length === 1 ? REST_FACTOR * slowMs : 0))
    const earliestMs = nowMs - slowMs - BURST_MS / SHARE
    this.#groups.set(
      groupOf(first),
      Math.max(this.#groups.get(groupOf(first)) ?? -Infinity, earliestMs) + slowMs / SHARE,
    )
  }
}

const groupOf = ({ isReader, request }: Pending): string => `${request.entityId} ${isReader}`
