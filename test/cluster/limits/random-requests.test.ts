// A node gets random requests, most of them broken. test/README.md says how to send more.
import { ROUTES } from '../../../src/contract/routes.ts'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'
import { randomConnection } from '../../support/connections/random-connection.ts'
import { SeededRandom } from '../../support/seeded-random.ts'

const FIRST_SEED = Number(process.env['FIRST_SEED'] ?? 1)
const CONNECTIONS = Number(process.env['CONNECTIONS'] ?? 1_000)
const AT_ONCE = 32
/** They could end the node on purpose, or change what the test relies on. */
const EXCLUDED = /cluster|join|restore|backup|log/

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.create({ nodeCount: 1, extraYaml: 'logging: { level: error }\n' })
  cluster.startAll()
  await cluster.ready()
})
afterAll(() => cluster.destroy())

/** Fails unless the node answers a request of a well-behaved client correctly. */
async function expectService(token: string, key: string): Promise<void> {
  expect((await cluster.callOnce('node0', '/db/api/v1/set', { token, body: { key, value: key } })).status).toBe(200)
  expect((await cluster.callOnce('node0', `/db/api/v1/get?key=${key}`, { token })).json()).toEqual({ data: key })
}

test('random requests never cause an internal error, leave nothing behind, and do not affect other clients', async () => {
  const [broken, healthy] = [await cluster.createKey('broken'), await cluster.createKey('healthy')]
  const { publicPort, privatePort } = cluster.node('node0')
  const publicPlace = {
    port: publicPort,
    routes: ROUTES.filter(({ listener }) => listener === 'public'),
    tokens: [broken, broken, broken, cluster.rootKey, 'insi_x', ''],
  }
  const privatePlace = {
    port: privatePort,
    routes: ROUTES.filter(({ listener, name }) => listener !== 'public' && !EXCLUDED.test(name)),
    tokens: [cluster.rootKey, broken, ''],
  }
  let seed = FIRST_SEED
  const client = async (): Promise<void> => {
    while (seed < FIRST_SEED + CONNECTIONS) {
      const own = seed++
      const place = own % 4 === 0 ? privatePlace : publicPlace
      const { sent, received } = await randomConnection(place, new SeededRandom(own))
      if (received.includes('HTTP/1.1 500')) throw new Error(`seed ${own}: ${sent.slice(0, 2_000)}`)
      if (own % 50 === 0) await expectService(healthy, String(own))
    }
  }
  await Promise.all(Array.from({ length: AT_ONCE }, client))
  expect(cluster.process('node0')?.exitCode).toBe(null)
  expect(cluster.output('node0')).not.toContain('"level":"error"')
  await eventually('nothing is left', async () => {
    const { text } = await cluster.call('node0', '/metrics', { private: true })
    const { usage } = (await cluster.call('node0', '/db/api/v1/limits', { token: broken })).json() as {
      usage: { subscribers: number }
    }
    return usage.subscribers === 0 && text.includes('\ninsi_http_requests_in_flight 1\n') ? true : undefined
  })
})
