// Nodes of two releases in one cluster, where the newer one knows commands that the older one cannot apply.
import { PEER_COMMAND_VERSION_MIN as OLDEST } from '../../../src/replication/membership/command-versions.ts'
import { COMMAND_VERSION as CURRENT } from '../../../src/state/commands/command-codec.ts'
import type { SimNode } from '../world/sim-node.ts'
import { configure, NEXT_COMMAND_VERSION as NEXT, ScenarioCluster, statusOf } from './scenario-cluster.ts'

const OK = { ok: true }
const REFUSED = { code: 'UPGRADE_PENDING' }
const OPTIONS = { logEntriesMax: 30, logRetainedEntries: 5, snapshotChunkSizeBytes: 1_024 }
/** Long enough for all nodes to hear about each other's versions. */
const NEWS_MS = 2_000

let cluster: ScenarioCluster

async function start(...versions: readonly number[]): Promise<[SimNode, SimNode, SimNode]> {
  cluster = new ScenarioCluster(versions.length, OPTIONS)
  await cluster.without(...cluster.nodes)
  for (const [at, commandVersion] of versions.entries()) configure(cluster.node(at), { commandVersion })
  await cluster.start(...cluster.nodes)
  await cluster.settled()
  return [cluster.node(0), cluster.node(1), cluster.node(2)]
}

async function restart(node: SimNode, commandVersion: number): Promise<void> {
  await cluster.stop(node)
  configure(node, { commandVersion })
  await cluster.start(node)
  await cluster.settled()
}

/** Stops `away`, and writes until the log of the leader no longer has what it needs. Then it has to get a snapshot. */
async function expectSnapshot(leader: SimNode, away: SimNode, isWiped: boolean): Promise<void> {
  await cluster.lead(leader)
  const { lastIndex } = statusOf(away)
  await cluster.stop(away)
  if (isWiped) away.wipe()
  await cluster.set(leader, 'missed', 'v')
  const writing = cluster.clock.every(20, () => cluster.write())
  await cluster.until('the log is cut', () => (leader.log?.firstIndex ?? 0) > lastIndex + 10)
  writing.cancel()
  await cluster.start(away)
  await cluster.settled()
  expect(await cluster.get(away, 'missed')).toBe('v')
  expect(away.state?.installedSnapshot?.index).toBeGreaterThan(lastIndex)
}

describe.each([
  { other: 'an older node', versions: [NEXT, NEXT, CURRENT] },
  { other: 'a newer node', versions: [CURRENT, CURRENT, NEXT] },
])('$other among two others', ({ versions }) => {
  test('votes: with one of the others away it completes the majority, and it can lead', async () => {
    const [first, second, other] = await start(...versions)
    await cluster.lead(other)
    expect(await cluster.set(first, 'k', 'led by the other')).toMatchObject(OK)
    await cluster.stop(second)
    expect(await cluster.set(other, 'k', 'of two')).toMatchObject(OK)
    await cluster.lead(first)
    expect(await cluster.get(other, 'k')).toBe('of two')
  })

  test('writes of a kind that one does not know are refused through each node, whichever leads, and others are not', async () => {
    const [first, , other] = await start(...versions)
    for (const leader of [other, first]) {
      await cluster.lead(leader)
      for (const node of cluster.nodes) {
        const writes = [undefined, NEXT, undefined].map((one) =>
          cluster.propose(node, cluster.setCommand('k', 'v'), one),
        )
        const outcomes = await cluster.finish(Promise.allSettled(writes))
        expect(outcomes).toMatchObject([{ value: OK }, { reason: REFUSED }, { value: OK }])
      }
    }
  })

  test('joins with an empty disk from a snapshot of the others, and sends them its own when it leads', async () => {
    const [first, second, other] = await start(...versions)
    await expectSnapshot(first, other, true)
    await expect(cluster.set(first, 'k', 'v', NEXT)).rejects.toMatchObject(REFUSED)
    await expectSnapshot(other, second, false)
  })
})

test('a newer kind of write is refused until the last node has the newer release, and accepted from then on', async () => {
  const nodes = await start(OLDEST, OLDEST, OLDEST)
  for (const node of nodes) {
    for (const through of nodes) await expect(cluster.set(through, 'no', 'v', CURRENT)).rejects.toMatchObject(REFUSED)
    await restart(node, CURRENT)
  }
  await cluster.clock.run(NEWS_MS)
  for (const node of nodes) expect(await cluster.set(node, node.nodeId, 'v', CURRENT)).toMatchObject(OK)
  for (const node of nodes) {
    for (const { nodeId } of nodes) expect(await cluster.get(node, nodeId)).toBe('v')
    expect(await cluster.get(node, 'no')).toBeUndefined()
  }
})

test('newer kinds of writes are accepted while a node is down, even if the others have been restarted since', async () => {
  const [first, second, down] = await start(CURRENT, CURRENT, CURRENT)
  const expectAccepted = async (): Promise<void> => {
    for (const node of [first, second]) {
      await cluster.lead(node)
      expect(await cluster.set(node, 'k', 'v', CURRENT)).toMatchObject(OK)
    }
  }
  await cluster.clock.run(NEWS_MS)
  await expectAccepted()
  await cluster.stop(down)
  for (const node of [first, second]) await restart(node, CURRENT)
  await expectAccepted()
})

test.each([
  [CURRENT, { value: OK }],
  [OLDEST, { reason: REFUSED }],
])(
  'a leader that joined while a node of version %d was down answers a newer kind of write: %j',
  async (version, outcome) => {
    const [, , node] = await start(CURRENT, CURRENT, CURRENT, CURRENT, version)
    await cluster.stop(cluster.node(4), node)
    node.wipe()
    await cluster.start(node)
    await cluster.lead(node)
    await cluster.clock.run(NEWS_MS)
    expect(await Promise.allSettled([cluster.set(node, 'k', 'v', CURRENT)])).toMatchObject([outcome])
  },
)

test('nodes that switch to the other release one by one, and back, keep their data and lose no write', async () => {
  const nodes = await start(CURRENT, CURRENT, CURRENT)
  const steps = [NEXT, CURRENT].flatMap((version) => nodes.map((node) => ({ version, node })))
  for (const [at, { node, version }] of steps.entries()) {
    await restart(node, version)
    expect(await cluster.set(node, `k${at}`, node.nodeId)).toMatchObject(OK)
  }
  for (const [at, { node }] of steps.entries()) expect(await cluster.get(nodes[0], `k${at}`)).toBe(node.nodeId)
})

test('a node that cannot apply a command stops, with instructions', async () => {
  // Members that lie: the state machine of this release does not know that version.
  const [node] = await start(NEXT, NEXT, NEXT)
  await cluster.clock.run(NEWS_MS)
  await expect(cluster.set(node, 'k', 'v', NEXT)).rejects.toThrow(
    /^n\d failed: .*Start the node with the same release as the other nodes/,
  )
})
