// Shows what a tenant's application does, on all nodes together. Every call needs the right to read everything.
import { COLLECTIONS, TRAFFIC } from '../contract/insight-routes.ts'
import type { LongCollection } from '../contract/insight-routes.ts'
import type { OutputOf } from '../contract/route.ts'
import { SLOW_REQUEST_MS_MIN } from '../contract/limits.ts'
import type { Latency } from '../contract/report-route.ts'
import { checked } from './options.ts'
import type { CallOptions } from './options.ts'
import { Resource } from './transport/http.ts'

/** Fewer are normal, for example the jobs that are running. */
const BACKLOG_MIN = 50
const FORECAST_MINUTES = 10
/** Even a sorted set that is consumed is often a schedule or a history, so mainly its growth counts. */
const SORTED_SET_WEIGHT = 0.01

export interface ActivityOptions extends CallOptions {
  /** How many rows to return. */
  readonly limit?: number | undefined
}

export class Activity extends Resource {
  /** The longest lists, sorted sets and streams, with their growth and their consumer groups. */
  async collections(options: ActivityOptions = {}): Promise<OutputOf<typeof COLLECTIONS>> {
    const { limit, ...call } = checked(options, 'limit')
    return this.http.ask(COLLECTIONS, { limit }, call)
  }

  /** The connected clients, most recently active first, and how many there are. */
  async clients(options: ActivityOptions = {}): Promise<OutputOf<typeof TRAFFIC.clients>> {
    const { limit, ...call } = checked(options, 'limit')
    return this.http.ask(TRAFFIC.clients, { limit }, call)
  }

  /**
   * The latest commands and requests that took at least 100 ms. `commands` begins with the slowest, and `groups` with the script or
   * command that has run longest. Those of the last five minutes come before older ones.
   */
  async slow(options: ActivityOptions = {}): Promise<OutputOf<typeof TRAFFIC.slow>> {
    const { limit, ...call } = checked(options, 'limit')
    return this.http.ask(TRAFFIC.slow, { limit }, call)
  }

  /** The keys that were used most within the last minute, hottest first. */
  async hotKeys(options: ActivityOptions = {}): Promise<OutputOf<typeof TRAFFIC.hotKeys>> {
    const { limit, ...call } = checked(options, 'limit')
    return this.http.ask(TRAFFIC.hotKeys, { limit }, call)
  }
}

/** The number of waiting members, or 0 if it is small. Entries of a stream that were read do not count, nor does a sorted set that never shrinks. */
export function backlogOf({ groups, isConsumed, members, type }: LongCollection): number {
  const count = { list: members, zset: isConsumed ? members : 0, stream: Math.max(0, ...groups.map(({ lag }) => lag)) }
  return count[type] < BACKLOG_MIN ? 0 : count[type]
}

/** A collection that was filled once and never consumed may not be a queue. */
export const isFallingBehind = ({ growthPerMinute, isConsumed, isGrowing }: LongCollection): boolean =>
  (growthPerMinute ?? 0) > 0 && (isGrowing || isConsumed)

const URGENCY = { lags: 2, isConsumed: 1, isOnlyLong: 0 }

/** A list with a steady length may be a history instead of a queue. One that is trimmed even looks consumed. */
function urgencyOf(one: LongCollection): number {
  const growth = one.growthPerMinute ?? 0
  if (backlogOf(one) === 0) return URGENCY.isOnlyLong
  if (isFallingBehind(one) || one.type === 'stream') return URGENCY.lags
  if (one.type !== 'list' || !one.isConsumed) return URGENCY.isOnlyLong
  const isCatchingUp = growth < 0
  return isCatchingUp ? URGENCY.lags : URGENCY.isConsumed
}

/** How large the backlog will soon be. */
function weightOf(one: LongCollection): number {
  const backlog = backlogOf(one)
  const growth = Math.min(backlog, Math.max(0, one.growthPerMinute ?? 0))
  return backlog * (one.type === 'zset' ? SORTED_SET_WEIGHT : 1) + FORECAST_MINUTES * growth
}

/** First those that grow or lag, then those that only have a backlog. The others keep their order. */
export function backedUpFirst(collections: readonly LongCollection[]): LongCollection[] {
  return collections.toSorted((one, other) => urgencyOf(other) - urgencyOf(one) || weightOf(other) - weightOf(one))
}

/** For people: the rows of a table with the total, the tenant's part and the cluster's, and what follows from them. */
export function describeLatency({ p50, p99, requests }: Latency) {
  if (p50 === null || p99 === null) return { rows: [], verdict: 'No latency was measured in the last few minutes.' }
  const rows = Object.entries({ Median: p50, 'Slowest 1%': p99 }).map(([title, { clusterMs, durationMs, ownMs }]) => [
    title,
    ...[durationMs, ownMs, clusterMs].map((ms) => `${(ms < 10 ? ms : Math.round(ms)).toLocaleString('en-US')} ms`),
  ])
  const counted = `Requests measured in the last few minutes: ${requests.toLocaleString('en-US')}.`
  if (p99.durationMs < SLOW_REQUEST_MS_MIN) return { rows, verdict: counted }
  const cause =
    p99.ownMs > p99.clusterMs
      ? "this tenant's own scripts, queued requests or rate limits"
      : 'the cluster. If that continues, tell its operator'
  return { rows, verdict: `${counted} The slowest ones mostly waited for ${cause}.` }
}
