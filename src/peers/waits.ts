// Lets work wait for a condition without polling. Conditions are checked when the leadership changes, some also when entries are applied, and
// regularly, so one that becomes true for another reason is still noticed. They must be cheap, and must not throw.
import type { Clock, Timer } from '../base/clock.ts'

export const CHECK_MS = 50
/** The others wake in later turns, oldest first, so that the node can read responses and heartbeats in between. */
export const WAKES_PER_TURN_MAX = 256

/**
 * `applying` also checks the condition after every applied batch. Only for a wait that all requests with that condition share.
 * `leadership` leaves out the regular checks, for a long wait that only a change of the leadership ends.
 */
type Trigger = 'applying' | 'leadership'

interface Waiter {
  readonly condition: () => boolean
  readonly wake: () => void
}

export class Waits {
  readonly #clock: Clock
  readonly #schedule: (callback: () => void) => void
  readonly #all = new Set<Waiter>()
  readonly #forApplying = new Set<Waiter>()
  readonly #forLeadership = new Set<Waiter>()
  /** Only runs while a waiter needs it. */
  #timer: Timer | null = null
  #isChecking = false
  #mustCheckAgain = false

  /** `schedule` is that of PeerChannel. */
  constructor(clock: Clock, schedule: (callback: () => void) => void) {
    this.#clock = clock
    this.#schedule = schedule
  }

  /** Resolves with true once `condition` was true, or with false at `deadlineMs`, in monotonic time. It may have changed again by then. */
  until(condition: () => boolean, deadlineMs = Infinity, trigger?: Trigger): Promise<boolean> {
    if (condition()) return Promise.resolve(true)
    return new Promise((resolve) => {
      const end = (isMet: boolean): void => {
        watch.cancel()
        deadline?.cancel()
        resolve(isMet)
      }
      const watch = this.watch(condition, () => end(true), trigger)
      const leftMs = Math.max(0, Math.ceil(deadlineMs - this.#clock.monotonicMs()))
      const deadline = leftMs === Infinity ? null : this.#clock.after(leftMs, () => end(condition()))
    })
  }

  /** Like until(), for a wait that is usually canceled. `wake` can run in a turn of the Raft core, so it may only settle a promise. */
  watch(condition: () => boolean, wake: () => void, trigger?: Trigger): Timer {
    const waiter = { condition, wake }
    this.#all.add(waiter)
    if (trigger === 'applying') this.#forApplying.add(waiter)
    if (trigger === 'leadership') this.#forLeadership.add(waiter)
    else this.#timer ??= this.#clock.every(CHECK_MS, () => this.#checkRegularly(), { unref: true })
    return { cancel: () => this.#remove(waiter) }
  }

  /** Call this when the leadership of the cluster or of the cache has changed. */
  announce(): void {
    if (this.#isChecking) this.#mustCheckAgain = true
    else this.#check([...this.#all].values())
  }

  /** Call this whenever readers see new changes or a new snapshot, in either space. */
  onApplied(): void {
    for (const waiter of this.#forApplying) this.#wakeIfDue(waiter)
  }

  #checkRegularly(): void {
    if (this.#all.size > this.#forLeadership.size) return this.announce()
    this.#timer?.cancel()
    this.#timer = null
  }

  #check(waiters: Iterator<Waiter, undefined>): void {
    this.#isChecking = true
    for (let wokenCount = 0, waiter; (waiter = waiters.next().value) !== undefined;) {
      if (this.#all.has(waiter) && this.#wakeIfDue(waiter)) wokenCount += 1
      if (wokenCount === WAKES_PER_TURN_MAX) return this.#schedule(() => this.#check(waiters))
    }
    this.#isChecking = false
    if (!this.#mustCheckAgain) return
    this.#mustCheckAgain = false
    this.announce()
  }

  #wakeIfDue(waiter: Waiter): boolean {
    if (!waiter.condition()) return false
    this.#remove(waiter)
    waiter.wake()
    return true
  }

  #remove(waiter: Waiter): void {
    this.#all.delete(waiter)
    this.#forApplying.delete(waiter)
    this.#forLeadership.delete(waiter)
  }
}
