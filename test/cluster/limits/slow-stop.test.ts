// Slow clients must not use up the ten seconds that Docker gives a stop. test/unit/services/maintenance/stop-phases.test.ts checks the exact times.
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import net from 'node:net'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

const PART_BYTES = 3_000_000
const BLOB = '/db/api/v1/blob'

let cluster: ProcessCluster
const sockets: net.Socket[] = []
const timers: NodeJS.Timeout[] = []
afterAll(async () => {
  for (const timer of timers) clearTimeout(timer)
  for (const socket of sockets) socket.destroy()
  await cluster.destroy()
})

/** Never reads or closes the connection. */
function send(port: number, text: string): net.Socket {
  const socket = net.connect({ port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {})
  sockets.push(socket)
  socket.write(text)
  return socket
}

test('a leader behind a load balancer stops cleanly with slow clients on every port', async () => {
  cluster = await ProcessCluster.running(3, { hasRedis: true })
  const leader = await cluster.leader()
  const { privatePort, publicPort, redisPort } = cluster.node(leader)
  const { rootKey } = cluster
  const append = (key: string, offset: number): string =>
    `${BLOB}/append?upload=${key}&key=${key}&offset=${offset}&size=${4 * PART_BYTES}`
  for (const [key, sizeBytes] of Object.entries({ up: PART_BYTES, down: 4 * PART_BYTES })) {
    const request = { method: 'PUT', headers: { authorization: rootKey }, body: Buffer.alloc(sizeBytes) }
    expect((await fetch(cluster.publicUrl(leader) + append(key, 0), request)).status).toBe(200)
  }
  expect((await cluster.call(leader, `${BLOB}/commit`, { body: { key: 'down', upload: 'down' } })).status).toBe(200)
  await cluster.set(leader, 'long', 'x'.repeat(500_000))
  await cluster.call(leader, '/db/api/v1/cache/set', { body: { key: 'cached', value: 'yes' } })

  const head = (line: string, sizeBytes: number): string =>
    `${line} HTTP/1.1\r\nHost: insi\r\nAuthorization: ${rootKey}\r\nContent-Length: ${sizeBytes}\r\n\r\n`
  const uploads = [
    send(publicPort, head(`PUT ${append('up', PART_BYTES)}`, PART_BYTES)),
    send(privatePort, head('POST /db/api/v1/admin/api/create', 10_000)),
    send(redisPort, `AUTH ${rootKey}\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$10000\r\n`),
  ]
  timers.push(setInterval(() => uploads.forEach((socket) => socket.write(' ')), 100))
  await once(send(publicPort, head(`GET ${BLOB}/get?key=down`, 0)), 'readable')
  await once(send(redisPort, `AUTH ${rootKey}\r\n${'GET long\r\n'.repeat(30)}`), 'readable')
  for (let count = 0; count < 2; count++) await cluster.call(leader, '/readyz', { private: true })

  expect(await cluster.end(leader, 'SIGTERM')).toEqual({ code: 0, signal: null })
  expect((await stat(cluster.dataOf(leader, 'cache'))).size).toBeGreaterThan(0)
  cluster.start(leader)
  await cluster.ready([leader])
  const received = await cluster.call(leader, `${BLOB}/received?upload=up&key=up`)
  expect((received.json() as { received_bytes: number }).received_bytes).toBeGreaterThanOrEqual(PART_BYTES)
})
