// The limit of an entity, and that of a single key, apply across three real nodes.
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

const LIMIT = 50
const HAMMERED_MS = 4_000
const CLIENTS_A_NODE = 4
/** Per client: far above the limit, without taking CPU time away from the nodes. */
const PAUSE_MS = 20

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
}, 60_000)
afterAll(() => cluster.destroy())

async function limitedKey(limit: number): Promise<string> {
  const key = await cluster.createKey()
  const body = { api_key: key, limits: { rate_per_second_data_limit: limit } }
  expect((await cluster.call('node1', '/db/api/v1/admin/limits/set', { private: true, body })).status).toBe(200)
  return key
}

/** Creates a key with its own limit. Its entity has none. */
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

test.each([
  ['whose entity has a limit', limitedKey],
  ['with its own limit', slowKey],
])(
  'a key %s and that floods all nodes gets this limit, no more and hardly less',
  async (_name, create) => {
    const key = await create(LIMIT)
    // A node only enforces a limit that it has applied, and a linearizable read waits for that.
    for (const nodeId of cluster.nodeIds) await cluster.get(nodeId, 'a')
    const before = await unansweredCounts()
    const counts: Record<string, number> = {}
    const startMs = performance.now()
    const clients = cluster.nodeIds.flatMap((nodeId) =>
      Array.from({ length: CLIENTS_A_NODE }, async () => {
        while (performance.now() - startMs < HAMMERED_MS) {
          const answer = await cluster.call(nodeId, '/db/api/v1/get?key=a&consistency=local', { token: key })
          const outcome = `${nodeId} ${answer.status}`
          counts[outcome] = (counts[outcome] ?? 0) + 1
          if (answer.status === 429) expect(answer.headers['retry-after']).toBe('1')
          await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
        }
      }),
    )
    await Promise.all(clients)
    const seconds = (performance.now() - startMs) / 1_000
    const total = (status: string): number =>
      Object.entries(counts).reduce((sum, [outcome, count]) => (outcome.endsWith(status) ? sum + count : sum), 0)
    const allowed = total('404')
    expect(allowed + total('429')).toBe(Object.values(counts).reduce((sum, count) => sum + count, 0))
    expect(total('429')).toBeGreaterThan(LIMIT)
    // On a busy machine, the leader can be late. Only a node that has seen this may add its own share of the limit.
    const aloneCount = (await unansweredCounts()).filter((count, at) => count !== before[at]).length
    expect(allowed).toBeLessThanOrEqual((LIMIT * seconds + LIMIT) * (1 + aloneCount / cluster.nodeIds.length))
    expect(allowed).toBeGreaterThanOrEqual(0.9 * LIMIT * (HAMMERED_MS / 1_000))
  },
  30_000,
)

test('any node returns the operation rates of the cluster', async () => {
  for (const nodeId of cluster.nodeIds) {
    await eventually(`${nodeId} returns the rates of all nodes`, async () => {
      for (const other of cluster.nodeIds) await cluster.call(other, '/db/api/v1/get?key=a&consistency=local')
      const answer = await cluster.call(nodeId, '/db/api/v1/admin/metrics/ops', { private: true })
      const { op_vs: perSecond } = answer.json() as { op_vs: number }
      // Its own requests are a third of these.
      return perSecond >= 30 ? true : undefined
    })
  }
}, 30_000)
