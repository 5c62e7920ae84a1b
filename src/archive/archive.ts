// Stored backups: their names, and the interface for reading and writing them. A name contains the cluster, then the time, so that sorting by
// name also sorts each cluster's backups by age.
import type { Readable, Writable } from 'node:stream'
import type { BackupManifest } from '../contract/backup-stream.ts'

export const FOLDERS_MAX = 1_000
/** Parsing so many names does not hold up the requests of a node. */
export const BATCH_NAMES_MAX = 250
const CLUSTER_CHARS = 8
const NAME = /^insi-([0-9a-f]{8})-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.insi$/

/** The parts of a backup's name. */
export interface NamedBackup {
  readonly name: string
  /** The first characters of the cluster ID. */
  readonly cluster: string
  /** When the backup was made, as ISO 8601 in UTC. */
  readonly createdAt: string
}

export interface StoredBackup extends NamedBackup {
  readonly sizeBytes: number
}

/** Rejects with ArchiveError for any error from the file system or the remote storage. */
export interface Archive {
  /**
   * Stores what `fill` writes until it resolves. If it rejects, nothing is left behind. `estimateBytes` resolves with the approximate size of
   * the backup, or with 0 if it is unknown.
   */
  write<Result>(
    name: string,
    fill: (target: Writable) => Promise<Result>,
    estimateBytes: () => Promise<number>,
  ): Promise<Result>
  /** Stores a small object only if the name is free. Also resolves if it was taken, so read the object to learn who was first. */
  create(name: string, text: string): Promise<void>
  /** `signal` ends a download that hangs. */
  read(name: string, signal?: AbortSignal): Promise<Readable>
  /** All clusters' complete backups with a name from backupName(), oldest first. */
  list(): Promise<readonly StoredBackup[]>
  /** The names of all objects, whatever they contain, or of those that begin with `start`. */
  names(start?: string): Promise<readonly string[]>
  /** The same in small batches and in any order. There is at least one batch, and the next is only read when it is asked for. */
  scan(start: string): AsyncIterable<{ readonly names: readonly string[]; readonly isLast: boolean }>
  /** A faster scan() for a caller that reads every batch. Names can repeat. */
  scanAll?(start: string): AsyncIterable<{ readonly names: readonly string[] }>
  /** For storage that reads all names for each scan. The result reads them once, at its first scan, so only use it for one search. */
  snapshot?(): Listing
  /** The names of the folders directly inside, at most FOLDERS_MAX. */
  folders(): Promise<readonly string[]>
  /**
   * The paths of deleted objects, at any depth, of which the storage still has an old version. Stops at the first page with any that
   * match, so the result is only empty if the listing was complete. Null if listing versions is denied.
   */
  hiddenNames(pattern?: RegExp): Promise<readonly string[] | null>
  /** A place inside this one. It does not have to exist yet. */
  folder(name: string): Archive
  /** Succeeds even if the backup does not exist. */
  remove(name: string): Promise<void>
}

export type Listing = Pick<Archive, 'scan' | 'snapshot'>

/** A problem with a backup location, worded for the person who specified it. */
export class ArchiveError extends Error {
  override readonly name = 'ArchiveError'
}

export const shortClusterId = (clusterId: string): string => clusterId.slice(0, CLUSTER_CHARS)

/** `insi-0ea36cf1-20261123T091500Z.insi`. */
export function backupName({ clusterId, createdAt }: Pick<BackupManifest, 'clusterId' | 'createdAt'>): string {
  const time = createdAt.replace(/\.\d+Z$/, 'Z').replaceAll(/[-:]/g, '')
  return `insi-${shortClusterId(clusterId)}-${time}.insi`
}

/** Null if the name is not from backupName(). Such files are not ours and are left alone. */
export function parseBackupName(name: string): NamedBackup | null {
  const [, cluster, year, month, day, hour, minute, second] = NAME.exec(name) ?? []
  if (cluster === undefined) return null
  const createdAt = `${year}-${month}-${day}T${hour}:${minute}:${second}Z`
  return Number.isNaN(Date.parse(createdAt)) ? null : { name, cluster, createdAt }
}

/** `cluster` is a complete cluster ID or the beginning of one. Names contain only the beginning. */
export function matches(stored: Pick<NamedBackup, 'cluster'>, cluster: string): boolean {
  return cluster !== '' && (stored.cluster.startsWith(cluster) || cluster.startsWith(stored.cluster))
}

/** Orders backups by age, oldest first. */
export function byAge(one: NamedBackup, other: NamedBackup): number {
  return Date.parse(one.createdAt) - Date.parse(other.createdAt)
}

/** Whether an operation has failed because the directory does not exist. */
export const isMissingDirectory = (error: unknown): boolean => isCausedBy(error, ['ENOENT'])

/** Whether an operation has failed because the object does not exist. */
export const isMissingObject = (error: unknown): boolean => isCausedBy(error, ['ENOENT', 'NoSuchKey'])

/** Whether an operation has failed for lack of a permission. Wrong credentials do not count. */
export const isDenied = (error: unknown): boolean => isCausedBy(error, ['EACCES', 'EPERM', 'EROFS', 'AccessDenied'])

/** Whether an object is in a storage class that cannot be read directly, such as Glacier. */
export const isInColdStorage = (error: unknown): boolean => isCausedBy(error, ['InvalidObjectState'])

/** A source of credentials that fails does not count, because it may only be unavailable. */
export const hasWrongCredentials = (error: unknown): boolean =>
  isCausedBy(error, ['InvalidAccessKeyId', 'SignatureDoesNotMatch'])

/** Errors of the file system have a code, and those of S3 have a name. */
function isCausedBy(error: unknown, kinds: readonly string[]): boolean {
  const cause = (error as Error).cause as NodeJS.ErrnoException | undefined
  return kinds.some((kind) => kind === cause?.code || kind === cause?.name)
}
