// Valid options for a client, and secrets that it never shows.
import { inspect } from 'node:util'
import { connect } from '../../../src/client/client.ts'
import { optionsFromEnvironment } from '../../../src/client/options.ts'
import { ScriptedServer, json } from './scripted-server.ts'

test.each([
  ['no URL', ''],
  ['no scheme', 'localhost:8080'],
  ['another scheme', 'ftp://localhost'],
  ['credentials', 'http://user:secret@localhost'],
])('an endpoint with %s is rejected', (_name, url) => {
  expect(() => connect(url, 'insi_key')).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }))
})

test.each(['ftp://user:secret@node1', 'http://user:secret#@node1', 'user:secret@node1'])(
  'the error for the URL %s does not contain the password',
  (url) => {
    expect(() => connect(url, 'insi_key')).toThrow('not an http or https URL: node1')
  },
)

test('the error for a URL does not contain the password in its query', () => {
  expect(() => connect('redis://node1?password=secret', 'insi_key')).toThrow('redis://node1?password=[redacted]')
})

test.each(['', ' ', 'insi_two words', 'insi_key\n', 'insi_\u00E4'])('the key %j is rejected', (key) => {
  expect(() => connect('http://localhost:1', key)).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }))
})

test('at least one endpoint is required', () => {
  expect(() => connect([], 'insi_key')).toThrow('at least one endpoint is needed')
})

test.each(['', '/', '/db/api/v1', '/db/api/v1/'])('a base URL can end with %j', async (suffix) => {
  const server = await ScriptedServer.start(() => json({ data: 'v' }))
  const client = connect(server.url + suffix, 'insi_key')
  await client.values.get('k')
  expect(server.requests[0]?.path).toBe('/db/api/v1/get')
  client.close()
  await server.stop()
})

test('a base URL can have its own path', async () => {
  const server = await ScriptedServer.start(() => json({ data: 'v' }))
  const client = connect(`${server.url}/insi`, 'insi_key')
  await client.values.get('k')
  expect(server.requests[0]?.path).toBe('/insi/db/api/v1/get')
  client.close()
  await server.stop()
})

test('administration uses the private URL, and everything else the public one', async () => {
  const [publicServer, privateServer] = [await ScriptedServer.start(), await ScriptedServer.start()]
  publicServer.script = () => json({ data: 'v' })
  privateServer.script = () => json({ key_name: 'a', key: 'insi_a' })
  const client = connect({ publicUrl: publicServer.url, privateUrl: privateServer.url }, 'root_key')
  await client.values.get('k')
  await client.entities.create('a')
  expect([publicServer.requests.length, privateServer.requests.length]).toEqual([1, 1])
  client.close()
  await publicServer.stop()
  await privateServer.stop()
})

test('neither a client nor its errors show the key', async () => {
  const server = await ScriptedServer.start(() => ({ status: 500, text: 'failed' }))
  const client = connect(server.url, 'insi_very-secret', { retry: { roundsMax: 1 } })
  const error = await client.values.set('k', 'v').catch((failure: unknown) => failure)
  expect(inspect([client, error], { depth: 10, showHidden: true })).not.toContain('very-secret')
  expect(JSON.stringify([client, error])).not.toContain('very-secret')
  client.close()
  await server.stop()
})

test('options can be read from environment variables', () => {
  expect(
    optionsFromEnvironment({
      INSI_ENDPOINTS_LIST: 'https://a:1, https://b:2,',
      INSI_API_KEY: 'insi_k',
    }),
  ).toEqual({
    endpoints: [{ publicUrl: 'https://a:1' }, { publicUrl: 'https://b:2' }],
    apiKey: 'insi_k',
  })
  expect(() => optionsFromEnvironment({ INSI_API_KEY: 'insi_k' })).toThrow('INSI_URL is not set')
  expect(() => optionsFromEnvironment({ INSI_URL: 'https://a:1' })).toThrow('INSI_API_KEY is not set')
})

test.each([Number.NaN, Infinity])(
  '%s is rejected anywhere in a request, because JSON would turn it into null',
  async (ttlMs) => {
    const client = connect('http://127.0.0.1:1', 'insi_key')
    const operation = { op: 'set', key: 'k', value: 'v', ttlMs } as const
    const failure = { code: 'INVALID_ARGUMENT', message: 'ttlMs must be a number' }
    await expect(client.values.set('k', 'v', { ttlMs })).rejects.toMatchObject(failure)
    await expect(client.transactions.batch([operation])).rejects.toMatchObject(failure)
    await expect(client.transactions.txn({ then: [operation] })).rejects.toMatchObject(failure)
  },
)

test.each([
  ['parse', URL],
  ['withResolvers', Promise],
])('explains that a runtime without %s is too old', (name, owner) => {
  const value: unknown = Reflect.get(owner, name)
  Reflect.deleteProperty(owner, name)
  try {
    expect(() => connect('http://127.0.0.1:1', 'insi_key')).toThrow('needs Node.js 22.1 or newer')
  } finally {
    Object.defineProperty(owner, name, { value, configurable: true, writable: true })
  }
})
