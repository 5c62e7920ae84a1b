// Finds the backups to read in a location specified by the user: a file, a directory, `-` or s3://BUCKET/PREFIX/.
import { stat } from 'node:fs/promises'
import path from 'node:path'
import type { Readable } from 'node:stream'
import { timeText } from '../base/time-text.ts'
import { locationProblem } from '../config/backup-location.ts'
import type { BackupManifest } from '../contract/backup-stream.ts'
import { ArchiveError, matches, shortClusterId } from './archive.ts'
import type { Archive, StoredBackup } from './archive.ts'
import { decompressed } from './compression.ts'
import { DirectoryArchive } from './directory-archive.ts'
import { IncomingBackup } from './incoming-backup.ts'
import { LOG_FOLDER, listLog, periodsOf } from './log-catalog.ts'

const S3 = 's3://'
/** Distinguishes an object from a prefix. */
const SUFFIX = '.insi'

export type Location =
  /** Stdin or stdout. */
  | { readonly type: 'stdio' }
  /** If `name` is null, it is generated for a new backup, and looked up for an existing one. */
  | { readonly type: 'archive'; readonly archive: Archive; readonly name: string | null }

export interface Source {
  readonly name: string
  open(): Promise<Readable>
}

/** Throws ArchiveError if `text` is not a valid location. */
export async function openLocation(text: string): Promise<Location> {
  if (text === '-') return { type: 'stdio' }
  if (text === '')
    throw new ArchiveError('the location is empty: specify a file, a directory, s3://BUCKET/PREFIX/ or -')
  if (text.startsWith(S3)) return openS3(text.slice(S3.length))
  const problem = locationProblem(text)
  if (problem !== null) throw new ArchiveError(problem)
  const found = await stat(text).catch(() => null)
  if (text.endsWith('/') || found?.isDirectory() === true) {
    return { type: 'archive', archive: new DirectoryArchive(path.resolve(text)), name: null }
  }
  const file = path.resolve(text)
  return { type: 'archive', archive: new DirectoryArchive(path.dirname(file)), name: path.basename(file) }
}

/** Throws ArchiveError unless `text` is a directory or a prefix. */
export async function openDirectory(text: string): Promise<Archive> {
  const location = await openLocation(text)
  if (location.type === 'archive' && location.name === null) return location.archive
  throw new ArchiveError(`${text} is not a directory. Give the directory that contains the backups`)
}

/**
 * The backup to read: the one that `text` specifies, or the newest one in that directory or prefix. Throws ArchiveError if there is
 * none, or if there are backups of several clusters and `cluster` does not select one.
 */
export async function openSource(text: string, cluster: string | null): Promise<Source> {
  const location = await openLocation(text)
  if (location.type === 'stdio') return { name: '-', open: () => Promise.resolve(process.stdin) }
  const { archive, name } = location
  if (name !== null) return { name, open: () => archive.read(name) }
  const newest = newestBackup(await archive.list(), text, cluster).name
  return { name: newest, open: () => archive.read(newest) }
}

/** Throws like IncomingBackup.begin(). */
export async function manifestOf(source: Source): Promise<BackupManifest> {
  const file = await source.open()
  try {
    return (await IncomingBackup.begin(decompressed(file))).manifest
  } finally {
    file.destroy()
  }
}

/** Says up to when the log next to a backup has writes that the backup lacks. Null if it has none, or cannot be read. */
export async function laterWrites(text: string, { clusterId, index }: BackupManifest): Promise<string | null> {
  const location = await openLocation(text)
  if (location.type === 'stdio') return null
  const cluster = shortClusterId(clusterId)
  const objects = await listLog(location.archive.folder(LOG_FOLDER), `${cluster}-`).catch(() => [])
  const end = periodsOf(objects, cluster).at(-1)?.end
  if (end === undefined || end.through <= index) return null
  return `the archived log has later writes, up to ${timeText(end.timeMs)}. To get them too, use --at latest`
}

/** `BUCKET/PREFIX/` or `BUCKET/PREFIX/NAME.insi`. The last slash of a prefix is optional. */
async function openS3(text: string): Promise<Location> {
  const [bucket = '', ...rest] = text.split('/')
  if (bucket === '') throw new ArchiveError('an S3 location must contain a bucket: s3://BUCKET/PREFIX/')
  const last = rest.at(-1) ?? ''
  const name = last.endsWith(SUFFIX) ? last : null
  const prefix = (name === null ? rest : rest.slice(0, -1)).filter((part) => part !== '').join('/')
  const { S3Archive } = await import('./s3-archive.ts')
  const archive = await S3Archive.open({ bucket, prefix: prefix === '' ? '' : `${prefix}/` })
  return { type: 'archive', archive, name }
}

/** The newest of `backups`, which are ordered by age. If `cluster` is given, only that cluster's backups count. */
export function newestBackup(backups: readonly StoredBackup[], place: string, cluster: string | null): StoredBackup {
  const wanted = backups.filter((backup) => cluster === null || matches(backup, cluster))
  const clusters = new Map(wanted.map((backup) => [backup.cluster, backup]))
  const newest = wanted.at(-1)
  if (newest === undefined) {
    const all = new Set(backups.map((backup) => backup.cluster))
    const others = all.size === 0 ? '' : `, only of ${[...all].join(', ')}`
    throw new ArchiveError(`${place} has no backup${cluster === null ? '' : ` of the cluster ${cluster}`}${others}`)
  }
  if (clusters.size > 1) {
    const each = [...clusters.values()].map((backup) => `${backup.cluster} (newest: ${backup.createdAt})`)
    throw new ArchiveError(
      `${place} has backups of ${clusters.size} clusters: ${each.join(', ')}. Select one with --cluster, or specify a backup`,
    )
  }
  return newest
}
