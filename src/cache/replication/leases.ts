// Read leases. A copy with a lease answers reads without asking anyone, because the primary keeps it in the in-sync set until the lease has
// ended, and acknowledges no write without that set. The only assumption is that no clock runs 20% faster than another.
//
//   requested ── primary confirms that it leads ── granted ── local reads ── ends for the holder ── ends for the primary
//       |<──────────────────────────── LEASE_MS ───────────────────────────────────>|
import { delay } from '../../base/clock.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { CACHE_LEASE_MS, CACHE_LEASE_WAIT_MS } from '../../contract/limits.ts'
import type { PeerChannel } from '../../peers/replicator.ts'

/** A lease of this age is renewed in the background. Also the pause after a refusal. */
const RENEW_MS = 80
/** It is renewed for this long after the last read, because a read without it takes several round trips. */
const KEPT_MS = 60_000
const CHECK_MS = 50

/** This node's own lease, whether it leads or not. */
export class ReadLease {
  readonly #clock: Clock
  readonly #request: () => Promise<string | null>
  /** When the last granted request was made, and what it was granted for. */
  #granted = { monotonicMs: Number.NEGATIVE_INFINITY, wallMs: 0, scope: '' }
  #requestedMs = Number.NEGATIVE_INFINITY
  #usedMs = Number.NEGATIVE_INFINITY
  #isRenewing = false
  /** Only runs while the lease is in use. */
  #checks: Timer | undefined
  #isStopped = false

  /** `request` resolves with the scope of the new lease, or with null if it is refused. */
  constructor(clock: Clock, request: () => Promise<string | null>) {
    this.#clock = clock
    this.#request = request
  }

  /** `scope` names the term and the copy, so that a lease ends with either. Renews the lease in the background. */
  isHeld(scope: string): boolean {
    const nowMs = this.#clock.monotonicMs()
    this.#usedMs = nowMs
    if (!this.#isStopped) this.#checks ??= this.#clock.every(CHECK_MS, () => this.#check(), { unref: true })
    this.#renewIfDue(nowMs)
    const { monotonicMs, wallMs } = this.#granted
    // The monotonic clock stops while the machine is suspended, and the wall clock can be changed.
    const ageMs = Math.max(nowMs - monotonicMs, Math.abs(this.#clock.nowMs() - wallMs))
    return ageMs < CACHE_LEASE_MS && scope === this.#granted.scope
  }

  stop(): void {
    this.#isStopped = true
    this.#checks?.cancel()
  }

  #check(): void {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#usedMs < KEPT_MS) return this.#renewIfDue(nowMs)
    this.#checks?.cancel()
    this.#checks = undefined
  }

  #renewIfDue(nowMs: number): void {
    if (nowMs - this.#requestedMs >= RENEW_MS && !this.#isRenewing) void this.#renew()
  }

  async #renew(): Promise<void> {
    const requested = { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.nowMs() }
    this.#requestedMs = requested.monotonicMs
    this.#isRenewing = true
    const scope = await this.#request().catch(() => null)
    this.#isRenewing = false
    if (scope !== null) this.#granted = { ...requested, scope }
  }
}

/** The leases that a primary has to wait for: those that it has granted, and those of earlier primaries. */
export class GrantedLeases {
  readonly #clock: Clock
  readonly #channel: PeerChannel
  /** By the run ID of the copy. */
  readonly #endsMs = new Map<number, number>()

  constructor(clock: Clock, channel: PeerChannel) {
    this.#clock = clock
    this.#channel = channel
  }

  grant(runId: number): void {
    const nowMs = this.#clock.monotonicMs()
    for (const [other, endMs] of this.#endsMs) if (endMs <= nowMs) this.#endsMs.delete(other)
    this.#endsMs.set(runId, nowMs + CACHE_LEASE_WAIT_MS)
  }

  /** Whether a lease that this node has granted may still last. */
  isGranted(runId: number): boolean {
    return (this.#endsMs.get(runId) ?? Number.NEGATIVE_INFINITY) > this.#clock.monotonicMs()
  }

  /** How much longer a copy may have a lease. Zero or less if it has none. */
  leftMs(runId: number): number {
    const { leader, sinceMs } = this.#channel.leadership
    // Earlier primaries confirmed that they led after each request, so all requests were made before this node was elected.
    const inheritedEndMs = (leader === 'self' ? sinceMs : Number.POSITIVE_INFINITY) + CACHE_LEASE_WAIT_MS
    return Math.max(inheritedEndMs, this.#endsMs.get(runId) ?? 0) - this.#clock.monotonicMs()
  }

  /** Resolves when none of the copies has a lease, or this node does not lead. Nothing must be granted in the meantime. */
  async ended(runIds: readonly number[]): Promise<void> {
    for (;;) {
      const leftMs = Math.max(0, ...runIds.map((runId) => this.leftMs(runId)))
      if (leftMs === 0 || this.#channel.leadership.leader !== 'self' || this.#channel.memberCount === 1) return
      await delay(this.#clock, leftMs)
    }
  }
}
