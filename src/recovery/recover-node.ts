// Recovers from permanent quorum loss, or from volume snapshots. A stopped node continues alone as a new cluster with the data it has. The
// other members may still be running somewhere. The new cluster ID keeps them out, because peers of different clusters reject each other.
import { detailsOf } from '../archive/catalog/origins.ts'
import { must } from '../base/assert.ts'
import { systemClock } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import { systemRandom } from '../base/random.ts'
import { timeText } from '../base/time-text.ts'
import type { Config } from '../config/config.ts'
import { MembershipHistory } from '../raft/membership-history.ts'
import type { LogIndex, Member, Term } from '../raft/types.ts'
import type { NodeIdentity } from '../replication/identity/identity.ts'
import { hasSetAside } from '../replication/identity/repair-record.ts'
import { readRemains } from '../replication/log/log-remains.ts'
import type { LogRemains } from '../replication/log/log-remains.ts'
import type { SegmentedLog } from '../replication/log/segmented-log.ts'
import { alignLogWithState } from '../replication/membership/bootstrap.ts'
import { allBlobs, contentNameOf } from '../services/files/blob-storage.ts'
import type { StateMachine } from '../state/state-machine.ts'
import { hasContent } from '../storage/blob-files.ts'
import { NodeDisk } from '../storage/node-disk.ts'
import { endSetAside } from '../storage/set-aside.ts'
import type { DiskReport } from './choose-survivor.ts'
import { markOutdatedLog, marked } from './legacy/outdated-log.ts'
import { LOG_DIRECTORY, openIdentity, openLog, openState, whileLocked, withCopy } from './node-files.ts'
import { takeBackSetAside } from './open-data.ts'
import { replaceLog, skipRevisions } from './repair-log.ts'
import { restoredNode } from './restore-node.ts'
import type { RestoreOptions, RestoredNode } from './restore-node.ts'

/** Size of the entries that are applied at once. */
const APPLIED_BYTES_MAX = 4 * 1024 * 1024

type OnProgress = RestoreOptions['onProgress']

/** This node's data, which is all that the cluster would have after the recovery. */
export interface RecoveryPlan {
  readonly clusterId: string
  readonly memberId: string
  /** Null if the log is so damaged that they are unknown. */
  readonly members: readonly Member[] | null
  /** The end of this node's log. Writes that the cluster acknowledged after this index will be lost. */
  readonly lastIndex: LogIndex
  readonly lastTerm: Term
}

export interface Recovery {
  readonly plan: RecoveryPlan
  /** Null if `isConfirmed` returned false and nothing was changed. */
  readonly newClusterId: string | null
  /** Only counted if nothing was changed. */
  readonly missingFileCount?: number | undefined
}

/**
 * Determines which cluster data a stopped node has. If `isConfirmed` agrees, makes the node the only member of a new cluster. Rejects with
 * an InsiError if the node is running or has no data, or if its data is damaged. New revisions are also above `usedThrough`.
 */
export async function recoverNode(
  config: Config,
  nodeId: string,
  isConfirmed: (plan: RecoveryPlan) => boolean,
  onProgress?: OnProgress,
  usedThrough = 0,
): Promise<Recovery> {
  const node = restoredNode(config, nodeId)
  const { directory } = node
  const recover = async (): Promise<Recovery> => {
    const preview = await withCopy(directory, (copy) => recoverData(node, copy, onProgress))
    return isConfirmed(preview.plan) ? recoverData(node, null, onProgress, usedThrough) : preview
  }
  return whileLocked(directory, `the recovery of ${nodeId}`, async (disk) => {
    return recover().catch(async (error: unknown) => {
      // The node is waiting for other members to replace its data. If there are none, the data that was set aside is the best available.
      const isUnusable = error instanceof InsiError && error.code !== 'STORAGE_FAILED'
      if (!isUnusable || !(await hasSetAside(disk))) throw error
      await takeBackSetAside(directory, disk)
      return recover()
    })
  })
}

/** Says what the disk of a stopped node contains. Rejects like recoverNode(), except if the node has never been a member. */
export async function describeDisk(config: Config, nodeId: string, onProgress?: OnProgress): Promise<DiskReport> {
  try {
    const { missingFileCount, plan } = await recoverNode(config, nodeId, () => false, onProgress)
    const members = plan.members?.map(({ id, role }) => ({ id, role })) ?? null
    return { nodeId, data: { ...plan, members, missingFileCount } }
  } catch (error) {
    if (error instanceof NoClusterError) return { nodeId, data: null }
    throw error
  }
}

/** The data of another node or of a newer release has the same error code, but must never pass as an empty disk. */
class NoClusterError extends InsiError {}

/** With a `copy` of the log and the state, only makes the plan. */
async function recoverData(
  node: RestoredNode,
  copy: string | null,
  onProgress: OnProgress,
  usedThrough = 0,
): Promise<Recovery> {
  const { nodeId, raftAddress } = node
  const directory = copy ?? node.directory
  const disk = new NodeDisk(directory)
  const closers: (() => Promise<void>)[] = []
  try {
    const identity = await openIdentity(disk, nodeId)
    memberOf(identity)
    const state = await openState(directory, { isLastCopy: true, onProgress })
    closers.push(() => state.close())
    const isOutdated = identity.isOutdated
    const log = await openMatchingLog(disk, state, () => markOutdatedLog(directory, identity))
    if (log !== null) closers.push(() => log.close())
    const remains = log === null ? await readRemains(disk, LOG_DIRECTORY, state.appliedIndex) : null
    const plan = log === null ? planWithout(must(remains, 'it was read'), identity, state) : planRecovery(identity, log)
    if (copy !== null) return { plan, newClusterId: null, missingFileCount: await countMissingFiles(state, node) }
    // The new ID comes first, so that there are never two clusters with the same one. The state makes the node the only member. If the
    // process is killed in between, the node has no quorum until this is repeated.
    const newClusterId = systemRandom.uuid()
    const formerClusterId = await identity.leaveForCluster(newClusterId)
    while (state.appliedIndex < plan.lastIndex) {
      onProgress?.(`${plan.lastIndex - state.appliedIndex} log entries left to apply`)
      const next = state.appliedIndex + 1
      const entries =
        log?.entries(next, plan.lastIndex + 1, APPLIED_BYTES_MAX) ??
        remains?.entries.filter(({ index }) => index >= next).map((entry) => (isOutdated ? marked(entry) : entry))
      await state.apply(must(entries, 'the log continues where the state ends'))
    }
    // Other nodes may have acknowledged writes that this one does not have.
    const kept = detailsOf({ ...plan, createdAt: timeText(state.timeMs), index: state.appliedIndex })
    const change = {
      action: 'cluster.recover',
      target: newClusterId,
      details: { former_cluster_id: formerClusterId, ...kept },
    }
    const meta = await skipRevisions(state, { identity, raftAddress }, change, usedThrough)
    await identity.finishLeaving()
    if (remains !== null) {
      // An earlier repair may have been interrupted just before it finished.
      await endSetAside(directory, true, systemClock.nowMs())
      await replaceLog(disk, directory, meta, remains, true)
    }
    log?.resetTo(meta)
    await log?.flush({ term: Math.max(meta.term, log.hardState.term), votedFor: null })
    return { plan, newClusterId }
  } finally {
    for (const close of closers.toReversed()) await close()
  }
}

/** Undefined if the files cannot be listed, which must not prevent a recovery. */
async function countMissingFiles(state: StateMachine, { directory }: RestoredNode): Promise<number | undefined> {
  let count = 0
  try {
    for await (const { blob } of allBlobs(state.reader)) {
      if (!(await hasContent(directory, contentNameOf(blob.contentId)))) count += 1
    }
    return count
  } catch {
    return undefined
  }
}

/** Null if the log is damaged, or ends before the state, and there is nothing better. */
async function openMatchingLog(
  disk: NodeDisk,
  state: StateMachine,
  prepare: () => Promise<void>,
): Promise<SegmentedLog | null> {
  let log: SegmentedLog | null = null
  try {
    await prepare()
    log = await openLog(disk)
    await alignLogWithState(log, state)
    return log
  } catch (error) {
    await log?.close()
    if (!(error instanceof InsiError) || error.code !== 'LOG_CORRUPT' || (await hasSetAside(disk))) throw error
    return null
  }
}

/** Call this when the log is consistent with the state. Throws the errors of memberOf(). */
function planRecovery(identity: NodeIdentity, log: SegmentedLog): RecoveryPlan {
  const { members } = MembershipHistory.restore(log.base, log).current
  return { ...memberOf(identity), members, lastIndex: log.lastIndex, lastTerm: log.termAt(log.lastIndex) ?? 0 }
}

/** Throws InsiError NODE_QUARANTINED or IDENTITY_MISMATCH. */
function memberOf(identity: NodeIdentity): Pick<RecoveryPlan, 'clusterId' | 'memberId'> {
  const { clusterId, memberId, quarantined } = identity
  if (quarantined !== null) {
    throw new InsiError('NODE_QUARANTINED', `its data must not be used anymore: ${quarantined}`)
  }
  if (clusterId === null) {
    throw new NoClusterError(
      'IDENTITY_MISMATCH',
      'its data directory does not belong to a cluster, so there is nothing to recover',
    )
  }
  return { clusterId, memberId }
}

/** The state normally has everything up to the damage in the log. Throws InsiError STATE_CORRUPT if entries before it are missing. */
function planWithout(remains: LogRemains, identity: NodeIdentity, state: StateMachine): RecoveryPlan {
  const { baseIndex, entries, membership } = remains
  const last = entries.at(-1) ?? { index: state.appliedIndex, term: state.appliedTerm }
  if (last.index === 0 || last.index < baseIndex) {
    throw new InsiError(
      'STATE_CORRUPT',
      `the log is damaged, and the state ends at ${last.index}, before the log begins`,
    )
  }
  return { ...memberOf(identity), members: membership?.members ?? null, lastIndex: last.index, lastTerm: last.term }
}
