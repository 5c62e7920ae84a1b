// Notices when clients that give up and reconnect delay all work of the node. See docs/architecture/requests.md.

/** How long a sign of overload counts. */
export const OVERLOADED_MS = 1_000
/** Clients are giving up if more than this part of about this much recent work was for those that had. */
const WASTED = { partMax: 1 / 8, recentCount: 64 }
/** That only harms other clients if the event loop is idle for less than this part of such a period. */
const BUSY_LOOP = { idlePartMax: 1 / 2, periodMs: 100 }

export class NodeLoad {
  readonly #idleMs: () => number
  #loop = { atMs: -Infinity, idleMs: 0, isBusy: true }
  #wastedPart = 0
  #wastedMs = -Infinity
  #crowdedMs = -Infinity

  /** `idleMs` returns how long the event loop has been idle in total. */
  constructor(idleMs: () => number) {
    this.#idleMs = idleMs
  }

  /** Call this for work that has ended, or was dropped. */
  noteOutcome(isWasted: boolean, nowMs: number): void {
    this.#wastedPart += (Number(isWasted) - this.#wastedPart) / WASTED.recentCount
    if (isWasted && this.#wastedPart > WASTED.partMax) this.#wastedMs = nowMs
  }

  areClientsGivingUp(nowMs: number): boolean {
    return nowMs - this.#wastedMs < OVERLOADED_MS
  }

  /** Zero unless the node thrashes. Otherwise, how many times the tolerated part of its work is wasted. */
  thrashingAt(nowMs: number): number {
    if (!this.areClientsGivingUp(nowMs)) return 0
    const periodMs = nowMs - this.#loop.atMs
    if (periodMs >= BUSY_LOOP.periodMs) {
      const idleMs = this.#idleMs()
      this.#loop = { atMs: nowMs, idleMs, isBusy: idleMs - this.#loop.idleMs < BUSY_LOOP.idlePartMax * periodMs }
    }
    return this.#loop.isBusy ? Math.max(1, this.#wastedPart / WASTED.partMax) : 0
  }

  /** Call this while a listener serves the newest connections first. */
  noteCrowd(nowMs: number): void {
    this.#crowdedMs = nowMs
  }

  isCrowded(nowMs: number): boolean {
    return nowMs - this.#crowdedMs < OVERLOADED_MS || this.thrashingAt(nowMs) > 0
  }
}
