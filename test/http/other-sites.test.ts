// Web pages of other sites cannot use the private listener or the root key, also if their name suddenly resolves to this machine.
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'

const PAGE = { origin: 'https://evil.example', 'sec-fetch-site': 'cross-site' }
const REBOUND = { host: 'evil.example:8081', origin: 'http://evil.example:8081' }
const TENANTS = '/db/api/v1/admin/insight/entities'

let node: HttpNode
const start = async (config: string): Promise<void> => {
  node = await HttpNode.start({ config })
}
afterEach(() => node.stop())

type Headers = Readonly<Record<string, string>>
const setWith = async (token: string, headers: Headers, listener: 'public' | 'private' = 'public'): Promise<number> =>
  (await node.call(listener, '/db/api/v1/set', { token, headers, body: { key: 'k', value: 'v' } })).status
const tenantsFor = async (headers: Headers): Promise<number> =>
  (await node.call('private', TENANTS, { token: ROOT_KEY, headers })).status

test('a page can use the root key only from an origin in allowedOrigins', async () => {
  await start('')
  expect(await setWith(ROOT_KEY, PAGE)).toBe(403)
  expect(await setWith(ROOT_KEY, { origin: 'null' })).toBe(403)
  expect(await setWith(await node.createKey('app'), PAGE)).toBe(200)
  expect(await setWith(ROOT_KEY, {})).toBe(200)
  await node.stop()
  await start('allowedOrigins: ["https://evil.example"]')
  expect(await setWith(ROOT_KEY, PAGE)).toBe(200)
})

test('the private listener refuses pages of other sites and names that are not its own', async () => {
  await start('')
  for (const headers of [PAGE, REBOUND, { host: 'evil.example' }, { host: '127.0.0.1.evil.example:8081' }]) {
    expect(await tenantsFor(headers)).toBe(403)
    expect((await node.call('private', '/', { headers })).status).toBe(403)
  }
})

test.each([
  'localhost:8081',
  'LOCALHOST',
  '127.0.0.1:9000',
  '10.0.0.7:8081',
  '[::1]:8081',
  'insi',
  'insi-0.insi.data.svc:8081',
  'insi.data.svc.cluster.local',
])('the private listener can be reached as %s', async (host) => {
  await start('')
  expect(await tenantsFor({ host })).toBe(200)
  expect(await tenantsFor({ host, origin: `http://${host}` })).toBe(200)
})

test('probes and scrapes can use any name', async () => {
  await start('')
  for (const path of ['/livez', '/metrics']) {
    expect((await node.call('private', path, { headers: { host: 'db1.example.com:8081' } })).status).toBe(200)
  }
})

test('a trusted proxy decides which names reach the private listener', async () => {
  await start('trustedProxies: [127.0.0.1]')
  expect(await tenantsFor({ host: 'admin.example.com', origin: 'https://admin.example.com' })).toBe(200)
  expect(await tenantsFor({ origin: 'https://admin.example.com', 'sec-fetch-site': 'same-origin' })).toBe(200)
})
