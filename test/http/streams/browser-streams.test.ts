// In browsers, insi-client receives streams over WebSockets. The messages are the same as those of an event stream.
import { SignJWT } from 'jose'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'

const API = '/db/api/v1'

let node: HttpNode
let key: string
let client: InsiClient
let sockets: WebSocket[]
const { WebSocket: RealWebSocket } = globalThis
// Like in a browser.
beforeAll(() => Object.assign(globalThis, { location: {} }))
afterAll(() => Reflect.deleteProperty(globalThis, 'location'))
beforeEach(async () => {
  sockets = []
  globalThis.WebSocket = class extends RealWebSocket {
    constructor(...options: ConstructorParameters<typeof RealWebSocket>) {
      super(...options)
      sockets.push(this)
    }
  }
  node = await HttpNode.start()
  key = await node.createKey()
  const retry = { backoffMinMs: 1, backoffMaxMs: 10 }
  client = connect(`http://127.0.0.1:${node.port('public')}`, key, { retry })
})
afterEach(async () => {
  globalThis.WebSocket = RealWebSocket
  client.close()
  await node.stop()
})

test('events arrive over a WebSocket, and the subscription continues after the last one if the connection is lost', async () => {
  const subscription = await client.events.subscribe('t')
  const events = subscription[Symbol.asyncIterator]()
  const first = await client.events.publish('t', { n: 1 })
  expect((await events.next()).value).toMatchObject({ data: { n: 1 }, id: first })
  expect(sockets.map(({ protocol, readyState }) => [protocol, readyState])).toEqual([['insi.stream', 1]])
  sockets[0]?.close()
  await client.events.publish('t', { n: 2 })
  expect((await events.next()).value).toMatchObject({ data: { n: 2 } })
  expect(sockets).toHaveLength(2)
  await events.return?.(undefined)
  await eventually('the socket is closed', () => (sockets[1]?.readyState === 3 ? true : undefined))
})

test('the signed token of a page works as well', async () => {
  const claims = new SignJWT({ permissions: ['subscribe'], topics: ['t'] })
  const token = await claims
    .setProtectedHeader({ alg: 'HS256', kid: key.slice(0, 29) })
    .setExpirationTime('1m')
    .sign(Buffer.from(key))
  const page = connect(`http://127.0.0.1:${node.port('public')}`, token)
  const subscription = await page.events.subscribe('t')
  expect(sockets.map(({ readyState }) => readyState)).toEqual([1])
  subscription.close()
  page.close()
})

test('a live view works the same, and changes that were missed are listed again', async () => {
  const views = client.values.live('k')
  await views.next()
  await client.values.set('k1', 'a')
  expect((await views.next()).value?.entries.get('k1')).toMatchObject({ value: 'a' })
  await client.values.set('other', 'x')
  node.services.watches.onApplied([{ type: 'installed', index: node.state.appliedIndex }])
  await client.values.set('k2', 'b')
  const { value } = await views.next()
  expect([...(value?.entries.keys() ?? [])].toSorted()).toEqual(['k1', 'k2'])
  await views.return()
})

test('if the server refuses the stream, the error is the same as without a WebSocket', async () => {
  const other = connect(`http://127.0.0.1:${node.port('public')}`, 'insi_wrong')
  await expect(other.events.subscribe('t')).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' })
  const subscription = await client.events.subscribe('t')
  const next = subscription[Symbol.asyncIterator]().next()
  await Promise.all([
    expect(next).rejects.toMatchObject({ code: 'AUTHENTICATION_FAILED' }),
    node.call('private', `${API}/admin/api/delete`, { token: ROOT_KEY, body: { key } }),
  ])
  other.close()
})
