// How a cluster forms, and how its members leave, return and are refused.
import { silentLog } from '../../../src/base/log.ts'
import { RecordingLog } from '../../support/memory/recording-log.ts'
import { replaceMethod } from '../replace-method.ts'
import type { SimNode } from '../world/sim-node.ts'
import { configure, membersAt, replicaOf, ScenarioCluster, statusOf } from './scenario-cluster.ts'

const OK = { ok: true }
const NO_LEADER = { code: 'NO_LEADER' }

/** The warnings and errors of all replicas. */
let log: RecordingLog
let restores: (() => void)[]
beforeEach(() => {
  log = new RecordingLog()
  restores = (['warn', 'error'] as const).map((level) => replaceMethod(silentLog, level, () => log[level].bind(log)))
})
afterEach(() => restores.forEach((restore) => restore()))

const waits = (cluster: ScenarioCluster, node: SimNode, reason: string): Promise<void> =>
  cluster.until(`it says: ${reason}`, () => statusOf(node).obstacle?.includes(reason) === true)

test('writes continue within 2 s after the leader is killed', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, ...others] = await cluster.settled()
  const startMs = cluster.clock.monotonicMs()
  leader.kill()
  for (const node of others) expect(await cluster.set(node, 'k', 'v')).toMatchObject(OK)
  expect(cluster.clock.monotonicMs() - startMs).toBeLessThan(2_000)
})

test('a node warns once about a member that was deleted from its configuration and does not call', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, ...others] = await cluster.settled()
  const warned = (): unknown[] =>
    log.lines.filter(({ message }) => message.includes('is missing from')).map(({ fields }) => fields)
  await cluster.clock.run(15_000)
  expect(warned()).toEqual([])
  for (const node of others) {
    node.crash()
    configure(node, { peers: node.options.peers.filter(({ nodeId }) => nodeId === leader.nodeId) })
  }
  await cluster.start(...others)
  await cluster.clock.run(30_000)
  expect(warned()).toHaveLength(2)
  for (const { nodeId } of others) expect(warned()).toContainEqual({ peer: nodeId })
})

describe('a leader that shuts down cleanly', () => {
  test('is replaced without an election timeout', async () => {
    const cluster = new ScenarioCluster(3, { electionTimeoutMs: 5_000 })
    const [leader, ...others] = await cluster.settled()
    const startMs = cluster.clock.monotonicMs()
    await cluster.stop(leader)
    expect(others.map(({ role }) => role)).toContain('leader')
    for (const node of others) expect(await cluster.set(node, 'k', 'v')).toMatchObject(OK)
    expect(cluster.clock.monotonicMs() - startMs).toBeLessThan(5_000)
  })

  test('leaves no write through a follower unanswered', async () => {
    const cluster = new ScenarioCluster(3)
    for (let round = 0; round < 4; round++) {
      const [leader, ...others] = await cluster.settled()
      const writes: Promise<unknown>[] = []
      const writing = cluster.clock.every(5, () => {
        for (const node of others) writes.push(cluster.propose(node, cluster.setCommand('k', 'v')).catch(String))
      })
      await cluster.clock.run(50)
      await cluster.stop(leader)
      await cluster.clock.run(50)
      writing.cancel()
      expect(await cluster.finish(Promise.all(writes))).toMatchObject(writes.map(() => OK))
      await cluster.start(leader)
    }
  })
})

describe('at the first start', () => {
  test('the default leader creates the cluster only once every node is up', async () => {
    const cluster = new ScenarioCluster(3)
    await cluster.without(cluster.node(2))
    await waits(cluster, cluster.node(0), ': n2 did not respond')
    await cluster.start(cluster.node(2))
    await cluster.settled()
    expect(await cluster.set(cluster.node(1), 'k', 'v')).toMatchObject(OK)
  })

  test('another node refuses requests as safe to retry, and joins when the others arrive', async () => {
    const cluster = new ScenarioCluster(3)
    const node = cluster.node(2)
    await cluster.without(cluster.node(0), cluster.node(1))
    expect(statusOf(node)).toMatchObject({ role: 'joining', clusterId: null, leader: null })
    await expect(cluster.set(node, 'k', 'v')).rejects.toMatchObject(NO_LEADER)
    await expect(cluster.get(node, 'k')).rejects.toMatchObject(NO_LEADER)
    await cluster.start(...cluster.nodes)
    await cluster.settled()
    expect(await cluster.set(node, 'k', 'v')).toMatchObject(OK)
  })
})

describe('a default leader with an empty disk', () => {
  test('gives the reason why it waits, and replaces its former self when the others arrive', async () => {
    const cluster = new ScenarioCluster(3)
    const node = cluster.node(0)
    await cluster.settled()
    await cluster.set(node, 'k', 'kept')
    const { clusterId, memberId } = statusOf(node)
    await cluster.stop(...cluster.nodes)
    node.wipe()
    await cluster.start(node)
    await cluster.until('it waits', () => replicaOf(node).status().isBootstrapRefused)
    const { obstacle, role } = statusOf(node)
    expect([role, obstacle]).toEqual(['joining', expect.stringContaining(`the cluster ${clusterId} exists`)])
    expect(log.lines).toContainEqual({ level: 'warn', fields: { reason: obstacle }, message: 'waiting for a cluster' })

    await cluster.start(...cluster.nodes)
    const [leader] = await cluster.settled()
    expect(statusOf(node)).toMatchObject({ clusterId, obstacle: null, isBootstrapRefused: false })
    expect(await cluster.get(node, 'k')).toBe('kept')
    expect(node.memberId).not.toBe(memberId)
    expect(membersAt(leader)).toHaveLength(3)
    expect(membersAt(leader)).toContainEqual(expect.objectContaining({ id: node.memberId, role: 'voter' }))
  })

  test('that is alone waits for the cluster that an external identity marker names', async () => {
    const cluster = new ScenarioCluster(1)
    let marker: string | null = 'the-cluster'
    const node = cluster.node(0)
    await cluster.without(node)
    node.marker.open = () => ({ path: 'kept', read: () => Promise.resolve(marker), write: null })
    await cluster.start(node)
    await waits(cluster, node, 'the cluster the-cluster exists')
    marker = null
    await cluster.settled()
  })
})

describe('a removed member', () => {
  test('that comes back is told so, serves nothing and does not disturb the others', async () => {
    const cluster = new ScenarioCluster(3)
    const [, node] = await cluster.settled()
    await cluster.stop(node)
    const former = await node.copyDisk()
    node.wipe()
    await cluster.start(node)
    const [leader] = await cluster.settled()
    const { term } = statusOf(leader)
    await cluster.stop(node)
    node.putDisk(former)

    await cluster.start(node)
    await cluster.until('it says what happened to it', () =>
      log.lines.some(({ level, message }) => level === 'error' && message.includes('was removed')),
    )
    await expect(cluster.get(node, 'k')).rejects.toMatchObject(NO_LEADER)
    await expect(cluster.set(node, 'k', 'v')).rejects.toMatchObject(NO_LEADER)
    expect(await cluster.set(leader, 'k', 'v')).toMatchObject(OK)
    expect(statusOf(leader)).toMatchObject({ role: 'leader', term })
  })

  test('reports its own removal, and votes again with its old disk after it has been added', async () => {
    const cluster = new ScenarioCluster(3)
    const [leader, ...others] = await cluster.settled()
    await cluster.set(leader, 'before', '1')
    const before = new Set(membersAt(leader).map(({ id }) => id))
    for (const node of others) {
      const step = { type: 'remove', nodeId: node.nodeId, incarnation: null, force: false } as const
      expect(await cluster.finish(replicaOf(node).admin.step(step, false))).toMatchObject({ changed: true })
      await cluster.stop(node)
    }
    expect(membersAt(leader)).toHaveLength(1)
    await cluster.set(leader, 'meanwhile', '2')

    for (const node of others) {
      await cluster.start(node)
      const step = { type: 'add', nodeId: node.nodeId, memberId: null, raftAddress: node.options.raftAddress } as const
      await cluster.finish(replicaOf(leader).admin.step(step, false))
      await cluster.until('it votes', () => membersAt(leader).every(({ role }) => role === 'voter'))
      await cluster.settled()
    }
    expect(new Set(membersAt(leader).map(({ id }) => id))).toEqual(before)
    await cluster.set(others[0], 'after', '3')
    await cluster.stop(leader)
    for (const node of others) {
      for (const [key, value] of Object.entries({ before: '1', meanwhile: '2', after: '3' }))
        expect(await cluster.get(node, key)).toBe(value)
    }
  })
})

test('a second node with the name of a running one is not admitted', async () => {
  const cluster = new ScenarioCluster(3)
  const [leader, { nodeId }] = await cluster.settled()
  const twin = cluster.createNode(nodeId, 'twin:7000')
  configure(twin, { mayBootstrap: false })
  await cluster.start(twin)
  await waits(cluster, twin, `another ${nodeId} is running with a different disk`)
  expect(twin.role).toBe('joining')
  expect(membersAt(leader).map(({ raftAddress }) => raftAddress)).toEqual(['n0:7000', 'n1:7000', 'n2:7000'])
})
