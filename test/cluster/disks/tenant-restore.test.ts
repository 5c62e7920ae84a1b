// Restores one tenant on three nodes while another one is written to, even after the node that was restoring it has died.
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/nodes/process-cluster.ts'

const NODES = ['node0', 'node1', 'node2'] as const
const API = '/db/api/v1'
/** Without a pause, the writer would take CPU time away from other tests. */
const WRITE_PAUSE_MS = 50
const PHOTO = randomBytes(2_000_000)
const RESTORE = `${API}/admin/entity/restore?entity=shop`

let cluster: ProcessCluster
let shop: string
let other: string
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
  shop = await cluster.createKey('shop')
  other = await cluster.createKey('other')
})
afterAll(() => cluster.destroy())

const set = async (token: string, key: string, value: string, nodeId = 'node1'): Promise<number> =>
  (await cluster.call(nodeId, `${API}/set`, { body: { key, value }, token })).status

async function get(token: string, key: string, nodeId: string): Promise<string | number> {
  const { json, status } = await cluster.call(nodeId, `${API}/get?key=${key}`, { token })
  return status === 200 ? (json() as { readonly data: string }).data : status
}

const privateUrl = (nodeId: string): string => `http://127.0.0.1:${cluster.node(nodeId).privatePort}`

async function backup(): Promise<Buffer> {
  const headers = { Authorization: cluster.rootKey }
  return Buffer.from(await (await fetch(`${privateUrl('node2')}${API}/cluster/backup`, { headers })).arrayBuffer())
}

function restore(nodeId: string, body: Buffer | ReadableStream): Promise<Response> {
  const init = { method: 'PUT', headers: { Authorization: cluster.rootKey }, body, duplex: 'half' }
  return fetch(privateUrl(nodeId) + RESTORE, init as RequestInit)
}

/** Writes to the other tenant until it is stopped. Resolves with the number of writes, all of which must have succeeded. */
function writeMeanwhile(nodeId: string): () => Promise<number> {
  const stopping = new AbortController()
  const writing = (async () => {
    for (let count = 0; ; count++) {
      if (stopping.signal.aborted) return count
      const body = { key: `k${count}`, value: String(count) }
      expect((await cluster.callOnce(nodeId, `${API}/set`, { body, token: other })).status).toBe(200)
      await delay(WRITE_PAUSE_MS)
    }
  })()
  return () => {
    stopping.abort()
    return writing
  }
}

test('a tenant is restored although the first attempt died with its node, and all nodes serve the restored data', async () => {
  for (let at = 0; at < 50; at++) await set(shop, `item:${at}`, 'old')
  const photoUrl = (nodeId: string, operation: string): string =>
    `${cluster.publicUrl(nodeId)}${API}/blob/${operation}?key=photo`
  const headers = { Authorization: shop }
  expect((await fetch(photoUrl('node0', 'set'), { method: 'PUT', headers, body: PHOTO })).status).toBe(200)
  const saved = await backup()
  await set(shop, 'item:1', 'new')
  await cluster.call('node0', `${API}/blob/delete`, { body: { key: 'photo' }, token: shop })

  const doomed = (await cluster.leader()) === 'node0' ? 'node1' : 'node0'
  const survivors = NODES.filter((nodeId) => nodeId !== doomed)
  const [survivor = ''] = survivors
  const unfinished = new ReadableStream({ start: (controller) => controller.enqueue(saved.subarray(0, -50)) })
  const failed = restore(doomed, unfinished).catch(() => 'no answer')
  const isRestoring = async (): Promise<boolean> =>
    (await cluster.call(survivor, `${API}/admin/insight/entities`, { private: true })).text.includes('"restoring"')
  await eventually('the restore has begun', async () => ((await isRestoring()) ? true : undefined))
  await cluster.kill(doomed)
  expect(await failed).toBe('no answer')
  const stopWriting = writeMeanwhile(survivor)
  expect((await restore(survivor, saved)).status).toBe(409)
  for (const nodeId of survivors) expect(await get(shop, 'item:1', nodeId)).toBe('new')
  cluster.start(doomed)
  await cluster.ready()

  await eventually('the interrupted restore is given up', async () => ((await isRestoring()) ? undefined : true))
  expect((await restore(survivor, saved)).status).toBe(200)
  for (const nodeId of NODES) {
    expect([await get(shop, 'item:1', nodeId), await get(shop, 'item:49', nodeId)]).toEqual(['old', 'old'])
    const photo = await fetch(photoUrl(nodeId, 'get'), { headers })
    expect(Buffer.from(await photo.arrayBuffer()).equals(PHOTO)).toBe(true)
  }
  const count = await stopWriting()
  expect(await get(other, `k${count - 1}`, 'node2')).toBe(String(count - 1))
})
