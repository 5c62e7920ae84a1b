// Deleted keys on three real nodes: once the deletion is acknowledged, no node accepts them, not even one that could not hear of it.
import { sessionHeaders } from '../support/connections/console-session.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'
import type { Answer } from '../support/nodes/process-cluster.ts'

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
})
afterAll(() => cluster.destroy())

const post = (nodeId: string, route: string, body: unknown, token = cluster.rootKey): Promise<Answer> =>
  cluster.call(nodeId, `/db/api/v1/${route}`, { body, token, private: route.startsWith('admin/') })

async function createAlias(nodeId: string, token: string): Promise<string> {
  return ((await post(nodeId, 'alias/set', {}, token)).json() as { alias: string }).alias
}

const ping = (nodeId: string, token: string): Promise<Answer> => cluster.call(nodeId, '/db/api/v1/ping', { token })

/** What a node responds from its own state alone. */
const LOCAL_REQUESTS = ['ping', 'get?key=a&consistency=local', 'limits?consistency=local'] as const

test('no node accepts a key once its deletion is acknowledged', async () => {
  const token = await cluster.createKey()
  for (const nodeId of cluster.nodeIds) expect((await ping(nodeId, token)).status).toBe(200)
  expect((await post('node1', 'admin/api/delete', { key: token })).status).toBe(200)
  for (const nodeId of cluster.nodeIds) expect((await ping(nodeId, token)).status).toBe(401)
})

test('signing out of the console ends the session on every node', async () => {
  const session = '/db/api/v1/console/session'
  for (const token of [await cluster.createKey(), cluster.rootKey]) {
    const { headers } = await cluster.call('node0', session, { token, private: true, body: {} })
    const [, text = ''] = /=([^;]+)/.exec(String(headers['set-cookie'])) ?? []
    const { authorization } = await sessionHeaders(
      (path, { cookie = '' }) => cluster.call('node0', path, { token: 'session', private: true, headers: { cookie } }),
      headers['set-cookie'],
    )
    const ask = (nodeId: string, path: string, method = 'GET'): Promise<Answer> => {
      const cookie = `insi_session${cluster.node(nodeId).privatePort}=${text}`
      return cluster.call(nodeId, path, { token: authorization, private: true, headers: { cookie }, method })
    }
    const statuses = () =>
      Promise.all(cluster.nodeIds.map(async (nodeId) => (await ask(nodeId, '/db/api/v1/keys/own')).status))
    expect(await statuses()).toEqual([200, 200, 200])
    expect((await ask('node1', session, 'DELETE')).status).toBe(204)
    expect(await statuses()).toEqual([401, 401, 401])
  }
})

describe('while a node is frozen', () => {
  test.each(['key', 'alias'])('it refuses a deleted %s from the moment it resumes', async (kind) => {
    const leader = await cluster.leader()
    const [asked = '', still = ''] = cluster.nodeIds.filter((nodeId) => nodeId !== leader)
    const owner = await cluster.createKey('tenant', asked)
    const alias = await createAlias(asked, owner)
    const revoked = kind === 'key' ? [owner, alias] : [alias]
    for (const token of revoked) expect((await ping(still, token)).status).toBe(200)
    cluster.process(still)?.kill('SIGSTOP')
    const deleted = await (kind === 'key'
      ? post(asked, 'admin/api/delete', { key: owner })
      : post(asked, 'alias/delete', { alias }, owner))
    expect(deleted.status).toBe(200)
    // They wait in the node's socket, ahead of anything that the other nodes have to tell it.
    const answers = revoked.flatMap((token) =>
      LOCAL_REQUESTS.map((route) => cluster.call(still, `/db/api/v1/${route}`, { token })),
    )
    expect((await ping(asked, cluster.rootKey)).status).toBe(200)
    cluster.process(still)?.kill('SIGCONT')
    expect((await Promise.all(answers)).map(({ status }) => status)).toEqual(answers.map(() => 401))
  })
})

test('a node that hears from no leader stops accepting tenant keys after a while, and says that it cannot verify them', async () => {
  const leader = await cluster.leader()
  const [alone = '', other = ''] = cluster.nodeIds.filter((nodeId) => nodeId !== leader)
  const token = await cluster.createKey('tenant', alone)
  expect((await ping(alone, token)).status).toBe(200)
  for (const nodeId of [leader, other]) cluster.process(nodeId)?.kill('SIGSTOP')
  try {
    const refused = await eventually('its lease has ended', async () => {
      const answer = await cluster.callOnce(alone, '/db/api/v1/ping', { token })
      return answer.status === 200 ? undefined : answer
    })
    expect([refused.status, refused.json()]).toEqual([503, expect.objectContaining({ error_type: 'NO_LEADER' })])
    expect((await ping(alone, cluster.rootKey)).status).toBe(200)
    const read = (key: string) => cluster.callOnce(alone, '/db/api/v1/count?consistency=local', { token: key })
    expect([(await read(token)).status, (await read(cluster.rootKey)).status]).toEqual([503, 200])
  } finally {
    for (const nodeId of [leader, other]) cluster.process(nodeId)?.kill('SIGCONT')
  }
  expect((await ping(alone, token)).status).toBe(200)
})
