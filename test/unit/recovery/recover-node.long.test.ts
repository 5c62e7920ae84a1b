// What `insid recover-alone` leaves behind, also if it is interrupted.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { writeMark } from '../../../src/archive/catalog/history.ts'
import { originsOf } from '../../../src/archive/catalog/origins.ts'
import { DirectoryArchive } from '../../../src/archive/directory-archive.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { recover as runCommand } from '../../../src/bin/insid/stopped-node.ts'
import type { LoadedConfig } from '../../../src/config/load.ts'
import { encodeMembership } from '../../../src/raft/membership.ts'
import type { Member } from '../../../src/raft/types.ts'
import { describeDisk, recoverNode } from '../../../src/recovery/recover-node.ts'
import type { Recovery, RecoveryPlan } from '../../../src/recovery/recover-node.ts'
import { NodeIdentity } from '../../../src/replication/identity/identity.ts'
import { SegmentedLog } from '../../../src/replication/log/segmented-log.ts'
import { originRecords } from '../../../src/services/monitoring/audit.ts'
import { StateMachine } from '../../../src/state/state-machine.ts'
import { ReplaceableLevelStore } from '../../../src/storage/leveldb/replaceable-level-store.ts'
import { NodeDisk } from '../../../src/storage/node-disk.ts'
import { replaceMethod } from '../../sim/replace-method.ts'
import { configOf } from '../../support/nodes/config-of.ts'
import { entriesOf, set } from '../state/state-fixtures.ts'

const MEMBERS: readonly Member[] = ['node0/1', 'node1/1', 'node2/1'].map((id, at) => ({
  id,
  role: 'voter',
  raftAddress: `127.0.0.1:${7000 + at}`,
}))

let home: string
beforeEach(async () => {
  home = await mkdtemp(path.join(tmpdir(), 'insi-recover-'))
})
afterEach(() => rm(home, { recursive: true }))

/** Writes the data of a node that belonged to a cluster with three members. */
async function writeData(directory: string): Promise<void> {
  const disk = new NodeDisk(directory)
  await disk.makeDirectory('')
  const identity = await NodeIdentity.open({ disk, nodeId: 'node0', random: systemRandom })
  await identity.setClusterId('old')
  const log = await SegmentedLog.open({ disk, directory: 'log', random: systemRandom, create: true })
  const data = encodeMembership({ members: MEMBERS })
  log.append([{ index: 1, term: 1, kind: 'membership', data }, ...entriesOf([set('a', 'b')], 2)])
  await log.flush({ term: 7, votedFor: 'node1/1' })
  await log.close()
}

test('an interrupted recovery leaves the node without a quorum, so that it cannot reuse revisions', async () => {
  const config = configOf(`insiHome: ${home}`)
  const plans: RecoveryPlan[] = []
  const recover = (): Promise<Recovery> => recoverNode(config, 'node0', (plan) => plans.push(plan) > 0)
  const directory = path.join(config.insiHome, 'node0')
  await writeData(directory)
  const restore = replaceMethod(StateMachine.prototype, 'skipTo', () => () => Promise.reject(new Error('full')))
  await expect(recover()).rejects.toThrow('full')
  restore()
  const { newClusterId } = await recover()
  // Before and after the interruption, it had the same members.
  expect(plans).toMatchObject([
    { clusterId: 'old', members: MEMBERS },
    { members: MEMBERS, lastIndex: 2 },
  ])
  expect(plans[1]?.clusterId).not.toBe('old')
  const disk = new NodeDisk(directory)
  const identity = await NodeIdentity.open({ disk, nodeId: 'node0', random: systemRandom })
  expect(identity.clusterId).toBe(newClusterId)
  const log = await SegmentedLog.open({ disk, directory: 'log', random: systemRandom, create: false })
  const self = { id: identity.memberId, role: 'voter', raftAddress: expect.any(String) as string }
  expect(log.base.membership).toEqual({ members: [self] })
  expect(log.base.index).toBeGreaterThan(2 ** 32)
  expect(log.hardState.term).toBeGreaterThanOrEqual(log.base.term)
  await log.close()
})

test('a node whose log has lost the latest entries is recovered with those in its state', async () => {
  const config = configOf(`insiHome: ${home}`)
  const directory = path.join(config.insiHome, 'node0')
  await writeData(directory)
  const state = await StateMachine.open(await ReplaceableLevelStore.open(path.join(directory, 'state')))
  await state.apply([
    { index: 1, term: 1, kind: 'noop', data: Buffer.alloc(0) },
    ...entriesOf([set('a', 'b'), set('a', 'c')], 2),
  ])
  await state.close()
  const { newClusterId, plan } = await recoverNode(config, 'node0', () => true)
  expect(plan).toMatchObject({ clusterId: 'old', members: MEMBERS, lastIndex: 3 })
  expect(newClusterId).not.toBeNull()
})

test('only a disk that never belonged to a cluster is described as empty', async () => {
  const config = configOf(`insiHome: ${home}`)
  const directory = path.join(config.insiHome, 'node0')
  expect(await describeDisk(config, 'node0')).toEqual({ nodeId: 'node0', data: null })
  await rm(directory, { recursive: true })
  await writeData(directory)
  expect(await describeDisk(config, 'node0')).toMatchObject({ data: { clusterId: 'old', lastIndex: 2, lastTerm: 1 } })
  await writeFile(path.join(directory, 'identity.json'), '{"version": 2}')
  await expect(describeDisk(config, 'node0')).rejects.toThrow('written by a different release')
})

async function originAfterCommand() {
  const config = configOf(`insiHome: ${home}\nbackup: { location: ${home}/ }`)
  await writeData(path.join(home, 'node0'))
  const stopped = { loaded: { config } as LoadedConfig, nodeId: 'node0', configPath: '' }
  const restore = replaceMethod(process.stdout, 'write', () => () => true)
  expect(await runCommand(stopped, { command: '', confirmed: 'old' }).finally(restore)).toBe(0)
  return newestOrigin()
}

async function newestOrigin() {
  const state = await StateMachine.open(await ReplaceableLevelStore.open(path.join(home, 'node0/state')))
  const [origin] = originsOf(await originRecords(state.reader))
  await state.close()
  return origin
}

test('revisions continue above those in the backup location, even if they are ahead of the clock', async () => {
  const through = 2 ** 48 - 2 ** 40
  await writeMark(new DirectoryArchive(home), { cluster: 'aaaaaaaa', kind: 'stored', through, timeMs: 1 })
  expect((await originAfterCommand())?.firstIndex).toBeGreaterThan(through)
})

test('a recovery records which entries it has kept, so that no restore assumes later ones', async () => {
  expect(await originAfterCommand()).toMatchObject({ fromClusterId: 'old', began: { through: 2 } })
})

test('a repeated recovery names the cluster that the backup location knows', async () => {
  await writeData(path.join(home, 'node0'))
  const recover = () => recoverNode(configOf(`insiHome: ${home}`), 'node0', () => true)
  const restore = replaceMethod(StateMachine.prototype, 'skipTo', () => () => Promise.reject(new Error('full')))
  await expect(recover().finally(restore)).rejects.toThrow('full')
  const { newClusterId } = await recover()
  expect(await newestOrigin()).toMatchObject({ fromClusterId: 'old' })
  await recover()
  expect(await newestOrigin()).toMatchObject({ fromClusterId: newClusterId })
})
