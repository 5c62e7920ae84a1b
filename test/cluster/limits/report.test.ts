// A tenant's report adds up three real nodes, and names those whose counts are missing.
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

interface Report {
  readonly refusals: readonly { readonly count: number }[]
  readonly silent_nodes: readonly string[]
  readonly partial_nodes: readonly { readonly node: string; readonly since: string }[]
}

let cluster: ProcessCluster
beforeAll(async () => void (cluster = await ProcessCluster.running(3)))
afterAll(() => cluster.destroy())

test('a node that was killed is named, and so is the time from which it counts again', async () => {
  const owner = await cluster.createKey()
  const body = { name: 'reader', permissions: ['read'] }
  const { key: token } = (await cluster.call('node0', '/db/api/v1/keys/create', { token: owner, body })).json() as {
    key: string
  }
  const reportWithout = (...silent: string[]) =>
    eventually(`only ${silent.join() || 'no node'} is silent`, async () => {
      const { report } = (await cluster.call('node0', '/db/api/v1/limits?report=true', { token })).json() as {
        report: Report
      }
      return report.silent_nodes.join() === silent.join() ? report : undefined
    })
  for (const nodeId of ['node0', 'node1', 'node2', 'node2'])
    expect((await cluster.call(nodeId, '/db/api/v1/set', { token, body: { key: 'a', value: '1' } })).status).toBe(403)
  expect((await reportWithout()).refusals).toMatchObject([{ reason: 'permission', count: 4 }])

  await cluster.kill('node2')
  const killedAt = new Date().toISOString()
  expect((await reportWithout('node2')).refusals).toMatchObject([{ count: 2 }])

  cluster.start('node2')
  const { partial_nodes: partial, refusals } = await reportWithout()
  expect(refusals).toMatchObject([{ count: 2 }])
  expect(partial.filter(({ since }) => since >= killedAt)).toMatchObject([{ node: 'node2' }])
})
