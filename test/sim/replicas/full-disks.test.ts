// What a cluster does while its disks are full. Small real disks are tested in test/observability.
import { diskThresholds } from '../../../src/storage/disk-space.ts'
import type { SimNode } from '../world/sim-node.ts'
import { ScenarioCluster, statusOf } from './scenario-cluster.ts'

const OK = { ok: true }
const REFUSED = { ok: false, code: 'DISK_FULL' }

let cluster: ScenarioCluster
beforeEach(() => {
  cluster = new ScenarioCluster(3)
})

async function fill(room: 'short' | 'full', ...nodes: readonly SimNode[]): Promise<void> {
  for (const { disk } of nodes) {
    const { compactionBytes, shortBytes } = diskThresholds(disk.sizeBytes)
    disk.fill(room === 'short' ? Math.floor(0.9 * shortBytes) : Math.floor(compactionBytes / 2))
  }
  await cluster.until('they notice it', () => nodes.every((node) => statusOf(node).diskRoom === room))
}

const untilFull = (areFull: boolean): Promise<void> =>
  cluster.until('all nodes know it', () => cluster.nodes.every((node) => statusOf(node).areDisksFull === areFull))

test('new data is refused while most disks are low on space, deletes and reads continue, and writes resume automatically', async () => {
  const [leader, one, other] = await cluster.settled()
  await cluster.set(leader, 'old', 'value')
  await fill('short', one, other)
  await untilFull(true)
  for (const node of cluster.nodes) {
    expect(await cluster.set(node, 'refused', 'value')).toEqual(REFUSED)
    expect(await cluster.get(node, 'old')).toBe('value')
  }
  const entries = leader.log?.entries(1, statusOf(leader).lastIndex + 1, Infinity) ?? []
  const isLogged = (key: string): boolean => entries.some(({ data }) => Buffer.from(data).includes(key))
  expect([isLogged('old'), isLogged('refused')]).toEqual([true, false])
  expect(await cluster.set(leader, 'old', 'less')).toMatchObject(OK)
  // Everything that a node proposes at once travels together, and each command has its own result.
  const remove = (key: string) => ({ type: 'kv.delete', ...cluster.target(key) }) as const
  const commands = [remove('old'), cluster.setCommand('new', '1'), remove('other')]
  const results = Promise.all(commands.map((command) => cluster.propose(one, command)))
  expect(await cluster.finish(results)).toMatchObject([OK, REFUSED, OK])
  one.disk.clear()
  await untilFull(false)
  for (const node of cluster.nodes) expect(await cluster.set(node, node.nodeId, 'value')).toMatchObject(OK)
})

test('a leader that is the only node low on space hands over, and does not become the leader again', async () => {
  const [leader, ...others] = await cluster.settled()
  await fill('short', leader)
  await cluster.until('another node leads', () => others.some(({ role }) => role === 'leader'))
  expect(await cluster.set(leader, 'new', 'value')).toMatchObject(OK)
  expect(await cluster.clock.run(5_000, () => leader.role === 'leader')).toBe(false)
})

test('a follower whose disk is full remains a member, does not hold up the others, and catches up once it has space', async () => {
  const [leader, follower] = await cluster.settled()
  await fill('full', follower)
  const { lastIndex } = statusOf(follower)
  for (let count = 0; count < 50; count += 1) expect(await cluster.set(leader, `k${count}`, 'value')).toMatchObject(OK)
  expect(statusOf(follower)).toMatchObject({ lastIndex, role: 'follower' })
  expect(leader.role).toBe('leader')
  follower.disk.clear()
  expect(await cluster.get(follower, 'k49')).toBe('value')
})
