// The limit of a tenant, and that of a single key, apply across three real nodes.
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

const LIMIT = 20
const CLIENTS_A_NODE = 4
/** Per client: far above the limit, without taking CPU time away from the nodes. */
const PAUSE_MS = 20

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
})
afterAll(() => cluster.destroy())

async function limitedKey(limit: number): Promise<string> {
  const key = await cluster.createKey()
  const body = { api_key: key, limits: { rate_per_second_data_limit: limit } }
  expect((await cluster.call('node1', '/db/api/v1/admin/limits/set', { private: true, body })).status).toBe(200)
  return key
}

/** Creates a key with its own limit. Its tenant has none. */
async function slowKey(limit: number): Promise<string> {
  const token = await cluster.createKey()
  const body = { name: 'page', permissions: ['read'], requests_per_second: limit }
  const created = await cluster.call('node0', '/db/api/v1/keys/create', { token, body })
  return (created.json() as { key: string }).key
}

/** For each node, how many of its requests for tokens the leader has not answered in time. */
function unansweredCounts(): Promise<number[]> {
  return Promise.all(
    cluster.nodeIds.map(async (nodeId) => {
      const { text } = await cluster.call(nodeId, '/metrics', { private: true })
      const series = text.matchAll(/^insi_rate_token_requests_total\{result="(?:lost|refused)"\} (\d+)/gm)
      return [...series].reduce((sum, [, count]) => sum + Number(count), 0)
    }),
  )
}

test('any node returns the operation rates of the cluster', async () => {
  for (const nodeId of cluster.nodeIds) {
    await eventually(`${nodeId} counts the requests of node1`, async () => {
      await cluster.call('node1', '/db/api/v1/get?key=a&consistency=local')
      const answer = await cluster.call(nodeId, '/db/api/v1/admin/metrics/ops', { private: true })
      return (answer.json() as { op_vs: number }).op_vs > 0 || undefined
    })
  }
})

// That it gets hardly less is tested with a virtual clock, in test/unit/services/admission/rates/limiter.property.test.ts.
test.each([
  ['whose entity has a limit', limitedKey],
  ['with its own limit', slowKey],
])('a key %s and that floods all nodes gets no more than this limit', async (_name, create) => {
  const key = await create(LIMIT)
  // A node only enforces a limit that it has applied, and a linearizable read waits for that.
  for (const nodeId of cluster.nodeIds) await cluster.get(nodeId, 'a')
  const [before, { term }] = [await unansweredCounts(), await cluster.status('node0')]
  let [allowed, refused] = [0, 0]
  const isEnough = (): boolean => allowed >= 4 * LIMIT && refused >= LIMIT
  const startMs = performance.now()
  const clients = cluster.nodeIds.flatMap((nodeId) =>
    Array.from({ length: CLIENTS_A_NODE }, async () => {
      while (!isEnough() && allowed < 100 * LIMIT) {
        const { headers, status } = await cluster.callOnce(nodeId, '/db/api/v1/get?key=a&consistency=local', {
          token: key,
        })
        if (status === 404) allowed++
        else {
          expect([status, headers['retry-after']]).toEqual([429, '1'])
          refused++
        }
        await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
      }
    }),
  )
  await Promise.all(clients)
  const seconds = (performance.now() - startMs) / 1_000
  expect(isEnough()).toBe(true)
  // On a busy machine, the leader can be late. Only a node that has seen this may add its own share of the limit.
  const aloneCount = (await unansweredCounts()).filter((count, at) => count !== before[at]).length
  // Each leader begins with a full burst.
  const burstCount = 1 + (await cluster.status('node0')).term - term
  expect(allowed).toBeLessThanOrEqual(LIMIT * (seconds + burstCount) * (1 + aloneCount / cluster.nodeIds.length))
})
