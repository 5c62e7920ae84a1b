// Gives committed log entries to the program that archives them. Only a node that stops waits for that program.
import { encodePage } from '../../archive/log-page.ts'
import type { LogEntry } from '../../archive/log-page.ts'
import { delay } from '../../base/clock.ts'
import { insiError } from '../../contract/errors.ts'
import { TYPE_CODES, decodeCommand, directTypeCode } from '../../state/commands/command-codec.ts'
import { directOf, isBlobPut } from '../../state/commands/commands.ts'
import type { StateMachine } from '../../state/state-machine.ts'
import { contentNameOf } from '../blobs/blob-storage.ts'
import type { BlobService } from '../blobs/blobs.ts'
import type { Parts } from '../core/parts.ts'
import type { ClusterService } from './cluster.ts'

const PAGE_ENTRIES_MAX = 4_096
const PAGE_BYTES_MAX = 2 ** 20
/** An archiver asks every node once a second. */
const ARCHIVER_SILENCE_MS = 5_000
const STOP_MS_MAX = 5_000
const STOP_POLL_MS = 20

export interface PageRequest {
  readonly after: number | null
  readonly archivedMs: number | null
  readonly archivedIndex: number | null
  /** Only what this node has applied, which needs no leader. */
  readonly isLocal: boolean
}

export interface LogFeedDeps extends Parts<'clock' | 'replicator'> {
  readonly cluster: Pick<ClusterService, 'isLeaving'>
  /** The entries [from, to), as far as they fit. Undefined if the log does not have them. */
  readonly appliedEntries?: (from: number, to: number, sizeBytesMax: number) => readonly LogEntry[] | undefined
  readonly snapshots: Pick<StateMachine, 'loaded'>
  readonly blobs: Pick<BlobService, 'delayRemovals'>
}

export class LogFeed {
  /** The latest time that can be restored, as reported to this node. 0 without a report. */
  archivedMs = 0
  /** When this node last lacked entries that it was asked for. */
  gapMs = 0
  readonly #deps: LogFeedDeps
  /** The last entry that is stored, and the monotonic time of that report. */
  #archived = { index: 0, atMs: -Infinity }
  #isStopping = false

  constructor(deps: LogFeedDeps) {
    this.#deps = deps
  }

  /** The next entries after `wanted`. If this node does not have them, the page is empty and begins at the end of the log. */
  async page({ after: wanted, archivedIndex, archivedMs, isLocal }: PageRequest): Promise<Buffer> {
    const { blobs, clock, cluster, replicator, snapshots } = this.#deps
    // A time in the future would hide that the archiver has stopped.
    this.archivedMs = Math.min(archivedMs ?? this.archivedMs, replicator.wallTimeMs ?? Infinity)
    if (archivedIndex !== null)
      this.#archived = { index: Math.max(archivedIndex, this.#archived.index), atMs: clock.monotonicMs() }
    // The same clock as in the entries. That of this machine may be wrong.
    const askedMs = replicator.clusterTimeMs ?? 0
    if (!isLocal) {
      blobs.delayRemovals()
      await replicator.readBarrier()
    }
    const { clusterId, quarantined } = replicator.status()
    if (clusterId === null || quarantined !== null) throw insiError('NO_LEADER')
    const { index, stateHash } = snapshots.loaded.applied
    const first = (wanted ?? index) + 1
    const entries =
      first > index
        ? []
        : (this.#deps.appliedEntries?.(first, Math.min(index + 1, first + PAGE_ENTRIES_MAX), PAGE_BYTES_MAX) ?? [])
    const after = entries.length > 0 ? first - 1 : index
    const through = after + entries.length
    if (after >= first && !isLocal) this.gapMs = replicator.wallTimeMs ?? askedMs
    const end = {
      timeMs: through === index && !isLocal ? askedMs : timeBeforeLast(entries),
      stateHash: through === index ? stateHash : null,
    }
    const ending = this.#isStopping ? 'stopping' : cluster.isLeaving ? 'leaving' : undefined
    return encodePage({ clusterId, after, through, ...end, ending, files: entries.flatMap(filesOf) }, entries)
  }

  /**
   * Call this when the node takes no more writes. If there is an archiver, waits a moment until it has stored those that this node has
   * acknowledged, because the disks of all nodes may be deleted next. Returns false if it has not.
   */
  async handOver(): Promise<boolean> {
    const { clock, replicator, snapshots } = this.#deps
    const startedMs = clock.monotonicMs()
    if (startedMs - this.#archived.atMs > ARCHIVER_SILENCE_MS) return true
    this.#isStopping = true
    // The leader can acknowledge a write before this node has applied it.
    const wait = new AbortController()
    await Promise.race([replicator.readBarrier(), delay(clock, STOP_MS_MAX / 5, wait.signal)]).catch(() => {})
    wait.abort()
    const { index } = snapshots.loaded.applied
    while (this.#archived.index < index && clock.monotonicMs() - startedMs < STOP_MS_MAX)
      await delay(clock, STOP_POLL_MS)
    return this.#archived.index >= index
  }
}

function timeBeforeLast(entries: readonly LogEntry[]): number {
  const last = entries.findLast(({ kind }) => kind === 'command')
  return ((last && decodeCommand(last.data)?.timeMs) ?? 1) - 1
}

const PUT_CODES: ReadonlySet<number> = new Set([TYPE_CODES['blob.put'], TYPE_CODES['blob.put-headers']])

function filesOf({ data, index, kind }: LogEntry) {
  const command = kind === 'command' && PUT_CODES.has(directTypeCode(data)) && decodeCommand(data)
  const put = command && directOf(command)
  return put && isBlobPut(put) ? { index, contentId: contentNameOf(put.contentId), sizeBytes: put.sizeBytes } : []
}
