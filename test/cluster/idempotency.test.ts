// Real processes: clients repeat writes with the same Idempotency-Key through all nodes, even while the leader is killed.
import { eventually } from '../support/eventually.ts'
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

test('a write is still known after all nodes were killed and restarted', async () => {
  const idempotencyKey = newIdempotencyKey(Date.now())
  const first = await bump('node0', 'kept', idempotencyKey)
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.kill(nodeId)))
  cluster.startAll()
  await cluster.ready()
  for (const nodeId of cluster.nodeIds) {
    const again = await bump(nodeId, 'kept', idempotencyKey)
    expect([again.text, again.headers['x-insi-revision']]).toEqual([first.text, first.headers['x-insi-revision']])
  }
})
