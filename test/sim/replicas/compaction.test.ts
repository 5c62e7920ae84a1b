// A compaction of the whole cluster, with the real log on simulated disks.
import { must } from '../../../src/base/assert.ts'
import { delay } from '../../../src/base/clock.ts'
import type { CompactionProgress } from '../../../src/contract/cluster-view.ts'
import { requireRoom } from '../../../src/services/maintenance/compaction/node-steps.ts'
import type { StepsDeps } from '../../../src/services/maintenance/compaction/node-steps.ts'
import { ROOT_REQUESTER } from '../../../src/services/requests/idempotency.ts'
import { roomToRewrite } from '../../../src/storage/disk-space.ts'
import { runCount } from '../../support/run-count.ts'
import type { SimNode } from '../world/sim-node.ts'
import { ScenarioCluster, statusOf } from './scenario-cluster.ts'

const SECRET = 'the value that was overwritten'
const servicesOf = (node: SimNode) => must(node.services, 'it runs')

let cluster: ScenarioCluster
const holders = () =>
  cluster.nodes.filter(({ disk }) => [...disk.files.snapshot().values()].some((file) => file.includes(SECRET)))

async function withSecret(seed = 1): Promise<[SimNode, SimNode, SimNode]> {
  cluster = new ScenarioCluster(3, { logEntriesMax: 100_000, logSizeBytesMax: 2 ** 30 }, seed)
  const [leader] = await cluster.settled()
  for (const value of [SECRET, 'new']) await cluster.set(leader, 'key', value)
  const nodes = await cluster.settled()
  expect(holders()).toHaveLength(3)
  return nodes
}

/** Resolves with `done`, or with the error's message. */
async function compact(node: SimNode, onProgress?: (progress: CompactionProgress) => unknown, ignoresArchive = false) {
  try {
    for await (const progress of servicesOf(node).compaction.compact(ignoresArchive)) await onProgress?.(progress)
    return 'done'
  } catch (error) {
    return (error as Error).message
  }
}

test('it takes one node at a time, the leader last, and no follower needs a snapshot', async () => {
  const [leader, one, other] = await withSecret()
  const { term } = statusOf(leader)
  cluster.clock.every(20, () => void cluster.propose(one, cluster.setCommand('busy', 'value')))
  const counts: [string | undefined, number][] = []
  const note = ({ nodeId, state }: CompactionProgress) =>
    state === 'node_done' && counts.push([nodeId, holders().length])
  expect(await cluster.finish(compact(one, note))).toBe('done')
  expect(counts).toEqual([one, other, leader].map(({ nodeId }, at) => [nodeId, 2 - at]))
  expect(statusOf(leader).term).toBe(term)
  expect(cluster.nodes.map(({ state }) => state?.installedSnapshot)).toEqual([null, null, null])
})

test('a leader that pauses while it is compacted stays the leader', async () => {
  const [leader, follower] = await withSecret()
  const { term } = statusOf(leader)
  let pause: Promise<void> | undefined
  const pauseOnce = ({ nodeId }: CompactionProgress) => {
    if (nodeId !== leader.nodeId || pause !== undefined) return
    leader.pause()
    pause = delay(cluster.clock, 1_000).then(() => leader.resume())
  }
  expect(await cluster.finish(compact(follower, pauseOnce))).toBe('done')
  expect([pause !== undefined, statusOf(leader).term]).toEqual([true, term])
})

test('it waits for a restore, whose hidden copy can hold the data of a deleted tenant', async () => {
  const [leader, follower] = await withSecret()
  const { tenants, proposer } = servicesOf(leader)
  const { tenantId } = await cluster.finish(tenants.beginRestore('shop', ROOT_REQUESTER))
  const hasCopy = () => cluster.nodes.map(({ state }) => state?.reader.tenant(tenantId) !== undefined)
  let failure: Promise<unknown> | undefined
  const failRestore = ({ text }: CompactionProgress) => {
    if (text.includes('restore'))
      failure ??= proposer.apply({ type: 'restore.end', timeMs: 0, tenantId, ending: { type: 'discard' } })
  }
  expect(await cluster.finish(compact(follower, failRestore))).toBe('done')
  expect(hasCopy()).toEqual([false, false, false])
})

test('a second compaction ends the first', async () => {
  const [leader, follower] = await withSecret()
  let second: Promise<string> | undefined
  const first = compact(leader, () => void (second ??= compact(follower)))
  expect(await cluster.finish(first)).toMatch(/another compaction has begun/)
  expect(await cluster.finish(must(second, 'it has begun'))).toBe('done')
})

test('the log stays until it is archived, also if the archiver now reaches only one node', async () => {
  const [leader, follower] = await withSecret()
  servicesOf(follower).logFeed.keepAfter(1)
  const report = (through: number) => (servicesOf(leader).logFeed.archiver = { through, problem: null, atMs: 0 })
  report(1)
  const stalled = compact(leader)
  for (let round = 0; round < 6; round += 1) await cluster.finish(delay(cluster.clock, 10_000))
  expect(await cluster.finish(stalled)).toMatch(/its log is not archived/)
  expect(holders()).toHaveLength(3)
  expect(await cluster.finish(compact(leader, () => report(statusOf(leader).appliedIndex)))).toBe('done')
  expect(holders()).toHaveLength(0)
  expect(await cluster.finish(compact(leader, undefined, true))).toBe('done')
})

test('a disk needs room for the tables that are rewritten, besides its reserve', async () => {
  const withFree = (freeMib: number) =>
    requireRoom({
      dataDirectory: {
        roomToRewrite: async (tablesBytes) =>
          roomToRewrite({ freeBytes: freeMib * 2 ** 20, sizeBytes: 10 * 2 ** 30 }, tablesBytes),
      },
      snapshots: { loaded: { store: { figures: () => ({ tablesSizeBytes: 9 * 2 ** 30 }) } } },
    } as StepsDeps)
  await expect(withFree(500)).rejects.toThrow('its disk has 500 MiB free, and needs 522 MiB')
  await withFree(522)
})

test('with a power cut at any moment, it loses no write, and only succeeds if the data is gone', async () => {
  const outcomes = new Set<boolean>()
  for (let seed = 1; seed <= runCount(150); seed += 1) {
    const nodes = await withSecret(seed)
    const [asked, victim] = [must(nodes[seed % 3], 'it exists'), must(nodes[(seed + 1 + (seed % 2)) % 3], 'it exists')]
    const acknowledged: string[] = []
    const writing = cluster.clock.every(50, () => {
      const key = `key${cluster.clock.monotonicMs()}`
      cluster.propose(asked, cluster.setCommand(key, key)).then(
        () => acknowledged.push(key),
        () => {},
      )
    })
    const outcome = compact(asked)
    await cluster.finish(delay(cluster.clock, (seed * 137) % 2_000))
    victim.crash()
    await cluster.start(victim)
    const isDone = (await cluster.finish(outcome)) === 'done'
    outcomes.add(isDone)
    writing.cancel()
    await cluster.settled()
    if (!isDone) expect([seed, await cluster.finish(compact(asked))]).toEqual([seed, 'done'])
    expect([seed, holders().length]).toEqual([seed, 0])
    for (const key of acknowledged) expect(await cluster.get(victim, key)).toBe(key)
  }
  expect(outcomes.size).toBe(2)
})
