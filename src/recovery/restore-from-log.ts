// Restores an archived log to the empty data directory of a stopped node. It is applied in place, so an interrupted restore can continue.
import { objectName } from '../archive/log-catalog.ts'
import { systemClock } from '../base/clock.ts'
import { timeText } from '../base/time-text.ts'
import type { BackupManifest } from '../contract/backup-stream.ts'
import { beginRestore, unfinishedRestore } from '../replication/membership/identity.ts'
import { BlobFiles } from '../storage/blob-files.ts'
import { openState, whileLocked } from './node-files.ts'
import { WrongResult, applyLog, fetchFiles, finishCommits, installBase } from './replay-log.ts'
import type { ReplayPlan } from './replay-plan.ts'
import { beginCluster, clearDirectory, countFiles } from './restore-node.ts'
import type { RestoreOptions, Restored, RestoredNode } from './restore-node.ts'

/** Noted while the state contains the base, and only entries of the log after it. */
interface Progress {
  readonly plan: string
  readonly manifest: BackupManifest
}

/** Rejects like restoreNode(), and with ArchiveError. */
export function restoreFromLog(node: RestoredNode, plan: ReplayPlan, options: RestoreOptions): Promise<Restored> {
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
        await beginRestore(disk, { plan: name, manifest: base } satisfies Progress)
        await applyLog(state, plan, options)
        await fetchFiles(state, files, plan, options)
        await beginRestore(disk)
        await finishCommits(state)
        const { appliedIndex: index, appliedTerm: term } = state
        const createdAt = timeText(Number.isFinite(plan.through) ? state.timeMs : plan.reachedMs)
        const nowMs = systemClock.nowMs()
        const manifest = { ...base, createdAt, index, term }
        const { meta, note } = skip(manifest, nowMs)
        await state.skipTo(meta, nowMs, note)
        return { ...(await countFiles(state.reader, files)), manifest, meta }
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
