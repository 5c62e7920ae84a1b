// What uploads and downloads mean for other requests, on the same connection and on others.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import net from 'node:net'
import { text as textOf } from 'node:stream/consumers'
import { silentLog } from '../../../src/base/log.ts'
import { FEW_TRANSFERS_MAX } from '../../../src/services/files/transfers.ts'
import { waitDeadlineMs } from '../../support/deadlines.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { sendRaw } from '../../support/connections/raw-http.ts'

const SET = '/db/api/v1/blob/set'
const GET = '/db/api/v1/blob/get'
const MIB = 1024 * 1024

let node: HttpNode
let base: string
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
  base = `http://127.0.0.1:${node.port('public')}`
  token = await node.createKey()
})
afterAll(() => node.stop())

async function upload(key: string, body: Buffer | string): Promise<void> {
  const answer = await fetch(`${base}${SET}?key=${key}`, { method: 'PUT', headers: { Authorization: token }, body })
  expect(answer.status).toBe(200)
}

test('stalled downloads do not block other downloads, uploads or lists', async () => {
  const large = randomBytes(8 * MIB + 5)
  await upload('large', large)
  await upload('small', 'x')
  const signal = AbortSignal.timeout(waitDeadlineMs())
  const sockets = Array.from({ length: FEW_TRANSFERS_MAX + 1 }, () => {
    const socket = net.connect(node.port('public'), '127.0.0.1').on('error', () => {})
    socket.write(`GET ${GET}?key=large HTTP/1.1\r\nHost: insi\r\nAuthorization: ${token}\r\n\r\n`)
    return socket
  })
  await Promise.all(sockets.map((socket) => once(socket, 'readable', { signal })))
  const headers = { Authorization: token }
  const list = await fetch(`${base}/db/api/v1/blob/iterate/prefix?prefix=large`, { headers, signal })
  expect(await list.json()).toEqual({ data: ['large'] })
  const stored = await fetch(`${base}${SET}?key=new`, { method: 'PUT', headers, body: 'x', signal })
  expect(stored.status).toBe(200)
  expect(await (await fetch(`${base}${GET}?key=small`, { headers, signal })).text()).toBe('x')
  for (const start of [0, 70_000]) {
    const part = await fetch(`${base}${GET}?key=large`, { headers: { ...headers, Range: `bytes=${start}-` }, signal })
    expect(large.subarray(start).equals(Buffer.from(await part.arrayBuffer()))).toBe(true)
  }
  for (const socket of sockets) socket.destroy()
})

test('past the limit, a download is refused at once, and uploads and other tenants are served', async () => {
  const small = await HttpNode.start({ services: { heapBytes: 4 * MIB } })
  const [own, other] = [await small.createKey('video'), await small.createKey()]
  const call = (key: string, url: string, body?: Buffer) =>
    small.call('public', url, { token: key, ...(body && { body }) })
  // A download that fits into the buffers of its socket would end, and make room.
  for (const key of [own, other]) await call(key, `${SET}?key=a`, Buffer.alloc(key === own ? 48 * MIB : 1))
  const sockets = Array.from({ length: 5 }, () => {
    const socket = net.connect(small.port('public'), '127.0.0.1').on('error', () => {})
    socket.write(`GET ${GET}?key=a HTTP/1.1\r\nHost: insi\r\nAuthorization: ${own}\r\n\r\n`)
    return socket
  })
  await Promise.all(sockets.map((socket) => once(socket, 'readable')))
  expect((await call(own, `${GET}?key=a`)).json()).toMatchObject({
    error_type: 'OVERLOADED',
    hint: expect.stringContaining('Tenant "video" has reached the limit on uploads, and on downloads (5 ') as string,
  })
  expect((await call(own, `${SET}?key=b`, randomBytes(1))).status).toBe(200)
  expect((await call(other, `${GET}?key=a`)).status).toBe(200)
  for (const socket of sockets) socket.destroy()
  await small.stop()
})

test('downloads that wait for an earlier response end with their connection, even after a CONNECT request', async () => {
  await upload('waiting', randomBytes(MIB))
  const get = `GET ${GET}?key=waiting HTTP/1.1\r\nHost: insi\r\nAuthorization: ${token}\r\n\r\n`
  const requests = get.repeat(FEW_TRANSFERS_MAX + 1)
  await sendRaw(node.port('public'), `${requests}CONNECT insi:1 HTTP/1.1\r\nHost: insi\r\n\r\n`)
  await eventually('they have ended', () => node.services.memory.transfers.totalBytes === 0 || undefined)
})

test('after an upload, the next request on the connection has a timeout again', async () => {
  const quick = await HttpNode.start({ config: 'limits: { headersTimeout: 1s, requestTimeout: 1s }' })
  const head = `HTTP/1.1\r\nHost: insi\r\nAuthorization: ${await quick.createKey()}\r\nContent-Length: 1\r\n\r\n`
  const socket = net.connect(quick.port('public'), '127.0.0.1')
  const responses = textOf(socket)
  socket.write(`PUT ${SET}?key=a ${head}a`)
  await once(socket, 'data')
  socket.write(`POST /db/api/v1/set ${head}`)
  expect(await responses).toContain('408 Request Timeout')
  await quick.stop()
})

test('stalled uploads do not block others, and it is no internal error if their clients disconnect', async () => {
  const lines: unknown[] = []
  const log = { ...silentLog, error: (...line: unknown[]) => void lines.push(line) }
  const crowded = await HttpNode.start({ log })
  const own = await crowded.createKey()
  const begin = (key: number, head: string): net.Socket => {
    const socket = net.connect(crowded.port('public'), '127.0.0.1').on('error', () => {})
    socket.write(`PUT ${SET}?key=${key} HTTP/1.1\r\nHost: insi\r\nAuthorization: ${own}\r\n${head}`)
    return socket
  }
  const inFlight = async (count: number): Promise<void> => {
    await eventually(`${count} requests in flight`, async () => {
      const { text } = await crowded.call('private', '/metrics', { token: ROOT_KEY })
      return text.includes(`insi_http_requests_in_flight ${count + 1}\n`) ? true : undefined
    })
  }
  const held = Array.from({ length: FEW_TRANSFERS_MAX }, (_, key) => begin(key, 'Content-Length: 2\r\n\r\nx'))
  await inFlight(held.length)
  const waiting = begin(held.length, 'Content-Length: 2\r\n\r\nx')
  await inFlight(held.length + 1)
  expect((await crowded.call('public', `${SET}?key=new`, { token: own, body: randomBytes(MIB) })).status).toBe(200)
  waiting.resetAndDestroy()
  for (const socket of held) socket.destroy()
  await inFlight(0)
  expect(lines).toEqual([])
  await crowded.stop()
})
