// Uploads with a checksum in a header.
import { createHash, randomBytes } from 'node:crypto'
import { readdir } from 'node:fs/promises'
import path from 'node:path'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import type { Answer } from '../../support/nodes/http-node.ts'

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
})

type Headers = Record<string, string>
const call = (url: string, body?: unknown, headers: Headers = {}): Promise<Answer> =>
  node.call('public', `/db/api/v1/blob/${url}`, { token, body, headers })
const hash = (algorithm: string, content: string | Buffer, encoding: 'base64' | 'hex' = 'base64'): string =>
  createHash(algorithm).update(content).digest(encoding)
const digestOf = (content: string | Buffer): Headers => ({ 'Content-Digest': `sha-256=:${hash('sha256', content)}:` })

function expectRefused(answer: Answer, text: string): void {
  const error = { error_type: 'INVALID_CHECKSUM', message: expect.stringContaining(text) }
  expect([answer.status, answer.json()]).toMatchObject([400, error])
}

const FILE = '123456789'

test.each([
  ['Content-Digest', `sha-256=:${hash('sha256', FILE)}:`],
  ['Repr-Digest', `sha-512=:${hash('sha512', FILE)}:, md5=:${hash('md5', FILE)}:`],
  ['Digest', `SHA=${hash('sha1', FILE)}`],
  ['Content-MD5', hash('md5', FILE)],
  ['X-Amz-Content-Sha256', hash('sha256', FILE, 'hex')],
  ['X-Amz-Checksum-Sha256', hash('sha256', FILE)],
  ['X-Amz-Checksum-Crc32', 'y/Q5Jg=='],
  ['X-Amz-Checksum-Crc32c', '4waSgw=='],
  ['X-Ms-Blob-Content-Md5', hash('md5', FILE)],
  ['X-Checksum-Sha1', hash('sha1', FILE, 'hex')],
  ['X-Goog-Hash', `crc32c=4waSgw==, md5=${hash('md5', FILE)}`],
  ['Upload-Checksum', `sha1 ${hash('sha1', FILE)}`],
  ['X-File-Checksum', `MD5:${hash('md5', FILE, 'hex')}`],
])('%s is checked', async (name, value) => {
  expectRefused(await call('set?key=a', '123456780', { [name]: value }), `${name.toLowerCase()} does not match`)
  expect((await call('get?key=a')).status).toBe(404)
  expect((await call('set?key=a', FILE, { [name]: value })).status).toBe(200)
})

test.each([
  { 'Content-Digest': 'adler=:AAAAAA==:' },
  { 'Content-Digest': `sha-256=:${hash('sha256', FILE)}:, unixsum=:AAA=:` },
  { 'Content-Digest': '' },
  { 'Content-MD5': 'short' },
  { 'X-Checksum': hash('md5', FILE) },
  { 'X-Amz-Checksum-Crc64nvme': 'AAAAAAAAAAA=' },
  { 'X-Amz-Content-Sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER' },
  { 'X-Checksum-Blake3': 'AAAAAAAAAAA=' },
  { 'X-Amz-Trailer': 'x-amz-checksum-crc32' },
])('%j is refused, because it cannot be checked', async (headers) => {
  expectRefused(await call('set?key=a', FILE, headers), 'cannot be checked')
})

test('headers without a checksum of the content are left alone', async () => {
  const headers = {
    'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD',
    'X-Amz-Checksum-Algorithm': 'CRC32',
    'X-SSL-Client-SHA1': 'ab',
    'Want-Content-Digest': 'sha-256=1',
  }
  expect((await call('set?key=a', FILE, headers)).status).toBe(200)
})

test('the checksum of a form is that of the form or of its file', async () => {
  const file = randomBytes(300_000)
  const form = new FormData()
  form.set('key', 'a')
  form.set('overwrite', 'true')
  form.set('blob', new Blob([file]))
  const encoded = new Response(form)
  const type = { 'Content-Type': encoded.headers.get('content-type') ?? '' }
  const body = Buffer.from(await encoded.arrayBuffer())
  expectRefused(await call('set', body, { ...type, ...digestOf('other') }), 'does not match')
  expect((await call('get?key=a')).status).toBe(404)
  for (const content of [body, file])
    expect((await call('set', body, { ...type, ...digestOf(content) })).status).toBe(200)
})

test("a checksum in the headers of a form's file is checked", async () => {
  const send = (header: string): Promise<Answer> => {
    const part = `Content-Disposition: form-data; name="blob"; filename="a"\r\n${header}\r\n\r\n${FILE}`
    return call('set?key=a', `--b\r\n${part}\r\n--b--\r\n`, { 'Content-Type': 'multipart/form-data; boundary=b' })
  }
  expectRefused(await send(`Content-MD5: ${hash('md5', 'other')}`), 'content-md5 does not match')
  expectRefused(await send(`Content-Digest: sha-256=:${hash('sha256', 'other')}:`), 'does not match')
  expectRefused(await send('Content-Digest: adler=:AAAAAA==:'), 'cannot be checked')
  expect((await call('get?key=a')).status).toBe(404)
  expect((await send(`Content-MD5: ${hash('md5', FILE)}`)).status).toBe(200)
})

test.each([
  ['blob/copy', { key: 'a', target: 'b' }, 200],
  ['blob/move', { key: 'a', target: 'b' }, 200],
  ['blob/delete', { key: 'a' }, 202],
  ['set', { key: 'a', value: FILE }, 200],
])('%s refuses every checksum but that of its own body', async (route, fields, status) => {
  await call('set?key=a', FILE)
  const body = JSON.stringify(fields)
  const send = (headers: Headers) => node.call('public', `/db/api/v1/${route}`, { token, body, headers })
  expectRefused(await send(digestOf(FILE)), 'cannot be checked')
  expect((await call('iterate/prefix')).json()).toEqual({ data: ['a'] })
  expect((await send(digestOf(body))).status).toBe(status)
})

test('a part with a wrong checksum is not stored, and the earlier ones stay', async () => {
  const [first, second] = [randomBytes(10), randomBytes(3_000_000)]
  const append = (offset: number, part: Buffer, meant = part): Promise<Answer> =>
    call(`append?upload=1&key=a&offset=${offset}&size=3000010`, part, digestOf(meant))
  await append(0, first)
  expectRefused(await append(10, randomBytes(second.length), second), 'does not match')
  expect((await call('received?upload=1&key=a')).json()).toEqual({ received_bytes: 10 })
  expect((await append(10, second)).json()).toEqual({ received_bytes: 3_000_010 })
  const whole = Buffer.concat([first, second])
  expect((await call('commit', { key: 'a', upload: '1' }, digestOf(whole))).status).toBe(200)
  expect((await call('get?key=a')).headers.etag).toBe(`"${hash('sha256', whole, 'hex')}"`)
  const names = await readdir(path.join(node.directory, 'blob-content'))
  expect(names.filter((name) => name.endsWith('.part'))).toEqual([])
})

test('a commit checks the SHA-256 of the file, or any checksum of its own body', async () => {
  const body = JSON.stringify({ key: 'a', upload: '1' })
  const append = (): Promise<Answer> => call('append?upload=1&key=a&offset=0&size=9', FILE)
  await append()
  expectRefused(await call('commit', body, { 'Content-MD5': hash('md5', FILE) }), 'can only check the SHA-256')
  expectRefused(await call('commit', body, digestOf('other')), 'does not match')
  expect((await call('get?key=a')).status).toBe(404)
  expect((await call('received?upload=1&key=a')).json()).toEqual({ received_bytes: 0 })
  await append()
  expect((await call('commit', body, { 'Content-MD5': hash('md5', body) })).status).toBe(200)
})

test('the restore of a tenant refuses a checksum', async () => {
  const request = { token: ROOT_KEY, body: 'backup', headers: digestOf('backup') }
  expectRefused(await node.call('private', '/db/api/v1/admin/entity/restore?entity=a', request), 'cannot be checked')
})
