// Used on nodes that are not the leader. Holds the tokens granted by the leader and the requests that wait for tokens. All tokens needed in
// one turn are requested with a single message. If the leader does not respond, the node decides on its own.
import type { Clock } from '../../base/clock.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { WAITING_CLIENTS_MAX } from '../../contract/limits.ts'
import type { PeerChannel } from '../../peers/replicator.ts'
import type { RateSubject, TokenDemand, TokenGrant } from '../../peers/service-messages.ts'

/** Maximum number of buckets and of token pools per node. */
export const RATE_ENTRIES_MAX = 20_000

/** How long prefetched tokens from the leader are valid. Unused ones are lost. */
export const PREFETCH_MS = 250

/** A node prefetches about as many tokens as it needed in this time. */
const DEMAND_WINDOW_MS = 50

/** With at least this many tokens in a grant, the load is steady enough to ask for the next one before they are used up. */
const STEADY_TOKENS_MIN = 16

/** How long a request waits for tokens from the leader before this node decides on its own. */
export const GRANT_WAIT_MS = 100

/** How often a node that decides on its own tries to reach the leader again. */
const LEADER_PROBE_INTERVAL_MS = 100

/** Maximum number of entries in one token request. */
const TOKEN_ENTRIES_MAX = 512

/** Requests per node that can wait for the leader's response, or for the tokens of a new leader. Any others are rejected. */
export const TOKEN_WAITERS_MAX = WAITING_CLIENTS_MAX

/** Result of a token request to the leader. */
export type TokenRequestResult = 'answered' | 'refused' | 'lost'

export interface RatePoolsDeps {
  readonly clock: Clock
  readonly channel: PeerChannel
  readonly onTokenRequest: (result: TokenRequestResult) => void
  /** Decides without the leader. Returns 0 or the time to wait in milliseconds. */
  readonly decideAlone: (demand: Demand) => number
}

/** Who needs tokens. */
export interface Demand extends RateSubject {
  /** Number of tokens that a single request needs at once. If null, every waiting request needs one. */
  readonly whole: number | null
}

interface Pool extends Demand {
  tokens: number
  expiresMs: number
  /** What was left of the previous grant when the current one arrived. It is used first. */
  earlier: { tokens: number; readonly expiresMs: number }
  /** The next grant is requested when this many tokens are left. -1 if it is not. */
  lowTokens: number
  deniedUntilMs: number
  /** The limit at the time of the denial. */
  deniedLimit: number
  isAsking: boolean
  waiting: ((waitMs: number) => void)[]
  /** Number of requests in the current and in the previous window. */
  demand: number
  demandBefore: number
  windowSinceMs: number
}

export class RatePools {
  readonly #deps: RatePoolsDeps
  readonly #pools = new RecentMap<number | string, Pool>(RATE_ENTRIES_MAX)
  #toAsk: Pool[] = []
  #isScheduled = false
  #waiterCount = 0
  /** The leader of the current epoch did not respond in time. */
  #isLeaderSilent = false
  #epoch = 0
  #probedMs = Number.NEGATIVE_INFINITY

  constructor(deps: RatePoolsDeps) {
    this.#deps = deps
  }

  /** 0 if the request is allowed, otherwise the time in milliseconds until the next attempt. */
  admit(subject: RateSubject, limit: number): number | Promise<number> {
    const nowMs = this.#deps.clock.monotonicMs()
    const pool = this.#poolOf(subject)
    countDemand(pool, nowMs)
    if (pool.earlier.tokens > 0 && nowMs < pool.earlier.expiresMs) {
      pool.earlier.tokens -= 1
      return 0
    }
    if (pool.tokens > 0 && nowMs < pool.expiresMs) {
      pool.tokens -= 1
      if (pool.tokens === pool.lowTokens && this.#mayAsk(nowMs)) this.#ask(pool)
      return 0
    }
    if (nowMs < pool.deniedUntilMs && pool.deniedLimit === limit) return pool.deniedUntilMs - nowMs
    return this.#request(pool, limit, nowMs)
  }

  /** Like admit(), for a request that needs `count` tokens at once. It gets its own tokens, which no other request can use. */
  admitWhole(subject: RateSubject, limit: number, count: number): number | Promise<number> {
    return this.#request(newPool(subject, count), limit, this.#deps.clock.monotonicMs())
  }

  #poolOf(subject: RateSubject): Pool {
    const key = subjectId(subject)
    const known = this.#pools.get(key)
    if (known !== undefined) return known
    const pool = newPool(subject, null)
    this.#pools.set(key, pool)
    return pool
  }

  /** While the leader does not respond, only an occasional request asks it again. The others do not wait for it. */
  #mayAsk(nowMs: number): boolean {
    this.#noteEpoch()
    if (this.#deps.channel.leaderAddress === null) return false
    if (!this.#isLeaderSilent) return true
    if (nowMs - this.#probedMs < LEADER_PROBE_INTERVAL_MS) return false
    this.#probedMs = nowMs
    return true
  }

  #request(pool: Pool, limit: number, nowMs: number): number | Promise<number> {
    if (!this.#mayAsk(nowMs)) return this.#deps.decideAlone(pool)
    if (this.#waiterCount >= TOKEN_WAITERS_MAX) return GRANT_WAIT_MS
    pool.deniedLimit = limit
    const { promise, resolve } = Promise.withResolvers<number>()
    pool.waiting.push(resolve)
    this.#waiterCount += 1
    this.#ask(pool)
    return promise
  }

  #ask(pool: Pool): void {
    if (pool.isAsking) return
    pool.isAsking = true
    this.#toAsk.push(pool)
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#deps.channel.schedule(() => this.#sendAll())
  }

  #sendAll(): void {
    this.#isScheduled = false
    const pools = this.#toAsk
    this.#toAsk = []
    for (let from = 0; from < pools.length; from += TOKEN_ENTRIES_MAX) {
      void this.#askLeader(pools.slice(from, from + TOKEN_ENTRIES_MAX))
    }
  }

  async #askLeader(pools: readonly Pool[]): Promise<void> {
    const { channel, clock, onTokenRequest } = this.#deps
    const sentMs = clock.monotonicMs()
    const demands = pools.map((pool) => demandOf(pool, sentMs))
    const address = channel.leaderAddress
    const response = address === null ? null : await channel.ask(address, { type: 'tokens', demands }, GRANT_WAIT_MS)
    if (response === null) this.#noteSilence()
    onTokenRequest(response === null ? 'lost' : response.grants.length > 0 ? 'answered' : 'refused')
    pools.forEach((pool, at) => this.#settle(pool, response?.grants[at], sentMs))
  }

  #noteSilence(): void {
    this.#probedMs = this.#deps.clock.monotonicMs()
    this.#noteEpoch()
    this.#isLeaderSilent = true
  }

  /** Without a grant, the node decides on its own. */
  #settle(pool: Pool, grant: TokenGrant | undefined, sentMs: number): void {
    pool.isAsking = false
    if (grant === undefined) {
      this.#answerAll(pool, () => this.#deps.decideAlone(pool))
      return
    }
    this.#isLeaderSilent = false
    pool.earlier = { tokens: pool.tokens, expiresMs: pool.expiresMs }
    pool.tokens = grant.granted
    pool.lowTokens = grant.granted >= STEADY_TOKENS_MIN ? Math.floor(grant.granted / 2) : -1
    // Tokens are valid from when the request was sent, so that the leader knows when they expire.
    pool.expiresMs = sentMs + PREFETCH_MS
    pool.deniedUntilMs = grant.waitMs > 0 ? this.#deps.clock.monotonicMs() + grant.waitMs : 0
    this.#serve(pool, grant.waitMs)
  }

  /** A new leader may respond even if the previous one did not. */
  #noteEpoch(): void {
    const { leadershipEpoch } = this.#deps.channel
    if (leadershipEpoch === this.#epoch) return
    this.#epoch = leadershipEpoch
    this.#isLeaderSilent = false
  }

  /** Gives tokens to waiting requests in order. The others are rejected, or ask again when the leader has more tokens. */
  #serve(pool: Pool, waitMs: number): void {
    const served = pool.waiting.splice(0, pool.tokens)
    pool.tokens -= served.length
    this.#waiterCount -= served.length
    for (const resolve of served) resolve(0)
    if (pool.waiting.length === 0) return
    if (waitMs > 0) this.#answerAll(pool, () => waitMs)
    else this.#ask(pool)
  }

  #answerAll(pool: Pool, decide: () => number): void {
    const { waiting } = pool
    pool.waiting = []
    this.#waiterCount -= waiting.length
    for (const resolve of waiting) resolve(decide())
  }
}

function demandOf(pool: Pool, nowMs: number): TokenDemand {
  const { deniedLimit, entityId, keyUuid, rateClass, waiting, whole } = pool
  const subject = { entityId, rateClass, keyUuid }
  if (whole === null) return { ...subject, waiting: waiting.length, extra: recentDemand(pool, nowMs), whole: false }
  const needed = neededOf(pool, deniedLimit, whole)
  return { ...subject, waiting: needed, extra: whole - needed, whole: true }
}

/**
 * How many tokens must be available for a request that takes `count`. A batch can have more operations than the limit allows at once, and
 * must not be rejected forever.
 */
export function neededOf({ rateClass }: RateSubject, burst: number, count: number): number {
  return rateClass === 'data' ? Math.min(count, burst) : count
}

/** Identifies the subject in maps. */
export function subjectId({ entityId, keyUuid, rateClass }: RateSubject): number | string {
  return keyUuid ?? entityId * 2 + (rateClass === 'data' ? 0 : 1)
}

function newPool({ entityId, keyUuid, rateClass }: RateSubject, whole: number | null): Pool {
  return {
    entityId,
    rateClass,
    keyUuid,
    whole,
    tokens: 0,
    expiresMs: 0,
    earlier: { tokens: 0, expiresMs: 0 },
    lowTokens: -1,
    deniedUntilMs: 0,
    deniedLimit: 0,
    isAsking: false,
    waiting: [],
    demand: 0,
    demandBefore: 0,
    windowSinceMs: 0,
  }
}

function countDemand(pool: Pool, nowMs: number): void {
  turnWindow(pool, nowMs)
  pool.demand += 1
}

/** Number of requests in the window right before the current one. */
function recentDemand(pool: Pool, nowMs: number): number {
  turnWindow(pool, nowMs)
  return pool.demandBefore
}

function turnWindow(pool: Pool, nowMs: number): void {
  const ageMs = nowMs - pool.windowSinceMs
  if (ageMs < DEMAND_WINDOW_MS) return
  pool.demandBefore = ageMs < 2 * DEMAND_WINDOW_MS ? pool.demand : 0
  pool.demand = 0
  pool.windowSinceMs = nowMs
}
