// Lets each entity do a limited amount of work at a time. The rest is queued.
import { assert } from '../../base/assert.ts'
import type { Clock } from '../../base/clock.ts'
import { LimitError } from '../../base/errors.ts'
import { Fifo } from '../../base/fifo.ts'
import type { EntityId } from '../../state/commands/commands.ts'

interface Line {
  /** Total weight of the running work. */
  running: number
  readonly waiting: Fifo<{ readonly weight: number; readonly begin: () => void }>
}

/** How long work may wait. After that, its client may have given up and would not expect it to take effect. */
interface Patience<Key> {
  readonly clock: Clock
  readonly waitMsMax: number
  /** The time up to this one does not count. */
  readonly excusedUntilMs?: (entityId: Key) => number
}

interface TurnLimits<Key> {
  readonly runningMax: number
  readonly waitingMax: number
  readonly patience?: Patience<Key>
}

const tooManyWaiting = (): Error =>
  new LimitError(
    'waitingRequests',
    'OVERLOADED',
    'This API key has too many large requests in progress. Nothing was changed',
  )

export class Turns<Key = EntityId> {
  readonly #limits: TurnLimits<Key>
  /** Only contains entities that have work. */
  readonly #lines = new Map<Key, Line>()

  constructor(limits: TurnLimits<Key>) {
    this.#limits = limits
  }

  /**
   * Runs `work` when it is its caller's turn. Work heavier than the limit runs alone. Rejects with OVERLOADED if too many are waiting, or
   * if its turn comes too late. In both cases, `work` does not run.
   */
  async run<Result>(entityId: Key, work: () => Promise<Result>, requestedWeight = 1): Promise<Result> {
    const { patience, waitingMax } = this.#limits
    const weight = Math.max(1, requestedWeight)
    const sinceMs = patience?.clock.monotonicMs() ?? 0
    const line = this.#lines.get(entityId) ?? { running: 0, waiting: new Fifo() }
    this.#lines.set(entityId, line)
    if (line.waiting.length === 0 && this.#fits(line, weight)) line.running += weight
    else if (line.waiting.length >= waitingMax) throw tooManyWaiting()
    else await new Promise<void>((begin) => line.waiting.push({ weight, begin }))
    try {
      const startMs = Math.max(sinceMs, patience?.excusedUntilMs?.(entityId) ?? sinceMs)
      if (patience !== undefined && patience.clock.monotonicMs() - startMs > patience.waitMsMax) {
        throw tooManyWaiting()
      }
      return await work()
    } finally {
      line.running -= weight
      assert(line.running >= 0, 'only work that has begun can end')
      this.#beginNext(entityId, line)
    }
  }

  /** Whether work would begin at once. */
  isFree(entityId: Key): boolean {
    const line = this.#lines.get(entityId)
    return line === undefined || (line.waiting.length === 0 && this.#fits(line, 1))
  }

  #fits({ running }: Line, weight: number): boolean {
    return running === 0 || running + weight <= this.#limits.runningMax
  }

  #beginNext(entityId: Key, line: Line): void {
    for (
      let next = line.waiting.first;
      next !== undefined && this.#fits(line, next.weight);
      next = line.waiting.first
    ) {
      line.waiting.shift()
      line.running += next.weight
      next.begin()
    }
    if (line.running === 0) this.#lines.delete(entityId)
  }
}
