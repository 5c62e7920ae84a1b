// Gives committed log entries to the program that archives them. The node never waits for that program.
import { encodePage } from '../../archive/log-page.ts'
import type { LogEntry } from '../../archive/log-page.ts'
import { must } from '../../base/assert.ts'
import { TYPE_CODES, decodeCommand, directTypeCode } from '../../state/commands/command-codec.ts'
import { directOf } from '../../state/commands/commands.ts'
import type { StateMachine } from '../../state/state-machine.ts'
import { contentNameOf } from '../blobs/blob-storage.ts'
import type { BlobService } from '../blobs/blobs.ts'
import type { Parts } from '../core/parts.ts'

const PAGE_ENTRIES_MAX = 4_096
const PAGE_BYTES_MAX = 2 ** 20

export interface LogFeedDeps extends Parts<'replicator'> {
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

  constructor(deps: LogFeedDeps) {
    this.#deps = deps
  }

  /** The next entries after `wanted`. If this node does not have them, the page is empty and begins at the end of the log. */
  async page(wanted: number | null, archivedMs: number | null): Promise<Buffer> {
    const { blobs, replicator, snapshots } = this.#deps
    // A time in the future would hide that the archiver has stopped.
    this.archivedMs = Math.min(archivedMs ?? this.archivedMs, replicator.wallTimeMs ?? Infinity)
    blobs.delayRemovals()
    // The same clock as in the entries. That of this machine may be wrong.
    const askedMs = replicator.clusterTimeMs ?? 0
    await replicator.readBarrier()
    const { index, stateHash } = snapshots.loaded.applied
    const first = (wanted ?? index) + 1
    const entries =
      this.#deps.appliedEntries?.(first, Math.min(index + 1, first + PAGE_ENTRIES_MAX), PAGE_BYTES_MAX) ?? []
    const after = entries.length > 0 ? first - 1 : index
    const through = after + entries.length
    if (after >= first) this.gapMs = replicator.wallTimeMs ?? askedMs
    const end =
      through === index ? { timeMs: askedMs, stateHash } : { timeMs: timeBeforeLast(entries), stateHash: null }
    const clusterId = must(replicator.status().clusterId, 'a node that serves reads has a cluster')
    return encodePage({ clusterId, after, through, ...end, files: entries.flatMap(filesOf) }, entries)
  }
}

function timeBeforeLast(entries: readonly LogEntry[]): number {
  const last = entries.findLast(({ kind }) => kind === 'command')
  return ((last && decodeCommand(last.data)?.timeMs) ?? 1) - 1
}

function filesOf({ data, index, kind }: LogEntry) {
  const command = kind === 'command' && directTypeCode(data) === TYPE_CODES['blob.put'] && decodeCommand(data)
  const put = command ? directOf(command) : undefined
  return put?.type === 'blob.put' ? { index, contentId: contentNameOf(put.contentId), sizeBytes: put.sizeBytes } : []
}
