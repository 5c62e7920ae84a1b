// Cloned machines beside a running cluster, and the members that must not be taken for clones.
import { must } from '../../../src/base/assert.ts'
import { CopyGate } from '../../../src/replication/identity/copy-gate.ts'
import { CopyStanding } from '../../../src/replication/identity/copy-standing.ts'
import { HAS_ALL_CASES } from '../../support/run-count.ts'
import { replaceMethod } from '../replace-method.ts'
import { configure, membersAt, ScenarioCluster, statusOf } from '../replicas/scenario-cluster.ts'
import type { SimNode } from '../world/sim-node.ts'
import { cloneOf, isCopy, runWithCopies } from './run.ts'

const SEEDS = Array.from({ length: HAS_ALL_CASES ? 200 : 6 }, (_, at) => at + 1)

test.each(SEEDS)('seed %d: no write to the original fails, and none of the clones reaches it', async (seed) => {
  await expect(runWithCopies(seed)).resolves.toBeUndefined()
})

test.each([
  ['every process were admitted', () => replaceMethod(CopyGate.prototype, 'admit', () => () => true)],
  ['a copy kept calling', () => replaceMethod(CopyStanding.prototype, 'begin', () => () => undefined)],
])('the seeds would fail if %s', async (_, plant) => {
  const undo = plant()
  const search = async (): Promise<void> => {
    for (let seed = 1; seed <= 50; seed++) await runWithCopies(seed)
  }
  await expect(search().finally(undo)).rejects.toThrow(/older data|the leader has changed|the clones know/)
})

async function move(cluster: ScenarioCluster, node: SimNode): Promise<void> {
  const raftAddress = `new-${node.options.raftAddress}`
  node.crash()
  configure(node, { raftAddress })
  await cluster.start(node)
  await cluster.until('all have its address', () =>
    cluster.nodes.every((one) => membersAt(one).some((member) => member.raftAddress === raftAddress)),
  )
}

test('two nodes that have moved find each other, although each has the old address of the other in its configuration', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, one, other] = await cluster.settled()
  for (const node of [one, other]) await move(cluster, node)
  await cluster.clock.run(4_000)
  for (const node of [leader, one, other]) node.crash()
  await cluster.start(one, other)
  await cluster.set(one, 'key', 'x')
  expect(await cluster.get(other, 'key')).toBe('x')
})

test('a node that restarts at its address does not wait', async () => {
  const cluster = new ScenarioCluster(3)
  const [, node] = await cluster.settled()
  for (let count = 0; count < 20; count++) {
    node.kill()
    await cluster.start(node)
    const startMs = cluster.clock.monotonicMs()
    await cluster.until('it follows', () => statusOf(node).leader !== null)
    expect(cluster.clock.monotonicMs() - startMs).toBeLessThan(500)
  }
})

test('a copy replaces an original that has stopped, once the others call it', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, original, other] = await cluster.settled()
  const copy = must((await cloneOf(cluster, [original], 'own'))[0], 'there is one')
  await cluster.start(copy)
  await cluster.until('it is turned away', () => isCopy(copy))
  await cluster.stop(original, other, leader)
  const { raftAddress } = copy.options
  for (const node of [leader, other])
    configure(node, {
      peers: node.options.peers.map((peer) => (peer.nodeId === copy.nodeId ? { ...peer, raftAddress } : peer)),
    })
  await cluster.start(leader, other)
  await cluster.set(leader, 'key', 'x')
  await cluster.until('it follows', () => statusOf(copy).leader !== null)
  expect(await cluster.get(copy, 'key')).toBe('x')
})

test('clones with a leader of their own stay rejected after the whole cluster has restarted', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, follower, called] = await cluster.settled()
  await cluster.clock.run(1_500)
  const clones = await cloneOf(cluster, [leader, follower], 'all')
  const { raftAddress } = called.options
  for (const clone of clones)
    configure(clone, {
      peers: clone.options.peers.map((peer) => (peer.nodeId === called.nodeId ? { ...peer, raftAddress } : peer)),
    })
  await cluster.stop(called)
  await cluster.start(...clones)
  await cluster.set(must(clones[0], 'there are two'), 'staged', 'x')
  await cluster.clock.run(500)
  await cluster.start(called)
  await cluster.clock.run(3_000)
  for (const node of cluster.nodes) node.crash()
  await cluster.start(called)
  await cluster.clock.run(6_000)
  await cluster.start(leader, follower)
  expect(await cluster.get(called, 'staged')).toBeUndefined()
})

test('a member that has called a cluster of clones by mistake returns when its own cluster calls it', async () => {
  const cluster = new ScenarioCluster(3)
  const [node, ...others] = await cluster.settled()
  const clones = await cloneOf(cluster, cluster.nodes, 'all')
  await cluster.start(...clones)
  await cluster.stop(node, ...others)
  configure(node, {
    peers: must(
      clones.find(({ nodeId }) => nodeId === node.nodeId),
      'it has a clone',
    ).options.peers,
  })
  await cluster.start(node)
  await cluster.until('it is turned away', () => isCopy(node))
  for (const clone of clones) clone.crash()
  await cluster.start(...others)
  await cluster.until('it has a leader', () => statusOf(node).leader !== null)
  expect(isCopy(node)).toBe(false)
})

test('an emptied clone does not take the connections of its original', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, follower] = await cluster.settled()
  const { term } = statusOf(leader)
  const clone = must((await cloneOf(cluster, [leader], 'none'))[0], 'there is one')
  clone.wipe()
  await cluster.start(clone)
  await cluster.clock.run(5_000)
  await cluster.set(follower, 'key', 'x')
  expect(statusOf(leader).term).toBe(term)
  expect(statusOf(clone).obstacle).toContain(`another ${leader.nodeId} is running`)
})
