// Tests what a cluster does about one slow node, what it leaves alone, and that the next leader has the cache.
import { SLOW_CAUSES } from '../../../src/contract/cluster-view.ts'
import { CACHE, Tenant } from '../clients/tenant.ts'
import { ScenarioCluster, replicaOf, statusOf } from '../replicas/scenario-cluster.ts'
import type { SimNode } from '../world/sim-node.ts'
import { SimRandom } from '../world/sim-random.ts'
import { slowDown } from '../world/sim-slowness.ts'

async function start(nodeCount = 3, distantAt?: number) {
  const cluster = new ScenarioCluster(nodeCount)
  const { clock, nodes, world } = cluster
  if (distantAt !== undefined) slowDown(world, cluster.node(distantAt), 'network', 80)
  const [leader, first, second] = await cluster.settled()
  const tenant = new Tenant(world, nodes, new SimRandom(1))
  await cluster.finish(tenant.create())
  const blamed = new Set<string>()
  const send = (node: SimNode, ...words: [string, string]) => tenant.send(node, CACHE, words)
  clock.every(400, () => {
    cluster.write()
    for (const node of nodes) {
      const slow = node.replica?.status().slowNode
      if (slow !== undefined) blamed.add(`${slow.nodeId} ${slow.cause}`)
      if (node.role === 'leader') node.run(() => void send(node, 'INCR', 'other').catch(() => null))
    }
  })
  await clock.run(2_000)
  const { term } = statusOf(leader)
  const outcome = () => ({ blamed: [...blamed], electionCount: statusOf(cluster.pick('leader')).term - term })
  async function durationOf(node: SimNode, command: string): Promise<number> {
    const startMs = clock.monotonicMs()
    expect(await cluster.finish(send(node, command, 'k'))).not.toBeNull()
    return clock.monotonicMs() - startMs
  }
  return { clock, cluster, durationOf, first, leader, outcome, second, send, world }
}

const NOTHING = { blamed: [], electionCount: 0 }
const isInSync = ({ cache, services }: SimNode): boolean =>
  cache?.storedCache.inSyncIds?.includes(services?.cacheGroup.copy?.runId ?? -1) === true

test.each([...SLOW_CAUSES.map((cause) => [cause, 3] as const), ['network', 5] as const])(
  'a leader with a slow %s hands over once, among %d nodes, and is taken back slowly',
  async (cause, nodeCount) => {
    const { clock, cluster, durationOf, leader, outcome, second, world } = await start(nodeCount)
    // Longer pauses would cause an ordinary election.
    const end = slowDown(world, leader, cause, cause === 'processor' ? 150 : 200)
    await clock.run(12_000)
    expect(leader.role).toBe('follower')
    expect(await durationOf(second, 'INCR')).toBeLessThan(80)
    const { members, quorum } = await cluster.finish(replicaOf(second).admin.view())
    expect([members.flatMap(({ slow }) => slow ?? []), quorum.active]).toEqual([[cause], nodeCount])
    end()
    await clock.run(25_000)
    expect(statusOf(second).slowNode).toBeDefined()
    await cluster.until('it is taken back', () => statusOf(second).slowNode === undefined && isInSync(leader))
    expect(outcome()).toEqual({ blamed: [`${leader.nodeId} ${cause}`], electionCount: 1 })
  },
)

test('the cache does not wait for a slow follower, unless it needs that one for a majority', async () => {
  const { clock, durationOf, first, leader, second, world } = await start()
  slowDown(world, first, 'network', 200)
  expect(await durationOf(second, 'INCR')).toBeGreaterThan(200)
  await clock.run(10_000)
  expect(await durationOf(second, 'INCR')).toBeLessThan(80)
  second.kill()
  expect(await durationOf(leader, 'INCR')).toBeLessThan(2_000)
})

test('a slow node that an operator has chosen stays the leader, until it gets much slower', async () => {
  const { clock, cluster, durationOf, first, leader, second, world } = await start()
  const end = slowDown(world, first, 'disk', 100)
  await clock.run(10_000)
  const { plan } = await cluster.finish(replicaOf(leader).admin.step({ type: 'transfer', target: first.nodeId }, false))
  expect(plan.warnings).toEqual([expect.stringContaining('disk is slow')])
  end()
  await clock.run(8_000)
  slowDown(world, first, 'disk', 100)
  await clock.run(10_000)
  // It does not hide a slow follower.
  const endOther = slowDown(world, second, 'network', 200)
  await clock.run(10_000)
  expect(statusOf(first)).toMatchObject({ role: 'leader', slowNode: { nodeId: second.nodeId } })
  expect(await durationOf(leader, 'INCR')).toBeLessThan(150)
  endOther()
  slowDown(world, first, 'disk', 600)
  await cluster.until('it hands over', () => first.role === 'follower')
})

test.each([
  [false, 'leader'],
  [true, 'follower'],
])('after a transfer to itself (dry run: %j), a leader that is getting slow is a %s', async (planOnly, role) => {
  const { clock, cluster, leader, world } = await start()
  await clock.run(5_000)
  slowDown(world, leader, 'disk', 100)
  await clock.run(3_000)
  await cluster.finish(replicaOf(leader).admin.step({ type: 'transfer', target: leader.nodeId }, planOnly))
  await clock.run(8_000)
  expect(leader.role).toBe(role)
})

test('a slow node that the reconciler makes the leader only stays long enough for a scale-down', async () => {
  const { clock, cluster, first, leader, world } = await start()
  slowDown(world, first, 'disk', 100)
  await clock.run(10_000)
  await cluster.finish(replicaOf(leader).admin.step({ type: 'transfer', target: first.nodeId, automatic: true }, false))
  await clock.run(8_000)
  expect(first.role).toBe('leader')
  await cluster.until('it hands over', () => first.role === 'follower')
})

test.each([
  ['disk', 120, 0],
  ['disk', 1_000, 1],
  ['network', 150, 1],
  ['processor', 500, 1],
] as const)(
  'between regions that are 100 ms apart, a leader whose %s takes %d ms longer hands over %d times',
  async (cause, delayMs, electionCount) => {
    const cluster = new ScenarioCluster(3, { electionTimeoutMs: 2_000 })
    for (const node of cluster.nodes) slowDown(cluster.world, node, 'network', 50)
    const [leader] = await cluster.settled()
    cluster.clock.every(400, () => cluster.write())
    await cluster.clock.run(2_000)
    const { term } = statusOf(leader)
    slowDown(cluster.world, leader, cause, delayMs + (cause === 'network' ? 50 : 0))
    await cluster.clock.run(20_000)
    expect(statusOf(leader)).toMatchObject({ slowNode: { nodeId: leader.nodeId, cause }, term: term + electionCount })
  },
)

test.each([
  [60, 0],
  [250, 1],
])(
  'beside a voter that is 100 ms away, a leader whose network takes %d ms longer hands over %d times',
  async (delayMs, electionCount) => {
    const cluster = new ScenarioCluster(3, { electionTimeoutMs: 2_000 })
    const [leader, , distant] = await cluster.settled()
    await cluster.stop(distant)
    slowDown(cluster.world, distant, 'network', 100)
    await cluster.start(distant)
    cluster.clock.every(400, () => cluster.write())
    await cluster.clock.run(5_000)
    const { term } = statusOf(leader)
    slowDown(cluster.world, leader, 'network', delayMs)
    await cluster.clock.run(20_000)
    expect(statusOf(leader)).toMatchObject({ slowNode: { nodeId: leader.nodeId }, term: term + electionCount })
  },
)

test.each([0, 30])('a node that was %d ms slow and restarts far away is not blamed', async (delayMs) => {
  const { clock, cluster, durationOf, first, outcome, world } = await start()
  slowDown(world, first, 'network', delayMs)
  await clock.run(2_000)
  await cluster.stop(first)
  slowDown(world, first, 'network', 100)
  await cluster.start(first)
  await clock.run(12_000)
  await durationOf(first, 'GET')
  expect(await clock.run(2_000, () => first.services?.cacheGroup.isCurrent(0, []) === true)).toBe(true)
  expect(outcome()).toEqual(NOTHING)
  slowDown(world, first, 'network', 400)
  await cluster.until('it is blamed', () => statusOf(first).slowNode?.nodeId === first.nodeId)
})

test.each([100, 200])(
  'a chosen node that is %d ms slower gets the cache and leads, under steady writes',
  async (delayMs) => {
    const { clock, cluster, first, leader, send, world } = await start()
    slowDown(world, first, 'network', delayMs)
    await clock.run(10_000)
    clock.every(20, () => void send(leader, 'INCR', 'k').catch(() => null))
    await clock.run(500)
    void replicaOf(leader)
      .admin.step({ type: 'transfer', target: first.nodeId }, false)
      .catch(() => null)
    expect(await clock.run(4_000, () => first.role === 'leader')).toBe(true)
    expect(cluster.pick('follower').cache?.storedCache.inSyncIds).toContain(first.services?.cacheGroup.copy?.runId)
  },
)

test('a slow network is still known after a rollout', async () => {
  const { clock, cluster, first, world } = await start()
  slowDown(world, first, 'network', 100)
  for (const node of cluster.nodes) {
    await clock.run(3_000)
    await cluster.stop(node)
    await cluster.start(node)
  }
  await clock.run(12_000)
  expect(statusOf(first).slowNode).toEqual({ nodeId: first.nodeId, cause: 'network' })
})

test('if the leader and the only near voter are killed, a distant one does not wait for an election timeout', async () => {
  const cluster = new ScenarioCluster(5, { electionTimeoutMs: 3_000 })
  const distant = cluster.nodes.slice(2)
  for (const node of distant) slowDown(cluster.world, node, 'network', 60)
  await cluster.settled()
  await cluster.clock.run(8_000)
  for (const at of [0, 1]) cluster.node(at).kill()
  expect(await cluster.clock.run(2_000, () => distant.some(({ role }) => role === 'leader'))).toBe(true)
})

test('the handovers stop if the slowness follows the leadership', async () => {
  const { clock, cluster, leader, outcome } = await start()
  clock.every(100, () => {
    for (const node of cluster.nodes) node.diskDelayMs = node.role === 'leader' ? 100 : 0
  })
  await clock.run(60_000)
  expect(outcome()).toEqual({ blamed: [`${leader.nodeId} disk`], electionCount: 1 })
})

describe('no leader moves, and no node is blamed', () => {
  test.each(['disk', 'network'] as const)('if each node has a slow %s', async (cause) => {
    const { clock, cluster, outcome, world } = await start()
    for (const node of cluster.nodes) slowDown(world, node, cause, 100)
    await clock.run(15_000)
    expect(outcome()).toEqual(NOTHING)
  })

  test('if a sync stalls for a second, and a follower pauses for ten', async () => {
    const { clock, first, leader, outcome } = await start()
    await clock.run(5_000)
    leader.hang.begin()
    clock.after(1_000, () => leader.hang.end())
    first.pause()
    clock.after(10_000, () => first.resume())
    await clock.run(18_000)
    expect(outcome()).toEqual(NOTHING)
  })

  test('while the leader sends all its data', async () => {
    const { clock, leader, outcome, world } = await start()
    const end = slowDown(world, leader, 'disk', 200)
    const copying = clock.every(1_000, () => replicaOf(leader).noteCopying())
    await clock.run(12_000)
    end()
    copying.cancel()
    await clock.run(8_000)
    expect(outcome()).toEqual(NOTHING)
  })

  test('if a node has always been distant. It reads its own cache, but a nearer one leads next', async () => {
    const { clock, cluster, durationOf, first, leader, outcome, second } = await start(3, 1)
    await durationOf(first, 'GET')
    await clock.run(15_000)
    expect(first.services?.cacheGroup.isCurrent(0, [])).toBe(true)
    expect(outcome()).toEqual(NOTHING)
    await cluster.stop(leader)
    expect(second.role).toBe('leader')
  })
})

describe('after a follower was briefly slow, the next leader has the cache', () => {
  async function startWithStalls() {
    const started = await start()
    const { clock, cluster, first } = started
    for (let count = 0; count < 4; count++) {
      await cluster.until('it is in sync', () => isInSync(first))
      first.pause()
      await clock.run(1_000)
      first.resume()
      await clock.run(300)
    }
    expect(isInSync(first)).toBe(false)
    const next = async (): Promise<SimNode | undefined> => {
      const find = () => [first, started.second].find(({ services }) => services?.cacheGroup.isLeading)
      await cluster.until('another node leads the cache', () => find() !== undefined)
      return find()
    }
    return { ...started, next }
  }

  test.each(['stop', 'kill', 'transfer', 'permit to leave'])('after a %s', async (how) => {
    const { leader, next, outcome, second } = await startWithStalls()
    if (how === 'stop') leader.stop(() => {})
    else if (how === 'kill') leader.kill()
    else if (how === 'transfer') void replicaOf(leader).admin.step({ type: 'transfer', target: null }, false)
    else void replicaOf(leader).admin.leave(10_000)
    expect((await next())?.nodeId).toBe(second.nodeId)
    expect(outcome()).toEqual({ blamed: [], electionCount: 1 })
  })

  test('if only that follower can win the election', async () => {
    const { cluster, leader, next, outcome, second } = await startWithStalls()
    cluster.network.block(leader.options.raftAddress, second.options.raftAddress)
    await cluster.set(leader, 'key', 'value')
    leader.kill()
    expect((await next())?.nodeId).toBe(second.nodeId)
    expect(outcome().electionCount).toBe(2)
  })

  test('if an operator chooses that follower', async () => {
    const { cluster, first, leader, next } = await startWithStalls()
    void replicaOf(leader).admin.step({ type: 'transfer', target: first.nodeId }, false)
    await cluster.until('it leads', () => first.role === 'leader')
    expect(leader.cache?.storedCache.inSyncIds).toContain(first.services?.cacheGroup.copy?.runId)
    expect((await next())?.nodeId).toBe(first.nodeId)
  })
})
