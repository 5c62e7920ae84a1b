// Reads a location into the view that every decision about it uses. See docs/architecture/log-archive.md.
import type { Readable } from 'node:stream'
import { InsiError } from '../../base/errors.ts'
import type { BackupManifest } from '../../contract/backup-stream.ts'
import { isDenied, isMissingDirectory, matches, parseBackupName, shortClusterId } from '../archive.ts'
import type { Archive, Listing, StoredBackup } from '../archive.ts'
import { decompressed } from '../formats/compression.ts'
import { IncomingBackup } from '../formats/incoming-backup.ts'
import { HISTORY_FOLDER, checkpointOf, readHistory } from './history.ts'
import type { History } from './history.ts'
import { LOG_FOLDER, inOrder, listLog, severalAtOnce } from './log-catalog.ts'
import type { LogObject } from './log-catalog.ts'
import { objectsAround, outlineLog, sampleLog, tailOfLog } from './long-log.ts'
import { withForks } from './mixed-histories.ts'
import { furthest, storedCluster } from './timelines.ts'
import type { StoredCluster } from './timelines.ts'

/** The path of an object of ours, in the location or one folder below. */
const OWN_PATH = /^([^/]+\/)?(insi-[^/]*\.insi|(log|history)\/[0-9a-f]{8}[-.][^/]*)$/

export interface View {
  readonly history: History
  /** The one that has written last comes first. */
  readonly clusters: readonly StoredCluster[]
  /** The clusters of which the view has only some objects. They may have got further, and nothing shows what they can restore. */
  readonly sampled: readonly string[]
  /** How many names of the log were read. */
  readonly objectCount: number
}

export interface SurveyOptions {
  /** The beginning of a cluster ID. The view then has no other cluster. */
  readonly only?: string | null
  /** Finds the last entry of a backup, which only a restore needs. */
  readonly indexOf?: ((archive: Archive, name: string) => Promise<number | undefined>) | undefined
  /**
   * How much of a long log is read. See long-log.ts. `ends` is a sample with the last objects of each cluster. Only `all`, the default, has
   * the name of every segment.
   */
  readonly depth?: 'sample' | 'ends' | 'outline' | 'all'
  /** An outline then has all uploaded files. */
  readonly keepsFiles?: boolean
  /** For a writer, whose first write creates the directory. */
  readonly mayBeMissing?: boolean
}

/** Throws ArchiveError. */
export async function survey(archive: Archive, options: SurveyOptions = {}): Promise<View> {
  const { indexOf, mayBeMissing = false, only = null } = options
  // A mark is stored after its data, so a running cluster never seems to lack that.
  const history = await readHistory(archive)
  const backups = await archive
    .list()
    .catch((error: unknown) => (mayBeMissing && isMissingDirectory(error) ? [] : Promise.reject(error)))
  const {
    objects,
    objectCount = objects.length,
    sampled = [],
  } = await readLog(archive.folder(LOG_FOLDER), history, backups, options)
  const isWanted = (one: { readonly cluster: string }): boolean => only === null || matches(one, only)
  const indexes = new Map<string, number | undefined>()
  if (indexOf !== undefined) {
    const newest = new Map(backups.filter(isWanted).map(({ cluster, name }) => [cluster, name]))
    await severalAtOnce([...newest.values()], async (name) => void indexes.set(name, await indexOf(archive, name)))
  }
  const found = clustersOf(history, backups, objects, indexes).filter(isWanted)
  const clusters = indexOf ? await Promise.all(found.map((one) => withForks(archive.folder(LOG_FOLDER), one))) : found
  return { history, clusters, objectCount, sampled }
}

async function readLog(
  folder: Archive,
  history: History,
  backups: readonly StoredBackup[],
  { depth = 'all', keepsFiles, only }: SurveyOptions,
): Promise<Partial<View> & { readonly objects: readonly LogObject[] }> {
  if (depth === 'all') return { objects: await listLog(folder, shortClusterId(only ?? '')) }
  if (depth === 'outline') return outlineLog(folder, '', keepsFiles)
  const first = await sampleLog(folder, '')
  if (first.isAll) return first
  const writer = history.records.find(({ cluster }) => cluster === history.claims.at(-1)?.cluster)
  const objects: LogObject[] = []
  const sampled: string[] = []
  const clusters = new Set(
    [...history.records, ...history.marks, ...backups, ...first.objects].map((one) => one.cluster),
  )
  const listing = clusters.size > 1 || depth === 'ends' ? (folder.snapshot?.() ?? folder) : folder
  for (const cluster of clusters) {
    const own = await sampleLog(listing, `${cluster}-`)
    objects.push(...own.objects)
    if (own.isAll) continue
    sampled.push(cluster)
    if (depth === 'ends') {
      const last = await lastObjects(listing, cluster, history)
      if (last === null) return outlineLog(folder)
      objects.push(...last)
    }
    // A replaced cluster that has kept running continues its log here.
    const through = writer?.replacedThrough?.[cluster]
    if (through === undefined) continue
    objects.push(...(await sampleLog(listing, `${cluster}-${through}-`)).objects)
    // Its next segment can also begin before that entry.
    objects.push(...(await objectsAround(listing, cluster, through)).objects)
    objects.push(...(await tailOfLog(listing, cluster, through)).slice(-1))
  }
  return { objects: objects.sort(inOrder), sampled }
}

/** Null unless the cluster has marked its progress until the end. Otherwise, it may have stored more after a gap. */
async function lastObjects(folder: Listing, cluster: string, history: History): Promise<LogObject[] | null> {
  const marks = history.marks.filter((mark) => mark.cluster === cluster)
  if (checkpointOf(marks) === 0) return null
  const marked = furthest(marks).through
  const tail = await tailOfLog(folder, cluster, marked)
  if (!tail.some(({ after }) => after <= marked)) return null
  const end = furthest(tail).through
  // A stopping node stores its base backup at its mark.
  const indexes = marked > end ? [end, marked] : [end]
  const samples = await Promise.all(indexes.map((index) => objectsAround(folder, cluster, index)))
  const around = samples.flatMap(({ objects }) => objects)
  if (!samples.every(({ isAll }) => isAll)) return null
  const { through } = furthest(around)
  // Early segments, or those after a gap, can continue beyond these samples.
  const beyond = through > Math.max(end, marked) ? await objectsAround(folder, cluster, through) : null
  return beyond === null || (beyond.isAll && furthest(beyond.objects).through <= through) ? [...tail, ...around] : null
}

/** The highest index that any cluster of a location is known to have used. */
export const highestIndexIn = ({ clusters, history }: Pick<View, 'clusters' | 'history'>): number =>
  Math.max(
    furthest([...history.marks, ...clusters.map(({ last }) => last)]).through,
    ...history.records.map(({ firstIndex = 0 }) => firstIndex),
  )

function clustersOf(
  history: History,
  backups: readonly StoredBackup[],
  objects: readonly LogObject[],
  indexes: ReadonlyMap<string, number | undefined>,
): StoredCluster[] {
  const all = [...history.records, ...history.marks, ...backups, ...objects]
  return [...new Set(all.map(({ cluster }) => cluster))]
    .map((cluster) => storedCluster(cluster, { history, backups, objects, indexes }))
    .sort((a, b) => b.last.timeMs - a.last.timeMs)
}

/** Closes `file`. Throws like IncomingBackup.begin(). */
export async function manifestOf(file: Readable): Promise<BackupManifest> {
  try {
    return (await IncomingBackup.begin(decompressed(file))).manifest
  } finally {
    file.destroy()
  }
}

/** Undefined if the backup is damaged or has another key. That only matters to a restore that needs it, which then fails. */
export const indexOfBackup = async (archive: Archive, name: string): Promise<number | undefined> =>
  manifestOf(await archive.read(name)).then(
    ({ index }) => index,
    (error: unknown) => (error instanceof InsiError ? undefined : Promise.reject(error)),
  )

/** What suggests that a location without any cluster is not meant for a first start. */
export interface Traces {
  /** A backup that was named by hand. */
  readonly named: string | undefined
  /** An object that was deleted, but whose old version exists. Null if versions may not be listed. */
  readonly hidden: string | undefined | null
  /** The folders that are locations themselves. */
  readonly below: readonly string[]
}

export async function findTraces(archive: Archive): Promise<Traces> {
  const named = (await archive.names()).find((name) => name.endsWith('.insi'))
  const hidden = await archive.hiddenNames(OWN_PATH)
  const below: string[] = []
  await severalAtOnce(await archive.folders(), async (name) => {
    const isUsed = await isLocation(archive.folder(name)).catch((error: unknown) =>
      isDenied(error) ? false : Promise.reject(error),
    )
    if (isUsed) below.push(name)
  })
  return { named, hidden: hidden && hidden.find((name) => OWN_PATH.test(name)), below: below.sort() }
}

async function isLocation(archive: Archive): Promise<boolean> {
  if ((await archive.names('insi-')).some((name) => parseBackupName(name) !== null)) return true
  if (!(await archive.folders()).includes(HISTORY_FOLDER)) return false
  return (await archive.folder(HISTORY_FOLDER).names()).some((name) => OWN_PATH.test(`${HISTORY_FOLDER}/${name}`))
}
