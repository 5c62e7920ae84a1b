// Simulates the rate limiters of several nodes with a virtual clock. Messages have a latency and can be lost, and the leader can change.
import { must } from '../../../src/base/assert.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { RateExcess } from '../../../src/check/rate-excess.ts'
import type { RateClass, RateTokenDemand, RateTokenGrant } from '../../../src/peers/service-messages.ts'
import { Waits } from '../../../src/peers/waits.ts'
import type { TenantId } from '../../../src/state/commands/commands.ts'
import type { TenantRecord } from '../../../src/state/state-reader.ts'
import type { PeerMessage } from '../../../src/replication/peer-messages.ts'
import { PeerRequests } from '../../../src/replication/peer-requests.ts'
import type { PeerChannel } from '../../../src/peers/replicator.ts'
import { RateLimiter } from '../../../src/services/admission/rates/limiter.ts'
import type { RateVerdict } from '../../../src/services/admission/rates/limiter.ts'
import { SeededRandom } from '../seeded-random.ts'
import { VirtualClock } from '../virtual-clock.ts'
import { ledBy } from './leadership.ts'

export const LATENCY_MS_MAX = 10
const CHANCES = 1_000_000
/** Enough for a response to reach the request that waits for it. */
const PROMISE_TURNS = 6
const TENANT: TenantId = 7

export interface Network {
  /** Probability that a message is lost. */
  lossRate: number
  /** Messages from or to these nodes are lost. */
  cutOff: ReadonlySet<string>
  /** The minimum latency of every message, in addition to the random part. */
  delayMs: number
}

export class RateCluster {
  readonly clock = new VirtualClock()
  readonly network: Network = { lossRate: 0, cutOff: new Set(), delayMs: 0 }
  readonly limiters = new Map<string, RateLimiter>()
  /** When requests were allowed, on all nodes. */
  readonly allowedMs: number[] = []
  /** When the requests were sent that have been decided, in the order of the decisions. */
  readonly decided: { sentMs: number; waitedMs: number; isAllowed: boolean }[] = []
  /** What followers asked their leader for. */
  readonly demands: RateTokenDemand[] = []
  refused = 0
  /** Requests that were not decided at once. */
  waited = 0
  /** The Retry-After of the latest rejection. */
  retryAfterMs = 0
  /** Requests between nodes. */
  messageCount = 0
  /** For each node, how many requests it has allowed. */
  readonly allowedOn = new Map<string, number>()
  leader: string | null
  limit: number | null
  /** The limit on nodes that have not applied the latest change yet. */
  readonly formerLimits = new Map<string, number>()
  readonly #nodeIds: readonly string[]
  #epoch = 1
  #sinceMs = Number.NEGATIVE_INFINITY
  readonly #random: SeededRandom
  readonly #requests = new Map<string, PeerRequests>()

  constructor(nodeCount: number, limit: number | null, seed: number) {
    this.#nodeIds = Array.from({ length: nodeCount }, (_, at) => `node${at}`)
    this.#random = new SeededRandom(seed)
    this.limit = limit
    this.leader = 'node0'
    for (const nodeId of this.#nodeIds) this.start(nodeId, 1)
  }

  /** Starts or restarts a node. */
  start(nodeId: string, startNumber: number): void {
    const requests = new PeerRequests(
      this.clock,
      { send: (to, message) => this.#send(nodeId, to, message) },
      systemRandom,
    )
    this.#requests.get(nodeId)?.stop()
    this.#requests.set(nodeId, requests)
    const limiter = new RateLimiter({
      clock: this.clock,
      reader: { tenant: () => this.#tenant(nodeId), key: () => undefined },
      channel: this.#channel(nodeId, startNumber, requests),
      observer: { onLimited: () => {}, onRateTokenRequest: () => {} },
    })
    this.limiters.set(nodeId, limiter)
  }

  /** null: no leader. */
  setLeader(nodeId: string | null): void {
    this.leader = nodeId
    this.#epoch += 1
    this.#sinceMs = this.clock.monotonicMs()
  }

  /** Sends a request that counts as `count` requests. */
  request(nodeId: string, count = 1, rateClass: RateClass = 'data', tenantId = TENANT): void {
    const sentMs = this.clock.monotonicMs()
    const verdict = must(this.limiters.get(nodeId), nodeId).admit({ tenantId, rateClass, keyUuid: null }, count)
    if (!(verdict instanceof Promise)) return this.#count(nodeId, verdict, count, sentMs)
    this.waited += 1
    void verdict.then((later) => this.#count(nodeId, later, count, sentMs))
  }

  /** Asks the leader for tokens, as a node of any release can. */
  async ask(
    nodeId: string,
    demand: Pick<RateTokenDemand, 'extra' | 'waiting' | 'whole'>,
  ): Promise<RateTokenGrant | undefined> {
    const demands = [{ tenantId: TENANT, rateClass: 'data', keyUuid: null, ...demand } as const]
    const response = this.#requests.get(nodeId)?.ask(must(this.leader, 'leader'), { type: 'tokens', demands }, 100)
    await this.pass(100)
    return (await response)?.grants[0]
  }

  /** Advances the clock in steps of 1 ms, and delivers messages on the way. */
  async pass(durationMs: number, eachMs: () => void = () => {}): Promise<void> {
    for (let step = 0; step < durationMs; step++) {
      eachMs()
      this.clock.advance(1)
      for (let turn = 0; turn < PROMISE_TURNS; turn++) await Promise.resolve()
    }
  }

  /** Returns by how many requests the nodes together exceeded limit · t + burst, in the worst time span that starts with a request. */
  excess(limit: number, burst: number): number {
    const excess = new RateExcess(limit, burst)
    for (const atMs of this.allowedMs) excess.allowed(atMs)
    return excess.worst
  }

  #count(nodeId: string, verdict: RateVerdict, count: number, sentMs: number): void {
    this.decided.push({ sentMs, waitedMs: this.clock.monotonicMs() - sentMs, isAllowed: verdict === null })
    if (verdict !== null) {
      this.refused += count
      this.retryAfterMs = verdict.retryAfterMs
      return
    }
    for (let at = 0; at < count; at++) this.allowedMs.push(this.clock.monotonicMs())
    this.allowedOn.set(nodeId, (this.allowedOn.get(nodeId) ?? 0) + count)
  }

  #tenant(nodeId: string): TenantRecord {
    const limit = this.formerLimits.get(nodeId) ?? this.limit
    return {
      tenantId: TENANT,
      name: 'tenant',
      keyUuid: 'key',
      scopeUuid: 'scope',
      status: 'active',
      limits: {
        diskBytes: null,
        memoryBytes: null,
        eventsPerDay: null,
        subscribers: null,
        dataRequestsPerSecond: limit,
        eventRequestsPerSecond: limit,
      },
      createdAtMs: 0,
      cacheBits: 2,
      isProtected: false,
      notifyBits: 0,
      hasStrictTokens: false,
    }
  }

  #chance(): number {
    return this.#random.int(CHANCES) / CHANCES
  }

  #channel(nodeId: string, startNumber: number, requests: PeerRequests): PeerChannel {
    const nodeIds = this.#nodeIds
    const leadership = () =>
      ledBy(this.leader === nodeId ? 'self' : (this.leader ?? 'none'), this.#epoch, this.#sinceMs)
    return {
      get leadership() {
        return leadership()
      },
      waits: new Waits(this.clock, (callback) => void this.clock.after(0, callback)),
      voters: { count: 0, isSelfVoter: false, addresses: [] },
      memberCount: nodeIds.length,
      commandVersion: 1,
      startNumber,
      otherAddresses: () => nodeIds.filter((other) => other !== nodeId),
      appliedMembers: undefined,
      ask: (to, request, timeoutMs) => requests.ask(to, request, timeoutMs),
      respond: (type, responder) => requests.respond(type, (from, request) => responder(request, from.raftAddress)),
      setCopying: () => {},
      schedule: (callback) => void this.clock.after(0, callback),
    }
  }

  #send(from: string, to: string, message: PeerMessage): boolean {
    const { cutOff, lossRate } = this.network
    if (message.type === 'Request') this.messageCount += 1
    const delayMs = this.network.delayMs + this.#chance() * LATENCY_MS_MAX
    if (cutOff.has(from) || cutOff.has(to) || this.#chance() < lossRate) return true
    this.clock.after(delayMs, () => {
      const sender = { nodeId: from, memberId: from, raftAddress: from }
      if (message.type === 'Request' && message.request.type === 'tokens') this.demands.push(...message.request.demands)
      if (message.type === 'Request') void this.#requests.get(to)?.onRequest(sender, message)
      else if (message.type === 'Response') this.#requests.get(to)?.onResponse(message)
    })
    return true
  }
}
