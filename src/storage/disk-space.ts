// Determines the free space of a file system, and how much of it a node keeps free.
import type { StatsFs } from 'node:fs'
import fs from 'node:fs/promises'

const MIB = 1024 * 1024
const WRITE_BUFFER_BYTES_MAX = 16 * MIB
const WRITE_BUFFER_DISK_SHARE = 1 / 256
/** The state machine writes its changes in batches of about this size. A memtable can exceed its limit by one batch. */
const BATCH_BYTES_MAX = 8 * MIB
/** Size of LevelDB's tables. */
export const TABLE_SIZE_BYTES = 4 * MIB
/** LevelDB compacts the first level when it has this many tables. Each of them is a memtable that was flushed. */
export const FIRST_LEVEL_TABLES_MIN = 4

export interface DiskSpace {
  /** Available to unprivileged processes. Lower if the file system is running out of inodes. */
  readonly freeBytes: number
  readonly sizeBytes: number
}

/**
 * `ample`: there is enough space for more data. `short`: the remaining space is reserved for deletes, compactions and elections. `full`:
 * the node stores no more entries, so that it can keep running.
 */
export type DiskRoom = 'ample' | 'short' | 'full'

/** Watches the free space on this node's disk. */
export interface DiskRoomWatch {
  readonly room: DiskRoom
  /** Call this regularly with whether the cluster only accepts deletes. These must keep working, so they can use the reserved space. */
  allowSpending(isAllowed: boolean): void
}

/** Returns null if the file system does not report its size. */
export async function diskSpaceOf(directory: string): Promise<DiskSpace | null> {
  try {
    return spaceOf(await fs.statfs(directory))
  } catch {
    return null
  }
}

/** Blocks are counted in units of `frsize` (statvfs(3)). If Node.js does not report it, `bsize` is the same on most file systems. */
export function spaceOf({
  bavail,
  blocks,
  bsize,
  ffree,
  files,
  frsize = bsize,
}: Pick<StatsFs, 'bavail' | 'blocks' | 'bsize' | 'ffree' | 'files'> & { readonly frsize?: number }): DiskSpace {
  const sizeBytes = blocks * frsize
  // Many small files can use up the inodes of a disk that still has free space. File systems without a fixed number report 0.
  const freeShare = files === 0 ? 1 : ffree / files
  return { freeBytes: Math.min(bavail * frsize, Math.floor(sizeBytes * freeShare)), sizeBytes }
}

/** How much space a node keeps free on a disk of `sizeBytes`. */
export function diskThresholds(sizeBytes: number) {
  const compactionBytes = Math.floor(Math.min(sizeBytes / 5, compactionBytesMax(writeBufferBytes(sizeBytes))))
  const shortBytes = Math.min(sizeBytes / 3, 2 * compactionBytes)
  return {
    /** With less free space than this, the node is short of space. Writes that are already in progress may use half of it. */
    shortBytes,
    /** The node has enough space again when this much is free. */
    ampleBytes: shortBytes * 1.25,
    /**
     * Space that the database may need for its own work. With less free space, the node stores no more entries. This is also the size of the
     * ballast.
     */
    compactionBytes,
  }
}

/** The free space with which a database of `tablesBytes` can be rewritten without making the node short of space. */
export function roomToRewrite(space: DiskSpace | null, tablesBytes: number) {
  if (space === null) return null
  const { ampleBytes, compactionBytes, shortBytes } = diskThresholds(space.sizeBytes)
  const neededBytes = Math.max(ampleBytes, shortBytes + Math.min(compactionBytes, tablesBytes))
  return { freeBytes: space.freeBytes, neededBytes }
}

/** Size of LevelDB's memtables. It determines how much space compactions need, so it is smaller on small disks. */
export function writeBufferBytes(diskSizeBytes: number): number {
  return Math.min(WRITE_BUFFER_BYTES_MAX, Math.max(MIB / 4, Math.floor(diskSizeBytes * WRITE_BUFFER_DISK_SHARE)))
}

/** While the first level is larger than this and is being compacted, new data has to wait. */
export function firstLevelBytesMax(bufferBytes: number): number {
  return 4 * bufferBytes
}

/**
 * The most space that LevelDB needs temporarily, because it writes new tables before it removes the old ones. It compacts one level at a time:
 *
 *   first level   all its tables, plus two memtables that were flushed in the meantime
 *   second level  10 MiB for every 4 tables in the first level, which has at most 12. Otherwise, LevelDB compacts the second level first
 *   memtable      can be flushed during a compaction
 *
 * A compaction of the other levels has at most 25 tables of 4 MiB, which is less unless the buffers are small.
 */
function compactionBytesMax(bufferBytes: number): number {
  const memtableBytes = bufferBytes + BATCH_BYTES_MAX
  const waitingBytes = Math.max(firstLevelBytesMax(bufferBytes), (FIRST_LEVEL_TABLES_MIN - 1) * memtableBytes)
  const firstLevelBytes = waitingBytes + 2 * memtableBytes
  return Math.max(firstLevelBytes + 30 * MIB, 25 * TABLE_SIZE_BYTES) + memtableBytes
}

/** `wantedBytes`, but at most `share` of the disk. Reduces the size of buffers and files on small disks. */
export function boundedByDisk(wantedBytes: number, space: DiskSpace | null, share: number): number {
  return space === null ? wantedBytes : Math.min(wantedBytes, Math.max(MIB / 4, Math.floor(space.sizeBytes * share)))
}
