// Uploads files in parts, with interruptions.
import { randomBytes } from 'node:crypto'
import { readdir, stat, utimes, writeFile } from 'node:fs/promises'
import http from 'node:http'
import path from 'node:path'
import { SignJWT } from 'jose'
import { connect } from '../../../src/client/client.ts'
import { insiError } from '../../../src/contract/errors.ts'
import { run } from '../../unit/cli/run.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import type { Answer, CallOptions } from '../../support/nodes/http-node.ts'
import { eventually } from '../../support/eventually.ts'
import { newIdempotencyKey } from '../../../src/client/transport/idempotency-key.ts'
import { TcpProxy } from '../../support/connections/tcp-proxy.ts'

const BLOB = '/db/api/v1/blob'
const MIB = 1024 * 1024

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
  node.services.upkeep.start()
  token = await node.createKey()
})
afterAll(() => node.stop())

const call = (url: string, options: CallOptions = {}): Promise<Answer> =>
  node.call('public', `${BLOB}/${url}`, { token, ...options })
const append = (upload: string, offset: number, size: number, body: Buffer | string, more = ''): Promise<Answer> =>
  call(`append?upload=${upload}&key=${upload}&offset=${offset}&size=${size}${more}`, { body })
const received = async (upload: string): Promise<unknown> =>
  (await call(`received?upload=${upload}&key=${upload}`)).json()
const commit = (upload: string, key = upload, headers: Record<string, string> = {}): Promise<Answer> =>
  call('commit', { body: { upload, key }, headers })
const unfinished = async (): Promise<string[]> =>
  (await readdir(path.join(node.directory, 'blob-content'))).filter((name) => name.endsWith('.part'))

const untilArriving = (earlier: readonly string[] = []): Promise<string> =>
  eventually('a part is arriving', async () => (await unfinished()).find((name) => !earlier.includes(name)))

test('parts become a blob when the upload is committed', async () => {
  const headers = { 'Content-Type': 'text/markdown' }
  const first = await call('append?upload=a&key=a&offset=0&size=11', { body: 'Hello', headers })
  expect(first.json()).toEqual({ received_bytes: 5 })
  const early = await commit('a')
  expect(early).toMatchObject({ status: 400 })
  expect(early.json()).toMatchObject({
    error_type: 'UPLOAD_INCOMPLETE',
    message: '6 of 11 bytes are missing. Nothing was changed',
  })
  expect((await append('a', 5, 11, ' world')).json()).toEqual({ received_bytes: 11 })
  expect((await call('get?key=a')).status).toBe(404)
  expect((await commit('a')).headers).toHaveProperty('x-insi-revision')
  expect(await call('get?key=a')).toMatchObject({ text: 'Hello world', headers: { 'content-type': 'text/markdown' } })
})

test('a restarted upload of another file is refused, and then succeeds', async () => {
  await append('firmware', 0, 10, 'AAAA')
  const refused = await append('firmware', 0, 10, 'BBBB')
  expect([refused.status, refused.json()]).toMatchObject([409, { error_type: 'UPLOAD_CONFLICT' }])
  expect((await append('firmware', 4, 10, 'BBBBBB')).json()).toEqual({ received_bytes: 0 })
  expect((await commit('firmware')).status).not.toBe(200)
  await append('firmware', 0, 10, 'BBBB')
  await append('firmware', 4, 10, 'BBBBBB')
  await commit('firmware')
  expect((await call('get?key=firmware')).text).toBe('BBBBBBBBBB')
})

test('the client continues an upload with its own ID only for the same file', async () => {
  const client = connect(`http://127.0.0.1:${node.port('public')}`, token)
  const [old, other] = [Buffer.alloc(2 * MIB, 'A'), Buffer.alloc(2 * MIB, 'A').fill('B', 100, 101)]
  const interrupt = (receivedBytes: number): void => {
    if (receivedBytes > 0) throw new Error('interrupted')
  }
  await expect(client.blobs.set('mine', old, { upload: 'mine', onProgress: interrupt })).rejects.toThrow('interrupted')
  for (const content of [other, old]) {
    const offsets: number[] = []
    await client.blobs.set('mine', content, { upload: 'mine', onProgress: (bytes) => offsets.push(bytes) })
    expect([offsets[0] !== 0, (await call('get?key=mine')).text === String(content)]).toEqual([content === old, true])
  }
  client.close()
})

test('files with the same size and time are not mixed', async () => {
  const client = connect(`http://127.0.0.1:${node.port('public')}`, token)
  const fileOf = (fill: string): File => new File([Buffer.alloc(2 * MIB, fill)], 'fw.bin', { lastModified: 1 })
  const onProgress = (receivedBytes: number): void => {
    if (receivedBytes > 0) throw new Error('interrupted')
  }
  await expect(client.blobs.set('fw', fileOf('A'), { upload: 'fw', onProgress })).rejects.toThrow('interrupted')
  await client.blobs.set('fw', fileOf('B'), { upload: 'fw' })
  expect((await call('get?key=fw')).text.includes('A')).toBe(false)
  await call('cancel', { body: { key: 'fw' } })
  client.close()
})

test('insic does not continue an upload after the file was overwritten with the same size and time', async () => {
  const file = path.join(node.directory, 'built.bin')
  const env = { INSI_API_KEY: token, INSI_PUBLIC_ADDRESS: `127.0.0.1:${node.port('public')}` }
  const upload = async (fill: string): Promise<string> => {
    await writeFile(file, Buffer.alloc(2 * MIB, fill))
    await utimes(file, 1, 1)
    return (await run(['blob', 'upload', 'built', file], env)).stdout
  }
  const { staged } = node.services.blobs
  staged.commit = () => Promise.reject(insiError('INVALID_UPLOAD'))
  expect(await upload('A').finally(() => Reflect.deleteProperty(staged, 'commit'))).not.toBe('OK\n')
  expect(await upload('B')).toBe('OK\n')
  expect((await call('get?key=built')).text.includes('A')).toBe(false)
  await call('cancel', { body: { key: 'built' } })
})

test('a part can overlap the earlier ones, but is not stored if it starts after them', async () => {
  await append('b', 0, 6, 'abc')
  expect((await append('b', 4, 6, 'ef')).json()).toEqual({ received_bytes: 3 })
  expect((await append('b', 2, 6, 'cd')).json()).toEqual({ received_bytes: 4 })
  expect((await append('b', 3, 6, 'def')).json()).toEqual({ received_bytes: 6 })
  expect((await append('b', 3, 6, 'def')).json()).toEqual({ received_bytes: 6 })
  await commit('b')
  expect((await call('get?key=b')).text).toBe('abcdef')
})

test('what arrives before a connection is lost is kept', async () => {
  const content = randomBytes(3 * MIB)
  const request = http.request({
    host: '127.0.0.1',
    port: node.port('public'),
    path: `${BLOB}/append?upload=c&key=c&offset=0&size=${content.length}`,
    method: 'PUT',
    headers: { Authorization: token, 'Content-Length': content.length },
  })
  request.on('error', () => {})
  const earlier = await unfinished()
  request.write(content.subarray(0, 2 * MIB))
  const file = path.join(node.directory, 'blob-content', await untilArriving(earlier))
  await eventually('bytes have arrived', async () => ((await stat(file)).size > 1024 ? true : undefined))
  // Asking ends the request, as if its connection had been lost.
  const { received_bytes: before } = (await received('c')) as { received_bytes: number }
  expect(before).toBeGreaterThan(0)
  expect(before).toBeLessThanOrEqual(2 * MIB)
  expect((await append('c', before, content.length, content.subarray(before))).json()).toEqual({
    received_bytes: content.length,
  })
  await commit('c')
  const answer = await fetch(`http://127.0.0.1:${node.port('public')}${BLOB}/get?key=c`, {
    headers: { Authorization: token },
  })
  expect(Buffer.from(await answer.arrayBuffer()).equals(content)).toBe(true)
})

test('an upload becomes only one blob, however often it is committed', async () => {
  await append('once', 0, 1, 'x')
  const uuid = `${Date.now()
    .toString(16)
    .padStart(12, '0')
    .replace(/^(.{8})/, '$1-')}-7000-8000-000000000001`
  const revisionOf = async (key: string, id: string): Promise<unknown> => {
    const answer = await commit('once', key, { 'Idempotency-Key': id })
    return answer.status === 200 ? answer.headers['x-insi-revision'] : answer.json()
  }
  const revision = await revisionOf('once', uuid)
  await call('delete', { body: { key: 'once' } })
  expect(await revisionOf('once', uuid)).toBe(revision)
  const other = `${uuid.slice(0, -1)}2`
  expect(await revisionOf('twice', other)).toMatchObject({ error_type: 'UPLOAD_EXPIRED' })
  expect((await call('iterate/prefix?prefix=once')).json()).toEqual({ data: [] })
})

test('complete uploads that do not become blobs are removed at once', async () => {
  const headers = { 'Idempotency-Key': newIdempotencyKey(Date.now()) }
  for (let attempt = 0; attempt < 3; attempt += 1) {
    expect((await append('again', 0, 1, 'x', '&overwrite=true')).status).toBe(200)
    expect((await commit('again', 'again', headers)).status).toBe(200)
  }
  await append('refused', 0, 1, 'x')
  await call('set?key=refused', { body: 'x' })
  expect((await append('refused', 1, 1, '')).json()).toMatchObject({ error_type: 'BLOB_EXISTS' })
  const { data: blobs } = (await call('iterate/prefix?prefix=')).json() as { data: unknown[] }
  await eventually('only the blobs are left', async () => {
    expect(await readdir(path.join(node.directory, 'blob-content'))).toHaveLength(blobs.length)
    return true
  })
})

test('a key whose blob was just deleted needs `overwrite`', async () => {
  await append('late', 0, 1, 'x')
  await call('set?key=late', { body: 'y' })
  await call('delete', { body: { key: 'late' } })
  expect((await commit('late')).json()).toMatchObject({ error_type: 'BLOB_JUST_DELETED' })
  expect((await call('commit', { body: { upload: 'late', key: 'late', overwrite: true } })).status).toBe(200)
})

test('after a commit was rejected, the file does not have to be sent again', async () => {
  await append('race', 0, 5, 'later')
  await call('set?key=race', { body: 'first' })
  expect((await commit('race')).json()).toMatchObject({ error_type: 'BLOB_EXISTS' })
  expect((await append('race', 0, 5, 'later', '&overwrite=true')).json()).toEqual({ received_bytes: 5 })
  expect((await call('commit', { body: { upload: 'race', key: 'race', overwrite: true } })).status).toBe(200)
  expect((await call('get?key=race')).text).toBe('later')
})

test('a commit can depend on the blob that it replaces', async () => {
  await call('set?key=shared', { body: 'old' })
  await append('shared', 0, 3, 'new', '&overwrite=true')
  const replace = (headers: Record<string, string>): Promise<Answer> =>
    call('commit', { body: { upload: 'shared', key: 'shared', overwrite: true }, headers })
  for (const headers of [{ 'If-Match': `"${'0'.repeat(64)}"` }, { 'If-None-Match': '*' }]) {
    expect([headers, (await replace(headers)).json()]).toMatchObject([headers, { error_type: 'BLOB_CHANGED' }])
  }
  const { etag = '' } = (await call('get?key=shared')).headers
  expect((await replace({ 'If-Match': etag })).status).toBe(200)
})

test('tokens of one API key cannot touch uploads to keys that they may not write', async () => {
  const tokenFor = (prefix: string): Promise<string> =>
    new SignJWT({ key_prefixes: [prefix], permissions: ['read', 'write'] })
      .setProtectedHeader({ alg: 'HS256', kid: token.slice(0, 29) })
      .setExpirationTime('1m')
      .sign(Buffer.from(token))
  const [alice, bob] = [await tokenFor('alice/'), await tokenFor('bob/')]
  const send = (presented: string, key: string, offset: number, body: string): Promise<Answer> =>
    call(`append?upload=1&key=${key}&offset=${offset}&size=6`, { token: presented, body })
  expect((await send(alice, 'alice/a', 0, 'abc')).json()).toEqual({ received_bytes: 3 })
  expect((await send(bob, 'bob/b', 3, 'xyz')).json()).toEqual({ received_bytes: 0 })
  expect((await call('received?upload=1&key=alice/a', { token: bob })).status).toBe(403)
  expect((await send(alice, 'alice/a', 3, 'def')).json()).toEqual({ received_bytes: 6 })
})

test('another API key of the tenant cannot use an upload', async () => {
  await append('own', 0, 1, 'x')
  const { key } = (
    await node.call('public', '/db/api/v1/keys/create', {
      token,
      body: { name: 'page', permissions: ['read', 'write'] },
    })
  ).json() as { readonly key: string }
  expect((await call('received?upload=own&key=own', { token: key })).json()).toEqual({ received_bytes: 0 })
  expect((await call('commit', { token: key, body: { upload: 'own', key: 'own' } })).status).toBe(503)
  expect((await commit('own')).status).toBe(200)
})

test('nothing is kept of an upload that cannot succeed', async () => {
  await call('set?key=taken', { body: 'x' })
  expect((await append('taken', 0, 10, 'abc')).json()).toMatchObject({ error_type: 'BLOB_EXISTS' })
  expect((await append('large', 0, 2, 'abc')).json()).toMatchObject({ error_type: 'INVALID_UPLOAD' })
  expect(await received('taken')).toEqual({ received_bytes: 0 })
  expect(await received('large')).toEqual({ received_bytes: 0 })
  await eventually('no file is left', async () => {
    expect(await unfinished()).toEqual([])
    return true
  })
  expect((await append('taken', 0, 3, 'abc', '&overwrite=true')).status).toBe(200)
})

test('an upload that was removed because the disk was full does not count toward the quota', async () => {
  const small = await node.createKey('small')
  const limits = { bytes_on_disk: 1_000 }
  await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body: { api_key: small, limits } })
  const send = async (upload: string, offset: number, size: number): Promise<number> => {
    const url = `append?upload=${upload}&key=${upload}&offset=${offset}&size=${size}`
    return (await call(url, { token: small, body: Buffer.alloc(600) })).status
  }
  expect(await send('first', 0, 1_000)).toBe(200)
  node.replicator.changeStatus({ diskRoom: 'short' })
  expect(await send('first', 600, 1_000)).toBe(507)
  node.replicator.changeStatus({})
  expect(await send('second', 0, 600)).toBe(200)
})

test('unfinished uploads are listed and can be canceled, whichever API key of the tenant has sent them', async () => {
  const { key: page } = (
    await node.call('public', '/db/api/v1/keys/create', {
      token,
      body: { name: 'sender', permissions: ['write'], key_prefixes: ['films/1'] },
    })
  ).json() as { readonly key: string }
  const send = (key: string, id: string, sender = token): Promise<Answer> =>
    call(`append?upload=${encodeURIComponent(id)}&key=${key}&offset=0&size=5`, { token: sender, body: 'abc' })
  const list = async (query: string, reader = token): Promise<unknown> =>
    (await call(`uploads?prefix=${query}`, { token: reader })).json()
  const cancel = async (body: object, sender = token): Promise<number> =>
    (await call('cancel', { token: sender, body })).status
  await send('films/2', 'my id')
  await send('films/1', 'a', page)
  await send('films/1', 'b')
  const unfinished = (key: string, upload: string): object => ({ key, upload, received_bytes: 3, size: 5 })
  const [first, second, third] = [
    unfinished('films/1', 'a'),
    unfinished('films/1', 'b'),
    unfinished('films/2', 'my id'),
  ]
  expect(await list('films/')).toEqual({ uploads: [first, second, third] })
  expect(await list('films/1', page)).toEqual({ uploads: [first, second] })
  expect((await call('uploads', { token: page })).status).toBe(403)
  expect(await cancel({ key: 'films/2' }, page)).toBe(403)
  expect([await cancel({ key: 'films/1', upload: 'a' }), await cancel({ key: 'films/1', upload: 'a' })]).toEqual([
    200, 404,
  ])
  expect(await list('films/')).toEqual({ uploads: [second, third] })
  expect([await cancel({ key: 'films/1' }), await cancel({ key: 'films/2' })]).toEqual([200, 200])
  expect(await list('films/')).toEqual({ uploads: [] })
})

test('a quota that cannot be met is reported with the first part, and how much unfinished uploads take of it', async () => {
  const small = await node.createKey('tight')
  const limits = { bytes_on_disk: 1_000 }
  await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body: { api_key: small, limits } })
  const send = async (key: string, size: number): Promise<Answer> =>
    call(`append?upload=1&key=${key}&offset=0&size=${size}`, { token: small, body: Buffer.alloc(600) })
  expect((await send('large', 1_001)).json()).toMatchObject({
    message: 'Disk usage limit exceeded',
    hint: expect.stringMatching(/^Store less/),
  })
  const ask = async (query: string): Promise<unknown> =>
    (await call(`received?upload=1&key=large${query}`, { token: small })).json()
  expect(await ask('&size=1001')).toMatchObject({ error_type: 'DISK_LIMIT_EXCEEDED' })
  expect([await ask('&size=1000'), await ask('')]).toEqual([{ received_bytes: 0 }, { received_bytes: 0 }])
  expect((await send('first', 700)).status).toBe(200)
  const refused = await send('second', 700)
  expect(refused).toMatchObject({ status: 400, headers: { 'x-current-disk-usage': '0' } })
  expect(refused.json()).toMatchObject({
    error_type: 'DISK_LIMIT_EXCEEDED',
    message: 'Disk usage limit exceeded. Unfinished uploads take 600 bytes. Finish or cancel them',
    hint: expect.stringMatching(/^List unfinished uploads/),
  })
  await call('cancel', { token: small, body: { key: 'first' } })
  expect((await send('second', 700)).status).toBe(200)
  await call('cancel', { token: small, body: { key: 'second' } })
})

test('the client finishes a large upload although its connection is lost', async () => {
  const proxy = await TcpProxy.start(node.port('public') ?? 0)
  const client = connect(`http://${proxy.address}`, token)
  const content = randomBytes(10 * MIB)
  // The parts of earlier tests may not be deleted yet.
  const earlier = await unfinished()
  let partCount = 0
  // Slow enough to be cut in time.
  proxy.bytesPerSecond = 4 * MIB
  const cut = (): void => {
    proxy.bytesPerSecond = Infinity
    proxy.cut()
  }
  const file = {
    size: content.length,
    stream: () => new Blob([content]).stream(),
    slice: (startBytes: number) => {
      if (++partCount === 1) void untilArriving(earlier).then(cut)
      return new Blob([content.subarray(startBytes)])
    },
  }
  await client.blobs.set('film', file, { contentType: 'video/mp4' })
  expect(partCount).toBe(2)
  expect((await client.blobs.get('film'))?.type).toBe('video/mp4')
  const pieces: Uint8Array[] = []
  for await (const piece of (await client.blobs.get('film')) ?? []) pieces.push(piece)
  expect(Buffer.concat(pieces).equals(content)).toBe(true)
  client.close()
  await proxy.close()
})
