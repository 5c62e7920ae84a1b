// The phases of a stop, and how long each may wait. The deadline is limits.drainTimeout plus STORING_MS after the signal.
//   unready    the node serves until load balancers have noticed; the leave gate can begin this before the signal
//   draining   the ports are closed, and requests in progress can finish
//   storing    the node waits for the archiver, and keeps unfinished uploads
//   closing    it hands over the leadership, and stores its cache and what the archive lacks; the deadline never cuts this
import { delay } from '../../base/clock.ts'
import type { Clock } from '../../base/clock.ts'

/** How long a request to the leave gate, and its permission, are valid. */
export const LEAVE_HOLD_MS = 30_000
/** How often a node asks whether the others need it. */
export const LEAVE_POLL_INTERVAL_MS = 200

/** By default, HAProxy needs three failed checks, two seconds apart. */
const PROBED_LINGER_MS = 6_200
/** Gives a proxy without checks time to fill its connection pool before the port closes. */
const PROXIED_LINGER_MS = 2_000
/** A proxy that has sent nothing for this long has turned to other nodes. */
const PROXY_PAUSE_MS_MAX = 1_000
const PROBE_INTERVAL_MS_MAX = 60_000
/** With the default limits.drainTimeout, this adds up to the ten seconds after which Docker kills a container. */
const STORING_MS = 5_000
/** The least time for a phase. Closing busy Redis connections, closing subscribers, and a round of the archiver each take a second. */
export const PHASE_MS_MIN = 1_300

export class StopPhases {
  readonly #clock: Clock
  readonly #drainTimeoutMs: number
  #signaledAtMs: number | undefined
  #drainingAtMs: number | undefined
  #leavingUntilMs = Number.NEGATIVE_INFINITY
  #releasedAtMs: number | null = null
  #probedAtMs = Number.NEGATIVE_INFINITY
  #isProbedAgain = false
  #proxiedAtMs: number | null = null
  #proxyLingerEndMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, drainTimeoutMs: number) {
    this.#drainTimeoutMs = drainTimeoutMs
    this.#clock = clock
  }

  /** A node that `waits` for the quorum closes connections, but is ready. One that is `released` is not ready. Both still serve. */
  get state(): 'stays' | 'waits' | 'released' {
    if (this.#clock.monotonicMs() >= this.#leavingUntilMs) return 'stays'
    return this.#releasedAtMs === null ? 'waits' : 'released'
  }

  get isStopping(): boolean {
    return this.#signaledAtMs !== undefined
  }

  /** Whether the node is released, but a load balancer may not have noticed yet. */
  get isLingering(): boolean {
    return this.state !== 'stays' && this.#clock.monotonicMs() < this.#lingerEndMs
  }

  /** Whether the ports are about to close. */
  get closesSoon(): boolean {
    return this.isStopping && this.#clock.monotonicMs() + PROXIED_LINGER_MS >= this.#lingerEndMs
  }

  get isProxySending(): boolean {
    return this.#proxiedAtMs !== null && this.#clock.monotonicMs() - this.#proxiedAtMs < PROXY_PAUSE_MS_MAX
  }

  /** The time that is left for requests in progress, on all ports together. */
  get drainingMs(): number {
    const nowMs = this.#clock.monotonicMs()
    const earliestMs = (this.#drainingAtMs ?? nowMs) + Math.min(PHASE_MS_MIN, this.#drainTimeoutMs)
    return Math.max(nowMs, earliestMs, this.#deadlineMs - STORING_MS) - nowMs
  }

  /** How long the node may wait from now on, so that it still has time to close. */
  get storingMs(): number {
    const leftMs = this.#deadlineMs - PHASE_MS_MIN - this.#clock.monotonicMs()
    return Math.max(PHASE_MS_MIN, Math.min(STORING_MS, leftMs))
  }

  get #deadlineMs(): number {
    return (this.#signaledAtMs ?? this.#clock.monotonicMs()) + this.#drainTimeoutMs + STORING_MS
  }

  get #lingerEndMs(): number {
    if (this.#drainingAtMs !== undefined) return this.#drainingAtMs
    if (this.#releasedAtMs === null) return Number.NEGATIVE_INFINITY
    const isProbed = this.#isProbedAgain && this.#releasedAtMs - this.#probedAtMs <= PROBE_INTERVAL_MS_MAX
    const proxiedMs = this.#proxiedAtMs === null ? 0 : PROXIED_LINGER_MS
    return Math.max(this.#proxyLingerEndMs, this.#releasedAtMs + (isProbed ? PROBED_LINGER_MS : proxiedMs))
  }

  /** Call this for each successful readiness check. Only repeated checks indicate a load balancer, because a script stops after one. */
  noteProbe(): void {
    const nowMs = this.#clock.monotonicMs()
    this.#isProbedAgain = nowMs - this.#probedAtMs <= PROBE_INTERVAL_MS_MAX
    this.#probedAtMs = nowMs
  }

  noteProxy(): void {
    this.#proxiedAtMs = this.#clock.monotonicMs()
  }

  /** Call this when the leave gate is asked, and when it answers. The state returns to `stays` after LEAVE_HOLD_MS. */
  noteGate(isReleased = this.state === 'released'): void {
    this.#enter(isReleased, LEAVE_HOLD_MS)
  }

  /** Call this at the signal. It is final. */
  beginStop(): void {
    if (this.isStopping) return
    this.#enter(true, Number.POSITIVE_INFINITY)
    this.#signaledAtMs = this.#clock.monotonicMs()
    // The proxy may have ignored an earlier release.
    if (this.isProxySending) this.#proxyLingerEndMs = this.#signaledAtMs + PROXIED_LINGER_MS
  }

  /** Resolves once load balancers have had time to turn to other nodes. That helps no one if those have no quorum without this node. */
  async linger(isSpare: () => Promise<boolean>): Promise<void> {
    const ask = async (): Promise<void> => {
      // A busy node can miss one question.
      while (this.isLingering && ((await isSpare()) || (await isSpare())))
        await delay(this.#clock, LEAVE_POLL_INTERVAL_MS)
    }
    if (this.isLingering) await this.within(this.#lingerEndMs - this.#clock.monotonicMs(), ask())
  }

  beginDrain(): void {
    this.#drainingAtMs ??= this.#clock.monotonicMs()
  }

  /** Waits for `work`. Resolves with false if `durationMs` is over first. */
  within(durationMs: number, work: Promise<unknown>): Promise<boolean> {
    const late = Promise.withResolvers<boolean>()
    const timer = this.#clock.after(durationMs, () => late.resolve(false))
    return Promise.race([work.then(() => true), late.promise]).finally(() => timer.cancel())
  }

  #enter(isReleased: boolean, holdMs: number): void {
    if (this.isStopping) return
    const nowMs = this.#clock.monotonicMs()
    if (!isReleased) this.#releasedAtMs = null
    else if (this.state !== 'released') this.#releasedAtMs = nowMs
    this.#leavingUntilMs = nowMs + holdMs
  }
}
