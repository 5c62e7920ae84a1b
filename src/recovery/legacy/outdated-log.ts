// Marks the commands in a log that belongs to a state of version 1. Their format has changed since, but not their version number. Without
// the mark, they could not be told from newer ones, which the same log contains soon afterwards.
import { rename, rm } from 'node:fs/promises'
import path from 'node:path'
import { syncDirectory } from '../../base/files.ts'
import type { Entry } from '../../raft/types.ts'
import type { NodeIdentity } from '../../replication/identity/identity.ts'
import { OUTDATED_COMMAND_VERSION } from '../../state/commands/command-codec.ts'
import { NodeDisk } from '../../storage/node-disk.ts'
import { LOG_DIRECTORY, openLog } from '../node-files.ts'

export const MARKED_LOG = 'log.marked'
/** Size of the entries that are copied at once. */
const COPIED_BYTES_MAX = 4 * 1024 * 1024

/**
 * Call this before the log in `directory` is opened. Copies the log with the marks, and durably records in the identity that the copy is
 * complete before it replaces the log. A crash at any time leaves a log that is either unmarked or marked once.
 */
export async function markOutdatedLog(directory: string, identity: NodeIdentity): Promise<void> {
  if (identity.isOutdated) {
    await rm(path.join(directory, MARKED_LOG), { recursive: true, force: true })
    await copyMarked(new NodeDisk(directory))
    await identity.update()
  }
  await finishMarking(directory, identity)
}

/** Replaces the log with its marked copy if that is complete. Call this before reading the log, because a crash may have interrupted it. */
export async function finishMarking(directory: string, identity: NodeIdentity): Promise<void> {
  const isUnfinished = identity.isOutdated || identity.clusterId === null
  if (isUnfinished || (await new NodeDisk(directory).list(MARKED_LOG)).length === 0) return
  await rm(path.join(directory, LOG_DIRECTORY), { recursive: true, force: true })
  await rename(path.join(directory, MARKED_LOG), path.join(directory, LOG_DIRECTORY))
  await syncDirectory(directory)
}

async function copyMarked(disk: NodeDisk): Promise<void> {
  const log = await openLog(disk)
  const copy = await openLog(disk, { directory: MARKED_LOG, create: true })
  try {
    if (log.base.index > 0) copy.resetTo(log.base)
    while (copy.lastIndex < log.lastIndex) {
      const entries = log.entries(copy.lastIndex + 1, log.lastIndex + 1, COPIED_BYTES_MAX) ?? []
      copy.append(entries.map(marked))
      await copy.flush(log.hardState)
    }
    await copy.flush(log.hardState)
  } finally {
    await copy.close()
    await log.close()
  }
}

/** Event IDs used to follow from the number of entries, so entries without a command count as well. */
export function marked(entry: Entry): Entry {
  if (entry.kind === 'membership') return entry
  const data = Buffer.from(entry.kind === 'command' ? entry.data : [OUTDATED_COMMAND_VERSION])
  data[0] = OUTDATED_COMMAND_VERSION
  return { ...entry, kind: 'command', data }
}
