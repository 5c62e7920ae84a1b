// Connections so slow that a single message takes longer than an election timeout, while one of three nodes is down. The leader then needs
// the other one, and must not take it for dead.
import { nodeIdOf } from '../../../src/replication/identity/address-book.ts'
import type { ReplicaOptions } from '../../../src/replication/replica-options.ts'
import { ReplicaCluster } from '../../support/nodes/replica-cluster.ts'
import { eventually } from '../../support/eventually.ts'
import { TcpProxy } from '../../support/connections/tcp-proxy.ts'

/** About 10 Mbit/s. */
const BYTES_PER_SECOND = 1_250_000
const VALUE = 'x'.repeat(500_000)
const WRITES = 10
/** The connections alone take most of the time that a write usually gets. */
const PATIENT = { leaderWaitMs: 120_000, proposalTimeoutMs: 120_000 }

let cluster: ReplicaCluster
beforeEach(async () => {
  await startCluster({ logEntriesMax: WRITES / 2, logRetainedEntries: 1 })
})
afterEach(stopCluster)

async function startCluster(options: Partial<ReplicaOptions>): Promise<void> {
  cluster = await ReplicaCluster.create(3, { ...PATIENT, ...options })
  for (const nodeId of cluster.nodeIds) {
    cluster.proxies.set(nodeId, await TcpProxy.start(Number(cluster.addressOf(nodeId).split(':')[1])))
  }
  await cluster.startAll()
}

async function stopCluster(): Promise<void> {
  slowDown(Infinity)
  await cluster.destroy()
  for (const proxy of cluster.proxies.values()) await proxy.close()
}

function slowDown(bytesPerSecond: number): void {
  for (const proxy of cluster.proxies.values()) proxy.bytesPerSecond = bytesPerSecond
}

async function write(nodeId: string): Promise<void> {
  await Promise.all(Array.from({ length: WRITES }, (_, key) => cluster.set(nodeId, `k${key}`, VALUE)))
}

/** Starts `behind` on a slow connection and stops `other`. A leader that has heard from neither is right to step down. */
async function dependOn(leader: string, behind: string, other: string): Promise<void> {
  const isActive = () => {
    const peers = cluster.replica(leader).raftStatus()?.peers ?? []
    return [...peers].some(([memberId, { active }]) => active && nodeIdOf(memberId) === behind)
  }
  await eventually('the leader misses the follower', () => (isActive() ? undefined : true))
  slowDown(BYTES_PER_SECOND)
  await cluster.start(behind)
  await eventually('the leader hears from it again', () => (isActive() ? true : undefined))
  await cluster.stop(other)
}

test('a follower that needs a snapshot gets it from a leader that stays in office', async () => {
  const leader = await cluster.formed()
  const [behind = '', other = ''] = cluster.nodeIds.filter((nodeId) => nodeId !== leader)
  const { lastIndex } = cluster.logEnds(behind)
  await cluster.stop(behind)
  await write(leader)
  await eventually('the leader no longer has what the follower lacks', async () => {
    await cluster.set(leader, 'more', 'x')
    return cluster.logEnds(leader).firstIndex > lastIndex + 1 ? true : undefined
  })
  await dependOn(leader, behind, other)
  const { term } = cluster.replica(leader)
  await eventually('it has caught up', () => (cluster.installedCount(behind) > 0 ? true : undefined))
  expect(cluster.replica(leader).term).toBe(term)
})

test('large writes through a follower do not depose the leader', async () => {
  const leader = await cluster.formed()
  const [writer = '', other = ''] = cluster.nodeIds.filter((nodeId) => nodeId !== leader)
  await cluster.stop(other)
  const { term } = cluster.replica(leader)
  slowDown(BYTES_PER_SECOND)
  await write(writer)
  expect(cluster.replica(leader).term).toBe(term)
})

test('reads do not have to wait until a follower has caught up', async () => {
  await stopCluster()
  await startCluster({})
  const leader = await cluster.formed()
  const [behind = '', other = ''] = cluster.nodeIds.filter((nodeId) => nodeId !== leader)
  await cluster.stop(behind)
  for (let round = 0; round < 4; round++) await write(leader)
  await dependOn(leader, behind, other)
  for (let read = 0; read < 3; read++) expect(await cluster.get(leader, 'k1')).toBe(VALUE)
})
