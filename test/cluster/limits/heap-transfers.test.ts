// Slow uploads and downloads delay no others, on any node, and each needs little memory.
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFile, readdir } from 'node:fs/promises'
import { BLOB_TRANSFER_BYTES } from '../../../src/contract/limits.ts'
import { eventually } from '../../support/eventually.ts'
import { HeapCluster, MIB, exchange } from './heap-cluster.ts'

const COUNT = 1_000
/** With a connection for each download, their buffers would take all the memory that the kernel has for TCP. */
const PIPELINED = 10
const BLOB = '/db/api/v1/blob'
const VIDEO = randomBytes(12 * MIB)
const PHOTO = randomBytes(500_000)
const PART = randomBytes(300_000)

const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex')

let cluster: HeapCluster
afterEach(() => cluster.destroy())

test('a thousand stalled downloads and uploads on a follower', async () => {
  cluster = await HeapCluster.create(3, 1_228, '', '3s')
  await cluster.start()
  const { nodes } = cluster
  const leader = await nodes.leader()
  const [follower = ''] = nodes.nodeIds.filter((nodeId) => nodeId !== leader)
  const tenant = await cluster.tenant(follower)
  const headers = { Authorization: tenant.token }
  const get = async (key: string): Promise<string> =>
    sha256(
      Buffer.from(await (await fetch(`${nodes.publicUrl(follower)}${BLOB}/get?key=${key}`, { headers })).arrayBuffer()),
    )
  const put = async (key: string, body: Buffer): Promise<number> =>
    (await fetch(`${nodes.publicUrl(follower)}${BLOB}/set?key=${key}`, { method: 'PUT', headers, body })).status
  const usedMib = async (): Promise<number> => {
    await cluster.heapBytes(follower)
    const status = await readFile(`/proc/${nodes.process(follower)?.pid}/status`, 'utf8')
    return Math.round(Number(/RssAnon:\s+(\d+)/.exec(status)?.[1]) / 1024)
  }
  expect(await put('video', VIDEO)).toBe(200)
  const before = await usedMib()

  const viewers = await tenant.connect('http', COUNT / PIPELINED)
  for (const socket of viewers) socket.write(tenant.request('/blob/get?key=video').repeat(PIPELINED))
  await Promise.all(viewers.map((socket) => once(socket, 'readable')))
  expect(new Set(viewers.map((socket) => String(socket.read(12))))).toEqual(new Set(['HTTP/1.1 200']))
  const senders = await tenant.connect('http', COUNT)
  for (const [at, socket] of senders.entries()) {
    // Half of them can be resumed.
    const target = at % 2 === 0 ? 'set?' : `append?upload=a&offset=0&size=${PART.length + 1}&`
    const head = `Host: localhost\r\nAuthorization: ${tenant.token}\r\nContent-Length: ${PART.length + 1}\r\n\r\n`
    socket.write(`PUT ${BLOB}/${target}key=${at} HTTP/1.1\r\n${head}`)
    socket.write(PART)
  }
  await eventually(
    'all have begun',
    async () => (await readdir(nodes.dataOf(follower, 'blob-content'))).length > COUNT || undefined,
  )

  expect(await cluster.heldBytes(follower)).toBeGreaterThan(2 * COUNT * BLOB_TRANSFER_BYTES)
  const startMs = performance.now()
  expect([await put('photo', PHOTO), await get('photo')]).toEqual([200, sha256(PHOTO)])
  const photoMs = Math.round(performance.now() - startMs)
  expect([await put('copy', VIDEO), await get('copy')]).toEqual([200, sha256(VIDEO)])
  const addedMib = (await usedMib()) - before
  process.stderr.write(`${JSON.stringify({ photoMs, addedMib })}\n`)
  expect(addedMib).toBeLessThan(400)

  const answers = await Promise.all(senders.map((socket) => exchange(socket, 'x', '\r\n\r\n')))
  expect(new Set(answers.map((text) => text.slice(0, 12)))).toEqual(new Set(['HTTP/1.1 200']))
  expect(await get('0')).toBe(sha256(Buffer.concat([PART, Buffer.from('x')])))
})
