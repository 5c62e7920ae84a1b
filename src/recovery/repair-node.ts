// Repairs the identity, the state and the log of a stopped node for `insid repair`.
import path from 'node:path'
import { InsiError } from '../base/errors.ts'
import { systemRandom } from '../base/random.ts'
import type { Config } from '../config/config.ts'
import { votersOf } from '../raft/membership.ts'
import { hasData, unrelatedIdentity, writeIdentity } from '../replication/identity/identity.ts'
import { PeerMemory } from '../replication/identity/peer-memory.ts'
import { hasSetAside } from '../replication/identity/repair-record.ts'
import { readRemains } from '../replication/log/log-remains.ts'
import { FIRST_ENTRIES_MAX } from '../replication/membership/bootstrap.ts'
import { APPLIED_KEY, isOutdated } from '../state/meta-records.ts'
import { markerOf } from '../storage/marker-file.ts'
import { NodeDisk } from '../storage/node-disk.ts'
import { finishMarking } from './legacy/outdated-log.ts'
import { withCopy, LOG_DIRECTORY, openDamagedState, openIdentity, whileLocked } from './node-files.ts'
import { takeBackSetAside } from './open-data.ts'
import { repairLog } from './repair-log.ts'
import type { LogRepair } from './repair-log.ts'
import { restoredNode } from './restore-node.ts'
import type { RestoredNode } from './restore-node.ts'
import { salvage } from './salvage.ts'
import type { Salvage } from './salvage.ts'

export interface Repair {
  /** What was wrong with the identity, or null. */
  readonly identityFault: string | null
  readonly state: Salvage
  /** Null if the log is usable, or if the state must be repaired first. */
  readonly log: LogRepair | null
}

/** True if there is nothing to repair. */
export function isSound({ faults, isExact }: Pick<Salvage, 'faults' | 'isExact'>): boolean {
  return faults.length === 0 && isExact
}

/**
 * Determines what can be salvaged from a stopped node's data. If `isConfirmed`, replaces the damaged data with it. Rejects with an
 * InsiError if the node is running or has no data, or if its identity or its log is damaged and it has peers.
 */
export async function repairNode(config: Config, nodeId: string, isConfirmed: boolean): Promise<Repair> {
  const directory = path.join(config.insiHome, nodeId)
  return whileLocked(directory, `the repair of ${nodeId}`, async (disk) => {
    if (!(await hasData(disk))) {
      throw new InsiError('IDENTITY_MISMATCH', `${directory} does not contain the data of a node`)
    }
    const isUnusable = async (): Promise<boolean> =>
      salvage(directory, () => false).then(
        ({ isIncomplete }) => isIncomplete,
        () => true,
      )
    if ((await hasSetAside(disk)) && (await isUnusable())) await takeBackSetAside(directory, disk)
    const node = restoredNode(config, nodeId)
    const markedClusterId = await markerOf(config, nodeId).read()
    const repair = (at: string): Promise<Repair> =>
      repairData({ ...node, directory: at }, { isConfirmed, markedClusterId })
    return isConfirmed ? repair(directory) : withCopy(directory, repair)
  })
}

async function repairData(
  node: RestoredNode,
  { isConfirmed, markedClusterId }: { readonly isConfirmed: boolean; readonly markedClusterId: string | null },
): Promise<Repair> {
  const { directory, nodeId } = node
  const identityFault = await repairIdentity(node, markedClusterId)
  const identity = await openIdentity(new NodeDisk(directory), nodeId)
  await finishMarking(directory, identity)
  const state = await salvage(directory, (found) => isConfirmed && !isSound(found))
  if (!state.isDone && !isSound(state)) return { identityFault, state, log: null }
  // A loss found only after repairing the state has not been confirmed.
  const isLogAccepted = ({ isExact }: Pick<LogRepair, 'isExact'>): boolean => isConfirmed && (isExact || !state.isDone)
  return { identityFault, state, log: await repairLog(node, isLogAccepted) }
}

/**
 * Resolves with what was wrong with the identity, or with null. `markedClusterId` is the cluster ID in the identity marker. Rejects with an
 * InsiError if the node has peers, because it can rejoin them as a new member.
 */
async function repairIdentity(
  { directory, nodeId }: RestoredNode,
  markedClusterId: string | null,
): Promise<string | null> {
  const disk = new NodeDisk(directory)
  const { lastIndex, membership } = await readRemains(disk, LOG_DIRECTORY, Number.POSITIVE_INFINITY)
  const fault = await openIdentity(disk, nodeId).then(
    // A node that was creating its cluster has a single entry.
    ({ clusterId }) => (clusterId === null && lastIndex > FIRST_ENTRIES_MAX ? unrelatedIdentity() : null),
    (error: unknown) => error as Error,
  )
  if (fault === null) return null
  if (!(fault instanceof InsiError) || fault.code !== 'IDENTITY_CORRUPT') throw fault
  const [memberId = '', ...others] = membership === null ? [] : votersOf(membership)
  if (others.length > 0 || !memberId.startsWith(`${nodeId}/`)) {
    throw new InsiError(
      'IDENTITY_CORRUPT',
      `${fault.message}. Only a node without peers can be repaired. If this node has peers, start it, and it will rejoin them as a new member`,
    )
  }
  await writeIdentity(disk, {
    nodeId,
    incarnation: memberId.slice(nodeId.length + 1),
    clusterId: markedClusterId ?? (await PeerMemory.open(disk)).clusterId ?? systemRandom.uuid(),
    isOutdated: await isStateOutdated(directory),
  })
  return fault.message
}

async function isStateOutdated(directory: string): Promise<boolean> {
  const { stores } = await openDamagedState(directory)
  try {
    const applied = stores.current().get(APPLIED_KEY)
    return applied !== undefined && isOutdated(applied)
  } finally {
    await stores.close()
  }
}
