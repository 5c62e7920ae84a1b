// A listener that stops must not lose a request that a proxy or a client has already sent.
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import net from 'node:net'
import { silentLog } from '../../src/base/log.ts'
import { HttpServer } from '../../src/http/server.ts'
import { createConnectionCapacities } from '../../src/services/admission/connections/connection-capacity.ts'
import { StopPhases } from '../../src/services/maintenance/stop-phases.ts'
import { eventually } from '../support/eventually.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

const FORWARDED = 'X-Forwarded-For: 192.0.2.1\r\n'
const TIMEOUT_MS = 60_000

let clock: VirtualClock
let server: HttpServer
let port: number
let phases: StopPhases
const sockets: net.Socket[] = []

beforeEach(async () => {
  clock = new VirtualClock()
  phases = new StopPhases(clock, 5_000)
  server = new HttpServer(
    ({ headers }, response) => void (headers['x-slow'] ?? response.end()),
    { clock, log: silentLog },
    {
      host: '127.0.0.1',
      port: 0,
      tls: null,
      headersTimeoutMs: TIMEOUT_MS,
      requestTimeoutMs: TIMEOUT_MS,
      keepAliveTimeoutMs: TIMEOUT_MS,
      answerTimeoutMs: TIMEOUT_MS,
      phases,
      capacity: createConnectionCapacities({ connectionsMax: 100, socketsMax: Infinity }).public,
      isLeaving: () => true,
    },
  )
  port = await server.start()
})

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy()
  await server.stop()
})

function connect(): net.Socket {
  const socket = net.connect(port, '127.0.0.1').on('error', () => {})
  sockets.push(socket)
  return socket
}

/** Resolves with the Connection header of the response. */
function post(socket: net.Socket, headers = FORWARDED): Promise<string | undefined> {
  return new Promise((resolve) => {
    socket.once('data', (answer) => resolve(/Connection: (.*)/.exec(String(answer))?.[1]))
    socket.once('close', () => resolve('lost'))
    socket.write(`POST / HTTP/1.1\r\nHost: insi\r\n${headers}\r\n`, (error) => error && resolve('lost'))
  })
}

async function closePort(): Promise<void> {
  void server.stop()
  await eventually('the port is closed', () => !server.server.listening || undefined)
}

test('only a proxy keeps its connection, and only if the port is about to close', async () => {
  expect(await post(connect())).toBe('close')
  phases.beginStop()
  expect([await post(connect()), await post(connect(), '')]).toEqual(['keep-alive', 'close'])
})

test.each([
  ['until it pauses', [900, 1_050], ['close', 'lost']],
  ['for a limited time', [900, 900, 900], ['close', 'close', 'lost']],
])('after the port has closed, a proxy can use each connection once more, %s', async (_, pausesMs, expected) => {
  phases.beginStop()
  const pool = pausesMs.map((pauseMs) => ({ pauseMs, socket: connect() }))
  for (const { socket } of pool) await post(socket)
  await closePort()
  const outcomes = []
  for (const { pauseMs, socket } of pool) {
    clock.advance(pauseMs)
    outcomes.push(await post(socket))
  }
  expect(outcomes).toEqual(expected)
})

test('a response sent after the port closes also closes its connection', async () => {
  phases.beginStop()
  const outcome = post(connect(), `${FORWARDED}X-Slow: yes\r\n`)
  const [, response] = (await once(server.server, 'request')) as [unknown, ServerResponse]
  await closePort()
  response.end()
  expect(await outcome).toBe('close')
})

test('the first request of each connection that is open or waits to be accepted is answered', async () => {
  const waiting = Array.from({ length: 8 }, connect)
  await Promise.all(waiting.map((socket) => once(socket, 'connect')))
  await closePort()
  for (const socket of waiting) expect(await post(socket, '')).toBe('close')
})

test('if connections keep arriving, those that were accepted are answered', async () => {
  const first = connect()
  for (let count = 0; count < 20; count++) connect()
  await once(server.server, 'connection')
  const closed = closePort()
  clock.advance(1_000)
  await closed
  expect(await post(first, '')).toBe('close')
})
