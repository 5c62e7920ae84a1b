// Replicas on real disks and TLS connections. Scenarios that need neither are in test/sim/replicas.
import { rm } from 'node:fs/promises'
import { eventually } from '../support/eventually.ts'
import { ReplicaCluster } from '../support/nodes/replica-cluster.ts'

const VALUE = 'x'.repeat(1_000)

let cluster: ReplicaCluster
afterEach(() => cluster.destroy())

test('a cluster forms by itself, sends a snapshot to a node that was away, and continues at new addresses', async () => {
  cluster = await ReplicaCluster.create(3, {
    logEntriesMax: 100,
    logRetainedEntries: 20,
    snapshotChunkSizeBytes: 4_096,
  })
  await cluster.startAll()
  await cluster.formed()
  for (const writer of cluster.nodeIds) {
    expect(await cluster.set(writer, 'k', writer)).toMatchObject({ ok: true })
    for (const reader of cluster.nodeIds) expect(await cluster.get(reader, 'k')).toBe(writer)
  }

  const { lastIndex } = cluster.logEnds('n2')
  await cluster.stop('n2')
  for (let round = 0; round < 30; round++) {
    await Promise.all(Array.from({ length: 20 }, (_, key) => cluster.set('n0', `k${round}-${key}`, VALUE)))
  }
  const isCut = (nodeId: string): boolean => cluster.logEnds(nodeId).firstIndex > lastIndex + 1
  await eventually('the logs are cut beyond what it has', () => ['n0', 'n1'].every(isCut) || undefined)
  await cluster.start('n2')
  await eventually('a snapshot is installed', () => cluster.installedCount('n2') > 0 || undefined)
  for (const key of ['k0-0', 'k29-19']) expect(await cluster.get('n2', key)).toBe(VALUE)

  for (const nodeId of cluster.nodeIds) await cluster.stop(nodeId)
  await cluster.chooseAddresses()
  await cluster.startAll()
  await cluster.formed()
  expect(await cluster.get('n2', 'k')).toBe('n2')
  await eventually('the membership has the new addresses', () => {
    const members = cluster.replica('n0').raftStatus()?.membership.members ?? []
    const isMoved = members.every(({ id, raftAddress }) => raftAddress === cluster.addressOf(id.slice(0, 2)))
    return members.length === 3 && isMoved ? true : undefined
  })
})

describe('a node that is alone', () => {
  let clusterId: string | null
  beforeEach(async () => {
    cluster = await ReplicaCluster.create(1)
    await cluster.start('n0')
    expect(await cluster.set('n0', 'k', 'v')).toMatchObject({ ok: true })
    clusterId = cluster.replica('n0').status().clusterId
    await cluster.stop('n0')
  })

  test('remembers that it had data, and says which file to remove before it starts empty', async () => {
    await cluster.wipe('n0')
    await cluster.start('n0')
    const obstacle = await eventually('it waits', () => cluster.replica('n0').status().obstacle ?? undefined)
    expect(obstacle).toContain(`the cluster ${clusterId} exists`)
    await rm(/remove (\S+)/.exec(obstacle)?.[1] ?? 'no file')
    await cluster.formed()
    expect(cluster.replica('n0').status().clusterId).not.toBe(clusterId)
  })

  test('refuses a data directory from a different cluster than the identity marker names, and changes nothing', async () => {
    cluster.marker = 'another'
    await expect(cluster.start('n0')).rejects.toMatchObject({ code: 'IDENTITY_MISMATCH' })
    cluster.marker = null
    await cluster.stop('n0')
    await cluster.start('n0')
    expect(await cluster.get('n0', 'k')).toBe('v')
  })

  test('refuses a data directory with data but without its identity', async () => {
    await cluster.removeIdentity('n0')
    await expect(cluster.start('n0')).rejects.toMatchObject({ code: 'IDENTITY_CORRUPT' })
  })
})
