// One node becomes three, five, three and one again under load, through the API and the command line, without losing a write.
import { writeFile } from 'node:fs/promises'
import { AcknowledgedWriter } from '../support/acknowledged-writer.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster, type ClusterLayout, type ClusterStatus } from '../support/nodes/process-cluster.ts'

/** Acknowledged writes between two changes, so that each change happens under load. */
const WRITES_BETWEEN = 50

/** The configuration of the first `nodeCount` nodes. */
function render(layout: ClusterLayout, nodeCount: number): string {
  const nodes = layout.nodes
    .slice(0, nodeCount)
    .map(
      ({ id, privatePort, publicPort, raftPort }) =>
        `  ${id}: { publicBinding: "127.0.0.1:${publicPort}", privateBinding: "127.0.0.1:${privatePort}", raftBinding: "127.0.0.1:${raftPort}" }\n`,
    )
  return `instanceSecret: ${layout.secret}\ndefaultLeader: node0\ninsiHome: ${layout.home}/data\nnodes:\n${nodes.join('')}`
}

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 5, render: (layout) => render(layout, 1) })
  cluster.start('node0')
  await cluster.ready(['node0'])
})
afterAll(() => cluster.destroy())

/** Runs insic with the root key; fails with its output if it exits with anything but 0. */
async function insic(...words: string[]): Promise<void> {
  const { code, stderr, stdout } = await cluster.insic('--root', ...words)
  if (code !== 0) throw new Error(`insic ${words.join(' ')} ended with ${String(code)}: ${stdout}${stderr}`)
}

async function lead(nodeId: string): Promise<void> {
  await eventually(`${nodeId} has led`, () => insic('cluster', 'transfer', nodeId).then(() => true))
}

/** On a busy machine there may be an election in between: the current leader then hands over first. */
async function remove(nodeId: string): Promise<void> {
  await eventually(`${nodeId} is removed`, async () => {
    const { leader, members } = await cluster.status('node0')
    if (leader !== null && !members.some((member) => member.node_id === nodeId)) return true
    await (leader === nodeId ? insic('cluster', 'transfer', 'node0') : insic('cluster', 'remove', nodeId))
    return undefined
  })
}

/** Waits until exactly these nodes vote and the leader hears from all of them. */
async function untilVoters(nodeIds: readonly string[]): Promise<ClusterStatus> {
  return eventually(`the voters are ${nodeIds.join(', ')}`, async () => {
    const status = await cluster.status('node0')
    const voters = status.members.filter(({ role }) => role === 'voter').map(({ node_id: id }) => id)
    return status.state === 'ok' && status.settled && voters.sort().join() === nodeIds.join() ? status : undefined
  })
}

test('scaling to 1, 3, 5, 3 and 1 members under load loses no acknowledged write', async () => {
  const targets = ['node0', 'node1', 'node2'].map((nodeId) => () => cluster.publicUrl(nodeId))
  const writer = new AcknowledgedWriter(targets, cluster.rootKey)
  try {
    await scale(writer)
  } finally {
    await writer.stop()
  }
  expect(writer.acknowledgedCount).toBeGreaterThan(6 * WRITES_BETWEEN)
  expect(await writer.lost([() => cluster.publicUrl('node0')])).toEqual([])
})

async function scale(writer: AcknowledgedWriter): Promise<void> {
  const moreWrites = async (): Promise<void> => {
    const before = writer.acknowledgedCount
    await eventually('writes go on', () => (writer.acknowledgedCount >= before + WRITES_BETWEEN ? true : undefined))
  }
  await moreWrites()

  await writeFile(cluster.configPath, render(cluster.layout, 5))
  for (const nodeId of ['node1', 'node2']) cluster.start(nodeId)
  await untilVoters(['node0', 'node1', 'node2'])
  await moreWrites()

  for (const nodeId of ['node3', 'node4']) cluster.start(nodeId)
  for (const nodeId of ['node3', 'node4']) {
    await eventually(`${nodeId} listens`, async () =>
      (await cluster.call(nodeId, '/livez', { private: true })).status === 200 ? true : undefined,
    )
    await insic('join', 'node0', nodeId)
  }
  await untilVoters(['node0', 'node1', 'node2', 'node3', 'node4'])
  await moreWrites()

  // The leader has to hand over first, so that one of the removed nodes has been the leader.
  await lead('node4')
  await moreWrites()
  await lead('node2')
  for (const nodeId of ['node4', 'node3']) {
    await remove(nodeId)
    expect(await cluster.end(nodeId, 'SIGTERM')).toEqual({ code: 0, signal: null })
  }
  await untilVoters(['node0', 'node1', 'node2'])
  await moreWrites()

  await lead('node0')
  for (const nodeId of ['node2', 'node1']) {
    await remove(nodeId)
    expect(await cluster.end(nodeId, 'SIGTERM')).toEqual({ code: 0, signal: null })
  }
  await untilVoters(['node0'])
  await moreWrites()
}
