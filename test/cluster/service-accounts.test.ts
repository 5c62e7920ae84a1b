// Three nodes follow service-accounts.json while an application with a Redis library uses them.
import { once } from 'node:events'
import { rename, rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { Redis } from 'ioredis'
import { SERVICE_ACCOUNTS_FILE } from '../../src/contract/service-accounts.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import { ownerOn, testIssuer } from '../support/service-accounts.ts'

const TENANTS = { shop: [{ namespace: 'shop', name: 'api' }] }

let cluster: ProcessCluster
const clients: Redis[] = []
beforeAll(async () => {
  cluster = await ProcessCluster.running(3, { hasRedis: true, extraYaml: 'entities: { shop: {} }\n' })
})
afterAll(async () => {
  for (const client of clients) client.disconnect()
  await cluster.destroy()
})

const filePath = (): string => path.join(path.dirname(cluster.configPath), SERVICE_ACCOUNTS_FILE)
async function write(content: object): Promise<void> {
  await writeFile(`${filePath()}.new`, JSON.stringify(content))
  await rename(`${filePath()}.new`, filePath())
}
const statusOf = async (nodeId: string, token: string): Promise<number> =>
  (await cluster.call(nodeId, '/db/api/v1/ping', { token })).status
const onAllNodes = (what: string, check: (nodeId: string) => boolean | Promise<boolean>) =>
  Promise.all(cluster.nodeIds.map((id) => eventually(what, async () => (await check(id)) || undefined)))
const untilStatus = (token: string, status: number) =>
  onAllNodes(`the status is ${status}`, async (id) => (await statusOf(id, token)) === status)

test('accounts and signing keys come and go without a restart, and connections outlive their token', async () => {
  const [first, second] = [await testIssuer('RS256'), await testIssuer()]
  const owner = await ownerOn(cluster, 'shop')
  const lasting = await first.token('shop', 'api')
  await untilStatus(lasting, 401)
  await write(first.section(TENANTS, owner))
  await untilStatus(lasting, 200)

  const brief = await first.token('shop', 'api', { lifetimeMs: 10_000 })
  for (const id of cluster.nodeIds)
    clients.push(new Redis(cluster.node(id).redisPort, '127.0.0.1', { password: brief, retryStrategy: () => null }))
  const count = async (): Promise<unknown> => {
    for (const client of clients) {
      await client.set('last', 'x')
      await client.multi().incr('count').exec()
      await client.eval("return redis.call('INCR', KEYS[1])", 1, 'count')
    }
    return clients[0]?.get('count')
  }
  expect(await count()).toBe('6')

  await write(second.section(TENANTS, owner))
  const renewed = await second.token('shop', 'api')
  await Promise.all([untilStatus(renewed, 200), untilStatus(lasting, 401)])
  await write({ ...second.section(TENANTS, owner), keys: [first.key, second.key] })
  await untilStatus(lasting, 200)
  await untilStatus(brief, 401)
  expect(await count()).toBe('12')

  const [restarted = ''] = cluster.nodeIds
  await write(second.section({ ...TENANTS, blog: TENANTS.shop }, owner))
  await onAllNodes('the file is refused', (id) => cluster.output(id).includes('is already an account of the tenant'))
  expect(await count()).toBe('18')

  const ended = Promise.all(clients.map((client) => once(client, 'end')))
  await rm(filePath())
  await ended
  await untilStatus(renewed, 401)
  for (const id of cluster.nodeIds) expect(cluster.output(id)).not.toContain(brief.split('.')[2])

  await write({ ...second.section(TENANTS, owner), audiences: [] })
  await cluster.kill(restarted)
  cluster.start(restarted)
  await cluster.ready()
  expect(await statusOf(restarted, renewed)).toBe(401)
})
