// Uploads, downloads and deletes files over HTTP, and looks at the files on the disk.
import { createHash, randomBytes } from 'node:crypto'
import { readFile, readdir } from 'node:fs/promises'
import http from 'node:http'
import path from 'node:path'
import { Readable } from 'node:stream'
import { gzipSync } from 'node:zlib'
import { SignJWT } from 'jose'
import { delay, systemClock } from '../../../src/base/clock.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'
import type { Answer, CallOptions } from '../../support/nodes/http-node.ts'
import { eventually } from '../../support/eventually.ts'

const SET = '/db/api/v1/blob/set'
const GET = '/db/api/v1/blob/get'
const MIB = 1024 * 1024

let node: HttpNode
let token: string
beforeAll(async () => {
  node = await HttpNode.start()
  node.services.upkeep.start()
  token = await node.createKey()
})
afterAll(() => node.stop())

const sha256 = (bytes: Buffer | string): string => createHash('sha256').update(bytes).digest('hex')
const call = (url: string, options: CallOptions = {}): Promise<Answer> =>
  node.call('public', url, { token, ...options })
const upload = (key: string, body: Buffer | string, query = ''): Promise<Answer> =>
  call(`${SET}?key=${encodeURIComponent(key)}${query}`, { body })

/** Like call(), but the response is binary. */
async function download(key: string, headers: Record<string, string> = {}): Promise<{ status: number; body: Buffer }> {
  const url = `http://127.0.0.1:${node.port('public')}${GET}?key=${encodeURIComponent(key)}`
  const response = await fetch(url, { headers: { ...headers, Authorization: token } })
  return { status: response.status, body: Buffer.from(await response.arrayBuffer()) }
}

/** A form with its parts in the given order. A part is a file if it has a file name. */
function form(...parts: (readonly [name: string, content: Buffer | string, fileName?: string])[]): CallOptions {
  const chunks = parts.flatMap(([name, content, fileName]) => [
    `--limit\r\nContent-Disposition: form-data; name="${name}"`,
    fileName === undefined ? '' : `; filename="${fileName}"\r\nContent-Type: application/octet-stream`,
    '\r\n\r\n',
    content,
    '\r\n',
  ])
  const body = Buffer.concat([...chunks, '--limit--\r\n'].map((chunk) => Buffer.from(chunk)))
  return { method: 'POST', body, headers: { 'Content-Type': 'multipart/form-data; boundary=limit' } }
}

async function diskBytes(): Promise<number> {
  const { usage } = (await call('/db/api/v1/limits')).json() as { readonly usage: { readonly bytes_on_disk: number } }
  return usage.bytes_on_disk
}

const filesIn = async (directory: string): Promise<string[]> =>
  (await readdir(path.join(node.directory, directory), { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map((entry) => entry.name)

/** Each file has its name, and nothing else is left. */
const expectNoGarbage = () =>
  eventually('nothing is left of the upload', async () => {
    expect((await filesIn('blob-content')).length).toBe((await filesIn('blobs')).length)
    return true
  })

test('a form uploads a file, with its fields in any order', async () => {
  const content = randomBytes(3 * MIB)
  const before = await diskBytes()
  const keyFirst = await call(SET, form(['key', 'photos/1'], ['blob', content, 'a.jpg']))
  expect(keyFirst).toMatchObject({ status: 200, text: '' })
  expect(keyFirst.headers).toMatchObject({ 'x-blob-already-exists': 'false', 'x-blob-tombstone-exists': 'false' })
  const keyLast = await call(SET, form(['blob', content, 'blob'], ['key', 'photos/2']))
  expect(keyLast.status).toBe(200)
  const keyInQuery = await call(`${SET}?key=photos/3`, form(['blob', '', 'blob']))
  expect(keyInQuery.status).toBe(200)
  expect((await download('photos/1')).body.equals(content)).toBe(true)
  expect((await download('photos/2')).body.equals(content)).toBe(true)
  expect(await download('photos/3')).toEqual({ status: 200, body: Buffer.alloc(0) })
  expect(await diskBytes()).toBe(before + 2 * content.length)
  const list = await call('/db/api/v1/blob/iterate/prefix?prefix=photos/')
  expect(list.json()).toEqual({ data: ['photos/1', 'photos/2', 'photos/3'] })
  expect((await call('/db/api/v1/blob/iterate/prefix?prefix=none')).json()).toEqual({ data: [] })
})

test('a form with several files is refused, and none of them is stored', async () => {
  const forms = [
    form(['key', 'album'], ['blob', 'one', '1.jpg'], ['blob', 'two', '2.jpg']),
    form(['key', 'album'], ['blob', randomBytes(MIB), '1.jpg'], ['thumbnail', 'two', '2.jpg']),
    form(['key', 'album'], ['blob', 'one', '1.jpg'], ...Array.from({ length: 16 }, () => ['note', ''] as const)),
  ]
  for (const sent of forms) {
    expect((await call(SET, sent)).json()).toMatchObject({ error_type: 'INVALID_UPLOAD' })
    expect((await download('album')).status).toBe(404)
  }
  await expectNoGarbage()
  const withUnusedInput = form(['key', 'album'], ['thumbnail', '', ''], ['blob', 'one', '1.jpg'])
  expect((await call(SET, withUnusedInput)).status).toBe(200)
})

test('the file has the name of its key on the disk until it is deleted', async () => {
  const name = sha256('contract')
  expect((await upload('contract', 'signed')).status).toBe(200)
  const file = await eventually('the file has its name', async () => {
    const found = (await readdir(path.join(node.directory, 'blobs'), { recursive: true })).filter((one) =>
      one.endsWith(name),
    )
    expect(found).toHaveLength(1)
    return path.join(node.directory, 'blobs', found[0] ?? '')
  })
  expect(await readFile(file, 'utf8')).toBe('signed')
  const contentCount = (await filesIn('blob-content')).length
  const before = await diskBytes()
  const deleted = await call('/db/api/v1/blob/delete', { body: { key: 'contract' } })
  expect(deleted).toMatchObject({ status: 202, text: '' })
  expect((await download('contract')).status).toBe(404)
  expect(await diskBytes()).toBe(before - 'signed'.length)
  await eventually('the files are gone', async () => {
    expect(await filesIn('blobs')).not.toContain(name)
    expect(await filesIn('blob-content')).toHaveLength(contentCount - 1)
    return true
  })
  expect((await call('/db/api/v1/blob/delete', { body: { key: 'contract' } })).status).toBe(404)
})

test('root has its blobs under the root prefix', async () => {
  await call(`${SET}?key=of-root`, { body: 'x', token: ROOT_KEY })
  await eventually('the blob has its name', async () => {
    expect(await readdir(path.join(node.directory, 'blobs', 'the-root-prefix'))).toEqual([sha256('of-root')])
    return true
  })
  expect((await download('of-root')).status).toBe(404)
})

test('an existing blob is only replaced if the client asks for it', async () => {
  await upload('page', 'one')
  const refused = await upload('page', 'two')
  expect(refused).toMatchObject({ status: 400, headers: { 'x-blob-already-exists': 'true' } })
  expect(refused.json()).toMatchObject({ error_type: 'BLOB_EXISTS', message: 'Blob already exists' })
  const before = await diskBytes()
  expect((await upload('page', 'second', '&overwrite=true')).status).toBe(200)
  expect(await diskBytes()).toBe(before + 3)
  const ifMatch = (etag: string): Promise<Answer> =>
    call(`${SET}?key=page`, { body: 'third', headers: { 'If-Match': etag } })
  expect((await ifMatch(`"${sha256('one')}"`)).status).toBe(412)
  expect((await ifMatch(`"${sha256('second')}"`)).status).toBe(200)
  expect(String((await download('page')).body)).toBe('third')
})

test('conditions and parts that a write cannot honor are rejected instead of ignored', async () => {
  await upload('kept', 'old')
  const set = async (headers: Record<string, string>): Promise<unknown> =>
    (await call(`${SET}?key=kept&overwrite=true`, { body: 'new', headers })).json()
  const remove = async (headers: Record<string, string>): Promise<unknown> =>
    (await call('/db/api/v1/blob/delete', { body: { key: 'kept' }, headers })).json()
  const [changed, date] = [{ error_type: 'BLOB_CHANGED' }, new Date(0).toUTCString()]
  expect(await set({ 'If-None-Match': '*' })).toMatchObject(changed)
  expect(await set({ 'If-Unmodified-Since': date })).toMatchObject({ error_type: 'INVALID_PARAMETER' })
  expect(await remove({ 'If-None-Match': '*' })).toMatchObject(changed)
  expect(await remove({ 'If-Unmodified-Since': date })).toMatchObject({ error_type: 'INVALID_PARAMETER' })
  expect(await set({ 'Content-Range': 'bytes 6-10/11' })).toMatchObject({ error_type: 'INVALID_UPLOAD' })
  expect(await set({ 'Content-Encoding': 'compress' })).toMatchObject({ error_type: 'UNSUPPORTED_MEDIA_TYPE' })
  expect(String((await download('kept')).body)).toBe('old')
  const created = await call(`${SET}?key=created`, { body: 'x', headers: { 'If-None-Match': '*' } })
  expect(created.status).toBe(200)
})

test('the key of a deleted blob can only be used again at once if the client asks to overwrite it', async () => {
  await upload('draft', 'one')
  await call('/db/api/v1/blob/delete', { body: { key: 'draft' } })
  for (const again of [await upload('draft', 'two'), await call(SET, form(['blob', 'two', 'f'], ['key', 'draft']))]) {
    expect(again).toMatchObject({ status: 400, headers: { 'x-blob-already-exists': 'true' } })
    expect(again.json()).toMatchObject({ error_type: 'BLOB_JUST_DELETED' })
  }
  const replacing = form(['key', 'draft'], ['overwrite', 'true'], ['blob', 'two', 'f'])
  expect((await call(SET, replacing)).status).toBe(200)
  await call('/db/api/v1/blob/delete', { body: { key: 'draft' } })
  expect((await upload('draft', 'three', '&overwrite=true')).status).toBe(200)
  expect((await upload('draft', 'four')).json()).toMatchObject({ error_type: 'BLOB_EXISTS' })
})

test('a download works like any static file', async () => {
  await call(`${SET}?key=dir/notes.txt`, { body: 'Hello world', headers: { 'Content-Type': 'text/plain' } })
  const etag = `"${sha256('Hello world')}"`
  const url = `${GET}?key=dir/notes.txt`
  const get = (headers: Record<string, string>, method = 'GET'): Promise<Answer> => call(url, { method, headers })
  const whole = await get({})
  expect(whole).toMatchObject({ status: 200, text: 'Hello world' })
  expect(whole.headers).toMatchObject({
    'accept-ranges': 'bytes',
    'content-disposition': "inline; filename*=UTF-8''notes.txt",
    'content-length': '11',
    'content-type': 'text/plain',
    etag,
    'x-content-type-options': 'nosniff',
  })
  expect(await get({}, 'HEAD')).toMatchObject({ status: 200, text: '', headers: { 'content-length': '11', etag } })
  for (const [range, text, place] of [
    ['bytes=0-4', 'Hello', '0-4'],
    ['bytes=6-', 'world', '6-10'],
    ['bytes=-3', 'rld', '8-10'],
    ['bytes=9-99', 'ld', '9-10'],
  ] as const) {
    const part = await get({ Range: range })
    expect(part).toMatchObject({ status: 206, text, headers: { 'content-range': `bytes ${place}/11` } })
  }
  expect(await get({ Range: 'bytes=11-' })).toMatchObject({ status: 416, headers: { 'content-range': 'bytes */11' } })
  expect(await get({ Range: 'bytes=0-4', 'If-Range': '"other"' })).toMatchObject({ status: 200 })
  expect(await get({ 'If-None-Match': `"other", ${etag}` })).toMatchObject({ status: 304, text: '' })
  expect(await get({ 'If-Modified-Since': new Date().toUTCString() })).toMatchObject({ status: 304 })
  for (const date of ['', 'undefined', 'Sat, 01 Jan 2000 00:00:00 GMT; length=11']) {
    expect(await get({ 'If-Modified-Since': date })).toMatchObject({ status: 200, text: 'Hello world' })
  }
  expect(await get({ 'If-Match': '"other"' })).toMatchObject({ status: 412 })
  expect(await get({ 'If-Match': etag })).toMatchObject({ status: 200 })
})

test('browsers download pages instead of running them', async () => {
  await call(`${SET}?key=page%20(1).html`, { body: '<script>', headers: { 'Content-Type': 'text/html' } })
  const { headers } = await call(`${GET}?key=page%20(1).html`)
  expect(headers['content-disposition']).toBe("attachment; filename*=UTF-8''page%20%281%29.html")
  expect(headers['content-security-policy']).toContain('sandbox')
  await call('/db/api/v1/blob/delete', { body: { key: 'page (1).html' } })
})

test('a Content-Type that is not a single media type is ignored', async () => {
  const types = [
    ['image/png, text/html', 'text/plain; charset=utf-8'],
    ['image/png\u0001', 'text/plain; charset=utf-8'],
    ['image/png\u00e9', 'text/plain; charset=utf-8'],
  ] as const
  for (const [sent, expected] of types) {
    const { body, ...rest } = form(['key', 'typed'], ['blob', '<h1>', 'f'])
    const typed = String(body).replace('application/octet-stream', sent)
    expect(await call(`${SET}?overwrite=true`, { ...rest, body: typed })).toMatchObject({ status: 200 })
    expect(await call(`${GET}?key=typed`)).toMatchObject({ status: 200, headers: { 'content-type': expected } })
  }
  const video = { 'content-type': 'video/mp4; codecs="avc1.42E01E, mp4a.40.2"' }
  await call(`${SET}?key=typed&overwrite=true`, { body: 'x', headers: video })
  expect(await call(`${GET}?key=typed`)).toMatchObject({ status: 200, headers: video })
})

test('without a Content-Type, the extension of the file or of its key says what it is', async () => {
  const typeOf = async (key: string): Promise<unknown> => {
    const { headers } = await call(`${GET}?key=${key}`)
    return [headers['content-type'], headers['content-disposition']?.split(';')[0]]
  }
  await upload('cat.PNG', 'x')
  await call(`${SET}?key=cat.webp`, { body: 'x', headers: { 'Content-Type': 'application/octet-stream' } })
  await call(SET, form(['blob', 'x', 'me.jpg'], ['key', 'avatar']))
  await call(SET, form(['blob', '{}', 'blob'], ['key', 'data.json']))
  await call('/db/api/v1/blob/append?upload=1&key=film.mp4&offset=0&size=1', { body: 'x' })
  await call('/db/api/v1/blob/commit', { body: { upload: '1', key: 'film.mp4' } })
  await upload('notes.md', '# Notes')
  await upload('feed.xml', '<rss/>')
  const nameless = form(['key', 'icon.svg'], ['blob', 'x', 'f'])
  await call(SET, { ...nameless, body: String(nameless.body).replace('; filename="f"', '') })
  await upload('png', Buffer.from([0]))
  await upload('main.ts', 'export {}')
  expect(await typeOf('cat.PNG')).toEqual(['image/png', 'inline'])
  expect(await typeOf('cat.webp')).toEqual(['image/webp', 'inline'])
  expect(await typeOf('avatar')).toEqual(['image/jpeg', 'inline'])
  expect(await typeOf('data.json')).toEqual(['application/json; charset=utf-8', 'inline'])
  expect(await typeOf('film.mp4')).toEqual(['video/mp4', 'inline'])
  expect(await typeOf('notes.md')).toEqual(['text/markdown; charset=utf-8', 'inline'])
  expect(await typeOf('feed.xml')).toEqual([expect.stringMatching(/xml/), 'attachment'])
  expect(await typeOf('icon.svg')).toEqual(['image/svg+xml', 'attachment'])
  expect(await typeOf('png')).toEqual(['application/octet-stream', 'attachment'])
  expect(await typeOf('main.ts')).toEqual(['text/plain; charset=utf-8', 'inline'])
})

test('a compressed file is served as such, so that browsers decompress it', async () => {
  const [text, headers] = ['body { color: red }', { 'Content-Encoding': 'gzip' }]
  const content = gzipSync(text)
  await call(`${SET}?key=page.css`, { body: content, headers })
  const url = `/db/api/v1/blob/append?upload=1&key=other.css&offset=0&size=${content.length}`
  await call(url, { body: content, headers })
  await call('/db/api/v1/blob/commit', { body: { upload: '1', key: 'other.css' } })
  for (const key of ['page.css', 'other.css']) {
    expect((await call(`${GET}?key=${key}`, { method: 'HEAD' })).headers).toMatchObject({
      'content-encoding': 'gzip',
      'content-length': String(content.length),
      'content-type': 'text/css; charset=utf-8',
    })
    expect(String((await download(key)).body)).toBe(text)
  }
  const compressedForm = form(['key', 'form'], ['blob', 'x', 'f'])
  const refused = await call(SET, { ...compressedForm, headers: { ...compressedForm.headers, ...headers } })
  expect(refused.json()).toMatchObject({ error_type: 'UNSUPPORTED_MEDIA_TYPE' })
})

test('a link with a signed token opens the blobs that it names', async () => {
  await upload('shared.txt', 'for everyone')
  const sign = (claims: object): Promise<string> =>
    new SignJWT({ permissions: ['read'], all_keys: true, ...claims })
      .setProtectedHeader({ alg: 'HS256', kid: token.slice(0, 29) })
      .setExpirationTime('5m')
      .sign(new TextEncoder().encode(token))
  const open = async (key: string, query: string): Promise<number> =>
    (await fetch(`http://127.0.0.1:${node.port('public')}${GET}?key=${key}&token=${query}`)).status
  const link = await sign({ key_prefixes: ['shared.txt'] })
  expect(await open('shared.txt', link)).toBe(200)
  expect(await open('dir/notes.txt', link)).toBe(403)
  expect(await open('shared.txt', token)).toBe(401)
})

test('a key with prefixes cannot upload other keys, wherever the request names them', async () => {
  const body = { name: 'page', permissions: ['write'], key_prefixes: ['mine/'] }
  const { key } = (await call('/db/api/v1/keys/create', { body })).json() as { readonly key: string }
  const answers = [
    await call(SET, { ...form(['key', 'other'], ['blob', 'x', 'f']), token: key }),
    await call(SET, { ...form(['blob', 'x', 'f'], ['key', 'other']), token: key }),
    await call(`${SET}?key=mine/1`, { ...form(['blob', 'x', 'f'], ['key', 'other']), token: key }),
    await call(`${SET}?key=other`, { body: 'x', token: key }),
    await call(`${SET}?key=mine/1`, { body: 'x', token: key }),
  ]
  expect(answers.map(({ status }) => status)).toEqual([403, 403, 403, 403, 200])
  expect((await download('other')).status).toBe(404)
  await expectNoGarbage()
})

test('an incomplete request says what is missing', async () => {
  const messageOf = async (options: CallOptions, query = ''): Promise<unknown> => {
    const answer = await call(SET + query, options)
    expect(answer.status).toBe(400)
    return (answer.json() as { readonly message: string }).message
  }
  expect(await messageOf({ body: 'x' })).toMatch(/^Could not parse multipart form: request Content-Type isn't/)
  expect(await messageOf(form(['blob', 'x', 'f']))).toBe('Missing key parameter')
  expect(await messageOf(form(['key', 'k'], ['blob', 'not a file']))).toBe("Invalid file upload: 'blob' field missing")
  expect(await messageOf({ method: 'POST', body: 'x', headers: { 'Content-Type': 'multipart/form-data' } })).toMatch(
    /^Could not parse multipart form/,
  )
  expect(await messageOf({ ...form(['key', 'k']), body: '--limit\r\n' })).toMatch(/^Could not parse multipart form/)
})

describe('with a quota', () => {
  let other: string
  afterAll(() => {
    token = other
  })
  beforeAll(async () => {
    other = token
    token = await node.createKey('small')
    const limits = { bytes_on_disk: 2 * MIB }
    await node.call('private', '/db/api/v1/admin/limits/set', { token: ROOT_KEY, body: { api_key: token, limits } })
  })

  test('a file that does not fit is refused, and nothing is left of it', async () => {
    const answers = [
      await upload('big', randomBytes(3 * MIB)),
      await call(SET, form(['key', 'big'], ['blob', randomBytes(3 * MIB), 'f'])),
      await call(SET, form(['blob', randomBytes(2 * MIB + 1), 'f'], ['key', 'big'])),
    ]
    for (const answer of answers) {
      expect(answer).toMatchObject({
        status: 400,
        headers: { 'x-current-disk-usage': '0', 'x-disk-usage-limit': String(2 * MIB) },
      })
      expect(answer.headers).toMatchObject({ 'x-blob-already-exists': 'false' })
      expect(answer.json()).toMatchObject({ message: 'Disk usage limit exceeded' })
    }
    expect(await diskBytes()).toBe(0)
    await expectNoGarbage()
  })

  test('uploads that arrive at the same time share it', async () => {
    const answers = await Promise.all(Array.from({ length: 4 }, (_, at) => upload(`half/${at}`, randomBytes(MIB))))
    const stored = answers.filter(({ status }) => status === 200).length
    expect(stored).toBeLessThanOrEqual(2)
    expect(await diskBytes()).toBe(stored * MIB)
  })

  test('files that use all of it can be replaced at the same time', async () => {
    const keys = ['half/0', 'half/1']
    const replaceAll = (): Promise<number[]> =>
      Promise.all(keys.map(async (key) => (await upload(key, randomBytes(MIB), '&overwrite=true')).status))
    for (const key of keys) await upload(key, randomBytes(MIB), '&overwrite=true')
    expect(await diskBytes()).toBe(2 * MIB)
    expect(await replaceAll()).toEqual([200, 200])
  })

  test('above the quota, a file can be replaced by a smaller one', async () => {
    const setLimit = (bytes_on_disk: number): Promise<Answer> =>
      node.call('private', '/db/api/v1/admin/limits/set', {
        token: ROOT_KEY,
        body: { api_key: token, limits: { bytes_on_disk } },
      })
    await setLimit(8 * MIB)
    expect((await upload('shrinking', randomBytes(4 * MIB))).status).toBe(200)
    await setLimit(MIB)
    expect((await upload('shrinking', randomBytes(4 * MIB + 1), '&overwrite=true')).status).toBe(400)
    expect((await upload('shrinking', randomBytes(3 * MIB), '&overwrite=true')).status).toBe(200)
  })
})

test('nothing is left of an upload whose client disconnects', async () => {
  const request = http.request({
    host: '127.0.0.1',
    port: node.port('public'),
    path: `${SET}?key=half`,
    method: 'PUT',
    headers: { Authorization: token, 'Content-Length': MIB },
  })
  request.on('error', () => {})
  request.write(randomBytes(MIB / 2))
  await eventually(
    'the upload has begun',
    async () => (await filesIn('blob-content')).some((name) => name.endsWith('.part')) || undefined,
  )
  request.destroy()
  await expectNoGarbage()
  expect((await download('half')).status).toBe(404)
})

test('deleting the tenant removes its files', async () => {
  const key = await node.createKey('short-lived')
  await call(`${SET}?key=a`, { body: 'secret', token: key })
  const name = sha256('a')
  await eventually('the file has its name', async () => {
    expect(await filesIn('blobs')).toContain(name)
    return true
  })
  await node.call('private', '/db/api/v1/admin/api/delete', { token: ROOT_KEY, body: { key } })
  await eventually('the file is gone', async () => {
    expect(await filesIn('blobs')).not.toContain(name)
    return true
  })
})

test('an upload can take longer than other requests, as long as it makes progress', async () => {
  const slow = await HttpNode.start({ config: 'limits: { headersTimeout: 1s, requestTimeout: 1s }' })
  const key = await slow.createKey()
  const url = `http://127.0.0.1:${slow.port('public')}${SET}?key=slow`
  const pieces = Array.from({ length: 8 }, () => randomBytes(1_000))
  const body = Readable.from(
    (async function* arriving() {
      for (const piece of pieces) {
        yield piece
        await delay(systemClock, 400)
      }
    })(),
  )
  const answer = await fetch(url, { method: 'PUT', headers: { Authorization: key }, body, duplex: 'half' })
  expect(answer.status).toBe(200)
  await slow.stop()
})
