// Reads an archived log without holding all its names. A month has half a million, which would stall a node and delay new writes.
import { must } from '../../base/assert.ts'
import { ArchiveError } from '../archive.ts'
import type { Archive, Listing } from '../archive.ts'
import { inOrder, objectName, parseObjects } from './log-catalog.ts'
import type { LogObject } from './log-catalog.ts'

/** The end of a log is usually a minute after its checkpoint, which takes a few listings. */
const STEPS_MAX = 20
/** One leap usually gets close to the end, unless the segments differ much in size. */
const LEAPS_MAX = 8
const TAIL_LISTINGS_MAX = 60
/** A segment of the archiver can overlap those of several nodes that have stopped meanwhile. */
const NEIGHBORS_MIN = 20
/** A range can have many files between its segments. */
const RANGE_BATCHES_MAX = 20
/** A range with fewer segments can be ten times as wide. */
const FEW_SEGMENTS = 50

/** The first batches of the objects whose names begin with `start`. If `isAll` is false, other objects may exist. */
export async function sampleLog(
  folder: Listing,
  start: string,
  batchCount = 1,
): Promise<{ readonly objects: LogObject[]; readonly isAll: boolean }> {
  const batches: (readonly string[])[] = []
  let isAll = false
  for await (const { isLast, names } of folder.scan(start)) {
    isAll = isLast
    if (batches.push(names) === batchCount) break
  }
  return { objects: parseObjects(batches.flat()), isAll }
}

/** Whether the log has a base backup at exactly this entry. */
export async function hasBaseAt(folder: Archive, cluster: string, index: number): Promise<boolean> {
  const { objects } = await sampleLog(folder, `${cluster}-${index}-${index}-`, Infinity)
  return objects.some(({ kind }) => kind === 'base')
}

/**
 * The last segments of a cluster, which have no gap between them. `checkpoint` is an entry that the location is known to have had. Empty if
 * they cannot be found quickly. Nothing shows whether a base backup leads to them.
 *
 * Names do not sort by their numbers, but a prefix selects a range: `CLUSTER-123` has the segments after the entries 12300 to 12399.
 */
export async function tailOfLog(listing: Listing, cluster: string, checkpoint: number): Promise<LogObject[]> {
  const folder = listing.snapshot?.() ?? listing
  const tail = await tailNear(folder, cluster, checkpoint)
  if (tail.length > 0 || checkpoint === 0) return tail
  // A backup can move the checkpoint far beyond the end of the log.
  const last = await lastSegmentBefore(folder, cluster, checkpoint)
  return last === undefined || last.through >= checkpoint ? [] : tailNear(folder, cluster, last.after)
}

/** The objects of all kinds on both sides of an entry. If `isAll` is false, there were too many. */
export async function objectsAround(folder: Listing, cluster: string, index: number): ReturnType<typeof sampleLog> {
  for (let width = 10; ; width *= 10) {
    const range = Math.floor(index / width)
    // No prefix selects the range 0.
    const starts = range > 1 ? [range - 1, range, range + 1] : ['']
    const samples = await Promise.all(
      starts.map((start) => sampleLog(folder, `${cluster}-${start}`, RANGE_BATCHES_MAX)),
    )
    const objects = samples.flatMap((sample) => sample.objects)
    const isAll = samples.every((sample) => sample.isAll)
    const before = objects.filter(({ after, kind }) => kind === 'log' && after >= (range - 1) * width && after < index)
    if (!isAll || range <= 1 || before.length >= NEIGHBORS_MIN) return { objects, isAll }
  }
}

/** Finds its index digit by digit. Undefined if that takes too many listings. */
async function lastSegmentBefore(folder: Listing, cluster: string, index: number): Promise<LogObject | undefined> {
  let listingCount = 0
  const search = async (first: number, width: number): Promise<LogObject | undefined> => {
    if (first > index || width < 1 || listingCount >= TAIL_LISTINGS_MAX) return undefined
    if (first > 0) {
      listingCount += 1
      const { isAll, objects } = await sampleLog(folder, `${cluster}-${first / width}`)
      if (isAll) return objects.findLast(({ after, kind }) => kind === 'log' && after >= first && after < first + width)
    }
    for (let digit = 9; digit >= 0; digit--) {
      const found = await search(first + digit * (width / 10), width / 10)
      if (found !== undefined) return found
    }
    return undefined
  }
  return search(0, 10 ** String(index).length)
}

/** A binary search for a segment that is much later than these. Resolves with its last entry. */
async function leap(folder: Listing, cluster: string, segments: readonly LogObject[]): Promise<number> {
  // A range of this width contains the beginning of a segment.
  const width = 10 ** String(segments.reduce((max, { after, through }) => Math.max(max, through - after), 0)).length
  let reached = segments.reduce((max, { through }) => Math.max(max, through), 0)
  const advance = async (step: number): Promise<boolean> => {
    const { objects } = await sampleLog(folder, `${cluster}-${Math.floor((reached + step) / width)}`)
    const later = objects.findLast(({ kind, through }) => kind === 'log' && through > reached)
    reached = later?.through ?? reached
    return later !== undefined
  }
  let step = width
  while (await advance(step)) step *= 4
  while ((step /= 2) >= width) await advance(step)
  return reached
}

async function tailNear(folder: Listing, cluster: string, checkpoint: number, leapCount = 0): Promise<LogObject[]> {
  let listingCount = 0
  let isSure = true
  let seen: LogObject[] = []
  let width = 1
  const rangeOf = (index: number): number => Math.floor(index / width)
  const segmentsIn = async (range: number): Promise<LogObject[]> => {
    if (range === 0) return []
    const { isAll, objects } = await sampleLog(folder, `${cluster}-${range}`, RANGE_BATCHES_MAX)
    const segments = objects.filter(({ kind }) => kind === 'log')
    seen = seen.concat(segments)
    // The prefix also finds indexes with more digits, which show that the end is far away.
    isSure &&= isAll && ++listingCount < STEPS_MAX && segments.every(({ after }) => rangeOf(after) <= range)
    return segments.filter(({ after }) => rangeOf(after) === range)
  }
  const searchFurther = async (): Promise<LogObject[]> =>
    leapCount < LEAPS_MAX && seen.some(({ through }) => through > checkpoint)
      ? tailNear(folder, cluster, await leap(folder, cluster, seen), leapCount + 1)
      : []
  let found: LogObject[] = []
  // Widen the range until a segment begins in it, or in the one before.
  while (found.length === 0) {
    width *= 10
    if (!isSure || width > checkpoint) return searchFurther()
    found = (await Promise.all([rangeOf(checkpoint) - 1, rangeOf(checkpoint)].map(segmentsIn))).flat()
  }
  let tail: LogObject[] = []
  for (let listed = rangeOf(checkpoint); ; found = await segmentsIn(listed)) {
    if (!isSure) return searchFurther()
    for (const segment of found) {
      const end = tail.at(-1)?.through ?? 0
      if (segment.after > end) tail = [segment]
      else if (segment.through >= end) tail.push(segment)
    }
    const next = rangeOf(tail.at(-1)?.through ?? 0)
    if (next <= listed) return tail
    listed = next
    // Take larger steps after an old checkpoint. The wider range must not include one that was listed.
    if (next % 10 === 0 && found.length < FEW_SEGMENTS) {
      width *= 10
      listed /= 10
    }
  }
}

/**
 * Reads all names, but joins adjacent segments. Without `keepsFiles`, it keeps only the last file of each cluster. The result has the same
 * periods as the log, so it shows what can be restored. Its segments cannot be read: see segmentsBetween().
 */
export async function outlineLog(
  folder: Archive,
  start = '',
  keepsFiles = false,
): Promise<{ readonly objects: LogObject[]; readonly objectCount: number }> {
  const kept = new Set<LogObject>()
  const clusters = new Map<string, { starts: Map<number, LogObject>; ends: Map<number, LogObject> }>()
  const files = new Map<string, LogObject>()
  let objectCount = 0
  const add = (object: LogObject): void => {
    if (!clusters.has(object.cluster)) clusters.set(object.cluster, { starts: new Map(), ends: new Map() })
    const own = must(clusters.get(object.cluster), 'it was just added')
    if (!['base', 'early', 'log'].includes(object.kind)) {
      const key = keepsFiles ? objectName(object) : object.cluster
      if (object.through > (files.get(key)?.through ?? 0)) files.set(key, object)
      return
    }
    if (object.kind !== 'log' || object.after === object.through) return void kept.add(object)
    const take = (neighbor: LogObject | undefined): LogObject => {
      if (neighbor === undefined || !kept.delete(neighbor)) return object
      own.starts.delete(neighbor.after)
      own.ends.delete(neighbor.through)
      return neighbor
    }
    const joined = { ...take(own.starts.get(object.through)), after: take(own.ends.get(object.after)).after }
    kept.add(joined)
    own.starts.set(joined.after, joined)
    own.ends.set(joined.through, joined)
  }
  for await (const { names } of folder.scanAll?.(start) ?? folder.scan(start)) {
    objectCount += names.length
    for (const object of parseObjects(names)) add(object)
  }
  return { objects: [...kept, ...files.values()].sort(inOrder), objectCount }
}

/** The segments from a base backup to the entry `end`, which an outline has shown to have no gap. Throws ArchiveError if they have one now. */
export async function segmentsBetween(folder: Archive, base: LogObject, end: number): Promise<LogObject[]> {
  const { cluster } = base
  const found: LogObject[] = []
  for await (const { names } of folder.scanAll?.(`${cluster}-`) ?? folder.scan(`${cluster}-`)) {
    for (const { after, kind, through, timeMs } of parseObjects(names)) {
      // The objects share their strings, which saves memory.
      if (kind === 'log' && after < end && through > Math.max(after, base.through))
        found.push({ cluster, after, through, timeMs, kind: 'log' })
    }
  }
  found.sort(inOrder)
  // A longer segment is only used if an idle archiver has replaced the last one with it.
  for (const segments of [found.filter(({ through }) => through <= end), found]) {
    const reached = segments.reduce(
      (at, { after, through }) => (after <= at ? Math.max(at, through) : at),
      base.through,
    )
    if (reached >= end) return segments
  }
  throw new ArchiveError(`a segment of the cluster ${cluster} has disappeared while the archived log was being read`)
}
