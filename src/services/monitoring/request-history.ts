// How many requests a node has served in the last hour, and how long they took.
import type { Clock } from '../../base/clock.ts'
import { LOAD_KEPT_MS, LOAD_STEP_MS } from '../../contract/limits.ts'
import type { Load } from '../../contract/node-routes.ts'

const LOAD_KINDS = ['reads', 'writes', 'other'] as const
export type LoadKind = (typeof LOAD_KINDS)[number]

const STEPS = LOAD_KEPT_MS / LOAD_STEP_MS
/** Each bucket is a quarter wider than the one before. The last one starts at about 100 s. */
const BUCKETS = 64
const FIRST_BUCKET_MS = 0.1
const GROWTH = 1.25
const LOG_GROWTH = Math.log(GROWTH)
/** One cell for each bucket, and one for errors. */
const CELLS = BUCKETS + 1

/**
 * Counts requests and errors in steps of LOAD_STEP_MS. Latencies are counted in buckets, so memory use is constant and counting a request
 * costs almost nothing.
 */
export class LoadHistory {
  readonly #clock: Clock
  readonly #startedMs: number
  /** A ring in which each step replaces the one from an hour before. */
  readonly #counts = new Uint32Array(STEPS * LOAD_KINDS.length * CELLS)
  readonly #refused = new Uint32Array(STEPS)
  /** The step stored at each position in the ring. */
  readonly #steps = new Float64Array(STEPS)

  constructor(clock: Clock) {
    this.#clock = clock
    this.#startedMs = clock.monotonicMs()
  }

  count(kind: LoadKind, durationMs: number, isError: boolean, count = 1): void {
    const start = this.#startOf(Math.floor(this.#clock.nowMs() / LOAD_STEP_MS), kind)
    const bucket = Math.ceil(Math.log(durationMs / FIRST_BUCKET_MS) / LOG_GROWTH)
    this.#increase(start + Math.max(0, Math.min(bucket, BUCKETS - 1)), count)
    if (isError) this.#increase(start + BUCKETS, count)
  }

  countRefused(): void {
    const step = Math.floor(this.#clock.nowMs() / LOAD_STEP_MS)
    this.#startOf(step, 'other')
    this.#refused[step % STEPS] = (this.#refused[step % STEPS] ?? 0) + 1
  }

  /** The completed steps since the node started, oldest first. */
  steps(): Load[] {
    const nowMs = this.#clock.nowMs()
    const upMs = this.#clock.monotonicMs() - this.#startedMs
    const end = Math.floor(nowMs / LOAD_STEP_MS)
    const first = Math.max(end - STEPS + 1, Math.floor((nowMs - upMs) / LOAD_STEP_MS))
    return Array.from({ length: end - first }, (_, at) => {
      const step = first + at
      const [reads = null, writes = null, other = null] = LOAD_KINDS.map((kind) =>
        this.#steps[step % STEPS] === step ? this.#summaryOf(this.#startOf(step, kind)) : null,
      )
      const refused = this.#steps[step % STEPS] === step ? (this.#refused[step % STEPS] ?? 0) : 0
      return {
        time: new Date(step * LOAD_STEP_MS).toISOString(),
        reads,
        writes,
        other,
        ...(refused > 0 && { refused }),
      }
    })
  }

  #increase(cell: number, count: number): void {
    this.#counts[cell] = (this.#counts[cell] ?? 0) + count
  }

  /** The first cell of a kind. Clears the counts from an hour before. */
  #startOf(step: number, kind: LoadKind): number {
    const position = step % STEPS
    const start = position * LOAD_KINDS.length * CELLS
    if (this.#steps[position] !== step) {
      this.#steps[position] = step
      this.#refused[position] = 0
      this.#counts.fill(0, start, start + LOAD_KINDS.length * CELLS)
    }
    return start + LOAD_KINDS.indexOf(kind) * CELLS
  }

  #summaryOf(start: number): Load['reads'] {
    const buckets = this.#counts.subarray(start, start + BUCKETS)
    const requests = buckets.reduce((sum, count) => sum + count, 0)
    if (requests === 0) return null
    const quantileMs = (share: number): number => {
      let left = requests * share
      const bucket = buckets.findIndex((count) => (left -= count) <= 0)
      return Number((FIRST_BUCKET_MS * GROWTH ** (bucket - 0.5)).toPrecision(2))
    }
    return { requests, errors: this.#counts[start + BUCKETS] ?? 0, p50Ms: quantileMs(0.5), p99Ms: quantileMs(0.99) }
  }
}
