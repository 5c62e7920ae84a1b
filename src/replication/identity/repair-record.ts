// A record of the last repair of this node's data. Damaged data is not deleted, but set aside until the node is a voter with a complete
// copy again. In the phase `rebuilding`, the node never bootstraps a new cluster, because the old data proves that one exists.
import type { Disk } from '../../storage/disk.ts'

export const REPAIR_PATH = 'repair.json'

/** `state`: the node keeps its log and its vote. `member`: it keeps nothing and joins as a new member. */
export type RepairScope = 'state' | 'member'

export interface RepairRecord {
  readonly scope: RepairScope
  readonly reason: string
  /** The cluster that the damaged data belongs to. Null if it is unknown. */
  readonly clusterId: string | null
  /** Some of the data may not exist on other members, so it is never deleted. */
  readonly mayBeOnlyCopy: boolean
  readonly startedAtMs: number
  /** Number of consecutive repairs, including this one. See nextRepair(). */
  readonly count: number
  /** `moving`: some of the damaged data may not have been set aside yet. */
  readonly phase: 'moving' | 'rebuilding' | 'done'
}

/** After this many consecutive repairs, the cause must be the disk or a bug. Further repairs would only hide the problem. */
const REPAIRS_MAX = 5
/** A repair no longer counts if the data has remained intact for this long. */
const REPAIR_HELD_MS = 24 * 3_600_000

/** The record, or null if nothing has ever been repaired. A record that cannot be read counts as an unfinished repair. */
export async function readRepair(disk: Disk): Promise<RepairRecord | null> {
  const bytes = await disk.readFile(REPAIR_PATH)
  if (bytes === undefined) return null
  try {
    const record = JSON.parse(bytes.toString('utf8')) as RepairRecord
    if (['moving', 'rebuilding', 'done'].includes(record.phase)) return record
  } catch {
    // Treated like a record with an unknown phase.
  }
  const reason = `unknown, because ${REPAIR_PATH} cannot be read`
  return {
    scope: 'member',
    reason,
    clusterId: null,
    mayBeOnlyCopy: true,
    startedAtMs: 0,
    count: 1,
    phase: 'rebuilding',
  }
}

/** Whether there is an unfinished repair with data that was set aside. */
export async function hasSetAside(disk: Disk): Promise<boolean> {
  const record = await readRepair(disk)
  return record !== null && record.phase !== 'done'
}

export async function writeRepair(disk: Disk, record: RepairRecord): Promise<void> {
  await disk.writeFileAtomic(REPAIR_PATH, Buffer.from(`${JSON.stringify(record, null, 2)}\n`))
}

/** The record for a repair that starts at `nowMs`. Null if there have been too many consecutive repairs. */
export function nextRepair(
  last: RepairRecord | null,
  repair: Pick<RepairRecord, 'scope' | 'reason' | 'clusterId' | 'mayBeOnlyCopy'>,
  nowMs: number,
): RepairRecord | null {
  const isInRow = last !== null && Math.abs(nowMs - last.startedAtMs) < REPAIR_HELD_MS
  const count = isInRow ? last.count + 1 : 1
  if (count > REPAIRS_MAX) return null
  // A node that is still joining as a new member has no state worth keeping.
  const isStillJoining = last !== null && last.phase !== 'done' && last.scope === 'member'
  const scope = isStillJoining ? 'member' : repair.scope
  return {
    ...repair,
    scope,
    clusterId: repair.clusterId ?? last?.clusterId ?? null,
    mayBeOnlyCopy: repair.mayBeOnlyCopy || (isStillJoining && last.mayBeOnlyCopy),
    startedAtMs: nowMs,
    count,
    phase: 'moving',
  }
}
