// Members whose data directory is not what the cluster expects: removed, divergent and duplicate ones.
import { must } from '../../src/base/assert.ts'
import { APPLIED_KEY, decodeAppliedPoint, encodeAppliedPoint } from '../../src/state/meta-records.ts'
import { STATE_HASH_INTERVAL } from '../../src/state/state-hash.ts'
import { eventually } from '../support/eventually.ts'
import { NEXT_COMMAND_VERSION, ReplicaCluster } from '../support/nodes/replica-cluster.ts'

async function withCluster(nodeCount: number, work: (cluster: ReplicaCluster) => Promise<void>): Promise<void> {
  const cluster = await ReplicaCluster.create(nodeCount, { leaderWaitMs: 1_000, readTimeoutMs: 1_000 })
  try {
    await cluster.startAll()
    await cluster.formed()
    await work(cluster)
  } finally {
    await cluster.destroy()
  }
}

function followerOf(cluster: ReplicaCluster, leader: string): string {
  return must(
    cluster.nodeIds.find((nodeId) => nodeId !== leader),
    'there are followers',
  )
}

test('a removed member that comes back is told so, serves nothing and does not disturb the others', async () => {
  await withCluster(3, async (cluster) => {
    const node = followerOf(cluster, await cluster.formed())
    await cluster.stop(node)
    await cluster.setAside(node)
    await cluster.start(node)
    const leader = await cluster.formed(30_000)
    const { term } = cluster.replica(leader).status()
    await cluster.stop(node)
    await cluster.restore(node)

    await cluster.start(node)
    await eventually('the removed member says what happened to it', () =>
      cluster.lines.find(({ level, message }) => level === 'error' && message.includes('was removed')),
    )
    await expect(cluster.get(node, 'k')).rejects.toMatchObject({ code: 'NO_LEADER' })
    await expect(cluster.set(node, 'k', 'v')).rejects.toMatchObject({ code: 'NO_LEADER' })
    expect(await cluster.set(leader, 'k', 'v')).toMatchObject({ ok: true })
    expect(cluster.replica(leader).status()).toMatchObject({ role: 'leader', term })
  })
}, 90_000)

test('a member that is asked to remove itself says when that is done', async () => {
  await withCluster(3, async (cluster) => {
    const node = followerOf(cluster, await cluster.formed())
    // Once this is committed, so are the changes that made the nodes members.
    expect(await cluster.set(node, 'k', 'v')).toMatchObject({ ok: true })
    const step = { type: 'remove', nodeId: node, incarnation: null, force: false } as const
    expect(await cluster.replica(node).admin.step(step, false)).toMatchObject({ changed: true })
  })
}, 90_000)

/** Makes a stopped node remember a different hash than the others, as if it had applied something else. */
async function diverge(cluster: ReplicaCluster, node: string): Promise<void> {
  await cluster.tamper(node, async (store) => {
    const point = decodeAppliedPoint(must(store.get(APPLIED_KEY), 'the state has applied something'))
    const value = encodeAppliedPoint({ ...point, stateHash: (point.stateHash ^ 1) >>> 0 })
    await store.batch([{ type: 'put', key: APPLIED_KEY, value }], { sync: true })
  })
}

test.each(['follower', 'leader'])(
  'a %s whose state differs quarantines itself permanently, the others continue, and it returns with an empty disk',
  async (role) => {
    await withCluster(3, async (cluster) => {
      const node = followerOf(cluster, await cluster.formed())
      await cluster.stop(node)
      await diverge(cluster, node)
      await cluster.start(node)
      await cluster.formed()
      if (role === 'leader') {
        await eventually('it leads', () => {
          if (cluster.replica(node).status().role === 'leader') return true
          const { leader } = cluster.replica(node).status()
          if (leader !== null)
            cluster
              .replica(leader.nodeId)
              .tell((raft) => raft.transferLeadership(cluster.replica(node).status().memberId))
          return undefined
        })
      }
      const others = cluster.nodeIds.filter((nodeId) => nodeId !== node)
      await Promise.all(
        Array.from({ length: 2 * STATE_HASH_INTERVAL }, (_, key) =>
          // The outcome of requests that are in progress when a leader steps down is uncertain.
          cluster.set(must(others[key % 2], 'there are two'), `k${key}`, 'v').catch(() => null),
        ),
      )
      const reason = await eventually(
        'the node is quarantined',
        () => cluster.replica(node).status().quarantined ?? undefined,
      )
      expect(reason).toContain('delete its data directory')
      await eventually('it is no longer a member', () =>
        cluster.replica(node).status().role === 'joining' ? true : undefined,
      )
      for (const other of others) {
        await eventually('the others go on', async () => (await cluster.set(other, 'k', other)).ok || undefined)
        expect(cluster.replica(other).status().quarantined).toBeNull()
      }

      await cluster.stop(node)
      await cluster.start(node)
      expect(cluster.replica(node).status()).toMatchObject({ quarantined: reason, role: 'joining', leader: null })
      await expect(cluster.set(node, 'k', 'v')).rejects.toMatchObject({ code: 'NODE_QUARANTINED' })
      await expect(cluster.get(node, 'k')).rejects.toMatchObject({ code: 'NODE_QUARANTINED' })

      await cluster.stop(node)
      await cluster.wipe(node)
      await cluster.start(node)
      await cluster.formed(30_000)
      expect(await cluster.get(node, 'k')).toBe(others[1])
    })
  },
  60_000,
)

test('a second node with the name of a running one is not admitted', async () => {
  await withCluster(3, async (cluster) => {
    const leader = await cluster.formed()
    const twin = await ReplicaCluster.create(3, {
      peers: cluster.nodeIds.map((nodeId) => ({ nodeId, raftAddress: cluster.addressOf(nodeId) })),
      mayBootstrap: false,
    })
    try {
      await twin.start(followerOf(cluster, leader))
      await eventually('the twin is refused', () =>
        twin.lines.find(({ fields }) => fields['reason'] === 'duplicate_node'),
      )
      const { obstacle, role } = twin.replica(followerOf(cluster, leader)).status()
      expect(role).toBe('joining')
      expect(obstacle).toContain(`another ${followerOf(cluster, leader)} is running with a different disk`)
      expect(cluster.replica(leader).raftStatus()?.membership.members).toHaveLength(3)
    } finally {
      await twin.destroy()
    }
  })
}, 60_000)

test('a data directory with data but without its identity is refused', async () => {
  await withCluster(1, async (cluster) => {
    await cluster.set('n0', 'k', 'v')
    await cluster.stop('n0')
    await cluster.removeIdentity('n0')
    await expect(cluster.start('n0')).rejects.toMatchObject({ code: 'IDENTITY_CORRUPT' })
  })
}, 30_000)

describe('a command of a newer release', () => {
  test('is refused while a member does not know it, and other commands are not', async () => {
    await withCluster(3, async (cluster) => {
      const leader = await cluster.formed()
      const follower = followerOf(cluster, leader)
      for (const node of [leader, follower]) {
        const writes = [cluster.set(node, 'a', 'v'), cluster.setNewer(node, 'b'), cluster.set(node, 'c', 'v')]
        expect(await Promise.allSettled(writes)).toMatchObject([
          { status: 'fulfilled', value: { ok: true } },
          { status: 'rejected', reason: { code: 'UPGRADE_PENDING' } },
          { status: 'fulfilled', value: { ok: true } },
        ])
      }
      for (const node of cluster.nodeIds) expect(cluster.failure(node)).toBeNull()
    })
  }, 60_000)

  test('stops a node that cannot apply it, with instructions', async () => {
    await withCluster(3, async (cluster) => {
      for (const node of cluster.nodeIds) await cluster.stop(node)
      // Members that lie: the state machine of this release does not know that version.
      for (const node of cluster.nodeIds) cluster.commandVersions.set(node, NEXT_COMMAND_VERSION)
      await cluster.startAll()
      const leader = await cluster.formed()
      await cluster.set(leader, 'k', 'v')
      await cluster.setNewer(leader, 'k').catch(() => null)
      for (const node of cluster.nodeIds) {
        const failure = await eventually('it stops', () => cluster.failure(node) ?? undefined)
        expect(failure).toMatchObject({
          code: 'COMMAND_UNKNOWN',
          message: expect.stringContaining('Start the node with the same release as the other nodes'),
        })
      }
    })
  }, 60_000)
})
