// Blobs on three nodes that are killed, wiped and left without a majority. Every acknowledged blob must stay intact, and nothing else may stay.
import { createHash, randomBytes } from 'node:crypto'
import { readFile, readdir, rm, writeFile } from 'node:fs/promises'
import http from 'node:http'
import { SignJWT } from 'jose'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/nodes/process-cluster.ts'

const MIB = 1024 * 1024
const NODES = ['node0', 'node1', 'node2'] as const

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await ProcessCluster.running(3)
})
afterAll(() => cluster.destroy())

const urlOf = (nodeId: string, key: string, operation: string): string =>
  `${cluster.publicUrl(nodeId)}/db/api/v1/blob/${operation}?key=${key}`
const headers = (): Record<string, string> => ({ Authorization: cluster.rootKey })

async function upload(nodeId: string, key: string, body: Buffer): Promise<number> {
  return (await fetch(urlOf(nodeId, key, 'set'), { method: 'PUT', headers: headers(), body })).status
}

/** The status, and the SHA-256 of the content: comparing large buffers takes too long. */
async function download(nodeId: string, key: string): Promise<{ status: number; sha256: string | null }> {
  const answer = await fetch(urlOf(nodeId, key, 'get'), { headers: headers() })
  const body = Buffer.from(await answer.arrayBuffer())
  return { status: answer.status, sha256: answer.status === 200 ? sha256(body) : null }
}

const sha256 = (bytes: Buffer | string): string => createHash('sha256').update(bytes).digest('hex')
const found = (content: Buffer): object => ({ status: 200, sha256: sha256(content) })
const MISSING = { status: 404, sha256: null }

const fileOf = (nodeId: string, key: string): string => cluster.dataOf(nodeId, 'blobs', 'root', sha256(key))

const isCopied = (key: string, content: Buffer, nodeIds: readonly string[] = NODES) =>
  eventually(`${key} is on the disks of ${nodeIds.join(', ')}`, async () => {
    const copies = await Promise.all(nodeIds.map((nodeId) => readFile(fileOf(nodeId, key))))
    return copies.every((copy) => copy.equals(content)) ? true : undefined
  })

/** Every node has the files of all blobs, and no others. */
const isTidy = (nodeIds: readonly string[] = NODES) =>
  eventually('all nodes have the blobs and nothing else', async () => {
    const list = await cluster.call(nodeIds[0] ?? '', '/db/api/v1/blob/iterate/prefix')
    const { data } = list.json() as { readonly data: readonly string[] }
    const files = await Promise.all(
      nodeIds.flatMap((nodeId) =>
        ['blob-content', 'blobs/root'].map(async (name) => readdir(cluster.dataOf(nodeId, name))),
      ),
    )
    expect(files.map(({ length }) => length)).toEqual(files.map(() => data.length))
    return true
  })

test('a blob is on all nodes soon after its upload, and readable on every node at once', async () => {
  const content = randomBytes(5 * MIB)
  expect(await upload('node1', 'a', content)).toBe(200)
  for (const nodeId of NODES) expect(await download(nodeId, 'a')).toEqual(found(content))
  await isCopied('a', content)
  const deleted = await cluster.call('node2', '/db/api/v1/blob/delete', { body: { key: 'a' } })
  expect(deleted.status).toBe(202)
  for (const nodeId of NODES) expect(await download(nodeId, 'a')).toEqual(MISSING)
  await isTidy()
})

test('an acknowledged blob survives the node that received it', async () => {
  const content = randomBytes(8 * MIB)
  expect(await upload('node2', 'survivor', content)).toBe(200)
  await cluster.kill('node2')
  for (const nodeId of ['node0', 'node1']) expect(await download(nodeId, 'survivor')).toEqual(found(content))
  const missed = randomBytes(3 * MIB)
  expect(await upload('node0', 'missed', missed)).toBe(200)
  await rm(cluster.dataOf('node2'), { recursive: true })
  cluster.start('node2')
  await cluster.ready()
  // A node without its blobs reads them from the others until it has copied them.
  expect(await download('node2', 'missed')).toEqual(found(missed))
  await isCopied('survivor', content)
  await isCopied('missed', missed)
})

test('a node that lost its disk becomes a voter again once it has all blobs', async () => {
  const keys = ['many0', 'many1', 'many2', 'many3']
  for (const key of keys) expect(await upload('node0', key, randomBytes(12 * MIB))).toBe(200)
  await isTidy()
  const incarnationOfVoter = async (): Promise<unknown> => {
    const { members } = (await cluster.call('node0', '/db/api/v1/cluster/members', { private: true })).json() as {
      readonly members: readonly { readonly node_id: string; readonly role: string; readonly incarnation: string }[]
    }
    return members.find(({ node_id: nodeId, role }) => nodeId === 'node2' && role === 'voter')?.incarnation
  }
  const before = await incarnationOfVoter()
  await cluster.kill('node2')
  await rm(cluster.dataOf('node2'), { recursive: true })
  cluster.start('node2')
  await eventually('node2 is a voter again', async () => {
    const current = await incarnationOfVoter()
    return current !== undefined && current !== before ? true : undefined
  })
  const [all, own] = await Promise.all(
    ['node0', 'node2'].map((nodeId) => readdir(cluster.dataOf(nodeId, 'blob-content'))),
  )
  expect(own).toEqual(all)
  for (const key of keys) await cluster.call('node0', '/db/api/v1/blob/delete', { body: { key } })
  // A node that is killed before it has removed the files keeps them for a while.
  await isTidy()
})

test('an upload that ends with its node leaves nothing on the others', async () => {
  const request = http.request(urlOf('node1', 'half', 'set'), {
    method: 'PUT',
    headers: { ...headers(), 'Content-Length': 64 * MIB },
  })
  request.on('error', () => {})
  request.write(randomBytes(8 * MIB))
  await eventually('the others copy what has arrived', async () => {
    const names = await readdir(cluster.dataOf('node0', 'blob-content'))
    return names.some((name) => name.endsWith('.part')) ? true : undefined
  })
  await cluster.kill('node1')
  await isTidy(['node0', 'node2'])
  expect(await download('node0', 'half')).toEqual(MISSING)
  cluster.start('node1')
  await cluster.ready()
  await isTidy()
})

test('an upload can continue after a planned restart, on another node, and be committed on a third', async () => {
  const content = randomBytes(9 * MIB)
  const append = async (nodeId: string, offset: number, end: number): Promise<unknown> => {
    const url = `${urlOf(nodeId, 'moved', 'append')}&upload=u&offset=${offset}&size=${content.length}`
    const answer = await fetch(url, { method: 'PUT', headers: headers(), body: content.subarray(offset, end) })
    return answer.json()
  }
  expect(await append('node0', 0, 4 * MIB)).toEqual({ received_bytes: 4 * MIB })
  expect(await cluster.end('node0', 'SIGTERM')).toEqual({ code: 0, signal: null })
  cluster.start('node0')
  await cluster.ready(['node0'])
  const received = await cluster.call('node1', '/db/api/v1/blob/received?upload=u&key=moved')
  expect(received.json()).toEqual({ received_bytes: 4 * MIB })
  expect(await append('node1', 4 * MIB, content.length)).toEqual({ received_bytes: content.length })
  const committed = await cluster.call('node2', '/db/api/v1/blob/commit', { body: { key: 'moved', upload: 'u' } })
  expect(committed.status).toBe(200)
  for (const nodeId of NODES) expect(await download(nodeId, 'moved')).toEqual(found(content))
  await isCopied('moved', content)
})

test('parts that go to the nodes in turn are added to the first one, which is not copied again', async () => {
  const content = randomBytes(3 * MIB)
  const contentNames = (): Promise<string[]> => readdir(cluster.dataOf('node0', 'blob-content'))
  const append = async (nodeId: string, offset: number, end = offset + MIB / 2): Promise<unknown> => {
    const url = `${urlOf(nodeId, 'spread', 'append')}&upload=u&offset=${offset}&size=${content.length}`
    return (await fetch(url, { method: 'PUT', headers: headers(), body: content.subarray(offset, end) })).json()
  }
  const earlier = await contentNames()
  await append('node0', 0, MIB)
  const first = (await contentNames()).find((name) => !earlier.includes(name))
  for (const [at, nodeId] of ['node1', 'node2', 'node0', 'node1'].entries()) {
    const offset = MIB + (at * MIB) / 2
    for (const one of [nodeId, 'node2']) expect(await append(one, offset)).toEqual({ received_bytes: offset + MIB / 2 })
  }
  await cluster.call('node2', '/db/api/v1/blob/commit', { body: { key: 'spread', upload: 'u' } })
  await isCopied('spread', content)
  await isTidy()
  expect(await contentNames()).toContain(first?.replace(/\..*/, ''))
})

describe('a part that is passed to the node with the earlier parts', () => {
  let token: string
  beforeAll(async () => {
    token = await cluster.createKey()
    const body = { api_key: token, limits: { bytes_on_disk: 10_000 } }
    await cluster.call('node0', '/db/api/v1/admin/limits/set', { private: true, body })
  })
  afterEach(async () => {
    for (const key of ['passed', 'beside'])
      await cluster.call('node0', '/db/api/v1/blob/cancel', { token, body: { key } })
  })
  const append = (nodeId: string, key: string, offset: number, more: object = {}): Promise<Response> =>
    fetch(`${urlOf(nodeId, key, 'append')}&upload=u&offset=${offset}&size=${offset + 4_001}`, {
      method: 'PUT',
      headers: { Authorization: token, 'Content-Type': 'text/html', ...more },
      body: 'x'.repeat(4_000),
    })

  test('gets the error of that node if the quota is full', async () => {
    for (const key of ['passed', 'beside']) await append('node0', key, 0)
    const refused = await append('node1', 'passed', 4_000)
    expect(await refused.json()).toMatchObject({ error_type: 'DISK_LIMIT_EXCEEDED' })
    expect(refused.headers.get('X-Disk-Usage-Limit')).toBe('10000')
  })

  test('is not added for another tenant, or for a token that may not upload the type of the file', async () => {
    await append('node0', 'passed', 0)
    expect(await (await append('node2', 'passed', 4_000, headers())).json()).toEqual({ received_bytes: 0 })
    await cluster.call('node2', '/db/api/v1/blob/cancel', { body: { key: 'passed' } })
    const forImages = await new SignJWT({ permissions: ['write'], all_keys: true, upload_types: ['image/*'] })
      .setProtectedHeader({ alg: 'HS256', kid: token.slice(0, 29) })
      .setExpirationTime('10m')
      .sign(Buffer.from(token))
    for (const nodeId of ['node0', 'node1'])
      expect(
        (await append(nodeId, 'passed', 4_000, { Authorization: forImages, 'Content-Type': 'image/png' })).status,
      ).toBe(403)
    expect(await (await append('node1', 'passed', 4_000)).json()).toEqual({ received_bytes: 8_000 })
  })
})

test('a node with a damaged copy responds with that of another one, and repairs its own', async () => {
  const content = randomBytes(2 * MIB)
  expect(await upload('node0', 'rotten', content)).toBe(200)
  await isCopied('rotten', content)
  const damaged = Buffer.from(content)
  damaged[MIB] = (content[MIB] ?? 0) ^ 1
  await writeFile(fileOf('node1', 'rotten'), damaged)
  expect(await download('node1', 'rotten')).toEqual(found(content))
  await isCopied('rotten', content)
})

test('a file is intact as long as each of its parts is intact on some node', async () => {
  const content = randomBytes(2 * MIB)
  expect(await upload('node0', 'worn', content)).toBe(200)
  await isCopied('worn', content)
  for (const [at, nodeId] of NODES.entries()) {
    const damaged = Buffer.from(content)
    damaged[at * 600_000] = (content[at * 600_000] ?? 0) ^ 1
    await writeFile(fileOf(nodeId, 'worn'), damaged)
  }
  for (const nodeId of NODES) expect(await download(nodeId, 'worn')).toEqual(found(content))
  await isCopied('worn', content)
})

test('without a majority, an upload fails and changes nothing', async () => {
  await cluster.kill('node1')
  await cluster.kill('node2')
  expect(await upload('node0', 'lonely', randomBytes(MIB))).toBe(503)
  cluster.start('node1')
  cluster.start('node2')
  await cluster.ready()
  for (const nodeId of NODES) expect(await download(nodeId, 'lonely')).toEqual(MISSING)
  await isTidy()
})
