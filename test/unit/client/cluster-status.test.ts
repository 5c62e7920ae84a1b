// Which node's view of the cluster is used. A node that knows no leader is ignored if another node may know one.
import { AdminClient } from '../../../src/client/admin-client.ts'
import { useSteadyTime } from '../../support/steady-time.ts'
import { ScriptedServer, apiError, closedPort, json } from './scripted-server.ts'
import type { Script } from './scripted-server.ts'

useSteadyTime()

const open: (ScriptedServer | AdminClient)[] = []

async function serve(script: Script): Promise<ScriptedServer> {
  const server = await ScriptedServer.start(script)
  open.push(server)
  return server
}

function clientOf(...urls: string[]): AdminClient {
  const client = new AdminClient({
    endpoints: urls.map((publicUrl) => ({ publicUrl })),
    apiKey: 'insi_key',
    retry: { roundsMax: 1 },
    timeoutMs: 2_000,
  })
  open.push(client)
  return client
}

function statusOf(leader: string | null, term: number): Script {
  const quorum = { voters: 1, size: 1, active: 1, margin: 0 }
  const state = leader === null ? 'no_quorum' : 'ok'
  const rest = { cluster_id: 'c', commit_index: 1, membership_index: 1, settled: true, quorum, members: [] }
  const data = { node_id: 'node0', checking: false, checked_at: null, lost_values: 0 }
  return () => json({ state, leader, term, ...rest, data })
}

afterEach(async () => {
  for (const one of open.splice(0)) await (one instanceof ScriptedServer ? one.stop() : one.close())
})

test('if the first node does not know a leader, the client finds another node that does', async () => {
  const removed = await serve(statusOf(null, 7))
  const leader = await serve(statusOf('node0', 8))
  const client = clientOf(removed.url, leader.url)
  expect(await client.cluster.status()).toMatchObject({ leader: 'node0', term: 8 })
  // After that, the node that knows the leader is asked first.
  expect(await client.cluster.status()).toMatchObject({ leader: 'node0' })
  expect(removed.requests).toHaveLength(1)
  expect(leader.requests).toHaveLength(2)
})

test('if no node knows a leader, the first response is used, even if the other nodes fail', async () => {
  const alone = await serve(statusOf(null, 7))
  const failing = await serve(() => apiError('ROUTE_NOT_FOUND'))
  const client = clientOf(alone.url, `http://127.0.0.1:${await closedPort()}`, failing.url)
  expect(await client.cluster.status()).toMatchObject({ state: 'no_quorum', leader: null, term: 7 })
})
