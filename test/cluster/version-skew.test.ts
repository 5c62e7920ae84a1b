// Nodes of two releases in one cluster, where the newer one knows commands that the older one cannot apply: the table in docs/KUBERNETES.md
// refers to these tests by name.
import { must } from '../../src/base/assert.ts'
import { PEER_COMMAND_VERSION_MIN as OLDEST } from '../../src/replication/membership/command-versions.ts'
import { COMMAND_VERSION as CURRENT } from '../../src/state/commands/command-codec.ts'
import { eventually } from '../support/eventually.ts'
import { NEXT_COMMAND_VERSION as NEXT, ReplicaCluster } from '../support/nodes/replica-cluster.ts'

/** A node that is away while these are written finds the log truncated, and needs a snapshot. */
const ROUNDS = 30
const WRITES_PER_ROUND = 20
const VALUE = 'x'.repeat(1_000)
const LAST_KEY = `k${ROUNDS - 1}-${WRITES_PER_ROUND - 1}`
const OPTIONS = {
  leaderWaitMs: 1_000,
  readTimeoutMs: 1_000,
  logEntriesMax: 100,
  logRetainedEntries: 20,
  snapshotChunkSizeBytes: 4_096,
}
const TEST_TIMEOUT_MS = 60_000

/** The last of the three nodes has the other release. */
const MIXES = [
  { other: 'an older node', versions: [NEXT, NEXT, CURRENT] },
  { other: 'a newer node', versions: [CURRENT, CURRENT, NEXT] },
] as const

async function withMix(versions: readonly number[], work: (cluster: ReplicaCluster) => Promise<void>): Promise<void> {
  const cluster = await ReplicaCluster.create(versions.length, OPTIONS)
  try {
    for (const [at, nodeId] of cluster.nodeIds.entries()) {
      cluster.commandVersions.set(nodeId, must(versions[at], 'every node has a version'))
    }
    await cluster.startAll()
    await cluster.formed()
    await work(cluster)
  } finally {
    await cluster.destroy()
  }
}

async function lead(cluster: ReplicaCluster, nodeId: string): Promise<void> {
  await eventually(`${nodeId} leads`, () => {
    const { leader, memberId, role } = cluster.replica(nodeId).status()
    if (role === 'leader') return true
    if (leader !== null) cluster.replica(leader.nodeId).tell((raft) => raft.transferLeadership(memberId))
    return undefined
  })
  await cluster.formed()
}

/** Writes through `nodeId` until its log no longer contains what an absent node with entries up to `lastIndex` needs. */
async function cutLog(cluster: ReplicaCluster, nodeId: string, lastIndex: number): Promise<void> {
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all(
      Array.from({ length: WRITES_PER_ROUND }, (_, key) => cluster.set(nodeId, `k${round}-${key}`, VALUE)),
    )
  }
  await eventually('the log is cut', () => (cluster.logEnds(nodeId).firstIndex > lastIndex + 1 ? true : undefined))
}

async function expectSnapshotAt(cluster: ReplicaCluster, nodeId: string): Promise<void> {
  await eventually('a snapshot is installed', () => (cluster.installedCount(nodeId) > 0 ? true : undefined), {
    timeoutMs: 30_000,
  })
  expect(await eventually('the read is answered', () => cluster.get(nodeId, LAST_KEY))).toBe(VALUE)
  expect(cluster.failure(nodeId)).toBeNull()
}

const isRefused = { code: 'UPGRADE_PENDING' }

/** Undefined if a member does not support the write yet. */
async function accepted(write: Promise<unknown>): Promise<true | undefined> {
  try {
    await write
    return true
  } catch (error) {
    expect(error).toMatchObject(isRefused)
    return undefined
  }
}

describe.each(MIXES)('$other among two others', ({ versions }) => {
  const [other, ...same] = ['n2', 'n0', 'n1'] as const

  test(
    'votes: with one of the others away it completes the majority, and it can lead',
    async () => {
      await withMix(versions, async (cluster) => {
        await lead(cluster, other)
        expect(await cluster.set(same[0], 'k', 'led by the other')).toMatchObject({ ok: true })
        await cluster.stop(same[1])
        expect(await cluster.set(other, 'k', 'of two')).toMatchObject({ ok: true })
        await lead(cluster, same[0])
        expect(await cluster.get(other, 'k')).toBe('of two')
      })
    },
    TEST_TIMEOUT_MS,
  )

  test(
    'writes of a kind that one does not know are refused through each node, whichever leads, and no node stops',
    async () => {
      await withMix(versions, async (cluster) => {
        for (const leader of [other, same[0]]) {
          await lead(cluster, leader)
          for (const nodeId of cluster.nodeIds) {
            await expect(cluster.setNewer(nodeId, 'k')).rejects.toMatchObject(isRefused)
            expect(await cluster.set(nodeId, 'k', nodeId)).toMatchObject({ ok: true })
          }
        }
        for (const nodeId of cluster.nodeIds) expect(cluster.failure(nodeId)).toBeNull()
      })
    },
    TEST_TIMEOUT_MS,
  )

  test(
    'joins with an empty disk, from a snapshot of the others',
    async () => {
      await withMix(versions, async (cluster) => {
        await lead(cluster, same[0])
        const { lastIndex } = cluster.logEnds(other)
        await cluster.stop(other)
        await cluster.wipe(other)
        await cutLog(cluster, same[0], lastIndex)
        await cluster.start(other)
        await cluster.formed(30_000)
        await expectSnapshotAt(cluster, other)
        await expect(cluster.setNewer(same[0], 'k')).rejects.toMatchObject(isRefused)
      })
    },
    TEST_TIMEOUT_MS,
  )

  test(
    'sends the others its snapshot when it leads',
    async () => {
      await withMix(versions, async (cluster) => {
        await lead(cluster, other)
        const { lastIndex } = cluster.logEnds(same[1])
        await cluster.stop(same[1])
        await cutLog(cluster, other, lastIndex)
        await cluster.start(same[1])
        await expectSnapshotAt(cluster, same[1])
      })
    },
    TEST_TIMEOUT_MS,
  )
})

test(
  'a newer kind of write is refused until the last node has the newer release, and accepted from then on',
  async () => {
    await withMix([OLDEST, OLDEST, OLDEST], async (cluster) => {
      await cluster.set('n0', 'k0', VALUE)
      for (const nodeId of cluster.nodeIds) {
        for (const through of cluster.nodeIds)
          await expect(cluster.copy(through, 'k0', 'no')).rejects.toMatchObject(isRefused)
        await cluster.stop(nodeId)
        cluster.commandVersions.set(nodeId, CURRENT)
        await cluster.start(nodeId)
        await cluster.formed()
      }
      const leader = await cluster.formed()
      await eventually('it is not refused any more', () => accepted(cluster.copy(leader, 'k0', 'k1')))
      for (const nodeId of cluster.nodeIds) {
        expect(await cluster.copy(nodeId, 'k1', `of ${nodeId}`)).toMatchObject({ succeeded: true })
      }
      for (const nodeId of cluster.nodeIds) {
        for (const writer of cluster.nodeIds) expect(await cluster.get(nodeId, `of ${writer}`)).toBe(VALUE)
        expect(await cluster.get(nodeId, 'no')).toBeUndefined()
        expect(cluster.failure(nodeId)).toBeNull()
      }
    })
  },
  TEST_TIMEOUT_MS,
)

test(
  'newer kinds of writes are accepted while a node is down, even if the others have been restarted since',
  async () => {
    await withMix([CURRENT, CURRENT, CURRENT], async (cluster) => {
      await cluster.set('n0', 'k0', VALUE)
      await eventually('all have met', () => accepted(cluster.copy('n0', 'k0', 'k1')))
      for (const nodeId of ['n0', 'n1']) {
        await lead(cluster, nodeId)
        expect(await cluster.copy(nodeId, 'k0', 'k1')).toMatchObject({ succeeded: true })
      }
      await cluster.stop('n2')
      for (const nodeId of ['n0', 'n1']) {
        await cluster.stop(nodeId)
        await cluster.start(nodeId)
      }
      for (const nodeId of ['n0', 'n1']) {
        await lead(cluster, nodeId)
        expect(await cluster.copy(nodeId, 'k0', `led by ${nodeId}`)).toMatchObject({ succeeded: true })
      }
    })
  },
  TEST_TIMEOUT_MS,
)

test.each([
  { outcome: 'accepts', version: CURRENT },
  { outcome: 'refuses', version: OLDEST },
])(
  'a leader that joined while a node of version $version was down $outcome newer kinds of writes',
  async ({ version }) => {
    await withMix([CURRENT, CURRENT, CURRENT, CURRENT, version], async (cluster) => {
      await cluster.set('n0', 'k0', VALUE)
      for (const nodeId of ['n4', 'n3']) await cluster.stop(nodeId)
      await cluster.wipe('n3')
      await cluster.start('n3')
      await cluster.formed(30_000)
      await lead(cluster, 'n3')
      const copy = () => cluster.copy('n3', 'k0', 'k1')
      if (version === CURRENT) await eventually('it is accepted', () => accepted(copy()))
      else await expect(copy()).rejects.toMatchObject(isRefused)
    })
  },
  TEST_TIMEOUT_MS,
)

test(
  'nodes that switch to the other release one by one, and back, keep their data and lose no write',
  async () => {
    await withMix([CURRENT, CURRENT, CURRENT], async (cluster) => {
      let written = 0
      for (const version of [NEXT, CURRENT]) {
        for (const nodeId of cluster.nodeIds) {
          await cluster.stop(nodeId)
          cluster.commandVersions.set(nodeId, version)
          await cluster.start(nodeId)
          await cluster.formed()
          expect(await cluster.set(nodeId, `k${written}`, nodeId)).toMatchObject({ ok: true })
          written++
        }
      }
      for (let at = 0; at < written; at++) expect(await cluster.get('n0', `k${at}`)).toBe(`n${at % 3}`)
    })
  },
  TEST_TIMEOUT_MS,
)
