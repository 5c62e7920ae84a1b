import { systemClock } from '../../../../src/base/clock.ts'
import type { Clock } from '../../../../src/base/clock.ts'
import type { ClusterMember, ClusterView } from '../../../../src/contract/cluster-view.ts'
import { insiError } from '../../../../src/contract/errors.ts'
import { ClusterService } from '../../../../src/services/maintenance/cluster.ts'
import type { ClusterAdmin, LeaveAnswer } from '../../../../src/services/maintenance/cluster.ts'
import { LEAVE_HOLD_MS, StopPhases } from '../../../../src/services/maintenance/stop-phases.ts'
import { StateMachine } from '../../../../src/state/state-machine.ts'
import { ReplaceableMemoryStore } from '../../../support/memory/replaceable-memory-store.ts'
import { idleScrubber } from '../../../support/nodes/idle-scrubber.ts'
import { SingleNodeAdmin } from '../../../support/nodes/single-node-admin.ts'
import { SingleNodeReplicator } from '../../../support/nodes/single-node-replicator.ts'
import { VirtualClock } from '../../../support/virtual-clock.ts'

/** A cluster whose responses are set by the test. */
class ScriptedAdmin extends SingleNodeAdmin implements ClusterAdmin {
  readonly steps: string[] = []
  readonly leaves: LeaveAnswer[] = []
  changes: Partial<ClusterView> = {}
  onStep: () => void = () => {}

  override async view(): Promise<ClusterView> {
    return { ...(await super.view()), ...this.changes }
  }

  override async step(
    step: Parameters<ClusterAdmin['step']>[0],
    planOnly: boolean,
  ): Promise<Awaited<ReturnType<ClusterAdmin['step']>>> {
    this.steps.push(step.type)
    this.onStep()
    return super.step(step, planOnly)
  }

  override leave(): Promise<LeaveAnswer> {
    return Promise.resolve(this.leaves.shift() ?? { granted: true, possible: true, reason: 'enough' })
  }
}

const voter = (nodeId: string, changes: Partial<ClusterMember> = {}): ClusterMember => ({
  memberId: `${nodeId}/a`,
  nodeId,
  incarnation: 'a',
  role: 'voter',
  diskRoom: 'ample',
  demoted: false,
  raftAddress: 'h:1',
  isLeader: false,
  lagEntries: 0,
  active: true,
  storing: true,
  problem: null,
  ...changes,
})

async function clusterOf(clock: Clock = systemClock): Promise<{
  admin: ScriptedAdmin
  cluster: ClusterService
  replicator: SingleNodeReplicator
  leaving: StopPhases
}> {
  const admin = new ScriptedAdmin()
  const state = await StateMachine.open(new ReplaceableMemoryStore())
  const replicator = new SingleNodeReplicator(state, clock)
  const leaving = new StopPhases(clock, 5_000)
  return {
    admin,
    leaving,
    replicator,
    cluster: new ClusterService({
      cacheGuard: { reasonToStay: async () => null },
      clock,
      leaving,
      admin,
      reader: state.reader,
      replicator,
      scrubber: idleScrubber,
      blobs: { hasAllFiles: true },
    }),
  }
}

test('the state is degraded while a voter is unavailable, and no_quorum without a leader', async () => {
  const { admin, cluster } = await clusterOf()
  expect((await cluster.status()).state).toBe('ok')
  const members = [voter('node0'), voter('node1'), voter('node2', { active: false, storing: false })]
  admin.changes = { members, quorum: { voters: 3, size: 2, active: 2, margin: 0 } }
  expect((await cluster.status()).state).toBe('degraded')
  admin.changes = { leader: null, members, quorum: { voters: 3, size: 2, active: null, margin: null } }
  expect((await cluster.status()).state).toBe('no_quorum')
  admin.changes = { members, quorum: { voters: 3, size: 2, active: 1, margin: -1 } }
  expect((await cluster.status()).state).toBe('no_quorum')
})

test('the state is degraded after a removal that leaves no spare voter, although all members work', async () => {
  const { admin, cluster } = await clusterOf()
  admin.changes = { members: [voter('node0'), voter('node1')], quorum: { voters: 2, size: 2, active: 2, margin: 0 } }
  expect((await cluster.status()).state).toBe('degraded')
  admin.changes = { members: [voter('node0')], quorum: { voters: 1, size: 1, active: 1, margin: 0 } }
  expect((await cluster.status()).state).toBe('ok')
})

test('joining a voter changes nothing', async () => {
  const { admin, cluster } = await clusterOf()
  await cluster.join('node0', '127.0.0.1:7000')
  expect(admin.steps).toEqual([])
})

test('joining a new node adds it and waits until it is a voter', async () => {
  const { admin, cluster } = await clusterOf()
  admin.onStep = () => {
    admin.changes = { members: [voter('node0'), voter('node1')] }
  }
  await cluster.join('node1', '127.0.0.1:7001')
  expect(admin.steps).toEqual(['add'])
})

test('joining an unreachable node fails with the reason', async () => {
  const { admin, cluster } = await clusterOf()
  admin.onStep = () => {
    throw insiError('MEMBER_NOT_READY', 'no node answers there')
  }
  await expect(cluster.join('node1', '127.0.0.1:7001')).rejects.toMatchObject({
    code: 'JOIN_FAILED',
    message: 'Failed to join follower: no node answers there',
  })
})

test('the leave gate of a follower keeps asking until the node may leave', async () => {
  const { admin, cluster, replicator } = await clusterOf()
  replicator.changeStatus({ role: 'follower', leader: { nodeId: 'node1', raftAddress: 'h:1' } })
  admin.leaves.push({ granted: false, possible: true, reason: 'another one is leaving' })
  expect(await cluster.leaveGate(5_000)).toEqual({ safe: true, leader: 'node1', reason: 'enough' })
  expect(admin.steps).toEqual([])
})

test('a node counts as leaving from the first request to the leave gate until there have been none for a while', async () => {
  const clock = new VirtualClock()
  const { admin, cluster, leaving } = await clusterOf(clock)
  expect(leaving.state).toBe('stays')
  admin.leaves.push({ granted: false, possible: false, reason: 'the only voter' })
  await cluster.leaveGate(0)
  expect(leaving.state).toBe('waits')
  await cluster.leaveGate(0)
  expect(leaving.state).toBe('released')
  clock.advance(LEAVE_HOLD_MS)
  expect(leaving.state).toBe('stays')
})

test.each([
  ['nothing uses it', 0, []],
  ['a script has waited for it', 0, ['probe']],
  ['the checks have ended', 0, ['probe', 'probe', 61_000]],
  ['a proxy uses it', 2_000, ['proxy']],
  ['a load balancer checks it', 6_200, ['probe', 2_000, 'probe', 'proxy']],
  ['it was released before', 1_200, ['probe', 'probe', 'gate', 3_000, 'gate', 2_000]],
  ['it has lingered in the hook of a pod', 0, ['proxy', 'gate', 5_000]],
  ['a proxy has ignored its release', 2_000, ['gate', 5_000, 'proxy']],
  ['its release has expired', 2_000, ['proxy', 'gate', LEAVE_HOLD_MS]],
  ['the others stop too', 0, ['probe', 'probe', 'othersStop']],
] as const)('if %s, a stopping node lingers for %d ms', async (_, expectedMs, story) => {
  const clock = new VirtualClock()
  const { admin, cluster, leaving } = await clusterOf(clock)
  admin.isSpare = async () => true
  for (const step of story) {
    if (step === 'probe') leaving.noteProbe()
    else if (step === 'proxy') leaving.noteProxy()
    else if (step === 'gate') await cluster.leaveGate(0)
    else if (step === 'othersStop') admin.isSpare = async () => false
    else clock.advance(step)
  }
  const startMs = clock.monotonicMs()
  const lingered = cluster.linger()
  do await new Promise(setImmediate)
  while (clock.step())
  await lingered
  expect(clock.monotonicMs() - startMs).toBe(expectedMs)
  leaving.noteGate(false)
  expect(leaving.state).toBe('released')
})

test('proxies behind a load balancer are sent away until the last two seconds', async () => {
  const clock = new VirtualClock()
  const { leaving } = await clusterOf(clock)
  leaving.noteProbe()
  leaving.noteProbe()
  expect(leaving.closesSoon).toBe(false)
  leaving.beginStop()
  clock.advance(4_199)
  expect(leaving.closesSoon).toBe(false)
  clock.advance(1)
  expect(leaving.closesSoon).toBe(true)
})

test('the leave gate does not wait for something impossible', async () => {
  const { admin, cluster, replicator } = await clusterOf()
  replicator.changeStatus({ role: 'follower' })
  admin.leaves.push({ granted: false, possible: false, reason: 'the only voter' })
  expect(await cluster.leaveGate(600_000)).toMatchObject({ safe: false, reason: 'the only voter' })
  admin.leaves.push({ granted: false, possible: true, reason: 'another one is leaving' })
  expect(await cluster.leaveGate(0)).toMatchObject({ safe: false, reason: 'another one is leaving' })
})
