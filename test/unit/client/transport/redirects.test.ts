// Redirects are followed to configured endpoints, but the key is never sent anywhere else.
import { connect } from '../../../../src/client/client.ts'
import { ScriptedServer, empty, json } from '../scripted-server.ts'

let first: ScriptedServer
let second: ScriptedServer

beforeAll(async () => {
  first = await ScriptedServer.start()
  second = await ScriptedServer.start()
})
afterAll(async () => {
  await first.stop()
  await second.stop()
})
beforeEach(() => {
  first.requests.length = 0
  second.requests.length = 0
  second.script = () => empty()
})

function redirectTo(location: string, status = 307) {
  return () => ({ status, text: '', headers: { location } })
}

test.each([301, 302, 303, 307, 308])(
  '%i to a configured endpoint re-sends method, headers and body',
  async (status) => {
    first.script = redirectTo(`${second.url}/db/api/v1/set`, status)
    const client = connect([first.url, second.url], 'insi_key')
    await client.values.set('k', 'v')
    expect(second.requests).toMatchObject([
      {
        method: 'POST',
        path: '/db/api/v1/set',
        body: { key: 'k', value: 'v' },
        headers: { authorization: 'insi_key' },
      },
    ])
    client.close()
  },
)

test('a relative Location is followed', async () => {
  first.script = ({ path }) => (path === '/moved' ? json({ data: 'v' }) : { ...redirectTo('/moved')() })
  const client = connect(first.url, 'insi_key')
  expect(await client.values.get('k')).toBe('v')
  client.close()
})

test('the key is not sent to an address that was not configured', async () => {
  first.script = redirectTo(`${second.url}/db/api/v1/get`)
  const client = connect(first.url, 'insi_key')
  await expect(client.values.get('k')).rejects.toMatchObject({ code: 'REDIRECT_REFUSED' })
  expect(second.requests).toEqual([])
  client.close()
})

test('another host with the same port is a different address', async () => {
  first.script = redirectTo(`http://localhost:${first.port}/db/api/v1/get`)
  const client = connect(first.url, 'insi_key')
  await expect(client.values.get('k')).rejects.toMatchObject({ code: 'REDIRECT_REFUSED' })
  expect(first.requests).toHaveLength(1)
  client.close()
})

// Browsers hide where a redirect leads. Its status is then 0.
test.each([307, 0])('a redirect without Location is not followed, status %i', async (status) => {
  let requests = 0
  const exchange = async () => {
    requests += 1
    return { status, headers: {}, text: '' }
  }
  const client = connect(first.url, 'insi_key', { transport: { exchange, close: () => {} } })
  await expect(client.values.set('k', 'v')).rejects.toMatchObject({ code: 'REDIRECT_REFUSED' })
  expect(requests).toBe(1)
  client.close()
})

test('a redirect loop ends after five requests', async () => {
  first.script = redirectTo('/db/api/v1/get')
  const client = connect(first.url, 'insi_key')
  await expect(client.values.get('k')).rejects.toThrow(
    `stopped after 5 redirects, last URL: ${first.url}/db/api/v1/get`,
  )
  expect(first.requests).toHaveLength(5)
  client.close()
})

test('without followRedirects, no redirect is followed', async () => {
  first.script = redirectTo(`${second.url}/db/api/v1/get`)
  const client = connect([first.url, second.url], 'insi_key', { followRedirects: false })
  await expect(client.values.get('k')).rejects.toThrow(
    'request redirected with status 307 but redirects are disabled in direct connection mode',
  )
  client.close()
})
