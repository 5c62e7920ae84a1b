// Divides the burst of a limit between the leader's bucket and the credit of the other members. A member allows requests on credit without
// asking, and gets its credit back by paying with tokens from the bucket. Together, they never hold more tokens than the limit.
// When the bucket runs out, the leader recalls the credit, and overdraws the bucket by as much. A recall expires unless the leader renews it,
// so no message has to give the credit back.
import type { Clock } from '../../../base/clock.ts'
import type { PeerChannel } from '../../../peers/replicator.ts'
import type { RateSubject } from '../../../peers/service-messages.ts'
import { fillMsOf } from './buckets.ts'

/** The share of the burst that the other members have as credit. */
const CREDIT_SHARE = 0.25

/** Lower limits get no credit, because their clients would notice every token that the bucket lacks. */
const CREDIT_LIMIT_MIN = 20

/** How long a member has no credit after a recall. */
export const RECALL_MS = 1_000

/** How long the leader uses recalled credit. In the remaining time, the bucket makes up for the overdraft. */
const OVERDRAFT_MS = RECALL_MS - fillMsOf(CREDIT_SHARE, 1)

/** How long requests wait for a member's credit. After that, they do not wait for this member for SILENT_MS. */
const RECALL_WAIT_MS = 250
const SILENT_MS = 5_000

/** A time to wait that says that the request is not decided yet, because credit is on its way. */
export const ASK_AGAIN = Number.MIN_VALUE

/** How many tokens a member may owe. */
export function creditOf(limit: number, memberCount: number): number {
  if (limit < CREDIT_LIMIT_MIN || memberCount <= 1) return 0
  return Math.floor((limit * CREDIT_SHARE) / (memberCount - 1))
}

/** How many tokens the leader keeps out of its bucket, because the others can use them at any time. */
export function heldBackOf(limit: number, memberCount: number): number {
  return creditOf(limit, memberCount) * Math.max(0, memberCount - 1)
}

export interface RecallDeps {
  readonly clock: Clock
  readonly channel: PeerChannel
  /** Until when requests do not wait for each member. All recalls share it. */
  readonly silentUntilMs: Map<string, number>
  /** Takes the tokens that a member has used from the bucket. */
  readonly charge: (subject: RateSubject, owed: number) => void
}

export interface Recalled {
  /** By how many tokens the bucket may be overdrawn. */
  readonly overdraft: number
  /** Whether more credit is about to arrive. */
  readonly isPending: boolean
}

/** The leader's recall of the credit of one tenant or key. */
export class Recall {
  readonly #deps: RecallDeps
  readonly #subject: RateSubject
  /** For each member that has given up its credit, until when the leader can use it. */
  readonly #usableUntilMs = new Map<string, number>()
  #sentMs = Number.NEGATIVE_INFINITY

  constructor(deps: RecallDeps, { tenantId, keyUuid, rateClass }: RateSubject) {
    this.#deps = deps
    this.#subject = { tenantId, rateClass, keyUuid }
  }

  /** Starts or renews the recall if that is due. `credit` is that of one member. */
  use(credit: number, nowMs: number): Recalled {
    const addresses = this.#deps.channel.otherAddresses()
    if (nowMs - this.#sentMs >= OVERDRAFT_MS / 2) {
      this.#sentMs = nowMs
      for (const address of addresses) void this.#ask(address, nowMs)
    }
    const missing = addresses.filter((address) => (this.#usableUntilMs.get(address) ?? nowMs) <= nowMs)
    const isAwaited = (address: string): boolean => (this.#deps.silentUntilMs.get(address) ?? nowMs) <= nowMs
    const isPending = nowMs - this.#sentMs < RECALL_WAIT_MS && missing.some(isAwaited)
    return { overdraft: credit * (addresses.length - missing.length), isPending }
  }

  async #ask(address: string, sentMs: number): Promise<void> {
    const { channel, charge, clock, silentUntilMs } = this.#deps
    const giveUp = (): void => void silentUntilMs.set(address, clock.monotonicMs() + SILENT_MS)
    const timer = clock.after(RECALL_WAIT_MS, giveUp)
    const request = { type: 'credit-recall', subject: this.#subject, durationMs: RECALL_MS } as const
    const response = await channel.ask(address, request, RECALL_MS)
    timer.cancel()
    if (response === null) return giveUp()
    if (clock.monotonicMs() - sentMs < RECALL_WAIT_MS) silentUntilMs.delete(address)
    charge(this.#subject, response.owed)
    this.#usableUntilMs.set(address, Math.max(sentMs + OVERDRAFT_MS, this.#usableUntilMs.get(address) ?? sentMs))
  }
}
