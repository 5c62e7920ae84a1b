// What the methods of the client send, and how they handle the response. test/http/clients/client.test.ts tries the most common ones with a real node.
import { AdminClient } from '../../../src/client/admin-client.ts'
import { ROUTES } from '../../../src/contract/routes.ts'
import { API } from './client-call.ts'
import { DATA_CALLS } from './data-calls.ts'
import { EVENT_CALLS } from './event-calls.ts'
import { KEY_CALLS } from './key-calls.ts'
import { ScriptedServer, empty, json } from './scripted-server.ts'

const KEY = 'insi_key'
let server: ScriptedServer
let client: AdminClient

beforeAll(async () => {
  server = await ScriptedServer.start()
  client = new AdminClient({ endpoints: [{ publicUrl: server.url }], apiKey: KEY })
})
afterAll(async () => {
  client.close()
  await server.stop()
})

const CALLS = [...DATA_CALLS, ...EVENT_CALLS, ...KEY_CALLS]

test.each(CALLS)('$name', async ({ call, answer, sent, result }) => {
  server.requests.length = 0
  server.script = () => answer
  expect(await call(client)).toEqual(result)
  expect(server.requests).toEqual([
    { query: {}, body: undefined, ...sent, headers: expect.objectContaining({ authorization: KEY }) as unknown },
  ])
})

test('every route of the API that needs a key has a method that is tested here', () => {
  const tried = new Set(CALLS.map(({ sent }) => sent.path))
  // Tested in test/http/clients/client.test.ts.
  const elsewhere = ['/blob/get', '/blob/set', '/bump', '/alias/set', '/alias/delete', '/events/subscribe']
    .concat(['get', 'set', 'setnx', 'cas', 'delete'].flatMap((name) => [`/${name}`, `/cache/${name}`]))
    .map((path) => API + path)
  // Tested in test/unit/cli/actions/observing.test.ts.
  elsewhere.push(`${API}/admin/log/get`, `${API}/admin/log/set`, `${API}/admin/overview`, `${API}/admin/requests`)
  // Tested in test/unit/reconciler/service-accounts.test.ts.
  elsewhere.push(`${API}/admin/service-accounts`)
  // Tested in test/http/blobs/resumable-uploads.test.ts.
  elsewhere.push(...['append', 'commit', 'received'].map((name) => `${API}/blob/${name}`))
  // Only insic sends these. See test/http/clients/client-cli.test.ts.
  elsewhere.push(...['uploads', 'cancel'].map((name) => `${API}/blob/${name}`))
  // Tested in test/http/declarations.test.ts.
  elsewhere.push(`${API}/keys/signing-key`)
  // Tested in test/redis/over-http.test.ts.
  elsewhere.push('/', '/pipeline', '/multi-exec')
  // Tested in test/redis/keys/live.long.test.ts.
  elsewhere.push(`${API}/redis/live`)
  // Tested in test/http/tenant-restore.long.test.ts.
  elsewhere.push(`${API}/admin/entity/restore`)
  // Tested in test/http/clients/cli-tenant-restore.test.ts.
  elsewhere.push(`${API}/admin/entity/in-backup`)
  // Tested in test/http/export.test.ts.
  elsewhere.push(`${API}/export`)
  // Tested in test/cluster/keys/operators.test.ts.
  elsewhere.push(
    `${API}/admin/api/rotate`,
    `${API}/admin/api/renew-secret`,
    ...['create', 'list', 'revoke'].map((name) => `${API}/admin/operators/${name}`),
  )
  // Only the console signs in. See test/browser/console.test.ts.
  elsewhere.push(`${API}/console/session`)
  // Watches can be read with any client for server-sent events.
  elsewhere.push(`${API}/watch`, `${API}/cache/watch`, `${API}/blob/watch`)
  // See headers-and-moves.test.ts.
  elsewhere.push(`${API}/blob/copy`, `${API}/blob/move`)
  // Tested in test/redis/activity.
  elsewhere.push(...ROUTES.flatMap(({ name, path }) => (name.startsWith('activity.') ? path : [])))
  const isOfCluster = (path: string): boolean => path.startsWith(`${API}/cluster/`) || path === `${API}/join`
  const routes = ROUTES.map((route) => (route.auth === 'none' || isOfCluster(route.path) ? '' : route.path))
  expect(routes.filter((path) => path !== '').filter((path) => !tried.has(path) && !elsewhere.includes(path))).toEqual(
    [],
  )
})

test.each([
  ['an empty key', () => client.values.get('')],
  ['an empty key of a write', () => client.cache.set('', 'v')],
  ['a lone surrogate in a query', () => client.values.get('\uD800')],
  ['a bump by a fraction', () => client.values.bump('k', 1.5)],
  ['an empty name', () => client.entities.create('')],
  ['an empty topic', () => client.events.subscribe('')],
])('%s is rejected before sending anything', async (_name, call) => {
  server.requests.length = 0
  await expect(call()).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect(server.requests).toEqual([])
})

test.each([
  ['HTML instead of JSON', { status: 200, text: '<html>' }],
  ['an unexpected structure', json({ data: 5 })],
  ['no content', empty()],
])('a response with %s is UNEXPECTED_ANSWER', async (_name, answer) => {
  server.script = () => answer
  await expect(client.values.get('k')).rejects.toMatchObject({ code: 'UNEXPECTED_ANSWER' })
})

test('two clients with different keys share connections', async () => {
  server.script = () => json({ data: 'v' })
  await client.values.get('k')
  const before = server.connectionCount
  server.requests.length = 0
  await client.withKey('insi_other').values.get('k')
  expect(server.requests[0]?.headers.authorization).toBe('insi_other')
  expect(server.connectionCount).toBe(before)
})
