// Throughput and latencies, per kind of operation. Uses the HDR histogram that is part of Node.js.
import { createHistogram } from 'node:perf_hooks'
import type { RecordableHistogram } from 'node:perf_hooks'

export const MEASURED_KINDS = [
  'get',
  'set',
  'cas',
  'delete',
  'bump',
  'cache-get',
  'cache-set',
  'txn',
  'publish',
  'upload',
  'download',
] as const
/** The operations that can be part of the mix. */
export type MeasuredKind = (typeof MEASURED_KINDS)[number]
/** `deliver`: the time from when an event was due until its subscriber received it. */
export type Measured = MeasuredKind | 'deliver'

const MICROS_PER_MS = 1_000
const LATENCY_MICROS_MAX = 3_600_000_000
/** How many seconds of throughput are kept for the chart. */
const CHART_SECONDS = 60

export type LatencyRow = ReturnType<Measurements['rows']>[number]

export class Measurements {
  /** Number of responses so far. */
  count = 0
  /** Number of responses per second, oldest first. */
  readonly perSecond: number[] = []
  readonly #histograms = new Map<Measured, RecordableHistogram>()
  readonly #failures = new Map<string, number>()
  #second = 0

  /** `latencyMs` starts when the request was due, not when it was sent. Otherwise, a stall would delay requests instead of showing up. */
  record(operation: Measured, latencyMs: number): void {
    let histogram = this.#histograms.get(operation)
    if (histogram === undefined) {
      histogram = createHistogram({ lowest: 1, highest: LATENCY_MICROS_MAX, figures: 3 })
      this.#histograms.set(operation, histogram)
    }
    histogram.record(Math.min(LATENCY_MICROS_MAX, Math.max(1, Math.round(latencyMs * MICROS_PER_MS))))
    if (operation !== 'deliver') this.count += 1
  }

  failed(code: string): void {
    this.#failures.set(code, (this.#failures.get(code) ?? 0) + 1)
  }

  /** Call this once a second. */
  tick(): void {
    this.perSecond.push(this.count - this.#second)
    this.#second = this.count
    if (this.perSecond.length > CHART_SECONDS) this.perSecond.shift()
  }

  /** Failed operations by error code. */
  get failures(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.#failures].sort(([, one], [, other]) => other - one))
  }

  /** Count and latencies in ms of each kind of operation. */
  rows() {
    return ([...MEASURED_KINDS, 'deliver'] as const).flatMap((operation) => {
      const histogram = this.#histograms.get(operation)
      if (histogram === undefined) return []
      const at = (percentile: number): number => histogram.percentile(percentile) / MICROS_PER_MS
      const latenciesMs = { p50: at(50), p90: at(90), p99: at(99), p999: at(99.9), max: histogram.max / MICROS_PER_MS }
      return { operation, count: histogram.count, latenciesMs }
    })
  }
}
