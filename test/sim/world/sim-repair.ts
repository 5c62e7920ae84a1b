// Repairs simulated nodes with damaged or outdated data, like open-data.ts does for real nodes when they start: removes the data and writes
// a repair record.
import { must } from '../../../src/base/assert.ts'
import { QUARANTINE_PATH } from '../../../src/replication/identity/identity.ts'
import { REPAIR_PATH, nextRepair } from '../../../src/replication/identity/repair-record.ts'
import type { RepairRecord, RepairScope } from '../../../src/replication/identity/repair-record.ts'
import { MemoryStore } from '../../support/memory/memory-store.ts'
import type { SimNode } from './sim-node.ts'

/** Crashes a node and removes its data. `scope`: only the state, or everything. */
export async function replaceData(node: SimNode, scope: RepairScope): Promise<void> {
  const clusterId = node.identity?.clusterId ?? null
  node.crash()
  const { files } = await node.copyDisk()
  const last = JSON.parse(files.get(REPAIR_PATH)?.toString() ?? 'null') as RepairRecord | null
  const damage = { scope, reason: 'the simulation damaged it', clusterId, mayBeOnlyCopy: false }
  const record = must(nextRepair(last, damage, 0), 'few repairs happen within a run')
  const kept = record.scope === 'state' ? [...files].filter(([path]) => path !== QUARANTINE_PATH) : []
  const repair = Buffer.from(JSON.stringify({ ...record, phase: 'rebuilding' }))
  node.putDisk({ files: new Map([...kept, [REPAIR_PATH, repair]]), store: new MemoryStore() })
}

/** Returns whether `node` would notice if `other` came back with an older copy of its disk. */
export function hasMetRun(node: SimNode, other: SimNode): boolean {
  const { memberId, runs } = other.identity ?? {}
  return memberId !== undefined && runs !== undefined && node.identity?.peers.judge(memberId, runs) === 'known'
}
