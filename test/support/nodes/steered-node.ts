// A Redis node whose test can let time pass at once, and act between a batch and its commit.
import { systemClock } from '../../../src/base/clock.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { batchFormat } from '../../../src/executor/formats.ts'
import type { Batch, SignedTokenTime } from '../../../src/executor/formats.ts'
import { RedisNode } from './redis-node.ts'
import { reusedThreads } from './reused-threads.ts'

/** The system clock, plus the time that has been skipped. */
class SkippingClock implements Clock {
  readonly every: Clock['every'] = (...args) => systemClock.every(...args)
  readonly #timers = new Set<() => void>()
  #skippedMs = 0
  #frozenAtMs: number | null = null

  nowMs(): number {
    return systemClock.nowMs() + this.#skippedMs
  }

  monotonicMs(): number {
    return (this.#frozenAtMs ?? systemClock.monotonicMs()) + this.#skippedMs
  }

  after(...[delayMs, callback, options]: Parameters<Clock['after']>): ReturnType<Clock['after']> {
    const dueMs = this.monotonicMs() + delayMs
    const cancel = (): void => (timer.cancel(), void this.#timers.delete(renew))
    const start = () =>
      systemClock.after(Math.max(0, dueMs - this.monotonicMs()), () => (cancel(), callback()), options)
    const renew = (): void => (timer.cancel(), void (timer = start()))
    let timer = start()
    this.#timers.add(renew)
    return { cancel }
  }

  /** While it is frozen, durations only count the time that is skipped. Timers still fire. */
  set isFrozen(isFrozen: boolean) {
    this.#frozenAtMs = isFrozen ? systemClock.monotonicMs() : null
  }

  skip(durationMs: number): void {
    this.#skippedMs += durationMs
    for (const renew of this.#timers) renew()
  }
}

export interface Steering {
  readonly clock: SkippingClock
  /** Runs when a thread has finished a batch. */
  afterBatch: (batch: Batch, time?: SignedTokenTime) => Promise<unknown> | void
}

export async function startSteeredNode(config = ''): Promise<{ node: RedisNode; steering: Steering }> {
  const steering: Steering = { clock: new SkippingClock(), afterBatch: () => {} }
  const threads = reusedThreads()
  const node = await RedisNode.start({
    config,
    clock: steering.clock,
    engineOf: () => ({
      async run(batch, ...others) {
        const decoded = batchFormat.decode(Buffer.from(batch))
        const effects = await threads.run(batch, ...others)
        await steering.afterBatch(decoded, others[2])
        return effects
      },
      close: () => threads.close(),
    }),
  })
  return { node, steering }
}
