// The load: requests at a fixed rate, whether or not the cluster keeps up, with random operations, keys and values, as from independent users.
import type { Clock, Timer } from '../base/clock.ts'
import type { Random } from '../base/random.ts'

/** Requests above this number wait. Their latency includes the wait. */
const IN_PROGRESS_MAX = 512
/** A timer can be this late even if nothing is stalled. */
export const TIMER_SLACK_MS = 2
const MS_PER_SECOND = 1_000

interface LoadOptions {
  readonly clock: Clock
  readonly ratePerSecond: number
  /** Sends one request. `dueMs`: when it was due, in monotonic time. */
  readonly send: (dueMs: number) => Promise<void>
}

/** Resolves when `signal` has aborted and all requests have ended. Rejects with the first error from `send`. */
export function runLoad({ clock, ratePerSecond, send }: LoadOptions, signal: AbortSignal): Promise<void> {
  const startedMs = clock.monotonicMs()
  let [sentCount, inProgress] = [0, 0]
  let timer: Timer | undefined
  return new Promise((resolve, reject) => {
    const end = (): void => {
      timer?.cancel()
      if (inProgress === 0) resolve()
    }
    const sendDue = (): void => {
      timer?.cancel()
      if (signal.aborted) return end()
      for (;;) {
        const nowMs = clock.monotonicMs()
        const dueMs = startedMs + (sentCount * MS_PER_SECOND) / ratePerSecond
        if (dueMs > nowMs) {
          timer = clock.after(dueMs - nowMs, sendDue)
          return
        }
        if (inProgress >= IN_PROGRESS_MAX) return
        sentCount += 1
        inProgress += 1
        const isOnTime = nowMs - dueMs <= TIMER_SLACK_MS
        send(isOnTime ? nowMs : dueMs).then(() => {
          inProgress -= 1
          if (signal.aborted) end()
          // Otherwise, a timer sends the next request.
          else if (inProgress === IN_PROGRESS_MAX - 1) sendDue()
        }, reject)
      }
    }
    signal.addEventListener('abort', end, { once: true })
    sendDue()
  })
}

const STEPS = 1 << 30
/** Exponent of the Zipf distribution. With 1,000 keys, the busiest one gets an eighth of the requests. */
const SKEW = 0.99
const FILLER_CHARS = 4_096

/** Returns a function that picks the index of a weight, with a probability proportional to the weight. */
export function weightedChoice(weights: readonly number[], random: Pick<Random, 'int'>): () => number {
  let sum = 0
  const sums = Float64Array.from(weights, (weight) => (sum += weight))
  return () => {
    const at = (random.int(STEPS) / STEPS) * sum
    let [low, high] = [0, sums.length - 1]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((sums[middle] ?? 0) > at) high = middle
      else low = middle + 1
    }
    return low
  }
}

export function keyWeights(count: number, distribution: 'uniform' | 'skewed'): number[] {
  return Array.from({ length: count }, (_, at) => (distribution === 'uniform' ? 1 : 1 / (at + 1) ** SKEW))
}

/** Texts that start with the ID of the operation that writes them, so that a read can tell which write it has seen. */
export class ValueTexts {
  readonly sizeBytes: number
  readonly #filler: string

  constructor(sizeBytes: number, random: Pick<Random, 'bytes'>) {
    this.sizeBytes = sizeBytes
    const filler = Buffer.from(random.bytes(FILLER_CHARS)).toString('base64url')
    this.#filler = filler.repeat(Math.ceil(sizeBytes / FILLER_CHARS) + 1)
  }

  of(id: number): string {
    const head = `${id}.`
    const from = id % FILLER_CHARS
    return head + this.#filler.slice(from, from + Math.max(0, this.sizeBytes - head.length))
  }

  /** Returns the ID at the start of a text, or null if the rest does not belong to that ID. */
  idOf(text: string): number | null {
    const id = Number.parseInt(text, 10)
    return Number.isSafeInteger(id) && this.of(id) === text ? id : null
  }
}
