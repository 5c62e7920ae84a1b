// The overview of the cluster, and what its nodes have served.
import { OVERVIEW } from '../../src/contract/node-routes.ts'
import { publicOverviewOf } from '../../src/services/monitoring/public-views.ts'
import { ROOT_TENANT_ID } from '../../src/state/commands/commands.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import { metricsSourcesOf } from '../support/nodes/metrics-sources.ts'
import { SingleNodeAdmin } from '../support/nodes/single-node-admin.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

let clusterAdmin: SingleNodeAdmin
let node: HttpNode
let clock: VirtualClock
beforeEach(async () => {
  clock = new VirtualClock()
  clusterAdmin = new SingleNodeAdmin()
  node = await HttpNode.start({ clock, clusterAdmin, config: 'metrics: { entitiesTop: 2 }' })
})
afterEach(() => node.stop())

const ask = (name: string, token = ROOT_KEY) => node.call('private', `/db/api/v1/admin/${name}`, { token })

test.each(['overview', 'requests'])('%s is for root only', async (name) => {
  const token = await node.createKey()
  expect((await ask(name, token)).status).toBe(401)
  expect((await ask(name, 'insi_x')).status).toBe(401)
  expect((await node.call('public', `/db/api/v1/admin/${name}`, { token: ROOT_KEY })).status).toBe(404)
})

test('the overview shows members, rates and the heaviest users, without tokens', async () => {
  const tokens = await Promise.all(['small', 'large', 'larger'].map((name) => node.createKey(name)))
  for (const [at, token] of tokens.entries()) {
    await node.call('public', '/db/api/v1/set', { token, body: { key: 'k', value: 'x'.repeat(100 * at) } })
  }
  const answer = await ask('overview')
  expect(answer.json()).toMatchObject({
    node_id: 'node0',
    version: '1.2.3',
    cluster: {
      state: 'ok',
      leader: 'node0',
      quorum: { voters: 1, margin: 0 },
      members: [{ node_id: 'node0', leader: true }],
    },
    problems: [],
    has_backup_location: false,
    operations: { op_vs: expect.any(Number) },
    entities: { active: 3, bytes_on_disk: 303, top: [{ name: 'larger', bytes_on_disk: 201 }, { name: 'large' }] },
    history: [],
  })
  for (const token of tokens) expect(answer.text).not.toContain(token)
  const usage = node.state.reader.usage(ROOT_TENANT_ID)
  expect(usage.diskBytes).toBe(0)
})

test('the overview lists what is wrong with a node, since when, and what to do', async () => {
  node.services.health.start()
  node.replicator.changeStatus({ diskBusySinceMs: clock.monotonicMs(), clockSkewMs: 3_000 })
  const since = new Date(clock.nowMs() + 5_000).toISOString()
  for (let passed = 0; passed < 20; passed += 1) clock.advance(500)
  const { problems } = (await ask('overview')).json() as { readonly problems: readonly object[] }
  expect(problems).toEqual([
    {
      node_id: 'node0',
      check: 'disk',
      text: 'the disk has not responded for 10 s',
      since,
      runbook: 'InsiDiskStalled',
      cure: expect.stringContaining('Check the volume'),
    },
    expect.objectContaining({ check: 'clock', runbook: 'InsiClockSkew' }),
  ])
  node.replicator.changeStatus({})
  expect((await ask('overview')).json()).toMatchObject({ problems: [] })
})

test.each([
  [{ role: 'joining' as const }, 'InsiNodeIsolated'],
  [{ role: 'learner' as const }, 'InsiLearnerStuck'],
  [{ obstacle: 'another cluster has this name' }, 'InsiNodeIsolated'],
  [{ clusterCommitIndex: 50_000 }, 'InsiApplyLag'],
  [{ quarantined: 'the state differs' }, 'InsiNodeQuarantined'],
  [{ diskRoom: 'short' as const }, 'InsiDiskLow'],
  [{ diskRoom: 'full' as const }, 'InsiDiskFull'],
  [{ diskRoom: 'full' as const, areDisksFull: true }, 'InsiWritesRejected'],
])('for a node with %j, the overview names the runbook %s', async (status, runbook) => {
  node.replicator.changeStatus(status)
  expect((await ask('overview')).json()).toMatchObject({ problems: [{ runbook }] })
})

test('the overview and the metrics name a slow node and the cause, and the node stays ready', async () => {
  node.metrics.readFrom(metricsSourcesOf(node))
  const metrics = async () => (await node.call('private', '/metrics')).text
  expect(await metrics()).not.toContain('insi_peer_slow{')
  const view = await clusterAdmin.view()
  clusterAdmin.view = async () => ({ ...view, members: view.members.map((member) => ({ ...member, slow: 'disk' })) })
  node.replicator.changeStatus({ slowNode: { nodeId: 'node0', cause: 'disk' } })
  const overview = OVERVIEW.output.fromWire((await ask('overview')).json())
  const text = 'the node is much slower than the other nodes because of its disk'
  for (const shown of [overview, publicOverviewOf(overview)]) {
    expect(shown).toMatchObject({
      cluster: { state: 'ok', members: [{ slow: 'disk', problem: null }] },
      problems: [{ nodeId: 'node0', check: 'speed', text, runbook: 'InsiPeerSlow' }],
    })
  }
  expect(await metrics()).toContain('insi_peer_slow{peer="node0",cause="disk"} 1')
  expect(node.services.health.readiness().ready).toBe(true)
})

test('a slow write is listed with its tenant and phases, without its value', async () => {
  const token = await node.createKey('shop')
  const propose = node.replicator.propose.bind(node.replicator)
  node.replicator.propose = (command) => {
    clock.advance(250)
    return propose(command)
  }
  const body = { key: 'page', value: 'private value' }
  const { headers } = await node.call('public', '/db/api/v1/set', { token, body })
  expect(headers['server-timing']).toBeUndefined()
  await node.call('public', '/db/api/v1/get?key=page', { token })
  const answer = await ask('requests')
  expect(answer.json()).toMatchObject({
    nodes: [
      {
        slowest: [
          {
            route: 'value.set',
            entity: 'shop',
            key: 'page',
            status: 200,
            request_id: headers['x-request-id'],
            duration_ms: 250,
            phases_ms: { write: 250 },
          },
        ],
      },
    ],
  })
  for (const secret of ['private', token]) expect(answer.text).not.toContain(secret)
})

test('a slow read is listed with its phases', async () => {
  const readBarrier = node.replicator.readBarrier.bind(node.replicator)
  node.replicator.readBarrier = () => {
    clock.advance(250)
    return readBarrier()
  }
  await node.call('public', '/db/api/v1/count', { token: await node.createKey(), body: { prefix: 'k' } })
  const phases = { route: 'value.count', phases_ms: { read: 250 } }
  expect((await ask('requests')).json()).toMatchObject({ nodes: [{ slowest: [phases] }] })
})

test('the load contains the requests of applications, and not those of operators and probes', async () => {
  const token = await node.createKey()
  await node.call('public', '/db/api/v1/set', { token, body: { key: 'k', value: 'v' } })
  for (const key of ['k', 'missing']) await node.call('public', `/db/api/v1/get?key=${key}`, { token })
  await node.call('public', '/db/api/v1/ping', { token })
  await node.call('ops', '/readyz')
  await ask('overview')
  node.replicator.refuseWith('NO_LEADER')
  await node.call('public', '/db/api/v1/set', { token, body: { key: 'k', value: 'v' } })
  clock.advance(10_000)
  expect((await ask('requests')).json()).toMatchObject({
    nodes: [
      {
        node_id: 'node0',
        load: [
          {
            reads: { requests: 2, errors: 0 },
            writes: { requests: 2, errors: 1 },
            other: { requests: 1, errors: 0 },
          },
        ],
      },
    ],
  })
})
