// Tests nodes with wrong wall clocks. The cluster time follows the majority, so a single wrong clock must not make data expire.
import { encodeCommand } from '../../src/state/commands/command-codec.ts'
import { ROOT_TENANT_ID } from '../../src/state/commands/commands.ts'
import { PlainCluster } from './plain-cluster.ts'
import type { SimNode } from './world/sim-node.ts'
import { sampled } from '../support/run-count.ts'

const HOUR_MS = 3_600_000
const MINUTE_MS = 60_000
const KEY = Buffer.from('lock')

/** Sets a key through `node`, and retries until that succeeds. */
async function set(cluster: PlainCluster, node: SimNode, ttlMs: number, key = KEY): Promise<void> {
  let isDone = false
  const on = { timeMs: node.nowMs, space: 'value', tenantId: ROOT_TENANT_ID, key } as const
  const attempt = (): void => {
    const bytes = encodeCommand({ type: 'kv.set', ...on, value: key, ttlMs })
    node.replica?.propose(bytes).then(
      () => (isDone = true),
      () => cluster.clock.after(100, attempt),
    )
  }
  attempt()
  await cluster.until('the key is written', () => isDone)
}

/** Returns for each node whether a read would find the key. */
const found = ({ nodes }: PlainCluster): boolean[] =>
  nodes.map((node) => node.state?.reader.get('value', ROOT_TENANT_ID, KEY, node.nowMs) !== undefined)

async function start(skewsMs: readonly number[]): Promise<PlainCluster> {
  const cluster = new PlainCluster(1, 3)
  await cluster.formed()
  await restart(cluster, skewsMs)
  return cluster
}

async function restart(cluster: PlainCluster, skewsMs: readonly number[]): Promise<void> {
  for (const node of cluster.nodes) node.crash()
  cluster.nodes.forEach((node, at) => {
    node.clockSkewMs = skewsMs[at] ?? 0
    node.start()
  })
  await cluster.formed()
}

test.each(sampled(['leader', 'follower']))(
  'a %s whose clock is an hour ahead does not make data expire',
  async (role) => {
    const cluster = await start([0, 0, 0])
    await set(cluster, cluster.pick('follower'), 2 * MINUTE_MS)
    const wrong = cluster.pick(role)
    wrong.crash()
    wrong.clockSkewMs = HOUR_MS
    wrong.start()
    await cluster.formed()
    if (role === 'leader') {
      await cluster.until('it leads again', () => {
        cluster.nodes
          .find((node) => node.role === 'leader')
          ?.replica?.tell((raft) => raft.transferLeadership(wrong.memberId ?? ''))
        return wrong.role === 'leader'
      })
    }
    await set(cluster, wrong, 0, Buffer.from('unrelated'))
    await cluster.clock.run(MINUTE_MS)
    expect(found(cluster)).toEqual([true, true, true])
    await cluster.clock.run(1.2 * MINUTE_MS)
    expect(found(cluster)).toEqual([false, false, false])
  },
)

test('expired data remains expired when everything restarts with clocks that were set back', async () => {
  const cluster = await start([0, 0, 0])
  await set(cluster, cluster.pick('follower'), 10_000)
  await cluster.clock.run(12_000)
  expect(found(cluster)).toEqual([false, false, false])
  await restart(cluster, [-HOUR_MS, -HOUR_MS, -HOUR_MS])
  // Long enough for every node to replay its log, but much shorter than the TTL.
  await cluster.clock.run(1_000)
  expect(found(cluster)).toEqual([false, false, false])
})

test('a TTL also elapses while every node is down', async () => {
  const cluster = await start([0, 0, 0])
  await set(cluster, cluster.pick('follower'), 10 * MINUTE_MS)
  for (const node of cluster.nodes) node.crash()
  await cluster.clock.run(11 * MINUTE_MS)
  await restart(cluster, [0, 0, 0])
  await cluster.until('the key is gone', () => found(cluster).every((isThere) => !isThere))
})
