// Nodes ask to stop at the same time, while the leader changes.
import { must } from '../../../src/base/assert.ts'
import { runCount } from '../../support/run-count.ts'
import { PlainCluster } from '../plain-cluster.ts'
import type { SimNode } from '../world/sim-node.ts'
import { SimRandom } from '../world/sim-random.ts'
import { replicaOf, ScenarioCluster, statusOf } from './scenario-cluster.ts'

const leave = (node: SimNode, waitMs: number) => must(node.services, 'it runs').cluster.leaveGate(waitMs)
const remove = (via: SimNode, { nodeId }: SimNode) =>
  must(via.services, 'it runs').cluster.step({ type: 'remove', nodeId, incarnation: null, force: true }, false)

test('a released node does not count after an election, until it has restarted', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, first, next] = await cluster.settled()
  expect(await cluster.finish(leave(first, 1_000))).toMatchObject({ safe: true })
  await cluster.lead(next)
  expect(await cluster.finish(leave(leader, 3_000))).toMatchObject({ safe: false, othersStay: true })
  await cluster.stop(first)
  await cluster.start(first)
  expect(await cluster.finish(leave(leader, 10_000))).toMatchObject({ safe: true })
})

test('nodes that are all leaving learn that one of them is back', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, first, other] = await cluster.settled()
  const leaveBoth = () => cluster.finish(Promise.all([leave(leader, 3_000), leave(other, 3_000)]))
  await cluster.finish(leave(first, 1_000))
  await cluster.stop(first)
  expect((await leaveBoth()).map(({ allLeave }) => allLeave)).toEqual([true, true])
  await cluster.start(first)
  expect((await leaveBoth()).map(({ othersStay, safe }) => safe || othersStay)).toEqual([true, true])
})

test('a new leader does not take its stopping predecessor for a node that stays', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, first, last] = await cluster.settled()
  await cluster.stop(first)
  must(leader.services, 'it runs').cluster.beginStop()
  await cluster.lead(last)
  expect(await cluster.finish(leave(last, 0))).toEqual({ safe: false, leader: last.nodeId, reason: expect.any(String) })
})

test('the leadership goes to a node that stays', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, waiting, staying] = await cluster.settled()
  const outcomes = await cluster.finish(Promise.all([leave(leader, 3_000), leave(waiting, 3_000)]))
  expect(outcomes).toMatchObject([true, false].map((safe) => ({ safe, leader: staying.nodeId })))
})

test('a leader that may not leave keeps the leadership', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, first] = await cluster.settled()
  await cluster.finish(leave(first, 1_000))
  expect(await cluster.finish(leave(leader, 3_000))).toMatchObject({ safe: false, leader: leader.nodeId })
})

test('a removal does not count on a released node, also after an election, until it has restarted', async () => {
  const cluster = new ScenarioCluster(3)
  const [former, released, leader] = await cluster.settled()
  await cluster.finish(leave(released, 1_000))
  await cluster.lead(leader)
  await expect(cluster.finish(remove(leader, former))).rejects.toMatchObject({ code: 'QUORUM_AT_RISK' })
  await cluster.finish(leave(released, 1_000))
  await cluster.stop(released)
  await cluster.start(released)
  await cluster.clock.run(3_000)
  expect(await cluster.finish(remove(leader, former))).toMatchObject({ changed: true })
})

test('of a removal and a release at the same time, only one succeeds', async () => {
  for (let delayMs = 0; delayMs < 30; delayMs += 3) {
    const cluster = new ScenarioCluster(3)
    const [leader, stopping, removed] = await cluster.settled()
    const leaving = leave(stopping, 1_000)
    await cluster.clock.run(delayMs)
    const { changed } = await cluster.finish(remove(leader, removed).catch(() => ({ changed: false })))
    expect(await cluster.finish(leaving)).toMatchObject({ safe: !changed })
  }
})

test.each([3, 5])('only a minority of %i nodes is released, despite losses and elections', async (count) => {
  for (let seed = 1; seed <= runCount(40); seed++) {
    const cluster = new PlainCluster(seed, count)
    const random = new SimRandom(seed)
    await cluster.formed()
    const elections = cluster.clock.every(100 + random.int(900), () => {
      const { memberId } = statusOf(random.pick(cluster.nodes))
      for (const node of cluster.nodes) replicaOf(node).tell((raft) => raft.transferLeadership(memberId))
    })
    const released: SimNode[] = []
    for (const node of cluster.nodes)
      cluster.clock.after(
        random.int(500),
        () => void leave(node, 50_000).then(({ safe }) => safe && released.push(node)),
      )
    await cluster.clock.run(5_000)
    elections.cancel()
    await cluster.until('a node is released', () => released.length > 0)
    expect({ seed, isMinority: released.length < count / 2 }).toEqual({ seed, isMinority: true })
  }
})

test.each([
  [1, true],
  [2, false],
  [3, false],
])('if %d of three nodes stop, they wait for load balancers: %s', async (stoppingCount, waits) => {
  const cluster = new ScenarioCluster(3)
  const stopping = (await cluster.settled()).slice(0, stoppingCount).map((node) => must(node.services, 'it runs'))
  for (const { leaving } of stopping) leaving.noteProxy()
  await cluster.finish(Promise.all(stopping.map((services) => services.cluster.linger())))
  for (const { health, leaving } of stopping)
    expect([health.readiness().ready, leaving.isLingering]).toEqual([false, !waits])
})
