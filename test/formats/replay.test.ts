// Replicas may have applied different numbers of the same log entries with an earlier release. The rest must have the same effect now.
import { execFileSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { must } from '../../src/base/assert.ts'
import { systemRandom } from '../../src/base/random.ts'
import { markOutdatedLog } from '../../src/recovery/legacy/outdated-log.ts'
import { NodeIdentity } from '../../src/replication/identity/identity.ts'
import { SegmentedLog } from '../../src/replication/log/segmented-log.ts'
import { APPLIED_KEY, decodeAppliedPoint } from '../../src/state/meta-records.ts'
import type { AppliedPoint } from '../../src/state/meta-records.ts'
import { StateMachine } from '../../src/state/state-machine.ts'
import { ReplaceableLevelStore } from '../../src/storage/leveldb/replaceable-level-store.ts'
import { NodeDisk } from '../../src/storage/node-disk.ts'

let home: string
beforeEach(async () => {
  home = await mkdtemp(path.join(tmpdir(), 'insi-replay-'))
})
afterEach(() => rm(home, { recursive: true }))

/** Applies the log of a node from 1606b950 up to `through`, or to its end. */
async function replay(state: string, through?: number): Promise<AppliedPoint> {
  const directory = path.join(home, 'node0')
  await rm(directory, { recursive: true, force: true })
  execFileSync('tar', ['-xzf', path.join(import.meta.dirname, '1606b950/one-node', `${state}.tar.gz`), '-C', home])
  const disk = new NodeDisk(directory)
  await markOutdatedLog(directory, await NodeIdentity.open({ disk, nodeId: 'node0', random: systemRandom }))
  const log = await SegmentedLog.open({ disk, directory: 'log', random: systemRandom, create: false })
  const stores = await ReplaceableLevelStore.open(path.join(directory, 'state'))
  const machine = await StateMachine.open(stores)
  try {
    const last = through ?? log.lastIndex
    while (machine.appliedIndex < last) {
      await machine.apply(must(log.entries(machine.appliedIndex + 1, last + 1, 1_000_000), 'the log has the entries'))
    }
    return decodeAppliedPoint(must(stores.current().get(APPLIED_KEY), 'the state has an applied point'))
  } finally {
    await machine.close()
    await log.close()
  }
}

test('a state that was lost in a power failure is the same after the log has been replayed', async () => {
  const killed = await replay('killed')
  expect(await replay('power-failure', killed.index)).toEqual(killed)
})
