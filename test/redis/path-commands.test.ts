// Redis commands in the path of an HTTP request, as Upstash has them.
import { silentLog } from '../../src/base/log.ts'
import { eventually } from '../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import type { CallOptions } from '../support/nodes/http-node.ts'

const logged: object[] = []
let node: HttpNode
let token: string
beforeAll(async () => {
  const log = { ...silentLog, info: (fields: object) => void logged.push(fields) }
  node = await HttpNode.start({ log, logLevel: { level: 'info', setLevel: () => {} } })
  token = await node.createKey()
})
afterAll(() => node.stop())

const call = (path: string, options: CallOptions = {}) => node.call('public', path, { token, ...options })
const result = async (path: string, options?: CallOptions): Promise<unknown> =>
  ((await call(path, options)).json() as { readonly result: unknown }).result

test('arguments and keys are not logged', async () => {
  for (const path of [`/set/secret/secret?_token=${token}`, '/db/api/v1/set/secret/secret', '/sett/secret'])
    await call(path)
  await eventually('the requests are logged', () => (JSON.stringify(logged).includes('/sett/') ? true : undefined))
  expect(JSON.stringify(logged)).toContain('/set/…')
  expect(JSON.stringify(logged)).not.toMatch(new RegExp(`secret|${token}`))
})

test('the path, the body and the query are the arguments', async () => {
  expect([await result('/set/a%2Fb/1+%C3%BC'), await result('/GET/a%2fb')]).toEqual(['OK', '1+ü'])
  const png = { body: Buffer.of(0xff, 0), headers: { 'Content-Type': 'image/png' } }
  expect([await result('/set/%FF?EX=100&NX', png), await result('/set/%FF?NX', png)]).toEqual(['OK', null])
  expect(await result('/mget/%FF/none')).toEqual([{ base64: '/wA=' }, null])
  expect(await result('/persist/%FF', { method: 'POST' })).toBe(1)
  expect(await result('/publish/chat/hello', { method: 'PUT' })).toBe(0)
  expect(await result('/echo/bar', { headers: { 'Upstash-Encoding': 'base64' } })).toBe('YmFy')
})

test('the key can be in the query, but not in a cookie', async () => {
  expect((await node.call('public', `/echo/a?_token=${token}`)).json()).toEqual({ result: 'a' })
  expect((await node.call('public', `/pipeline?_token=${token}`, { body: [['ECHO', 'a']] })).json()).toEqual([
    { result: 'a' },
  ])
  for (const path of ['/set/a/b', '/set/a/b?_token=session', '/set/a/b?_token=%'])
    expect((await node.call('public', path)).status).toBe(401)
  expect((await node.call('private', '/set/a/b', { token: ROOT_KEY })).status).toBe(404)
})

test('a picture in a page of another site cannot use the root key', async () => {
  const from = async (site: string, key: string): Promise<number> => {
    const headers = { 'Sec-Fetch-Site': site }
    return (await node.call('public', `/set/a/b?_token=${encodeURIComponent(key)}`, { headers })).status
  }
  expect([await from('cross-site', ROOT_KEY), await from('same-site', ROOT_KEY)]).toEqual([403, 403])
  expect([await from('none', ROOT_KEY), await from('cross-site', token)]).toEqual([200, 200])
})

test.each([
  ['GET', '/get', 400],
  ['GET', '/get/100%', 400],
  ['GET', '/blpop/a/0', 400],
  ['HEAD', '/set/a/b', 405],
  ['GET', '/get?key=a', 404],
  ['GET', '/favicon.ico', 404],
  ['GET', '/db/api/v1/get/a', 404],
])('%s %s is a %i', async (method, path, status) => {
  expect((await call(path, { method })).status).toBe(status)
})

test('replies can be in the Redis protocol', async () => {
  const headers = { 'Upstash-Response-Format': 'resp2' }
  expect(await call('/echo/bar', { headers })).toMatchObject({ status: 200, text: '$3\r\nbar\r\n' })
  expect(await call('/echo', { headers })).toMatchObject({ status: 400, text: expect.stringMatching(/^-ERR/) })
  expect((await call('/echo/a', { headers: { ...headers, 'Upstash-Encoding': 'base64' } })).status).toBe(400)
})
