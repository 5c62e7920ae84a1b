// Finds the part of an archived log that leads to a point in time, or says why there is none.
import { ArchiveError } from '../archive/archive.ts'
import type { Archive } from '../archive/archive.ts'
import { decompressed } from '../archive/compression.ts'
import { matches, openLocation } from '../archive/location.ts'
import { LAG_MS_MAX, LOG_FOLDER, listLog, objectName, periodsOf } from '../archive/log-catalog.ts'
import type { LogObject, Period } from '../archive/log-catalog.ts'
import { readPages } from '../archive/log-page.ts'
import type { LogPage } from '../archive/log-page.ts'
import { delay, systemClock } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import { VALUES_DELETED } from '../services/core/audit-note.ts'
import type { AuditNote } from '../services/core/audit-note.ts'
import { decodeCommand } from '../state/commands/command-codec.ts'

/** How long to wait for a point that is about to be archived. */
const WAIT_MS_MAX = 20_000
const POLL_MS = 500

/** A time, or the moment before a record of the audit log. */
export type RestorePoint = { readonly timeMs: number } | { readonly beforeId: number }

export interface ReplayPlan {
  readonly folder: Archive
  readonly objects: readonly LogObject[]
  readonly base: LogObject
  readonly segments: readonly LogObject[]
  /** Entries beyond either limit are not applied. One of them is infinite. */
  readonly through: number
  readonly timeMs: number
}

/** Throws ArchiveError. */
export async function planReplay(place: string, cluster: string | null, point: RestorePoint): Promise<ReplayPlan> {
  const location = await openLocation(place)
  if (location.type === 'stdio' || location.name !== null)
    throw new ArchiveError(`${place} is not a directory. Give the directory that contains the backups`)
  const folder = location.archive.folder(LOG_FOLDER)
  const [measure, wanted] =
    'timeMs' in point ? (['timeMs', point.timeMs] as const) : (['through', point.beforeId] as const)
  const endMs = systemClock.nowMs() + WAIT_MS_MAX
  for (;;) {
    const objects = (await listLog(folder)).filter((object) => cluster === null || matches(object, cluster))
    const periods = periodsOf(objects, onlyCluster(objects, place))
    const [end, nowMs] = [periods.at(-1)?.end, systemClock.nowMs()]
    const isComing = end !== undefined && end[measure] < wanted && nowMs - end.timeMs < LAG_MS_MAX
    if (isComing && nowMs < endMs && (measure === 'through' || wanted < endMs)) {
      await delay(systemClock, POLL_MS)
      continue
    }
    const limit = measure === 'timeMs' ? wanted : await indexBefore(folder, periods, wanted)
    const period = periods.findLast((one) => one.bases[0][measure] <= limit && limit <= one.end[measure])
    const base = period?.bases.findLast((one) => one[measure] <= limit)
    if (period === undefined || base === undefined) throw notCovered(periods, measure, limit)
    const segments = period.segments.filter(({ after, through }) => through > Math.max(after, base.through))
    return { folder, objects, base, segments, through: Infinity, timeMs: Infinity, [measure]: limit }
  }
}

export async function readSegment(folder: Archive, segment: LogObject): Promise<LogPage[]> {
  try {
    const pages = await readPages(decompressed(await folder.read(objectName(segment))))
    if (pages[0]?.after === segment.after && pages.at(-1)?.through === segment.through) return pages
    throw new InsiError('SNAPSHOT_CORRUPT', 'It has other entries than its name says.')
  } catch (error) {
    throw namingDamage(segment, error)
  }
}

/** Adds which object is damaged, and what to do. Other errors stay as they are. */
export function namingDamage(object: LogObject, error: unknown): unknown {
  if (!(error instanceof InsiError) || error.code !== 'SNAPSHOT_CORRUPT') return error
  return new ArchiveError(
    `${LOG_FOLDER}/${objectName(object)} is damaged. Move it away and try again, to see what can be restored without it`,
    { cause: error },
  )
}

function onlyCluster(objects: readonly LogObject[], place: string): string {
  const [cluster, ...others] = new Set(objects.map((object) => object.cluster))
  if (cluster === undefined) throw new ArchiveError(`${place} has no archived log of this cluster`)
  if (others.length === 0) return cluster
  throw new ArchiveError(
    `${place} has the logs of several clusters: ${[cluster, ...others].join(', ')}. Select one with --cluster`,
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
  const before = periods.findLast(({ end }) => end[measure] <= wanted)?.end
  const after = periods.find(({ bases }) => bases[0][measure] > wanted)?.bases[0]
  const nearest = [before, after].flatMap((object) => (object ? `--at ${new Date(object.timeMs).toISOString()}` : []))
  if (nearest.length === 0) return new ArchiveError('the archived log has no full copy of the data to start from')
  const where = before && after ? 'in a gap' : before ? 'after the end' : 'before the beginning'
  return new ArchiveError(
    `this point is ${where} of the archived log. The nearest that you can restore: ${nearest.join(' or ')}`,
  )
}
