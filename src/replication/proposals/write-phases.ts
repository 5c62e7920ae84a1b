// Measures how long writes spend in each phase on the leader. Writes are logged, flushed, committed and applied in batches, so times are
// taken per batch. This needs only a few clock reads per batch, and none while there are no writes.
import type { Clock } from '../../base/clock.ts'
import { currentTrace } from '../../base/request-trace.ts'
import type { LogIndex } from '../../raft/types.ts'
import type { Proposal } from './pending-proposals.ts'
import { WRITE_PHASES } from '../replica-observer.ts'
import type { ReplicaObserver, TracedWrite, WritePhase } from '../replica-observer.ts'

/** Maximum number of batches measured at a time. If there are more, the measurement of the oldest is abandoned. */
const BATCHES_MAX = 4_096

interface Batch {
  readonly lastIndex: LogIndex
  readonly count: number
  readonly loggedMs: number
  committedMs: number
  readonly traced: readonly TracedWrite[] | null
}

export class WritePhases {
  readonly #clock: Clock
  readonly #observer: ReplicaObserver
  /** In log order. The first #committedCount are committed, and the first #durableCount are durable on this node. */
  #batches: Batch[] = []
  #durableCount = 0
  #committedCount = 0

  constructor(deps: { readonly clock: Clock; readonly observer: ReplicaObserver }) {
    this.#clock = deps.clock
    this.#observer = deps.observer
  }

  /** Call this when the leader has appended `batch`. The log now ends at `lastIndex`, and appending started at `startedMs`. */
  logged(batch: readonly Pick<Proposal, 'submittedMs' | 'trace'>[], lastIndex: LogIndex, startedMs: number): void {
    const loggedMs = this.#clock.monotonicMs()
    const appendMs = loggedMs - startedMs
    let traced: TracedWrite[] | null = null
    for (const { submittedMs, trace } of batch) {
      this.#observer.onWritePhase('queue', startedMs - submittedMs, 1)
      if (trace === null) continue
      trace.onPhase('queue', startedMs - submittedMs)
      trace.onPhase('append', appendMs)
      traced ??= []
      // Forwarded writes that arrived together share one.
      if (traced.at(-1) !== trace) traced.push(trace)
    }
    this.#observer.onWritePhase('append', appendMs, batch.length)
    this.#batches.push({ lastIndex, count: batch.length, loggedMs, committedMs: 0, traced })
    if (this.#batches.length > BATCHES_MAX) this.#drop(1)
  }

  /** Call this after each turn with this node's durable index and the commit index. */
  advance(isLeader: boolean, durableIndex: LogIndex, commitIndex: LogIndex): void {
    if (this.#batches.length === 0) return
    if (!isLeader) {
      this.#drop(this.#batches.length)
      return
    }
    const isDurable = (this.#batches[this.#durableCount]?.lastIndex ?? Number.POSITIVE_INFINITY) <= durableIndex
    const isCommitted = (this.#batches[this.#committedCount]?.lastIndex ?? Number.POSITIVE_INFINITY) <= commitIndex
    if (!isDurable && !isCommitted) return
    const nowMs = this.#clock.monotonicMs()
    for (let next = this.#batches[this.#durableCount]; next !== undefined && next.lastIndex <= durableIndex;) {
      this.#report('fsync', next, nowMs - next.loggedMs)
      this.#durableCount += 1
      next = this.#batches[this.#durableCount]
    }
    for (let next = this.#batches[this.#committedCount]; next !== undefined && next.lastIndex <= commitIndex;) {
      this.#report('replicate', next, nowMs - next.loggedMs)
      next.committedMs = nowMs
      this.#committedCount += 1
      next = this.#batches[this.#committedCount]
    }
  }

  /** Call this when entries up to `appliedIndex` have been applied, before notifying their callers. */
  applied(appliedIndex: LogIndex, nowMs: number): void {
    let count = 0
    for (const batch of this.#batches) {
      if (batch.lastIndex > appliedIndex || count >= this.#committedCount) break
      this.#report('apply', batch, nowMs - batch.committedMs)
      count += 1
    }
    if (count > 0) this.#drop(count)
  }

  #report(phase: WritePhase, { count, traced }: Batch, durationMs: number): void {
    this.#observer.onWritePhase(phase, durationMs, count)
    if (traced !== null) for (const write of traced) write.onPhase(phase, durationMs)
  }

  #drop(count: number): void {
    this.#batches = this.#batches.slice(count)
    this.#durableCount = Math.max(0, this.#durableCount - count)
    this.#committedCount = Math.max(0, this.#committedCount - count)
  }
}

/** Returns a trace if a local caller's current request is being traced. */
export function tracedWrite(): TracedWrite | null {
  const trace = currentTrace()
  if (trace === undefined) return null
  return {
    isRequested: trace.isRequested,
    onPhase: (phase, durationMs) => trace.add(phase, durationMs),
    onHop(durationMs, times) {
      let onLeaderMs = 0
      if (times !== undefined) {
        WRITE_PHASES.forEach((phase, at) => trace.add(phase, times[at] ?? 0))
        // The fsync runs in parallel with the replication. Any time it takes beyond that counts as applying.
        const [queueMs = 0, appendMs = 0, , replicateMs = 0, applyMs = 0] = times
        onLeaderMs = queueMs + appendMs + replicateMs + applyMs
      }
      trace.add('hop', Math.max(0, durationMs - onLeaderMs))
    },
  }
}
