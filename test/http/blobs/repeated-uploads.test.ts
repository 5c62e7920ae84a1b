// Uploads with an Idempotency-Key: a client that got no response can send the file again.
import { readdir } from 'node:fs/promises'
import http from 'node:http'
import path from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import { insiError } from '../../../src/contract/errors.ts'
import { IDEMPOTENCY_AHEAD_MS_MAX, IDEMPOTENCY_WINDOW_MS } from '../../../src/contract/limits.ts'
import { newIdempotencyKey } from '../../../src/client/transport/idempotency-key.ts'
import { BlobFiles } from '../../../src/storage/blob-files.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import type { Answer } from '../../support/nodes/http-node.ts'
import { replaceMethod } from '../../sim/replace-method.ts'

const BLOB = '/db/api/v1/blob'

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
  token = await node.createKey()
})
afterAll(() => node.stop())

const newKey = (): string => newIdempotencyKey(Date.now())
const upload = (key: string, body: string, idempotencyKey: string, query = ''): Promise<Answer> =>
  node.call('public', `${BLOB}/set?key=${key}${query}`, { token, body, headers: { 'Idempotency-Key': idempotencyKey } })
const remove = (key: string): Promise<Answer> =>
  node.call('public', `${BLOB}/delete`, { token, body: { key }, headers: { 'Idempotency-Key': newKey() } })

async function read(key: string): Promise<string | null> {
  const { status, text } = await node.call('public', `${BLOB}/get?key=${key}`, { token })
  return status === 200 ? text : null
}

const errorOf = (answer: Answer): unknown => (answer.json() as { readonly error_type: string }).error_type

test('a repeated upload gets the first response, and never brings back or replaces a file', async () => {
  const idempotencyKey = newKey()
  const first = await upload('a', 'one', idempotencyKey)
  expect(first.status).toBe(200)
  const revision = first.headers['x-insi-revision']
  expect(Number(revision)).toBeGreaterThan(0)
  const repeated = { status: 200, headers: { 'x-insi-revision': revision } }
  expect(await upload('a', 'one', idempotencyKey)).toMatchObject(repeated)
  await remove('a')
  expect(await upload('a', 'one', idempotencyKey)).toMatchObject(repeated)
  expect(await read('a')).toBeNull()
  await upload('a', 'two', newKey(), '&overwrite=true')
  expect(await upload('a', 'one', idempotencyKey)).toMatchObject(repeated)
  expect(await read('a')).toBe('two')
})

test('an upload whose outcome was unknown can be repeated', async () => {
  const propose = node.replicator.propose.bind(node.replicator)
  node.replicator.propose = async (command) => {
    await propose(command)
    throw insiError('OUTCOME_UNKNOWN')
  }
  const idempotencyKey = newKey()
  expect(errorOf(await upload('lost', 'one', idempotencyKey))).toBe('OUTCOME_UNKNOWN')
  node.replicator.propose = propose
  expect((await upload('lost', 'one', idempotencyKey)).status).toBe(200)
  expect(await read('lost')).toBe('one')
})

test('a key that was used for another file is rejected', async () => {
  const idempotencyKey = newKey()
  await upload('b', 'one', idempotencyKey)
  for (const other of [
    await upload('b', 'two', idempotencyKey),
    await upload('c', 'one', idempotencyKey),
    await upload('b', 'one', idempotencyKey, '&overwrite=true'),
  ]) {
    expect(errorOf(other)).toBe('IDEMPOTENCY_KEY_REUSED')
  }
  expect([await read('b'), await read('c')]).toEqual(['one', null])
})

test('repeating an upload stores nothing, whatever is sent', async () => {
  const small = await node.createKey('small')
  const limits = { bytes_on_disk: 100 }
  await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body: { api_key: small, limits } })
  const headers = { 'Idempotency-Key': newKey() }
  const send = (body: string): Promise<Answer> =>
    node.call('public', `${BLOB}/set?key=full`, { token: small, body, headers })
  expect((await send('x'.repeat(100))).status).toBe(200)
  let fileCount = 0
  const restore = replaceMethod(
    BlobFiles.prototype,
    'create',
    (original) =>
      function (this: BlobFiles, name) {
        fileCount += 1
        return original.call(this, name)
      },
  )
  expect((await send('x'.repeat(100))).status).toBe(200)
  expect(errorOf(await send('x'.repeat(1_000)))).toBe('IDEMPOTENCY_KEY_REUSED')
  restore()
  expect(fileCount).toBe(0)
})

test('what simultaneous identical uploads leave behind counts toward the quota', async () => {
  const greedy = await node.createKey('greedy')
  const limits = { bytes_on_disk: 1_000 }
  await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body: { api_key: greedy, limits } })
  const sendTogether = (key: string): Promise<Answer[]> => {
    const options = { token: greedy, body: 'x'.repeat(100), headers: { 'Idempotency-Key': newKey() } }
    return Promise.all(Array.from({ length: 9 }, () => node.call('public', `${BLOB}/set?key=${key}`, options)))
  }
  const first = await sendTogether('one')
  expect(first.some(({ status }) => status === 200)).toBe(true)
  const files = async (): Promise<number> => (await readdir(path.join(node.directory, 'blob-content'))).length
  const before = await files()
  for (const key of ['two', 'three', 'four', 'five']) await sendTogether(key)
  expect(await files()).toBeLessThanOrEqual(before + 10)
})

test.each([
  ['IDEMPOTENCY_KEY_EXPIRED', -IDEMPOTENCY_WINDOW_MS],
  ['IDEMPOTENCY_KEY_TOO_NEW', 2 * IDEMPOTENCY_AHEAD_MS_MAX],
])('a key of the wrong age is %s, and says nothing about the file that exists', async (code, ageMs) => {
  await upload('old', 'x', newKey(), '&overwrite=true')
  expect(errorOf(await upload('old', 'x', newIdempotencyKey(Date.now() + ageMs)))).toBe(code)
})

test('an attempt that finds the file of another one does not say that nothing was stored', async () => {
  const idempotencyKey = newKey()
  const request = http.request({
    port: node.port('public'),
    path: `${BLOB}/set`,
    method: 'POST',
    headers: {
      Authorization: token,
      'Content-Type': 'multipart/form-data; boundary=limit',
      'Idempotency-Key': idempotencyKey,
    },
  })
  const answer = new Promise<string>((resolve) => request.on('response', (response) => resolve(textOf(response))))
  const uploads = node.services.blobs.upload.bind(node.services.blobs)
  const begun = new Promise<void>((resolve) => {
    node.services.blobs.upload = (caller, work) =>
      uploads(caller, (one) => {
        resolve()
        return work(one)
      })
  })
  request.write('--limit\r\nContent-Disposition: form-data; name="key"\r\n\r\ntwice\r\n')
  await begun
  node.services.blobs.upload = uploads
  expect((await upload('twice', 'x', idempotencyKey)).status).toBe(200)
  request.end('--limit\r\nContent-Disposition: form-data; name="blob"; filename="x"\r\n\r\nx\r\n--limit--\r\n')
  expect(await answer).toContain('OUTCOME_UNKNOWN')
})
