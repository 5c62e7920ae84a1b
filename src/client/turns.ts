// Lets the updates of one key take turns. Started together, they would all read the same revision, and all but one would have to retry.
import type { Clock } from '../base/clock.ts'

/** After this, the next one starts anyway, because an update can wait for anything, even for that next one. */
const TURN_MS_MAX = 1_000

export class Turns {
  readonly #clock: Clock
  /** The end of the last turn that was taken, by name. */
  readonly #last = new Map<string, Promise<void>>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Runs `work` after the earlier work with this name. While it waits, it rejects as soon as `signal` aborts. */
  async run<Result>(name: string, signal: AbortSignal | undefined, work: () => Promise<Result>): Promise<Result> {
    signal?.throwIfAborted()
    const earlier = this.#last.get(name) ?? Promise.resolve()
    const [begun, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const onAbort = (): void => begun.reject(signal?.reason)
    signal?.addEventListener('abort', onAbort)
    const ended: Promise<void> = earlier.then(async () => {
      begun.resolve()
      const timer = this.#clock.after(TURN_MS_MAX, done.resolve)
      await done.promise
      timer.cancel()
      if (this.#last.get(name) === ended) this.#last.delete(name)
    })
    this.#last.set(name, ended)
    try {
      await begun.promise
      return await work()
    } finally {
      signal?.removeEventListener('abort', onAbort)
      done.resolve()
    }
  }
}
