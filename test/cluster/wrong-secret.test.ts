// A node that was started with a different instance secret than the others.
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const REASON = 'different instance secret'
const OTHER_SECRET = { INSI_INSTANCE_SECRET: 'another-secret-7c1e94b0d2f6a358' }

let cluster: ProcessCluster
afterEach(() => cluster.destroy())

const read = async (nodeId: string, target: string) => (await cluster.call(nodeId, target, { private: true })).text
const says = (what: string, text: () => Promise<string> | string) =>
  eventually(what, async () => ((await text()).includes(REASON) ? true : undefined))

test('both sides say that the secrets differ, until the node is corrected', async () => {
  cluster = await ProcessCluster.running(3)
  await cluster.end('node2', 'SIGTERM')
  cluster.start('node2', OTHER_SECRET)

  await says('its log', () => cluster.output('node2'))
  await says('its readiness', () => read('node2', '/readyz'))
  await says('the status', async () => (await cluster.insic('--root', 'cluster', 'status')).stdout)
  await says('the problems in the console', async () => {
    const { problems } = JSON.parse(await read('node0', '/db/api/v1/admin/overview')) as { problems: unknown }
    return JSON.stringify(problems)
  })
  await cluster.ready(['node0', 'node1'])

  await cluster.end('node2', 'SIGTERM')
  await eventually('it is only reported as silent', async () =>
    (await cluster.status('node0')).members[2]?.problem === 'does not respond' ? true : undefined,
  )
  cluster.start('node2')
  await cluster.ready()
})

test('at the first start, the nodes say why no cluster is created', async () => {
  cluster = await ProcessCluster.create({ nodeCount: 2 })
  cluster.start('node0')
  cluster.start('node1', OTHER_SECRET)
  await says('the default leader', () => read('node0', '/readyz'))
  await says('the other node', () => read('node1', '/readyz'))
})
