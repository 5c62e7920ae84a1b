// What an idle cluster does, and that it still notices what happens to its nodes.
import { must } from '../../../src/base/assert.ts'
import { WAITING_MS_MAX } from '../../../src/contract/limits.ts'
import { SentinelRoles } from '../../../src/redis/nodes/sentinel-roles.ts'
import { ROOT_TENANT_ID } from '../../../src/state/commands/commands.ts'
import type { SimNode } from '../world/sim-node.ts'
import { ScenarioCluster, replicaOf } from './scenario-cluster.ts'

/** A lease of the cache is renewed for a minute after its last use. */
const SETTLE_MS = 70_000
/** The nodes look twice a second, and then need a few round trips. */
const NOTICE_MS = 600

let cluster: ScenarioCluster
let nodes: [SimNode, SimNode, SimNode]
let roles: SentinelRoles[]

beforeEach(async () => {
  cluster = new ScenarioCluster(3)
  // As on a real network, a process that ends closes its connections.
  cluster.network.setFaults({ detectionMsMax: 5 })
  nodes = await cluster.settled()
  roles = nodes.map(({ nodeId, redis }) => {
    const { deps } = must(redis, 'the node runs')
    const one = new SentinelRoles({ ...deps, nodeId }, deps.questions)
    one.start({ host: nodeId, port: 6379 }, () => {})
    return one
  })
  await cluster.until('all nodes know each other', () => roles.every((one) => one.nodes.length === 3))
  await cluster.clock.run(5_000)
})

test('three idle nodes have a bounded number of timers and messages, also after the cache was read', async () => {
  for (const { services } of nodes) services?.cacheGroup.isCurrent(ROOT_TENANT_ID, [])
  await cluster.clock.run(SETTLE_MS)
  const counts = () => [cluster.clock.eventCount, cluster.network.counters.sent] as const
  const [eventsBefore, sentBefore] = counts()
  await cluster.clock.run(10_000)
  const [events, sent] = counts()
  const messageCount = sent - sentBefore
  // The arrival of a message is an event too.
  const timerCount = events - eventsBefore - messageCount
  expect(messageCount / 10).toBeLessThan(100)
  expect(timerCount / 10).toBeLessThan(225)
})

test.each<[string, (node: SimNode) => void, number]>([
  ['has died', (node) => node.crash(), NOTICE_MS],
  ['is about to stop', (node) => node.services?.leaving.noteGate(), NOTICE_MS],
  ['no longer listens', () => roles[2]?.stop(), NOTICE_MS],
  // The second round of questions waits for it too.
  ['is frozen', (node) => node.pause(), NOTICE_MS + WAITING_MS_MAX + 1_500],
])('after a rest, Sentinel clients are not sent to a follower that %s', async (_, befall, noticeMs) => {
  befall(nodes[2])
  const others = roles.slice(0, 2)
  await cluster.clock.run(noticeMs)
  expect(others.map((one) => one.nodes.length)).toEqual([2, 2])
})

test('after a rest, Sentinel clients are not sent to a follower that can send, but hears nothing', async () => {
  // The connections stay open.
  cluster.network.setFaults({ detectionMsMax: 1e9 })
  const [leader, other, deaf] = nodes
  // In a busy cluster, it does not notice at once that it has no leader.
  replicaOf(deaf).channel.bePatientUntil(Infinity)
  for (const { options } of [leader, other]) cluster.network.block(options.raftAddress, deaf.options.raftAddress)
  await cluster.clock.run(NOTICE_MS + WAITING_MS_MAX + 1_500)
  expect(roles.slice(0, 2).map((one) => one.nodes.length)).toEqual([2, 2])
})

test('after a rest, the nodes agree on a new master when the old one has died', async () => {
  const at = nodes.findIndex(({ nodeId }) => nodeId === roles[0]?.master?.id)
  nodes[at]?.crash()
  const masters = () => new Set(roles.toSpliced(at, 1).map(({ master }) => master?.id))
  await cluster.until('they agree', () => masters().size === 1 && !masters().has(nodes[at]?.nodeId))
})

test('a leader that fails announces that it no longer leads', async () => {
  const [leader] = nodes
  const { channel } = replicaOf(leader)
  let isWoken = false
  channel.waits.watch(
    () => channel.leadership.leader !== 'self',
    () => (isWoken = true),
    'leadership',
  )
  leader.failDisk()
  leader.services?.tenants.create('tenant').catch(() => {})
  await cluster.until('it has failed', () => !leader.isRunning)
  expect(isWoken).toBe(true)
})
