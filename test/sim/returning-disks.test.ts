// A member returns with an old copy of its disk while another member is down. Writes that it acknowledged since then must not be lost.
import { must } from '../../src/base/assert.ts'
import { ReturningMembers } from '../../src/replication/identity/rolled-back-disks.ts'
import { PlainCluster } from './plain-cluster.ts'
import { replaceMethod } from './replace-method.ts'
import type { SimNode } from './world/sim-node.ts'
import { replaceData } from './world/sim-repair.ts'
import { runCount } from '../support/run-count.ts'

const SEEDS = runCount(10)
const WRITES = 20
const WAIT_MS = 3_000

const appliedAt = (node: SimNode): number => node.replica?.status().appliedIndex ?? 0

/** Writes until each of `nodes` has applied `count` more entries. */
async function write(cluster: PlainCluster, nodes: readonly SimNode[], count: number): Promise<void> {
  const goal = Math.max(...nodes.map(appliedAt)) + count
  const timer = cluster.clock.every(20, () => cluster.write())
  await cluster.until('the writes are applied', () => nodes.every((node) => appliedAt(node) >= goal))
  timer.cancel()
}

async function goBack(seed: number): Promise<void> {
  const cluster = new PlainCluster(seed, 3)
  const { clock, nodes } = cluster
  await cluster.formed()
  const leader = cluster.pick('leader')
  const [node, away] = nodes.filter((other) => other !== leader)
  const returning = must(node, 'there are two followers')
  const absent = must(away, 'there are two followers')
  returning.crash()
  const copy = await returning.copyDisk()
  returning.start()
  await cluster.formed()
  await write(cluster, nodes, WRITES)

  // Give the members enough time to learn about the restart of the others, even if messages are lost.
  await clock.run(WAIT_MS)

  // Only the leader and the returning member have the next writes.
  absent.crash()
  await write(cluster, [leader, returning], WRITES)
  leader.crash()
  returning.crash()
  returning.onQuarantined = () => undefined
  returning.putDisk(copy)
  returning.start()
  absent.start()
  // These two nodes are a majority, but they are missing committed entries, so they must wait for the leader.
  await clock.run(WAIT_MS)
  leader.start()
  const isQuarantined = (): boolean => (returning.replica?.status().quarantined ?? null) !== null
  await cluster.until('the old copy of the disk is detected', isQuarantined)

  await replaceData(returning, 'member')
  returning.start()
  await cluster.formed()
  await write(cluster, nodes, WRITES)
  await cluster.until('it is repaired', () => returning.replica?.isRepairing === false)
}

test('nothing committed is lost, and the member is replaced', async () => {
  for (let seed = 1; seed <= SEEDS; seed++) await goBack(seed)
})

test('if members did not record the restarts of others, writes would be lost', async () => {
  const undo = replaceMethod(ReturningMembers.prototype, 'whenCounted', () => (_, deliver) => deliver())
  try {
    await expect(goBack(1)).rejects.toThrow('without the committed entry')
  } finally {
    undo()
  }
})
