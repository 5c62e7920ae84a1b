// What a cluster does while its disks are reported as full: real replicas with simulated free space. Small real disks are tested in
// test/observability.
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import { eventually } from '../../support/eventually.ts'
import { ReplicaCluster } from '../../support/nodes/replica-cluster.ts'

const REFUSED = { ok: false, code: 'DISK_FULL' }

let cluster: ReplicaCluster
let nowMs = 1_000_000
beforeEach(async () => {
  cluster = await ReplicaCluster.create(3)
  await cluster.startAll()
  await cluster.formed()
}, 60_000)
afterEach(() => cluster.destroy())

const remove = (key: string) =>
  ({ type: 'kv.delete', timeMs: nowMs++, space: 'value', entityId: 0, key: Buffer.from(key) }) as const

/** Resolves once a write of a new key through the node gets this response. */
const setAnswers = (nodeId: string, expected: object): Promise<true> =>
  eventually(`a new key through ${nodeId} is answered with ${JSON.stringify(expected)}`, async () => {
    const result = await cluster.set(nodeId, `new-${nowMs++}`, 'value')
    return Object.entries(expected).every(([name, value]) => Reflect.get(result, name) === value) || undefined
  })

test('new data is refused while most disks are low on space, deletes and reads continue, and writes resume automatically', async () => {
  await cluster.set('n0', 'old', 'value')
  for (const nodeId of ['n1', 'n2']) cluster.diskRooms.set(nodeId, 'short')
  for (const nodeId of cluster.nodeIds) await setAnswers(nodeId, REFUSED)
  const lastIndex = cluster.replica('n0').status().lastIndex
  for (const nodeId of cluster.nodeIds) {
    expect(await cluster.set(nodeId, 'new', 'value')).toEqual(REFUSED)
    expect(await cluster.get(nodeId, 'old')).toBe('value')
  }
  expect(cluster.replica('n0').status().lastIndex).toBe(lastIndex)
  expect(await cluster.set('n0', 'old', 'less')).toMatchObject({ ok: true })
  // Everything that a node proposes at once travels together, and each command has its own result.
  const replica = cluster.replica('n1')
  const set = { ...remove('new'), type: 'kv.set', value: Buffer.from('1'), ttlMs: 0 } as const
  const commands = [remove('old'), set, remove('other')]
  const results = await Promise.all(commands.map((command) => replica.propose(encodeCommand(command))))
  expect(results).toMatchObject([{ ok: true }, REFUSED, { ok: true }])
  cluster.diskRooms.set('n1', 'ample')
  for (const nodeId of cluster.nodeIds) await setAnswers(nodeId, { ok: true })
}, 60_000)

test('a leader that is the only node low on space hands over, and does not become the leader again', async () => {
  const leader = await cluster.formed()
  cluster.diskRooms.set(leader, 'short')
  const next = await eventually('another node leads', async () => {
    const now = await cluster.formed()
    return now === leader ? undefined : now
  })
  expect(await cluster.set(leader, 'new', next)).toMatchObject({ ok: true })
}, 60_000)

test('a follower whose disk is full remains a member, does not hold up the others, and catches up once it has space', async () => {
  const leader = await cluster.formed()
  const follower = cluster.nodeIds.find((nodeId) => nodeId !== leader) ?? ''
  cluster.diskRooms.set(follower, 'full')
  const { lastIndex } = cluster.replica(follower).status()
  for (let count = 0; count < 50; count += 1) {
    expect(await cluster.set(leader, `k${count}`, 'value')).toMatchObject({ ok: true })
  }
  expect(cluster.replica(follower).status()).toMatchObject({ lastIndex, role: 'follower' })
  expect(cluster.replica(leader).status()).toMatchObject({ role: 'leader' })
  cluster.diskRooms.delete(follower)
  expect(await cluster.get(follower, 'k49')).toBe('value')
}, 60_000)
