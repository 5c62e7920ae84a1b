// Finds the part of an archived log that leads to a point in time, or says why there is none.
import { ArchiveError, byAge } from '../archive/archive.ts'
import type { Archive } from '../archive/archive.ts'
import { decompressed } from '../archive/compression.ts'
import { IDLE_MS_MAX, chooseHead, lineOf, readHistory } from '../archive/history.ts'
import type { StoredCluster } from '../archive/history.ts'
import { manifestOf, openDirectory } from '../archive/location.ts'
import type { Source } from '../archive/location.ts'
import {
  LAG_MS_MAX,
  LOG_FOLDER,
  earlySegments,
  followLog,
  listLog,
  objectName,
  periodsOf,
} from '../archive/log-catalog.ts'
import type { LogObject, Period } from '../archive/log-catalog.ts'
import { readPages } from '../archive/log-page.ts'
import type { LogPage } from '../archive/log-page.ts'
import { must } from '../base/assert.ts'
import { delay, systemClock } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import { timeText } from '../base/time-text.ts'
import { VALUES_DELETED } from '../services/core/audit-note.ts'
import type { AuditNote } from '../services/core/audit-note.ts'
import { decodeCommand } from '../state/commands/command-codec.ts'

/** How long to wait for a point that is about to be archived. */
const WAIT_MS_MAX = IDLE_MS_MAX + 10_000
const POLL_MS = 500

/** The end of the archive, a time, or the moment before a record of the audit log. */
export type RestorePoint = 'latest' | { readonly timeMs: number } | { readonly beforeId: number }

export interface ReplayPlan {
  readonly folder: Archive
  readonly objects: readonly LogObject[]
  readonly base: LogObject
  readonly segments: readonly LogObject[]
  /** Entries beyond either limit are not applied. At least one of them is infinite. */
  readonly through: number
  readonly timeMs: number
  /** The time of the result, unless `through` limits it. */
  readonly reachedMs: number
}

/** For a point that no log has. */
export interface BackupPlan extends Source {
  readonly reachedMs: number
}

/** Without `cluster`, follows the only line of history. Throws ArchiveError. */
export async function planReplay(
  location: string,
  cluster: string | null,
  point: RestorePoint,
): Promise<ReplayPlan | BackupPlan> {
  const archive = await openDirectory(location)
  const folder = archive.folder(LOG_FOLDER)
  const find = async () => {
    const history = await readHistory(archive, cluster)
    return { history, head: chooseHead(history, { location, cluster, owner: null }) }
  }
  let { head, history } = await find()
  if (point !== 'latest' && (await waitFor(folder, head, point))) ({ head, history } = await find())
  if (point === 'latest') return planFromLine(archive, history, head, point)
  const line = lineOf(history, head)
  if ('timeMs' in point) {
    if (line.every(({ objects }) => objects.length === 0))
      throw new ArchiveError(`${location} has no archived log of this cluster`)
    return planFromLine(archive, history, head, point)
  }
  const periods = line.flatMap((one) => one.periods)
  return planAt(folder, line, 'through', await indexBefore(folder, periods, point.beforeId))
}

/** Waits if the point is about to be archived. Returns whether it has waited. */
async function waitFor(folder: Archive, head: StoredCluster, point: Exclude<RestorePoint, 'latest'>): Promise<boolean> {
  const [measure, wanted] =
    'timeMs' in point ? (['timeMs', point.timeMs] as const) : (['through', point.beforeId] as const)
  const endMs = systemClock.nowMs() + WAIT_MS_MAX
  for (let { objects } = head; ; objects = await followLog(folder, head.cluster, objects)) {
    const [end, nowMs] = [periodsOf(objects, head.cluster).at(-1)?.end, systemClock.nowMs()]
    const isComing = end !== undefined && end[measure] < wanted && nowMs - end.timeMs < LAG_MS_MAX
    if (!isComing || nowMs >= endMs || (measure === 'timeMs' && wanted >= endMs)) return objects !== head.objects
    await delay(systemClock, POLL_MS)
  }
}

/** Finds a point in the line of history that ends with `head`. Throws ArchiveError. */
export async function planFromLine(
  archive: Archive,
  history: readonly StoredCluster[],
  head: StoredCluster,
  point: 'latest' | { readonly timeMs: number },
): Promise<ReplayPlan | BackupPlan> {
  const folder = archive.folder(LOG_FOLDER)
  const line = lineOf(history, head)
  const fromBackup = ({ createdAt, name }: StoredCluster['backups'][number]): BackupPlan => ({
    name,
    open: () => archive.read(name),
    reachedMs: Date.parse(createdAt),
  })
  if (point !== 'latest') {
    const backups = line.flatMap((one) => one.backups).sort(byAge)
    const earlier = backups.findLast(({ createdAt }) => Date.parse(createdAt) <= point.timeMs)
    const hasLog = line.some(({ periods }) => periods.length > 0)
    if (earlier && (!hasLog || Date.parse(earlier.createdAt) === point.timeMs)) return fromBackup(earlier)
    if (hasLog) return planAt(folder, line, 'timeMs', point.timeMs)
    throw new ArchiveError(`there is no archived log, and no backup from before ${timeText(point.timeMs)}`)
  }
  const [period, backup] = [head.periods.at(-1), head.backups.at(-1)]
  // The time of a backup is from one machine's clock, so only its index proves that it has more.
  const mayBeNewer = period && backup && Date.parse(backup.createdAt) > period.end.timeMs
  const backedUp = mayBeNewer ? (await manifestOf(fromBackup(backup))).index : 0
  if (period) {
    const base = must(period.bases.at(-1), 'a period has a base')
    const early = earlySegments(head.objects, period.end.through)
    const [end, segments] = [early.at(-1) ?? period.end, [...period.segments, ...early]]
    const plan =
      backup && backedUp > end.through
        ? fromBackup(backup)
        : { ...planWith(folder, head, { ...period, segments }, base), reachedMs: Math.max(end.timeMs, base.timeMs) }
    const through = Math.max(backedUp, end.through)
    const stranded = head.objects.findLast((object) => object.kind === 'log' && object.through > through)
    if (stranded === undefined) return plan
    throw new ArchiveError(
      `the archived log has writes up to ${timeText(stranded.timeMs)}, but a part before them is missing. Bring that back, or give those writes up: --at ${timeText('open' in plan ? plan.reachedMs : Math.max(period.end.timeMs, base.timeMs))}`,
    )
  }
  if (backup) return fromBackup(backup)
  // It was lost before its first full copy was stored, so it can only be restored as it began.
  const parent = line.find(({ cluster }) => cluster === head.parent)
  if (parent === undefined) throw notCovered([], 'timeMs', 0)
  return planFromLine(archive, history, parent, head.askedMs === null ? 'latest' : { timeMs: head.askedMs })
}

function planAt(
  folder: Archive,
  line: readonly StoredCluster[],
  measure: 'through' | 'timeMs',
  limit: number,
): ReplayPlan {
  for (const one of line) {
    const period = one.periods.findLast(({ bases, end }) => bases[0][measure] <= limit && limit <= end[measure])
    const base = period?.bases.findLast((object) => object[measure] <= limit)
    if (period && base) return { ...planWith(folder, one, period, base), reachedMs: limit, [measure]: limit }
  }
  throw notCovered(
    line.flatMap(({ periods }) => periods),
    measure,
    limit,
  )
}

function planWith(folder: Archive, { objects }: StoredCluster, period: Period, base: LogObject) {
  const segments = period.segments.filter(({ after, through }) => through > Math.max(after, base.through))
  return { folder, objects, base, segments, through: Infinity, timeMs: Infinity }
}

export async function readSegment(folder: Archive, segment: LogObject): Promise<LogPage[]> {
  try {
    const stream = await folder.read(objectName(segment)).catch((error: unknown) => ({ error }))
    if ('error' in stream) return await readReplacement(folder, segment, stream.error)
    const pages = await readPages(decompressed(stream))
    if (pages[0]?.after === segment.after && pages.at(-1)?.through === segment.through) return pages
    throw new InsiError('SNAPSHOT_CORRUPT', 'It has other entries than its name says.')
  } catch (error) {
    throw namingDamage(segment, error)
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

/** Adds which object is damaged, and what to do. Other errors stay as they are. */
export function namingDamage(object: LogObject, error: unknown): unknown {
  if (!(error instanceof InsiError) || error.code !== 'SNAPSHOT_CORRUPT') return error
  return new ArchiveError(
    `${LOG_FOLDER}/${objectName(object)} is damaged. Move it away and try again, to see what can be restored without it`,
    { cause: error },
  )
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
  if (period === undefined) throw notCovered(periods, 'through', after)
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

function notCovered(periods: readonly Period[], measure: 'through' | 'timeMs', wanted: number): ArchiveError {
  const sorted = periods.toSorted((a, b) => a.end[measure] - b.end[measure])
  const before = sorted.findLast(({ end }) => end[measure] <= wanted)?.end
  const after = sorted.find(({ bases }) => bases[0][measure] > wanted)?.bases[0]
  const nearest = [before, after].flatMap((object) => (object ? `--at ${timeText(object.timeMs)}` : []))
  if (nearest.length === 0) return new ArchiveError('the archived log has no full copy of the data to start from')
  const where = before && after ? 'in a gap' : before ? 'after the end' : 'before the beginning'
  return new ArchiveError(
    `this point is ${where} of the archived log. The nearest that you can restore: ${nearest.join(' or ')}`,
  )
}
