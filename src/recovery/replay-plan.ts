// Finds what a command restores from a location, and reads the segments of its archived log.
import { ArchiveError } from '../archive/archive.ts'
import type { Archive } from '../archive/archive.ts'
import { onWallClock } from '../archive/catalog/excess-marks.ts'
import { LAG_MS_MAX, LOG_FOLDER, followLog, listLog, objectName, periodsOf } from '../archive/catalog/log-catalog.ts'
import type { LogObject, Period } from '../archive/catalog/log-catalog.ts'
import { historiesOf } from '../archive/catalog/mixed-histories.ts'
import { positionsOf } from '../archive/catalog/origins.ts'
import type { Intent } from '../archive/catalog/origins.ts'
import { highestIndexIn, indexOfBackup, survey } from '../archive/catalog/survey.ts'
import { IDLE_MS_MAX, timelineOf, heartbeatOf, rivalsOf } from '../archive/catalog/timelines.ts'
import type { StoredCluster } from '../archive/catalog/timelines.ts'
import { decompressed } from '../archive/formats/compression.ts'
import { readPages } from '../archive/formats/log-page.ts'
import type { LogPage } from '../archive/formats/log-page.ts'
import { chooseHead, openDirectory } from '../archive/location.ts'
import type { Source } from '../archive/location.ts'
import {
  mayLackWrites,
  notCovered,
  planAt,
  planAtTime,
  planLatest,
  refusalText,
  unlessAhead,
} from '../archive/restoring/restore-plan.ts'
import type { BackupPlan, LogPlan, Plan, Refusal } from '../archive/restoring/restore-plan.ts'
import { delay, systemClock } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import { UnusableKey } from '../config/backup-keys.ts'
import { VALUES_DELETED } from '../services/requests/audit-note.ts'
import type { AuditNote } from '../services/requests/audit-note.ts'
import { decodeCommand } from '../state/commands/command-codec.ts'

/** How long to wait for a point that is about to be archived. */
const WAIT_MS_MAX = IDLE_MS_MAX + 10_000
const POLL_MS = 500
/** How often a location that keeps changing is read. A running cluster stores a file just before the segment that refers to it. */
export const LOOKS_MAX = 10
export const LOOK_PAUSE_MS = 200

/** The end of the archive, a time, or the moment before a record of the audit log. */
export type RestorePoint = 'latest' | { readonly timeMs: number } | { readonly beforeId: number }

export interface ReplayPlan extends LogPlan {
  readonly folder: Archive
}

/** A plan with access to its objects. */
export type OpenPlan = ReplayPlan | (BackupPlan & Source)

export const openPlan = (archive: Archive, plan: Plan): OpenPlan =>
  'name' in plan ? { ...plan, open: () => archive.read(plan.name) } : { ...plan, folder: archive.folder(LOG_FOLDER) }

const refused = (refusal: Refusal): ArchiveError => new ArchiveError(refusalText(refusal, (time) => `--at ${time}`))

/** Without `cluster`, follows the only timeline. Throws ArchiveError. */
export async function planReplay(
  location: string,
  cluster: string | null,
  point: RestorePoint,
): Promise<OpenPlan & { readonly intent: Intent }> {
  const archive = await openDirectory(location)
  const look = async () => {
    const view = await survey(archive, { only: cluster, indexOf: indexOfBackup })
    return { ...view, head: chooseHead(view.clusters, location, cluster) }
  }
  let found = await look()
  if (point !== 'latest' && (await waitFor(archive.folder(LOG_FOLDER), found.head, point))) found = await look()
  for (let lookCount = 1; ; lookCount++) {
    const { clusters, head } = found
    const plan = await planOf(archive, found, point)
    if (!('problem' in plan)) {
      const askedMs = point !== 'latest' && 'timeMs' in point ? point.timeMs : null
      const seen = positionsOf(rivalsOf(clusters, head.owner, head.cluster))
      const hasVerdict = point === 'latest' || askedMs !== null
      const verdict = hasVerdict && {
        mayLackWrites: mayLackWrites(clusters, head, plan, askedMs),
        isByName: 'name' in plan,
      }
      const intent = { askedMs, chosen: null, seen, usedThrough: highestIndexIn(found), ...verdict }
      return { ...openPlan(archive, plan), intent }
    }
    if (point !== 'latest' || lookCount === LOOKS_MAX) throw refused(plan)
    await delay(systemClock, LOOK_PAUSE_MS)
    found = await look()
    if (heartbeatOf([head]) === heartbeatOf([found.head]) && head.objects.length === found.head.objects.length)
      throw refused(plan)
  }
}

async function planOf(
  archive: Archive,
  { clusters, head }: { readonly clusters: readonly StoredCluster[]; readonly head: StoredCluster },
  point: RestorePoint,
): Promise<Plan | Refusal> {
  if (point === 'latest') return planLatest(clusters, head)
  const timeline = timelineOf(clusters, head)
  if ('beforeId' in point) {
    const periods = timeline.flatMap((one) => historiesOf(one).toReversed()).flatMap((one) => one.periods)
    return planAt(timeline, 'through', await indexBefore(archive.folder(LOG_FOLDER), periods, point.beforeId))
  }
  return unlessAhead(planAtTime(clusters, head, point.timeMs), systemClock.nowMs())
}

/** Waits if the point is about to be archived. Returns whether it has waited. */
async function waitFor(folder: Archive, head: StoredCluster, point: Exclude<RestorePoint, 'latest'>): Promise<boolean> {
  const measure = 'timeMs' in point ? 'timeMs' : 'through'
  const wanted = 'timeMs' in point ? point.timeMs : point.beforeId
  const endMs = systemClock.nowMs() + WAIT_MS_MAX
  for (let { objects } = head; ; objects = await followLog(folder, head.cluster, objects)) {
    const end = periodsOf(
      objects.map((one) => onWallClock(head.excesses, one)),
      head.cluster,
    ).at(-1)?.end
    const nowMs = systemClock.nowMs()
    const isComing = end !== undefined && end[measure] < wanted && nowMs - end.timeMs < LAG_MS_MAX
    const isTooLate = nowMs >= endMs || (measure === 'timeMs' && wanted >= endMs)
    if (!isComing || isTooLate) return objects !== head.objects
    await delay(systemClock, POLL_MS)
  }
}

export async function readSegment(folder: Archive, segment: LogObject): Promise<LogPage[]> {
  try {
    const stream = await folder.read(objectName(segment)).catch((error: unknown) => ({ error }))
    if ('error' in stream) return await readReplacement(folder, segment, stream.error)
    const pages = await readPages(decompressed(stream))
    if (pages[0]?.after === segment.after && pages.at(-1)?.through === segment.through) return pages
    throw new InsiError('SNAPSHOT_CORRUPT', 'It has other entries than its name says.')
  } catch (error) {
    throw namingDamage(pathOf(segment), error)
  }
}

/** While a cluster is idle, its archiver keeps replacing the last segment with a longer one. Throws `error` if there is none. */
async function readReplacement(folder: Archive, segment: LogObject, error: unknown): Promise<LogPage[]> {
  const others = await listLog(folder, `${segment.cluster}-${segment.after}-`)
  const longer = others.findLast(({ kind }) => kind === 'log')
  if (longer === undefined || longer.through < segment.through || objectName(longer) === objectName(segment))
    throw error
  return readSegment(folder, longer)
}

export const pathOf = (object: LogObject): string => `${LOG_FOLDER}/${objectName(object)}`

/** Adds which object is damaged or has another key, and what to do. Other errors stay as they are. */
export function namingDamage(path: string, error: unknown): unknown {
  if (error instanceof UnusableKey)
    return new ArchiveError(`${path} cannot be read: ${error.message}`, { cause: error })
  if (!(error instanceof InsiError) || error.code !== 'SNAPSHOT_CORRUPT') return error
  const advice = 'Move it away and try again, to see what can be restored without it'
  return new ArchiveError(`${path} is damaged. ${advice}`, { cause: error })
}

/** The last entry before the change that a record of the audit log describes. */
async function indexBefore(folder: Archive, periods: readonly Period[], id: number): Promise<number> {
  const { value: record } = await recordsIn(folder, periods, id - 1, id).next()
  if (record === undefined) throw new ArchiveError(`${id} is not the ID of a record in the audit log`)
  const after = record.details['after_revision']
  if (typeof after !== 'number') {
    if (record.hasChange || record.action !== VALUES_DELETED) return id - 1
    throw new ArchiveError(`the record ${id} does not say when the deletion began. Use --at with an earlier time`)
  }
  // A flush has a record for each database. Those of a script or transaction follow its changes.
  for await (const { details, hasChange, index, nodeId, requestId } of recordsIn(folder, periods, after, id)) {
    const isSame = nodeId === record.nodeId && requestId === record.requestId && details['after_revision'] === after
    if (isSame && hasChange) return index - 1
  }
  return after
}

/** The audit records of the entries with after < index <= through. */
async function* recordsIn(folder: Archive, periods: readonly Period[], after: number, through: number) {
  const period = periods.find(({ bases, end }) => bases[0].through <= after && through <= end.through)
  if (period === undefined) throw refused(notCovered(periods, 'through', after))
  for (const segment of period.segments.filter(
    (one) => one.through > Math.max(after, one.after) && one.after < through,
  )) {
    for (const { data, index, kind } of (await readSegment(folder, segment)).flatMap((page) => page.entries())) {
      let command = kind === 'command' && after < index && index <= through ? decodeCommand(data) : undefined
      while (command?.type === 'key.act' || command?.type === 'once') ({ command } = command)
      if (command?.type !== 'audit.note' && (command?.type !== 'audited' || command.continues !== 0)) continue
      const note = JSON.parse(Buffer.from(command.note).toString()) as AuditNote
      yield { ...note, index, hasChange: command.type === 'audited' }
    }
  }
}
