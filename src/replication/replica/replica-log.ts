// The durable log as used by a replica. It tracks the changes made by the Raft core, so that the loop knows whether a flush is needed and
// which part of the current log is durable.
import type { Entry, HardState, LogIndex, RaftLog, SnapshotMeta, Term } from '../../raft/types.ts'
import type { DurableLog } from '../ports.ts'

export class ReplicaLog implements RaftLog {
  readonly #log: DurableLog
  #isDirty = false
  #isCutting = false
  #durableIndex: LogIndex
  /** Lowest index that has been overwritten since the current flush started. The flush does not make entries from this index on durable. */
  #replacedFrom: LogIndex = Number.POSITIVE_INFINITY
  /** Of the entries that were appended since the start of the last flush. */
  unflushedBytes = 0

  constructor(log: DurableLog) {
    this.#log = log
    this.#durableIndex = log.durable.index
  }

  get firstIndex(): LogIndex {
    return this.#log.firstIndex
  }

  get lastIndex(): LogIndex {
    return this.#log.lastIndex
  }

  get base(): SnapshotMeta {
    return this.#log.base
  }

  get sizeBytes(): number {
    return this.#log.sizeBytes
  }

  /** There are changes since the start of the last flush. */
  get isDirty(): boolean {
    return this.#isDirty
  }

  /** The current log is durable up to this index. 0 while a reset is not durable. */
  get durableIndex(): LogIndex {
    return this.#durableIndex
  }

  termAt(index: LogIndex): Term | undefined {
    return this.#log.termAt(index)
  }

  entries(from: LogIndex, to: LogIndex, sizeBytesMax: number): Entry[] | undefined {
    return this.#log.entries(from, to, sizeBytesMax)
  }

  append(entries: readonly Entry[]): void {
    this.#isDirty = true
    for (const { data } of entries) this.unflushedBytes += data.length
    this.#log.append(entries)
  }

  truncateFrom(from: LogIndex): void {
    this.#noteReplacedFrom(from)
    this.#log.truncateFrom(from)
  }

  resetTo(meta: SnapshotMeta): void {
    this.#noteReplacedFrom(0)
    this.#log.resetTo(meta)
  }

  /** Makes all changes so far and, if given, `hardState` durable. Only one call at a time is allowed. Errors are final. */
  async flush(hardState: HardState | null): Promise<void> {
    this.#isDirty = false
    this.unflushedBytes = 0
    this.#replacedFrom = Number.POSITIVE_INFINITY
    const durable = await this.#log.flush(hardState)
    this.#durableIndex = Math.max(0, Math.min(durable.index, this.#replacedFrom - 1))
  }

  async cutTo(base: SnapshotMeta): Promise<void> {
    this.#isCutting = true
    try {
      await this.#log.cutTo(base)
    } finally {
      this.#isCutting = false
    }
  }

  /**
   * While the log is being truncated, a flush would have to wait and would then include later changes. One of them could be the reset to a
   * snapshot, which must not become durable before the snapshot's state.
   */
  get isCutting(): boolean {
    return this.#isCutting
  }

  #noteReplacedFrom(from: LogIndex): void {
    this.#isDirty = true
    this.#durableIndex = Math.max(0, Math.min(this.#durableIndex, from - 1))
    this.#replacedFrom = Math.min(this.#replacedFrom, from)
  }
}
