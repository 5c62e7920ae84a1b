// How many requests this node gets from each tenant, how long they take, and which part of that time the tenant has caused itself.
import type { Clock } from '../../base/clock.ts'
import { RecentCounters } from '../../base/recent-counters.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { LATENCY_BUCKETS_MS, LATENCY_PERIOD_MS, RATE_PERIOD_MS } from '../../contract/limits.ts'
import type { Latency } from '../../contract/report-route.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { RATE_ENTRIES_MAX } from '../admission/rates/accounts.ts'

/** The last one has no upper bound. */
const BUCKETS = LATENCY_BUCKETS_MS.length + 1
/** Where the counters begin. Each bucket has its requests, their total duration, and the tenant's own part of that. */
const [COUNTS, DURATIONS, OWN, REQUESTS] = [0, BUCKETS, 2 * BUCKETS, 3 * BUCKETS]

const sum = (amounts: readonly number[]): number => amounts.reduce((all, one) => all + one, 0)
const bucketsAt = (counters: readonly number[], start: number): number[] => counters.slice(start, start + BUCKETS)

interface Traffic {
  readonly rate: RecentCounters
  readonly counters: RecentCounters
  rejected: number
}

/** Tenants that have not sent requests recently are dropped once there are too many. */
export class TenantTraffic {
  readonly #clock: Clock
  readonly #tenants = new RecentMap<TenantId, Traffic>(RATE_ENTRIES_MAX)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call this when requests arrive, and before the other methods count them. */
  count(tenantId: TenantId, nowMs = this.#clock.monotonicMs(), count = 1): void {
    const { counters, rate } = this.#tenants.get(tenantId) ?? this.#open(tenantId, nowMs)
    rate.turnTo(nowMs)
    rate.add(0, count)
    counters.turnTo(nowMs)
    counters.add(REQUESTS, count)
  }

  /** Because of the tenant's rate limit. */
  countRejected(tenantId: TenantId): void {
    const traffic = this.#tenants.get(tenantId)
    if (traffic !== undefined) traffic.rejected += 1
  }

  countLatency(tenantId: TenantId, durationMs: number, clusterMs: number, count: number): void {
    const counters = this.#tenants.get(tenantId)?.counters
    if (counters === undefined) return
    let bucket = 0
    while (bucket < BUCKETS - 1 && durationMs > (LATENCY_BUCKETS_MS[bucket] ?? 0)) bucket += 1
    counters.add(COUNTS + bucket, count)
    counters.add(DURATIONS + bucket, count * durationMs)
    if (clusterMs < durationMs) counters.add(OWN + bucket, count * (durationMs - clusterMs))
  }

  /** For latencyOf(). */
  recentLatencies(tenantId: TenantId): number[] {
    const [counters, nowMs] = [this.#tenants.get(tenantId)?.counters, this.#clock.monotonicMs()]
    return Array.from({ length: REQUESTS }, (_, at) => counters?.recent(nowMs, at) ?? 0)
  }

  /** Since this node started or last dropped the tenant. `requests` includes the rejected ones. */
  totalsOf(tenantId: TenantId) {
    const traffic = this.#tenants.get(tenantId)
    const totals = traffic?.counters.totals() ?? []
    return {
      requests: totals[REQUESTS] ?? 0,
      rejected: traffic?.rejected ?? 0,
      byBucket: bucketsAt(totals, COUNTS),
      durationMs: sum(bucketsAt(totals, DURATIONS)),
      ownMs: sum(bucketsAt(totals, OWN)),
    }
  }

  /** All tenants with their `amount`, the largest first. */
  ranked(measure: keyof typeof MEASURES): { readonly tenantId: TenantId; readonly amount: number }[] {
    const nowMs = this.#clock.monotonicMs()
    return Array.from(this.#tenants.entries(), ([tenantId, one]) => ({
      tenantId,
      amount: MEASURES[measure](one, nowMs),
    })).sort((one, other) => other.amount - one.amount)
  }

  #open(tenantId: TenantId, nowMs: number): Traffic {
    const counters = new RecentCounters(REQUESTS + 1, LATENCY_PERIOD_MS, nowMs)
    const traffic = { rate: new RecentCounters(1, RATE_PERIOD_MS, nowMs), counters, rejected: 0 }
    this.#tenants.set(tenantId, traffic)
    return traffic
  }
}

const MEASURES = {
  perSecond: ({ rate }, nowMs) => rate.perSecond(nowMs, 0),
  recentRequests: ({ counters }, nowMs) => counters.recent(nowMs, REQUESTS),
  recentDurationMs: ({ counters }, nowMs) => counters.recent(nowMs, DURATIONS, BUCKETS),
} satisfies Record<string, (traffic: Traffic, nowMs: number) => number>

const rounded = (durationMs: number): number => Math.round(durationMs * 100) / 100

/** Adds up the recent latencies of several nodes. A quantile is the average of the requests in its bucket. */
export function latencyOf(nodes: readonly (readonly number[])[]): Latency {
  const added = (at: number): number => sum(nodes.map((one) => one[at] ?? 0))
  const counts = Array.from({ length: BUCKETS }, (_, bucket) => added(COUNTS + bucket))
  const requests = sum(counts)
  const quantile = (share: number): Latency['p50'] => {
    let left = requests * share
    const bucket = counts.findIndex((count) => count > 0 && (left -= count) < 0)
    if (bucket === -1) return null
    const averageOf = (start: number): number => rounded(added(start + bucket) / added(COUNTS + bucket))
    const [durationMs, ownMs] = [averageOf(DURATIONS), averageOf(OWN)]
    return { durationMs, ownMs, clusterMs: rounded(Math.max(0, durationMs - ownMs)) }
  }
  return { requests, p50: quantile(0.5), p99: quantile(0.99) }
}
