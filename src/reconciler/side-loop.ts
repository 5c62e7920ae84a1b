// Work that runs beside the main loop, so that it never delays a membership change. It acts on what the main loop has seen last.
import { delay } from '../base/clock.ts'
import type { ReconcilerDeps } from './deps.ts'

export abstract class SideLoop<Seen, Deps extends Pick<ReconcilerDeps, 'clock'> = ReconcilerDeps> {
  protected readonly deps: Deps
  protected seen: Seen | null = null
  #woken = new AbortController()

  constructor(deps: Deps) {
    this.deps = deps
  }

  /** Call this after each look at the cluster, with null if this process must not act. */
  follow(seen: Seen | null): void {
    if (this.isNews?.(seen) === true) this.#woken.abort()
    this.seen = seen
  }

  /** Runs until the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#woken.abort(), { once: true })
    while (!signal.aborted) {
      const wasWoken = this.#woken.signal.aborted
      this.#woken = new AbortController()
      const pauseMs = await this.round(wasWoken)
      await delay(this.deps.clock, pauseMs, this.#woken.signal).catch(() => undefined)
    }
  }

  /** Whether the change from `this.seen` ends the pause. */
  protected isNews?(seen: Seen | null): boolean

  /** Resolves with the pause until the next round. Never rejects. */
  protected abstract round(wasWoken: boolean): Promise<number>
}
