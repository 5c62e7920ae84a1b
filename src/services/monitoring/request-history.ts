// What a node records about its requests of the last hour: how many there were, how long they took, and which were the slowest.
import type { Clock } from '../../base/clock.ts'
import type { Fault } from '../../contract/errors.ts'
import type { RequestTrace } from '../../base/request-trace.ts'
import { LOAD_KEPT_MS, LOAD_STEP_MS } from '../../contract/limits.ts'
import { slownessOf } from '../../contract/node-routes.ts'
import type { Load, SlowRequest } from '../../contract/node-routes.ts'
import { ROOT_TENANT_ID } from '../../state/commands/commands.ts'
import type { StateReader } from '../../state/state-reader.ts'
import type { Caller } from '../requests/caller.ts'
import type { NotedCommand } from './slow-commands.ts'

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

/** The slowest requests that a node remembers: how many, and how long a request must take to be one of them. */
const SLOW_REQUESTS_MAX = 50
export const SLOW_REQUEST_MS_MIN = 100
const CHECK_INTERVAL_MS = 1_000

/** With `isUnlisted`, the tenant does not see it. */
export type SlowDetails = Omit<NotedCommand, 'durationMs' | 'id' | 'timeMs'> & { readonly isUnlisted?: boolean }

/** A request over either protocol, once it has its answer. */
export interface DoneRequest extends Pick<SlowRequest, 'status' | 'error' | 'requestId' | 'durationMs'> {
  readonly caller: Caller | null
  readonly fault?: Fault
  readonly slow?: SlowDetails | undefined
  readonly trace: Pick<RequestTrace, 'phasesMs'> | null
}

/** Has enough detail to see why a request was slow, but no values or tokens. */
export class SlowRequests {
  readonly #clock: Clock
  readonly #reader: Pick<StateReader, 'tenant'>
  #slowest: readonly SlowRequest[] = []
  /** When old requests were last removed, in monotonic time. */
  #checkedMs = 0

  constructor(deps: { readonly clock: Clock; readonly reader: Pick<StateReader, 'tenant'> }) {
    this.#clock = deps.clock
    this.#reader = deps.reader
  }

  note(route: string, done: DoneRequest): void {
    if (done.durationMs < SLOW_REQUEST_MS_MIN) return
    const { caller, durationMs, fault: _fault, slow, trace, ...request } = done
    const { key, keyEncoding, script } = slow ?? {}
    // For a route, that time is only a guess. Browsing in the console must not hide a slow script.
    const runningMs = slow?.isRoute ? 0 : (slow?.runningMs ?? 0)
    // Under overload, all requests are slow.
    const last = this.#slowest[SLOW_REQUESTS_MAX - 1]
    const isTooFast = last !== undefined && slownessOf({ durationMs, runningMs }) <= slownessOf(last)
    if (isTooFast && this.#clock.monotonicMs() < this.#checkedMs + CHECK_INTERVAL_MS) return
    this.#checkedMs = this.#clock.monotonicMs()
    const noted = {
      ...request,
      route,
      ...(key !== undefined && { key, keyEncoding }),
      ...(script !== undefined && { script }),
      time: new Date(this.#clock.nowMs() - durationMs).toISOString(),
      entity: this.#nameOf(caller),
      durationMs: rounded(durationMs),
      ...(runningMs > 0 && { runningMs: rounded(runningMs) }),
      phasesMs: Object.fromEntries(Object.entries(trace?.phasesMs() ?? {}).map(([name, ms]) => [name, rounded(ms)])),
    }
    this.#slowest = [...this.slowest, noted]
      .toSorted((one, other) => slownessOf(other) - slownessOf(one))
      .slice(0, SLOW_REQUESTS_MAX)
  }

  /** The slowest first. */
  get slowest(): readonly SlowRequest[] {
    const oldest = new Date(this.#clock.nowMs() - LOAD_KEPT_MS).toISOString()
    return this.#slowest.filter(({ time }) => time > oldest)
  }

  #nameOf(caller: Caller | null): string | null {
    if (caller === null) return null
    const isRoot = caller.kind === 'root' && caller.tenantId === ROOT_TENANT_ID
    return isRoot ? caller.kind : (this.#reader.tenant(caller.tenantId)?.name ?? null)
  }
}

const rounded = (durationMs: number): number => Math.round(durationMs * 10) / 10
