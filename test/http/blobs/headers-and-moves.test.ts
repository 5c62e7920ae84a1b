// The headers that files keep, and moving and copying files.
import { readdir, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { connect } from '../../../src/client/client.ts'
import type { InsiClient } from '../../../src/client/client.ts'
import { newIdempotencyKey } from '../../../src/client/transport/idempotency-key.ts'
import { decodeContentHead, encodeContentHead } from '../../../src/contract/backup-stream.ts'
import { FrameReader } from '../../../src/contract/frames.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import { run } from '../../unit/cli/run.ts'

const INVOICE = 'attachment; filename="Invoice.pdf"'

let node: HttpNode
let url: string
let token: string
let insi: InsiClient
beforeAll(async () => {
  node = await HttpNode.start()
  node.services.upkeep.start()
  url = `http://127.0.0.1:${node.port('public')}`
})
afterAll(() => node.stop())
beforeEach(async () => {
  token = await node.createKey()
  insi = connect(url, token)
})
afterEach(() => insi.close())

const call = (target: string, body?: unknown, headers: Record<string, string> = {}, key = token) =>
  node.call('public', `/db/api/v1/${target}`, { token: key, body, headers })
const upload = async (key: string, headers: Record<string, string>): Promise<void> =>
  expect((await call(`blob/set?overwrite=true&key=${key}`, 'text', headers)).status).toBe(200)
const headersOf = async (key: string) => (await call(`blob/get?key=${key}`)).headers
const textOf = async (key: string) => (await insi.blobs.get(key))?.text()

describe('headers', () => {
  const expires = 'Wed, 21 Oct 2037 07:28:00 GMT'
  const kept = { 'content-disposition': INVOICE, 'cache-control': 'private, max-age=60', 'content-language': 'de' }
  const options = { contentDisposition: INVOICE, cacheControl: 'max-age=60', contentLanguage: 'de' }

  test('are kept by every kind of upload, until the file is replaced', async () => {
    await upload('plain', { ...kept, expires })
    const body = new FormData()
    body.set('blob', new Blob(['text']))
    for (const [name, value] of Object.entries(kept)) body.set(name, value)
    await fetch(`${url}/db/api/v1/blob/set?key=form`, { method: 'POST', body, headers: { authorization: token } })
    await insi.blobs.set('small', 'text', options)
    await insi.blobs.set('resumable', new Uint8Array(1024 * 1024), options)
    for (const key of ['plain', 'form', 'small', 'resumable']) expect(await headersOf(key)).toMatchObject(kept)
    expect((await call('blob/get?key=plain', undefined, { 'If-None-Match': '*' })).headers).toMatchObject({ expires })
    await upload('plain', {})
    expect((await headersOf('plain'))['content-disposition']).toBe("inline; filename*=UTF-8''plain")
  })

  test.each([
    ['a.html', 'inline; filename=a.html', 'attachment; filename="a.html"'],
    ['a.txt', 'attachment', "attachment; filename*=UTF-8''a.txt"],
    ['a.txt', 'form-data; name="x"', "inline; filename*=UTF-8''a.txt"],
    ['a.txt', 'INLINE; filename="../a\\"; b"', "inline; filename*=UTF-8''.._a%22%3B%20b"],
    ['a.txt', "inline; filename=x; filename*=UTF-8''%C3%BC%0D%0A%E2%80%AE", "inline; filename*=UTF-8''%C3%BC___"],
    ['a.txt', "inline; filename=x; filename*=UTF-8''%C3", 'inline; filename="x"'],
  ])('%s with %s', async (key, sent, served) => {
    await upload(key, { 'Content-Disposition': sent })
    const policy = expect.stringContaining('sandbox')
    expect(await headersOf(key)).toMatchObject({ 'content-disposition': served, 'content-security-policy': policy })
  })

  test.each([
    ['Cache-Control', 'no-store; private'],
    ['Cache-Control', 'max-age=1h'],
    ['Content-Disposition', 'filename="a.pdf"'],
    ['Content-Language', 'en_US'],
  ])('%s: %s is refused', async (name, value) => {
    const answer = await call('blob/set?key=a', 'text', { [name]: value })
    expect([answer.status, answer.text]).toEqual([400, expect.stringContaining(`Invalid ${name.toLowerCase()}`)])
  })

  test.each(['no-cache', 'max-age=0', 'post-check=0, pre-check=0', 'max-age=9, max-stale', 'nonsense'])(
    'Cache-Control: %s is not kept',
    async (sent) => {
      await upload('a', { 'Cache-Control': sent })
      expect((await headersOf('a'))['cache-control']).toBe('private, no-cache')
    },
  )

  test('only links are public, only if the upload says so, and only until they expire', async () => {
    const linked = async () => (await fetch(await insi.blobs.url('a', { expiresIn: 600 }))).headers.get('cache-control')
    await upload('a', { 'Cache-Control': 'max-age=9000, s-maxage=9000' })
    expect(await linked()).toBe('private, max-age=9000')
    await upload('a', { 'Cache-Control': 'public, max-age=9000' })
    const [, seconds] = /^public, max-age=9000, s-maxage=(\d+)$/.exec((await linked()) ?? '') ?? []
    expect(Number(seconds)).toBeGreaterThan(0)
    expect(Number(seconds)).toBeLessThanOrEqual(601)
    const vary = expect.stringContaining('Authorization')
    expect(await headersOf('a')).toMatchObject({ 'cache-control': 'private, max-age=9000', vary })
    await upload('a', { 'Cache-Control': 'public, max-age=60, stale-while-revalidate=5, stale-if-error=9000' })
    const stale = /^public, max-age=60, stale-while-revalidate=5, stale-if-error=(\d+), s-maxage=60$/
    expect(Number(stale.exec((await linked()) ?? '')?.[1])).toBeLessThanOrEqual(541)
  })

  test('a link can ask for a download and a name', async () => {
    await upload('a.pdf', {})
    const { headers } = await fetch(await insi.blobs.url('a.pdf', { download: true, filename: 'x\r\ny.pdf' }))
    expect(headers.get('content-disposition')).toBe('attachment; filename="x__y.pdf"')
  })

  test.each(['', '{"language":"de"}'])('a backup keeps %j', (headers) => {
    const ids = { contentId: Buffer.alloc(16), sha256: Buffer.alloc(32), tenantId: 1, key: Buffer.from('a') }
    const head = { ...ids, sizeBytes: 1, contentType: 'text/plain', headers }
    const frames = [...new FrameReader().push(encodeContentHead(head))]
    expect(frames.map(({ payload }) => decodeContentHead(payload))).toEqual([head])
  })

  test('insic sets them, and copies and moves files', async () => {
    const file = path.join(node.directory, 'upload.txt')
    await writeFile(file, 'text')
    for (const words of [
      ['upload', 'a', file, '--content-disposition', INVOICE, '--cache-control', 'max-age=1'],
      ['copy', 'a', 'b', '--cache-control', 'max-age=60', '--content-language', 'de'],
      ['copy', 'b', 'b', '--overwrite', '--content-type', 'text/csv'],
      ['move', 'b', 'c'],
    ])
      expect(
        await run(['blob', ...words], { INSI_API_KEY: token, INSI_PUBLIC_ADDRESS: new URL(url).host }),
      ).toMatchObject({ stdout: 'OK\n' })
    expect(await headersOf('c')).toMatchObject({ ...kept, 'content-type': 'text/csv' })
  })
})

describe('the type of a copy', () => {
  test('can be changed, and the file keeps its content, headers and compression', async () => {
    await upload('a', { 'Content-Type': 'text/plain', 'Content-Disposition': INVOICE })
    await insi.blobs.copy('a', 'a', { contentType: 'audio/mp4' })
    expect(await headersOf('a')).toMatchObject({ 'content-type': 'audio/mp4', 'content-disposition': INVOICE })
    expect(await textOf('a')).toBe('text')

    await upload('packed', { 'Content-Type': 'text/plain', 'Content-Encoding': 'gzip' })
    await insi.blobs.copy('packed', 'b', { contentType: 'text/csv' })
    expect(await headersOf('b')).toMatchObject({ 'content-type': 'text/csv', 'content-encoding': 'gzip' })
  })

  test.each(['', 'audio', 'image/png, text/html', 'text/plain\r\nX: y', 'image/png;\r\na=b', 7])(
    'cannot be %j',
    async (type) => {
      await upload('a', {})
      const answer = await call('blob/copy', { key: 'a', target: 'b', content_type: type })
      expect(answer.json()).toMatchObject({ error_type: 'INVALID_FIELD' })
    },
  )

  test('must be one that the API key may upload', async () => {
    const rules = { name: 'k', permissions: ['read', 'write'], upload_types: ['image/*'] }
    const { key } = (await call('keys/create', rules)).json() as { key: string }
    const statusOf = async (from: string, type: string): Promise<number> =>
      (await call('blob/copy', { key: from, target: 'b', content_type: type }, {}, key)).status
    await upload('image', { 'Content-Type': 'image/png' })
    await upload('text', { 'Content-Type': 'text/plain' })
    expect(await statusOf('image', 'text/html')).toBe(403)
    expect(await statusOf('text', 'image/png')).toBe(200)
  })
})

describe.each(['move', 'copy'] as const)('%s', (operation) => {
  const route = `blob/${operation}`
  const isCopy = operation === 'copy'

  test('keeps the content when the old key is reused, counts it, and is watched', async () => {
    const contents = (): Promise<string[]> => readdir(path.join(node.directory, 'blob-content'))
    const before = await contents()
    await insi.blobs.set('a', 'first', { contentType: 'text/csv', contentDisposition: INVOICE })
    await insi.blobs.set('b', 'replaced')
    const watch = await insi.blobs.watch('*')
    await expect(insi.blobs[operation]('a', 'b', { overwrite: false })).rejects.toMatchObject({ code: 'BLOB_EXISTS' })
    await expect(insi.blobs[operation]('none', 'b')).rejects.toMatchObject({ code: 'KEY_NOT_FOUND' })
    const revision = await insi.blobs[operation]('a', 'b')
    for await (const frame of watch) {
      if (frame.changes.length === 0) continue
      const changes = [{ key: 'b', size: 5 }, ...(isCopy ? [] : [{ key: 'a', size: null }])]
      expect(frame).toMatchObject({ revision, changes })
      break
    }
    expect((await call('limits')).json()).toMatchObject({ usage: { bytes_on_disk: isCopy ? 10 : 5 } })
    await insi.blobs.set('a', 'second', { overwrite: isCopy })
    await insi.blobs[operation]('b', 'b')
    await eventually('unused content is removed', async () =>
      (await contents()).filter((one) => !before.includes(one)).length === 2 ? true : undefined,
    )
    expect([await textOf('a'), await textOf('b')]).toEqual(['second', 'first'])
    expect(await headersOf('b')).toMatchObject({ 'content-type': 'text/csv', 'content-disposition': INVOICE })
  })

  test('a repeated request changes nothing', async () => {
    const key = ((await call('keys/create', { name: 'k', permissions: ['read', 'write'] })).json() as { key: string })
      .key
    await insi.blobs.set('a', 'first')
    const headers = { 'Idempotency-Key': newIdempotencyKey(Date.now()) }
    const send = async () =>
      (await call(route, { key: 'a', target: 'b', overwrite: true }, headers, key)).headers['x-insi-revision']
    const revision = await send()
    expect(revision).toBeDefined()
    expect(await send()).toBe(revision)
    await insi.blobs.set('a', 'second')
    expect([await send(), await textOf('a'), await textOf('b')]).toEqual([revision, 'second', 'first'])
  })

  test('needs permission for both keys, and follows the rules for uploads', async () => {
    const allow = [
      { permissions: ['read'], key_prefixes: ['r/', 'rw/'] },
      { permissions: ['write'], key_prefixes: ['rw/'] },
      { permissions: ['write'], key_prefixes: ['w/'], max_upload_bytes: 4, upload_types: ['text/*'] },
    ]
    const { key } = (await call('keys/create', { name: 'k', allow })).json() as { key: string }
    for (const name of ['r/a', 'w/a', 'rw/a']) await insi.blobs.set(name, 'text')
    await insi.blobs.set('rw/large', 'larger')
    await insi.blobs.set('rw/image', 'text', { contentType: 'image/png' })
    const statuses = []
    for (const pair of ['w/a rw/b', 'rw/a r/b', 'rw/large w/b', 'rw/image w/b', 'r/a w/c', 'rw/a w/b']) {
      const [from, target] = pair.split(' ')
      statuses.push((await call(route, { key: from, target }, {}, key)).status)
    }
    expect(statuses).toEqual([403, 403, 403, 403, isCopy ? 200 : 403, 200])
  })

  test('only a copy needs room', async () => {
    await insi.blobs.set('a', 'x'.repeat(600))
    const body = { api_key: token, limits: { bytes_on_disk: 1_000 } }
    await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body })
    const { status, text } = await call(route, { key: 'a', target: 'b' })
    expect([status === 200, text.includes('DISK_LIMIT_EXCEEDED')]).toEqual([!isCopy, isCopy])
  })
})

test('content_type is stored as it is, by every kind of upload', async () => {
  const type = 'application/octet-stream'
  const body = new FormData()
  body.set('content_type', type)
  body.set('blob', new Blob(['text']))
  await fetch(`${url}/db/api/v1/blob/set?key=form.png`, { method: 'POST', body, headers: { authorization: token } })
  await upload(`plain.png&content_type=${type}`, {})
  await call(`blob/append?upload=1&key=parts.png&offset=0&size=4&content_type=${type}`, 'text')
  await call('blob/commit', { upload: '1', key: 'parts.png' })
  for (const key of ['form.png', 'plain.png', 'parts.png']) expect((await headersOf(key))['content-type']).toBe(type)
  expect((await call('blob/set?key=a&content_type=png', 'text')).status).toBe(400)
})
