// What a node stores when it stops: that it has stopped, and the writes that the archive lacks. The disks of all nodes may be deleted next,
// and the archiver may be gone already.
import { spanAt } from '../formats/spans.ts'
import type { Span } from '../../contract/backup-stream.ts'
import { checkpointOf, readMarks, removeMarks, writeMark, writeSpan } from '../catalog/history.ts'
import type { Mark, Position } from '../catalog/history.ts'
import { LOG_FOLDER, periodsOf } from '../catalog/log-catalog.ts'
import type { LogObject } from '../catalog/log-catalog.ts'
import { outlineLog, tailOfLog } from '../catalog/long-log.ts'
import { areAllStopped } from '../catalog/timelines.ts'
import type { StoredCluster } from '../catalog/timelines.ts'
import type { LogPage } from '../formats/log-page.ts'
import type { RestoreSettings } from '../restoring/start-decision.ts'
import { LocationWriter, requireKey } from './location-writer.ts'
import type { WriterDeps } from './location-writer.ts'

export type Page = Pick<LogPage, 'after' | 'files' | 'through'>

/** The data of the node, and how to store it. */
export interface StoppedLog<Of extends Page> extends Position {
  readonly spans?: readonly Span[] | undefined
  /** The next entries after one before `through`. Null if the log was truncated. */
  page(after: number): Promise<Of | null>
  /** Resolves with false if the node lacks one of them. */
  copyFiles(files: Page['files']): Promise<boolean>
  /** The segment's time must not be before `timeMs`. */
  storeSegment(page: Of, kind: 'log' | 'early', timeMs: number): Promise<void>
  storeBase(): Promise<void>
}

export interface LastWritesDeps<Of extends Page> extends WriterDeps {
  readonly settings: RestoreSettings
  /** backup.archiveLog. */
  readonly expectsArchiver: boolean
  /** The last entry that an archiver has reported as stored. Null if none has contacted the node. */
  readonly archivedThrough: number | null
  /** The archiver has every write that the node has acknowledged. */
  readonly isHandedOver: boolean
  /** The cluster is being replaced. This node stores a base backup, so that the way back depends on one object only. */
  readonly isReplaced?: boolean
  /** The node is retiring. It stores no base backup yet, because a replacement would trust one that lacks damaged files. */
  readonly keepsData?: boolean
  /** Undefined for a learner. */
  readonly voter: Mark['voter']
  readonly log: StoppedLog<Of>
}

/** Can be repeated, also by several nodes at once. Throws Refused, or another ArchiveError. */
export async function storeLastWrites<Of extends Page>(deps: LastWritesDeps<Of>): Promise<void> {
  const {
    archive,
    archivedThrough,
    cluster,
    expectsArchiver,
    isHandedOver,
    isReplaced = false,
    keepsData = false,
    log,
    voter,
    settings,
  } = deps
  const { spans, through } = log
  const writer = new LocationWriter({
    ...deps,
    applied: spans && (async () => ({ through, spans, isCurrent: false })),
    // The archiver has compared the data, and this node has little time.
    readSpans: isHandedOver && !isReplaced ? async () => [] : deps.readSpans,
  })
  const admitted = await writer.admit(settings, expectsArchiver || isReplaced)
  const { self } = admitted
  if (self === undefined) return
  // An archiver may use another location.
  const hasLog = expectsArchiver || (archivedThrough !== null && self.objects.length > 0)
  const isArchived = hasLog || isReplaced
  const mark = async (): Promise<void> => {
    if (voter === undefined) return
    const stop = { cluster, kind: 'stop', through: isArchived ? log.through : 0, timeMs: log.timeMs, voter } as const
    await writeMark(archive, stop, stopsOf(self.marks, voter.nodeId))
    const marks = await readMarks(archive, cluster)
    const heartbeats = marks.filter(({ kind }) => kind === 'alive')
    if (areAllStopped(marks)) await removeMarks(archive, heartbeats)
    if (isArchived) await writeSpan(archive, cluster, spanAt(spans, through))
  }
  const isLong = admitted.sampled.includes(cluster)
  const noteJoint = async (): Promise<void> => {
    const tail = isLong ? await tailOfLog(archive.folder(LOG_FOLDER), cluster, checkpointOf(self.marks)) : []
    const end = tail.at(-1) ?? self.periods.at(-1)?.end
    if (end && end.through <= through) await writer.continuity.noteJoint(end.through)
  }
  // An archiver only reports entries that follow a base of this history.
  if (hasLog && spans && !isHandedOver && !archivedThrough) await noteJoint().catch(() => {})
  // Then only the search for gaps remains, which may take longer than the node waits.
  const hasAll = isLong && isHandedOver && !isReplaced && (expectsArchiver || checkpointOf(self.marks) >= log.through)
  // A restore must know of acknowledged writes even if this process is killed. But the writes matter more than their mark.
  const isMarked =
    (!isHandedOver || hasAll) &&
    (await mark().then(
      () => true,
      () => false,
    ))
  if (isArchived && !(hasAll && keepsData)) {
    await requireKey(archive, admitted, cluster)
    const isStored =
      hasLog &&
      (await (isLong ? continueLongLog(self, deps) : storeSegments(self.periods.at(-1)?.end, self.objects, deps)))
    if (isReplaced || (!isStored && !keepsData)) await log.storeBase()
  }
  if (!isMarked) await mark()
}

export const stopsOf = (marks: readonly Mark[], nodeId: string): Mark[] =>
  marks.filter(({ voter }) => voter?.nodeId === nodeId)

/** Stores the writes first, because the process may be killed soon. Only then does it check that a base backup leads to them. */
async function continueLongLog<Of extends Page>(
  { cluster, marks }: StoredCluster,
  deps: LastWritesDeps<Of>,
): Promise<boolean> {
  const folder = deps.archive.folder(LOG_FOLDER)
  const end = (await tailOfLog(folder, cluster, checkpointOf(marks))).at(-1)
  if (end !== undefined) {
    const isStored = await storeSegments(end, [], deps)
    if (deps.isReplaced) return isStored
    // An ordinary restart only needs the names of files if there is a gap.
    if (isStored && deps.isHandedOver) {
      const outline = await outlineLog(folder, `${cluster}-`)
      if ((periodsOf(outline.objects, cluster).at(-1)?.end.through ?? 0) >= deps.log.through) return true
    }
  }
  // This also finds a newer base backup after a gap, from which the node's log may continue.
  const keepsFiles = true
  const { objects } = await outlineLog(folder, `${cluster}-`, keepsFiles)
  return storeSegments(periodsOf(objects, cluster).at(-1)?.end, objects, deps)
}

/** False if the node's log cannot complete the archive, so that a full copy is needed. */
async function storeSegments<Of extends Page>(
  end: Position | undefined,
  objects: readonly LogObject[],
  { isReplaced = false, log }: LastWritesDeps<Of>,
): Promise<boolean> {
  if (end === undefined) return false
  const storedKinds = new Set(objects.map(({ kind }) => kind))
  let hasFiles = true
  for (let after = end.through; after < log.through;) {
    const page = await log.page(after)
    if (page === null) return false
    if (!(await log.copyFiles(page.files.filter(({ contentId }) => !storedKinds.has(contentId))))) hasFiles = false
    if (!hasFiles && isReplaced) return false
    // The other nodes and the archiver do not continue after an early segment, so they still store its files.
    await log.storeSegment(page, hasFiles ? 'log' : 'early', end.timeMs)
    after = page.through
  }
  return true
}
