// Carries out a plan in the empty data directory of a stopped node. A log is applied in place, so an interrupted restore can continue.
import { objectName } from '../archive/catalog/log-catalog.ts'
import { decompressed } from '../archive/formats/compression.ts'
import { IncomingBackup } from '../archive/formats/incoming-backup.ts'
import { systemClock } from '../base/clock.ts'
import type { BackupManifest } from '../contract/backup-stream.ts'
import { beginRestore, unfinishedRestore } from '../replication/identity/identity.ts'
import { BlobFiles } from '../storage/blob-files.ts'
import { openState, whileLocked } from './node-files.ts'
import { WrongResult, applyLog, fetchFiles, finishCommits, installBase, reachedTime } from './replay-log.ts'
import { namingDamage } from './replay-plan.ts'
import type { OpenPlan, ReplayPlan } from './replay-plan.ts'
import { beginCluster, clearDirectory, countFiles, restoreNode } from './restore-node.ts'
import type { RestoreOptions, Restored, RestoredFiles, RestoredNode } from './restore-node.ts'

/** Noted while the state contains the base, and only entries of the log after it. */
interface Progress {
  readonly plan: string
  readonly manifest: BackupManifest
  /** The files that the base lacks. */
  readonly lostFiles?: readonly string[]
}

/** Rejects like restoreNode(), and with ArchiveError. */
export async function restorePlan(node: RestoredNode, plan: OpenPlan, options: RestoreOptions): Promise<Restored> {
  if (!('open' in plan)) return restoreFromLog(node, plan, options)
  try {
    return await restoreNode(node, await IncomingBackup.begin(decompressed(await plan.open())), options)
  } catch (error) {
    throw namingDamage(plan.name, error)
  }
}

/** What the result of a complete plan lacks, or null. A backup or a base only lacks files that the cluster itself had lost. */
export function lossIn({ unarchivedFileCount: count = 0 }: RestoredFiles): string | null {
  // The reason for waiting is public, so it does not name the files.
  return count === 0 ? null : `the archived log lacks the content of ${count === 1 ? 'a file' : `${count} files`}`
}

function restoreFromLog(node: RestoredNode, plan: ReplayPlan, options: RestoreOptions): Promise<Restored> {
  const { directory, nodeId } = node
  return whileLocked(directory, `the restore of ${nodeId}`, async (disk) => {
    const name = `${objectName(plan.base)} ${plan.through} ${plan.timeMs}`
    const earlier = (await unfinishedRestore(disk)) as Progress | undefined
    const continued = earlier?.plan === name ? earlier.manifest : undefined
    if (continued === undefined) await clearDirectory(disk, directory, options)
    return beginCluster(disk, node, options, async (skip) => {
      const state = await openState(directory)
      try {
        const files = await BlobFiles.open(directory)
        const base = continued ?? (await installBase(state, files, plan, options))
        const lostBefore = (continued ? earlier : await countFiles(state.reader, files))?.lostFiles ?? []
        await beginRestore(disk, { plan: name, manifest: base, lostFiles: lostBefore } satisfies Progress)
        await applyLog(state, plan, options)
        await fetchFiles(state, files, plan, options)
        await beginRestore(disk)
        // The entries that finish large commits are not from the log.
        const { appliedIndex: index, appliedTerm: term } = state
        await finishCommits(state)
        const createdAt = reachedTime(state, plan)
        const nowMs = systemClock.nowMs()
        const manifest = { ...base, createdAt, index, term }
        const counted = await countFiles(state.reader, files)
        const unarchivedFileCount = new Set(counted.lostFiles).difference(new Set(lostBefore)).size
        const { meta, note } = skip(manifest, nowMs, unarchivedFileCount > 0)
        await state.skipTo(meta, nowMs, note)
        return { ...counted, unarchivedFileCount, manifest, meta }
      } catch (error) {
        // A state that has gone wrong must not be continued.
        if (error instanceof WrongResult) await beginRestore(disk)
        throw error
      } finally {
        await state.close()
      }
    })
  })
}
