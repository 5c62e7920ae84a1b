// Gives a node without peers a new log if the old one is damaged or ends before the node's state.
import { readdir, rename, rm } from 'node:fs/promises'
import path from 'node:path'
import { systemClock } from '../base/clock.ts'
import { InsiError } from '../base/errors.ts'
import { syncDirectory } from '../base/files.ts'
import { votersOf } from '../raft/membership.ts'
import type { Member, SnapshotMeta } from '../raft/types.ts'
import type { NodeIdentity } from '../replication/identity/identity.ts'
import { hasSetAside } from '../replication/identity/repair-record.ts'
import { readRemains } from '../replication/log/log-remains.ts'
import type { LogRemains } from '../replication/log/log-remains.ts'
import { alignLogWithState } from '../replication/membership/bootstrap.ts'
import { encodeAuditNote } from '../services/requests/audit-note.ts'
import type { StateMachine } from '../state/state-machine.ts'
import { NodeDisk } from '../storage/node-disk.ts'
import { endSetAside, setAside } from '../storage/set-aside.ts'
import { marked } from './legacy/outdated-log.ts'
import { LOG_DIRECTORY, openIdentity, openLog, openState } from './node-files.ts'
import { restoredMeta } from './restore-node.ts'
import type { RestoredNode } from './restore-node.ts'

const NEW_LOG = 'log.new'

export interface LogRepair {
  readonly faults: readonly string[]
  /** Number of lost log entries. At most this many acknowledged writes are lost with them. */
  readonly lostCount: number
  /** True if nothing is lost. If false, `lostCount` may be too low, because the end of the log may be damaged. */
  readonly isExact: boolean
  readonly isDone: boolean
  /** Where the damaged log is now. Null unless it was replaced and something is lost. */
  readonly keptIn: string | null
}

/**
 * Determines what is lost if a stopped node's log is replaced with its intact part. Replaces it if `isAccepted` returns true. Resolves with
 * null if the log is usable. Rejects with an InsiError if the state cannot be read, or if the node has peers, which have a better copy.
 */
export async function repairLog(
  { directory, nodeId, raftAddress }: RestoredNode,
  isAccepted: (found: Pick<LogRepair, 'lostCount' | 'isExact'>) => boolean,
): Promise<LogRepair | null> {
  const disk = new NodeDisk(directory)
  await finishReplacement(directory)
  // An earlier repair may have been interrupted just before it finished.
  if (!(await hasSetAside(disk))) await endSetAside(directory, true, systemClock.nowMs())
  const state = await openState(directory, { isLastCopy: true })
  try {
    const cause = await faultOf(disk, state)
    if (cause === null) return null
    const remains = await readRemains(disk, LOG_DIRECTORY, state.appliedIndex)
    const identity = await openIdentity(disk, nodeId)
    const { entries, faults, isEndKnown, lastIndex } = remains
    const self: Member = { id: identity.memberId, role: 'voter', raftAddress }
    // Other members may have newer data, and there would be two clusters with the same ID.
    const membership = remains.membership ?? (identity.peers.isEmpty ? { members: [self] } : null)
    if (membership === null || votersOf(membership).join() !== self.id) throw cause
    const intactIndex = state.appliedIndex + entries.length
    const lostCount = Math.max(0, lastIndex - intactIndex)
    const found = {
      faults: faults.length === 0 ? [cause.message] : faults,
      lostCount,
      isExact: lostCount === 0 && isEndKnown && lastIndex >= state.appliedIndex,
    }
    if (intactIndex === 0) throw cause
    if (!isAccepted(found)) return { ...found, isDone: false, keptIn: null }
    for (let rest = identity.isOutdated ? entries.map(marked) : entries; rest.length > 0;)
      rest = rest.slice((await state.apply(rest)).length)
    const intact = { index: state.appliedIndex, term: state.appliedTerm, membership }
    const change = { action: 'node.repair', target: nodeId, details: { lost_writes: lostCount } }
    const meta = found.isExact ? intact : await skipRevisions(state, { identity, raftAddress }, change)
    await state.sync()
    return { ...found, isDone: true, keptIn: await replaceLog(disk, directory, meta, remains, !found.isExact) }
  } finally {
    await state.close()
  }
}

/** Why the node cannot start with its log, or null. */
async function faultOf(disk: NodeDisk, state: StateMachine): Promise<InsiError | null> {
  try {
    const log = await openLog(disk)
    try {
      await alignLogWithState(log, state)
      return null
    } finally {
      await log.close()
    }
  } catch (error) {
    if (error instanceof InsiError && (error.code === 'LOG_CORRUPT' || error.code === 'STATE_CORRUPT')) return error
    throw error
  }
}

/** The record in the audit log. */
interface Change {
  readonly action: string
  readonly target: string
  readonly details: Readonly<Record<string, unknown>>
}

/**
 * Lets a node that has lost writes continue with revisions and event IDs that were never used, as after restoring a backup. Clients may have
 * seen those of the lost writes. Returns where the state is now. The log has to continue from there, and the node is the only member.
 */
export async function skipRevisions(
  state: StateMachine,
  node: { readonly identity: NodeIdentity; readonly raftAddress: string },
  change: Change,
  usedThrough = 0,
): Promise<SnapshotMeta> {
  const nowMs = systemClock.nowMs()
  const meta = restoredMeta(node, { index: Math.max(state.appliedIndex, usedThrough), term: state.appliedTerm }, nowMs)
  const origin = { by: null, address: null, requestId: null, nodeId: node.identity.nodeId }
  await state.skipTo(meta, nowMs, encodeAuditNote({ entity: null, ...change, ...origin }))
  return meta
}

/** Replaces a damaged log with one that continues after `meta`. Resolves with where the old one is now, or null if it was deleted. */
export async function replaceLog(
  disk: NodeDisk,
  directory: string,
  meta: SnapshotMeta,
  old: LogRemains,
  isKept: boolean,
): Promise<string | null> {
  await writeNewLog(disk, directory, meta, old)
  await setAside(directory, [LOG_DIRECTORY])
  await finishReplacement(directory)
  return endSetAside(directory, isKept, systemClock.nowMs())
}

async function writeNewLog(disk: NodeDisk, directory: string, meta: SnapshotMeta, old: LogRemains): Promise<void> {
  await rm(path.join(directory, NEW_LOG), { recursive: true, force: true })
  const log = await openLog(disk, { directory: NEW_LOG, create: true })
  try {
    log.resetTo(meta)
    // Votes in earlier terms may be lost.
    await log.flush({ term: Math.max(meta.term, old.lastTerm) + 1, votedFor: null })
  } finally {
    await log.close()
  }
}

/** The old log is moved only after the new one is complete. */
async function finishReplacement(directory: string): Promise<void> {
  const segments = await readdir(path.join(directory, LOG_DIRECTORY)).catch(() => [])
  if (segments.length > 0 || !(await readdir(directory)).includes(NEW_LOG)) return
  await rename(path.join(directory, NEW_LOG), path.join(directory, LOG_DIRECTORY))
  await syncDirectory(directory)
}
