// The clusters that have written to a location, and which of them has replaced which. See docs/architecture/log-archive.md.
import { json } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { timeText } from '../base/time-text.ts'
import { ArchiveError, matches, shortClusterId } from './archive.ts'
import type { Archive, StoredBackup } from './archive.ts'
import { LOG_FOLDER, listLog, periodsOf } from './log-catalog.ts'
import type { LogObject, Period } from './log-catalog.ts'

const HISTORY_FOLDER = 'history'
const RECORD_NAME = /^[0-9a-f]{8}\.json$/
const VERSION = 1
/** An archiver stores something at least this often. */
export const IDLE_MS_MAX = 30_000
/** After this, an archiver counts as stopped. */
export const SILENCE_MS = 45_000

/** Stored once, before the first backup or segment of a cluster. Clusters are named by the first characters of their IDs. */
export interface ClusterRecord {
  readonly cluster: string
  /** Who runs it, such as the namespace and name of a release. Stays the same across restores. */
  readonly owner: string | null
  /** The cluster in this location whose data it began with. */
  readonly parent: string | null
  /** The time that its restore was asked for. Null for a backup, or for the end of the archive. */
  readonly askedMs: number | null
  /** The clusters that it has replaced, each with the `lastMs` that it had then. */
  readonly replaced: Readonly<Record<string, number>>
}

/** Everything that a location has of one cluster. Releases before 0.3.0 have stored no records. */
export interface StoredCluster extends ClusterRecord {
  readonly backups: readonly StoredBackup[]
  readonly objects: readonly LogObject[]
  readonly periods: readonly Period[]
  /** The time of its newest backup or segment. */
  readonly lastMs: number
  /** From when on its archiver counts as stopped, unless it stores more. */
  readonly silentAtMs: number
}

export async function readRecords(archive: Archive): Promise<ClusterRecord[]> {
  const folder = archive.folder(HISTORY_FOLDER)
  const read = async (name: string): Promise<ClusterRecord> => {
    const record = (await json(await folder.read(name)).catch((error: unknown) => {
      if (!(error instanceof SyntaxError)) throw error
    })) as (ClusterRecord & { readonly version: number }) | undefined
    if (record?.version === VERSION && name === `${record.cluster}.json`) return record
    throw new ArchiveError(`${HISTORY_FOLDER}/${name} is damaged, or from a newer release. Move it away to go on`)
  }
  return Promise.all((await folder.names()).filter((name) => RECORD_NAME.test(name)).map(read))
}

export const writeRecord = (archive: Archive, record: ClusterRecord): Promise<void> =>
  write(archive, `${record.cluster}.json`, `${JSON.stringify({ version: VERSION, ...record })}\n`)

/** Notes that all nodes had stopped when the log ended at `timeMs`, so that a successor does not have to wait for silence. */
export const writeEnd = (archive: Archive, cluster: string, timeMs: number): Promise<void> =>
  write(archive, endName(cluster, timeMs), '\n')

const endName = (cluster: string, timeMs: number): string => `${cluster}-${timeMs}.end`

const write = (archive: Archive, name: string, text: string): Promise<void> =>
  archive.folder(HISTORY_FOLDER).write(
    name,
    (target) => pipeline([text], target),
    async () => 0,
  )

/** Lists the whole location once, or only the log of the cluster `only`. The cluster that has written last comes first. */
export async function readHistory(archive: Archive, only: string | null = null): Promise<StoredCluster[]> {
  const [records, names, allBackups, allObjects] = await Promise.all([
    readRecords(archive),
    archive.folder(HISTORY_FOLDER).names(),
    archive.list(),
    listLog(archive.folder(LOG_FOLDER), shortClusterId(only ?? '')),
  ])
  const successors = records.filter(({ askedMs, parent }) => (parent ?? askedMs) !== null)
  const clusters = new Set([...successors, ...allBackups, ...allObjects].map(({ cluster }) => cluster))
  const stored = [...clusters]
    .filter((cluster) => only === null || matches({ cluster }, only))
    .map((cluster) => {
      const isOwn = (one: { readonly cluster: string }): boolean => one.cluster === cluster
      const [backups, objects] = [allBackups.filter(isOwn), allObjects.filter(isOwn)]
      const logMs = objects.reduce((latest, { timeMs }) => Math.max(latest, timeMs), 0)
      return {
        ...(records.find(isOwn) ?? { cluster, owner: null, parent: null, askedMs: null, replaced: {} }),
        backups,
        objects,
        periods: periodsOf(objects, cluster),
        lastMs: Math.max(logMs, ...backups.map(({ createdAt }) => Date.parse(createdAt))),
        silentAtMs: names.includes(endName(cluster, logMs)) ? 0 : logMs + SILENCE_MS,
      }
    })
  return stored.sort((a, b) => b.lastMs - a.lastMs)
}

/** A cluster that has written after `successor` began was not replaced, but copied. */
const isReplacedBy = (successor: ClusterRecord, one: StoredCluster): boolean =>
  one.lastMs <= (successor.replaced[one.cluster] ?? -1)

export const hasData = ({ backups, periods }: StoredCluster): boolean => backups.length + periods.length > 0

/** The clusters that nothing has replaced. Each is the end of a line of history. A line without any data only counts if all are so. */
export function headsOf(history: readonly StoredCluster[]): StoredCluster[] {
  const heads = history.filter((one) => !history.some((other) => isReplacedBy(other, one)))
  const filled = heads.filter((one) => hasData(one) || one.parent !== null)
  return filled.length > 0 ? filled : heads
}

/** `head`, and then the clusters that it has replaced. */
export const lineOf = (history: readonly StoredCluster[], head: StoredCluster): StoredCluster[] => [
  head,
  ...history.filter((one) => isReplacedBy(head, one)),
]

/** The clusters that were restored from the one whose ID begins with `ancestor`, in any number of steps. None if that one has gone on. */
export function successorsOf(history: readonly StoredCluster[], ancestor: string | null): StoredCluster[] {
  const isChosen = (cluster: string | null): boolean => cluster !== null && matches({ cluster }, ancestor ?? '')
  const chosen = history.find(({ cluster }) => isChosen(cluster))
  const found = new Set(history.filter((one) => isChosen(one.parent) && (!chosen || isReplacedBy(one, chosen))))
  for (const { cluster } of found) for (const one of history) if (one.parent === cluster) found.add(one)
  return [...found]
}

/** The location has several lines of history, and someone has to choose. */
export class SeveralLines extends ArchiveError {
  /** Says which, without saying how to choose. */
  readonly problem: string

  constructor(location: string, heads: readonly StoredCluster[]) {
    const problem = `${location} has the data of ${heads.length} clusters, and none has replaced the others: ${heads.map(describe).join(', ')}`
    super(`${problem}. Select one with --cluster`)
    this.problem = problem
  }
}

export const describe = ({ cluster, lastMs, owner }: StoredCluster): string =>
  `${cluster} (${owner === null ? '' : `of ${owner}, `}last written at ${timeText(lastMs)})`

/** The end of the line to restore: `cluster`, or else the only one, of `owner` if that has any. Throws ArchiveError. */
export function chooseHead(
  history: readonly StoredCluster[],
  { cluster, location, owner }: { location: string; cluster: string | null; owner: string | null },
): StoredCluster {
  const all = headsOf(history)
  const own = all.filter((one) => one.owner === null || one.owner === owner)
  const heads =
    cluster !== null
      ? history.filter((one) => matches(one, cluster))
      : own.some((one) => owner !== null && one.owner === owner)
        ? own
        : all
  const [head, ...others] = heads
  if (head === undefined)
    throw new ArchiveError(`${location} has no backup or archived log${cluster ? ` of the cluster ${cluster}` : ''}`)
  if (others.length > 0) throw new SeveralLines(location, heads)
  return head
}
