// The hints for a missing or wrong API key, a wrong port, and other common mistakes.
import { hintOf as hintForContext } from '../../../src/http/middleware/hints.ts'
import { HttpNode } from '../../support/nodes/http-node.ts'

let node: HttpNode
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())

async function hintOf(...request: Parameters<HttpNode['call']>): Promise<string> {
  return ((await node.call(...request)).json() as { hint: string }).hint
}

test('a missing key, a placeholder and a wrong key differ, but wrong keys do not', async () => {
  const hintFor = (token: string) => hintOf('public', '/db/api/v1/get?key=a', { token })
  expect(await hintOf('public', '/db/api/v1/get?key=a')).toBe('Send the header Authorization: Bearer KEY.')
  for (const token of ['undefined', 'YOUR_API_KEY', '$INSI_API_KEY', ''])
    expect(await hintFor(token)).toContain('placeholder')
  const key = await node.createKey()
  const hints = await Promise.all([key.slice(0, -1), `${key}x`, 'garbage'].map(hintFor))
  expect([...new Set(hints)]).toEqual([expect.stringContaining('is not valid')])
})

test('a route of another listener names it', async () => {
  expect(await hintOf('public', '/readyz')).toMatch(/^This route is on the private listener/)
  for (const listener of ['ops', 'private'] as const)
    expect(await hintOf(listener, '/db/api/v1/get?key=a')).toMatch(/^This route is on the public listener/)
  expect(await hintOf('private', '/metrics/entities')).toMatch(/^Check the path/)
  expect(await hintOf('private', '/nothing')).toMatch(/^Check the path/)
})

test('the hint has the port, unless the system has chosen it', () => {
  const ctx = { req: { url: '/readyz?verbose' }, state: { endpoint: null } }
  const hint = hintForContext('ROUTE_NOT_FOUND', ctx as never, { privateBinding: { port: 8081 } } as never)
  expect(hint).toBe('This route is on the private listener, which has port 8081 on this node.')
})

test('a value that is not text and a bump in the cache get advice', async () => {
  const request = { token: await node.createKey(), body: { key: 'a', value: 1 } }
  expect(await hintOf('public', '/db/api/v1/set', request)).toContain('JSON as text')
  expect(await hintOf('public', '/db/api/v1/cache/bump', request)).toMatch(/^The cache has no bump/)
})
