// Large collections on three real processes, through a snapshot, a restart and kill -9.
import { eventually } from '../../support/eventually.ts'
import { MEMBERS, expectCollections, storeCollections, strayBytes } from '../../support/large-collections.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { story } from '../../support/story.ts'

const step = story()

let cluster: ProcessCluster
beforeAll(async () => {
  const extraYaml = 'raft: { logEntriesMax: 100, logRetainedEntries: 0 }\n'
  cluster = await ProcessCluster.running(3, { hasRedis: true, extraYaml })
  await cluster.chooseCache()
  await storeCollections(cluster.redis('node0'))
})
afterAll(() => cluster.destroy())

async function restartAll(signal: NodeJS.Signals): Promise<void> {
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.end(nodeId, signal)))
  cluster.startAll()
  await cluster.ready()
}

step('a follower installs a snapshot while a thread has its store open, and then reads the new pages', async () => {
  const leader = await cluster.leader()
  const [away = ''] = cluster.nodeIds.filter((nodeId) => nodeId !== leader)
  const writer = cluster.redis(leader)
  await expectCollections(cluster.redis(away), [1, 0])
  const printedCount = cluster.output(away).length
  cluster.process(away)?.kill('SIGSTOP')
  try {
    // More entries than can wait in its connection.
    for (let count = 0; count < 100; count += 1) expect(await writer.send('SET', 'filler', count)).toBe('OK')
    expect(await writer.send('RPUSH', 'later', ...MEMBERS)).toBe(MEMBERS.length)
    // While the follower counts as active, a truncation stops at its last entry. Another may already be under way. The third is final.
    const truncationCount = (): number => cluster.output(leader).split('truncated the log').length
    const expectedCount = truncationCount() + 3
    while (truncationCount() < expectedCount) expect(await writer.send('SET', 'filler', 0)).toBe('OK')
  } finally {
    cluster.process(away)?.kill('SIGCONT')
  }
  await eventually(
    'it has a snapshot',
    () => cluster.output(away).includes('installed a snapshot', printedCount) || undefined,
  )
  await cluster.ready()
  const reader = cluster.redis(away)
  expect(await reader.line('LRANGE later 0 -1')).toEqual(MEMBERS)
  await expectCollections(reader)
})

step('all nodes have them after they were stopped in an orderly way, also in the cache', async () => {
  await restartAll('SIGTERM')
  await Promise.all(cluster.nodeIds.map((nodeId) => expectCollections(cluster.redis(nodeId))))
})

step(
  'after all nodes were killed, durable ones are whole, and the pages of a deleted one are still removed',
  async () => {
    expect(await cluster.redis('node0').line('DEL later')).toBe(1)
    await restartAll('SIGKILL')
    const client = cluster.redis('node1')
    await expectCollections(client, [0])
    await eventually('the pages are gone', async () => (await strayBytes(client)) === 0 || undefined)
  },
)
