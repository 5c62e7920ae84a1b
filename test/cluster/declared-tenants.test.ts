// Declared tenants on three nodes: the first start, nodes with different keys, and a restore with another instance secret.
import path from 'node:path'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const [OLD, NEW] = ['the old chosen key', 'the new chosen key']

let cluster: ProcessCluster
afterEach(() => cluster.destroy())

const start = (nodeId: string, key: string) => cluster.start(nodeId, { INSI_DEFAULT_API_KEY: key })
const statusAt = async (nodeId: string, token: string): Promise<number> =>
  (await cluster.call(nodeId, '/db/api/v1/get?key=k', { token })).status
const statuses = (token: string) => Promise.all(cluster.nodeIds.map((nodeId) => statusAt(nodeId, token)))
const until = (what: string, holds: () => Promise<boolean>) =>
  eventually(what, async () => (await holds()) || undefined)

async function startWithValue(nodeCount: number): Promise<void> {
  cluster = await ProcessCluster.create({
    nodeCount,
    extraYaml:
      'entities: { default: { flushProtection: true, strictTokens: true, cacheDatabases: [1], limits: { disk: 1MiB } } }\n',
  })
  for (const nodeId of cluster.nodeIds) start(nodeId, OLD)
  // The first answer that is not temporary must not be a 401.
  const request = { token: OLD, body: { key: 'k', value: 'v' } }
  expect((await cluster.call(cluster.nodeIds.at(-1)!, '/db/api/v1/set', request)).status).toBe(200)
  await cluster.ready()
}

async function restart(nodeId: string, key: string): Promise<void> {
  await cluster.end(nodeId, 'SIGTERM')
  start(nodeId, key)
  await cluster.ready()
}

test('a key works from the first request, and changes once most nodes have the new one', async () => {
  await startWithValue(3)

  await restart('node0', NEW)
  await until('node0 reports it', async () => cluster.output('node0').includes('No majority of the nodes has'))
  expect([await statuses(OLD), await statuses(NEW)]).toEqual([
    [200, 200, 200],
    [401, 401, 401],
  ])

  await restart('node1', NEW)
  await until('the new key works', async () => (await statuses(NEW)).every((status) => status === 200))
  await restart('node2', OLD)
  await until('node2 reports it', async () => cluster.output('node2').includes('No majority of the nodes has'))
  expect(await statuses(OLD)).toEqual([401, 401, 401])

  const limits = { api_key: NEW, limits: { bytes_on_disk: 1 } }
  await cluster.call('node2', '/db/api/v1/admin/limits/set', { private: true, body: limits })
  await until('the limit is as declared', async () =>
    (await cluster.call('node0', '/db/api/v1/limits', { token: NEW })).text.includes(`"bytes_on_disk":${2 ** 20}`),
  )
  const other = { token: NEW, body: { cache_databases: [2] } }
  expect((await cluster.call('node0', '/db/api/v1/settings/set', other)).status).toBe(403)
  const audit = await cluster.call('node0', '/db/api/v1/admin/audit?action=entity', { private: true })
  expect((audit.json() as { records: unknown[] }).records).toHaveLength(3)
  for (const text of [audit.text, ...cluster.nodeIds.map((nodeId) => cluster.output(nodeId))]) {
    expect(text).not.toContain('chosen key')
  }
})

test('a chosen key survives a restore to a cluster with another secret and without the declaration', async () => {
  await startWithValue(1)
  const original = cluster
  try {
    const backup = path.join(original.layout.home, 'backup')
    expect(await original.insic('--root', 'cluster', 'backup', backup)).toMatchObject({ code: 0 })
    cluster = await ProcessCluster.create({ nodeCount: 1 })
    expect(await cluster.insid('restore', '--as', 'node0', backup)).toMatchObject({ code: 0 })
  } finally {
    await original.destroy()
  }
  cluster.start('node0', { INSI_INSTANCE_SECRET: 'another-secret-8c2e71b90d4f5a63' })
  await until('the value can be read', async () => (await statusAt('node0', OLD)) === 200)
  expect((await cluster.call('node0', '/db/api/v1/settings', { token: OLD })).json()).toMatchObject({
    flush_protection: true,
    cache_databases: [1],
  })
})
