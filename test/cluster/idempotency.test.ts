// Real processes: clients repeat writes with the same Idempotency-Key through all nodes, even while the leader is killed.
import { eventually } from '../support/eventually.ts'
import { connect } from '../../src/client/client.ts'
import { newIdempotencyKey } from '../../src/client/transport/idempotency-key.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import type { Answer } from '../support/nodes/process-cluster.ts'

const BUMP = '/db/api/v1/bump'
const CLIENTS = 8
const BUMPS_PER_CLIENT = 60

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
})
afterAll(() => cluster.destroy())

const requestOf = (key: string, idempotencyKey: string) => ({
  body: { key, value: '1' },
  headers: { 'Idempotency-Key': idempotencyKey },
})
const bump = (nodeId: string, key: string, idempotencyKey: string): Promise<Answer> =>
  cluster.call(nodeId, BUMP, requestOf(key, idempotencyKey))

/** Repeats a bump through one node after the other until it succeeds. Returns the new number. */
function bumpUntilKnown(key: string, first: number): Promise<number> {
  const idempotencyKey = newIdempotencyKey(Date.now())
  let attempt = first
  return eventually('the bump succeeds', async () => {
    const nodeId = cluster.nodeIds[attempt++ % cluster.nodeIds.length] ?? ''
    const answer = await cluster.callOnce(nodeId, BUMP, requestOf(key, idempotencyKey)).catch(() => null)
    return answer?.status === 200 ? Number((answer.json() as { readonly data: string }).data) : undefined
  })
}

test('duplicates that arrive at all nodes at the same time are applied once', async () => {
  for (let round = 1; round <= 20; round++) {
    const idempotencyKey = newIdempotencyKey(Date.now())
    const answers = await Promise.all(cluster.nodeIds.map((nodeId) => bump(nodeId, 'same', idempotencyKey)))
    expect(answers.map(({ text }) => text)).toEqual(cluster.nodeIds.map(() => `{"data":"${round}"}\n`))
    expect(new Set(answers.map(({ headers }) => headers['x-insi-revision'])).size).toBe(1)
  }
})

test('every bump counts exactly once, although the leader is killed and clients repeat what failed', async () => {
  const numbers: number[] = []
  const clients = Array.from({ length: CLIENTS }, async (_, client) => {
    for (let count = 0; count < BUMPS_PER_CLIENT; count++) numbers.push(await bumpUntilKnown('counted', client + count))
  })
  await eventually('the clients are busy', () => (numbers.length >= CLIENTS * 10 ? true : undefined))
  const leader = await cluster.leader()
  await cluster.kill(leader)
  cluster.start(leader)
  await Promise.all(clients)
  const expected = Array.from({ length: CLIENTS * BUMPS_PER_CLIENT }, (_, at) => at + 1)
  expect(numbers.toSorted((one, other) => one - other)).toEqual(expected)
  await cluster.ready()
})

test('a Redis command that arrives at all nodes at the same time runs once', async () => {
  for (let round = 1; round <= 20; round++) {
    const request = { body: ['RPUSH', 'list', 1], headers: { 'Idempotency-Key': newIdempotencyKey(Date.now()) } }
    const answers = await Promise.all(cluster.nodeIds.map((nodeId) => cluster.call(nodeId, '/', request)))
    expect(answers.map((answer) => answer.json())).toEqual(cluster.nodeIds.map(() => ({ result: round })))
  }
})

test('the client appends each reading once, although its node is the leader and is killed', async () => {
  const leader = await cluster.leader()
  const urls = [leader, ...cluster.nodeIds.filter((one) => one !== leader)].map((one) => cluster.publicUrl(one))
  const insi = connect(urls, cluster.rootKey)
  const ids: unknown[] = []
  const devices = Array.from({ length: CLIENTS }, async (_, device) => {
    for (let count = 0; count < BUMPS_PER_CLIENT; count++)
      ids.push(await insi.redis(['XADD', 'readings', '*', device, count], { idempotent: true }))
  })
  await eventually('the devices are busy', () => (ids.length >= CLIENTS * 10 ? true : undefined))
  await cluster.kill(leader)
  cluster.start(leader)
  await Promise.all(devices)
  const entries = (await insi.redis(['XRANGE', 'readings', '-', '+'])) as unknown as string[][]
  insi.close()
  expect(entries).toHaveLength(CLIENTS * BUMPS_PER_CLIENT)
  expect(new Set(entries.map(([id]) => id))).toEqual(new Set(ids))
  await cluster.ready()
})

test('a write is still known after all nodes were killed and restarted', async () => {
  const idempotencyKey = newIdempotencyKey(Date.now())
  const first = await bump('node0', 'kept', idempotencyKey)
  const command = { body: ['RPUSH', 'pushed', 1], headers: { 'Idempotency-Key': newIdempotencyKey(Date.now()) } }
  await cluster.call('node0', '/', command)
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)))
  cluster.startAll()
  await cluster.ready()
  for (const nodeId of cluster.nodeIds) {
    const again = await bump(nodeId, 'kept', idempotencyKey)
    expect([again.text, again.headers['x-insi-revision']]).toEqual([first.text, first.headers['x-insi-revision']])
    expect((await cluster.call(nodeId, '/', command)).json()).toEqual({ result: 1 })
  }
})
