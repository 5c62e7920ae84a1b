// One node is restored from a backup while the others still have the data of the former cluster.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

let cluster: ProcessCluster
let backups: string
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
  backups = await mkdtemp(path.join(tmpdir(), 'insi-backups-'))
})
afterAll(async () => {
  await cluster.destroy()
  await rm(backups, { recursive: true, force: true })
})

test('a restored node is not ready while most nodes still serve the former cluster', async () => {
  expect((await cluster.set('node0', 'who', 'former')).status).toBe(200)
  const backup = path.join(backups, 'one.insi')
  expect(await cluster.insic('--root', 'cluster', 'backup', backup)).toMatchObject({ code: 0 })
  for (const nodeId of cluster.nodeIds) await cluster.end(nodeId, 'SIGTERM')
  await rm(cluster.dataOf('node0'), { recursive: true })
  expect(await cluster.insid('restore', '--as', 'node0', backup)).toMatchObject({ code: 0 })
  cluster.startAll()
  await cluster.ready(['node1', 'node2'])
  await eventually('node0 says that it is in the wrong cluster', async () => {
    const answer = await cluster.call('node0', '/readyz?verbose', { private: true })
    return answer.status === 503 && /node1 and node2 have data from/.test(answer.text) ? true : undefined
  })
  expect((await cluster.set('node1', 'who', 'former still')).status).toBe(200)
})
