// Notices that this process was frozen. Its clients may have written on other nodes since, which their old commands must not undo.
import type { Clock } from '../../base/clock.ts'

/** Longer than the time between two ticks, and shorter than the other nodes wait before they announce a switch. */
const STALL_MS = 3_000
/** The time to read from each socket whether its client has left. */
export const AFTER_STALL_MS = 250

export class Stalls {
  readonly #clock: Clock
  readonly #hasPeers: () => boolean
  /** Infinity on a node without a listener. */
  #tickMs = Number.POSITIVE_INFINITY
  #endedMs = Number.NEGATIVE_INFINITY

  /** Without peers, clients have nowhere else to write, so stalls do not count. */
  constructor(clock: Clock, hasPeers: () => boolean) {
    this.#clock = clock
    this.#hasPeers = hasPeers
  }

  /** Call this once a second. */
  tick(): void {
    this.endedWithin(0)
    this.#tickMs = this.#clock.monotonicMs()
  }

  /** After a stall, sockets can be read before timers fire, so this does not wait for a tick. */
  endedWithin(lastMs: number): boolean {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#tickMs > STALL_MS && this.#hasPeers()) this.#endedMs = this.#tickMs = nowMs
    return nowMs - this.#endedMs <= lastMs
  }
}
