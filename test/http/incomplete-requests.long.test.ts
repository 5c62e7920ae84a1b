// Requests that never complete, or that take much longer to read than to send, must not affect others.
import net from 'node:net'
import {
  ARRIVING_BYTES_PER_TENANT_MAX,
  BATCH_COMMANDS_MAX,
  UNREAD_BYTES_PER_TENANT_MAX,
  JSON_VALUES_MAX,
} from '../../src/contract/limits.ts'
import { SMALL_BODY_BYTES_MAX } from '../../src/http/middleware/body.ts'
import type { LogFields } from '../../src/base/log.ts'
import { silentLog } from '../../src/base/log.ts'
import { eventually } from '../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../support/nodes/http-node.ts'
import { useSteadyTime } from '../support/steady-time.ts'
import { UNFINISHED_HEADERS_BYTES_MAX } from '../../src/http/connection-guard.ts'
import { LOGGED_PATH_CHARS_MAX } from '../../src/http/middleware/observe.ts'

/** The limits grow with this option. */
const SMALLEST = 'limits: { commandMemory: 128MiB }'
const MIB = 1024 * 1024

useSteadyTime()

let node: HttpNode
let sockets: net.Socket[] = []
afterEach(async () => {
  for (const socket of sockets) socket.destroy()
  sockets = []
  await node.stop()
})

/** A connection that has sent `parts` and then sends nothing more. */
function sendPart(...parts: (string | Buffer)[]): { readonly socket: net.Socket; received: string } {
  const socket = net.connect(node.port('public'), '127.0.0.1')
  sockets.push(socket)
  const part = { socket, received: '' }
  socket.on('error', () => {})
  socket.on('data', (chunk: Buffer) => (part.received += chunk.toString('latin1')))
  for (const bytes of parts) socket.write(bytes)
  return part
}

const isServed = async (token = ROOT_KEY): Promise<boolean> =>
  (await node.call('public', '/db/api/v1/set', { token, body: { key: 'k', value: 'v' } })).status === 200

test('connections whose headers never end are closed once they hold too much memory together', async () => {
  node = await HttpNode.start({ config: SMALLEST })
  const headers = `GET /db/api/v1/ping HTTP/1.1\r\nHost: x\r\nX-Long: ${'x'.repeat(100_000)}`
  const count = Math.ceil((1.5 * UNFINISHED_HEADERS_BYTES_MAX) / headers.length)
  const parts = Array.from({ length: count }, () => sendPart(headers))
  await eventually('some are closed', () => (parts.some(({ socket }) => socket.destroyed) ? true : undefined))
  expect(await isServed()).toBe(true)
})

test('a key whose request bodies never end is refused at its limit, while another key is served', async () => {
  node = await HttpNode.start({ config: SMALLEST })
  const [greedy, other] = [await node.createKey(), await node.createKey()]
  const head = `POST /db/api/v1/set HTTP/1.1\r\nHost: x\r\nAuthorization: ${greedy}\r\nContent-Length: ${6 * MIB}\r\n\r\n`
  const count = Math.ceil((1.25 * ARRIVING_BYTES_PER_TENANT_MAX) / (6 * MIB))
  const body = Buffer.alloc(6 * MIB - 1, 'x')
  const parts = Array.from({ length: count }, () => sendPart(head, body))
  const held = (): number => parts.filter(({ received }) => received === '').length
  await eventually('some are refused', () => (held() * 6 * MIB <= ARRIVING_BYTES_PER_TENANT_MAX ? true : undefined))
  expect(parts.some(({ received }) => received.includes('503'))).toBe(true)
  expect(await isServed(other)).toBe(true)
  for (const { socket } of parts) socket.destroy()
  await eventually('the key is served again', async () => ((await isServed(greedy)) ? true : undefined))
})

const LARGE_SET = { key: 'k', value: 'x'.repeat(MIB) }
const LARGE_BATCH = {
  operations: Array.from({ length: BATCH_COMMANDS_MAX }, (_, at) => ({ op: 'set', key: `k${at}`, value: 'v' })),
}

test.each([
  ['set', LARGE_SET],
  ['batch', LARGE_BATCH],
])(
  'beside another tenant, the large requests of a key are processed one after the other, and do not delay others (%s)',
  async (route, body) => {
    node = await HttpNode.start({ config: SMALLEST })
    const [greedy, other] = [await node.createKey(), await node.createKey()]
    await isServed(other)
    const held: (() => void)[] = []
    const propose = node.replicator.propose.bind(node.replicator)
    node.replicator.propose = async (command) => {
      if (command.length > SMALL_BODY_BYTES_MAX) await new Promise<void>((resolve) => held.push(resolve))
      return propose(command)
    }
    const answers = Array.from({ length: 3 }, () => node.call('public', `/db/api/v1/${route}`, { token: greedy, body }))
    for (const _ of answers) {
      await eventually('one is processed', () => (held.length > 0 ? true : undefined))
      expect([await isServed(other), await isServed(greedy)]).toEqual([true, true])
      expect(held).toHaveLength(1)
      held.pop()?.()
    }
    expect((await Promise.all(answers)).map(({ status }) => status)).toEqual([200, 200, 200])
  },
)

test('a key that requests more than it reads is refused at its limit', async () => {
  node = await HttpNode.start({ config: SMALLEST })
  const greedy = await node.createKey()
  const body = { key: 'k', value: 'x'.repeat(MIB) }
  expect((await node.call('public', '/db/api/v1/set', { token: greedy, body })).status).toBe(200)
  const count = (1.25 * UNREAD_BYTES_PER_TENANT_MAX) / MIB
  const request = `GET /db/api/v1/get?key=k HTTP/1.1\r\nHost: x\r\nAuthorization: ${greedy}\r\n\r\n`
  const { socket } = sendPart(request.repeat(count))
  const refused = /insi_http_requests_total\{route="value.get",status="5xx"\} [1-9]/
  socket.pause()
  await eventually('one is refused', async () => refused.test(await node.metrics.text()) || undefined)
  socket.resume()
  const statuses: string[] = []
  let rest = ''
  socket.on('data', (chunk: Buffer) => {
    const text = rest + chunk.toString('latin1')
    statuses.push(...Array.from(text.matchAll(/HTTP\/1\.1 (\d{3}) /g), ([, status = '']) => status))
    // A status line can be split between two chunks. This is too short to contain a whole one.
    rest = text.slice(-12)
  })
  await eventually('all are answered', () => (statuses.length === count ? true : undefined))
  expect(new Set(statuses)).toEqual(new Set(['200', '503']))
  expect(await isServed(greedy)).toBe(true)
})

test('a body with a huge number of small values is refused before it is parsed', async () => {
  node = await HttpNode.start({ config: SMALLEST })
  const publish = (data: string) =>
    node.call('public', '/db/api/v1/events', { token: ROOT_KEY, body: `{"topic":"t","data":${data}}` })
  expect((await publish(`[${'[],'.repeat(JSON_VALUES_MAX)}0]`)).json()).toMatchObject({
    error_type: 'BODY_TOO_LARGE',
    message: expect.stringContaining(`more than ${JSON_VALUES_MAX} values`),
  })
  // Text does not count as structure, whatever it looks like.
  expect((await publish(JSON.stringify('[{",'.repeat(JSON_VALUES_MAX)))).status).toBe(200)
  expect((await publish(`[${'1,'.repeat(JSON_VALUES_MAX / 2)}0]`)).status).toBe(200)
})

test('the log shows only the beginning of a path, however long it is', async () => {
  const lines: LogFields[] = []
  const log = { ...silentLog, info: (fields: LogFields) => void lines.push(fields), child: () => log }
  node = await HttpNode.start({ log, logLevel: { level: 'info', setLevel: () => {} } })
  await node.call('public', `/${'x'.repeat(50_000)}`)
  const { path } = lines.find(({ status }) => status === 404) ?? {}
  expect(String(path)).toHaveLength(LOGGED_PATH_CHARS_MAX)
})
