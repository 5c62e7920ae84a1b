// Connections whose clients send too little and never close them must not stay open forever.
import { once } from 'node:events'
import type { RequestListener } from 'node:http'
import net from 'node:net'
import { connect } from 'node:tls'
import { systemClock } from '../../src/base/clock.ts'
import { silentLog } from '../../src/base/log.ts'
import { HttpServer } from '../../src/http/server.ts'
import type { HttpServerOptions } from '../../src/http/server.ts'
import { createConnectionCapacities } from '../../src/services/admission/connections/connection-capacity.ts'
import { StopPhases } from '../../src/services/maintenance/stop-phases.ts'
import { makeCertificate } from '../support/certificates.ts'
import { eventually } from '../support/eventually.ts'
import { sampled } from '../support/run-count.ts'
import { useSteadyTime } from '../support/steady-time.ts'

useSteadyTime()

const MIB = 1024 * 1024
const roomFor = (connectionsMax: number) => createConnectionCapacities({ connectionsMax, socketsMax: Infinity }).public

const OPTIONS: HttpServerOptions = {
  host: '127.0.0.1',
  port: 0,
  tls: null,
  headersTimeoutMs: 200,
  requestTimeoutMs: 60_000,
  keepAliveTimeoutMs: 60_000,
  answerTimeoutMs: 200,
  capacity: roomFor(10),
  phases: new StopPhases(systemClock, 100),
  isLeaving: () => false,
}

let server: HttpServer
afterEach(() => server.stop())

/** Sends `text` and keeps the connection open, whatever the server does. */
async function hold(text: string): Promise<net.Socket> {
  const socket = net.connect({ port: await server.start(), host: '127.0.0.1', allowHalfOpen: true })
  socket.on('error', () => {}).write(text)
  const [accepted] = (await once(server.server, 'connection')) as [net.Socket]
  // The timeout for headers runs in real time, so it can pass between two checks.
  await eventually('the server has had it', () => server.connectionCount === 1 || accepted.destroyed || undefined)
  return socket
}

const released = (): Promise<true> =>
  eventually('the connection is closed', () => (server.connectionCount === 0 ? true : undefined))

test('a request that never arrives completely', async () => {
  server = new HttpServer(() => {}, { clock: systemClock, log: silentLog }, OPTIONS)
  const socket = await hold('GET / HTTP/1.1\r\n')
  socket.resume()
  await released()
  socket.destroy()
})

test('a TLS handshake that never arrives completely', async () => {
  const tls = { cert: '', key: '' }
  server = new HttpServer(() => {}, { clock: systemClock, log: silentLog }, { ...OPTIONS, tls })
  const socket = await hold('\u0016')
  await released()
  socket.destroy()
})

describe.each([
  ['HTTP', null],
  ['HTTPS', makeCertificate()],
])('a large response over %s', (_protocol, tls) => {
  /** More than the buffers of a connection can hold. */
  const large = Buffer.alloc(32 * MIB)

  /** Requests it, and does not read it yet. */
  async function request(answerTimeoutMs: number, drainTimeoutMs = 100): Promise<net.Socket> {
    const answer: RequestListener = (_request, response) => response.end(large)
    const phases = new StopPhases(systemClock, drainTimeoutMs)
    const options = { ...OPTIONS, tls, answerTimeoutMs, phases, headersTimeoutMs: 60_000 }
    server = new HttpServer(answer, { clock: systemClock, log: silentLog }, options)
    const place = { port: await server.start(), host: '127.0.0.1' }
    const socket = tls === null ? net.connect(place) : connect({ ...place, rejectUnauthorized: false })
    socket.on('error', () => {}).pause()
    socket.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n')
    await eventually('the server has it', () => (server.connectionCount === 1 ? true : undefined))
    return socket
  }

  test('that is never read, even if the client keeps sending blank lines', async () => {
    const socket = await request(200)
    const blankLines = setInterval(() => socket.write('\r\n'), 20)
    await released().finally(() => clearInterval(blankLines))
    socket.destroy()
  })

  test('arrives completely if the client reads it slowly', async () => {
    const socket = await request(1_000)
    let readBytes = 0
    socket.on('data', (chunk: Buffer) => {
      readBytes += chunk.length
      if (readBytes % MIB >= chunk.length) return
      socket.pause()
      systemClock.after(80, () => socket.resume())
    })
    socket.resume()
    await eventually('it has arrived', () => (readBytes > large.length ? true : undefined))
    socket.destroy()
  })

  test('arrives completely if the server stops in the meantime', async () => {
    const socket = await request(60_000, 60_000)
    await once(socket, 'readable')
    const stopped = server.stop()
    let readBytes = 0
    socket.on('data', (chunk: Buffer) => (readBytes += chunk.length)).resume()
    await stopped
    await eventually('the connection has ended', () => (socket.closed ? true : undefined))
    expect(readBytes).toBeGreaterThan(large.length)
  })
})

test.each(
  sampled([
    ['that are answered', 'HEAD / HTTP/1.1\r\nHost: x\r\n'],
    ['without a Host header', 'GET / HTTP/1.1\r\n'],
    ['with an unknown expectation', 'GET / HTTP/1.1\r\nHost: x\r\nExpect: x\r\n'],
  ]),
)('requests %s, behind one that is never answered', async (_which, head) => {
  const answer: RequestListener = (request, response) => {
    if (request.url !== '/never') response.end()
  }
  const options = { ...OPTIONS, capacity: roomFor(30), headersTimeoutMs: 60_000, answerTimeoutMs: 60_000 }
  server = new HttpServer(answer, { clock: systemClock, log: silentLog }, options)
  const port = await server.start()
  const waiting = Buffer.from(`${head}X-Padding: ${'x'.repeat(50 * 1024)}\r\n\r\n`.repeat(150))
  const sockets = Array.from({ length: 20 }, () => {
    const socket = net.connect(port, '127.0.0.1')
    socket.on('error', () => {}).write('GET /never HTTP/1.1\r\nHost: x\r\n\r\n')
    socket.write(waiting)
    return socket.resume()
  })
  const closedCount = (): number => sockets.filter(({ closed }) => closed).length
  await eventually('some are closed, because they hold too much memory', () => (closedCount() > 0 ? true : undefined))
  expect(closedCount()).toBeLessThan(sockets.length)
  for (const socket of sockets) socket.destroy()
})
