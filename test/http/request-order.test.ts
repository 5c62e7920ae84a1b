// What a connection can carry: pipelined requests, and headers that contradict each other.
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import { sendRaw } from '../support/connections/raw-http.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

let node: HttpNode
afterEach(() => node.stop())

const raw = (text: string, until?: string): Promise<string> => sendRaw(node.port('public'), text, until)

describe('pipelined requests on one connection', () => {
  const request = (method: string, path: string, body?: unknown): string => {
    const text = body === undefined ? '' : JSON.stringify(body)
    const length = body === undefined ? '' : `Content-Length: ${Buffer.byteLength(text)}\r\n`
    return `${method} /db/api/v1/${path} HTTP/1.1\r\nHost: x\r\nAuthorization: ${ROOT_KEY}\r\n${length}\r\n${text}`
  }
  const bodiesOf = (received: string): unknown[] =>
    [...received.matchAll(/\{"(?:data|error_type)":.*\}/g)].map(([json]) => JSON.parse(json) as unknown)

  test('take effect in the order in which they were sent', async () => {
    node = await HttpNode.start()
    const operations = Array.from({ length: 200 }, (_, at) => ({ op: 'set', key: 'k', value: `batch ${at}` }))
    const received = await raw(
      request('POST', 'batch', { operations }) +
        request('GET', 'get?key=k') +
        request('POST', 'set', { key: 'k', value: 'last' }) +
        request('GET', 'get?key=k') +
        request('POST', 'delete', { key: 'k' }) +
        request('GET', 'get?key=k'),
      'KEY_NOT_FOUND',
    )
    expect(bodiesOf(received)).toMatchObject([{ data: 'batch 199' }, { data: 'last' }, { error_type: 'KEY_NOT_FOUND' }])
  })

  test('run concurrently if they only read', async () => {
    node = await HttpNode.start()
    const entered = Array.from({ length: 3 }, () => Promise.withResolvers<void>())
    const leave = Promise.withResolvers<void>()
    let count = 0
    node.replicator.readBarrier = () => {
      entered[count++]?.resolve()
      return leave.promise
    }
    const received = raw(request('GET', 'get?key=k').repeat(3), 'KEY_NOT_FOUND')
    await Promise.all(entered.map(({ promise }) => promise))
    leave.resolve()
    expect(await received).toContain('404')
  })

  test('cannot turn it into a WebSocket while an earlier response is in progress', async () => {
    node = await HttpNode.start()
    const upgrade = 'GET /db/api/v1/watch HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'
    const received = await raw(request('GET', 'get?key=k') + upgrade, 'AUTHENTICATION_FAILED')
    expect(received).toContain('KEY_NOT_FOUND')
  })

  test('cannot turn it into a WebSocket after a request that Node.js itself has rejected', async () => {
    node = await HttpNode.start()
    const upgrade = 'GET /db/api/v1/watch HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'
    expect(await raw(`GET / HTTP/1.1\r\n\r\n${upgrade}`)).toContain('HTTP/1.1 400 ')
  })

  test('end with the connection if an event stream has to wait for an earlier response', async () => {
    node = await HttpNode.start()
    const leave = Promise.withResolvers<void>()
    const barriers = [leave.promise]
    node.replicator.readBarrier = () => barriers.shift() ?? Promise.resolve()
    const stream = request('GET', 'events/subscribe?topic=t').replace('Host: x', 'Host: x\r\nAccept: text/event-stream')
    const received = raw(request('GET', 'get?key=k') + stream)
    // Until then, the stream has found out that it cannot start.
    setTimeout(leave.resolve, 100)
    expect(await received).toContain('KEY_NOT_FOUND')
  })
})

test('a request with two Host headers is refused', async () => {
  node = await HttpNode.start()
  const head = `GET /db/api/v1/ping HTTP/1.1\r\nHost: a\r\nHOST: b\r\nAuthorization: ${ROOT_KEY}\r\n`
  const received = await raw(`${head}Connection: close\r\n\r\n`)
  expect(received).toContain('HTTP/1.1 400 ')
  expect(received).toContain('only one Host header')
})

test('a request without a Host header is refused, and its connection is closed', async () => {
  node = await HttpNode.start()
  const received = await raw('GET /db/api/v1/ping HTTP/1.1\r\n\r\n')
  expect(received).toContain('HTTP/1.1 400 ')
  expect(received).toContain('must have a Host header')
})

test('a request with a body cannot become a WebSocket', async () => {
  node = await HttpNode.start()
  const head = 'GET /db/api/v1/watch HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n'
  expect(await raw(`${head}Content-Length: 5\r\n\r\n`, 'AUTHENTICATION_FAILED')).toContain('HTTP/1.1 401 ')
})

test('a WebSocket handshake that is not completed within a minute ends the connection', async () => {
  const clock = new VirtualClock()
  node = await HttpNode.start({ clock })
  const entered = Promise.withResolvers<void>()
  node.replicator.readBarrier = () => {
    entered.resolve()
    return new Promise(() => {})
  }
  const handshake = 'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n'
  const head = `Host: x\r\nAuthorization: ${ROOT_KEY}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n${handshake}`
  const received = raw(`GET /db/api/v1/events/subscribe?topic=t HTTP/1.1\r\n${head}\r\n`)
  await entered.promise
  clock.advance(60_000)
  expect(await received).toBe('')
})
