// Counts through Sentinel clients. See sentinel.test.ts.
import { Redis } from 'ioredis'
import { Redis as Redis6 } from 'ioredis-6'
import { createSentinel } from 'redis'
import { delay, systemClock } from '../../../src/base/clock.ts'

const [password = '', ...ports] = process.argv.slice(2)
const all = ports.map((port) => ({ host: 'localhost', port: Number(port) }))
const print = (line: string): void => void process.stdout.write(`${line}\n`)

interface Client {
  incr(key: string): Promise<unknown>
  get(key: string): Promise<unknown>
}

async function count(name: string, connect: () => Client | Promise<Client>): Promise<void> {
  if (process.env.CLIENTS?.split(',').includes(name) === false) return
  const client = await connect()
  for (;;) {
    try {
      print(`${name} wrote ${String(await client.incr(name))} read ${String(await client.get(name))};`)
    } catch (error) {
      print(`${name}: ${String(error)}`)
    }
    await delay(systemClock, 200)
  }
}

const login = { name: 'insi-cluster', password, sentinelPassword: password }
const printError = (error: unknown): void => print(`ioredis: ${String(error)}`)
const ioredis =
  (
    sentinels: typeof all,
    more: { name?: string; failoverDetector?: true; sentinelReconnectStrategy?: () => null } = {},
  ) =>
  () =>
    new Redis({ sentinels, ...login, ...more }).on('error', printError)

const nodeRedis =
  (sentinelRootNodes: typeof all, name = 'insi-cluster') =>
  () =>
    createSentinel({ name, sentinelRootNodes, nodeClientOptions: { password }, sentinelClientOptions: { password } })
      .on('error', (error) => print(`node-redis: ${String(error)}`))
      .on('topology-change', (change) =>
        print(`node-redis, ${sentinelRootNodes.length} of ${name}: ${JSON.stringify(change)}`),
      )
      .connect()

await Promise.all([
  count('ioredis', ioredis(all)),
  count('ioredis-one-address', ioredis(all.slice(0, 1))),
  // In version 5, the detector ends the process if it reconnects to a node that is cut off.
  count('ioredis-failoverDetector', ioredis(all, { failoverDetector: true, sentinelReconnectStrategy: () => null })),
  count('ioredis-six', () => new Redis6({ sentinels: all, ...login, failoverDetector: true }).on('error', printError)),
  count('ioredis-other-name', ioredis(all, { name: 'insi' })),
  count('node-redis', nodeRedis(all)),
  count('node-redis-one-address', nodeRedis(all.slice(0, 1))),
  count('node-redis-other-name', nodeRedis(all, 'insi')),
])
