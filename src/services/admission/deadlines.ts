// Decides how long work may wait before it begins, and who goes first in an overload. See docs/architecture/requests.md.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { SESSION_CHECK_INTERVAL_MS, WAITING_MS_MAX } from '../../contract/limits.ts'
import type { TenantId } from '../../state/commands/commands.ts'
import { NodeLoad, OVERLOADED_MS } from './node-load.ts'

/** A client that closes its side sooner has not given up, and may still read its reply. Part of a timeout passes before the node reads. */
export const GIVING_UP_MS_MIN = 500
/** Fewer clients that give up, one soon after the other, do not overload a tenant. */
const GIVING_UP_COUNT_MIN = 8
/** How long work whose client is gone may wait. */
const GONE_MS_MAX = { usual: 1_000, overloaded: 50 }
/** The same for connections. It counts from when they began to wait without a break. A pause counts as PAUSE_MS_MIN. */
export const GONE_CONNECTION_MS_MAX = 2_000
/** A listener that makes no progress for this long has paused. */
export const PAUSE_MS_MIN = 300
/** Work was too late if it has run for this long, and its client is gone. This is half of the shortest timeout that allows recovery. */
const TOO_LATE_MS_MIN = 500
const TENANTS_MAX = 10_000
/** In an overload, the newest client has the most time left, and the oldest has outlasted the impatient ones. */
export const NEWEST_PER_OLDEST = 4
/** Together, a tenant's clients ask a rate limit about this often. Each asks before this part of the bucket has filled, so no token is lost. */
const ASKING = { countPerMs: 10, burstPartMax: 1 / 4 }

/** Whom work is for. */
export interface Client {
  /** Whether it can be told to come back later. All others wait as long as it takes. */
  readonly canBeRefused: boolean
  /** It has closed at least its side of the connection, and nothing shows that it still wants the work done. */
  readonly isGone: boolean
  /** How long it has waited before it closed its side of the connection. Default: Infinity. */
  readonly patienceMs?: number
  readonly caller?: { readonly presentedKeyUuid: string } | null
}

export const hasGivenUp = ({ isGone, patienceMs = Infinity }: Client): boolean =>
  isGone && patienceMs >= GIVING_UP_MS_MIN

export interface WaitingWork {
  readonly sinceMs: number
  /** Absent for the node's own work. */
  readonly client: Client | undefined
}

/** What has recently happened in a queue. */
export class QueueLoad {
  progressMs = 0
  /** When its work has last been too late. */
  wastedMs = -Infinity

  /** Whether its backlog should wait in the queue, where it can still be dropped. */
  isWasteful(nowMs: number): boolean {
    return nowMs - this.wastedMs < OVERLOADED_MS
  }
}

export class Deadlines {
  readonly nodeLoad: NodeLoad
  readonly #clock: Clock
  readonly #excusedUntilMs: (tenantId: TenantId) => number
  /** When work of each tenant was last dropped because its client had given up, and how often in a row. */
  readonly #drops = new RecentMap<TenantId, { readonly lastMs: number; readonly count: number }>(TENANTS_MAX)
  /** How many clients of each tenant wait for tokens. */
  readonly #rateLimitedCounts = new Map<TenantId, number>()

  /** Waiting up to `excusedUntilMs` does not count, because the tenant's own large command has caused it. */
  constructor(clock: Clock, excusedUntilMs: (tenantId: TenantId) => number, loopIdleMs = () => clock.monotonicMs()) {
    this.nodeLoad = new NodeLoad(loopIdleMs)
    this.#clock = clock
    this.#excusedUntilMs = excusedUntilMs
  }

  /** Call this when work has ended that began at `startMs`. Returns whether it was too late. */
  noteEnd(load: QueueLoad, { client, sinceMs }: WaitingWork, startMs: number, nowMs: number): boolean {
    const isTooLate = nowMs - startMs >= TOO_LATE_MS_MIN && client?.isGone === true
    load.progressMs = nowMs
    this.nodeLoad.noteOutcome(
      nowMs - sinceMs >= GONE_MS_MAX.overloaded && client !== undefined && hasGivenUp(client),
      nowMs,
    )
    if (isTooLate) load.wastedMs = nowMs
    return isTooLate
  }

  isOverloaded(tenantId: TenantId, nowMs: number): boolean {
    return this.#dropCountOf(tenantId, nowMs) >= GIVING_UP_COUNT_MIN
  }

  #dropCountOf(tenantId: TenantId, nowMs: number): number {
    const drops = this.#drops.get(tenantId)
    return drops !== undefined && nowMs - drops.lastMs < OVERLOADED_MS ? drops.count : 0
  }

  /** How much longer work may wait before it is refused. Null is a client without a key. */
  leftMs(tenantId: TenantId | null, sinceMs: number): number {
    const startMs = tenantId === null ? sinceMs : Math.max(sinceMs, this.#excusedUntilMs(tenantId))
    return startMs + WAITING_MS_MAX - this.#clock.monotonicMs()
  }

  /** Waits before a client asks a rate limit again. The more clients wait, the longer, so that they do not keep the node busy. */
  async backOff(tenantId: TenantId, retryAfterMs: number, bucketFillMs: number): Promise<void> {
    const count = this.#rateLimitedCounts.get(tenantId) ?? 0
    const crowdMs = Math.min(count / ASKING.countPerMs, ASKING.burstPartMax * bucketFillMs)
    this.#rateLimitedCounts.set(tenantId, count + 1)
    await delay(this.#clock, Math.min(Math.max(1, retryAfterMs, crowdMs), SESSION_CHECK_INTERVAL_MS))
    const remainingCount = (this.#rateLimitedCounts.get(tenantId) ?? 1) - 1
    if (remainingCount === 0) this.#rateLimitedCounts.delete(tenantId)
    else this.#rateLimitedCounts.set(tenantId, remainingCount)
  }

  /** For work that begins to wait now. The result says whether it has waited too long. */
  readonly startFor = (tenantId: TenantId): (() => boolean) => {
    const sinceMs = this.#clock.monotonicMs()
    return () => this.leftMs(tenantId, sinceMs) < 0
  }

  /** Whether work must leave its queue without running. `newest` is the last in that queue. */
  isLate(
    tenantId: TenantId,
    { client, sinceMs }: WaitingWork,
    newest: WaitingWork | undefined,
    nowMs: number,
  ): boolean {
    if (client === undefined) return false
    const { canBeRefused, isGone } = client
    let waitMsMax = canBeRefused ? WAITING_MS_MAX : Infinity
    if (isGone && this.isOverloaded(tenantId, nowMs)) waitMsMax = GONE_MS_MAX.overloaded
    else if (hasGivenUp(client) && newest?.client?.isGone === false) waitMsMax = GONE_MS_MAX.usual
    if (nowMs - sinceMs <= waitMsMax || nowMs - this.#excusedUntilMs(tenantId) <= waitMsMax) return false
    if (hasGivenUp(client)) {
      this.#drops.set(tenantId, { lastMs: nowMs, count: this.#dropCountOf(tenantId, nowMs) + 1 })
      this.nodeLoad.noteOutcome(true, nowMs)
    }
    return true
  }

  /**
   * The same for jobs that have left their queue, and wait for the executor. `all` has one for each client. They are only dropped in an
   * overload. After a stall, the queues can be empty, so enough of them also show one.
   */
  lateJobsOf<Work extends WaitingWork & { readonly client: Client }>(
    tenantId: TenantId,
    all: readonly Work[],
    nowMs: number,
  ): Work[] {
    const excusedUntilMs = this.#excusedUntilMs(tenantId)
    const waitMsOf = ({ sinceMs }: Work): number => nowMs - Math.max(sinceMs, excusedUntilMs)
    const gone = all.filter(({ client }) => client.isGone)
    const count = gone.filter((one) => hasGivenUp(one.client) && waitMsOf(one) > GONE_MS_MAX.usual).length
    if (count >= GIVING_UP_COUNT_MIN && gone.length < all.length) this.#drops.set(tenantId, { lastMs: nowMs, count })
    if (!this.isOverloaded(tenantId, nowMs)) return []
    // The first may be the rest of a pipeline, whose client waits for the replies.
    return gone.filter((one) => waitMsOf(one) > GONE_MS_MAX.overloaded && (one !== all[0] || hasGivenUp(one.client)))
  }
}
