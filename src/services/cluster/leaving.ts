// Whether this node is about to stop, by the leave gate or by a signal, and how long load balancers need to turn to other nodes.
import type { Clock } from '../../base/clock.ts'

/** How long a request to the leave gate, and its permission, are valid. */
export const LEAVE_HOLD_MS = 30_000

/** By default, HAProxy needs three failed checks, two seconds apart. Docker kills a container after ten seconds. */
const PROBED_LINGER_MS = 7_000
/** Gives a proxy without checks time to fill its connection pool before the port closes. */
const PROXIED_LINGER_MS = 2_000
/** A proxy that has sent nothing for this long has turned to other nodes. */
export const PROXY_PAUSE_MS_MAX = 1_000
const PROBE_INTERVAL_MS_MAX = 60_000

export class Leaving {
  readonly #clock: Clock
  #untilMs = Number.NEGATIVE_INFINITY
  #releasedAtMs: number | null = null
  #probedAtMs = Number.NEGATIVE_INFINITY
  #isProbedAgain = false
  #proxiedAtMs: number | null = null
  #proxyLingerEndMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** A node that `waits` for the quorum closes connections, but is ready. One that is `released` is not ready. Both still serve. */
  get state(): 'stays' | 'waits' | 'released' {
    if (this.#clock.monotonicMs() >= this.#untilMs) return 'stays'
    return this.#releasedAtMs === null ? 'waits' : 'released'
  }

  get isStopping(): boolean {
    return this.#untilMs === Number.POSITIVE_INFINITY
  }

  /** Whether the node is released, but a load balancer may not have noticed yet. */
  get isLingering(): boolean {
    return this.state !== 'stays' && this.#clock.monotonicMs() < this.#lingerEndMs
  }

  /** Whether the ports are about to close. */
  get closesSoon(): boolean {
    return this.isStopping && this.#clock.monotonicMs() + PROXIED_LINGER_MS >= this.#lingerEndMs
  }

  get #lingerEndMs(): number {
    if (this.#releasedAtMs === null) return Number.NEGATIVE_INFINITY
    const isProbed = this.#isProbedAgain && this.#releasedAtMs - this.#probedAtMs <= PROBE_INTERVAL_MS_MAX
    const proxiedMs = this.#proxiedAtMs === null ? 0 : PROXIED_LINGER_MS
    return Math.max(this.#proxyLingerEndMs, this.#releasedAtMs + (isProbed ? PROBED_LINGER_MS : proxiedMs))
  }

  /** Call this for each successful readiness check. A script that waits for the node ends after the first one. */
  noteProbe(): void {
    const nowMs = this.#clock.monotonicMs()
    this.#isProbedAgain = nowMs - this.#probedAtMs <= PROBE_INTERVAL_MS_MAX
    this.#probedAtMs = nowMs
  }

  noteProxy(): void {
    this.#proxiedAtMs = this.#clock.monotonicMs()
  }

  /** The leave gate was asked, or has answered. */
  noteGate(isReleased = this.state === 'released'): void {
    this.#enter(isReleased, LEAVE_HOLD_MS)
  }

  /** This is final. */
  beginStop(): void {
    const nowMs = this.#clock.monotonicMs()
    // The proxy may have ignored an earlier release.
    if (!this.isStopping && this.#proxiedAtMs !== null && nowMs - this.#proxiedAtMs < PROXY_PAUSE_MS_MAX)
      this.#proxyLingerEndMs = nowMs + PROXIED_LINGER_MS
    this.#enter(true, Number.POSITIVE_INFINITY)
  }

  #enter(isReleased: boolean, holdMs: number): void {
    if (this.isStopping) return
    const nowMs = this.#clock.monotonicMs()
    if (!isReleased) this.#releasedAtMs = null
    else if (this.state !== 'released') this.#releasedAtMs = nowMs
    this.#untilMs = nowMs + holdMs
  }
}
