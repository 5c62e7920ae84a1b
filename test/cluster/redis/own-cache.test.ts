// The cache of a real client never returns the value from before the client's own write, whichever way and node that write takes.
import { createClient } from 'redis'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

const ROUNDS = 20
const MANY = 5_000

let cluster: ProcessCluster
beforeAll(async () => (cluster = await ProcessCluster.running(3, { hasRedis: true })))
afterAll(() => cluster.destroy())

const clientOf = (nodeId: string, password: string, database: number) =>
  createClient({
    socket: { host: '127.0.0.1', port: cluster.node(nodeId).redisPort },
    password,
    database,
    RESP: 3,
    clientSideCache: {},
  })
type Client = ReturnType<typeof clientOf>

const SET = "redis.call('SET', 'city', ARGV[1])"
/** Each leaves `city` with the value, or deletes it. */
const WRITES: Record<string, (client: Client, value: string) => Promise<unknown>> = {
  SET: (client, value) => client.set('city', value),
  'a script': (client, value) => client.eval(SET, { keys: ['city'], arguments: [value] }),
  'a script without keys': (client, value) => client.eval(SET, { arguments: [value] }),
  'a script with a long reply': (client, value) =>
    client.eval(`${SET} return string.rep('x', 300000)`, { keys: ['city'], arguments: [value] }),
  'a large script': (client, value) =>
    client.eval(`for n = 1, ${MANY} do redis.call('SET', n, ARGV[1]) end ${SET}`, { arguments: [value] }),
  'a pipeline': (client, value) => Promise.all([client.set('city', value), client.exists('other')]),
  'a pipeline that then blocks': (client, value) => {
    const written = Promise.all([client.exists('other'), client.set('city', value)])
    void client.blPop('empty', 0.01)
    return written
  },
  'a transaction': (client, value) => client.multi().get('other').set('city', value).exec(),
  'a transaction that publishes': (client, value) => client.multi().publish('a', 'b').set('city', value).exec(),
  'a transaction with both databases': (client, value) => {
    const { database = 0 } = client.options ?? {}
    return client
      .multi()
      .select(1 - database)
      .incr('n')
      .select(database)
      .get('other')
      .set('city', value)
      .exec()
  },
  FLUSHALL: (client) => client.flushAll(),
}

describe.each([0, 1])('in database %d, where 1 is a cache', (database) => {
  test.each(Object.entries(WRITES))('after %s', async (name, write) => {
    const token = await cluster.createKey()
    await cluster.call('node0', '/db/api/v1/settings/set', { token, body: { cache_databases: [1] } })
    for (const nodeId of cluster.nodeIds) {
      const client = await clientOf(nodeId, token, database).connect()
      try {
        for (let round = 0; round < (name.includes('large') ? 2 : ROUNDS); round += 1) {
          await client.set('city', 'old')
          expect(await client.get('city')).toBe('old')
          await write(client, 'new')
          expect([nodeId, await client.get('city')]).toEqual([nodeId, name === 'FLUSHALL' ? null : 'new'])
        }
      } finally {
        await client.close()
      }
    }
  })
})
