// Cluster-wide rate limits of tenants and API keys. The leader holds the only bucket for each of them, and other nodes get tokens from it.
// All nodes together allow at most limit · t + limit requests in t seconds, unless one request counts as more than the limit:
//   - each token is only given out once, and tokens that get lost with a message are not replaced,
//   - the credit of the other nodes is held back from the bucket, and only comes back when they have paid (see credit.ts),
//   - the bucket is only overdrawn by credit that the leader has recalled,
//   - a new leader starts with empty buckets, unless the cluster is new. Requests wait a moment until they have filled.
// A node that cannot reach the leader in time must not reject clients that are within their limit. Each node therefore has its own small
// allowance for this case: a bucket of limit ÷ members that fills at limit ÷ members per second. While the leader is slow or changes, all
// nodes together therefore allow at most 2 · (limit · t + limit). A deposed leader that has not noticed yet can allow another `limit` per
// second, but it cannot write or make linearizable reads.
import { delay } from '../../../base/clock.ts'
import type { Clock } from '../../../base/clock.ts'
import { RecentMap } from '../../../base/recent-map.ts'
import type { PeerChannel } from '../../../peers/replicator.ts'
import type { RateSubject, RateTokenDemand, RateTokenGrant } from '../../../peers/service-messages.ts'
import { ROOT_TENANT_ID } from '../../../state/commands/commands.ts'
import type { StateReader } from '../../../state/state-reader.ts'
import {
  GRANT_WAIT_MS,
  RATE_ENTRIES_MAX,
  RATE_TOKEN_WAITERS_MAX,
  RateAccounts,
  neededOf,
  subjectId,
} from './accounts.ts'
import type { RateTokenRequestResult } from './accounts.ts'
import { TokenBuckets } from './buckets.ts'
import { ASK_AGAIN, Recall, creditOf, heldBackOf } from './credit.ts'
import type { RecallDeps, Recalled } from './credit.ts'
import { RateUsage } from './usage.ts'

/**
 * The buckets of a new leader start to fill after this delay, because other nodes may still be deciding on their own until then. Must be at
 * least twice the interval at which such a node tries to reach the leader again.
 */
const NEW_LEADER_PAUSE_MS = 200

/**
 * For this long after a change of leader, a lack of tokens is probably caused by the new leader's empty buckets. Requests then wait this
 * long for a token instead of being rejected, so that clients that respect their limit do not notice the change.
 */
const NEW_LEADER_PATIENCE_MS = 1_000 + NEW_LEADER_PAUSE_MS

/** Requests do not wait for a token that is further away. */
const PATIENT_WAIT_MS_MAX = 500

/** The longest pause of a request that waits for recalled credit. */
const RECALL_PAUSE_MS_MAX = 8

/** Retry-After for a key with a limit of 0. Only raising the limit helps. */
const NO_RATE_RETRY_MS = 60_000

/** Why a request is rejected. Rates are in requests per second. */
export interface RateDenial {
  readonly limit: number
  readonly burst: number
  readonly retryAfterMs: number
}

/** Null if the request is allowed. */
export type RateVerdict = RateDenial | null

/** Receives reports from the limiters. Must be synchronous and cheap. */
export interface RateObserver {
  onLimited(limiter: 'address' | 'key', rateClass: string): void
  onRateTokenRequest(result: RateTokenRequestResult): void
}

export interface RateLimiterDeps {
  readonly clock: Clock
  readonly reader: Pick<StateReader, 'tenant' | 'key'>
  readonly channel: PeerChannel
  readonly observer: RateObserver
}

/** The properties of a request that matter for its limit. */
interface Asked extends RateSubject {
  readonly limit: number
  readonly count: number
}

const BUCKETS = { entriesMax: RATE_ENTRIES_MAX, idleMsMax: Number.POSITIVE_INFINITY }

export class RateLimiter {
  /** What this node has allowed, even without a limit. */
  readonly usage: RateUsage
  readonly #deps: RateLimiterDeps
  /** Used while this node is the leader. */
  readonly #buckets = new TokenBuckets<number | string>({ ...BUCKETS, unknown: 'empty' })
  #leadsSinceMs: number | null = null
  /** Requests that this node can allow on its own while it cannot reach a leader. */
  readonly #allowance = new TokenBuckets<number | string>({ ...BUCKETS, unknown: 'full' })
  readonly #recalls = new RecentMap<number | string, Recall>(RATE_ENTRIES_MAX)
  readonly #recallDeps: RecallDeps
  readonly #accounts: RateAccounts
  /** Number of requests waiting for a bucket to fill, or for recalled credit. */
  #patientCount = 0

  constructor(deps: RateLimiterDeps) {
    this.#deps = deps
    const { channel, clock, observer } = deps
    this.usage = new RateUsage(clock)
    this.#accounts = new RateAccounts({
      clock,
      channel,
      onRateTokenRequest: (result) => observer.onRateTokenRequest(result),
      limitOf: (subject) => this.#limitOf(subject),
      grantHere: (demands) => this.#grantAll(demands),
      decideAlone: (subject, count, owed) => this.#decideAlone(subject, count, owed),
    })
    channel.respond('tokens', ({ demands }) => ({ type: 'tokens', grants: this.#grantAll(demands) ?? [] }))
    this.#recallDeps = {
      clock,
      channel,
      silentUntilMs: new Map(),
      charge: (subject, owed) => this.#charge(subject, owed),
    }
    channel.respond('credit-recall', async ({ durationMs, subject }) => ({
      type: 'credit-recall',
      owed: await this.#accounts.recall(subject, durationMs),
    }))
  }

  /**
   * Whether the tenant or key can make another request of the class now, or one that counts as `count` requests. Returns synchronously far
   * below the limit. A request for more data operations than the limit allows at once delays later ones. Never rejects.
   */
  admit(subject: RateSubject, count = 1): RateVerdict | Promise<RateVerdict> {
    const verdict = this.#decide(subject, count)
    if (verdict === null) this.usage.add(subject, count)
    else if (verdict instanceof Promise) void verdict.then((denial) => denial ?? this.usage.add(subject, count))
    return verdict
  }

  #decide(subject: RateSubject, count: number): RateVerdict | Promise<RateVerdict> {
    const { tenantId, keyUuid, rateClass } = subject
    if (tenantId === ROOT_TENANT_ID) return null
    const limit = this.#limitOf(subject)
    if (limit === null) return null
    if (limit === 0) return this.#verdict(NO_RATE_RETRY_MS, { limit, rateClass })
    const asked: Asked = { tenantId, rateClass, keyUuid, limit, count }
    const waitMs = this.#waitMs(asked)
    return typeof waitMs === 'number' ? this.#settle(waitMs, asked) : waitMs.then((ms) => this.#settle(ms, asked))
  }

  /** 0 if the request is allowed, otherwise the time in milliseconds until it would be. */
  #waitMs(asked: Asked): number | Promise<number> {
    const { count, limit } = asked
    const { leader, sinceMs } = this.#deps.channel.leadership
    if (leader !== 'self') return this.#accounts.admit(asked, limit, count)
    const waitMs = this.#take(asked, limit, sinceMs, count)
    // A new leader still has the credit that it had as a follower.
    return waitMs > 0 && this.#isLeaderNew() && this.#accounts.borrow(asked, limit, count) ? 0 : waitMs
  }

  #settle(waitMs: number, asked: Asked): RateVerdict | Promise<RateVerdict> {
    return this.#isPatient(waitMs) ? this.#keepAsking(waitMs, asked) : this.#verdict(waitMs, asked)
  }

  /** Whether a request that lacks tokens asks again, because credit is on its way or the buckets of a new leader are still filling. */
  #isPatient(waitMs: number): boolean {
    if (waitMs === 0 || waitMs > PATIENT_WAIT_MS_MAX || this.#patientCount >= RATE_TOKEN_WAITERS_MAX) return false
    return waitMs === ASK_AGAIN || this.#isLeaderNew()
  }

  /** Other requests may take the first tokens, so the shortest pause doubles each time. It ends when the leader is no longer new. */
  async #keepAsking(firstWaitMs: number, asked: Asked): Promise<RateVerdict> {
    let waitMs = firstWaitMs
    for (let pauseMs = 1; this.#isPatient(waitMs); pauseMs *= 2) {
      const pauseMsMax = waitMs === ASK_AGAIN ? RECALL_PAUSE_MS_MAX : this.#patienceLeftMs()
      this.#patientCount += 1
      await delay(this.#deps.clock, Math.ceil(Math.max(waitMs, Math.min(pauseMs, pauseMsMax))))
      this.#patientCount -= 1
      waitMs = await this.#waitMs(asked)
    }
    return this.#verdict(waitMs, asked)
  }

  #isLeaderNew(): boolean {
    return this.#patienceLeftMs() > 0
  }

  #patienceLeftMs(): number {
    const { channel, clock } = this.#deps
    return channel.leadership.sinceMs + NEW_LEADER_PATIENCE_MS - clock.monotonicMs()
  }

  #verdict(waitMs: number, { limit, rateClass }: Pick<Asked, 'limit' | 'rateClass'>): RateVerdict {
    if (waitMs === 0) return null
    this.#deps.observer.onLimited('key', rateClass)
    return { limit, burst: limit, retryAfterMs: waitMs }
  }

  /** Null if unlimited, or if this node does not know the tenant or key. */
  #limitOf({ tenantId, keyUuid, rateClass }: RateSubject): number | null {
    const { reader } = this.#deps
    if (keyUuid !== null) return reader.key(keyUuid)?.grant?.requestsPerSecond ?? null
    const limits = reader.tenant(tenantId)?.limits
    const limit = (rateClass === 'data' ? limits?.dataRequestsPerSecond : limits?.eventRequestsPerSecond) ?? null
    // The API accepts negative limits. They allow nothing, like 0.
    return limit === null ? null : Math.max(0, limit)
  }

  /** Takes the tokens for a single request: all of them or none. */
  #take(subject: RateSubject, limit: number, leadsSinceMs: number, count: number): number {
    this.#begin(leadsSinceMs)
    const id = subjectId(subject)
    const burst = this.#burstOf(limit)
    const needed = neededOf(subject, limit, count)
    const nowMs = this.#deps.clock.monotonicMs()
    const firstWaitMs = this.#buckets.take(id, limit, burst, nowMs, count, needed)
    if (firstWaitMs === 0 || needed > limit) return firstWaitMs
    const { isPending, overdraft } = this.#recall(subject, limit, nowMs)
    // If a member keeps its credit, a full bucket must be enough. Otherwise the largest requests would be rejected forever.
    const neededHere = isPending ? needed - overdraft : Math.min(needed - overdraft, burst)
    const waitMs = this.#buckets.take(id, limit, burst, nowMs, count, neededHere)
    return waitMs > 0 && isPending ? ASK_AGAIN : waitMs
  }

  /** Takes the tokens for debts and for several requests, as many as there are. */
  #grant(subject: RateSubject, limit: number, nowMs: number, wanted: number): RateTokenGrant {
    const id = subjectId(subject)
    const burst = this.#burstOf(limit)
    const first = this.#buckets.grant(id, limit, burst, nowMs, wanted)
    if (first.granted === wanted) return first
    const { isPending, overdraft } = this.#recall(subject, limit, nowMs)
    const { granted, waitMs } = this.#buckets.grant(id, limit, burst, nowMs, wanted - first.granted, overdraft)
    return { granted: first.granted + granted, waitMs: waitMs > 0 && isPending ? ASK_AGAIN : waitMs }
  }

  /** A new leader recalls nothing, because its buckets are also empty for clients that are far below their limit. */
  #recall(subject: RateSubject, limit: number, nowMs: number): Recalled {
    const credit = creditOf(limit, this.#deps.channel.memberCount)
    if (credit === 0 || this.#isLeaderNew()) return { overdraft: 0, isPending: false }
    let recall = this.#recalls.get(subjectId(subject))
    if (recall === undefined) this.#recalls.set(subjectId(subject), (recall = new Recall(this.#recallDeps, subject)))
    return recall.use(credit, nowMs)
  }

  #charge(subject: RateSubject, owed: number): void {
    const limit = this.#limitOf(subject)
    if (limit === null || limit === 0) return
    const nowMs = this.#deps.clock.monotonicMs()
    this.#buckets.take(subjectId(subject), limit, this.#burstOf(limit), nowMs, Math.min(owed, limit), -Infinity)
  }

  #burstOf(limit: number): number {
    return limit - heldBackOf(limit, this.#deps.channel.memberCount)
  }

  #begin(leadsSinceMs: number): void {
    if (this.#leadsSinceMs === leadsSinceMs) return
    this.#leadsSinceMs = leadsSinceMs
    this.#buckets.restart(leadsSinceMs + NEW_LEADER_PAUSE_MS)
  }

  #decideAlone(subject: RateSubject, count: number, owed: number): number {
    const { channel, clock } = this.#deps
    const limit = this.#limitOf(subject)
    if (limit === null) return 0
    if (limit === 0) return NO_RATE_RETRY_MS
    const { leader, sinceMs } = channel.leadership
    // This node may have become the leader while the request was waiting.
    if (leader === 'self') return this.#take(subject, limit, sinceMs, count)
    const share = limit / Math.max(1, channel.memberCount)
    const burst = Math.max(1, share)
    // Credit that has been used is part of the allowance.
    const needed = Math.max(neededOf(subject, burst, count), Math.min(burst, count + owed))
    return this.#allowance.take(subjectId(subject), share, burst, clock.monotonicMs(), count, needed)
  }

  /** Null if this node is not the leader. */
  #grantAll(demands: readonly RateTokenDemand[]): RateTokenGrant[] | null {
    const { leader, sinceMs } = this.#deps.channel.leadership
    if (leader !== 'self') return null
    this.#begin(sinceMs)
    const nowMs = this.#deps.clock.monotonicMs()
    return demands.map((demand) => {
      const { extra, waiting, whole } = demand
      const limit = this.#limitOf(demand)
      // The tenant is unlimited, or it is new and has not been applied here yet.
      if (limit === null) return { granted: waiting, waitMs: 0 }
      // A node only asks if its own state has a higher limit, so one of the two is behind, and the node must ask again soon.
      if (limit === 0) return { granted: 0, waitMs: GRANT_WAIT_MS }
      if (!whole) return this.#grant(demand, limit, nowMs, waiting)
      const waitMs = this.#take(demand, limit, sinceMs, waiting + extra)
      return { granted: waitMs === 0 ? waiting : 0, waitMs }
    })
  }
}
