// Cluster-wide rate limits of entities and API keys. The leader holds the only bucket for each of them, and other nodes get tokens from it.
// All nodes together allow at most limit · t + limit requests in t seconds, unless one request counts as more than the limit:
//   - each token is only given out once, and tokens that get lost with a message are not replaced,
//   - the credit of the other nodes is held back from the bucket, and only comes back when they have paid (see credit.ts),
//   - a request that the bucket lacks tokens for reserves the next ones, and is held until they are due,
//   - a new leader starts with empty buckets, unless the cluster is new. Requests wait a moment until they have filled.
// A node that cannot reach the leader in time must not reject clients that are within their limit. Each node therefore has its own small
// allowance for this case: a bucket of limit ÷ members that fills at limit ÷ members per second. While the leader is slow or changes, all
// nodes together therefore allow at most 2 · (limit · t + limit). A deposed leader that has not noticed yet can allow another `limit` per
// second, but it cannot write or make linearizable reads.
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'
import { RecentMap } from '../../base/recent-map.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import type { RateSubject, TokenDemand, TokenGrant } from '../../peers/service-messages.ts'
import { ROOT_ENTITY_ID } from '../../state/commands/commands.ts'
import type { StateReader } from '../../state/state-reader.ts'
import { GRANT_WAIT_MS, RATE_ENTRIES_MAX, RateAccounts, TOKEN_WAITERS_MAX, neededOf, subjectId } from './accounts.ts'
import type { Decision, TokenRequestResult } from './accounts.ts'
import { TokenBuckets, fillMsOf } from './buckets.ts'
import { heldBackOf } from './credit.ts'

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

/**
 * Requests do not wait for a token that is further away. A client within its limit can be ahead of the bucket by the credit that is held
 * back, which takes 250 ms to fill, and by the time that its debts need to reach the leader.
 */
const PATIENT_WAIT_MS_MAX = 500

/** After a rejection, no tokens are reserved until this long after its Retry-After. Otherwise a flood would always have requests waiting. */
const FLOOD_MEMORY_MS = 500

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
  onTokenRequest(result: TokenRequestResult): void
}

export interface RateLimiterDeps {
  readonly clock: Clock
  readonly reader: Pick<StateReader, 'entity' | 'key'>
  readonly channel: PeerChannel
  readonly observer: RateObserver
}

/** A caller that waits after a denial and asks again. For it, being held is the same as a denial, so that is reported too. */
export interface RateRetrier {
  hasWaited: boolean
}

/** The properties of a request that matter for its limit. */
interface Asked extends RateSubject {
  readonly limit: number
  readonly count: number
  readonly retrier: RateRetrier | undefined
}

const BUCKETS = { entriesMax: RATE_ENTRIES_MAX, idleMsMax: Number.POSITIVE_INFINITY }

export class RateLimiter {
  readonly #deps: RateLimiterDeps
  /** Used while this node is the leader. */
  readonly #buckets = new TokenBuckets<number | string>({ ...BUCKETS, unknown: 'empty' })
  #leadsSinceMs: number | null = null
  /** Requests that this node can allow on its own while it cannot reach a leader. */
  readonly #allowance = new TokenBuckets<number | string>({ ...BUCKETS, unknown: 'full' })
  /** Until when each subject that has exceeded its limit cannot reserve tokens. */
  readonly #floodsUntilMs = new RecentMap<number | string, number>(RATE_ENTRIES_MAX)
  readonly #accounts: RateAccounts
  /** The latest leadership epoch seen by a request, and when it was first seen. */
  #epoch: number
  #epochSinceMs = Number.NEGATIVE_INFINITY
  /** Number of requests waiting for a bucket to fill. */
  #patientCount = 0

  constructor(deps: RateLimiterDeps) {
    this.#deps = deps
    const { channel, clock, observer } = deps
    this.#epoch = channel.leadershipEpoch
    this.#accounts = new RateAccounts({
      clock,
      channel,
      onTokenRequest: (result) => observer.onTokenRequest(result),
      limitOf: (subject) => this.#limitOf(subject),
      grantHere: (demands) => this.#grantAll(demands),
      decideAlone: (subject, count, owed) => this.#decideAlone(subject, count, owed),
    })
    channel.respond('tokens', ({ demands }) => ({ type: 'tokens', grants: this.#grantAll(demands) ?? [] }))
  }

  /**
   * Whether the entity or key can make another request of the class now, or one that counts as `count` requests. Returns synchronously far
   * below the limit. A request for more data operations than the limit allows at once delays later ones. Never rejects.
   */
  admit(subject: RateSubject, count = 1, retrier?: RateRetrier): RateVerdict | Promise<RateVerdict> {
    const { entityId, keyUuid, rateClass } = subject
    if (entityId === ROOT_ENTITY_ID) return null
    const limit = this.#limitOf(subject)
    if (limit === null) return null
    if (limit === 0) return this.#verdict(NO_RATE_RETRY_MS, { limit, rateClass })
    this.#noteLeadership()
    const asked: Asked = { entityId, rateClass, keyUuid, limit, count, retrier }
    const decision = this.#decide(asked)
    if (decision === 0) return null
    return decision instanceof Promise
      ? decision.then((later) => this.#settle(later, asked))
      : this.#settle(decision, asked)
  }

  #decide(asked: Asked): Decision | Promise<Decision> {
    const { count, limit } = asked
    const { leadsSinceMs } = this.#deps.channel
    if (leadsSinceMs === null) return this.#accounts.admit(asked, limit, count)
    const decision = this.#take(asked, limit, leadsSinceMs, count)
    // A new leader still has the credit that it had as a follower.
    const mayBorrow = typeof decision === 'number' && decision > 0 && this.#isLeaderNew()
    return mayBorrow && this.#accounts.borrow(asked, limit, count) ? 0 : decision
  }

  #settle(decision: Decision, asked: Asked): RateVerdict | Promise<RateVerdict> {
    return this.#isPatient(decision) ? this.#keepAsking(decision, asked) : this.#conclude(decision, asked)
  }

  #conclude(decision: Decision, asked: Asked): RateVerdict | Promise<RateVerdict> {
    if (typeof decision === 'number') return this.#verdict(decision, asked)
    if (this.#patientCount >= TOKEN_WAITERS_MAX) return this.#verdict(decision.heldMs, asked)
    if (asked.retrier !== undefined) {
      asked.retrier.hasWaited = true
      this.#deps.observer.onLimited('key', asked.rateClass)
    }
    return this.#pause(decision.heldMs)
  }

  /** Whether a request that lacks tokens asks again, because the buckets of a new leader are still filling. */
  #isPatient(decision: Decision): boolean {
    return typeof decision === 'number' && decision > 0 && this.#mayWait(decision) && this.#isLeaderNew()
  }

  #mayWait(waitMs: number): boolean {
    return waitMs <= PATIENT_WAIT_MS_MAX && this.#patientCount < TOKEN_WAITERS_MAX
  }

  /** Other requests may take the first tokens, so the shortest pause doubles each time. */
  async #keepAsking(first: Decision, asked: Asked): Promise<RateVerdict> {
    let decision = first
    for (let pauseMsMin = 1; typeof decision === 'number' && this.#isPatient(decision); pauseMsMin *= 2) {
      await this.#pause(Math.max(decision, pauseMsMin))
      decision = await this.#decide(asked)
    }
    return this.#conclude(decision, asked)
  }

  async #pause(durationMs: number): Promise<null> {
    this.#patientCount += 1
    await delay(this.#deps.clock, Math.ceil(durationMs))
    this.#patientCount -= 1
    return null
  }

  #noteLeadership(): void {
    const { leadershipEpoch } = this.#deps.channel
    if (leadershipEpoch === this.#epoch) return
    this.#epoch = leadershipEpoch
    this.#epochSinceMs = this.#deps.clock.monotonicMs()
  }

  #isLeaderNew(): boolean {
    const { channel, clock } = this.#deps
    return clock.monotonicMs() - (channel.leadsSinceMs ?? this.#epochSinceMs) < NEW_LEADER_PATIENCE_MS
  }

  #verdict(waitMs: number, { limit, rateClass }: Pick<Asked, 'limit' | 'rateClass'>): RateVerdict {
    if (waitMs === 0) return null
    this.#deps.observer.onLimited('key', rateClass)
    return { limit, burst: limit, retryAfterMs: waitMs }
  }

  /** Null if unlimited, or if this node does not know the entity or key. */
  #limitOf({ entityId, keyUuid, rateClass }: RateSubject): number | null {
    const { reader } = this.#deps
    if (keyUuid !== null) return reader.key(keyUuid)?.grant?.requestsPerSecond ?? null
    const limits = reader.entity(entityId)?.limits
    const limit = (rateClass === 'data' ? limits?.dataRequestsPerSecond : limits?.eventRequestsPerSecond) ?? null
    // The API accepts negative limits. They allow nothing, like 0.
    return limit === null ? null : Math.max(0, limit)
  }

  /** Takes the tokens for a single request: all of them or none. */
  #take(subject: RateSubject, limit: number, leadsSinceMs: number, count: number): Decision {
    this.#begin(leadsSinceMs)
    const id = subjectId(subject)
    const burst = this.#burstOf(limit)
    const needed = neededOf(subject, limit, count)
    const nowMs = this.#deps.clock.monotonicMs()
    const dueMs = this.#buckets.take(id, limit, burst, nowMs, count, needed)
    if (dueMs === 0 || needed > limit) return dueMs
    if (this.#reserve(id, limit, nowMs, count, dueMs)) return { heldMs: dueMs }
    // Even in a flood, a full bucket is enough for every request that the limit allows.
    const waitMs = this.#buckets.take(id, limit, burst, nowMs, count, Math.min(needed, burst))
    if (waitMs === 0) return { heldMs: dueMs }
    this.#floodsUntilMs.set(id, nowMs + waitMs + FLOOD_MEMORY_MS)
    return waitMs
  }

  /** Takes the tokens for debts and for several requests: all of them, or as many as there are. */
  #grant(id: number | string, limit: number, nowMs: number, wanted: number): TokenGrant {
    const grant = this.#buckets.grant(id, limit, this.#burstOf(limit), nowMs, wanted)
    const missing = wanted - grant.granted
    if (missing === 0) return grant
    const dueMs = grant.waitMs + fillMsOf(missing - 1, limit)
    if (this.#reserve(id, limit, nowMs, missing, dueMs)) return { granted: wanted, waitMs: dueMs }
    this.#floodsUntilMs.set(id, nowMs + grant.waitMs + FLOOD_MEMORY_MS)
    return grant
  }

  /**
   * Takes tokens that the bucket will only have in `dueMs`, to make up for the credit that it lacks. A new leader does not, because the
   * debts in its empty buckets would delay clients that are far below their limit.
   */
  #reserve(id: number | string, limit: number, nowMs: number, count: number, dueMs: number): boolean {
    const burst = this.#burstOf(limit)
    const isFlood = nowMs < (this.#floodsUntilMs.get(id) ?? nowMs)
    if (burst === limit || isFlood || !this.#mayWait(dueMs) || this.#isLeaderNew()) return false
    this.#buckets.take(id, limit, burst, nowMs, count, Number.NEGATIVE_INFINITY)
    return true
  }

  #burstOf(limit: number): number {
    return limit - heldBackOf(limit, this.#deps.channel.memberCount)
  }

  #begin(leadsSinceMs: number): void {
    if (this.#leadsSinceMs === leadsSinceMs) return
    this.#leadsSinceMs = leadsSinceMs
    this.#buckets.restart(leadsSinceMs + NEW_LEADER_PAUSE_MS)
  }

  #decideAlone(subject: RateSubject, count: number, owed: number): Decision {
    const { channel, clock } = this.#deps
    const limit = this.#limitOf(subject)
    if (limit === null) return 0
    if (limit === 0) return NO_RATE_RETRY_MS
    // This node may have become the leader while the request was waiting.
    if (channel.leadsSinceMs !== null) return this.#take(subject, limit, channel.leadsSinceMs, count)
    const share = limit / Math.max(1, channel.memberCount)
    const burst = Math.max(1, share)
    // Credit that has been used is part of the allowance.
    const needed = Math.max(neededOf(subject, burst, count), Math.min(burst, count + owed))
    return this.#allowance.take(subjectId(subject), share, burst, clock.monotonicMs(), count, needed)
  }

  /** Null if this node is not the leader. */
  #grantAll(demands: readonly TokenDemand[]): TokenGrant[] | null {
    const { leadsSinceMs } = this.#deps.channel
    if (leadsSinceMs === null) return null
    this.#begin(leadsSinceMs)
    const nowMs = this.#deps.clock.monotonicMs()
    return demands.map((demand) => {
      const { extra, waiting, whole } = demand
      const limit = this.#limitOf(demand)
      // The entity is unlimited, or it is new and has not been applied here yet.
      if (limit === null) return { granted: waiting, waitMs: 0 }
      // A node only asks if its own state has a higher limit, so one of the two is behind, and the node must ask again soon.
      if (limit === 0) return { granted: 0, waitMs: GRANT_WAIT_MS }
      if (!whole) return this.#grant(subjectId(demand), limit, nowMs, waiting)
      const decision = this.#take(demand, limit, leadsSinceMs, waiting + extra)
      if (typeof decision !== 'number') return { granted: waiting, waitMs: decision.heldMs }
      return { granted: decision === 0 ? waiting : 0, waitMs: decision }
    })
  }
}
