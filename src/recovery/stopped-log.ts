// Gives archive/writing/last-writes.ts the log and the state of a node that has just stopped. They are only opened if they are needed.
import { Readable } from 'node:stream'
import { shortClusterId } from '../archive/archive.ts'
import type { Archive } from '../archive/archive.ts'
import type { Position } from '../archive/catalog/history.ts'
import { LOG_FOLDER } from '../archive/catalog/log-catalog.ts'
import { originsOf } from '../archive/catalog/origins.ts'
import type { Origin } from '../archive/catalog/origins.ts'
import { encodePage, readPages } from '../archive/formats/log-page.ts'
import type { LogPage } from '../archive/formats/log-page.ts'
import type { StoppedLog } from '../archive/writing/last-writes.ts'
import { LogWriter } from '../archive/writing/log-writer.ts'
import type { LogFile } from '../archive/writing/log-writer.ts'
import { must } from '../base/assert.ts'
import { timeText } from '../base/time-text.ts'
import type { BackupManifest, Span } from '../contract/backup-stream.ts'
import { spanAt } from '../archive/formats/spans.ts'
import { filesOf, timeBeforeLast } from '../services/backup/log-feed.ts'
import { originRecords } from '../services/monitoring/audit.ts'
import { BlobFiles } from '../storage/blob-files.ts'
import { NodeDisk } from '../storage/node-disk.ts'
import { openLog, openState } from './node-files.ts'
import { backupOf, contentOf } from './replay-log.ts'

const SEGMENT_BYTES = 8 * 2 ** 20

export interface StoppedData extends Position, Pick<BackupManifest, 'clusterId' | 'insiVersion' | 'nodeId'> {
  readonly directory: string
  readonly stateHash: number
  readonly spans?: readonly Span[] | undefined
  /** A full copy fails if it would lack more files, because other nodes may have them. */
  readonly lostFileCount?: number
}

export interface OpenedLog extends StoppedLog<LogPage> {
  origins(): Promise<Origin[]>
  close(): Promise<void>
}

/** The directory must be locked. */
export function stoppedLog(data: StoppedData, archive: Archive, signal: AbortSignal): OpenedLog {
  const { clusterId, directory, insiVersion, nodeId, through, timeMs } = data
  const cluster = shortClusterId(clusterId)
  const log = whenNeeded(() => openLog(new NodeDisk(directory)))
  const state = whenNeeded(() => openState(directory))
  const files = whenNeeded(() => BlobFiles.open(directory))
  const gone = new Set<LogFile>()
  const writer = new LogWriter({
    folder: archive.folder(LOG_FOLDER),
    read: async ({ contentId, sizeBytes }) => contentOf(await files.get(), contentId, sizeBytes),
    // It was deleted or damaged, or only the other nodes have it.
    onGone: (file) => void gone.add(file),
    signal,
  })
  return {
    through,
    timeMs,
    spans: data.spans,
    origins: async () => originsOf(await originRecords((await state.get()).reader)),
    async page(after) {
      const opened = await log.get()
      const isInLog = opened.firstIndex <= after + 1 && through <= opened.lastIndex
      const entries = isInLog ? opened.entries(after + 1, through + 1, SEGMENT_BYTES) : undefined
      if (entries === undefined || entries.length === 0) return null
      const last = after + entries.length
      const end = { timeMs: timeBeforeLast(entries), stateHash: last === through ? data.stateHash : null }
      const spans = data.spans?.filter((span) => span.through >= last)
      const bytes = encodePage(
        { clusterId, after, through: last, ...end, spans, files: entries.flatMap(filesOf) },
        entries,
      )
      return must((await readPages(Readable.from([bytes])))[0], 'there is a page')
    },
    async copyFiles(wanted) {
      await writer.copyFiles(cluster, wanted)
      return !wanted.some((file) => gone.has(file))
    },
    async storeSegment(page, kind, earliestMs) {
      await writer.writePages(cluster, kind, [{ ...page, timeMs: Math.max(page.timeMs, earliestMs) }])
    },
    async storeBase() {
      const opened = await state.get()
      const snapshot = await opened.openSnapshot()
      try {
        const { commandVersion, index, term } = snapshot
        const { lostValueCount } = opened.reader
        const createdAt = timeText(timeMs)
        const manifest = { clusterId, nodeId, insiVersion, commandVersion, createdAt, index, term, lostValueCount }
        const base = { cluster, after: index, through: index, timeMs, kind: 'base' }
        await writer.write(
          base,
          backupOf(
            { ...manifest, span: spanAt(data.spans, index) },
            snapshot,
            await files.get(),
            signal,
            data.lostFileCount,
          ),
          async () => opened.contentBytes,
        )
      } finally {
        await snapshot.close()
      }
    },
    async close() {
      for (const part of [log, state]) await (await part.opened())?.close()
    },
  }
}

function whenNeeded<Part>(open: () => Promise<Part>) {
  let opening: Promise<Part> | undefined
  return { get: () => (opening ??= open()), opened: () => opening?.catch(() => undefined) }
}
