// Opens the data of a node: its identity, its log and its state. In a cluster, damaged data is set aside and replaced with data from the
// other members. A single node keeps whatever is still readable.
import path from 'node:path'
import { systemClock } from '../base/clock.ts'
import { InsiError, messageOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { MembershipHistory } from '../raft/membership-history.ts'
import { IDENTITY_PATH, QUARANTINE_PATH } from '../replication/identity/identity.ts'
import type { NodeIdentity } from '../replication/identity/identity.ts'
import { PeerMemory } from '../replication/identity/peer-memory.ts'
import { REPAIR_PATH, hasSetAside, nextRepair, readRepair, writeRepair } from '../replication/identity/repair-record.ts'
import type { RepairRecord, RepairScope } from '../replication/identity/repair-record.ts'
import type { SegmentedLog } from '../replication/log/segmented-log.ts'
import { alignLogWithState, assertFresh } from '../replication/membership/bootstrap.ts'
import type { StateMachine } from '../state/state-machine.ts'
import type { Disk } from '../storage/disk.ts'
import { removeLeftovers } from '../storage/leveldb/replaceable-level-store.ts'
import { NodeDisk } from '../storage/node-disk.ts'
import { endSetAside, setAside, setAsideDirectory, takeBack } from '../storage/set-aside.ts'
import { isNoSpace, isOutOfFiles } from '../storage/shortage.ts'
import { MARKED_LOG, markOutdatedLog } from './legacy/outdated-log.ts'
import {
  LOG_DIRECTORY,
  openIdentity,
  openLog,
  openState,
  STATE_DIRECTORY,
  removeTrial,
  withCopy,
} from './node-files.ts'
import { repairLog } from './repair-log.ts'
import { salvage } from './salvage.ts'

/** Deletes unfinished work, so that a full disk has some space before anything is written. If the state is damaged, openData() repairs it. */
export async function freeSpace(directory: string): Promise<void> {
  await removeTrial(directory)
  await removeLeftovers(path.join(directory, STATE_DIRECTORY)).catch(() => {})
}

/** The files that a repair sets aside. The rest of the data directory is not needed to keep the node's promises. */
const DAMAGED_NAMES: Readonly<Record<RepairScope, readonly string[]>> = {
  state: [STATE_DIRECTORY, QUARANTINE_PATH],
  member: [IDENTITY_PATH, LOG_DIRECTORY, MARKED_LOG, STATE_DIRECTORY, QUARANTINE_PATH],
}

/** This node has committed entries that the leader does not have. If most members have lost them, this is the only copy. */
const LOG_CONFLICT = 'LOG_CONFLICT'

/** Which part of the data is unusable after an error. */
const SCOPES: ReadonlyMap<string, RepairScope> = new Map([
  ['STATE_CORRUPT', 'state'],
  ['RECORD_CORRUPT', 'state'],
  ['LOG_CORRUPT', 'member'],
  [LOG_CONFLICT, 'member'],
  ['IDENTITY_CORRUPT', 'member'],
])

/**
 * Whether restarting the node can fix the error: damaged or outdated data is replaced, the reserve of a full disk is used, and files that
 * could not be opened are opened again.
 */
export function isCuredByStart(error: unknown): boolean {
  return isRepairable(error) || isNoSpace(error) || isOutOfFiles(error)
}

function isRepairable(error: unknown): error is InsiError {
  return error instanceof InsiError && (SCOPES.has(error.code) || error.code === 'NODE_QUARANTINED')
}

export interface DataSource {
  readonly directory: string
  /** The disk that contains `directory`. */
  readonly disk: Disk
  readonly nodeId: string
  /** The address at which other nodes can reach this one, as host:port. */
  readonly raftAddress: string
  /** There are other nodes in the configuration, so that lost data can be copied from them. */
  readonly hasPeers: boolean
  readonly segmentSizeBytes: number
  readonly logger: Log
  /** The error that ended the previous run of the node in this process. It may not occur again when opening the data. */
  readonly damage: Error | null
}

export interface NodeData {
  readonly identity: NodeIdentity
  readonly log: SegmentedLog
  readonly state: StateMachine
}

/** Rejects with the InsiError that describes the damage if the node cannot or must not repair it automatically. */
export async function openData(source: DataSource): Promise<NodeData> {
  const { directory, disk, nodeId } = source
  const isOutdated = await openIdentity(disk, nodeId).then(
    (identity) => identity.isOutdated,
    () => false,
  )
  // Opening such data converts it. If this fails, the release that has written the data must still be able to use it.
  if (isOutdated) {
    await withCopy(directory, async (copy) => {
      const { log, state } = await openOrRepair({ ...source, directory: copy, disk: new NodeDisk(copy) })
      await log.close()
      await state.close()
    })
  }
  return openOrRepair(source)
}

async function openOrRepair(source: DataSource): Promise<NodeData> {
  const interrupted = await readRepair(source.disk)
  if (interrupted?.phase === 'moving') await moveDamaged(source, interrupted)
  // A quarantine is detected when the data is opened.
  let damage = isRepairable(source.damage) && source.damage.code !== 'NODE_QUARANTINED' ? source.damage : null
  for (let attempt = 1; ; attempt++) {
    try {
      return await open(source, damage)
    } catch (error) {
      damage = null
      if (!(await tryRepair(source, error, attempt))) throw faultOf(error)
    }
  }
}

/** If `damage` is given, it is treated as if it had occurred here. */
async function open(source: DataSource, damage: InsiError | null): Promise<NodeData> {
  const { directory, disk, logger, nodeId, segmentSizeBytes } = source
  const identity = await openIdentity(disk, nodeId)
  const { clusterId, quarantined, quarantinedScope } = identity
  if (quarantined !== null && quarantinedScope !== null) {
    const quarantine = { scope: quarantinedScope, reason: quarantined, clusterId, mayBeOnlyCopy: false }
    // Without a repair, the node starts but only reports the problem.
    if (source.hasPeers && (await beginReplacement(source, quarantine))) return open(source, null)
  }
  await markOutdatedLog(directory, identity)
  const log = await openLog(disk, { create: clusterId === null, log: logger, segmentSizeBytes })
  let state: StateMachine | null = null
  try {
    if (damage !== null) throw damage
    // A member always has a state, unless it has just been set aside. A single node with a complete log can simply replay it.
    const isMissing = clusterId !== null && identity.repair === null && (await disk.list(STATE_DIRECTORY)).length === 0
    if (isMissing && (source.hasPeers || log.base.index > 0)) {
      throw new InsiError('STATE_CORRUPT', 'the state of this member is missing')
    }
    state = await openState(directory, { log: logger })
    if (quarantined === null) {
      if (clusterId === null) assertFresh(log, state)
      else await alignLogWithState(log, state, identity.repair !== null)
    }
    return { identity, log, state }
  } catch (error) {
    const { members } = MembershipHistory.restore(log.base, log).current
    const isOnlyCopy =
      members.length > 0 && !members.some(({ id, role }) => role === 'voter' && !id.startsWith(`${nodeId}/`))
    const isLogWhole = log.base.index === 0 && log.lastIndex > 0
    await state?.close()
    await log.abandon()
    throw isOnlyCopy ? new OnlyCopyError(isLogWhole, error) : error
  }
}

/** The data is damaged (see `cause`), and no other voter has a copy. */
class OnlyCopyError extends Error {
  /** The log has never been truncated, so replaying it restores the state without any loss. */
  readonly isLogWhole: boolean

  constructor(isLogWhole: boolean, cause: unknown) {
    super('the only copy is damaged', { cause })
    this.isLogWhole = isLogWhole
  }
}

/** Chooses the repair after opening the data has failed for the `attempt`-th time. Resolves with whether to open it again. */
async function tryRepair(source: DataSource, error: unknown, attempt: number): Promise<boolean> {
  const fault = faultOf(error)
  const isFirst = attempt === 1
  // After a first repair, the state is intact. If it still does not match the log, only the log can be changed.
  const isLogToBlame = isFirst ? (fault as Partial<InsiError>).code === 'LOG_CORRUPT' : attempt === 2
  if (!source.hasPeers && isLogToBlame) return repairOwnLog(source, fault)
  // Try a lossless repair first. If the other nodes are damaged too, none of them can provide a copy.
  if (isFirst && (await salvageOwnState(source, fault, 'nothing'))) return true
  // Set the data aside only if it can be replaced, either by the other members or by replaying the whole log.
  const isReplaceable =
    error instanceof OnlyCopyError ? error.isLogWhole && scopeOf(fault) === 'state' : source.hasPeers
  if (isReplaceable) return setAsideAfter(source, fault)
  return isFirst && salvageOwnState(source, fault, 'values')
}

function faultOf(error: unknown): unknown {
  return error instanceof OnlyCopyError ? error.cause : error
}

function scopeOf(error: unknown): RepairScope | undefined {
  return error instanceof InsiError ? SCOPES.get(error.code) : undefined
}

/**
 * What may be lost when a node repairs its state from its own data. `nothing`: the state will be identical to that of other nodes, which is
 * required for replicas. `values`: individual values may be lost, but no key may disappear without a trace.
 */
type AcceptedLoss = 'nothing' | 'values'

/** Repairs the state from its readable parts. Returns false without changing anything if too much would be lost. */
async function salvageOwnState(source: DataSource, error: unknown, accepted: AcceptedLoss): Promise<boolean> {
  const { directory, disk, logger } = source
  if (scopeOf(error) !== 'state' || (await disk.list(STATE_DIRECTORY)).length === 0) return false
  logger.warn({ reason: messageOf(error) }, 'the state is damaged. Trying to salvage it')
  const found = await salvage(directory, ({ isExact, isIncomplete }) =>
    accepted === 'nothing' ? isExact : !isIncomplete,
  ).catch((failure: unknown) => {
    logger.error({ reason: messageOf(failure) }, 'failed to repair the state')
    return null
  })
  if (found === null) return false
  const { faults, isDone, isIncomplete, lossCount, reportFile } = found
  if (isDone && lossCount === 0) logger.warn({ faults }, 'repaired the state without any loss')
  else if (isDone) logger.error({ faults, lossCount, reportFile }, 'repaired the state, but some values are lost')
  else if (accepted === 'nothing')
    logger.warn({ faults, lossCount }, 'this copy alone is not sufficient to repair the state')
  else if (isIncomplete) {
    logger.error(
      { faults, lossCount },
      'a repair would lose some keys without a trace. Run insid repair to see which data is readable and to confirm the repair',
    )
  }
  return isDone
}

/** Replaces the log if the state and the intact part of the log have everything that was acknowledged. */
async function repairOwnLog(source: DataSource, error: unknown, maySalvage = true): Promise<boolean> {
  const { logger } = source
  logger.warn({ reason: messageOf(error) }, 'the replication log is damaged. Trying to repair it')
  try {
    const repair = await repairLog(source, ({ isExact }) => isExact)
    if (repair === null) return true
    const { faults, isDone, lostCount } = repair
    if (isDone) logger.warn({ faults }, 'repaired the replication log without any loss')
    else
      logger.error(
        { faults, lostCount },
        'a repair would lose some of the newest writes. Run insid repair to see how many',
      )
    return isDone
  } catch (failure) {
    // The log can only be compared with an intact state.
    if (maySalvage && (await salvageOwnState(source, failure, 'values'))) return repairOwnLog(source, error, false)
    logger.error({ reason: messageOf(failure) }, 'failed to repair the replication log')
    return false
  }
}

/** Sets aside the data that `error` has made unusable. Returns false if `error` is not damage that this node can repair. */
async function setAsideAfter(source: DataSource, error: unknown): Promise<boolean> {
  const scope = scopeOf(error)
  if (scope === undefined) return false
  const { code, message: reason } = error as InsiError
  const mayBeOnlyCopy = code === LOG_CONFLICT
  return beginReplacement(source, { scope, reason, clusterId: await clusterIdOf(source), mayBeOnlyCopy })
}

/** Records the repair, then sets the damaged data aside. Returns false if there have been too many repairs. */
async function beginReplacement(
  source: DataSource,
  damage: Pick<RepairRecord, 'scope' | 'reason' | 'clusterId' | 'mayBeOnlyCopy'>,
): Promise<boolean> {
  const { directory, disk, logger } = source
  const record = nextRepair(await readRepair(disk), damage, systemClock.nowMs())
  if (record === null) {
    logger.error({ reason: damage.reason }, 'the data is damaged again after several repairs. Replace the disk')
    return false
  }
  // An earlier repair may have been interrupted just before it finished. What it left would be kept instead of the current data.
  if (!(await hasSetAside(disk))) await endSetAside(directory, true, systemClock.nowMs())
  await writeRepair(disk, record)
  await moveDamaged(source, record)
  return true
}

/** Can be repeated after a crash. */
async function moveDamaged({ directory, disk, logger }: DataSource, record: RepairRecord): Promise<void> {
  const { reason, scope } = record
  await setAside(directory, DAMAGED_NAMES[scope])
  await writeRepair(disk, { ...record, phase: 'rebuilding' })
  logger.warn(
    { reason, setAside: setAsideDirectory(directory) },
    scope === 'state'
      ? 'the state is damaged. It was set aside and will be rebuilt from the log and the other members'
      : 'the data is damaged. It was set aside, and the node will rejoin its cluster as a new member',
  )
}

/**
 * The cluster that the data belongs to, according to the identity or, if that is damaged or missing, to what the node remembers about its
 * peers.
 */
async function clusterIdOf({ disk, nodeId }: DataSource): Promise<string | null> {
  const identity = await openIdentity(disk, nodeId).catch(() => null)
  return identity?.clusterId ?? (await PeerMemory.open(disk)).clusterId
}

/**
 * Ends a repair that cannot be completed, because no other member has the data. Restores the data that was set aside. It is damaged, but
 * may be almost complete.
 */
export async function takeBackSetAside(directory: string, disk: Disk): Promise<void> {
  await takeBack(directory)
  await disk.remove(REPAIR_PATH)
  await disk.syncDirectory('')
}
