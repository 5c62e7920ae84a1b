// Access to a node's data directory: opens its identity, its log and its state, locks it, and tries things out on a copy of it.
import { cp, link, mkdir, readdir, rm } from 'node:fs/promises'
import path from 'node:path'
import { systemClock } from '../base/clock.ts'
import { systemRandom } from '../base/random.ts'
import { NodeIdentity } from '../replication/identity/identity.ts'
import { SegmentedLog } from '../replication/log/segmented-log.ts'
import type { SegmentedLogOptions } from '../replication/log/segmented-log.ts'
import { fairPause } from '../state/fair-pause.ts'
import { StateMachine } from '../state/state-machine.ts'
import { lockDirectory, LOCK_DIRECTORY } from '../storage/directory-lock.ts'
import type { Disk } from '../storage/disk.ts'
import { WriteBehindStores } from '../storage/write-behind.ts'
import { ReplaceableLevelStore } from '../storage/leveldb/replaceable-level-store.ts'
import { NodeDisk } from '../storage/node-disk.ts'
import { BLOB_DIRECTORIES } from '../storage/blob-files.ts'
import { BALLAST_FILE } from '../storage/disk-reserve.ts'

export const LOG_DIRECTORY = 'log'
export const STATE_DIRECTORY = 'state'
export const RETIRED_DIRECTORY = 'retired'
export const CACHE_FILE = 'cache'
const TRIAL_DIRECTORY = 'trial'
/** Not copied for a trial, because they are not needed to open the data. */
const OMITTED: readonly string[] = [
  ...BLOB_DIRECTORIES,
  BALLAST_FILE,
  LOCK_DIRECTORY,
  RETIRED_DIRECTORY,
  TRIAL_DIRECTORY,
]

export function openIdentity(disk: Disk, nodeId: string): Promise<NodeIdentity> {
  return NodeIdentity.open({ disk, nodeId, random: systemRandom })
}

/** The log must exist unless `create` is true. */
export function openLog(disk: Disk, options: Partial<SegmentedLogOptions> = {}): Promise<SegmentedLog> {
  return SegmentedLog.open({ disk, directory: LOG_DIRECTORY, random: systemRandom, create: false, ...options })
}

export async function openState(
  directory: string,
  options?: Parameters<typeof ReplaceableLevelStore.open>[1],
): Promise<StateMachine> {
  const stores = await ReplaceableLevelStore.open(path.join(directory, STATE_DIRECTORY), options)
  return StateMachine.open(new WriteBehindStores(stores), { pause: fairPause(systemClock) })
}

/** Opens the readable part of a damaged state. */
export const openDamagedState = (directory: string): ReturnType<typeof ReplaceableLevelStore.openDamaged> =>
  ReplaceableLevelStore.openDamaged(path.join(directory, STATE_DIRECTORY))

/** Keeps other processes out of the directory during `work`. They are told its `purpose`. */
export async function whileLocked<Result>(
  directory: string,
  purpose: string,
  work: (disk: NodeDisk) => Promise<Result>,
): Promise<Result> {
  const lock = await lockDirectory(directory, `${purpose}, process ${process.pid}`)
  try {
    return await work(new NodeDisk(directory))
  } finally {
    await lock.release()
  }
}

/** Calls `work` with the path of a copy of the data in `directory`. Deletes the copy afterwards. */
export async function withCopy<Result>(directory: string, work: (copy: string) => Promise<Result>): Promise<Result> {
  const copy = path.join(directory, TRIAL_DIRECTORY)
  await removeTrial(directory)
  try {
    await mkdir(copy, { mode: 0o700 })
    for (const name of await readdir(directory)) {
      if (OMITTED.includes(name)) continue
      await cp(path.join(directory, name), path.join(copy, name), { recursive: true, filter: isCopied })
    }
    return await work(copy)
  } finally {
    await removeTrial(directory)
  }
}

/** Deletes the copy that a killed process has left behind. */
export function removeTrial(directory: string): Promise<void> {
  return rm(path.join(directory, TRIAL_DIRECTORY), { recursive: true, force: true })
}

/** Tables of the database take up the most space, but never change. They are shared if the file system supports hard links. */
function isCopied(from: string, to: string): Promise<boolean> | boolean {
  if (!from.endsWith('.ldb')) return true
  return link(from, to).then(
    () => false,
    () => true,
  )
}
