// Restores a backup from before the chart revoked, deleted or renamed some tenants. No reconciler runs afterward.
import { createReadStream } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import path from 'node:path'
import { decompressed } from '../../../src/archive/compression.ts'
import { IncomingBackup } from '../../../src/archive/incoming-backup.ts'
import { restoreNode } from '../../../src/recovery/restore-node.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

const TIMEOUT_MS = 120_000
const NAMES = ['listed', 'revoked', 'deleted', 'by-hand', 'former', 'former-revoked'] as const
const tenants = new Map<string, { readonly id: string; readonly key: string }>()
let original: ProcessCluster
let backup: string

beforeAll(async () => {
  original = await ProcessCluster.running(1)
  for (const name of NAMES) {
    const body = { key_name: name, ...(name !== 'by-hand' && { owner: 'insi.insi,insi' }) }
    const answer = await original.call('node0', '/db/api/v1/admin/api/ensure', { private: true, body })
    tenants.set(name, answer.json() as { id: string; key: string })
  }
  backup = path.join(original.layout.home, 'backup')
  await original.insic('--root', 'cluster', 'backup', backup)
  await original.kill('node0')
}, TIMEOUT_MS)
afterAll(() => original.destroy())

test(
  'no node serves a tenant that the list next to the configuration revokes or deletes',
  async () => {
    const cluster = await ProcessCluster.create({ nodeCount: 2, extraYaml: 'keepFormatsOf: 0.1.0\n' })
    try {
      const list = {
        tenants: [
          { name: 'listed' },
          { name: 'revoked', revoked: true },
          { name: 'never-created', revoked: true },
          { name: 'renamed', id: tenants.get('former')?.id },
          { name: 'renamed-revoked', id: tenants.get('former-revoked')?.id.toUpperCase(), revoked: true },
        ],
        deleted: ['deleted', 'by-hand', 'former'],
      }
      await writeFile(path.join(path.dirname(cluster.configPath), 'tenants.json'), JSON.stringify(list))
      expect(await cluster.insid('restore', '--as', 'node0', backup)).toMatchObject({ code: 0, stderr: '' })
      cluster.startAll()
      await cluster.ready()
      for (const nodeId of cluster.nodeIds) {
        const served: string[] = []
        for (const [name, { key: token }] of tenants)
          if ((await cluster.call(nodeId, '/db/api/v1/limits', { token })).status === 200) served.push(name)
        expect(served).toEqual(['listed', 'by-hand', 'former'])
        expect(cluster.output(nodeId)).not.toContain('keepFormatsOf has no effect')
      }
      const audit = await cluster.call('node1', '/db/api/v1/admin/audit?action=entity.revoke', { private: true })
      expect((audit.json() as { records: unknown[] }).records).toHaveLength(3)
    } finally {
      await cluster.destroy()
    }
  },
  TIMEOUT_MS,
)

test('a restore names the filled tenants that it lacks', async () => {
  const node = { nodeId: 'node0', directory: path.join(original.layout.home, 'other'), raftAddress: '127.0.0.1:7000' }
  const testimony = {
    filledTenants: ['listed', 'renamed', 'later'],
    revokedTenants: [],
    tenantIds: [`renamed=${tenants.get('former')?.id}`],
  }
  const incoming = await IncomingBackup.begin(decompressed(createReadStream(backup)))
  expect((await restoreNode(node, incoming, { tenants: testimony })).unknownTenants).toEqual(['later'])
})
